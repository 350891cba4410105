//! Opens a connection, runs its reader and its writer, and releases its resources when it ends or moves. Shell.

use std::net::{SocketAddr, TcpStream};
use std::pin::pin;
use std::rc::Rc;

use runtime::ring::Socket;
use runtime::{clock, tasks};
use security::ListenerSecurity;
use security::principal::Principal;
use security::tls::ClientChain;

use super::error::{ConnectionError, log_end};
use super::reader::read_requests;
use super::writer::write_responses;
use super::{Client, Connection, Streams};
use crate::api::controller::check_if_dead;
use crate::load::sampler;
use crate::net::frames::FrameError;
use crate::net::handover::{self, DetachedStreams};
use crate::net::handshake::{self, TlsConnection};
use crate::net::read_half::{ReadHalf, ReceiveError};
use crate::net::request_class::{Classifier, ListenerRole};
use crate::net::response_queue::ResponseQueue;
use crate::net::sasl_authenticator::SaslAuthenticator;
use crate::net::socket_memory;
use crate::net::write_half::WriteHalf;
use crate::shard::Shard;
use crate::share::leader;

/// Serves a socket that another shard has accepted.
pub(crate) fn take_over(shard: &Rc<Shard>, stream: TcpStream, peer: SocketAddr, listener: usize) {
    match Socket::from_std(stream) {
        Ok(socket) => open(shard, socket, peer, listener),
        Err(error) => {
            tracing::debug!(%peer, %error, "connection ended");
            shard.release_connection(peer, listener);
        }
    }
}

/// Serves an accepted socket on this shard.
pub(crate) fn open(shard: &Rc<Shard>, socket: Socket, peer: SocketAddr, listener: usize) {
    let client = Client {
        peer,
        listener,
        principal: Principal::anonymous(),
        credential: None,
        chain: None,
        software: Default::default(),
        classifier: Classifier::new(role_of(shard, listener)),
        affinity: None,
    };
    shard.meters.borrow_mut().connections_of(listener).opened += 1;
    tasks::spawn_unboxed(serve(Connection::new(shard, socket, client), None)).detach();
}

/// Serves a connection that has moved here from another shard.
pub(in crate::net) fn resume(
    shard: &Rc<Shard>,
    socket: Socket,
    client: Client,
    streams: Box<DetachedStreams>,
) {
    let connection = Connection::new(shard, socket, client);
    #[cfg(test)]
    connection.has_moved_here.set(true);
    tasks::spawn_unboxed(serve(connection, Some(streams))).detach();
}

fn role_of(shard: &Shard, listener: usize) -> ListenerRole {
    let listener = &shard.settings.listeners[listener];
    if listener.controller {
        ListenerRole::Controller
    } else if listener.endpoint.name == shard.settings.replication.listener {
        ListenerRole::InterBroker
    } else {
        ListenerRole::Clients
    }
}

async fn serve(connection: Rc<Connection>, arrived: Option<Box<DetachedStreams>>) {
    let shard = Rc::clone(&connection.shard);
    let registered = shard
        .clients
        .connections
        .borrow_mut()
        .insert(Rc::clone(&connection));
    socket_memory::register(&connection);
    if shard.stop.is_requested() {
        connection.stop_reading(); // accepted before the shutdown, handed over after it
    }
    let streams = match arrived {
        Some(streams) => Some(Box::pin(streams.attach(&shard, &connection.socket)).await),
        None => open_streams(&connection).await,
    };
    let has_moved = match streams {
        Some(streams) => serve_requests(&connection, streams).await,
        None => false,
    };
    sampler::take_connection(&connection);
    let key = (connection.listener, connection.peer);
    shard.fetches.sessions.borrow_mut().take_of_connection(key);
    if has_moved {
        shard.clients.connections.borrow_mut().remove(registered);
        return;
    }
    connection.shut_down();
    for session in connection.share_sessions.take().into_all() {
        Box::pin(leader::leave(&shard, &session, false)).await;
    }
    if let Some(broker) = connection.heartbeating_broker.take() {
        check_if_dead(&shard, broker);
    }
    shard.clients.connections.borrow_mut().remove(registered);
    socket_memory::connections_changed(&shard);
    shard
        .meters
        .borrow_mut()
        .connections_of(connection.listener)
        .closed += 1;
    shard.release_connection(connection.peer, connection.listener);
}

