//! Looks for the process of a broker, and has the broker fenced if there is none, before its session is over. Shell; each
//! look has a short thread of its own.

use std::io;
use std::net::{TcpStream, ToSocketAddrs as _};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use protocol::messages::broker_heartbeat_request::BrokerHeartbeatRequest;

use crate::metadata::image::ClusterImage;
use crate::quorum::peers::Address;
use crate::quorum::{AskedOfController as _, ControlHandle, Envelope};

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

/// `addresses` are those at which the process listens as long as it lives.
pub(crate) fn look_for(control: ControlHandle, heard: HeardBroker, addresses: Vec<Address>) {
    if addresses.is_empty() {
        return;
    }
    if LOOKS.fetch_add(1, Ordering::Relaxed) >= LOOKS_MAX {
        LOOKS.fetch_sub(1, Ordering::Relaxed);
        return;
    }
    let look = move || {
        if is_dead(&addresses) {
            tracing::warn!("broker {} is dead: nobody listens at its address", heard.id);
            fence(&control, heard);
        }
        LOOKS.fetch_sub(1, Ordering::Relaxed);
    };
    let thread = std::thread::Builder::new().name(String::from("dead-broker"));
    if let Err(error) = thread.spawn(look) {
        LOOKS.fetch_sub(1, Ordering::Relaxed);
        tracing::debug!(%error, "broker {} is not looked for", heard.id);
    }
}

/// A new active controller has not heard of anybody yet. Of a broker that is a controller too it knows an address that
/// the quorum has spoken to; one that led until now is likely to be dead.
pub(crate) fn look_for_controllers(control: &ControlHandle, image: &ClusterImage, own: i32) {
    for broker in image.brokers.values() {
        if let Some(controller) = image.controllers.get(&broker.id)
            && broker.id != own
            && !broker.fenced
        {
            let heard = HeardBroker {
                id: broker.id,
                epoch: broker.epoch,
            };
            let addresses = controller.end_points.iter();
            let addresses = addresses.map(|it| (it.host.clone(), it.port));
            look_for(control.clone(), heard, addresses.collect());
        }
    }
}

/// A process that is being killed may still listen for a moment after its connections have ended.
fn is_dead(addresses: &[Address]) -> bool {
    let mut refusals = 0;
    for turn in 0..TRIES {
        if turn > 0 {
            #[expect(clippy::disallowed_methods, reason = "a thread of its own")]
            std::thread::sleep(BETWEEN_TRIES);
        }
        let mut addresses = addresses.iter();
        refusals = match addresses.all(|(host, port)| refuses(host, *port).unwrap_or(false)) {
            true => refusals + 1,
            false => 0,
        };
        if refusals == REFUSALS {
            return true;
        }
    }
    false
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

/// If the controller has too much to do, the session decides.
fn fence(control: &ControlHandle, heard: HeardBroker) {
    control.push(Envelope {
        request: last_heartbeat(heard).into_control(0),
        forwarded: true,
        requester: None,
        reply: Box::new(drop),
    });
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
