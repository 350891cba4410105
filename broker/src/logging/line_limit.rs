//! Bounds the log lines that clients can bring about, over all shards: plain counters, no lock. Pure.

use std::sync::atomic::{AtomicU64, Ordering};

#[derive(Debug)]
pub(crate) struct LineLimit {
    a_second_max: u64,
    second: AtomicU64,
    lines: AtomicU64,
    untold: AtomicU64,
}

impl LineLimit {
    pub(crate) const fn new(a_second_max: u64) -> Self {
        Self {
            a_second_max,
            second: AtomicU64::new(0),
            lines: AtomicU64::new(0),
            untold: AtomicU64::new(0),
        }
    }

    /// How many got no line since this was last asked.
    pub(crate) fn take_untold(&self) -> u64 {
        self.untold.swap(0, Ordering::Relaxed)
    }

    /// Whether there is a line left in this second; counts what gets none.
    pub(crate) fn takes_line(&self, second: u64) -> bool {
        if self.second.swap(second, Ordering::Relaxed) != second {
            self.lines.store(0, Ordering::Relaxed);
        }
        let takes = self.lines.fetch_add(1, Ordering::Relaxed) < self.a_second_max;
        if !takes {
            self.untold.fetch_add(1, Ordering::Relaxed);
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
        let told = |second| (0..25).filter(|_| log.takes_line(second)).count();
        assert_eq!([told(7), told(8)], [10, 10]);
        assert_eq!(log.untold.load(Ordering::Relaxed), 30);
    }
}
