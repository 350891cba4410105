//! One client connection: reads requests, dispatches them, and sends the responses in order. Shell.
//!
//! This is the first step of the produce and fetch paths. Two tasks run on the connection's shard. The reader takes
//! a frame off the socket and calls `api::handle`, which returns as soon as the next request may be read. The
//! writer awaits the responses in request order. Malformed input closes only this connection.

use std::cell::{Cell, RefCell};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::pin::pin;
use std::rc::Rc;
use std::task::{Poll, Waker};
use std::time::Duration;

use futures_lite::future;
use protocol::api_key::ApiKey;
use protocol::frame::RequestHeader;
use quorum::active::BrokerIdAndEpoch;
use runtime::clock;
use runtime::ring::Socket;
use runtime::tasks;
use security::ListenerSecurity;
use security::audit::one_line;
use security::authentication::AuthenticationError;
use security::principal::{Caller, Principal};
use tls::RecordError;

use crate::api::common::authorization::AuthorizedTopics;
use crate::api::controller::check_if_dead;
use crate::api::{self, Outcome};
use crate::metrics::meters;
use crate::metrics::timing::{RequestInfo, Timing};
use crate::net::client_quotas::Quotas;
use crate::net::close_log;
use crate::net::frames::{FrameError, FrameReader};
use crate::net::handshake::{self, HandshakeFailure, TlsConnection};
use crate::net::idle_time::idle_time;
use crate::net::read_half::{ReadHalf, ReceiveError};
use crate::net::request_class::{Classifier, ListenerRole};
use crate::net::response::Response;
use crate::net::response_queue::ResponseQueue;
use crate::net::sasl_authenticator::SaslAuthenticator;
use crate::net::write_half::WriteHalf;
use crate::shard::Shard;
use crate::share::leader;
use crate::share::session::Sessions;

/// While other requests wait for the memory that a request holds, its next part must arrive within this time, plus
/// its transfer time at the minimum rate.
const RECEIVE_TIMEOUT: Duration = Duration::from_secs(30);
const REQUEST_BYTES_PER_SECOND_MIN: u64 = 64 * 1024;

/// A connection that has not authenticated within this time is closed by the next periodic check.
const AUTHENTICATION_TIMEOUT: Duration = Duration::from_secs(25);
/// How often a muted connection checks whether it must close.
const MUTED_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A connection that is muted for longer counts as idle: its client may be gone long before it is read again.
const MUTED_ACTIVE_MAX: Duration = Duration::from_secs(600);

/// A client connection and its state.
pub(crate) struct Connection {
    pub(crate) shard: Rc<Shard>,
    pub(crate) peer: SocketAddr,
    /// The index of the listener that accepted it. Responses advertise that listener's addresses.
    pub(crate) listener: usize,
    /// The name and version of the client's software, once the client has sent them.
    pub(crate) client_software: RefCell<(String, String)>,
    /// The latest request, and a prefix of its client id.
    pub(crate) current_request: Cell<RequestInfo>,
    pub(crate) client_id: RefCell<String>,
    /// The broker that sends its heartbeats on this connection.
    pub(crate) heartbeating_broker: Cell<Option<BrokerIdAndEpoch>>,
    /// Anonymous until a client certificate or SASL authenticates the connection.
    caller: RefCell<Rc<Caller>>,
    /// The deadline of the authentication in progress.
    authentication_deadline: Cell<Option<Duration>>,
    pub(crate) classifier: Classifier,
    pub(crate) authorized_topics: AuthorizedTopics,
    pub(crate) quotas: Quotas,
    pub(crate) share_sessions: RefCell<Sessions>,
    /// The error in the TLS records that the client has sent, if any.
    tls_error: Cell<Option<RecordError>>,
    socket: Socket,
    /// The last known activity. It is refreshed from the kernel when it is older than the idle timeout.
    active_at: Cell<Duration>,
    /// The deadline for the next part of a partly received request.
    request_deadline: Cell<Option<Duration>>,
    /// Set when no further request will be read. Delayed requests then complete with what they have.
    has_ended: Cell<bool>,
    /// Wakes the writer if it waits for a response that completes when the connection ends.
    end_waker: RefCell<Option<Waker>>,
}

impl Connection {
    /// Whether it was accepted on a controller listener.
    pub(crate) fn is_controller_listener(&self) -> bool {
        self.shard.settings.listeners[self.listener].controller
    }

    pub(crate) fn set_current_request(&self, key: ApiKey, header: &RequestHeader) {
        self.current_request
            .set(RequestInfo::new(key, header.correlation_id));
        meters::truncate_name(header.client_id.as_deref().unwrap_or_default())
            .clone_into(&mut self.client_id.borrow_mut());
    }

