//! The 61-byte header of a record batch and an iterator over complete batches. Pure. The CRC covers
//! everything from the attributes to the end, so the base offset and the leader epoch can be
//! patched without touching it; nothing else can.

use std::mem::offset_of;

use zerocopy::big_endian::{I16, I32, I64, U32};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned, transmute};

use super::compression::Compression;
use super::error::BatchError;
use crate::checksum::crc32c_append;

/// The fixed part of a batch, before its records.
pub const BATCH_HEADER_BYTES: usize = size_of::<RawHeader>();
/// Base offset and length: what precedes the bytes that the batch length counts.
pub const LOG_OVERHEAD_BYTES: usize = offset_of!(RawHeader, partition_leader_epoch);
/// The position of the magic byte in a batch. It is the same in every record format.
pub const MAGIC_POSITION: usize = offset_of!(RawHeader, magic);
/// The first byte of a batch that its CRC covers.
pub const CRC_COVERS_FROM: usize = offset_of!(RawHeader, attributes);
/// The record format of batches, and the only one in a log.
pub const MAGIC: i8 = 2;
/// The timestamp of a record that carries none.
pub const NO_TIMESTAMP: i64 = -1;
/// The producer id of a batch from a producer that is not idempotent.
pub const NO_PRODUCER_ID: i64 = -1;
/// The base sequence of a batch from a producer that is not idempotent.
pub const NO_SEQUENCE: i32 = -1;

/// The header as it is on the wire and on disk: big-endian, without padding.
#[derive(FromBytes, IntoBytes, Immutable, KnownLayout, Unaligned)]
#[repr(C)]
struct RawHeader {
    base_offset: I64,
    batch_length: I32,
    partition_leader_epoch: I32,
    magic: i8,
    crc: U32,
    attributes: I16,
    last_offset_delta: I32,
    base_timestamp: I64,
    max_timestamp: I64,
    producer_id: I64,
    producer_epoch: I16,
    base_sequence: I32,
    records_count: I32,
}

pub(crate) const COMPRESSION_BITS: i16 = 0b111;
pub(crate) const LOG_APPEND_TIME_BIT: i16 = 1 << 3;
pub(crate) const TRANSACTIONAL_BIT: i16 = 1 << 4;
pub(crate) const CONTROL_BIT: i16 = 1 << 5;
pub(crate) const DELETE_HORIZON_BIT: i16 = 1 << 6;

/// Whose clock the timestamps of a batch come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimestampType {
    /// The producer's: each record has its own.
    CreateTime,
    /// The broker's: every record has the batch's max timestamp.
    LogAppendTime,
}

/// A batch's header in host form. A parsed one has magic 2 and a length of at least the header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BatchHeader {
    pub base_offset: i64,
    pub batch_length: i32,
    pub partition_leader_epoch: i32,
    pub magic: i8,
    pub crc: u32,
    pub attributes: i16,
    pub last_offset_delta: i32,
    pub base_timestamp: i64,
    pub max_timestamp: i64,
    pub producer_id: i64,
    pub producer_epoch: i16,
    pub base_sequence: i32,
    pub records_count: i32,
}

impl BatchHeader {
    /// Reads the header at the front of `bytes`; the records need not follow.
    ///
    /// # Errors
    /// Too few bytes, another format, or a length that leaves no room for the header.
    #[inline]
    pub fn parse(bytes: &[u8]) -> Result<Self, BatchError> {
        let truncated = || BatchError::Truncated {
            needed: BATCH_HEADER_BYTES,
            available: bytes.len(),
        };
        let Some(&magic) = bytes.get(MAGIC_POSITION) else {
            return Err(truncated());
        };
        match magic.cast_signed() {
            MAGIC => {}
            magic @ (0 | 1) => return Err(BatchError::OldFormat { magic }),
            magic => return Err(BatchError::UnknownFormat { magic }),
        }
        let Ok((raw, _)) = RawHeader::ref_from_prefix(bytes) else {
            return Err(truncated());
        };
        let header = Self::from_raw(raw);
        match usize::try_from(header.batch_length) {
            Ok(length) if length >= BATCH_HEADER_BYTES - LOG_OVERHEAD_BYTES => Ok(header),
            _ => Err(BatchError::LengthTooSmall {
                batch_length: header.batch_length,
            }),
        }
    }

