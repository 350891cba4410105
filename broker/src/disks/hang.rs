//! Detects a write that never completes. Pure.
//!
//! It counts checks rather than time, so that a paused process does not mistake its disk for hung.

use std::cell::Cell;

/// A write that takes this long delays clients as much as a leader election.
const STALL_SECONDS: u64 = 5;

#[derive(Debug)]
pub(super) struct HangDetector {
    timeout_seconds: u64,
    /// The write that was in flight at the last check.
    write: Cell<Option<u64>>,
    /// How many later checks have seen the same write.
    seconds: Cell<u64>,
}

impl HangDetector {
    pub(super) fn new(timeout_ms: u64) -> Self {
        Self {
            timeout_seconds: timeout_ms.div_ceil(1_000).max(1),
            write: Cell::default(),
            seconds: Cell::default(),
        }
    }

    /// `write` identifies the write that is in flight now.
    pub(super) fn on_second_elapsed(&self, write: Option<u64>) {
        let is_same = self.write.replace(write) == write && write.is_some();
        let seconds = if is_same { self.seconds.get() + 1 } else { 0 };
        self.seconds.set(seconds);
    }

    pub(super) fn is_hung(&self) -> bool {
        self.seconds.get() >= self.timeout_seconds
    }

    pub(super) fn is_stalled(&self) -> bool {
        self.seconds.get() >= STALL_SECONDS
    }

    /// Whether the write has been in flight for half of the timeout.
    pub(super) fn is_slow(&self) -> bool {
        self.seconds.get() >= self.timeout_seconds.div_ceil(2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_write_that_outlasts_the_timeout_is_a_hang() {
        let detector = HangDetector::new(2_000);
        let idle_then_busy = [
            None,
            None,
            None,
            Some(1),
            Some(2),
            Some(2),
            Some(3),
            Some(3),
        ];
        for write in idle_then_busy {
            detector.on_second_elapsed(write);
            assert!(!detector.is_hung());
        }
        detector.on_second_elapsed(Some(3));
        assert!(detector.is_hung());
        detector.on_second_elapsed(Some(4));
        assert!(!detector.is_hung());
    }
}
