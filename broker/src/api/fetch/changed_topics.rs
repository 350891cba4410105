//! The topics that the latest metadata images have changed, so that only their fetch sessions resolve their partitions
//! again. Pure.

use std::collections::VecDeque;

use protocol::types::Uuid;

/// A session that has missed more changes than this resolves its partitions in any case.
const CHANGES_KEPT: usize = 1024;

#[derive(Debug, Default)]
pub(crate) struct ChangedTopics {
    /// The number of all changes so far.
    version: usize,
    /// Newest first.
    latest: VecDeque<Uuid>,
}

impl ChangedTopics {
    pub(super) fn version(&self) -> usize {
        self.version
    }

    pub(crate) fn add(&mut self, topic: Uuid) {
        self.version += 1;
        self.latest.truncate(CHANGES_KEPT - 1);
        self.latest.push_front(topic);
    }

    /// Records a change that may affect every topic.
    pub(crate) fn add_all(&mut self) {
        self.version += 1;
        self.latest.clear();
    }

    /// Whether a topic that `is_fetched` may have changed since `version`.
    pub(super) fn affect(&self, version: usize, is_fetched: impl Fn(&Uuid) -> bool) -> bool {
        let missed = self.version - version;
        missed > self.latest.len() || self.latest.iter().take(missed).any(is_fetched)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FETCHED: Uuid = Uuid::from_u128(1);
    const OTHER: Uuid = Uuid::from_u128(2);

    #[test]
    fn only_later_changes_of_its_own_topics_affect_a_session() {
        let mut changes = ChangedTopics::default();
        changes.add(FETCHED);
        let version = changes.version();
        changes.add(OTHER);
        assert!(!changes.affect(version, |id| *id == FETCHED));
        changes.add(FETCHED);
        assert!(changes.affect(version, |id| *id == FETCHED));
    }

    #[test]
    fn forgotten_and_general_changes_affect_every_session() {
        let mut changes = ChangedTopics::default();
        for _ in 0..=CHANGES_KEPT {
            changes.add(OTHER);
        }
        assert!(changes.affect(0, |_| false));
        assert!(!changes.affect(1, |_| false));
        let version = changes.version();
        changes.add_all();
        changes.add(OTHER);
        assert!(changes.affect(version, |_| false));
    }
}
