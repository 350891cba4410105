//! TLS, as configured per listener. Pure and shell; each file says which.

mod cipher_suites;
pub(crate) mod client;
mod client_certificates;
mod der;
mod https;
mod materials;
mod pkix;
mod principal_rules;
pub(crate) mod server;
mod stores;
mod subject;
mod warnings;

pub(super) use self::client::client_config;
pub(super) use self::materials::trusted_or_system;
pub(crate) use self::server::TlsServer;
