//! Verifies a stored batch: its checksum, and the base offset and the leader epoch, which the checksum
//! does not cover. Pure.

use std::ops::Range;

use protocol::records::{BatchError, BatchHeader, BatchIter, check_crc};
use thiserror::Error;

use crate::log::indexes::leader_epochs::LeaderEpochs;

/// The leader epoch of a batch that was converted from an older message format.
const NO_EPOCH: i32 = -1;

/// Why a batch cannot be where it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum Misplaced {
    #[error("a batch with offsets {got} to {last} does not fit at offset {expected}")]
    Offset { expected: i64, got: i64, last: i64 },
    #[error("leader epoch {got} at offset {offset}, where the epoch is {expected}")]
    Epoch {
        offset: i64,
        expected: i32,
        got: i32,
    },
}

/// Why a batch must not be served or copied.
#[derive(Debug, Error)]
pub enum InvalidBatch {
    #[error(transparent)]
    Checksum(#[from] BatchError),
    #[error(transparent)]
    Misplaced(#[from] Misplaced),
}

/// The offsets that the next batch of a segment may have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OffsetOrder {
    pub(crate) next_offset: i64,
    pub(crate) end_offset: i64,
    /// A batch that begins before this offset may follow a gap.
    pub(crate) gaps_below: i64,
}

impl OffsetOrder {
    /// The order at the beginning of a segment with these offsets.
    #[must_use]
    pub fn of_segment(offsets: Range<i64>, gaps_below: i64) -> Self {
        Self {
            next_offset: offsets.start,
            end_offset: offsets.end,
            gaps_below,
        }
    }

    /// Verifies the next batch, and moves past it.
    ///
    /// # Errors
    /// Its checksum or its offsets are wrong.
    pub fn verify(&mut self, header: &BatchHeader, batch: &[u8]) -> Result<(), InvalidBatch> {
        check_crc(batch, header)?;
        self.advance(header)?;
        Ok(())
    }

    /// Moves past a batch, and returns whether it follows a gap. Only the batch after it can then
    /// show that its offset is wrong.
    pub(crate) fn advance(&mut self, batch: &BatchHeader) -> Result<bool, Misplaced> {
        let (expected, got) = (self.next_offset, batch.base_offset);
        let follows = got == expected || (expected..self.gaps_below).contains(&got);
        let is_within = (got..self.end_offset).contains(&batch.last_offset());
        if !(follows && is_within) {
            let last = batch.last_offset();
            return Err(Misplaced::Offset {
                expected,
                got,
                last,
            });
        }
        self.next_offset = batch.next_offset();
        Ok(got > expected)
    }

    /// Whether the segment may end here.
    pub(crate) fn is_complete(&self) -> bool {
        self.next_offset == self.end_offset || self.end_offset <= self.gaps_below
    }
}

/// Checks that a batch has no later leader epoch than the log has recorded for its offset. An earlier
/// one may be genuine, because Apache Kafka accepts epochs that fall.
pub(crate) fn check_epoch(epochs: &LeaderEpochs, batch: &BatchHeader) -> Result<(), Misplaced> {
    check_epoch_up_to(
        epochs.epoch_of(batch.base_offset).unwrap_or(i32::MAX),
        batch,
    )
}

/// # Errors
/// The batch has a later leader epoch than `expected`, or an invalid one.
pub fn check_epoch_up_to(expected: i32, batch: &BatchHeader) -> Result<(), Misplaced> {
    if (NO_EPOCH..=expected).contains(&batch.partition_leader_epoch) {
        return Ok(());
    }
    Err(wrong_epoch(expected, batch))
}

fn wrong_epoch(expected: i32, batch: &BatchHeader) -> Misplaced {
    Misplaced::Epoch {
        offset: batch.base_offset,
        expected,
        got: batch.partition_leader_epoch,
    }
}

/// Verifies the leader epochs of a whole segment. An earlier epoch than the recorded one is wrong
/// too, if a single batch has it and it differs by one bit.
#[derive(Debug, Default)]
pub(crate) struct EpochCheck {
    later: Option<Misplaced>,
    earlier: Option<Misplaced>,
    has_earlier: bool,
}

impl EpochCheck {
    pub(crate) fn note(&mut self, epochs: &LeaderEpochs, batch: &BatchHeader) {
        let got = batch.partition_leader_epoch;
        self.later = self.later.or_else(|| check_epoch(epochs, batch).err());
        if let Some(expected) = epochs.epoch_of(batch.base_offset)
            && (0..expected).contains(&got)
        {
            let is_flipped = !self.has_earlier && (expected ^ got).count_ones() == 1;
            self.earlier = is_flipped.then(|| wrong_epoch(expected, batch));
            self.has_earlier = true;
        }
    }

