//! A listener's TLS for the HTTP port. A health probe has no certificate, so the handshake never requires one; the routes do. Pure.

use std::sync::Arc;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    DigitallySignedStruct, DistinguishedName, Error, ServerConfig, SignatureScheme,
    SupportedProtocolVersion,
};

/// The TLS settings of the HTTP port.
#[derive(Debug, Clone)]
pub struct Https {
    /// Its handshake succeeds without a client certificate.
    pub config: Arc<ServerConfig>,
    /// Applies to every path except the health probes.
    pub requires_certificate: bool,
}

/// # Errors
/// No cipher suite fits the versions.
pub(super) fn of_listener(
    listener: &ServerConfig,
    versions: &[&'static SupportedProtocolVersion],
    verifier: Arc<dyn ClientCertVerifier>,
) -> Result<Https, Error> {
    let requires_certificate = verifier.client_auth_mandatory();
    let mut config = ServerConfig::builder_with_provider(Arc::clone(listener.crypto_provider()))
        .with_protocol_versions(versions)?
        .with_client_cert_verifier(Arc::new(OptionalCertificate(verifier)))
        .with_cert_resolver(Arc::clone(&listener.cert_resolver));
    config.ignore_client_order = listener.ignore_client_order;
    Ok(Https {
        config: Arc::new(config),
        requires_certificate,
    })
}

/// Verifies a certificate as the listener does, and also admits a client without one.
#[derive(Debug)]
struct OptionalCertificate(Arc<dyn ClientCertVerifier>);

impl ClientCertVerifier for OptionalCertificate {
    fn offer_client_auth(&self) -> bool {
        self.0.offer_client_auth()
    }

    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.0.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.0.verify_client_cert(certificate, intermediates, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls12_signature(message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls13_signature(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}
