//! This node's roles, the addresses of the controllers, and the registration timeouts. Pure.

use std::time::Duration;

use super::address::RawAddress;
use super::effective::Reader;
use super::layers::Layers;
use super::problem::Problem;
use super::relations::{controller_names, problem};
use super::setting::list_elements;

const VOTERS: &str = "controller.quorum.voters";
const BOOTSTRAP_SERVERS: &str = "controller.quorum.bootstrap.servers";
/// Keeps a broker from flooding the controllers with heartbeats.
const HEARTBEAT_INTERVAL_MIN: Duration = Duration::from_millis(100);
/// With a shorter timeout, elections would never complete.
const QUORUM_TIMEOUT_MIN: Duration = Duration::from_millis(50);
const RETRY_BACKOFF_MIN: Duration = Duration::from_millis(5);

/// The address of a controller in the quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControllerAddress {
    /// Set for a static voter. The id of a bootstrap server is not known in advance.
    pub id: Option<i32>,
    pub host: String,
    pub port: u16,
}

/// The timeouts of the metadata quorum: `controller.quorum.*`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuorumTimeouts {
    pub election: Duration,
    pub fetch: Duration,
    pub election_backoff_max: Duration,
    pub request: Duration,
    pub retry_backoff: Duration,
}

impl QuorumTimeouts {
    fn read(read: &Reader<'_>) -> Self {
        let time = |name: &str| read.duration(&format!("controller.quorum.{name}.ms"));
        Self {
            election: time("election.timeout").max(QUORUM_TIMEOUT_MIN),
            fetch: time("fetch.timeout").max(QUORUM_TIMEOUT_MIN),
            election_backoff_max: time("election.backoff.max"),
            request: time("request.timeout").max(QUORUM_TIMEOUT_MIN),
            retry_backoff: time("retry.backoff").max(RETRY_BACKOFF_MIN),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterSettings {
    /// Whether the node has the broker role. Otherwise it is a dedicated controller.
    pub has_broker: bool,
    /// Whether the node has the controller role. Otherwise it joins the cluster of `controllers`.
    pub has_controller: bool,
    pub controllers: Vec<ControllerAddress>,
    /// The first of `controller.listener.names`.
    pub controller_listener: String,
    pub quorum: QuorumTimeouts,
    /// Whether a controller that is not a voter adds itself to the voters.
    pub auto_joins_quorum: bool,
    pub heartbeat_interval: Duration,
    /// How long a broker may go without a heartbeat before it is fenced.
    pub session_timeout: Duration,
    /// How long a starting broker tries to register.
    pub registration_timeout: Duration,
}

impl ClusterSettings {
    pub(crate) fn read(read: &Reader<'_>) -> Self {
        Self {
            has_broker: has_broker(read),
            has_controller: has_controller(read),
            controllers: controllers(read).unwrap_or_default(),
            controller_listener: listener(read.layers),
            quorum: QuorumTimeouts::read(read),
            auto_joins_quorum: read.bool("controller.quorum.auto.join.enable"),
            heartbeat_interval: read
                .duration("broker.heartbeat.interval.ms")
                .max(HEARTBEAT_INTERVAL_MIN),
            session_timeout: read.duration("broker.session.timeout.ms"),
            registration_timeout: read.duration("initial.broker.registration.timeout.ms"),
        }
    }

    /// Whether this node cannot serve without others.
    pub fn needs_other_nodes(&self) -> bool {
        !self.has_broker || !self.has_controller || self.controllers.len() > 1
    }

    /// Whether the voters come from `controller.quorum.voters`.
    pub fn has_static_voters(&self) -> bool {
        self.controllers
            .iter()
            .any(|controller| controller.id.is_some())
    }
}

fn has_role(read: &Reader<'_>, role: &str) -> bool {
    list_elements(read.text("process.roles")).any(|element| element == role)
}

pub(crate) fn has_broker(read: &Reader<'_>) -> bool {
    has_role(read, "broker")
}

pub(crate) fn has_controller(read: &Reader<'_>) -> bool {
    has_role(read, "controller")
}

/// Whether the cluster can have other brokers: this node either joins a cluster or has a controller
/// listener.
pub(crate) fn is_clustered(layers: &Layers) -> bool {
    let read = Reader { layers };
    let names = controller_names(layers);
    let mut listeners = list_elements(read.text("listeners"));
    !has_controller(&read)
        || listeners.any(|listener| {
            let name = listener.split_once("://").map(|(name, _)| name);
            name.is_some_and(|name| names.contains(&name.to_ascii_uppercase()))
        })
}

/// The voters, and then the bootstrap servers.
fn controllers(read: &Reader<'_>) -> Result<Vec<ControllerAddress>, (&'static str, String)> {
    let voters = list_elements(read.text(VOTERS)).map(|text| {
        let voter = text.split_once('@').and_then(|(id, address)| {
            let id = id.trim().parse().ok().filter(|id| *id >= 0)?;
            address_of(Some(id), address)
        });
        voter.ok_or_else(|| (VOTERS, format!("{text:?}: expected id@host:port")))
    });
    let servers = list_elements(read.text(BOOTSTRAP_SERVERS)).map(|text| {
        let reason = || (BOOTSTRAP_SERVERS, format!("{text:?}: expected host:port"));
        address_of(None, text).ok_or_else(reason)
    });
    voters.chain(servers).collect()
}

fn address_of(id: Option<i32>, text: &str) -> Option<ControllerAddress> {
    let address = RawAddress::split(text)?.trim();
    let port = address.port.parse().ok()?;
    let host = address.lenient_host().to_owned();
    (!host.is_empty()).then_some(ControllerAddress { id, host, port })
}

/// Validates the quorum settings against this node's roles.
pub(crate) fn check(layers: &Layers) -> Option<Problem> {
    let read = Reader { layers };
    let controllers = match controllers(&read) {
        Ok(controllers) => controllers,
        Err((name, reason)) => return Some(problem(layers, name, reason)),
    };
    let voters = || controllers.iter().filter_map(|controller| controller.id);
    let node_id = read.node_id();
    if has_controller(&read) {
        if voters().next().is_none() || voters().any(|voter| voter == node_id) {
            return None;
        }
        let reason = format!("it does not name this node, {node_id}, which is a controller");
        return Some(problem(layers, VOTERS, reason));
    }
    if controllers.is_empty() {
        let reason =
            "a broker without a controller needs the addresses of its cluster's controllers";
        return Some(problem(layers, BOOTSTRAP_SERVERS, reason));
    }
    if voters().any(|voter| voter == node_id) {
        let reason = format!("{node_id} is the id of this node, which is not a controller");
        return Some(problem(layers, VOTERS, reason));
    }
    controller_listener(layers)
}

/// A broker without the controller role needs a controller listener name. It connects with the
/// settings of the first one.
fn controller_listener(layers: &Layers) -> Option<Problem> {
    let name = "controller.listener.names";
    let reason = "a broker without a controller needs the name of the controllers' listener";
    controller_names(layers)
        .is_empty()
        .then(|| problem(layers, name, reason))
}

/// The listener by which nodes reach the controllers.
pub fn listener(layers: &Layers) -> String {
    let first = controller_names(layers).into_iter().next();
    first.unwrap_or_else(|| String::from("CONTROLLER"))
}
