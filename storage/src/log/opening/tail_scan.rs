//! Finds the end of a log during recovery: which batches are valid, and whether the invalid rest
//! may be truncated or is corruption. Pure.
//!
//! Only bytes beyond the known durable end may be truncated. Invalid data below it was once
//! acknowledged, so the partition fails to open with an error and is never shortened.

use protocol::records::{BATCH_HEADER_BYTES, BatchError, BatchHeader, check_crc};
use thiserror::Error;

use crate::journal::format::EntryHeader;
use crate::log::partition_offsets::PartitionOffsets;
use crate::log::reading::batch_rules::OffsetOrder;
use crate::log::repair::segment_end;

/// Follows the last batch of an active segment, and is followed by zeros. It has base offset 0 and
/// the maximum batch length. Kafka's tools treat it as an incomplete batch and stop there, whereas
/// they report a length of zero as corruption.
pub(crate) const CLOSING_HEADER: [u8; 12] = [0, 0, 0, 0, 0, 0, 0, 0, 0x7f, 0xff, 0xff, 0xff];

/// Walks over the batches of one segment from a known boundary.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TailScan {
    position: u64,
    order: OffsetOrder,
}

/// What a [`TailScan`] found at its position.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Found {
    /// A valid batch. The scan has advanced past it.
    Batch(BatchHeader),
    /// The scan needs this many bytes from its position to decide.
    NeedsBytes(usize),
    /// No valid batch: the log ends here.
    End(EndReason),
}

/// Why there is no valid batch at a position.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum EndReason {
    #[error("end of the file")]
    EndOfFile,
    #[error("zeros, as after preallocation")]
    Zeros,
    #[error(transparent)]
    NotABatch(#[from] BatchError),
    #[error("base offset {got} where {expected} must follow")]
    Discontinuous { expected: i64, got: i64 },
    #[error("offsets of the batch go back by {0}")]
    NegativeDelta(i32),
    #[error("batch of {bytes} bytes is larger than the {left} bytes left of the file")]
    BeyondFile { bytes: u64, left: u64 },
    #[error("there is no such segment")]
    NoSegment,
}

impl TailScan {
    #[must_use]
    pub fn new(position: u64, next_offset: i64, gaps_below: i64) -> Self {
        Self {
            position,
            order: OffsetOrder::of_segment(next_offset..i64::MAX, gaps_below),
        }
    }

    /// Validates the batch at the current position. `window` holds the available bytes from there
    /// on, and `file_bytes` is the file's length.
    pub fn step(&mut self, window: &[u8], file_bytes: u64) -> Found {
        self.validate(window, file_bytes).unwrap_or_else(Found::End)
    }

    fn validate(&mut self, window: &[u8], file_bytes: u64) -> Result<Found, EndReason> {
        let left = file_bytes.saturating_sub(self.position);
        if left < BATCH_HEADER_BYTES as u64 {
            return Err(EndReason::EndOfFile);
        }
        let Some(front) = window.get(..BATCH_HEADER_BYTES) else {
            return Ok(Found::NeedsBytes(BATCH_HEADER_BYTES));
        };
        let behind = front.strip_prefix(&CLOSING_HEADER).unwrap_or(front);
        if behind.iter().all(|byte| *byte == 0) {
            return Err(EndReason::Zeros);
        }
        let header = BatchHeader::parse(front)?;
        // The offsets are checked first, so that nothing is read for the length in a stale header.
        let mut order = self.order;
        order
            .advance(&header)
            .map_err(|_| match header.last_offset_delta {
                delta @ ..0 => EndReason::NegativeDelta(delta),
                0.. => EndReason::Discontinuous {
                    expected: self.next_offset(),
                    got: header.base_offset,
                },
            })?;
        let bytes = header.size_bytes();
        if bytes as u64 > left {
            return Err(EndReason::BeyondFile {
                bytes: bytes as u64,
                left,
            });
        }
        let Some(batch) = window.get(..bytes) else {
            return Ok(Found::NeedsBytes(bytes));
        };
        check_crc(batch, &header)?;
        self.order = order;
        self.position += bytes as u64;
        Ok(Found::Batch(header))
    }

    /// Where the valid batches end.
    #[must_use]
    pub fn position(&self) -> u64 {
        self.position
    }

    /// The offset after the last valid batch.
    #[must_use]
    pub fn next_offset(&self) -> i64 {
        self.order.next_offset
    }
}

/// The offset up to which a partition is known to have been durable, derived from its journal
/// entries in sequence order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct DurableEnd(i64);

