//! Remote reads for fetches and share fetches. Shell.
//!
//! A fetch waits for its read until a deadline, and nothing is kept for the client between two fetches. A read that
//! misses the deadline still completes, so the next fetch usually finds its chunks in the tier's cache. Other consumers
//! may have evicted them by then. That fetch therefore waits longer, or a store that is slower than the deadline could
//! starve a slow client.

use std::cell::{Cell, OnceCell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use config::Settings;
use foldhash::{HashMap, HashSet};
use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;
use protocol::records::BatchIter;
use runtime::event::Event;
use runtime::{clock, tasks};
use storage::log::{Log, LogPart, LogSlice};

use super::read::{self, RemoteBatches};
use crate::partition::Isolation;
use crate::shard::Shard;
use crate::shard::semaphore::{Permit, Semaphore};

/// The most that one read returns, unless its first batch is larger.
pub(crate) const READ_BYTES_MAX: usize = 2 << 20;
/// A shard has at least this many slots for reads.
const SLOTS_MIN: usize = 8;
/// The most reads that one fetch has in flight on a shard.
const READS_PER_FETCH_MAX: usize = 8;
/// The wait for a read that the previous fetch has missed. It is well below the request timeout of clients.
const SECOND_WAIT: Duration = Duration::from_secs(10);
/// The most missed reads that a shard remembers. Forgetting one costs its client one more fetch.
const MISSED_MAX: usize = 10_000;
/// Delays the result of a failed read, because clients retry immediately.
const FAILURE_DELAY: Duration = Duration::from_millis(300);

/// What a fetch wants from a log.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RemoteRead {
    pub(crate) offset: i64,
    pub(crate) bytes_max: usize,
    pub(crate) isolation: Isolation,
}

/// Identifies a remote read.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Key {
    id: PartitionId,
    offset: i64,
    is_read_committed: bool,
}

impl Key {
    fn new(id: PartitionId, offset: i64, isolation: Isolation) -> Self {
        Self {
            id,
            offset,
            is_read_committed: isolation == Isolation::ReadCommitted,
        }
    }
}

/// A read in flight. The fetches that want the same offset share it.
#[derive(Default)]
struct SharedRead {
    result: OnceCell<Result<RemoteBatches, ErrorCode>>,
    completed: Event,
    /// A fetch has waited for it until its deadline.
    is_overdue: Cell<bool>,
}

/// The remote reads of one shard.
pub(crate) struct RemoteFetches {
    /// A read holds a slot while the store works for it, and never while a client does.
    slots: Semaphore,
    /// The reads that one fetch may have in flight. They leave at least half of the slots to other fetches.
    pub(crate) reads_per_fetch: usize,
    in_flight: RefCell<HashMap<Key, Rc<SharedRead>>>,
    /// The reads that a fetch has given up although the store was responding.
    missed: RefCell<HashSet<Key>>,
    successes: Cell<u64>,
}

impl RemoteFetches {
    pub(super) fn new(settings: &Settings) -> Self {
        let slots = settings.per_shard(settings.tiering.reads_max);
        let slots = slots.max(SLOTS_MIN);
        Self {
            slots: Semaphore::new(slots),
            reads_per_fetch: READS_PER_FETCH_MAX.min(slots / 2),
            in_flight: RefCell::default(),
            missed: RefCell::default(),
            successes: Cell::new(0),
        }
    }

    fn find(&self, key: Key) -> Option<Rc<SharedRead>> {
        self.in_flight.borrow().get(&key).cloned()
    }

    /// Whether the read at this offset is in flight, and has already missed the deadline of a fetch.
    pub(crate) fn is_overdue(&self, id: PartitionId, offset: i64, isolation: Isolation) -> bool {
        let read = self.find(Key::new(id, offset, isolation));
        read.is_some_and(|read| read.is_overdue.get())
    }

    fn note_missed(&self, key: Key) {
        let mut missed = self.missed.borrow_mut();
        if missed.len() == MISSED_MAX {
            missed.clear();
        }
        missed.insert(key);
    }

    /// Waits in FIFO order for a slot. Returns `None` at the deadline.
    async fn slot(&self, key: Key, deadline: Duration) -> Option<Permit> {
        let successes = self.successes.get();
        let slot = tasks::until(deadline, self.slots.acquire(1)).await.ok();
        if slot.is_none() && self.successes.get() > successes {
            self.note_missed(key);
        }
        slot
    }
}

