//! Throttles all transfers in one direction to a shared rate in bytes per second. Shell.

use std::time::Duration;

use runtime::clock;
use runtime::timeline::{RateLimiter, time_for};
use tokio::sync::Mutex;
use tokio::time::sleep;

/// A waiting transfer re-reads the rate at this interval, in case it has changed.
const STEP: Duration = Duration::from_millis(100);

#[derive(Debug, Default)]
pub(crate) struct TransferThrottle {
    limiter: RateLimiter,
    turn: Mutex<()>,
}

#[expect(clippy::cast_precision_loss, reason = "a rate")]
impl TransferThrottle {
    pub(crate) fn set(&self, rate: u64) {
        let now = clock::monotonic();
        self.limiter.set_rate(rate.max(1) as f64, now);
    }

    /// Waits until the rate allows `bytes` to be transferred. The time since the last transfer counts toward the wait.
    pub(crate) async fn admit(&self, bytes: usize) {
        let _turn = self.turn.lock().await;
        let time = time_for(bytes as f64, self.limiter.rate());
        let earliest = clock::monotonic().saturating_sub(time);
        self.limiter.usage.reserve(time, earliest, Duration::MAX);
        let debt = || self.limiter.debt(clock::monotonic());
        while !debt().is_zero() {
            sleep(debt().min(STEP)).await;
        }
    }
}
