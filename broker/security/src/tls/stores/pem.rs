//! PEM: keys and certificates with any text between them, also in one line as settings have them. Pure.
//!
//! A trust store that Kafka opens has exactly the certificates that Kafka finds in it. A key store grants no access, so it may
//! also have the forms that OpenSSL and certificate managers write.

use std::sync::LazyLock;

use base64::Engine as _;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use regex::Regex;
use rustls::pki_types::{
    CertificateDer, PrivateKeyDer, PrivatePkcs1KeyDer, PrivatePkcs8KeyDer, PrivateSec1KeyDer,
};
use zeroize::Zeroizing;

use super::super::der::{CONTEXT_0, SEQUENCE, element};
use super::{
    KeyEntry, KeyStore, Names, Store, StoreError, TrustedCertificates, UNUSED_KEY_PASSWORD,
    certificate, children, pkcs12,
};

const BEGIN: &str = "-BEGIN ";
const CERTIFICATE: &str = "CERTIFICATE";
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);
/// 1.3.101.112
const ED25519: &[u8] = b"\x06\x03\x2b\x65\x70";
/// 1.2.840.113549.1.5.13
const PBES2: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x05\x0d";
const NO_SPACE: &str =
    "Apache Kafka rejects this store: no white space follows a BEGIN or END boundary";

static CERTIFICATES: LazyLock<Regex> = LazyLock::new(|| block_pattern(CERTIFICATE));
static KEYS: LazyLock<Regex> = LazyLock::new(|| block_pattern("PRIVATE KEY"));
#[expect(clippy::expect_used, reason = "the pattern is constant")]
static BOUNDARY_ENDS: LazyLock<Regex> =
    LazyLock::new(|| Regex::new("(?:KEY|CERTIFICATE)-{5,}").expect("a valid pattern"));

/// As in Kafka, a boundary extends to the last `kind` of its line, so a line yields at most one block.
#[expect(clippy::expect_used, reason = "the pattern is constant")]
fn block_pattern(kind: &str) -> Regex {
    let boundary_end = format!(r"{kind}[^-]*-+(?:[[:space:]]+|\z)");
    let begin = format!(r"-BEGIN(?<label>[^\r\n]*){boundary_end}");
    let headers = r"(?<headers>(?:[^\r\n]*:[^\r\n]*[\r\n][[:space:]]*)*)";
    let body = "(?<body>[[:alnum:][:space:]+/=]*)";
    let pattern = format!(r"{begin}{headers}{body}-+END[^\r\n]*{boundary_end}");
    Regex::new(&pattern).expect("a valid pattern")
}

pub(super) fn is_pem(bytes: &[u8]) -> bool {
    let mut windows = bytes.windows(BEGIN.len());
    windows.any(|window| window == BEGIN.as_bytes())
}

/// # Errors
/// A certificate is malformed.
pub(crate) fn trust_store(text: &str) -> Result<TrustedCertificates, StoreError> {
    let entries = certificates(text)?;
    if entries.is_empty() {
        let entries = certificates(&on_own_lines(text))?;
        if !entries.is_empty() {
            let warnings = vec![NO_SPACE];
            return Ok(Store { entries, warnings });
        }
    }
    let labels = text.split(BEGIN).skip(1);
    let begun = labels.filter(|rest| rest.starts_with(CERTIFICATE)).count();
    let ignored = "a certificate is ignored, as in Apache Kafka: it is incomplete, commented out, or on one line with another";
    let warnings = Vec::from_iter((begun > entries.len()).then_some(ignored));
    Ok(Store { entries, warnings })
}

/// The one private key of `key_text` with the certificates of `chain_text`.
///
/// # Errors
/// What is wrong with either.
pub(crate) fn key_store(
    key_text: &str,
    chain_text: &str,
    password: Option<&str>,
) -> Result<KeyStore, StoreError> {
    let mut warnings = Vec::new();
    let key = private_key(&on_own_lines(key_text), password, &mut warnings)?;
    let chain = certificates(&on_own_lines(chain_text))?;
    if !KEYS.is_match(key_text) || (!chain.is_empty() && !CERTIFICATES.is_match(chain_text)) {
        warnings.push(NO_SPACE);
    } else if CERTIFICATES.find_iter(chain_text).count() < chain.len() {
        warnings.push(
            "Apache Kafka reads only a part of this chain: it has several certificates on one line",
        );
    }
    let names: Vec<_> = chain.iter().filter_map(|link| Names::of(link)).collect();
    let mut links = names.iter().zip(names.iter().skip(1));
    if links.any(|(signed, signer)| signed.issuer != signer.subject) {
        warnings.push("Apache Kafka rejects this store: the certificates are not in the order from the key's own to its CA");
    }
    let entries = vec![KeyEntry { key, chain }];
    Ok(Store { entries, warnings })
}

