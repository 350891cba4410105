//! The state of one of `log.dirs`, shared by all threads. Shell.

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use atomic_waker::AtomicWaker;
use protocol::types::Uuid;

/// An empty marker file in every directory but the first.
pub const ADDITIONAL_DIR_MARKER: &str = ".further";

/// All log directories. The first holds the node's identity.
pub type LogDirs = Arc<[Arc<LogDir>]>;

#[derive(Debug, Default)]
pub struct LogDir {
    /// Absolute and without a trailing slash, as Kafka names it.
    pub path: PathBuf,
    /// Set by the time the broker registers, unless the directory has failed before that.
    pub id: OnceLock<Uuid>,
    is_offline: AtomicBool,
    /// Shards whose journal here has failed or hangs. The last online directory does not go offline for that.
    failing_shards: AtomicUsize,
    /// Shards with a replica here that leaves the ISR only if the broker is fenced.
    fencing_shards: AtomicUsize,
    is_cordoned: AtomicBool,
    /// Woken when the directory is cordoned or uncordoned.
    pub cordon_changed: AtomicWaker,
}

impl LogDir {
    pub fn new(path: &Path) -> Arc<Self> {
        let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        Arc::new(Self {
            path: absolute.components().collect(),
            ..Self::default()
        })
    }

    pub fn is_offline(&self) -> bool {
        self.is_offline.load(Ordering::Relaxed)
    }

    /// Takes the directory offline until the next restart.
    pub fn take_offline(&self, why: impl Display) {
        if !self.is_offline.swap(true, Ordering::Relaxed) {
            tracing::error!(
                "the data directory {} is offline: {why}. The others go on, and other brokers lead its replicated partitions. \
                 Repair the disk and restart; or replace it, or take it out of log.dirs, and its replicas are copied from their leaders",
                self.path.display()
            );
        }
    }

    /// Whether it is offline, or some shard cannot write to it.
    pub fn has_failed(&self) -> bool {
        self.is_offline() || self.failing_shards.load(Ordering::Relaxed) > 0
    }

    /// A shard calls this when its journal starts or stops failing.
    pub fn note_failing(&self, is_failing: bool) {
        if is_failing {
            self.failing_shards.fetch_add(1, Ordering::Relaxed);
        } else {
            self.failing_shards.fetch_sub(1, Ordering::Relaxed);
        }
    }

    /// Whether heartbeats must ask the controller to fence the broker.
    pub fn needs_fencing(&self) -> bool {
        self.fencing_shards.load(Ordering::Relaxed) > 0
    }

    /// A shard calls this when it starts or stops needing that.
    pub fn note_needs_fencing(&self, is_needed: bool) {
        if is_needed {
            self.fencing_shards.fetch_add(1, Ordering::Relaxed);
        } else {
            self.fencing_shards.fetch_sub(1, Ordering::Relaxed);
        }
    }

    pub fn is_cordoned(&self) -> bool {
        self.is_cordoned.load(Ordering::Relaxed)
    }

    pub fn set_cordoned(&self, is_cordoned: bool) {
        if self.is_cordoned.swap(is_cordoned, Ordering::Relaxed) != is_cordoned {
            self.cordon_changed.wake();
        }
    }
}

/// The ids of the directories that `counts` selects.
pub fn ids(dirs: &LogDirs, counts: impl Fn(&LogDir) -> bool) -> Vec<Uuid> {
    dirs.iter()
        .filter(|dir| counts(dir))
        .filter_map(|dir| dir.id.get().copied())
        .collect()
}
