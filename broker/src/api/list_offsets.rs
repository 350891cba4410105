//! `ListOffsets` (2), versions 1-11: earliest, latest, by timestamp, and the special ones. Shell.
//!
//! One hop to each owning shard. A lookup by timestamp goes through the index and the batch. What needs the
//! remote tier is asked again, in a way that may take long.

use std::collections::BTreeMap;
use std::collections::HashSet;
use std::rc::Rc;
use std::time::Duration;

use protocol::error_code::ErrorCode;
use protocol::messages::list_offsets_request::ListOffsetsTopic;
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsRequest};
use protocol::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsResponse, ListOffsetsTopicResponse,
};
use protocol::types::Uuid;
use runtime::{clock, tasks};
use storage::log::TimestampOffset;

use crate::api::{Call, CloseReason, Outcome};
use crate::group::lists::by_key;
use crate::metadata::acls::Operation::Describe;
use crate::partition::table::PartitionId;
use crate::partition::{Isolation, Partition};
use crate::replication::peers;
use crate::shard::Shard;
use crate::shard::owners::ask_owners;
use crate::tiering::read;

const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const MAX_TIMESTAMP: i64 = -3;
const EARLIEST_LOCAL: i64 = -4;
const LATEST_TIERED: i64 = -5;
const EARLIEST_PENDING_UPLOAD: i64 = -6;

const NONE: TimestampOffset = TimestampOffset {
    offset: -1,
    timestamp: -1,
    leader_epoch: -1,
};
/// What an owner answers at first; no client sees it.
const NEEDS_TIER: ErrorCode = ErrorCode::OffsetMovedToTieredStorage;
const TIER_LOOKS_AT_ONCE: usize = 8;
/// From this version each special timestamp is known; before, it is refused.
const SPECIAL_FROM_VERSION: [(i64, i16); 4] = [
    (MAX_TIMESTAMP, 7),
    (EARLIEST_LOCAL, 8),
    (LATEST_TIERED, 9),
    (EARLIEST_PENDING_UPLOAD, 11),
];

pub(crate) async fn answer(call: Call) -> Result<Outcome, CloseReason> {
    let request: ListOffsetsRequest = call.request()?;
    let shard = &call.connection.shard;
    let version = call.header.api_version;
    let isolation = match request.replica_id {
        0.. => Ok(Isolation::LogEnd), // a follower asks where its leader's log ends
        _ => Isolation::from_level(request.isolation_level),
    };
    let isolation = match isolation {
        Ok(isolation) => isolation,
        Err(error) => return Ok(call.respond(&refused(request, error))),
    };
    let mut response = ListOffsetsResponse::default();
    let (mut places, mut questions) = (Vec::new(), Vec::new());
    for topic in request.topics {
        if topic.partitions.is_empty() {
            continue;
        }
        let right = call.rights().topic(Describe, &topic.name);
        let id = shard.image().topic(&topic.name).map(|topic| topic.id);
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        let (repeated, mut refused) = (repeated(&topic.partitions), HashSet::new());
        for asked in topic.partitions {
            let index = asked.partition_index;
            let is_repeated = repeated.contains(&index);
            if is_repeated && !refused.insert(index) {
                continue; // once is enough
            }
            match right.and_then(|()| check(id, &asked, is_repeated, version)) {
                Err(error) => partitions.push(answered(index, Err(error))),
                Ok(id) => {
                    places.push((response.topics.len(), partitions.len()));
                    questions.push((id, (asked, isolation)));
                    // replaced when the owner has answered
                    let none = Err(ErrorCode::UnknownServerError);
                    partitions.push(answered(index, none));
                }
            }
        }
        response.topics.push(ListOffsetsTopicResponse {
            name: topic.name,
            partitions,
        });
    }
    let found = look_at_all(shard, questions, request.timeout_ms).await;
    for ((topic, partition), found) in places.into_iter().zip(found) {
        let answer = &mut response.topics[topic].partitions[partition];
        *answer = answered(answer.partition_index, found);
    }
    Ok(call.respond(&response))
}

/// The answer to a request that asks for a level of isolation that does not exist.
fn refused(request: ListOffsetsRequest, error: ErrorCode) -> ListOffsetsResponse {
    let topics = request
        .topics
        .into_iter()
        .map(|topic| ListOffsetsTopicResponse {
            name: topic.name,
            partitions: topic
                .partitions
                .iter()
                .map(|asked| answered(asked.partition_index, Err(error)))
                .collect(),
        });
    ListOffsetsResponse {
        topics: topics.collect(),
        ..Default::default()
    }
}

/// Partitions that one topic of a request names more than once.
fn repeated(asked: &[ListOffsetsPartition]) -> HashSet<i32> {
    let mut seen = HashSet::new();
    asked
        .iter()
        .map(|asked| asked.partition_index)
        .filter(|index| !seen.insert(*index))
        .collect()
}

/// The partition to look at, of a question that can be answered.
fn check(
    topic: Option<Uuid>,
    asked: &ListOffsetsPartition,
    is_repeated: bool,
    version: i16,
) -> Result<PartitionId, ErrorCode> {
    if is_repeated {
        return Err(ErrorCode::InvalidRequest);
    }
    let special = SPECIAL_FROM_VERSION
        .iter()
        .find(|(special, _)| *special == asked.timestamp);
    let is_known = match special {
        Some((_, from_version)) => version >= *from_version,
        None => matches!(asked.timestamp, LATEST | EARLIEST) || asked.timestamp >= 0,
    };
    if !is_known {
        return Err(ErrorCode::UnsupportedVersion);
    }
    let topic = topic.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    Ok((topic, asked.partition_index))
}

