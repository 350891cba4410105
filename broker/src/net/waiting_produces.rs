//! The request memory of the produces that wait for their acknowledgement. Shell.
//!
//! Once its records are durable on this broker, a produce needs little memory, however long it waits for a follower or
//! for its client to read. A message from the partitions' owners at that moment would cost every produce a wake-up, so
//! the memory is reclaimed only when other requests wait for it.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use futures_lite::future;
use runtime::event::Event;
use runtime::tasks;
use slab::Slab;

use crate::net::request_class::RequestClass;
use crate::shard::append_order::Source;
use crate::shard::owners::on_owners;
use crate::shard::request_memory::Charge;
use crate::shard::{Shard, append_order};

/// Most produces are complete within this time.
const RECLAIM_DELAY: Duration = Duration::from_millis(100);
/// What a produce stays charged for each of its topics and partitions.
const ENTRY_BYTES: usize = 512;

#[derive(Default)]
pub(crate) struct WaitingProduces {
    all: RefCell<Slab<Entry>>,
    round: Cell<u64>,
    /// A produce of this round holds memory for which other shards may wait.
    has_broker_memory: Cell<bool>,
    changed: Event,
}

struct Entry {
    charge: Charge,
    kept_bytes: usize,
    /// The round in which it began to wait; `None` once its memory is reclaimed.
    round: Option<u64>,
}

/// Holds the charge of one produce until it is dropped.
pub(crate) struct WaitingProduce {
    shard: Rc<Shard>,
    key: usize,
}

impl WaitingProduce {
    /// All batches of the produce must have been sent to their owners.
    pub(crate) fn new(shard: &Rc<Shard>, charge: Charge, entries: usize) -> Self {
        let waiting = &shard.clients.waiting_produces;
        if charge.is_of_broker() {
            waiting.has_broker_memory.set(true);
            waiting.changed.notify();
        }
        let key = waiting.all.borrow_mut().insert(Entry {
            charge,
            kept_bytes: entries * ENTRY_BYTES,
            round: Some(waiting.round.get()),
        });
        let shard = Rc::clone(shard);
        Self { shard, key }
    }
}

impl Drop for WaitingProduce {
    fn drop(&mut self) {
        let waiting = &self.shard.clients.waiting_produces;
        waiting.all.borrow_mut().remove(self.key);
    }
}

/// Releases the memory of durable records while other requests wait for it.
pub(super) async fn reclaim(shard: Rc<Shard>) {
    let waiting = &shard.clients.waiting_produces;
    let memory = shard.clients.request_memory(RequestClass::Client);
    loop {
        let has_broker_memory = waiting.changed.until(|| waiting.has_broker_memory.take());
        future::or(has_broker_memory, memory.contended()).await;
        let round = waiting.round.replace(waiting.round.get() + 1);
        tasks::sleep(RECLAIM_DELAY).await;
        let is_due = |entry: &Entry| entry.round == Some(round);
        if !waiting.all.borrow().iter().any(|(_, entry)| is_due(entry)) {
            continue;
        }
        let owners = (0..shard.mailbox.lanes().shards()).map(|owner| (owner, ()));
        on_owners(&shard, owners, appends_are_durable).await;
        for (_, entry) in &mut *waiting.all.borrow_mut() {
            if is_due(entry) {
                entry.charge.shrink_to(entry.kept_bytes);
                entry.round = None;
            }
        }
    }
}

/// Waits until what this shard has appended or queued as a leader is durable, or has failed.
async fn appends_are_durable(owner: Rc<Shard>, (): ()) -> Vec<()> {
    for directory in 0..owner.disks.all.len() {
        append_order::enter(&owner, directory, Source::Background, 0, |_| async {}).await;
    }
    let mut unwritten = Vec::new();
    for (_, partition) in owner.partitions.all_open() {
        let end = partition.log().end_offset();
        if partition.log().durable().get() < end {
            unwritten.push((end, partition.leader_epoch(), partition));
        }
    }
    for (end, epoch, partition) in unwritten {
        let durable = partition.wait_for_watermark(partition.log().durable(), end, epoch);
        let (Ok(()) | Err(_)) = durable.await;
    }
    Vec::new()
}
