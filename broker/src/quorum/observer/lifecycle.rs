//! The broker's lifecycle: registration, heartbeats, unfencing and controlled shutdown. Shell.

use std::rc::Rc;
use std::sync::mpsc::SyncSender;
use std::time::Duration;

use async_channel::Receiver;
use client::ConnectionError;
use futures_lite::future;
use protocol::error_code::ErrorCode;
use protocol::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use protocol::messages::broker_heartbeat_response::BrokerHeartbeatResponse;
use protocol::messages::broker_registration_request::BrokerRegistrationRequest;
use runtime::{clock, tasks};

use super::JoinError;
use super::controllers::{CallError, Link, RETRY_PAUSE};
use super::requirements::NO_RIGHT;
use super::view::{Errand, View};
use crate::host::log_dir::{LogDir, LogDirs, ids};

/// The heartbeat interval while this broker waits for a state change.
const SOON: Duration = Duration::from_millis(50);

/// The heartbeat timeout. A controlled shutdown is abandoned when no heartbeat has succeeded for this long.
const SILENCE_MAX: Duration = Duration::from_secs(5);
/// The same timeout when the last unfenced broker shuts down. The other controllers have probably stopped too.
const SILENCE_OF_LAST: Duration = Duration::from_millis(300);

/// A command to the lifecycle task, which signals the sender on completion.
#[derive(Debug)]
pub(super) enum Wish {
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
        let answered = match view.controllers.active(&mut link).await {
            Ok(link) => link.ask(request).await,
            Err(error) => Err(error),
        };
        let reason = match answered {
            Ok(answer) => match ErrorCode::from_code(answer.error_code) {
                Some(ErrorCode::None) => {
                    view.clear_obstacle(Errand::Register);
                    return Ok(answer.broker_epoch);
                }
                Some(ErrorCode::DuplicateBrokerRegistration) => {
                    let id = request.broker_id;
                    format!(
                        "broker {id} is still registered: by its last start, which is forgotten after \
                         broker.session.timeout.ms, or by another process with this node.id"
                    )
                }
                Some(
                    code @ (ErrorCode::InconsistentClusterId
                    | ErrorCode::InvalidRegistration
                    | ErrorCode::UnsupportedVersion),
                ) => return Err(JoinError::Refused { code }),
                Some(ErrorCode::ClusterAuthorizationFailed) => NO_RIGHT.to_owned(),
                Some(code) => code.name().to_owned(),
                None => format!("error code {}", answer.error_code),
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
        view.tell_obstacle(Errand::Register, obstacle);
        tasks::sleep(RETRY_PAUSE).await;
    }
}

/// Sends heartbeats until the controlled shutdown ends or the command channel closes.
pub(super) async fn keep_alive(
    view: Rc<View>,
    dirs: LogDirs,
    epoch: i64,
    interval: Duration,
    wishes: Receiver<Wish>,
) {
    let (mut link, mut phase) = (None, Phase::Starting);
    let mut waiting: Option<SyncSender<()>> = None;
    let mut heard_at = clock::monotonic();
    loop {
        view.log_own_controller_stall();
        let request = heartbeat(&view, &dirs, epoch, phase);
        let silence_max = match phase == Phase::Leaving && is_last(&view) {
            true => SILENCE_OF_LAST,
            false => SILENCE_MAX,
        };
        let sent = tasks::timeout(silence_max, send(&view, &mut link, &request)).await;
        let sent = sent.unwrap_or_else(|_| Err("there is no active one".to_owned()));
        if sent.is_ok() {
            heard_at = clock::monotonic();
        } else if phase == Phase::Leaving && clock::monotonic() > heard_at + silence_max {
            return;
        }
        let pause = match sent {
            Ok(answer) if is_reached(&view, epoch, phase, &answer) => {
                if let Some(waiting) = waiting.take() {
                    let _ = waiting.send(()); // who wished it may be gone
                }
                if phase == Phase::Leaving {
                    return;
                }
                interval
            }
            Ok(_) if view.is_lost() => interval,
            Ok(_) => SOON,
            Err(reason) => {
                link = None;
                let obstacle = format!("the controller takes no heartbeat: {reason}");
                view.tell_obstacle(Errand::Heartbeat, obstacle);
                RETRY_PAUSE
            }
        };
        let timer = async {
            let soon = async {
                match pause == SOON {
                    true => view.moved_on().await, // perhaps to what is waited for
                    false => future::pending().await,
                }
            };
            future::or(tasks::sleep(pause), soon).await;
            None
        };
        match future::or(async { Some(wishes.recv().await) }, timer).await {
            None => {}
            Some(Ok(Wish::Serve(done))) => {
                view.publisher.flow(&view.image());
                (phase, waiting) = (Phase::Serving, Some(done));
            }
            Some(Ok(Wish::HandOver)) => view.end_stand_ins(),
            Some(Ok(Wish::Leave(done))) => (phase, waiting) = (Phase::Leaving, Some(done)),
            Some(Err(_)) => return,
        }
    }
}

/// Handles the commands on a controller-only node, which has no broker registration and completes them
/// immediately.
pub(super) async fn grant(view: Rc<View>, wishes: Receiver<Wish>) {
    while let Ok(wish) = wishes.recv().await {
        match wish {
            Wish::Serve(done) => {
                view.publisher.flow(&view.image());
                let _ = done.send(()); // who wished it may be gone
            }
            Wish::HandOver => view.end_stand_ins(),
            Wish::Leave(_) => {} // there is nothing to leave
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
        .is_some_and(|it| it.cordoned_log_dirs.is_some());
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
    let answer = link.ask(request).await.map_err(in_words)?;
    match ErrorCode::from_code(answer.error_code) {
        Some(ErrorCode::None) => {
            if view.clear_obstacle(Errand::Heartbeat) {
                tracing::info!("the controller takes the heartbeats again");
            }
            Ok(answer)
        }
        Some(code @ (ErrorCode::StaleBrokerEpoch | ErrorCode::BrokerIdNotRegistered)) => {
            let name = code.name();
            Err(format!(
                "{name}: another process has registered with this node.id, or somebody has unregistered it; a restart \
                 registers it again"
            ))
        }
        Some(code) => Err(code.name().to_owned()),
        None => Err(format!("error code {}", answer.error_code)),
    }
}

/// Whether the broker has reached the state that `phase` asks for. When serving, the local image must also show
/// it as unfenced, so that its first `Metadata` responses include it.
fn is_reached(view: &View, epoch: i64, phase: Phase, answer: &BrokerHeartbeatResponse) -> bool {
    match phase {
        Phase::Starting => answer.is_caught_up,
        Phase::Serving => {
            let image = view.image();
            let broker = image.brokers.get(&view.identity.node_id);
            !answer.is_fenced && broker.is_some_and(|it| it.epoch == epoch && !it.fenced)
        }
        Phase::Leaving => answer.should_shut_down,
    }
}
