//! Handles a full disk: appends are rejected, reads continue, and writes in flight wait. A reserve
//! file ensures that accepted data can still be written. A second, small one lets retention free
//! space, because the log start offset must be written before segments can be deleted. Shell.

use std::cell::Cell;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::{Rc, Weak};
use std::time::Duration;

use super::{Events, Store, StoreError, StoreOptions, running, wait_for_work};
use runtime::ring::{FileOptions, if_there};
use runtime::tasks;

/// Released when the disk is full.
const RESERVE_BYTES: u64 = 7 * 1024 * 1024;
/// Released when a write that would free space finds none.
const LAST_RESERVE_BYTES: u64 = 1024 * 1024;
/// With less free space the disk counts as full before a write of this store fails, because the
/// metadata log needs the released reserve too.
pub(super) const EXHAUSTED_BYTES: u64 = 1024 * 1024;
/// The reserve is created only if it leaves this much for those writes.
const LEFT_BYTES_MIN: u64 = 2 * EXHAUSTED_BYTES;
const RETRY_AFTER: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub(super) struct DiskSpace {
    reserve: PathBuf,
    last_reserve: PathBuf,
    full: Cell<bool>,
}

/// Polls for free space while the disk is full.
pub(super) async fn run(store: Weak<Store>, events: Rc<Events>) {
    while let Some(full) = wait_for_work(&store, &events.space, Store::is_disk_full).await {
        drop(full);
        tasks::sleep(RETRY_AFTER).await;
        if let Some(store) = running(&store) {
            store.keep_reserve().await;
        }
    }
}

impl DiskSpace {
    pub(super) fn new(options: &StoreOptions) -> Self {
        let reserve = options.data_dir.join(format!("reserve-{}", options.shard));
        Self {
            last_reserve: reserve.with_extension("last"),
            reserve,
            full: Cell::default(),
        }
    }
}

impl Store {
    #[must_use]
    pub fn is_disk_full(&self) -> bool {
        self.disk_space.full.get()
    }

    /// Appends are refused until there is space again.
    pub(crate) fn set_disk_full(&self) {
        if !self.disk_space.full.replace(true) {
            let data_dir = self.options.data_dir.display();
            tracing::error!(
                "no space left in {data_dir}: appends are refused until space is freed"
            );
            self.give_up(&self.disk_space.reserve);
            self.events.space.notify();
            // Wake the appends that wait for room in the journal, so that they see the full disk.
            self.events.room.notify();
        }
    }

    fn give_up(&self, reserve: &Path) {
        if let Err(error) = if_there(self.ring.unlink_now(reserve)) {
            tracing::warn!("failed to delete the disk space reserve: {error}");
        }
    }

    /// Releases the last reserve, so that a small write that frees space can be retried.
    pub(crate) fn release_last_reserve(&self) {
        self.set_disk_full();
        self.give_up(&self.disk_space.last_reserve);
    }

    /// Waits before a write that found no space is retried. A closing store fails instead once the
    /// reserve is gone; recovery will replay what was acknowledged.
    pub(crate) async fn wait_for_space(&self) -> io::Result<()> {
        let without_reserve = self.is_disk_full();
        self.set_disk_full();
        if self.closing.get() && without_reserve {
            return Err(io::ErrorKind::StorageFull.into());
        }
        tasks::sleep(RETRY_AFTER).await;
        Ok(())
    }

    /// Recreates the reserve if it is missing. If that succeeds, the disk no longer counts as full.
    pub(crate) async fn keep_reserve(&self) {
        match self.make_reserve().await {
            Ok(()) => {
                if self.disk_space.full.replace(false) {
                    tracing::info!("there is space again: appends are accepted");
                }
            }
            Err(StoreError::Io(error)) if crate::log::is_full(&error) => {
                self.set_disk_full();
                // Some file systems keep a partial allocation, and the writes need that space.
                self.give_up(&self.disk_space.reserve);
            }
            // Without support for preallocation there is no reserve.
            Err(_) => self.disk_space.full.set(false),
        }
    }

    /// Allocates the small reserve first, because it is the one that must exist when space runs
    /// out.
    async fn make_reserve(&self) -> Result<(), StoreError> {
        let space = &self.disk_space;
        for (reserve, bytes) in [
            (&space.last_reserve, LAST_RESERVE_BYTES),
            (&space.reserve, RESERVE_BYTES),
        ] {
            if !self.ring.exists(reserve) && self.free_bytes() < bytes + LEFT_BYTES_MIN {
                return Err(StoreError::Io(io::ErrorKind::StorageFull.into()));
            }
            let file = self.ring.open(reserve, FileOptions::CREATE).await?;
            self.ring.allocate(&file, 0, bytes).await?;
        }
        Ok(())
    }
}
