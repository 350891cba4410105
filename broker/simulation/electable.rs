//! The replicas that could be elected, and whether each of them has every committed record. A loss shows here at once,
//! without the crash that would make a client see it.

use std::collections::BTreeMap;

use metadata::image::PartitionImage;

/// Of one partition.
#[derive(Debug, Default)]
pub(crate) struct ElectableReplicas {
    /// In sync or eligible, as the controllers have committed it.
    electable: Vec<i32>,
    /// By broker: how far its log was durable when it last ran.
    durable: BTreeMap<i32, i64>,
    /// The highest high watermark that any replica has had.
    committed: i64,
    /// Replicas that were damaged behind the controller's back, each with what was committed then. Such a replica may be
    /// electable until its broker has found the damage, but must not lead before it has those records again.
    damaged: BTreeMap<i32, i64>,
}

impl ElectableReplicas {
    pub(crate) fn set_assignment(&mut self, assignment: &PartitionImage) {
        self.electable = [&assignment.isr[..], &assignment.elr].concat();
        self.damaged
            .retain(|broker, _| assignment.replicas.contains(broker));
    }

    pub(crate) fn record_offsets(&mut self, broker: i32, durable: i64, high_watermark: i64) {
        self.durable.insert(broker, durable);
        self.committed = self.committed.max(high_watermark);
    }

    pub(crate) fn damage(&mut self, broker: i32) {
        self.damaged.insert(broker, self.committed);
    }

    /// A replica has every committed batch from the log start to this offset.
    pub(crate) fn verified(&mut self, broker: i32, offset: i64) {
        if offset >= self.committed {
            self.damaged.remove(&broker);
        }
    }

    pub(crate) fn has_damaged(&self) -> bool {
        !self.damaged.is_empty()
    }

    /// Whether a log that ends here lacks records that its broker has lost.
    pub(crate) fn lacks_lost_records(&self, broker: i32, end_offset: i64) -> bool {
        let lost = self.damaged.get(&broker);
        lost.is_some_and(|committed| end_offset < *committed)
    }

    pub(crate) fn have_all(&self) -> bool {
        let has_all = |broker| self.durable.get(broker).copied().unwrap_or(0) >= self.committed;
        let mut electable = self.electable.iter();
        electable.all(|broker| has_all(broker) || self.damaged.contains_key(broker))
    }
}
