//! Exempts the connections of other nodes from the limits for clients. Shell; it runs on the accepting shard.
//!
//! An address does not identify a node: a client may share it, and a proxy may replace it. So on a listener that nodes use,
//! the acceptor never waits for a limit. It serves a connection beyond one as a candidate, until `identification` reports
//! whose it is. A node's then stays uncounted. A client's waits or is closed, as it would have at the acceptor.

use std::cell::RefCell;
use std::net::{IpAddr, Shutdown, TcpStream};
use std::time::Duration;

use foldhash::HashMap;
use futures_lite::future;
use host::resolver;
use runtime::ring::Socket;
use runtime::{clock, tasks};

use crate::net::client_limits::{self, Refusal};
use crate::net::close_log;
use crate::net::uncounted::{Candidate, ConnectionId, Uncounted};
use crate::shard::Shard;
use crate::shard::semaphore::Semaphore;

/// For each registered node. It bounds the clients that pose as nodes where no authorizer prevents that.
const UNCOUNTED_PER_NODE_MAX: usize = 1024;
/// How many clients may wait on one listener. Further ones are closed.
const WAITING_MAX: usize = 256;
/// The usual request timeout of clients.
const WAIT_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The acceptor's pause while no more clients can wait, which bounds the handshakes of those that it will close.
const FULL_PAUSE: Duration = Duration::from_millis(1);

/// After a candidate that was no node, the limits of its address apply at the acceptor for this long. Otherwise a client
/// could reconnect, or try passwords, at any rate.
const CLIENT_ADDRESS_TIME: Duration = Duration::from_secs(10);
const CLIENT_ADDRESSES_MAX: usize = 16_384;

/// The clients that wait on one listener.
struct WaitingClients {
    places: Semaphore,
    /// One permit, for the oldest.
    turn: Semaphore,
}

/// Only the instance on the accepting shard is used.
pub(crate) struct NodeConnections {
    uncounted: RefCell<Uncounted<TcpStream>>,
    /// Until when each of them counts as that of a client.
    client_addresses: RefCell<HashMap<IpAddr, Duration>>,
    /// By listener.
    waiting: Vec<WaitingClients>,
}

impl NodeConnections {
    pub(super) fn new(listeners: usize) -> Self {
        let waiting = |_| WaitingClients {
            places: Semaphore::new(WAITING_MAX),
            turn: Semaphore::new(1),
        };
        Self {
            uncounted: RefCell::new(Uncounted::new()),
            client_addresses: RefCell::default(),
            waiting: (0..listeners).map(waiting).collect(),
        }
    }

    pub(crate) fn close_expired_candidates(&self, now: Duration) {
        for candidate in self.uncounted.borrow_mut().take_expired(now) {
            self.note_client(candidate.id);
            close(&candidate);
        }
        self.client_addresses
            .borrow_mut()
            .retain(|_, until| now < *until);
    }

    /// Ends the candidacy of a connection that has not shown to be a node's. Returns whether it was a candidate.
    fn reject_candidate(&self, id: ConnectionId) -> bool {
        let was_candidate = self.uncounted.borrow_mut().end_candidacy(id);
        if was_candidate {
            self.note_client(id);
        }
        was_candidate
    }

    fn note_client(&self, id: ConnectionId) {
        let mut addresses = self.client_addresses.borrow_mut();
        if addresses.len() < CLIENT_ADDRESSES_MAX {
            addresses.insert(id.peer.ip(), clock::latest() + CLIENT_ADDRESS_TIME);
        }
    }
}

/// What follows for a connection that has shown whose it is.
pub(super) enum Next {
    Serve,
    /// It must pass [`wait_as_client`] first.
    Wait,
}

/// Whether other nodes connect to this listener.
pub(super) fn is_used_by_nodes(shard: &Shard, listener: usize) -> bool {
    let listener = &shard.settings.listeners[listener];
    let is_inter_broker = listener.endpoint.name == shard.settings.replication.listener;
    listener.controller || (is_inter_broker && shard.image().brokers.len() > 1)
}

/// Waits until other nodes connect to this listener.
pub(super) async fn until_used_by_nodes(shard: &Shard, listener: usize) {
    while !is_used_by_nodes(shard, listener) {
        tasks::sleep(POLL_INTERVAL).await;
    }
}

