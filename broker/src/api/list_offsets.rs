//! `ListOffsets` (2), versions 0-11: earliest, latest, by timestamp, and the special ones. Shell.
//!
//! One hop to each owning shard. A lookup by timestamp searches the index and then the batch. Lookups that need
//! remote storage are repeated in a second pass, which may be slow. Version 0 returns a list of offsets, which has one
//! entry at most.

use std::collections::BTreeMap;
use std::collections::HashSet;
use std::rc::Rc;
use std::time::Duration;

use coordinator::group::common::lists::by_key;
use metadata::acls::Operation::Describe;
use protocol::error_code::ErrorCode;
use protocol::fetch::DEBUGGING_REPLICA_ID;
use protocol::list_offsets::{
    EARLIEST, EARLIEST_LOCAL, EARLIEST_PENDING_UPLOAD, LATEST, LATEST_TIERED, MAX_TIMESTAMP,
};
use protocol::messages::{
    ListOffsetsPartition, ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse,
    ListOffsetsTopic, ListOffsetsTopicResponse,
};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::{clock, tasks};
use storage::log::TimestampOffset;

use crate::api::{Call, CloseReason, Outcome};
use crate::partition::{Access, Isolation, Partition};
use crate::replication::peers;
use crate::shard::Shard;
use crate::shard::owners::query_owners;
use crate::tiering::read;

const NOT_FOUND: TimestampOffset = TimestampOffset {
    offset: -1,
    timestamp: -1,
    leader_epoch: -1,
};
/// Marks a lookup for the second pass. It is never sent to a client.
const NEEDS_REMOTE_LOOKUP: ErrorCode = ErrorCode::OffsetMovedToTieredStorage;
const CONCURRENT_REMOTE_LOOKUPS_MAX: usize = 8;
/// Earlier clients do not know `OFFSET_NOT_AVAILABLE`.
const OFFSET_NOT_AVAILABLE_FROM_VERSION: i16 = 5;
/// The first version that supports each special timestamp. Earlier versions get `UNSUPPORTED_VERSION`.
const SPECIAL_FROM_VERSION: [(i64, i16); 4] = [
    (MAX_TIMESTAMP, 7),
    (EARLIEST_LOCAL, 8),
    (LATEST_TIERED, 9),
    (EARLIEST_PENDING_UPLOAD, 11),
];

type Query = (ListOffsetsPartition, Isolation, Access);

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: ListOffsetsRequest = call.request()?;
    let shard = &call.connection.shard;
    let version = call.header.api_version;
    let (isolation, access) = match request.replica_id {
        0.. => (Ok(Isolation::LogEnd), Access::Read), // a follower asks where its leader's log ends
        DEBUGGING_REPLICA_ID => (Ok(Isolation::LogEnd), Access::Inspect),
        _ => (Isolation::from_level(request.isolation_level), Access::Read),
    };
    let isolation = match isolation {
        Ok(isolation) => isolation,
        Err(error) => return Ok(call.respond(&error_response(request, error))),
    };
    let mut response = ListOffsetsResponse::default();
    let mut pieces = shard.long_work.pieces();
    let (mut positions, mut queries) = (Vec::new(), Vec::new());
    for topic in request.topics {
        if topic.partitions.is_empty() {
            continue;
        }
        let authorized = call.authorizer().authorize_topic(Describe, &topic.name);
        let id = shard.image().topic(&topic.name).map(|topic| topic.id);
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        let (repeated, mut reported) = (repeated(&topic.partitions), HashSet::new());
        for requested in topic.partitions {
            pieces.spend(1).await;
            let index = requested.partition_index;
            let is_repeated = version > 0 && repeated.contains(&index);
            if is_repeated && !reported.insert(index) {
                continue; // report a duplicate only once
            }
            match authorized.and_then(|()| check(id, &requested, is_repeated, version)) {
                Err(error) => partitions.push(partition_response(index, Err(error))),
                Ok(id) => {
                    positions.push((
                        response.topics.len(),
                        partitions.len(),
                        requested.max_num_offsets,
                    ));
                    queries.push((id, (requested, isolation, access)));
                    // A placeholder until the owning shard returns the result.
                    let none = Err(ErrorCode::UnknownServerError);
                    partitions.push(partition_response(index, none));
                }
            }
        }
        response.topics.push(ListOffsetsTopicResponse {
            name: topic.name,
            partitions,
        });
    }
    let found = if version == 0 {
        lookup_all_or_end(shard, queries).await
    } else {
        lookup_all(shard, queries, request.timeout_ms).await
    };
    for ((topic, partition, offsets_max), found) in positions.into_iter().zip(found) {
        let found = found.map_err(|error| error_of_version(error, version));
        let result = &mut response.topics[topic].partitions[partition];
        *result = partition_response(result.partition_index, found);
        if version == 0 && offsets_max > 0 && result.offset >= 0 {
            result.old_style_offsets.push(result.offset);
        }
    }
    Ok(call.respond(&response))
}

