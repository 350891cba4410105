//! The configuration of an HTTP client, for an identity provider or a schema registry. Shell: it reads the trust store.

use std::sync::Arc;

use config::layers::Layers;
use config::listener_config::ListenerConfig;
use rustls::crypto::aws_lc_rs;
use ureq::Agent;
use ureq::config::ConfigBuilder;
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use ureq::typestate::AgentScope;

use crate::tls::trusted_or_system;

/// The client trusts the CAs of `ssl.truststore.*` in `properties`, or else those of the system.
///
/// # Errors
/// The trust store cannot be read.
pub fn config(properties: &Layers) -> anyhow::Result<ConfigBuilder<AgentScope>> {
    let trusted = trusted_or_system(&ListenerConfig::for_client(properties))?;
    let trusted = trusted
        .iter()
        .map(|der| Certificate::from_der(der).to_owned());
    let tls = TlsConfig::builder()
        .unversioned_rustls_crypto_provider(Arc::new(aws_lc_rs::default_provider()))
        .root_certs(RootCerts::from(trusted));
    Ok(Agent::config_builder().tls_config(tls.build()))
}
