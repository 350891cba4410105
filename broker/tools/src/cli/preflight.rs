//! What `millrace config` checks besides the values. Shell: reads key and trust stores, and opens no connection.

use anyhow::{Context as _, ensure};
use config::listener_config::{
    ISSUER_REMEDY, ListenerConfig, accepts_unsigned_tokens, lacks_issuer,
};
use config::{Settings, cluster};
use sasl::Mechanism;
use security::tls::TlsServer;
use security::tls::client::client_config;

/// Loads the key stores and trust stores that the node needs at startup, and checks the settings that depend on them or on
/// an identity provider.
pub(super) fn check_stores(settings: &Settings) -> anyhow::Result<()> {
    let layers = settings.layers();
    let needs_other_nodes = settings.cluster.needs_other_nodes();
    // a standalone node starts without its controller listener
    let needs_controller_listeners = settings.cluster.has_controller && needs_other_nodes;
    for listener in &settings.listeners {
        let config = ListenerConfig::new(layers, &listener.endpoint.name);
        let tokens = config.for_mechanism(Mechanism::OAuthBearer.name());
        let mut mechanisms = config.list("sasl.enabled.mechanisms");
        let has_tokens = listener.protocol.has_sasl()
            && mechanisms.any(|name| name == Mechanism::OAuthBearer.name());
        ensure!(
            !has_tokens || accepts_unsigned_tokens(&tokens) || !lacks_issuer(&tokens),
            ISSUER_REMEDY
        );
        if listener.protocol.has_tls() && (!listener.controller || needs_controller_listeners) {
            let name = &listener.endpoint.name;
            TlsServer::load(&config, listener.protocol.has_sasl())
                .with_context(|| format!("listener {name}"))?;
        }
    }
    let has_certificate = settings.listeners.iter().any(|it| it.protocol.has_tls());
    ensure!(
        has_certificate || !settings.monitoring.has_tls,
        "millrace.http.tls needs a listener with TLS, whose certificate it uses"
    );
    let name = cluster::listener(layers);
    let to_controllers = ListenerConfig::new(layers, &name);
    if needs_other_nodes && to_controllers.protocol().has_tls() {
        client_config(&to_controllers).with_context(|| format!("listener {name}"))?;
    }
    Ok(())
}
