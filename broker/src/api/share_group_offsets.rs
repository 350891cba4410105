//! `AlterShareGroupOffsets` (91) and `DeleteShareGroupOffsets` (92), for groups without members. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use coordinator::group::operation::IfMissing;
use coordinator::share::state::NO_OFFSET;
use metadata::acls::Operation::{Delete, Read};
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse,
    AlterShareGroupOffsetsResponsePartition as AlteredPartition,
    AlterShareGroupOffsetsResponseTopic as AlteredTopic, DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsResponse, DeleteShareGroupOffsetsResponseTopic as DeletedTopic,
};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

use crate::api::common::group_coordinator;
use crate::api::common::group_coordinator::StateChangeResults;
use crate::api::share_group::check_offered;
use crate::api::{Call, CloseReason, Outcome};
use crate::shard::Shard;

pub(super) async fn alter(call: Call) -> Result<Outcome, CloseReason> {
    let response = match reset(&call, call.request()?).await {
        Ok(responses) => AlterShareGroupOffsetsResponse {
            responses,
            ..Default::default()
        },
        Err(error) => AlterShareGroupOffsetsResponse {
            error_code: error.code.code(),
            error_message: Some(error.message_or_default()),
            ..Default::default()
        },
    };
    Ok(call.respond(&response))
}

async fn reset(
    call: &Call,
    request: AlterShareGroupOffsetsRequest,
) -> Result<Vec<AlteredTopic>, ApiError> {
    check_offered(call)?;
    call.authorizer().authorize_group(Read, &request.group_id)?;
    let (shard, mut start_offsets) = (&call.connection.shard, BTreeMap::new());
    let image = shard.image();
    let topics: Vec<_> = request
        .topics
        .into_iter()
        .map(|requested| {
            (
                call.authorizer()
                    .readable_topic(&image, &requested.topic_name),
                requested,
            )
        })
        .collect();
    for (topic, requested) in topics
        .iter()
        .filter_map(|(topic, requested)| Some((topic.ok()?, requested)))
    {
        let known = requested
            .partitions
            .iter()
            .filter(|partition| topic.partition(partition.partition_index).is_some());
        start_offsets.extend(known.map(|partition| {
            (
                PartitionId::new(topic.id, partition.partition_index),
                partition.start_offset.max(NO_OFFSET),
            )
        }));
    }
    let changed = group_coordinator::run(shard, &request.group_id, move |coordinator| async move {
        coordinator
            .change_states(IfMissing::Create, |group, turn| {
                group.begin_reset(turn, start_offsets.into_iter().collect())
            })
            .await
    })
    .await?;
    let results = topics.into_iter().map(|(topic, requested)| {
        let partitions = requested.partitions.iter().map(|partition| {
            let error = topic
                .and_then(|topic| {
                    *changed
                        .get(&PartitionId::new(topic.id, partition.partition_index))
                        .ok_or(ErrorCode::UnknownTopicOrPartition)?
                })
                .err();
            AlteredPartition {
                partition_index: partition.partition_index,
                error_code: error.map_or(0, ErrorCode::code),
                error_message: error.map(|code| code.message().to_owned()),
            }
        });
        AlteredTopic {
            partitions: partitions.collect(),
            topic_id: topic.map_or(Uuid::ZERO, |topic| topic.id),
            topic_name: requested.topic_name,
        }
    });
    Ok(results.collect())
}

pub(super) async fn delete(call: Call) -> Result<Outcome, CloseReason> {
    let response = match delete_topics(&call, call.request()?).await {
        Ok(responses) => DeleteShareGroupOffsetsResponse {
            responses,
            ..Default::default()
        },
        Err(error) => DeleteShareGroupOffsetsResponse {
            error_code: error.code.code(),
            error_message: Some(error.message_or_default()),
            ..Default::default()
        },
    };
    Ok(call.respond(&response))
}

async fn delete_topics(
    call: &Call,
    request: DeleteShareGroupOffsetsRequest,
) -> Result<Vec<DeletedTopic>, ApiError> {
    check_offered(call)?;
    call.authorizer()
        .authorize_group(Delete, &request.group_id)?;
    let image = call.connection.shard.image();
    let topics: Vec<_> = request
        .topics
        .into_iter()
        .map(|requested| {
            (
                call.authorizer()
                    .readable_topic(&image, &requested.topic_name)
                    .map(|topic| topic.id),
                requested.topic_name,
            )
        })
        .collect();
    let selected: BTreeSet<Uuid> = topics.iter().filter_map(|(id, _)| id.ok()).collect();
    let changed = delete_states(&call.connection.shard, &request.group_id, move |id| {
        selected.contains(id)
    })
    .await?;
    let outcome = |id: Result<Uuid, ErrorCode>| -> Result<Uuid, ApiError> {
        let id = id?;
        let outcome = changed
            .range(PartitionId::new(id, 0)..=PartitionId::new(id, i32::MAX))
            .map(|(_, result)| *result)
            .reduce(Result::and);
        outcome.ok_or_else(|| {
            ApiError::new(
                ErrorCode::UnknownTopicOrPartition,
                "There is no offset information to delete.",
            )
        })??;
        Ok(id)
    };
    let results = topics
        .into_iter()
        .map(|(id, topic_name)| match outcome(id) {
            Ok(topic_id) => DeletedTopic {
                topic_name,
                topic_id,
                error_code: 0,
                error_message: None,
            },
            Err(error) => DeletedTopic {
                topic_name,
                topic_id: Uuid::ZERO,
                error_code: error.code.code(),
                error_message: Some(error.message_or_default()),
            },
        });
    Ok(results.collect())
}

pub(super) async fn delete_states(
    shard: &Rc<Shard>,
    group_id: &str,
    is_selected: impl Fn(&Uuid) -> bool + Send + 'static,
) -> Result<StateChangeResults, ApiError> {
    group_coordinator::run(shard, group_id, move |coordinator| async move {
        coordinator
            .change_states(IfMissing::Reject, |group, turn| {
                group.begin_deletion(turn, is_selected)
            })
            .await
    })
    .await
}
