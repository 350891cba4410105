//! Connections to other brokers over the inter-broker listener. Shell.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use client::{Connection, ConnectionError, NodeIdentity};
use host::keepalive;
use host::resolver::{report_connection, resolve};
use protocol::codec::Request;
use runtime::{clock, tasks};

use crate::shard::Shard;

/// The maximum number of idle connections kept for each broker.
pub(crate) const IDLE_MAX: usize = 16;
/// The connections that a burst has opened are closed after this time without use, if another one is in use.
const IDLE_TIME_MAX: Duration = Duration::from_secs(10);
/// A machine that is off refuses nothing, and a partition may be waiting for the result.
const LISTENING_TIMEOUT: Duration = Duration::from_millis(250);

#[derive(Debug, thiserror::Error)]
pub(crate) enum PeerError {
    #[error("broker {id} has no listener {listener}")]
    NoAddress { id: i32, listener: String },
    #[error("the address of broker {id}, {host}, cannot be found: {source}")]
    Resolve {
        id: i32,
        host: String,
        source: io::Error,
    },
    /// With the error of each address of the host.
    #[error("{0}")]
    Unreachable(String),
    #[error("{0}")]
    Security(String),
    #[error(transparent)]
    Connection(#[from] ConnectionError),
}

impl PeerError {
    /// Whether the error is retriable, as when the broker is down. Protocol and security errors are not.
    pub(crate) fn is_retriable(&self) -> bool {
        match self {
            Self::Connection(error) => error.is_retriable(),
            Self::NoAddress { .. } | Self::Resolve { .. } | Self::Unreachable(_) => true,
            Self::Security(_) => false,
        }
    }
}

struct Idle {
    connection: Connection,
    since: Duration,
}

/// The idle connections of one shard, by broker.
#[derive(Default)]
pub(crate) struct Peers {
    idle: RefCell<BTreeMap<i32, Vec<Idle>>>,
    /// Which of a broker's addresses is tried first. One that drops packets would otherwise delay every connection.
    first_address: RefCell<BTreeMap<i32, SocketAddr>>,
}

/// Sends a request to another broker, in the highest version that both support.
///
/// # Errors
/// The broker is unreachable, or its response is invalid.
pub(crate) async fn send<R: Request>(
    shard: &Shard,
    id: i32,
    request: &R,
) -> Result<R::Response, PeerError> {
    let peers = &shard.replication.peers;
    let idle = peers.idle.borrow_mut().get_mut(&id).and_then(Vec::pop);
    if let Some(Idle { mut connection, .. }) = idle
        && !connection.needs_new_lookup()
        && let Ok(response) = connection.call(request).await
    {
        peers.keep(id, connection);
        return Ok(response);
    }
    // An idle connection may have been closed in the meantime, which does not mean that the broker is down.
    let mut connection = connect(shard, id, "peer").await?;
    discard_unsent_on_close(&connection)?;
    let response = connection.call(request).await?;
    peers.keep(id, connection);
    Ok(response)
}

/// The kernel otherwise retransmits an abandoned request for minutes, so that it may arrive after its retry. A transaction
/// marker would then end the producer's next transaction.
fn discard_unsent_on_close(connection: &Connection) -> Result<(), ConnectionError> {
    let Some(stream) = connection.socket().stream() else {
        return Ok(());
    };
    let address = connection.address();
    let set = socket2::SockRef::from(stream).set_linger(Some(Duration::ZERO));
    set.map_err(|source| ConnectionError::Io { address, source })
}

impl Peers {
    fn keep(&self, id: i32, connection: Connection) {
        let mut idle = self.idle.borrow_mut();
        let of_broker = idle.entry(id).or_default();
        let now = clock::monotonic();
        of_broker.retain(|other| now < other.since + IDLE_TIME_MAX);
        if of_broker.len() < IDLE_MAX {
            of_broker.push(Idle {
                connection,
                since: now,
            });
        }
    }
}

/// Whether a client id has the form that [`connect`] gives it.
pub(crate) fn is_peer_client_id(client_id: &str) -> bool {
    let Some(rest) = client_id.strip_prefix("broker-") else {
        return false;
    };
    let is_number = |text: &str| text.parse::<u32>().is_ok();
    let mut parts = rest.splitn(3, '-');
    parts.next().is_some_and(is_number)
        && matches!(parts.next(), Some("fetcher" | "peer" | "probe"))
        && parts.next().is_some_and(is_number)
}

/// The host of a broker's inter-broker listener, and its addresses.
async fn addresses(shard: &Shard, id: i32) -> Result<(String, Vec<SocketAddr>), PeerError> {
    let image = shard.image();
    let listener = &shard.settings.replication.listener;
    let broker = image.brokers.get(&id);
    let Some(endpoint) = broker.and_then(|broker| broker.endpoint(listener)) else {
        let listener = listener.clone();
        return Err(PeerError::NoAddress { id, listener });
    };
    let host = endpoint.host.clone();
    match resolve(&host, endpoint.port).await {
        Ok(addresses) => Ok((host, addresses)),
        Err(source) => Err(PeerError::Resolve { id, host, source }),
    }
}

/// Whether a process has opened a broker's port. A broker does so long before it is unfenced and responds.
pub(super) async fn is_listening(shard: &Shard, id: i32) -> bool {
    let connecting = async {
        let Ok((_, addresses)) = addresses(shard, id).await else {
            return false;
        };
        for address in addresses {
            if shard.ring.connect(address).await.is_ok() {
                return true;
            }
        }
        false
    };
    let connected = tasks::timeout(LISTENING_TIMEOUT, Box::pin(connecting)).await;
    connected.unwrap_or(false)
}

/// Opens a new connection, and verifies that it has reached that broker. `purpose` becomes part of the client id.
///
/// # Errors
/// The metadata has no endpoint for the broker, or none of its addresses is reachable.
pub(crate) async fn connect(
    shard: &Shard,
    id: i32,
    purpose: &str,
) -> Result<Connection, PeerError> {
    let (host, mut addresses) = addresses(shard, id).await?;
    let node_id = shard.settings.node_id;
    let client_id = format!("broker-{node_id}-{purpose}-{}", shard.index);
    let security = shard
        .clients
        .security
        .load()
        .to_brokers
        .clone()
        .map_err(PeerError::Security)?;
    let first_address = &shard.replication.peers.first_address;
    let first = first_address.borrow().get(&id).copied();
    let skipped = addresses.iter().position(|address| Some(*address) == first);
    addresses.rotate_left(skipped.unwrap_or(0));
    let expected = NodeIdentity {
        cluster_id: Arc::clone(&shard.image().cluster_id),
        node_id: id,
    };
    let mut failures = Vec::new();
    for (index, &address) in addresses.iter().enumerate() {
        let target = (host.as_str(), address);
        let ring = shard.ring.clone();
        let opened =
            Connection::open_to_node(ring, target, Some(&expected), &client_id, &security).await;
        report_connection(&host, address, opened.is_ok());
        match opened {
            Ok(connection) => {
                first_address.borrow_mut().insert(id, address);
                if let Some(stream) = connection.socket().stream() {
                    let set = keepalive::for_connecting_node(stream);
                    set.map_err(|source| ConnectionError::Io { address, source })?;
                }
                return Ok(connection);
            }
            Err(ConnectionError::Timeout(_)) => {
                failures.push(format!("cannot connect to {address}: timed out"));
            }
            Err(error) if error.is_retriable() => failures.push(error.to_string()),
            Err(error) => return Err(error.into()),
        }
        // Rotate now: the caller may time out before the next address responds.
        let next = addresses[(index + 1) % addresses.len()];
        first_address.borrow_mut().insert(id, next);
    }
    Err(PeerError::Unreachable(failures.join("; ")))
}
