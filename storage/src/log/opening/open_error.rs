//! Errors from opening a partition. Pure.

use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

use crate::log::directory::DAMAGED_FILE;
use crate::log::indexes::index_files::is_invalid;
use crate::log::is_full;
use crate::log::opening::tail_scan::DurableDataLost;
use runtime::ring::is_shortage;

/// Why a partition cannot be opened.
#[derive(Debug, Error)]
pub enum OpenError {
    #[error("{path}: {source}")]
    Io { path: PathBuf, source: io::Error },
    /// Corruption found by this open.
    #[error("{path}: {source}")]
    Corrupt {
        path: PathBuf,
        source: DurableDataLost,
    },
    /// The inventory lists the partition, but its files are missing.
    #[error(
        "{path} is gone, or empty, but had acknowledged records: restore it, or start the log without them (`millrace log repair`)"
    )]
    Missing { path: PathBuf },
    /// A salvage file has records that the segments lack. The caller must not open the log again before recovery has run.
    #[error("{path} lacks records that only a salvage file has: restart the broker to replay them")]
    NeedsRecovery { path: PathBuf },
    /// A repair is in progress; the next `millrace log repair` finishes it.
    #[error("{path}: refused since {DAMAGED_FILE} was written: {reason}")]
    RepairInProgress { path: PathBuf, reason: String },
}

impl OpenError {
    /// Returns a function that adds the partition's directory to an I/O error.
    pub(crate) fn io(dir: &Path) -> impl Fn(io::Error) -> Self + Copy {
        move |source| Self::Io {
            path: dir.to_owned(),
            source,
        }
    }

    /// Whether the partition's files are missing or corrupt, as opposed to a disk that fails or denies access.
    #[must_use]
    pub fn is_data_loss(&self) -> bool {
        match self {
            Self::Io { source, .. } => is_invalid(source),
            Self::Corrupt { .. }
            | Self::Missing { .. }
            | Self::NeedsRecovery { .. }
            | Self::RepairInProgress { .. } => true,
        }
    }

    /// Whether the error is retriable: a lack of space, file descriptors or memory.
    #[must_use]
    pub fn is_shortage(&self) -> bool {
        matches!(self, Self::Io { source, .. } if is_shortage(source) || is_full(source))
    }
}
