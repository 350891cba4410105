//! What a leader has acknowledged without its followers, and whether it may still do so. Pure.
//!
//! A leader that is about to give way treats `acks=1` like `acks=all`. Whoever wants the handover extends that period for
//! as long as they do, so a handover that is no longer wanted needs no cancellation.

use std::time::Duration;

/// An election takes less than this, unless the controller fails.
const REFUSAL_TIME: Duration = Duration::from_millis(250);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(in crate::partition) struct Handover {
    /// No record at or after this offset is acknowledged before it is committed.
    acknowledged_end: i64,
    /// The log end offset of a former leader when it became a follower, until it truncates.
    former_end: i64,
    since: Duration,
    /// Zero if there is no handover, and `Duration::MAX` if the broker is stopping.
    until: Duration,
    /// Zero until the first request of this handover.
    refuses_until: Duration,
}

impl Handover {
    pub(in crate::partition) fn acknowledged_end(self) -> i64 {
        self.acknowledged_end
    }

    #[inline]
    pub(in crate::partition) fn acknowledging(self, end: i64) -> Self {
        Self {
            acknowledged_end: self.acknowledged_end.max(end),
            ..self
        }
    }

    /// A leader that is alone in the ISR cannot be replaced while it runs, and its records may not be committed for a long time.
    #[inline]
    pub(in crate::partition) fn is_in_progress(
        self,
        now: Duration,
        is_alone: impl FnOnce() -> bool,
    ) -> bool {
        now < self.until && (self.until == Duration::MAX || !is_alone())
    }

    /// Begins a handover, or lets the current one last for at least `time` more.
    pub(in crate::partition) fn extended(self, now: Duration, time: Duration) -> Self {
        let until = self.until.max(now.saturating_add(time));
        if now < self.until {
            return Self { until, ..self };
        }
        Self {
            since: now,
            until,
            refuses_until: Duration::ZERO,
            ..self
        }
    }

    /// The leader asks the controller for a successor.
    pub(in crate::partition) fn requested(self, now: Duration) -> Self {
        if self.refuses_until.is_zero() {
            Self {
                refuses_until: now + REFUSAL_TIME,
                ..self
            }
        } else {
            self
        }
    }

    /// Whether the successor is about to be elected. It might get a record that is appended now, while its producer gets an
    /// error and sends it again.
    #[inline]
    pub(in crate::partition) fn refuses_appends(self, now: Duration) -> bool {
        now < self.refuses_until
    }

    pub(in crate::partition) fn duration(self, now: Duration) -> Duration {
        now.saturating_sub(self.since)
    }

    /// A request that the replica has sent as a follower may still reach the controller, so the handover goes on.
    pub(in crate::partition) fn leading(self) -> Self {
        Self {
            acknowledged_end: 0,
            former_end: 0,
            ..self
        }
    }

    /// `settled_end` is the end of the records that are committed or that an earlier leader has appended.
    pub(in crate::partition) fn following(self, settled_end: i64, log_end: i64) -> Self {
        Self {
            acknowledged_end: self.acknowledged_end.max(settled_end),
            former_end: log_end,
            ..Self::default()
        }
    }

    /// The number of records that a producer may consider written, among those that a truncation `from` one offset `to`
    /// another removes. Only the leader that has appended a record can rule that out.
    pub(in crate::partition) fn acknowledged_in(self, from: i64, to: i64) -> i64 {
        let end = if from <= self.former_end {
            self.acknowledged_end.min(from)
        } else {
            from
        };
        (end - to).max(0)
    }

    pub(in crate::partition) fn truncated(self) -> Self {
        Self {
            former_end: 0,
            ..self
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn a_handover_lasts_for_as_long_as_it_is_extended() {
        let handover = Handover::default();
        assert!(!handover.is_in_progress(SECOND, || false));
        let handover = handover.extended(SECOND, 2 * SECOND);
        let handover = handover.extended(2 * SECOND, 2 * SECOND);
        assert!(handover.is_in_progress(3 * SECOND, || false));
        assert_eq!(handover.duration(3 * SECOND), 2 * SECOND);
        assert!(!handover.is_in_progress(4 * SECOND, || false));
        let next = handover.extended(5 * SECOND, SECOND);
        assert_eq!(next.duration(5 * SECOND), Duration::ZERO);
    }

    #[test]
    fn only_the_first_request_of_a_handover_stops_appends() {
        let handover = Handover::default()
            .extended(SECOND, 9 * SECOND)
            .requested(SECOND);
        assert!(handover.refuses_appends(SECOND));
        assert!(!handover.requested(2 * SECOND).refuses_appends(2 * SECOND));
    }

    #[test]
    fn the_last_in_sync_replica_acknowledges_alone_unless_it_is_stopping() {
        let handover = Handover::default().extended(SECOND, SECOND);
        assert!(!handover.is_in_progress(SECOND, || true));
        let stopping = handover.extended(SECOND, Duration::MAX);
        assert!(stopping.is_in_progress(SECOND, || true));
    }

    #[test]
    fn only_a_former_leader_knows_which_truncated_records_were_not_acknowledged() {
        assert_eq!(Handover::default().acknowledged_in(30, 10), 20);
        let former = Handover::default().acknowledging(15).following(10, 30);
        assert_eq!(former.acknowledged_in(30, 10), 5);
        assert_eq!(former.acknowledged_in(30, 20), 0);
        assert_eq!(former.acknowledged_in(40, 20), 20);
        assert_eq!(former.truncated().acknowledged_in(30, 20), 10);
    }
}