fn error_of_version(error: ErrorCode, version: i16) -> ErrorCode {
    if error == ErrorCode::OffsetNotAvailable && version < OFFSET_NOT_AVAILABLE_FROM_VERSION {
        ErrorCode::LeaderNotAvailable
    } else {
        error
    }
}

/// Like `lookup_all`, but a time after the last record finds the end of the log, as version 0 expects.
async fn lookup_all_or_end(
    shard: &Rc<Shard>,
    queries: Vec<(PartitionId, Query)>,
) -> Vec<Result<TimestampOffset, ErrorCode>> {
    // The ends are read first, so that a record that arrives between the lookups is not skipped.
    let mut latest = queries.clone();
    for (_, (requested, ..)) in &mut latest {
        requested.timestamp = LATEST;
    }
    let ends = query_owners(shard, latest, lookup_local).await;
    let found = lookup_all(shard, queries, 0).await;
    found
        .into_iter()
        .zip(ends)
        .map(|(found, end)| if found == Ok(NOT_FOUND) { end } else { found })
        .collect()
}

/// The response to a request with an unknown isolation level.
fn error_response(request: ListOffsetsRequest, error: ErrorCode) -> ListOffsetsResponse {
    let topics = request
        .topics
        .into_iter()
        .map(|topic| ListOffsetsTopicResponse {
            name: topic.name,
            partitions: topic
                .partitions
                .iter()
                .map(|requested| partition_response(requested.partition_index, Err(error)))
                .collect(),
        });
    ListOffsetsResponse {
        topics: topics.collect(),
        ..Default::default()
    }
}

/// Partitions that one topic of a request names more than once.
fn repeated(requested: &[ListOffsetsPartition]) -> HashSet<i32> {
    let mut seen = HashSet::new();
    requested
        .iter()
        .map(|requested| requested.partition_index)
        .filter(|index| !seen.insert(*index))
        .collect()
}

/// Validates one partition of the request and returns its id.
fn check(
    topic: Option<Uuid>,
    requested: &ListOffsetsPartition,
    is_repeated: bool,
    version: i16,
) -> Result<PartitionId, ErrorCode> {
    if is_repeated {
        return Err(ErrorCode::InvalidRequest);
    }
    let special = SPECIAL_FROM_VERSION
        .iter()
        .find(|(special, _)| *special == requested.timestamp);
    let is_known = match special {
        Some((_, from_version)) => version >= *from_version,
        None => matches!(requested.timestamp, LATEST | EARLIEST) || requested.timestamp >= 0,
    };
    if !is_known {
        return Err(ErrorCode::UnsupportedVersion);
    }
    let topic = topic.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    Ok(PartitionId::new(topic, requested.partition_index))
}

