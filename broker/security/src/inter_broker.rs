//! Validates a dynamic change of the inter-broker listener. Brokers are changed one at a time, so one with the new
//! settings and one with the old ones must still connect, both ways. Shell: it reads stores through `outbound`.

use anyhow::{Context as _, ensure};
use config::effective::Listener;
use config::layers::Layers;

use crate::ListenerSecurity;
use crate::outbound::{self, Outbound};
use crate::tls::in_memory;

pub(crate) const MECHANISM: &str = "sasl.mechanism.inter.broker.protocol";

/// `outbound` and `before` are in use. Settings with which this broker cannot connect to its own listener say nothing
/// about the others, so any change of them is accepted.
pub(crate) fn check_change(
    listener: &Listener,
    layers: &Layers,
    outbound: &Outbound,
    before: &ListenerSecurity,
    after: &ListenerSecurity,
) -> anyhow::Result<()> {
    let host = &listener.advertised_host;
    let working = outbound.as_ref().ok();
    let Some(old) = working.filter(|old| connect(old, before, host).is_ok()) else {
        return Ok(());
    };
    let new = outbound::of_node(layers, &listener.endpoint.name, MECHANISM, Some(outbound));
    let new = new.map_err(anyhow::Error::msg)?;
    connect(old, after, host)
        .context("a broker with the current settings could not connect to this one")?;
    connect(&new, before, host)
        .context("this broker could not connect to one with the current settings")
}

fn connect(client: &client::Security, server: &ListenerSecurity, host: &str) -> anyhow::Result<()> {
    if let (Some(client), Some(server)) = (&client.tls, &server.tls) {
        in_memory::handshake(client, &server.config, host)?;
    }
    if let (Some(credentials), Some(server)) = (&client.credentials, &server.sasl) {
        let name = credentials.mechanism().name();
        ensure!(
            server.is_enabled(name),
            "{MECHANISM} = {name} is not in sasl.enabled.mechanisms"
        );
    }
    Ok(())
}
