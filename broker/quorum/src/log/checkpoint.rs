//! The name and format of metadata snapshots, as in Kafka: `<end offset>-<epoch>.checkpoint`. A snapshot
//! consists of a header with the quorum's state, the records of the image, and a footer. Pure.

use bytes::Bytes;
use metadata::records::{MetadataRecord, RecordError};
use protocol::records::{
    BATCH_HEADER_BYTES, BatchBuilder, BatchIter, BatchOptions, ControlRecord, RecordIter, check_crc,
};
use raft::{Position, Quorum};

use crate::log::voters::{apply_control_record, quorum_records};

const BATCH_RECORDS: usize = 1_000;
/// A batch ends with the record that reaches this size, because brokers reject very large batches.
const BATCH_BYTES: usize = 1 << 20;

#[derive(Debug, thiserror::Error)]
pub enum CheckpointError {
    #[error("metadata snapshot is corrupt at byte {position}")]
    Corrupt { position: usize },
    #[error("metadata snapshot has no footer: it was not finished")]
    MissingFooter,
    #[error("metadata snapshot: {0}")]
    Record(#[from] RecordError),
}

/// The file name of the snapshot that covers the log before `end`.
pub(crate) fn file_name(end: Position) -> String {
    format!("{:020}-{:010}.checkpoint", end.offset, end.epoch)
}

pub fn parse_name(file_name: &str) -> Option<Position> {
    let (offset, epoch) = file_name.strip_suffix(".checkpoint")?.split_once('-')?;
    Some(Position {
        epoch: epoch.parse().ok().filter(|epoch| *epoch >= 0)?,
        offset: offset.parse().ok().filter(|offset| *offset >= 0)?,
    })
}

/// What a snapshot holds.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SnapshotContents {
    pub records: Vec<MetadataRecord>,
    /// The quorum at the snapshot's end offset.
    pub quorum: Quorum,
}

impl SnapshotContents {
    /// As [`encode`].
    pub(crate) fn encode(&self, metadata_version: i16, timestamp: i64, epoch: i32) -> Bytes {
        let records = self.records.iter().cloned();
        encode(records, &self.quorum, metadata_version, timestamp, epoch)
    }

    /// # Errors
    /// The snapshot is corrupt, lacks its footer or has a record that this release cannot read.
    pub fn decode(bytes: &Bytes) -> Result<Self, CheckpointError> {
        let mut records = Vec::new();
        let quorum = scan(bytes, |record| records.push(record))?;
        Ok(Self { records, quorum })
    }
}

/// Encodes a snapshot. `metadata_version` is the image's finalized level.
pub(crate) fn encode(
    records: impl Iterator<Item = MetadataRecord>,
    quorum: &Quorum,
    metadata_version: i16,
    timestamp: i64,
    epoch: i32,
) -> Bytes {
    let options = |base_offset: usize| BatchOptions {
        base_offset: i64::try_from(base_offset).unwrap_or(i64::MAX),
        partition_leader_epoch: epoch,
        ..BatchOptions::default()
    };
    let mut header = BatchBuilder::new(BatchOptions {
        is_control: true,
        ..options(0)
    });
    let begin = ControlRecord::SnapshotHeader {
        last_contained_log_timestamp: timestamp,
    };
    let control = [begin].into_iter().chain(quorum_records(quorum));
    let mut offset = 0;
    for record in control {
        let (key, value) = (record.control_type().to_key(), record.to_value());
        header.append(timestamp, Some(&key), Some(&value), &[]);
        offset += 1;
    }
    let mut bytes = header.build().to_vec();
    let mut records = records.peekable();
    while records.peek().is_some() {
        let mut builder = BatchBuilder::new(options(offset));
        for record in records.by_ref().take(BATCH_RECORDS) {
            builder.append(timestamp, None, Some(&record.encode(metadata_version)), &[]);
            offset += 1;
            if builder.size_bytes() >= BATCH_BYTES {
                break;
            }
        }
        bytes.extend_from_slice(&builder.build());
    }
    let footer = ControlRecord::SnapshotFooter.to_batch(timestamp, options(offset));
    bytes.extend_from_slice(&footer);
    Bytes::from(bytes)
}

/// Validates a snapshot, passes its records to `visit` one at a time, and returns its quorum.
pub(crate) fn scan(
    bytes: &Bytes,
    mut visit: impl FnMut(MetadataRecord),
) -> Result<Quorum, CheckpointError> {
    let mut quorum = Quorum::default();
    let mut finished = false;
    let mut batches = BatchIter::new(bytes);
    for (position, header, batch) in &mut batches {
        let corrupt = || CheckpointError::Corrupt { position };
        check_crc(batch, &header).map_err(|_| corrupt())?;
        let payload = batch.get(BATCH_HEADER_BYTES..).unwrap_or_default();
        for record in RecordIter::new(payload) {
            let record = record.map_err(|_| corrupt())?;
            if header.is_control() {
                let control = ControlRecord::from_record(&record).map_err(|_| corrupt())?;
                finished = control == Some(ControlRecord::SnapshotFooter);
                if let Some(control) = control {
                    apply_control_record(&mut quorum, &control).map_err(|_| corrupt())?;
                }
            } else {
                let value = bytes.slice_ref(record.value.unwrap_or_default());
                visit(MetadataRecord::decode(value)?);
            }
        }
    }
    if batches.position() < bytes.len() {
        return Err(CheckpointError::Corrupt {
            position: batches.position(),
        });
    }
    if finished {
        Ok(quorum)
    } else {
        Err(CheckpointError::MissingFooter)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use controller::fixtures::cluster;
    use metadata::snapshot::image_records;
    use protocol::types::Uuid;
    use raft::VoterSet;

    use super::*;
    use crate::log::voters::voter;

    #[test]
    fn a_snapshot_round_trips_and_a_truncated_one_is_rejected() {
        let voters = VoterSet::new([voter(1, Uuid::from_u128(9), &[])]);
        let dynamic = Quorum {
            kraft_version: 1,
            voters: Arc::new(voters),
        };
        for quorum in [Quorum::default(), dynamic] {
            let records = image_records(&cluster(3)).collect();
            let contents = SnapshotContents { records, quorum };
            let bytes = contents.encode(30, 5, 2);
            assert_eq!(SnapshotContents::decode(&bytes).unwrap(), contents);
            for length in [0, 1, 70, bytes.len() / 2, bytes.len() - 1] {
                let truncated = SnapshotContents::decode(&bytes.slice(..length));
                assert!(truncated.is_err(), "cut at {length}");
            }
        }
    }

    #[test]
    fn the_file_name_says_offset_and_epoch() {
        let end = Position {
            epoch: 7,
            offset: 12_345,
        };
        assert_eq!(file_name(end), "00000000000000012345-0000000007.checkpoint");
        assert_eq!(parse_name(&file_name(end)), Some(end));
        assert_eq!(parse_name("bootstrap.checkpoint"), None);
    }
}
