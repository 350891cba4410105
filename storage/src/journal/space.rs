//! Manages a journal's region as a circular buffer, and decides how much more can be admitted.
//! Pure.
//!
//! Positions are logical: they only increase, and modulo the region size they are offsets in the
//! region. A lap uses a configured length at the front of the region. A commit never straddles the
//! end of a lap; one that does not fit begins the next lap.

use super::format::{COMMIT_HEADER_BYTES, ENTRY_HEADER_BYTES, PAGE_BYTES};

/// With this many pending bytes, a segment's pages are always written directly to its file, and only the partial last page
/// goes through the journal. For fewer, `scheduler` decides. Thresholds of 256 KiB and 1 MiB made batches of 16 KiB 5 % and
/// 23 % slower.
pub const DIRECT_BYTES_MIN: u64 = 64 * 1024;
/// The size of a note: an entry without data that records how far a segment is synced.
pub(crate) const NOTE_BYTES: u64 = ENTRY_HEADER_BYTES as u64;
/// Notes may use at most a lap divided by this.
const NOTES_SHARE: u64 = 16;
/// With few logs, recovery scans at most this many laps' worth of data beyond their recovery
/// points. Each log is scanned when it is first used.
const SCANNED_LAPS: u64 = 8;
/// With many logs, recovery may scan this much of each. With half of it, checkpoints write more
/// small files and cost 8 % more CPU, while startup after a kill is hardly faster.
const UNSAVED_BYTES_MIN: u64 = 1024 * 1024;
/// No commit is larger, unless the laps are short.
const COMMIT_BYTES_MAX: u64 = 1024 * 1024;

/// The maximum factor by which a lap grows from its initial length.
pub(crate) const GROWTH_MAX: u64 = 16;
/// The target data per log and checkpoint. A write and a sync of less cost nearly as much, and
/// commits wait for them.
const LOG_BYTES: u64 = 1024 * 1024;

/// The live part of a region.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct JournalSpace {
    region_bytes: u64,
    /// What of the region is in use.
    lap_bytes: u64,
    /// First commit that is still needed.
    live_start: u64,
    /// Where the next commit goes, before it is known whether it fits this lap.
    head: u64,
    /// Fewer pending bytes than this fit. Every append asks, and the answer takes several divisions.
    room: u64,
}

impl JournalSpace {
    /// An empty journal whose next commit goes to `start`, with laps of so many bytes.
    ///
    /// # Panics
    /// A lap is too small to hold two commits, or longer than the region, or one of them is not of whole pages.
    #[must_use]
    pub fn new(region_bytes: u64, lap_bytes: u64, start: u64) -> Self {
        assert!(
            lap_bytes >= Self::REGION_BYTES_MIN,
            "a lap holds several commits"
        );
        assert!(lap_bytes <= region_bytes, "a lap is part of the region");
        assert_eq!(region_bytes % PAGE_BYTES, 0, "region is of whole pages");
        assert_eq!(lap_bytes % PAGE_BYTES, 0, "a lap is of whole pages");
        assert_eq!(start % PAGE_BYTES, 0, "commits begin at a page");
        let mut space = Self {
            region_bytes,
            lap_bytes,
            live_start: start,
            head: start,
            room: 0,
        };
        space.update_room();
        space
    }

    /// Below this a journal would be full after a single large commit.
    pub const REGION_BYTES_MIN: u64 = 8 * DIRECT_BYTES_MIN;

    /// Bytes that one commit may hold, padding included.
    #[must_use]
    pub fn commit_bytes_max(&self) -> u64 {
        let share = (self.lap_bytes / 4) / PAGE_BYTES * PAGE_BYTES;
        share.min(COMMIT_BYTES_MAX)
    }

    /// Allocates a commit of `bytes` (padded) and returns its logical position.
    ///
    /// # Panics
    /// There is no room: the caller promised more than [`Self::fits`] allowed.
    pub fn allocate(&mut self, bytes: u64) -> u64 {
        assert!(bytes <= self.commit_bytes_max(), "a commit is bounded");
        let position = self.next_position(bytes);
        self.head = position + bytes;
        self.update_room();
        assert!(
            self.live_bytes() <= self.lap_bytes,
            "live commits are never overwritten"
        );
        position
    }

    /// Where a commit of `bytes` would begin.
    #[must_use]
    pub fn next_position(&self, bytes: u64) -> u64 {
        if self.region_offset_of(self.head) + bytes > self.lap_bytes {
            self.head.next_multiple_of(self.region_bytes)
        } else {
            self.head
        }
    }

    /// The offset in the region of a logical position.
    #[must_use]
    pub fn region_offset_of(&self, position: u64) -> u64 {
        position % self.region_bytes
    }

