//! PKCS12 stores, as OpenSSL and `keytool` write them, old and new. Pure.

use std::collections::BTreeSet;

use p12_keystore::error::Error;
use p12_keystore::{CertificateBag, Pkcs12Archive, PrivateKeyBag};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};

use super::super::der::{CONTEXT_0, OCTET_STRING, SEQUENCE, element};
use super::{
    HIDDEN_ALIAS, KeyEntry, KeyStore, Names, Store, StoreError, TrustedCertificates,
    UNUSED_KEY_PASSWORD, children, first_element,
};

/// Longer chains are cut off.
const CHAIN_MAX: usize = 16;
const VERSION_3: &[u8] = &[2, 1, 3];
/// 1.2.840.113549.1.7.1
const DATA: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x01";
/// 1.2.840.113549.1.12.10.1.1
const PLAIN_KEY: &[u8] = b"\x06\x0b\x2a\x86\x48\x86\xf7\x0d\x01\x0c\x0a\x01\x01";
const INDEFINITE_LENGTH: u8 = 0x80;

pub(super) fn key_store(
    bytes: &[u8],
    password: Option<&str>,
    key_password: Option<&str>,
) -> Result<KeyStore, StoreError> {
    check_length_form(bytes)?;
    let mut warnings = Vec::new();
    let mut windows = bytes.windows(PLAIN_KEY.len());
    if windows.any(|window| window == PLAIN_KEY) {
        warnings.push("Apache Kafka finds no key in this store: the key is not encrypted");
    }
    let other_password = key_password.filter(|_| key_password != password);
    let opened = open(bytes, password);
    let archive = match (opened, other_password) {
        (Ok(archive), _) => {
            warnings.extend(other_password.map(|_| UNUSED_KEY_PASSWORD));
            archive
        }
        (Err(error), Some(key_password)) if is_decryption_error(&error) => {
            let keys = open_parts(bytes, key_password).0.keys;
            if keys.is_empty() {
                return Err(store_error(&error, password));
            }
            let (mut archive, _) = open_parts(bytes, password.unwrap_or_default());
            archive.keys = keys;
            archive
        }
        (Err(error), _) => return Err(store_error(&error, password)),
    };
    let entries = archive.keys.iter().map(|key| entry(key, &archive.certs));
    let entries = entries.collect();
    Ok(Store { entries, warnings })
}

/// Without a password Java skips the integrity check and reads what is not encrypted.
pub(super) fn trusted(
    bytes: &[u8],
    password: Option<&str>,
) -> Result<TrustedCertificates, StoreError> {
    check_length_form(bytes)?;
    let (archive, locked) = match open(bytes, password) {
        Ok(archive) => (archive, Vec::new()),
        Err(error) => {
            let (archive, locked) = open_parts(bytes, password.unwrap_or_default());
            let is_unverified = password.is_some() && !is_decryption_error(&error);
            if is_unverified || archive.certs.is_empty() {
                return Err(store_error(&error, password));
            }
            (archive, locked)
        }
    };
    // The local id of an encrypted key is not encrypted.
    let has_locked_key = |id: &[u8]| {
        let id = element(OCTET_STRING, &[id]);
        let mut windows = locked.iter().flat_map(|part| part.windows(id.len()));
        windows.any(|window| window == id)
    };
    let is_trusted = |bag: &&CertificateBag| {
        bag.trusted || bag.local_key_id.as_deref().is_some_and(has_locked_key)
    };
    // Java keeps the last certificate of each alias.
    let mut aliases = BTreeSet::new();
    let last_first = archive.certs.iter().filter(is_trusted).rev();
    let (visible, hidden): (Vec<&CertificateBag>, Vec<_>) = last_first.partition(|bag| {
        let alias = bag.friendly_name.as_ref().filter(|_| bag.trusted);
        alias.is_none_or(|alias| aliases.insert(alias.to_lowercase()))
    });
    let marked = visible.into_iter().rev().map(der_of);
    let keys = archive.keys.iter();
    let of_keys = keys.filter_map(|key| entry(key, &archive.certs).chain.into_iter().next());
    let entries = marked.chain(of_keys).collect();
    let mut warnings = Vec::from_iter(hidden.first().map(|_| HIDDEN_ALIAS));
    if password.is_none() && open_parts(bytes, "any other").0.certs.len() < archive.certs.len() {
        warnings.push("Apache Kafka ignores these certificates unless the password is set and empty: they are encrypted, and the configuration has no store password");
    }
    Ok(Store { entries, warnings })
}

