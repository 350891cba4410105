//! A quota's rate limit, which many threads share: a token bucket. Pure.
//!
//! An initial burst is throttled for as long as in Kafka. After it a client proceeds evenly, whereas Kafka's
//! windows make it stop and go.

#![expect(
    clippy::disallowed_types,
    reason = "only a fetch that its quota has refused takes the lock, for a few instructions"
)]

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use runtime::timeline::{RateLimiter, time_for};

use super::turns::Turns;

/// The longest throttle time that a response can express.
const DEBT_MAX: Duration = Duration::from_secs(i32::MAX as u64 / 1000);

#[derive(Debug, Default)]
pub struct Bucket {
    /// Its debt is the time until the bucket is full again.
    limiter: RateLimiter,
    turns: Mutex<Turns>,
}

impl Bucket {
    /// Whether the bucket is full, and so equivalent to a new one.
    pub fn is_full(&self, now: Duration) -> bool {
        self.limiter.debt(now).is_zero()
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
        let limit = limit.max(f64::EPSILON);
        bucket.limiter.set_rate(limit, now + burst);
        Self {
            bucket,
            limit,
            burst,
        }
    }

    /// Records usage, or refunds a negative amount, and returns the resulting throttle time.
    pub fn take(&self, amount: f64, now: Duration) -> Duration {
        let time = time_for(amount.abs(), self.limit);
        if amount < 0.0 {
            self.bucket.limiter.usage.release(time, now);
        } else {
            self.bucket.limiter.usage.reserve(time, now, Duration::MAX);
        }
        self.debt(now)
    }

    /// The time until usage is within the limit again.
    pub fn debt(&self, now: Duration) -> Duration {
        self.bucket.limiter.debt(now + self.burst).min(DEBT_MAX)
    }

    /// Whether a connection that has been refused since `since` is served although there is a debt.
    pub fn take_turn(&self, since: Duration, now: Duration) -> bool {
        let turns = self.bucket.turns.lock();
        let mut turns = turns.unwrap_or_else(PoisonError::into_inner);
        turns.take(since, self.debt(now), now)
    }

    /// Forgives the debt beyond one burst. For clients that are throttled for less than their debt.
    pub fn bound_debt(&self, now: Duration) {
        let end = now + 2 * self.burst;
        self.bucket.limiter.usage.release(Duration::MAX, end);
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
