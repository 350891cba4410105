//! Crash recovery, which runs before any store opens: replays every journal into the segments, then
//! empties the journals. A partition whose files are unusable stays offline, and its journal
//! entries are kept. Shell. The work is bounded by the size of the journals.
//!
//! Lost records are detected only when a partition is opened, which also truncates its files after
//! the last valid batch, so no partition has to wait for the others. Until then, a small journal of
//! notes records its durable end.

mod displaced;
mod format_mark;
mod inventory;
mod journal_scan;
mod options;
mod read_ahead;
mod redo;
pub(crate) mod salvage;
mod stored;
mod unused_space;
mod workers;

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use thiserror::Error;

pub use self::format_mark::{Format, FormatMarkError, check_format, raise_format};
use self::inventory::RecoveryInventory;
use self::journal_scan::ScannedJournal;
pub use self::options::RecoveryOptions;
use self::redo::{Outcome, Redo};
pub use self::unused_space::free_unused_space;
use self::workers::Workers;
pub use crate::inventory::ListedPartition;
use crate::journal::format::{EntryHeader, FormatError};
use crate::log::OpenError;
use runtime::extent::ExtentPool;
use runtime::ring::{Ring, if_there};

/// Density of the indexes that recovery and repair rebuild; Kafka's default.
pub(crate) const INDEX_INTERVAL_BYTES: u64 = 4096;
/// The shard number in the names of the salvage files that recovery writes.
pub(crate) const SALVAGE_SHARD: u32 = 0;

/// Why recovery failed. No log may be opened then.
#[derive(Debug, Error)]
pub enum RecoveryError {
    #[error("{path}: {source}")]
    Io { path: PathBuf, source: io::Error },
    #[error("{path}: {source}")]
    Format { path: PathBuf, source: FormatError },
    /// The corrupt part may hold acknowledged records.
    #[error(
        "{path}: commit {sequence} is damaged, but commit {later} after it is not: acknowledged records are lost; `millrace log verify` lists them, and `millrace log repair` keeps the rest"
    )]
    CorruptJournal {
        path: PathBuf,
        sequence: u64,
        later: u64,
    },
}

impl RecoveryError {
    /// Returns a function that adds the path to an I/O error.
    pub(crate) fn io(path: &Path) -> impl Fn(io::Error) -> Self + Copy {
        move |source| Self::Io {
            path: path.to_owned(),
            source,
        }
    }
}

/// What recovery did.
#[derive(Debug, Default)]
pub struct RecoveryReport {
    pub journals: usize,
    /// Commits of records. The notes of an earlier startup are not counted.
    pub commits: u64,
    pub entries: u64,
    pub bytes: u64,
    /// Partitions that had entries in a journal.
    pub partitions: usize,
    /// Entries of deleted topics.
    pub skipped_entries: u64,
    /// Paths of partitions whose files are gone, or cannot be read or written.
    pub errors: Vec<(String, OpenError)>,
    /// The ids of the same partitions. They must not be opened before a restart.
    pub offline: Vec<PartitionId>,
    /// Partitions that have had a segment, sorted: for [`crate::store::Store::open`].
    pub listed: Arc<[ListedPartition]>,
}

/// The metadata's view of topics. A topic that is neither known nor deleted may belong to a
/// different version of the metadata, so none of its data is removed.
#[derive(Clone, Copy)]
pub struct Topics<'a> {
    /// The name of a topic that exists.
    pub name_of: &'a dyn Fn(Uuid) -> Option<String>,
    pub is_deleted: &'a dyn Fn(Uuid) -> bool,
}

impl fmt::Debug for Topics<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Topics").finish_non_exhaustive()
    }
}

