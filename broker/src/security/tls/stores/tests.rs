//! Stores made by OpenSSL 3.0 and by Java 17's `keytool`: the same key and certificates in each.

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

#[test]
fn every_store_with_a_key_has_the_same_key_and_chain() {
    let plain = read(sample!("plain.pem"), None, None).unwrap();
    let [expected] = &plain.keys[..] else {
        panic!("one key")
    };
    assert_eq!((expected.chain.len(), plain.trusted.len()), (2, 1));
    for (name, bytes, key_password) in [
        ("openssl.p12", sample!("openssl.p12"), None),
        ("openssl-legacy.p12", sample!("openssl-legacy.p12"), None),
        ("java.p12", sample!("java.p12"), None),
        ("java.jceks", sample!("java.jceks"), None),
        ("java.jks", sample!("java.jks"), Some("otherpass")),
    ] {
        let store = read(bytes, PASSWORD, key_password).unwrap();
        assert_eq!(store.keys.len(), 1, "{name}");
        let entry = &store.keys[0];
        assert_eq!(entry.chain, expected.chain, "{name}");
        assert_eq!(entry.key.secret_der(), expected.key.secret_der(), "{name}");
        assert_eq!(store.trusted, expected.chain[..1], "{name}");
    }
}

#[test]
fn a_trust_store_has_what_is_marked_as_trusted() {
    let authority = certificates_of(text(sample!("ca.pem"))).unwrap();
    for (bytes, password) in [
        (sample!("ca.pem"), None),
        (sample!("java-trust.p12"), PASSWORD),
        (sample!("java-trust.jks"), PASSWORD),
        (sample!("java-trust.jks"), None),
    ] {
        let store = read(bytes, password, None).unwrap();
        assert_eq!((store.trusted, store.keys.len()), (authority.clone(), 0));
    }
    // Java sees no entry in it either
    let unmarked = read(sample!("openssl-certificates.p12"), PASSWORD, None).unwrap();
    assert_eq!(unmarked.trusted, []);
}

#[test]
fn an_encrypted_key_opens_in_either_generation_of_encryption() {
    let plain = key_of(text(sample!("plain.pem")), None).unwrap();
    for key in [sample!("pbes1.key"), sample!("pbes2.key")] {
        let opened = key_of(text(key), PASSWORD).unwrap();
        assert_eq!(opened.secret_der(), plain.secret_der());
        assert!(matches!(
            key_of(text(key), Some("no")),
            Err(StoreError::Password)
        ));
        assert!(matches!(
            key_of(text(key), None),
            Err(StoreError::NoPassword)
        ));
    }
    key_of(text(sample!("sec1.key")), None).unwrap();
}

#[test]
fn a_key_in_one_line_is_read_too() {
    let pem = text(sample!("plain.pem"));
    let line = pem.replace('\n', " ");
    assert_eq!(
        certificates_of(&line).unwrap(),
        certificates_of(pem).unwrap()
    );
    key_of(&line, None).unwrap();
}

#[test]
fn a_wrong_password_is_told_from_damage() {
    for bytes in [
        sample!("java.jks"),
        sample!("java-trust.jks"),
        sample!("openssl.p12"),
        sample!("openssl-legacy.p12"),
        sample!("java.p12"),
    ] {
        let refused = read(bytes, Some("wrong"), None).unwrap_err();
        assert!(matches!(refused, StoreError::Password), "{refused}");
    }
    let refused = read(sample!("java.p12"), None, None).unwrap_err();
    assert!(matches!(refused, StoreError::NoPassword), "{refused}");
    let refused = read(b"#!/bin/sh", None, None).unwrap_err();
    assert!(matches!(refused, StoreError::UnknownFormat), "{refused}");
}

#[test]
fn no_torn_store_is_read_and_none_panics() {
    for bytes in [sample!("java.jks"), sample!("openssl.p12")] {
        for end in (0..bytes.len()).step_by(7) {
            read(&bytes[..end], None, Some("otherpass")).unwrap_err();
        }
    }
}
