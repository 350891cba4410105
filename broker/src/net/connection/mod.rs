//! One client connection and the state that its tasks share. Shell.
//!
//! This is the first step of the produce and fetch paths. Two tasks run on the connection's shard. The `reader` takes
//! a frame off the socket and calls `api::handle`, which returns as soon as the next request may be read. The
//! `writer` awaits the responses in request order. Malformed input closes only this connection. A follower's connection
//! may move to another shard between two requests (`handover`).

mod error;
mod lifecycle;
mod reader;
mod writer;

use std::cell::{Cell, RefCell};
use std::net::{Shutdown, SocketAddr};
use std::rc::Rc;
use std::task::{Poll, Waker};
use std::time::Duration;

use protocol::api_key::ApiKey;
use protocol::frame::RequestHeader;
use quorum::active::BrokerIdAndEpoch;
use runtime::clock;
use runtime::ring::Socket;
use security::audit::one_line;
use security::authentication::StoredCredential;
use security::principal::{Caller, Principal};
use security::tls::ClientChain;
use tls::RecordError;

pub(super) use self::lifecycle::resume;
pub(crate) use self::lifecycle::{open, take_over};

use crate::api::common::authorization::AuthorizedTopics;
use crate::load::counters::TrafficCounter;
use crate::metrics::meters;
use crate::metrics::timing::RequestInfo;
use crate::net::affinity::Affinity;
use crate::net::broker_memory::BrokerPermit;
use crate::net::client_quotas::Quotas;
use crate::net::frames::Frame;
use crate::net::idle_time::idle_time;
use crate::net::read_half::ReadHalf;
use crate::net::request_class::Classifier;
use crate::net::sasl_authenticator::SaslAuthenticator;
use crate::net::socket_memory::SocketBuffers;
use crate::net::write_half::WriteHalf;
use crate::shard::Shard;
use crate::share::session::Sessions;

/// A connection that has not authenticated within this time is closed by the next periodic check.
const AUTHENTICATION_TIMEOUT: Duration = Duration::from_secs(25);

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
    pub(super) credential: RefCell<Option<StoredCredential>>,
    pub(super) client_chain: RefCell<Option<Box<ClientChain>>>,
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
    credential: Option<StoredCredential>,
    chain: Option<Box<ClientChain>>,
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
            credential: RefCell::new(client.credential),
            client_chain: RefCell::new(client.chain),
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
            credential: self.credential.borrow().clone(),
            chain: self.client_chain.borrow().clone(),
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
        if self.has_revoked_credential() {
            return Some("its user was deleted, or its delegation token has expired");
        }
        let is_idle = idle_max.is_some_and(|idle_max| self.is_idle_for(idle_max, now));
        is_idle.then_some("idle for longer than connections.max.idle.ms")
    }

    fn has_revoked_credential(&self) -> bool {
        self.credential.borrow().as_ref().is_some_and(|credential| {
            let (security, image) = (self.shard.clients.security.load(), self.shard.image());
            credential.is_revoked(&security, self.listener, &image, clock::now_ms())
        })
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
