//! How a leader treats `acks=1` before it gives way. Shell; `state` has the rules.

mod state;

use std::time::Duration;

use protocol::error_code::ErrorCode;
use runtime::clock;

pub(super) use self::state::Handover;
use super::Partition;

/// The end of a handover wakes no produce, so it checks this often.
const RECHECK_INTERVAL: Duration = Duration::from_millis(250);

impl Partition {
    /// Whether the records before `end`, which were just appended with `acks=1`, are acknowledged before they are committed.
    #[inline]
    pub(super) fn acknowledges_alone(&self, end: i64) -> bool {
        let handover = self.role.handover.get();
        let is_alone = || {
            let successor = self.with_followers(|all, _| all.successors(|_| false).next());
            successor.flatten().is_none()
        };
        if handover.is_in_progress(clock::latest(), is_alone) {
            return false;
        }
        self.role.handover.set(handover.acknowledging(end));
        true
    }

    /// Treats `acks=1` like `acks=all` for at least `time` more, or until this leader becomes a follower. Returns for how
    /// long it has done so.
    pub(crate) fn extend_handover(&self, time: Duration) -> Duration {
        let now = clock::monotonic();
        let handover = self.role.handover.get().extended(now, time);
        self.role.handover.set(handover);
        handover.duration(now)
    }

    /// Called before a request that ends this leadership, and that may take `time` to have its effect.
    pub(crate) fn request_successor(&self, time: Duration) {
        let now = clock::monotonic();
        (self.role.handover).update(|handover| handover.extended(now, time).requested(now));
    }

    /// See [`Handover::refuses_appends`].
    #[inline]
    pub(super) fn awaits_successor(&self) -> bool {
        self.role.handover.get().refuses_appends(clock::latest())
            && self.has_other_isr_member()
            && self.is_led_here()
    }

    /// Waits for a record that was appended with `acks=1` during a handover, until it is committed or the handover has ended
    /// without a successor.
    pub(super) async fn handed_over(
        &self,
        end: i64,
        epoch: i32,
        timeout: Duration,
    ) -> Result<(), ErrorCode> {
        let deadline = clock::monotonic() + timeout;
        loop {
            let left = deadline.saturating_sub(clock::monotonic());
            let committed = self.committed(end, epoch, left.min(RECHECK_INTERVAL)).await;
            if committed != Err(ErrorCode::RequestTimedOut) {
                return committed;
            }
            if self.role.period.get().has_lasted_since(epoch) && self.acknowledges_alone(end) {
                return self
                    .wait_for_watermark(self.log.durable(), end, epoch)
                    .await;
            }
            if left <= RECHECK_INTERVAL {
                return committed;
            }
        }
    }

    /// The offset that a follower needs to join the ISR of a leader that hands over.
    pub(crate) fn offset_for_successor(&self) -> i64 {
        let handover = self.role.handover.get();
        if handover.is_in_progress(clock::latest(), || false) {
            handover.acknowledged_end()
        } else {
            0
        }
    }

    /// The possible successors that lack acknowledged records, each with their number; see [`Followers::successors`].
    pub(crate) fn lacking_followers(&self, is_eligible: impl Fn(i32) -> bool) -> Vec<(i32, i64)> {
        let end = self.role.handover.get().acknowledged_end();
        let committed = self.high_watermark().get();
        let lacking = self.with_followers(|followers, _| {
            let successors = followers.successors(is_eligible);
            let counts = successors.map(|(id, received)| (id, end - received.max(committed)));
            counts.filter(|(_, records)| *records > 0).collect()
        });
        lacking.unwrap_or_default()
    }

    /// Notes a truncation, and returns how many of its records may have been acknowledged.
    pub(crate) fn count_truncated(&self, from: i64, to: i64) -> i64 {
        let handover = self.role.handover.get();
        self.role.handover.set(handover.truncated());
        handover.acknowledged_in(from, to)
    }
}
