//! The ranges of a segment's file that were verified since they came into the page cache. Pure.
//!
//! The broker forgets a range before it reads it from the disk again. It cannot see that another process has done so, or
//! has written to a segment that the broker writes too, so everything is also forgotten after a while.

use std::ops::Range;
use std::time::Duration;

/// Consumers that are further apart than this each have the bytes verified.
const LIFETIME: Duration = Duration::from_secs(300);
/// Each sequential reader needs one range.
const RANGES_MAX: usize = 32;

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
    /// They neither overlap nor touch. The one that grew last is at the end.
    ranges: Vec<Range<u64>>,
    /// The version when they were last cleared, and the time of that.
    since: (Version, Duration),
}

impl VerifiedRanges {
    /// Forgets everything if it is too old, or if the file has changed without an append.
    pub(in crate::log) fn begin_read(&mut self, version: Version, now: Duration) {
        let (first, cleared_at) = self.since;
        let has_grown = first.appended.is_some() && version.appended > first.appended;
        if (version != first && !has_grown) || now > cleared_at + LIFETIME {
            self.ranges.clear();
            self.since = (version, now);
        }
    }

    pub(in crate::log) fn contains(&self, range: &Range<u64>) -> bool {
        let has_all = |known: &Range<u64>| known.start <= range.start && range.end <= known.end;
        self.ranges.iter().any(has_all)
    }

    pub(in crate::log) fn overlaps(&self, range: &Range<u64>) -> bool {
        let has_any = |known: &Range<u64>| known.start < range.end && range.start < known.end;
        self.ranges.iter().any(has_any)
    }

    pub(in crate::log) fn insert(&mut self, mut range: Range<u64>) {
        self.ranges.retain(|known| {
            let is_apart = known.end < range.start || range.end < known.start;
            if !is_apart {
                range = known.start.min(range.start)..known.end.max(range.end);
            }
            is_apart
        });
        self.push(range);
    }

    pub(in crate::log) fn remove(&mut self, range: &Range<u64>) {
        for known in std::mem::take(&mut self.ranges) {
            self.push(known.start..known.end.min(range.start));
            self.push(known.start.max(range.end)..known.end);
        }
    }

    fn push(&mut self, range: Range<u64>) {
        if !range.is_empty() {
            self.ranges.push(range);
        }
        if self.ranges.len() > RANGES_MAX {
            self.ranges.remove(0);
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
            let (mut ranges, mut model) = (VerifiedRanges::default(), std::collections::BTreeSet::new());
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
            ranges.insert(0..10);
            ranges.begin_read(
                Version {
                    changed: (seconds, 0),
                    appended,
                },
                now,
            );
            ranges.contains(&(0..10))
        };
        assert!(is_kept(None, (1, None), LIFETIME));
        assert!(is_kept(Some(10), (2, Some(20)), LIFETIME));
        assert!(!is_kept(None, (1, None), 2 * LIFETIME));
        assert!(!is_kept(None, (2, None), LIFETIME));
        assert!(!is_kept(Some(10), (2, Some(10)), LIFETIME));
        assert!(!is_kept(Some(10), (2, None), LIFETIME));
    }
}
