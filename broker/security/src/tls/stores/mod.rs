//! Parses key stores and trust stores in the formats in common use. Pure; the bytes are a
//! parameter.
//!
//! The format is detected from the content. `keytool` has written PKCS12 since Java 9 while the
//! setting still defaults to JKS, and Java opens either as the other, so a wrong store type often
//! goes unnoticed.

mod jceks;
mod jks;
mod pem;
mod pkcs12;

use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use x509_parser::asn1_rs::{Any, FromDer as _};
use x509_parser::prelude::X509Certificate;

pub(crate) use self::pem::{key_store as pem_key_store, trust_store as pem_trust_store};
use super::der::SEQUENCE;

/// The contents of a store.
#[derive(Debug)]
pub(crate) struct Store<Entry> {
    pub entries: Vec<Entry>,
    /// For the log: why Kafka would not open the store, or what is ignored in it.
    pub warnings: Vec<&'static str>,
}

pub(crate) type KeyStore = Store<KeyEntry>;
pub(crate) type TrustedCertificates = Store<CertificateDer<'static>>;

/// A private key with its certificate chain, leaf first.
#[derive(Debug)]
pub(crate) struct KeyEntry {
    pub key: PrivateKeyDer<'static>,
    pub chain: Vec<CertificateDer<'static>>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum StoreError {
    #[error("is not a PEM, PKCS12, JKS or JCEKS file")]
    UnknownFormat,
    #[error("does not open with this password")]
    Password,
    #[error("has a password, and none is given")]
    NoPassword,
    #[error("is damaged: {0}")]
    Corrupt(&'static str),
    #[error("cannot be read: {0}")]
    Unreadable(String),
    #[error("has {0} private keys where one is expected")]
    SeveralKeys(usize),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    Jks,
    Jceks,
    Pkcs12,
    Pem,
}

impl Format {
    pub(crate) fn of(bytes: &[u8]) -> Result<Self, StoreError> {
        if bytes.starts_with(&jks::MAGIC) {
            Ok(Self::Jks)
        } else if bytes.starts_with(&jceks::MAGIC) {
            Ok(Self::Jceks)
        } else if pem::is_pem(bytes) {
            Ok(Self::Pem)
        } else if bytes.first() == Some(&SEQUENCE) {
            Ok(Self::Pkcs12)
        } else {
            Err(StoreError::UnknownFormat)
        }
    }

    /// Whether Kafka opens this format when the store's type is set to `name`.
    pub(crate) fn opens_as(self, name: &str) -> bool {
        let is_one_of = |names: &[&str]| names.iter().any(|known| name.eq_ignore_ascii_case(known));
        match self {
            Self::Jks => is_one_of(&["JKS", "JCEKS", "PKCS12"]),
            Self::Jceks => is_one_of(&["JCEKS"]),
            Self::Pkcs12 => is_one_of(&["JKS", "PKCS12"]),
            Self::Pem => name == "PEM",
        }
    }
}

const UNUSED_KEY_PASSWORD: &str =
    "Apache Kafka rejects this store: ssl.key.password is not the password of the key";
const HIDDEN_ALIAS: &str = "a certificate is ignored, as in Apache Kafka: a later entry has the same alias, or its JKS alias is not in lower case";

/// `password` opens the store, `key_password` the keys in it; without one of its own a key has the store's.
///
/// # Errors
/// What is wrong with the store.
pub(crate) fn key_store(
    bytes: &[u8],
    password: Option<&str>,
    key_password: Option<&str>,
) -> Result<KeyStore, StoreError> {
    match Format::of(bytes)? {
        Format::Jks | Format::Jceks => Ok(Store {
            entries: jks::keys(bytes, password, key_password.or(password))?,
            warnings: Vec::new(),
        }),
        Format::Pkcs12 => pkcs12::key_store(bytes, password.or(key_password), key_password),
        Format::Pem => {
            let text = String::from_utf8_lossy(bytes);
            pem::key_store(&text, &text, key_password.or(password))
        }
    }
}

/// As in Java, the certificate of each key is trusted too, and the keys need not open.
///
/// # Errors
/// What is wrong with the store.
pub(crate) fn trust_store(
    bytes: &[u8],
    password: Option<&str>,
) -> Result<TrustedCertificates, StoreError> {
    match Format::of(bytes)? {
        Format::Jks | Format::Jceks => jks::trusted(bytes, password),
        Format::Pkcs12 => pkcs12::trusted(bytes, password),
        Format::Pem => pem::trust_store(&String::from_utf8_lossy(bytes)),
    }
}

/// The certificate at the start of `bytes`; OpenSSL appends its trust settings. Only the outline is checked, since a
/// store may hold certificates that Java parses and this program does not.
fn certificate(bytes: &[u8]) -> Result<CertificateDer<'static>, StoreError> {
    const SIGNED_FIELDS_MIN: usize = 6;
    let (encoded, _) = first_element(bytes).unwrap_or_default();
    let signed = children(encoded).first().copied().unwrap_or_default();
    if children(signed).len() < SIGNED_FIELDS_MIN {
        return Err(StoreError::Corrupt("an entry is not an X.509 certificate"));
    }
    Ok(CertificateDer::from(encoded.to_vec()))
}

/// The first DER element, whole, and its content.
fn first_element(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (rest, element) = Any::from_der(bytes).ok()?;
    Some((&bytes[..bytes.len() - rest.len()], element.data))
}

/// The elements within a DER element, each whole, as far as they are well-formed.
fn children(parent: &[u8]) -> Vec<&[u8]> {
    let (_, mut rest) = first_element(parent).unwrap_or_default();
    let mut children = Vec::new();
    while let Some((child, _)) = first_element(rest) {
        children.push(child);
        rest = &rest[child.len()..];
    }
    children
}

/// Of a certificate, as they are encoded.
struct Names {
    subject: Vec<u8>,
    issuer: Vec<u8>,
}

impl Names {
    fn of(certificate: &[u8]) -> Option<Self> {
        let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
        Some(Self {
            subject: certificate.subject().as_raw().to_vec(),
            issuer: certificate.issuer().as_raw().to_vec(),
        })
    }
}

#[cfg(test)]
mod tests;
