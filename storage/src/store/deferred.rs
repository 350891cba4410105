//! Defers the commits of relaxed logs, so that their records are written in large pieces that bypass the journal. They are
//! then committed like any others, so the files and their recovery do not differ. Shell.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::ops::Range;
use std::rc::{Rc, Weak};
use std::time::Duration;

use super::{Events, Store, running};
use crate::journal::space::entry_bytes;
use crate::log::{Log, QueuedFor};
use runtime::{clock, tasks};

/// A log is committed this long after its first deferred append, unless the disk is behind.
const DELAY: Duration = Duration::from_secs(1);
/// A log with this much is committed at once, unless the disk is behind.
const WRITE_BYTES: u64 = 1024 * 1024;

#[derive(Debug, Default)]
pub(super) struct Deferred {
    /// With the time at which each is due. Some may have been committed since.
    logs: RefCell<VecDeque<(Duration, Weak<Log>)>>,
    bytes: Cell<u64>,
    /// What those bytes may take in the journal.
    pub(super) journal_bytes: Cell<u64>,
}

impl Deferred {
    /// Replaces the deferred bytes of a log.
    pub(super) fn set(&self, listed: &mut QueuedFor, bytes: u64) {
        let before = std::mem::replace(&mut listed.deferred_bytes, bytes);
        debug_assert!(before <= self.bytes.get(), "the log's bytes are counted");
        self.bytes.update(|all| all + bytes - before);
        self.journal_bytes
            .update(|all| all + entry_bytes(bytes) - entry_bytes(before));
    }

    fn next_due(&self) -> Option<Duration> {
        self.logs.borrow().front().map(|(due, _)| *due)
    }
}

/// Commits the logs that are due, until the store is dropped.
pub(super) async fn run(store: Weak<Store>, events: Rc<Events>) {
    let running = || running(&store);
    loop {
        let has_logs = || running().is_none_or(|store| store.deferred.next_due().is_some());
        events.deferred.until(has_logs).await;
        let Some(due) = running().and_then(|store| store.deferred.next_due()) else {
            return;
        };
        let has_too_much = || running().is_none_or(|store| store.defers_too_much());
        let (Ok(()) | Err(tasks::Elapsed)) =
            tasks::until(due, events.deferred.until(has_too_much)).await;
        if let Some(store) = running() {
            store.commit_due_logs().await;
        }
    }
}

impl Store {
    /// As [`Self::appended`], for an append to the active segment whose commit may wait.
    pub(crate) fn appended_relaxed(
        &self,
        log: &Rc<Log>,
        listed: &mut QueuedFor,
        growth: Range<u64>,
    ) {
        if listed.pending || (growth.end >= WRITE_BYTES && !self.writes.is_busy()) {
            return self.appended(log, listed, growth);
        }
        self.backlog.add(growth.end - growth.start);
        self.deferred.set(listed, growth.end);
        self.dirty.add(log, listed);
        let mut logs = self.deferred.logs.borrow_mut();
        if logs.is_empty() || self.defers_too_much() {
            self.events.deferred.notify();
        }
        if !std::mem::replace(&mut listed.deferred, true) {
            logs.push_back((clock::monotonic() + DELAY, Rc::downgrade(log)));
        }
    }

    /// Whether appends would soon wait for memory or for the journal.
    fn defers_too_much(&self) -> bool {
        self.deferred.bytes.get() > self.backlog.bytes_max / 2
            || self.deferred.journal_bytes.get() > self.journal.space().admitted_bytes_max()
    }

    /// Commits no more than the disk takes next. So on a saturated disk the other logs grow, and durable ones do not queue
    /// behind them all.
    async fn commit_due_logs(&self) {
        self.writes.drained().await;
        let (now, bytes_before) = (clock::monotonic(), self.deferred.bytes.get());
        while bytes_before - self.deferred.bytes.get() < self.scheduler().in_flight.limit() {
            let is_due = |(due, _): &mut (Duration, _)| *due <= now || self.defers_too_much();
            let Some((_, log)) = self.deferred.logs.borrow_mut().pop_front_if(is_due) else {
                break;
            };
            if let Some(log) = log.upgrade() {
                log.on_delay_elapsed();
            }
        }
        let sequence = self.journal.mark().sequence;
        let is_gathered = || self.pending.is_empty() || self.journal.mark().sequence > sequence;
        self.events.room.until(is_gathered).await;
        tasks::turn_end().await; // the direct writes enter the queue
    }
}
