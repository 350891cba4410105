//! Certificates of X.509 version 1, which Java takes and webpki does not read: `openssl x509 -req` has made them for decades.
//! One counts when an authority of the trust store has signed it itself. Pure.

use std::sync::Arc;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{self, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, SignatureVerificationAlgorithm};
use rustls::{CertificateError, DigitallySignedStruct, Error, OtherError};
use x509_parser::prelude::{FromDer, X509Certificate, X509Version};

use super::der::{BIT_STRING, SEQUENCE, element};

#[derive(Debug, thiserror::Error)]
#[error("it is of X.509 version 1, and its issuer is not in the trust store")]
struct UnknownIssuer;

pub(super) fn parse<'a>(certificate: &'a CertificateDer<'_>) -> Option<X509Certificate<'a>> {
    let (_, parsed) = X509Certificate::from_der(certificate).ok()?;
    (parsed.version() == X509Version::V1).then_some(parsed)
}

/// An authority with name constraints does not count: they are not checked here.
pub(super) fn check_issuer(
    certificate: &X509Certificate<'_>,
    trusted: &[CertificateDer<'_>],
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<(), Error> {
    let is_issuer = |(_, it): (_, X509Certificate<'_>)| {
        it.subject() == certificate.issuer()
            && (it.is_ca() || it.version() == X509Version::V1)
            && matches!(it.name_constraints(), Ok(None))
            && has_signed(
                &it,
                algorithms.all,
                certificate.tbs_certificate.as_ref(),
                &certificate.signature_value.data,
            )
    };
    match trusted
        .iter()
        .any(|it| X509Certificate::from_der(it).is_ok_and(is_issuer))
    {
        true => Ok(()),
        false => Err(CertificateError::Other(OtherError(Arc::new(UnknownIssuer))).into()),
    }
}

/// As that of rustls, for every version of certificates.
pub(super) fn verify_tls12_signature(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    let Some(parsed) = parse(certificate) else {
        return crypto::verify_tls12_signature(message, certificate, signed, algorithms);
    };
    let of_scheme = algorithms.mapping.iter().find(|it| it.0 == signed.scheme);
    match of_scheme.is_some_and(|it| has_signed(&parsed, it.1, message, signed.signature())) {
        true => Ok(HandshakeSignatureValid::assertion()),
        false => Err(CertificateError::BadSignature.into()),
    }
}

/// As that of rustls, for every version of certificates.
pub(super) fn verify_tls13_signature(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    match parse(certificate) {
        Some(parsed) => crypto::verify_tls13_signature_with_raw_key(
            message,
            &parsed.public_key().raw.into(),
            signed,
            algorithms,
        ),
        None => crypto::verify_tls13_signature(message, certificate, signed, algorithms),
    }
}

fn has_signed(
    signer: &X509Certificate<'_>,
    algorithms: &[&dyn SignatureVerificationAlgorithm],
    message: &[u8],
    signature: &[u8],
) -> bool {
    let key = &signer.public_key().subject_public_key.data;
    algorithms.iter().any(|algorithm| {
        let kind = element(SEQUENCE, &[&algorithm.public_key_alg_id()]);
        let is_for_key = signer.public_key().raw
            == element(SEQUENCE, &[&kind, &element(BIT_STRING, &[&[0], key])]);
        is_for_key && algorithm.verify_signature(key, message, signature).is_ok()
    })
}
