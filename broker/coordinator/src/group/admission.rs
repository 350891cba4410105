//! Which requests would add state, and are refused while the broker is short of memory. Pure.
//!
//! Existing groups admit members and commit their offsets, so that their applications can restart.

use protocol::api_error::ApiError;

use crate::group::Groups;
use crate::group::common::validation::require;
use crate::machine::OUT_OF_MEMORY;

/// Metadata such as a counter or a timestamp varies in length, so it may grow to the next multiple of this.
const METADATA_STEP_BYTES: usize = 64;

pub(super) fn require_memory(is_refused: bool) -> Result<(), ApiError> {
    require(
        !is_refused,
        OUT_OF_MEMORY,
        "The coordinator has no memory for new groups (millrace.memory.bytes).",
    )
}

impl Groups {
    /// Whether a join of a classic or consumer group is refused.
    pub(super) fn refuses_group(&self, group_id: &str) -> bool {
        self.refuses_new_state && self.get(group_id).is_none()
    }

    /// Whether an offset is refused because it is new, or its metadata needs more memory than before.
    pub(super) fn refuses_offset(
        &self,
        group_id: &str,
        (topic, partition): (&str, i32),
        metadata: &str,
    ) -> bool {
        let committed = || self.get(group_id)?.offsets.get(topic, partition);
        self.refuses_new_state
            && committed().is_none_or(|committed| {
                metadata.len() / METADATA_STEP_BYTES
                    > committed.metadata().len() / METADATA_STEP_BYTES
            })
    }
}

#[cfg(test)]
mod tests {
    use protocol::error_code::ErrorCode;

    use super::*;
    use crate::group::harness::{Harness, joining};
    use crate::machine::Machine as _;

    #[test]
    fn only_new_groups_and_offsets_are_refused() {
        let mut harness = Harness::new();
        harness.groups.refuse_new_state(true);
        let join = harness.join(joining());
        assert_eq!(harness.joined(join).error_code, OUT_OF_MEMORY.code());
        harness.groups.refuse_new_state(false);
        let member = harness.stable(vec![joining()]).remove(0);
        let (id, generation) = (member.member_id.as_str(), member.generation_id);
        harness.commit(id, generation, &[("t", 0, 1)]).unwrap();
        harness.groups.refuse_new_state(true);
        assert_eq!(harness.heartbeat(id, generation), ErrorCode::None);
        let offsets = [("t", 0, 2), ("t", 1, 2)];
        assert_eq!(
            harness.commit(id, generation, &offsets),
            Ok(vec![ErrorCode::None, OUT_OF_MEMORY])
        );
        harness.groups.refuse_new_state(false);
        assert_eq!(
            harness.commit(id, generation, &offsets),
            Ok(vec![ErrorCode::None; 2])
        );
    }
}