    /// The lap length that suits a checkpoint of `logs` logs, up to `most`. Returns `None` if the
    /// current length is close enough.
    #[must_use]
    pub fn wanted_lap_bytes(&self, logs: usize, most: u64) -> Option<u64> {
        let most = most.min(self.region_bytes) / PAGE_BYTES * PAGE_BYTES;
        let wanted = (2 * LOG_BYTES * logs as u64).min(most);
        // Each step costs an allocation and a sync, so only the last step may be small.
        let step_part = if wanted == most { 4 } else { 2 };
        (wanted > self.lap_bytes + self.lap_bytes / step_part).then_some(wanted)
    }

    /// Lengthens this and all later laps. This never reduces the free room.
    ///
    /// # Panics
    /// They would be shorter, or longer than the region, or not of whole pages.
    pub fn lengthen(&mut self, lap_bytes: u64) {
        assert!(
            (self.lap_bytes..=self.region_bytes).contains(&lap_bytes),
            "laps only get longer, within the region"
        );
        assert_eq!(lap_bytes % PAGE_BYTES, 0, "a lap is of whole pages");
        self.lap_bytes = lap_bytes;
        self.update_room();
    }

    /// Whether `pending` bytes of entries are guaranteed to fit, however they are split into
    /// commits and wherever the lap ends.
    #[must_use]
    pub fn fits(&self, pending: u64) -> bool {
        pending < self.room
    }

    /// All commits but two are at least half full, and the end of the lap may waste the space of a whole one.
    fn update_room(&mut self) {
        let (half, overhead) = (
            self.commit_bytes_max() / 2,
            PAGE_BYTES + COMMIT_HEADER_BYTES as u64,
        );
        let reserved = self.live_bytes() + 2 * overhead + self.commit_bytes_max();
        let free = self.lap_bytes.saturating_sub(reserved);
        self.room = free / (half + overhead) * half + (free % (half + overhead)).min(half);
    }

    /// Whether the notes of `logs` logs leave enough of a lap for records.
    #[must_use]
    pub fn takes_notes(&self, logs: usize) -> bool {
        logs as u64 * NOTE_BYTES <= self.lap_bytes / NOTES_SHARE
    }

    /// How many bytes each of `logs` logs may have beyond its recovery point after a checkpoint.
    #[must_use]
    pub fn unsaved_bytes_max(&self, logs: usize) -> u64 {
        let share = self.lap_bytes * SCANNED_LAPS / (logs as u64).max(1);
        share.max(UNSAVED_BYTES_MIN)
    }

    /// Forgets everything before `position`.
    ///
    /// # Panics
    /// `position` is not between the live start and the head.
    pub fn release(&mut self, position: u64) {
        assert!(position >= self.live_start, "the live start only rises");
        assert!(position <= self.head, "nothing beyond the head is live");
        self.live_start = position;
        self.update_room();
    }

    /// Whether it is time to write the segments out and to release what they cover.
    #[must_use]
    pub fn wants_checkpoint(&self) -> bool {
        self.live_bytes() >= self.live_bytes_at_checkpoint()
    }

    pub(crate) fn live_bytes_at_checkpoint(&self) -> u64 {
        self.lap_bytes / 2
    }

    /// The most room that an append waits for, so that an empty journal always has enough.
    pub(crate) fn admitted_bytes_max(&self) -> u64 {
        self.lap_bytes / 4
    }

    /// The bytes that must not be overwritten, including the unused end of the previous lap.
    #[must_use]
    pub fn live_bytes(&self) -> u64 {
        if self.live_start / self.region_bytes == self.head / self.region_bytes {
            return self.head - self.live_start;
        }
        let left = self
            .lap_bytes
            .saturating_sub(self.region_offset_of(self.live_start));
        left + self.region_offset_of(self.head)
    }

    #[must_use]
    pub fn head(&self) -> u64 {
        self.head
    }

    #[must_use]
    pub fn lap_bytes(&self) -> u64 {
        self.lap_bytes
    }
}

/// Whether a checkpoint of `logs` logs finds too little data in each, with laps of so many bytes.
#[must_use]
pub(crate) fn has_many_logs(logs: usize, lap_bytes: u64) -> bool {
    2 * LOG_BYTES * logs as u64 > lap_bytes / 2 * 3
}

/// The room in the journal that a batch of so many bytes needs to enter a log, at most: its entry, and
/// the note that the next checkpoint may make of the log.
#[must_use]
#[inline]
pub fn append_bytes(batch: u64) -> u64 {
    entry_bytes(batch) + NOTE_BYTES
}

