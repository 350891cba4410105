//! The activities in progress on each replica of a shard. Shell; `conflicts` has the rules.
//!
//! An activity lasts as long as its guard. It is kept by partition, not by log, because healing replaces the log and tiered
//! storage outlasts it.

use std::cell::RefCell;
use std::rc::Rc;

use foldhash::HashMap;
use protocol::partition_id::PartitionId;
use runtime::event::Event;

pub(crate) use super::conflicts::ReplicaActivity;

#[derive(Clone, Debug, Default)]
pub(crate) struct Activities(Rc<Running>);

#[derive(Debug, Default)]
struct Running {
    by_partition: RefCell<HashMap<PartitionId, Vec<ReplicaActivity>>>,
    ended: Event,
}

#[derive(Debug)]
#[must_use]
pub(crate) struct ActivityGuard {
    activities: Activities,
    id: PartitionId,
    activity: ReplicaActivity,
}

impl Activities {
    /// Records an activity at once. If it waits for others, the caller continues with [`ActivityGuard::until_unblocked`].
    pub(crate) fn begin(&self, id: PartitionId, activity: ReplicaActivity) -> ActivityGuard {
        self.0
            .by_partition
            .borrow_mut()
            .entry(id)
            .or_default()
            .push(activity);
        ActivityGuard {
            activities: self.clone(),
            id,
            activity,
        }
    }

    /// Returns `None` if the activity would have to wait.
    pub(crate) fn try_begin(
        &self,
        id: PartitionId,
        activity: ReplicaActivity,
    ) -> Option<ActivityGuard> {
        self.blocker(id, activity)
            .is_none()
            .then(|| self.begin(id, activity))
    }

    /// A running activity that this one waits for.
    pub(crate) fn blocker(
        &self,
        id: PartitionId,
        activity: ReplicaActivity,
    ) -> Option<ReplicaActivity> {
        let all = self.0.by_partition.borrow();
        all.get(&id)?
            .iter()
            .copied()
            .find(|running| activity.waits_for(*running))
    }

    pub(crate) fn has(&self, id: PartitionId, activity: ReplicaActivity) -> bool {
        let all = self.0.by_partition.borrow();
        all.get(&id)
            .is_some_and(|running| running.contains(&activity))
    }
}

impl ActivityGuard {
    /// The guard already keeps conflicting activities from beginning, so they cannot starve this one.
    pub(crate) async fn until_unblocked(&self) {
        let is_unblocked = || self.activities.blocker(self.id, self.activity).is_none();
        self.activities.0.ended.until(is_unblocked).await;
    }
}

impl Drop for ActivityGuard {
    fn drop(&mut self) {
        let mut all = self.activities.0.by_partition.borrow_mut();
        let running = all.entry(self.id).or_default();
        if let Some(index) = running.iter().position(|other| *other == self.activity) {
            running.remove(index);
        }
        if running.is_empty() {
            all.remove(&self.id);
        }
        drop(all);
        self.activities.0.ended.notify();
    }
}

#[cfg(test)]
mod tests {
    use protocol::types::Uuid;

    use super::ReplicaActivity::{Compaction, Retention, ShardMove, Sharing};
    use super::*;

    #[test]
    fn waiting_retention_runs_between_two_rounds_of_compaction() {
        let (activities, id) = (Activities::default(), PartitionId::new(Uuid::default(), 0));
        let round = activities.try_begin(id, Compaction).unwrap();
        let retention = activities.begin(id, Retention);
        assert_eq!(activities.blocker(id, Retention), Some(Compaction));
        drop(round);
        assert_eq!(activities.blocker(id, Retention), None);
        assert!(activities.try_begin(id, Compaction).is_none());
        drop(retention);
        assert!(activities.try_begin(id, Compaction).is_some());
    }

    #[test]
    fn an_activity_ends_with_its_last_guard_and_leaves_no_entry() {
        let (activities, id) = (Activities::default(), PartitionId::new(Uuid::default(), 0));
        let first = activities.begin(id, Sharing);
        drop(activities.begin(id, Sharing));
        assert_eq!(activities.blocker(id, ShardMove), Some(Sharing));
        drop(first);
        assert!(activities.0.by_partition.borrow().is_empty());
    }
}
