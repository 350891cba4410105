//! How often each thing was reached: a simulation that never gets there proves nothing about it.

use std::cell::RefCell;
use std::collections::BTreeMap;

use controller::upkeep::Duty;
use metadata::delta::ImageChange;
use metadata::image::{ClusterImage, NO_LEADER, PartitionImage};

#[derive(Debug, Default)]
pub(crate) struct Tally(RefCell<BTreeMap<&'static str, u64>>);

impl Tally {
    pub(crate) fn count(&self, what: &'static str) {
        *self.0.borrow_mut().entry(what).or_default() += 1;
    }

    pub(crate) fn duty(&self, duty: Duty) {
        self.count(match duty {
            Duty::FenceBroker(_) => "brokers fenced for their silence",
            Duty::BalanceLeaders => "leaders balanced",
            Duty::ElectUncleanLeaders => "unclean elections unasked",
        });
    }

    /// What a change of the metadata is to the partitions.
    pub(crate) fn metadata(&self, before: &ClusterImage, change: &ImageChange) {
        for (topic, index) in &change.partitions_changed {
            let before = before.topic_by_id(topic.id);
            let before = before.and_then(|topic| topic.partition(*index));
            if let (Some(before), Some(after)) = (before, topic.partition(*index)) {
                self.partition(before, after);
            }
        }
    }

    fn partition(&self, before: &PartitionImage, after: &PartitionImage) {
        let lacks = |some: &[i32], other: &[i32]| some.iter().any(|id| !other.contains(id));
        let is_new_leader = after.leader != before.leader && after.leader != NO_LEADER;
        let seen = [
            ("replicas out of sync", lacks(&before.isr, &after.isr)),
            ("replicas in sync again", lacks(&after.isr, &before.isr)),
            ("other leaders", is_new_leader),
            ("partitions without a leader", after.leader == NO_LEADER),
            (
                "eligible leaders that were not in sync",
                is_new_leader && before.elr.contains(&after.leader),
            ),
            (
                "unclean elections",
                after.leader_recovery_state > before.leader_recovery_state,
            ),
            (
                "partitions moved",
                before.is_reassigned() && !after.is_reassigned(),
            ),
        ];
        for (what, is_so) in seen {
            if is_so {
                self.count(what);
            }
        }
    }

    pub(crate) fn take(&self) -> BTreeMap<&'static str, u64> {
        self.0.take()
    }
}
