//! Locks on the paths of partition directories. Shell.
//!
//! A deleted topic and a new one of the same name use the same paths, possibly from different shards. Either renames the
//! old directory after it has read the topic id there. Without a lock, the later rename could take the new directory.
#![expect(
    clippy::disallowed_types,
    reason = "stores have no mailbox, and no I/O happens under the mutex"
)]

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use runtime::tasks;

const RETRY_AFTER: Duration = Duration::from_millis(5);

/// The locked paths. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct DirectoryLocks(Arc<Mutex<BTreeSet<PathBuf>>>);

pub(crate) struct DirectoryGuard<'a> {
    locks: &'a DirectoryLocks,
    path: &'a Path,
}

impl DirectoryLocks {
    pub(crate) async fn lock<'a>(&'a self, path: &'a Path) -> DirectoryGuard<'a> {
        while !self.paths().insert(path.to_owned()) {
            tasks::sleep(RETRY_AFTER).await;
        }
        DirectoryGuard { locks: self, path }
    }

    fn paths(&self) -> MutexGuard<'_, BTreeSet<PathBuf>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for DirectoryGuard<'_> {
    fn drop(&mut self) {
        self.locks.paths().remove(self.path);
    }
}
