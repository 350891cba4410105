//! The Produce API: parses requests without copying records, and encodes responses, in versions 0 to
//! 13. Pure.
//!
//! The request keeps the received body, and each partition stores only the range of its records, so
//! a request with many partitions is cheap.

use std::mem::offset_of;

use bytes::Bytes;
use zerocopy::big_endian::{I16, I32, I64};
use zerocopy::{Immutable, IntoBytes};

use crate::addressing::{
    Entries, LeaderHint, NodeEndpoint, TopicRef, TopicSpan, TopicsForm, read_topics,
    write_node_endpoints,
};
use crate::codec::{DecodeError, Reader, Writer};
use crate::error_code::ErrorCode;
use crate::records::{BatchError, RecordFault};

/// The first version with record batches and transactions. Older ones carry message sets.
pub(crate) const RECORD_BATCHES_SINCE: i16 = 3;
const FLEXIBLE_SINCE: i16 = 9;
const TOPIC_ID_SINCE: i16 = 13;
const VERSIONS: std::ops::RangeInclusive<i16> = 0..=13;

/// A Produce request. Topics and partitions are in the order in which they were sent.
#[derive(Debug, Clone)]
pub struct ProduceRequest {
    pub transactional_id: Option<String>,
    pub acks: i16,
    pub timeout_ms: i32,
    pub topics: Entries<TopicSpan>,
    pub partitions: Entries<ProducePartition>,
    body: Bytes,
}

/// One partition of a Produce request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProducePartition {
    /// The index of its topic in [`ProduceRequest::topics`].
    pub topic: u32,
    pub index: i32,
    /// Where the records are in the body; `None` is null.
    records: Option<RecordsSpan>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct RecordsSpan {
    start: u32,
    bytes: u32,
}

/// The outcome for one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProduceOutcome {
    pub error_code: ErrorCode,
    pub base_offset: i64,
    /// -1 unless the topic uses log append time.
    pub log_append_time_ms: i64,
    pub log_start_offset: i64,
    /// The records that made the whole batch unacceptable.
    pub record_errors: Vec<RecordFault>,
    pub error_message: Option<String>,
    /// Set if the client sent the request to a broker that is not the partition's leader.
    pub current_leader: Option<LeaderHint>,
}

/// The beginning of an outcome on the wire. Early versions lack its last fields.
#[derive(IntoBytes, Immutable)]
#[repr(C)]
struct FixedFields {
    partition: I32,
    error_code: I16,
    base_offset: I64,
    log_append_time_ms: I64,
    log_start_offset: I64,
}

impl ProduceRequest {
    /// Parses a request body. Trailing bytes are ignored, as in Kafka.
    ///
    /// # Errors
    /// The body is not a valid Produce request of this version.
    pub fn parse(body: Bytes, version: i16) -> Result<Self, DecodeError> {
        Self::read(Reader::new(body), version)
    }

    /// As [`Self::parse`], within the memory limit of a new `reader` of the body.
    ///
    /// # Errors
    /// The body is not valid, or exceeds the limit.
    pub fn read(mut reader: Reader, version: i16) -> Result<Self, DecodeError> {
        if !VERSIONS.contains(&version) {
            return Err(DecodeError::UnsupportedVersion(version));
        }
        let flexible = version >= FLEXIBLE_SINCE;
        let transactional_id = if version >= RECORD_BATCHES_SINCE {
            reader.flex_nullable_string(flexible)?
        } else {
            None
        };
        let acks = reader.i16()?;
        let timeout_ms = reader.i32()?;
        let form = TopicsForm {
            flexible,
            by_id: version >= TOPIC_ID_SINCE,
            partition_bytes_min: if flexible { 4 + 1 + 1 } else { 4 + 4 },
        };
        let (mut topics, mut partitions) = (Entries::new(), Entries::new());
        read_topics(
            &mut reader,
            &form,
            (&mut topics, &mut partitions),
            |reader, topic| {
                let index = reader.i32()?;
                let records = RecordsSpan::read(reader, flexible)?;
                if flexible {
                    reader.skip_tagged_fields()?;
                }
                Ok(ProducePartition {
                    topic,
                    index,
                    records,
                })
            },
        )?;
        if flexible {
            reader.skip_tagged_fields()?;
        }
        Ok(Self {
            transactional_id,
            acks,
            timeout_ms,
            topics,
            partitions,
            body: reader.into_input(),
        })
    }

    /// A partition's records, as a slice of the body that keeps the body alive.
    #[must_use]
    pub fn records(&self, partition: &ProducePartition) -> Option<Bytes> {
        Some(self.body.slice_ref(self.records_slice(partition)?))
    }

    /// A partition's records, borrowed.
    #[must_use]
    #[inline]
    pub fn records_slice(&self, partition: &ProducePartition) -> Option<&[u8]> {
        partition.records_in(&self.body)
    }

    /// The received bytes, for [`ProducePartition::records_in`].
    #[must_use]
    pub fn body(&self) -> &Bytes {
        &self.body
    }

    /// Releases the received body, and with it all records. Keeps what the response needs.
    #[inline]
    pub fn release_records(&mut self) {
        self.body = Bytes::new();
    }

    /// The topic of a partition of this request.
    ///
    /// # Panics
    /// The partition belongs to another request.
    #[must_use]
    pub fn topic_of(&self, partition: &ProducePartition) -> &TopicRef {
        &self.topics[partition.topic as usize].topic
    }

