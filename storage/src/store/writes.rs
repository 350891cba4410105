//! Makes the writes of one store wait for the scheduler of their directory, and times them. Shell; `scheduler` has the rules.
//!
//! A commit waits before it gathers, so that at the limit commits grow instead of queueing. Nothing waits for a rate of
//! operations while the store is closing, while an append waits for room in the journal, or during a checkpoint that a
//! caller waits for.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use super::write_counts::{Purpose, WriteCounts};
use crate::scheduler::{
    Completion, DiskScheduler, FairQueue, INTERVAL, LARGE_COMMIT_BYTES_MIN, Permit,
    WRITE_OVERHEAD_BYTES, Waiter, operations_of,
};
use runtime::event::Event;
use runtime::histogram::DurationHistogram;
use runtime::{clock, tasks};

/// A store counts as being at its budget for this long after a wait.
const AT_BUDGET_FOR: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(crate) struct Writes {
    scheduler: Arc<DiskScheduler>,
    /// The writes that wait for their turn, each with its operations.
    queue: RefCell<FairQueue<(u64, Rc<QueuedWrite>)>>,
    /// A task serves the queue.
    is_dispatching: Cell<bool>,
    queue_waiter: Arc<Waiter>,
    commit_waiter: Arc<Waiter>,
    pub(super) counts: RefCell<WriteCounts>,
    pub(super) commit_times: RefCell<DurationHistogram>,
    /// The end of the last wait for the budget, so that overlapping waits are counted once.
    budget_waited_until: Cell<Duration>,
    /// The number of [`Urgent`] guards.
    urgent: Cell<usize>,
}

/// Where a write in the queue receives its permit. The permit of a cancelled write is dropped with it.
#[derive(Debug, Default)]
struct QueuedWrite {
    permit: RefCell<Option<Permit>>,
    granted: Event,
}

/// While this guard exists, no write of the store waits for a rate of operations.
pub(super) struct Urgent<'a>(&'a Cell<usize>);

impl Drop for Urgent<'_> {
    fn drop(&mut self) {
        self.0.set(self.0.get() - 1);
    }
}

impl Writes {
    pub(super) fn new(scheduler: &Arc<DiskScheduler>) -> Rc<Self> {
        Rc::new(Self {
            scheduler: Arc::clone(scheduler),
            queue: RefCell::default(),
            is_dispatching: Cell::new(false),
            queue_waiter: scheduler.in_flight.add_waiter(),
            commit_waiter: scheduler.in_flight.add_waiter(),
            counts: RefCell::default(),
            commit_times: RefCell::default(),
            budget_waited_until: Cell::default(),
            urgent: Cell::new(0),
        })
    }

