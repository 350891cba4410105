//! Encodes the metadata log as record batches in Kafka's format, and validates it after a crash. Pure. Batch
//! checksums detect torn writes.

use bytes::Bytes;
use protocol::records::{BatchBuilder, BatchHeader, BatchOptions, check_crc};
use raft::{Batch, Position};

use crate::log::batches::{self, MetadataBatchError};

/// The maximum number of records in a batch, which keeps it well below the size limit.
pub(crate) const BATCH_RECORDS_MAX: usize = 10_000;

#[derive(Debug, thiserror::Error)]
pub enum LogError {
    #[error("metadata log is corrupt at byte {position}: a valid batch follows at byte {next}")]
    CorruptMiddle { position: usize, next: usize },
    #[error("metadata log has offset {found} at byte {position} instead of {expected}")]
    OffsetGap {
        position: usize,
        expected: i64,
        found: i64,
    },
    #[error("metadata log has an invalid batch at byte {position}: {source}")]
    InvalidBatch {
        position: usize,
        source: MetadataBatchError,
    },
}

/// What a log file holds.
#[derive(Debug)]
pub struct DecodedLog {
    pub batches: Vec<Batch>,
    /// The length of the complete batches. Anything after them is a torn write.
    pub(crate) valid_bytes: usize,
}

/// Encodes records as the batches that a leader appends at `end`.
pub(crate) fn encode(records: &[Bytes], end: Position, timestamp: i64) -> Vec<Batch> {
    let mut base_offset = end.offset;
    let to_batch = |chunk: &[Bytes]| {
        let mut builder = BatchBuilder::new(BatchOptions {
            base_offset,
            partition_leader_epoch: end.epoch,
            ..BatchOptions::default()
        });
        for record in chunk {
            builder.append(timestamp, None, Some(record), &[]);
        }
        let count = i64::try_from(chunk.len()).unwrap_or(i64::MAX);
        let batch = Batch {
            base_offset,
            next_offset: base_offset + count,
            epoch: end.epoch,
            kraft_version: None,
            voters: None,
            bytes: builder.build(),
        };
        base_offset = batch.next_offset;
        batch
    };
    records.chunks(BATCH_RECORDS_MAX).map(to_batch).collect()
}

/// Reads a log file that begins at offset `expected`.
///
/// # Errors
/// A batch is invalid, corrupt or out of sequence. A torn write at the end is not an error.
pub fn decode(log: &Bytes, mut expected: i64) -> Result<DecodedLog, LogError> {
    let mut decoded_batches = Vec::new();
    let mut position = 0;
    while position < log.len() {
        let Some(header) = complete_batch(&log[position..]) else {
            check_torn_tail(log, position, expected)?;
            break;
        };
        if header.base_offset != expected {
            return Err(LogError::OffsetGap {
                position,
                expected,
                found: header.base_offset,
            });
        }
        let bytes = log.slice(position..position + header.size_bytes());
        let batch = batches::to_raft_batches(&bytes);
        decoded_batches
            .extend(batch.map_err(|source| LogError::InvalidBatch { position, source })?);
        expected = header.next_offset();
        position += header.size_bytes();
    }
    Ok(DecodedLog {
        batches: decoded_batches,
        valid_bytes: position,
    })
}

fn complete_batch(bytes: &[u8]) -> Option<BatchHeader> {
    let header = BatchHeader::parse(bytes).ok()?;
    let batch = bytes.get(..header.size_bytes())?;
    check_crc(batch, &header).is_ok().then_some(header)
}

/// Fails if a valid later batch follows the invalid bytes. A crash can tear only the end of a log, so that is
/// corruption.
fn check_torn_tail(log: &Bytes, position: usize, expected: i64) -> Result<(), LogError> {
    let later = |start: &usize| {
        complete_batch(&log[*start..]).is_some_and(|header| header.base_offset > expected)
    };
    match (position + 1..log.len()).find(later) {
        Some(next) => Err(LogError::CorruptMiddle { position, next }),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use protocol::records::{BatchIter, ControlRecord};

    use super::*;

    /// A log from some offset on: in each epoch a leader-change record, and then batches of records.
    fn log() -> impl Strategy<Value = (i64, Vec<u8>)> {
        let batch = prop::collection::vec(prop::collection::vec(1_u8.., 2..40), 0..5);
        (0_i64..50, prop::collection::vec(batch, 1..20)).prop_map(|(first, parts)| {
            let (mut log, mut end) = (Vec::new(), Position::default());
            end.offset = first;
            for records in parts {
                if records.is_empty() || end.epoch == 0 {
                    end.epoch += 1;
                    let options = BatchOptions {
                        base_offset: end.offset,
                        partition_leader_epoch: end.epoch,
                        ..BatchOptions::default()
                    };
                    let leader_change = ControlRecord::LeaderChange {
                        leader_id: 1,
                        voters: vec![1],
                        granting_voters: vec![1],
                    };
                    log.extend_from_slice(&leader_change.to_batch(1_000, options));
                    end.offset += 1;
                }
                let records: Vec<Bytes> = records.into_iter().map(Bytes::from).collect();
                for batch in encode(&records, end, 1_000) {
                    log.extend_from_slice(&batch.bytes);
                    end.offset = batch.next_offset;
                }
            }
            (first, log)
        })
    }

    proptest! {
        #[test]
        fn a_torn_log_keeps_its_complete_batches((first, log) in log(), cut in any::<prop::sample::Index>()) {
            let whole = decode(&Bytes::from(log.clone()), first).unwrap();
            prop_assert_eq!(whole.valid_bytes, log.len());
            let length = cut.index(log.len());
            let mut torn = log[..length].to_vec();
            torn.resize(length.next_multiple_of(4096), 0);
            let decoded = decode(&Bytes::from(torn), first).unwrap();
            let kept = BatchIter::new(&log[..length]);
            let kept = kept.last().map_or(0, |(start, header, _)| start + header.size_bytes());
            prop_assert!(decoded.valid_bytes >= kept);
            prop_assert_eq!(&decoded.batches[..], &whole.batches[..decoded.batches.len()]);
        }

        /// As in every batch, the checksum does not cover the leader epoch. The Raft node itself rejects an
        /// impossible one.
        #[test]
        fn corruption_before_the_last_batch_is_rejected((first, mut log) in log(), at in any::<prop::sample::Index>()) {
            let starts: Vec<usize> = BatchIter::new(&log).map(|batch| batch.0).collect();
            let last = starts[starts.len() - 1];
            prop_assume!(last > 0);
            let at = at.index(last);
            let start = starts.iter().rev().find(|start| **start <= at).unwrap();
            prop_assume!(!(12..16).contains(&(at - start)));
            log[at] ^= 0x40;
            prop_assert!(decode(&Bytes::from(log), first).is_err());
        }
    }
}