    /// Appends the response's body. `outcomes` is parallel to [`ProduceRequest::partitions`].
    ///
    /// # Panics
    /// There is not one outcome for each partition, or the version is unknown.
    pub fn write_response(
        &self,
        writer: &mut Writer,
        version: i16,
        outcomes: &[ProduceOutcome],
        node_endpoints: &[NodeEndpoint],
        throttle_time_ms: i32,
    ) {
        assert!(VERSIONS.contains(&version), "version {version}");
        assert_eq!(
            outcomes.len(),
            self.partitions.len(),
            "one outcome for each partition"
        );
        let flexible = version >= FLEXIBLE_SINCE;
        let named = self.topics.iter();
        let with_outcomes = named.filter(|topic| !topic.of(outcomes).is_empty());
        writer.array_count(flexible, Some(with_outcomes.clone().count()));
        for topic in with_outcomes {
            topic
                .topic
                .write(writer, version >= TOPIC_ID_SINCE, flexible);
            let partitions = topic.of(&self.partitions);
            writer.array_count(flexible, Some(partitions.len()));
            for (partition, outcome) in partitions.iter().zip(topic.of(outcomes)) {
                outcome.write(writer, version, partition.index);
            }
            if flexible {
                writer.empty_tagged_fields();
            }
        }
        if version >= 1 {
            writer.i32(throttle_time_ms);
        }
        if version >= 10 {
            let mut tags = writer.tagged_fields();
            write_node_endpoints(&mut tags, node_endpoints);
            tags.finish();
        } else if flexible {
            writer.empty_tagged_fields();
        }
    }
}

impl ProducePartition {
    /// Its records in the body of its request.
    #[must_use]
    #[inline]
    pub fn records_in<'a>(&self, body: &'a [u8]) -> Option<&'a [u8]> {
        let span = self.records?;
        let start = span.start as usize;
        body.get(start..start + span.bytes as usize)
    }
}

impl RecordsSpan {
    fn read(reader: &mut Reader, flexible: bool) -> Result<Option<Self>, DecodeError> {
        let bytes = if flexible {
            reader.unsigned_varint()?.checked_sub(1)
        } else {
            let length = reader.i32()?;
            if length < -1 {
                return Err(DecodeError::InvalidLength(i64::from(length)));
            }
            u32::try_from(length).ok()
        };
        let Some(bytes) = bytes else {
            return Ok(None);
        };
        let position = reader.position();
        reader.skip(bytes as usize)?;
        let start =
            u32::try_from(position).map_err(|_| DecodeError::InvalidLength(i64::from(bytes)))?;
        Ok(Some(Self { start, bytes }))
    }
}

impl ProduceOutcome {
    /// The batch was appended.
    #[must_use]
    #[inline]
    pub fn appended(base_offset: i64, log_append_time_ms: i64, log_start_offset: i64) -> Self {
        Self {
            error_code: ErrorCode::None,
            base_offset,
            log_append_time_ms,
            log_start_offset,
            record_errors: Vec::new(),
            error_message: None,
            current_leader: None,
        }
    }

    /// Nothing was appended.
    #[must_use]
    #[inline]
    pub fn failed(error_code: ErrorCode, error_message: Option<String>) -> Self {
        Self {
            error_code,
            error_message,
            ..Self::appended(-1, -1, -1)
        }
    }

    /// The batch failed validation.
    #[must_use]
    pub fn rejected(error: &BatchError) -> Self {
        // The record errors have the timestamps.
        let message = if error.is_timestamp_error() {
            "One or more records have been rejected due to invalid timestamp".to_owned()
        } else {
            error.to_string()
        };
        Self {
            record_errors: error.faults().to_vec(),
            ..Self::failed(error.code(), Some(message))
        }
    }

    /// Producers of message sets do not know `KAFKA_STORAGE_ERROR`, and would not retry.
    fn error_code_in(&self, version: i16) -> ErrorCode {
        if version < RECORD_BATCHES_SINCE && self.error_code == ErrorCode::KafkaStorageError {
            return ErrorCode::NotLeaderOrFollower;
        }
        self.error_code
    }

    fn write(&self, writer: &mut Writer, version: i16, partition: i32) {
        let flexible = version >= FLEXIBLE_SINCE;
        let fields = FixedFields {
            partition: partition.into(),
            error_code: self.error_code_in(version).code().into(),
            base_offset: self.base_offset.into(),
            log_append_time_ms: self.log_append_time_ms.into(),
            log_start_offset: self.log_start_offset.into(),
        };
        match version {
            ..2 => writer.raw(&fields.as_bytes()[..offset_of!(FixedFields, log_append_time_ms)]),
            2..5 => writer.raw(&fields.as_bytes()[..offset_of!(FixedFields, log_start_offset)]),
            5.. => writer.raw(fields.as_bytes()),
        }
        if version >= 8 {
            writer.array(flexible, &self.record_errors, |writer, fault| {
                writer.i32(fault.index);
                writer.flex_nullable_string(flexible, Some(&fault.kind.to_string()));
                if flexible {
                    writer.empty_tagged_fields();
                }
            });
            writer.flex_nullable_string(flexible, self.error_message.as_deref());
        }
        if !flexible {
            return;
        }
        let mut tags = writer.tagged_fields();
        if let (Some(leader), true) = (self.current_leader, version >= 10) {
            tags.field(0, |writer| leader.write(writer));
        }
        tags.finish();
    }
}
