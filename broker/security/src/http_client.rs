//! The configuration of an HTTP client, for an identity provider, a schema registry or a node's HTTP port. Shell: it
//! reads the stores.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use config::layers::Layers;
use config::listener_config::ListenerConfig;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::PrivateKeyDer;
use sasl::Secret;
use ureq::Agent;
use ureq::config::ConfigBuilder;
use ureq::tls::{Certificate, ClientCert, PrivateKey, RootCerts, TlsConfig};
use ureq::typestate::AgentScope;

use crate::tls::{own_keys, trusted_or_system};

/// The client trusts the CAs of `ssl.truststore.*` in `properties`, or else those of the system.
///
/// # Errors
/// The trust store cannot be read.
pub fn config(properties: &Layers) -> anyhow::Result<ConfigBuilder<AgentScope>> {
    with_certificate(&ListenerConfig::for_client(properties), None)
}

/// A client for this URL of a node, with the stores of a Kafka client's `properties`. It uses no proxy and follows no
/// redirect.
///
/// # Errors
/// A store cannot be read.
pub fn for_node(properties: &Layers, url: &str, timeout: Duration) -> anyhow::Result<Agent> {
    let config = if url.starts_with("https://") {
        let settings = ListenerConfig::for_client(properties);
        with_certificate(&settings, own_certificate(&settings)?)?
    } else {
        Agent::config_builder()
    };
    let config = config
        .proxy(None)
        .max_redirects(0)
        .timeout_global(Some(timeout));
    Ok(config.build().new_agent())
}

fn own_certificate(settings: &ListenerConfig<'_>) -> anyhow::Result<Option<ClientCert>> {
    let Some(own) = own_keys(settings)?.into_iter().next() else {
        return Ok(None);
    };
    // ureq takes a key only as PEM.
    let label = if matches!(own.key, PrivateKeyDer::Pkcs1(_)) {
        "RSA PRIVATE KEY"
    } else if matches!(own.key, PrivateKeyDer::Sec1(_)) {
        "EC PRIVATE KEY"
    } else {
        "PRIVATE KEY"
    };
    let encoded = Secret::new(STANDARD.encode(own.key.secret_der()));
    let pem = Secret::new(format!(
        "-----BEGIN {label}-----\n{}\n-----END {label}-----\n",
        encoded.expose()
    ));
    let chain = own.chain.iter();
    let chain: Vec<_> = chain
        .map(|der| Certificate::from_der(der).to_owned())
        .collect();
    let key = PrivateKey::from_pem(pem.expose().as_bytes())?;
    Ok(Some(ClientCert::new_with_certs(&chain, key)))
}

fn with_certificate(
    settings: &ListenerConfig<'_>,
    certificate: Option<ClientCert>,
) -> anyhow::Result<ConfigBuilder<AgentScope>> {
    let trusted = trusted_or_system(settings)?;
    let trusted = trusted
        .iter()
        .map(|der| Certificate::from_der(der).to_owned());
    let tls = TlsConfig::builder()
        .unversioned_rustls_crypto_provider(Arc::new(aws_lc_rs::default_provider()))
        .client_cert(certificate)
        .root_certs(RootCerts::from(trusted));
    Ok(Agent::config_builder().tls_config(tls.build()))
}
