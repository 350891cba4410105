//! Spreads the closing of connections over time. Pure.
//!
//! A client that exits may close thousands of connections, and requests must not wait behind those.

use std::time::Duration;

use runtime::timeline::Timeline;

/// Closing a connection takes about a quarter of this.
const INTERVAL: Duration = Duration::from_micros(200);
/// The connections of this much time close at once, because each counts toward the connection limits until then.
const BURST: Duration = Duration::from_millis(10);
/// A connection that would wait longer closes at once, which bounds the number of those that wait.
const DELAY_MAX: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct CloseRate(Timeline);

impl CloseRate {
    /// Returns when a connection should close, unless that is now.
    pub(super) fn reserve(&self, now: Duration) -> Option<Duration> {
        if self.0.free_from() + INTERVAL > now + BURST + DELAY_MAX {
            return None;
        }
        let end = self.0.reserve(INTERVAL, now, Duration::MAX) + INTERVAL;
        let due = end.saturating_sub(BURST);
        (due > now).then_some(due)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_few_close_at_once_and_a_bounded_number_waits() {
        let rate = CloseRate::default();
        for now in [Duration::ZERO, 2 * DELAY_MAX] {
            assert!((0..50).all(|_| rate.reserve(now).is_none()));
            let waiting = (0..10_000).filter_map(|_| rate.reserve(now));
            assert!(waiting.eq((1..=5000).map(|place| now + place * INTERVAL)));
        }
    }
}