/// The time until which a fetch that begins now waits for the remote tier.
pub(crate) fn deadline(shard: &Shard) -> Duration {
    clock::monotonic() + shard.current_settings.borrow().tiering.fetch_wait
}

/// Whether the tier's cache has the batches of a read.
pub(crate) async fn is_cached(shard: &Shard, log: &Log, wanted: RemoteRead) -> bool {
    let tiering = &shard.tiering;
    let link = tiering.with_lineage(log, |catalog, lineage| catalog.at(wanted.offset, lineage));
    let (Some(link), Ok(remote)) = (link, tiering.remote()) else {
        return false;
    };
    let bytes_max = wanted.bytes_max.min(READ_BYTES_MAX);
    Box::pin(remote.is_cached(&link, bytes_max)).await
}

/// Reads from the remote tier. Returns `None` if there is no result in time.
pub(crate) async fn read(
    shard: &Rc<Shard>,
    log: &Rc<Log>,
    wanted: RemoteRead,
    mut deadline: Duration,
) -> Option<Result<RemoteBatches, ErrorCode>> {
    let fetches = &shard.tiering.fetches;
    let key = Key::new(log.id().partition_id(), wanted.offset, wanted.isolation);
    let now = clock::monotonic();
    if now >= deadline {
        return None;
    }
    if fetches.missed.borrow_mut().remove(&key) {
        deadline = deadline.max(now + SECOND_WAIT);
    }
    let shared = if let Some(shared) = fetches.find(key) {
        shared
    } else {
        let slot = fetches.slot(key, deadline).await?;
        // Another fetch may have started the read meanwhile.
        let started = fetches.find(key);
        started.unwrap_or_else(|| start(shard, log, key, wanted, slot))
    };
    let completed = shared.completed.until(|| shared.result.get().is_some());
    if tasks::until(deadline, completed).await.is_err() {
        shared.is_overdue.set(true);
        return None;
    }
    let result = shared.result.get()?.clone();
    if result.is_err() {
        tasks::sleep_until(deadline.min(clock::monotonic() + FAILURE_DELAY)).await;
    }
    Some(result)
}

/// Runs a read in its own task, which continues when the fetches stop waiting.
fn start(
    shard: &Rc<Shard>,
    log: &Rc<Log>,
    key: Key,
    wanted: RemoteRead,
    slot: Permit,
) -> Rc<SharedRead> {
    let shared = Rc::new(SharedRead::default());
    let in_flight = &shard.tiering.fetches.in_flight;
    in_flight.borrow_mut().insert(key, Rc::clone(&shared));
    let shard = Rc::clone(shard);
    let log = Rc::clone(log);
    let bytes_max = wanted.bytes_max.min(READ_BYTES_MAX);
    let run = async move {
        let read = read::remote_batches(&shard, &log, wanted.offset, bytes_max, wanted.isolation);
        let result = read.await;
        drop(slot);
        let fetches = &shard.tiering.fetches;
        let Some(shared) = fetches.in_flight.borrow_mut().remove(&key) else {
            return;
        };
        if result.is_ok() {
            fetches.successes.update(|count| count + 1);
            let is_awaited = Rc::strong_count(&shared) > 1;
            if !is_awaited {
                fetches.note_missed(key);
            }
        }
        shared.result.get_or_init(|| result);
        shared.completed.notify();
    };
    tasks::spawn(run).detach();
    shared
}

/// Returns the batches that fit into `bytes_max`. With `at_least_one`, the first batch is returned regardless of its
/// size.
pub(crate) fn slice(batches: &Bytes, bytes_max: usize, at_least_one: bool) -> LogSlice {
    let fitting = BatchIter::new(batches)
        .take_while(|(at, _, batch)| at + batch.len() <= bytes_max || (*at == 0 && at_least_one));
    let Some((at, header, batch)) = fitting.last() else {
        return LogSlice::default();
    };
    let bytes = at + batch.len();
    let part = if bytes == batches.len() {
        batches.clone()
    } else {
        // A copy, so that the response holds no more memory than it is counted for.
        Bytes::copy_from_slice(&batches[..bytes])
    };
    LogSlice {
        parts: [LogPart::Remote(part)].into(),
        bytes,
        end_offset: header.next_offset(),
    }
}
