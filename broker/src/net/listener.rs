//! The listening sockets, and the assignment of new connections to shards. Shell; the acceptor runs on shard 0.
//!
//! The sockets do not set `SO_REUSEPORT`, so a second broker on the same port fails to bind instead of silently
//! taking half of the connections. One acceptor hands each new connection to the shard with the fewest, which
//! spreads them evenly without relying on the kernel.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, TcpStream, ToSocketAddrs};
use std::rc::Rc;
use std::time::Duration;

use anyhow::Context;
use config::effective::SocketSettings;
use futures_lite::future;
use host::memory::{self, Pressure};
use host::process_metrics::ProcessMetric;
use runtime::clock;
use runtime::ring::{Listener, Socket};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use socket2::{Domain, Protocol, SockRef, TcpKeepalive, Type};

use super::socket_memory::monitor;
use crate::net::client_limits::{self, Refusal};
use crate::net::uncounted::ConnectionId;
use crate::net::{close_log, connection, node_connections};
use crate::shard::Shard;
use crate::watchdog;

/// How long to wait for a port that is in use but belongs to no process.
const DEAD_HOLDER_WAIT: Duration = Duration::from_secs(5);
const DEAD_HOLDER_POLL: Duration = Duration::from_millis(5);
/// The maximum number of connections held open for exceeding their IP's rate. Further ones are closed immediately.
const HELD_MAX: usize = 256;
/// Under critical memory pressure an address may still have this many connections, so that an operator can connect.
const CRITICAL_PER_ADDRESS_MAX: usize = 32;
const CRITICAL_HOLD: Duration = Duration::from_secs(1);
/// Between two connections, while sockets are short of memory. The cgroup is not charged for those in the backlog.
const CROWDED_PAUSE: Duration = Duration::from_millis(50);
const KEEPALIVE_AFTER: Duration = Duration::from_mins(1);
/// The warning about a persistent accept problem is repeated after this time.
const WARNING_INTERVAL: Duration = Duration::from_mins(1);

/// Binds one listener. An empty host, or 0.0.0.0 as in Kafka, binds IPv4 and IPv6 on all interfaces. A host name
/// gets a socket for each of its addresses that is local (at least one must be), because clients differ in which
/// they try.
///
/// # Errors
/// The error names the address and, for a port in use, the process that holds it.
pub(crate) fn bind(
    host: &str,
    port: u16,
    settings: &SocketSettings,
) -> anyhow::Result<Vec<TcpListener>> {
    if host.is_empty() || host == "0.0.0.0" {
        let both = bind_with_retry((Ipv6Addr::UNSPECIFIED, port).into(), settings);
        let bound = match both {
            Err(error) if !is_in_use(&error) => {
                // The machine has no IPv6.
                let address = (Ipv4Addr::UNSPECIFIED, port).into();
                bind_with_retry(address, settings).map_err(|error| bind_error(address, &error))
            }
            bound => {
                bound.map_err(|error| bind_error((Ipv4Addr::UNSPECIFIED, port).into(), &error))
            }
        };
        return Ok(vec![bound?]);
    }
    let addresses = (host, port)
        .to_socket_addrs()
        .with_context(|| format!("cannot resolve the listener's host {host}"))?;
    let (mut sockets, mut tried) = (Vec::<TcpListener>::new(), Vec::new());
    let mut failure = anyhow::anyhow!("the listener's host {host} has no address");
    for mut address in addresses {
        if tried.contains(&address.ip()) {
            continue;
        }
        tried.push(address.ip());
        if let Some(first) = sockets.first() {
            address.set_port(first.local_addr()?.port()); // `port` may be 0
        }
        match bind_with_retry(address, settings) {
            Ok(socket) => sockets.push(socket),
            Err(error) if is_in_use(&error) => return Err(bind_error(address, &error)),
            Err(error) => failure = bind_error(address, &error),
        }
    }
    if sockets.is_empty() {
        return Err(failure);
    }
    Ok(sockets)
}

/// Binds, and retries while the sockets of a killed broker still hold the port.
fn bind_with_retry(address: SocketAddr, settings: &SocketSettings) -> io::Result<TcpListener> {
    let deadline = clock::monotonic() + DEAD_HOLDER_WAIT;
    loop {
        match bind_address(address, settings) {
            Err(error)
                if is_held_by_dead_process(&error, address) && clock::monotonic() < deadline =>
            {
                #[expect(clippy::disallowed_methods, reason = "before there is any task")]
                std::thread::sleep(DEAD_HOLDER_POLL);
            }
            bound => return bound,
        }
    }
}

