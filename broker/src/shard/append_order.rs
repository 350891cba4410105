//! Keeps the appends of a shard in order while its journal or its backlog is full. Shell.
//!
//! While there is room an append runs immediately. Otherwise it is queued in its own task, and so is every append that
//! arrives while others are queued. Only a small one may overtake, and never an append of its own source.
//! A client that has timed out retries on a new connection, so no client overtakes an append that has waited that long.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Waker};
use std::time::Duration;

use runtime::clock;

use crate::shard::Shard;
use crate::shard::semaphore::Semaphore;

/// The most journal space of an append that may overtake. A large batch, which bypasses the journal, needs more.
const SMALL_ROOM_MAX: u64 = 4096;
/// The longest wait of an append that clients may overtake. It is below the request timeouts of clients, because a
/// retry that passed its original would leave the original behind later records.
const OVERTAKEN_WAIT_MAX: Duration = Duration::from_secs(5);

/// The appends of one source keep their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Source {
    /// A connection, by the port of its client. Two with the same port merely wait for each other.
    Client(u16),
    Coordinators,
    /// They stay behind the records of their transactions, and before the later decisions of coordinators.
    Markers,
    /// It overtakes nothing.
    Background,
    /// Nothing overtakes it.
    Hold,
}

impl Source {
    fn may_overtake(self, is_queued: impl Fn(Self) -> bool, longest_wait: Duration) -> bool {
        match self {
            Self::Client(_) if longest_wait > OVERTAKEN_WAIT_MAX => false,
            Self::Client(_) => ![self, Self::Hold].into_iter().any(is_queued),
            Self::Coordinators => ![self, Self::Markers, Self::Hold].into_iter().any(is_queued),
            Self::Markers | Self::Background | Self::Hold => false,
        }
    }
}

/// The queue of appends that wait for room in the journal.
#[derive(Debug)]
pub(crate) struct AppendOrder {
    /// The number of queued appends that have not run yet, for the sources that have any.
    queued: RefCell<BTreeMap<Source, usize>>,
    /// One permit: the turn of the oldest queued append.
    turn: Semaphore,
    /// When the append that has the turn was queued; `None` while nothing is queued.
    oldest_queued_at: Cell<Option<Duration>>,
}

impl Default for AppendOrder {
    fn default() -> Self {
        Self {
            queued: RefCell::default(),
            turn: Semaphore::new(1),
            oldest_queued_at: Cell::new(None),
        }
    }
}

/// Runs `append` now, or once the journal has room and the appends before it have run. `room` is the journal space
/// that it needs (the sum of the batches' `append_bytes`), and `append` returns the future that remains to be
/// awaited. It also runs if the storage has failed, and then gets the error from the log.
pub(crate) fn enter<T, F, Fut>(
    shard: &Rc<Shard>,
    source: Source,
    room: u64,
    append: F,
) -> Pin<Box<dyn Future<Output = T>>>
where
    T: 'static,
    F: FnOnce(&Rc<Shard>) -> Fut + 'static,
    Fut: Future<Output = T> + 'static,
{
    if may_append_now(shard, source, room) {
        return Box::pin(append(shard));
    }
    let queued = QueuedAppend::new(shard, source);
    let queued_at = clock::latest();
    let mut waiting = Box::pin(async move {
        let order = &queued.0.append_order;
        let turn = order.turn.acquire(1).await;
        order.oldest_queued_at.set(Some(queued_at));
        runtime::tasks::yield_now().await;
        wait_for_directories(&queued.0, room).await;
        let durable = append(&queued.0);
        drop(turn);
        drop(queued);
        durable.await
    });
    // It takes its place now, because a task that is spawned at the end of a turn runs before earlier ones.
    let first_poll = waiting
        .as_mut()
        .poll(&mut Context::from_waker(Waker::noop()));
    assert!(first_poll.is_pending(), "it yields before it appends");
    Box::pin(runtime::tasks::spawn_named(module_path!(), waiting))
}

/// Returns when all log directories have room at the same time. Followers may fill one during the wait for another.
async fn wait_for_directories(shard: &Shard, room: u64) {
    let stores = shard.disks.stores();
    let tickets: Vec<_> = stores.map(|store| (store, store.ticket(room))).collect();
    let first_full = || (tickets.iter()).find(|(store, ticket)| !store.is_due(*ticket));
    while let Some((store, ticket)) = first_full() {
        store.wait_until_due(*ticket).await;
    }
}

/// Whether an append that needs this much `room` need not be queued.
#[inline]
pub(crate) fn may_append_now(shard: &Shard, source: Source, room: u64) -> bool {
    let is_first = shard.append_order.queued.borrow().is_empty();
    (is_first
        && shard
            .disks
            .stores()
            .all(|store| store.is_due(store.ticket(room))))
        || may_overtake(shard, source, room)
}

#[cold]
fn may_overtake(shard: &Shard, source: Source, room: u64) -> bool {
    let queued = shard.append_order.queued.borrow();
    let oldest_queued_at = shard.append_order.oldest_queued_at.get();
    let longest_wait = oldest_queued_at.map_or(Duration::ZERO, |queued_at| {
        clock::latest().saturating_sub(queued_at)
    });
    room <= SMALL_ROOM_MAX
        && source.may_overtake(|other| queued.contains_key(&other), longest_wait)
        && shard
            .disks
            .stores()
            .all(|store| store.is_due(store.overtaking_ticket(room)))
}

/// Blocks all appends until the returned guard is dropped.
pub(crate) async fn hold(shard: &Rc<Shard>) -> impl Sized + use<> {
    let queued = QueuedAppend::new(shard, Source::Hold);
    (shard.append_order.turn.acquire(1).await, queued)
}

/// Counts one queued append until it has run or its connection has closed.
struct QueuedAppend(Rc<Shard>, Source);

impl QueuedAppend {
    fn new(shard: &Rc<Shard>, source: Source) -> Self {
        *shard
            .append_order
            .queued
            .borrow_mut()
            .entry(source)
            .or_default() += 1;
        Self(Rc::clone(shard), source)
    }
}

impl Drop for QueuedAppend {
    fn drop(&mut self) {
        let mut queued = self.0.append_order.queued.borrow_mut();
        if let Some(count @ 2..) = queued.remove(&self.1) {
            queued.insert(self.1, count - 1);
        }
        if queued.is_empty() {
            self.0.append_order.oldest_queued_at.set(None);
        }
    }
}
