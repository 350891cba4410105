//! Combines the markers, or the verifications, that a shard has for one broker into one request. Shell.
//!
//! A request takes all parts that have arrived during the previous one. Its response waits for its slowest part, so three
//! rules keep a partition that cannot commit from delaying the others:
//!
//! * The next request waits for the previous one for `OVERLAP_AFTER`, and then takes another connection. That time doubles
//!   with each request in flight, so few connections are open.
//! * The receiver responds to a request within its `timeout_ms`, with `REQUEST_TIMED_OUT` for what is not complete.
//!   Apache Kafka responds only after its own timeouts.
//! * The parts for such a partition then take one of a few slow lanes until one succeeds. Each has one request in flight, which
//!   gets more time.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::time::Duration;

use async_channel::Sender;
use foldhash::HashMap;
use protocol::partition_id::PartitionId;
use runtime::clock;
use runtime::tasks::{self, Elapsed};

use crate::shard::Shard;
use crate::txn::batch_queue::{Queued, take_batch};

const OVERLAP_AFTER: Duration = Duration::from_millis(50);
const BATCH_TIMEOUT_MS: i32 = 1_000;
const SLOW_BATCH_TIMEOUT_MS: i32 = 10_000;
/// A partition that has recovered waits for another only if more than this many are slow.
const SLOW_LANES: usize = 8;

/// What one transaction contributes to a request.
pub(super) trait Part: Sized + 'static {
    type Group: Ord + Copy;
    type Key: Ord + Clone;
    type Outcome;

    fn batches(shard: &Shard) -> &Batches<Self>;

    /// Only parts of the same group share a request.
    fn group(&self) -> Self::Group;

    /// See [`Queued::key`].
    fn key(&self) -> Self::Key;

    /// See [`Queued::bytes`].
    fn bytes(&self) -> usize;

    /// Sends one request, and returns the outcomes in the order of the parts.
    async fn send(
        shard: &Shard,
        broker: i32,
        parts: &[Self],
        timeout_ms: i32,
    ) -> Vec<Self::Outcome>;
}

type Waiter<P> = (P, Sender<<P as Part>::Outcome>);
type Queue<P> = VecDeque<Queued<<P as Part>::Key, Waiter<P>>>;

/// The parts that share requests: their broker, their group, and the slow lane of their partition.
type Lane<P> = (i32, <P as Part>::Group, Option<usize>);

/// The queues of one shard.
pub(super) struct Batches<P: Part> {
    /// Each exists for as long as a task sends its requests.
    queues: RefCell<BTreeMap<Lane<P>, Queue<P>>>,
    in_flight: RefCell<BTreeMap<Lane<P>, u32>>,
    /// The partitions whose latest part has timed out, each with its slow lane.
    slow: RefCell<HashMap<PartitionId, usize>>,
    next_slow_lane: Cell<usize>,
}

impl<P: Part> Default for Batches<P> {
    fn default() -> Self {
        Self {
            queues: RefCell::default(),
            in_flight: RefCell::default(),
            slow: RefCell::default(),
            next_slow_lane: Cell::default(),
        }
    }
}

impl<P: Part> Batches<P> {
    /// Removes the queue if it is empty.
    fn next(&self, lane: Lane<P>) -> Option<Vec<Waiter<P>>> {
        let mut queues = self.queues.borrow_mut();
        let batch = take_batch(queues.get_mut(&lane)?);
        if batch.is_empty() {
            queues.remove(&lane);
            return None;
        }
        Some(batch)
    }

    pub(super) fn slow_lane(&self, id: PartitionId) -> Option<usize> {
        self.slow.borrow().get(&id).copied()
    }

    pub(super) fn note_outcome(&self, id: PartitionId, has_timed_out: bool) {
        if has_timed_out {
            let next = &self.next_slow_lane;
            let take_lane = || next.replace((next.get() + 1) % SLOW_LANES);
            self.slow.borrow_mut().entry(id).or_insert_with(take_lane);
        } else {
            self.slow.borrow_mut().remove(&id);
        }
    }
}

/// Sends a part with the next request to the broker, and returns when that request has ended. Dropping the future does not
/// withdraw the part.
pub(super) async fn send<P: Part>(
    shard: &Rc<Shard>,
    broker: i32,
    part: P,
    slow_lane: Option<usize>,
) -> P::Outcome {
    let (sender, outcome) = async_channel::bounded(1);
    let lane = (broker, part.group(), slow_lane);
    let queued = Queued {
        key: part.key(),
        bytes: part.bytes(),
        part: (part, sender),
    };
    let start_sending = || {
        tasks::spawn(send_queued::<P>(Rc::clone(shard), lane)).detach();
        Queue::<P>::new()
    };
    (P::batches(shard).queues.borrow_mut())
        .entry(lane)
        .or_insert_with(start_sending)
        .push_back(queued);
    match outcome.recv().await {
        Ok(outcome) => outcome,
        // The shard is dropping all its tasks.
        Err(_) => std::future::pending().await,
    }
}

async fn send_queued<P: Part>(shard: Rc<Shard>, lane: Lane<P>) {
    let batches = P::batches(&shard);
    while let Some(batch) = batches.next(lane) {
        let others = batches.in_flight.borrow().get(&lane).copied().unwrap_or(0);
        batches.in_flight.borrow_mut().insert(lane, others + 1);
        let mut request = tasks::spawn(send_batch::<P>(Rc::clone(&shard), lane, batch));
        let wait_max = OVERLAP_AFTER * 2_u32.saturating_pow(others);
        if let (.., Some(_)) = lane {
            request.await;
        } else if let Err(Elapsed) = tasks::timeout(wait_max, &mut request).await {
            request.detach();
        }
    }
}

async fn send_batch<P: Part>(shard: Rc<Shard>, lane: Lane<P>, batch: Vec<Waiter<P>>) {
    let (parts, senders): (Vec<_>, Vec<_>) = batch.into_iter().unzip();
    let (broker, _, slow_lane) = lane;
    let timeout_ms = if slow_lane.is_some() {
        SLOW_BATCH_TIMEOUT_MS
    } else {
        BATCH_TIMEOUT_MS
    };
    let outcomes = P::send(&shard, broker, &parts, timeout_ms).await;
    (P::batches(&shard).in_flight.borrow_mut())
        .entry(lane)
        .and_modify(|count| *count -= 1);
    assert_eq!(outcomes.len(), parts.len(), "every part has an outcome");
    for (sender, outcome) in senders.into_iter().zip(outcomes) {
        drop(sender.try_send(outcome)); // the caller may have been cancelled
    }
}

/// The time by which a request that has just arrived gets its response. Those of Apache Kafka have no `timeout_ms`.
pub(crate) fn deadline_of(timeout_ms: i32) -> Option<Duration> {
    let timeout = Duration::from_millis(timeout_ms.try_into().ok()?);
    (!timeout.is_zero()).then(|| clock::monotonic() + timeout)
}