/// The sockets of a killed broker outlive it briefly, while the kernel tears down its rings.
fn is_held_by_dead_process(error: &io::Error, address: SocketAddr) -> bool {
    is_in_use(error)
        && host::ports::holder(address.port()).is_none_or(|holder| holder.process.is_none())
}

fn is_in_use(error: &io::Error) -> bool {
    error.raw_os_error() == Some(libc::EADDRINUSE)
}

fn bind_address(address: SocketAddr, settings: &SocketSettings) -> io::Result<TcpListener> {
    let socket = socket2::Socket::new(
        Domain::for_address(address),
        Type::STREAM,
        Some(Protocol::TCP),
    )?;
    socket.set_reuse_address(true)?; // a restart need not wait for TIME_WAIT
    if address.ip() == Ipv6Addr::UNSPECIFIED {
        socket.set_only_v6(false)?;
    }
    // Accepted sockets inherit both sizes. The TCP window scale is negotiated before `accept`.
    if let Some(bytes) = settings.receive_buffer_bytes {
        socket.set_recv_buffer_size(bytes as usize)?;
    }
    if let Some(bytes) = settings.send_buffer_bytes {
        socket.set_send_buffer_size(bytes as usize)?;
    }
    socket.set_tcp_notsent_lowat(super::socket_memory::UNSENT_BYTES_MAX)?;
    socket.bind(&address.into())?;
    socket.listen(settings.backlog)?;
    Ok(socket.into())
}

fn bind_error(address: SocketAddr, error: &io::Error) -> anyhow::Error {
    if !is_in_use(error) {
        return anyhow::anyhow!("cannot listen on {address}: {error}");
    }
    anyhow::anyhow!(host::ports::in_use(&address.to_string(), address.port()))
}

/// Accepts on one listener until the broker stops. A task of shard 0.
pub(crate) async fn accept(shard: Rc<Shard>, listening: TcpListener, listener: usize) {
    let listening = Listener::from_std(listening);
    let mut stream = shard.ring.incoming(&listening);
    let mut throttling = Throttling::default();
    while !shard.stop.is_requested() {
        match stream.next().await {
            Ok(_) if shard.stop.is_requested() => break,
            Ok(socket) => assign(&shard, socket, listener, &mut throttling).await,
            // The watchdog has shut the socket down, until the broker follows the metadata again.
            Err(error) if error.raw_os_error() == Some(libc::EINVAL) => {
                runtime::tasks::sleep(watchdog::CHECK_INTERVAL).await;
            }
            // The stream backs off by itself before it retries.
            Err(error) => throttling.warn_rate_limited(&format!(
                "cannot accept connections now, new connections wait: {error}"
            )),
        }
    }
}

/// The acceptor's state for delayed and rejected connections.
#[derive(Default)]
struct Throttling {
    warned_at: Option<Duration>,
    /// Each held connection has a clone, so the reference count tracks their number.
    held: Rc<()>,
}

impl Throttling {
    /// Closes a connection after a delay, so that its client does not reconnect immediately.
    fn hold(&self, socket: Socket, time: Duration) {
        if Rc::strong_count(&self.held) <= HELD_MAX {
            let held = (socket, Rc::clone(&self.held));
            runtime::tasks::spawn(async move {
                runtime::tasks::sleep(time).await;
                drop(held);
            })
            .detach();
        }
    }

    /// Logs that connections have to wait, at most once in each `WARNING_INTERVAL`.
    fn warn_rate_limited(&mut self, message: &str) {
        let now = clock::monotonic();
        if self.warned_at.is_none_or(|at| now > at + WARNING_INTERVAL) {
            self.warned_at = Some(now);
            tracing::warn!("{message}");
        }
    }
}

