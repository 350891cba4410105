//! Which part of a log is compacted, when, and which of its segments become one. Pure; Kafka's
//! rules: whole sealed segments below the last stable offset, not younger than
//! `min.compaction.lag.ms`, when enough of the log is dirty or a record is older than
//! `max.compaction.lag.ms`.

use super::clean::CleanLimits;
use crate::log::indexes::index::ENTRY_BYTES;

/// The properties of a sealed segment that the plan needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Candidate {
    pub base_offset: i64,
    /// The offset after its last one.
    pub end_offset: i64,
    pub bytes: u64,
    /// The largest timestamp of its records.
    pub max_timestamp: i64,
    /// The timestamp of its first batch.
    pub first_timestamp: i64,
}

/// The settings that determine when a log is compacted.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Lags {
    pub min_compaction_lag_ms: i64,
    pub max_compaction_lag_ms: i64,
    pub min_cleanable_dirty_ratio: f64,
}

/// What could be compacted of a log.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Cleanable {
    /// Its dirty part, by offset.
    pub first_dirty: i64,
    pub end_offset: i64,
    /// The number of cleanable segments, from the first one on.
    pub segments_count: usize,
    /// Dirty bytes to all bytes before `end_offset`.
    pub dirty_ratio: f64,
    /// Whether a record has exceeded `max.compaction.lag.ms`.
    pub is_overdue: bool,
}

impl Cleanable {
    /// Whether it is worth a round.
    #[must_use]
    pub fn is_due(&self, lags: &Lags) -> bool {
        self.is_overdue || self.dirty_ratio > lags.min_cleanable_dirty_ratio
    }
}

/// The cleanable part of a log; `sealed` are its sealed segments, oldest first.
#[must_use]
pub fn cleanable(
    sealed: &[Candidate],
    first_dirty: i64,
    last_stable_offset: i64,
    lags: &Lags,
    now_ms: i64,
) -> Option<Cleanable> {
    let first_dirty = first_dirty.max(sealed.first()?.base_offset);
    let settled_before = now_ms.saturating_sub(lags.min_compaction_lag_ms);
    let too_young = |segment: &&Candidate| {
        let is_dirty = segment.end_offset > first_dirty;
        let young = lags.min_compaction_lag_ms > 0 && segment.max_timestamp > settled_before;
        segment.end_offset > last_stable_offset || (is_dirty && young)
    };
    let segments_count = sealed
        .iter()
        .take_while(|segment| !too_young(segment))
        .count();
    let segments = &sealed[..segments_count];
    let is_dirty = |segment: &&Candidate| segment.end_offset > first_dirty;
    let end_offset = segments.last().filter(is_dirty)?.end_offset;
    let dirty: u64 = segments.iter().filter(is_dirty).map(|one| one.bytes).sum();
    let all: u64 = segments.iter().map(|one| one.bytes).sum();
    let timestamps = sealed
        .iter()
        .filter(is_dirty)
        .map(|one| one.first_timestamp);
    let waited = now_ms.saturating_sub(timestamps.min()?);
    Some(Cleanable {
        first_dirty,
        end_offset,
        segments_count,
        dirty_ratio: ratio(dirty, all),
        is_overdue: waited > lags.max_compaction_lag_ms,
    })
}

#[expect(clippy::cast_precision_loss, reason = "a ratio")]
fn ratio(part: u64, whole: u64) -> f64 {
    if whole == 0 {
        return 0.0;
    }
    part as f64 / whole as f64
}

/// The output segment so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OutputSegment {
    pub base_offset: i64,
    pub bytes: u64,
}

