//! Key stores and trust stores as people have them. Pure; the bytes are a parameter.
//!
//! The format is read from the content: `keytool` writes PKCS12 since Java 9 while the setting's default is still JKS, and
//! Java opens either as the other, so nobody notices that his file's type is wrong.

mod jceks;
mod jks;
mod pem;
mod pkcs12;

use rustls::pki_types::{CertificateDer, PrivateKeyDer};

pub(crate) use self::pem::{certificates_of, key_of};

/// What is in a store.
#[derive(Debug, Default)]
pub(crate) struct Store {
    pub(crate) keys: Vec<KeyEntry>,
    /// Marked as trusted; and, as Java has it, the certificate of each key.
    pub(crate) trusted: Vec<CertificateDer<'static>>,
}

/// A private key with its certificate first, then those that vouch for it.
#[derive(Debug)]
pub(crate) struct KeyEntry {
    pub(crate) key: PrivateKeyDer<'static>,
    pub(crate) chain: Vec<CertificateDer<'static>>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum StoreError {
    #[error("is no PEM, PKCS12, JKS or JCEKS file")]
    UnknownFormat,
    #[error("does not open with this password")]
    Password,
    #[error("has a password, and none is given")]
    NoPassword,
    #[error("is damaged: {0}")]
    Damaged(&'static str),
    #[error("cannot be read: {0}")]
    Unreadable(String),
    #[error("has {0} private keys where one is expected")]
    SeveralKeys(usize),
}

/// Reads a store. `password` opens the store, `key_password` the keys in it; without one of its own a key has the store's.
///
/// # Errors
/// What is wrong with it.
pub(crate) fn read(
    bytes: &[u8],
    password: Option<&str>,
    key_password: Option<&str>,
) -> Result<Store, StoreError> {
    const SEQUENCE: u8 = 0x30;
    let mut store = if bytes.starts_with(&jks::MAGIC) || bytes.starts_with(&jceks::MAGIC) {
        jks::read(bytes, password, key_password.or(password))?
    } else if pem::is_pem(bytes) {
        let text = String::from_utf8_lossy(bytes);
        pem::read(&text, key_password.or(password))?
    } else if bytes.first() == Some(&SEQUENCE) {
        pkcs12::read(bytes, password, key_password)?
    } else {
        return Err(StoreError::UnknownFormat);
    };
    let own = store.keys.iter().filter_map(|entry| entry.chain.first());
    let own: Vec<_> = own.cloned().collect();
    store.trusted.extend(own);
    Ok(store)
}

#[cfg(test)]
mod tests;
