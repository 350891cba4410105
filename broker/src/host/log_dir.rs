//! One of `log.dirs`, as all threads know it. Shell.

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use protocol::types::Uuid;

/// An empty file in every directory but the first.
pub(crate) const FURTHER_MARK: &str = ".further";

/// The first has the node's identity.
pub(crate) type LogDirs = Arc<[Arc<LogDir>]>;

#[derive(Debug, Default)]
pub(crate) struct LogDir {
    /// Absolute, as Kafka names it.
    pub(crate) path: PathBuf,
    /// Known when the broker registers, unless it has failed before.
    pub(crate) id: OnceLock<Uuid>,
    is_offline: AtomicBool,
    is_cordoned: AtomicBool,
}

impl LogDir {
    pub(crate) fn new(path: &Path) -> Arc<Self> {
        Arc::new(Self {
            path: std::path::absolute(path).unwrap_or_else(|_| path.to_owned()),
            ..Self::default()
        })
    }

    pub(crate) fn is_offline(&self) -> bool {
        self.is_offline.load(Ordering::Relaxed)
    }

    /// Until the next start.
    pub(crate) fn take_offline(&self, why: impl Display) {
        if !self.is_offline.swap(true, Ordering::Relaxed) {
            tracing::error!(
                "the data directory {} is offline: {why}. The others go on, and other brokers lead its replicated partitions. \
                 Repair the disk and restart; or replace it, or take it out of log.dirs, and its replicas are copied from their leaders",
                self.path.display()
            );
        }
    }

    pub(crate) fn is_cordoned(&self) -> bool {
        self.is_cordoned.load(Ordering::Relaxed)
    }

    pub(crate) fn set_cordoned(&self, is_cordoned: bool) {
        self.is_cordoned.store(is_cordoned, Ordering::Relaxed);
    }
}

/// The ids of some of them.
pub(crate) fn ids(dirs: &LogDirs, counts: impl Fn(&LogDir) -> bool) -> Vec<Uuid> {
    dirs.iter()
        .filter(|it| counts(it))
        .filter_map(|it| it.id.get().copied())
        .collect()
}
