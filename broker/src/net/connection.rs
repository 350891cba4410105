//! One client connection: reads requests, has them answered, sends the answers in order. Shell.
//!
//! First step of both walks. Two tasks of the shard that accepted it: the reader takes a frame off
//! the socket and asks `api::answer`, which returns as soon as the next request may be read; the
//! writer awaits the answers in request order. Bad bytes close this connection and no other.

use std::cell::{Cell, RefCell};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::pin::pin;
use std::rc::Rc;
use std::task::{Poll, Waker};
use std::time::Duration;

use futures_lite::future;
use protocol::api_key::ApiKey;
use protocol::frame::RequestHeader;
use runtime::clock;
use runtime::ring::Socket;
use runtime::tasks;
use tls::RecordError;

use crate::api::controller::look_for;
use crate::api::rights::Granted;
use crate::api::{self, Outcome};
use crate::metrics::meters;
use crate::metrics::timing::{Taken, Timing};
use crate::net::close_log;
use crate::net::frames::{FrameError, FrameReader};
use crate::net::handshake::{self, HandshakeFailure, Secured};
use crate::net::inlet::{Inlet, ReceiveError};
use crate::net::login::Login;
use crate::net::outbox::Outbox;
use crate::net::outlet::Outlet;
use crate::net::request_class::{Classifier, ListenerRole};
use crate::net::response::Response;
use crate::net::silence::silence;
use crate::quorum::dead_broker::HeardBroker;
use crate::quota::client::Quotas;
use crate::security::ListenerSecurity;
use crate::security::audit::one_line;
use crate::security::login::Failure;
use crate::security::principal::{Caller, Principal};
use crate::shard::Shard;
use crate::share::leader;
use crate::share::session::Sessions;

/// While others wait for the memory that a request holds, what is awaited of it must come within this time, plus its
/// time at the slowest rate.
const REQUEST_TIME: Duration = Duration::from_secs(30);
const REQUEST_BYTES_PER_SECOND_MIN: u64 = 64 * 1024;

/// The next look at the connections after this time closes one that has not logged in.
const LOGIN_TIME: Duration = Duration::from_secs(25);
/// How often a muted connection looks whether it is to end.
const MUTED_STEP: Duration = Duration::from_millis(500);
/// Who is muted for longer counts as idle: it may be gone long before it is read again.
const MUTED_ACTIVE_MAX: Duration = Duration::from_secs(600);

/// A client connection and what the broker knows of it.
pub(crate) struct Connection {
    pub(crate) shard: Rc<Shard>,
    pub(crate) peer: SocketAddr,
    /// Index of the listener it came in on: clients are told that listener's address.
    pub(crate) listener: usize,
    /// Name and version of the client's software, once it has told them.
    pub(crate) client_software: RefCell<(String, String)>,
    /// Its last request, and the beginning of the client id in it.
    pub(crate) taken: Cell<Taken>,
    pub(crate) client_id: RefCell<String>,
    /// The broker whose heartbeats come on it.
    pub(crate) heard_broker: Cell<Option<HeardBroker>>,
    /// Anonymous until a certificate or a login says who it is.
    caller: RefCell<Rc<Caller>>,
    /// When the login that is under way must be complete.
    login_due: Cell<Option<Duration>>,
    pub(crate) classifier: Classifier,
    pub(crate) granted: Granted,
    pub(crate) quotas: Quotas,
    pub(crate) share_sessions: RefCell<Sessions>,
    /// What was wrong with the records that the client has sent.
    fault: Cell<Option<RecordError>>,
    socket: Socket,
    /// When bytes last moved, as far as known: the kernel is asked when that is long ago.
    active_at: Cell<Duration>,
    /// When the part of a request that is awaited must be there.
    request_due: Cell<Option<Duration>>,
    /// No further request is read: what waits for more than it has is answered now.
    has_ended: Cell<bool>,
    /// The writer, while it waits for an answer that the end would bring about.
    awaits_end: RefCell<Option<Waker>>,
}

