//! Fast failure detection: probes a broker's address and notifies the controller if the process is dead,
//! without waiting for the session timeout. Shell; each probe runs on its own short-lived thread.
//!
//! A refused connection proves nothing if a proxy refused it. A broker behind a proxy therefore opts out of
//! probes, and refusals are ignored while the controller's own advertised address also refuses connections.

use std::io;
use std::net::{SocketAddr, TcpStream, ToSocketAddrs as _, UdpSocket};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use config::Settings;
use config::effective::Listener;
use host::resolver::resolve;
use metadata::image::{BrokerImage, ClusterImage};
use protocol::messages::BrokerHeartbeatRequest;
use protocol::messages::broker_registration_request::Feature;

use crate::active::BrokerIdAndEpoch;
use crate::driver::peers::Address;
use crate::driver::queue::{ControlHandle, Event};

const SETTING: &str = "millrace.fast.failure.detection.enable";
/// The feature that a broker registers to opt out of probes. It has only level 0, which every controller
/// accepts.
pub(super) const NO_PROBES: &str = "millrace.no.probes";

const ATTEMPTS: u32 = 10;
/// Consecutive refusals required. A single one may come from a broker that is restarting.
const REFUSALS: u32 = 2;
const ATTEMPT_INTERVAL: Duration = Duration::from_millis(200);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// The maximum number of concurrent probes. Further brokers are left to the session timeout.
const PROBES_MAX: u32 = 16;

static PROBES_IN_FLIGHT: AtomicU32 = AtomicU32::new(0);

/// What fast failure detection may do on this node.
#[derive(Clone, Debug, Default)]
pub struct FailureDetection {
    /// Its controller probes brokers.
    pub probes: bool,
    /// The listeners at which other nodes would probe its broker.
    listeners: Vec<Listener>,
}

/// What the advertised address of a listener leads to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Route {
    MappedPort,
    /// A proxy, or a former address that DNS still has.
    OtherHost,
    Unresolved,
    Direct,
}

impl FailureDetection {
    pub fn of(settings: &Settings) -> Self {
        let is_probed = settings.cluster.has_broker && settings.cluster.needs_other_nodes();
        Self {
            probes: is_enabled(settings),
            listeners: if is_probed {
                settings.listeners.clone()
            } else {
                Vec::new()
            },
        }
    }

    /// The worse of the routes to the client listeners and to the controller listeners. In each group the best one
    /// counts, because a probe requires all of its listeners to refuse. `None` if the detection is disabled.
    pub(super) async fn route(&self) -> Option<Route> {
        if !self.probes {
            return None;
        }
        let mut groups = [None; 2];
        for listener in &self.listeners {
            let best = &mut groups[usize::from(listener.controller)];
            if *best != Some(Route::Direct) {
                *best = Some(route_to(listener).await).max(*best);
            }
        }
        Some(groups.into_iter().flatten().fold(Route::Direct, Route::min))
    }
}

/// The opt-out feature to add to the broker's registration, if needed. A name that does not resolve yet counts as local.
pub(super) fn opt_out(route: Option<Route>) -> Option<Feature> {
    match route {
        Some(Route::Direct | Route::Unresolved) => return None,
        Some(Route::MappedPort | Route::OtherHost) => tracing::info!(
            "fast failure detection is off for this broker while it advertises the address of another host or a mapped port"
        ),
        None => {}
    }
    Some(Feature {
        name: NO_PROBES.to_owned(),
        min_supported_version: 0,
        max_supported_version: 0,
    })
}

pub fn is_enabled(settings: &Settings) -> bool {
    let value = settings.value_of(SETTING);
    value.is_some_and(|value| value.text.trim().eq_ignore_ascii_case("true"))
}

async fn route_to(listener: &Listener) -> Route {
    if listener.advertised_port != listener.endpoint.port {
        return Route::MappedPort;
    }
    let is_local = |address: &SocketAddr| UdpSocket::bind(address).is_ok();
    match resolve(&listener.advertised_host, 0).await {
        Ok(addresses) if addresses.iter().any(is_local) => Route::Direct,
        Ok(_) => Route::OtherHost,
        Err(_) => Route::Unresolved,
    }
}

/// Probes a broker whose heartbeat connection has closed. `local_id` is the id of this controller.
pub fn probe_broker(
    control: &ControlHandle,
    image: &ClusterImage,
    local_id: i32,
    broker: &BrokerImage,
) {
    let endpoints = broker.endpoints.iter();
    let addresses = endpoints.map(|endpoint| (endpoint.host.clone(), endpoint.port));
    start_probe(
        control,
        broker,
        addresses.collect(),
        controller_addresses(image, local_id),
    );
}

