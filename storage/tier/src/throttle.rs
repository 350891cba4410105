//! Throttles all transfers in one direction to a shared rate in bytes per second. Shell.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

/// A waiting transfer re-reads the rate at this interval, in case it has changed.
const STEP: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(crate) struct TransferThrottle {
    rate: AtomicU64,
    last: Mutex<Instant>,
}

impl TransferThrottle {
    pub(crate) fn unlimited() -> Self {
        Self {
            rate: AtomicU64::new(u64::MAX),
            last: Mutex::new(Instant::now()),
        }
    }

    pub(crate) fn set(&self, rate: u64) {
        self.rate.store(rate.max(1), Ordering::Relaxed);
    }

    /// Waits until the rate allows `bytes` to be transferred.
    pub(crate) async fn admit(&self, bytes: usize) {
        let mut last = self.last.lock().await;
        let takes =
            || Duration::from_micros(bytes as u64 * 1_000_000 / self.rate.load(Ordering::Relaxed));
        while let Some(left) = takes().checked_sub(last.elapsed()) {
            sleep(left.min(STEP)).await;
        }
        *last = Instant::now();
    }
}