impl Connection {
    /// Whether it came in on a listener for the nodes of the cluster.
    pub(crate) fn is_of_controller(&self) -> bool {
        self.shard.settings.listeners[self.listener].controller
    }

    pub(crate) fn takes(&self, key: ApiKey, header: &RequestHeader) {
        self.taken.set(Taken::new(key, header.correlation_id));
        meters::short(header.client_id.as_deref().unwrap_or_default())
            .clone_into(&mut self.client_id.borrow_mut());
    }

    pub(crate) fn caller(&self) -> Rc<Caller> {
        Rc::clone(&self.caller.borrow())
    }

    pub(super) fn belongs_to(&self, principal: Principal) {
        tracing::debug!(peer = %self.peer, "connection of {}", one_line(&principal));
        self.caller
            .replace(Rc::new(Caller::new(principal, self.peer.ip())));
        self.login_due.set(None);
    }

    pub(super) fn awaits_login(&self) {
        self.login_due
            .update(|due| due.or_else(|| Some(clock::monotonic() + LOGIN_TIME)));
    }

    /// Waits while a quota mutes it; false when it has ended meanwhile.
    async fn rest(&self) -> bool {
        let active_until = clock::monotonic() + MUTED_ACTIVE_MAX;
        while let Some(left) = self.quotas.muted_for() {
            if self.has_ended() || self.shard.stop.is_requested() {
                return false;
            }
            self.active_at
                .set(active_until.min(clock::monotonic() + left));
            tasks::sleep(left.min(MUTED_STEP)).await;
        }
        true
    }

    /// Makes both tasks end; what is already queued may still be sent by the kernel.
    pub(crate) fn shut_down(&self) {
        self.end();
        // an error means that the peer was faster
        drop(self.socket.shut_down(Shutdown::Both));
    }

    fn end(&self) {
        self.has_ended.set(true);
        if let Some(waker) = self.awaits_end.take() {
            waker.wake();
        }
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.has_ended.get()
    }

    /// Waits until no further request is read. For the answer that the writer awaits.
    pub(crate) async fn ended(&self) {
        std::future::poll_fn(|context| {
            if self.has_ended.get() {
                return Poll::Ready(());
            }
            *self.awaits_end.borrow_mut() = Some(context.waker().clone());
            Poll::Pending
        })
        .await;
    }

    /// The peer has to send this many bytes now; none while it is our turn.
    fn awaits(&self, bytes: usize) {
        let seconds = bytes as u64 / REQUEST_BYTES_PER_SECOND_MIN;
        let allowed = REQUEST_TIME + Duration::from_secs(seconds);
        let due = (bytes > 0).then(|| clock::monotonic() + allowed);
        self.request_due.set(due);
    }

    /// Stops reading; requests already read are still answered.
    pub(crate) fn stop_reading(&self) {
        drop(self.socket.shut_down(Shutdown::Read));
    }

