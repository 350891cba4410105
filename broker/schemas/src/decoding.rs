//! The decodings that a user can choose, and those that need no schema. Pure.

use std::fmt;
use std::str::FromStr;

use apache_avro::Uuid;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Serialize, Serializer};

/// How to read the bytes of a key or value. Numbers are big-endian, as Kafka's serializers write them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Decoding {
    /// `Registry` if there is a registry and the bytes begin with a schema id, else `Text` if they are printable, else `Hex`.
    #[default]
    Auto,
    Text,
    Hex,
    Base64,
    Int16,
    Int32,
    Int64,
    Float,
    Double,
    /// 16 bytes, or the text that Kafka's `UUIDSerializer` writes.
    Uuid,
    /// A zero byte, a schema id, and the data in the format of that schema.
    Registry,
}

/// A key or value as text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decoded {
    /// May contain control characters.
    pub text: String,
    /// `avro`, `protobuf`, `json-schema`, or the name of a decoding without a schema.
    pub format: &'static str,
    pub schema_id: Option<i32>,
    /// Whether `text` is a JSON value on one line.
    pub is_json: bool,
    /// Why `text` is incomplete, or does not satisfy its schema.
    pub note: Option<String>,
}

/// Why bytes cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct DecodeError(String);

impl DecodeError {
    pub(crate) fn new(reason: impl fmt::Display) -> Self {
        Self(short_line(&format!("{reason:#}")))
    }
}

/// The libraries quote data and schemas in their errors.
pub(crate) fn short_line(text: &str) -> String {
    const CHARACTERS_MAX: usize = 500;
    let words: Vec<_> = text.split_whitespace().take(CHARACTERS_MAX).collect();
    words.join(" ").chars().take(CHARACTERS_MAX).collect()
}

impl Decoding {
    pub const ALL: [Self; 11] = [
        Self::Auto,
        Self::Text,
        Self::Hex,
        Self::Base64,
        Self::Int16,
        Self::Int32,
        Self::Int64,
        Self::Float,
        Self::Double,
        Self::Uuid,
        Self::Registry,
    ];

    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Auto => "auto",
            Self::Text => "text",
            Self::Hex => "hex",
            Self::Base64 => "base64",
            Self::Int16 => "int16",
            Self::Int32 => "int32",
            Self::Int64 => "int64",
            Self::Float => "float",
            Self::Double => "double",
            Self::Uuid => "uuid",
            Self::Registry => "registry",
        }
    }

    pub(crate) fn decode_without_registry(self, bytes: &[u8]) -> Result<Decoded, DecodeError> {
        let (text, is_json) = match self {
            Self::Auto if is_printable(bytes) => return Self::Text.decode_without_registry(bytes),
            Self::Auto => return Self::Hex.decode_without_registry(bytes),
            Self::Registry => return Err(DecodeError::new("no schema registry is configured")),
            Self::Text => (text(bytes)?, false),
            Self::Hex => (hex(bytes), false),
            Self::Base64 => (STANDARD.encode(bytes), false),
            Self::Uuid => (uuid(bytes)?, false),
            Self::Int16 => (i16::from_be_bytes(self.exact(bytes)?).to_string(), true),
            Self::Int32 => (i32::from_be_bytes(self.exact(bytes)?).to_string(), true),
            Self::Int64 => (i64::from_be_bytes(self.exact(bytes)?).to_string(), true),
            Self::Float => {
                let number = f32::from_be_bytes(self.exact(bytes)?);
                (format!("{number:?}"), number.is_finite())
            }
            Self::Double => {
                let number = f64::from_be_bytes(self.exact(bytes)?);
                (format!("{number:?}"), number.is_finite())
            }
        };
        Ok(Decoded {
            text,
            format: self.name(),
            schema_id: None,
            is_json,
            note: None,
        })
    }

    fn exact<const SIZE: usize>(self, bytes: &[u8]) -> Result<[u8; SIZE], DecodeError> {
        let wrong_size =
            |_| DecodeError::new(format!("{self} needs {SIZE} bytes, not {}", bytes.len()));
        bytes.try_into().map_err(wrong_size)
    }
}

impl fmt::Display for Decoding {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

impl Serialize for Decoding {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl FromStr for Decoding {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let found = Self::ALL
            .into_iter()
            .find(|decoding| decoding.name() == name);
        found.ok_or_else(|| format!("expected one of {}", Self::ALL.map(Self::name).join(", ")))
    }
}

fn is_printable(bytes: &[u8]) -> bool {
    let is_binary =
        |character: char| character.is_control() && !matches!(character, '\t' | '\n' | '\r');
    str::from_utf8(bytes).is_ok_and(|text| !text.contains(is_binary))
}

fn text(bytes: &[u8]) -> Result<String, DecodeError> {
    let text = str::from_utf8(bytes).map_err(|error| {
        DecodeError::new(format!("invalid UTF-8 at byte {}", error.valid_up_to()))
    })?;
    Ok(text.to_owned())
}

fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 0xf]);
    digits
        .filter_map(|digit| char::from_digit(digit.into(), 16))
        .collect()
}

fn uuid(bytes: &[u8]) -> Result<String, DecodeError> {
    let uuid = Uuid::from_slice(bytes).or_else(|_| Uuid::try_parse_ascii(bytes));
    let uuid = uuid.map_err(|_| DecodeError::new("uuid needs 16 bytes, or a UUID as text"))?;
    Ok(uuid.to_string())
}
