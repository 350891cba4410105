//! What `millrace config` checks besides the values. Shell: reads key and trust stores, and opens no connection.

use anyhow::Context as _;
use config::listener_config::ListenerConfig;
use config::{Settings, cluster};
use security::tls::TlsServer;
use security::tls::client::client_config;

/// Loads the key stores and trust stores that the node needs at startup.
pub(super) fn check_stores(settings: &Settings) -> anyhow::Result<()> {
    let layers = settings.layers();
    let needs_other_nodes = settings.cluster.needs_other_nodes();
    // a standalone node starts without its controller listener
    let needs_controller_listeners = settings.cluster.has_controller && needs_other_nodes;
    for listener in &settings.listeners {
        if listener.protocol.has_tls() && (!listener.controller || needs_controller_listeners) {
            let name = &listener.endpoint.name;
            TlsServer::load(
                &ListenerConfig::new(layers, name),
                listener.protocol.has_sasl(),
            )
            .with_context(|| format!("listener {name}"))?;
        }
    }
    let name = cluster::listener(layers);
    let to_controllers = ListenerConfig::new(layers, &name);
    if needs_other_nodes && to_controllers.protocol().has_tls() {
        client_config(&to_controllers).with_context(|| format!("listener {name}"))?;
    }
    Ok(())
}
