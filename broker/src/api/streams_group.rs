//! `StreamsGroupHeartbeat` (88) and `StreamsGroupDescribe` (89). Shell: the rules are in `group::streams`.

use config::of_group::millis;
use coordinator::group::consumer::step::Refusal;
use coordinator::group::streams::{MISSING_INTERNAL_TOPICS, StreamsGroup, request};
use coordinator::group::turn::IfMissing;
use coordinator::group::turn::WAITING_INTERVAL_MS;
use metadata::acls::Operation::{Describe, Read};
use protocol::error_code::ErrorCode;
use protocol::messages::create_topics_request::{CreatableTopic, CreateTopicsRequest};
use protocol::messages::streams_group_describe_request::StreamsGroupDescribeRequest;
use protocol::messages::streams_group_describe_response::{
    DescribedGroup, StreamsGroupDescribeResponse,
};
use protocol::messages::streams_group_heartbeat_request::StreamsGroupHeartbeatRequest as Heartbeat;
use protocol::messages::streams_group_heartbeat_response::StreamsGroupHeartbeatResponse as Heard;

use crate::api::describe_groups::ENTRIES_PER_GROUP;
use crate::api::group_turns::{self};
use crate::api::{Call, CloseReason, Outcome};
use crate::api::{admin, topics};

const CREATE_TOPICS_VERSION: i16 = 7;
/// How long a heartbeat waits for the controller to create topics. The next heartbeat retries.
const CREATION_TIMEOUT_MS: i32 = 3_000;

fn check_offered(call: &Call) -> Result<(), ErrorCode> {
    let shard = &call.connection.shard;
    (shard.image().feature("streams.version") >= 1 && shard.settings.groups.streams.is_offered)
        .then_some(())
        .ok_or(ErrorCode::UnsupportedVersion)
}

pub(super) async fn heartbeat(call: Call) -> Result<Outcome, CloseReason> {
    let heard = process_heartbeat(&call, call.request()?).await;
    Ok(call.respond(&heard.unwrap_or_else(|refusal| Heard {
        error_code: refusal.error.code(),
        error_message: refusal.detail(),
        ..Default::default()
    })))
}

async fn process_heartbeat(call: &Call, request: Heartbeat) -> Result<Heard, Refusal> {
    check_offered(call)?;
    call.rights().group(Read, &request.group_id)?;
    request::validate(&request)?;
    request::topics(&request).try_for_each(|name| call.rights().topic(Describe, name))?;
    let (group_id, sender) = (request.group_id.clone(), group_turns::sender(call));
    let (mut heard, missing) =
        group_turns::ask(&call.connection.shard, &group_id, move |at| async move {
            at.turn(
                IfMissing::for_epoch(request.member_epoch),
                |group: &mut StreamsGroup, turn| group.heartbeat(turn, &request, &sender),
            )
            .await
        })
        .await?;
    if let Some(status) = heard
        .status
        .iter_mut()
        .flatten()
        .find(|status| status.status_code == MISSING_INTERNAL_TOPICS)
    {
        match create(call, missing).await {
            Ok(()) => {
                heard.heartbeat_interval_ms = heard.heartbeat_interval_ms.min(WAITING_INTERVAL_MS)
            }
            Err(cause) => status.status_detail = format!("{}; {cause}", status.status_detail),
        }
    }
    Ok(heard)
}

/// Creates the internal topics as the member's principal, subject to its ACLs.
async fn create(call: &Call, topics: Vec<CreatableTopic>) -> Result<(), String> {
    if let Some(topic) = topics
        .iter()
        .find(|topic| topics::may_create(call.rights(), &topic.name).is_err())
    {
        return Err(format!("Unauthorized to CREATE on topics {}.", topic.name));
    }
    let request = CreateTopicsRequest {
        topics,
        timeout_ms: CREATION_TIMEOUT_MS,
        validate_only: false,
    };
    let asked = runtime::tasks::timeout(
        millis(CREATION_TIMEOUT_MS),
        admin::ask(call, request, CREATE_TOPICS_VERSION),
    )
    .await;
    let created = asked
        .into_iter()
        .flatten()
        .next()
        .ok_or("The controller has not answered yet.")?;
    match created
        .topics
        .into_iter()
        .find(|topic| ![0, ErrorCode::TopicAlreadyExists.code()].contains(&topic.error_code))
    {
        Some(topic) => Err(format!(
            "Creation failed: {} ({:.500}).",
            topic.name,
            topic.error_message.unwrap_or_default()
        )),
        None => Ok(()),
    }
}

pub(super) async fn describe(call: Call) -> Result<Outcome, CloseReason> {
    let request: StreamsGroupDescribeRequest = call.request()?;
    let (mut response, mut pieces) = (
        StreamsGroupDescribeResponse::default(),
        call.connection.shard.long_work.pieces(),
    );
    for group_id in request.group_ids {
        pieces.spend(ENTRIES_PER_GROUP).await;
        response
            .groups
            .push(match describe_one(&call, &group_id).await {
                Ok(group) if request.include_authorized_operations => DescribedGroup {
                    authorized_operations: call.rights().group_operations(&group_id),
                    group_id,
                    ..group
                },
                Ok(group) => DescribedGroup { group_id, ..group },
                Err(refusal) => DescribedGroup {
                    group_id,
                    error_code: refusal.error.code(),
                    error_message: refusal.detail(),
                    ..Default::default()
                },
            });
    }
    Ok(call.respond(&response))
}

async fn describe_one(call: &Call, group_id: &str) -> Result<DescribedGroup, Refusal> {
    check_offered(call)?;
    call.rights().group(Describe, group_id)?;
    let group = group_turns::read(&call.connection.shard, group_id, StreamsGroup::describe).await?;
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
            .try_for_each(|name| group_turns::authorize_group_topic(call, name))?;
    }
    Ok(group)
}
