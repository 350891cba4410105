//! Lets a leader give way without losing what it has acknowledged with `acks=1`. Shell.
//!
//! The leader first stops acknowledging records that are not committed. It asks the controller only when every replica that
//! could succeed it has the earlier ones. A follower that does not get them leaves the ISR for its lag, which ends the wait.

pub(super) mod maintenance;
pub(crate) mod push;

use std::cell::Cell;
use std::rc::Rc;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use host::logging::lists::PartitionSet;
use protocol::partition_id::PartitionId;
use runtime::{clock, tasks};
use storage::log::LogId;

use self::push::Pushes;
use crate::partition::{Access, Partition};
use crate::shard::mailbox::Lanes;
use crate::shard::owners::on_owners;
use crate::shard::{ACCEPTOR, Shard};

/// Longer than the interval between two checks of a leader that waits for its followers.
const WAITING_TIME: Duration = Duration::from_secs(10);
/// For how long a request may still reach the controller, or its result this broker.
const REQUEST_TIME: Duration = Duration::from_mins(1);
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// A shard that has not responded this long after the deadline of a shutdown is blocked.
const BLOCKED_AFTER: Duration = Duration::from_millis(500);

#[derive(Default)]
pub(super) struct Handovers {
    is_stopping: Cell<bool>,
    is_in_maintenance: Cell<bool>,
    pushes: Pushes,
}

/// Acknowledged records of a partition that a possible successor lacks.
struct Unreplicated {
    log: LogId,
    records: i64,
    /// Waiting may still replicate them.
    is_awaited: bool,
}

/// Prepares a request that would end this broker's leadership, and returns whether to send it now. After `wait_max` it is
/// sent whatever the followers lack. A follower calls this too, because it may be elected before its request arrives.
pub(crate) fn prepare(shard: &Rc<Shard>, id: PartitionId, wait_max: Duration) -> bool {
    let Some(partition) = shard.partitions.get(id) else {
        return true;
    };
    let waited = partition.extend_handover(WAITING_TIME);
    if let Some(unreplicated) = replicate(shard, &partition) {
        if waited < wait_max {
            return false;
        }
        warn_of_loss(&[unreplicated]);
    }
    partition.request_successor(REQUEST_TIME);
    true
}

/// The replicas that could succeed this leader and lack acknowledged records, each with the number of those.
fn lacking_successors(shard: &Shard, partition: &Partition) -> Vec<(i32, i64)> {
    let image = shard.image();
    let assignment = image.partition(partition.log().id().partition_id());
    partition.lacking_followers(|id| {
        assignment.is_some_and(|found| found.isr.len() == 1 && found.elr.contains(&id))
            && image.is_active(id)
    })
}

/// Whether the successors can get what they lack although they cannot fetch. Apache Kafka's cannot.
pub(crate) fn can_push(shard: &Shard, partition: &Partition) -> bool {
    let image = shard.image();
    let mut lacking = lacking_successors(shard, partition).into_iter();
    lacking.all(|(follower, _)| controller::supports_handover(&image, follower))
}

fn is_silent(shard: &Shard, partition: &Partition, follower: i32) -> bool {
    let silence = partition.with_followers(|followers, at| followers.silence_of(follower, at.now));
    silence.flatten() > Some(2 * shard.settings.replication.fetch_wait_max)
}

/// Returns what the successors lack, and pushes it to those that do not fetch.
fn replicate(shard: &Rc<Shard>, partition: &Rc<Partition>) -> Option<Unreplicated> {
    let lacking = lacking_successors(shard, partition);
    let records = lacking.iter().map(|(_, records)| *records).max()?;
    let is_readable = partition.state().check(Access::Read).is_ok();
    let needs_push = |id: &i32| {
        is_silent(shard, partition, *id) && controller::supports_handover(&shard.image(), *id)
    };
    let silent = Vec::from_iter(lacking.iter().map(|(id, _)| *id).filter(needs_push));
    if is_readable && !silent.is_empty() {
        push::start(shard, partition, silent);
    }
    Some(Unreplicated {
        log: partition.log().id().clone(),
        records,
        is_awaited: is_readable,
    })
}