/// Gets the offsets of partitions at `EARLIEST` or `LATEST` from their leaders, local or remote. Partitions whose leader
/// returns none are omitted.
pub(crate) async fn leader_offsets(
    shard: &Rc<Shard>,
    ids: impl Iterator<Item = PartitionId>,
    timestamp: i64,
) -> BTreeMap<PartitionId, i64> {
    let image = shard.image();
    let mut offsets = BTreeMap::new();
    let mut by_leader: BTreeMap<i32, Vec<PartitionId>> = BTreeMap::new();
    for id in ids {
        if let Some(partition) = image
            .topic_by_id(id.topic_id)
            .and_then(|topic| topic.partition(id.index))
        {
            by_leader.entry(partition.leader).or_default().push(id);
        }
    }
    let query_for = |id: &PartitionId| ListOffsetsPartition {
        partition_index: id.index,
        current_leader_epoch: -1,
        timestamp,
        ..Default::default()
    };
    let own = by_leader
        .remove(&shard.settings.node_id)
        .unwrap_or_default();
    let queries = own.iter().map(|id| {
        (
            *id,
            (query_for(id), Isolation::ReadUncommitted, Access::Read),
        )
    });
    let found = query_owners(shard, queries.collect(), lookup_local).await;
    offsets.extend(
        own.into_iter()
            .zip(found)
            .filter_map(|(id, found)| Some((id, found.ok()?.offset))),
    );
    for (leader, ids) in by_leader.range(0..) {
        let requested = ids
            .iter()
            .filter_map(|id| Some((&image.topic_by_id(id.topic_id)?.name, query_for(id))));
        let request = ListOffsetsRequest {
            replica_id: -1,
            topics: by_key(requested, |name, partitions| ListOffsetsTopic {
                name: name.to_string(),
                partitions,
            }),
            ..Default::default()
        };
        for topic in peers::send(shard, *leader, &request)
            .await
            .into_iter()
            .flat_map(|response| response.topics)
        {
            let succeeded = topic
                .partitions
                .iter()
                .filter(|partition| partition.error_code == 0);
            offsets.extend(succeeded.filter_map(|partition| {
                Some((
                    PartitionId::new(image.topic(&topic.name)?.id, partition.partition_index),
                    partition.offset,
                ))
            }));
        }
    }
    offsets
}

async fn lookup_all(
    shard: &Rc<Shard>,
    queries: Vec<(PartitionId, Query)>,
    timeout_ms: i32,
) -> Vec<Result<TimestampOffset, ErrorCode>> {
    let mut all = query_owners(shard, queries.clone(), lookup_local).await;
    let timeout = match timeout_ms {
        1.. => Duration::from_millis(timeout_ms.unsigned_abs().into()),
        _ => shard.current_settings.borrow().tiering.list_offsets_timeout,
    };
    let deadline = clock::monotonic() + timeout;
    let remote_queries = queries
        .into_iter()
        .enumerate()
        .filter(|(position, _)| all[*position] == Err(NEEDS_REMOTE_LOOKUP));
    let shard = Rc::clone(shard);
    let lookup_on_owner = move |(position, (id, query)): (usize, (PartitionId, Query))| {
        let shard = Rc::clone(&shard);
        let on_owner = move |owner| {
            let lookup = lookup_remote(owner, id, query);
            tasks::until(deadline, Box::pin(lookup))
        };
        async move { (position, shard.call_owner(id, on_owner).await.ok()) }
    };
    if all.contains(&Err(NEEDS_REMOTE_LOOKUP)) {
        for (position, found) in tasks::for_each(
            remote_queries,
            CONCURRENT_REMOTE_LOOKUPS_MAX,
            lookup_on_owner,
        )
        .await
        {
            all[position] = found.unwrap_or(Err(ErrorCode::RequestTimedOut));
        }
    }
    all
}

