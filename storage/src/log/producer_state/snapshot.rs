//! The recovery point of a partition, `<end offset>.snapshot`: the position up to which its
//! segments are synced, and the producer state there, including open transactions. Pure: it encodes
//! and decodes bytes.
//!
//! It is written at most checkpoints, and at each roll and close. Recovery need not scan anything
//! before it.

use protocol::types::Uuid;
use thiserror::Error;

use crate::journal::format::EntryHeader;
use crate::log::indexes::aborted::Digest;
use crate::log::indexes::derived::{AbortedFile, DerivedFiles};
use crate::log::producer_state::producer::{BATCHES_PER_PRODUCER, BatchMark, Producer};
use crate::log::producer_state::producers::Producers;

const MAGIC: u32 = u32::from_be_bytes(*b"MRPS");
const VERSION: u32 = 2;
const HEADER_BYTES: usize = 48;
const CRC_COVERS_FROM: usize = 8;
const PRODUCER_BYTES: usize = 31;
const MARK_BYTES: usize = 32;
/// How many snapshots to keep. An older one is the fallback if the newest is corrupt.
const KEPT: usize = 2;
/// Stands for no open transaction.
const NO_OFFSET: i64 = -1;
const NO_CRC: i64 = -1;

/// Why a snapshot file is invalid. Recovery then uses an older one, or scans the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum SnapshotError {
    #[error("not a snapshot, or a damaged one")]
    Corrupt,
    #[error("snapshot of format {version}, this version reads {VERSION}")]
    UnknownVersion { version: u32 },
}

/// A point up to which a log is safely in its segments.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RecoveryPoint {
    /// First offset not covered.
    pub end_offset: i64,
    /// The segment that this offset belongs to.
    pub segment_base: i64,
    /// First byte of that segment not covered.
    pub position: u64,
}

impl RecoveryPoint {
    /// The point at which a segment begins.
    pub(crate) fn at_roll(base_offset: i64) -> Self {
        Self {
            end_offset: base_offset,
            segment_base: base_offset,
            position: 0,
        }
    }

    /// Builds a note: a journal entry without data which says that everything before this point is
    /// durable in the segments.
    #[must_use]
    pub(crate) fn to_note(self, topic_id: Uuid, partition: i32) -> EntryHeader {
        EntryHeader {
            topic_id,
            partition,
            segment_base: self.segment_base,
            append_position: self.position,
            byte_position: self.position,
            append_offset: self.end_offset,
            end_offset: self.end_offset,
            durable_offset: self.end_offset,
            bytes: 0,
        }
    }
}

/// Removes and returns the snapshots that are no longer needed from the ascending `end_offsets`. A
/// log may be truncated to its high watermark, so one at or before it is kept, or else the oldest.
pub(crate) fn take_surplus(end_offsets: &mut Vec<i64>, high_watermark: i64) -> Vec<i64> {
    let newest = end_offsets.len().saturating_sub(KEPT);
    let committed = end_offsets.partition_point(|end| *end <= high_watermark);
    let mut older: Vec<i64> = end_offsets.drain(..newest).collect();
    if committed <= newest && !older.is_empty() {
        let kept = older.remove(committed.saturating_sub(1));
        end_offsets.insert(0, kept);
    }
    older
}

