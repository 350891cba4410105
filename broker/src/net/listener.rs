//! The listening sockets, and who serves what they accept. Shell; accepting runs on shard 0.
//!
//! Our own sockets without `SO_REUSEPORT`: a second broker on the same port fails to bind instead
//! of silently taking half of the connections. One acceptor hands each new connection to the
//! shard with the fewest, so connections are spread evenly whatever the kernel would have done.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, TcpStream, ToSocketAddrs};
use std::rc::Rc;
use std::time::Duration;

use anyhow::Context;
use runtime::clock;
use runtime::ring::{AcceptStream, Listener, Socket};
use socket2::{Domain, Protocol, SockRef, TcpKeepalive, Type};

use crate::config::effective::SocketSettings;
use crate::host;
use crate::metrics::tally::Tally;
use crate::net::{close_log, connection};
use crate::shard::Shard;
use crate::shard::connection_counts::LimitReached;

/// How long a port without a process behind it is waited for.
const DEAD_HOLDER_WAIT: Duration = Duration::from_secs(5);
const DEAD_HOLDER_POLL: Duration = Duration::from_millis(5);
/// More connections beyond the rates of their addresses are closed at once.
const HELD_MAX: usize = 256;
const KEEPALIVE_AFTER: Duration = Duration::from_secs(60);
/// A trouble with accepting that lasts is told again after this time.
const TOLD_AGAIN_AFTER: Duration = Duration::from_secs(60);

/// Binds one listener. Without a host, or with 0.0.0.0 as in Kafka, it is for IPv4 and IPv6 on every interface.
/// A host name gets a socket for each of its addresses that this machine has, one at least: clients differ in which they try.
///
/// # Errors
/// Names the address, and for a port in use the process that holds it.
pub(crate) fn bind(
    host: &str,
    port: u16,
    settings: &SocketSettings,
) -> anyhow::Result<Vec<TcpListener>> {
    if host.is_empty() || host == "0.0.0.0" {
        let both = bind_patiently((Ipv6Addr::UNSPECIFIED, port).into(), settings);
        let bound = match both {
            Err(error) if !is_in_use(&error) => {
                // a machine without IPv6
                let address = (Ipv4Addr::UNSPECIFIED, port).into();
                bind_patiently(address, settings).map_err(|error| explain(address, &error))
            }
            bound => bound.map_err(|error| explain((Ipv4Addr::UNSPECIFIED, port).into(), &error)),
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
        match bind_patiently(address, settings) {
            Ok(socket) => sockets.push(socket),
            Err(error) if is_in_use(&error) => return Err(explain(address, &error)),
            Err(error) => failure = explain(address, &error),
        }
    }
    if sockets.is_empty() {
        return Err(failure);
    }
    Ok(sockets)
}

/// Binds, if need be when the sockets of a killed broker are gone.
fn bind_patiently(address: SocketAddr, settings: &SocketSettings) -> io::Result<TcpListener> {
    let deadline = clock::monotonic() + DEAD_HOLDER_WAIT;
    loop {
        match bind_address(address, settings) {
            Err(error) if is_held_by_the_dead(&error, address) && clock::monotonic() < deadline => {
                #[expect(clippy::disallowed_methods, reason = "before there is any task")]
                std::thread::sleep(DEAD_HOLDER_POLL);
            }
            bound => return bound,
        }
    }
}

/// The sockets of a killed broker outlive it for the moment that the kernel needs for its rings.
fn is_held_by_the_dead(error: &io::Error, address: SocketAddr) -> bool {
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
    // accepted sockets take both over; the window scale is settled before anything is accepted
    if let Some(bytes) = settings.receive_buffer_bytes {
        socket.set_recv_buffer_size(bytes as usize)?;
    }
    if let Some(bytes) = settings.send_buffer_bytes {
        socket.set_send_buffer_size(bytes as usize)?;
    }
    socket.bind(&address.into())?;
    socket.listen(settings.backlog)?;
    Ok(socket.into())
}

fn explain(address: SocketAddr, error: &io::Error) -> anyhow::Error {
    if !is_in_use(error) {
        return anyhow::anyhow!("cannot listen on {address}: {error}");
    }
    anyhow::anyhow!(host::ports::in_use(&address.to_string(), address.port()))
}

/// Accepts on one listener until the broker stops. A task of shard 0.
pub(crate) async fn accept(shard: Rc<Shard>, listening: TcpListener, listener: usize) {
    let listening = Listener::from_std(listening);
    let mut stream = shard.ring.accept_multi(&listening);
    let mut troubles = Troubles::default();
    while !shard.stop.is_requested() {
        match stream.next().await {
            Ok(_) if shard.stop.is_requested() => break,
            Ok(socket) => assign(&shard, &mut stream, socket, listener, &mut troubles).await,
            // the stream itself waits before it tries again
            Err(error) => troubles.tell(&format!(
                "cannot accept connections now, those that come wait: {error}"
            )),
        }
    }
}

/// The connections that are not served at once.
#[derive(Default)]
struct Troubles {
    told_at: Option<Duration>,
    /// One more reference for each that is held.
    held: Rc<()>,
}

impl Troubles {
    /// Closes a connection after a time, so that its client does not come again at once.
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

    /// Says seldom that connections have to wait.
    fn tell(&mut self, trouble: &str) {
        let now = clock::monotonic();
        if self.told_at.is_none_or(|at| now > at + TOLD_AGAIN_AFTER) {
            self.told_at = Some(now);
            tracing::warn!("{trouble}");
        }
    }
}

/// Gives a new connection to the shard with the fewest. When the broker has all that it may have it waits, and
/// those behind it wait in the kernel's queue, as with Kafka.
async fn assign(
    shard: &Rc<Shard>,
    stream: &mut AcceptStream,
    socket: Socket,
    listener: usize,
    troubles: &mut Troubles,
) {
    let Some(Ok(peer)) = socket.stream().map(prepare) else {
        return;
    }; // reset before it was accepted
    let (rates, now) = (&shard.clients.rates, clock::monotonic());
    if !shard.settings.listeners[listener].controller
        && let Err(time) = rates.admit(&shard.image().client_quotas, peer.ip(), now)
    {
        close_log::closed(
            peer,
            &"the connection_creation_rate of its address is reached",
        );
        return troubles.hold(socket, time);
    }
    let pause = rates.pause_of(listener, now);
    if !pause.is_zero() {
        troubles.tell("max.connection.creation.rate is reached: new connections wait");
        stream.pause().await;
        runtime::tasks::sleep(pause).await;
    }
    let target = loop {
        match shard.clients.counts.admit(peer.ip(), listener) {
            Ok(target) => break target,
            Err(limit @ LimitReached::Total) => {
                troubles.tell(&format!("{limit}: new connections wait until others end"));
                stream.pause().await;
                shard.clients.counts.room(listener).await;
            }
            Err(limit @ LimitReached::Address) => return close_log::closed(peer, &limit),
        }
    };
    Tally::AcceptorBlockedMicros.add(clock::monotonic().saturating_sub(now).as_micros());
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

/// Sets the socket's options; returns the client's address, an IPv4 one in that form.
fn prepare(stream: &TcpStream) -> io::Result<SocketAddr> {
    let socket = SockRef::from(stream);
    socket.set_tcp_nodelay(true)?;
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE_AFTER))?;
    let peer = stream.peer_addr()?;
    Ok(SocketAddr::new(peer.ip().to_canonical(), peer.port()))
}
