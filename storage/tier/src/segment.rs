//! A remote segment, and Kafka's records of it in `__remote_log_metadata`. Pure.

use std::ops::Range;

use bytes::Bytes;
use protocol::codec::{DecodeError, Message, Reader, Writer};
use protocol::messages::data::{
    remote_log_segment_metadata_record as segment_record,
    remote_log_segment_metadata_update_record as update,
};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use storage::log::Copyable;
use storage::log::indexes::leader_epochs::EpochStart;

const FRAME_VERSION: u8 = 1;

/// Given a leader epoch, returns the log's largest epoch that is not above it, and that epoch's end
/// offset (KIP-101).
pub type Lineage<'a> = &'a dyn Fn(i32) -> Option<(i32, i64)>;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Segment {
    pub topic: String,
    pub partition: PartitionId,
    pub id: Uuid,
    pub offsets: Range<i64>,
    pub max_timestamp: i64,
    pub epochs: Vec<EpochStart>,
    pub bytes: u32,
    pub has_aborted: bool,
    /// The plugin's custom metadata about its objects. Empty for segments that Millrace has copied.
    pub custom_metadata: Vec<u8>,
}

/// The states of a remote segment. Transitions only go forward.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    CopyStarted,
    CopyFinished,
    DeleteStarted,
    DeleteFinished,
}

/// One record of the remote log metadata topic.
#[derive(Debug)]
pub struct Event {
    /// In every state but `CopyStarted`, only the ids and the custom metadata are set.
    pub segment: Segment,
    pub state: State,
    pub time_ms: i64,
}

impl Segment {
    pub fn of(log: &storage::log::LogId, local: &Copyable, id: Uuid) -> Self {
        let mut epochs = local.epochs.clone();
        epochs.truncate_from_start(local.base_offset);
        Self {
            topic: log.topic.to_string(),
            partition: PartitionId::new(log.topic_id, log.partition),
            id,
            offsets: local.base_offset..local.end_offset,
            max_timestamp: local.max_timestamp,
            epochs: epochs.starts().to_vec(),
            bytes: u32::try_from(local.bytes).unwrap_or(u32::MAX),
            has_aborted: !local.aborted.is_empty(),
            custom_metadata: Vec::new(),
        }
    }

    pub fn last_epoch(&self) -> i32 {
        self.epochs.last().map_or(-1, |run| run.epoch)
    }

    /// The offset up to which the segment matches a log. Two logs that have the same offset in the
    /// same leader epoch are identical up to that offset.
    pub fn agrees_until(&self, lineage: Lineage<'_>) -> i64 {
        let mut until = self.offsets.end;
        for run in self.epochs.iter().rev() {
            match lineage(run.epoch) {
                Some((epoch, end)) if epoch == run.epoch && end > run.start_offset => {
                    return until.min(end);
                }
                _ => until = until.min(run.start_offset),
            }
        }
        self.offsets.start
    }

    /// Encodes the value of the metadata record that moves the segment to `state`.
    pub fn record(&self, state: State, broker_id: i32, event_timestamp_ms: i64) -> Bytes {
        let (
            name,
            PartitionId {
                topic_id: id,
                index: partition,
            },
        ) = (self.topic.clone(), self.partition);
        let mut writer = Writer::new();
        writer.raw(&[FRAME_VERSION, u8::from(state != State::CopyStarted), 0]);
        if state == State::CopyStarted {
            let epoch = |run: &EpochStart| segment_record::SegmentLeaderEpochEntry {
                leader_epoch: run.epoch,
                offset: run.start_offset,
            };
            let record = segment_record::RemoteLogSegmentMetadataRecord {
                remote_log_segment_id: segment_record::RemoteLogSegmentIdEntry {
                    topic_id_partition: segment_record::TopicIdPartitionEntry {
                        name,
                        id,
                        partition,
                    },
                    id: self.id,
                },
                start_offset: self.offsets.start,
                end_offset: self.offsets.end - 1,
                broker_id,
                max_timestamp_ms: self.max_timestamp,
                event_timestamp_ms,
                segment_leader_epochs: self.epochs.iter().map(epoch).collect(),
                segment_size_in_bytes: self.bytes.cast_signed(),
                txn_index_empty: !self.has_aborted,
                ..Default::default()
            };
            record.encode(&mut writer, 0);
        } else {
            let record = update::RemoteLogSegmentMetadataUpdateRecord {
                remote_log_segment_id: update::RemoteLogSegmentIdEntry {
                    topic_id_partition: update::TopicIdPartitionEntry {
                        name,
                        id,
                        partition,
                    },
                    id: self.id,
                },
                broker_id,
                event_timestamp_ms,
                custom_metadata: (!self.custom_metadata.is_empty())
                    .then(|| Bytes::copy_from_slice(&self.custom_metadata)),
                remote_log_segment_state: state as i8,
            };
            record.encode(&mut writer, 0);
        }
        writer.freeze()
    }
}

