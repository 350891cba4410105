//! What happens before any store opens: every journal found is replayed into the segments, then the
//! journals are emptied. A partition whose files cannot be used is left aside, with what the journals have
//! of it. Shell. Its work is bounded by the journals' size.
//!
//! Whether a partition has lost records is found when it is opened, which also cuts its files after the
//! last valid batch: who waits for one partition need not wait for all. Until then a small journal of
//! notes tells what was durable of it.

mod displaced;
mod format_mark;
mod inventory;
mod journal_scan;
mod redo;
pub(crate) mod salvage;

use std::ffi::OsStr;
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use protocol::types::Uuid;
use thiserror::Error;

pub use self::format_mark::{FormatMarkError, check_format, mark_in_cluster, mark_spread};
use self::inventory::Stock;
use self::journal_scan::JournalScan;
use self::redo::{Outcome, Redo};
pub use crate::inventory::ListedPartition;
use crate::journal::format::{EntryHeader, FormatError};
use crate::log::OpenError;
use runtime::extent::ExtentPool;
use runtime::ring::Ring;

/// Density of the indexes that recovery and repair rebuild; Kafka's default.
pub(crate) const INDEX_INTERVAL_BYTES: u64 = 4096;
/// Whose copies those are that recovery makes.
pub(crate) const SALVAGE_SHARD: u32 = 0;

/// Why nothing can be opened.
#[derive(Debug, Error)]
pub enum RecoveryError {
    #[error("{path}: {source}")]
    Io {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error("{path}: {source}")]
    Format {
        path: PathBuf,
        #[source]
        source: FormatError,
    },
    /// Records may have been acknowledged that are in the damaged part.
    #[error(
        "{path}: commit {sequence} is damaged, but commit {later} after it is not: acknowledged records are lost; `millrace log verify` tells which, and `millrace log repair` keeps the rest"
    )]
    DamagedJournal {
        path: PathBuf,
        sequence: u64,
        later: u64,
    },
}

/// What recovery did.
#[derive(Debug, Default)]
pub struct RecoveryReport {
    pub journals: usize,
    /// Of records: notes that an earlier start left are not counted.
    pub commits: u64,
    pub entries: u64,
    pub bytes: u64,
    /// Partitions that had entries in a journal.
    pub partitions: usize,
    /// Entries of deleted topics.
    pub skipped_entries: u64,
    /// Paths of partitions whose files are gone, or cannot be read or written.
    pub refused: Vec<(String, OpenError)>,
    /// The same partitions; nobody may open them before the next start.
    pub fenced: Vec<(Uuid, i32)>,
    /// Partitions that have had a segment, sorted: for [`crate::store::Store::open`].
    pub listed: Arc<[ListedPartition]>,
}

/// A partition that the journals mention.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct PartitionKey {
    topic_id: Uuid,
    partition: i32,
}

/// What the metadata says of topics. One that is neither known nor deleted may belong to other metadata than is there
/// now, so nothing of it is removed.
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

