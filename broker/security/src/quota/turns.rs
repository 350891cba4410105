//! Decides which of the connections that share an exceeded quota is served anyway. Pure.
//!
//! Those connections are unmuted at the same moment, and the same one may always be the first to use the quota. So the
//! one that has waited longest is served over the quota. That happens once for each debt, so the debt does not grow with
//! the number of connections. A slow consumer is absent when its turn comes, so one connection that was passed over is
//! also served for each debt.

use std::time::Duration;

/// A connection is passed over if it has not returned this long after its throttle.
const GRACE: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Turns {
    /// When the debt that preceded the latest turn is paid.
    next_at: Duration,
    /// The same for the connections that were passed over.
    next_late_at: Duration,
    /// Since when the connection of the latest turn had waited. One that has waited longer was passed over.
    served_since: Duration,
    longest_waiting: Option<Waiter>,
}

#[derive(Clone, Copy, Debug)]
struct Waiter {
    since: Duration,
    expires_at: Duration,
}

impl Turns {
    /// Whether a connection that has been refused since `since` is served now. Otherwise it is throttled for `debt`.
    pub(super) fn take(&mut self, since: Duration, debt: Duration, now: Duration) -> bool {
        let paid_at = now + debt;
        // A higher limit may have reduced the debt.
        self.next_at = self.next_at.min(paid_at);
        self.next_late_at = self.next_late_at.min(paid_at);
        if since < self.served_since && now >= self.next_late_at {
            self.next_late_at = paid_at;
            self.longest_waiting.take_if(|waiter| waiter.since == since);
            return true;
        }
        let is_ahead = |other: Waiter| other.since < since && now < other.expires_at;
        if self.longest_waiting.is_some_and(is_ahead) {
            return false;
        }
        let has_waited = since < now;
        if has_waited && now >= self.next_at {
            self.next_at = paid_at;
            self.served_since = self.served_since.max(since);
            self.longest_waiting = None;
            return true;
        }
        let expires_at = paid_at + GRACE;
        self.longest_waiting = Some(Waiter { since, expires_at });
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEBT: Duration = Duration::from_secs(2);

    #[test]
    fn one_connection_is_served_for_each_debt_and_the_longest_waiting_is_first() {
        let at = Duration::from_secs;
        let mut turns = Turns::default();
        assert!(!turns.take(at(1), DEBT, at(1)));
        assert!(!turns.take(at(2), DEBT, at(2)));
        assert!(!turns.take(at(2), DEBT, at(3)));
        assert!(turns.take(at(1), DEBT, at(3)));
        assert!(!turns.take(at(2), DEBT, at(3)));
        assert!(turns.take(at(2), DEBT, at(5)));
    }

    #[test]
    fn one_connection_that_was_passed_over_is_served_for_each_debt() {
        let at = Duration::from_secs;
        let mut turns = Turns::default();
        assert!(!turns.take(at(1), DEBT, at(1)));
        assert!(!turns.take(at(2), DEBT, at(2)));
        assert!(turns.take(at(3), DEBT, at(4)));
        assert!(turns.take(at(1), DEBT, at(5)));
        assert!(!turns.take(at(2), DEBT, at(5)));
        assert!(turns.take(at(2), DEBT, at(7)));
    }
}