impl Event {
    /// # Errors
    /// The value is not a valid record of a remote segment.
    pub fn decode(value: Bytes) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(value);
        match *reader.slice(3)? {
            [FRAME_VERSION, 0, 0] => Self::started(Message::decode(&mut reader, 0)?),
            [FRAME_VERSION, 1, 0] => {
                let record = update::RemoteLogSegmentMetadataUpdateRecord::decode(&mut reader, 0)?;
                let state = match record.remote_log_segment_state {
                    1 => State::CopyFinished,
                    2 => State::DeleteStarted,
                    3 => State::DeleteFinished,
                    other => return Err(DecodeError::UnknownRecordType(other.into())),
                };
                let id = record.remote_log_segment_id.id;
                let topic_partition = record.remote_log_segment_id.topic_id_partition;
                Ok(Self {
                    segment: Segment {
                        partition: PartitionId::new(topic_partition.id, topic_partition.partition),
                        id,
                        custom_metadata: record.custom_metadata.unwrap_or_default().to_vec(),
                        ..Segment::default()
                    },
                    state,
                    time_ms: record.event_timestamp_ms,
                })
            }
            ref frame => Err(DecodeError::UnknownRecordType(frame[1].into())),
        }
    }

    fn started(
        record: segment_record::RemoteLogSegmentMetadataRecord,
    ) -> Result<Self, DecodeError> {
        let offsets = record.start_offset..record.end_offset.saturating_add(1);
        if offsets.start < 0 || offsets.is_empty() || record.segment_size_in_bytes < 0 {
            return Err(DecodeError::InvalidLength(record.end_offset));
        }
        let id = record.remote_log_segment_id.id;
        let topic_partition = record.remote_log_segment_id.topic_id_partition;
        let mut epochs: Vec<_> = record
            .segment_leader_epochs
            .iter()
            .map(|entry| EpochStart {
                epoch: entry.leader_epoch,
                start_offset: entry.offset,
            })
            .collect();
        epochs.sort_unstable_by_key(|run| run.epoch);
        let segment = Segment {
            topic: topic_partition.name,
            partition: PartitionId::new(topic_partition.id, topic_partition.partition),
            id,
            offsets,
            max_timestamp: record.max_timestamp_ms,
            epochs,
            bytes: record.segment_size_in_bytes.cast_unsigned(),
            has_aborted: !record.txn_index_empty,
            custom_metadata: record.custom_metadata.unwrap_or_default().to_vec(),
        };
        Ok(Self {
            segment,
            state: State::CopyStarted,
            time_ms: record.event_timestamp_ms,
        })
    }
}

/// The partition of the metadata topic that stores a partition's records. As in Kafka, it is chosen
/// by Java's hash of the two halves of the topic id and the partition index.
pub fn metadata_partition(
    PartitionId {
        topic_id: topic,
        index,
    }: PartitionId,
    partitions: usize,
) -> i32 {
    let word = |at: usize| i32::from_be_bytes(topic.as_bytes().as_chunks().0[at]);
    let hash = [word(2) ^ word(3), word(0) ^ word(1), index]
        .into_iter()
        .fold(1_i32, |hash, part| hash.wrapping_mul(31).wrapping_add(part));
    i32::try_from(protocol::partitioner::partition_of(
        &hash.to_be_bytes(),
        partitions,
    ))
    .unwrap_or(0)
}
