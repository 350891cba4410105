//! The broker's lifecycle: registration, heartbeats, unfencing and controlled shutdown. Shell.

use std::rc::Rc;
use std::sync::mpsc::SyncSender;
use std::time::Duration;

use async_channel::Receiver;
use client::ConnectionError;
use futures_lite::future;
use host::log_dir::{LogDir, LogDirs, ids};
use protocol::error_code::ErrorCode;
use protocol::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use protocol::messages::broker_heartbeat_response::BrokerHeartbeatResponse;
use protocol::messages::broker_registration_request::BrokerRegistrationRequest;
use runtime::{clock, tasks};

use super::JoinError;
use super::controllers::{CallError, Link, RETRY_BACKOFF};
use super::requirements::NOT_AUTHORIZED;
use super::view::{TaskKind, View};

/// The heartbeat interval while this broker waits for a state change.
const FAST_HEARTBEAT_INTERVAL: Duration = Duration::from_millis(50);

/// The heartbeat timeout. A controlled shutdown is abandoned when no heartbeat has succeeded for this long.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(5);
/// The same timeout when the last unfenced broker shuts down. The other controllers have probably stopped too.
const LAST_BROKER_HEARTBEAT_TIMEOUT: Duration = Duration::from_millis(300);

/// A command to the lifecycle task, which signals the sender on completion.
#[derive(Debug)]
pub(super) enum LifecycleCommand {
    /// Ask to be unfenced, in order to lead partitions and serve clients.
    Serve(SyncSender<()>),
    /// Close the early listeners, because the shards have taken over.
    HandOver,
    /// Ask for a controlled shutdown, which moves all leadership away.
    Leave(SyncSender<()>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Starting,
    Serving,
    Leaving,
}

/// Sends the registration until a controller accepts it, and returns the broker epoch.
pub(super) async fn register(
    view: &View,
    request: &BrokerRegistrationRequest,
) -> Result<i64, JoinError> {
    let mut link = None;
    loop {
        let result = match view.controllers.active(&mut link).await {
            Ok(link) => link.ask(request).await,
            Err(error) => Err(error),
        };
        let reason = match result {
            Ok(response) => match ErrorCode::from_code(response.error_code) {
                Some(ErrorCode::None) => {
                    view.clear_error(TaskKind::Register);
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
                ) => return Err(JoinError::Refused { code }),
                Some(ErrorCode::ClusterAuthorizationFailed) => NOT_AUTHORIZED.to_owned(),
                Some(code) => code.name().to_owned(),
                None => format!("error code {}", response.error_code),
            },
            Err(error) => {
                link = None;
                // Until its shards serve, a controller supports only the Raft APIs.
                let is_starting =
                    matches!(error, CallError::Connection(ConnectionError::NoVersion(_)));
                match is_starting {
                    true => String::from("the active controller is still starting"),
                    false => error.to_string(),
                }
            }
        };
        let obstacle = format!("this broker is not registered yet: {reason}");
        view.report_error(TaskKind::Register, obstacle);
        tasks::sleep(RETRY_BACKOFF).await;
    }
}

/// Sends heartbeats until the controlled shutdown ends or the command channel closes.
pub(super) async fn keep_alive(
    view: Rc<View>,
    dirs: LogDirs,
    epoch: i64,
    interval: Duration,
    commands: Receiver<LifecycleCommand>,
) {
    let (mut link, mut phase) = (None, Phase::Starting);
    let mut waiting: Option<SyncSender<()>> = None;
    let mut last_success_at = clock::monotonic();
    loop {
        view.log_own_controller_stall();
        let request = heartbeat(&view, &dirs, epoch, phase);
        let silence_max = match phase == Phase::Leaving && is_last(&view) {
            true => LAST_BROKER_HEARTBEAT_TIMEOUT,
            false => HEARTBEAT_TIMEOUT,
        };
        let sent = tasks::timeout(silence_max, send(&view, &mut link, &request)).await;
        let sent = sent.unwrap_or_else(|_| Err("there is no active controller".to_owned()));
        if sent.is_ok() {
            last_success_at = clock::monotonic();
        } else if phase == Phase::Leaving && clock::monotonic() > last_success_at + silence_max {
            return;
        }
        let pause = match sent {
            Ok(response) if is_reached(&view, epoch, phase, &response) => {
                if let Some(waiting) = waiting.take() {
                    let _ = waiting.send(()); // The caller may have stopped waiting.
                }
                if phase == Phase::Leaving {
                    return;
                }
                interval
            }
            Ok(_) if view.is_lost() => interval,
            Ok(_) => FAST_HEARTBEAT_INTERVAL,
            Err(reason) => {
                link = None;
                let obstacle = format!("broker heartbeat failed: {reason}");
                view.report_error(TaskKind::Heartbeat, obstacle);
                RETRY_BACKOFF
            }
        };
        let timer = async {
            let soon = async {
                match pause == FAST_HEARTBEAT_INTERVAL {
                    true => view.moved_on().await, // The awaited change may have arrived.
                    false => future::pending().await,
                }
            };
            future::or(tasks::sleep(pause), soon).await;
            None
        };
        match future::or(async { Some(commands.recv().await) }, timer).await {
            None => {}
            Some(Ok(LifecycleCommand::Serve(done))) => {
                view.publisher.flow(&view.image());
                (phase, waiting) = (Phase::Serving, Some(done));
            }
            Some(Ok(LifecycleCommand::HandOver)) => view.close_early_listeners(),
            Some(Ok(LifecycleCommand::Leave(done))) => {
                (phase, waiting) = (Phase::Leaving, Some(done))
            }
            Some(Err(_)) => return,
        }
    }
}

/// Handles the commands on a controller-only node, which has no broker registration and completes them
/// immediately.
pub(super) async fn grant(view: Rc<View>, commands: Receiver<LifecycleCommand>) {
    while let Ok(command) = commands.recv().await {
        match command {
            LifecycleCommand::Serve(done) => {
                view.publisher.flow(&view.image());
                let _ = done.send(()); // The caller may have stopped waiting.
            }
            LifecycleCommand::HandOver => view.close_early_listeners(),
            LifecycleCommand::Leave(_) => {} // It leads no partitions.
        }
    }
}

/// Whether all other brokers are fenced.
fn is_last(view: &View) -> bool {
    let (image, own) = (view.image(), view.identity.node_id);
    let mut others = image.brokers.values().filter(|broker| broker.id != own);
    others.all(|broker| broker.fenced)
}

fn heartbeat(view: &View, dirs: &LogDirs, epoch: i64, phase: Phase) -> BrokerHeartbeatRequest {
    let (image, cordoned) = (view.image(), ids(dirs, LogDir::is_cordoned));
    let was_told = image
        .brokers
        .get(&view.identity.node_id)
        .is_some_and(|broker| broker.cordoned_log_dirs.is_some());
    BrokerHeartbeatRequest {
        broker_id: view.identity.node_id,
        broker_epoch: epoch,
        current_metadata_offset: view.applied_offset(),
        want_fence: phase == Phase::Starting || view.is_lost(),
        want_shut_down: phase == Phase::Leaving,
        offline_log_dirs: ids(dirs, LogDir::is_offline),
        cordoned_log_dirs: (was_told || !cordoned.is_empty()).then_some(cordoned),
    }
}

async fn send(
    view: &View,
    link: &mut Option<Link>,
    request: &BrokerHeartbeatRequest,
) -> Result<BrokerHeartbeatResponse, String> {
    let in_words = |error: CallError| error.to_string();
    let link = view.controllers.active(link).await.map_err(in_words)?;
    let response = link.ask(request).await.map_err(in_words)?;
    match ErrorCode::from_code(response.error_code) {
        Some(ErrorCode::None) => {
            if view.clear_error(TaskKind::Heartbeat) {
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
        Some(code) => Err(code.name().to_owned()),
        None => Err(format!("error code {}", response.error_code)),
    }
}

/// Whether the broker has reached the state that `phase` asks for. When serving, the local image must also show
/// it as unfenced, so that its first `Metadata` responses include it.
fn is_reached(view: &View, epoch: i64, phase: Phase, response: &BrokerHeartbeatResponse) -> bool {
    match phase {
        Phase::Starting => response.is_caught_up,
        Phase::Serving => {
            let image = view.image();
            let broker = image.brokers.get(&view.identity.node_id);
            !response.is_fenced
                && broker.is_some_and(|broker| broker.epoch == epoch && !broker.fenced)
        }
        Phase::Leaving => response.should_shut_down,
    }
}
