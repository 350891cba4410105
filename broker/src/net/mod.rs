//! The network layer: accepts connections, frames requests and sends responses. Each connection stays on one shard.
//! Shell.

pub(crate) mod client_quotas;
pub(crate) mod clients;
pub(crate) mod close_log;
pub(crate) mod connection;
mod connection_rates;
pub(crate) mod frames;
mod handshake;
mod inlet;
pub(crate) mod listener;
mod login;
pub(crate) mod outbox;
pub(crate) mod outlet;
mod partial_authentications;
pub(crate) mod reload;
pub(crate) mod request_class;
pub(crate) mod response;
mod silence;
mod tls_inlet;
