//! Starts the HTTP server, and says by which listener its console comes in. Shell.

use std::net::{TcpListener, ToSocketAddrs as _};
use std::sync::Arc;
use std::thread;

use anyhow::{Context as _, ensure};
use console::Entrance;
use rustls::ServerConfig;
use tools::cluster::Route;

use crate::config::Settings;
use crate::config::effective::Listener;
use crate::config::layers::Layers;
use crate::config::listeners::Endpoint;
use crate::config::monitoring::{ConsoleMode, HTTP_LISTENER};
use crate::config::of_listener::OfListener;
use crate::host;
use crate::metrics::monitor::Monitor;
use crate::net::listener;
use crate::security::tls::client::client_config;
use crate::security::tls::server::client_auth;
use crate::security::{ListenerSecurity, Security};

/// Beside busy shards it still gets a tenth of a core.
const NICENESS: i32 = 10;

/// The server's socket, if there is to be one.
///
/// # Errors
/// An address that was asked for cannot be had. The default may be another node's on this machine.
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
            "no metrics and no console: port {port} is taken; {HTTP_LISTENER} names another"
        );
    }
    Ok(socket)
}

/// Serves on the socket; returns the server's address.
///
/// # Errors
/// TLS is asked for without a certificate.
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
    let address = format!(
        "{}://{}",
        if has_tls { "https" } else { "http" },
        socket.local_addr()?
    );
    thread::Builder::new().name("http".into()).spawn(move || {
        host::give_way(NICENESS);
        if let Err(error) = console::serve(socket, monitor) {
            tracing::error!("no metrics and no console: {error}");
        }
    })?;
    Ok(address)
}

/// Unless one is named, the best guarded: the console must be no way round a login.
fn console_listener<'a>(
    settings: &'a Settings,
    security: &'a Security,
) -> Option<(&'a Listener, &'a ListenerSecurity)> {
    let named = settings.monitoring.console_listener.as_ref();
    let all = settings.listeners.iter().zip(&security.listeners);
    let fitting = all.filter(|(it, _)| {
        named.map_or(!it.controller, |name| {
            name.eq_ignore_ascii_case(&it.endpoint.name)
        })
    });
    fitting.min_by_key(|(_, it)| (it.logins.is_none(), it.tls.is_none()))
}

pub(super) fn tls(settings: &Settings, security: &Security) -> Option<Arc<ServerConfig>> {
    let (_, secured) =
        console_listener(settings, security).filter(|_| settings.monitoring.has_tls)?;
    Some(Arc::clone(&secured.tls.as_ref()?.config))
}

pub(super) fn entrance(
    settings: &Settings,
    layers: &Layers,
    security: &Security,
) -> anyhow::Result<Entrance> {
    let monitoring = &settings.monitoring;
    ensure!(
        monitoring.console != ConsoleMode::Off,
        "the console is off: see millrace.console"
    );
    let found = console_listener(settings, security).filter(|it| !it.0.controller);
    let (listener, ListenerSecurity { tls, logins }) =
        found.context("the console has no listener for clients: see millrace.console.listener")?;
    let (endpoint, of_listener) = (
        &listener.endpoint,
        OfListener::new(layers, &listener.endpoint.name),
    );
    // it would show the broker's own, and lend everybody the broker's rights
    ensure!(
        tls.is_none() || client_auth(&of_listener, logins.is_some()).is_none(),
        "the console cannot use a listener that asks for certificates: see millrace.console.listener"
    );
    let host = if endpoint.is_on_every_interface() {
        "127.0.0.1"
    } else {
        &endpoint.host
    };
    let tls = tls
        .as_ref()
        .map(|_| client_config(&of_listener).map(Arc::new))
        .transpose()?;
    let route = Route {
        servers: vec![(listener.advertised_host.clone(), listener.advertised_port)],
        security: client::Security {
            tls,
            credentials: None,
        },
        client_id: "millrace-console".into(),
        shortcut: (host, endpoint.port).to_socket_addrs()?.collect(),
    };
    let hosts = settings
        .listeners
        .iter()
        .map(|it| &it.advertised_host)
        .chain(&monitoring.console_hosts);
    Ok(Entrance {
        route,
        mechanisms: logins.iter().flat_map(|it| it.mechanisms()).collect(),
        may_write: monitoring.console == ConsoleMode::Write,
        hosts: hosts.cloned().collect(),
    })
}
