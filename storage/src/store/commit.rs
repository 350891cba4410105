//! Group commit. At the end of a turn, everything that the shard's logs appended goes into one
//! journal write. The next commit begins when enough appends are pending (`pace`), and when that one is durable or
//! the scheduler lets them overlap. Commits are acknowledged in the order of their sequences. Shell.
//!
//! The path of an append to its acknowledgement:
//! 1. `Log::append` puts a batch into the tail and calls [`Store::appended`], which lists the log.
//! 2. [`run`] waits until a commit is due, at least until the end of the turn, and for a busy
//!    disk (`writes`).
//! 3. `Store::gather` has each listed log put its pending bytes into the commit (`Log::gather`); those that `scheduler`
//!    chooses go straight to the segment, and the journal has only their last, partial page.
//! 4. `Store::write_commit` writes the journal, durably.
//! 5. `Log::committed` records that write, and `Log::start_direct` the direct one. When both have
//!    completed, `Log::advance_durable` advances the durable offset and the high watermark, which
//!    wakes the waiting produce requests.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::rc::{Rc, Weak};
use std::time::Duration;

use futures_lite::future;

use super::pace::{self, Pace};
use super::{Events, Purpose, Store, wait_for_work};
use crate::journal::space::entry_bytes;
use crate::journal::staging::Staging;
use crate::journal::{AllocatedCommit, PREWRITE_BYTES_MAX};
use crate::log::{Log, QueuedFor, is_full};
use crate::scheduler::{
    COMMIT_WAIT_MAX, COMMITS_IN_FLIGHT_MAX, DirectWrites, DiskScheduler, Permit, operations_of,
};
use runtime::{clock, tasks};

const RETRY_AFTER: Duration = Duration::from_millis(500);
/// How long zeros that are not needed yet are postponed while the write budget is in use.
const POSTPONE_BY: Duration = Duration::from_millis(100);

/// The appends that no commit has taken.
pub(super) struct Pending {
    pub(super) logs: RefCell<VecDeque<Rc<Log>>>,
    /// What they will take in the journal.
    pub(super) bytes: Cell<u64>,
    /// The last commit had no room for some of them.
    was_commit_full: Cell<bool>,
    pace: RefCell<Pace>,
    direct_writes: RefCell<DirectWrites>,
}

impl Pending {
    pub(super) fn new(scheduler: &DiskScheduler) -> Self {
        Self {
            logs: RefCell::default(),
            bytes: Cell::default(),
            was_commit_full: Cell::default(),
            pace: RefCell::default(),
            direct_writes: RefCell::new(scheduler.direct_writes()),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.logs.borrow().is_empty()
    }
}

/// A commit and the logs that it covers.
struct Gathered {
    commit: AllocatedCommit,
    covered: Vec<(Rc<Log>, Range<u64>)>,
    notes_count: usize,
    appends_count: usize,
}

/// Runs commits until the store is dropped.
pub(super) async fn run(store: Weak<Store>, events: Rc<Events>) {
    let has_work = |store: &Store| !store.pending.is_empty();
    let mut next_begin = Duration::ZERO;
    while let Some(store) = wait_for_work(&store, &events.commit, has_work).await {
        // A confirmation delays no commit.
        if store.journal.commits_in_flight() > u32::from(store.confirmation.is_in_flight()) {
            Box::pin(store.wait_for_overlap(next_begin)).await;
        }
        store.wait_for_more_appends().await;
        // A full commit would not grow by waiting.
        if store.writes.is_busy() && !store.pending.was_commit_full.get() {
            Box::pin(store.wait_for_disk()).await;
        }
        store.writes.wait_for_operations(1).await;
        let Some(gathered) = store.gather() else {
            continue;
        };
        let permit = store.writes.commit_turn(gathered.commit.bytes).await;
        let now = clock::latest();
        if let Some(spacing) = store.scheduler().commit_spacing(now) {
            next_begin = now + spacing;
            tasks::spawn(async move { store.commit(gathered, permit).await }).detach();
        } else {
            store.commit(gathered, permit).await;
        }
    }
}

/// Writes zeros ahead of the journal's head until the first lap is over.
pub(super) async fn run_prewrite(store: Weak<Store>, events: Rc<Events>) {
    while let Some(store) = wait_for_work(&store, &events.prewrite, Store::wants_prewrite).await {
        let has_spare_writes = store.scheduler().operations.is_unused(clock::monotonic());
        if !has_spare_writes && !store.journal.needs_prewrite_soon() {
            tasks::sleep(POSTPONE_BY).await;
            continue;
        }
        let permit = store.writes.turn(0, PREWRITE_BYTES_MAX).await;
        if store.stopping.get() || store.failed.get() {
            continue;
        }
        let Some((bytes, zeros)) = store.journal.prewrite() else {
            continue;
        };
        let written = store.writes.timed(Purpose::Zeros, bytes, zeros).await;
        drop(permit);
        match written {
            // Pages that were not prewritten are allocated by their commit.
            Err(error) if is_full(&error) => tasks::sleep(RETRY_AFTER).await,
            Err(error) => store.fail(&format!("journal: {error}")),
            Ok(()) => {}
        }
    }
}

impl Store {
    /// Records that a segment's pending bytes grew from `growth.start` to `growth.end`.
    #[inline]
    pub(crate) fn appended(&self, log: &Rc<Log>, listed: &mut QueuedFor, growth: Range<u64>) {
        self.list_for_commit(log, listed);
        let Pending { bytes, pace, .. } = &self.pending;
        bytes.update(|bytes| bytes + entry_bytes(growth.end) - entry_bytes(growth.start));
        self.backlog.add(growth.end - growth.start);
        pace.borrow_mut().appended(growth.end - growth.start);
        if self.is_commit_due() {
            self.events.commit.notify();
        }
    }

