//! Detects a thread that makes no progress. Pure.
//!
//! It counts checks rather than time, so that a process that was paused does not take its threads for blocked.

use std::time::Duration;

use super::CHECK_INTERVAL;

#[derive(Clone, Debug, Default)]
pub(super) struct Progress {
    counter: u64,
    unchanged_for: Duration,
}

impl Progress {
    /// `counter` rises while the thread runs. Returns for how long it has not.
    pub(super) fn check(&mut self, counter: u64) -> Duration {
        self.unchanged_for = if std::mem::replace(&mut self.counter, counter) == counter {
            self.unchanged_for + CHECK_INTERVAL
        } else {
            Duration::ZERO
        };
        self.unchanged_for
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_checks_that_find_no_progress_count() {
        let mut progress = Progress::default();
        let checks = [1, 1, 1, 2, 2].map(|counter| progress.check(counter));
        assert_eq!(checks, [0, 1, 2, 0, 1].map(|count| CHECK_INTERVAL * count));
    }
}
