//! Who could be elected, and whether each of them has everything that is committed. A loss shows here at once, without the
//! crash that would make a client see it.

use std::collections::BTreeMap;

use crate::metadata::image::PartitionImage;

/// Of one partition.
#[derive(Debug, Default)]
pub(crate) struct Holders {
    /// In sync or eligible, as the controllers have committed it.
    electable: Vec<i32>,
    /// By broker: how far its log was durable when it last ran.
    durable: BTreeMap<i32, i64>,
    /// The highest high watermark that any replica has had.
    committed: i64,
}

impl Holders {
    pub(crate) fn place(&mut self, placed: &PartitionImage) {
        self.electable = [&placed.isr[..], &placed.elr].concat();
    }

    pub(crate) fn note(&mut self, broker: i32, durable: i64, high_watermark: i64) {
        self.durable.insert(broker, durable);
        self.committed = self.committed.max(high_watermark);
    }

    pub(crate) fn have_all(&self) -> bool {
        let has_all = |broker| self.durable.get(broker).copied().unwrap_or(0) >= self.committed;
        self.electable.iter().all(has_all)
    }
}
