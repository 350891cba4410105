//! Starts the HTTP server, and chooses its certificate. Shell.

use std::net::TcpListener;
use std::sync::Arc;
use std::thread;

use anyhow::{Context as _, ensure};
use config::Settings;
use config::listeners::Endpoint;
use config::monitoring::HTTP_LISTENER;
use schemas::{Decoder, Registry};
use security::Security;
use security::tls::https::Https;
use socket2::SockRef;

use crate::metrics::console_access::{Candidate, candidates, security_rank};
use crate::metrics::monitor::Monitor;
use crate::net::listener;

/// At this nice value the server still gets a tenth of a core that it shares with a busy shard.
const NICENESS: i32 = 10;
/// Limits what the kernel queues for a client that does not read. The default of several megabytes
/// counts against the process's cgroup.
const UNSENT_BYTES_MAX: u32 = 64 << 10;

/// Binds the server's socket, if the server is enabled.
///
/// # Errors
/// Fails if a configured address cannot be bound. Failing to bind the default address is not an
/// error, because another node on this machine may be using it.
pub(crate) fn bind(settings: &Settings) -> anyhow::Result<Option<TcpListener>> {
    let Some(Endpoint { host, port, .. }) = &settings.monitoring.http else {
        return Ok(None);
    };
    if settings.layers().is_given(HTTP_LISTENER) {
        let sockets = listener::bind(host, *port, &settings.sockets).context(HTTP_LISTENER)?;
        return Ok(sockets.into_iter().next());
    }
    let socket = TcpListener::bind((host.as_str(), *port)).ok();
    if socket.is_none() {
        tracing::info!(
            "metrics and console disabled: port {port} is taken; set {HTTP_LISTENER} to another address"
        );
    }
    Ok(socket)
}

/// Serves on the socket; returns the server's address.
///
/// # Errors
/// Fails if TLS is enabled without a certificate, or if the settings of the schema registry are invalid.
pub(crate) fn start(
    settings: &Settings,
    socket: TcpListener,
    monitor: Arc<Monitor>,
) -> anyhow::Result<String> {
    let has_tls = settings.monitoring.has_tls;
    ensure!(
        !has_tls || console::Node::tls(&*monitor).is_some(),
        "millrace.http.tls: the listener of millrace.console.listener has no certificate"
    );
    let registry = Registry::new(&settings.monitoring.schema_registry.0)
        .context("millrace.console.schema.registry.*")?;
    let decoder = Decoder::new(registry);
    let address = format!(
        "{}://{}",
        if has_tls { "https" } else { "http" },
        socket.local_addr()?
    );
    // accepted sockets inherit it
    if let Err(error) = SockRef::from(&socket).set_tcp_notsent_lowat(UNSENT_BYTES_MAX) {
        tracing::warn!(%error, "cannot limit the send queues of HTTP connections");
    }
    let memory_bytes = settings.limits.memory_bytes;
    thread::Builder::new().name("http".into()).spawn(move || {
        host::lower_thread_priority(NICENESS);
        if let Err(error) = console::serve(socket, monitor, decoder, memory_bytes) {
            tracing::error!("HTTP server failed, metrics and console are unavailable: {error}");
        }
    })?;
    Ok(address)
}

/// The listener whose certificate and users the port has: the console's, or without a broker that of the controller.
pub(super) fn listener_of_port<'a>(
    settings: &'a Settings,
    security: &'a Security,
) -> Option<Candidate<'a>> {
    let of_controller = settings.listeners.iter().zip(&security.listeners);
    let is_unnamed = settings.monitoring.console_listener.is_none();
    let of_controller = of_controller.filter(|_| is_unnamed && !settings.cluster.has_broker);
    candidates(settings, security)
        .chain(of_controller)
        .min_by_key(|(_, secured)| security_rank(secured))
}

pub(super) fn tls(settings: &Settings, security: &Security) -> Option<Https> {
    let monitoring = &settings.monitoring;
    let (listener, secured) =
        listener_of_port(settings, security).filter(|_| monitoring.has_tls)?;
    let mut https = secured.tls.as_ref()?.https.clone();
    // The certificates that a controller requires of nodes say nothing about what clients have.
    https.requires_certificate &= !listener.controller || monitoring.console_listener.is_some();
    Some(https)
}
