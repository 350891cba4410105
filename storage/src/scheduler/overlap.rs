//! Whether a store may begin a commit while earlier ones are in flight. Pure.
//!
//! With one commit in flight, an append waits half a write for the next one. Several evenly spaced commits shorten that
//! wait, unless the disk lacks the operations for them. They then queue in the disk, and even the fastest one is slow.

use std::time::Duration;

use super::queue_limit::Interval;

/// How many commits begin within the latency of the idle disk.
pub(super) const COMMITS_PER_LATENCY: u32 = 4;
/// With twice as many, the spacing stays even while some are slow, as behind the file system's own flushes.
pub(crate) const COMMITS_IN_FLIGHT_MAX: u32 = 2 * COMMITS_PER_LATENCY;
/// On a faster disk the gain is less than what the wake-ups cost.
pub(super) const LATENCY_MIN: Duration = Duration::from_micros(500);
/// A commit that takes this multiple of the idle disk's latency has lost more than overlapping gains.
const QUEUED_FACTOR: f64 = 1.5;
/// Among fewer commits, even the fastest may be slow by chance.
const COMMITS_MIN: u64 = 16;
/// The next attempt comes so late that attempts delay less than 1 % of the commits.
const PAUSE_INTERVALS: u32 = 200;

#[derive(Debug, Default)]
pub(super) struct Overlap {
    paused_intervals: u32,
}

impl Overlap {
    /// Returns whether the disk has operations to spare for the next interval.
    pub(super) fn update(&mut self, interval: Interval, idle_latency: Duration) -> bool {
        let has_queued = interval.fastest_commit > Some(idle_latency.mul_f64(QUEUED_FACTOR));
        if has_queued && interval.overlapping_commits >= COMMITS_MIN {
            self.paused_intervals = PAUSE_INTERVALS;
        }
        self.paused_intervals = self.paused_intervals.saturating_sub(1);
        self.paused_intervals == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commits_that_queue_in_the_disk_stop_overlapping_for_a_while() {
        let mut overlap = Overlap::default();
        let mut update = |fastest_micros, overlapping_commits| {
            let interval = Interval {
                fastest_commit: Some(Duration::from_micros(fastest_micros)),
                overlapping_commits,
                ..Interval::default()
            };
            overlap.update(interval, Duration::from_millis(1))
        };
        assert!(update(1400, 200));
        assert!(update(9000, 3));
        assert!(!update(1600, 200));
        assert_eq!((0..300).position(|_| update(1000, 0)), Some(198));
    }
}
