//! Rate-limits the log lines that clients can cause, across all shards, with atomic counters and no lock. Pure.

use std::sync::atomic::{AtomicU64, Ordering};

#[derive(Debug)]
pub struct LineLimit {
    per_second_max: u64,
    second: AtomicU64,
    lines: AtomicU64,
    suppressed: AtomicU64,
}

impl LineLimit {
    pub const fn new(per_second_max: u64) -> Self {
        Self {
            per_second_max,
            second: AtomicU64::new(0),
            lines: AtomicU64::new(0),
            suppressed: AtomicU64::new(0),
        }
    }

    /// Returns the number of lines suppressed since the last call.
    pub fn take_suppressed(&self) -> u64 {
        self.suppressed.swap(0, Ordering::Relaxed)
    }

    /// Whether another line may be logged in this second. If not, it is counted as suppressed.
    pub fn try_acquire_line(&self, second: u64) -> bool {
        if self.second.swap(second, Ordering::Relaxed) != second {
            self.lines.store(0, Ordering::Relaxed);
        }
        let takes = self.lines.fetch_add(1, Ordering::Relaxed) < self.per_second_max;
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
        assert_eq!(log.suppressed.load(Ordering::Relaxed), 30);
    }
}
