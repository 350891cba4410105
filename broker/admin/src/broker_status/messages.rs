//! The status travels in a tagged field of a `DescribeLogDirs` that names no topic. That API is served by each broker
//! itself and needs `Describe` on the cluster, and other brokers ignore the tag. Another tag requests
//! the byte counts instead. Pure.

use bytes::Bytes;
use protocol::api_key::{ApiKey, VersionRange};
use protocol::codec::{DecodeError, Message, Reader, Request, Writer};

/// Far above the tags that Kafka assigns, which count from 0.
const STATUS_TAG: u32 = 10_000;
/// Only in requests. The response has `STATUS_TAG` for either report.
const BYTE_COUNTS_TAG: u32 = 10_001;
/// The flexible versions that have a top-level error code.
const VERSIONS: VersionRange = VersionRange { min: 3, max: 5 };
/// The length of an empty compact array.
const EMPTY_ARRAY: u32 = 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Report {
    Status,
    ByteCounts,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct StatusRequest {
    /// `None` for an ordinary `DescribeLogDirs`.
    pub report: Option<Report>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct StatusResponse {
    pub throttle_time_ms: i32,
    pub error_code: i16,
    /// A `BrokerStatus` or `ByteCounts`.
    pub status_json: Option<Bytes>,
}

impl Request for StatusRequest {
    const KEY: ApiKey = ApiKey::DescribeLogDirs;
    type Response = StatusResponse;
}

impl Message for StatusRequest {
    const VERSIONS: VersionRange = VERSIONS;

    fn decode(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        if !VERSIONS.contains(version) {
            return Ok(Self::default());
        }
        let report = read_tagged(reader)?.map(|(tag, _)| match tag {
            BYTE_COUNTS_TAG => Report::ByteCounts,
            _ => Report::Status,
        });
        Ok(Self { report })
    }

    fn encode(&self, writer: &mut Writer, _version: i16) {
        let tag = match self.report {
            Some(Report::ByteCounts) => BYTE_COUNTS_TAG,
            Some(Report::Status) | None => STATUS_TAG,
        };
        write_tagged(writer, tag, self.report.is_some().then_some(&[]));
    }
}

impl Message for StatusResponse {
    const VERSIONS: VersionRange = VERSIONS;

    fn decode(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        Ok(Self {
            throttle_time_ms: reader.i32()?,
            error_code: reader.i16()?,
            status_json: read_tagged(reader)?.map(|(_, json)| json),
        })
    }

    fn encode(&self, writer: &mut Writer, _version: i16) {
        writer.i32(self.throttle_time_ms);
        writer.i16(self.error_code);
        write_tagged(writer, STATUS_TAG, self.status_json.as_deref());
    }

    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
}

/// Both messages end with an array and their tagged fields. The tag counts only after an empty array.
fn read_tagged(reader: &mut Reader) -> Result<Option<(u32, Bytes)>, DecodeError> {
    if reader.unsigned_varint()? != EMPTY_ARRAY {
        reader.skip(reader.remaining())?;
        return Ok(None);
    }
    let mut value = None;
    reader.tagged_fields(|reader, tag| {
        let is_known = [STATUS_TAG, BYTE_COUNTS_TAG].contains(&tag);
        if is_known {
            value = Some((tag, reader.compact_bytes()?));
        }
        Ok(is_known)
    })?;
    Ok(value)
}

fn write_tagged(writer: &mut Writer, tag: u32, value: Option<&[u8]>) {
    writer.unsigned_varint(EMPTY_ARRAY);
    let mut fields = writer.tagged_fields();
    if let Some(value) = value {
        fields.field(tag, |writer| writer.compact_bytes(value));
    }
    fields.finish();
}