    #[inline]
    fn from_raw(raw: &RawHeader) -> Self {
        Self {
            base_offset: raw.base_offset.get(),
            batch_length: raw.batch_length.get(),
            partition_leader_epoch: raw.partition_leader_epoch.get(),
            magic: raw.magic,
            crc: raw.crc.get(),
            attributes: raw.attributes.get(),
            last_offset_delta: raw.last_offset_delta.get(),
            base_timestamp: raw.base_timestamp.get(),
            max_timestamp: raw.max_timestamp.get(),
            producer_id: raw.producer_id.get(),
            producer_epoch: raw.producer_epoch.get(),
            base_sequence: raw.base_sequence.get(),
            records_count: raw.records_count.get(),
        }
    }

    /// The 61 bytes of this header, with the CRC as the field says.
    #[must_use]
    #[inline]
    pub fn to_bytes(&self) -> [u8; BATCH_HEADER_BYTES] {
        transmute!(RawHeader {
            base_offset: self.base_offset.into(),
            batch_length: self.batch_length.into(),
            partition_leader_epoch: self.partition_leader_epoch.into(),
            magic: self.magic,
            crc: self.crc.into(),
            attributes: self.attributes.into(),
            last_offset_delta: self.last_offset_delta.into(),
            base_timestamp: self.base_timestamp.into(),
            max_timestamp: self.max_timestamp.into(),
            producer_id: self.producer_id.into(),
            producer_epoch: self.producer_epoch.into(),
            base_sequence: self.base_sequence.into(),
            records_count: self.records_count.into(),
        })
    }

    /// Sets the timestamp type and the max timestamp, and recomputes the CRC. `payload` is what
    /// follows the header in the batch. Unlike [`set_max_timestamp`], it needs no mutable batch.
    pub fn set_max_timestamp(
        &mut self,
        timestamp_type: TimestampType,
        max_timestamp: i64,
        payload: &[u8],
    ) {
        self.attributes = with_timestamp_type(self.attributes, timestamp_type);
        self.max_timestamp = max_timestamp;
        let header_crc = crc32c_append(0, &self.to_bytes()[CRC_COVERS_FROM..]);
        self.crc = crc32c_append(header_crc, payload);
    }

    /// The whole batch, header included.
    #[must_use]
    #[inline]
    pub fn size_bytes(&self) -> usize {
        LOG_OVERHEAD_BYTES + usize::try_from(self.batch_length).unwrap_or(0)
    }

    /// The offset of the last record, which compaction may have removed.
    #[must_use]
    #[inline]
    pub fn last_offset(&self) -> i64 {
        self.base_offset
            .saturating_add(i64::from(self.last_offset_delta))
    }

    /// The offset after this batch.
    #[must_use]
    #[inline]
    pub fn next_offset(&self) -> i64 {
        self.last_offset().saturating_add(1)
    }

    /// How the records are compressed.
    ///
    /// # Errors
    /// The attributes name a codec that does not exist.
    pub fn compression(&self) -> Result<Compression, BatchError> {
        let id = self.attributes & COMPRESSION_BITS;
        Compression::from_id(id).ok_or(BatchError::UnknownCompression { id })
    }

    /// Whose clock the timestamps come from.
    #[must_use]
    pub fn timestamp_type(&self) -> TimestampType {
        if self.attributes & LOG_APPEND_TIME_BIT == 0 {
            TimestampType::CreateTime
        } else {
            TimestampType::LogAppendTime
        }
    }

    /// Part of a transaction (a marker that ends one is too).
    #[must_use]
    pub fn is_transactional(&self) -> bool {
        self.attributes & TRANSACTIONAL_BIT != 0
    }

    /// Holds control records, which consumers do not see.
    #[must_use]
    pub fn is_control(&self) -> bool {
        self.attributes & CONTROL_BIT != 0
    }

    /// The base timestamp is the delete horizon that compaction set.
    #[must_use]
    pub fn has_delete_horizon(&self) -> bool {
        self.attributes & DELETE_HORIZON_BIT != 0
    }

