//! The state shared by a shard's client connections, including the request memory pools. Shell.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use config::Settings;
use runtime::event::Event;
use runtime::tasks;
use security::SharedSecurity;
use slab::Slab;

use super::socket_memory::SocketMemory;
use crate::net::broker_memory::BrokerMemory;
use crate::net::close_rate::CloseRate;
use crate::net::connection::Connection;
use crate::net::connection_rates::ConnectionRates;
use crate::net::memory_limits::MemoryLimits;
use crate::net::node_connections::NodeConnections;
use crate::net::partial_authentications::PartialAuthentications;
use crate::net::request_class::RequestClass;
use crate::net::unsent_responses::UnsentResponses;
use crate::net::waiting_produces::{self, WaitingProduces};
use crate::net::write_half::TlsSendBuffers;
use crate::shard::Shard;
use crate::shard::connection_counts::{ConnectionCounts, ConnectionLimits};
use crate::shard::conversion_memory::ConversionMemory;
use crate::shard::request_memory::RequestMemory;
use crate::shard::semaphore::Semaphore;

/// The time to receive a response for whose memory other requests wait. It is the usual request timeout of clients.
const SEND_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) struct Clients {
    pub(crate) connections: RefCell<Slab<Rc<Connection>>>,
    pub(crate) counts: ConnectionCounts,
    pub(crate) nodes: NodeConnections,
    pub(crate) limits: MemoryLimits,
    pub(super) broker_memory: BrokerMemory,
    pub(super) waiting_produces: WaitingProduces,
    /// The responses that were complete when they were queued. Requests for further large ones wait for room.
    pub(crate) queued_responses: Rc<UnsentResponses>,
    /// The responses that are being sent, including those to fetches. No request waits for them.
    pub(crate) sending_responses: Rc<UnsentResponses>,
    /// The decoded requests of the APIs that list or describe.
    pub(super) descriptions: Semaphore,
    /// The offset commits behind which their connections read further requests.
    pub(crate) offset_commits: Semaphore,
    /// The state of produces, and of other requests that wait behind an earlier one. A connection that finds this pool
    /// full reads its next request only when this one is complete.
    pub(crate) waiting_requests: Semaphore,
    pub(crate) conversions: ConversionMemory,
    pub(crate) sockets: SocketMemory,
    client_memory: RequestMemory,
    inter_broker_memory: RequestMemory,
    controller_memory: RequestMemory,
    replication_memory: RequestMemory,
    /// The pool for unauthenticated connections, so that they cannot starve authenticated ones.
    pub(crate) authentication_memory: RequestMemory,
    pub(super) partial_authentications: PartialAuthentications,
    pub(crate) rates: ConnectionRates,
    pub(super) close_rate: CloseRate,
    pub(crate) tls_send_buffers: TlsSendBuffers,

    pub(crate) security: SharedSecurity,
    /// Signalled when listener configs may have changed.
    pub(crate) security_changed: Event,
    /// Allows one TLS handshake or SASL step in each turn of the event loop. These steps are slow, and other
    /// connections must be served in between.
    pub(crate) handshake_turn: Semaphore,
}

impl Clients {
    pub(crate) fn new(settings: &Settings, shards: usize, security: SharedSecurity) -> Self {
        let limits = MemoryLimits::new(settings, shards);
        // Less than `RequestMemory` has for partly received requests, so that none of them waits for a stalled one.
        let partial_bytes = limits.authentication_bodies() / 4 * 3;
        Self {
            connections: RefCell::default(),
            counts: ConnectionCounts::new(
                shards,
                ConnectionLimits::new(settings, &settings.listeners),
            ),
            nodes: NodeConnections::new(settings.listeners.len()),
            limits,
            broker_memory: BrokerMemory::new(limits.broker_pool()),
            waiting_produces: WaitingProduces::default(),
            queued_responses: UnsentResponses::new(limits.unsent_responses(), Some(SEND_TIMEOUT)),
            sending_responses: UnsentResponses::new(limits.unsent_responses(), None),
            descriptions: Semaphore::new(limits.shard_decoded_max()),
            offset_commits: Semaphore::new(limits.shard_decoded_max()),
            waiting_requests: Semaphore::new(limits.waiting_requests()),
            conversions: ConversionMemory::new(limits.conversions()),
            sockets: SocketMemory::new(settings, shards),
            client_memory: RequestMemory::new(limits.client_bodies()),
            inter_broker_memory: RequestMemory::new(limits.reserved_bodies()),
            controller_memory: RequestMemory::new(limits.reserved_bodies()),
            replication_memory: RequestMemory::new(limits.reserved_bodies()),
            authentication_memory: RequestMemory::new(limits.authentication_bodies()),
            partial_authentications: PartialAuthentications::new(partial_bytes),
            rates: ConnectionRates::new(settings),
            close_rate: CloseRate::default(),
            tls_send_buffers: TlsSendBuffers::default(),
            security,
            security_changed: Event::default(),
            handshake_turn: Semaphore::new(1),
        }
    }

    pub(crate) fn request_memory(&self, class: RequestClass) -> &RequestMemory {
        match class {
            RequestClass::Client => &self.client_memory,
            RequestClass::InterBroker => &self.inter_broker_memory,
            RequestClass::Controller => &self.controller_memory,
            RequestClass::Replication => &self.replication_memory,
        }
    }

    /// What requests are charged, for their bodies and to be decoded.
    pub(crate) fn used_bytes(&self) -> usize {
        let pools = [
            &self.client_memory,
            &self.inter_broker_memory,
            &self.controller_memory,
            &self.replication_memory,
            &self.authentication_memory,
        ];
        let of_shard: usize = pools.into_iter().map(RequestMemory::used_bytes).sum();
        of_shard
            + self.offset_commits.used_bytes()
            + self.waiting_requests.used_bytes()
            + self.conversions.used_bytes()
            + self.descriptions.used_bytes()
            + self.broker_memory.used_bytes()
    }

    /// Whether a request of any class has waited for memory since the last call, or one of another shard may be waiting.
    pub(crate) fn is_request_memory_stuck(&self) -> bool {
        let pools = [
            &self.client_memory,
            &self.inter_broker_memory,
            &self.controller_memory,
            &self.replication_memory,
        ];
        // every pool is checked, because each remembers its previous check
        pools.map(RequestMemory::is_stuck).contains(&true) || self.broker_memory.is_in_use()
    }
}

/// Starts the tasks that reclaim memory from waiting and stalled clients.
pub(crate) fn start(shard: &Rc<Shard>) {
    let clients = &shard.clients;
    tasks::spawn(waiting_produces::reclaim(Rc::clone(shard))).detach();
    for responses in [&clients.queued_responses, &clients.sending_responses] {
        tasks::spawn(Rc::clone(responses).close_stalled()).detach();
    }
}
