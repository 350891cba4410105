//! The write operations per second that all shards together may issue to one log directory: a configured budget, or
//! else the limit that a saturated disk has shown. Pure.
//!
//! This is the generic cell rate algorithm. A write reserves the next free time slot and begins
//! when that slot is at most a burst away. Slots are given in the order of the requests, so an
//! unused limit delays nothing, one shard can use all of it, and busy shards take turns.

use std::num::NonZeroU32;
use std::time::Duration;

use runtime::timeline::Timeline;

use super::COMMIT_WAIT_MAX;
use super::atomics::AtomicRate;

/// Cloud volumes count a larger write as several operations of this size.
pub(crate) const OPERATION_BYTES: u64 = 256 * 1024;
/// A budget divided by this may begin at once, as the commits of a keyed request do.
/// The sustained rate is lower by as many, so that a second with a burst is within the budget too.
const BURST_PART: u32 = 20;
/// Without a budget, a longer burst would run into the disk's own throttle.
const BURST_WITHOUT_BUDGET: Duration = Duration::from_millis(5);
/// Writes that cannot wait for a budget delay the later ones by at most this long.
const DEBT_MAX: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct OperationLimit {
    per_second: AtomicRate,
    /// The burst of a configured budget.
    budget_burst: Option<Duration>,
    slots: Timeline,
}

impl OperationLimit {
    pub(super) fn new(budget: Option<NonZeroU32>) -> Self {
        let mut limit = Self::default();
        if let Some(budget) = budget {
            let burst = budget.get() / BURST_PART;
            limit.per_second.set(Some((budget.get() - burst).into()));
            limit.budget_burst = limit.time_of(burst.into());
        }
        limit
    }

    pub(crate) fn is_budget(&self) -> bool {
        self.budget_burst.is_some()
    }

    /// Sets the limit that the disk has shown, unless there is a budget.
    pub(super) fn set_found(&self, per_second: Option<f64>) {
        if !self.is_budget() {
            self.per_second.set(per_second);
        }
    }

    /// Reserves slots for a write, and returns when it may begin. A limit that was found may be too low, so it delays a
    /// write by at most [`COMMIT_WAIT_MAX`].
    pub(crate) fn reserve(&self, operations: u64, now: Duration) -> Duration {
        let end_max = if self.is_budget() {
            Duration::MAX
        } else {
            now + COMMIT_WAIT_MAX
        };
        self.time_of(operations).map_or(Duration::ZERO, |time| {
            let first_slot = self.slots.reserve(time, now, end_max);
            first_slot.saturating_sub(self.burst())
        })
    }

    /// Accounts for a write that cannot wait.
    pub(crate) fn overdraw(&self, operations: u64, now: Duration) {
        let debt_max = if self.is_budget() {
            DEBT_MAX
        } else {
            COMMIT_WAIT_MAX
        };
        if let Some(time) = self.time_of(operations) {
            self.slots.reserve(time, now, now + debt_max);
        }
    }

    /// Returns the slots of a write that has stopped waiting for them. It counts as overdrawn.
    pub(crate) fn cancel(&self, operations: u64, now: Duration) {
        if let Some(time) = self.time_of(operations) {
            self.slots.release(time, now + DEBT_MAX);
        }
    }

    /// The end of all reserved slots. No write waits longer, even if its own slot was later.
    pub(crate) fn free_from(&self) -> Duration {
        self.slots.free_from()
    }

    /// Whether the next write could begin at once.
    pub(crate) fn has_free_slot(&self, now: Duration) -> bool {
        self.free_from() <= now + self.burst()
    }

    /// Whether a whole burst is available.
    pub(crate) fn is_unused(&self, now: Duration) -> bool {
        self.free_from() <= now
    }

    fn burst(&self) -> Duration {
        self.budget_burst.unwrap_or(BURST_WITHOUT_BUDGET)
    }

    /// Returns `None` without a limit. A slot is rounded up, so that no second has too many.
    fn time_of(&self, operations: u64) -> Option<Duration> {
        let slot_nanos = (1e9 / self.per_second.get()?).ceil();
        let slot = Duration::from_secs_f64(slot_nanos / 1e9);
        Some(slot * u32::try_from(operations).unwrap_or(u32::MAX))
    }
}

/// The operations that one write of `bytes` counts as.
pub(crate) fn operations_of(bytes: u64) -> u64 {
    bytes.div_ceil(OPERATION_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Duration = Duration::from_secs(100);
    const SECOND: Duration = Duration::from_secs(1);

    fn budget(writes_per_second: u32) -> OperationLimit {
        OperationLimit::new(NonZeroU32::new(writes_per_second))
    }

    /// The begin times and shards of the writes of shards that always have more to write.
    fn saturate(budget: &OperationLimit, shards: usize, time: Duration) -> Vec<(Duration, usize)> {
        let mut ready = vec![START; shards];
        let mut writes = Vec::new();
        loop {
            let shard = (0..shards).min_by_key(|shard| ready[*shard]).unwrap();
            let begin = budget.reserve(1, ready[shard]).max(ready[shard]);
            if begin >= START + time {
                return writes;
            }
            writes.push((begin, shard));
            ready[shard] = begin + Duration::from_micros(100);
        }
    }

    #[test]
    fn no_second_exceeds_the_budget_and_shards_get_equal_shares() {
        for shards in [1, 16, 32, 64] {
            let writes = saturate(&budget(1_500), shards, 4 * SECOND);
            for window in writes.windows(1_501) {
                assert!(window[1_500].0 >= window[0].0 + SECOND, "{shards} shards");
            }
            assert!(writes.len() >= 4 * 1_425, "{} writes", writes.len());
            for shard in 0..shards {
                let own = writes.iter().filter(|(_, by)| *by == shard).count();
                assert!(own.abs_diff(writes.len() / shards) <= 1, "{own} writes");
            }
        }
    }

    #[test]
    fn bursts_below_the_budget_do_not_wait() {
        let budget = budget(1_500);
        for request in 0..200 {
            let now = START + Duration::from_millis(25) * request;
            assert!(budget.is_unused(now));
            assert!((0..32).all(|_| budget.reserve(1, now) <= now));
        }
    }

    #[test]
    fn a_large_write_counts_in_units_of_256_kib() {
        assert_eq!(
            [0, 1, 256 << 10, (256 << 10) + 1, 1 << 20].map(operations_of),
            [0, 1, 1, 2, 4]
        );
        let budget = budget(10);
        assert_eq!(budget.reserve(4, START), START);
        assert_eq!(budget.reserve(1, START), START + SECOND * 4 / 10);
    }

    #[test]
    fn cancelled_waits_leave_a_bounded_debt() {
        let budget = budget(10);
        budget.reserve(5, START);
        budget.cancel(5, START);
        assert_eq!(budget.free_from(), START + SECOND / 2);
        for _ in 0..100 {
            budget.reserve(4, START);
            budget.cancel(4, START);
        }
        assert_eq!(budget.free_from(), START + DEBT_MAX);
    }

    #[test]
    fn overdrawing_delays_later_writes_by_a_bounded_time_and_frees_no_slot() {
        let budget = budget(10);
        budget.overdraw(10_000, START);
        assert_eq!(budget.reserve(50, START), START + DEBT_MAX);
        budget.overdraw(1, START);
        assert_eq!(budget.reserve(1, START), START + DEBT_MAX + 5 * SECOND);
    }
}
