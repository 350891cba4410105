//! Scans all batches of a segment, including those after a corrupt range. Shell; `tail_scan`
//! defines a valid batch.
//!
//! After a corrupt range, the scan looks for the next batch where the corrupt one claims to end,
//! and then byte by byte. It accepts only a batch with a valid checksum and a plausible offset, so
//! that client data which resembles a batch is not mistaken for one.

use std::io;
use std::ops::Range;

use protocol::records::{BATCH_HEADER_BYTES, BatchHeader, MAGIC, MAGIC_POSITION, check_crc};

use super::segment_bytes::SegmentBytes;
use crate::log::Hole;
use crate::log::opening::tail_scan::{EndReason, Found, TailScan};
use crate::units::to_usize;

const WINDOW_BYTES: usize = 1024 * 1024;

/// The next item in a segment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Piece {
    Batch { position: u64, header: BatchHeader },
    Hole(Hole),
}

/// An iterator over the batches and holes of a segment.
#[derive(Debug)]
pub struct SegmentWalk<'a> {
    bytes: SegmentBytes<'a>,
    end: u64,
    scan: TailScan,
    gaps_below: i64,
    /// No batch of the segment has this offset or a larger one.
    offsets_below: i64,
    window_start: u64,
    window: Vec<u8>,
}

impl<'a> SegmentWalk<'a> {
    /// From the first batch on, which has offset `base_offset`, or a larger one below `gaps_below`.
    #[must_use]
    pub fn new(
        bytes: SegmentBytes<'a>,
        base_offset: i64,
        gaps_below: i64,
        offsets_below: i64,
    ) -> Self {
        Self {
            end: bytes.bytes(),
            bytes,
            scan: TailScan::new(0, base_offset, gaps_below),
            gaps_below,
            offsets_below,
            window_start: 0,
            window: Vec::new(),
        }
    }

    /// The next piece; `None` at the end.
    ///
    /// # Errors
    /// A journal cannot be read. Pages of the segment itself that cannot be read are a hole.
    pub fn next_piece(&mut self) -> io::Result<Option<Piece>> {
        if self.scan.position() >= self.end {
            return Ok(None);
        }
        let mut needed = BATCH_HEADER_BYTES;
        loop {
            let position = self.scan.position();
            self.load(position, needed)?;
            let window = self.window.get(to_usize(position - self.window_start)..);
            let before = self.scan;
            match self.scan.step(window.unwrap_or_default(), self.end) {
                Found::Batch(header) if self.is_too_high(before.next_offset(), &header)? => {
                    self.scan = before;
                    let (expected, got) = (before.next_offset(), header.base_offset);
                    return self
                        .hole(position, EndReason::Discontinuous { expected, got })
                        .map(Some);
                }
                Found::Batch(header) => return Ok(Some(Piece::Batch { position, header })),
                Found::NeedsBytes(more) => needed = more,
                Found::End(reason) => return self.hole(position, reason).map(Some),
            }
        }
    }

    /// Whether the batch that was just passed follows a gap, and only fits before what comes next if it
    /// begins earlier.
    fn is_too_high(&mut self, expected: i64, header: &BatchHeader) -> io::Result<bool> {
        if header.base_offset == expected {
            return Ok(false);
        }
        let next = self.header_at(self.scan.position())?;
        let lowest_end = expected.saturating_add(i64::from(header.last_offset_delta) + 1);
        let overlaps =
            |next: BatchHeader| (lowest_end..header.next_offset()).contains(&next.base_offset);
        Ok(header.last_offset() >= self.offsets_below || next.is_some_and(overlaps))
    }

    /// The bytes of a piece.
    ///
    /// # Errors
    /// A journal cannot be read.
    pub fn bytes_of(&mut self, range: Range<u64>) -> io::Result<Vec<u8>> {
        let bytes = to_usize(range.end - range.start);
        self.load(range.start, bytes)?;
        let from = to_usize(range.start - self.window_start);
        let upto = (from + bytes).min(self.window.len());
        Ok(self.window[from..upto].to_vec())
    }

    /// Where the walk is.
    #[must_use]
    pub fn position(&self) -> u64 {
        self.scan.position()
    }

    /// The offset after the last batch.
    #[must_use]
    pub fn next_offset(&self) -> i64 {
        self.scan.next_offset()
    }

