//! Detects forward jumps of the wall clock. Pure; both times are parameters.
//!
//! Retention uses the wall clock, so a clock that is set far ahead by mistake would delete everything. After a jump,
//! nothing is deleted by age until an operator has had time to notice.

use std::time::Duration;

/// The wall clock has jumped if it gains more than this on the monotonic clock between two checks.
const JUMP: Duration = Duration::from_mins(10);
/// How long the clock is not trusted after a jump.
const DISTRUST: Duration = Duration::from_secs(3_600);

/// Compares the wall clock with the monotonic clock from one check to the next.
#[derive(Debug, Default)]
pub(crate) struct WallClock {
    last: Option<(i64, Duration)>,
    distrusted_until: Option<Duration>,
}

/// Whether the wall clock can be trusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ClockState {
    Trusted,
    /// It has just jumped ahead by this many milliseconds.
    Jumped(i64),
    /// It jumped recently and is not trusted yet.
    Distrusted,
}

impl WallClock {
    /// Records both clocks and compares them with the previous check.
    pub(crate) fn check(&mut self, wall_ms: i64, monotonic: Duration) -> ClockState {
        let ahead_ms = self.last.map_or(0, |(last_ms, last)| {
            let passed = monotonic.saturating_sub(last).as_millis();
            let passed = i64::try_from(passed).unwrap_or(i64::MAX);
            wall_ms.saturating_sub(last_ms).saturating_sub(passed)
        });
        self.last = Some((wall_ms, monotonic));
        if u128::try_from(ahead_ms).is_ok_and(|ahead| ahead > JUMP.as_millis()) {
            self.distrusted_until = Some(monotonic.saturating_add(DISTRUST));
            return ClockState::Jumped(ahead_ms);
        }
        match self.distrusted_until {
            Some(until) if monotonic < until => ClockState::Distrusted,
            Some(_) | None => ClockState::Trusted,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    const DAY_MS: i64 = 24 * 3_600 * 1_000;

    fn minutes(minutes: u64) -> Duration {
        Duration::from_mins(minutes)
    }

    #[test]
    fn a_steady_clock_is_trusted() {
        let mut clock = WallClock::default();
        assert_eq!(clock.check(1_000, minutes(0)), ClockState::Trusted);
        assert_eq!(clock.check(301_000, minutes(5)), ClockState::Trusted);
        // it may be set back, and a little ahead
        assert_eq!(clock.check(-DAY_MS, minutes(10)), ClockState::Trusted);
        assert_eq!(
            clock.check(-DAY_MS + 800_000, minutes(15)),
            ClockState::Trusted
        );
    }

    #[test]
    fn after_a_jump_the_clock_is_distrusted_for_an_hour() {
        let mut clock = WallClock::default();
        assert_eq!(clock.check(0, minutes(0)), ClockState::Trusted);
        let ahead = DAY_MS - 300_000;
        assert_eq!(clock.check(DAY_MS, minutes(5)), ClockState::Jumped(ahead));
        assert_eq!(
            clock.check(DAY_MS + 300_000, minutes(10)),
            ClockState::Distrusted
        );
        assert_eq!(
            clock.check(DAY_MS + 3_600_000, minutes(65)),
            ClockState::Trusted
        );
    }

    #[test]
    fn times_at_the_edge_do_not_overflow() {
        let mut clock = WallClock::default();
        assert_eq!(clock.check(i64::MIN, Duration::MAX), ClockState::Trusted);
        assert_matches!(clock.check(i64::MAX, Duration::MAX), ClockState::Jumped(_));
    }
}
