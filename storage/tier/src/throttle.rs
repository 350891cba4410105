//! Throttles all transfers in one direction to a shared rate in bytes per second. Shell.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use runtime::clock;
use runtime::timeline::{Timeline, time_for};
use tokio::time::sleep;

/// A waiting transfer re-reads the rate at this interval, in case it has changed.
const STEP: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(crate) struct TransferThrottle {
    rate: AtomicU64,
    transfers: Timeline,
}

impl TransferThrottle {
    pub(crate) fn unlimited() -> Self {
        Self {
            rate: AtomicU64::new(u64::MAX),
            transfers: Timeline::default(),
        }
    }

    /// A new rate cancels the reservations, and the waiting transfers make new ones.
    pub(crate) fn set(&self, rate: u64) {
        if self.rate.swap(rate.max(1), Ordering::Relaxed) != rate.max(1) {
            self.transfers.release(Duration::MAX, clock::monotonic());
        }
    }

    /// Waits until the rate allows `bytes` to be transferred. The time since the last transfer counts toward the wait.
    #[expect(clippy::cast_precision_loss, reason = "a rate")]
    pub(crate) async fn admit(&self, bytes: usize) {
        loop {
            let rate = self.rate.load(Ordering::Relaxed);
            let time = time_for(bytes as f64, rate as f64);
            let earliest = clock::monotonic().saturating_sub(time);
            let due = self.transfers.reserve(time, earliest, Duration::MAX) + time;
            while self.rate.load(Ordering::Relaxed) == rate {
                match due.saturating_sub(clock::monotonic()) {
                    Duration::ZERO => return,
                    left => sleep(left.min(STEP)).await,
                }
            }
        }
    }
}
