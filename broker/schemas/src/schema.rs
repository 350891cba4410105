//! A registered schema of any format, and the prefix by which a record names it. Pure.

use anyhow::anyhow;

use crate::avro::AvroSchema;
use crate::decoding::{DecodeError, Decoded, short_line};
use crate::json_schema::JsonSchema;
use crate::protobuf::ProtobufSchema;

/// Decoded data takes many times the memory of its bytes.
const DATA_BYTES_MAX: usize = 2 << 20;

/// A schema as the registry has it.
#[derive(Debug)]
pub(crate) struct Source {
    /// The registry's `schemaType`.
    pub(crate) format: String,
    pub(crate) text: String,
    /// Direct and indirect ones. Each comes after those that it refers to.
    pub(crate) references: Vec<Reference>,
}

#[derive(Clone, Debug)]
pub(crate) struct Reference {
    /// An Avro type name, a Protobuf import, or the target of a JSON Schema `$ref`.
    pub(crate) name: String,
    pub(crate) text: String,
}

impl Source {
    pub(crate) fn bytes(&self) -> usize {
        let references = self.references.iter().map(|reference| reference.text.len());
        self.text.len() + references.sum::<usize>()
    }
}

pub(crate) enum Schema {
    Avro(Box<AvroSchema>),
    Protobuf(ProtobufSchema),
    Json(Box<JsonSchema>),
}

impl Schema {
    pub(crate) fn compile(id: i32, source: &Source) -> Result<Self, DecodeError> {
        let compiled = match source.format.as_str() {
            "AVRO" => AvroSchema::compile(source).map(Box::new).map(Self::Avro),
            "PROTOBUF" => ProtobufSchema::compile(source).map(Self::Protobuf),
            "JSON" => Ok(Self::Json(Box::new(JsonSchema::compile(source)))),
            other => Err(anyhow!("the schema type {other:?} is not supported")),
        };
        compiled.map_err(|error| DecodeError::new(format!("schema {id} cannot be used: {error:#}")))
    }

    pub(crate) fn decode(&self, id: i32, data: &[u8]) -> Result<Decoded, DecodeError> {
        let (format, decoded) = match self {
            Self::Avro(schema) => ("avro", schema.decode(data).map(|text| (text, None))),
            Self::Protobuf(schema) => ("protobuf", schema.decode(data)),
            Self::Json(schema) => ("json-schema", schema.decode(data)),
        };
        let (text, note) = decoded.map_err(|error| {
            DecodeError::new(format!(
                "it does not match schema {id} ({format}): {error:#}"
            ))
        })?;
        Ok(Decoded {
            text,
            format,
            schema_id: Some(id),
            is_json: true,
            note: note.map(|note| short_line(&format!("schema {id}: {note}"))),
        })
    }
}

pub(crate) fn check_size(id: i32, data: &[u8]) -> Result<(), DecodeError> {
    if data.len() > DATA_BYTES_MAX {
        let limit = DATA_BYTES_MAX >> 20;
        return Err(DecodeError::new(format!(
            "it is too large to decode with schema {id}; the limit is {limit} MiB"
        )));
    }
    Ok(())
}

/// Splits off the prefix of Confluent's serializers: a zero byte and the schema id. Ids are positive, so a small 64-bit
/// integer is not mistaken for one.
pub(crate) fn split_schema_id(bytes: &[u8]) -> Option<(i32, &[u8])> {
    let (id, data) = bytes.strip_prefix(&[0])?.split_first_chunk()?;
    let id = i32::from_be_bytes(*id);
    (id > 0).then_some((id, data))
}
