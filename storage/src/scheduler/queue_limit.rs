//! How many bytes all shards together may have in flight to a disk: as few as keep it busy. Pure.
//!
//! Journal commits show how long the disk's queue is. One that takes about as long as on the idle disk has found the queue
//! nearly empty. The limit rises while that is common, because the disk could then run out of work, and falls otherwise.
//! A pause of the disk or of a shard only makes some commits slow, so it hardly lowers the limit.

use std::time::Duration;

/// Two writes of the size that cloud volumes count as one operation.
const BYTES_MIN: f64 = 512.0 * 1024.0;
const BYTES_INITIAL: f64 = 4.0 * BYTES_MIN;
/// The disk has at least this much work, so that it stays busy during a long turn or the page faults of a shard.
const WORK_TIME_MIN: Duration = Duration::from_millis(10);
/// A commit is fast if it takes no longer than twice the idle disk's latency, plus this.
const QUEUE_TIME: Duration = Duration::from_millis(3);
/// The limit is steady when this part of the time of commits is that of fast ones.
const FAST_SHARE: f64 = 0.25;
/// The limit changes in one interval by this multiple of the difference from that share.
const GAIN: f64 = 0.4;
/// Stalled shards keep what they have in flight. So while nothing completes, the limit rises by this part in each interval
/// after the first, for at most so many. The rise stays only if a fast commit then shows that the disk did not hang.
const RISE_IN_SILENCE: f64 = 0.75;
const SILENT_INTERVALS_MAX: u8 = 64;
/// The idle disk's latency rises by this factor in an interval, so a single slow commit does not count.
const LATENCY_GROWTH: f64 = 1.02;
/// Commits that keep taking this long are too rare for such small steps, and overlapping does not explain them.
pub(super) const VERY_SLOW: Duration = Duration::from_millis(100);
/// Each of them lowers the limit, or else raises the idle disk's latency, by this factor.
const VERY_SLOW_STEP: f64 = 4.0;

/// What all shards have seen in one interval.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Interval {
    pub(super) bytes_per_second: f64,
    /// At least half of the limit was in flight.
    pub(super) was_used: bool,
    /// The sums of the latencies of the fast commits and of the others.
    pub(super) fast_time: Duration,
    pub(super) slow_time: Duration,
    pub(super) fastest_commit: Option<Duration>,
    /// The commits that began while their store had another in flight.
    pub(super) overlapping_commits: u64,
}

#[derive(Debug)]
pub(super) struct QueueLimit {
    bytes: f64,
    is_at_minimum: bool,
    pub(super) idle_latency: Option<Duration>,
    silent_intervals: u8,
    /// Of the last interval that had one.
    fastest_commit: Duration,
}

impl Default for QueueLimit {
    fn default() -> Self {
        Self {
            bytes: BYTES_INITIAL,
            is_at_minimum: false,
            idle_latency: None,
            silent_intervals: 0,
            fastest_commit: Duration::ZERO,
        }
    }
}

impl QueueLimit {
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a bounded multiple of the bytes that were in flight"
    )]
    pub(super) fn bytes(&self) -> u64 {
        self.raised_bytes() as u64
    }

    fn raised_bytes(&self) -> f64 {
        let rises = self.silent_intervals.saturating_sub(1);
        self.bytes * (1.0 + RISE_IN_SILENCE * f64::from(rises))
    }

    /// The highest latency of a fast commit.
    pub(super) fn fast_latency(&self) -> Duration {
        (self.idle_latency).map_or(Duration::MAX, |idle| 2 * idle + QUEUE_TIME)
    }

    pub(super) fn update(&mut self, interval: Interval) {
        let commit_time = interval.fast_time + interval.slow_time;
        if commit_time.is_zero() && interval.was_used {
            if interval.bytes_per_second <= 0.0 {
                self.silent_intervals = (self.silent_intervals + 1).min(SILENT_INTERVALS_MAX);
            }
            return;
        }
        let is_very_slow = interval.fastest_commit.is_some_and(|fastest| {
            std::mem::replace(&mut self.fastest_commit, fastest).min(fastest) > VERY_SLOW
        });
        self.update_idle_latency(interval, is_very_slow);
        let mut bytes = self.bytes;
        if !commit_time.is_zero() {
            let fast_share = interval.fast_time.div_duration_f64(commit_time);
            let factor = 1.0 + GAIN * (fast_share - FAST_SHARE);
            if is_very_slow && interval.fastest_commit > Some(2 * self.fast_latency()) {
                bytes /= VERY_SLOW_STEP;
            } else if factor < 1.0 {
                bytes *= factor.powi(1 + i32::from(self.silent_intervals));
            } else if interval.was_used {
                bytes = self.raised_bytes() * factor;
            }
        }
        self.silent_intervals = 0;
        let minimum = BYTES_MIN.max(interval.bytes_per_second * WORK_TIME_MIN.as_secs_f64());
        self.is_at_minimum = bytes.max(minimum) <= BYTES_MIN;
        self.bytes = bytes.max(minimum);
    }

    /// A higher latency is the disk's own only while the queue cannot be its cause.
    fn update_idle_latency(&mut self, interval: Interval, is_very_slow: bool) {
        let Some(fastest) = interval.fastest_commit else {
            return;
        };
        let idle = self.idle_latency.unwrap_or(fastest);
        let is_queue_short = (interval.overlapping_commits == 0 || is_very_slow)
            && (self.is_at_minimum || !interval.was_used);
        let step = if is_very_slow {
            VERY_SLOW_STEP
        } else {
            LATENCY_GROWTH
        };
        let growth = if is_queue_short { step } else { 1.0 };
        self.idle_latency = Some(fastest.min(idle.mul_f64(growth)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commit(limit: &mut QueueLimit, millis: u64) {
        let latency = Duration::from_millis(millis);
        let is_fast = latency <= limit.fast_latency();
        limit.update(Interval {
            bytes_per_second: 1e6,
            was_used: true,
            fast_time: latency * is_fast.into(),
            slow_time: latency * (!is_fast).into(),
            fastest_commit: Some(latency),
            overlapping_commits: 1,
        });
    }

    #[test]
    fn a_lasting_high_latency_is_believed_within_a_few_commits_and_a_single_one_is_not() {
        let mut limit = QueueLimit::default();
        commit(&mut limit, 1);
        commit(&mut limit, 300);
        assert_eq!(limit.idle_latency, Some(Duration::from_millis(1)));
        for _ in 0..16 {
            commit(&mut limit, 300);
        }
        assert!(limit.idle_latency > Some(VERY_SLOW));
        assert!(limit.bytes() > 2 << 20);
    }
}
