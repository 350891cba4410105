//! What all logs of one shard share: the ring, the memory, the journal, and the tasks that
//! commit, flush and checkpoint. Shell.

mod accounting;
mod backlog;
mod backpressure;
mod checkpoint;
mod commit;
mod deferred;
mod deleted;
mod directory_locks;
mod eviction;
#[cfg(test)]
pub(crate) mod fixtures;
mod flush;
mod health;
mod inventory;
mod memory;
mod notes;
mod open_files;
mod pace;
mod producer_limit;
mod removal;
mod set_aside;
mod space;
mod tail_limit;
mod write_counts;
mod writes;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeSet, VecDeque};
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::{Rc, Weak};
use std::sync::Arc;

use async_lock::Semaphore;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use thiserror::Error;

pub use self::backpressure::AppendTicket;
pub(crate) use self::directory_locks::DirectoryGuard;
pub use self::directory_locks::DirectoryLocks;
pub use self::inventory::InventoryChanges;
pub(crate) use self::open_files::OpenFile;
pub use self::set_aside::{SetAside, StoredLog};
pub use self::write_counts::{Purpose, WriteCounts, Written};

use self::accounting::AccountShare;
use self::backlog::Backlog;
use self::deferred::Deferred;
use self::inventory::ShardInventory;
use self::memory::Memory;
use self::notes::Notes;
use self::open_files::OpenFiles;
use self::pace::Pace;
use self::producer_limit::ProducerLimit;
use self::space::DiskSpace;
use self::writes::Writes;
use crate::disk_account::DiskAccount;
use crate::inventory::ListedPartition;
use crate::journal::{self, Journal, JournalError};
use crate::log::Log;
use crate::log::reading::window::ScanLimit;
use crate::recovery::salvage;
use crate::scheduler::{DirectWrites, DiskScheduler};
use runtime::event::Event;
use runtime::extent::ExtentPool;
use runtime::histogram::DurationHistogram;
use runtime::ring::Ring;
use runtime::tasks;

/// Operations on files wait in one queue for the kernel's threads, and so do some writes that producers wait for.
const LOGS_CHANGING_FILES_MAX: usize = 64;

#[derive(Debug, Clone)]
pub struct StoreOptions {
    pub data_dir: PathBuf,
    /// Size of the journal's file.
    pub journal_bytes: u64,
    /// The memory limit for the tails of all logs.
    pub tail_bytes_max: usize,
    /// The higher limit that applies while consumers are about to fall out of the tails.
    pub late_tail_bytes_max: usize,
    pub shard: u32,
    /// Shared by all stores of the directory.
    pub scheduler: Arc<DiskScheduler>,
    /// Shared by all stores of the directory.
    pub account: Arc<DiskAccount>,
    /// Shared by all stores of the broker.
    pub directory_locks: DirectoryLocks,
}

