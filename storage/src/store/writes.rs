//! Counts and times the writes of a store, and makes them wait for the directory's pace or write budget. Shell; `pacing`
//! has the rules.
//!
//! A commit waits before it gathers, so that at the limit commits grow instead of queueing. Nothing
//! waits while the store is closing, while an append waits for room in the journal, or during a
//! checkpoint that a caller waits for.

use std::cell::{Cell, RefCell};
use std::io;
use std::time::Duration;

use super::Store;
use super::write_queue::{LARGE_BYTES_MIN, Permit};
use crate::pacing::{COMMIT_WAIT_MAX, Completion};
use runtime::histogram::DurationHistogram;
use runtime::{clock, tasks};

/// How often a waiting write checks whether it has become urgent.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// A store counts as being at the limit for this long after a wait.
const AT_LIMIT_FOR: Duration = Duration::from_millis(100);

/// Why records or zeros are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// A journal commit, with its headers and padding.
    Journal,
    /// Records that bypass the journal.
    Direct,
    /// Records that the journal has already.
    Flush,
    /// The rest of a segment, with its partial last page.
    Checkpoint,
    /// A new part of the journal.
    Zeros,
}

impl Purpose {
    pub const ALL: [Self; 5] = [
        Self::Journal,
        Self::Direct,
        Self::Flush,
        Self::Checkpoint,
        Self::Zeros,
    ];
}

/// The completed writes of one purpose.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Written {
    pub writes: u64,
    pub bytes: u64,
    /// The sum of their latencies.
    pub time: Duration,
}

/// What a store has written since it was opened.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WriteCounts {
    /// Operations as the write budget counts them, whether or not there is one.
    pub operations: u64,
    /// The time during which at least one write waited for the budget.
    pub budget_wait: Duration,
    /// The time that commits waited for the pace of a saturated disk.
    pub pace_wait: Duration,
    /// In the order of [`Purpose::ALL`].
    by_purpose: [Written; Purpose::ALL.len()],
}

impl WriteCounts {
    #[must_use]
    pub fn of(&self, purpose: Purpose) -> Written {
        self.by_purpose[purpose as usize]
    }

    /// Durable journal commits.
    #[must_use]
    pub fn commits(&self) -> u64 {
        self.of(Purpose::Journal).writes
    }
}

#[derive(Debug, Default)]
pub(super) struct Writes {
    counts: Cell<WriteCounts>,
    commit_times: RefCell<DurationHistogram>,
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

    /// How long the journal writes have taken.
    #[must_use]
    pub fn commit_times(&self) -> DurationHistogram {
        self.writes.commit_times.borrow().clone()
    }

    /// From now on no write waits for the budget. For a shutdown.
    pub fn lift_write_budget(&self) {
        self.writes.is_budget_lifted.set(true);
    }

    /// Performs a write of `bytes`, and reports it to the directory's pacer.
    pub(crate) async fn timed_write(
        &self,
        purpose: Purpose,
        bytes: u64,
        write: impl Future<Output = io::Result<()>>,
    ) -> io::Result<()> {
        let begin = clock::monotonic();
        self.pacer().submitted(bytes, begin);
        write.await?;
        let end = clock::monotonic();
        let is_commit = purpose == Purpose::Journal;
        if is_commit {
            self.write_queues.set_latency(self.pacer().fastest_commit());
            self.writes.commit_times.borrow_mut().record(end - begin);
        }
        self.pacer().completed(Completion {
            bytes,
            is_commit,
            begin,
            end,
        });
        self.writes.count(|counts| {
            let written = &mut counts.by_purpose[purpose as usize];
            written.writes += 1;
            written.bytes += bytes;
            written.time += end - begin;
        });
        Ok(())
    }

    /// Waits until a saturated disk should have completed the earlier writes of all shards.
    pub(super) async fn wait_for_pace(&self) {
        let (now, due) = (clock::monotonic(), self.pacer().next_commit());
        if due > now && !self.is_urgent() {
            tasks::sleep_until(due).await;
            self.pacer().commit_waited(now, due);
            self.writes.count(|counts| counts.pace_wait += due - now);
        }
    }

    /// Waits until a segment write may begin. A large one also waits for the pace, so that it is the bulk that is held
    /// back on a saturated disk, and a commit waits for no more than one such write.
    pub(crate) async fn turn_to_write(&self, bytes: u64) -> Permit {
        let arrival = clock::latest();
        let permit = self.write_queues.acquire(bytes).await;
        let admitted = clock::latest();
        self.pacer().queue_waited(arrival, admitted);
        while bytes >= LARGE_BYTES_MIN
            && !self.is_urgent()
            && let due = self
                .pacer()
                .next_large_write()
                .min(admitted + COMMIT_WAIT_MAX)
            && due > clock::monotonic()
        {
            tasks::sleep_until(due).await;
            self.pacer().commit_waited(admitted, due);
        }
        permit
    }

    /// Counts write operations, and waits until the budget allows them.
    pub(crate) async fn wait_to_write(&self, operations: u64) {
        let reserved = self.count_writes(operations);
        let Some((mut begin, budget)) = reserved.zip(self.pacer().budget()) else {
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
        self.pacer().budget_waited(waiting_since, now);
    }

    /// Counts write operations and takes them from the budget. If they exceed it, returns when they
    /// are due; a caller that does not wait for that leaves the wait to later writes.
    pub(crate) fn count_writes(&self, operations: u64) -> Option<Duration> {
        self.writes.count(|counts| counts.operations += operations);
        let budget = self.pacer().budget();
        let budget = budget.filter(|_| operations > 0)?;
        let now = clock::monotonic();
        if self.is_urgent() {
            budget.overdraw(operations, now);
            return None;
        }
        Some(budget.reserve(operations, now)).filter(|begin| *begin > now)
    }

    fn is_urgent(&self) -> bool {
        self.writes.urgent.get() > 0 || self.writes.is_budget_lifted.get()
    }

    pub(crate) fn has_write_budget(&self) -> bool {
        self.pacer().budget().is_some()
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
        let budget = self.pacer().budget();
        budget.is_none_or(|budget| budget.is_unused(clock::monotonic()))
    }
}
