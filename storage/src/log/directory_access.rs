//! A log's access to its directory, whose path a new topic of the same name may reuse. Shell.

use std::cell::Cell;
use std::io;
use std::path::{Path, PathBuf};

use async_lock::Semaphore;

use crate::log::LogId;
use crate::log::partition_dir::make_dir;
use crate::store::{DirectoryLocks, Store};
use runtime::event::Event;

/// A partition's directory, created together with its first file.
#[derive(Debug)]
pub(crate) struct PartitionDir {
    pub(crate) path: PathBuf,
    pub(super) id: LogId,
    locks: DirectoryLocks,
    exists: Cell<bool>,
    removed: Cell<bool>,
    making: Semaphore,
    /// Operations in flight that use the path. They must finish before a new topic reuses the name.
    users: Cell<usize>,
    unused: Event,
}

/// A guard held while the directory is accessed by path.
#[derive(Debug)]
pub(crate) struct DirUse<'a>(&'a PartitionDir);

impl Drop for DirUse<'_> {
    fn drop(&mut self) {
        self.0.users.set(self.0.users.get() - 1);
        self.0.locks.remove_user(&self.0.path, self.0.id.topic_id);
        self.0.unused.notify();
    }
}

impl PartitionDir {
    pub(crate) fn new(store: &Store, path: PathBuf, id: LogId, exists: bool) -> Self {
        Self {
            path,
            id,
            locks: store.options.directory_locks.clone(),
            exists: Cell::new(exists),
            removed: Cell::default(),
            making: Semaphore::new(1),
            users: Cell::default(),
            unused: Event::default(),
        }
    }

    /// Registers an access by path. Fails if the log is deleted.
    pub(crate) fn enter(&self) -> io::Result<DirUse<'_>> {
        self.check_not_removed()?;
        self.users.set(self.users.get() + 1);
        self.locks.add_user(&self.path, self.id.topic_id);
        Ok(DirUse(self))
    }

    /// After the log is deleted, its path may belong to a new topic.
    pub(super) fn check_not_removed(&self) -> io::Result<()> {
        if self.removed.get() {
            return Err(io::ErrorKind::NotFound.into());
        }
        Ok(())
    }

    /// Rejects all further accesses by path.
    pub(crate) fn note_removed(&self) {
        self.removed.set(true);
    }

    /// Waits until the accesses in flight have finished.
    pub(crate) async fn wait_until_unused(&self) {
        self.unused.until(|| self.users.get() == 0).await;
    }

    /// Waits until no deleted topic of this name uses `path`. Fails if this log is deleted, because
    /// its own successor may be waiting for it.
    pub(super) async fn wait_for_predecessor(&self, path: &Path) -> io::Result<()> {
        let check = || self.check_not_removed();
        self.locks
            .wait_for_other_topics(path, self.id.topic_id, check)
            .await
    }

    pub(crate) fn exists(&self) -> bool {
        self.exists.get()
    }

    /// Makes the directory and its metadata file durable, unless that has been done.
    pub(crate) async fn ensure(&self, store: &Store) -> io::Result<()> {
        let _using = self.enter()?;
        let _making = self.making.acquire().await;
        if self.exists.get() {
            return Ok(());
        }
        let ring = &store.ring;
        let topic_id = self.id.topic_id;
        let is_deleted = |topic_id| store.is_deleted_topic(topic_id);
        self.wait_for_predecessor(&self.path).await?;
        let _locked = self.locks.lock(&self.path).await;
        let make = async || {
            self.check_not_removed()?;
            make_dir(ring, &store.pool, &self.path, topic_id, &is_deleted).await
        };
        ring.retry_on_shortage(make).await?;
        ring.sync_dir(&store.options.data_dir).await?;
        self.exists.set(true);
        Ok(())
    }
}
