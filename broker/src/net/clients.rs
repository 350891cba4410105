//! The state shared by a shard's client connections, including the request memory pools. Shell.

use std::cell::RefCell;
use std::rc::Rc;

use config::Settings;
use runtime::event::Event;
use security::SharedSecurity;
use slab::Slab;

use crate::net::connection::Connection;
use crate::net::connection_rates::ConnectionRates;
use crate::net::partial_authentications::PartialAuthentications;
use crate::net::request_class::RequestClass;
use crate::net::write_half::TlsSendBuffers;
use crate::shard::budget::Budget;
use crate::shard::connection_counts::{ConnectionCounts, ConnectionLimits};
use crate::shard::request_memory::RequestMemory;

const AUTHENTICATION_MEMORY_BYTES: usize = 16 << 20;
/// Less than `RequestMemory` has for partly received requests, so that none of them waits for a stalled one.
const PARTIAL_AUTHENTICATIONS_BYTES: usize = AUTHENTICATION_MEMORY_BYTES / 4 * 3;
/// Of each request class that only nodes send. Limits, not allocations: these requests are few and small.
const RESERVED_MEMORY_BYTES: usize = 8 << 20;

pub(crate) struct Clients {
    pub(crate) connections: RefCell<Slab<Rc<Connection>>>,
    pub(crate) counts: ConnectionCounts,
    client_memory: RequestMemory,
    inter_broker_memory: RequestMemory,
    controller_memory: RequestMemory,
    replication_memory: RequestMemory,
    /// The pool for unauthenticated connections, so that they cannot starve authenticated ones.
    pub(crate) authentication_memory: RequestMemory,
    pub(super) partial_authentications: PartialAuthentications,
    pub(crate) rates: ConnectionRates,
    pub(crate) tls_send_buffers: TlsSendBuffers,

    pub(crate) security: SharedSecurity,
    /// Signalled when listener configs may have changed.
    pub(crate) security_changed: Event,
    /// Allows one TLS handshake or SASL step in each turn of the event loop. These steps are slow, and other
    /// connections must be served in between.
    pub(crate) handshake_turn: Budget,
}

impl Clients {
    pub(crate) fn new(settings: &Settings, shards: usize, security: SharedSecurity) -> Self {
        let limits = &settings.limits;
        Self {
            connections: RefCell::default(),
            counts: ConnectionCounts::new(
                shards,
                ConnectionLimits::new(settings, &settings.listeners),
            ),
            client_memory: RequestMemory::new(settings.per_shard(limits.request_memory_bytes)),
            inter_broker_memory: RequestMemory::new(RESERVED_MEMORY_BYTES),
            controller_memory: RequestMemory::new(RESERVED_MEMORY_BYTES),
            replication_memory: RequestMemory::new(RESERVED_MEMORY_BYTES),
            authentication_memory: RequestMemory::new(AUTHENTICATION_MEMORY_BYTES),
            partial_authentications: PartialAuthentications::new(PARTIAL_AUTHENTICATIONS_BYTES),
            rates: ConnectionRates::new(settings),
            tls_send_buffers: TlsSendBuffers::default(),
            security,
            security_changed: Event::default(),
            handshake_turn: Budget::new(1),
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

    /// Whether a request of any class has waited for memory since the last call.
    pub(crate) fn is_request_memory_stuck(&self) -> bool {
        let pools = [
            &self.client_memory,
            &self.inter_broker_memory,
            &self.controller_memory,
            &self.replication_memory,
        ];
        // every pool is checked, because each remembers its previous check
        pools.map(RequestMemory::is_stuck).contains(&true)
    }
}
