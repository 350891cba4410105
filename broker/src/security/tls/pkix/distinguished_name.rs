//! Distinguished names in a form that can be compared. Pure.

use x509_parser::asn1_rs::Tag;
use x509_parser::prelude::{AttributeTypeAndValue, X509Name};

/// Relative names from the most general one on. As in Java, case and extra spaces do not count in a `PrintableString` or
/// `UTF8String`, and other values are compared as they are encoded.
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
        if ![Tag::PrintableString, Tag::Utf8String].contains(&encoded.tag()) {
            return Self {
                id,
                tag: encoded.tag().0,
                value: encoded.data.to_vec(),
            };
        }
        let words = encoded.data.split(|byte| *byte == b' ');
        let words: Vec<&[u8]> = words.filter(|word| !word.is_empty()).collect();
        Self {
            id,
            tag: Tag::Utf8String.0,
            value: words.join(&b' ').to_ascii_lowercase(),
        }
    }
}