    /// Why this connection should be cut now, if it should. `memory_is_stuck`: others wait for what its request holds.
    pub(crate) fn overdue(
        &self,
        now: Duration,
        idle_max: Option<Duration>,
        memory_is_stuck: bool,
    ) -> Option<&'static str> {
        if memory_is_stuck && self.request_due.get().is_some_and(|due| now > due) {
            return Some("its request makes no progress, and others wait for memory");
        }
        if self.login_due.get().is_some_and(|due| now > due) {
            return Some("its login takes too long");
        }
        let is_idle = idle_max.is_some_and(|idle_max| self.is_silent_for(idle_max, now));
        is_idle.then_some("it was idle for connections.max.idle.ms")
    }

    fn is_silent_for(&self, time: Duration, now: Duration) -> bool {
        if now.saturating_sub(self.active_at.get()) <= time {
            return false;
        }
        // without an answer of the kernel it counts as active: better one too many than one cut in its work
        let silence = self.socket.stream().and_then(|it| silence(it).ok());
        let silence = silence.unwrap_or_default();
        self.active_at.set(now.saturating_sub(silence));
        silence > time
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
    #[error("ssl.principal.mapping.rules has no rule for the name in its certificate")]
    NoUser,
    #[error(transparent)]
    Login(#[from] Failure),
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
        taken: Cell::new(Taken::new(ApiKey::ApiVersions, 0)),
        client_id: RefCell::default(),
        heard_broker: Cell::new(None),
        caller: RefCell::new(Rc::new(Caller::new(Principal::anonymous(), peer.ip()))),
        login_due: Cell::new(None),
        classifier: Classifier::new(role_of(shard, listener)),
        granted: Granted::default(),
        quotas: Quotas::default(),
        share_sessions: RefCell::default(),
        fault: Cell::new(None),
        socket,
        active_at: Cell::new(clock::monotonic()),
        request_due: Cell::new(None),
        has_ended: Cell::new(false),
        awaits_end: RefCell::default(),
    });
    tasks::spawn(serve(connection)).detach();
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
    let count = |which: usize| {
        shard
            .meters
            .borrow_mut()
            .connections
            .entry(connection.listener)
            .or_default()[which] += 1
    };
    count(0);
    if shard.stop.is_requested() {
        connection.stop_reading(); // accepted before the stop, handed over after it
    }
    let security = shard.clients.security.load().listeners[connection.listener].clone();
    if security.logins.is_some() {
        connection.awaits_login();
    }
    if let Some((inlet, outlet)) = secure(&connection, &security).await {
        serve_requests(&connection, inlet, outlet, security.logins.map(Login::new)).await;
    }
    connection.shut_down();
    for session in connection.share_sessions.take().into_all() {
        Box::pin(leader::leave(&shard, &session, false)).await;
    }
    if let Some(broker) = connection.heard_broker.take() {
        look_for(&shard, broker);
    }
    shard.clients.connections.borrow_mut().remove(registered);
    count(1);
    shard.release_connection(connection.peer.ip(), connection.listener);
}

/// The two halves of a connection, when it may send requests.
async fn secure(
    connection: &Rc<Connection>,
    security: &ListenerSecurity,
) -> Option<(Inlet, Outlet)> {
    let (shard, socket) = (&connection.shard, &connection.socket);
    let Some(server) = &security.tls else {
        let inlet = Inlet::clear(&shard.ring, socket);
        return Some((inlet, Outlet::Clear(socket.clone())));
    };
    // in a box: the connections without TLS are small
    let secured = match Box::pin(handshake::secure(shard, socket, server)).await {
        Ok(secured) => secured,
        Err(error) => {
            log_end(connection, &error.into());
            return None;
        }
    };
    let Secured {
        inlet,
        outlet,
        certificate,
    } = secured;
    // where there are logins a certificate names nobody
    if security.logins.is_none() {
        let Some(user) = server.user_of(certificate.as_deref()) else {
            log_end(connection, &ConnectionError::NoUser);
            return None;
        };
        connection.belongs_to(user);
    }
    Some((inlet, outlet))
}

