//! Sends acknowledged records to followers that cannot reach a leader which hands over. Shell.
//!
//! Each request has what the response to a fetch at the follower's position would have, and returns the next position. The
//! first only asks for it. A push commits nothing and does not count as a fetch: the followers stay silent for every other rule.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use host::logging::names::error_name;
use protocol::error_code::ErrorCode;
use protocol::messages::OffsetForLeaderEpochRequest;
use protocol::messages::offset_for_leader_epoch_request::Push;
use protocol::messages::offset_for_leader_epoch_response::PushResult;
use protocol::partition_id::PartitionId;
use runtime::tasks;

use super::lacking_successors;
use crate::disks::healing;
use crate::partition::{Access, Partition};
use crate::replication::response::truncation_offset;
use crate::replication::update::{Change, Fetched, apply_one, is_settled, position};
use crate::replication::{apply_assignment, peers};
use crate::shard::Shard;
use crate::shard::semaphore::Semaphore;

/// Each takes a connection and the memory of one request.
const PUSHES_AT_ONCE: usize = 8;
/// A request of up to 1 MiB uses the memory that its recipient reserves for replication.
const RECORDS_BYTES_MAX: usize = 1_000_000;
const TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_BACKOFF: Duration = Duration::from_secs(1);

pub(super) struct Pushes {
    /// For each partition, whether the last request has succeeded.
    running: RefCell<BTreeMap<PartitionId, bool>>,
    turns: Semaphore,
}

impl Default for Pushes {
    fn default() -> Self {
        Self {
            running: RefCell::default(),
            turns: Semaphore::new(PUSHES_AT_ONCE),
        }
    }
}

/// Whether a follower is being sent records, and accepts them.
pub(in crate::replication) fn is_advancing(shard: &Shard, id: PartitionId) -> bool {
    shard.replication.handovers.pushes.running.borrow().get(&id) == Some(&true)
}

/// Begins to send these followers what they lack, unless a push of the partition is running.
pub(super) fn start(shard: &Rc<Shard>, partition: &Rc<Partition>, followers: Vec<i32>) {
    let id = partition.log().id().partition_id();
    if let Entry::Vacant(entry) = shard
        .replication
        .handovers
        .pushes
        .running
        .borrow_mut()
        .entry(id)
    {
        entry.insert(false);
        tasks::spawn(run(Rc::clone(shard), Rc::clone(partition), followers)).detach();
    }
}

async fn run(shard: Rc<Shard>, partition: Rc<Partition>, followers: Vec<i32>) {
    let (pushes, log) = (&shard.replication.handovers.pushes, partition.log().id());
    let turn = pushes.turns.acquire(1).await;
    let mut has_failed = false;
    for follower in followers {
        if let Err(error) = Box::pin(send_all(&shard, &partition, follower)).await {
            has_failed = true;
            pushes
                .running
                .borrow_mut()
                .insert(log.partition_id(), false);
            tracing::warn!(partition = %log, follower, "cannot send acknowledged records to a follower that does not fetch them: {error:#}");
        }
    }
    drop(turn);
    if has_failed {
        tasks::sleep(RETRY_BACKOFF).await;
    } else {
        shard.healing.wake();
    }
    pushes.running.borrow_mut().remove(&log.partition_id());
}

