//! Fast failure detection: probes the address of a broker, and tells the controller when its process is gone, before its
//! session expires. Shell; each probe has a short thread of its own.
//!
//! A refused connection proves nothing when a proxy refuses it. So a broker behind one asks not to be probed, and no refusal
//! counts while the controller's own advertised address refuses too.

use std::io;
use std::net::{SocketAddr, TcpStream, ToSocketAddrs as _, UdpSocket};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use protocol::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use protocol::messages::broker_registration_request::Feature;

use crate::config::Settings;
use crate::config::effective::Listener;
use crate::metadata::image::{BrokerImage, ClusterImage};
use crate::quorum::peers::Address;
use crate::quorum::{ControlHandle, Event};

const SETTING: &str = "millrace.fast.failure.detection.enable";
/// A feature in the registration of a broker that is not to be probed. It has only level 0, which every controller accepts.
const NO_PROBES: &str = "millrace.no.probes";

const TRIES: u32 = 10;
/// One refused connection may be a broker's that is just coming back.
const REFUSALS: u32 = 2;
const BETWEEN_TRIES: Duration = Duration::from_millis(200);
const CONNECT_LIMIT: Duration = Duration::from_secs(1);
/// Brokers that are looked for at the same time; for more of them their sessions decide.
const LOOKS_MAX: u32 = 16;

static LOOKS: AtomicU32 = AtomicU32::new(0);

/// A broker and the epoch in which it sends heartbeats.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct HeardBroker {
    pub(crate) id: i32,
    pub(crate) epoch: i64,
}

/// What fast failure detection may do on this node.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Detection {
    /// Its controller probes brokers.
    pub(crate) probes: bool,
    /// Its broker may be probed.
    pub(crate) may_be_probed: bool,
}

impl Detection {
    /// Resolves the advertised host names, so it may block.
    pub(crate) fn of(settings: &Settings) -> Self {
        let probes = is_enabled(settings);
        let cluster = &settings.cluster;
        let is_proxied =
            probes && cluster.has_broker && cluster.needs_others() && is_proxied(settings);
        if is_proxied {
            tracing::info!(
                "fast failure detection is off for this broker: it advertises the address of a proxy or a mapped port"
            );
        }
        Self {
            probes,
            may_be_probed: probes && !is_proxied,
        }
    }

    /// What the broker adds to the features of its registration.
    pub(super) fn feature(self) -> Option<Feature> {
        (!self.may_be_probed).then(|| Feature {
            name: NO_PROBES.to_owned(),
            min_supported_version: 0,
            max_supported_version: 0,
        })
    }
}

pub(crate) fn is_enabled(settings: &Settings) -> bool {
    let value = settings.value_of(SETTING);
    value.is_some_and(|value| value.text.trim().eq_ignore_ascii_case("true"))
}

/// A probe goes to all client listeners or to all controller listeners, and every one of them has to refuse.
fn is_proxied(settings: &Settings) -> bool {
    [false, true].into_iter().any(|of_controller| {
        let listeners = settings.listeners.iter();
        let mut probed = listeners
            .filter(|listener| listener.controller == of_controller)
            .peekable();
        probed.peek().is_some() && !probed.any(is_advertised_directly)
    })
}

/// A name that does not resolve yet counts as this machine's.
fn is_advertised_directly(listener: &Listener) -> bool {
    let is_local = |address: SocketAddr| UdpSocket::bind(address).is_ok();
    let resolve = || (listener.advertised_host.as_str(), 0).to_socket_addrs();
    listener.advertised_port == listener.endpoint.port
        && resolve().map_or(true, |mut addresses| addresses.any(is_local))
}

/// The connection that carried the heartbeats of this broker has closed. `own` is the id of this controller.
pub(crate) fn look_for_broker(
    control: &ControlHandle,
    image: &ClusterImage,
    own: i32,
    broker: &BrokerImage,
) {
    let endpoints = broker.endpoints.iter();
    let addresses = endpoints.map(|endpoint| (endpoint.host.clone(), endpoint.port));
    look_for(
        control,
        broker,
        addresses.collect(),
        controller_addresses(image, own),
    );
}

/// A new active controller has not heard of anybody yet. Of a broker that is a controller too it knows an address that
/// the quorum has spoken to; one that led until now is likely to be dead.
pub(crate) fn look_for_controllers(control: &ControlHandle, image: &ClusterImage, own: i32) {
    for broker in image.brokers.values().filter(|broker| broker.id != own) {
        let addresses = controller_addresses(image, broker.id);
        look_for(control, broker, addresses, controller_addresses(image, own));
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

/// `addresses` are those at which the process listens as long as it lives, `own_addresses` those of this controller.
fn look_for(
    control: &ControlHandle,
    broker: &BrokerImage,
    addresses: Vec<Address>,
    own_addresses: Vec<Address>,
) {
    let wants_none = broker
        .features
        .iter()
        .any(|feature| feature.name == NO_PROBES);
    if addresses.is_empty() || broker.fenced || wants_none {
        return;
    }
    if LOOKS.fetch_add(1, Ordering::Relaxed) >= LOOKS_MAX {
        LOOKS.fetch_sub(1, Ordering::Relaxed);
        return;
    }
    let control = control.clone();
    let heard = HeardBroker {
        id: broker.id,
        epoch: broker.epoch,
    };
    let look = move || {
        if is_dead(&addresses, &own_addresses) {
            tracing::warn!("broker {} is dead: nobody listens at its address", heard.id);
            control.tell(Event::BrokerGone(heard)); // if the queue is full, the session decides
        }
        LOOKS.fetch_sub(1, Ordering::Relaxed);
    };
    let thread = std::thread::Builder::new().name(String::from("dead-broker"));
    if let Err(error) = thread.spawn(look) {
        LOOKS.fetch_sub(1, Ordering::Relaxed);
        tracing::debug!(%error, "broker {} is not looked for", heard.id);
    }
}

/// A process that is being killed may still listen for a moment after its connections have ended.
fn is_dead(addresses: &[Address], own_addresses: &[Address]) -> bool {
    let mut refusals = 0;
    for turn in 0..TRIES {
        if turn > 0 {
            #[expect(clippy::disallowed_methods, reason = "a thread of its own")]
            std::thread::sleep(BETWEEN_TRIES);
        }
        let is_refused = all_refuse(addresses) && !all_refuse(own_addresses);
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

/// Whether the machine is there and says that nobody listens.
fn refuses(host: &str, port: u16) -> io::Result<bool> {
    let mut any = false;
    for address in (host, port).to_socket_addrs()? {
        any = true;
        match TcpStream::connect_timeout(&address, CONNECT_LIMIT) {
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {}
            Ok(_) | Err(_) => return Ok(false),
        }
    }
    Ok(any)
}

/// What the broker itself would have said in time: that it stops.
pub(crate) fn last_heartbeat(heard: HeardBroker) -> BrokerHeartbeatRequest {
    BrokerHeartbeatRequest {
        broker_id: heard.id,
        broker_epoch: heard.epoch,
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
        let (own_socket, own) = listen();
        drop(broker_socket);
        assert!(is_dead(&broker, &own));
        drop(own_socket);
        assert!(!is_dead(&broker, &own));
    }
}