    pub(crate) fn caller(&self) -> Rc<Caller> {
        Rc::clone(&self.caller.borrow())
    }

    pub(super) fn set_principal(&self, principal: Principal) {
        tracing::debug!(peer = %self.peer, "connection authenticated as {}", one_line(&principal));
        self.caller
            .replace(Rc::new(Caller::new(principal, self.peer.ip())));
        self.authentication_deadline.set(None);
    }

    pub(super) fn start_authentication_timer(&self) {
        self.authentication_deadline
            .update(|due| due.or_else(|| Some(clock::monotonic() + AUTHENTICATION_TIMEOUT)));
    }

    /// Waits while the connection is throttled by a quota. Returns false if it ends meanwhile.
    async fn wait_while_muted(&self) -> bool {
        let active_until = clock::monotonic() + MUTED_ACTIVE_MAX;
        while let Some(left) = self.quotas.muted_for() {
            if self.has_ended() || self.shard.stop.is_requested() {
                return false;
            }
            self.active_at
                .set(active_until.min(clock::monotonic() + left));
            tasks::sleep(left.min(MUTED_POLL_INTERVAL)).await;
        }
        true
    }

    /// Stops the reader and the writer. The kernel may still send data that is already queued.
    pub(crate) fn shut_down(&self) {
        self.end();
        // An error means that the peer has already closed the socket.
        drop(self.socket.shut_down(Shutdown::Both));
    }

    fn end(&self) {
        self.has_ended.set(true);
        if let Some(waker) = self.end_waker.take() {
            waker.wake();
        }
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.has_ended.get()
    }

    /// Waits until no further request will be read. Only for the response that the writer is awaiting.
    pub(crate) async fn ended(&self) {
        std::future::poll_fn(|context| {
            if self.has_ended.get() {
                return Poll::Ready(());
            }
            *self.end_waker.borrow_mut() = Some(context.waker().clone());
            Poll::Pending
        })
        .await;
    }

    /// Sets the deadline for the peer to send `bytes` more bytes. Zero clears it, while the broker is the one to
    /// act.
    fn set_receive_deadline(&self, bytes: usize) {
        let seconds = bytes as u64 / REQUEST_BYTES_PER_SECOND_MIN;
        let allowed = RECEIVE_TIMEOUT + Duration::from_secs(seconds);
        let due = (bytes > 0).then(|| clock::monotonic() + allowed);
        self.request_deadline.set(due);
    }

    /// Stops reading. Requests that were already read still get their responses.
    pub(crate) fn stop_reading(&self) {
        drop(self.socket.shut_down(Shutdown::Read));
    }

    /// Returns the reason to close this connection now, if any. `memory_is_stuck`: other requests are waiting for
    /// request memory.
    pub(crate) fn reason_to_close(
        &self,
        now: Duration,
        idle_max: Option<Duration>,
        memory_is_stuck: bool,
    ) -> Option<&'static str> {
        if memory_is_stuck && self.request_deadline.get().is_some_and(|due| now > due) {
            return Some("timed out receiving a request while other requests wait for memory");
        }
        if self
            .authentication_deadline
            .get()
            .is_some_and(|due| now > due)
        {
            return Some("authentication timed out");
        }
        let is_idle = idle_max.is_some_and(|idle_max| self.is_idle_for(idle_max, now));
        is_idle.then_some("idle for longer than connections.max.idle.ms")
    }

    fn is_idle_for(&self, time: Duration, now: Duration) -> bool {
        if now.saturating_sub(self.active_at.get()) <= time {
            return false;
        }
        // If the kernel query fails, count the connection as active: keeping an idle one is better than closing a
        // busy one.
        let idle_time = self
            .socket
            .stream()
            .and_then(|stream| idle_time(stream).ok());
        let idle_time = idle_time.unwrap_or_default();
        self.active_at.set(now.saturating_sub(idle_time));
        idle_time > time
    }
}

