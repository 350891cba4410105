//! The leader epochs through which this replica has been the leader, and which of its appends it may acknowledge. Pure.
//!
//! A new leader epoch does not imply a new leader. The controller also begins one when a reassignment removes a replica,
//! when a follower has lost its log, and with an old `metadata.version` whenever the ISR shrinks. Only a follower
//! truncates its log, so a replica that has not followed in between still has all that it appended.

/// The current or the most recent time during which this replica was the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct LeaderPeriod {
    first_epoch: i32,
    /// The replica has seen every epoch since this one. A metadata image can skip epochs, in which another broker may
    /// have been the leader.
    first_consecutive_epoch: i32,
    /// The high watermark when the replica became a follower; `None` while it leads.
    final_high_watermark: Option<i64>,
}

impl LeaderPeriod {
    pub(super) fn new(epoch: i32) -> Self {
        Self {
            first_epoch: epoch,
            first_consecutive_epoch: epoch,
            final_high_watermark: None,
        }
    }

    pub(super) fn is_current(self) -> bool {
        self.final_high_watermark.is_none()
    }

    /// The period once the replica, whose last epoch was `previous_epoch`, is the leader in `epoch`.
    pub(super) fn leading(self, previous_epoch: i32, epoch: i32) -> Self {
        if !self.is_current() {
            return Self::new(epoch);
        }
        if epoch <= previous_epoch.saturating_add(1) {
            return self;
        }
        Self {
            first_consecutive_epoch: epoch,
            ..self
        }
    }

    /// The period once the replica is a follower.
    pub(super) fn following(self, high_watermark: i64) -> Self {
        Self {
            final_high_watermark: self.final_high_watermark.or(Some(high_watermark)),
            ..self
        }
    }

    /// Whether the replica is the leader, and has not been a follower since `epoch`.
    pub(super) fn has_lasted_since(self, epoch: i32) -> bool {
        self.is_current() && self.first_epoch <= epoch
    }

    /// Whether the replica is the leader, and no other broker can have been since `epoch`.
    pub(super) fn is_exclusive_since(self, epoch: i32) -> bool {
        self.is_current() && self.first_consecutive_epoch <= epoch
    }

    /// Whether the records before `end`, which were appended in `epoch`, may be acknowledged. `watermark` is the offset
    /// that the request waits for. A former leader acknowledges only what it has committed itself, because the next
    /// leader may have other records at the later offsets.
    #[inline]
    pub(super) fn acknowledges(self, end: i64, epoch: i32, watermark: i64) -> bool {
        self.first_epoch <= epoch && self.final_high_watermark.unwrap_or(watermark) >= end
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_epoch_of_the_same_leader_interrupts_nothing() {
        let period = LeaderPeriod::new(3).leading(3, 4).leading(4, 5);
        assert!(period.has_lasted_since(3) && period.is_exclusive_since(3));
        assert!(period.acknowledges(10, 3, 10));
        assert!(!period.acknowledges(11, 3, 10));
    }

    #[test]
    fn after_a_skipped_epoch_the_log_is_intact_but_another_broker_may_have_led() {
        let period = LeaderPeriod::new(3).leading(3, 5);
        assert!(period.has_lasted_since(3) && period.acknowledges(10, 3, 10));
        assert!(!period.is_exclusive_since(3));
        assert!(period.is_exclusive_since(5));
    }

    #[test]
    fn a_former_leader_acknowledges_only_what_it_had_committed() {
        let period = LeaderPeriod::new(3).following(10).following(20);
        assert!(!period.has_lasted_since(3) && !period.is_exclusive_since(3));
        assert!(period.acknowledges(10, 3, 20));
        assert!(!period.acknowledges(11, 3, 20));
    }

    #[test]
    fn a_leader_that_has_followed_acknowledges_nothing_from_before() {
        let period = LeaderPeriod::new(3).following(10).leading(4, 5);
        assert!(!period.has_lasted_since(3) && !period.acknowledges(11, 3, 20));
        assert!(period.has_lasted_since(5) && period.acknowledges(11, 5, 20));
    }
}