/// Replays every journal in `data_dir`, whatever the number of shards that wrote them. Entries of deleted topics are
/// skipped, those of unknown ones kept for another start.
///
/// # Errors
/// A journal cannot be read or is damaged in its middle; then nothing may be opened.
pub async fn recover(
    ring: &Ring,
    pool: &ExtentPool,
    data_dir: &Path,
    topics: Topics<'_>,
) -> Result<RecoveryReport, RecoveryError> {
    let io = |source| RecoveryError::Io {
        path: data_dir.to_owned(),
        source,
    };
    let mut report = RecoveryReport::default();
    let paths = list_journals(ring, data_dir).await.map_err(io)?;
    displaced::sort_out_displaced(ring, data_dir, &topics)
        .await
        .map_err(io)?;
    let stock = Stock::take(ring, data_dir, topics).await;
    let mut stock = stock.map_err(io)?;
    let missing = stock.missing();
    let mut redo = Redo::new(ring, pool, data_dir, topics, &stock);
    let mut journals = Vec::new();
    for path in paths {
        let mut scan = JournalScan::open(ring, pool, &path).await?;
        while let Some(commit) = scan.next().await? {
            report.commits += u64::from(!is_notes(&path));
            let replayed = redo.commit(&commit, &scan).await;
            replayed.map_err(io)?;
        }
        scan.check_end().await?;
        journals.push(scan);
    }
    report.journals = journals.len();
    let Outcome { touched, fenced } = redo.finish(&mut report).await.map_err(io)?;
    report.partitions = touched.len();
    for (key, _) in &touched {
        stock.list(key); // its names are durable
    }
    let notes = touched
        .iter()
        .filter_map(|(key, touched)| touched.note(key));
    let notes: Vec<EntryHeader> = notes.collect();
    // Each step below may be the last before a crash. The journals are emptied at the very end, when everything that they
    // are needed for is durable elsewhere: a start in between replays them again.
    keep_entries(ring, pool, &stock, &journals, &fenced).await?;
    let replaced = salvage::replace_notes(ring, pool, data_dir, &notes).await;
    replaced.map_err(io)?;
    for (key, error) in fenced.into_iter().chain(missing) {
        report.refuse(&key, error);
    }
    // the inventory must not list a partition whose directory a power cut could take away
    ring.sync_dir(data_dir).await.map_err(io)?;
    stock.save(pool).await.map_err(io)?;
    report.listed = stock.into_listed(&notes);
    for scan in journals.iter().filter(|scan| !is_notes(scan.path())) {
        if scan.is_in_backup() {
            // a store makes a new one, and the backup's stays as it is
            ring.unlink(scan.path()).await.map_err(io)?;
        } else {
            scan.empty().await?;
        }
    }
    let mut copies = journals
        .iter()
        .filter(|scan| is_salvage(scan.path()))
        .peekable();
    if copies.peek().is_some() {
        for scan in copies {
            ring.unlink_if_there(scan.path()).await.map_err(io)?;
        }
        // the logs may be truncated from now on, and must not get back what is cut off
        ring.sync_dir(data_dir).await.map_err(io)?;
    }
    Ok(report)
}

/// Copies what the journals have of fenced partitions, before the journals are emptied.
async fn keep_entries(
    ring: &Ring,
    pool: &ExtentPool,
    stock: &Stock<'_>,
    journals: &[JournalScan],
    fenced: &[(PartitionKey, OpenError)],
) -> Result<(), RecoveryError> {
    if fenced.is_empty() {
        return Ok(());
    }
    let data_dir = stock.data_dir();
    let is_fenced = |entry: &EntryHeader| {
        let mut keys = fenced.iter().map(|(key, _)| key);
        keys.any(|key| entry.is_of(key.topic_id, key.partition))
    };
    let mut number = salvage::next_number(ring, data_dir, SALVAGE_SHARD);
    for scan in journals {
        let to = salvage::path(data_dir, SALVAGE_SHARD, number);
        let (journal, before) = (scan.path(), scan.sequence());
        let wanted = |entry: &EntryHeader| is_fenced(entry) && stock.counts(journal, entry);
        number += salvage::copy(ring, pool, journal, &to, before, wanted)
            .await?
            .min(1);
    }
    Ok(())
}

impl RecoveryReport {
    fn refuse(&mut self, key: &PartitionKey, error: OpenError) {
        if self.fenced.contains(&(key.topic_id, key.partition)) {
            return;
        }
        tracing::error!("a partition stays out of service: {error}");
        self.fenced.push((key.topic_id, key.partition));
        let name = match &error {
            OpenError::Io { path, .. }
            | OpenError::Damaged { path, .. }
            | OpenError::Missing { path }
            | OpenError::Refused { path, .. } => path,
        };
        self.refused.push((name.display().to_string(), error));
    }
}

fn is_salvage(path: &Path) -> bool {
    let name = path.file_name().and_then(OsStr::to_str);
    name.is_some_and(salvage::is_copy)
}

/// The journals of a data directory in the order in which they are replayed: copies of old
/// entries first. What a stop left unfinished there is removed.
async fn list_journals(ring: &Ring, data_dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut journals = Vec::new();
    let entries = match ring.list_dir(data_dir) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(journals),
        Err(error) => return Err(error),
    };
    for entry in entries {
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

/// Whether a path is that of a journal, or of a copy of entries of one.
pub(crate) fn is_journal(path: &Path) -> bool {
    let name = path.file_name().and_then(OsStr::to_str);
    let shard = name.and_then(|name| name.strip_prefix("journal-"));
    shard.is_some_and(|shard| shard.parse::<u32>().is_ok()) || is_copy(path)
}

pub(crate) fn is_notes(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name == salvage::NOTES)
}

/// Whether a path is that of entries which were in another journal.
fn is_copy(path: &Path) -> bool {
    is_salvage(path) || is_notes(path)
}

/// Copies of old entries first.
pub(crate) fn sort_for_replay(journals: &mut [PathBuf]) {
    journals.sort_unstable_by_key(|path| (!is_copy(path), path.clone()));
}
