//! One client connection: reads requests, dispatches them, and sends the responses in order. Shell.
//!
//! This is the first step of the produce and fetch paths. Two tasks run on the connection's shard. The reader takes
//! a frame off the socket and calls `api::handle`, which returns as soon as the next request may be read. The
//! writer awaits the responses in request order. Malformed input closes only this connection. A follower's connection
//! may move to another shard between two requests (`handover`).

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

use super::socket_memory::{self, SocketBuffers};
use crate::api::common::authorization::AuthorizedTopics;
use crate::api::controller::check_if_dead;
use crate::api::{self, CloseReason, Handling, Outcome};
use crate::load::counters::TrafficCounter;
use crate::load::sampler;
use crate::metrics::meters;
use crate::metrics::timing::{RequestInfo, Timing};
use crate::net::affinity::Affinity;
use crate::net::broker_memory::BrokerPermit;
use crate::net::client_quotas::Quotas;
use crate::net::close_log;
use crate::net::frames::{Frame, FrameError, FrameReader};
use crate::net::handover::{self, Departure, DetachedStreams};
use crate::net::handshake::{self, HandshakeFailure, TlsConnection};
use crate::net::idle_time::{idle_time, is_closed_by_peer};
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
/// How often a connection that waits for its responses, and so is not read, checks whether its peer has closed it.
const CLOSE_POLL_INTERVAL: Duration = Duration::from_secs(1);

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
    pub(crate) traffic: TrafficCounter,
    pub(crate) share_sessions: RefCell<Sessions>,
    /// The current request is behind others whose responses have not been sent.
    pub(crate) is_pipelined: Cell<bool>,
    /// Counts the requests from the first pipelined fetch of a follower on. Each ends the wait of the fetch before it.
    follower_requests: Cell<u64>,
    /// The broker has closed it. If only the peer has, the requests that it sent before are still served.
    is_shut_down: Cell<bool>,
    /// Its writer has a response, as opposed to waiting for one.
    pub(super) is_sending: Cell<bool>,
    /// The permit with which the response to the current request was built.
    pub(crate) response_permit: Cell<Option<BrokerPermit>>,
    /// The error in the TLS records that the client has sent, if any.
    tls_error: Cell<Option<RecordError>>,
    /// Set once a follower has fetched on it.
    pub(super) affinity: RefCell<Option<Box<Affinity>>>,
    /// The reader has stopped because another shard is to continue.
    is_leaving: Cell<bool>,
    #[cfg(test)]
    pub(crate) has_moved_here: Cell<bool>,
    pub(super) socket: Socket,
    pub(super) buffers: SocketBuffers,
    /// The last known activity. It is refreshed from the kernel when it is older than the idle timeout.
    active_at: Cell<Duration>,
    /// The deadline for the next part of a partly received request.
    request_deadline: Cell<Option<Duration>>,
    /// Set when no further request will be read. Delayed requests then complete with what they have.
    has_ended: Cell<bool>,
    /// Wakes the writer if it waits for a response that completes when the connection ends.
    end_waker: RefCell<Option<Waker>>,
}

/// What is known of a connection's peer. It moves with the connection.
pub(super) struct Client {
    peer: SocketAddr,
    listener: usize,
    principal: Principal,
    software: (String, String),
    classifier: Classifier,
    affinity: Option<Box<Affinity>>,
}

/// The state of a connection's reader and writer.
pub(super) struct Streams {
    pub(super) read_half: ReadHalf,
    pub(super) write_half: WriteHalf,
    pub(super) authenticator: Option<Box<SaslAuthenticator>>,
    /// A request that another shard has read.
    pub(super) request: Option<Box<Frame>>,
}

