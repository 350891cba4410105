//! Which requests would add state, and are refused while the broker is short of memory. Pure.
//!
//! Existing members keep their sessions and commit their offsets, and a static member may restart.

use protocol::api_error::ApiError;

use crate::group::common::validation::require;
use crate::group::{Groups, Kind};
use crate::machine::OUT_OF_MEMORY;

/// Metadata such as a counter or a timestamp varies in length, so it may grow to the next multiple of this.
const METADATA_STEP_BYTES: usize = 64;

/// An existing group admits members up to this size, so that its application can restart.
pub(super) const ADMITTED_MEMBERS_MAX: usize = 16;

pub(super) fn require_memory(is_refused: bool) -> Result<(), ApiError> {
    require(
        !is_refused,
        OUT_OF_MEMORY,
        "The coordinator has no memory for new groups or members (millrace.memory.bytes).",
    )
}

impl Groups {
    /// Whether a join of a classic or consumer group is refused.
    pub(super) fn refuses_member(
        &self,
        group_id: &str,
        member_id: &str,
        instance_id: Option<&str>,
    ) -> bool {
        let is_admitted = || match self.get(group_id).map(|group| &group.kind) {
            Some(Kind::Classic(group)) => {
                let size = group.member_count() + group.pending_count();
                size < ADMITTED_MEMBERS_MAX || group.knows(member_id, instance_id)
            }
            Some(Kind::Consumer(group)) => {
                group.member_count() < ADMITTED_MEMBERS_MAX
                    || group.member(member_id).is_some()
                    || instance_id.is_some_and(|id| group.static_member(id).is_some())
            }
            Some(Kind::Share(_) | Kind::Streams(_)) | None => false,
        };
        self.refuses_new_state && !is_admitted()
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
    use crate::group::harness::{GROUP, Harness, joining};
    use crate::machine::Machine as _;

    #[test]
    fn a_small_group_admits_members() {
        let mut harness = Harness::new();
        harness.stable(vec![joining()]);
        harness.groups.refuse_new_state(true);
        assert!(!harness.groups.refuses_member(GROUP, "", None));
        assert!(harness.groups.refuses_member("new", "", None));
    }

    #[test]
    fn only_memory_limits_pending_members() {
        let mut harness = Harness::new();
        let first_join = |harness: &mut Harness| {
            let mut request = joining();
            request.needs_known_id = true;
            let join = harness.join(request);
            harness.joined(join).error_code
        };
        for _ in 0..=10_000 {
            assert_eq!(first_join(&mut harness), ErrorCode::MemberIdRequired.code());
        }
        harness.groups.refuse_new_state(true);
        assert_eq!(first_join(&mut harness), OUT_OF_MEMORY.code());
    }

    #[test]
    fn only_new_members_and_offsets_are_refused() {
        let mut harness = Harness::new();
        let member = harness
            .stable((0..ADMITTED_MEMBERS_MAX).map(|_| joining()).collect())
            .remove(0);
        let (id, generation) = (member.member_id.as_str(), member.generation_id);
        harness.commit(id, generation, &[("t", 0, 1)]).unwrap();
        harness.groups.refuse_new_state(true);
        let join = harness.join(joining());
        assert_eq!(harness.joined(join).error_code, OUT_OF_MEMORY.code());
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
