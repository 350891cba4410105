//! Times and rates that threads share without a lock. Pure.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use runtime::timeline::nanos;

/// The time that intervals cover. They are added as they end, and overlaps count once.
#[derive(Debug, Default)]
pub(super) struct CoveredTime {
    total_nanos: AtomicU64,
    until_nanos: AtomicU64,
}

impl CoveredTime {
    pub(super) fn add(&self, begin: Duration, end: Duration) {
        let counted_until = self.until_nanos.fetch_max(nanos(end), Relaxed);
        let new = nanos(end).saturating_sub(nanos(begin).max(counted_until));
        self.total_nanos.fetch_add(new, Relaxed);
    }

    pub(super) fn take(&self) -> Duration {
        Duration::from_nanos(self.total_nanos.swap(0, Relaxed))
    }
}

/// The lowest of some numbers.
#[derive(Debug)]
pub(super) struct Minimum(AtomicU64);

impl Default for Minimum {
    fn default() -> Self {
        Self(u64::MAX.into())
    }
}

impl Minimum {
    pub(super) fn add(&self, value: u64) {
        if value < self.0.load(Relaxed) {
            self.0.fetch_min(value, Relaxed);
        }
    }

    pub(super) fn get(&self) -> Option<u64> {
        Some(self.0.load(Relaxed)).filter(|value| *value < u64::MAX)
    }

    pub(super) fn take(&self) -> Option<u64> {
        Some(self.0.swap(u64::MAX, Relaxed)).filter(|value| *value < u64::MAX)
    }
}

/// A positive number, or none.
#[derive(Debug, Default)]
pub(super) struct AtomicRate(AtomicU64);

impl AtomicRate {
    pub(super) fn get(&self) -> Option<f64> {
        Some(f64::from_bits(self.0.load(Relaxed))).filter(|rate| *rate > 0.0)
    }

    pub(super) fn set(&self, rate: Option<f64>) {
        self.0.store(rate.unwrap_or(0.0).to_bits(), Relaxed);
    }
}
