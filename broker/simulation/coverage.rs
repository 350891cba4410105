//! Counts the situations that a run has reached: a simulation proves nothing about those that it never reaches.

use std::cell::RefCell;
use std::collections::BTreeMap;

use controller::periodic_tasks::PeriodicTask;
use metadata::delta::ImageChange;
use metadata::image::{ClusterImage, NO_LEADER, PartitionImage};

use super::elections;

#[derive(Debug, Default)]
pub(crate) struct Coverage(RefCell<BTreeMap<&'static str, u64>>);

impl Coverage {
    pub(crate) fn count(&self, what: &'static str) {
        *self.0.borrow_mut().entry(what).or_default() += 1;
    }

    pub(crate) fn duty(&self, duty: PeriodicTask) {
        self.count(match duty {
            PeriodicTask::FenceBroker(_) => "brokers fenced after a heartbeat timeout",
            PeriodicTask::DrainLeaders => "leaders moved off a broker in maintenance",
            PeriodicTask::BalanceLeaders => "leaders balanced",
            PeriodicTask::ElectUncleanLeaders => "automatic unclean elections",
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
            ("ISR shrinks", lacks(&before.isr, &after.isr)),
            ("ISR expansions", lacks(&after.isr, &before.isr)),
            ("leader changes", is_new_leader),
            ("partitions without a leader", after.leader == NO_LEADER),
            (
                "eligible leaders that were not in sync",
                is_new_leader && before.elr.contains(&after.leader),
            ),
            ("unclean elections", elections::is_unclean(before, after)),
            (
                "partitions moved",
                before.is_reassigning() && !after.is_reassigning(),
            ),
        ];
        for (what, has_occurred) in seen {
            if has_occurred {
                self.count(what);
            }
        }
    }

    pub(crate) fn take(&self) -> BTreeMap<&'static str, u64> {
        self.0.take()
    }
}
