//! A node's HTTP server: `/metrics`, `/healthz`, `/readyz` and the console. It has threads of its own, and the console asks the
//! cluster as any client does, with its user's login and rights.

mod api;
mod messages;
mod routes;
mod server;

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
    fn tls(&self) -> Option<Arc<ServerConfig>>;
    /// # Errors
    /// Why there is no console.
    fn entrance(&self) -> anyhow::Result<Entrance>;
}

/// How the console reaches the cluster, and what it may do there.
#[derive(Debug, Clone)]
pub struct Entrance {
    /// Without credentials.
    pub route: Route,
    /// Empty: nobody logs in.
    pub mechanisms: Vec<Mechanism>,
    pub may_write: bool,
    /// Names under which browsers may have found it, beside addresses and localhost.
    pub hosts: Vec<String>,
}