    pub(crate) fn finish(self) -> Option<Misplaced> {
        self.later.or(self.earlier)
    }
}

/// Returns how many bytes of a fetch response a follower may append. A last batch that follows a gap
/// is left for the next fetch, in which the batches after it confirm its offset.
///
/// # Errors
/// Offsets fall, or a batch has a later epoch than its leader. It is not known which batch is wrong.
pub fn appendable_bytes(records: &[u8], leader_epoch: i32) -> Result<usize, Misplaced> {
    let mut order = OffsetOrder::of_segment(0..i64::MAX, i64::MAX);
    let mut unconfirmed = None;
    for (position, header, _) in BatchIter::new(records) {
        check_epoch_up_to(leader_epoch, &header)?;
        let follows_gap = order.advance(&header)?;
        unconfirmed = (follows_gap && position > 0).then_some(position);
    }
    Ok(unconfirmed.unwrap_or(records.len()))
}

#[cfg(test)]
pub(in crate::log) mod tests {
    use protocol::records::{BatchBuilder, BatchOptions};

    use super::*;

    /// Batches of one record and the same size, from their offsets and leader epochs.
    pub(in crate::log) fn batches(fields: &[(i64, i32)]) -> Vec<u8> {
        let batch = |&(base_offset, partition_leader_epoch): &(i64, i32)| {
            let mut batch = BatchBuilder::new(BatchOptions {
                base_offset,
                partition_leader_epoch,
                ..BatchOptions::default()
            });
            batch.append(0, None, Some(b"value"), &[]);
            batch.build()
        };
        fields.iter().flat_map(batch).collect()
    }

    #[test]
    fn a_follower_appends_only_confirmed_offsets() {
        let size = batches(&[(0, 0)]).len();
        let count = |fields: &[_]| Some(appendable_bytes(&batches(fields), 3).ok()? / size);
        assert_eq!(count(&[(7, -1), (8, 3), (9, 2)]), Some(3));
        assert_eq!(count(&[(7, 3), (40, 3), (41, 3)]), Some(3));
        assert_eq!(count(&[(7, 3), (40, 3)]), Some(1));
        assert_eq!(count(&[(40, 3)]), Some(1));
        assert_eq!(count(&[(7, 3), (40, 3), (9, 3)]), None);
        assert_eq!(count(&[(7, 3), (0, 3)]), None);
        assert_eq!(count(&[(7, 3), (8, 7)]), None);
    }

    #[test]
    fn epochs_may_fall_for_a_run_of_batches() {
        let is_valid = |fields: &[_]| {
            let epochs = LeaderEpochs::from_text("0\n1\n3 0\n").unwrap();
            let mut check = EpochCheck::default();
            for (_, header, _) in BatchIter::new(&batches(fields)) {
                check.note(&epochs, &header);
            }
            check.finish().is_none()
        };
        assert!(is_valid(&[(0, 3), (1, 2), (2, 2), (3, -1)]));
        for bit in 0..32 {
            assert!(!is_valid(&[(0, 3), (1, 3 ^ (1 << bit)), (2, 3)]), "{bit}");
        }
    }
}
