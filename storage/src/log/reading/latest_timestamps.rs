//! Speeds up timestamp lookups by tracking the sealed segments whose largest timestamp exceeds that
//! of all earlier segments. The first segment with a timestamp at or after a given one is always
//! among these, so the others need not be examined. Pure.

use crate::log::Generation;

/// The running maximum of the timestamps of a log's sealed segments.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(crate) struct LatestTimestamps {
    /// Pairs of base offset and largest timestamp, both increasing.
    rises: Vec<(i64, i64)>,
    /// The segments recorded so far cover the offsets `begin..end`.
    begin: i64,
    end: i64,
    /// The log's generation when these were recorded.
    generation: Generation,
}

impl LatestTimestamps {
    /// Forgets all segments if the log's first base offset or its generation has changed.
    pub(crate) fn reset_if_changed(&mut self, begin: i64, generation: Generation) {
        if self.begin != begin || self.generation != generation {
            *self = Self {
                rises: Vec::new(),
                begin,
                end: begin,
                generation,
            };
        }
    }

    /// The base offset of the next segment to record.
    pub(crate) fn end(&self) -> i64 {
        self.end
    }

    /// Records the next segment's end offset and its largest timestamp, if any.
    pub(crate) fn note(&mut self, end_offset: i64, max_timestamp: Option<i64>) {
        if let Some(max) = max_timestamp
            && self.rises.last().is_none_or(|(_, before)| max > *before)
        {
            self.rises.push((self.end, max));
        }
        self.end = end_offset;
    }

    /// The first recorded segment with a timestamp of at least `timestamp`, if any.
    pub(crate) fn first_with(&self, timestamp: i64) -> Option<i64> {
        let above = self.rises.partition_point(|(_, max)| *max < timestamp);
        self.rises.get(above).map(|(base, _)| *base)
    }

    /// The largest timestamp of all recorded segments.
    pub(crate) fn max(&self) -> Option<i64> {
        self.rises.last().map(|(_, max)| *max)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_segment_found_is_the_first_of_all(
            segments in prop::collection::vec(prop::option::weighted(0.9, 0..40_i64), 0..60),
            begin in 0..9_i64,
            timestamp in -1..42_i64,
        ) {
            let mut latest = LatestTimestamps::default();
            latest.reset_if_changed(begin, Generation::default());
            for max in &segments {
                latest.note(latest.end() + 10, *max);
            }
            let at = segments.iter().position(|max| max.is_some_and(|max| max >= timestamp));
            let base = at.map(|at| begin + 10 * i64::try_from(at).unwrap());
            prop_assert_eq!(latest.first_with(timestamp), base);
            prop_assert_eq!(latest.max(), segments.iter().copied().max().flatten());
        }
    }
}
