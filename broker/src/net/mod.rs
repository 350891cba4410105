//! The network layer: accepts connections, frames requests and sends responses. One shard serves each connection, and
//! only those of followers move to another. Shell.

mod affinity;
pub(crate) mod broker_memory;
pub(crate) mod client_limits;
pub(crate) mod client_quotas;
pub(crate) mod clients;
pub(crate) mod close_log;
mod close_rate;
pub(crate) mod connection;
mod connection_rates;
pub(crate) mod frames;
mod handover;
mod handshake;
pub(crate) mod identification;
mod idle_time;
pub(crate) mod listener;
pub(crate) mod memory_limits;
mod node_client_ids;
pub(crate) mod node_connections;
mod partial_authentications;
mod read_half;
pub(crate) mod reload;
pub(crate) mod request_class;
pub(crate) mod response;
pub(crate) mod response_queue;
mod revoked_certificates;
mod sasl_authenticator;
mod send_buffer;
mod sender;
pub(crate) mod socket_memory;
mod tls_read_half;
pub(crate) mod uncounted;
mod unsent_responses;
pub(crate) mod waiting_produces;
pub(crate) mod write_half;
