//! Times and rates that threads share without a lock. Pure.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// Gives out consecutive time slots, in the order of the requests.
#[derive(Debug, Default)]
pub(super) struct Timeline {
    free_from_nanos: AtomicU64,
}

impl Timeline {
    /// Takes the next `time`, but none beyond `end_max`. Returns its start.
    pub(super) fn reserve(&self, time: Duration, now: Duration, end_max: Duration) -> Duration {
        let advance = |free_from: u64| {
            let end = free_from.max(nanos(now)).saturating_add(nanos(time));
            end.min(nanos(end_max)).max(free_from)
        };
        Duration::from_nanos(self.free_from_nanos.update(Relaxed, Relaxed, advance)).max(now)
    }

    /// Returns `time`, but none before `end_min`.
    pub(super) fn release(&self, time: Duration, end_min: Duration) {
        self.free_from_nanos.update(Relaxed, Relaxed, |free_from| {
            let without = free_from.saturating_sub(nanos(time));
            without.max(nanos(end_min)).min(free_from)
        });
    }

    pub(super) fn free_from(&self) -> Duration {
        Duration::from_nanos(self.free_from_nanos.load(Relaxed))
    }
}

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

pub(super) fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}