impl Connection {
    fn new(shard: &Rc<Shard>, socket: Socket, client: Client) -> Rc<Self> {
        Rc::new(Self {
            shard: Rc::clone(shard),
            peer: client.peer,
            listener: client.listener,
            client_software: RefCell::new(client.software),
            current_request: Cell::new(RequestInfo::new(ApiKey::ApiVersions, 0)),
            client_id: RefCell::default(),
            heartbeating_broker: Cell::new(None),
            caller: RefCell::new(Rc::new(Caller::new(client.principal, client.peer.ip()))),
            authentication_deadline: Cell::new(None),
            classifier: client.classifier,
            authorized_topics: AuthorizedTopics::default(),
            quotas: Quotas::default(),
            traffic: TrafficCounter::default(),
            share_sessions: RefCell::default(),
            is_pipelined: Cell::new(false),
            follower_requests: Cell::new(0),
            is_shut_down: Cell::new(false),
            is_sending: Cell::new(false),
            response_permit: Cell::new(None),
            tls_error: Cell::new(None),
            affinity: RefCell::new(client.affinity),
            is_leaving: Cell::new(false),
            #[cfg(test)]
            has_moved_here: Cell::new(false),
            socket,
            buffers: SocketBuffers::default(),
            active_at: Cell::new(clock::monotonic()),
            request_deadline: Cell::new(None),
            has_ended: Cell::new(false),
            end_waker: RefCell::default(),
        })
    }

    pub(super) fn client(&self) -> Client {
        Client {
            peer: self.peer,
            listener: self.listener,
            principal: self.caller().principal.clone(),
            software: self.client_software.borrow().clone(),
            classifier: self.classifier.clone(),
            affinity: self.affinity.borrow().clone(),
        }
    }

    /// Whether it was accepted on a controller listener.
    pub(crate) fn is_controller_listener(&self) -> bool {
        self.shard.settings.listeners[self.listener].controller
    }

    pub(crate) fn set_current_request(&self, key: ApiKey, header: &RequestHeader) {
        self.current_request
            .set(RequestInfo::new(key, header.correlation_id));
    }

    /// Whether its latest request was an offset commit.
    pub(crate) fn is_committing(&self) -> bool {
        self.current_request.get().key == ApiKey::OffsetCommit
    }

    fn requests_max(&self) -> u32 {
        let limits = &self.shard.settings.limits;
        if self.is_committing() {
            limits.connection_commits_max
        } else {
            limits.connection_requests_max
        }
    }

