//! For how long a sick log directory must be without a symptom before its replicas return. Pure.

use std::time::Duration;

/// The first quiet period, unless half of `replica.lag.time.max.ms` is shorter.
const FIRST_LENGTH_MAX: Duration = Duration::from_secs(15);
/// Each relapse doubles the length, up to this multiple of the first.
const GROWTH_MAX: u32 = 32;
/// A sickness is a relapse if it begins within this time after a quiet period. That is longer than the default
/// `leader.imbalance.check.interval.seconds`, because a symptom may show only when the replica leads again.
pub(crate) const RELAPSE_WITHIN: Duration = Duration::from_mins(30);

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct QuietPeriod {
    length: Duration,
    end: Option<Duration>,
}

impl QuietPeriod {
    pub(crate) fn length(&self) -> Duration {
        self.length
    }

    pub(crate) fn lasts(&self, now: Duration) -> bool {
        self.end.is_some_and(|end| now < end)
    }

    pub(crate) fn begin_or_extend(&mut self, lag_max: Duration, now: Duration) {
        let first_length = FIRST_LENGTH_MAX.min(lag_max / 2);
        self.length = match self.end {
            Some(end) if now < end => self.length,
            Some(end) if now < end + RELAPSE_WITHIN => {
                (2 * self.length).min(GROWTH_MAX * first_length)
            }
            Some(_) | None => first_length,
        };
        self.end = Some(now + self.length);
    }

    /// Does nothing unless a quiet period lasts.
    pub(crate) fn extend(&mut self, now: Duration) {
        if self.lasts(now) {
            self.end = Some(now + self.length);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn each_relapse_doubles_the_period_until_the_directory_has_been_well_for_long() {
        let mut period = QuietPeriod::default();
        let mut now = Duration::ZERO;
        for seconds in [15, 30, 60, 120, 240, 480, 480] {
            period.begin_or_extend(30 * SECOND, now);
            period.begin_or_extend(30 * SECOND, now);
            now += seconds * SECOND;
            assert!(period.lasts(now - SECOND) && !period.lasts(now));
        }
        period.begin_or_extend(30 * SECOND, now + RELAPSE_WITHIN);
        assert_eq!(period.length(), 15 * SECOND);
    }

    #[test]
    fn a_symptom_extends_a_period_but_begins_none() {
        let mut period = QuietPeriod::default();
        period.extend(Duration::ZERO);
        assert!(!period.lasts(SECOND));
        period.begin_or_extend(30 * SECOND, SECOND);
        period.extend(10 * SECOND);
        assert!(period.lasts(24 * SECOND) && !period.lasts(25 * SECOND));
    }
}
