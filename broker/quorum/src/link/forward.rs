//! Forwards requests to the active controller and returns the responses to the shards. Shell. As in Kafka, a
//! request is retried for a minute if the controller changes or is unreachable. The response to a change is
//! delayed until this broker has applied it, so that the client can read its own write here.

use std::rc::Rc;
use std::time::Duration;

use async_channel::{Receiver, Sender};
use client::{Connection, ConnectionError};
use futures_lite::future;
use metadata::image::METADATA_TOPIC;
use protocol::codec::Request;
use protocol::error_code::ErrorCode;
use protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use protocol::messages::{DescribeQuorumRequest, EnvelopeRequest};
use runtime::{clock, tasks};
use security::principal::Requester;

use super::controllers::{CallError, ControllerChannel, RETRY_BACKOFF, Transport, submit};
use super::envelope::{self, EnvelopeError};
use super::older_controller;
use super::state::LinkState;

use crate::active::call::{ControllerCall, Reply};
use crate::active::request::{ControlRequest, ControlResponse, for_each_controller_api};
use crate::driver::queue::{ControlQueue, Event};

/// The number of client requests in flight, each on its own connection. The broker's own requests have as many
/// again, so that an ISR change never waits behind admin requests.
const IN_FLIGHT_MAX: usize = 8;
const RETRY_TIMEOUT: Duration = Duration::from_mins(1);
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, thiserror::Error)]
enum ForwardError {
    #[error(transparent)]
    Call(#[from] CallError),
    #[error(transparent)]
    Envelope(#[from] EnvelopeError),
    #[error("another controller is active")]
    ControllerChanged,
    #[error("it is an older release that lacks this API, or an option that the request uses")]
    UnsupportedVersion,
}

impl From<ConnectionError> for ForwardError {
    fn from(error: ConnectionError) -> Self {
        Self::Call(error.into())
    }
}

/// A request that gets exactly one response, even if it is dropped.
struct ForwardedRequest {
    request: ControlRequest,
    requester: Option<Box<Requester>>,
    /// On the monotonic clock.
    deadline: Duration,
    reply: Option<Reply>,
}

impl ForwardedRequest {
    fn respond(&mut self, response: ControlResponse) {
        if let Some(reply) = self.reply.take() {
            reply(response);
        }
    }
}

impl Drop for ForwardedRequest {
    fn drop(&mut self) {
        self.respond(ControlResponse::Unavailable);
    }
}

/// Forwards requests until the queue is stopped, then fails those still in flight.
pub(super) async fn run(state: Rc<LinkState>, queue: ControlQueue) {
    // The shards limit the number of queued requests.
    let (client_sender, client_requests): (Sender<ForwardedRequest>, _) =
        async_channel::unbounded();
    let (broker_sender, broker_requests): (Sender<ForwardedRequest>, _) =
        async_channel::unbounded();
    let queues = [client_requests, broker_requests].into_iter();
    let workers = queues.flat_map(|requests| std::iter::repeat_n(requests, IN_FLIGHT_MAX));
    let workers: Vec<_> = workers
        .map(|requests| tasks::spawn(work(Rc::clone(&state), requests)))
        .collect();
    while !queue.is_stopped() {
        queue.ready().await;
        while let Some(event) = queue.take() {
            let Event::Request(ControllerCall {
                request,
                requester,
                reply,
                ..
            }) = event
            else {
                continue; // The other events are for the control thread.
            };
            let sender = if requester.is_some() {
                &client_sender
            } else {
                &broker_sender
            };
            let forwarded = ForwardedRequest {
                request,
                requester,
                deadline: clock::monotonic() + RETRY_TIMEOUT,
                reply: Some(reply),
            };
            drop(sender.send(forwarded).await);
        }
    }
    for worker in workers {
        worker.cancel().await;
    }
}

async fn work(state: Rc<LinkState>, requests: Receiver<ForwardedRequest>) {
    let mut channel = None;
    while let Ok(mut forwarded) = requests.recv().await {
        let forwarding = forward(&state, &mut channel, &forwarded);
        match tasks::until(forwarded.deadline, forwarding).await {
            Ok(response) => forwarded.respond(response),
            Err(_) => {
                let api = forwarded.request.key();
                tracing::warn!(
                    "{api} request timed out after a minute without a response from the controller"
                );
                channel = None;
            }
        }
    }
}

async fn forward(
    state: &LinkState,
    channel: &mut Option<ControllerChannel>,
    forwarded: &ForwardedRequest,
) -> ControlResponse {
    let request = &forwarded.request;
    loop {
        match attempt(state, channel, forwarded).await {
            Ok(response) => return response,
            Err(ForwardError::Envelope(EnvelopeError::Rejected(code))) => {
                let (api, cause) = (request.key(), EnvelopeError::Rejected(code));
                tracing::warn!("failed to forward {api} to the controller: {cause}");
                return ControlResponse::Unavailable;
            }
            Err(cause @ ForwardError::UnsupportedVersion) => {
                let api = request.key();
                tracing::warn!(
                    "failed to forward {api} to the controller: {cause}; upgrade or replace the controllers first"
                );
                *channel = None; // A newer controller may take this address.
                return ControlResponse::UnsupportedVersion;
            }
            Err(error) => {
                tracing::debug!("retrying {}: {error}", request.key());
                *channel = None;
                tasks::sleep(RETRY_BACKOFF).await;
            }
        }
    }
}

async fn attempt(
    state: &LinkState,
    channel: &mut Option<ControllerChannel>,
    ForwardedRequest {
        request, requester, ..
    }: &ForwardedRequest,
) -> Result<ControlResponse, ForwardError> {
    let active = state.controllers.active(channel).await?;
    let location = active.location();
    let moved = async {
        state.controllers.changed_from(&location).await;
        Err(ForwardError::ControllerChanged)
    };
    let sending = async {
        match active.transport() {
            Transport::Remote(connection) => {
                send_remote(connection, request, requester.as_deref()).await
            }
            Transport::Local(controller) => {
                let response = submit(controller, request.clone(), requester.clone()).await;
                let is_active = response != ControlResponse::NotController;
                is_active
                    .then_some(response)
                    .ok_or(ForwardError::ControllerChanged)
            }
        }
    };
    let mut response = future::or(sending, moved).await?;
    if let ControlResponse::UpdateFeatures(updated) = &mut response {
        older_controller::report_failed_update(updated, request.version());
    }
    if is_not_controller(&response) {
        return Err(ForwardError::ControllerChanged);
    }
    let is_change = !matches!(
        request,
        ControlRequest::DescribeQuorum(..)
            | ControlRequest::AllocateProducerIds(..)
            | ControlRequest::AlterPartition(..)
    );
    if is_change {
        // The change has been made, so the response is sent even if catching up times out.
        let caught_up = tasks::timeout(CATCH_UP_TIMEOUT, catch_up(state, active)).await;
        if caught_up != Ok(true) {
            *channel = None; // A late response may still arrive on it.
        }
    }
    Ok(response)
}

/// Whether a response to one of the broker's own requests says `NOT_CONTROLLER`. For a client's request, the
/// envelope says so.
fn is_not_controller(response: &ControlResponse) -> bool {
    let code = if let ControlResponse::AlterPartition(response) = response {
        response.error_code
    } else if let ControlResponse::AssignReplicasToDirs(response) = response {
        response.error_code
    } else if let ControlResponse::CreateTopics(response) = response {
        response.topics.first().map_or(0, |topic| topic.error_code)
    } else {
        return false;
    };
    code == ErrorCode::NotController.code()
}

/// Waits until this broker has applied up to the controller's current high watermark. Returns false if that is
/// unavailable.
async fn catch_up(state: &LinkState, active: &mut ControllerChannel) -> bool {
    let request = DescribeQuorumRequest {
        topics: vec![TopicData {
            topic_name: METADATA_TOPIC.to_owned(),
            partitions: vec![PartitionData { partition_index: 0 }],
        }],
    };
    let Ok(quorum) = active.send(&request).await else {
        return false;
    };
    let partition = quorum
        .topics
        .first()
        .and_then(|topic| topic.partitions.first());
    if let Some(partition) = partition {
        state
            .applied(partition.high_watermark.saturating_sub(1))
            .await;
    }
    true
}

macro_rules! send_by_api {
    ($($api:ident($request:ty),)*) => {
        async fn send_remote(
            connection: &mut Connection,
            request: &ControlRequest,
            requester: Option<&Requester>,
        ) -> Result<ControlResponse, ForwardError> {
            match request {
                $(ControlRequest::$api(request, version) => {
                    let response = send_as(connection, request, *version, requester).await?;
                    Ok(ControlResponse::$api(response))
                })*
            }
        }
    };
}

for_each_controller_api!(send_by_api);

/// Sends a request in the client's version, capped at the controller's. A client's request goes in an envelope;
/// the broker's own is sent directly.
async fn send_as<R: Request>(
    connection: &mut Connection,
    request: &R,
    version: i16,
    requester: Option<&Requester>,
) -> Result<R::Response, ForwardError> {
    let Some(requester) = requester else {
        return Ok(Box::pin(connection.call_up_to(request, version)).await?);
    };
    // A controller that is still starting has no `Envelope` either, and the request is retried.
    connection.outlet.version::<EnvelopeRequest>()?;
    let newest = connection.versions().newest::<R>();
    let version = older_controller::forwarded_version(request, version, newest);
    let version = version.ok_or(ForwardError::UnsupportedVersion)?;
    let envelope = envelope::wrap(request, version, requester);
    let response = Box::pin(connection.call(&envelope)).await?;
    Ok(envelope::unwrap::<R>(response, version)?)
}