    /// Zeros make the commits of the first lap faster, but double their bytes.
    fn wants_prewrite(&self) -> bool {
        self.journal.wants_prewrite() && !self.failed.get() && !self.scheduler().is_scarce()
    }

    /// Whether there is no reason for the next commit to wait.
    fn is_commit_due(&self) -> bool {
        self.stopping.get()
            || self
                .pending
                .pace
                .borrow()
                .is_enough(self.pending.bytes.get())
    }

    /// Waits until no commit is in flight, or until `begin` if there may be one more and the core has nothing else to do.
    async fn wait_for_overlap(&self, begin: Duration) {
        let fewer_in_flight = |count| {
            let is_over = move || self.journal.commits_in_flight() < count || self.failed.get();
            self.events.room.until(is_over)
        };
        let may_overlap = async {
            fewer_in_flight(COMMITS_IN_FLIGHT_MAX).await;
            tasks::sleep_until(begin).await;
            tasks::idle().await;
            self.scheduler().note_overlapping_commit();
        };
        future::or(fewer_in_flight(1), may_overlap).await;
    }

    async fn wait_for_more_appends(&self) {
        if pace::is_large_enough(self.pending.bytes.get()) {
            return;
        }
        tasks::turn_end().await;
        if !self.is_commit_due() {
            let waits_until = self.pending.pace.borrow().waits_until;
            let enough = self.events.commit.until(|| self.is_commit_due());
            let more = future::or(enough, tasks::idle());
            // on a timeout, commit what is pending
            let (Ok(()) | Err(tasks::Elapsed)) = tasks::until(waits_until, more).await;
            tasks::turn_end().await;
        }
    }

    /// Lets the appends grow until the store's earlier writes have begun, unless a small one is pending.
    async fn wait_for_disk(&self) {
        let is_due = || self.writes.is_urgent() || self.pending.pace.borrow().has_small;
        if is_due() {
            return;
        }
        self.pending.pace.borrow_mut().expect_no_more();
        let begin = clock::monotonic();
        let ready = future::or(self.events.commit.until(is_due), self.writes.drained());
        if self.writes.has_budget() {
            // Each further commit would take an operation from those writes.
            ready.await;
        } else {
            let (Ok(()) | Err(tasks::Elapsed)) = tasks::until(begin + COMMIT_WAIT_MAX, ready).await;
        }
        self.writes.count_saturation(clock::monotonic() - begin);
    }

    /// Lists a log for the next commit and the next checkpoint.
    #[inline]
    pub(crate) fn list_for_commit(&self, log: &Rc<Log>, listed: &mut QueuedFor) {
        if listed.deferred_bytes > 0 {
            let deferred = entry_bytes(listed.deferred_bytes);
            self.pending.bytes.update(|bytes| bytes + deferred);
            self.deferred.set(listed, 0);
        }
        if !std::mem::replace(&mut listed.pending, true) {
            let mut logs = self.pending.logs.borrow_mut();
            logs.push_back(Rc::clone(log));
            if logs.len() == 1 {
                drop(logs);
                self.events.commit.notify();
            }
        }
        self.dirty.add(log, listed);
    }