/// The journal bytes that `pending` bytes of one segment need, excluding the commit header and
/// padding.
#[must_use]
#[inline]
pub(crate) fn entry_bytes(pending: u64) -> u64 {
    match pending {
        0 => 0,
        1..DIRECT_BYTES_MIN => pending + ENTRY_HEADER_BYTES as u64,
        _ => PAGE_BYTES + ENTRY_HEADER_BYTES as u64,
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use proptest::prelude::*;

    use super::*;

    const REGION: u64 = JournalSpace::REGION_BYTES_MIN;

    #[test]
    fn a_commit_that_does_not_fit_begins_the_next_lap() {
        let mut space = JournalSpace::new(REGION, REGION, REGION - PAGE_BYTES);
        assert_eq!(space.allocate(2 * PAGE_BYTES), REGION);
        assert_eq!(space.head(), REGION + 2 * PAGE_BYTES);
        assert_eq!(space.live_bytes(), 3 * PAGE_BYTES);
    }

    #[test]
    fn a_commit_that_just_fits_ends_the_lap() {
        let mut space = JournalSpace::new(REGION, REGION, REGION - PAGE_BYTES);
        assert_eq!(space.allocate(PAGE_BYTES), REGION - PAGE_BYTES);
        assert_eq!(space.allocate(PAGE_BYTES), REGION);
    }

    #[test]
    fn journals_grow_for_ten_thousand_partitions_on_any_number_of_shards() {
        const LAP: u64 = 64 << 20;
        // The default tail memory of each shard, with 24 GiB of memory.
        for (shards, tail_mib, lap_mib) in [(1, 256, 1024), (16, 32, 128), (64, 24, 96)] {
            let space = JournalSpace::new(GROWTH_MAX * LAP, LAP, 0);
            let wanted = space.wanted_lap_bytes(10_000 / shards, 4 * (tail_mib << 20));
            assert_eq!(wanted, Some(lap_mib << 20), "{shards} shards");
            assert!(has_many_logs(10_000 / shards, LAP));
        }
        assert!(!has_many_logs(48, LAP));
    }

    #[test]
    fn large_appends_take_one_page_of_journal() {
        assert_eq!(entry_bytes(0), 0);
        assert_eq!(entry_bytes(10), 90);
        assert_eq!(entry_bytes(DIRECT_BYTES_MIN - 1), DIRECT_BYTES_MIN - 1 + 80);
        assert_eq!(entry_bytes(1 << 30), PAGE_BYTES + 80);
    }

    proptest! {
        /// What `fits` admitted is always placed, and never on a live commit, however the pending bytes are cut
        /// (each commit but the last at least half full) and whenever the laps get longer.
        #[test]
        fn admitted_appends_always_fit(
            start_pages in 0_u64..400,
            steps in prop::collection::vec(
                (1_u64..300_000, any::<prop::sample::Index>(), any::<bool>(), prop::option::weighted(0.1, 0..40_u64)),
                1..60,
            ),
        ) {
            const LONGEST: u64 = 4 * REGION;
            let mut space = JournalSpace::new(LONGEST, REGION, start_pages * PAGE_BYTES);
            let mut live: Vec<Range<u64>> = Vec::new();
            for (pending, split, release, longer_by) in steps {
                let fits = space.fits(pending);
                if let Some(pages) = longer_by {
                    space.lengthen(LONGEST.min(space.lap_bytes() + pages * PAGE_BYTES));
                }
                if fits {
                    let mut left = pending;
                    let max = space.commit_bytes_max() - COMMIT_HEADER_BYTES as u64;
                    while left > 0 {
                        let least = (max / 2).min(left);
                        let most = max.min(left);
                        let take = least + split.index(usize::try_from(most - least + 1).unwrap()) as u64;
                        let padded = (take + COMMIT_HEADER_BYTES as u64).next_multiple_of(PAGE_BYTES);
                        let region_offset = space.allocate(padded) % LONGEST;
                        prop_assert!(region_offset + padded <= space.lap_bytes());
                        let allocated = region_offset..region_offset + padded;
                        prop_assert!(live.iter().all(|other| other.end <= allocated.start || allocated.end <= other.start));
                        live.push(allocated);
                        left -= take;
                    }
                }
                if release {
                    space.release(space.head());
                    live.clear();
                }
            }
        }

        #[test]
        fn laps_follow_the_number_of_logs(logs in 0..100_000_usize, most in 0..64 * REGION) {
            let mut space = JournalSpace::new(16 * REGION, REGION, 0);
            if let Some(wanted) = space.wanted_lap_bytes(logs, most) {
                prop_assert!(wanted <= most);
                space.lengthen(wanted);
                prop_assert_eq!(space.wanted_lap_bytes(logs, most), None);
            }
        }

        #[test]
        fn an_empty_journal_has_room_until_half_of_it_is_live(pages in 0_u64..400) {
            let space = JournalSpace::new(REGION, REGION, pages * PAGE_BYTES);
            prop_assert!(space.fits(REGION / 4));
            prop_assert!(!space.fits(REGION));
        }
    }
}