    /// Written by an idempotent or transactional producer.
    #[must_use]
    pub fn has_producer_id(&self) -> bool {
        self.producer_id > NO_PRODUCER_ID
    }

    /// The sequence of the last record; sequences wrap from 2^31 - 1 to 0.
    #[must_use]
    #[inline]
    pub fn last_sequence(&self) -> i32 {
        if self.base_sequence == NO_SEQUENCE {
            return NO_SEQUENCE;
        }
        self.base_sequence.wrapping_add(self.last_offset_delta) & i32::MAX
    }
}

/// Computes the CRC of a whole batch and compares it with the stored one.
///
/// # Errors
/// They differ, or there are too few bytes for a header.
#[inline]
pub fn check_crc(batch: &[u8], header: &BatchHeader) -> Result<(), BatchError> {
    let Some(covered) = batch.get(CRC_COVERS_FROM..) else {
        return Err(BatchError::Truncated {
            needed: BATCH_HEADER_BYTES,
            available: batch.len(),
        });
    };
    let computed = crc32c_append(0, covered);
    if computed == header.crc {
        return Ok(());
    }
    Err(BatchError::WrongCrc {
        stored: header.crc,
        computed,
    })
}

/// Sets the two fields that the leader decides and the CRC does not cover.
///
/// # Panics
/// `batch` is shorter than a header.
pub fn patch_base_offset(batch: &mut [u8], base_offset: i64, leader_epoch: i32) {
    let raw = raw_mut(batch);
    raw.base_offset.set(base_offset);
    raw.partition_leader_epoch.set(leader_epoch);
}

/// Sets whose clock the batch follows and its latest timestamp, and recomputes the CRC.
/// With [`TimestampType::LogAppendTime`] every record then has that timestamp.
///
/// # Panics
/// `batch` is shorter than a header.
pub fn set_max_timestamp(batch: &mut [u8], timestamp_type: TimestampType, max_timestamp: i64) {
    let raw = raw_mut(batch);
    let attributes = with_timestamp_type(raw.attributes.get(), timestamp_type);
    raw.attributes.set(attributes);
    raw.max_timestamp.set(max_timestamp);
    seal(batch);
}

fn with_timestamp_type(attributes: i16, timestamp_type: TimestampType) -> i16 {
    match timestamp_type {
        TimestampType::CreateTime => attributes & !LOG_APPEND_TIME_BIT,
        TimestampType::LogAppendTime => attributes | LOG_APPEND_TIME_BIT,
    }
}

/// Computes and stores the CRC of the batch.
pub(crate) fn seal(batch: &mut [u8]) {
    let crc = crc32c_append(0, batch.get(CRC_COVERS_FROM..).unwrap_or_default());
    raw_mut(batch).crc.set(crc);
}

fn raw_mut(batch: &mut [u8]) -> &mut RawHeader {
    let Ok((raw, _)) = RawHeader::mut_from_prefix(batch) else {
        panic!("a batch holds its whole header");
    };
    raw
}

/// Iterates over the complete batches in a slice of a log. Stops at the end, at a partial batch, or
/// at bytes that are not a batch; [`BatchIter::position`] returns where.
#[derive(Debug, Clone)]
pub struct BatchIter<'a> {
    log: &'a [u8],
    position: usize,
}

impl<'a> BatchIter<'a> {
    #[must_use]
    pub fn new(log: &'a [u8]) -> Self {
        Self { log, position: 0 }
    }

    /// Where the next batch begins, or where the iteration stopped.
    #[must_use]
    pub fn position(&self) -> usize {
        self.position
    }
}

impl<'a> Iterator for BatchIter<'a> {
    /// Position in the log, header, and the whole batch.
    type Item = (usize, BatchHeader, &'a [u8]);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        let position = self.position;
        let rest = self.log.get(position..)?;
        let header = BatchHeader::parse(rest).ok()?;
        let batch = rest.get(..header.size_bytes())?;
        self.position = position + batch.len();
        Some((position, header, batch))
    }
}

#[cfg(test)]
mod tests {
    use super::super::builder::{BatchBuilder, BatchOptions};
    use super::*;

    fn batch() -> Vec<u8> {
        let mut builder = BatchBuilder::new(BatchOptions::default());
        builder.append(1_000, Some(b"key"), Some(b"value"), &[]);
        builder.append(2_000, None, Some(b"value"), &[]);
        builder.build().to_vec()
    }

