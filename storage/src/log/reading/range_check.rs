//! Verifies the batches of a read from a file, piece by piece as they are sent. Pure.

use std::ops::Range;

use protocol::checksum::crc32c_append;
use protocol::records::{BATCH_HEADER_BYTES, BatchHeader, CRC_COVERS_FROM};
use thiserror::Error;

use crate::log::indexes::leader_epochs::LeaderEpochs;
use crate::log::reading::batch_rules::{OffsetOrder, check_epoch};
use crate::units::to_usize;

/// The first batch of a read that must not be served.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("the batch at byte {position} is corrupt: {reason}")]
pub(in crate::log) struct CorruptBatch {
    pub(in crate::log) position: u64,
    /// The offset after the batch before it.
    pub(in crate::log) offset: i64,
    reason: String,
}

/// Where a batch begins, and the offset after the one before it.
#[derive(Debug, Clone, Copy)]
struct Boundary(u64, i64);

#[derive(Debug)]
pub(in crate::log) struct RangeCheck {
    /// The positions that have not been seen yet.
    unseen: Range<u64>,
    /// The end of the pieces that needed no verification.
    skipped_end: u64,
    /// Of the file's verified ranges, when it took its first piece from the file.
    pub(in crate::log) generation: Option<u64>,
    order: OffsetOrder,
    epochs: LeaderEpochs,
    batch: Boundary,
    /// The previous batch, if it followed a gap.
    unconfirmed: Option<Boundary>,
    front: [u8; BATCH_HEADER_BYTES],
    /// `None` until `front` is complete.
    header: Option<BatchHeader>,
    crc: u32,
    failure: Option<CorruptBatch>,
}

impl RangeCheck {
    pub(in crate::log) fn new(
        positions: Range<u64>,
        order: OffsetOrder,
        epochs: LeaderEpochs,
    ) -> Self {
        Self {
            batch: Boundary(positions.start, order.next_offset),
            skipped_end: positions.start,
            generation: None,
            unseen: positions,
            order,
            epochs,
            unconfirmed: None,
            front: [0; BATCH_HEADER_BYTES],
            header: None,
            crc: 0,
            failure: None,
        }
    }

    /// Verifies the bytes at `position`. Those that it has seen before are skipped.
    pub(in crate::log) fn take(&mut self, position: u64, piece: &[u8]) -> Result<(), CorruptBatch> {
        let seen = self.unseen.start.checked_sub(position);
        let mut rest = seen
            .and_then(|seen| piece.get(to_usize(seen)..))
            .unwrap_or_default();
        while !rest.is_empty() && self.failure.is_none() {
            self.failure = self.step(&mut rest).err();
        }
        self.failure.clone().map_or(Ok(()), Err)
    }

    /// The end of the batches that are known to be valid.
    pub(in crate::log) fn valid_end(&self) -> u64 {
        let unconfirmed = self.unconfirmed.filter(|_| !self.unseen.is_empty());
        unconfirmed.unwrap_or(self.batch).0
    }

    /// Passes over a piece that an earlier read has verified. Returns false if it is needed to verify the bytes before it.
    pub(in crate::log) fn skip(&mut self, piece: &Range<u64>) -> bool {
        let is_within_batch = self.valid_end() < self.unseen.start;
        let is_needed =
            self.failure.is_some() || (is_within_batch && self.unseen.start < piece.end);
        if !is_needed {
            self.skipped_end = self.skipped_end.max(piece.end);
        }
        !is_needed
    }

    /// The skipped bytes that it must take after all, to find the batches of the piece at `position`.
    pub(in crate::log) fn skipped_before(&self, position: u64) -> Range<u64> {
        self.unseen.start..self.skipped_end.min(position)
    }

