//! Decodes the keys and values of records for display: as text, as numbers, or with their Avro, Protobuf or JSON schema
//! from a schema registry that has Confluent's REST API. The console and `millrace consume` use it.

mod avro;
mod decoder;
mod decoding;
mod json_schema;
mod json_text;
mod large_stack;
mod protobuf;
mod protobuf_imports;
mod protobuf_options;
mod protobuf_unknown;
mod registry;
mod schema;
mod subject;
#[cfg(test)]
mod tests;
mod validation_cost;

pub use self::decoder::Decoder;
pub use self::decoding::{DecodeError, Decoded, Decoding};
pub use self::registry::Registry;
pub use self::subject::Subject;