async fn serve_requests(
    connection: &Rc<Connection>,
    inlet: Inlet,
    outlet: Outlet,
    login: Option<Box<Login>>,
) {
    let answers_max = connection.shard.settings.limits.connection_requests_max as usize;
    let (reader_end, writer_end) = Outbox::pair(answers_max);
    let of_writer = Rc::clone(connection);
    let writer = tasks::spawn_finisher(async move {
        let writing = pin!(write_answers(&of_writer, writer_end, outlet));
        of_writer.quotas.timed(writing).await;
    });
    let ended = connection
        .quotas
        .timed(pin!(read_requests(connection, inlet, login, &reader_end)))
        .await;
    if let Err(ConnectionError::Frame(FrameError::Receive(ReceiveError::Record(fault)))) = &ended {
        connection.fault.set(Some(*fault));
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
    inlet: Inlet,
    mut login: Option<Box<Login>>,
    outbox: &Outbox,
) -> Result<(), ConnectionError> {
    let shard = &connection.shard;
    let bytes_max = shard.settings.limits.request_bytes_max as usize;
    let mut frames = FrameReader::new(shard, inlet, bytes_max);
    let is_muted = || connection.quotas.muted_for().is_some();
    while outbox.has_room().await && (!is_muted() || connection.rest().await) {
        frames.login_bytes_max = login.as_ref().and_then(|login| login.bytes_max());
        let awaits = |bytes| connection.awaits(bytes);
        let frame = match (
            frames.next(&connection.classifier, awaits).await,
            &mut login,
        ) {
            (Ok(None), _) => break,
            (Ok(Some(frame)), Some(login)) if !login.passes(&frame) => {
                match Box::pin(login.take(connection, frame, outbox)).await? {
                    Some(request) => request,
                    None => continue,
                }
            }
            (Ok(Some(frame)), _) => frame,
            (Err(FrameError::Length(error)), Some(login)) if login.bytes_max().is_some() => {
                return Err(login
                    .refuse(Failure::delayed(&error.to_string(), None), outbox)
                    .await
                    .into());
            }
            (Err(error), _) => return Err(error.into()),
        };
        // the answer to a fetch may have muted it while this one was awaited
        if is_muted() && !connection.rest().await {
            break;
        }
        let [received, mut begun] = [clock::monotonic(); 2];
        if !api::overlaps_produces(&frame) {
            if !outbox.produces_are_done().await {
                return Ok(());
            }
            begun = clock::monotonic();
        }
        // in a box, which the next request of any connection gets again while it is still in the cache
        let answer = Box::pin(api::answer(connection, frame)).await?;
        let handled = clock::monotonic();
        let ready = matches!(answer, api::Answer::Ready(_)).then_some(handled);
        outbox.push(
            Some(Timing {
                taken: connection.taken.get(),
                received,
                begun,
                handled,
                ready,
            }),
            answer,
        );
    }
    Ok(())
}

async fn write_answers(connection: &Connection, outbox: Outbox, mut outlet: Outlet) {
    let mut next = outbox.next().await;
    while let Some(outcome) = next {
        let mut sending = None;
        next = match outcome {
            Outcome::Respond(mut response) => {
                let behind = append_ready_answers(&mut response, &outbox).await;
                sending = Some(clock::monotonic());
                let sent = future::or(
                    response.send(&connection.shard, &mut outlet),
                    outbox.keep_polling(),
                );
                if sent.await.is_err() {
                    break;
                }
                behind
            }
            Outcome::Silence => None,
            Outcome::Close(reason) => {
                log_end(connection, &reason.into());
                break;
            }
        };
        let now = clock::monotonic();
        outbox.sent(|it| meters::answered(connection, &it, &(sending.unwrap_or(now)..now)));
        if next.is_none() {
            next = outbox.next().await;
        }
    }
    outbox.close();
    outlet.end(&connection.shard, connection.fault.take()).await;
    if connection.login_due.get().is_some() && connection.has_ended() {
        Box::pin(handshake::linger(&connection.shard, &connection.socket)).await;
    }
    connection.shut_down();
}

/// Lets the answers that are ready leave together with the first: a send each would be a turn of the core
/// each, for a client that has several requests under way. Returns what does not go with them.
async fn append_ready_answers(first: &mut Response, outbox: &Outbox) -> Option<Outcome> {
    while first.has_room() {
        match outbox.try_next().await? {
            Outcome::Respond(response) => first.parts.extend(response.parts),
            Outcome::Silence => {}
            close @ Outcome::Close(_) => return Some(close),
        }
    }
    None
}

/// Says once why a connection was closed by us; a peer that went away is its own business.
fn log_end(connection: &Connection, error: &ConnectionError) {
    let peer = connection.peer;
    match error {
        ConnectionError::Frame(FrameError::Torn | FrameError::Receive(ReceiveError::Io(_)))
        | ConnectionError::Handshake(HandshakeFailure::Ended | HandshakeFailure::Io(_)) => {
            tracing::debug!(%peer, %error, "connection ended");
        }
        ConnectionError::Frame(
            FrameError::Length(_) | FrameError::Receive(_) | FrameError::Evicted,
        )
        | ConnectionError::Handshake(_)
        | ConnectionError::NoUser
        | ConnectionError::Login(_)
        | ConnectionError::Close(_) => close_log::closed(peer, error),
    }
}