/// Replays every journal in `data_dir`, regardless of how many shards wrote them. Entries of
/// deleted topics are skipped, and those of unknown topics are kept for a later startup. The
/// result does not depend on the number of threads.
///
/// # Errors
/// A journal is unreadable, or corrupt before its end. No log may be opened then.
pub async fn recover(
    options: &RecoveryOptions,
    ring: &Ring,
    pool: &ExtentPool,
    data_dir: &Path,
    topics: Topics<'_>,
) -> Result<RecoveryReport, RecoveryError> {
    let io = RecoveryError::io(data_dir);
    let mut report = RecoveryReport::default();
    let paths = list_journals(ring, data_dir).await.map_err(io)?;
    displaced::resolve_displaced(ring, data_dir, &topics)
        .await
        .map_err(io)?;
    let recovery_inventory = RecoveryInventory::take(ring, data_dir, topics).await;
    let mut recovery_inventory = recovery_inventory.map_err(io)?;
    let missing = recovery_inventory.missing();
    let workers = Workers::start(ring, pool, data_dir, options);
    let held_bytes_max = options.held_bytes_max;
    let mut redo = Redo::new(&workers, &recovery_inventory, held_bytes_max, &mut report);
    let mut journals = Vec::new();
    for scan in read_ahead::scan_in_order(&workers, paths, options.read_ahead_bytes()) {
        while let Ok(batch) = scan.batches.recv().await {
            redo.replay(&scan.path, batch).await.map_err(io)?;
        }
        journals.push(scan.end.await?);
    }
    let Outcome { touched, offline } = redo.finish().await.map_err(io)?;
    drop(workers);
    recovery_inventory.remove_abandoned(&offline);
    report.journals = journals.len();
    report.partitions = touched.len();
    let mut notes = Vec::new();
    for (id, touched) in touched {
        recovery_inventory.list(id); // its names are durable
        notes.extend(touched.note(id));
    }
    // A crash may follow any step below. The journals are emptied last, when everything in them is
    // durable elsewhere, so a restart before that replays them again.
    keep_entries(ring, pool, &recovery_inventory, &journals, &offline).await?;
    let replaced = salvage::replace_notes(ring, pool, data_dir, &notes).await;
    replaced.map_err(io)?;
    for (id, error) in offline.into_iter().chain(missing) {
        report.take_offline(id, error);
    }
    // The inventory must not list a partition whose directory a power failure could lose.
    ring.sync_dir(data_dir).await.map_err(io)?;
    recovery_inventory.save(pool).await.map_err(io)?;
    report.listed = recovery_inventory.into_listed(&notes);
    for scan in journals.iter().filter(|scan| !is_notes(&scan.path)) {
        if scan.is_in_backup {
            // Leave the backup's file unchanged; the store creates a new journal.
            ring.unlink(&scan.path).await.map_err(io)?;
        } else {
            scan.empty(ring, pool).await?;
        }
    }
    let copies: Vec<_> = journals
        .iter()
        .filter(|scan| is_salvage(&scan.path))
        .collect();
    if !copies.is_empty() {
        for scan in copies {
            ring.unlink_if_there(&scan.path).await.map_err(io)?;
        }
        // The logs may be truncated from now on, so a salvage file must not reappear and restore
        // truncated data.
        ring.sync_dir(data_dir).await.map_err(io)?;
    }
    Ok(report)
}

/// Copies the entries of offline partitions to salvage files before the journals are emptied.
async fn keep_entries(
    ring: &Ring,
    pool: &ExtentPool,
    recovery_inventory: &RecoveryInventory<'_>,
    journals: &[ScannedJournal],
    offline: &BTreeMap<PartitionId, OpenError>,
) -> Result<(), RecoveryError> {
    if offline.is_empty() {
        return Ok(());
    }
    let data_dir = recovery_inventory.data_dir;
    let mut number = salvage::next_number(ring, data_dir, SALVAGE_SHARD);
    for scan in journals {
        let to = salvage::path(data_dir, SALVAGE_SHARD, number);
        let journal = &scan.path;
        let wanted = |entry: &EntryHeader| {
            offline.contains_key(&entry.partition_id()) && recovery_inventory.counts(journal, entry)
        };
        let copied = salvage::copy(ring, pool, journal, &to, scan.sequence, wanted).await?;
        number += copied.min(1);
    }
    Ok(())
}

impl RecoveryReport {
    fn take_offline(&mut self, id: PartitionId, error: OpenError) {
        if self.offline.contains(&id) {
            return;
        }
        tracing::error!("partition offline (out of service) after log recovery: {error}");
        self.offline.push(id);
        let name = match &error {
            OpenError::Io { path, .. }
            | OpenError::Corrupt { path, .. }
            | OpenError::Missing { path }
            | OpenError::NeedsRecovery { path }
            | OpenError::RepairInProgress { path, .. } => path,
        };
        self.errors.push((name.display().to_string(), error));
    }
}

fn is_salvage(path: &Path) -> bool {
    let name = path.file_name().and_then(OsStr::to_str);
    name.is_some_and(salvage::is_copy)
}

/// Lists the journals of a data directory in replay order, salvage files first. Removes unfinished
/// salvage files.
async fn list_journals(ring: &Ring, data_dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut journals = Vec::new();
    for entry in if_there(ring.list_dir(data_dir))?.unwrap_or_default() {
        let name = entry.name();
        let path = data_dir.join(name);
        if is_journal(&path) {
            journals.push(path);
        } else if salvage::is_unfinished(name) {
            ring.unlink(&path).await?;
        }
    }
    sort_for_replay(&mut journals);
    Ok(journals)
}

/// Whether a path is a journal, a salvage file or the notes file.
pub(crate) fn is_journal(path: &Path) -> bool {
    let name = path.file_name().and_then(OsStr::to_str);
    let shard = name.and_then(|name| name.strip_prefix("journal-"));
    shard.is_some_and(|shard| shard.parse::<u32>().is_ok()) || is_copy(path)
}

pub(crate) fn is_notes(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name == salvage::NOTES)
}

/// Whether a path is a salvage file or the notes file.
fn is_copy(path: &Path) -> bool {
    is_salvage(path) || is_notes(path)
}

/// Sorts salvage files and notes before journals, because their entries are older.
pub(crate) fn sort_for_replay(journals: &mut [PathBuf]) {
    journals.sort_unstable_by_key(|path| (!is_copy(path), path.clone()));
}
