//! The broker's lifecycle: registration, heartbeats, unfencing and controlled shutdown. Shell.

use std::rc::Rc;
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::task::Poll;
use std::time::Duration;

use async_channel::Receiver;
use client::ConnectionError;
use futures_lite::future;
use host::liveness::{BlockedThreads, Liveness};
use host::log_dir::{LogDir, LogDirs, ids};
use host::logging::names::error_name;
use metadata::image::ClusterImage;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    BrokerHeartbeatRequest, BrokerHeartbeatResponse, BrokerRegistrationRequest,
};
use protocol::types::Uuid;
use runtime::{clock, tasks};

use super::JoinError;
use super::controllers::{CallError, ControllerChannel, RETRY_BACKOFF, call};
use super::requirements::NOT_AUTHORIZED;
use super::state::{LinkState, TaskKind};

/// The heartbeat interval while this broker waits for a state change.
const FAST_HEARTBEAT_INTERVAL: Duration = Duration::from_millis(50);

/// The heartbeat timeout. A controlled shutdown is abandoned when no heartbeat has succeeded for this long.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(5);
/// The same timeout when the last unfenced broker shuts down. The other controllers have probably stopped too.
const LAST_BROKER_HEARTBEAT_TIMEOUT: Duration = Duration::from_millis(300);