/// The bytes of a snapshot file.
#[must_use]
pub fn encode(
    point: &RecoveryPoint,
    producers: &Producers,
    derived: Option<&DerivedFiles>,
) -> Vec<u8> {
    let mut bytes =
        Vec::with_capacity(HEADER_BYTES + producers.len() * (PRODUCER_BYTES + MARK_BYTES));
    bytes.extend_from_slice(&MAGIC.to_be_bytes());
    bytes.extend_from_slice(&[0; 4]);
    bytes.extend_from_slice(&VERSION.to_be_bytes());
    bytes.extend_from_slice(
        &u32::try_from(producers.len())
            .unwrap_or(u32::MAX)
            .to_be_bytes(),
    );
    bytes.extend_from_slice(&point.end_offset.to_be_bytes());
    bytes.extend_from_slice(&point.segment_base.to_be_bytes());
    bytes.extend_from_slice(&point.position.to_be_bytes());
    bytes.resize(HEADER_BYTES, 0);
    for (producer_id, producer) in producers.iter() {
        bytes.extend_from_slice(&producer_id.to_be_bytes());
        bytes.extend_from_slice(&producer.epoch.to_be_bytes());
        bytes.extend_from_slice(&producer.last_timestamp.to_be_bytes());
        bytes.extend_from_slice(&producer.coordinator_epoch.to_be_bytes());
        let txn_first_offset = producer.txn_first_offset.unwrap_or(NO_OFFSET);
        bytes.extend_from_slice(&txn_first_offset.to_be_bytes());
        let count = u8::try_from(producer.marks().len()).unwrap_or(0);
        bytes.push(count);
        for mark in producer.marks() {
            bytes.extend_from_slice(&mark.first_sequence.to_be_bytes());
            bytes.extend_from_slice(&mark.last_sequence.to_be_bytes());
            bytes.extend_from_slice(&mark.base_offset.to_be_bytes());
            bytes.extend_from_slice(&mark.last_offset.to_be_bytes());
            bytes.extend_from_slice(&mark.timestamp.to_be_bytes());
        }
    }
    if let Some(derived) = derived {
        encode_derived(derived, &mut bytes);
    }
    let crc = crc32c::crc32c(&bytes[CRC_COVERS_FROM..]);
    bytes[4..8].copy_from_slice(&crc.to_be_bytes());
    bytes
}

fn encode_derived(derived: &DerivedFiles, bytes: &mut Vec<u8>) {
    let count = |count: usize| u32::try_from(count).unwrap_or(u32::MAX).to_be_bytes();
    bytes.extend(count(derived.epochs.starts().len()));
    for start in derived.epochs.starts() {
        bytes.extend(start.epoch.to_be_bytes());
        bytes.extend(start.start_offset.to_be_bytes());
    }
    bytes.extend(count(derived.aborted.len()));
    for file in &derived.aborted {
        bytes.extend(file.base_offset.to_be_bytes());
        bytes.extend(file.segment_bytes.to_be_bytes());
        bytes.extend(file.digest.bytes.to_be_bytes());
        bytes.extend(file.digest.crc.map_or(NO_CRC, i64::from).to_be_bytes());
    }
}

fn decode_derived(fields: &mut Fields<'_>) -> Result<DerivedFiles, SnapshotError> {
    let mut derived = DerivedFiles::default();
    for _ in 0..u32::from_be_bytes(fields.take()?) {
        let epoch = i32::from_be_bytes(fields.take()?);
        derived
            .epochs
            .assign(epoch, i64::from_be_bytes(fields.take()?));
    }
    for _ in 0..u32::from_be_bytes(fields.take()?) {
        derived.aborted.push(AbortedFile {
            base_offset: i64::from_be_bytes(fields.take()?),
            segment_bytes: u64::from_be_bytes(fields.take()?),
            digest: Digest {
                bytes: u64::from_be_bytes(fields.take()?),
                crc: i64::from_be_bytes(fields.take()?).try_into().ok(),
            },
        });
    }
    Ok(derived)
}

/// Reads a snapshot file.
///
/// # Errors
/// The checksum is wrong or the format unknown.
pub fn decode(bytes: &[u8]) -> Result<(RecoveryPoint, Producers), SnapshotError> {
    decode_all(bytes).map(|(point, producers, _)| (point, producers))
}

/// Like [`decode`], with the part that earlier versions neither write nor read.
///
/// # Errors
/// As [`decode`].
pub fn decode_all(
    bytes: &[u8],
) -> Result<(RecoveryPoint, Producers, Option<DerivedFiles>), SnapshotError> {
    let mut fields = Fields { rest: bytes };
    let magic = u32::from_be_bytes(fields.take()?);
    let crc = u32::from_be_bytes(fields.take()?);
    if magic != MAGIC || crc != crc32c::crc32c(fields.rest) {
        return Err(SnapshotError::Corrupt);
    }
    let version = u32::from_be_bytes(fields.take()?);
    if version != VERSION {
        return Err(SnapshotError::UnknownVersion { version });
    }
    let producers_count = u32::from_be_bytes(fields.take()?);
    let point = RecoveryPoint {
        end_offset: i64::from_be_bytes(fields.take()?),
        segment_base: i64::from_be_bytes(fields.take()?),
        position: u64::from_be_bytes(fields.take()?),
    };
    let _reserved: [u8; 8] = fields.take()?;
    let mut producers = Producers::default();
    for _ in 0..producers_count {
        let producer_id = i64::from_be_bytes(fields.take()?);
        let epoch = i16::from_be_bytes(fields.take()?);
        let mut producer = Producer::new(epoch, i64::from_be_bytes(fields.take()?));
        producer.coordinator_epoch = i32::from_be_bytes(fields.take()?);
        let txn_first_offset = i64::from_be_bytes(fields.take()?);
        producer.txn_first_offset = (txn_first_offset != NO_OFFSET).then_some(txn_first_offset);
        let [marks_count] = fields.take()?;
        if usize::from(marks_count) > BATCHES_PER_PRODUCER {
            return Err(SnapshotError::Corrupt);
        }
        for _ in 0..marks_count {
            producer.push(BatchMark {
                first_sequence: i32::from_be_bytes(fields.take()?),
                last_sequence: i32::from_be_bytes(fields.take()?),
                base_offset: i64::from_be_bytes(fields.take()?),
                last_offset: i64::from_be_bytes(fields.take()?),
                timestamp: i64::from_be_bytes(fields.take()?),
            });
        }
        producers.restore(producer_id, producer);
    }
    if point.end_offset < point.segment_base || point.segment_base < 0 {
        return Err(SnapshotError::Corrupt);
    }
    let derived = (!fields.rest.is_empty()).then(|| decode_derived(&mut fields));
    Ok((point, producers, derived.transpose()?))
}