/// The high watermarks of partitions, whoever leads them; those whose leader does not tell are left out.
pub(crate) async fn high_watermarks(
    shard: &Rc<Shard>,
    ids: impl Iterator<Item = PartitionId>,
) -> BTreeMap<PartitionId, i64> {
    let (image, mut ends) = (shard.image(), BTreeMap::new());
    let mut by_leader: BTreeMap<i32, Vec<PartitionId>> = BTreeMap::new();
    for id in ids {
        if let Some(partition) = image.topic_by_id(id.0).and_then(|it| it.partition(id.1)) {
            by_leader.entry(partition.leader).or_default().push(id);
        }
    }
    let latest = |id: &PartitionId| ListOffsetsPartition {
        partition_index: id.1,
        current_leader_epoch: -1,
        timestamp: LATEST,
    };
    let own = by_leader
        .remove(&shard.settings.node_id)
        .unwrap_or_default();
    let found = ask_owners(
        shard,
        own.iter()
            .map(|id| (*id, (latest(id), Isolation::ReadUncommitted)))
            .collect(),
        look,
    )
    .await;
    ends.extend(
        own.into_iter()
            .zip(found)
            .filter_map(|(id, found)| Some((id, found.ok()?.offset))),
    );
    for (leader, ids) in by_leader.range(0..) {
        let asked = ids
            .iter()
            .filter_map(|id| Some((&image.topic_by_id(id.0)?.name, latest(id))));
        let request = ListOffsetsRequest {
            replica_id: -1,
            topics: by_key(asked, |name, partitions| ListOffsetsTopic {
                name: name.to_string(),
                partitions,
            }),
            ..Default::default()
        };
        for topic in peers::ask(shard, *leader, &request)
            .await
            .into_iter()
            .flat_map(|it| it.topics)
        {
            let told = topic.partitions.iter().filter(|it| it.error_code == 0);
            ends.extend(told.filter_map(|it| {
                Some((
                    (image.topic(&topic.name)?.id, it.partition_index),
                    it.offset,
                ))
            }));
        }
    }
    ends
}

async fn look_at_all(
    shard: &Rc<Shard>,
    questions: Vec<(PartitionId, (ListOffsetsPartition, Isolation))>,
    timeout_ms: i32,
) -> Vec<Result<TimestampOffset, ErrorCode>> {
    let mut all = ask_owners(shard, questions.clone(), look).await;
    let deadline = clock::monotonic()
        + match timeout_ms {
            1.. => Duration::from_millis(timeout_ms.unsigned_abs().into()),
            _ => shard.settings_now.borrow().tiering.search_timeout,
        };
    let again = questions
        .into_iter()
        .enumerate()
        .filter(|(place, _)| all[*place] == Err(NEEDS_TIER));
    let shard = Rc::clone(shard);
    let ask = move |(place, (id, (asked, isolation))): (
        usize,
        (PartitionId, (ListOffsetsPartition, Isolation)),
    )| {
        let (shard, there) = (Rc::clone(&shard), move |owner| {
            tasks::until(
                deadline,
                Box::pin(look_at_tier(owner, id, asked.timestamp, isolation)),
            )
        });
        async move { (place, shard.ask(shard.owner_of(id), there).await.ok()) }
    };
    if all.contains(&Err(NEEDS_TIER)) {
        for (place, found) in tasks::for_each(again, TIER_LOOKS_AT_ONCE, ask).await {
            all[place] = found.unwrap_or(Err(ErrorCode::RequestTimedOut));
        }
    }
    all
}

/// Runs on the owner.
async fn look_at_tier(
    shard: Rc<Shard>,
    id: PartitionId,
    timestamp: i64,
    isolation: Isolation,
) -> Result<TimestampOffset, ErrorCode> {
    let partition = shard.partition(id).await?;
    if timestamp >= 0 {
        return Ok(
            read::offset_for_timestamp(&shard, &partition, timestamp, isolation)
                .await?
                .unwrap_or(NONE),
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
    Ok(if !is_readable && timestamp != EARLIEST_LOCAL {
        NONE
    } else {
        TimestampOffset {
            offset,
            leader_epoch,
            ..NONE
        }
    })
}

/// Runs on the owner.
async fn look(
    shard: Rc<Shard>,
    id: PartitionId,
    (asked, isolation): (ListOffsetsPartition, Isolation),
) -> Result<TimestampOffset, ErrorCode> {
    let partition = shard.partition(id).await?;
    partition.check_leader_epoch(asked.current_leader_epoch)?;
    let (image, log) = (shard.image(), partition.log());
    let is_tiered = || {
        log.is_remote(log.earliest_offset())
            || image
                .topic_by_id(id.0)
                .is_some_and(|it| shard.topic_config(&image, it).tier.is_on())
    };
    if asked.timestamp != EARLIEST && isolation != Isolation::LogEnd && !partition.knows_end() {
        return Err(ErrorCode::OffsetNotAvailable);
    }
    if !matches!(asked.timestamp, LATEST | EARLIEST | MAX_TIMESTAMP) && is_tiered() {
        return Err(NEEDS_TIER);
    }
    find(&partition, asked.timestamp, isolation).await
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
        EARLIEST | EARLIEST_LOCAL => at(bounds.log_start_offset),
        LATEST_TIERED | EARLIEST_PENDING_UPLOAD => NONE,
        MAX_TIMESTAMP => partition
            .offset_of_max_timestamp(isolation)
            .await?
            .unwrap_or(NONE),
        _ => partition
            .offset_for_timestamp(timestamp, isolation)
            .await?
            .unwrap_or(NONE),
    };
    Ok(found)
}

fn answered(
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
