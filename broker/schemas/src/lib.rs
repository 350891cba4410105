//! Decodes the keys and values of records for display: as text, as numbers, or with their Avro, Protobuf or JSON schema
//! from a schema registry that has Confluent's REST API. The console and `millrace consume` use it.

mod avro;
mod decoder;
mod decoding;
mod json_schema;
mod json_text;
mod protobuf;
mod protobuf_imports;
mod registry;
mod schema;
#[cfg(test)]
mod tests;
mod validation_cost;

pub use self::decoder::Decoder;
pub use self::decoding::{DecodeError, Decoded, Decoding};
pub use self::registry::Registry;
