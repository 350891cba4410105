//! A rate limit shared by many threads: a token bucket in one atomic value, which is the time at which all usage so
//! far is paid off. Pure.
//!
//! An initial burst is throttled for as long as in Kafka. After it a client proceeds evenly, whereas Kafka's
//! windows make it stop and go.

#![expect(
    clippy::disallowed_types,
    reason = "only a fetch that its quota has refused takes the lock, for a few instructions"
)]

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use super::turns::Turns;

/// Both numbers are the bits of an `f64`.
#[derive(Debug)]
pub struct Bucket {
    /// In seconds of the monotonic clock.
    paid_until: AtomicU64,
    /// The limit that was last applied to the bucket.
    limit: AtomicU64,
    turns: Mutex<Turns>,
}

impl Default for Bucket {
    fn default() -> Self {
        Self {
            paid_until: f64::MIN.to_bits().into(),
            limit: 0.into(),
            turns: Mutex::default(),
        }
    }
}

impl Bucket {
    fn paid_until(&self) -> f64 {
        f64::from_bits(self.paid_until.load(Relaxed))
    }

    fn change(&self, change: impl Fn(f64) -> f64) {
        self.paid_until.update(Relaxed, Relaxed, |bits| {
            change(f64::from_bits(bits)).to_bits()
        });
    }

    /// Whether the bucket is full, and so equivalent to a new one.
    pub fn is_full(&self, burst: Duration, now: Duration) -> bool {
        self.paid_until() <= now.as_secs_f64() - burst.as_secs_f64()
    }
}

#[derive(Clone, Debug)]
pub struct Rate {
    bucket: Arc<Bucket>,
    /// The allowed amount per second.
    pub limit: f64,
    /// Unused quota accumulates for at most this long.
    burst: Duration,
}

impl Rate {
    /// If the limit is higher than the bucket's previous one, the existing debt shrinks in proportion.
    pub fn new(bucket: Arc<Bucket>, limit: f64, burst: Duration, now: Duration) -> Self {
        let (limit, now) = (limit.max(f64::EPSILON), now.as_secs_f64());
        let before = f64::from_bits(bucket.limit.swap(limit.to_bits(), Relaxed));
        if before < limit {
            bucket.change(|paid| paid.min(now + (paid - now).max(0.0) * before / limit));
        }
        Self {
            bucket,
            limit,
            burst,
        }
    }

    /// Records usage, and returns the resulting throttle time.
    pub fn take(&self, amount: f64, now: Duration) -> Duration {
        let earliest = now.as_secs_f64() - self.burst.as_secs_f64();
        self.bucket
            .change(|paid| paid.max(earliest) + amount / self.limit);
        self.debt(now)
    }

    /// The time until usage is within the limit again, capped at what a response can express.
    pub fn debt(&self, now: Duration) -> Duration {
        let seconds = self.bucket.paid_until() - now.as_secs_f64();
        Duration::from_secs_f64(seconds.clamp(0.0, f64::from(i32::MAX / 1000)))
    }

    /// Whether a connection that has been refused since `since` is served although there is a debt.
    pub fn take_turn(&self, since: Duration, now: Duration) -> bool {
        let turns = self.bucket.turns.lock();
        let mut turns = turns.unwrap_or_else(PoisonError::into_inner);
        turns.take(since, self.debt(now), now)
    }

    /// Forgives the debt beyond one burst. For clients that are throttled for less than their debt.
    pub fn bound_debt(&self, now: Duration) {
        self.bucket
            .change(|paid| paid.min((now + self.burst).as_secs_f64()));
    }
}

/// Converts a debt to a response's `throttle_time_ms`, rounding up.
pub fn throttle_time_ms(debt: Duration) -> i32 {
    i32::try_from(debt.as_micros().div_ceil(1000)).unwrap_or(i32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const BURST: Duration = Duration::from_secs(10);

    #[test]
    fn a_burst_is_free_and_the_excess_is_throttled() {
        let at = Duration::from_secs;
        let rate = Rate::new(Arc::default(), 100_000.0, BURST, at(0));
        assert_eq!(rate.take(1_500_000.0, at(0)), at(5));
        assert_eq!(rate.take(100_000.0, at(5)), at(1));
        assert_eq!(rate.take(1_400_000.0, at(500)), at(4));
        let changed =
            |limit| Rate::new(Arc::clone(&rate.bucket), limit, BURST, at(500)).debt(at(500));
        assert_eq!([changed(400_000.0), changed(1.0)], [at(1), at(1)]);
    }

    #[test]
    fn threads_lose_no_count_and_no_limit_overflows() {
        let rate = Rate::new(Arc::default(), 1.0, BURST, Duration::ZERO);
        std::thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| {
                    for _ in 0..10_000 {
                        rate.take(1.0, Duration::ZERO);
                    }
                });
            }
        });
        assert_eq!(rate.debt(Duration::ZERO), Duration::from_secs(39_990));
        for limit in [0.0, -1.0, f64::NAN, f64::MIN_POSITIVE] {
            assert!(
                throttle_time_ms(Rate::new(Arc::default(), limit, BURST, BURST).take(1e9, BURST))
                    > 0
            );
        }
    }
}
