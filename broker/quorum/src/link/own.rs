//! Processes the events of the local control thread, sends its Raft requests to other controllers, and keeps
//! this controller registered. Shell.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use async_channel::Receiver;
use client::Connection;
use metadata::image::{ClusterImage, KRAFT_VERSION};
use protocol::error_code::ErrorCode;
use protocol::messages::api_versions_request::ApiVersionsRequest;
use protocol::messages::controller_registration_request::ControllerRegistrationRequest;
use runtime::tasks;

use super::controllers::{CallError, ControllerLocation, Link, RETRY_BACKOFF, call};
use super::view::TaskKind;
use super::view::View;
use super::voter_upkeep::{self, Wanted};
use crate::driver::peers::Address;
use crate::driver::queue::{ControlHandle, Event};
use crate::driver::rpc::outgoing::{self, OutboundRequest, RaftResponse, ResponseError};
use crate::driver::{ActiveAt, QuorumEvent};
use crate::link::dead_broker::{self, Detection};

/// How often this node checks that its registration and voter entry are up to date.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Debug, thiserror::Error)]
enum RequestError {
    #[error(transparent)]
    Call(#[from] CallError),
    #[error(transparent)]
    Answer(#[from] ResponseError),
}

impl RequestError {
    fn is_other_cluster(&self) -> bool {
        matches!(self, Self::Answer(ResponseError::Refused(code)) if *code == ErrorCode::InconsistentClusterId.code())
    }
}

fn other_cluster(view: &View, (host, port): &Address) -> String {
    format!(
        "the controller at {host}:{port} has another cluster id than this node's {} (INCONSISTENT_CLUSTER_ID); on the node \
         that is new, set cluster.id to the id that `millrace cluster status` prints, and empty its directories. Without \
         cluster.id, an unformatted node derives the id from controller.quorum.voters, which must never have changed",
        view.identity.cluster_id
    )
}

/// Idle connections to other controllers.
type Idle = Rc<RefCell<BTreeMap<Address, Connection>>>;

/// Processes the control thread's events until it exits.
pub(super) async fn follow(
    view: Rc<View>,
    controller: ControlHandle,
    told: Receiver<QuorumEvent>,
    quorum: async_channel::Sender<raft::Quorum>,
    detection: Detection,
) {
    let idle = Idle::default();
    while let Ok(told) = told.recv().await {
        match told {
            QuorumEvent::Applied {
                offset,
                news,
                deleted_topics,
            } => view.note_applied(offset, news, deleted_topics),
            QuorumEvent::CaughtUp => view.note_caught_up(),
            QuorumEvent::Failed(error) => view.publisher.fatal.raise(format_args!(
                "the metadata log of this node has failed: {error}; repair the disk and restart"
            )),
            QuorumEvent::Active { at, epoch } => {
                let location = at.map(|at| match at {
                    ActiveAt::Here => ControllerLocation::Here,
                    ActiveAt::Address((host, port)) => ControllerLocation::Named(host, port),
                });
                if location == Some(ControllerLocation::Here) && detection.probes {
                    let (image, own) = (view.image(), view.identity.node_id);
                    dead_broker::probe_controllers(&controller, &image, own);
                }
                view.controllers.epoch.set(epoch);
                view.controllers.note_active(location);
            }
            QuorumEvent::Quorum(known) => drop(quorum.try_send(known)),
            QuorumEvent::Ask {
                call,
                address,
                question,
            } => {
                let (view, idle, controller) =
                    (Rc::clone(&view), Rc::clone(&idle), controller.clone());
                let asking = async move {
                    controller.tell(match ask(&view, &idle, &address, &question).await {
                        Ok(answered) => Event::RaftResponse { call, answered },
                        Err(error) => {
                            let (host, port) = &address;
                            tracing::debug!("request to the controller at {host}:{port} failed: {error}");
                            if matches!(&error, RequestError::Call(call) if call.is_security_error()) {
                                view.report_error(TaskKind::Follow, error.to_string());
                            }
                            if error.is_other_cluster() {
                                view.report_error(TaskKind::Follow, other_cluster(&view, &address));
                            }
                            let is_gone =
                                matches!(&error, RequestError::Call(call) if call.is_refusal());
                            Event::Failed { call, is_gone }
                        }
                    });
                };
                tasks::spawn(asking).detach();
            }
            QuorumEvent::Probe { change, address } => {
                let (view, controller) = (Rc::clone(&view), controller.clone());
                let probing = async move {
                    let kraft_versions = kraft_versions_at(&view, &address).await.ok().flatten();
                    controller.tell(Event::Probed {
                        change,
                        kraft_versions,
                    });
                };
                tasks::spawn(probing).detach();
            }
        }
    }
}

/// Sends a request on an idle connection, or on a new one if there is none or it fails. It may have been dead
/// for a long time.
async fn ask(
    view: &View,
    idle: &Idle,
    address: &Address,
    question: &OutboundRequest,
) -> Result<RaftResponse, RequestError> {
    let kept = idle.borrow_mut().remove(address);
    if let Some(mut connection) = kept
        && let Ok(answered) = exchange(&mut connection, question).await
    {
        idle.borrow_mut().insert(address.clone(), connection);
        return Ok(answered);
    }
    let (host, port) = address;
    let mut connection = view.controllers.connect(host, *port).await?;
    let answered = exchange(&mut connection, question).await?;
    idle.borrow_mut().insert(address.clone(), connection);
    Ok(answered)
}

async fn exchange(
    connection: &mut Connection,
    question: &OutboundRequest,
) -> Result<RaftResponse, RequestError> {
    Ok(match question {
        OutboundRequest::Vote(request) => {
            outgoing::parse_vote_response(&call(connection, request).await?)?
        }
        OutboundRequest::BeginEpoch(request) => {
            outgoing::parse_begin_epoch_response(&call(connection, request).await?)?
        }
        OutboundRequest::EndEpoch(request) => {
            outgoing::parse_end_epoch_response(&call(connection, request).await?)?
        }
        OutboundRequest::Fetch(request) => {
            let asked = request
                .topics
                .first()
                .and_then(|topic| topic.partitions.first());
            let from = asked.map_or(0, |partition| partition.fetch_offset);
            outgoing::parse_fetch_response(call(connection, request).await?, from)?
        }
        OutboundRequest::FetchSnapshot(request) => {
            outgoing::parse_fetch_snapshot_response(call(connection, request).await?)?
        }
    })
}

async fn kraft_versions_at(
    view: &View,
    (host, port): &Address,
) -> Result<Option<(i16, i16)>, CallError> {
    let mut connection = view.controllers.connect(host, *port).await?;
    let request = ApiVersionsRequest {
        client_software_name: String::from("millrace"),
        client_software_version: String::from(env!("CARGO_PKG_VERSION")),
    };
    let answer = call(&mut connection, &request).await?;
    let mut features = answer.supported_features.iter();
    let feature = features.find(|feature| feature.name == KRAFT_VERSION);
    Ok(feature.map(|feature| (feature.min_version, feature.max_version)))
}

/// Keeps this controller's registration and its entry in the voter set up to date. Never returns.
pub(super) async fn maintain_registration(
    view: Rc<View>,
    registration: ControllerRegistrationRequest,
    voter: raft::Voter,
    may_join: impl Fn(&ClusterImage) -> bool,
    quorums: Receiver<raft::Quorum>,
) {
    let (mut link, mut quorum) = (None, raft::Quorum::default());
    let mut updated_leader = None;
    loop {
        while let Ok(newer) = quorums.try_recv() {
            quorum = newer;
        }
        if let Err(error) = register(&view, &mut link, &registration).await {
            tracing::debug!("this controller is not registered yet: {error}");
            link = None;
            tasks::sleep(RETRY_BACKOFF).await;
            continue;
        }
        let current_leader = link.as_ref().map(Link::location);
        let joins = may_join(&view.image());
        let wanted = voter_upkeep::wanted(&quorum, &voter, joins, updated_leader == current_leader);
        let made = match (wanted, &mut link) {
            (Some(wanted), Some(link)) if link.location() != ControllerLocation::Here => {
                send_voter_request(&view, link, &voter, wanted).await
            }
            _ => Ok(()),
        };
        match made {
            Ok(()) => updated_leader = current_leader,
            Err(text) => {
                tracing::warn!("failed to update this controller in the voter set: {text}");
                link = None; // the connection may be dead
            }
        }
        tasks::sleep(POLL_INTERVAL).await;
    }
}

async fn register(
    view: &View,
    link: &mut Option<Link>,
    request: &ControllerRegistrationRequest,
) -> Result<(), CallError> {
    let active = view.controllers.active(link).await?;
    let image = view.image();
    let known = image.controllers.get(&request.controller_id);
    if known.is_none_or(|known| known.incarnation_id != request.incarnation_id) {
        let answer = active.ask(request).await?;
        if answer.error_code != 0 {
            let (code, text) = (answer.error_code, answer.error_message.unwrap_or_default());
            tracing::debug!("this controller is not registered: error {code} {text}");
        }
    }
    Ok(())
}

async fn send_voter_request(
    view: &View,
    link: &mut Link,
    voter: &raft::Voter,
    wanted: Wanted,
) -> Result<(), String> {
    let cluster_id = &view.identity.cluster_id;
    let code = match wanted {
        Wanted::Update => {
            let request = voter_upkeep::update(voter, cluster_id, view.controllers.epoch.get());
            link.ask(&request).await.map(|answer| answer.error_code)
        }
        Wanted::Add => {
            let request = voter_upkeep::addition(voter, cluster_id);
            link.ask(&request).await.map(|answer| answer.error_code)
        }
        Wanted::Remove(former) => {
            let request = voter_upkeep::removal(former, cluster_id);
            link.ask(&request).await.map(|answer| answer.error_code)
        }
    };
    match code {
        Ok(0) => Ok(()),
        Ok(code) => Err(format!("error {code}")),
        Err(error) => Err(error.to_string()),
    }
}
