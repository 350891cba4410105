//! Generated from `schemas/metadata/28_clear_elr_record.schema`; do not edit.

use crate::api_key::VersionRange;
use crate::codec::{DecodeError, Message, Reader, Writer};

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ClearElrRecord {
    pub topic_name: String,
}

impl Message for ClearElrRecord {
    const VERSIONS: VersionRange = VersionRange { min: 0, max: 0 };

    fn decode(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        if !Self::VERSIONS.contains(version) {
            return Err(DecodeError::UnsupportedVersion(version));
        }
        let mut message = Self::default();
        message.topic_name = reader.compact_string()?;
        reader.skip_tagged_fields()?;
        Ok(message)
    }

    fn encode(&self, writer: &mut Writer, version: i16) {
        Self::VERSIONS.assert_contains(version);
        writer.compact_string(&self.topic_name);
        writer.empty_tagged_fields();
    }
}

impl ClearElrRecord {
    /// The number of the record type.
    pub const TYPE: i16 = 28;
}
