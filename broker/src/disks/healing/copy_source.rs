//! Finds out whether the leader can return the batch at which the copy of a replica has stopped. Shell.
//!
//! A leader may learn of its corruption only from the copy, and Apache Kafka never does.

use std::cell::Cell;
use std::rc::Rc;

use metadata::image::PartitionImage;
use runtime::tasks;
use storage::log::LogId;
use storage::log::reading::batch_rules;

use super::INTERVAL;
use super::peer_reads::{self, PeerRead};
use crate::shard::Shard;

/// The batch that a copy needs next.
#[derive(Debug)]
pub(super) struct NeededBatch {
    pub(super) offset: i64,
    /// Since a leader last returned it. A leader that does not respond changes nothing.
    pub(super) failed_reads: Cell<u32>,
    is_reading: Cell<bool>,
}

impl NeededBatch {
    pub(super) fn at(offset: i64) -> Rc<Self> {
        Rc::new(Self {
            offset,
            failed_reads: Cell::default(),
            is_reading: Cell::default(),
        })
    }

    /// Asks the leader for it, at most once in an interval.
    pub(super) fn read(
        self: &Rc<Self>,
        shard: &Rc<Shard>,
        id: &LogId,
        assignment: &PartitionImage,
    ) {
        if self.is_reading.replace(true) {
            return;
        }
        let (batch, shard, id) = (Rc::clone(self), Rc::clone(shard), id.clone());
        let (leader, epoch) = (assignment.leader, assignment.leader_epoch);
        let is_in_order =
            move |records: &[u8]| batch_rules::appendable_bytes(records, epoch).is_ok();
        tasks::spawn(async move {
            let before = batch.failed_reads.get();
            let read = peer_reads::read_uncommitted(&shard, leader, &id, batch.offset).await;
            let failed_reads = match read {
                PeerRead::Records(records) if is_in_order(&records) => 0,
                PeerRead::Refused => 0,
                PeerRead::Records(_) | PeerRead::Failed => before.saturating_add(1),
                PeerRead::Unavailable => before,
            };
            batch.failed_reads.set(failed_reads);
            tasks::sleep(INTERVAL).await;
            batch.is_reading.set(false);
            shard.healing.wake();
        })
        .detach();
    }
}
