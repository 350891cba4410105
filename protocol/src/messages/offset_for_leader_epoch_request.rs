//! Generated from `schemas/23_offset_for_leader_epoch.schema`; do not edit.

use bytes::Bytes;

use crate::api_key::{ApiKey, VersionRange};
use crate::codec::{DecodeError, Message, Reader, Request, Writer};
use crate::types::Uuid;

#[derive(Debug, Clone, PartialEq)]
pub struct OffsetForLeaderEpochRequest {
    pub replica_id: i32,
    pub topics: Vec<OffsetForLeaderTopic>,
    pub tests_listener: bool,
    pub push: Push,
    pub report: Report,
}

impl Default for OffsetForLeaderEpochRequest {
    fn default() -> Self {
        Self {
            replica_id: -2,
            topics: Vec::new(),
            tests_listener: false,
            push: Push::default(),
            report: Report::default(),
        }
    }
}

impl Message for OffsetForLeaderEpochRequest {
    const VERSIONS: VersionRange = VersionRange { min: 2, max: 4 };

    fn decode(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        if !Self::VERSIONS.contains(version) {
            return Err(DecodeError::UnsupportedVersion(version));
        }
        let flexible = version >= 4;
        let mut message = Self::default();
        if version >= 3 {
            message.replica_id = reader.i32()?;
        }
        message.topics = reader.array(flexible, 3, |reader| {
            OffsetForLeaderTopic::decode(reader, version)
        })?;
        if flexible {
            reader.tagged_fields(|reader, tag| {
                match tag {
                    10000 => message.tests_listener = reader.bool()?,
                    10001 => message.push = Push::decode(reader, version)?,
                    10002 => message.report = Report::decode(reader, version)?,
                    _ => return Ok(false),
                }
                Ok(true)
            })?;
        }
        Ok(message)
    }

    fn encode(&self, writer: &mut Writer, version: i16) {
        Self::VERSIONS.assert_contains(version);
        let flexible = version >= 4;
        if version >= 3 {
            writer.i32(self.replica_id);
        }
        writer.array(flexible, &self.topics, |writer, value| {
            value.encode(writer, version)
        });
        if flexible {
            let mut tags = writer.tagged_fields();
            if self.tests_listener {
                tags.field(10000, |writer| writer.bool(self.tests_listener));
            }
            if self.push != Push::default() {
                tags.field(10001, |writer| self.push.encode(writer, version));
            }
            if self.report != Report::default() {
                tags.field(10002, |writer| self.report.encode(writer, version));
            }
            tags.finish();
        }
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct OffsetForLeaderTopic {
    pub topic: String,
    pub partitions: Vec<OffsetForLeaderPartition>,
}

impl OffsetForLeaderTopic {
    fn decode(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 4;
        let mut message = Self::default();
        message.topic = reader.flex_string(flexible)?;
        message.partitions = reader.array(flexible, 12, |reader| {
            OffsetForLeaderPartition::decode(reader, version)
        })?;
        if flexible {
            reader.skip_tagged_fields()?;
        }
        Ok(message)
    }

    fn encode(&self, writer: &mut Writer, version: i16) {
        let flexible = version >= 4;
        writer.flex_string(flexible, &self.topic);
        writer.array(flexible, &self.partitions, |writer, value| {
            value.encode(writer, version)
        });
        if flexible {
            writer.empty_tagged_fields();
        }
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct OffsetForLeaderPartition {
    pub partition: i32,
    pub current_leader_epoch: i32,
    pub leader_epoch: i32,
}

impl Default for OffsetForLeaderPartition {
    fn default() -> Self {
        Self {
            partition: 0,
            current_leader_epoch: -1,
            leader_epoch: 0,
        }
    }
}

impl OffsetForLeaderPartition {
    fn decode(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 4;
        let mut message = Self::default();
        message.partition = reader.i32()?;
        message.current_leader_epoch = reader.i32()?;
        message.leader_epoch = reader.i32()?;
        if flexible {
            reader.skip_tagged_fields()?;
        }
        Ok(message)
    }

    fn encode(&self, writer: &mut Writer, version: i16) {
        let flexible = version >= 4;
        writer.i32(self.partition);
        writer.i32(self.current_leader_epoch);
        writer.i32(self.leader_epoch);
        if flexible {
            writer.empty_tagged_fields();
        }
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct Push {
    pub topic_id: Uuid,
    pub partition: i32,
    pub current_leader_epoch: i32,
    pub fetch_offset: i64,
    pub last_fetched_epoch: i32,
    pub diverging_epoch: i32,
    pub diverging_offset: i64,
    pub records: Bytes,
}

impl Default for Push {
    fn default() -> Self {
        Self {
            topic_id: Uuid::ZERO,
            partition: 0,
            current_leader_epoch: 0,
            fetch_offset: -1,
            last_fetched_epoch: -1,
            diverging_epoch: -1,
            diverging_offset: -1,
            records: Bytes::new(),
        }
    }
}

impl Push {
    fn decode(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let mut message = Self::default();
        message.topic_id = reader.uuid()?;
        message.partition = reader.i32()?;
        message.current_leader_epoch = reader.i32()?;
        message.fetch_offset = reader.i64()?;
        message.last_fetched_epoch = reader.i32()?;
        message.diverging_epoch = reader.i32()?;
        message.diverging_offset = reader.i64()?;
        message.records = reader.compact_bytes()?;
        reader.skip_tagged_fields()?;
        Ok(message)
    }

    fn encode(&self, writer: &mut Writer, _version: i16) {
        writer.uuid(self.topic_id);
        writer.i32(self.partition);
        writer.i32(self.current_leader_epoch);
        writer.i64(self.fetch_offset);
        writer.i32(self.last_fetched_epoch);
        writer.i32(self.diverging_epoch);
        writer.i64(self.diverging_offset);
        writer.compact_bytes(&self.records);
        writer.empty_tagged_fields();
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct Report {
    pub directory: Uuid,
    pub verdict: i8,
    pub wait_ms: i32,
}

impl Report {
    fn decode(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let mut message = Self::default();
        message.directory = reader.uuid()?;
        message.verdict = reader.i8()?;
        message.wait_ms = reader.i32()?;
        reader.skip_tagged_fields()?;
        Ok(message)
    }

    fn encode(&self, writer: &mut Writer, _version: i16) {
        writer.uuid(self.directory);
        writer.i8(self.verdict);
        writer.i32(self.wait_ms);
        writer.empty_tagged_fields();
    }
}

impl Request for OffsetForLeaderEpochRequest {
    const KEY: ApiKey = ApiKey::OffsetForLeaderEpoch;
    type Response = super::offset_for_leader_epoch_response::OffsetForLeaderEpochResponse;
}
