//! TLS for outbound connections. The client certificate comes from the key store, and the server's
//! is validated as in Java. Shell: it reads files through `materials`.

use std::sync::Arc;

use config::listener_config::ListenerConfig;
use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::sign::SingleCertAndKey;
use rustls::version::TLS12;
use rustls::{
    ClientConfig, DigitallySignedStruct, Error, SignatureScheme, SupportedProtocolVersion,
};

use super::materials::{KeyMaterial, trusted_or_system};
use super::pkix::{self, Role, TrustStore};
use super::server::{provider, trust_store, versions};
use super::warnings::Warnings;

/// # Errors
/// The error names the invalid setting.
pub fn client_config(settings: &ListenerConfig<'_>) -> anyhow::Result<ClientConfig> {
    config(settings, false)
}

/// The console also trusts the listener's own chain, and never presents it: its users would act as this node.
///
/// # Errors
/// As [`client_config`].
pub fn console_config(settings: &ListenerConfig<'_>) -> anyhow::Result<ClientConfig> {
    config(settings, true)
}

fn config(settings: &ListenerConfig<'_>, is_console: bool) -> anyhow::Result<ClientConfig> {
    let provider = Arc::new(provider(settings)?);
    let mut own = KeyMaterial::load(settings, &provider)?
        .own
        .into_iter()
        .next();
    let mut trusted = trusted_or_system(settings)?;
    if let Some(own) = own.take_if(|_| is_console) {
        trusted.extend_from_slice(&own.cert);
    }
    let verifier = ServerCertificates {
        trusted: trust_store(trusted, settings, &provider)?,
        checks_name: settings
            .get("ssl.endpoint.identification.algorithm")
            .is_some(),
        warnings: Warnings::default(),
    };
    let builder = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&offered_versions(settings)?)?;
    let builder = builder
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let mut config = match own {
        Some(own) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own))),
        None => builder.with_no_client_auth(),
    };
    config.enable_secret_extraction = true; // Millrace has its own TLS record layer
    config.resumption = Resumption::disabled();
    Ok(config)
}

/// As in Java, a client whose `ssl.protocol` is TLS 1.2 has the cipher suites of TLS 1.3 only if it names them.
fn offered_versions(
    settings: &ListenerConfig<'_>,
) -> anyhow::Result<Vec<&'static SupportedProtocolVersion>> {
    let enabled = versions(settings)?;
    let is_limited = settings
        .text("ssl.protocol")
        .eq_ignore_ascii_case("TLSv1.2")
        && settings.get("ssl.cipher.suites").is_none()
        && enabled.contains(&&TLS12);
    Ok(if is_limited { vec![&TLS12] } else { enabled })
}

/// Connects rustls to `pkix` for the certificates of servers.
#[derive(Debug)]
struct ServerCertificates {
    trusted: TrustStore,
    checks_name: bool,
    warnings: Warnings,
}

impl ServerCertVerifier for ServerCertificates {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let rejected = |error: &Error| self.warnings.rejected_server(name, error, now);
        let trust = self
            .trusted
            .verify(certificate, intermediates, Role::Server, now);
        let trust = trust.inspect_err(rejected)?;
        if self.checks_name {
            pkix::check_host_name(certificate, name).inspect_err(rejected)?;
        }
        self.warnings.accepted(certificate, trust, now);
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        pkix::verify_tls12_signature(message, certificate, signed, &self.trusted.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        pkix::verify_tls13_signature(message, certificate, signed, &self.trusted.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trusted.algorithms.supported_schemes()
    }
}