struct Fields<'a> {
    rest: &'a [u8],
}

impl Fields<'_> {
    fn take<const N: usize>(&mut self) -> Result<[u8; N], SnapshotError> {
        let (field, rest) = self
            .rest
            .split_first_chunk()
            .ok_or(SnapshotError::Corrupt)?;
        self.rest = rest;
        Ok(*field)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn producers(marks: &[(i64, usize)]) -> Producers {
        let mut producers = Producers::default();
        for (producer_id, marks_count) in marks {
            let mut producer = Producer::new(3, 99);
            producer.coordinator_epoch = 8;
            producer.txn_first_offset = (producer_id % 2 == 0).then_some(*producer_id);
            for n in 0..i64::try_from(*marks_count).unwrap() {
                producer.push(BatchMark {
                    first_sequence: 1,
                    last_sequence: 2,
                    base_offset: n,
                    last_offset: n + 1,
                    timestamp: 5,
                });
            }
            producers.restore(*producer_id, producer);
        }
        producers
    }

    #[test]
    fn one_recovery_point_is_not_behind_the_high_watermark() {
        let kept_at = |high_watermark| {
            let mut points = vec![10, 20, 30, 40, 50];
            let surplus = take_surplus(&mut points, high_watermark);
            (points, surplus)
        };
        assert_eq!(kept_at(50), (vec![40, 50], vec![10, 20, 30]));
        assert_eq!(kept_at(40), (vec![40, 50], vec![10, 20, 30]));
        assert_eq!(kept_at(39), (vec![30, 40, 50], vec![10, 20]));
        assert_eq!(kept_at(10), (vec![10, 40, 50], vec![20, 30]));
        assert_eq!(kept_at(0), (vec![10, 40, 50], vec![20, 30]));
        assert_eq!(take_surplus(&mut vec![7, 8], 0), []);
    }

    proptest! {
        #[test]
        fn snapshots_round_trip(marks in prop::collection::vec((0..1_000_i64, 0..=5_usize), 0..20), end_offset in 0..i64::MAX, position: u64) {
            let point = RecoveryPoint { end_offset, segment_base: end_offset / 2, position };
            let written = producers(&marks);
            let (read_point, read) = decode(&encode(&point, &written, None)).unwrap();
            prop_assert_eq!(read_point, point);
            prop_assert_eq!(read.len(), written.len());
            for (producer_id, producer) in written.iter() {
                let same = read.iter().find(|(id, _)| *id == producer_id).map(|(_, producer)| producer);
                prop_assert_eq!(same, Some(producer));
            }
        }

        #[test]
        fn a_corrupt_snapshot_does_not_count(marks in prop::collection::vec((0..1_000_i64, 0..=5_usize), 0..5), at: prop::sample::Index, flip in 1..=255_u8) {
            let point = RecoveryPoint { end_offset: 10, segment_base: 0, position: 700 };
            let mut bytes = encode(&point, &producers(&marks), Some(&DerivedFiles::default()));
            let at = at.index(bytes.len());
            bytes[at] ^= flip;
            prop_assert!(decode(&bytes).is_err());
            prop_assert!(decode(&bytes[..at]).is_err());
        }
    }
}