/// What an eligible replica lacks whose broker is down. It is elected if it starts before this one.
fn lacking_in_stopped_replica(shard: &Shard, partition: &Partition) -> Option<Unreplicated> {
    let (image, log) = (shard.image(), partition.log().id());
    let assignment = image.partition(log.partition_id())?;
    let lacking =
        partition.lacking_followers(|id| assignment.isr.len() == 1 && assignment.elr.contains(&id));
    Some(Unreplicated {
        log: log.clone(),
        records: lacking.into_iter().map(|(_, records)| records).max()?,
        is_awaited: false,
    })
}

fn warn_of_loss(all: &[Unreplicated]) {
    let mut partitions = PartitionSet::default();
    for Unreplicated { log, .. } in all {
        partitions.insert(Arc::clone(&log.topic), log.partition);
    }
    let records: i64 = all.iter().map(|unreplicated| unreplicated.records).sum();
    for list in partitions.lists() {
        tracing::warn!(
            records, partitions = %list.text,
            "giving up leadership although a follower lacks records that were acknowledged with acks=1; they may be lost"
        );
    }
}

/// Prepares every leader of this broker for a request to be fenced, and returns whether to send it now.
pub(crate) async fn prepare_fencing(shard: &Rc<Shard>) -> bool {
    let (is_ready, unreplicated) = prepare_all(shard, REQUEST_TIME).await;
    if is_ready {
        warn_of_loss(&unreplicated);
    }
    is_ready
}

/// Runs [`prepare_shutdown`] from another thread. A blocked shard delays that no longer than silent followers do.
pub(crate) fn block_until_prepared(lanes: &Lanes<Shard>, wait_max: Duration) {
    let (done, is_done) = mpsc::sync_channel(1);
    lanes.send(ACCEPTOR, move |shard| {
        let shard = Rc::clone(shard);
        let preparing = async move {
            prepare_shutdown(&shard, wait_max).await;
            let _ = done.send(()); // The caller may have stopped waiting.
        };
        tasks::spawn(preparing).detach();
    });
    if is_done.recv_timeout(wait_max + BLOCKED_AFTER).is_err() {
        tracing::warn!(
            "a shard is blocked, so this broker gives up leadership without knowing whether its followers have all acknowledged records"
        );
    }
}

/// Prepares every leader of this broker for a controlled shutdown, and waits up to `wait_max` for the followers.
pub(crate) async fn prepare_shutdown(shard: &Rc<Shard>, wait_max: Duration) {
    let deadline = clock::monotonic() + wait_max;
    loop {
        let (is_ready, unreplicated) = prepare_all(shard, Duration::MAX).await;
        if is_ready || clock::monotonic() >= deadline {
            warn_of_loss(&unreplicated);
            let shards = (0..shard.mailbox.lanes().shards()).map(|index| (index, ()));
            on_owners(shard, shards, request_all).await;
            return;
        }
        tasks::sleep(CHECK_INTERVAL).await;
    }
}

/// Extends the handovers on all shards by `time`. Returns whether there is nothing to wait for, and what followers lack.
async fn prepare_all(shard: &Rc<Shard>, time: Duration) -> (bool, Vec<Unreplicated>) {
    // A replica that moves between two shards may be seen on neither.
    let placement = shard.moves.settled_version();
    let shards = (0..shard.mailbox.lanes().shards()).map(|index| (index, time));
    let unreplicated = on_owners(shard, shards, prepare_shard).await;
    let is_complete = placement.is_some() && placement == shard.moves.settled_version();
    let is_waiting = unreplicated.iter().any(|found| found.is_awaited);
    (is_complete && !is_waiting, unreplicated)
}

async fn prepare_shard(shard: Rc<Shard>, time: Duration) -> Vec<Unreplicated> {
    if time == Duration::MAX {
        shard.replication.handovers.is_stopping.set(true);
    }
    let (mut found, mut pieces) = (Vec::new(), shard.long_work.pieces());
    for (_, partition) in shard.partitions.all_open() {
        pieces.spend(1).await;
        partition.extend_handover(time);
        let unreplicated = replicate(&shard, &partition);
        found.extend(unreplicated.or_else(|| lacking_in_stopped_replica(&shard, &partition)));
    }
    found
}

async fn request_all(shard: Rc<Shard>, (): ()) -> Vec<()> {
    for (_, partition) in shard.partitions.all_open() {
        partition.request_successor(Duration::MAX);
    }
    Vec::new()
}

/// Called for a replica that leads. One that is elected while its broker stops must give way too.
pub(super) fn leading(shard: &Shard, partition: &Partition) {
    if shard.replication.handovers.is_stopping.get() {
        partition.extend_handover(Duration::MAX);
    }
}
