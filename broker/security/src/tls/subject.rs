//! Formats a certificate's subject as Java does (RFC 2253 with Java's deviations), because
//! `super.users` and ACLs use that form. Pure.

use std::collections::BTreeSet;

use x509_parser::asn1_rs::{Any, Tag};
use x509_parser::prelude::{AttributeTypeAndValue, FromDer as _, X509Certificate};

use super::der::element;

/// The attributes that have a keyword. All others are written by OID, with a hexadecimal value.
pub(super) const KEYWORDS: [(&str, &str); 9] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.25", "DC"),
    ("0.9.2342.19200300.100.1.1", "UID"),
];

/// Returns the subject's distinguished name, or `None` if the certificate cannot be parsed.
pub(crate) fn subject_name(certificate: &[u8]) -> Option<String> {
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    let parts = certificate.subject().iter().map(|part| {
        let attributes: Vec<String> = part.iter().map(attribute).collect();
        attributes.join("+")
    });
    let mut parts: Vec<String> = parts.collect();
    parts.reverse();
    Some(parts.join(","))
}

/// Returns the subject alternative names (SANs), such as host names.
pub(crate) fn alternative_names(certificate: &[u8]) -> BTreeSet<String> {
    let parsed = X509Certificate::from_der(certificate).ok();
    let names = parsed.as_ref().and_then(|(_, certificate)| {
        let names = certificate.subject_alternative_name().ok()??;
        Some(names.value.general_names.iter().map(ToString::to_string))
    });
    names.into_iter().flatten().collect()
}

fn attribute(attribute: &AttributeTypeAndValue<'_>) -> String {
    let kind = attribute.attr_type().to_id_string();
    let value = attribute.attr_value();
    let keyword = KEYWORDS.iter().find(|(id, _)| *id == kind);
    match (keyword, text_of(value)) {
        (Some((_, keyword)), Some(text)) => format!("{keyword}={}", escaped(&text)),
        (keyword, _) => {
            let kind = keyword.map_or(kind.as_str(), |(_, keyword)| keyword);
            format!("{kind}=#{}", hexadecimal(value))
        }
    }
}

/// Returns the text of a value that has a string type.
pub(super) fn text_of(value: &Any<'_>) -> Option<String> {
    let bytes = value.data;
    match value.tag() {
        Tag::Utf8String => Some(String::from_utf8_lossy(bytes).into_owned()),
        Tag::PrintableString | Tag::Ia5String | Tag::GeneralString | Tag::TeletexString => {
            Some(bytes.iter().copied().map(char::from).collect())
        }
        Tag::BmpString => {
            let (pairs, _) = bytes.as_chunks();
            let units: Vec<u16> = pairs.iter().copied().map(u16::from_be_bytes).collect();
            Some(String::from_utf16_lossy(&units))
        }
        Tag::UniversalString => {
            let (units, _) = bytes.as_chunks();
            let character = |unit| char::from_u32(u32::from_be_bytes(unit));
            Some(
                units
                    .iter()
                    .map(|&unit| character(unit).unwrap_or('\u{fffd}'))
                    .collect(),
            )
        }
        _ => None,
    }
}

/// Escapes special characters, and leading and trailing blanks, with a backslash.
fn escaped(text: &str) -> String {
    let mut escaped = String::new();
    let blank = [' ', '\r'];
    let inner_begin = text.len() - text.trim_start_matches(blank).len();
    let inner_end = text.trim_end_matches(blank).len();
    for (at, character) in text.char_indices() {
        match character {
            '\0' => escaped.push_str("\\00"),
            ',' | '=' | '+' | '<' | '>' | '#' | ';' | '"' | '\\' => {
                escaped.extend(['\\', character]);
            }
            _ if at < inner_begin || at >= inner_end => escaped.extend(['\\', character]),
            _ => escaped.push(character),
        }
    }
    escaped
}

fn hexadecimal(value: &Any<'_>) -> String {
    const CONSTRUCTED: u8 = 0x20;
    let tag = u8::try_from(value.tag().0).unwrap_or(0);
    let tag = if value.header.is_constructed() {
        tag | CONSTRUCTED
    } else {
        tag
    };
    let encoded = element(tag, &[value.data]);
    encoded.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, DistinguishedName, DnType, DnValue, KeyPair};

    use super::*;

    fn name(parts: &[(DnType, &str)]) -> String {
        let mut params = CertificateParams::default();
        params.distinguished_name = DistinguishedName::new();
        for (kind, text) in parts {
            let value = DnValue::Utf8String((*text).to_owned());
            params.distinguished_name.push(kind.clone(), value);
        }
        let certificate = params.self_signed(&KeyPair::generate().unwrap()).unwrap();
        subject_name(certificate.der()).unwrap()
    }

    #[test]
    fn names_are_those_of_java() {
        let of = |kind: DnType, text| name(&[(kind, text)]);
        let long = [
            (DnType::CountryName, "DE"),
            (DnType::LocalityName, "Berlin"),
            (DnType::OrganizationName, "Example Ltd"),
            (DnType::OrganizationalUnitName, "dev"),
            (DnType::CommonName, "alice"),
        ];
        assert_eq!(name(&long), "CN=alice,OU=dev,O=Example Ltd,L=Berlin,C=DE");
        assert_eq!(of(DnType::CommonName, r"a=b"), r"CN=a\=b");
        assert_eq!(
            of(DnType::CommonName, r#"a"b<c>#d\e;f,g+"#),
            r#"CN=a\"b\<c\>\#d\\e\;f\,g\+"#
        );
        assert_eq!(of(DnType::CommonName, "  a b "), r"CN=\ \ a b\ ");
        assert_eq!(of(DnType::CommonName, "Zoë\0\n"), "CN=Zoë\\00\n");
        let email = DnType::CustomDnType(vec![1, 2, 840, 113_549, 1, 9, 1]);
        assert_eq!(of(email, "a@b"), "1.2.840.113549.1.9.1=#0c03614062");
    }
}
