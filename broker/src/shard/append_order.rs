//! Keeps the appends of a shard in arrival order while its journal is full. Shell.
//!
//! While the journal has room an append runs immediately. Otherwise it is queued in its own task, and so is every
//! append that arrives while others are queued, so that none overtakes another.

use std::cell::Cell;
use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;

use storage::store::StoreFailed;

use crate::shard::Shard;
use crate::shard::budget::Budget;

/// The queue of appends that wait for room in the journal.
#[derive(Debug)]
pub(crate) struct AppendOrder {
    /// The number of queued appends that have not run yet.
    queued: Cell<usize>,
    /// One permit: the turn of the oldest queued append.
    turn: Budget,
}

impl Default for AppendOrder {
    fn default() -> Self {
        Self {
            queued: Cell::new(0),
            turn: Budget::new(1),
        }
    }
}

/// Runs `append` now, or once the journal has room and all earlier appends have run. `room` is the journal space
/// that it needs (the sum of the batches' `append_bytes`), and `append` returns the future that remains to be
/// awaited. It also runs if the storage has failed, and then gets the error from the log.
pub(crate) fn enter<T, F, Fut>(
    shard: &Rc<Shard>,
    room: u64,
    append: F,
) -> Pin<Box<dyn Future<Output = T>>>
where
    T: 'static,
    F: FnOnce(&Rc<Shard>) -> Fut + 'static,
    Fut: Future<Output = T> + 'static,
{
    if may_append_now(shard, room) {
        return Box::pin(append(shard));
    }
    let queued = QueuedAppend::new(shard);
    Box::pin(runtime::tasks::spawn(async move {
        let turn = queued.0.append_order.turn.acquire(1).await;
        // Ignore a storage failure here: the log reports it to the append.
        for store in queued.0.disks.stores() {
            let (Ok(()) | Err(StoreFailed)) = store.admit_all(room).await;
        }
        let durable = append(&queued.0);
        drop(turn);
        drop(queued);
        durable.await
    }))
}

/// Whether an append that needs this much `room` need not be queued.
pub(crate) fn may_append_now(shard: &Shard, room: u64) -> bool {
    shard.append_order.queued.get() == 0 && shard.disks.stores().all(|store| store.admits(room))
}

/// Blocks all appends until the returned guard is dropped.
pub(crate) async fn hold(shard: &Rc<Shard>) -> impl Sized + use<> {
    let queued = QueuedAppend::new(shard);
    (shard.append_order.turn.acquire(1).await, queued)
}

/// Counts one queued append until it has run or its connection has closed.
struct QueuedAppend(Rc<Shard>);

impl QueuedAppend {
    fn new(shard: &Rc<Shard>) -> Self {
        let queued = &shard.append_order.queued;
        queued.set(queued.get() + 1);
        Self(Rc::clone(shard))
    }
}

impl Drop for QueuedAppend {
    fn drop(&mut self) {
        let queued = &self.0.append_order.queued;
        queued.set(queued.get() - 1);
    }
}
