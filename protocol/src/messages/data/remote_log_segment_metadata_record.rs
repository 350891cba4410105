//! Generated from `schemas/data/remote_log_segment_metadata_record.schema`; do not edit.

use bytes::Bytes;

use crate::api_key::VersionRange;
use crate::codec::{DecodeError, Message, Reader, Writer};
use crate::types::Uuid;

#[derive(Debug, Clone, PartialEq, Default)]
pub struct RemoteLogSegmentMetadataRecord {
    pub remote_log_segment_id: RemoteLogSegmentIdEntry,
    pub start_offset: i64,
    pub end_offset: i64,
    pub broker_id: i32,
    pub max_timestamp_ms: i64,
    pub event_timestamp_ms: i64,
    pub segment_leader_epochs: Vec<SegmentLeaderEpochEntry>,
    pub segment_size_in_bytes: i32,
    pub custom_metadata: Option<Bytes>,
    pub remote_log_segment_state: i8,
    pub txn_index_empty: bool,
}

impl Message for RemoteLogSegmentMetadataRecord {
    const VERSIONS: VersionRange = VersionRange { min: 0, max: 0 };

    fn decode(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        if !Self::VERSIONS.contains(version) {
            return Err(DecodeError::UnsupportedVersion(version));
        }
        let mut message = Self::default();
        message.remote_log_segment_id = RemoteLogSegmentIdEntry::decode(reader, version)?;
        message.start_offset = reader.i64()?;
        message.end_offset = reader.i64()?;
        message.broker_id = reader.i32()?;
        message.max_timestamp_ms = reader.i64()?;
        message.event_timestamp_ms = reader.i64()?;
        message.segment_leader_epochs = reader.array(true, 13, |reader| {
            SegmentLeaderEpochEntry::decode(reader, version)
        })?;
        message.segment_size_in_bytes = reader.i32()?;
        message.custom_metadata = reader.compact_nullable_bytes()?;
        message.remote_log_segment_state = reader.i8()?;
        reader.tagged_fields(|reader, tag| {
            match tag {
                0 => message.txn_index_empty = reader.bool()?,
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(message)
    }

    fn encode(&self, writer: &mut Writer, version: i16) {
        Self::VERSIONS.assert_contains(version);
        self.remote_log_segment_id.encode(writer, version);
        writer.i64(self.start_offset);
        writer.i64(self.end_offset);
        writer.i32(self.broker_id);
        writer.i64(self.max_timestamp_ms);
        writer.i64(self.event_timestamp_ms);
        writer.array(true, &self.segment_leader_epochs, |writer, value| {
            value.encode(writer, version)
        });
        writer.i32(self.segment_size_in_bytes);
        writer.compact_nullable_bytes(self.custom_metadata.as_deref());
        writer.i8(self.remote_log_segment_state);
        let mut tags = writer.tagged_fields();
        if self.txn_index_empty {
            tags.field(0, |writer| writer.bool(self.txn_index_empty));
        }
        tags.finish();
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct RemoteLogSegmentIdEntry {
    pub topic_id_partition: TopicIdPartitionEntry,
    pub id: Uuid,
}

impl RemoteLogSegmentIdEntry {
    fn decode(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let mut message = Self::default();
        message.topic_id_partition = TopicIdPartitionEntry::decode(reader, version)?;
        message.id = reader.uuid()?;
        reader.skip_tagged_fields()?;
        Ok(message)
    }

    fn encode(&self, writer: &mut Writer, version: i16) {
        self.topic_id_partition.encode(writer, version);
        writer.uuid(self.id);
        writer.empty_tagged_fields();
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopicIdPartitionEntry {
    pub name: String,
    pub id: Uuid,
    pub partition: i32,
}

impl TopicIdPartitionEntry {
    fn decode(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let mut message = Self::default();
        message.name = reader.compact_string()?;
        message.id = reader.uuid()?;
        message.partition = reader.i32()?;
        reader.skip_tagged_fields()?;
        Ok(message)
    }

    fn encode(&self, writer: &mut Writer, _version: i16) {
        writer.compact_string(&self.name);
        writer.uuid(self.id);
        writer.i32(self.partition);
        writer.empty_tagged_fields();
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SegmentLeaderEpochEntry {
    pub leader_epoch: i32,
    pub offset: i64,
}

impl SegmentLeaderEpochEntry {
    fn decode(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let mut message = Self::default();
        message.leader_epoch = reader.i32()?;
        message.offset = reader.i64()?;
        reader.skip_tagged_fields()?;
        Ok(message)
    }

    fn encode(&self, writer: &mut Writer, _version: i16) {
        writer.i32(self.leader_epoch);
        writer.i64(self.offset);
        writer.empty_tagged_fields();
    }
}
