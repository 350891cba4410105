//! The TLS and SASL configuration of outbound connections. As in Kafka, a node uses the settings of
//! the listener that it connects to. Shell.

use std::sync::Arc;

use anyhow::Context as _;
use client::Credentials;
use config::layers::Layers;
use config::listener_config::ListenerConfig;
use config::listeners::SecurityProtocol;

use super::authentication::{credentials, jwt};
use super::tls::{client_config, subject_name};

/// The configuration, or the reason why no connection can be made. The error is harmless for a
/// standalone node.
pub(crate) type Outbound = Result<client::Security, String>;

/// `mechanism` is the name of the setting that selects the SASL mechanism. On a reload, the node
/// keeps the credentials in `before`, unless the mechanism has changed.
pub(crate) fn of_node(
    layers: &Layers,
    listener: &str,
    mechanism: &str,
    before: Option<&Outbound>,
) -> Outbound {
    let settings = ListenerConfig::new(layers, listener);
    let kept = before.and_then(|outbound| outbound.as_ref().ok()?.credentials.clone());
    let kept = kept.filter(|kept| {
        kept.mechanism().name() == credentials::mechanism_name(&settings, mechanism)
    });
    let loaded = load(&settings, settings.protocol(), mechanism, kept);
    loaded.map_err(|error| {
        format!("this node cannot connect to the listener {listener} of others: {error:#}")
    })
}

/// Builds the configuration from the properties of a Java client.
///
/// # Errors
/// The error names the invalid property.
pub fn of_tool(properties: &Layers) -> anyhow::Result<client::Security> {
    let settings = ListenerConfig::for_client(properties);
    let name = settings.get("security.protocol").unwrap_or("PLAINTEXT");
    let protocol = SecurityProtocol::parse(&name.to_ascii_uppercase());
    let protocol = protocol.with_context(|| format!("security.protocol: {name:?} is not known"))?;
    load(&settings, protocol, "sasl.mechanism", None)
}

/// The user that a client authenticates as, before the broker's mapping rules. `None` if the credentials do not say.
pub fn user_name(security: &client::Security) -> Option<String> {
    match security.credentials.as_deref() {
        Some(Credentials::Plain { user, .. } | Credentials::Scram { user, .. }) => {
            Some(user.clone())
        }
        Some(Credentials::Bearer(token)) => jwt::claimed_subject(token().expose()),
        Some(Credentials::Kerberos(initiator)) => initiator.principal().map(str::to_owned),
        None => {
            let tls = security.tls.as_ref();
            match tls.and_then(|tls| tls.client_auth_cert_resolver.resolve(&[], &[])) {
                Some(own) => subject_name(own.cert.first()?),
                None => Some("ANONYMOUS".to_owned()),
            }
        }
    }
}

fn load(
    settings: &ListenerConfig<'_>,
    protocol: SecurityProtocol,
    mechanism: &str,
    kept: Option<Arc<Credentials>>,
) -> anyhow::Result<client::Security> {
    let tls = protocol
        .has_tls()
        .then(|| client_config(settings).map(Arc::new))
        .transpose()?;
    let credentials = match kept {
        None if protocol.has_sasl() => Some(Arc::new(credentials::load(settings, mechanism)?)),
        kept => kept,
    };
    Ok(client::Security { tls, credentials })
}