/// Probes the combined nodes at their controller addresses, which the quorum is known to reach. A newly active
/// controller has had no heartbeats yet, and the previous leader is likely to be dead.
pub(crate) fn probe_controllers(control: &ControlHandle, image: &ClusterImage, local_id: i32) {
    for broker in image
        .brokers
        .values()
        .filter(|broker| broker.id != local_id)
    {
        let addresses = controller_addresses(image, broker.id);
        start_probe(
            control,
            broker,
            addresses,
            controller_addresses(image, local_id),
        );
    }
}

fn controller_addresses(image: &ClusterImage, id: i32) -> Vec<Address> {
    let controller = image.controllers.get(&id);
    let endpoints = controller
        .into_iter()
        .flat_map(|controller| &controller.end_points);
    endpoints
        .map(|endpoint| (endpoint.host.clone(), endpoint.port))
        .collect()
}

/// Starts a probe. The broker's process listens on `addresses` while it is alive; `local_addresses` are this
/// controller's.
fn start_probe(
    control: &ControlHandle,
    broker: &BrokerImage,
    addresses: Vec<Address>,
    local_addresses: Vec<Address>,
) {
    let has_opted_out = broker
        .features
        .iter()
        .any(|feature| feature.name == NO_PROBES);
    if addresses.is_empty() || broker.fenced || has_opted_out {
        return;
    }
    if PROBES_IN_FLIGHT.fetch_add(1, Ordering::Relaxed) >= PROBES_MAX {
        PROBES_IN_FLIGHT.fetch_sub(1, Ordering::Relaxed);
        return;
    }
    let control = control.clone();
    let registration = BrokerIdAndEpoch {
        id: broker.id,
        epoch: broker.epoch,
    };
    let probe = move || {
        if is_dead(&addresses, &local_addresses) {
            control.enqueue(Event::BrokerDead(registration)); // If the queue is full, the session timeout applies.
        }
        PROBES_IN_FLIGHT.fetch_sub(1, Ordering::Relaxed);
    };
    let thread = std::thread::Builder::new().name(String::from("dead-broker"));
    if let Err(error) = thread.spawn(probe) {
        PROBES_IN_FLIGHT.fetch_sub(1, Ordering::Relaxed);
        tracing::debug!(%error, "failed to start the probe of broker {}", registration.id);
    }
}

/// Probes repeatedly, because a killed process may still listen briefly after its connections have closed.
fn is_dead(addresses: &[Address], local_addresses: &[Address]) -> bool {
    let mut refusals = 0;
    for attempt in 0..ATTEMPTS {
        if attempt > 0 {
            #[expect(clippy::disallowed_methods, reason = "a thread of its own")]
            std::thread::sleep(ATTEMPT_INTERVAL);
        }
        let is_refused = all_refuse(addresses) && !all_refuse(local_addresses);
        refusals = if is_refused { refusals + 1 } else { 0 };
        if refusals == REFUSALS {
            return true;
        }
    }
    false
}

fn all_refuse(addresses: &[Address]) -> bool {
    let is_refused = |(host, port): &Address| refuses(host, *port).unwrap_or(false);
    !addresses.is_empty() && addresses.iter().all(is_refused)
}

/// Whether the host is reachable and refuses connections to the port.
fn refuses(host: &str, port: u16) -> io::Result<bool> {
    let mut any = false;
    for address in (host, port).to_socket_addrs()? {
        any = true;
        match TcpStream::connect_timeout(&address, CONNECT_TIMEOUT) {
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {}
            Ok(_) | Err(_) => return Ok(false),
        }
    }
    Ok(any)
}

/// Builds the shutdown heartbeat that the dead broker did not get to send.
pub fn shutdown_heartbeat(registration: BrokerIdAndEpoch) -> BrokerHeartbeatRequest {
    BrokerHeartbeatRequest {
        broker_id: registration.id,
        broker_epoch: registration.epoch,
        current_metadata_offset: -1,
        want_fence: true,
        want_shut_down: true,
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    fn listen() -> (TcpListener, Vec<Address>) {
        let socket = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = socket.local_addr().unwrap().port();
        (socket, vec![(String::from("127.0.0.1"), port)])
    }

    #[test]
    fn a_refusal_counts_only_while_the_controller_itself_is_reachable() {
        let (broker_socket, broker) = listen();
        let (own_socket, local_id) = listen();
        drop(broker_socket);
        assert!(is_dead(&broker, &local_id));
        drop(own_socket);
        assert!(!is_dead(&broker, &local_id));
    }
}