/// Each block begins a line, and each boundary ends one.
fn on_own_lines(text: &str) -> Zeroizing<String> {
    let text = Zeroizing::new(text.replace("-----BEGIN ", "\n-----BEGIN "));
    Zeroizing::new(BOUNDARY_ENDS.replace_all(&text, "$0\n").into_owned())
}

fn certificates(text: &str) -> Result<Vec<CertificateDer<'static>>, StoreError> {
    let blocks = CERTIFICATES.captures_iter(text);
    blocks
        .map(|block| certificate(&decoded(&block["body"])?))
        .collect()
}

fn private_key(
    text: &str,
    password: Option<&str>,
    warnings: &mut Vec<&'static str>,
) -> Result<PrivateKeyDer<'static>, StoreError> {
    let blocks: Vec<_> = KEYS.captures_iter(text).collect();
    let [block] = &blocks[..] else {
        return Err(StoreError::SeveralKeys(blocks.len()));
    };
    if block["headers"].contains("Proc-Type:") {
        let text = "a key in OpenSSL's old encryption; convert it with `openssl pkcs8 -topk8`";
        return Err(StoreError::Unreadable(text.to_owned()));
    }
    let (label, der) = (block["label"].trim(), decoded(&block["body"])?);
    let key: PrivateKeyDer<'static> = match label {
        "" => PrivatePkcs8KeyDer::from(der.to_vec()).into(),
        "RSA" => PrivatePkcs1KeyDer::from(der.to_vec()).into(),
        "EC" => PrivateSec1KeyDer::from(der.to_vec()).into(),
        _ => decrypted(&der, password.ok_or(StoreError::NoPassword)?)?,
    };
    if label != "ENCRYPTED" && password.is_some() {
        warnings.push(UNUSED_KEY_PASSWORD);
    }
    if names_algorithm(&der, PBES2) {
        warnings
            .push("Apache Kafka on Java 17 rejects this store: the key is encrypted with PBES2");
    }
    if !matches!(key, PrivateKeyDer::Pkcs8(_)) || names_algorithm(key.secret_der(), ED25519) {
        warnings.push("Apache Kafka rejects this store: the key is not an RSA or EC key in PKCS#8");
    }
    Ok(key)
}

/// Whether a plain or an encrypted PKCS#8 key has this algorithm identifier.
fn names_algorithm(key: &[u8], identifier: &[u8]) -> bool {
    let mut fields = children(key).into_iter();
    let algorithm = fields.find(|field| field.first() == Some(&SEQUENCE));
    algorithm.is_some_and(|algorithm| children(algorithm).first() == Some(&identifier))
}

fn decoded(body: &str) -> Result<Zeroizing<Vec<u8>>, StoreError> {
    let bytes = body.bytes().filter(|byte| *byte > b' ');
    let compact: Zeroizing<Vec<u8>> = Zeroizing::new(bytes.collect());
    let decoded = BASE64.decode(&*compact);
    let decoded = decoded.map_err(|_| StoreError::Corrupt("its text is not Base64"))?;
    Ok(Zeroizing::new(decoded))
}

/// An encrypted key is what a PKCS12 store has in it, in the same encryptions: it is opened as such a store.
fn decrypted(key: &[u8], password: &str) -> Result<PrivateKeyDer<'static>, StoreError> {
    /// 1.2.840.113549.1.12.10.1.2
    const SHROUDED_KEY: &[u8] = b"\x06\x0b\x2a\x86\x48\x86\xf7\x0d\x01\x0c\x0a\x01\x02";
    let bag = element(SEQUENCE, &[SHROUDED_KEY, &element(CONTEXT_0, &[key])]);
    let key = pkcs12::keys(&bag, password)?.pop();
    key.ok_or(StoreError::Corrupt("its key is empty"))
}
