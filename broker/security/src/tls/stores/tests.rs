//! Stores made by OpenSSL 3.0 and by Java 17's `keytool`: the same key and certificates in each.

use std::assert_matches;

use super::*;

const PASSWORD: Option<&str> = Some("changeit");

macro_rules! sample {
    ($name:literal) => {
        include_bytes!(concat!("samples/", $name)).as_slice()
    };
}

fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).unwrap()
}

fn key_of(pem: &[u8], password: Option<&str>) -> Result<PrivateKeyDer<'static>, StoreError> {
    Ok(key_store(pem, None, password)?.entries.remove(0).key)
}

#[test]
fn every_store_with_a_key_has_the_same_key_and_chain() {
    let plain = key_store(sample!("plain.pem"), None, None).unwrap();
    let [expected] = &plain.entries[..] else {
        panic!("one key")
    };
    assert_eq!(expected.chain.len(), 2);
    for (name, bytes, key_password) in [
        ("openssl.p12", sample!("openssl.p12"), None),
        ("openssl-legacy.p12", sample!("openssl-legacy.p12"), None),
        ("java.p12", sample!("java.p12"), None),
        ("java.jceks", sample!("java.jceks"), None),
        ("java.jks", sample!("java.jks"), Some("otherpass")),
    ] {
        let store = key_store(bytes, PASSWORD, key_password).unwrap();
        assert_eq!(
            (store.entries.len(), store.warnings.len()),
            (1, 0),
            "{name}"
        );
        let entry = &store.entries[0];
        assert_eq!(entry.chain, expected.chain, "{name}");
        assert_eq!(entry.key.secret_der(), expected.key.secret_der(), "{name}");
        let trusted = trust_store(bytes, PASSWORD).unwrap();
        assert_eq!(trusted.entries, expected.chain[..1], "{name}");
    }
}

#[test]
fn a_trust_store_has_what_is_marked_as_trusted() {
    let authority = pem_trust_store(text(sample!("ca.pem"))).unwrap().entries;
    assert_eq!(authority.len(), 1);
    for (bytes, password) in [
        (sample!("ca.pem"), None),
        (sample!("java-trust.p12"), PASSWORD),
        (sample!("java-trust.jks"), PASSWORD),
        (sample!("java-trust.jks"), None),
    ] {
        assert_eq!(trust_store(bytes, password).unwrap().entries, authority);
    }
    // Java sees no entry in it either
    let unmarked = trust_store(sample!("openssl-certificates.p12"), PASSWORD).unwrap();
    assert_eq!(unmarked.entries, []);
}

#[test]
fn an_encrypted_key_opens_in_either_generation_of_encryption() {
    let plain = key_of(sample!("plain.pem"), None).unwrap();
    for key in [sample!("pbes1.key"), sample!("pbes2.key")] {
        let opened = key_of(key, PASSWORD).unwrap();
        assert_eq!(opened.secret_der(), plain.secret_der());
        assert_matches!(key_of(key, Some("no")), Err(StoreError::Password));
        assert_matches!(key_of(key, None), Err(StoreError::NoPassword));
    }
    key_of(sample!("sec1.key"), None).unwrap();
}

#[test]
fn a_key_in_one_line_is_read_too() {
    let pem = text(sample!("plain.pem"));
    let line = pem.replace('\n', " ");
    let [in_lines, in_one] = [pem, &line].map(|text| pem_key_store(text, text, None).unwrap());
    assert_eq!(in_one.entries[0].chain, in_lines.entries[0].chain);
}

#[test]
fn a_wrong_password_is_distinguished_from_corruption() {
    for bytes in [
        sample!("java.jks"),
        sample!("java-trust.jks"),
        sample!("openssl.p12"),
        sample!("openssl-legacy.p12"),
        sample!("java.p12"),
    ] {
        let error = key_store(bytes, Some("wrong"), None).unwrap_err();
        assert_matches!(error, StoreError::Password);
    }
    let error = key_store(sample!("java.p12"), None, None).unwrap_err();
    assert_matches!(error, StoreError::NoPassword);
    let error = key_store(b"#!/bin/sh", None, None).unwrap_err();
    assert_matches!(error, StoreError::UnknownFormat);
}

#[test]
fn a_truncated_store_is_rejected_without_a_panic() {
    for bytes in [sample!("java.jks"), sample!("openssl.p12")] {
        for end in (0..bytes.len()).step_by(7) {
            key_store(&bytes[..end], None, Some("otherpass")).unwrap_err();
        }
    }
}
