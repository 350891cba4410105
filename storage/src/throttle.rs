//! Throttles background work to its configured rate, and to what producers leave of the disk. Shell.

use std::sync::Arc;
use std::time::Duration;

use runtime::timeline::{RateLimiter, time_for};
use runtime::{clock, tasks};

use crate::scheduler::DiskScheduler;

/// How far the work may run ahead of its rate before it sleeps.
const AHEAD: Duration = Duration::from_millis(20);

/// Work that has fallen behind its rate may catch up by this much.
const BEHIND: Duration = Duration::from_secs(1);

/// Throttled work notices a change of its rate after this time at the latest.
const SLEEP_MAX: Duration = Duration::from_millis(250);

/// Work on small batches reports to the disk's scheduler in steps of this size.
const REPORTED_BYTES_MIN: usize = 1024 * 1024;

/// Accounts for bytes of background work, and waits for its next turn on the disk.
pub async fn yield_to_producers(disk: &DiskScheduler, bytes: usize) {
    let delay = background_delay(disk, bytes);
    if !delay.is_zero() {
        tasks::sleep(delay).await;
    }
}

/// The wait of [`yield_to_producers`], for a thread with another timer.
pub fn background_delay(disk: &DiskScheduler, bytes: usize) -> Duration {
    let now = clock::monotonic();
    disk.reserve_background(bytes, now) - now
}

/// The bytes per second of one run, at least 1. A clone on another thread can change it while the work runs.
#[derive(Debug, Clone)]
pub struct SharedRate(Arc<RateLimiter>);

impl SharedRate {
    #[must_use]
    pub fn new(bytes_per_second: f64) -> Self {
        let rate = Self(Arc::default());
        rate.set(bytes_per_second);
        rate
    }

    pub fn set(&self, bytes_per_second: f64) {
        let now = clock::monotonic();
        self.0.set_rate(bytes_per_second.max(1.0), now);
    }
}

/// A rate limiter for one run of background work.
#[derive(Debug)]
pub struct Throttle {
    limiter: Arc<RateLimiter>,
    begun: Duration,
    /// Bytes that have not been reported to the disk's scheduler.
    unreported: usize,
}

impl Throttle {
    #[must_use]
    pub fn new(rate: SharedRate) -> Self {
        Self {
            limiter: rate.0,
            begun: clock::monotonic(),
            unreported: 0,
        }
    }

    /// Accounts for `bytes`, and sleeps if the work is ahead of its rate, which `sharers` runs share.
    #[expect(clippy::cast_precision_loss, reason = "a rate")]
    pub async fn spend(&mut self, disk: &DiskScheduler, bytes: usize, sharers: usize) {
        self.unreported += bytes;
        if self.unreported >= REPORTED_BYTES_MIN {
            yield_to_producers(disk, std::mem::take(&mut self.unreported)).await;
        }
        let time = time_for(bytes.saturating_mul(sharers) as f64, self.limiter.rate());
        let mut now = clock::monotonic();
        let earliest = now.saturating_sub(BEHIND).max(self.begun);
        self.limiter.usage.reserve(time, earliest, Duration::MAX);
        while self.limiter.debt(now) > AHEAD {
            tasks::sleep(self.limiter.debt(now).min(SLEEP_MAX)).await;
            now = clock::monotonic();
        }
    }
}
