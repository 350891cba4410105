//! `DescribeShareGroupOffsets` (90): a share group's start offset and lag in each partition. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use admin::lag::Lag;
use coordinator::group::common::lists::by_key;
use coordinator::group::share::ShareGroup;
use coordinator::share::state::{NO_OFFSET, Operation, ShareKey};
use metadata::acls::Operation::Describe;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::list_offsets::{EARLIEST, LATEST};
use protocol::messages::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestTopic as RequestedTopic,
    DescribeShareGroupOffsetsResponse, DescribeShareGroupOffsetsResponseGroup as Group,
    DescribeShareGroupOffsetsResponsePartition as Partition,
    DescribeShareGroupOffsetsResponseTopic as Topic,
};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

use crate::api::common::chunked_response::ChunkedListResponse;
use crate::api::common::group_coordinator;
use crate::api::common::group_descriptions::ENTRIES_PER_GROUP;
use crate::api::list_offsets::leader_offsets;
use crate::api::share_group::check_offered;
use crate::api::{Call, CloseReason, Outcome};
use crate::shard::Shard;
use crate::share::persister;

pub(super) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: DescribeShareGroupOffsetsRequest = call.request()?;
    let mut response = ChunkedListResponse::begin(&call);
    let mut pieces = call.connection.shard.long_work.pieces();
    for requested in request.groups {
        pieces.spend(ENTRIES_PER_GROUP).await;
        let group = match describe(&call, &requested.group_id, requested.topics).await {
            Ok(topics) => Group {
                group_id: requested.group_id,
                topics,
                ..Default::default()
            },
            Err(error) => Group {
                group_id: requested.group_id,
                topics: Vec::new(),
                error_code: error.code.code(),
                error_message: Some(error.message_or_default()),
            },
        };
        let partial = DescribeShareGroupOffsetsResponse {
            groups: vec![group],
            ..Default::default()
        };
        response.add(partial, 1).await?;
    }
    Ok(response.finish())
}

async fn describe(
    call: &Call,
    group_id: &str,
    requested: Option<Vec<RequestedTopic>>,
) -> Result<Vec<Topic>, ApiError> {
    check_offered(call)?;
    let (shard, authorizer) = (&call.connection.shard, call.authorizer());
    authorizer.authorize_group(Describe, group_id)?;
    let initialized = match group_coordinator::read(shard, group_id, ShareGroup::initialized).await
    {
        Err(error)
            if [ErrorCode::GroupIdNotFound, ErrorCode::InvalidGroupId].contains(&error.code) =>
        {
            BTreeSet::new()
        }
        read => read?,
    };
    let image = shard.image();
    let requested = requested.unwrap_or_else(|| {
        let all = by_key(initialized.iter().copied(), |id, partitions| {
            Some(RequestedTopic {
                topic_name: image.topic_by_id(id)?.name.to_string(),
                partitions,
            })
        });
        all.into_iter()
            .flatten()
            .filter(|topic| authorizer.may_describe_topic(&topic.topic_name))
            .collect()
    });
    let requested: Vec<_> = requested
        .into_iter()
        .map(|topic| {
            (
                authorizer
                    .authorize_topic(Describe, &topic.topic_name)
                    .map(|()| image.topic(&topic.topic_name)),
                topic,
            )
        })
        .collect();
    let ids = requested.iter().flat_map(|(topic, requested_topic)| {
        requested_topic
            .partitions
            .iter()
            .filter_map(|index| Some(PartitionId::new(topic.ok()??.id, *index)))
    });
    let found = positions(
        shard,
        group_id,
        ids.filter(|id| initialized.contains(id)).collect(),
    )
    .await;
    let topics = requested.into_iter().map(|(topic, requested)| {
        let partitions = requested.partitions.iter().map(|&index| match topic {
            Ok(topic) => topic
                .and_then(|topic| found.get(&PartitionId::new(topic.id, index)).cloned())
                .unwrap_or_else(|| without_position(index, None)),
            Err(error) => without_position(index, Some(error)),
        });
        Topic {
            partitions: partitions.collect(),
            topic_id: topic.ok().flatten().map_or(Uuid::ZERO, |topic| topic.id),
            topic_name: requested.topic_name,
        }
    });
    Ok(topics.collect())
}

async fn positions(
    shard: &Rc<Shard>,
    group_id: &str,
    ids: BTreeSet<PartitionId>,
) -> BTreeMap<PartitionId, Partition> {
    let group = group_id.into();
    let states = persister::execute_all(
        shard,
        ids.iter()
            .map(|id| (ShareKey::new(&group, *id), Operation::Summarize))
            .collect(),
    )
    .await;
    let ends = leader_offsets(shard, ids.into_iter(), LATEST).await;
    let positions = states.into_iter().map(|(ShareKey { id, .. }, state)| {
        let state = match state {
            Ok(state) => state,
            Err(error) => return (id, without_position(id.index, Some(error))),
        };
        let is_lag_known = state.start_offset >= 0 && state.delivery_complete_count >= 0;
        let lag = ends.get(&id).filter(|_| is_lag_known).map_or(-1, |end| {
            let records = end - state.start_offset;
            records
                .saturating_sub(state.delivery_complete_count.into())
                .max(0)
        });
        let position = Partition {
            start_offset: state.start_offset,
            leader_epoch: state.leader_epoch,
            lag,
            ..without_position(id.index, None)
        };
        (id, position)
    });
    positions.collect()
}

fn without_position(partition_index: i32, error: Option<ErrorCode>) -> Partition {
    Partition {
        partition_index,
        start_offset: NO_OFFSET,
        leader_epoch: 0,
        lag: -1,
        error_code: error.map_or(0, ErrorCode::code),
        error_message: error.map(|code| code.message().to_owned()),
    }
}

/// The known lags of a group, for the metrics.
pub(crate) async fn lags(shard: &Rc<Shard>, group_id: &str) -> Vec<(PartitionId, i64)> {
    let ids = group_coordinator::read(shard, group_id, ShareGroup::initialized)
        .await
        .unwrap_or_default();
    let starts = leader_offsets(shard, ids.iter().copied(), EARLIEST).await;
    let ends = leader_offsets(shard, ids.iter().copied(), LATEST).await;
    let positions = positions(shard, group_id, ids).await.into_iter();
    let known = positions.filter(|(_, partition)| partition.lag >= 0);
    let lags = known.filter_map(|(id, partition)| {
        let log = *starts.get(&id)?..*ends.get(&id)?;
        Some((id, Lag::of_share_group(partition.lag, log).records))
    });
    lags.collect()
}
