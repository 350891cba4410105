//! The offset commits of a consumer group, and which of them a later fetch of the offsets may return.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

use protocol::partition_id::PartitionId;

use super::clients::consumer::Positions;

#[derive(Debug)]
struct Commit {
    positions: Positions,
    sent_at: Duration,
    /// One that was never acknowledged may take effect at any later time.
    acknowledged_at: Option<Duration>,
}

#[derive(Debug, Default)]
pub(crate) struct GroupOffsets(RefCell<Vec<Commit>>);

impl GroupOffsets {
    /// A member sends a commit; its number.
    pub(crate) fn sent(&self, positions: &Positions, now: Duration) -> usize {
        let mut commits = self.0.borrow_mut();
        commits.push(Commit {
            positions: positions.clone(),
            sent_at: now,
            acknowledged_at: None,
        });
        commits.len() - 1
    }

    pub(crate) fn acknowledged(&self, number: usize, now: Duration) {
        self.0.borrow_mut()[number].acknowledged_at = Some(now);
    }

    /// A partition for which a fetch that began at `requested_at` has returned no offset, or one that was overwritten by then.
    pub(crate) fn stale(&self, fetched: &Positions, requested_at: Duration) -> Option<PartitionId> {
        let commits = self.0.borrow();
        let ids = commits.iter().flat_map(|commit| commit.positions.keys());
        let ids: BTreeSet<PartitionId> = ids.copied().collect();
        ids.into_iter().find(|id| {
            let has_partition = |commit: &&Commit| commit.positions.contains_key(id);
            let is_done =
                |commit: &&Commit| commit.acknowledged_at.is_some_and(|at| at < requested_at);
            let of_partition = commits.iter().filter(has_partition);
            let done = of_partition.clone().filter(is_done);
            let Some(overwritten_before) = done.map(|commit| commit.sent_at).max() else {
                return false;
            };
            !of_partition
                .filter(|commit| {
                    commit
                        .acknowledged_at
                        .is_none_or(|at| at > overwritten_before)
                })
                .any(|commit| commit.positions.get(id) == fetched.get(id))
        })
    }
}
