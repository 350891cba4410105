//! `OffsetFetch` (9), versions 1-10. Shell: the rules are in `group::offset_fetch`.
//!
//! One hop for each group. From version 8 on, a request may have many groups. Version 10 identifies topics by id.

use std::rc::Rc;
use std::sync::Arc;

use coordinator::group::Groups;
use coordinator::group::offset_commit::TOPIC_IDS_FROM_VERSION;
use coordinator::group::offset_fetch::{Fetcher, RequestedOffsets, TopicOffsetsResult};
use foldhash::{HashMap, HashSet};
use metadata::acls::Operation::Describe;
use metadata::image::ClusterImage;
use protocol::codec::STRING_BYTES_MAX;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
    OffsetFetchResponse, OffsetFetchResponseGroup, OffsetFetchResponsePartition,
    OffsetFetchResponsePartitions, OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};
use protocol::types::Uuid;

use crate::api::common::authorization::RequestAuthorizer;
use crate::api::common::chunked_response::ChunkedListResponse;
use crate::api::common::response_size::ResponseSize;
use crate::api::{Call, CloseReason, Outcome};
use crate::coordinator_runtime;
use crate::coordinator_runtime::long_request::parts;
use crate::shard::Shard;

const GROUPS_FROM_VERSION: i16 = 8;
/// The cost of looking up one group, in entries of long work.
const ENTRIES_PER_GROUP: usize = 3;
/// Earlier versions report a group-level error on every partition.
const GROUP_ERROR_FROM_VERSION: i16 = 2;

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: OffsetFetchRequest = call.request()?;
    let shard = &call.connection.shard;
    let version = call.header.api_version;
    let mut size = ResponseSize::new(&call);
    let metadata_max = shard
        .settings
        .groups
        .offset_metadata_length_max
        .min(STRING_BYTES_MAX);
    size.grow(repeated_partitions(&request) * metadata_max)
        .await?;
    if version < GROUPS_FROM_VERSION {
        let response = fetch_single_group(&call, request, version).await;
        size.finish();
        return Ok(call.respond(&response));
    }
    let mut response = ChunkedListResponse::within(&call, size);
    let mut pieces = shard.long_work.pieces();
    for group in request.groups {
        pieces.spend(ENTRIES_PER_GROUP).await;
        let group_response = fetch_group(&call, group, request.require_stable, version).await;
        let partial = OffsetFetchResponse {
            groups: vec![group_response],
            ..Default::default()
        };
        response.add(partial, 1).await?;
    }
    Ok(response.finish())
}

/// How often the request repeats a partition within a group. The response repeats the offset's metadata each time.
fn repeated_partitions(request: &OffsetFetchRequest) -> usize {
    let topics = request.topics.iter().flatten();
    let of_single_group =
        topics.map(|topic| ((0, &topic.name, Uuid::ZERO), &topic.partition_indexes));
    let of_groups = request.groups.iter().enumerate().flat_map(|(at, group)| {
        let topics = group.topics.iter().flatten();
        topics.map(move |topic| ((at, &topic.name, topic.topic_id), &topic.partition_indexes))
    });
    let mut by_topic = HashMap::<_, HashSet<i32>>::default();
    let repeats = of_single_group.chain(of_groups).map(|(topic, indexes)| {
        let seen = by_topic.entry(topic).or_default();
        indexes.iter().filter(|index| !seen.insert(**index)).count()
    });
    repeats.sum()
}

/// Handles the versions that have a single group.
async fn fetch_single_group(
    call: &Call,
    request: OffsetFetchRequest,
    version: i16,
) -> OffsetFetchResponse {
    let group = OffsetFetchRequestGroup {
        group_id: request.group_id,
        topics: request
            .topics
            .map(|topics| topics.into_iter().map(to_batched_topic).collect()),
        ..Default::default()
    };
    let group_response = fetch_group(call, group, request.require_stable, version).await;
    let error_code = group_response.error_code;
    let mut response = OffsetFetchResponse {
        topics: group_response
            .topics
            .into_iter()
            .map(to_single_group_topic)
            .collect(),
        error_code,
        ..Default::default()
    };
    if version < GROUP_ERROR_FROM_VERSION && error_code != 0 {
        let partitions = response.topics.iter_mut();
        for partition in partitions.flat_map(|topic| &mut topic.partitions) {
            partition.error_code = error_code;
        }
    }
    response
}

async fn fetch_group(
    call: &Call,
    group: OffsetFetchRequestGroup,
    require_stable: bool,
    version: i16,
) -> OffsetFetchResponseGroup {
    let (shard, authorizer) = (&call.connection.shard, call.authorizer());
    let image = shard.image();
    let mut unknown = Vec::new();
    let queried = group.topics.as_ref().map(|topics| {
        let topics = topics.iter();
        let named = topics
            .filter_map(|topic| resolve_topic(authorizer, &image, topic, version, &mut unknown));
        named.collect()
    });
    let fetcher = Fetcher {
        group_id: group.group_id.clone(),
        member_id: group.member_id.clone(),
        member_epoch: group.member_epoch,
        require_stable,
    };
    let requested = group.topics;
    let mut group_response = OffsetFetchResponseGroup {
        group_id: group.group_id,
        ..Default::default()
    };
    let found = match authorizer.authorize_group(Describe, &fetcher.group_id) {
        Ok(()) => fetch(shard, fetcher, queried, image.applied.offset).await,
        Err(error) => Err(error),
    };
    match found {
        Ok(mut found) => {
            if requested.is_none() {
                found.retain(|topic| authorizer.may_describe_topic(&topic.name));
            }
            let count = found.iter().map(|topic| topic.offsets.len()).sum();
            shard.long_work.pieces().spend(count).await;
            let found = found
                .into_iter()
                .map(|found| topic_response(found, version));
            group_response.topics = found.chain(unknown).collect();
        }
        Err(error) => {
            group_response.error_code = error.into();
            // The oldest version has no top-level error code.
            if version < GROUP_ERROR_FROM_VERSION {
                let requested = requested.into_iter().flatten();
                group_response.topics = requested
                    .map(|topic| without_offsets(&topic, error))
                    .collect();
            }
        }
    }
    group_response
}