/// Why a store cannot be opened or closed.
#[derive(Debug, Error)]
pub enum StoreError {
    #[error(transparent)]
    Journal(#[from] JournalError),
    #[error("data directory: {0}")]
    Io(#[from] io::Error),
    #[error("a write or sync failed before; the journal keeps what the segments lack")]
    Failed,
}

/// The storage of the shard failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("a write or sync of the journal failed, a restart is needed")]
pub struct StoreFailed;

/// The storage of one shard in one data directory.
pub struct Store {
    pub(crate) ring: Ring,
    pub(crate) pool: ExtentPool,
    pub(crate) options: StoreOptions,
    journal: Journal,
    logs: RefCell<Vec<Weak<Log>>>,
    /// Logs with bytes that no commit has taken.
    pending: RefCell<VecDeque<Rc<Log>>>,
    /// What those bytes will take in the journal.
    pending_bytes: Cell<u64>,
    /// The last commit had no room for some of them.
    was_commit_full: Cell<bool>,
    deferred: Deferred,
    direct_writes: RefCell<DirectWrites>,
    backlog: Backlog,
    pace: RefCell<Pace>,
    pub(crate) writes: Rc<Writes>,
    /// Logs with entries in the live part of the journal.
    dirty: RefCell<Vec<Rc<Log>>>,
    notes: Notes,
    to_flush: RefCell<VecDeque<Rc<Log>>>,
    /// Logs deleted since the lists were last purged.
    deleted_count: Cell<usize>,
    memory: Memory,
    open_files: OpenFiles,
    producer_limit: ProducerLimit,
    disk_space: DiskSpace,
    account_share: AccountShare,
    inventory: ShardInventory,
    checkpointing: Semaphore,
    /// The tails are nearly empty while logs are opened, so the scans get as much memory.
    pub(crate) scans: ScanLimit,
    /// Serializes the work that needs a whole index or reads a whole segment for one.
    pub(crate) rebuilding_index: Semaphore,
    /// Each has [`LOGS_CHANGING_FILES_MAX`] permits. They are separate, because a seal may wait for the space of a deleted log.
    pub(crate) sealing: Semaphore,
    pub(crate) deleting: Semaphore,
    /// Serializes the removal of files of deleted logs and segments.
    removing: Semaphore,
    /// Recently deleted topics, oldest first.
    deleted_topics: RefCell<VecDeque<Uuid>>,
    checkpoint_requested: Cell<bool>,
    /// The number of logs in the last checkpoint.
    checkpointed_logs: Cell<usize>,
    /// The number for the next salvage file, which holds the journal entries of offline logs.
    salvaged: Cell<u64>,
    rewriting_salvage: Semaphore,
    /// Corrupt partitions that have not been reported to the broker yet.
    pub(crate) corrupt: RefCell<BTreeSet<PartitionId>>,
    failed: Cell<bool>,
    pub(crate) has_offline_log: Cell<bool>,
    /// Clients wait for the checkpoint, so it leaves the recovery points of idle logs to the next one.
    pub(crate) is_handing_over: Cell<bool>,
    /// Appends are rejected, and the remaining data is being flushed.
    closing: Cell<bool>,
    stopping: Cell<bool>,
    /// Wakes the background tasks, each through its own event.
    events: Rc<Events>,
}

#[derive(Debug, Default)]
struct Events {
    commit: Event,
    deferred: Event,
    flush: Event,
    checkpoint: Event,
    prewrite: Event,
    space: Event,
    /// The journal or the backlog has more room, or never will.
    room: Event,
}

impl Events {
    fn notify_all(&self) {
        let tasks = [
            &self.commit,
            &self.deferred,
            &self.flush,
            &self.checkpoint,
            &self.prewrite,
            &self.space,
        ];
        for event in tasks.into_iter().chain([&self.room]) {
            event.notify();
        }
    }
}

impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store")
            .field("options", &self.options)
            .finish_non_exhaustive()
    }
}

impl Store {
    /// Opens the shard's storage. [`crate::recovery::recover`] must have emptied the journals;
    /// `listed` is the sorted inventory that it returned.
    ///
    /// # Errors
    /// The data directory or the journal cannot be used.
    pub async fn open(
        ring: Ring,
        pool: ExtentPool,
        options: StoreOptions,
        listed: Arc<[ListedPartition]>,
    ) -> Result<Rc<Self>, StoreError> {
        ring.make_dirs(&options.data_dir)?;
        if let Err(error) = ring.enable_sync_batching(&options.data_dir) {
            tracing::debug!("cannot batch syncs; syncing files individually: {error}");
        }
        let path = options.data_dir.join(journal::file_name(options.shard));
        let free_bytes = ring.free_bytes(&options.data_dir).unwrap_or(u64::MAX);
        let space = options.account.reserve(options.journal_bytes, free_bytes);
        let journal =
            Journal::open(&ring, &pool, &path, options.journal_bytes, space.is_some()).await?;
        let disk_space = DiskSpace::new(&options);
        // Recovery may have left salvage files.
        let salvaged = salvage::next_number(&ring, &options.data_dir, options.shard);
        let store = Rc::new(Self {
            direct_writes: RefCell::new(options.scheduler.direct_writes()),
            writes: Writes::new(&options.scheduler),
            backlog: Backlog::new(options.tail_bytes_max),
            scans: ScanLimit::new(options.tail_bytes_max),
            memory: Memory::new(options.tail_bytes_max, options.late_tail_bytes_max),
            open_files: OpenFiles::default(),
            ring,
            pool,
            options,
            journal,
            logs: RefCell::default(),
            pending: RefCell::default(),
            pending_bytes: Cell::default(),
            was_commit_full: Cell::default(),
            deferred: Deferred::default(),
            pace: RefCell::default(),
            dirty: RefCell::default(),
            notes: Notes::default(),
            to_flush: RefCell::default(),
            deleted_count: Cell::default(),
            producer_limit: ProducerLimit::default(),
            disk_space,
            account_share: AccountShare::default(),
            inventory: ShardInventory::new(listed),
            checkpointing: Semaphore::new(1),
            rebuilding_index: Semaphore::new(1),
            sealing: Semaphore::new(LOGS_CHANGING_FILES_MAX),
            deleting: Semaphore::new(LOGS_CHANGING_FILES_MAX),
            removing: Semaphore::new(1),
            deleted_topics: RefCell::default(),
            checkpoint_requested: Cell::default(),
            checkpointed_logs: Cell::default(),
            salvaged: Cell::new(salvaged),
            rewriting_salvage: Semaphore::new(1),
            corrupt: RefCell::default(),
            failed: Cell::default(),
            has_offline_log: Cell::default(),
            is_handing_over: Cell::default(),
            closing: Cell::default(),
            stopping: Cell::default(),
            events: Rc::default(),
        });
        store.close_files_when_short();
        store.free_replaced_journal();
        let weak = Rc::downgrade(&store);
        let events = &store.events;
        tasks::spawn(commit::run(Weak::clone(&weak), Rc::clone(events))).detach();
        tasks::spawn(commit::run_prewrite(Weak::clone(&weak), Rc::clone(events))).detach();
        tasks::spawn(deferred::run(Weak::clone(&weak), Rc::clone(events))).detach();
        tasks::spawn(flush::run(Weak::clone(&weak), Rc::clone(events))).detach();
        tasks::spawn(space::run(Weak::clone(&weak), Rc::clone(events))).detach();
        tasks::spawn(checkpoint::run(weak, Rc::clone(events))).detach();
        store.keep_reserve().await;
        Ok(store)
    }

