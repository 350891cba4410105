//! JSON and Base64 as Kafka reads them in signed tokens and key sets. Pure.

use base64::Engine as _;
use base64::alphabet::URL_SAFE;
use base64::engine::GeneralPurpose;
use base64::engine::general_purpose::NO_PAD;
use serde_json::{Deserializer, Map, Value};

const DEPTH_MAX: usize = 128;
const WHITE_SPACE: [char; 4] = [' ', '\t', '\n', '\r'];
const BASE64: GeneralPurpose =
    GeneralPurpose::new(&URL_SAFE, NO_PAD.with_decode_allow_trailing_bits(true));

/// Either alphabet, up to the padding. Other characters, such as line breaks, are ignored.
pub(in super::super) fn base64(text: &str) -> Option<Vec<u8>> {
    let digits = text.bytes().take_while(|byte| *byte != b'=');
    let digits = digits.filter_map(|byte| match byte {
        b'+' | b'-' => Some(b'-'),
        b'/' | b'_' => Some(b'_'),
        _ => byte.is_ascii_alphanumeric().then_some(byte),
    });
    BASE64.decode(digits.collect::<Vec<_>>()).ok()
}

/// A JSON object. Unlike in `serde_json`, a repeated member name is an error, and commas and colons are optional.
pub(in super::super) fn json_object(text: &str) -> Option<Value> {
    let mut reader = Reader(text);
    let value = reader.value(0)?;
    let is_complete = reader.0.trim_start_matches(WHITE_SPACE).is_empty();
    (value.is_object() && is_complete).then_some(value)
}

/// The text that is still unread.
struct Reader<'a>(&'a str);

impl Reader<'_> {
    fn value(&mut self, depth: usize) -> Option<Value> {
        if depth > DEPTH_MAX {
            return None;
        }
        self.0 = self.0.trim_start_matches(WHITE_SPACE);
        if self.take('{') {
            return self.members(depth).map(Value::Object);
        }
        if self.take('[') {
            let mut elements = Vec::new();
            while !self.skip(',').take(']') {
                elements.push(self.value(depth + 1)?);
            }
            return Some(Value::Array(elements));
        }
        let mut scalars = Deserializer::from_str(self.0).into_iter();
        let scalar = scalars.next()?.ok()?;
        self.0 = self.0.get(scalars.byte_offset()..)?;
        Some(scalar)
    }

    fn members(&mut self, depth: usize) -> Option<Map<String, Value>> {
        let mut members = Map::new();
        while !self.skip(',').take('}') {
            let Value::String(name) = self.value(depth + 1)? else {
                return None;
            };
            let value = self.skip(':').value(depth + 1)?;
            if members.insert(name, value).is_some() {
                return None;
            }
        }
        Some(members)
    }

    fn skip(&mut self, separator: char) -> &mut Self {
        let is_skipped = |c: char| c == separator || WHITE_SPACE.contains(&c);
        self.0 = self.0.trim_start_matches(is_skipped);
        self
    }

    fn take(&mut self, sign: char) -> bool {
        let rest = self.0.strip_prefix(sign);
        self.0 = rest.unwrap_or(self.0);
        rest.is_some()
    }
}