/// The second pass, which may read remote storage. Runs on the owning shard.
async fn lookup_remote(
    shard: Rc<Shard>,
    id: PartitionId,
    (requested, isolation, access): Query,
) -> Result<TimestampOffset, ErrorCode> {
    let partition = shard.replica_in_epoch(id, access, -1).await?;
    let timestamp = requested.timestamp;
    if timestamp >= 0 {
        return Ok(
            read::offset_for_timestamp(&shard, &partition, timestamp, isolation)
                .await?
                .unwrap_or(NOT_FOUND),
        );
    }
    let log = partition.log();
    let offset = match timestamp {
        EARLIEST_LOCAL => log.start_offset(),
        LATEST_TIERED => read::first_uncopied(&shard, log).await? - 1,
        _ => read::first_uncopied(&shard, log).await?,
    };
    let leader_epoch = log
        .epoch_of(offset)
        .unwrap_or_else(|| partition.leader_epoch());
    let is_readable =
        (log.earliest_offset()..partition.readable_end(isolation).get()).contains(&offset);
    if !is_readable && timestamp != EARLIEST_LOCAL {
        return Ok(NOT_FOUND);
    }
    Ok(TimestampOffset {
        offset,
        leader_epoch,
        ..NOT_FOUND
    })
}

/// The first pass, which reads only the local log. Runs on the owning shard.
async fn lookup_local(
    shard: Rc<Shard>,
    id: PartitionId,
    (requested, isolation, access): Query,
) -> Result<TimestampOffset, ErrorCode> {
    let partition = shard
        .replica_in_epoch(id, access, requested.current_leader_epoch)
        .await?;
    let (image, log) = (shard.image(), partition.log());
    let is_tiered = || {
        log.is_remote(log.earliest_offset())
            || image
                .topic_by_id(id.topic_id)
                .is_some_and(|topic| shard.topic_config(&image, topic).tier.is_on())
    };
    if requested.timestamp != EARLIEST && isolation != Isolation::LogEnd && !partition.knows_end() {
        return Err(ErrorCode::OffsetNotAvailable);
    }
    if !matches!(requested.timestamp, LATEST | EARLIEST | MAX_TIMESTAMP) && is_tiered() {
        return Err(NEEDS_REMOTE_LOOKUP);
    }
    find(&partition, requested.timestamp, isolation).await
}

async fn find(
    partition: &Partition,
    timestamp: i64,
    isolation: Isolation,
) -> Result<TimestampOffset, ErrorCode> {
    let bounds = partition.bounds();
    let at = |offset: i64| TimestampOffset {
        offset,
        timestamp: -1,
        leader_epoch: partition.leader_epoch(),
    };
    let found = match timestamp {
        LATEST => at(partition.readable_end(isolation).get()),
        EARLIEST | EARLIEST_LOCAL => {
            let start = bounds.log_start_offset;
            match partition.log().epoch_of(start) {
                Some(leader_epoch) if start < bounds.log_end_offset => TimestampOffset {
                    leader_epoch,
                    ..at(start)
                },
                Some(_) | None => at(start),
            }
        }
        LATEST_TIERED | EARLIEST_PENDING_UPLOAD => NOT_FOUND,
        MAX_TIMESTAMP => partition
            .offset_of_max_timestamp(isolation)
            .await?
            .unwrap_or(NOT_FOUND),
        _ => partition
            .offset_for_timestamp(timestamp, isolation)
            .await?
            .unwrap_or(NOT_FOUND),
    };
    Ok(found)
}

fn partition_response(
    partition_index: i32,
    found: Result<TimestampOffset, ErrorCode>,
) -> ListOffsetsPartitionResponse {
    let mut response = ListOffsetsPartitionResponse {
        partition_index,
        ..Default::default()
    };
    match found {
        Ok(found) => {
            response.offset = found.offset;
            response.timestamp = found.timestamp;
            response.leader_epoch = found.leader_epoch;
        }
        Err(error) => response.error_code = error.into(),
    }
    response
}