    /// Writes a commit that acknowledges no appends, without waiting for the disk's scheduler.
    pub(super) async fn commit_without_appends(&self, staging: Staging) {
        let gathered = Gathered {
            commit: self.journal.allocate(staging),
            covered: Vec::new(),
            notes_count: 0,
            appends_count: 0,
        };
        self.writes.count(operations_of(gathered.commit.bytes));
        self.commit(gathered, None).await;
    }

    /// Writes a commit, and acknowledges it after the earlier ones: recovery ends at the first commit that is missing.
    async fn commit(&self, gathered: Gathered, permit: Option<Permit>) {
        let written = self.write_commit(&gathered.commit, permit).await;
        if written.is_ok() {
            self.wait_for_commits_before(gathered.commit.sequence).await;
        }
        match written {
            Ok(()) if self.failed.get() => {}
            Ok(()) => {
                self.journal.acknowledge_next();
                self.dirty.notes_written(gathered.notes_count);
                let has_appends = !gathered.covered.is_empty();
                for (log, commits) in gathered.covered {
                    log.committed(commits);
                }
                let (pace, now) = (&mut self.pending.pace.borrow_mut(), clock::monotonic());
                pace.committed(gathered.appends_count, now);
                if has_appends {
                    self.schedule_confirmation(now);
                }
            }
            Err(error) => self.fail(&format!("journal: {error}")),
        }
        if self.wants_checkpoint() {
            self.events.checkpoint.notify();
        }
        if self.wants_prewrite() {
            self.events.prewrite.notify();
        }
        // Committed bytes take less room in the journal than was reserved for them.
        self.events.room.notify();
    }

    /// Waits until the commits before `sequence` are durable, or the store has failed.
    pub(super) async fn wait_for_commits_before(&self, sequence: u64) {
        let is_over = || self.journal.written_sequence() >= sequence || self.failed.get();
        self.events.room.until(is_over).await;
    }

    /// Debug builds check these before every commit, in a time that depends only on its number of logs.
    fn check_invariants(&self) {
        if !cfg!(debug_assertions) || self.failed.get() {
            return;
        }
        let mut bytes = 0;
        for log in self.pending.logs.borrow().iter() {
            let (id, pending) = (log.id(), log.pending_journal_bytes());
            assert!(
                std::ptr::eq(self, &raw const **log.store()),
                "{id} is in another store"
            );
            assert!(pending.is_some(), "{id} is listed without its flag");
            bytes += pending.unwrap_or(0);
        }
        assert_eq!(
            bytes,
            self.pending.bytes.get(),
            "journal space of pending appends"
        );
        assert!(
            self.journal.written_sequence() <= self.journal.mark().sequence,
            "a commit was written before it was allocated"
        );
    }

    /// Writes a commit, retrying while the disk is full: a copy-on-write file system needs space
    /// even to overwrite.
    async fn write_commit(
        &self,
        commit: &AllocatedCommit,
        mut permit: Option<Permit>,
    ) -> io::Result<()> {
        loop {
            let write = self.journal.write(commit);
            let written = self
                .writes
                .timed(Purpose::Journal, commit.bytes, write)
                .await;
            drop(permit.take());
            match written {
                Err(error) if is_full(&error) => self.wait_for_space().await?,
                written => return written,
            }
        }
    }

    fn gather(&self) -> Option<Gathered> {
        self.check_invariants();
        let appends_count = self.pending.pace.borrow_mut().take();
        let mut staging = Staging::new(&self.pool, self.journal.space().commit_bytes_max());
        self.add_due_confirmations(&mut staging);
        let mut covered = Vec::with_capacity(self.pending.logs.borrow().len());
        let mut notes_count = 0;
        let direct_writes = &mut *self.pending.direct_writes.borrow_mut();
        let share = self.scheduler().direct_share(clock::monotonic());
        loop {
            let Some(log) = self.pending.logs.borrow_mut().pop_front() else {
                break;
            };
            let gathered = log.gather(&mut staging, |bytes| direct_writes.choose(bytes, share));
            self.pending.bytes.update(|bytes| bytes - gathered.released);
            self.remove_from_backlog(gathered.backlog_bytes);
            notes_count += usize::from(gathered.noted);
            if !gathered.commits.is_empty() {
                covered.push((Rc::clone(&log), gathered.commits));
            }
            if !gathered.complete {
                self.pending.logs.borrow_mut().push_front(log);
                break;
            }
        }
        self.pending.was_commit_full.set(!self.pending.is_empty());
        if staging.is_empty() || self.failed.get() {
            return None;
        }
        Some(Gathered {
            commit: self.journal.allocate(staging),
            covered,
            notes_count,
            appends_count,
        })
    }
}
