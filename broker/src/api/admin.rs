//! Requests that change the cluster's metadata, and `DescribeQuorum`, which only the controller knows. Shell.
//!
//! Each goes to the controller as it is and comes back with the controller's response, once that
//! is committed and this shard has the new image. Without a controller the connection is closed,
//! which clients take as a broker that went away.

use std::time::Duration;

use protocol::codec::Message as _;

use crate::api::{Call, CloseReason, Outcome};
use crate::quorum::AskedOfController;
use crate::security::principal::Requester;

pub(crate) async fn forward<R: AskedOfController>(call: Call) -> Result<Outcome, CloseReason> {
    let request: R = call.request()?;
    Ok(call.respond(&ask(&call, request, call.header.api_version).await?))
}

/// Asks the controller in the name of a request's client, who rests for as long as the controller's quota says.
pub(super) async fn ask<R: AskedOfController>(
    call: &Call,
    request: R,
    version: i16,
) -> Result<R::Response, CloseReason> {
    let requester = Requester {
        caller: (*call.caller).clone(),
        client_id: call.header.client_id.clone(),
    };
    let (shard, forwarded) = (&call.connection.shard, call.connection.is_of_controller());
    let listener = &shard.settings.listeners[call.connection.listener]
        .endpoint
        .name;
    let controller_listener = forwarded.then_some(listener.as_str());
    let answer = shard
        .ask_controller_for(requester, controller_listener, request, version)
        .await;
    let mut response = answer.ok_or(CloseReason::NoController)?;
    if !forwarded && let Some(throttle @ 1..) = response.throttle_time_ms().copied() {
        call.mute(Duration::from_millis(throttle.unsigned_abs().into()));
    }
    Ok(response)
}

/// Takes the entries out of a request that its client may not ask for; the answers for them.
pub(super) fn take_denied<T, U>(
    entries: &mut Vec<T>,
    mut denial: impl FnMut(&T) -> Option<U>,
) -> Vec<U> {
    let mut denied = Vec::new();
    entries.retain(|entry| denial(entry).map(|answer| denied.push(answer)).is_none());
    denied
}
