//! Locks on the paths of partition directories. Shell.
//!
//! A deleted topic and a new one of the same name use the same paths, possibly from different shards. Either renames the
//! old directory after it has read the topic id there. Without a lock, the later rename could take the new directory.
//! The new topic also waits for the accesses in flight, which would otherwise continue in its directory.
#![expect(
    clippy::disallowed_types,
    reason = "stores have no mailbox, and no I/O happens under the mutex"
)]

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use protocol::types::Uuid;
use runtime::tasks;

const RETRY_AFTER: Duration = Duration::from_millis(5);

/// The paths that are locked or in use. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct DirectoryLocks(Arc<Mutex<Paths>>);

#[derive(Debug, Default)]
struct Paths {
    locked: BTreeSet<PathBuf>,
    /// The topic of each access in flight.
    users: BTreeMap<PathBuf, Vec<Uuid>>,
}

pub(crate) struct DirectoryGuard<'a> {
    locks: &'a DirectoryLocks,
    path: &'a Path,
}

impl DirectoryLocks {
    pub(crate) async fn lock<'a>(&'a self, path: &'a Path) -> DirectoryGuard<'a> {
        while !self.paths().locked.insert(path.to_owned()) {
            tasks::sleep(RETRY_AFTER).await;
        }
        DirectoryGuard { locks: self, path }
    }

    pub(crate) fn add_user(&self, path: &Path, topic_id: Uuid) {
        let users = &mut self.paths().users;
        users.entry(path.to_owned()).or_default().push(topic_id);
    }

    pub(crate) fn remove_user(&self, path: &Path, topic_id: Uuid) {
        let users = &mut self.paths().users;
        if let Some(topics) = users.get_mut(path)
            && let Some(at) = topics.iter().position(|user| *user == topic_id)
        {
            topics.swap_remove(at);
            if topics.is_empty() {
                users.remove(path);
            }
        }
    }

    /// Waits until no other topic uses the path, or `check` fails.
    pub(crate) async fn wait_for_other_topics(
        &self,
        path: &Path,
        topic_id: Uuid,
        check: impl Fn() -> io::Result<()>,
    ) -> io::Result<()> {
        let has_other = |topics: &Vec<Uuid>| topics.iter().any(|user| *user != topic_id);
        while self.paths().users.get(path).is_some_and(has_other) {
            check()?;
            tasks::sleep(RETRY_AFTER).await;
        }
        Ok(())
    }

    fn paths(&self) -> MutexGuard<'_, Paths> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for DirectoryGuard<'_> {
    fn drop(&mut self) {
        self.locks.paths().locked.remove(self.path);
    }
}