    pub(super) fn urgent(&self) -> Urgent<'_> {
        self.urgent.update(|count| count + 1);
        Urgent(&self.urgent)
    }

    pub(super) fn stay_urgent(&self) {
        self.urgent.update(|count| count + 1);
    }

    pub(super) fn is_urgent(&self) -> bool {
        self.urgent.get() > 0
    }

    /// Whether a write would have to wait behind others.
    pub(super) fn is_busy(&self) -> bool {
        self.is_dispatching.get() || self.scheduler.in_flight.is_full()
    }

    /// Waits until a write other than a commit may begin. `earlier_bytes` are those of its pieces before this one.
    pub(crate) async fn turn(self: &Rc<Self>, earlier_bytes: u64, bytes: u64) -> Permit {
        let operations = operations_of(bytes);
        let bytes = bytes + WRITE_OVERHEAD_BYTES;
        let limit = &self.scheduler.operations;
        if !self.is_busy() && (!self.has_budget() || limit.has_free_slot(clock::latest())) {
            self.count(operations);
            return self.scheduler.in_flight.take(bytes);
        }
        let write = Rc::default();
        (self.queue.borrow_mut()).push(earlier_bytes, bytes, (operations, Rc::clone(&write)));
        self.wait_in_queue(&write).await
    }

    /// Waits until the writes that are queued now have begun, and the disk could take more.
    pub(super) async fn drained(self: &Rc<Self>) {
        if self.is_busy() {
            let write = Rc::default();
            self.queue.borrow_mut().push_last((0, Rc::clone(&write)));
            self.wait_in_queue(&write).await;
        }
    }

    async fn wait_in_queue(self: &Rc<Self>, write: &QueuedWrite) -> Permit {
        if !self.is_dispatching.replace(true) {
            tasks::spawn(Rc::clone(self).dispatch()).detach();
        }
        let arrival = clock::latest();
        loop {
            if let Some(permit) = write.permit.take() {
                self.scheduler.queue_waited(arrival, clock::latest());
                return permit;
            }
            write
                .granted
                .until(|| write.permit.borrow().is_some())
                .await;
        }
    }

    /// Takes one turn on the disk after the other, until the queue is empty.
    async fn dispatch(self: Rc<Self>) {
        let mut writes = Vec::new();
        while !self.queue.borrow().is_empty() {
            let mut turn_bytes = 0;
            let next = |taken_bytes| self.queue.borrow_mut().pop(taken_bytes);
            while let Some((bytes, (operations, write))) = next(turn_bytes) {
                writes.push((bytes, write));
                turn_bytes += bytes;
                if self.wait_for_budget(operations).await {
                    break;
                }
            }
            let mut turn = self.enter(&self.queue_waiter, turn_bytes).await;
            for (bytes, write) in writes.drain(..) {
                write.permit.replace(Some(turn.split_off(bytes)));
                write.granted.notify();
            }
        }
        self.is_dispatching.set(false);
    }

    /// Waits until the bytes may be in flight.
    async fn enter(&self, waiter: &Waiter, bytes: u64) -> Permit {
        let permit = self.scheduler.in_flight.take(bytes);
        let due = || poll_fn(|context| permit.poll_due(waiter, context));
        while !permit.is_due() && tasks::timeout(INTERVAL, due()).await.is_err() {
            // The rules must also run while nothing completes.
            self.scheduler.advance(clock::monotonic());
        }
        permit
    }

    /// Waits until a commit whose first operation has been counted may begin. One commit waits at a time.
    pub(super) async fn commit_turn(&self, bytes: u64) -> Option<Permit> {
        self.count(operations_of(bytes) - 1);
        if bytes < LARGE_COMMIT_BYTES_MIN {
            return None;
        }
        let arrival = clock::latest();
        let permit = self.enter(&self.commit_waiter, bytes).await;
        self.scheduler.queue_waited(arrival, clock::latest());
        self.count_saturation(clock::latest() - arrival);
        Some(permit)
    }

    /// Performs a write of `bytes`, and reports it to the scheduler.
    pub(crate) async fn timed(
        &self,
        purpose: Purpose,
        bytes: u64,
        write: impl Future<Output = io::Result<()>>,
    ) -> io::Result<()> {
        let begin = clock::monotonic();
        write.await?;
        let end = clock::monotonic();
        let is_commit = purpose == Purpose::Journal;
        if is_commit {
            self.commit_times.borrow_mut().record(end - begin);
        }
        self.counts.borrow_mut().add(purpose, bytes, end - begin);
        self.scheduler.completed(Completion {
            bytes,
            is_commit,
            begin,
            end,
        });
        Ok(())
    }

    /// Counts operations that do not wait. Later ones make up for them.
    pub(crate) fn count(&self, operations: u64) {
        self.counts.borrow_mut().operations += operations;
        let limit = &self.scheduler.operations;
        if self.has_budget() && !self.is_urgent() {
            limit.reserve(operations, clock::latest());
        } else {
            limit.overdraw(operations, clock::latest());
        }
    }

    /// Counts operations, and waits for them only if there is a budget. Returns whether it has waited.
    pub(crate) async fn wait_for_budget(&self, operations: u64) -> bool {
        if self.has_budget() && operations > 0 {
            return self.wait_for_operations(operations).await;
        }
        self.count(operations);
        false
    }

    /// Counts operations, and waits until their limit allows them. Returns whether it has waited.
    pub(super) async fn wait_for_operations(&self, operations: u64) -> bool {
        if self.is_urgent() {
            self.count(operations);
            return false;
        }
        self.counts.borrow_mut().operations += operations;
        let limit = &self.scheduler.operations;
        let waiting_since = clock::monotonic();
        let mut begin = limit.reserve(operations, waiting_since);
        if begin <= waiting_since {
            return false;
        }
        let mut now = waiting_since;
        while now < begin {
            if self.is_urgent() {
                limit.cancel(operations, now);
                break;
            }
            tasks::sleep_until(begin.min(now + INTERVAL)).await;
            now = clock::monotonic();
            begin = begin.min(limit.free_from());
        }
        self.count_wait(waiting_since, now);
        true
    }

    /// Counts the wait of a commit behind other writes. Under a budget they have counted it themselves.
    pub(super) fn count_saturation(&self, wait: Duration) {
        if !self.has_budget() {
            self.counts.borrow_mut().pace_wait += wait;
        }
    }

    fn count_wait(&self, begin: Duration, end: Duration) {
        let mut counts = self.counts.borrow_mut();
        if self.has_budget() {
            let counted_until = self.budget_waited_until.replace(end);
            counts.budget_wait += end.saturating_sub(begin.max(counted_until));
            self.scheduler.budget_waited(begin, end);
        } else {
            counts.pace_wait += end - begin;
            self.scheduler.commit_waited(begin, end);
        }
    }

    pub(crate) fn has_budget(&self) -> bool {
        self.scheduler.operations.is_budget()
    }

    /// Whether writes have just waited for the budget, and the next ones probably will.
    pub(super) fn is_at_budget(&self) -> bool {
        let waited_until = self.budget_waited_until.get();
        !waited_until.is_zero()
            && clock::monotonic() < waited_until + AT_BUDGET_FOR
            && !self.is_urgent()
    }
}
