//! The recovery point of a partition, `<end offset>.snapshot`: the position up to which its
//! segments are synced, and the producer state there, including open transactions. Pure: it encodes
//! and decodes bytes.
//!
//! It is written at most checkpoints, and at each roll and close. Recovery need not scan anything
//! before it.

use bytes::{Buf as _, BufMut as _, TryGetError};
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

impl From<TryGetError> for SnapshotError {
    fn from(_: TryGetError) -> Self {
        Self::Corrupt
    }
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
    bytes.put_u32(MAGIC);
    bytes.put_u32(0);
    bytes.put_u32(VERSION);
    bytes.put_u32(u32::try_from(producers.len()).unwrap_or(u32::MAX));
    bytes.put_i64(point.end_offset);
    bytes.put_i64(point.segment_base);
    bytes.put_u64(point.position);
    bytes.resize(HEADER_BYTES, 0);
    for (producer_id, producer) in producers.iter() {
        bytes.put_i64(producer_id);
        bytes.put_i16(producer.epoch);
        bytes.put_i64(producer.last_timestamp);
        bytes.put_i32(producer.coordinator_epoch);
        bytes.put_i64(producer.txn_first_offset.unwrap_or(NO_OFFSET));
        bytes.put_u8(u8::try_from(producer.marks().len()).unwrap_or(0));
        for mark in producer.marks() {
            bytes.put_i32(mark.first_sequence);
            bytes.put_i32(mark.last_sequence);
            bytes.put_i64(mark.base_offset);
            bytes.put_i64(mark.last_offset);
            bytes.put_i64(mark.timestamp);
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
    bytes.put_u32(u32::try_from(derived.epochs.starts().len()).unwrap_or(u32::MAX));
    for start in derived.epochs.starts() {
        bytes.put_i32(start.epoch);
        bytes.put_i64(start.start_offset);
    }
    bytes.put_u32(u32::try_from(derived.aborted.len()).unwrap_or(u32::MAX));
    for file in &derived.aborted {
        bytes.put_i64(file.base_offset);
        bytes.put_u64(file.segment_bytes);
        bytes.put_u64(file.digest.bytes);
        bytes.put_i64(file.digest.crc.map_or(NO_CRC, i64::from));
    }
}

fn decode_derived(mut fields: &[u8]) -> Result<DerivedFiles, SnapshotError> {
    let mut derived = DerivedFiles::default();
    for _ in 0..fields.try_get_u32()? {
        let epoch = fields.try_get_i32()?;
        derived.epochs.assign(epoch, fields.try_get_i64()?);
    }
    for _ in 0..fields.try_get_u32()? {
        derived.aborted.push(AbortedFile {
            base_offset: fields.try_get_i64()?,
            segment_bytes: fields.try_get_u64()?,
            digest: Digest {
                bytes: fields.try_get_u64()?,
                crc: fields.try_get_i64()?.try_into().ok(),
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
    mut fields: &[u8],
) -> Result<(RecoveryPoint, Producers, Option<DerivedFiles>), SnapshotError> {
    let magic = fields.try_get_u32()?;
    let crc = fields.try_get_u32()?;
    if magic != MAGIC || crc != crc32c::crc32c(fields) {
        return Err(SnapshotError::Corrupt);
    }
    let version = fields.try_get_u32()?;
    if version != VERSION {
        return Err(SnapshotError::UnknownVersion { version });
    }
    let producers_count = fields.try_get_u32()?;
    let point = RecoveryPoint {
        end_offset: fields.try_get_i64()?,
        segment_base: fields.try_get_i64()?,
        position: fields.try_get_u64()?,
    };
    let _reserved = fields.try_get_u64()?;
    let mut producers = Producers::default();
    for _ in 0..producers_count {
        let producer_id = fields.try_get_i64()?;
        let epoch = fields.try_get_i16()?;
        let mut producer = Producer::new(epoch, fields.try_get_i64()?);
        producer.coordinator_epoch = fields.try_get_i32()?;
        let txn_first_offset = fields.try_get_i64()?;
        producer.txn_first_offset = (txn_first_offset != NO_OFFSET).then_some(txn_first_offset);
        let marks_count = fields.try_get_u8()?;
        if usize::from(marks_count) > BATCHES_PER_PRODUCER {
            return Err(SnapshotError::Corrupt);
        }
        for _ in 0..marks_count {
            producer.push(BatchMark {
                first_sequence: fields.try_get_i32()?,
                last_sequence: fields.try_get_i32()?,
                base_offset: fields.try_get_i64()?,
                last_offset: fields.try_get_i64()?,
                timestamp: fields.try_get_i64()?,
            });
        }
        producers.restore(producer_id, producer);
    }
    if point.end_offset < point.segment_base || point.segment_base < 0 {
        return Err(SnapshotError::Corrupt);
    }
    let derived = (!fields.is_empty()).then(|| decode_derived(fields));
    Ok((point, producers, derived.transpose()?))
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
