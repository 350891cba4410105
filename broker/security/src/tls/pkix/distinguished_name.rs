//! Distinguished names in a form that can be compared. Pure.

use x509_parser::asn1_rs::Tag;
use x509_parser::prelude::{AttributeTypeAndValue, X509Name};

use crate::tls::subject::{KEYWORDS, text_of};

/// Relative names from the most general one on. As in Java, case and extra spaces do not count in a `PrintableString` or
/// `UTF8String` of an attribute that has a keyword, and other values are compared as they are encoded.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Name(Vec<Vec<Attribute>>);

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Attribute {
    id: Vec<u8>,
    tag: u32,
    value: Vec<u8>,
}

impl Name {
    pub(super) fn new(name: &X509Name<'_>) -> Self {
        let parts = name.iter().map(|part| {
            let mut attributes: Vec<_> = part.iter().map(Attribute::new).collect();
            attributes.sort();
            attributes
        });
        Self(parts.collect())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// `None` if the result depends on Unicode normalization, which Java applies and this module does not.
    pub(super) fn is_within(&self, base: &Self) -> Option<bool> {
        if self.0.starts_with(&base.0) {
            return Some(true);
        }
        let is_ascii = |part: &[Attribute]| part.iter().all(|attribute| attribute.value.is_ascii());
        let mut pairs = self.0.iter().zip(&base.0);
        let differs = pairs.any(|(own, other)| own != other && is_ascii(own) && is_ascii(other));
        (differs || self.0.len() < base.0.len()).then_some(false)
    }
}

impl Attribute {
    fn new(attribute: &AttributeTypeAndValue<'_>) -> Self {
        let id = attribute.attr_type().as_bytes().to_vec();
        let encoded = attribute.attr_value();
        let dotted = attribute.attr_type().to_id_string();
        let is_text = [Tag::PrintableString, Tag::Utf8String].contains(&encoded.tag())
            && KEYWORDS.iter().any(|(known, _)| *known == dotted);
        let (tag, value) = match text_of(encoded).filter(|_| is_text) {
            Some(text) => (Tag::Utf8String.0, canonical(&text).into_bytes()),
            None => (encoded.tag().0, encoded.data.to_vec()),
        };
        Self { id, tag, value }
    }
}

fn canonical(text: &str) -> String {
    // Java escapes a leading number sign before it trims, so a space in front of one counts.
    let escape = if text.starts_with('#') { " " } else { "" };
    let words = text.trim_matches(|c| c <= ' ').split(' ');
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    format!("{escape}{}", words.join(" ").to_uppercase().to_lowercase())
}
