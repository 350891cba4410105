//! `ConsumerGroupHeartbeat` (68), versions 0-1. Shell: the rules are in `group::consumer`.
//!
//! One hop to the group's coordinator. A member's regular expressions are matched there against all topics after
//! the member has its response. That matching, and any step in a group that subscribes to very many topics, runs as
//! long work.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use config::pattern::Pattern;
use coordinator::group::Groups;
use coordinator::group::common::client::ClientInfo;
use coordinator::group::consumer::requests::HeartbeatResult;
use metadata::acls::Operation::Describe;
use metadata::image::ClusterImage;
use protocol::api_error::ApiError;
use protocol::api_key::ApiKey;
use protocol::error_code::ErrorCode;
use protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use security::principal::Caller;

use crate::api::common::authorization::RequestAuthorizer;
use crate::api::common::group_coordinator;
use crate::api::common::member_identity::random_uuid;
use crate::api::{Call, CloseReason, Outcome};
use crate::coordinator_runtime;
use crate::coordinator_runtime::running::Running;
use crate::shard::Shard;
use crate::shard::long_work::Pieces;

/// The number of matches after which they are applied to the group. A batch has at least one whole pattern.
const MATCHES_PER_BATCH: usize = 20_000;

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: ConsumerGroupHeartbeatRequest = call.request()?;
    let shard = &call.connection.shard;
    if !is_offered(shard) {
        return Ok(call.respond(&error_response(ErrorCode::UnsupportedVersion, None)));
    }
    let mut subscribed = request.subscribed_topic_names.iter().flatten();
    if let Err(error) =
        subscribed.try_for_each(|name| call.authorizer().authorize_topic(Describe, name))
    {
        return Ok(call.respond(&error_response(error, None)));
    }
    let sender = ClientInfo {
        fresh_id: random_uuid(shard),
        ..group_coordinator::sender(&call)
    };
    let response = match send_to_coordinator(&call, request, sender).await {
        Ok(Ok(response)) => response,
        Ok(Err(error)) => error_response(error.code, Some(error.message_or_default())),
        Err(error) => error_response(error, None),
    };
    Ok(call.respond(&response))
}

/// Whether the cluster has finalized the protocol and this broker offers it.
pub(crate) fn is_offered(shard: &Shard) -> bool {
    shard.image().feature("group.version") >= 1 && shard.settings.groups.consumer.is_offered
}

fn error_response(error: ErrorCode, message: Option<String>) -> ConsumerGroupHeartbeatResponse {
    ConsumerGroupHeartbeatResponse {
        error_code: error.into(),
        error_message: message,
        ..Default::default()
    }
}

async fn send_to_coordinator(
    call: &Call,
    request: ConsumerGroupHeartbeatRequest,
    sender: ClientInfo,
) -> Result<Result<ConsumerGroupHeartbeatResponse, ApiError>, ErrorCode> {
    let shard = &call.connection.shard;
    let version = call.header.api_version;
    let caller = (*call.caller).clone();
    let location = coordinator_runtime::locate::<Groups>(shard, &request.group_id)?;
    let heartbeat = move |shard: Rc<Shard>| async move {
        let groups = coordinator_runtime::active::<Groups>(&shard, location.index).await?;
        let topics = groups.peek(|groups| groups.subscribed_count(&request.group_id));
        shard.long_work.pieces().spend(topics).await;
        let image = shard.image();
        let mut patterns = BTreeSet::new();
        let result = groups.write(&shard, |groups, now| {
            let mut decision = groups.consumer_heartbeat(&request, version, &sender, (now, &image));
            if let Ok(result) = &mut decision.response {
                patterns = std::mem::take(&mut result.resolve);
            }
            decision
        });
        let result = result.await;
        // Do this after a timeout too: the group has recorded that the resolution is pending, and does not request
        // it again.
        if !patterns.is_empty() {
            let resolution = resolve_patterns(shard, groups, request.group_id, patterns, caller);
            runtime::tasks::spawn(resolution).detach();
        }
        Ok(result?.map(|HeartbeatResult { response, .. }| response))
    };
    shard.call(location.owner, heartbeat).await
}

/// Matches a group's regular expressions against the topics, and applies the result to the group.
async fn resolve_patterns(
    shard: Rc<Shard>,
    groups: Rc<Running<Groups>>,
    group_id: String,
    patterns: BTreeSet<String>,
    caller: Caller,
) {
    let authorizer = RequestAuthorizer {
        shard: &shard,
        caller: &caller,
        key: ApiKey::ConsumerGroupHeartbeat,
        is_controller_listener: false,
    };
    let image = shard.image();
    let mut pieces = shard.long_work.pieces();
    let (mut topics, mut matches) = (BTreeMap::new(), 0);
    for text in patterns {
        // The pattern was validated when the member sent it.
        let Ok(pattern) = Pattern::compile(&text) else {
            continue;
        };
        let matched = matching_topics(authorizer, &pattern, &image, &mut pieces).await;
        matches += matched.len();
        topics.insert(text, matched);
        if matches >= MATCHES_PER_BATCH {
            apply_resolution(
                &shard,
                &groups,
                &group_id,
                std::mem::take(&mut topics),
                &image,
            )
            .await;
            matches = 0;
        }
    }
    if !topics.is_empty() {
        apply_resolution(&shard, &groups, &group_id, topics, &image).await;
    }
}

async fn apply_resolution(
    shard: &Rc<Shard>,
    groups: &Rc<Running<Groups>>,
    group_id: &str,
    topics: BTreeMap<String, Vec<String>>,
    image: &ClusterImage,
) {
    let matches = topics.values().map(Vec::len).sum();
    shard.long_work.pieces().spend(matches).await;
    let resolved = groups.write(shard, |groups, now| {
        groups.patterns_resolved(group_id, topics, (now, image))
    });
    // If the write fails, a later heartbeat resolves the patterns again.
    let (Ok(()) | Err(_)) = resolved.await;
}

/// The sorted names of the topics that match the pattern and that the member may describe.
async fn matching_topics(
    authorizer: RequestAuthorizer<'_>,
    pattern: &Pattern,
    image: &ClusterImage,
    pieces: &mut Pieces<'_>,
) -> Vec<String> {
    let mut found = Vec::new();
    for topic in image.topics.iter() {
        pieces.spend(1).await;
        if pattern.matches(&topic.name) && authorizer.may_describe_topic(&topic.name) {
            found.push(topic.name.as_ref().to_owned());
        }
    }
    found.sort_unstable();
    found
}
