//! `DescribeShareGroupOffsets` (90): where a share group stands in each partition, and how much is left. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use protocol::error_code::ErrorCode;
use protocol::messages::describe_share_group_offsets_request::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestTopic as AskedTopic,
};
use protocol::messages::describe_share_group_offsets_response::{
    DescribeShareGroupOffsetsResponse, DescribeShareGroupOffsetsResponseGroup as Group,
    DescribeShareGroupOffsetsResponsePartition as Partition,
    DescribeShareGroupOffsetsResponseTopic as Topic,
};
use protocol::types::Uuid;

use crate::api::describe_groups::ENTRIES_PER_GROUP;
use crate::api::group_turns::{self};
use crate::api::list_offsets::high_watermarks;
use crate::api::share_group::check_offered;
use crate::api::{Call, CloseReason, Outcome};
use crate::group::consumer::step::Refusal;
use crate::group::lists::by_key;
use crate::group::share::ShareGroup;
use crate::metadata::acls::Operation::Describe;
use crate::partition::table::PartitionId;
use crate::shard::Shard;
use crate::share::persister;
use crate::share::state::{NO_OFFSET, Operation, ShareKey};

pub(super) async fn answer(call: Call) -> Result<Outcome, CloseReason> {
    let request: DescribeShareGroupOffsetsRequest = call.request()?;
    let (mut response, mut pieces) = (
        DescribeShareGroupOffsetsResponse::default(),
        call.connection.shard.long_work.pieces(),
    );
    for asked in request.groups {
        pieces.spend(ENTRIES_PER_GROUP).await;
        response
            .groups
            .push(match describe(&call, &asked.group_id, asked.topics).await {
                Ok(topics) => Group {
                    group_id: asked.group_id,
                    topics,
                    ..Default::default()
                },
                Err(it) => Group {
                    group_id: asked.group_id,
                    topics: Vec::new(),
                    error_code: it.error.code(),
                    error_message: Some(it.message),
                },
            });
    }
    Ok(call.respond(&response))
}

async fn describe(
    call: &Call,
    group_id: &str,
    asked: Option<Vec<AskedTopic>>,
) -> Result<Vec<Topic>, Refusal> {
    check_offered(call)?;
    let (shard, rights) = (&call.connection.shard, call.rights());
    rights.group(Describe, group_id)?;
    let initialized = match group_turns::read(shard, group_id, ShareGroup::initialized).await {
        Err(it) if [ErrorCode::GroupIdNotFound, ErrorCode::InvalidGroupId].contains(&it.error) => {
            BTreeSet::new()
        }
        read => read?,
    };
    let image = shard.image();
    let asked = asked.unwrap_or_else(|| {
        let all = by_key(initialized.iter().copied(), |id, partitions| {
            Some(AskedTopic {
                topic_name: image.topic_by_id(id)?.name.to_string(),
                partitions,
            })
        });
        all.into_iter()
            .flatten()
            .filter(|it| rights.sees_topic(&it.topic_name))
            .collect()
    });
    let asked: Vec<_> = asked
        .into_iter()
        .map(|it| {
            (
                rights
                    .topic(Describe, &it.topic_name)
                    .map(|()| image.topic(&it.topic_name)),
                it,
            )
        })
        .collect();
    let ids = asked.iter().flat_map(|(topic, it)| {
        it.partitions
            .iter()
            .filter_map(|index| Some((topic.ok()??.id, *index)))
    });
    let found = positions(
        shard,
        group_id,
        ids.filter(|id| initialized.contains(id)).collect(),
    )
    .await;
    let topics = asked.into_iter().map(|(topic, asked)| {
        let partitions = asked.partitions.iter().map(|&index| match topic {
            Ok(topic) => topic
                .and_then(|it| found.get(&(it.id, index)).cloned())
                .unwrap_or_else(|| without_position(index, None)),
            Err(error) => without_position(index, Some(error)),
        });
        Topic {
            partitions: partitions.collect(),
            topic_id: topic.ok().flatten().map_or(Uuid::ZERO, |it| it.id),
            topic_name: asked.topic_name,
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
    let states = persister::ask_all(
        shard,
        ids.iter()
            .map(|id| (ShareKey::new(&group, *id), Operation::Summarize))
            .collect(),
    )
    .await;
    let ends = high_watermarks(shard, ids.into_iter()).await;
    let positions = states.into_iter().map(|(ShareKey { id, .. }, state)| {
        (
            id,
            match state {
                Ok(state) => {
                    let end = ends
                        .get(&id)
                        .filter(|_| state.start_offset >= 0 && state.finished >= 0);
                    let lag = end.map_or(-1, |end| {
                        (end - state.start_offset)
                            .saturating_sub(state.finished.into())
                            .max(0)
                    });
                    Partition {
                        start_offset: state.start_offset,
                        leader_epoch: state.leader_epoch,
                        lag,
                        ..without_position(id.1, None)
                    }
                }
                Err(error) => without_position(id.1, Some(error)),
            },
        )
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
        error_message: error.map(|it| it.message().to_owned()),
    }
}

/// Those that are known, for the metrics.
pub(crate) async fn lags(shard: &Rc<Shard>, group_id: &str) -> Vec<(PartitionId, i64)> {
    let ids = group_turns::read(shard, group_id, ShareGroup::initialized)
        .await
        .unwrap_or_default();
    positions(shard, group_id, ids)
        .await
        .into_iter()
        .map(|(id, it)| (id, it.lag))
        .filter(|it| it.1 >= 0)
        .collect()
}
