//! What a store reports about its disk and its logs, for the broker to act on. Shell.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

use super::Store;
use crate::journal;
use protocol::partition_id::PartitionId;

/// What the logs have found.
#[derive(Debug, Default)]
pub(crate) struct Faults {
    /// Corrupt partitions that have not been reported to the broker yet.
    pub(crate) corrupt: RefCell<BTreeSet<PartitionId>>,
    pub(crate) has_offline_log: Cell<bool>,
}

impl Store {
    /// Whether a write has failed, of the journal or of any log. A log whose directory was deleted says nothing about the disk.
    pub fn has_failed_write(&self) -> bool {
        if self.failed.get() || !self.faults.has_offline_log.get() {
            return self.failed.get();
        }
        let mut offline = self.logs.open();
        offline.retain(|log| log.is_offline());
        self.faults.has_offline_log.set(!offline.is_empty());
        offline.iter().any(|log| !log.is_directory_missing())
    }

    /// Whether the previous process was an earlier version with relaxed durability. Its checkpoints may be ahead of any log.
    pub fn had_unsynced_journal(&self) -> bool {
        self.journal.was_unsynced
    }

    /// The sequence of the oldest commit that is being written, if any. One that waits for free space does not count.
    pub fn commit_in_flight(&self) -> Option<u64> {
        let is_in_flight = self.journal.commits_in_flight() > 0;
        (is_in_flight && !self.failed.get() && !self.is_disk_full())
            .then(|| self.journal.written_sequence())
    }

    /// The partitions for which [`crate::log::Log::report_corruption`] was called since the last call.
    pub fn take_corrupt(&self) -> BTreeSet<PartitionId> {
        if self.open_files.shared.take_failure() {
            for log in self.logs.open() {
                log.report_failed_files();
            }
        }
        self.faults.corrupt.take()
    }

    /// Whether the data directory still is where it was.
    pub(crate) fn is_data_dir_present(&self) -> bool {
        let journal = journal::file_name(self.options.shard);
        self.ring.exists(&self.options.data_dir.join(journal))
    }
}