    /// Consumes bytes up to the end of a header or of a batch.
    fn step(&mut self, rest: &mut &[u8]) -> Result<(), CorruptBatch> {
        let seen = to_usize(self.unseen.start - self.batch.0);
        let wanted = self
            .header
            .map_or(BATCH_HEADER_BYTES, |header| header.size_bytes());
        if self.batch.0 + wanted as u64 > self.unseen.end {
            return Err(corrupt(self.batch, &"its length is wrong"));
        }
        let (taken, after) = rest.split_at(rest.len().min(wanted - seen));
        *rest = after;
        self.unseen.start += taken.len() as u64;
        let seen_now = seen + taken.len();
        if self.header.is_some() {
            self.crc = crc32c_append(self.crc, taken);
        } else {
            self.front[seen..seen_now].copy_from_slice(taken);
            if seen_now == BATCH_HEADER_BYTES {
                self.begin_batch()?;
            }
        }
        match self
            .header
            .take_if(|header| header.size_bytes() == seen_now)
        {
            Some(header) => self.end_batch(&header),
            None if self.unseen.is_empty() => Err(corrupt(self.batch, &"its length is wrong")),
            None => Ok(()),
        }
    }

    fn begin_batch(&mut self) -> Result<(), CorruptBatch> {
        let header = BatchHeader::parse(&self.front);
        self.header = Some(header.map_err(|error| corrupt(self.batch, &error))?);
        self.crc = crc32c::crc32c(&self.front[CRC_COVERS_FROM..]);
        Ok(())
    }

    fn end_batch(&mut self, header: &BatchHeader) -> Result<(), CorruptBatch> {
        if self.crc != header.crc {
            return Err(corrupt(self.batch, &"its checksum is wrong"));
        }
        let suspect = self.unconfirmed.unwrap_or(self.batch);
        let follows_gap = self
            .order
            .advance(header)
            .map_err(|error| corrupt(suspect, &error))?;
        check_epoch(&self.epochs, header).map_err(|error| corrupt(self.batch, &error))?;
        self.unconfirmed = follows_gap.then_some(self.batch);
        self.batch = Boundary(self.unseen.start, header.next_offset());
        Ok(())
    }
}

fn corrupt(Boundary(position, offset): Boundary, reason: &dyn ToString) -> CorruptBatch {
    CorruptBatch {
        position,
        offset,
        reason: reason.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::reading::batch_rules::tests::batches;

    /// Each piece comes twice, as after a partial send.
    fn corrupt_position(bytes: &[u8], gaps_below: i64, piece_bytes: usize) -> Option<usize> {
        let order = OffsetOrder {
            next_offset: 8,
            end_offset: 100,
            gaps_below,
        };
        let epochs = LeaderEpochs::from_text("0\n1\n0 0\n").unwrap();
        let mut check = RangeCheck::new(0..bytes.len() as u64, order, epochs);
        let pieces = (0..).step_by(piece_bytes).zip(bytes.chunks(piece_bytes));
        let failure = pieces
            .flat_map(|piece| [piece; 2])
            .find_map(|(position, piece)| check.take(position, piece).err());
        failure.map(|failure| to_usize(failure.position))
    }

    #[test]
    fn every_flipped_bit_is_found_in_pieces_of_any_size() {
        let intact = batches(&[(8, 0), (9, 0), (10, 0)]);
        let size = intact.len() / 3;
        for piece_bytes in [1, 7, BATCH_HEADER_BYTES, size, intact.len()] {
            assert_eq!(corrupt_position(&intact, 0, piece_bytes), None);
            for bit in 0..8 * intact.len() {
                let mut bytes = intact.clone();
                bytes[bit / 8] ^= 1 << (bit % 8);
                let found = corrupt_position(&bytes, 0, piece_bytes);
                assert_eq!(found, Some(bit / 8 / size * size), "bit {bit}");
            }
        }
    }

    #[test]
    fn a_batch_after_a_gap_is_corrupt_if_offsets_then_fall() {
        let rising = batches(&[(8, 0), (41, 0), (50, 0)]);
        assert_eq!(corrupt_position(&rising, 100, 50), None);
        let falling = batches(&[(8, 0), (41, 0), (10, 0)]);
        assert_eq!(corrupt_position(&falling, 100, 50), Some(falling.len() / 3));
    }
}
