//! TLS, as configured per listener. Pure and shell; each file says which.

mod cipher_suites;
pub mod client;
mod client_certificates;
mod client_chain;
mod der;
pub mod expiry;
pub mod https;
pub(crate) mod in_memory;
mod materials;
mod pkix;
mod principal_rules;
pub mod server;
mod stores;
mod subject;
mod warnings;

pub(crate) use self::client::client_config;
pub use self::client_chain::ClientChain;
pub(crate) use self::materials::{own_keys, trusted_or_system};
pub use self::server::TlsServer;
pub(crate) use self::subject::subject_name;
