//! `StreamsGroupHeartbeat` (88) and `StreamsGroupDescribe` (89). Shell: the rules are in `group::streams`.

use coordinator::group::operation::IfMissing;
use coordinator::group::operation::WAITING_INTERVAL_MS;
use coordinator::group::streams::{
    MISSING_CLIENT_TAGS, MISSING_INTERNAL_TOPICS, StreamsGroup, request,
};
use metadata::acls::Operation::{Describe, Read};
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::streams_group_describe_response::DescribedGroup;
use protocol::messages::{
    CreatableTopic, StreamsGroupDescribeRequest, StreamsGroupDescribeResponse,
    StreamsGroupHeartbeatRequest as HeartbeatRequest,
    StreamsGroupHeartbeatResponse as HeartbeatResponse,
};

use crate::api::common::forwarding;
use crate::api::common::group_coordinator;
use crate::api::common::group_descriptions::describe_all;
use crate::api::topics;
use crate::api::{Call, CloseReason, Outcome};
use crate::shard::topic_creation::Creation;

/// Earlier clients fail on this status.
const MISSING_CLIENT_TAGS_FROM_VERSION: i16 = 1;
/// The `topology_description_status` of a broker that has no plugin to store descriptions.
const DESCRIPTION_NOT_STORED: i8 = 1;

fn check_offered(call: &Call) -> Result<(), ErrorCode> {
    let shard = &call.connection.shard;
    (shard.image().feature("streams.version") >= 1 && shard.settings.groups.streams.is_offered)
        .then_some(())
        .ok_or(ErrorCode::UnsupportedVersion)
}

pub(super) async fn heartbeat(call: Call) -> Result<Outcome, CloseReason> {
    let response = process_heartbeat(&call, call.request()?).await;
    Ok(
        call.respond(&response.unwrap_or_else(|error| HeartbeatResponse {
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
    request::validate_topics(&request)?;
    request::topics(&request)
        .try_for_each(|name| call.authorizer().authorize_topic(Describe, name))?;
    request::validate(&request)?;
    let (group_id, sender) = (request.group_id.clone(), group_coordinator::sender(call));
    let (mut response, missing) = group_coordinator::run(
        &call.connection.shard,
        &group_id,
        move |coordinator| async move {
            coordinator
                .turn(
                    IfMissing::for_epoch(request.member_epoch),
                    |group: &mut StreamsGroup, turn| group.heartbeat(turn, &request, &sender),
                )
                .await
        },
    )
    .await?;
    if call.header.api_version < MISSING_CLIENT_TAGS_FROM_VERSION
        && let Some(statuses) = &mut response.status
    {
        statuses.retain(|status| status.status_code != MISSING_CLIENT_TAGS);
    }
    if let Some(status) = response
        .status
        .iter_mut()
        .flatten()
        .find(|status| status.status_code == MISSING_INTERNAL_TOPICS)
    {
        match create_internal_topics(call, missing).await {
            Ok(()) => {
                response.heartbeat_interval_ms =
                    response.heartbeat_interval_ms.min(WAITING_INTERVAL_MS)
            }
            Err(cause) => status.status_detail = format!("{}; {cause}", status.status_detail),
        }
    }
    Ok(response)
}

/// Creates the internal topics as the member's principal, subject to its ACLs.
async fn create_internal_topics(call: &Call, topics: Vec<CreatableTopic>) -> Result<(), String> {
    if let Some(topic) = topics
        .iter()
        .find(|topic| topics::may_create(call.authorizer(), &topic.name).is_err())
    {
        return Err(format!("Unauthorized to CREATE on topics {}.", topic.name));
    }
    if let Some(reason) = topics::memory_refusal() {
        return Err(reason);
    }
    match forwarding::create_on_first_use(call, topics).await {
        Creation::Complete => Ok(()),
        Creation::Pending => Err("The controller has not responded yet.".to_owned()),
        Creation::Failed(topic) => Err(format!(
            "Creation failed: {} ({:.500}).",
            topic.name,
            topic.error_message.unwrap_or_default()
        )),
    }
}

pub(super) async fn describe(call: Call) -> Result<Outcome, CloseReason> {
    let request: StreamsGroupDescribeRequest = call.request()?;
    let with_operations = request.include_authorized_operations;
    let response_of = |mut group: DescribedGroup| {
        if request.include_topology_description && group.error_code == 0 {
            group.topology_description_status = DESCRIPTION_NOT_STORED;
        }
        StreamsGroupDescribeResponse {
            groups: vec![group],
            ..Default::default()
        }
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
        group_coordinator::read(&call.connection.shard, group_id, StreamsGroup::describe).await?;
    for subtopology in group
        .topology
        .iter()
        .filter_map(|topology| topology.subtopologies.as_ref())
        .flatten()
    {
        let internal = subtopology
            .state_changelog_topics
            .iter()
            .chain(&subtopology.repartition_source_topics)
            .map(|topic| &topic.name);
        subtopology
            .source_topics
            .iter()
            .chain(&subtopology.repartition_sink_topics)
            .chain(internal)
            .try_for_each(|name| group_coordinator::authorize_group_topic(call, name))?;
    }
    Ok(group)
}
