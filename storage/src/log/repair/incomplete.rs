//! The marker of a replica that may lack records which it once had. Shell.
//!
//! An offline repair writes the marker before it drops any data, and the broker when a log ends below
//! its checkpointed high watermark. The broker replicates such a replica again if another one is
//! healthy, and serves it as it is if it is the only one. Only the file's presence matters; its text is
//! for the operator.

use std::io;

use crate::log::directory::CORRUPT_FILE;
use crate::log::partition_dir::size_of_file;
use crate::log::{Log, LogId};
use crate::store::Store;

/// The marker's name in a partition's directory.
pub const FILE: &str = "incomplete-replica";

impl Store {
    /// Whether a partition has files here that carry the marker.
    ///
    /// # Errors
    /// Its directory cannot be read.
    pub fn is_incomplete(&self, id: &LogId) -> io::Result<bool> {
        let marker = self.path_of(id).join(FILE);
        Ok(size_of_file(&self.ring, &marker)?.is_some() && Log::exists(self, id))
    }

    /// Durably removes the marker, if there is one, together with the marker of the corruption that the
    /// repair removed.
    ///
    /// # Errors
    /// The marker cannot be removed, or the directory cannot be synced.
    pub async fn accept_incomplete(&self, id: &LogId) -> io::Result<()> {
        let dir = self.path_of(id);
        if size_of_file(&self.ring, &dir.join(FILE))?.is_none() {
            return Ok(());
        }
        self.ring.unlink_if_there(&dir.join(CORRUPT_FILE)).await?;
        self.ring.unlink_if_there(&dir.join(FILE)).await?;
        self.ring.sync_dir(&dir).await
    }
}

impl Log {
    /// Writes the marker durably.
    ///
    /// # Errors
    /// The file cannot be written.
    pub async fn mark_incomplete(&self, reason: &str) -> io::Result<()> {
        let (ring, dir) = (&self.store.ring, &self.dir.path);
        self.store.write_file(&dir.join(FILE), reason).await?;
        ring.sync_dir(dir).await
    }
}
