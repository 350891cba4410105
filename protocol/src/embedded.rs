//! Messages that begin with their version: the subscriptions and assignments that classic consumers exchange. Pure.

use bytes::Bytes;

use crate::codec::{DecodeError, Message, Reader, Writer};

/// Decodes a version-prefixed message. Newer versions only append fields, so they are read as the
/// newest known version.
///
/// # Errors
/// The message is malformed.
pub fn decode<M: Message>(bytes: &Bytes) -> Result<M, DecodeError> {
    let mut reader = Reader::new(bytes.clone());
    let version = reader.i16()?;
    if version < 0 {
        return Err(DecodeError::UnsupportedVersion(version));
    }
    M::decode(&mut reader, version.min(M::VERSIONS.max))
}

pub fn encode(message: &impl Message, version: i16) -> Bytes {
    let mut writer = Writer::new();
    writer.i16(version);
    message.encode(&mut writer, version);
    writer.freeze()
}
