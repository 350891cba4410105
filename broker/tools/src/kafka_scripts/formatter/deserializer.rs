//! Kafka's built-in deserializers, with the text that Java prints for their results. Pure.

use std::fmt::{Debug, UpperExp};
use std::str::FromStr;

use anyhow::{Result, anyhow, bail, ensure};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Deserializer {
    Raw,
    Boolean,
    Bytes,
    Double,
    Float,
    Integer,
    Long,
    Short,
    String,
    Uuid,
    Void,
}

impl FromStr for Deserializer {
    type Err = anyhow::Error;

    fn from_str(class: &str) -> Result<Self> {
        let name = class
            .trim()
            .strip_prefix("org.apache.kafka.common.serialization.");
        Ok(match name.unwrap_or_default() {
            "ByteArrayDeserializer" | "ByteBufferDeserializer" => Self::Raw,
            "BooleanDeserializer" => Self::Boolean,
            "BytesDeserializer" => Self::Bytes,
            "DoubleDeserializer" => Self::Double,
            "FloatDeserializer" => Self::Float,
            "IntegerDeserializer" => Self::Integer,
            "LongDeserializer" => Self::Long,
            "ShortDeserializer" => Self::Short,
            "StringDeserializer" => Self::String,
            "UUIDDeserializer" => Self::Uuid,
            "VoidDeserializer" => Self::Void,
            _ => bail!(
                "the deserializer {class} needs a JVM class; use Apache Kafka's own script, or `millrace consume` for \
                 Avro, Protobuf and JSON Schema"
            ),
        })
    }
}

impl Deserializer {
    pub(super) fn text(self, bytes: &[u8]) -> Result<Vec<u8>> {
        let text = match self {
            Self::Raw => return Ok(bytes.to_vec()),
            Self::Boolean => match sized(bytes)? {
                [0] => "false".to_owned(),
                [1] => "true".to_owned(),
                [other] => bail!("{other} is not a boolean"),
            },
            Self::Bytes => bytes.iter().copied().map(printable).collect(),
            Self::Double => java_float(f64::from_be_bytes(sized(bytes)?)),
            Self::Float => java_float(f32::from_be_bytes(sized(bytes)?)),
            Self::Integer => i32::from_be_bytes(sized(bytes)?).to_string(),
            Self::Long => i64::from_be_bytes(sized(bytes)?).to_string(),
            Self::Short => i16::from_be_bytes(sized(bytes)?).to_string(),
            Self::String => String::from_utf8_lossy(bytes).into_owned(),
            Self::Uuid => uuid(bytes)?,
            Self::Void => bail!("expected null"),
        };
        Ok(text.into_bytes())
    }
}

fn sized<const N: usize>(bytes: &[u8]) -> Result<[u8; N]> {
    let array = bytes.try_into();
    array.map_err(|_| anyhow!("expected {N} bytes, found {}", bytes.len()))
}

fn printable(byte: u8) -> String {
    if (b' '..=b'~').contains(&byte) {
        char::from(byte).to_string()
    } else {
        format!("\\x{byte:02X}")
    }
}

/// Kafka serializes a UUID as its text.
fn uuid(bytes: &[u8]) -> Result<String> {
    let text = String::from_utf8_lossy(bytes).to_ascii_lowercase();
    let has_groups = text.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
    let is_hex = text
        .bytes()
        .all(|byte| byte == b'-' || byte.is_ascii_hexdigit());
    ensure!(has_groups && is_hex, "expected the text of a UUID");
    Ok(text)
}

/// Formats a number like Java's `Double.toString` and `Float.toString`.
pub(in crate::kafka_scripts) fn java_float<T: Copy + Debug + UpperExp + Into<f64>>(
    number: T,
) -> String {
    let wide: f64 = number.into();
    if !wide.is_normal() && !wide.is_subnormal() || (1e-3..1e7).contains(&wide.abs()) {
        return format!("{number:?}").replace("inf", "Infinity");
    }
    let scientific = format!("{number:E}");
    if scientific.contains('.') {
        scientific
    } else {
        scientific.replace('E', ".0E")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn floats_are_printed_as_in_java() {
        assert_eq!(
            [0.0, 1024.0, 1e7, -1.5e-4, f64::NEG_INFINITY].map(java_float),
            ["0.0", "1024.0", "1.0E7", "-1.5E-4", "-Infinity"]
        );
        assert_eq!(java_float(0.1_f32), "0.1");
    }

    #[test]
    fn bytes_of_the_wrong_size_are_an_error() {
        assert_eq!(Deserializer::Short.text(&[1, 0]).unwrap(), b"256");
        assert!(Deserializer::Long.text(&[1, 0]).is_err());
        assert_eq!(Deserializer::Bytes.text(b"a\n").unwrap(), b"a\\x0A");
    }

    #[test]
    fn a_class_of_another_package_is_refused() {
        let refused = "com.example.LongDeserializer".parse::<Deserializer>();
        assert!(
            refused
                .unwrap_err()
                .to_string()
                .contains("needs a JVM class")
        );
    }
}