/// The private keys of a single bag: PEM keys are opened as one.
pub(super) fn keys(bag: &[u8], password: &str) -> Result<Vec<PrivateKeyDer<'static>>, StoreError> {
    let archive = open_part(&data(bag), password);
    let archive = archive.map_err(|error| store_error(&error, Some(password)))?;
    Ok(archive.keys.iter().map(key_of).collect())
}

/// Java also reads BER; the library reads only DER.
fn check_length_form(bytes: &[u8]) -> Result<(), StoreError> {
    if bytes.starts_with(&[SEQUENCE, INDEFINITE_LENGTH]) {
        let text = "it is encoded in BER; convert it with `keytool -importkeystore`";
        return Err(StoreError::Unreadable(text.to_owned()));
    }
    Ok(())
}

/// Java ignores what follows the store, such as a line break.
fn open(bytes: &[u8], password: Option<&str>) -> Result<Pkcs12Archive, Error> {
    let store = first_element(bytes).map_or(bytes, |(whole, _)| whole);
    Pkcs12Archive::from_pkcs12(store, password.unwrap_or_default())
}

/// These errors occur only after the integrity check has passed.
fn is_decryption_error(error: &Error) -> bool {
    matches!(
        error,
        Error::UnpadError | Error::Pkcs5Error(_) | Error::InvalidPrivateKey
    )
}

/// What the password decrypts, without the integrity check, and the parts that stay locked. Java stores keys and
/// certificates in separate parts, whose passwords may differ.
fn open_parts<'a>(bytes: &'a [u8], password: &str) -> (Pkcs12Archive, Vec<&'a [u8]>) {
    let parts = || {
        let content_info = *children(bytes).get(1)?;
        let (_, octet_string) = first_element(children(content_info).get(1)?)?;
        let (_, sequence) = first_element(octet_string)?;
        Some(children(sequence))
    };
    let mut archive = Pkcs12Archive::default();
    let mut locked = Vec::new();
    for part in parts().unwrap_or_default() {
        if let Ok(opened) = open_part(part, password) {
            archive.keys.extend(opened.keys);
            archive.certs.extend(opened.certs);
        } else {
            locked.push(part);
        }
    }
    (archive, locked)
}

/// The library opens only whole stores, so the part is wrapped in one.
fn open_part(part: &[u8], password: &str) -> Result<Pkcs12Archive, Error> {
    Pkcs12Archive::from_pkcs12(&element(SEQUENCE, &[VERSION_3, &data(part)]), password)
}

/// Unencrypted content that is a sequence of this one element.
fn data(only: &[u8]) -> Vec<u8> {
    let octets = element(OCTET_STRING, &[&element(SEQUENCE, &[only])]);
    element(SEQUENCE, &[DATA, &element(CONTEXT_0, &[&octets])])
}

fn store_error(error: &Error, password: Option<&str>) -> StoreError {
    if let Error::MacError(_) | Error::UnpadError | Error::Pkcs5Error(_) = error {
        password.map_or(StoreError::NoPassword, |_| StoreError::Password)
    } else {
        StoreError::Unreadable(error.to_string())
    }
}

fn der_of(certificate: &CertificateBag) -> CertificateDer<'static> {
    CertificateDer::from(certificate.cert.as_der().to_vec())
}

fn key_of(bag: &PrivateKeyBag) -> PrivateKeyDer<'static> {
    PrivatePkcs8KeyDer::from(bag.key.as_der().to_vec()).into()
}

/// A key belongs to the certificate with the same local id; each further certificate is the issuer of the one before.
fn entry(key: &PrivateKeyBag, all: &[CertificateBag]) -> KeyEntry {
    let id = key.local_key_id.as_ref().map(|id| id.0.as_slice());
    let is_own = |bag: &&CertificateBag| id.is_some() && bag.local_key_id.as_deref() == id;
    let mut next = all.iter().find(is_own).or_else(|| all.first());
    let mut chain = Vec::new();
    while let Some(certificate) = next
        && chain.len() < CHAIN_MAX
    {
        chain.push(der_of(certificate));
        let names =
            Names::of(certificate.cert.as_der()).filter(|names| names.issuer != names.subject);
        next = names.and_then(|names| {
            let is_issuer = |bag: &&CertificateBag| {
                Names::of(bag.cert.as_der())
                    .is_some_and(|candidate| candidate.subject == names.issuer)
            };
            all.iter().find(is_issuer)
        });
    }
    let key = key_of(key);
    KeyEntry { key, chain }
}
