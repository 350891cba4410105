//! Fills offset gaps that compaction has left in the leader's log. Pure.
//!
//! The follower fills a gap with an empty batch, like those that compaction leaves: readers skip
//! it, and the next round removes it. Offsets thus stay contiguous, so recovery can distinguish a
//! missing batch from one that never existed.

use bytes::Bytes;
use protocol::records::{BatchBuilder, BatchHeader, BatchOptions, check_crc};

/// The maximum number of offsets in one batch.
const OFFSETS_MAX: i64 = 1 << 31;
/// Years' worth of records. A batch's checksum does not cover its offset, so a larger gap is
/// treated as corruption; filling it would waste memory.
const GAP_MAX: i64 = 1 << 41;

/// Whether a batch from the leader may be appended to a log that ends at `end_offset`.
pub(super) fn may_follow(end_offset: i64, batch: &BatchHeader) -> bool {
    let gap = batch.base_offset.saturating_sub(end_offset);
    (0..GAP_MAX).contains(&gap) && batch.last_offset_delta >= 0
}

/// Builds the next empty batch for the gap before `next`. Returns `None` if there is no gap.
pub(super) fn filler(end_offset: i64, next: i64, leader_epoch: i32) -> Option<Bytes> {
    let offsets = (next - end_offset).min(OFFSETS_MAX);
    let last_offset_delta = i32::try_from(offsets - 1)
        .ok()
        .filter(|delta| *delta >= 0)?;
    let options = BatchOptions {
        base_offset: end_offset,
        partition_leader_epoch: leader_epoch,
        last_offset_delta: Some(last_offset_delta),
        ..BatchOptions::default()
    };
    Some(BatchBuilder::new(options).build())
}

/// The part of a gap batch from `offset` on, for a follower whose log ends there with `last_epoch`: it was away while the
/// leader, then a follower itself, filled the gap. `None` unless `batch` is an intact gap batch that begins before the offset
/// and holds it.
#[must_use]
pub fn remainder(batch: &[u8], offset: i64, last_epoch: i32) -> Option<Bytes> {
    let header = BatchHeader::parse(batch).ok()?;
    let is_gap = header.records_count == 0 && !header.has_producer_id() && !header.is_control();
    let is_inside = header.base_offset < offset && offset < header.next_offset();
    if !is_gap || !is_inside || check_crc(batch, &header).is_err() {
        return None;
    }
    // Leader epochs never decrease within a log.
    let epoch = header.partition_leader_epoch.max(last_epoch);
    filler(offset, header.next_offset(), epoch)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fillers_reach_exactly_to_the_next_batch() {
        for (end, next, count) in [(7, 7, 0), (7, 8, 1), (7, 7 + (1 << 31), 1), (7, 5 << 31, 5)] {
            let (mut reached, mut fillers) = (end, 0);
            while let Some(filler) = filler(reached, next, 3) {
                let header = BatchHeader::parse(&filler).unwrap();
                check_crc(&filler, &header).unwrap();
                assert_eq!((header.base_offset, header.records_count), (reached, 0));
                assert_eq!(header.partition_leader_epoch, 3);
                reached = header.next_offset();
                fillers += 1;
            }
            assert_eq!((reached, fillers), (next, count));
        }
    }

    #[test]
    fn only_an_intact_gap_batch_has_a_remainder() {
        let gap = filler(100, 2000, 3).unwrap();
        assert_eq!(remainder(&gap, 200, -1), filler(200, 2000, 3));
        assert_eq!(remainder(&gap, 1999, 5), filler(1999, 2000, 5));
        assert_eq!(remainder(&gap, 100, 3), None);
        assert_eq!(remainder(&gap, 2000, 3), None);
        let mut corrupt = gap.to_vec();
        corrupt[30] ^= 1;
        assert_eq!(remainder(&corrupt, 200, 3), None);
        let mut records = BatchBuilder::new(BatchOptions::default());
        records.append(0, None, Some(b"a"), &[]);
        records.append(0, None, Some(b"b"), &[]);
        assert_eq!(remainder(&records.build(), 1, 3), None);
    }

    #[test]
    fn a_batch_follows_at_the_end_or_not_too_far_behind_it() {
        let batch = BatchBuilder::new(BatchOptions::default()).build();
        let header = BatchHeader::parse(&batch).unwrap();
        let follows = |base_offset, last_offset_delta| {
            let batch = BatchHeader {
                base_offset,
                last_offset_delta,
                ..header
            };
            may_follow(10, &batch)
        };
        assert!(follows(10, 0) && follows(11, 4) && follows(9 + GAP_MAX, 0));
        assert!(!follows(9, 4) && !follows(10 + GAP_MAX, 0) && !follows(i64::MAX, 0));
        assert!(!follows(i64::MIN, 0) && !follows(10, -1));
    }
}