    pub(crate) fn set_client_id(&self, header: &RequestHeader) {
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

    pub(super) fn count_authentication(&self) {
        let mut meters = self.shard.meters.borrow_mut();
        meters.connections_of(self.listener).authentications += 1;
    }

    pub(super) fn start_authentication_timer(&self) {
        self.authentication_deadline
            .update(|due| due.or_else(|| Some(clock::monotonic() + AUTHENTICATION_TIMEOUT)));
    }

    /// Waits while the connection is throttled by a quota. Returns false if it is shut down meanwhile, or if the peer has
    /// closed it and no request is left.
    async fn wait_while_muted(&self, mut has_request: impl AsyncFnMut() -> bool) -> bool {
        let active_until = clock::monotonic() + MUTED_ACTIVE_MAX;
        while let Some(left) = self.quotas.muted_for() {
            if self.is_shut_down.get() || self.shard.stop.is_requested() {
                return false;
            }
            if self.socket.stream().is_some_and(is_closed_by_peer) && !has_request().await {
                return false;
            }
            self.active_at
                .set(active_until.min(clock::monotonic() + left));
            tasks::sleep(left.min(MUTED_POLL_INTERVAL)).await;
        }
        true
    }

    /// Waits for earlier `responses`. If the peer closes the connection meanwhile, delayed requests complete.
    async fn wait_for_responses(&self, responses: impl Future<Output = bool>) -> bool {
        let watch_peer = async {
            loop {
                tasks::sleep(CLOSE_POLL_INTERVAL).await;
                if self.socket.stream().is_some_and(is_closed_by_peer) {
                    self.end();
                }
            }
        };
        future::or(responses, watch_peer).await
    }

    /// Stops the reader and the writer. The kernel may still send data that is already queued.
    pub(crate) fn shut_down(&self) {
        self.is_shut_down.set(true);
        self.end();
        // An error means that the peer has already closed the socket.
        drop(self.socket.shut_down(Shutdown::Both));
    }

    fn end(&self) {
        self.has_ended.set(true);
        self.wake_delayed_request();
    }

    /// Begins to number the requests, unless that has happened before, and returns the number of the current one.
    pub(crate) fn number_follower_requests(&self) -> u64 {
        self.follower_requests.update(|number| number.max(1));
        self.follower_requests.get()
    }

    pub(crate) fn has_request_after(&self, number: u64) -> bool {
        self.follower_requests.get() > number
    }

    fn is_pipelining_follower(&self) -> bool {
        self.follower_requests.get() > 0
    }

    fn wake_delayed_request(&self) {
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

    pub(super) fn is_idle_for(&self, time: Duration, now: Duration) -> bool {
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
    Close(#[from] CloseReason),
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
        software: Default::default(),
        classifier: Classifier::new(role_of(shard, listener)),
        affinity: None,
    };
    shard.meters.borrow_mut().connections_of(listener).opened += 1;
    tasks::spawn_unboxed(serve(Connection::new(shard, socket, client), None)).detach();
}

/// Serves a connection that has moved here from another shard.
pub(super) fn resume(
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

/// Reads and handles requests until the connection ends, or is to move to another shard.
async fn read_requests(
    connection: &Rc<Connection>,
    read_half: ReadHalf,
    mut authenticator: Option<Box<SaslAuthenticator>>,
    first: Option<Box<Frame>>,
    response_queue: &ResponseQueue,
) -> Result<Option<Box<Departure>>, ConnectionError> {
    if let Some(frame) = first {
        dispatch(connection, *frame, response_queue).await?;
    }
    let shard = &connection.shard;
    let bytes_max = shard.settings.limits.request_bytes_max as usize;
    let mut frames = FrameReader::new(shard, read_half, bytes_max);
    let is_muted = || connection.quotas.muted_for().is_some();
    loop {
        let requests_max = connection.requests_max();
        if !response_queue.has_room(requests_max)
            && !connection
                .wait_for_responses(response_queue.room(requests_max))
                .await
        {
            break;
        }
        let has_request = async || frames.has_more().await;
        if is_muted() && !Box::pin(connection.wait_while_muted(has_request)).await {
            break;
        }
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
        if is_muted() && !connection.wait_while_muted(async || true).await {
            break;
        }
        if connection.is_pipelining_follower() {
            connection.follower_requests.update(|number| number + 1);
            connection.wake_delayed_request();
        }
        if let Some(destination) = handover::destination(connection, &frame) {
            return Ok(Some(Box::new(Departure {
                destination,
                request: frame.bytes,
                read_half: frames.into_read_half(),
                authenticator,
            })));
        }
        dispatch(connection, frame, response_queue).await?;
    }
    Ok(None)
}

/// Handles a request and queues its response. Drops it if the writer is gone.
async fn dispatch(
    connection: &Rc<Connection>,
    frame: Frame,
    response_queue: &ResponseQueue,
) -> Result<(), ConnectionError> {
    let received = clock::latest_nanos();
    let mut begun = received;
    if !api::overlaps_writes(connection, &frame) {
        let writes = response_queue.writes_are_done();
        if !connection.wait_for_responses(writes).await {
            return Ok(());
        }
        begun = clock::monotonic_nanos();
    }
    connection.is_pipelined.set(!response_queue.is_empty());
    let mut result = match api::handle(connection, frame)? {
        Handling::Done(result) => result,
        Handling::Running(mut result) => {
            let api = connection.current_request.get().key.name();
            let named = future::poll_fn(|context| {
                tasks::name_step(api);
                result.as_mut().poll(context)
            });
            named.await?
        }
    };
    let handled = clock::monotonic_nanos();
    let timing = Timing {
        request: connection.current_request.get(),
        received,
        begun,
        handled,
        ready: matches!(result, api::HandlerResult::Ready(_)).then_some(handled),
    };
    let unsent = timing.ready.and_then(|_| {
        let queued = &connection.shard.clients.queued_responses;
        queued.count(
            connection,
            result.held_bytes(),
            connection.response_permit.take(),
        )
    });
    let waiting_requests = &connection.shard.clients.waiting_requests;
    let may_read_on = !connection.is_pipelined.get()
        || connection.is_pipelining_follower()
        || result.charge_if_pending(waiting_requests);
    response_queue.push(Some(timing), result);
    if let Some(unsent) = unsent {
        response_queue.count_last(unsent);
    }
    if !may_read_on {
        Box::pin(connection.wait_for_responses(response_queue.room(1))).await;
    }
    Ok(())
}

/// Sends the responses and closes the connection. Returns the write half instead if the connection is to move.
async fn write_responses(
    connection: &Rc<Connection>,
    response_queue: ResponseQueue,
    mut write_half: WriteHalf,
) -> Option<WriteHalf> {
    if send_all(connection, &response_queue, &mut write_half).await && connection.is_leaving.get() {
        return Some(write_half);
    }
    response_queue.close();
    response_queue.discard_responses();
    write_half
        .end(&connection.shard, connection.tls_error.take())
        .await;
    if connection.authentication_deadline.get().is_some() && connection.has_ended() {
        Box::pin(handshake::linger(&connection.shard, &connection.socket)).await;
    }
    connection.shut_down();
    None
}

/// Sends responses until the queue is closed and empty. Returns false if the connection must close before that.
async fn send_all(
    connection: &Rc<Connection>,
    response_queue: &ResponseQueue,
    write_half: &mut WriteHalf,
) -> bool {
    let mut next = response_queue.next().await;
    while let Some(outcome) = next {
        let mut sending = None;
        next = match outcome {
            Outcome::Respond(mut response) => {
                let unsent = append_ready_responses(&mut response, response_queue).await;
                sending = Some(clock::latest_nanos());
                let responses = &connection.shard.clients.sending_responses;
                let _counted = responses.count(connection, response.held_bytes(), None);
                socket_memory::limit_unsent(connection);
                let sent = pin!(response.send(&connection.shard, write_half));
                let sent = future::or(sent, response_queue.keep_polling());
                connection.is_sending.set(true);
                if sent.await.is_err() {
                    return false;
                }
                connection.is_sending.set(false);
                unsent
            }
            Outcome::NoResponse => None,
            Outcome::Close(reason) => {
                log_end(connection, &reason.into());
                return false;
            }
        };
        let now = clock::monotonic_nanos();
        response_queue.sent(|timing| {
            meters::record_response(connection, &timing, &(sending.unwrap_or(now)..now))
        });
        if next.is_none() {
            next = response_queue.next().await;
        }
    }
    true
}

/// Appends the responses that are ready to `first`. Separate sends would cost a turn of the event loop each for a
/// client with several requests in flight. Returns an outcome that cannot be sent with them.
async fn append_ready_responses(
    first: &mut Response,
    response_queue: &ResponseQueue,
) -> Option<Outcome> {
    while response_queue.has_more() && first.has_room() {
        match response_queue.try_next().await? {
            Outcome::Respond(response) => first.append(response),
            Outcome::NoResponse => {}
            close @ Outcome::Close(_) => return Some(close),
        }
    }
    None
}

/// Logs why the broker closed a connection. A disconnect by the peer is logged only at DEBUG.
fn log_end(connection: &Connection, error: &ConnectionError) {
    let peer = connection.peer;
    if matches!(
        error,
        ConnectionError::Handshake(HandshakeFailure::Rejected(_))
            | ConnectionError::NoPrincipal
            | ConnectionError::Authentication(_)
    ) {
        let mut meters = connection.shard.meters.borrow_mut();
        meters
            .connections_of(connection.listener)
            .failed_authentications += 1;
    }
    match error {
        ConnectionError::Frame(
            FrameError::Truncated | FrameError::Receive(ReceiveError::Io(_)),
        )
        | ConnectionError::Close(CloseReason::FetchAbandoned)
        | ConnectionError::Handshake(HandshakeFailure::Disconnected | HandshakeFailure::Io(_)) => {
            tracing::debug!(%peer, %error, "connection ended");
        }
        // The reason names the client.
        ConnectionError::Close(CloseReason::Outdated { .. }) => close_log::closed(peer, error),
        ConnectionError::Frame(
            FrameError::Length(_) | FrameError::Receive(_) | FrameError::Evicted,
        )
        | ConnectionError::Handshake(_)
        | ConnectionError::NoPrincipal
        | ConnectionError::Authentication(_)
        | ConnectionError::Close(_) => {
            let client_id = connection.client_id.borrow();
            let client_id = Some(client_id.as_str()).filter(|id| !id.is_empty());
            close_log::closed_client(peer, client_id, error);
        }
    }
}
