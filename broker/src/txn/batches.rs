//! Combines the markers, or the verifications, that a shard has for one broker into one request. Shell.
//!
//! A request takes all parts that have arrived during the previous one. Its response waits for its slowest part, so three
//! rules keep a partition that cannot commit from delaying the others:
//!
//! * The next request waits for the previous one for at most `OVERLAP_AFTER`. It then takes another connection.
//! * The receiver responds to a batch within `BATCH_TIMEOUT`, with `REQUEST_TIMED_OUT` for what is not complete.
//!   Apache Kafka responds only after its own timeouts.
//! * The sender then sends the parts for such a partition alone, until one of them succeeds.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::time::Duration;

use async_channel::Sender;
use runtime::clock;
use runtime::tasks::{self, Elapsed};

use crate::replication::peers::is_peer_client_id;
use crate::shard::Shard;
use crate::txn::batch_queue::{Queued, take_batch};

const OVERLAP_AFTER: Duration = Duration::from_millis(50);
const BATCH_TIMEOUT: Duration = Duration::from_secs(1);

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
    async fn send(shard: &Shard, broker: i32, parts: &[Self]) -> Vec<Self::Outcome>;
}

type Waiter<P> = (P, Sender<<P as Part>::Outcome>);
type Queue<P> = VecDeque<Queued<<P as Part>::Key, Waiter<P>>>;
type Queues<P> = BTreeMap<(i32, <P as Part>::Group), Queue<P>>;

/// The queues of one shard, by broker and group. Each exists for as long as a task sends its requests.
pub(super) struct Batches<P: Part>(RefCell<Queues<P>>);

impl<P: Part> Default for Batches<P> {
    fn default() -> Self {
        Self(RefCell::default())
    }
}

impl<P: Part> Batches<P> {
    /// Removes the queue if it is empty.
    fn next(&self, broker: i32, group: P::Group) -> Option<Vec<Waiter<P>>> {
        let mut queues = self.0.borrow_mut();
        let batch = take_batch(queues.get_mut(&(broker, group))?);
        if batch.is_empty() {
            queues.remove(&(broker, group));
            return None;
        }
        Some(batch)
    }
}

/// Sends a part with the next request to the broker, and returns when that request has ended. Dropping the future does not
/// withdraw the part.
pub(super) async fn send_together<P: Part>(shard: &Rc<Shard>, broker: i32, part: P) -> P::Outcome {
    let (sender, outcome) = async_channel::bounded(1);
    let group = part.group();
    let queued = Queued {
        key: part.key(),
        bytes: part.bytes(),
        part: (part, sender),
    };
    let start_sending = || {
        tasks::spawn(send_queued::<P>(Rc::clone(shard), broker, group)).detach();
        Queue::<P>::new()
    };
    (P::batches(shard).0.borrow_mut())
        .entry((broker, group))
        .or_insert_with(start_sending)
        .push_back(queued);
    match outcome.recv().await {
        Ok(outcome) => outcome,
        // The shard is dropping all its tasks.
        Err(_) => std::future::pending().await,
    }
}

/// Sends a part in a request of its own.
pub(super) async fn send_alone<P: Part>(shard: &Shard, broker: i32, part: P) -> P::Outcome {
    P::send(shard, broker, &[part]).await.swap_remove(0)
}

async fn send_queued<P: Part>(shard: Rc<Shard>, broker: i32, group: P::Group) {
    while let Some(batch) = P::batches(&shard).next(broker, group) {
        let mut request = tasks::spawn(send_batch::<P>(Rc::clone(&shard), broker, batch));
        if let Err(Elapsed) = tasks::timeout(OVERLAP_AFTER, &mut request).await {
            request.detach();
        }
    }
}

async fn send_batch<P: Part>(shard: Rc<Shard>, broker: i32, batch: Vec<Waiter<P>>) {
    let (parts, senders): (Vec<_>, Vec<_>) = batch.into_iter().unzip();
    let outcomes = P::send(&shard, broker, &parts).await;
    assert_eq!(outcomes.len(), parts.len(), "every part has an outcome");
    for (sender, outcome) in senders.into_iter().zip(outcomes) {
        drop(sender.try_send(outcome)); // the caller may have been cancelled
    }
}

/// The time by which a request that has just arrived gets its response, if it is a batch. Apache Kafka's batches have no
/// deadline, because it would retry their parts together.
pub(crate) fn deadline_of(client_id: &str, has_several_parts: bool) -> Option<Duration> {
    (has_several_parts && is_peer_client_id(client_id)).then(|| clock::monotonic() + BATCH_TIMEOUT)
}
