//! Keeps a shard's appends to one log directory in order while its journal or its backlog is full. Shell.
//!
//! Each directory has its own queue, so the order holds for each partition.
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

use futures_lite::future;
use protocol::partition_id::PartitionId;
use runtime::{clock, tasks};
use storage::store::Store;

use crate::shard::Shard;
use crate::shard::semaphore::Semaphore;

/// The most journal space of an append that may overtake. A large batch, which bypasses the journal, needs more.
const SMALL_ROOM_MAX: u64 = 4096;
/// The longest wait of an append that clients may overtake. It is below the request timeouts of clients, because a
/// retry that passed its original would leave the original behind later records.
const OVERTAKEN_WAIT_MAX: Duration = Duration::from_secs(5);
/// The longest that the last step of a move holds the appends. After that one of the two disks may hang.
const HOLD_MAX: Duration = Duration::from_secs(5);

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

/// The queues of one shard, in the order of `log.dirs`.
#[derive(Debug)]
pub(crate) struct AppendOrder {
    queues: Vec<Queue>,
    /// The partition that is in the last step of a move, and the directory whose queue it keeps until the end.
    moving: Cell<Option<(PartitionId, usize)>>,
}

/// The appends that wait for room in one log directory.
#[derive(Debug)]
struct Queue {
    /// The number of queued appends that have not run yet, for the sources that have any.
    queued: RefCell<BTreeMap<Source, usize>>,
    /// One permit: the turn of the oldest queued append.
    turn: Semaphore,
    /// When the append that has the turn was queued; `None` while nothing is queued.
    oldest_queued_at: Cell<Option<Duration>>,
}

impl AppendOrder {
    pub(crate) fn new(directories: usize) -> Self {
        let queue = |_| Queue {
            queued: RefCell::default(),
            turn: Semaphore::new(1),
            oldest_queued_at: Cell::new(None),
        };
        Self {
            queues: (0..directories).map(queue).collect(),
            moving: Cell::new(None),
        }
    }
}

/// The index of the log directory whose queue the appends to a partition take.
pub(crate) fn directory_of(shard: &Shard, id: PartitionId) -> usize {
    match shard.append_order.moving.get() {
        Some((moving, directory)) if moving == id => directory,
        _ if shard.disks.all.len() == 1 => 0,
        _ => (shard.partitions.get(id)).map_or(0, |partition| shard.disks.of(partition.log())),
    }
}

/// Runs `append` now, or once the directory has room and the appends before it have run. `room` is the journal space
/// that it needs (the sum of the batches' `append_bytes`), and `append` returns the future that remains to be
/// awaited. It also runs if the storage has failed, and then gets the error from the log.
pub(crate) fn enter<T, F, Fut>(
    shard: &Rc<Shard>,
    directory: usize,
    source: Source,
    room: u64,
    append: F,
) -> Pin<Box<dyn Future<Output = T>>>
where
    T: 'static,
    F: FnOnce(&Rc<Shard>) -> Fut + 'static,
    Fut: Future<Output = T> + 'static,
{
    if is_free(shard, directory, source, room) {
        return Box::pin(append(shard));
    }
    let queued = QueuedAppend::new(shard, directory, source);
    let queued_at = clock::latest();
    let mut waiting = Box::pin(async move {
        let turn = queued.queue().turn.acquire(1).await;
        queued.queue().oldest_queued_at.set(Some(queued_at));
        tasks::yield_now().await;
        if let Some(store) = queued.shard.disks.all[directory].store() {
            store.wait_until_due(store.ticket(room)).await;
        }
        let durable = append(&queued.shard);
        drop(turn);
        drop(queued);
        durable.await
    });
    // It takes its place now, because a task that is spawned at the end of a turn runs before earlier ones.
    let first_poll = waiting
        .as_mut()
        .poll(&mut Context::from_waker(Waker::noop()));
    assert!(first_poll.is_pending(), "it yields before it appends");
    Box::pin(tasks::spawn_named(module_path!(), waiting))
}

