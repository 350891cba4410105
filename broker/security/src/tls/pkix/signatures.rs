//! Signatures of certificates and handshakes, and which keys are strong enough. Pure.

use aws_lc_rs::signature::{self, RsaParameters, RsaPssSaltLength, VerificationAlgorithm as _};
use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{self, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, SignatureVerificationAlgorithm};
use rustls::{CertificateError, DigitallySignedStruct, Error};
use x509_parser::prelude::{AlgorithmIdentifier, SubjectPublicKeyInfo};
use x509_parser::public_key::PublicKey;
use x509_parser::signature_algorithm::RsaSsaPssParams;

use super::certificate::Certificate;
use super::encoding::{contents, encode_algorithm};
use crate::tls::der::{BIT_STRING, SEQUENCE, element};

const RSA_BITS_MIN: usize = 2048;
const RSA_BITS_MAX: usize = 8192;
const ED25519: &str = "1.3.101.112";
/// P-256, P-384 and P-521.
const CURVES: [&str; 3] = ["1.2.840.10045.3.1.7", "1.3.132.0.34", "1.3.132.0.35"];
const RSA_PSS: &str = "1.2.840.113549.1.1.10";
const MGF1: &str = "1.2.840.113549.1.1.8";
const SHA_256: &str = "2.16.840.1.101.3.4.2.1";
const SHA_384: &str = "2.16.840.1.101.3.4.2.2";
const SHA_512: &str = "2.16.840.1.101.3.4.2.3";
const PSS_DEFAULT_SALT_BYTES: u16 = 20;
const WEAK_SIGNATURES: [(&str, &str); 5] = [
    ("1.2.840.113549.1.1.4", "MD5"),
    ("1.2.840.113549.1.1.5", "SHA-1"),
    ("1.2.840.10045.4.1", "SHA-1"),
    ("1.2.840.113549.1.1.14", "SHA-224"),
    ("1.2.840.10045.4.3.1", "SHA-224"),
];

pub(super) fn check_key(certificate: &Certificate<'_>) -> Result<(), Error> {
    let key = certificate.x509.public_key();
    if let Ok(PublicKey::RSA(rsa)) = key.parsed() {
        let mut bytes = rsa.modulus.iter().skip_while(|byte| **byte == 0);
        let first_bits = bytes.next().map_or(0, |byte| byte.ilog2() as usize + 1);
        let bits = first_bits + 8 * bytes.count();
        if (RSA_BITS_MIN..=RSA_BITS_MAX).contains(&bits) {
            return Ok(());
        }
        return Err(certificate.error(&format!(
            "has an RSA key of {bits} bits; use {RSA_BITS_MIN} to {RSA_BITS_MAX} bits"
        )));
    }
    let parameters = key.algorithm.parameters.as_ref();
    let curve = parameters.and_then(|parameters| parameters.as_oid().ok());
    certificate.require(
        key.algorithm.algorithm.to_id_string() == ED25519
            || curve.is_some_and(|curve| CURVES.contains(&curve.to_id_string().as_str())),
        "has an unsupported type of key; use RSA, P-256, P-384, P-521 or Ed25519",
    )
}

pub(super) fn check_signature(
    certificate: &Certificate<'_>,
    issuer_key: &SubjectPublicKeyInfo<'_>,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<(), Error> {
    let x509 = &certificate.x509;
    let message: &[u8] = x509.tbs_certificate.as_ref();
    let signature = &x509.signature_value;
    if signature.unused_bits != 0 {
        return Err(CertificateError::BadEncoding.into());
    }
    if let Some(pss) = pss_parameters(&x509.signature_algorithm) {
        let key = &issuer_key.subject_public_key.data;
        let is_valid = matches!(issuer_key.parsed(), Ok(PublicKey::RSA(_)))
            && pss.verify_sig(key, message, &signature.data).is_ok();
        return is_valid
            .then_some(())
            .ok_or_else(|| CertificateError::BadSignature.into());
    }
    let named = encode_algorithm(&x509.signature_algorithm);
    let candidates = algorithms.all.iter().copied();
    let candidates: Vec<_> = candidates
        .filter(|algorithm| algorithm.signature_alg_id()[..] == named[..])
        .collect();
    if candidates.is_empty() {
        let id = x509.signature_algorithm.algorithm.to_id_string();
        let reason = match WEAK_SIGNATURES.iter().find(|(weak, _)| *weak == id) {
            Some((_, hash)) => format!("is signed with {hash}, which is too weak; use SHA-256"),
            None => format!("is signed with an unsupported algorithm or parameters ({id:.64})"),
        };
        return Err(certificate.error(&reason));
    }
    verify(issuer_key, &candidates, message, &signature.data)
}

