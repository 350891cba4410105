//! `ShareGroupHeartbeat` (76) and `ShareGroupDescribe` (77). Shell: the rules are in `group::share`.

use std::rc::Rc;

use coordinator::group::common::client::ClientInfo;
use coordinator::group::operation::IfMissing;
use coordinator::group::share::{ShareGroup, heartbeat};
use metadata::acls::Operation::{Describe, Read};
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::share_group_describe_response::DescribedGroup;
use protocol::messages::{
    ShareGroupDescribeRequest, ShareGroupDescribeResponse,
    ShareGroupHeartbeatRequest as HeartbeatRequest,
    ShareGroupHeartbeatResponse as HeartbeatResponse,
};
use runtime::tasks;

use crate::api::common::group_coordinator;
use crate::api::common::group_coordinator::GroupCoordinator;
use crate::api::common::group_descriptions::describe_all;
use crate::api::{Call, CloseReason, Outcome};
use crate::coordinator_runtime::running::Detached;
use crate::shard::topic_creation::BACKGROUND_WAIT;

/// The length of a UUID as text.
pub(super) const MEMBER_ID_MAX: usize = 36;

pub(super) fn check_offered(call: &Call) -> Result<(), ErrorCode> {
    (call.connection.shard.image().feature("share.version") >= 1)
        .then_some(())
        .ok_or(ErrorCode::UnsupportedVersion)
}

pub(super) async fn heartbeat(call: Call) -> Result<Outcome, CloseReason> {
    let result = process_heartbeat(&call, call.request()?).await;
    Ok(
        call.respond(&result.unwrap_or_else(|error| HeartbeatResponse {
            error_code: error.code.code(),
            error_message: error.custom_message(),
            ..Default::default()
        })),
    )
}

async fn process_heartbeat(
    call: &Call,
    request: HeartbeatRequest,
) -> Result<HeartbeatResponse, ApiError> {
    check_offered(call)?;
    call.authorizer().authorize_group(Read, &request.group_id)?;
    if !(1..=MEMBER_ID_MAX).contains(&request.member_id.len()) {
        return Err(ErrorCode::InvalidRequest.into());
    }
    request
        .subscribed_topic_names
        .iter()
        .flatten()
        .try_for_each(|name| call.authorizer().authorize_topic(Describe, name))?;
    heartbeat::validate(&request)?;
    let (group_id, sender) = (request.group_id.clone(), group_coordinator::sender(call));
    group_coordinator::run(
        &call.connection.shard,
        &group_id,
        move |coordinator| async move {
            let (coordinator, request) = (Rc::new(coordinator), Rc::new(request));
            let begun = Detached::run(begin_heartbeat(
                Rc::clone(&coordinator),
                Rc::clone(&request),
                sender,
            ));
            // If the share coordinators are slow, a later heartbeat gets the new partitions.
            tasks::timeout(BACKGROUND_WAIT, begun)
                .await
                .unwrap_or(Ok(()))?;
            coordinator
                .turn(IfMissing::Reject, |group: &mut ShareGroup, turn| {
                    group.finish_heartbeat(turn, &request)
                })
                .await
        },
    )
    .await
}

/// Updates the member, and initializes the state of the partitions that are new to its group.
async fn begin_heartbeat(
    coordinator: Rc<GroupCoordinator>,
    request: Rc<HeartbeatRequest>,
    sender: ClientInfo,
) -> Result<(), ApiError> {
    let if_missing = IfMissing::for_epoch(request.member_epoch);
    let changed = coordinator.change_states(if_missing, |group, turn| {
        group.begin_heartbeat(turn, &request, &sender)
    });
    changed.await.map(drop)
}

pub(super) async fn describe(call: Call) -> Result<Outcome, CloseReason> {
    let request: ShareGroupDescribeRequest = call.request()?;
    let with_operations = request.include_authorized_operations;
    let response_of = |group| ShareGroupDescribeResponse {
        groups: vec![group],
        ..Default::default()
    };
    describe_all(
        &call,
        request.group_ids,
        with_operations,
        describe_one,
        response_of,
    )
    .await
}

async fn describe_one(call: &Call, group_id: &str) -> Result<DescribedGroup, ApiError> {
    check_offered(call)?;
    call.authorizer().authorize_group(Describe, group_id)?;
    let group =
        group_coordinator::read(&call.connection.shard, group_id, ShareGroup::describe).await?;
    group
        .members
        .iter()
        .flat_map(|member| &member.assignment.topic_partitions)
        .try_for_each(|topic| group_coordinator::authorize_group_topic(call, &topic.topic_name))?;
    Ok(group)
}
