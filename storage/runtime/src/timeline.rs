//! The rate limiter, which threads share without a lock. Pure.
//!
//! Work reserves the time that it takes at the allowed rate. How far the reservations reach into the future is the debt
//! of a token bucket, and each caller decides how much debt it allows before it waits.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// Gives out consecutive time slots, in the order of the requests.
#[derive(Debug, Default)]
pub struct Timeline {
    free_from_nanos: AtomicU64,
}

impl Timeline {
    /// Takes the next `time`, but none beyond `end_max`. Returns its start.
    #[inline]
    pub fn reserve(&self, time: Duration, now: Duration, end_max: Duration) -> Duration {
        let advance = |free_from: u64| {
            let end = free_from.max(nanos(now)).saturating_add(nanos(time));
            end.min(nanos(end_max)).max(free_from)
        };
        Duration::from_nanos(self.free_from_nanos.update(Relaxed, Relaxed, advance)).max(now)
    }

    /// Returns `time`, but none before `end_min`.
    #[inline]
    pub fn release(&self, time: Duration, end_min: Duration) {
        self.free_from_nanos.update(Relaxed, Relaxed, |free_from| {
            let without = free_from.saturating_sub(nanos(time));
            without.max(nanos(end_min)).min(free_from)
        });
    }

    #[inline]
    pub fn free_from(&self) -> Duration {
        Duration::from_nanos(self.free_from_nanos.load(Relaxed))
    }
}

/// A timeline with a rate that may change while work waits. It has no limit until a rate is set.
#[derive(Debug, Default)]
pub struct RateLimiter {
    pub usage: Timeline,
    /// The bits of an `f64`, which is 0 if there is no limit.
    per_second: AtomicU64,
}

impl RateLimiter {
    /// If the rate rises, what is reserved beyond `paid_until` shrinks in proportion.
    pub fn set_rate(&self, per_second: f64, paid_until: Duration) {
        let before = f64::from_bits(self.per_second.swap(per_second.to_bits(), Relaxed));
        if before < per_second {
            let forgiven = self.debt(paid_until).mul_f64(1.0 - before / per_second);
            self.usage.release(forgiven, paid_until);
        }
    }

    pub fn rate(&self) -> f64 {
        match self.per_second.load(Relaxed) {
            0 => f64::INFINITY,
            bits => f64::from_bits(bits),
        }
    }

    /// How far the reservations reach beyond `now`.
    #[inline]
    pub fn debt(&self, now: Duration) -> Duration {
        self.usage.free_from().saturating_sub(now)
    }
}

/// The time that `amount` takes at a rate.
#[inline]
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the conversion saturates"
)]
pub fn time_for(amount: f64, per_second: f64) -> Duration {
    Duration::from_nanos((amount * 1e9 / per_second) as u64)
}

#[inline]
pub fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}
