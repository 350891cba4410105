//! The framing that the keys and values of all coordinator records share. Pure.

use bytes::Bytes;
use protocol::codec::{DecodeError, Message, Reader, Writer};

/// The `metadata.version` (3.5-IV0) from which every broker loads the value versions that have tagged fields.
pub(crate) const TAGGED_VALUES_METADATA_VERSION: i16 = 9;

/// Serializes a message after its prefix: the record type for a key, the version for a value.
pub(crate) fn versioned<M: Message>(prefix: i16, message: &M, version: i16) -> Bytes {
    let mut writer = Writer::with_capacity(64);
    writer.i16(prefix);
    message.encode(&mut writer, version);
    writer.freeze()
}

/// Decodes a value in the version that its prefix gives.
pub(crate) fn decode_value<M: Message>(value: &Bytes) -> Result<M, DecodeError> {
    let mut reader = Reader::new(value.clone());
    let version = reader.i16()?;
    M::decode(&mut reader, version)
}
