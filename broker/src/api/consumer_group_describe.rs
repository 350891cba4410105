//! `ConsumerGroupDescribe` (69), versions 0-1: one hop for each group. Shell.

use std::rc::Rc;

use coordinator::group::Groups;
use metadata::acls::Operation::Describe;
use protocol::error_code::ErrorCode;
use protocol::messages::consumer_group_describe_response::DescribedGroup;
use protocol::messages::{ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse};

use crate::api::common::chunked_response::ChunkedListResponse;
use crate::api::common::group_coordinator::authorize_group_topic;
use crate::api::consumer_group_heartbeat::is_offered;
use crate::api::describe_groups::ENTRIES_PER_GROUP;
use crate::api::{Call, CloseReason, Outcome};
use crate::coordinator_runtime;
use crate::shard::Shard;

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: ConsumerGroupDescribeRequest = call.request()?;
    let shard = &call.connection.shard;
    let mut response = ChunkedListResponse::begin(&call);
    let mut pieces = shard.long_work.pieces();
    for group_id in request.group_ids {
        pieces.spend(ENTRIES_PER_GROUP).await;
        let described = describe(&call, group_id.clone()).await;
        let mut described = described.unwrap_or_else(|error| DescribedGroup {
            group_id,
            error_code: error.into(),
            ..DescribedGroup::default()
        });
        if request.include_authorized_operations && described.error_code == 0 {
            described.authorized_operations =
                call.authorizer().group_operations(&described.group_id);
        }
        let partial = ConsumerGroupDescribeResponse {
            groups: vec![described],
            ..Default::default()
        };
        response.add(partial, 1).await?;
    }
    Ok(response.finish())
}

async fn describe(call: &Call, group_id: String) -> Result<DescribedGroup, ErrorCode> {
    let (shard, authorizer) = (&call.connection.shard, call.authorizer());
    if !is_offered(shard) {
        return Err(ErrorCode::UnsupportedVersion);
    }
    authorizer.authorize_group(Describe, &group_id)?;
    if group_id.is_empty() {
        return Err(ErrorCode::InvalidGroupId);
    }
    let location = coordinator_runtime::locate::<Groups>(shard, &group_id)?;
    let describe = move |shard: Rc<Shard>| async move {
        let groups = coordinator_runtime::active::<Groups>(&shard, location.index).await?;
        let image = shard.image();
        let described =
            groups.inspect(&shard, |groups| groups.describe_consumer(&group_id, &image));
        described.await
    };
    let described = shard.call(location.owner, describe).await?;
    let assignments = described
        .members
        .iter()
        .flat_map(|member| [&member.assignment, &member.target_assignment]);
    let authorized = assignments
        .flat_map(|assignment| &assignment.topic_partitions)
        .try_for_each(|topic| authorize_group_topic(call, &topic.topic_name));
    Ok(match authorized {
        Ok(()) => described,
        Err(refusal) => DescribedGroup {
            group_id: described.group_id,
            error_code: refusal.code.code(),
            error_message: Some(refusal.message_or_default()),
            ..DescribedGroup::default()
        },
    })
}
