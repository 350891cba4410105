//! Processes the events of the local control thread, sends its Raft requests to other controllers, and keeps
//! this controller registered. Shell.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use async_channel::Receiver;
use client::{Connection, ConnectionError};
use host::logging::names::error_name;
use metadata::image::{ClusterImage, KRAFT_VERSION};
use metadata::records::CONTROLLER_REGISTRATION;
use protocol::error_code::ErrorCode;
use protocol::messages::{ApiVersionsRequest, ControllerRegistrationRequest, VoteRequest};
use runtime::tasks;

use super::controllers::{
    CallError, ControllerChannel, ControllerLocation, REQUEST_TIMEOUT, RETRY_BACKOFF, call,
    call_within,
};
use super::state::LinkState;
use super::state::TaskKind;
use super::voter_updates::{self, VoterRequest};
use crate::driver::peers::Address;
use crate::driver::queue::{ControlHandle, Event};
use crate::driver::rpc::outgoing::{self, OutboundRequest, RaftResponse, ResponseError};
use crate::driver::{ActiveLocation, QuorumEvent};
use crate::link::dead_broker;

/// How often this node checks that its registration and voter entry are up to date.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// A connection of this age is closed when a Raft request is rejected on it, since it may lead to another node.
const REJECTED_AGE_MAX: Duration = Duration::from_secs(1);

