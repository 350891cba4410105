//! Forwards requests that change the cluster's metadata, and `DescribeQuorum`, to the controller. Shell.
//!
//! The request is forwarded unchanged. The controller's response is returned once the change is committed and this
//! shard has the new image. If no controller is available the connection is closed, which clients treat as a lost
//! broker. A request that an older controller cannot process as it was meant fails with `UNSUPPORTED_VERSION`.

use std::time::Duration;

use protocol::api_key::ApiKey;
use protocol::codec::Message as _;
use protocol::error_code::ErrorCode;
use protocol::messages::{CreatableTopic, CreateTopicsRequest};
use quorum::{ControlResponse, ControllerApi};
use security::principal::Requester;

use crate::api::common::error_responses::ErrorResponse;
use crate::api::topics::memory_refusal;
use crate::api::{Call, CloseReason, Outcome};
use crate::shard::topic_creation::Creation;
use crate::shard::{Shard, topic_creation};

pub(crate) async fn forward<R: ControllerApi + ErrorResponse>(
    call: Call,
) -> Result<Outcome, CloseReason> {
    let response = submit::<R>(&call, call.request()?, call.header.api_version).await;
    if response == ControlResponse::UnsupportedVersion {
        let request: R = call.request()?;
        return Ok(call.respond(&request.error_response(ErrorCode::UnsupportedVersion)));
    }
    Ok(call.respond(&unwrap_and_throttle::<R>(&call, response)?))
}

/// Forwards the request as its principal, and mutes the connection for the returned throttle time.
pub(crate) async fn send_to_controller<R: ControllerApi>(
    call: &Call,
    request: R,
    version: i16,
) -> Result<R::Response, CloseReason> {
    unwrap_and_throttle::<R>(call, submit(call, request, version).await)
}

/// Creates missing topics as the request's principal, in the background. See [`topic_creation::create`].
/// As in Kafka, the controller rejects what exceeds the mutation quota, and the connection is not throttled.
pub(crate) async fn create_on_first_use(
    call: &Call,
    topics: impl IntoIterator<Item = CreatableTopic>,
) -> Creation {
    let requester = requester(call);
    // The request that is being sent has a copy of the client id.
    let send_bytes = 2 * requester.client_id.as_ref().map_or(0, String::len);
    let send = async move |shard: &Shard, request| {
        // The earlier parts of a large creation may have used up the memory.
        if memory_refusal().is_some() {
            return None;
        }
        let response = shard
            .send_to_controller_as(
                requester.clone(),
                None,
                request,
                ApiKey::CreateTopics.versions().max,
            )
            .await;
        let response = CreateTopicsRequest::unwrap_response(response)?;
        for topic in &response.topics {
            let (name, reason) = (&topic.name, topic.error_message.as_deref());
            match topic.error_code {
                0 => tracing::info!(topic = %name, "created on first use"),
                // DEBUG, because clients retry constantly. An unusable default was logged at startup.
                _ => tracing::debug!(topic = %name, reason, "not created on first use"),
            }
        }
        Some(response)
    };
    topic_creation::create(&call.connection.shard, topics, send_bytes, send).await
}

fn requester(call: &Call) -> Requester {
    Requester {
        caller: (*call.caller).clone(),
        client_id: call.header.client_id.clone().map(String::from),
    }
}

async fn submit<R: ControllerApi>(call: &Call, request: R, version: i16) -> ControlResponse {
    // A Kafka 4 controller lacks the oldest versions, whose fields are a subset of the baseline's.
    let version = version.max(R::KEY.baseline_version());
    let shard = &call.connection.shard;
    let is_controller_listener = call.connection.is_controller_listener();
    let listener = &shard.settings.listeners[call.connection.listener]
        .endpoint
        .name;
    let controller_listener = is_controller_listener.then_some(listener.as_str());
    shard
        .send_to_controller_as(requester(call), controller_listener, request, version)
        .await
}

fn unwrap_and_throttle<R: ControllerApi>(
    call: &Call,
    response: ControlResponse,
) -> Result<R::Response, CloseReason> {
    let mut response = R::unwrap_response(response).ok_or(CloseReason::NoController)?;
    if !call.connection.is_controller_listener()
        && let Some(throttle @ 1..) = response.throttle_time_ms().copied()
    {
        call.mute(Duration::from_millis(throttle.unsigned_abs().into()));
    }
    Ok(response)
}

/// Removes the unauthorized entries from a request, and returns their error results.
pub(crate) fn take_denied<T, U>(
    entries: &mut Vec<T>,
    mut denial: impl FnMut(&T) -> Option<U>,
) -> Vec<U> {
    let mut denied = Vec::new();
    entries.retain(|entry| match denial(entry) {
        Some(result) => {
            denied.push(result);
            false
        }
        None => true,
    });
    denied
}
