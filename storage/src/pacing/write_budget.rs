//! The write operations per second that all shards together may issue to one log directory. Pure.
//!
//! This is the generic cell rate algorithm. A write reserves the next free time slot and begins
//! when that slot is at most a burst away. Slots are given in the order of the requests, so an
//! unused budget delays nothing, one shard can use all of it, and busy shards take turns.

use std::num::NonZeroU32;
use std::time::Duration;

use super::timeline::Timeline;

/// Cloud volumes count a larger write as several operations of this size.
pub(crate) const OPERATION_BYTES: u64 = 256 * 1024;
/// A second's operations divided by this may begin at once, as the commits of a keyed request do.
/// The sustained rate is lower by as many, so that a second with a burst is within the budget too.
const BURST_PART: u32 = 20;
/// Writes that cannot wait delay the later ones by at most this long.
const DEBT_MAX: Duration = Duration::from_secs(1);
const NANOS_PER_SECOND: u64 = 1_000_000_000;

/// The budget of one log directory, shared by the stores of all shards.
#[derive(Debug)]
pub(crate) struct WriteBudget {
    slot: Duration,
    burst: Duration,
    slots: Timeline,
}

impl WriteBudget {
    pub(crate) fn new(writes_per_second: NonZeroU32) -> Self {
        let burst = writes_per_second.get() / BURST_PART;
        let sustained = writes_per_second.get() - burst;
        let slot = Duration::from_nanos(NANOS_PER_SECOND.div_ceil(u64::from(sustained)));
        Self {
            slot,
            burst: slot * burst,
            slots: Timeline::default(),
        }
    }

    /// Reserves slots for a write, and returns when it may begin.
    pub(crate) fn reserve(&self, operations: u64, now: Duration) -> Duration {
        let first_slot = self
            .slots
            .reserve(self.time_of(operations), now, Duration::MAX);
        first_slot.saturating_sub(self.burst)
    }

    /// Accounts for a write that cannot wait.
    pub(crate) fn overdraw(&self, operations: u64, now: Duration) {
        self.slots
            .reserve(self.time_of(operations), now, now + DEBT_MAX);
    }

    /// Returns the slots of a write that has stopped waiting for them. It counts as overdrawn.
    pub(crate) fn cancel(&self, operations: u64, now: Duration) {
        self.slots.release(self.time_of(operations), now + DEBT_MAX);
    }

    /// The end of all reserved slots. No write waits longer, even if its own slot was later.
    pub(crate) fn free_from(&self) -> Duration {
        self.slots.free_from()
    }

    /// Whether a whole burst is available.
    pub(crate) fn is_unused(&self, now: Duration) -> bool {
        self.free_from() <= now
    }

    fn time_of(&self, operations: u64) -> Duration {
        self.slot * u32::try_from(operations).unwrap_or(u32::MAX)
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

    fn budget(writes_per_second: u32) -> WriteBudget {
        WriteBudget::new(NonZeroU32::new(writes_per_second).unwrap())
    }

    /// The begin times and shards of the writes of shards that always have more to write.
    fn saturate(budget: &WriteBudget, shards: usize, time: Duration) -> Vec<(Duration, usize)> {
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