#[derive(Debug, thiserror::Error)]
enum RequestError {
    #[error(transparent)]
    Call(#[from] CallError),
    #[error(transparent)]
    Response(#[from] ResponseError),
}

#[derive(Debug, thiserror::Error)]
enum VoterError {
    #[error(transparent)]
    Call(#[from] CallError),
    #[error("{}", .0.map_or("an unknown error", ErrorCode::name))]
    Rejected(Option<ErrorCode>),
}

impl RequestError {
    fn is_other_cluster(&self) -> bool {
        matches!(self, Self::Response(ResponseError::TopLevel(code)) if *code == ErrorCode::InconsistentClusterId.code())
    }
}

fn other_cluster(state: &LinkState, (host, port): &Address) -> String {
    format!(
        "the controller at {host}:{port} has another cluster id than this node's {} (INCONSISTENT_CLUSTER_ID); on the node \
         that is new, empty the directories and format them with the id that `millrace cluster status` prints",
        state.identity.cluster_id
    )
}

/// Idle connections to other controllers.
type IdleConnections = Rc<RefCell<BTreeMap<Address, Connection>>>;

/// Processes the control thread's events until it exits. `request_timeout` is `controller.quorum.request.timeout.ms`.
pub(super) async fn process_events(
    state: Rc<LinkState>,
    controller: ControlHandle,
    events: Receiver<QuorumEvent>,
    quorum: async_channel::Sender<raft::Quorum>,
    probes_brokers: bool,
    request_timeout: Duration,
) {
    // The Raft node enforces its own timeout. This one only frees the connection.
    let timeout = request_timeout.max(REQUEST_TIMEOUT);
    let idle = IdleConnections::default();
    while let Ok(event) = events.recv().await {
        match event {
            QuorumEvent::Applied {
                offset,
                update,
                deleted_topics,
            } => state.record_applied(offset, update, deleted_topics),
            QuorumEvent::CaughtUp => state.set_caught_up(),
            QuorumEvent::Failed(error) => state.publisher.fatal.raise(format_args!(
                "the metadata log of this node has failed: {error}; repair the disk and restart"
            )),
            QuorumEvent::Active { at, epoch } => {
                let location = at.map(|at| match at {
                    ActiveLocation::Local => ControllerLocation::Local,
                    ActiveLocation::Remote(id, (host, port)) => {
                        ControllerLocation::Unresolved(id, host, port)
                    }
                });
                if location == Some(ControllerLocation::Local) && probes_brokers {
                    let (image, local_id) = (state.image(), state.identity.node_id);
                    dead_broker::probe_controllers(&controller, &image, local_id);
                }
                state.controllers.epoch.set(epoch);
                state.controllers.set_active(location);
            }
            QuorumEvent::Quorum(known) => drop(quorum.try_send(known)),
            QuorumEvent::SendRequest {
                call,
                address,
                request,
            } => {
                let (state, idle, controller) =
                    (Rc::clone(&state), Rc::clone(&idle), controller.clone());
                let sending = async move {
                    let result =
                        send_raft_request(&state, &idle, &address, &request, timeout).await;
                    let failure = result.as_ref().err().map(ToString::to_string);
                    state.record_raft_request(&address, failure);
                    controller.enqueue(match result {
                        Ok(raft_response) => Event::RaftResponse {
                            call,
                            raft_response,
                        },
                        Err(error) => failure_event(&state, call, &address, &error),
                    });
                };
                tasks::spawn(sending).detach();
            }
            QuorumEvent::Probe {
                change,
                id,
                address,
            } => {
                let (state, controller) = (Rc::clone(&state), controller.clone());
                let probing = async move {
                    let kraft_versions =
                        kraft_versions_at(&state, id, &address).await.ok().flatten();
                    controller.enqueue(Event::Probed {
                        change,
                        kraft_versions,
                    });
                };
                tasks::spawn(probing).detach();
            }
        }
    }
}

/// Logs a failed Raft request, and returns the event that reports it to the control thread.
fn failure_event(state: &LinkState, call: u64, address: &Address, error: &RequestError) -> Event {
    let (host, port) = address;
    tracing::debug!("request to the controller at {host}:{port} failed: {error}");
    if matches!(error, RequestError::Call(cause) if cause.is_security_error()) {
        state.report_error(TaskKind::Fetch, error.to_string());
    }
    if error.is_other_cluster() {
        state.report_error(TaskKind::Fetch, other_cluster(state, address));
    }
    let is_gone = matches!(error, RequestError::Call(cause) if cause.is_connection_refused());
    Event::Failed { call, is_gone }
}

/// Sends a request on an idle connection, or on a new one if there is none or it fails. It may have been dead
/// for a long time.
async fn send_raft_request(
    state: &LinkState,
    idle: &IdleConnections,
    address: &Address,
    request: &OutboundRequest,
    timeout: Duration,
) -> Result<RaftResponse, RequestError> {
    // A response is only assumed on a new connection, which shows that the voter is running.
    let kept = idle.borrow_mut().remove(address);
    let kept = kept.filter(|connection| assumed_response(connection, request).is_none());
    if let Some(mut connection) = kept
        && let Ok(raft_response) = exchange(&mut connection, request, timeout).await
    {
        let is_rejected = matches!(raft_response.response.outcome, raft::Outcome::Rejected(_));
        if !is_rejected || connection.age() < REJECTED_AGE_MAX {
            idle.borrow_mut().insert(address.clone(), connection);
        }
        return Ok(raft_response);
    }
    let (host, port) = address;
    // Raft requests name their cluster, and votes their recipient, which Kafka verifies too.
    let mut connection = state.controllers.connect(None, host, *port).await?;
    let raft_response = match assumed_response(&connection, request) {
        Some(assumed) => assumed,
        None => exchange(&mut connection, request, timeout).await?,
    };
    idle.borrow_mut().insert(address.clone(), connection);
    Ok(raft_response)
}

fn assumed_response(connection: &Connection, request: &OutboundRequest) -> Option<RaftResponse> {
    request.assumed_response(connection.versions().newest::<VoteRequest>())
}

async fn exchange(
    connection: &mut Connection,
    request: &OutboundRequest,
    timeout: Duration,
) -> Result<RaftResponse, RequestError> {
    Ok(match request {
        OutboundRequest::Vote(request) => {
            outgoing::parse_vote_response(&call_within(connection, request, timeout).await?)?
        }
        OutboundRequest::BeginEpoch(request) => {
            outgoing::parse_begin_epoch_response(&call_within(connection, request, timeout).await?)?
        }
        OutboundRequest::EndEpoch(request) => {
            outgoing::parse_end_epoch_response(&call_within(connection, request, timeout).await?)?
        }
        OutboundRequest::Fetch(request) => {
            let requested = request
                .topics
                .first()
                .and_then(|topic| topic.partitions.first());
            let from = requested.map_or(0, |partition| partition.fetch_offset);
            outgoing::parse_fetch_response(call_within(connection, request, timeout).await?, from)?
        }
        OutboundRequest::FetchSnapshot(request) => outgoing::parse_fetch_snapshot_response(
            call_within(connection, request, timeout).await?,
        )?,
    })
}

async fn kraft_versions_at(
    state: &LinkState,
    id: i32,
    (host, port): &Address,
) -> Result<Option<(i16, i16)>, CallError> {
    let mut connection = state.controllers.connect(Some(id), host, *port).await?;
    let request = ApiVersionsRequest {
        client_software_name: String::from("millrace"),
        client_software_version: String::from(env!("CARGO_PKG_VERSION")),
        ..Default::default()
    };
    let response = call(&mut connection, &request).await?;
    let mut features = response.supported_features.iter();
    let feature = features.find(|feature| feature.name == KRAFT_VERSION);
    Ok(feature.map(|feature| (feature.min_version, feature.max_version)))
}

/// Keeps this controller's registration and its entry in the voter set up to date. Never returns.
pub(super) async fn maintain_registration(
    state: Rc<LinkState>,
    registration: ControllerRegistrationRequest,
    voter: raft::Voter,
    may_join: impl Fn(&ClusterImage) -> bool,
    quorums: Receiver<raft::Quorum>,
) {
    let (mut channel, mut quorum) = (None, raft::Quorum::default());
    let mut updated_leader = None;
    let mut has_registered = false;
    loop {
        while let Ok(newer) = quorums.try_recv() {
            quorum = newer;
        }
        // A controller that was removed from the voters and then unregistered stays so until it restarts.
        let is_removed = has_registered
            && !quorum.voters.has(voter.key)
            && !state
                .image()
                .controllers
                .contains_key(&registration.controller_id);
        let is_loaded = state.image().metadata_version() > 0;
        let wanted = (!is_removed).then_some(&registration);
        match register(&state, &mut channel, wanted).await {
            Ok(is_registered) => has_registered |= is_registered,
            Err(error) => {
                tracing::debug!("this controller is not registered yet: {error}");
                channel = None;
                tasks::sleep(RETRY_BACKOFF).await;
                continue;
            }
        }
        let current_leader = channel
            .as_ref()
            .map(|channel| (channel.location(), state.controllers.epoch.get()));
        let joins = may_join(&state.image());
        let needed =
            voter_updates::needed_request(&quorum, &voter, joins, updated_leader == current_leader);
        let result = match (needed, &mut channel) {
            (Some(needed), Some(channel)) if channel.location() != ControllerLocation::Local => {
                send_voter_request(&state, channel, &voter, needed).await
            }
            _ => Ok(()),
        };
        match result {
            Ok(()) => updated_leader = current_leader,
            // The leader is still starting, or is older than Kafka 3.9 and so has only static voters.
            Err(VoterError::Call(CallError::Connection(ConnectionError::NoVersion(_)))) => {
                channel = None
            }
            // Kafka 3.9 and 4.0 cannot upgrade a static quorum, so they have no use for the update.
            Err(VoterError::Rejected(Some(ErrorCode::UnsupportedVersion)))
                if quorum.kraft_version == 0 =>
            {
                updated_leader = current_leader;
            }
            Err(error) => {
                tracing::warn!("failed to update this controller in the voter set: {error}");
                channel = None; // the connection may be dead
            }
        }
        // Only the metadata tells whether this cluster registers its controllers.
        let interval = if is_loaded {
            POLL_INTERVAL
        } else {
            RETRY_BACKOFF
        };
        tasks::sleep(interval).await;
    }
}

/// Connects to the active controller, and sends the request unless the image has that registration. Returns whether
/// this controller is registered.
async fn register(
    state: &LinkState,
    channel: &mut Option<ControllerChannel>,
    request: Option<&ControllerRegistrationRequest>,
) -> Result<bool, CallError> {
    // Read before the wait, during which this controller may be removed and unregistered.
    let image = state.image();
    let active = state.controllers.active(channel).await?;
    let Some(request) = request else {
        return Ok(false);
    };
    let known = image.controllers.get(&request.controller_id);
    if known.is_some_and(|known| known.incarnation_id == request.incarnation_id) {
        return Ok(true);
    }
    if image.metadata_version() < CONTROLLER_REGISTRATION {
        return Ok(false);
    }
    let response = active.send(request).await?;
    let code = response.error_code;
    if code == ErrorCode::NotController.code() {
        return Err(CallError::NotController);
    }
    if code != 0 {
        let text = response.error_message.unwrap_or_default();
        tracing::debug!(
            "this controller is not registered: {} {text}",
            error_name(code)
        );
    }
    Ok(code == 0)
}

async fn send_voter_request(
    state: &LinkState,
    channel: &mut ControllerChannel,
    voter: &raft::Voter,
    needed: VoterRequest,
) -> Result<(), VoterError> {
    let cluster_id = &state.identity.cluster_id;
    let code = match needed {
        VoterRequest::Update => {
            let request =
                voter_updates::update_request(voter, cluster_id, state.controllers.epoch.get());
            channel
                .send(&request)
                .await
                .map(|response| response.error_code)
        }
        VoterRequest::Add => {
            let request = voter_updates::add_request(voter, cluster_id);
            channel
                .send(&request)
                .await
                .map(|response| response.error_code)
        }
        VoterRequest::Remove(previous) => {
            let request = voter_updates::remove_request(previous, cluster_id);
            channel
                .send(&request)
                .await
                .map(|response| response.error_code)
        }
    };
    match ErrorCode::from_code(code?) {
        Some(ErrorCode::None) => Ok(()),
        code => Err(VoterError::Rejected(code)),
    }
}