impl DurableEnd {
    /// Applies an entry of a valid commit.
    pub fn note(&mut self, entry: &EntryHeader) {
        self.note_offset(entry.durable_offset);
        // If the entry holds the whole append and everything before it is durable, so is the
        // append.
        if entry.has_whole_append() && entry.append_offset <= self.0 {
            self.note_offset(entry.end_offset);
        }
    }

    /// Notes that everything before an offset was durable.
    pub fn note_offset(&mut self, durable_offset: i64) {
        self.0 = self.0.max(durable_offset);
    }

    /// The first offset that is not known to have been durable.
    #[must_use]
    pub fn offset(self) -> i64 {
        self.0
    }
}

/// Acknowledged records are corrupt or missing.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error(
    "acknowledged records are damaged: those before offset {durable_offset} were durable, valid batches end at offset {end_offset}, byte {position} of segment {segment_base} ({reason})"
)]
pub struct DurableDataLost {
    pub segment_base: i64,
    pub position: u64,
    pub end_offset: i64,
    pub durable_offset: i64,
    pub reason: EndReason,
}

/// Checks that the log may begin with its first segment. The log start offset is saved before
/// segments are deleted, so if neither it nor a repair explains a later beginning, a segment is
/// missing.
///
/// # Errors
/// Records that were durable are gone.
pub fn check_log_start(
    first_segment: Option<i64>,
    offsets: PartitionOffsets,
    durable: DurableEnd,
) -> Result<(), DurableDataLost> {
    let log_start = offsets.log_start;
    let is_missing = |first| segment_end::is_missing(log_start..first, offsets);
    if durable.offset() <= log_start || !first_segment.is_some_and(is_missing) {
        return Ok(());
    }
    Err(DurableDataLost {
        segment_base: log_start,
        position: 0,
        end_offset: log_start,
        durable_offset: durable.offset(),
        reason: EndReason::NoSegment,
    })
}

