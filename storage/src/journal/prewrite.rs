//! Decides which part of a new journal is zeroed next, and prevents a commit and zeros from being
//! written to the same page concurrently. Pure but for the wait.
//!
//! Zeros are only written where no entry has ever been: beyond everything that a lap has reached,
//! and not far ahead of the head.

use std::cell::Cell;
use std::ops::Range;

use super::format::Superblock;
use runtime::event::Event;

/// How far ahead of the head zeros are written. A nearly idle broker writes no more than this.
const AHEAD_BYTES: u64 = 16 * 1024 * 1024;
/// With fewer zeros ahead of the head, a commit may soon overtake them.
const AHEAD_BYTES_MIN: u64 = 2 * WRITE_BYTES_MAX;
pub(crate) const WRITE_BYTES_MAX: u64 = 1024 * 1024;

/// The progress of prewriting. All positions are offsets in the region.
#[derive(Debug)]
pub(crate) struct Prewriter {
    /// Everything before this has been written.
    done_to: Cell<u64>,
    /// The range of the write in flight.
    writing: Cell<Option<(u64, u64)>>,
    idle: Event,
}

impl Prewriter {
    pub(crate) fn new(superblock: &Superblock, lap_bytes: u64) -> Self {
        let first_lap = !superblock.prewritten && superblock.live_start < lap_bytes;
        let done_to = if first_lap {
            superblock.live_start
        } else {
            lap_bytes
        };
        Self {
            done_to: Cell::new(done_to),
            writing: Cell::default(),
            idle: Event::default(),
        }
    }

    /// The next range to write, with laps of so many bytes; the caller reports back with [`Self::written`].
    pub(crate) fn next(&self, head: u64, lap_bytes: u64) -> Option<Range<u64>> {
        if !self.wants_more(head, lap_bytes) {
            return None;
        }
        let start = self.done_to.get();
        let end = lap_bytes.min(start + WRITE_BYTES_MAX);
        self.writing.set(Some((start, end)));
        Some(start..end)
    }

    pub(crate) fn written(&self) {
        if let Some((_, end)) = self.writing.take() {
            self.reached(end);
        }
        self.idle.notify();
    }

    /// Records that the region is written, or assigned to a commit, up to `end`.
    pub(crate) fn reached(&self, end: u64) {
        self.done_to.set(self.done_to.get().max(end));
    }

    /// Waits until no write of zeros to `range` is in flight.
    pub(crate) async fn stay_out_of(&self, range: Range<u64>) {
        let overlaps = |(start, end): (u64, u64)| start < range.end && range.start < end;
        self.idle
            .until(|| !self.writing.get().is_some_and(overlaps))
            .await;
    }

    pub(crate) fn wants_more(&self, head: u64, lap_bytes: u64) -> bool {
        let start = self.done_to.get();
        start < lap_bytes && start < head + AHEAD_BYTES
    }

    /// Whether the next zeros should not be postponed.
    pub(crate) fn is_nearly_overtaken(&self, head: u64) -> bool {
        self.done_to.get() < head + AHEAD_BYTES_MIN
    }

    /// Every page of the laps has been written.
    pub(crate) fn is_done(&self, lap_bytes: u64) -> bool {
        self.done_to.get() >= lap_bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REGION: u64 = 40 * 1024 * 1024;

    fn prewriter(live_start: u64, prewritten: bool) -> Prewriter {
        let superblock = Superblock {
            generation: 1,
            incarnation: 1,
            region_bytes: 4 * REGION,
            live_start,
            next_sequence: 1,
            relaxed: false,
            prewritten,
        };
        Prewriter::new(&superblock, REGION)
    }

    #[test]
    fn zeros_stay_ahead_of_the_head_and_within_bounds() {
        let prewriter = prewriter(0, false);
        let mut head = 0;
        let mut before = 0;
        while let Some(range) = prewriter.next(head, REGION) {
            assert!(range.start >= head.max(before) && range.end <= REGION);
            assert!(range.start < head + AHEAD_BYTES);
            before = range.end;
            prewriter.written();
            head += 300_000 / 4096 * 4096;
            prewriter.reached(head);
        }
        assert!(before >= AHEAD_BYTES);
    }

    #[test]
    fn nothing_is_written_twice() {
        assert!(prewriter(4 * REGION, false).next(0, REGION).is_none());
        assert!(prewriter(0, true).next(0, REGION).is_none());
        assert!(prewriter(0, true).is_done(REGION));
        let outrun = prewriter(0, false);
        outrun.reached(REGION - 8192);
        // the next lap has begun, and the end of the first one was too small for a commit
        assert!(outrun.next(0, REGION).is_none());
        assert!(!outrun.is_done(REGION));
        assert_eq!(
            outrun.next(REGION - 8192, REGION),
            Some(REGION - 8192..REGION)
        );
    }

    #[test]
    fn what_longer_laps_add_is_written_when_the_head_comes_near() {
        let prewriter = prewriter(REGION - 4096, false);
        assert_eq!(
            prewriter.next(REGION - 4096, REGION),
            Some(REGION - 4096..REGION)
        );
        prewriter.written();
        assert!(prewriter.is_done(REGION));
        assert!(!prewriter.is_done(2 * REGION));
        assert!(!prewriter.wants_more(0, 2 * REGION));
        assert_eq!(
            prewriter.next(REGION, 2 * REGION),
            Some(REGION..REGION + WRITE_BYTES_MAX)
        );
    }
}