/// RSA-PSS with any salt length. rustls knows only that of the hash, which is not the default of OpenSSL 3.0.
fn pss_parameters(algorithm: &AlgorithmIdentifier<'_>) -> Option<RsaParameters> {
    let is_pss = algorithm.algorithm.to_id_string() == RSA_PSS;
    let encoded = algorithm.parameters.as_ref().filter(|_| is_pss)?;
    let parsed = RsaSsaPssParams::try_from(encoded).ok()?;
    let (hash, mask) = (
        parsed.hash_algorithm_oid(),
        parsed.mask_gen_algorithm().ok()?,
    );
    let salt_bytes = u16::try_from(parsed.salt_length()).ok()?;
    // The parser ignores fields that it does not expect.
    let fields = 2 + usize::from(salt_bytes != PSS_DEFAULT_SALT_BYTES);
    let is_supported = mask.mgf.to_id_string() == MGF1
        && mask.hash == *hash
        && contents(&[encoded.data])?.len() == fields;
    let parameters = match hash.to_id_string().as_str() {
        SHA_256 => &signature::RSA_PSS_2048_8192_SHA256,
        SHA_384 => &signature::RSA_PSS_2048_8192_SHA384,
        SHA_512 => &signature::RSA_PSS_2048_8192_SHA512,
        _ => return None,
    };
    is_supported.then(|| parameters.copy_with_pss_salt_length(RsaPssSaltLength::Custom(salt_bytes)))
}

/// Like the function of rustls, which cannot parse every certificate that is accepted here.
///
/// # Errors
/// The signature is not by the certificate's key.
pub(crate) fn verify_tls12_signature(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    let certificate = Certificate::parse(certificate)?;
    let mut schemes = algorithms.mapping.iter();
    let Some((_, candidates)) = schemes.find(|(scheme, _)| *scheme == signed.scheme) else {
        return Err(CertificateError::BadSignature.into());
    };
    let key = certificate.x509.public_key();
    verify(key, candidates, message, signed.signature())?;
    Ok(HandshakeSignatureValid::assertion())
}

/// See [`verify_tls12_signature`].
///
/// # Errors
/// The signature is not by the certificate's key.
pub(crate) fn verify_tls13_signature(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    let certificate = Certificate::parse(certificate)?;
    let key = certificate.x509.public_key().raw;
    crypto::verify_tls13_signature_with_raw_key(message, &key.into(), signed, algorithms)
}

fn verify(
    signer: &SubjectPublicKeyInfo<'_>,
    algorithms: &[&dyn SignatureVerificationAlgorithm],
    message: &[u8],
    signature: &[u8],
) -> Result<(), Error> {
    let key = &signer.subject_public_key.data;
    let is_valid = algorithms.iter().any(|algorithm| {
        let kind = element(SEQUENCE, &[&algorithm.public_key_alg_id()]);
        let is_for_key =
            signer.raw == element(SEQUENCE, &[&kind, &element(BIT_STRING, &[&[0], key])]);
        is_for_key && algorithm.verify_signature(key, message, signature).is_ok()
    });
    if is_valid {
        Ok(())
    } else {
        Err(CertificateError::BadSignature.into())
    }
}