/// A command to the lifecycle task, which signals the sender on completion.
#[derive(Debug)]
pub(super) enum LifecycleCommand {
    /// Ask to be unfenced, in order to lead partitions and serve clients. Then close the early listeners.
    Unfence(SyncSender<()>),
    /// Ask for a controlled shutdown, which moves all leadership away.
    ControlledShutdown(SyncSender<()>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Starting,
    Serving,
    ShuttingDown,
}

/// Sends the registration until a controller accepts it, and returns the broker epoch.
pub(super) async fn register(
    state: &LinkState,
    request: &BrokerRegistrationRequest,
) -> Result<i64, JoinError> {
    loop {
        // Each attempt resolves the name again: an error may come from another node.
        let mut channel = None;
        let result = match state.controllers.active(&mut channel).await {
            Ok(channel) => channel.send(request).await,
            Err(error) => Err(error),
        };
        let reason = match result {
            Ok(response) => match ErrorCode::from_code(response.error_code) {
                Some(ErrorCode::None) => {
                    state.clear_error(TaskKind::Register);
                    return Ok(response.broker_epoch);
                }
                Some(ErrorCode::DuplicateBrokerRegistration) => {
                    let id = request.broker_id;
                    format!(
                        "broker {id} is still registered: by its previous process, whose session expires after \
                         broker.session.timeout.ms, or by another process with this node.id"
                    )
                }
                Some(
                    code @ (ErrorCode::InconsistentClusterId
                    | ErrorCode::InvalidRegistration
                    | ErrorCode::UnsupportedVersion),
                ) => return Err(JoinError::Rejected { code }),
                Some(ErrorCode::ClusterAuthorizationFailed) => NOT_AUTHORIZED.to_owned(),
                _ => error_name(response.error_code),
            },
            Err(error) => {
                // Until its shards serve, a controller supports only the Raft APIs.
                let is_starting =
                    matches!(error, CallError::Connection(ConnectionError::NoVersion(_)));
                if is_starting {
                    String::from("the active controller is still starting")
                } else {
                    error.to_string()
                }
            }
        };
        let failure = format!("this broker is not registered yet: {reason}");
        state.report_error(TaskKind::Register, failure);
        tasks::sleep(RETRY_BACKOFF).await;
    }
}

/// Sends heartbeats until the controlled shutdown ends or the command channel closes.
pub(super) async fn send_heartbeats(
    state: Rc<LinkState>,
    dirs: LogDirs,
    liveness: Arc<Liveness>,
    epoch: i64,
    interval: Duration,
    commands: Receiver<LifecycleCommand>,
) {
    let node_id = state.identity.node_id;
    let (mut channel, mut phase) = (None, Phase::Starting);
    let mut waiting: Option<SyncSender<()>> = None;
    let mut last_success_at = clock::monotonic();
    loop {
        let blocked = liveness.blocked();
        let should_be_fenced =
            state.should_be_fenced() || needs_fencing(&state.image(), node_id, &dirs, blocked);
        let request = heartbeat(&state, &dirs, epoch, phase, should_be_fenced);
        let timeout = if phase == Phase::ShuttingDown && is_last_unfenced(&state.image(), node_id) {
            LAST_BROKER_HEARTBEAT_TIMEOUT
        } else {
            HEARTBEAT_TIMEOUT
        };
        let sent = tasks::timeout(timeout, send(&state, &liveness, &mut channel, &request)).await;
        let sent = sent.unwrap_or_else(|_| Err("there is no active controller".to_owned()));
        if let Ok(response) = &sent {
            last_success_at = clock::monotonic();
            // A broker that shuts down is fenced too, and closes its connections when their requests are complete.
            let is_fenced = response.is_fenced && phase == Phase::Serving;
            liveness.record_heartbeat(is_fenced, last_success_at);
        } else if phase == Phase::ShuttingDown && clock::monotonic() > last_success_at + timeout {
            return;
        }
        let pause = match sent {
            Ok(response) if has_reached_phase(&state, epoch, phase, &response) => {
                if let Some(waiting) = waiting.take() {
                    if phase == Phase::Serving {
                        state.close_early_listeners().await;
                    }
                    let _ = waiting.send(()); // The caller may have stopped waiting.
                }
                if phase == Phase::ShuttingDown {
                    return;
                }
                interval
            }
            Ok(_) if should_be_fenced => interval,
            Ok(_) => FAST_HEARTBEAT_INTERVAL,
            Err(reason) => {
                channel = None;
                let failure = format!("broker heartbeat failed: {reason}");
                state.report_error(TaskKind::Heartbeat, failure);
                RETRY_BACKOFF
            }
        };
        let timer = async {
            let reported = request.cordoned_log_dirs.as_deref().unwrap_or_default();
            let blocked_changed = liveness.until_blocked(|now| now != blocked);
            let has_news = future::or(blocked_changed, cordon_changed(&dirs, reported));
            future::or(wait(&state, pause), has_news).await;
            None
        };
        match future::or(async { Some(commands.recv().await) }, timer).await {
            None => {}
            Some(Ok(LifecycleCommand::Unfence(done))) => {
                state.publisher.start_publishing(&state.image());
                (phase, waiting) = (Phase::Serving, Some(done));
            }
            Some(Ok(LifecycleCommand::ControlledShutdown(done))) => {
                (phase, waiting) = (Phase::ShuttingDown, Some(done))
            }
            Some(Err(_)) => return,
        }
    }
}

/// The wait between fast heartbeats also ends with new metadata, which may have the awaited change.
async fn wait(state: &LinkState, pause: Duration) {
    if pause == FAST_HEARTBEAT_INTERVAL {
        future::or(tasks::sleep(pause), state.next_applied()).await;
    } else {
        tasks::sleep(pause).await;
    }
}

/// Resolves when the cordoned directories are not those that were reported.
async fn cordon_changed(dirs: &LogDirs, reported: &[Uuid]) {
    future::poll_fn(|context| {
        for dir in dirs.iter() {
            dir.cordon_changed.register(context.waker());
        }
        if ids(dirs, LogDir::is_cordoned) == reported {
            Poll::Pending
        } else {
            Poll::Ready(())
        }
    })
    .await;
}

/// Handles the commands on a controller-only node, which has no broker registration and completes them
/// immediately.
pub(super) async fn handle_commands(state: Rc<LinkState>, commands: Receiver<LifecycleCommand>) {
    while let Ok(command) = commands.recv().await {
        match command {
            LifecycleCommand::Unfence(done) => {
                state.publisher.start_publishing(&state.image());
                state.close_early_listeners().await;
                let _ = done.send(()); // The caller may have stopped waiting.
            }
            LifecycleCommand::ControlledShutdown(_) => {} // It leads no partitions.
        }
    }
}

/// Whether all other brokers are fenced.
fn is_last_unfenced(image: &ClusterImage, local_id: i32) -> bool {
    let mut others = image
        .brokers
        .values()
        .filter(|broker| broker.id != local_id);
    others.all(|broker| broker.fenced)
}

/// Whether a broker asks to be fenced because of its directories or its threads. The last broker stays unfenced while a
/// shard is blocked, because its other shards may still serve.
#[must_use]
pub fn needs_fencing(
    image: &ClusterImage,
    node_id: i32,
    dirs: &LogDirs,
    blocked: BlockedThreads,
) -> bool {
    dirs.iter().any(|dir| dir.needs_fencing())
        || blocked.controller
        || (blocked.shard && !is_last_unfenced(image, node_id))
}

fn heartbeat(
    state: &LinkState,
    dirs: &LogDirs,
    epoch: i64,
    phase: Phase,
    should_be_fenced: bool,
) -> BrokerHeartbeatRequest {
    let (image, cordoned) = (state.image(), ids(dirs, LogDir::is_cordoned));
    let has_reported = image
        .brokers
        .get(&state.identity.node_id)
        .is_some_and(|broker| broker.cordoned_log_dirs.is_some());
    BrokerHeartbeatRequest {
        broker_id: state.identity.node_id,
        broker_epoch: epoch,
        current_metadata_offset: state.applied_offset(),
        want_fence: phase == Phase::Starting || should_be_fenced,
        want_shut_down: phase == Phase::ShuttingDown,
        offline_log_dirs: ids(dirs, LogDir::is_offline),
        cordoned_log_dirs: (has_reported || !cordoned.is_empty()).then_some(cordoned),
    }
}

async fn send(
    state: &LinkState,
    liveness: &Liveness,
    channel: &mut Option<ControllerChannel>,
    request: &BrokerHeartbeatRequest,
) -> Result<BrokerHeartbeatResponse, String> {
    let lacks_controller =
        |blocked: BlockedThreads| blocked.controller && !state.controllers.has_remote_active();
    let sent = if lacks_controller(liveness.blocked()) {
        Box::pin(send_to_other_controllers(state, request)).await
    } else {
        let sending = async { state.controllers.active(channel).await?.send(request).await };
        let abandoned = async {
            liveness.until_blocked(lacks_controller).await;
            Err(CallError::Unavailable)
        };
        future::or(sending, abandoned).await
    };
    let response = sent.map_err(|error| error.to_string())?;
    match ErrorCode::from_code(response.error_code) {
        Some(ErrorCode::None) => {
            if state.clear_error(TaskKind::Heartbeat) {
                tracing::info!("broker heartbeats succeed again");
            }
            Ok(response)
        }
        Some(code @ (ErrorCode::StaleBrokerEpoch | ErrorCode::BrokerIdNotRegistered)) => {
            let name = code.name();
            Err(format!(
                "{name}: another process has registered with this node.id, or the broker was unregistered; a restart \
                 registers it again"
            ))
        }
        _ => Err(error_name(response.error_code)),
    }
}

/// A blocked controller does not learn which one has succeeded it, so its broker tries them all.
async fn send_to_other_controllers(
    state: &LinkState,
    request: &BrokerHeartbeatRequest,
) -> Result<BrokerHeartbeatResponse, CallError> {
    let mut others = state.controllers.registered(&state.image());
    others.retain(|(id, _)| *id != state.identity.node_id);
    for (id, address) in others {
        if let Ok(mut connection) = state.controllers.connect_registered(id, address).await
            && let Ok(response) = call(&mut connection, request).await
            && response.error_code != ErrorCode::NotController.code()
        {
            return Ok(response);
        }
    }
    Err(CallError::Unavailable)
}

/// Whether the broker has reached the state that `phase` asks for. When serving, the local image must also show
/// it as unfenced, so that its first `Metadata` responses include it.
fn has_reached_phase(
    state: &LinkState,
    epoch: i64,
    phase: Phase,
    response: &BrokerHeartbeatResponse,
) -> bool {
    match phase {
        Phase::Starting => response.is_caught_up,
        Phase::Serving => {
            let image = state.image();
            let broker = image.brokers.get(&state.identity.node_id);
            !response.is_fenced
                && broker.is_some_and(|broker| broker.epoch == epoch && !broker.fenced)
        }
        Phase::ShuttingDown => response.should_shut_down,
    }
}
