//! Builds certificate chains from descriptions, including those that no CA should issue.

use std::net::IpAddr;

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{RSA_PSS_SHA256, RsaKeyPair};
use rcgen::{
    BasicConstraints, CertificateParams, CustomExtension, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyIdMethod, KeyPair, KeyUsagePurpose, SignatureAlgorithm, SigningKey as _, date_time_ymd,
};
use rustls::pki_types::{CertificateDer, alg_id};
use x509_parser::asn1_rs::{Any, FromDer as _};

use crate::tls::der::{BIT_STRING, SEQUENCE, element};

pub(super) const INTEGER: u8 = 0x02;
pub(super) const OBJECT_IDENTIFIER: u8 = 0x06;
pub(super) const SET: u8 = 0x31;
const UTF8_STRING: u8 = 0x0c;

// The attribute types of names, below 2.5.4.
pub(super) const CN: u8 = 3;
pub(super) const SERIAL_NUMBER: u8 = 5;
pub(super) const O: u8 = 10;

/// A field of the signed part of a certificate, by its position.
#[derive(Clone, Copy, Debug)]
pub(super) enum Field {
    Version = 0,
    Algorithm = 2,
    Issuer = 3,
    Subject = 5,
    PublicKey = 6,
}

/// One certificate. By default it has a P-256 key and no extensions, and is valid from 2029 to 2031.
#[derive(Clone, Debug)]
pub(super) struct Spec {
    params: CertificateParams,
    key: &'static SignatureAlgorithm,
    /// Encodings that replace those of rcgen before the certificate is signed.
    fields: Vec<(Field, Vec<u8>)>,
    /// The algorithm beside the signature, if it is not that of the issuer's key.
    algorithm: Option<Vec<u8>>,
    is_forged: bool,
}

pub(super) fn plain() -> Spec {
    let spec = Spec {
        params: CertificateParams::default(),
        key: &rcgen::PKCS_ECDSA_P256_SHA256,
        fields: Vec::new(),
        algorithm: None,
        is_forged: false,
    };
    spec.years(2029, 2031)
}

pub(super) fn ca() -> Spec {
    plain().basic_constraints(IsCa::Ca(BasicConstraints::Unconstrained))
}

pub(super) fn leaf() -> Spec {
    plain().basic_constraints(IsCa::ExplicitNoCa)
}

pub(super) fn version_1() -> Spec {
    plain().field(Field::Version, Vec::new())
}

impl Spec {
    pub(super) fn basic_constraints(mut self, is_ca: IsCa) -> Self {
        self.params.is_ca = is_ca;
        self
    }

    pub(super) fn years(mut self, from: i32, until: i32) -> Self {
        self.params.not_before = date_time_ymd(from, 1, 1);
        self.params.not_after = date_time_ymd(until, 1, 1);
        self
    }

    pub(super) fn expired(self) -> Self {
        self.years(2020, 2029)
    }

    pub(super) fn not_yet_valid(self) -> Self {
        self.years(2031, 2040)
    }

    pub(super) fn key(self, key: &'static SignatureAlgorithm) -> Self {
        Self { key, ..self }
    }

    pub(super) fn key_id(mut self, id: &[u8]) -> Self {
        self.params.key_identifier_method = KeyIdMethod::PreSpecified(id.to_vec());
        self
    }

    pub(super) fn usage(mut self, usage: KeyUsagePurpose) -> Self {
        self.params.key_usages.push(usage);
        self
    }

    pub(super) fn extended_usage(mut self, usage: ExtendedKeyUsagePurpose) -> Self {
        self.params.extended_key_usages.push(usage);
        self
    }

    pub(super) fn extension(mut self, id: &[u64], value: &[u8]) -> Self {
        let extension = CustomExtension::from_oid_content(id, value.to_vec());
        self.params.custom_extensions.push(extension);
        self
    }

    /// Marks the extension that was added last.
    pub(super) fn critical(mut self) -> Self {
        let extensions = &mut self.params.custom_extensions;
        extensions.last_mut().unwrap().set_criticality(true);
        self
    }

    pub(super) fn alternative_names(self, names: &[Vec<u8>]) -> Self {
        self.extension(&[2, 5, 29, 17], &sequence(&[&names.concat()]))
    }

    pub(super) fn name_constraints(self, permitted: &[Vec<u8>], excluded: &[Vec<u8>]) -> Self {
        let list = |tag, bases: &[Vec<u8>]| {
            let subtrees: Vec<u8> = bases.iter().flat_map(|base| sequence(&[base])).collect();
            if bases.is_empty() {
                subtrees
            } else {
                element(tag, &[&subtrees])
            }
        };
        let value = sequence(&[&list(0xa0, permitted), &list(0xa1, excluded)]);
        self.extension(&[2, 5, 29, 30], &value).critical()
    }

    pub(super) fn field(mut self, field: Field, encoding: Vec<u8>) -> Self {
        self.fields.push((field, encoding));
        self
    }

