//! Rate-limits a log line before it is formatted, across all shards, with atomic counters and no lock. Pure.
//!
//! `repeats` limits all lines, but only after they were formatted and queued. A statement that every request or every
//! partition can trigger checks a `LineLimit` instead, and has the field `suppressed_lines`.

use std::sync::atomic::{AtomicU64, Ordering};

/// The field for [`LineLimit::take_suppressed`]. A statement that has it is not limited again.
pub(super) const SUPPRESSED_FIELD: &str = "suppressed_lines";

#[derive(Debug)]
pub struct LineLimit {
    lines_max: u64,
    period_seconds: u64,
    /// The number of the current period.
    period: AtomicU64,
    lines: AtomicU64,
    suppressed: AtomicU64,
}

impl LineLimit {
    pub const fn new(per_second_max: u64) -> Self {
        Self::per_period(per_second_max, 1)
    }

    pub const fn per_period(lines_max: u64, period_seconds: u64) -> Self {
        Self {
            lines_max,
            period_seconds,
            period: AtomicU64::new(0),
            lines: AtomicU64::new(0),
            suppressed: AtomicU64::new(0),
        }
    }

    /// Returns the number of lines suppressed since the last call, if there were any.
    pub fn take_suppressed(&self) -> Option<u64> {
        Some(self.suppressed.swap(0, Ordering::Relaxed)).filter(|count| *count > 0)
    }

    /// Whether another line may be logged in this second. If not, it is counted as suppressed.
    pub fn try_acquire_line(&self, second: u64) -> bool {
        let period = second / self.period_seconds;
        if self.period.swap(period, Ordering::Relaxed) != period {
            self.lines.store(0, Ordering::Relaxed);
        }
        let takes = self.lines.fetch_add(1, Ordering::Relaxed) < self.lines_max;
        if !takes {
            self.suppressed.fetch_add(1, Ordering::Relaxed);
        }
        takes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_has_few_lines_and_the_rest_is_counted() {
        let log = LineLimit::new(10);
        let told = |second| (0..25).filter(|_| log.try_acquire_line(second)).count();
        assert_eq!([told(7), told(8)], [10, 10]);
        assert_eq!(
            [log.take_suppressed(), log.take_suppressed()],
            [Some(30), None]
        );
    }
}