async fn open_streams(connection: &Rc<Connection>) -> Option<Streams> {
    let clients = &connection.shard.clients;
    let security = clients.security.load().listeners[connection.listener].clone();
    if security.sasl.is_some() {
        connection.start_authentication_timer();
    }
    let (read_half, write_half) = open_transport(connection, &security).await?;
    Some(Streams {
        read_half,
        write_half,
        authenticator: security.sasl.map(SaslAuthenticator::new),
        request: None,
    })
}

/// Performs the TLS handshake if the listener has TLS, and returns the receiving and sending halves.
async fn open_transport(
    connection: &Rc<Connection>,
    security: &ListenerSecurity,
) -> Option<(ReadHalf, WriteHalf)> {
    let (shard, socket) = (&connection.shard, &connection.socket);
    let Some(server) = &security.tls else {
        let read_half = ReadHalf::plaintext(&shard.ring, socket, Vec::new());
        return Some((read_half, WriteHalf::Plaintext(socket.clone())));
    };
    // Boxed to keep the futures of plaintext connections small.
    let tls_connection = match Box::pin(handshake::secure(shard, socket, server)).await {
        Ok(tls_connection) => tls_connection,
        Err(error) => {
            log_end(connection, &error.into());
            return None;
        }
    };
    let TlsConnection {
        read_half,
        write_half,
        certificate,
    } = tls_connection;
    // On a SASL listener the principal comes from SASL, not from the certificate.
    if security.sasl.is_none() {
        let Some(principal) = server.principal_of(certificate.as_deref()) else {
            log_end(connection, &ConnectionError::NoPrincipal);
            return None;
        };
        connection.set_principal(principal);
        connection.count_authentication();
    }
    let chain = certificate.filter(|certificates| !certificates.is_empty());
    let chain = chain.map(|certificates| Box::new(ClientChain::new(certificates, server)));
    connection.client_chain.replace(chain);
    Some((read_half, write_half))
}

/// Returns whether the connection has moved to another shard; otherwise it has ended.
async fn serve_requests(connection: &Rc<Connection>, streams: Streams) -> bool {
    let (reader_end, writer_end) = ResponseQueue::pair();
    let writer_connection = Rc::clone(connection);
    let writer = tasks::spawn_finisher(async move {
        let writing = write_responses(&writer_connection, writer_end, streams.write_half);
        writer_connection.quotas.timed(pin!(writing)).await
    });
    let ended = connection
        .quotas
        .timed(pin!(read_requests(
            connection,
            streams.read_half,
            streams.authenticator,
            streams.request,
            &reader_end
        )))
        .await;
    if let Err(ConnectionError::Frame(FrameError::Receive(ReceiveError::Record(tls_error)))) =
        &ended
    {
        connection.tls_error.set(Some(*tls_error));
    }
    let departure = ended.unwrap_or_else(|error| {
        log_end(connection, &error);
        None
    });
    connection.is_leaving.set(departure.is_some());
    if departure.is_none() {
        connection.end();
        if may_close_late(connection)
            && let Some(due) = connection.shard.clients.close_rate.reserve(clock::latest())
        {
            tasks::sleep_until(due).await;
        }
    }
    reader_end.close();
    let write_half = writer.await;
    reader_end.finish_writes().await;
    let Some((departure, write_half)) = departure.zip(write_half) else {
        return false;
    };
    let moved = Box::pin(handover::send(connection, departure, write_half)).await;
    moved
        .inspect_err(|error| tracing::debug!(peer = %connection.peer, %error, "connection ended"))
        .is_ok()
}

/// A late close would count toward the limit of its address, or delay the failover of a broker that has died.
fn may_close_late(connection: &Connection) -> bool {
    let shard = &connection.shard;
    let limits = &shard.current_settings.borrow().limits;
    let limits_addresses = limits.connections_per_ip_max < i32::MAX.cast_unsigned()
        || !limits.connections_per_ip_overrides.is_empty();
    !limits_addresses && !connection.is_controller_listener() && !shard.stop.is_requested()
}
