//! Decodes a message by its schema, and formats it as the JSON of Kafka's tools. Pure.

use std::fmt::{self, Display};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use protocol::codec::{DecodeError, Reader};

use super::schema::{Field, Message, Primitive, Struct, Type};
use crate::kafka_scripts::formatter::java_float;

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Value {
    Null,
    Bool(bool),
    Integer(i64),
    Float(f64),
    Text(String),
    Bytes(Bytes),
    Array(Vec<Self>),
    /// The fields in the order of the schema, with its names. Absent tagged fields are omitted.
    Struct(Vec<(&'static str, Self)>),
}

impl Value {
    pub(crate) fn decode(
        message: &'static Message,
        version: i16,
        reader: &mut Reader,
    ) -> Result<Self, DecodeError> {
        if !message.versions.contains(version) {
            return Err(DecodeError::UnsupportedVersion(version));
        }
        let decoder = Decoder {
            message,
            version,
            is_flexible: message.flexible.contains(version),
        };
        decoder.structure(&message.structs[0], reader)
    }

    /// `Null` if there is no such field.
    pub(crate) fn field(&self, name: &str) -> &Self {
        let Self::Struct(fields) = self else {
            return &Self::Null;
        };
        let found = fields.iter().find(|(own_name, _)| *own_name == name);
        found.map_or(&Self::Null, |(_, value)| value)
    }

    pub(crate) fn field_mut(&mut self, name: &str) -> Option<&mut Self> {
        let Self::Struct(fields) = self else {
            return None;
        };
        let found = fields.iter_mut().find(|(own_name, _)| *own_name == name);
        found.map(|(_, value)| value)
    }

    pub(crate) fn integer(&self) -> Option<i64> {
        if let Self::Integer(number) = self {
            Some(*number)
        } else {
            None
        }
    }

    pub(crate) fn text(&self) -> Option<&str> {
        if let Self::Text(text) = self {
            Some(text)
        } else {
            None
        }
    }
}

impl Display for Value {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => out.write_str("null"),
            Self::Bool(value) => value.fmt(out),
            Self::Integer(number) => number.fmt(out),
            Self::Float(number) if number.is_finite() => out.write_str(&java_float(*number)),
            Self::Float(number) => write!(out, "\"{}\"", java_float(*number)),
            Self::Text(text) => serde_json::Value::from(text.as_str()).fmt(out),
            Self::Bytes(bytes) => write!(out, "\"{}\"", STANDARD.encode(bytes)),
            Self::Array(elements) => {
                out.write_str("[")?;
                for (index, element) in elements.iter().enumerate() {
                    let separator = if index == 0 { "" } else { "," };
                    write!(out, "{separator}{element}")?;
                }
                out.write_str("]")
            }
            Self::Struct(fields) => {
                out.write_str("{")?;
                for (index, (name, value)) in fields.iter().enumerate() {
                    let separator = if index == 0 { "" } else { "," };
                    write!(out, "{separator}\"{}\":{value}", json_name(name))?;
                }
                out.write_str("}")
            }
        }
    }
}

/// Kafka's spelling of a field name.
fn json_name(snake_case: &str) -> String {
    let mut words = snake_case.split('_');
    let first = words.next().unwrap_or_default();
    let mut name = String::from(if first == "kraft" { "kRaft" } else { first });
    for word in words {
        let (initial, rest) = word.split_at(1);
        name.push_str(&initial.to_ascii_uppercase());
        name.push_str(rest);
    }
    name
}

struct Decoder {
    message: &'static Message,
    version: i16,
    is_flexible: bool,
}

impl Decoder {
    fn structure(
        &self,
        structure: &'static Struct,
        reader: &mut Reader,
    ) -> Result<Value, DecodeError> {
        let mut fields: Vec<(&'static Field, Option<Value>)> = Vec::new();
        for field in &structure.fields {
            if field.tagged.contains(self.version) {
                fields.push((field, None));
            } else if field.versions.contains(self.version) {
                fields.push((field, Some(self.field(field, reader)?)));
            }
        }
        if self.is_flexible {
            reader.tagged_fields(|reader, tag| {
                let known = fields.iter_mut().find(|(field, _)| field.tag == Some(tag));
                let Some((field, value)) = known else {
                    return Ok(false);
                };
                *value = Some(self.field(field, reader)?);
                Ok(true)
            })?;
        }
        let present = fields
            .into_iter()
            .filter_map(|(field, value)| Some((field.name.as_str(), value?)));
        Ok(Value::Struct(present.collect()))
    }

    fn field(&self, field: &Field, reader: &mut Reader) -> Result<Value, DecodeError> {
        let is_struct = matches!(field.ty, Type::Struct(_));
        if !is_struct || !field.nullable.contains(self.version) {
            return self.value(&field.ty, reader);
        }
        let read = |reader: &mut Reader| self.value(&field.ty, reader);
        let value = if field.tagged.contains(self.version) {
            reader.nullable_tagged_struct(read)?
        } else {
            reader.nullable_struct(read)?
        };
        Ok(value.unwrap_or(Value::Null))
    }

    fn value(&self, ty: &Type, reader: &mut Reader) -> Result<Value, DecodeError> {
        let is_flexible = self.is_flexible;
        Ok(match ty {
            Type::Struct(name) => self.structure(self.message.structure(name), reader)?,
            Type::Array(element) => reader
                .nullable_array(is_flexible, 1, |reader| self.value(element, reader))?
                .map_or(Value::Null, Value::Array),
            Type::Primitive(primitive) => match primitive {
                Primitive::Bool => Value::Bool(reader.bool()?),
                Primitive::Int8 => Value::Integer(reader.i8()?.into()),
                Primitive::Int16 => Value::Integer(reader.i16()?.into()),
                Primitive::Int32 => Value::Integer(reader.i32()?.into()),
                Primitive::Int64 => Value::Integer(reader.i64()?),
                Primitive::Uint16 => Value::Integer(reader.u16()?.into()),
                Primitive::Float64 => Value::Float(reader.f64()?),
                Primitive::Uuid => Value::Text(reader.uuid()?.to_string()),
                Primitive::String => reader
                    .flex_nullable_string(is_flexible)?
                    .map_or(Value::Null, Value::Text),
                Primitive::Bytes => reader
                    .flex_nullable_bytes(is_flexible)?
                    .map_or(Value::Null, Value::Bytes),
            },
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_spelled_as_in_java() {
        assert_eq!(json_name("last_known_elr"), "lastKnownElr");
        assert_eq!(json_name("kraft_version"), "kRaftVersion");
    }
}
