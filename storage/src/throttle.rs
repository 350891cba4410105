//! Throttles background work to its configured rate, and to what producers leave of the disk. Shell.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use runtime::timeline::{Timeline, time_for};
use runtime::{clock, tasks};

use crate::pacing::DiskPacer;

/// How far the work may run ahead of its rate before it sleeps.
const AHEAD: Duration = Duration::from_millis(20);

/// Throttled work notices a change of its rate after this time at the latest.
const SLEEP_MAX: Duration = Duration::from_millis(250);

/// Work on small batches reports to the disk's pacer in steps of this size.
const REPORTED_BYTES_MIN: usize = 1024 * 1024;

/// Accounts for bytes of background work, and waits for its next turn on the disk.
pub async fn yield_to_producers(disk: &DiskPacer, bytes: usize) {
    let delay = background_delay(disk, bytes);
    if !delay.is_zero() {
        tasks::sleep(delay).await;
    }
}

/// The wait of [`yield_to_producers`], for a thread with another timer.
pub fn background_delay(disk: &DiskPacer, bytes: usize) -> Duration {
    let now = clock::monotonic();
    disk.reserve_background(bytes, now) - now
}

/// Bytes per second, at least 1. A clone on another thread can change it while the work runs.
#[derive(Debug, Clone)]
pub struct SharedRate(Arc<AtomicU64>);

impl SharedRate {
    #[must_use]
    pub fn new(bytes_per_second: f64) -> Self {
        Self(Arc::new(AtomicU64::new(bytes_per_second.to_bits())))
    }

    pub fn set(&self, bytes_per_second: f64) {
        self.0.store(bytes_per_second.to_bits(), Ordering::Relaxed);
    }

    fn get(&self) -> f64 {
        f64::from_bits(self.0.load(Ordering::Relaxed)).max(1.0)
    }
}

/// A rate limiter for one run of background work.
#[derive(Debug)]
pub struct Throttle {
    rate: SharedRate,
    /// The value of `rate` since `begun`.
    bytes_per_second: f64,
    begun: Duration,
    spent: Timeline,
    /// Bytes that have not been reported to the disk's pacer.
    unreported: usize,
}

impl Throttle {
    #[must_use]
    pub fn new(rate: SharedRate) -> Self {
        Self {
            bytes_per_second: rate.get(),
            rate,
            begun: clock::monotonic(),
            spent: Timeline::default(),
            unreported: 0,
        }
    }

    /// Accounts for `bytes`, and sleeps if the work is ahead of its rate, which `sharers` runs share.
    #[expect(clippy::cast_precision_loss, reason = "a rate")]
    pub async fn spend(&mut self, disk: &DiskPacer, bytes: usize, sharers: usize) {
        self.unreported += bytes;
        if self.unreported >= REPORTED_BYTES_MIN {
            yield_to_producers(disk, std::mem::take(&mut self.unreported)).await;
        }
        let time = time_for(bytes.saturating_mul(sharers) as f64, self.bytes_per_second);
        self.spent.reserve(time, self.begun, Duration::MAX);
        while let Some(ahead) = self.ahead() {
            tasks::sleep(ahead.min(SLEEP_MAX)).await;
        }
    }

    /// How far the work is ahead of its rate, if that is too far. A new rate starts without debt or credit.
    fn ahead(&mut self) -> Option<Duration> {
        let rate = self.rate.get();
        let now = clock::monotonic();
        if rate.to_bits() != self.bytes_per_second.to_bits() {
            self.bytes_per_second = rate;
            self.begun = now;
            self.spent.release(Duration::MAX, now);
        }
        Some(self.spent.free_from().saturating_sub(now)).filter(|ahead| *ahead > AHEAD)
    }
}
