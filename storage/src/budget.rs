//! Throttles background work to its configured rate, and to what producers leave of the disk. Shell.

use std::time::Duration;

use runtime::{clock, tasks};

use crate::pacing::DiskPacer;

/// How far the work may run ahead of its rate before it sleeps.
const AHEAD: Duration = Duration::from_millis(20);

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

/// A rate limiter for one run of background work.
#[derive(Debug)]
pub struct Budget {
    bytes_per_second: f64,
    begun: Duration,
    spent: f64,
    /// Bytes that have not been reported to the disk's pacer.
    unreported: usize,
}

impl Budget {
    #[must_use]
    pub fn new(bytes_per_second: f64) -> Self {
        Self {
            bytes_per_second: bytes_per_second.max(1.0),
            begun: clock::monotonic(),
            spent: 0.0,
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
        self.spent += bytes.saturating_mul(sharers) as f64;
        let due = Duration::try_from_secs_f64(self.spent / self.bytes_per_second);
        let due = self.begun.saturating_add(due.unwrap_or(Duration::MAX));
        let ahead = due.saturating_sub(clock::monotonic());
        if ahead > AHEAD {
            tasks::sleep(ahead).await;
        }
    }
}
