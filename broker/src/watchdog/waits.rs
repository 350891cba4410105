//! The recent waits for one replica or resource, and when they are too many. Pure.

use std::time::Duration;

/// A shorter wait is no symptom. A link between regions, or a throttled disk or CPU, can delay a write by 100 ms.
pub(crate) const WAIT_MIN: Duration = Duration::from_millis(200);
/// Waits count as worse than others if they are at least this multiple of them.
pub(crate) const WORSE_FACTOR: u32 = 4;
const WINDOW_SECONDS: usize = 20;
/// What has had a long wait in this many seconds of the window is slow.
const SLOW_SECONDS_MIN: usize = 5;
/// A symptom ends after this many seconds without a long wait.
const RECENT_SECONDS: usize = 3;

/// The longest wait in each second of the window, with the number of that second.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Waits([(u64, Duration); WINDOW_SECONDS]);

/// Rounded up.
fn seconds_of(wait: Duration) -> u64 {
    wait.as_secs() + u64::from(wait.subsec_nanos() > 0)
}

impl Waits {
    /// Records a wait that has lasted until `now`.
    pub(crate) fn record(&mut self, wait: Duration, now: Duration) {
        let covered = seconds_of(wait).clamp(1, WINDOW_SECONDS as u64);
        for second in (now.as_secs() + 1).saturating_sub(covered)..=now.as_secs() {
            let slot = &mut self.0[usize::try_from(second).unwrap_or(0) % WINDOW_SECONDS];
            *slot = (second, wait).max(*slot);
        }
    }

    fn of_last(&self, seconds: usize, now: Duration) -> impl Iterator<Item = Duration> {
        let is_within = move |second: u64| second + seconds as u64 > now.as_secs();
        (self.0.iter()).filter_map(move |(second, wait)| is_within(*second).then_some(*wait))
    }

    /// How many of the last `seconds` had a long wait.
    pub(crate) fn slow_seconds(&self, seconds: usize, now: Duration) -> usize {
        let waits = self.of_last(seconds, now);
        waits.filter(|wait| *wait >= WAIT_MIN).count()
    }

    pub(crate) fn is_recent(&self, now: Duration) -> bool {
        self.slow_seconds(RECENT_SECONDS, now) > 0
    }

    pub(crate) fn is_slow(&self, now: Duration) -> bool {
        self.is_recent(now) && self.slow_seconds(WINDOW_SECONDS, now) >= SLOW_SECONDS_MIN
    }

    /// Whether it has had more than a single long wait.
    pub(crate) fn is_repeated(&self, now: Duration) -> bool {
        self.slow_seconds(WINDOW_SECONDS, now) as u64 > seconds_of(self.longest(now)) + 1
    }

    /// Whether it is on its way to being slow.
    pub(crate) fn is_late(&self, now: Duration) -> bool {
        self.is_recent(now) && 2 * self.slow_seconds(WINDOW_SECONDS, now) >= SLOW_SECONDS_MIN
    }

    pub(crate) fn has_long_been_slow(&self, now: Duration) -> bool {
        self.slow_seconds(WINDOW_SECONDS, now) >= 2 * SLOW_SECONDS_MIN
    }

    /// What is known to have been slow needs less to count as slow still, because its earlier waits may be unknown.
    pub(crate) fn is_still_slow(&self, now: Duration) -> bool {
        self.is_slow(now) || self.slow_seconds(RECENT_SECONDS, now) >= RECENT_SECONDS - 1
    }

    /// The measure by which replicas are compared.
    pub(crate) fn total(&self, now: Duration) -> Duration {
        self.of_last(WINDOW_SECONDS, now).sum()
    }

    pub(crate) fn longest(&self, now: Duration) -> Duration {
        self.of_last(WINDOW_SECONDS, now).max().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Duration = Duration::from_secs(100);

    #[test]
    fn long_waits_in_a_quarter_of_the_seconds_are_slow() {
        for (count, wait_ms, every_ms, is_slow) in [
            (5, 300, 1_000, true),
            (5, 300, 4_000, true),
            (1, 12_000, 16_000, true),
            (2, 2_900, 7_000, true),
            (4, 300, 1_000, false),
            (1, 4_000, 5_000, false),
            (20, 300, 6_000, false),
            (200, 150, 200, false),
        ] {
            let (mut waits, mut now) = (Waits::default(), START);
            for _ in 0..count {
                now += Duration::from_millis(every_ms);
                waits.record(Duration::from_millis(wait_ms), now);
            }
            assert_eq!(waits.is_slow(now), is_slow, "{count} of {wait_ms} ms");
            assert!(!waits.is_slow(now + Duration::from_secs(3)));
        }
    }

    #[test]
    fn one_wait_is_not_repeated_although_it_covers_several_seconds() {
        let mut waits = Waits::default();
        for passed in [200, 1_300].map(Duration::from_millis) {
            waits.record(passed, START + Duration::from_millis(750) + passed);
        }
        let later = START + Duration::from_secs(8);
        assert!(!waits.is_repeated(later) && !waits.is_late(later));
        waits.record(WAIT_MIN, later);
        assert!(waits.is_repeated(later) && waits.is_late(later));
    }

    #[test]
    fn a_second_counts_with_its_longest_wait_until_it_leaves_the_window() {
        let mut waits = Waits::default();
        for wait_ms in [300, 2_000, 50] {
            waits.record(Duration::from_millis(wait_ms), START);
        }
        assert_eq!(waits.total(START), Duration::from_secs(4));
        let later = START + Duration::from_secs(20);
        assert_eq!(waits.longest(later), Duration::ZERO);
        waits.record(WAIT_MIN, later);
        assert_eq!(waits.total(later), WAIT_MIN);
    }
}
