//! The failed attempts of one activity since its last progress: how long to back off, and when to warn. Pure.

use std::time::Duration;

const BACKOFF_MIN: Duration = Duration::from_millis(20);
const BACKOFF_MAX: Duration = Duration::from_secs(1);
/// Shorter failures are normal, for example while a new leader learns of its election.
const STALLED_AFTER: Duration = Duration::from_secs(5);
const WARNING_INTERVAL: Duration = Duration::from_mins(1);
/// An activity that is no longer attempted has ended, for example because its partition was reassigned. This is longer
/// than the timeout of any single attempt.
const ABANDONED_AFTER: Duration = Duration::from_mins(2);

#[derive(Debug)]
pub(super) struct History {
    first_failure: Duration,
    last_failure: Duration,
    last_warning: Option<Duration>,
    backoff: Duration,
}

impl History {
    pub(super) fn new(now: Duration) -> Self {
        Self {
            first_failure: now,
            last_failure: now,
            last_warning: None,
            backoff: Duration::ZERO,
        }
    }

    /// Records a failed attempt and returns the backoff before the next one.
    pub(super) fn failed(&mut self, now: Duration) -> Duration {
        if self.is_abandoned(now) {
            *self = Self::new(now);
        }
        self.last_failure = now;
        self.backoff = (self.backoff * 2).clamp(BACKOFF_MIN, BACKOFF_MAX);
        self.backoff
    }

    /// The time from the first to the last failure.
    pub(super) fn duration(&self) -> Duration {
        self.last_failure.saturating_sub(self.first_failure)
    }

    pub(super) fn is_stalled(&self) -> bool {
        self.duration() >= STALLED_AFTER
    }

    pub(super) fn is_abandoned(&self, now: Duration) -> bool {
        now.saturating_sub(self.last_failure) >= ABANDONED_AFTER
    }

    pub(super) fn is_warning_due(&self) -> bool {
        let is_old = |warned: Duration| self.last_failure >= warned + WARNING_INTERVAL;
        self.is_stalled() && self.last_warning.is_none_or(is_old)
    }

    pub(super) fn warned(&mut self) {
        self.last_warning = Some(self.last_failure);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backoff_doubles_up_to_a_second() {
        let mut history = History::new(Duration::ZERO);
        let backoffs = [(); 8].map(|()| history.failed(Duration::ZERO).as_millis());
        assert_eq!(backoffs, [20, 40, 80, 160, 320, 640, 1000, 1000]);
    }

    #[test]
    fn a_stall_is_logged_after_five_seconds_and_then_every_minute() {
        let mut history = History::new(Duration::ZERO);
        let mut warnings = Vec::new();
        for second in 0..130 {
            history.failed(Duration::from_secs(second));
            if history.is_warning_due() {
                history.warned();
                warnings.push(second);
            }
        }
        assert_eq!(warnings, [5, 65, 125]);
    }

    #[test]
    fn a_failure_long_after_the_last_one_starts_over() {
        let mut history = History::new(Duration::ZERO);
        history.failed(STALLED_AFTER);
        assert!(history.is_stalled());
        assert_eq!(history.failed(STALLED_AFTER + ABANDONED_AFTER), BACKOFF_MIN);
        assert!(!history.is_stalled());
    }
}
