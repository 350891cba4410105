//! Fetches of this shard's connections that wait for records on other shards. Shell.
//!
//! A wait consists of three short calls, so that it can be cancelled: the waiting shard starts a watch on the owner,
//! the owner calls back when there is more to read, and the waiting shard stops the watch when the fetch completes for
//! another reason.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::task::{Poll, Waker};
use std::time::Duration;

use foldhash::HashMap;
use protocol::partition_id::PartitionId;
use runtime::tasks::{Elapsed, Task};

use crate::partition::Isolation;
use crate::shard::Shard;

/// A partition in which a fetch waits for records past an offset.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Awaited {
    pub(crate) id: PartitionId,
    pub(crate) offset: i64,
    pub(crate) isolation: Isolation,
}

/// Identifies a watch by the waiting shard and a sequence number on that shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct WatchId {
    waiter: usize,
    number: u64,
}

#[derive(Debug)]
enum Waiting {
    For(Option<Waker>),
    Fired,
}

/// The watches of one shard: those that it waits for, and those that it runs for other shards.
#[derive(Debug, Default)]
pub(crate) struct Watches {
    number_next: Cell<u64>,
    waiting: RefCell<HashMap<u64, Waiting>>,
    /// Tasks here that watch for other shards; dropping one ends it.
    watching: RefCell<HashMap<WatchId, Task<()>>>,
}

/// Waits until one of the partitions, grouped by owning shard, has records past its offset, `time_limit` elapses, or
/// `cancelled` completes.
pub(crate) async fn wait_for_any(
    shard: &Rc<Shard>,
    by_owner: Vec<(usize, Vec<Awaited>)>,
    time_limit: Duration,
    cancelled: impl Future<Output = ()>,
) {
    let number = shard.fetches.watches.number_next.get();
    shard.fetches.watches.number_next.set(number + 1);
    shard
        .fetches
        .watches
        .waiting
        .borrow_mut()
        .insert(number, Waiting::For(None));
    let id = WatchId {
        waiter: shard.index,
        number,
    };
    let mut local_partitions = None;
    let mut owners = Vec::new();
    for (owner, awaited) in by_owner {
        if owner == shard.index {
            local_partitions = Some(awaited);
        } else {
            shard
                .call(owner, move |owner| start(owner, id, awaited, time_limit))
                .await;
            owners.push(owner);
        }
    }
    let remote_fired = shard.fetches.watches.fired(number);
    let first = futures_lite::future::or(wait_for_local(shard, local_partitions), remote_fired);
    let first = futures_lite::future::or(first, cancelled);
    let (Ok(()) | Err(Elapsed)) = runtime::tasks::timeout(time_limit, first).await;
    shard.fetches.watches.waiting.borrow_mut().remove(&number);
    for owner in owners {
        shard.call(owner, move |owner| stop(owner, id)).await;
    }
}

/// Ready when one of these partitions of this shard passes its offset, fails, or is gone.
async fn wait_for_local(shard: &Rc<Shard>, awaited: Option<Vec<Awaited>>) {
    let Some(awaited) = awaited else {
        return std::future::pending().await;
    };
    let mut partitions = Vec::with_capacity(awaited.len());
    let mut remote = Vec::new();
    for awaited in awaited {
        let Some(partition) = shard.partitions.get(awaited.id) else {
            return;
        };
        if partition.log().is_remote(awaited.offset) {
            remote.push(awaited);
        } else {
            partitions.push((partition, awaited));
        }
    }
    let mut waits: Vec<_> = partitions
        .iter()
        .map(|(partition, awaited)| (partition.readable_end(awaited.isolation), awaited.offset))
        // a log that has failed before would end every wait at once, and the fetch would spin until its deadline
        .filter(|(readable_end, _)| !readable_end.is_failed())
        .map(|(readable_end, offset)| readable_end.wait_for(offset + 1))
        .collect();
    let local = std::future::poll_fn(|context| {
        let any = waits
            .iter_mut()
            .any(|wait| std::pin::Pin::new(wait).poll(context).is_ready());
        if any { Poll::Ready(()) } else { Poll::Pending }
    });
    futures_lite::future::or(local, shard.tiering.fetches.until_any(&remote)).await;
}

/// Starts a watch. Runs on the owner.
async fn start(owner: Rc<Shard>, id: WatchId, awaited: Vec<Awaited>, time_limit: Duration) {
    let shard = Rc::clone(&owner);
    let task = runtime::tasks::spawn(async move {
        let watched = runtime::tasks::timeout(time_limit, wait_for_local(&shard, Some(awaited)));
        let (Ok(()) | Err(Elapsed)) = watched.await;
        let WatchId { waiter, number } = id;
        shard
            .call(waiter, move |waiter| async move {
                waiter.fetches.watches.fire(number)
            })
            .await;
    });
    owner.fetches.watches.watching.borrow_mut().insert(id, task);
}

/// Stops a watch, whether or not it has fired. Runs on the owner.
async fn stop(owner: Rc<Shard>, id: WatchId) {
    let task = owner.fetches.watches.watching.borrow_mut().remove(&id);
    drop(task);
}

impl Watches {
    /// Wakes all waiting fetches of this shard, so that each rechecks its connection and the broker's state.
    pub(crate) fn fire_all(&self) {
        for waiting in self.waiting.borrow_mut().values_mut() {
            if let Waiting::For(Some(waker)) = std::mem::replace(waiting, Waiting::Fired) {
                waker.wake();
            }
        }
    }

    fn fire(&self, number: u64) {
        if let Some(waiting) = self.waiting.borrow_mut().get_mut(&number)
            && let Waiting::For(Some(waker)) = std::mem::replace(waiting, Waiting::Fired)
        {
            waker.wake();
        }
    }

    async fn fired(&self, number: u64) {
        std::future::poll_fn(|context| match self.waiting.borrow_mut().get_mut(&number) {
            Some(Waiting::For(waker)) => {
                *waker = Some(context.waker().clone());
                Poll::Pending
            }
            Some(Waiting::Fired) | None => Poll::Ready(()),
        })
        .await;
    }
}
