//! TLS where this process connects to another: its certificate is that of the key store, and the other's is judged as Java
//! does. Shell: it reads files, by `materials`.

use std::sync::Arc;

use rustls::CertificateError;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{Resumption, verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::SingleCertAndKey;
use rustls::{ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use x509_parser::prelude::{FromDer as _, X509Certificate};

use super::client_certificates::check_validity;
use super::materials::{Materials, trusted_or_system};
use super::server::{provider, roots, versions};
use super::subject::alternative_names;
use super::version1;
use crate::config::of_listener::OfListener;

/// # Errors
/// Names the setting that is of no use.
pub(crate) fn client_config(settings: &OfListener<'_>) -> anyhow::Result<ClientConfig> {
    config(settings, false)
}

/// The console also trusts the listener's own chain, and never presents it: its users would act as this node.
///
/// # Errors
/// As [`client_config`].
pub(crate) fn console_config(settings: &OfListener<'_>) -> anyhow::Result<ClientConfig> {
    config(settings, true)
}

fn config(settings: &OfListener<'_>, is_console: bool) -> anyhow::Result<ClientConfig> {
    let provider = Arc::new(provider(settings)?);
    let mut own = Materials::load(settings, &provider)?.own.into_iter().next();
    let mut trusted = trusted_or_system(settings)?;
    if let Some(own) = own.take_if(|_| is_console) {
        trusted.extend_from_slice(&own.cert);
    }
    let verifier = ServerCertificates {
        roots: roots(&trusted),
        trusted,
        checks_name: settings
            .get("ssl.endpoint.identification.algorithm")
            .is_some(),
        algorithms: provider.signature_verification_algorithms,
    };
    let builder = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&versions(settings)?)?;
    let builder = builder
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let mut config = match own {
        Some(own) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own))),
        None => builder.with_no_client_auth(),
    };
    config.enable_secret_extraction = true; // for the records, which are ours
    config.resumption = Resumption::disabled();
    Ok(config)
}

/// Beyond webpki's rules: a certificate may stand in the trust store itself, and may have the host as its common name.
#[derive(Debug)]
struct ServerCertificates {
    roots: RootCertStore,
    trusted: Vec<CertificateDer<'static>>,
    checks_name: bool,
    algorithms: WebPkiSupportedAlgorithms,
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
        if let Some(parsed) = version1::parse(certificate) {
            version1::check_issuer(&parsed, &self.trusted, &self.algorithms)?;
            if self.checks_name && !is_only_name(certificate, name) {
                return Err(CertificateError::NotValidForName.into());
            }
            return check_validity(certificate, now).map(|()| ServerCertVerified::assertion());
        }
        let parsed = ParsedCertificate::try_from(certificate)?;
        match self.trusted.iter().any(|it| it == certificate) {
            true => check_validity(certificate, now)?,
            false => verify_server_cert_signed_by_trust_anchor(
                &parsed,
                &self.roots,
                intermediates,
                now,
                self.algorithms.all,
            )?,
        }
        if self.checks_name && !is_only_name(certificate, name) {
            verify_server_name(&parsed, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        version1::verify_tls12_signature(message, certificate, signed, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        version1::verify_tls13_signature(message, certificate, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Whether the host is the common name of a certificate without alternative names, as `keytool` makes them.
fn is_only_name(certificate: &CertificateDer<'_>, name: &ServerName<'_>) -> bool {
    let (ServerName::DnsName(host), Ok((_, parsed))) =
        (name, X509Certificate::from_der(certificate))
    else {
        return false;
    };
    let common = parsed
        .subject()
        .iter_common_name()
        .last()
        .and_then(|it| it.as_str().ok());
    alternative_names(certificate).is_empty()
        && common.is_some_and(|it| it.eq_ignore_ascii_case(host.as_ref()))
}
