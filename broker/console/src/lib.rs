//! A node's HTTP server: `/metrics`, the probes and the console. It has its own threads.
//! The console sends requests to the cluster like any client, with its user's credentials and ACLs.

mod api;
mod capacity;
mod connections;
mod files;
mod health;
mod load;
mod messages;
mod rebinding;
mod response_limit;
mod routes;
mod safe_to_stop;
mod server;
mod threads;

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use admin::cluster::ConnectOptions;
use operations::health::Obstacle;
use rustls::pki_types::CertificateDer;
use sasl::{Mechanism, Secret};
use security::tls::https::Https;
use serde_json::Value;

pub use self::server::serve;

/// The server's interface to its node. Any method may block.
pub trait Node: Send + Sync + 'static {
    /// The metrics in the Prometheus text format. `None` while the node is starting or hangs.
    fn metrics(&self, names: Names) -> Option<String>;
    /// Decides whether a caller on another machine gets names in the metrics and in the reasons not to stop.
    ///
    /// # Errors
    /// The caller has presented credentials that do not entitle it to them, or the node cannot decide now.
    fn names_for(&self, peer: Peer, presented: &Presented) -> Result<Names, Refusal>;
    /// The liveness check: why the process should be restarted, or `None` if it is healthy.
    fn liveness_failure(&self) -> Option<&'static str>;
    /// The readiness check: why the node should not get clients now, or `None` if it is ready.
    fn readiness_failure(&self) -> Option<String>;
    /// Checks the cluster, which can take many seconds, and returns the reasons not to stop this node now.
    fn obstacles_to_stopping(&self) -> Vec<Obstacle>;
    /// Records a sample for [`Self::history`]. Called every few seconds.
    fn sample(&self);
    /// The samples of the last hour.
    fn history(&self) -> Value;
    /// This node's id, and the load of each of its shards. `None` while the node is starting or hangs.
    fn shard_load(&self) -> Option<Value>;
    /// The TLS settings, if the port serves HTTPS.
    fn tls(&self) -> Option<Https>;
    /// The host names that browsers may use for this node, besides IP addresses and localhost.
    fn host_names(&self) -> Vec<String>;
    /// Returns how the console connects to the cluster for this caller.
    ///
    /// # Errors
    /// The console is not available to this caller.
    fn access(&self, peer: Peer) -> anyhow::Result<ConsoleAccess>;
    /// # Errors
    /// The console would let the user bypass an ACL that names a host.
    fn check_host_acls(&self, peer: Peer, user: &User) -> anyhow::Result<()>;
    /// Returns freed memory to the operating system.
    fn release_freed_memory(&self);
    fn log_failed_authentication(&self, peer: Peer, reason: &str);
}

/// The caller of an HTTP request.
#[derive(Debug, Clone, Copy)]
pub struct Peer {
    pub address: SocketAddr,
    /// The address of this machine that it connected to.
    pub server_address: IpAddr,
    /// Whether it uses HTTPS.
    pub is_encrypted: bool,
}

impl Peer {
    /// Whether it runs on this machine.
    #[must_use]
    pub fn is_local(self) -> bool {
        self.address.ip().is_loopback() || self.address.ip() == self.server_address
    }
}

/// Whether a response has the names of topics, groups, users and clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Names {
    Shown,
    Hidden,
}

/// The credentials of an HTTP request.
#[derive(Debug)]
pub struct Presented {
    /// The chain that the TLS handshake has verified. Empty without a client certificate.
    pub certificates: Vec<CertificateDer<'static>>,
    /// The value of the header `Authorization`.
    pub authorization: Option<Secret>,
}

/// Why a caller gets no metrics.
#[derive(Debug)]
pub enum Refusal {
    /// The credentials are wrong. The response waits for this time, as on a listener.
    Unauthenticated(Duration),
    Forbidden(String),
    /// The node is starting or hangs.
    Unavailable,
}

/// The user of a console call.
#[derive(Debug)]
pub enum User {
    Anonymous,
    Named(String),
    /// Only the broker knows the principal of a bearer token.
    BearerToken,
}

/// How the console reaches the cluster, and what it may do there.
#[derive(Debug, Clone)]
pub struct ConsoleAccess {
    /// Without credentials.
    pub route: ConnectOptions,
    /// The SASL mechanisms on offer. Empty if no authentication is required.
    pub mechanisms: Vec<Mechanism>,
    pub may_write: bool,
}
