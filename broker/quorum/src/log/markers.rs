//! Two files beside the metadata log that say whether it is complete. Shell.
//!
//! `clean-shutdown` holds the end offset of a cleanly closed log. If the log is shorter, it is corrupt rather
//! than torn. `records-lost` is empty. `cluster recover-quorum` or an operator creates it to accept the loss of
//! committed records.

use std::fs;
use std::io;
use std::path::Path;

use storage::durable_file;

const CLEAN_SHUTDOWN: &str = "clean-shutdown";
pub(crate) const RECORDS_LOST: &str = "records-lost";

/// The end offset at the last shutdown, if that was clean.
pub(crate) fn closed_at(directory: &Path) -> io::Result<Option<i64>> {
    match fs::read(directory.join(CLEAN_SHUTDOWN)) {
        Ok(bytes) => Ok(String::from_utf8_lossy(&bytes).trim().parse().ok()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

pub(crate) fn mark_closed(directory: &Path, end: i64) -> io::Result<()> {
    durable_file::replace(directory, CLEAN_SHUTDOWN, format!("{end}\n").as_bytes())
}

pub(crate) fn mark_open(directory: &Path) -> io::Result<()> {
    remove(directory, CLEAN_SHUTDOWN)
}

pub(crate) fn has_loss_marker(directory: &Path) -> io::Result<bool> {
    directory.join(RECORDS_LOST).try_exists()
}

pub(crate) fn mark_loss(directory: &Path) -> io::Result<()> {
    durable_file::replace(directory, RECORDS_LOST, b"")
}

pub(crate) fn clear_loss(directory: &Path) -> io::Result<()> {
    remove(directory, RECORDS_LOST)
}

/// Durably removes a file, if it exists.
pub(crate) fn remove(directory: &Path, name: &str) -> io::Result<()> {
    match fs::remove_file(directory.join(name)) {
        Ok(()) => durable_file::sync_directory(directory),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}
