//! A node's HTTP server: `/metrics`, `/healthz`, `/readyz` and the console. It has threads of its own, and the console asks the
//! cluster as any client does, with its user's login and rights.

mod api;
mod capacity;
mod connections;
mod messages;
mod rebinding;
mod routes;
mod sent_memory;
mod server;
mod threads;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use rustls::ServerConfig;
use sasl::Mechanism;
use serde_json::Value;
use tools::cluster::Route;

pub use self::server::serve;

/// What the server needs of its node. Any of it may block.
pub trait Node: Send + Sync + 'static {
    /// In the text format of Prometheus; none while the node starts or hangs.
    fn metrics(&self) -> Option<String>;
    /// Why the process should be started again.
    fn illness(&self) -> Option<&'static str>;
    /// Why clients should not come now.
    fn hindrance(&self) -> Option<&'static str>;
    /// Is called every few seconds.
    fn sample(&self);
    /// The samples of the last hour.
    fn history(&self) -> Value;
    /// For HTTPS.
    fn tls(&self) -> Option<Https>;
    /// Names under which browsers may find it, beside addresses and localhost.
    fn host_names(&self) -> Vec<String>;
    /// # Errors
    /// Why there is no console for this caller.
    fn entrance(&self, peer: Peer) -> anyhow::Result<Entrance>;
    /// # Errors
    /// The console would let the user bypass an ACL that names a host.
    fn check_host_acls(&self, peer: Peer, user: &User) -> anyhow::Result<()>;
    /// Returns it to the system.
    fn release_freed_memory(&self);
    fn log_failed_authentication(&self, peer: Peer, reason: &str);
}

/// The TLS settings of the HTTP port.
#[derive(Debug, Clone)]
pub struct Https {
    /// Its handshake succeeds without a client certificate.
    pub config: Arc<ServerConfig>,
    /// For every path but those of the health probes.
    pub requires_certificate: bool,
}

/// The caller of an HTTP request.
#[derive(Debug, Clone, Copy)]
pub struct Peer {
    pub address: SocketAddr,
    /// The address of this machine that it connected to.
    pub server_address: IpAddr,
}

impl Peer {
    /// Whether it runs on this machine.
    #[must_use]
    pub fn is_local(self) -> bool {
        self.address.ip().is_loopback() || self.address.ip() == self.server_address
    }
}

/// The user of a console call.
#[derive(Debug)]
pub enum User {
    Anonymous,
    Named(String),
    /// Only the broker knows the principal of a bearer token.
    OfToken,
}

/// How the console reaches the cluster, and what it may do there.
#[derive(Debug, Clone)]
pub struct Entrance {
    /// Without credentials.
    pub route: Route,
    /// Empty: nobody logs in.
    pub mechanisms: Vec<Mechanism>,
    pub may_write: bool,
}
