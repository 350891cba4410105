//! Checks of a certificate's encoding that the parser leaves out. Pure.
//!
//! The parser ignores what follows the last field that it understands, and the class of a tag. It would read a subject with
//! a malformed part as a shorter one, which is another principal.

use x509_parser::asn1_rs::{Any, FromDer as _, Oid};
use x509_parser::extensions::ParsedExtension;
use x509_parser::prelude::{AlgorithmIdentifier, AttributeTypeAndValue, X509Certificate, X509Name};

use crate::tls::der::{BIT_STRING, SEQUENCE, element};

const OBJECT_IDENTIFIER: u8 = 0x06;
const SET: u8 = 0x31;
/// The longest identifiers in use have about 40 bytes. Java has a limit too, of 4096.
const IDENTIFIER_BYTES_MAX: usize = 128;

/// Whether `x509` is all that `der` says, and its object identifiers are well-formed.
pub(super) fn is_exact(der: &[u8], x509: &X509Certificate<'_>) -> bool {
    let signed: &[u8] = x509.tbs_certificate.as_ref();
    let algorithm = element(SEQUENCE, &[&encode_algorithm(&x509.signature_algorithm)]);
    let value = &x509.signature_value;
    let signature = element(BIT_STRING, &[&[value.unused_bits], &value.data[..]]);
    let key = &x509.public_key().algorithm;
    element(SEQUENCE, &[signed, &algorithm, &signature]) == der
        && is_exact_name(x509.subject())
        && is_exact_name(x509.issuer())
        && is_identifier(&x509.signature_algorithm.algorithm)
        && is_identifier(&key.algorithm)
        && x509.extensions().iter().all(|extension| {
            is_identifier(&extension.oid) && has_valid_identifiers(extension.parsed_extension())
        })
}

/// The contents of the identifier's sequence, which is how rustls names an algorithm.
pub(super) fn encode_algorithm(algorithm: &AlgorithmIdentifier<'_>) -> Vec<u8> {
    let mut encoded = element(OBJECT_IDENTIFIER, &[algorithm.algorithm.as_bytes()]);
    if let Some(parameters) = &algorithm.parameters {
        encoded.extend(encode_universal(parameters));
    }
    encoded
}

/// The contents of all DER elements in `encodings`: one level of nesting down.
pub(super) fn contents<'a>(encodings: &[&'a [u8]]) -> Option<Vec<&'a [u8]>> {
    let mut contents = Vec::new();
    for mut remaining in encodings.iter().copied() {
        while !remaining.is_empty() {
            let (rest, element) = Any::from_der(remaining).ok()?;
            contents.push(element.data);
            remaining = rest;
        }
    }
    Some(contents)
}

fn has_valid_identifiers(extension: &ParsedExtension<'_>) -> bool {
    if let ParsedExtension::ExtendedKeyUsage(usage) = extension {
        usage.other.iter().all(is_identifier)
    } else if let ParsedExtension::CertificatePolicies(policies) = extension {
        policies
            .iter()
            .all(|policy| is_identifier(&policy.policy_id))
    } else if let ParsedExtension::PolicyMappings(mappings) = extension {
        mappings.mappings.iter().all(|mapping| {
            is_identifier(&mapping.issuer_domain_policy)
                && is_identifier(&mapping.subject_domain_policy)
        })
    } else {
        true
    }
}

/// A padded or unfinished number would give a second encoding to a known identifier.
fn is_identifier(id: &Oid<'_>) -> bool {
    const CONTINUED: u8 = 0x80;
    let bytes = id.as_bytes();
    let mut numbers = bytes.split_inclusive(|byte| *byte < CONTINUED);
    bytes.len() <= IDENTIFIER_BYTES_MAX
        && bytes.last().is_some_and(|byte| *byte < CONTINUED)
        && numbers.all(|number| !number.starts_with(&[CONTINUED]))
}

fn is_exact_name(name: &X509Name<'_>) -> bool {
    let mut parts: Vec<u8> = Vec::new();
    for part in name.iter() {
        let attributes: Vec<u8> = part.iter().flat_map(encode_attribute).collect();
        parts.extend(element(SET, &[&attributes]));
    }
    let mut attributes = name.iter_attributes();
    element(SEQUENCE, &[&parts]) == name.as_raw()
        && attributes.all(|attribute| is_identifier(attribute.attr_type()))
}

fn encode_attribute(attribute: &AttributeTypeAndValue<'_>) -> Vec<u8> {
    let id = element(OBJECT_IDENTIFIER, &[attribute.attr_type().as_bytes()]);
    element(SEQUENCE, &[&id, &encode_universal(attribute.attr_value())])
}

fn encode_universal(value: &Any<'_>) -> Vec<u8> {
    const CONSTRUCTED: u8 = 0x20;
    let number = u8::try_from(value.tag().0).ok();
    let number = number.filter(|number| *number < CONSTRUCTED).unwrap_or(0);
    let form = u8::from(value.header.is_constructed()) * CONSTRUCTED;
    element(number | form, &[value.data])
}