    /// Each byte holds its own position, except for the magic byte.
    #[test]
    fn every_header_field_is_at_its_position() {
        let mut bytes: Vec<u8> = (0..61).collect();
        bytes[16] = 2;
        let header = BatchHeader {
            base_offset: 0x0001_0203_0405_0607,
            batch_length: 0x0809_0a0b,
            partition_leader_epoch: 0x0c0d_0e0f,
            magic: 2,
            crc: 0x1112_1314,
            attributes: 0x1516,
            last_offset_delta: 0x1718_191a,
            base_timestamp: 0x1b1c_1d1e_1f20_2122,
            max_timestamp: 0x2324_2526_2728_292a,
            producer_id: 0x2b2c_2d2e_2f30_3132,
            producer_epoch: 0x3334,
            base_sequence: 0x3536_3738,
            records_count: 0x393a_3b3c,
        };
        assert_eq!(BatchHeader::parse(&bytes), Ok(header));
        assert_eq!(header.to_bytes(), bytes[..]);
        for available in 0..bytes.len() {
            let truncated = BatchError::Truncated {
                needed: 61,
                available,
            };
            assert_eq!(BatchHeader::parse(&bytes[..available]), Err(truncated));
        }
    }

    #[test]
    fn a_header_round_trips() {
        let bytes = batch();
        let header = BatchHeader::parse(&bytes).unwrap();
        assert_eq!(header.to_bytes(), bytes[..BATCH_HEADER_BYTES]);
        assert_eq!(header.size_bytes(), bytes.len());
        assert_eq!((header.records_count, header.last_offset_delta), (2, 1));
        assert_eq!(
            (header.base_timestamp, header.max_timestamp),
            (1_000, 2_000)
        );
    }

    #[test]
    fn patching_the_base_offset_keeps_the_crc_right() {
        let mut bytes = batch();
        patch_base_offset(&mut bytes, 7_000_000_000, 12);
        let header = BatchHeader::parse(&bytes).unwrap();
        assert_eq!(
            (header.base_offset, header.last_offset()),
            (7_000_000_000, 7_000_000_001)
        );
        assert_eq!(header.partition_leader_epoch, 12);
        check_crc(&bytes, &header).unwrap();
    }

    #[test]
    fn log_append_time_sets_the_attribute_the_timestamp_and_the_crc() {
        let mut bytes = batch();
        set_max_timestamp(&mut bytes, TimestampType::LogAppendTime, 5_555);
        let header = BatchHeader::parse(&bytes).unwrap();
        assert_eq!(header.timestamp_type(), TimestampType::LogAppendTime);
        assert_eq!(header.max_timestamp, 5_555);
        check_crc(&bytes, &header).unwrap();
        set_max_timestamp(&mut bytes, TimestampType::CreateTime, 2_000);
        assert_eq!(bytes, batch());
    }

    #[test]
    fn iteration_stops_at_a_partial_batch() {
        let one = batch();
        let mut log = [one.clone(), one.clone(), one.clone()].concat();
        log.truncate(log.len() - 1);
        let mut walk = BatchIter::new(&log);
        let positions: Vec<usize> = walk.by_ref().map(|(position, _, _)| position).collect();
        assert_eq!(positions, [0, one.len()]);
        assert_eq!(walk.position(), 2 * one.len());
    }

    #[test]
    fn iteration_stops_at_invalid_bytes() {
        let log = [batch(), vec![0; 100]].concat();
        assert_eq!(BatchIter::new(&log).count(), 1);
        let mut negative = batch();
        negative[8..12].copy_from_slice(&(-1_i32).to_be_bytes());
        assert_eq!(BatchIter::new(&negative).count(), 0);
    }

    #[test]
    fn sequences_wrap_to_zero() {
        let mut header = BatchHeader::parse(&batch()).unwrap();
        assert_eq!(header.last_sequence(), NO_SEQUENCE);
        header.base_sequence = i32::MAX;
        assert_eq!(header.last_sequence(), 0);
        header.base_sequence = 5;
        assert_eq!(header.last_sequence(), 6);
    }
}
