//! Counts the writes of a store, and makes them wait for the directory's write budget, if it has
//! one. Shell; `write_budget` has the rule.
//!
//! A commit waits before it gathers, so that at the limit commits grow instead of queueing. Nothing
//! waits while the store is closing, while an append waits for room in the journal, or during a
//! checkpoint that a caller waits for.

use std::cell::Cell;
use std::time::Duration;

use super::Store;
use runtime::{clock, tasks};

/// How often a waiting write checks whether it has become urgent.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// A store counts as being at the limit for this long after a wait.
const AT_LIMIT_FOR: Duration = Duration::from_millis(100);

/// What a store has written since it was opened.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WriteCounts {
    /// Durable journal commits.
    pub commits: u64,
    /// Operations as the write budget counts them, whether or not there is one.
    pub operations: u64,
    /// The time during which at least one write waited for the budget.
    pub budget_wait: Duration,
}

#[derive(Debug, Default)]
pub(super) struct Writes {
    counts: Cell<WriteCounts>,
    /// The end of the last wait, so that overlapping waits are counted once.
    waited_until: Cell<Duration>,
    /// The number of [`Urgent`] guards.
    urgent: Cell<usize>,
    is_budget_lifted: Cell<bool>,
}

/// While this guard exists, no write of the store waits for the budget.
pub(super) struct Urgent<'a>(&'a Cell<usize>);

impl Drop for Urgent<'_> {
    fn drop(&mut self) {
        self.0.set(self.0.get() - 1);
    }
}

impl Writes {
    pub(super) fn urgent(&self) -> Urgent<'_> {
        self.urgent.set(self.urgent.get() + 1);
        Urgent(&self.urgent)
    }

    pub(super) fn count_commit(&self) {
        self.count(|counts| counts.commits += 1);
    }

    fn count_wait(&self, begin: Duration, end: Duration) {
        let counted_until = self.waited_until.replace(end);
        self.count(|counts| counts.budget_wait += end.saturating_sub(begin.max(counted_until)));
    }

    fn count(&self, change: impl FnOnce(&mut WriteCounts)) {
        let mut counts = self.counts.get();
        change(&mut counts);
        self.counts.set(counts);
    }
}

impl Store {
    #[must_use]
    pub fn write_counts(&self) -> WriteCounts {
        self.writes.counts.get()
    }

    /// From now on no write waits for the budget. For a shutdown.
    pub fn lift_write_budget(&self) {
        self.writes.is_budget_lifted.set(true);
    }

    /// Counts write operations, and waits until the budget allows them.
    pub(crate) async fn wait_to_write(&self, operations: u64) {
        let reserved = self.count_writes(operations);
        let Some((mut begin, budget)) = reserved.zip(self.options.write_budget.as_ref()) else {
            return;
        };
        let waiting_since = clock::monotonic();
        let mut now = waiting_since;
        while now < begin {
            if self.is_urgent() {
                budget.cancel(operations, now);
                break;
            }
            tasks::sleep_until(begin.min(now + CHECK_INTERVAL)).await;
            now = clock::monotonic();
            begin = begin.min(budget.free_from());
        }
        self.writes.count_wait(waiting_since, now);
    }

    /// Counts write operations and takes them from the budget. If they exceed it, returns when they
    /// are due; a caller that does not wait for that leaves the wait to later writes.
    pub(crate) fn count_writes(&self, operations: u64) -> Option<Duration> {
        self.writes.count(|counts| counts.operations += operations);
        let budget = self.options.write_budget.as_ref();
        let budget = budget.filter(|_| operations > 0)?;
        let now = clock::monotonic();
        if self.is_urgent() {
            budget.overdraw(operations, now);
            return None;
        }
        Some(budget.reserve(operations, now)).filter(|begin| *begin > now)
    }

    fn is_urgent(&self) -> bool {
        // Producers that are acknowledged from memory do not slow down when writes wait.
        let is_short_of_memory = self.is_relaxed() && self.memory.is_at_twice_the_limit();
        self.writes.urgent.get() > 0 || self.writes.is_budget_lifted.get() || is_short_of_memory
    }

    pub(crate) fn has_write_budget(&self) -> bool {
        self.options.write_budget.is_some()
    }

    /// Whether writes have just waited for the budget, and the next ones probably will.
    pub(super) fn is_at_write_limit(&self) -> bool {
        let waited_until = self.writes.waited_until.get();
        !waited_until.is_zero()
            && clock::monotonic() < waited_until + AT_LIMIT_FOR
            && !self.is_urgent()
    }

    /// Whether a write that could be postponed would delay no other.
    pub(super) fn has_spare_writes(&self) -> bool {
        let budget = self.options.write_budget.as_ref();
        budget.is_none_or(|budget| budget.is_unused(clock::monotonic()))
    }
}
