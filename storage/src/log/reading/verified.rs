//! The ranges of a segment's file that were verified since they came into the page cache. Pure.
//!
//! The broker forgets a range before it reads it from the disk again. It cannot see that another process has done so, or
//! has written to a segment that the broker writes too, so everything is also forgotten after a while.

use std::ops::Range;
use std::time::Duration;

/// Consumers that are further apart than this each have the bytes verified.
const LIFETIME: Duration = Duration::from_mins(5);
/// Each sequential reader needs one range.
const RANGES_MAX: usize = 64;

/// The state of a file when a read begins.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(in crate::log) struct Version {
    /// The time of its last change, in seconds and nanoseconds.
    pub(in crate::log) changed: (i64, i64),
    /// The size of a segment that is not sealed.
    pub(in crate::log) appended: Option<u64>,
}

#[derive(Debug, Default)]
pub(in crate::log) struct VerifiedRanges {
    valid: RangeSet,
    /// Also has the beginnings of batches whose verification is in progress.
    seen: RangeSet,
    /// Changes when something is forgotten. A verification that began before then adds nothing.
    generation: u64,
    /// The version when they were last cleared, and the time of that.
    since: (Version, Duration),
}

impl VerifiedRanges {
    /// Forgets everything if it is too old, or if the file has changed without an append.
    pub(in crate::log) fn begin_read(&mut self, version: Version, now: Duration) {
        let (first, cleared_at) = self.since;
        let has_grown = first.appended.is_some() && version.appended > first.appended;
        if (version != first && !has_grown) || now > cleared_at + LIFETIME {
            self.clear();
            self.since = (version, now);
        }
    }

    pub(in crate::log) fn clear(&mut self) {
        (self.valid, self.seen) = Default::default();
        self.generation += 1;
    }

    /// Records that a read has taken `piece` from the file, and has then found the batches in `valid` intact. `began_in` is
    /// the generation of that read's first piece.
    pub(in crate::log) fn note(
        &mut self,
        piece: Range<u64>,
        valid: Range<u64>,
        began_in: &mut Option<u64>,
    ) {
        if self.seen.ranges.len().max(self.valid.ranges.len()) > RANGES_MAX {
            self.clear();
        }
        self.seen.insert(piece);
        if *began_in.get_or_insert(self.generation) == self.generation && self.seen.contains(&valid)
        {
            self.valid.insert(valid);
        }
    }

    pub(in crate::log) fn is_valid(&self, range: &Range<u64>) -> bool {
        self.valid.contains(range)
    }

    pub(in crate::log) fn has_seen_any(&self, range: &Range<u64>) -> bool {
        self.seen.overlaps(range)
    }

    pub(in crate::log) fn forget(&mut self, range: &Range<u64>) {
        if self.seen.overlaps(range) {
            self.seen.remove(range);
            self.valid.remove(range);
            self.generation += 1;
        }
    }
}

#[derive(Debug, Default)]
struct RangeSet {
    /// They neither overlap nor touch.
    ranges: Vec<Range<u64>>,
}

impl RangeSet {
    fn contains(&self, range: &Range<u64>) -> bool {
        let has_all = |known: &Range<u64>| known.start <= range.start && range.end <= known.end;
        self.ranges.iter().any(has_all)
    }

    fn overlaps(&self, range: &Range<u64>) -> bool {
        let has_any = |known: &Range<u64>| known.start < range.end && range.start < known.end;
        self.ranges.iter().any(has_any)
    }

    fn insert(&mut self, mut range: Range<u64>) {
        self.ranges.retain(|known| {
            let is_apart = known.end < range.start || range.end < known.start;
            if !is_apart {
                range = known.start.min(range.start)..known.end.max(range.end);
            }
            is_apart
        });
        self.push(range);
    }

    fn remove(&mut self, range: &Range<u64>) {
        for known in std::mem::take(&mut self.ranges) {
            self.push(known.start..known.end.min(range.start));
            self.push(known.start.max(range.end)..known.end);
        }
    }

    fn push(&mut self, range: Range<u64>) {
        if !range.is_empty() {
            self.ranges.push(range);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn it_contains_exactly_what_was_inserted_and_not_removed(steps in prop::collection::vec((any::<bool>(), 0..40_u64, 1..20_u64), 1..30)) {
            let (mut ranges, mut model) = (RangeSet::default(), std::collections::BTreeSet::new());
            for (inserts, start, bytes) in steps {
                let range = start..start + bytes;
                prop_assert_eq!(ranges.contains(&range), range.clone().all(|at| model.contains(&at)));
                prop_assert_eq!(ranges.overlaps(&range), range.clone().any(|at| model.contains(&at)));
                if inserts {
                    model.extend(range.clone());
                    ranges.insert(range);
                } else {
                    model.retain(|at| !range.contains(at));
                    ranges.remove(&range);
                }
            }
        }
    }

    #[test]
    fn a_batch_whose_beginning_was_evicted_during_its_verification_is_not_valid() {
        for (evicted, is_valid) in [(0..4, false), (5..10, true)] {
            let (mut ranges, mut slow_reader) = (VerifiedRanges::default(), None);
            ranges.note(0..5, 0..0, &mut slow_reader);
            ranges.forget(&evicted);
            ranges.note(0..5, 0..0, &mut None);
            ranges.note(5..10, 0..10, &mut slow_reader);
            assert_eq!(ranges.is_valid(&(0..10)), is_valid);
        }
    }

    #[test]
    fn only_appends_may_change_the_file_within_the_lifetime() {
        let is_kept = |before, (seconds, appended), now| {
            let mut ranges = VerifiedRanges::default();
            ranges.begin_read(
                Version {
                    changed: (1, 0),
                    appended: before,
                },
                Duration::ZERO,
            );
            ranges.note(0..10, 0..10, &mut None);
            ranges.begin_read(
                Version {
                    changed: (seconds, 0),
                    appended,
                },
                now,
            );
            ranges.is_valid(&(0..10))
        };
        assert!(is_kept(None, (1, None), LIFETIME));
        assert!(is_kept(Some(10), (2, Some(20)), LIFETIME));
        assert!(!is_kept(None, (1, None), 2 * LIFETIME));
        assert!(!is_kept(None, (2, None), LIFETIME));
        assert!(!is_kept(Some(10), (2, Some(10)), LIFETIME));
        assert!(!is_kept(Some(10), (2, None), LIFETIME));
    }
}