/// Assigns a new connection to the shard with the fewest. At a connection limit it waits, and later connections
/// wait in the kernel's backlog, as in Kafka, unless those of other nodes may be among them.
async fn assign(shard: &Rc<Shard>, socket: Socket, listener: usize, throttling: &mut Throttling) {
    let Some(Ok(peer)) = socket.stream().map(prepare) else {
        return;
    }; // reset before it was accepted
    let id = ConnectionId { listener, peer };
    let now = clock::monotonic();
    let is_used_by_nodes = node_connections::is_used_by_nodes(shard, listener);
    if !is_used_by_nodes
        && let Err(refusal @ Refusal::AddressRate(time)) = client_limits::charge_address(shard, id)
    {
        close_log::closed(peer, &refusal);
        return throttling.hold(socket, time);
    }
    if lacks_memory_for(shard, peer, listener) {
        close_log::closed(peer, &"millrace.memory.bytes is reached");
        return throttling.hold(socket, CRITICAL_HOLD);
    }
    if monitor::is_short() && !is_only_for_nodes(shard, listener) {
        throttling.warn_rate_limited(
            "socket buffers have filled the cgroup: new connections are accepted slowly",
        );
        // A pause for clients that have given up would make the next ones give up too.
        if monitor::is_crowded() && !socket.stream().is_some_and(is_closed_by_peer) {
            runtime::tasks::sleep(CROWDED_PAUSE).await;
        }
    }
    let with_nodes = async {
        // A broker that was alone may be waiting at a limit when the second one registers.
        node_connections::until_used_by_nodes(shard, listener).await;
        node_connections::accept(shard, id, &socket).await
    };
    let accepted = if is_used_by_nodes {
        with_nodes.await
    } else {
        future::or(client_limits::wait_and_count(shard, id), with_nodes).await
    };
    if let Err(refusal) = accepted {
        close_log::closed(peer, &refusal);
        if let Refusal::AddressRate(time) = refusal {
            throttling.hold(socket, time);
        }
        return;
    }
    let target = shard.clients.counts.choose_shard();
    ProcessMetric::AcceptorBlockedMicros.add(clock::monotonic().saturating_sub(now).as_micros());
    if target == shard.index {
        connection::open(shard, socket, peer, listener);
        return;
    }
    let Some(stream) = socket.into_std() else {
        unreachable!("an accepted socket has one owner")
    };
    let mailbox = Rc::clone(&shard.mailbox);
    runtime::tasks::spawn(async move {
        let call = move |shard: Rc<Shard>| {
            connection::take_over(&shard, stream, peer, listener);
            std::future::ready(())
        };
        mailbox.send(target, call).await.await;
    })
    .detach();
}

/// As in Kafka, the inter-broker listener counts as such if clients have another one.
fn is_only_for_nodes(shard: &Shard, index: usize) -> bool {
    let (listeners, inter_broker) = (
        &shard.settings.listeners,
        &shard.settings.replication.listener,
    );
    let has_several = listeners
        .iter()
        .filter(|listener| !listener.controller)
        .count()
        > 1;
    listeners[index].controller || (has_several && listeners[index].endpoint.name == *inter_broker)
}

fn is_closed_by_peer(stream: &TcpStream) -> bool {
    let mut closing = [PollFd::new(stream, PollFlags::RDHUP)];
    poll(&mut closing, Some(&Timespec::default())) == Ok(1)
}

/// A connection that may be another node's is never refused.
fn lacks_memory_for(shard: &Shard, peer: SocketAddr, listener: usize) -> bool {
    memory::pressure() == Pressure::Critical
        && !node_connections::is_used_by_nodes(shard, listener)
        && shard.clients.counts.of_address(peer.ip()) >= CRITICAL_PER_ADDRESS_MAX
}

/// Sets the socket options and returns the client's address. An IPv4-mapped address is converted to IPv4.
fn prepare(stream: &TcpStream) -> io::Result<SocketAddr> {
    let socket = SockRef::from(stream);
    socket.set_tcp_nodelay(true)?;
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE_AFTER))?;
    let peer = stream.peer_addr()?;
    Ok(SocketAddr::new(peer.ip().to_canonical(), peer.port()))
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};

    use super::*;

    #[test]
    fn a_client_that_has_given_up_is_told_from_one_that_waits() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let (mut accepted, _) = listener.accept().unwrap();
        client.write_all(b"request").unwrap();
        assert!(!is_closed_by_peer(&accepted));
        drop(client);
        accepted.read_to_end(&mut Vec::new()).unwrap();
        assert!(is_closed_by_peer(&accepted));
    }
}
