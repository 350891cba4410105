//! What all logs of one shard share: the ring, the memory, the journal, and the tasks that
//! commit, flush and checkpoint. Shell.

mod accounting;
mod backlog;
mod backpressure;
mod checkpoint;
mod commit;
mod confirmation;
mod deferred;
mod directory_locks;
mod dirty;
mod eviction;
mod file_work;
#[cfg(test)]
pub(crate) mod fixtures;
mod flush;
mod health;
mod inventory;
mod logs;
mod memory;
mod open_files;
mod pace;
mod producer_limit;
mod producer_shares;
mod refused_sequences;
mod removal;
mod set_aside;
mod space;
mod tail_limit;
mod write_counts;
mod writes;

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::{Rc, Weak};
use std::sync::Arc;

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
use self::checkpoint::Checkpoints;
use self::commit::Pending;
use self::confirmation::Confirmation;
use self::deferred::Deferred;
use self::dirty::DirtyLogs;
use self::file_work::FileWork;
use self::health::Faults;
use self::inventory::ShardInventory;
use self::logs::Logs;
use self::memory::Memory;
use self::open_files::OpenFiles;
use self::producer_limit::ProducerLimit;
use self::space::DiskSpace;
use self::writes::Writes;
use crate::disk_account::DiskAccount;
use crate::inventory::ListedPartition;
use crate::journal::{self, Journal, JournalError};
use crate::log::Log;
use crate::log::writing::disk::write_file;
use crate::recovery::salvage;
use crate::scheduler::DiskScheduler;
use runtime::event::Event;
use runtime::extent::ExtentPool;
use runtime::histogram::DurationHistogram;
use runtime::ring::Ring;
use runtime::tasks;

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
    logs: Logs,
    pending: Pending,
    confirmation: Confirmation,
    deferred: Deferred,
    backlog: Backlog,
    pub(crate) writes: Rc<Writes>,
    dirty: DirtyLogs,
    pub(crate) checkpoints: Checkpoints,
    to_flush: RefCell<VecDeque<Rc<Log>>>,
    pub(crate) memory: Memory,
    pub(crate) open_files: OpenFiles,
    pub(crate) producer_limit: ProducerLimit,
    disk_space: DiskSpace,
    account_share: AccountShare,
    inventory: ShardInventory,
    pub(crate) file_work: FileWork,
    /// Recently deleted topics, oldest first.
    deleted_topics: RefCell<VecDeque<Uuid>>,
    pub(crate) faults: Faults,
    failed: Cell<bool>,
    /// Appends are rejected, and the remaining data is being flushed.
    closing: Cell<bool>,
    stopping: Cell<bool>,
    /// Wakes the background tasks, each through its own event.
    events: Rc<Events>,
}

#[derive(Debug, Default)]
struct Events {
    commit: Event,
    confirmation: Event,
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
        self.commit.notify();
        self.confirmation.notify();
        self.deferred.notify();
        self.flush.notify();
        self.checkpoint.notify();
        self.prewrite.notify();
        self.space.notify();
        self.room.notify();
    }
}

/// Returns the store unless it is stopped or dropped.
fn running(store: &Weak<Store>) -> Option<Rc<Store>> {
    store.upgrade().filter(|store| !store.stopping.get())
}

/// Waits until a background task has work, without keeping the store alive. Returns `None` when the task must end.
async fn wait_for_work(
    store: &Weak<Store>,
    event: &Event,
    has_work: impl Fn(&Store) -> bool,
) -> Option<Rc<Store>> {
    let is_over = || running(store).is_none_or(|store| has_work(&store));
    event.until(is_over).await;
    running(store)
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
        // Recovery may have left salvage files.
        let next_salvage = salvage::next_number(&ring, &options.data_dir, options.shard);
        let store = Rc::new(Self {
            pending: Pending::new(&options.scheduler),
            writes: Writes::new(&options.scheduler),
            backlog: Backlog::new(options.tail_bytes_max),
            file_work: FileWork::new(options.tail_bytes_max),
            memory: Memory::new(options.tail_bytes_max, options.late_tail_bytes_max),
            disk_space: DiskSpace::new(&options),
            ring,
            pool,
            options,
            journal,
            logs: Logs::default(),
            confirmation: Confirmation::default(),
            deferred: Deferred::default(),
            dirty: DirtyLogs::default(),
            checkpoints: Checkpoints::new(next_salvage),
            to_flush: RefCell::default(),
            open_files: OpenFiles::default(),
            producer_limit: ProducerLimit::default(),
            account_share: AccountShare::default(),
            inventory: ShardInventory::new(listed),
            deleted_topics: RefCell::default(),
            faults: Faults::default(),
            failed: Cell::default(),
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
        tasks::spawn(confirmation::run(Weak::clone(&weak), Rc::clone(events))).detach();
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

    /// Writes a small file atomically. The caller syncs the directory.
    pub(crate) async fn write_file(&self, path: &Path, bytes: impl AsRef<[u8]>) -> io::Result<()> {
        write_file(&self.ring, &self.pool, path, bytes.as_ref()).await
    }

    /// Takes all logs of the store offline after a journal failure.
    fn fail(&self, why: &str) {
        self.failed.set(true);
        self.lift_write_budget();
        tracing::error!(
            "shard {}: storage fenced, its partitions are offline: {why}",
            self.options.shard
        );
        for log in self.logs.open() {
            log.fail(why);
        }
        // Nothing more will be written.
        self.pending.logs.take();
        self.dirty.logs.take();
        self.to_flush.take();
        self.events.notify_all();
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        self.events.notify_all();
    }
}
