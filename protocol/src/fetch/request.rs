//! The Fetch request: topics and partitions in two flat lists. Pure.

use bytes::Bytes;

use super::{FLEXIBLE_SINCE, OWN_TAG, SECOND_OWN_TAG, TOPIC_ID_SINCE, VERSIONS};
use crate::addressing::{Entries, TopicRef, TopicSpan, TopicsForm, read_topics};
use crate::codec::{DecodeError, Reader};
use crate::types::Uuid;

/// The replica id of a consumer.
const NO_REPLICA: i32 = -1;

/// A Fetch request. Topics and partitions are in the order in which they were sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FetchRequest {
    pub cluster_id: Option<String>,
    /// A follower's broker id; -1 from a consumer.
    pub replica_id: i32,
    /// A follower's broker epoch, or -1.
    pub replica_epoch: i64,
    pub max_wait_ms: i32,
    pub min_bytes: i32,
    pub max_bytes: i32,
    /// As sent: 0 is `read_uncommitted`, 1 is `read_committed`, and other values are invalid.
    pub isolation_level: i8,
    pub session_id: i32,
    pub session_epoch: i32,
    pub topics: Entries<TopicSpan>,
    pub partitions: Entries<FetchPartition>,
    /// The topics to remove from an incremental fetch session, as spans of `forgotten_partitions`.
    pub forgotten_topics: Entries<TopicSpan>,
    pub forgotten_partitions: Entries<i32>,
    pub rack_id: String,
    /// How much a follower that pipelines its fetches may be sent beyond its fetch offsets; 0 from other clients.
    pub unwritten_bytes_max: i32,
}

/// One partition of a Fetch request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FetchPartition {
    /// The index of its topic in [`FetchRequest::topics`].
    pub topic: u32,
    pub partition: i32,
    /// -1 when the client does not know it.
    pub current_leader_epoch: i32,
    pub fetch_offset: i64,
    /// -1 unless the client wants to know whether its log diverges.
    pub last_fetched_epoch: i32,
    /// A follower's log start offset, or -1.
    pub log_start_offset: i64,
    pub partition_max_bytes: i32,
    pub replica_directory_id: Uuid,
    /// A follower's high watermark; `i64::MAX` if the request has none.
    pub high_watermark: i64,
    /// A pipelining follower ignores the earlier responses for the partition.
    pub is_reset: bool,
    /// It wants no further records until it has reported the last ones.
    pub waits_for_write: bool,
}

impl FetchRequest {
    /// Parses a request body. Trailing bytes are ignored, as in Kafka.
    ///
    /// # Errors
    /// The body is not a valid Fetch request of this version.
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
        let reader = &mut reader;
        let mut request = Self::read_limits(reader, version)?;
        let form = TopicsForm {
            flexible,
            by_id: version >= TOPIC_ID_SINCE,
            partition_bytes_min: FetchPartition::bytes_min(version),
        };
        let listed = (&mut request.topics, &mut request.partitions);
        read_topics(reader, &form, listed, |reader, topic| {
            FetchPartition::read(reader, version, topic)
        })?;
        if version >= 7 {
            let form = TopicsForm {
                partition_bytes_min: 4,
                ..form
            };
            let forgotten = (
                &mut request.forgotten_topics,
                &mut request.forgotten_partitions,
            );
            read_topics(reader, &form, forgotten, |reader, _| reader.i32())?;
        }
        if version >= 11 {
            request.rack_id = reader.flex_string(flexible)?;
        }
        if flexible {
            request.read_tags(reader, version)?;
        }
        Ok(request)
    }

    /// The topic of a partition of this request.
    ///
    /// # Panics
    /// The partition belongs to another request.
    #[must_use]
    pub fn topic_of(&self, partition: &FetchPartition) -> &TopicRef {
        &self.topics[partition.topic as usize].topic
    }

    /// Reads the fields that precede the topics.
    fn read_limits(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        Ok(Self {
            cluster_id: None,
            replica_id: if version < 15 {
                reader.i32()?
            } else {
                NO_REPLICA
            },
            replica_epoch: -1,
            max_wait_ms: reader.i32()?,
            min_bytes: reader.i32()?,
            max_bytes: reader.i32()?,
            isolation_level: reader.i8()?,
            session_id: if version >= 7 { reader.i32()? } else { 0 },
            session_epoch: if version >= 7 { reader.i32()? } else { -1 },
            topics: Entries::new(),
            partitions: Entries::new(),
            forgotten_topics: Entries::new(),
            forgotten_partitions: Entries::new(),
            rack_id: String::new(),
            unwritten_bytes_max: 0,
        })
    }

    fn read_tags(&mut self, reader: &mut Reader, version: i16) -> Result<(), DecodeError> {
        reader.tagged_fields(|reader, tag| {
            match tag {
                0 => self.cluster_id = reader.compact_nullable_string()?,
                1 if version >= 15 => {
                    self.replica_id = reader.i32()?;
                    self.replica_epoch = reader.i64()?;
                    reader.skip_tagged_fields()?;
                }
                OWN_TAG => self.unwritten_bytes_max = reader.i32()?,
                _ => return Ok(false),
            }
            Ok(true)
        })
    }
}

impl FetchPartition {
    fn bytes_min(version: i16) -> usize {
        let epochs = match version {
            ..9 => 0,
            9..12 => 4,
            12.. => 4 + 4 + 1,
        };
        let log_start_offset = if version >= 5 { 8 } else { 0 };
        4 + 8 + 4 + log_start_offset + epochs
    }

    fn read(reader: &mut Reader, version: i16, topic: u32) -> Result<Self, DecodeError> {
        let mut partition = Self {
            topic,
            partition: reader.i32()?,
            current_leader_epoch: if version >= 9 { reader.i32()? } else { -1 },
            fetch_offset: reader.i64()?,
            last_fetched_epoch: if version >= 12 { reader.i32()? } else { -1 },
            log_start_offset: if version >= 5 { reader.i64()? } else { -1 },
            partition_max_bytes: reader.i32()?,
            replica_directory_id: Uuid::ZERO,
            high_watermark: i64::MAX,
            is_reset: false,
            waits_for_write: false,
        };
        if version >= FLEXIBLE_SINCE {
            reader.tagged_fields(|reader, tag| {
                match tag {
                    0 if version >= 17 => partition.replica_directory_id = reader.uuid()?,
                    1 if version >= 18 => partition.high_watermark = reader.i64()?,
                    OWN_TAG => partition.is_reset = reader.bool()?,
                    SECOND_OWN_TAG => partition.waits_for_write = reader.bool()?,
                    _ => return Ok(false),
                }
                Ok(true)
            })?;
        }
        Ok(partition)
    }
}