async fn send_all(shard: &Shard, partition: &Partition, follower: i32) -> anyhow::Result<()> {
    let log = partition.log().id();
    let leader_epoch = partition.leader_epoch();
    let is_current = || partition.is_led_here() && partition.leader_epoch() == leader_epoch;
    let first = Push {
        topic_id: log.topic_id,
        partition: log.partition,
        current_leader_epoch: leader_epoch,
        ..Default::default()
    };
    let mut push = first.clone();
    let is_lacking = || {
        let mut lacking = lacking_successors(shard, partition).into_iter();
        is_current() && lacking.any(|(id, _)| id == follower)
    };
    while is_lacking() {
        let before = (push.fetch_offset, push.last_fetched_epoch);
        let result = send(shard, follower, push).await?;
        let (offset, epoch) = (result.end_offset, result.last_epoch);
        ensure!((offset, epoch) != before, "it stays at offset {offset}");
        let running = &shard.replication.handovers.pushes.running;
        running.borrow_mut().insert(log.partition_id(), true);
        push = Push {
            fetch_offset: offset,
            last_fetched_epoch: epoch,
            ..first.clone()
        };
        if let Some(end) = partition.divergence(epoch, offset).map_err(failed_read)? {
            push.diverging_epoch = end.epoch;
            push.diverging_offset = end.end_offset;
            continue;
        }
        if is_current() {
            partition.with_followers(|followers, _| followers.pushed(follower, offset));
        }
        if is_lacking() {
            let read = partition.read_to_end(offset, RECORDS_BYTES_MAX, true).await;
            let slice = read.map_err(failed_read)?;
            push.records = slice.to_vec(&shard.ring, &shard.pool).await?.into();
        }
    }
    Ok(())
}

fn failed_read(error: ErrorCode) -> anyhow::Error {
    anyhow!("reading the log fails with {}", error.name())
}

async fn send(shard: &Shard, follower: i32, push: Push) -> anyhow::Result<PushResult> {
    let request = OffsetForLeaderEpochRequest {
        replica_id: shard.settings.node_id,
        push,
        ..Default::default()
    };
    let response = tasks::timeout(TIMEOUT, peers::send(shard, follower, &request)).await;
    let response = response.ok().context("the request timed out")??;
    let result = response.push_result;
    ensure!(
        result.error_code == ErrorCode::None.code(),
        "it responds {}",
        error_name(result.error_code)
    );
    Ok(result)
}

/// Applies a push from the broker `leader` on the shard that owns the partition. A push for another position changes nothing.
///
/// # Errors
/// This broker does not follow that leader in that epoch, or cannot write the records.
pub(crate) async fn receive(
    shard: Rc<Shard>,
    id: PartitionId,
    leader: i32,
    push: Push,
) -> Result<PushResult, ErrorCode> {
    let opening = shard.replica_in_epoch(id, Access::Inspect, push.current_leader_epoch);
    let partition = opening.await?;
    let is_follower = shard.image().partition(id).is_some_and(|assignment| {
        (assignment.leader, assignment.leader_epoch) == (leader, push.current_leader_epoch)
            && leader != shard.settings.node_id
            && healing::may_follow(&shard, id, assignment)
    });
    if !is_follower {
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    let change = change_of(&partition, push)?;
    // The fetcher starts again at the new position.
    shard.replication.fetchers.forget(id);
    let applied = apply_one(&shard, id, &partition, change).await;
    let (after, is_durable) = (position(&partition), is_settled(&partition));
    if let Some(current) = shard.partitions.get(id) {
        apply_assignment(&shard, id, &current);
    }
    if let Err(error) = applied {
        tracing::warn!(partition = %partition.log().id(), leader, "cannot apply what the leader has sent: {error:#}");
        return Err(ErrorCode::KafkaStorageError);
    }
    if !is_durable {
        return Err(ErrorCode::RequestTimedOut);
    }
    Ok(PushResult {
        error_code: ErrorCode::None.code(),
        last_epoch: after.last_epoch,
        end_offset: after.end_offset,
    })
}

fn change_of(partition: &Partition, push: Push) -> Result<Change, ErrorCode> {
    let (log, own) = (partition.log(), position(partition));
    if (own.end_offset, own.last_epoch) != (push.fetch_offset, push.last_fetched_epoch) {
        return Ok(Change::Settle);
    }
    if push.diverging_offset >= 0 {
        let (epoch, end_offset) = (push.diverging_epoch, push.diverging_offset);
        let own_end = log.end_offset_for_epoch(epoch);
        let offset = truncation_offset(own_end, epoch, end_offset, own.end_offset);
        return Ok(Change::Truncate(offset));
    }
    if !log.take_space(push.records.len()) {
        return Err(ErrorCode::KafkaStorageError);
    }
    Ok(Change::Append(Fetched::without_offsets(push.records)))
}
