//! The marker of a replica that may lack records which it once had. Shell.
//!
//! An offline repair writes the marker before it drops any data, and the broker when a log ends below
//! its checkpointed high watermark. The broker replicates such a replica again if another one is
//! healthy, and serves it as it is if it is the only one. Only the file's presence matters; its text is
//! for the operator.

use std::io;
use std::path::Path;

use runtime::ring::Ring;

use crate::log::Log;
use crate::log::directory::CORRUPT_FILE;
use crate::log::partition_dir::size_of_file;

/// The marker's name in a partition's directory.
pub const FILE: &str = "incomplete-replica";

/// Whether a partition's directory has the marker. A directory that does not exist has none.
///
/// # Errors
/// The directory cannot be read.
pub fn is_marked(ring: &Ring, partition_dir: &Path) -> io::Result<bool> {
    Ok(size_of_file(ring, &partition_dir.join(FILE))?.is_some())
}

/// Durably removes the marker, if there is one, together with the marker of the corruption that the
/// repair removed.
///
/// # Errors
/// The marker cannot be removed, or the directory cannot be synced.
pub async fn unmark(ring: &Ring, partition_dir: &Path) -> io::Result<()> {
    if !is_marked(ring, partition_dir)? {
        return Ok(());
    }
    ring.unlink_if_there(&partition_dir.join(CORRUPT_FILE))
        .await?;
    ring.unlink_if_there(&partition_dir.join(FILE)).await?;
    ring.sync_dir(partition_dir).await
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