/// Like [`enter`], for appends to several partitions: `append` runs once for each of their directories. `needs` returns
/// the partition of one and its journal space.
pub(crate) fn enter_each<A, R, Fut>(
    shard: &Rc<Shard>,
    source: Source,
    mut appends: Vec<A>,
    needs: impl Fn(&A) -> (PartitionId, u64),
    append: impl FnOnce(&Rc<Shard>, Vec<A>) -> Fut + Clone + 'static,
) -> Pin<Box<dyn Future<Output = Vec<R>>>>
where
    A: 'static,
    R: 'static,
    Fut: Future<Output = Vec<R>> + 'static,
{
    let directory_for = |one: &A| directory_of(shard, needs(one).0);
    let directory = appends.first().map_or(0, directory_for);
    let others = Vec::from_iter(appends.extract_if(.., |one| directory_for(one) != directory));
    let room = appends.iter().map(|one| needs(one).1).sum();
    let others =
        (!others.is_empty()).then(|| enter_each(shard, source, others, needs, append.clone()));
    let first = enter(shard, directory, source, room, |shard| {
        append(shard, appends)
    });
    let Some(others) = others else {
        return first;
    };
    Box::pin(async {
        let (mut results, others) = future::zip(first, others).await;
        results.extend(others);
        results
    })
}

/// Whether an append that needs this much `room` need not be queued, whatever its directory.
#[inline]
pub(crate) fn may_append_now(shard: &Shard, source: Source, room: u64) -> bool {
    (0..shard.disks.all.len()).all(|directory| is_free(shard, directory, source, room))
}

#[inline]
fn is_free(shard: &Shard, directory: usize, source: Source, room: u64) -> bool {
    let queue = &shard.append_order.queues[directory];
    let store = shard.disks.all[directory].store();
    (queue.queued.borrow().is_empty() && store.is_none_or(|store| store.is_due(store.ticket(room))))
        || store.is_some_and(|store| may_overtake(queue, store, source, room))
}

#[cold]
fn may_overtake(queue: &Queue, store: &Store, source: Source, room: u64) -> bool {
    let queued = queue.queued.borrow();
    let longest_wait = (queue.oldest_queued_at.get()).map_or(Duration::ZERO, |queued_at| {
        clock::latest().saturating_sub(queued_at)
    });
    room <= SMALL_ROOM_MAX
        && source.may_overtake(|other| queued.contains_key(&other), longest_wait)
        && store.is_due(store.overtaking_ticket(room))
}

/// Waits for the earlier appends to a directory, and blocks the later ones until the returned guard is dropped.
pub(crate) async fn hold(shard: &Rc<Shard>, directory: usize) -> impl Sized + use<> {
    let queued = QueuedAppend::new(shard, directory, Source::Hold);
    (queued.queue().turn.acquire(1).await, queued)
}

/// Runs the last step of a partition's move to another directory, during which its log rejects appends. Those that have
/// been queued meanwhile run before any of the new directory.
pub(crate) async fn hold_for_move<T>(
    shard: &Rc<Shard>,
    id: PartitionId,
    step: impl Future<Output = T>,
) -> T {
    let source = directory_of(shard, id);
    let held = hold(shard, source).await;
    let releasing = async move {
        tasks::sleep(HOLD_MAX).await;
        drop(held);
        future::pending().await
    };
    shard.append_order.moving.set(Some((id, source)));
    let result = future::or(step, releasing).await;
    shard.append_order.moving.set(None);
    let target = directory_of(shard, id);
    if target != source {
        drop(future::zip(hold(shard, target), hold(shard, source)).await);
    }
    result
}

/// Counts one queued append until it has run or its connection has closed.
struct QueuedAppend {
    shard: Rc<Shard>,
    directory: usize,
    source: Source,
}

impl QueuedAppend {
    fn new(shard: &Rc<Shard>, directory: usize, source: Source) -> Self {
        let queue = &shard.append_order.queues[directory];
        *queue.queued.borrow_mut().entry(source).or_default() += 1;
        Self {
            shard: Rc::clone(shard),
            directory,
            source,
        }
    }

    fn queue(&self) -> &Queue {
        &self.shard.append_order.queues[self.directory]
    }
}

impl Drop for QueuedAppend {
    fn drop(&mut self) {
        let mut queued = self.queue().queued.borrow_mut();
        if let Some(count @ 2..) = queued.remove(&self.source) {
            queued.insert(self.source, count - 1);
        }
        if queued.is_empty() {
            self.queue().oldest_queued_at.set(None);
        }
    }
}