    /// Shuts down cleanly: flushes and syncs all logs and empties the journal. Appends are rejected
    /// from now on.
    ///
    /// # Errors
    /// A write failed. Recovery will replay the data from the journal.
    pub async fn close(&self) -> Result<(), StoreError> {
        self.closing.set(true);
        self.lift_write_budget();
        self.close_logs().await?;
        self.stopping.set(true);
        self.events.notify_all();
        Ok(())
    }

    /// Stops the store as a crash would, without writing anything more.
    pub fn abandon(&self) {
        self.stopping.set(true);
        self.fail("abandoned");
    }

    #[must_use]
    pub fn is_failed(&self) -> bool {
        self.failed.get()
    }

    pub(crate) fn is_closing(&self) -> bool {
        self.closing.get()
    }

    pub fn scheduler(&self) -> &Arc<DiskScheduler> {
        &self.options.scheduler
    }

    #[must_use]
    pub fn write_counts(&self) -> WriteCounts {
        *self.writes.counts.borrow()
    }

    /// How long the journal writes have taken.
    #[must_use]
    pub fn commit_times(&self) -> DurationHistogram {
        self.writes.commit_times.borrow().clone()
    }

    /// From now on no write waits for the budget. For a shutdown.
    pub fn lift_write_budget(&self) {
        self.writes.stay_urgent();
    }

    pub fn data_dir(&self) -> &Path {
        &self.options.data_dir
    }

    pub fn ring(&self) -> &Ring {
        &self.ring
    }

    pub fn pool(&self) -> &ExtentPool {
        &self.pool
    }

    pub(crate) fn register(&self, log: &Rc<Log>) {
        let mut logs = self.logs.borrow_mut();
        if logs.len() == logs.capacity() {
            logs.retain(|log| log.strong_count() > 0);
        }
        logs.push(Rc::downgrade(log));
        drop(logs);
        self.producers_added(log.producers_count());
    }

    /// The approximate number of open logs.
    pub fn logs_count(&self) -> usize {
        self.logs.borrow().len()
    }

    /// Every log that is still open.
    fn open_logs(&self) -> Vec<Rc<Log>> {
        self.logs
            .borrow()
            .iter()
            .filter_map(Weak::upgrade)
            .collect()
    }

    /// Takes all logs of the store offline after a journal failure.
    fn fail(&self, why: &str) {
        self.failed.set(true);
        self.lift_write_budget();
        tracing::error!(
            "shard {}: storage fenced, its partitions are offline: {why}",
            self.options.shard
        );
        for log in self.open_logs() {
            log.fail(why);
        }
        // Nothing more will be written.
        drop((self.pending.take(), self.dirty.take(), self.to_flush.take()));
        self.events.notify_all();
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        self.events.notify_all();
    }
}