/// Checks that the log may be truncated at the end of its valid batches.
///
/// # Errors
/// Records that were durable would be lost.
pub fn check_truncation(
    segment_base: i64,
    scan: &TailScan,
    durable: DurableEnd,
    reason: EndReason,
) -> Result<(), DurableDataLost> {
    if scan.next_offset() >= durable.offset() {
        return Ok(());
    }
    Err(DurableDataLost {
        segment_base,
        position: scan.position(),
        end_offset: scan.next_offset(),
        durable_offset: durable.offset(),
        reason,
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use std::assert_matches;

    use proptest::prelude::*;
    use protocol::records::{BatchBuilder, BatchOptions, patch_base_offset};
    use protocol::types::Uuid;

    use super::*;
    use crate::units::to_usize;

    #[test]
    fn a_later_first_segment_needs_a_recorded_reason() {
        let classify = |first, log_start, gaps_below, durable| {
            let offsets = PartitionOffsets {
                tier_start: None,
                log_start,
                first_dirty: 0,
                gaps_below,
            };
            check_log_start(first, offsets, DurableEnd(durable)).is_ok()
        };
        assert!(classify(Some(0), 0, 0, 90));
        assert!(!classify(Some(40), 0, 0, 90), "the first segment is gone");
        assert!(classify(Some(40), 40, 0, 90), "records were deleted");
        assert!(classify(Some(0), 40, 0, 90), "their segment is still there");
        assert!(!classify(Some(60), 40, 0, 90));
        assert!(classify(Some(40), 0, 40, 90), "a repair left it out");
        assert!(classify(Some(40), 0, 0, 0), "nothing was acknowledged");
        assert!(classify(None, 0, 0, 90), "classified by where it ends");
    }

    pub(crate) fn batch(base_offset: i64, value: &[u8]) -> Vec<u8> {
        let mut builder = BatchBuilder::new(BatchOptions::default());
        builder.append(1_000, None, Some(value), &[]);
        let mut bytes = builder.build().to_vec();
        patch_base_offset(&mut bytes, base_offset, 0);
        bytes
    }

    fn scan(log: &[u8]) -> (TailScan, EndReason) {
        let mut scan = TailScan::new(0, 0, 0);
        loop {
            let at = usize::try_from(scan.position()).unwrap();
            match scan.step(&log[at..], log.len() as u64) {
                Found::Batch(_) => {}
                Found::NeedsBytes(_) => panic!("the window holds the whole file"),
                Found::End(reason) => return (scan, reason),
            }
        }
    }

    #[test]
    fn padding_ends_the_log() {
        let log = [batch(0, b"a"), batch(1, b"b"), vec![0; 500]].concat();
        let (scan, reason) = scan(&log);
        assert_eq!((scan.next_offset(), reason), (2, EndReason::Zeros));
        assert_eq!(scan.position(), log.len() as u64 - 500);
    }

    #[test]
    fn a_closing_header_ends_the_log_as_zeros_do() {
        let log = [batch(0, b"a"), CLOSING_HEADER.to_vec(), vec![0; 500]].concat();
        let (scan, reason) = scan(&log);
        assert_eq!((scan.next_offset(), reason), (1, EndReason::Zeros));
    }

    #[test]
    fn a_batch_that_does_not_follow_ends_the_log() {
        let log = [batch(0, b"a"), batch(5, b"b")].concat();
        let (scan, reason) = scan(&log);
        assert_eq!(scan.next_offset(), 1);
        assert_eq!(
            reason,
            EndReason::Discontinuous {
                expected: 1,
                got: 5
            }
        );
    }

    #[test]
    fn compaction_leaves_gaps() {
        let log = [batch(0, b"a"), batch(5, b"b"), batch(9, b"c")].concat();
        let mut scan = TailScan::new(0, 0, 9);
        let mut found = Vec::new();
        while let Found::Batch(header) =
            scan.step(&log[to_usize(scan.position())..], log.len() as u64)
        {
            found.push(header.base_offset);
        }
        assert_eq!(found, [0, 5]);
    }

    #[test]
    fn a_short_window_requests_more_bytes() {
        let log = batch(0, &[7; 300]);
        let mut scan = TailScan::new(0, 0, 0);
        assert_eq!(
            scan.step(&log[..10], log.len() as u64),
            Found::NeedsBytes(61)
        );
        assert_eq!(
            scan.step(&log[..100], log.len() as u64),
            Found::NeedsBytes(log.len())
        );
        assert_matches!(scan.step(&log, log.len() as u64), Found::Batch(_));
    }

    /// An append of ten records; a large one is carried only from its last page on.
    fn entry(append_offset: i64, durable_offset: i64, large: bool) -> EntryHeader {
        EntryHeader {
            topic_id: Uuid::ZERO,
            partition: 0,
            segment_base: 0,
            append_position: 0,
            byte_position: if large { 65_536 } else { 0 },
            append_offset,
            end_offset: append_offset + 10,
            durable_offset,
            bytes: 50,
        }
    }

    #[test]
    fn a_large_append_is_durable_only_when_a_later_entry_confirms_it() {
        let mut durable = DurableEnd::default();
        durable.note(&entry(100, 100, false));
        assert_eq!(durable.offset(), 110);
        durable.note(&entry(110, 110, true));
        durable.note(&entry(120, 110, false));
        assert_eq!(durable.offset(), 110);
        durable.note(&entry(130, 120, false));
        assert_eq!(durable.offset(), 120);
        durable.note(&entry(140, 140, false));
        assert_eq!(durable.offset(), 150);
    }

    #[test]
    fn corruption_below_the_durable_end_is_not_truncated() {
        let mut durable = DurableEnd::default();
        durable.note_offset(5);
        assert!(check_truncation(0, &TailScan::new(999, 4, 0), durable, EndReason::Zeros).is_err());
        assert!(check_truncation(0, &TailScan::new(999, 5, 0), durable, EndReason::Zeros).is_ok());
    }

    proptest! {
        /// Whatever happens to the bytes, what counts is a prefix of what was written.
        #[test]
        fn a_corrupt_log_keeps_a_prefix(count in 1..8_i64, at: prop::sample::Index, flip in 1..=255_u8, split: prop::sample::Index) {
            let batches: Vec<Vec<u8>> = (0..count).map(|offset| batch(offset, &[b'v'; 40])).collect();
            let whole = batches.concat();
            let mut log = whole.clone();
            let at = at.index(log.len());
            log[at] ^= flip;
            log.truncate(split.index(log.len() + 1));
            let (scan, _) = scan(&log);
            let end = usize::try_from(scan.position()).unwrap();
            // The leader epoch is outside the checksum, so it may differ.
            let intact = |bytes: &[u8]| bytes.chunks(batches[0].len()).map(|one| [&one[..12], &one[16..]].concat()).collect::<Vec<_>>();
            prop_assert_eq!(intact(&log[..end]), intact(&whole[..end]));
            let before_corruption = at.min(log.len()) / batches[0].len();
            prop_assert!(end >= before_corruption * batches[0].len());
        }
    }
}
