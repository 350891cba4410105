//! `ConsumerGroupDescribe` (69), versions 0-1: one hop for each group. Shell.

use std::rc::Rc;

use coordinator::group::Groups;
use metadata::acls::Operation::Describe;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::consumer_group_describe_response::DescribedGroup;
use protocol::messages::{ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse};

use crate::api::common::group_coordinator::authorize_group_topic;
use crate::api::common::group_descriptions::describe_all;
use crate::api::consumer_group_heartbeat::is_offered;
use crate::api::{Call, CloseReason, Outcome};
use crate::coordinator_runtime;
use crate::shard::Shard;

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: ConsumerGroupDescribeRequest = call.request()?;
    let with_operations = request.include_authorized_operations;
    let response_of = |group| ConsumerGroupDescribeResponse {
        groups: vec![group],
        ..Default::default()
    };
    describe_all(
        &call,
        request.group_ids,
        with_operations,
        describe,
        response_of,
    )
    .await
}

async fn describe(call: &Call, group_id: &str) -> Result<DescribedGroup, ApiError> {
    let (shard, authorizer) = (&call.connection.shard, call.authorizer());
    if !is_offered(shard) {
        return Err(ErrorCode::UnsupportedVersion.into());
    }
    authorizer.authorize_group(Describe, group_id)?;
    if group_id.is_empty() {
        return Err(ErrorCode::InvalidGroupId.into());
    }
    let location = coordinator_runtime::locate::<Groups>(shard, group_id)?;
    let group_id = group_id.to_owned();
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
    assignments
        .flat_map(|assignment| &assignment.topic_partitions)
        .try_for_each(|topic| authorize_group_topic(call, &topic.topic_name))?;
    Ok(described)
}
