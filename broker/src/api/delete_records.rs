//! `DeleteRecords` (21), versions 0-2: moves the log start offset forward, durably. Shell.
//!
//! One hop to each owning shard. The request is rejected for compact-only topics and for internal topics.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use metadata::acls::Operation::Delete;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    DeleteRecordsPartitionResult, DeleteRecordsRequest, DeleteRecordsResponse,
    DeleteRecordsTopicResult,
};
use protocol::partition_id::PartitionId;
use runtime::clock;
use runtime::tasks::for_each;

use crate::api::{Call, CloseReason, Outcome};
use crate::partition::Access;
use crate::shard::Shard;
use crate::shard::owners::{by_owner, in_order, on_owners};

/// Stands for the high watermark.
const HIGH_WATERMARK: i64 = -1;
/// The number of partitions whose new log start offsets are written concurrently. Each waits for the disk.
const CONCURRENT_DELETIONS_MAX: usize = 64;
/// The low watermark of a partition that has deleted nothing.
const NO_LOW_WATERMARK: i64 = -1;

/// The result of a deletion that the leader has made.
struct Deletion {
    low_watermark: i64,
    /// Whether the followers have made it too.
    replicated: Result<(), ErrorCode>,
}

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: DeleteRecordsRequest = call.request()?;
    let shard = &call.connection.shard;
    // If a partition is listed more than once, its last offset applies.
    let mut requested_offsets: BTreeMap<String, BTreeMap<i32, i64>> = BTreeMap::new();
    let with_partitions = request
        .topics
        .into_iter()
        .filter(|topic| !topic.partitions.is_empty());
    for topic in with_partitions {
        let of_topic = requested_offsets.entry(topic.name).or_default();
        let partitions = topic.partitions.into_iter();
        of_topic.extend(partitions.map(|requested| (requested.partition_index, requested.offset)));
    }
    let mut response = DeleteRecordsResponse::default();
    let (mut positions, mut deletions) = (Vec::new(), Vec::new());
    for (name, of_topic) in requested_offsets {
        let mut partitions = Vec::with_capacity(of_topic.len());
        let authorized = call.authorizer().authorize_topic(Delete, &name);
        for (index, offset) in of_topic {
            match authorized.and_then(|()| check(shard, &name, index)) {
                Ok(id) => {
                    positions.push((response.topics.len(), partitions.len()));
                    deletions.push((id, offset));
                    // A placeholder until the owning shard returns the result.
                    partitions.push(partition_result(index, Err(ErrorCode::UnknownServerError)));
                }
                Err(code) => partitions.push(partition_result(index, Err(code))),
            }
        }
        response
            .topics
            .push(DeleteRecordsTopicResult { name, partitions });
    }
    let is_deleted_from = |moving| deletions.iter().any(|(id, _)| *id == moving);
    shard.moves.wait_for(is_deleted_from).await;
    let deletions = by_owner(shard, deletions.into_iter().enumerate(), |(_, (id, _))| *id);
    let timeout = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let delete_all = move |shard, deletions| delete_all(shard, deletions, timeout);
    let deleted = in_order(on_owners(shard, deletions, delete_all).await);
    for ((topic, partition), deleted) in positions.into_iter().zip(deleted) {
        let result = &mut response.topics[topic].partitions[partition];
        *result = partition_result(result.partition_index, deleted);
    }
    Ok(call.respond(&response))
}

/// The partition, if records may be deleted from it.
fn check(shard: &Shard, name: &str, index: i32) -> Result<PartitionId, ErrorCode> {
    let image = shard.image();
    let topic = image
        .topic(name)
        .ok_or(ErrorCode::UnknownTopicOrPartition)?;
    if topic.partition(index).is_none() {
        return Err(ErrorCode::UnknownTopicOrPartition);
    }
    if topic.internal {
        return Err(ErrorCode::InvalidTopicException);
    }
    let policy = shard.topic_config(&image, topic).cleanup_policy;
    if policy.compact && !policy.delete {
        return Err(ErrorCode::PolicyViolation);
    }
    Ok(PartitionId::new(topic.id, index))
}

/// Runs on the owner.
async fn delete_all(
    shard: Rc<Shard>,
    deletions: Vec<(usize, (PartitionId, i64))>,
    timeout: Duration,
) -> Vec<(usize, Result<Deletion, ErrorCode>)> {
    let deadline = clock::monotonic() + timeout;
    let delete = move |(position, (id, offset))| {
        let deleted = delete(Rc::clone(&shard), id, offset, deadline);
        async move { (position, deleted.await) }
    };
    for_each(deletions, CONCURRENT_DELETIONS_MAX, delete).await
}

/// Deletes the records. Waits until the other live replicas have advanced their log
/// start offsets too, because one of them may become the leader.
async fn delete(
    shard: Rc<Shard>,
    id: PartitionId,
    offset: i64,
    deadline: Duration,
) -> Result<Deletion, ErrorCode> {
    let partition = shard.replica_for(id, Access::Write).await?;
    let before = match offset {
        HIGH_WATERMARK => partition.high_watermark().get(),
        offset => offset,
    };
    let start_offset = partition.delete_records(before).await?;
    // A replica in an offline directory does not fetch, although its broker is alive.
    let is_alive = |replica| {
        let image = shard.image();
        let topic = image.topic_by_id(id.topic_id);
        let directory = topic.and_then(|topic| topic.partition(id.index)?.directory(replica));
        image.brokers.get(&replica).is_some_and(|broker| {
            !broker.fenced && directory.is_none_or(|directory| broker.has_online(directory))
        })
    };
    let time_left = deadline.saturating_sub(clock::monotonic());
    let replicated = partition
        .wait_for_deletion(before, time_left, is_alive)
        .await;
    let lowest_start = partition.with_followers(|followers, _| followers.lowest_start(is_alive));
    let low_watermark = match lowest_start.flatten() {
        Some(lowest_start) => lowest_start.min(start_offset),
        None if replicated.is_ok() => start_offset,
        None => NO_LOW_WATERMARK,
    };
    Ok(Deletion {
        low_watermark,
        replicated,
    })
}

fn partition_result(
    index: i32,
    deleted: Result<Deletion, ErrorCode>,
) -> DeleteRecordsPartitionResult {
    let (low_watermark, error) = match deleted {
        Ok(deletion) => (deletion.low_watermark, deletion.replicated.err()),
        Err(error) => (NO_LOW_WATERMARK, Some(error)),
    };
    DeleteRecordsPartitionResult {
        partition_index: index,
        low_watermark,
        error_code: error.unwrap_or(ErrorCode::None).code(),
    }
}