/// Why a connection ended, when it was not the peer's clean close.
#[derive(Debug, thiserror::Error)]
enum ConnectionError {
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error(transparent)]
    Close(#[from] api::CloseReason),
    #[error(transparent)]
    Handshake(#[from] HandshakeFailure),
    #[error("ssl.principal.mapping.rules has no rule for the name in the client certificate")]
    NoPrincipal,
    #[error(transparent)]
    Authentication(#[from] AuthenticationError),
}

/// Serves a socket that another shard has accepted.
pub(crate) fn take_over(shard: &Rc<Shard>, stream: TcpStream, peer: SocketAddr, listener: usize) {
    match Socket::from_std(stream) {
        Ok(socket) => open(shard, socket, peer, listener),
        Err(error) => {
            tracing::debug!(%peer, %error, "connection ended");
            shard.release_connection(peer.ip(), listener);
        }
    }
}

/// Serves an accepted socket on this shard.
pub(crate) fn open(shard: &Rc<Shard>, socket: Socket, peer: SocketAddr, listener: usize) {
    let connection = Rc::new(Connection {
        shard: Rc::clone(shard),
        peer,
        listener,
        client_software: RefCell::default(),
        current_request: Cell::new(RequestInfo::new(ApiKey::ApiVersions, 0)),
        client_id: RefCell::default(),
        heartbeating_broker: Cell::new(None),
        caller: RefCell::new(Rc::new(Caller::new(Principal::anonymous(), peer.ip()))),
        authentication_deadline: Cell::new(None),
        classifier: Classifier::new(role_of(shard, listener)),
        authorized_topics: AuthorizedTopics::default(),
        quotas: Quotas::default(),
        share_sessions: RefCell::default(),
        tls_error: Cell::new(None),
        socket,
        active_at: Cell::new(clock::monotonic()),
        request_deadline: Cell::new(None),
        has_ended: Cell::new(false),
        end_waker: RefCell::default(),
    });
    tasks::spawn_unboxed(serve(connection)).detach();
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

async fn serve(connection: Rc<Connection>) {
    let shard = Rc::clone(&connection.shard);
    let registered = shard
        .clients
        .connections
        .borrow_mut()
        .insert(Rc::clone(&connection));
    shard
        .meters
        .borrow_mut()
        .connections_of(connection.listener)
        .opened += 1;
    if shard.stop.is_requested() {
        connection.stop_reading(); // accepted before the shutdown, handed over after it
    }
    let security = shard.clients.security.load().listeners[connection.listener].clone();
    if security.sasl.is_some() {
        connection.start_authentication_timer();
    }
    if let Some((read_half, write_half)) = open_transport(&connection, &security).await {
        serve_requests(
            &connection,
            read_half,
            write_half,
            security.sasl.map(SaslAuthenticator::new),
        )
        .await;
    }
    connection.shut_down();
    for session in connection.share_sessions.take().into_all() {
        Box::pin(leader::leave(&shard, &session, false)).await;
    }
    if let Some(broker) = connection.heartbeating_broker.take() {
        check_if_dead(&shard, broker);
    }
    shard.clients.connections.borrow_mut().remove(registered);
    shard
        .meters
        .borrow_mut()
        .connections_of(connection.listener)
        .closed += 1;
    shard.release_connection(connection.peer.ip(), connection.listener);
}

/// Performs the TLS handshake if the listener has TLS, and returns the receiving and sending halves.
async fn open_transport(
    connection: &Rc<Connection>,
    security: &ListenerSecurity,
) -> Option<(ReadHalf, WriteHalf)> {
    let (shard, socket) = (&connection.shard, &connection.socket);
    let Some(server) = &security.tls else {
        let read_half = ReadHalf::plaintext(&shard.ring, socket);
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
    }
    Some((read_half, write_half))
}

async fn serve_requests(
    connection: &Rc<Connection>,
    read_half: ReadHalf,
    write_half: WriteHalf,
    authenticator: Option<Box<SaslAuthenticator>>,
) {
    let responses_max = connection.shard.settings.limits.connection_requests_max as usize;
    let (reader_end, writer_end) = ResponseQueue::pair(responses_max);
    let writer_connection = Rc::clone(connection);
    let writer = tasks::spawn_finisher(async move {
        let writing = pin!(write_responses(&writer_connection, writer_end, write_half));
        writer_connection.quotas.timed(writing).await;
    });
    let ended = connection
        .quotas
        .timed(pin!(read_requests(
            connection,
            read_half,
            authenticator,
            &reader_end
        )))
        .await;
    if let Err(ConnectionError::Frame(FrameError::Receive(ReceiveError::Record(tls_error)))) =
        &ended
    {
        connection.tls_error.set(Some(*tls_error));
    }
    reader_end.close();
    connection.end();
    if let Err(error) = ended {
        log_end(connection, &error);
    }
    writer.await;
    reader_end.finish_produces().await;
}

async fn read_requests(
    connection: &Rc<Connection>,
    read_half: ReadHalf,
    mut authenticator: Option<Box<SaslAuthenticator>>,
    response_queue: &ResponseQueue,
) -> Result<(), ConnectionError> {
    let shard = &connection.shard;
    let bytes_max = shard.settings.limits.request_bytes_max as usize;
    let mut frames = FrameReader::new(shard, read_half, bytes_max);
    let is_muted = || connection.quotas.muted_for().is_some();
    while response_queue.has_room().await && (!is_muted() || connection.wait_while_muted().await) {
        frames.sasl_bytes_max = authenticator
            .as_ref()
            .and_then(|authenticator| authenticator.bytes_max());
        let set_deadline = |bytes| connection.set_receive_deadline(bytes);
        let next = frames.next(&connection.classifier, set_deadline).await;
        let frame = match (next, &mut authenticator) {
            (Ok(None), _) => break,
            (Ok(Some(frame)), Some(authenticator))
                if !authenticator.is_authenticated_for(&frame) =>
            {
                match Box::pin(authenticator.authenticate(connection, frame, response_queue))
                    .await?
                {
                    Some(request) => request,
                    None => continue,
                }
            }
            (Ok(Some(frame)), _) => frame,
            (Err(FrameError::Length(error)), Some(authenticator))
                if authenticator.bytes_max().is_some() =>
            {
                let failure = AuthenticationError::delayed(&error.to_string(), None);
                return Err(authenticator.reject(failure, response_queue).await.into());
            }
            (Err(error), _) => return Err(error.into()),
        };
        // A fetch response may have muted the connection while this request was being read.
        if is_muted() && !connection.wait_while_muted().await {
            break;
        }
        let received = clock::monotonic();
        let mut begun = received;
        if !api::overlaps_produces(&frame) {
            if !response_queue.produces_are_done().await {
                return Ok(());
            }
            begun = clock::monotonic();
        }
        // Boxed: the next request of any connection reuses the allocation while it is still in the CPU cache.
        let result = Box::pin(api::handle(connection, frame)).await?;
        let handled = clock::monotonic();
        let ready = matches!(result, api::HandlerResult::Ready(_)).then_some(handled);
        response_queue.push(
            Some(Timing {
                request: connection.current_request.get(),
                received,
                begun,
                handled,
                ready,
            }),
            result,
        );
    }
    Ok(())
}

async fn write_responses(
    connection: &Connection,
    response_queue: ResponseQueue,
    mut write_half: WriteHalf,
) {
    let mut next = response_queue.next().await;
    while let Some(outcome) = next {
        let mut sending = None;
        next = match outcome {
            Outcome::Respond(mut response) => {
                let unsent = append_ready_responses(&mut response, &response_queue).await;
                sending = Some(clock::monotonic());
                let sent = future::or(
                    response.send(&connection.shard, &mut write_half),
                    response_queue.keep_polling(),
                );
                if sent.await.is_err() {
                    break;
                }
                unsent
            }
            Outcome::NoResponse => None,
            Outcome::Close(reason) => {
                log_end(connection, &reason.into());
                break;
            }
        };
        let now = clock::monotonic();
        response_queue.sent(|timing| {
            meters::record_response(connection, &timing, &(sending.unwrap_or(now)..now))
        });
        if next.is_none() {
            next = response_queue.next().await;
        }
    }
    response_queue.close();
    write_half
        .end(&connection.shard, connection.tls_error.take())
        .await;
    if connection.authentication_deadline.get().is_some() && connection.has_ended() {
        Box::pin(handshake::linger(&connection.shard, &connection.socket)).await;
    }
    connection.shut_down();
}

/// Appends the responses that are ready to `first`. Separate sends would cost a turn of the event loop each for a
/// client with several requests in flight. Returns an outcome that cannot be sent with them.
async fn append_ready_responses(
    first: &mut Response,
    response_queue: &ResponseQueue,
) -> Option<Outcome> {
    while first.has_room() {
        match response_queue.try_next().await? {
            Outcome::Respond(response) => first.parts.extend(response.parts),
            Outcome::NoResponse => {}
            close @ Outcome::Close(_) => return Some(close),
        }
    }
    None
}

/// Logs why the broker closed a connection. A disconnect by the peer is logged only at DEBUG.
fn log_end(connection: &Connection, error: &ConnectionError) {
    let peer = connection.peer;
    match error {
        ConnectionError::Frame(
            FrameError::Truncated | FrameError::Receive(ReceiveError::Io(_)),
        )
        | ConnectionError::Handshake(HandshakeFailure::Disconnected | HandshakeFailure::Io(_)) => {
            tracing::debug!(%peer, %error, "connection ended");
        }
        ConnectionError::Frame(
            FrameError::Length(_) | FrameError::Receive(_) | FrameError::Evicted,
        )
        | ConnectionError::Handshake(_)
        | ConnectionError::NoPrincipal
        | ConnectionError::Authentication(_)
        | ConnectionError::Close(_) => close_log::closed(peer, error),
    }
}