impl OutputSegment {
    /// Whether a segment that retains at most `bytes` still fits into this one, given the limits on
    /// segment size, index size and relative offset.
    #[must_use]
    pub fn takes(&self, next: &Candidate, bytes: u64, limits: &CleanLimits) -> bool {
        let all = self.bytes + bytes;
        let entries = all / limits.index_interval_bytes.max(1);
        all <= limits.segment_bytes
            && entries * ENTRY_BYTES as u64 <= limits.index_bytes_max
            && next.end_offset - self.base_offset <= i64::from(i32::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LAGS: Lags = Lags {
        min_compaction_lag_ms: 0,
        max_compaction_lag_ms: i64::MAX,
        min_cleanable_dirty_ratio: 0.5,
    };

    /// Segments of ten offsets and these bytes; the timestamps are the base and end offsets.
    fn log(bytes: &[u64]) -> Vec<Candidate> {
        let one = |(at, bytes): (i64, &u64)| Candidate {
            base_offset: at * 10,
            end_offset: at * 10 + 10,
            bytes: *bytes,
            max_timestamp: at * 10 + 10,
            first_timestamp: at * 10,
        };
        (0..).zip(bytes).map(one).collect()
    }

    #[test]
    fn the_dirty_ratio_is_relative_to_all_segments() {
        let found = cleanable(&log(&[100, 100, 200]), 10, 99, &LAGS, 1_000).unwrap();
        assert_eq!(
            (found.first_dirty, found.end_offset, found.segments_count),
            (10, 30, 3)
        );
        assert!((found.dirty_ratio - 0.75).abs() < 1e-9 && found.is_due(&LAGS));
        let found = cleanable(&log(&[100, 100, 100, 50]), 30, 99, &LAGS, 1_000).unwrap();
        assert!(!found.is_due(&LAGS));
        assert!(cleanable(&log(&[100, 100]), 20, 99, &LAGS, 1_000).is_none());
        assert!(cleanable(&[], 0, 99, &LAGS, 1_000).is_none());
    }

    #[test]
    fn undecided_transactions_are_not_compacted() {
        let found = cleanable(&log(&[100, 100, 200]), 0, 29, &LAGS, 1_000).unwrap();
        assert_eq!((found.end_offset, found.segments_count), (20, 2));
        assert!(cleanable(&log(&[100]), 0, 9, &LAGS, 1_000).is_none());
    }

    #[test]
    fn records_within_the_minimum_lag_are_not_compacted() {
        let lags = Lags {
            min_compaction_lag_ms: 980,
            ..LAGS
        };
        let found = cleanable(&log(&[100, 100, 200]), 0, 99, &lags, 1_000).unwrap();
        assert_eq!(found.end_offset, 20);
    }

    #[test]
    fn a_record_that_waits_too_long_is_overdue() {
        let lags = Lags {
            max_compaction_lag_ms: 900,
            min_cleanable_dirty_ratio: 1.0,
            ..LAGS
        };
        let is_due = |log: &[Candidate], first_dirty, now_ms| {
            let found = cleanable(log, first_dirty, 99, &lags, now_ms);
            found.unwrap().is_due(&lags)
        };
        let mut log = log(&[100, 100, 100]);
        assert!(is_due(&log, 0, 901) && !is_due(&log, 0, 900));
        assert!(is_due(&log, 10, 911) && !is_due(&log, 10, 910));
        log[2].first_timestamp = 5;
        assert!(is_due(&log, 10, 906), "the oldest segment is not the first");
    }

    #[test]
    fn the_start_of_the_log_may_have_passed_the_first_dirty_offset() {
        let log = &log(&[100, 100, 100])[2..];
        assert_eq!(cleanable(log, 5, 99, &LAGS, 0).unwrap().first_dirty, 20);
    }

    #[test]
    fn small_segments_become_one() {
        let limits = CleanLimits {
            segment_bytes: 100,
            index_interval_bytes: 10,
            index_bytes_max: 8 * ENTRY_BYTES as u64,
            key_bytes_max: 0,
            key_load_factor: 0.9,
            bytes_per_second: f64::MAX,
        };
        let next = log(&[40, 40])[1];
        let output = |base_offset, bytes| OutputSegment { base_offset, bytes };
        assert!(output(0, 40).takes(&next, 40, &limits));
        assert!(!output(0, 50).takes(&next, 40, &limits), "too many entries");
        let wide = CleanLimits {
            index_bytes_max: u64::MAX,
            ..limits
        };
        assert!(output(0, 60).takes(&next, 40, &wide));
        assert!(!output(0, 61).takes(&next, 40, &wide), "too many bytes");
        assert!(!output(-i64::from(i32::MAX), 0).takes(&next, 0, &wide));
    }
}
