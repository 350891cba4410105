//! What a shard knows of all its client connections, and what their requests may hold. Shell.

use std::cell::RefCell;
use std::rc::Rc;

use runtime::event::Event;
use slab::Slab;

use crate::config::Settings;
use crate::net::connection::Connection;
use crate::net::connection_rates::ConnectionRates;
use crate::net::outlet::SealedBuffers;
use crate::security::SharedSecurity;
use crate::shard::budget::Budget;
use crate::shard::connection_counts::{ConnectionCounts, ConnectionLimits};
use crate::shard::request_memory::RequestMemory;

const LOGIN_MEMORY_BYTES: usize = 16 << 20;

pub(crate) struct Clients {
    pub(crate) connections: RefCell<Slab<Rc<Connection>>>,
    pub(crate) counts: ConnectionCounts,
    pub(crate) request_memory: RequestMemory,
    /// Of connections that have not logged in: they take nothing from those that have.
    pub(crate) login_memory: RequestMemory,
    pub(crate) rates: ConnectionRates,
    pub(crate) sealed_buffers: SealedBuffers,

    pub(crate) security: SharedSecurity,
    /// Settings of listeners may have changed.
    pub(crate) security_changed: Event,
    /// One step of a handshake or a login in a turn: they take long, and others are served meanwhile.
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
            request_memory: RequestMemory::new(settings.per_shard(limits.request_memory_bytes)),
            login_memory: RequestMemory::new(LOGIN_MEMORY_BYTES),
            rates: ConnectionRates::new(settings),
            sealed_buffers: SealedBuffers::default(),
            security,
            security_changed: Event::default(),
            handshake_turn: Budget::new(1),
        }
    }
}