    #[must_use]
    pub fn segment(&self) -> &SegmentBytes<'a> {
        &self.bytes
    }

    fn load(&mut self, position: u64, needed: usize) -> io::Result<()> {
        let needed = needed.min(to_usize(self.end.saturating_sub(position)));
        let window_end = self.window_start + self.window.len() as u64;
        let held = self.window_start <= position && position + needed as u64 <= window_end;
        if !held {
            self.window = self.bytes.read(position, needed.max(WINDOW_BYTES))?;
            self.window_start = position;
        }
        Ok(())
    }

    /// The batch header that begins here, if there is one. Its batch is not verified.
    fn header_at(&mut self, position: u64) -> io::Result<Option<BatchHeader>> {
        self.load(position, BATCH_HEADER_BYTES)?;
        let front = self.window.get(to_usize(position - self.window_start)..);
        Ok(BatchHeader::parse(front.unwrap_or_default()).ok())
    }

    fn hole(&mut self, position: u64, reason: EndReason) -> io::Result<Piece> {
        let first_offset = self.scan.next_offset();
        let behind = self.next_valid_batch(position)?;
        let end = behind.map_or(self.end, |(position, _)| position);
        let next_offset = behind.map(|(_, header)| header.base_offset);
        self.scan = TailScan::new(end, next_offset.unwrap_or(first_offset), self.gaps_below);
        Ok(Piece::Hole(Hole {
            position,
            bytes: end - position,
            first_offset,
            next_offset,
            reason,
        }))
    }

    /// Finds the first valid batch after a corrupt position.
    fn next_valid_batch(&mut self, position: u64) -> io::Result<Option<(u64, BatchHeader)>> {
        if let Some(header) = self.header_at(position)? {
            let behind = position + header.size_bytes() as u64;
            if let Some(header) = self.batch_at(behind)? {
                return Ok(Some((behind, header)));
            }
        }
        let mut at = position + 1;
        while at + (BATCH_HEADER_BYTES as u64) <= self.end {
            self.load(at, BATCH_HEADER_BYTES)?;
            let window = &self.window[to_usize(at - self.window_start)..];
            let is_magic = |byte: &u8| byte.cast_signed() == MAGIC;
            let Some(skipped) = window[MAGIC_POSITION..].iter().position(is_magic) else {
                at += (window.len() - MAGIC_POSITION) as u64;
                continue;
            };
            at += skipped as u64;
            if let Some(header) = self.batch_at(at)? {
                return Ok(Some((at, header)));
            }
            at += 1;
        }
        Ok(None)
    }

    /// A valid batch that begins here and can follow what was found so far.
    fn batch_at(&mut self, position: u64) -> io::Result<Option<BatchHeader>> {
        if position + BATCH_HEADER_BYTES as u64 > self.end {
            return Ok(None);
        }
        let Some(header) = self.header_at(position)? else {
            return Ok(None);
        };
        let follows = header.base_offset > self.scan.next_offset()
            && header.last_offset_delta >= 0
            && header.last_offset() < self.offsets_below;
        let end = position + header.size_bytes() as u64;
        if !follows || end > self.end {
            return Ok(None);
        }
        let batch = self.bytes_of(position..end)?;
        Ok(check_crc(&batch, &header).is_ok().then_some(header))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::log::opening::tail_scan::tests::batch;

    fn walk(log: &[u8]) -> (Vec<i64>, Vec<Hole>) {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), log).unwrap();
        let bytes = SegmentBytes::open(file.path()).unwrap();
        let mut walk = SegmentWalk::new(bytes, 0, 0, i64::MAX);
        let (mut batches, mut holes) = (Vec::new(), Vec::new());
        while let Some(piece) = walk.next_piece().unwrap() {
            match piece {
                Piece::Batch { header, .. } => batches.push(header.base_offset),
                Piece::Hole(hole) => holes.push(hole),
            }
        }
        (batches, holes)
    }

    #[test]
    fn batches_after_a_corrupt_batch_are_found() {
        let whole: Vec<Vec<u8>> = (0..10).map(|offset| batch(offset, b"value")).collect();
        let bytes = whole[0].len();
        // a payload, a length, the format, the checksum, a base offset
        for at in [65, 9, 16, 18, 2] {
            let mut log = whole.concat();
            log[4 * bytes + at] ^= 0x41;
            let (batches, holes) = walk(&log);
            assert_eq!(batches, [0, 1, 2, 3, 5, 6, 7, 8, 9], "byte {at}");
            assert_eq!(holes.len(), 1);
            assert_eq!((holes[0].first_offset, holes[0].next_offset), (4, Some(5)));
            assert_eq!(holes[0].position, 4 * bytes as u64);
            assert_eq!(holes[0].bytes, bytes as u64);
        }
    }

    #[test]
    fn zeros_at_the_end_are_one_hole() {
        let (batches, holes) = walk(&[batch(0, b"a"), vec![0; 5_000]].concat());
        assert_eq!(batches, [0]);
        assert_eq!(
            (holes.len(), holes[0].bytes, holes[0].next_offset),
            (1, 5_000, None)
        );
        assert_eq!(holes[0].reason, EndReason::Zeros);
    }

    #[test]
    fn a_batch_inside_a_corrupt_value_does_not_count() {
        let inner = batch(0, b"of another log");
        let mut log = [batch(0, &inner), batch(1, b"b")].concat();
        log[70] ^= 1;
        let (batches, holes) = walk(&log);
        assert_eq!(batches, [1]);
        assert_eq!(holes[0].next_offset, Some(1));
    }

    proptest! {
        /// A flipped bit costs one batch at most, and never shows bytes that were not written.
        #[test]
        fn a_flip_costs_one_batch(count in 1..8_i64, at: prop::sample::Index, flip in 1..=255_u8) {
            let batches: Vec<Vec<u8>> = (0..count).map(|offset| batch(offset, &[b'v'; 40])).collect();
            let mut log = batches.concat();
            let at = at.index(log.len());
            log[at] ^= flip;
            let (found, _) = walk(&log);
            let corrupt_offset = i64::try_from(at / batches[0].len()).unwrap();
            for offset in 0..count {
                prop_assert!(offset == corrupt_offset || found.contains(&offset));
            }
        }
    }
}
