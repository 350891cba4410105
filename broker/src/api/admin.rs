//! Forwards requests that change the cluster's metadata, and `DescribeQuorum`, to the controller. Shell.
//!
//! The request is forwarded unchanged. The controller's response is returned once the change is committed and this
//! shard has the new image. If no controller is available the connection is closed, which clients treat as a lost
//! broker.

use std::time::Duration;

use protocol::codec::Message as _;
use quorum::ControllerApi;
use security::principal::Requester;

use crate::api::{Call, CloseReason, Outcome};

pub(crate) async fn forward<R: ControllerApi>(call: Call) -> Result<Outcome, CloseReason> {
    let request: R = call.request()?;
    Ok(call.respond(&ask(&call, request, call.header.api_version).await?))
}

/// Forwards the request as its principal, and mutes the connection for the returned throttle time.
pub(super) async fn ask<R: ControllerApi>(
    call: &Call,
    request: R,
    version: i16,
) -> Result<R::Response, CloseReason> {
    let requester = Requester {
        caller: (*call.caller).clone(),
        client_id: call.header.client_id.clone(),
    };
    let (shard, forwarded) = (
        &call.connection.shard,
        call.connection.is_controller_listener(),
    );
    let listener = &shard.settings.listeners[call.connection.listener]
        .endpoint
        .name;
    let controller_listener = forwarded.then_some(listener.as_str());
    let answer = shard
        .send_to_controller_as(requester, controller_listener, request, version)
        .await;
    let mut response = answer.ok_or(CloseReason::NoController)?;
    if !forwarded && let Some(throttle @ 1..) = response.throttle_time_ms().copied() {
        call.mute(Duration::from_millis(throttle.unsigned_abs().into()));
    }
    Ok(response)
}

/// Removes the unauthorized entries from a request, and returns their error results.
pub(super) fn take_denied<T, U>(
    entries: &mut Vec<T>,
    mut denial: impl FnMut(&T) -> Option<U>,
) -> Vec<U> {
    let mut denied = Vec::new();
    entries.retain(|entry| denial(entry).map(|answer| denied.push(answer)).is_none());
    denied
}