    pub(super) fn subject(self, attributes: &[(u8, &str)]) -> Self {
        self.field(Field::Subject, name(attributes))
    }

    /// Of the algorithms that the issuer's key does not have by default, only RSA-PSS gives a valid signature.
    pub(super) fn signed_with(mut self, algorithm: &[u8]) -> Self {
        self.algorithm = Some(sequence(&[algorithm]));
        self.field(Field::Algorithm, sequence(&[algorithm]))
    }

    pub(super) fn forged(mut self) -> Self {
        self.is_forged = true;
        self
    }
}

/// The first certificate is self-signed, and each signs the next.
pub(super) fn issue(chain: &[Spec]) -> Vec<CertificateDer<'static>> {
    let mut certificates = Vec::new();
    let mut issuer: Option<(Vec<u8>, KeyPair)> = None;
    for (index, spec) in chain.iter().enumerate() {
        let key = KeyPair::generate_for(spec.key).unwrap();
        let subject = name(&[(O, &format!("Certificate {index}"))]);
        let signer = issuer.as_ref().map_or(&key, |(_, key)| key);
        let template = spec
            .params
            .signed_by(&key, &Issuer::from_params(&spec.params, signer));
        let parts = elements(template.unwrap().der());
        let mut fields = elements(&parts[0]);
        fields[Field::Subject as usize] = subject;
        fields[Field::Issuer as usize].clear();
        for (field, encoding) in &spec.fields {
            fields[*field as usize].clone_from(encoding);
        }
        let subject = fields[Field::Subject as usize].clone();
        if fields[Field::Issuer as usize].is_empty() {
            let issuer_name = issuer.as_ref().map_or(&subject, |(name, _)| name);
            fields[Field::Issuer as usize].clone_from(issuer_name);
        }
        let signed = sequence(&[&fields.concat()]);
        let algorithm = spec.algorithm.as_ref().unwrap_or(&parts[1]);
        let message = &signed[usize::from(spec.is_forged)..];
        let signature = element(BIT_STRING, &[&[0], &sign(signer, algorithm, message)]);
        certificates.push(sequence(&[&signed, algorithm, &signature]).into());
        issuer = Some((subject, key));
    }
    certificates
}

fn sign(signer: &KeyPair, algorithm: &[u8], message: &[u8]) -> Vec<u8> {
    if algorithm != sequence(&[&alg_id::RSA_PSS_SHA256]) {
        return signer.sign(message).unwrap();
    }
    let key = RsaKeyPair::from_pkcs8(signer.serialized_der()).unwrap();
    let mut signature = vec![0; key.public_modulus_len()];
    key.sign(
        &RSA_PSS_SHA256,
        &SystemRandom::new(),
        message,
        &mut signature,
    )
    .unwrap();
    signature
}

/// The encodings of the elements of a sequence.
fn elements(sequence: &[u8]) -> Vec<Vec<u8>> {
    let mut remaining = Any::from_der(sequence).unwrap().1.data;
    let mut elements = Vec::new();
    while let Ok((rest, _)) = Any::from_der(remaining) {
        elements.push(remaining[..remaining.len() - rest.len()].to_vec());
        remaining = rest;
    }
    elements
}

pub(super) fn sequence(contents: &[&[u8]]) -> Vec<u8> {
    element(SEQUENCE, contents)
}

/// From the most general attribute on.
pub(super) fn name(attributes: &[(u8, &str)]) -> Vec<u8> {
    let parts: Vec<u8> = attributes
        .iter()
        .flat_map(|(id, value)| relative_name(*id, value))
        .collect();
    sequence(&[&parts])
}

pub(super) fn relative_name(id: u8, value: &str) -> Vec<u8> {
    let id = element(OBJECT_IDENTIFIER, &[&[0x55, 4, id]]);
    element(
        SET,
        &[&sequence(&[
            &id,
            &element(UTF8_STRING, &[value.as_bytes()]),
        ])],
    )
}

// General names, for alternative names and constraints.

pub(super) fn email(address: &str) -> Vec<u8> {
    element(0x81, &[address.as_bytes()])
}

pub(super) fn dns(host: &str) -> Vec<u8> {
    element(0x82, &[host.as_bytes()])
}

pub(super) fn directory(attributes: &[(u8, &str)]) -> Vec<u8> {
    element(0xa4, &[&name(attributes)])
}

pub(super) fn uri(uri: &str) -> Vec<u8> {
    element(0x86, &[uri.as_bytes()])
}

/// An address, or a network as `address/mask`.
pub(super) fn ip(text: &str) -> Vec<u8> {
    let octets = text
        .split('/')
        .flat_map(|part| match part.parse().unwrap() {
            IpAddr::V4(address) => address.octets().to_vec(),
            IpAddr::V6(address) => address.octets().to_vec(),
        });
    element(0x87, &[&octets.collect::<Vec<u8>>()])
}
