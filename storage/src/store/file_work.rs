//! Bounds the concurrent work on the files of a store's logs, of which thousands may have some at once. Shell.

use async_lock::Semaphore;

use crate::log::reading::window::ScanLimit;

/// Operations on files wait in one queue for the kernel's threads, and so do some writes that producers wait for.
const LOGS_CHANGING_FILES_MAX: usize = 64;

pub(crate) struct FileWork {
    /// The tails are nearly empty while logs are opened, so the scans get as much memory.
    pub(crate) scans: ScanLimit,
    /// Serializes the work that needs a whole index or reads a whole segment for one.
    pub(crate) rebuilding_index: Semaphore,
    /// These two are separate, because a seal may wait for the space of a deleted log.
    pub(crate) sealing: Semaphore,
    pub(crate) deleting: Semaphore,
    /// Serializes the removal of files of deleted logs and segments.
    pub(super) removing: Semaphore,
    pub(super) rewriting_salvage: Semaphore,
}

impl FileWork {
    pub(super) fn new(tail_bytes_max: usize) -> Self {
        Self {
            scans: ScanLimit::new(tail_bytes_max),
            rebuilding_index: Semaphore::new(1),
            sealing: Semaphore::new(LOGS_CHANGING_FILES_MAX),
            deleting: Semaphore::new(LOGS_CHANGING_FILES_MAX),
            removing: Semaphore::new(1),
            rewriting_salvage: Semaphore::new(1),
        }
    }
}