/// Gets the committed offsets of the given topics from the coordinator, or of all topics for `None`.
async fn fetch(
    shard: &Rc<Shard>,
    fetcher: Fetcher,
    queried: Option<Vec<RequestedOffsets>>,
    image_offset: i64,
) -> Result<Vec<TopicOffsetsResult>, ErrorCode> {
    let location = coordinator_runtime::locate::<Groups>(shard, &fetcher.group_id)?;
    let fetch = move |shard: Rc<Shard>| async move {
        let groups = coordinator_runtime::active::<Groups>(&shard, location.index).await?;
        let image = coordinator_runtime::image_since(&shard, image_offset).await;
        groups.check_not_stalled()?;
        let is_all = queried.is_none();
        let queried = match queried {
            Some(queried) => queried,
            None => {
                let with_offsets = groups.read(&shard, |groups| {
                    groups.topics_with_offsets(&fetcher, &image)
                });
                with_offsets.await??
            }
        };
        let mut found = Vec::with_capacity(queried.len());
        let mut pieces = shard.long_work.pieces();
        // There is always at least one part, because the member is validated with it.
        for part in parts(queried, entries) {
            pieces.spend(part.iter().map(entries).sum()).await;
            let fetched = groups.read(&shard, |groups| groups.fetch(&fetcher, part, &image));
            found.extend(fetched.await??);
        }
        if is_all {
            // an offset may have been deleted since it was listed
            for topic in &mut found {
                topic.offsets.retain(|offset| !offset.is_none());
            }
        }
        Ok(found)
    };
    shard.call(location.owner, fetch).await
}

fn entries(topic: &RequestedOffsets) -> usize {
    1 + topic.partitions.len()
}

/// Resolves and authorizes a topic for the coordinator. An unknown id or a denied topic is added to `unknown` with
/// its error.
fn resolve_topic(
    authorizer: RequestAuthorizer<'_>,
    image: &ClusterImage,
    topic: &OffsetFetchRequestTopics,
    version: i16,
    unknown: &mut Vec<OffsetFetchResponseTopics>,
) -> Option<RequestedOffsets> {
    let known = if version < TOPIC_IDS_FROM_VERSION {
        Ok((topic.name.as_str().into(), None))
    } else {
        let known = image
            .topic_by_id(topic.topic_id)
            .ok_or(ErrorCode::UnknownTopicId);
        known.map(|known| (Arc::clone(&known.name), Some(known.id)))
    };
    let queried = known.and_then(|(name, id)| {
        authorizer.authorize_topic(Describe, &name)?;
        Ok(RequestedOffsets {
            name,
            id,
            partitions: topic.partition_indexes.clone(),
        })
    });
    queried
        .map_err(|error| unknown.push(without_offsets(topic, error)))
        .ok()
}

fn topic_response(found: TopicOffsetsResult, version: i16) -> OffsetFetchResponseTopics {
    let offsets = found.offsets.into_iter();
    let partitions = offsets.map(|found| OffsetFetchResponsePartitions {
        partition_index: found.partition,
        committed_offset: found.offset,
        committed_leader_epoch: found.leader_epoch,
        metadata: Some(found.metadata),
        error_code: found.error.into(),
    });
    OffsetFetchResponseTopics {
        name: found.name.as_ref().to_owned(),
        topic_id: if version < TOPIC_IDS_FROM_VERSION {
            Uuid::ZERO
        } else {
            found.id
        },
        partitions: partitions.collect(),
    }
}

fn without_offsets(
    topic: &OffsetFetchRequestTopics,
    error: ErrorCode,
) -> OffsetFetchResponseTopics {
    let partitions = topic
        .partition_indexes
        .iter()
        .map(|index| OffsetFetchResponsePartitions {
            partition_index: *index,
            committed_offset: -1,
            committed_leader_epoch: -1,
            metadata: Some(String::new()),
            error_code: error.into(),
        });
    OffsetFetchResponseTopics {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partitions: partitions.collect(),
    }
}

fn to_batched_topic(topic: OffsetFetchRequestTopic) -> OffsetFetchRequestTopics {
    OffsetFetchRequestTopics {
        name: topic.name,
        topic_id: Uuid::ZERO,
        partition_indexes: topic.partition_indexes,
    }
}

fn to_single_group_topic(topic: OffsetFetchResponseTopics) -> OffsetFetchResponseTopic {
    let partitions = topic.partitions.into_iter();
    let partitions = partitions.map(|partition| OffsetFetchResponsePartition {
        partition_index: partition.partition_index,
        committed_offset: partition.committed_offset,
        committed_leader_epoch: partition.committed_leader_epoch,
        metadata: partition.metadata,
        error_code: partition.error_code,
    });
    OffsetFetchResponseTopic {
        name: topic.name,
        partitions: partitions.collect(),
    }
}