/// Counts a new connection on a listener that nodes use, or makes it a candidate.
pub(super) async fn accept(
    shard: &Shard,
    id: ConnectionId,
    socket: &Socket,
) -> Result<(), Refusal> {
    let nodes = &shard.clients.nodes;
    let waiting = nodes.waiting[id.listener].places.used_bytes();
    if waiting == 0 && client_limits::try_count(shard, id) {
        return Ok(());
    }
    // A limit of 0 is an access rule. A client id must not be enough to pass it.
    let address = id.peer.ip();
    let is_of_client = shard.clients.counts.blocks(address)
        || nodes.client_addresses.borrow().contains_key(&address);
    if is_of_client && !is_advertised_by_node(shard, address) {
        shard.clients.counts.check_address(address)?;
        client_limits::charge_address(shard, id)?;
    }
    if waiting == WAITING_MAX {
        tasks::sleep_until(clock::monotonic() + FULL_PAUSE).await;
    }
    let handle = socket.stream().and_then(|stream| stream.try_clone().ok());
    let candidate = Candidate {
        id,
        socket: handle.ok_or(Refusal::CannotWait)?,
        accepted_at: clock::monotonic(),
    };
    let mut uncounted = nodes.uncounted.borrow_mut();
    if !uncounted.insert(id) {
        return Err(Refusal::CannotWait);
    }
    if let Some(displaced) = uncounted.add_candidate(candidate) {
        close(&displaced);
    }
    Ok(())
}

/// The first call for a host name only starts its lookup, so a node passes with its next attempt.
fn is_advertised_by_node(shard: &Shard, address: IpAddr) -> bool {
    let image = shard.image();
    let of_brokers = image.brokers.values().filter_map(|broker| {
        let inter_broker = broker.endpoint(&shard.settings.replication.listener);
        Some(&inter_broker.or_else(|| broker.endpoints.first())?.host)
    });
    let controllers = image.controllers.values();
    let of_controllers = controllers.flat_map(|controller| &controller.end_points);
    let mut hosts = of_brokers.chain(of_controllers.map(|endpoint| &endpoint.host));
    hosts.any(|host| resolver::is_known_address(host, address))
}

fn close(candidate: &Candidate<TcpStream>) {
    let reason = "a connection limit is reached, and it has not shown that it is from a node";
    close_log::closed(candidate.id.peer, &reason);
    drop(candidate.socket.shutdown(Shutdown::Both)); // the peer may have closed it
}

/// The connection is a node's, so it no longer counts as a client's.
pub(super) fn identify_node(shard: &Shard, id: ConnectionId) -> Result<Next, Refusal> {
    let image = shard.image();
    let registered = (image.brokers.len() + image.controllers.len()).max(1);
    let uncounted = &shard.clients.nodes.uncounted;
    if uncounted.borrow().len() >= registered * UNCOUNTED_PER_NODE_MAX {
        return identify_client(shard, id);
    }
    let mut uncounted = uncounted.borrow_mut();
    if uncounted.insert(id) {
        shard.clients.counts.uncount(id.peer.ip(), id.listener);
    } else {
        uncounted.end_candidacy(id);
    }
    Ok(Next::Serve)
}

/// The connection is a client's. If it was a candidate, the limits of its address apply now.
pub(super) fn identify_client(shard: &Shard, id: ConnectionId) -> Result<Next, Refusal> {
    if !shard.clients.nodes.reject_candidate(id) {
        return Ok(Next::Serve);
    }
    shard.clients.counts.check_address(id.peer.ip())?;
    client_limits::charge_address(shard, id)?;
    Ok(Next::Wait)
}

/// Waits behind the earlier clients of the listener until the connection is within the limits, and counts it.
pub(super) async fn wait_as_client(shard: &Shard, id: ConnectionId) -> Result<(), Refusal> {
    let nodes = &shard.clients.nodes;
    let waiting = &nodes.waiting[id.listener];
    let _place = waiting.places.try_acquire(1).ok_or(Refusal::CannotWait)?;
    let counted = async {
        let _turn = waiting.turn.acquire(1).await;
        client_limits::wait_and_count(shard, id).await
    };
    let given_up = async {
        let deadline = clock::monotonic() + WAIT_TIMEOUT;
        while clock::monotonic() < deadline && !shard.stop.is_requested() {
            tasks::sleep(POLL_INTERVAL).await;
        }
        Err(Refusal::CannotWait)
    };
    future::or(counted, given_up).await?;
    // It is counted twice if it has taken over the count of an earlier connection with its id.
    if !nodes.uncounted.borrow_mut().remove(id) {
        shard.clients.counts.uncount(id.peer.ip(), id.listener);
    }
    Ok(())
}

/// Records that a connection of the shard `served_by` has ended.
pub(crate) fn release(shard: &Shard, served_by: usize, id: ConnectionId) {
    let clients = &shard.clients;
    clients.counts.leave(served_by);
    clients.nodes.reject_candidate(id);
    if !clients.nodes.uncounted.borrow_mut().remove(id) {
        clients.counts.uncount(id.peer.ip(), id.listener);
    }
}
