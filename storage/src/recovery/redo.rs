//! Replays the data of journal entries into the segments. Shell.
//!
//! Many commits are buffered and then written by partition, several partitions at a time. The
//! writes use the page cache, because entries are not aligned, and are synced before the first
//! direct read. A partition whose files are unusable stays offline, and the others continue.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use super::inventory::RecoveryInventory;
use super::journal_scan::{JournalScan, ScannedCommit};
use super::{PartitionKey, RecoveryReport, Topics};
use crate::journal::format::EntryHeader;
use crate::log::partition_dir::{has_log, repair_in_progress};
use crate::log::snapshot::RecoveryPoint;
use crate::log::tail_scan::DurableEnd;
use crate::log::{Covered, OpenError, adopt_dir, covered, directory, is_full};
use runtime::extent::{ExtentPool, ExtentSlice};
use runtime::ring::{FileOptions, Ring, WriteSync, is_shortage};
use runtime::tasks;

/// Partitions that are written concurrently, so that their syncs are batched.
const AT_ONCE: usize = 512;
/// Kernel worker threads, for the syncs that are not batched.
const THREADS: u32 = 64;
/// The memory limit for buffered commits. It is large enough that each partition is usually written
/// once.
const HELD_BYTES_MAX: usize = 512 << 20;

/// Entries of one partition, in order, and what they carry.
type Held = Vec<(EntryHeader, ExtentSlice)>;

pub(super) struct Redo<'a> {
    ring: &'a Ring,
    pool: &'a ExtentPool,
    data_dir: &'a Path,
    topics: Topics<'a>,
    recovery_inventory: &'a RecoveryInventory<'a>,
    targets: BTreeMap<PartitionKey, Target>,
    /// What was read and is not written yet.
    held: BTreeMap<PartitionKey, Held>,
    held_bytes: usize,
    entries: u64,
    skipped: u64,
    bytes: u64,
}

/// A partition that has journal entries and can be replayed.
#[derive(Debug)]
pub(super) struct Touched {
    dir: PathBuf,
    covered: Covered,
    /// Whether the journals have data for it, and not only notes.
    has_appends: bool,
    durable: DurableEnd,
}

impl Touched {
    /// The note that preserves the partition's durable end once the journals are emptied, unless
    /// its files already record it. Only the first open checks that the files are complete.
    pub(super) fn note(&self, key: &PartitionKey) -> Option<EntryHeader> {
        let end_offset = self.durable.offset();
        let end = RecoveryPoint {
            end_offset,
            segment_base: self.covered.segments_before,
            position: 0,
        };
        let is_settled = !self.has_appends && end_offset <= self.covered.durable_before;
        (!is_settled).then(|| end.to_note(key.topic_id, key.partition))
    }
}

/// How a partition's entries are handled.
enum Target {
    /// The topic is deleted.
    Deleted,
    Touched(Touched),
    /// Its files are unusable or its topic is unknown, so the entries are kept for the next
    /// startup.
    Offline(OpenError),
}

impl<'a> Redo<'a> {
    pub(super) fn new(
        ring: &'a Ring,
        pool: &'a ExtentPool,
        data_dir: &'a Path,
        topics: Topics<'a>,
        recovery_inventory: &'a RecoveryInventory<'a>,
    ) -> Self {
        ring.allow_threads(THREADS);
        if let Err(error) = ring.enable_sync_batching(data_dir) {
            tracing::debug!("cannot batch syncs; syncing files individually: {error}");
        }
        Self {
            ring,
            pool,
            data_dir,
            topics,
            recovery_inventory,
            targets: BTreeMap::default(),
            held: BTreeMap::default(),
            held_bytes: 0,
            entries: 0,
            skipped: 0,
            bytes: 0,
        }
    }

    /// Replays one commit of a journal.
    pub(super) async fn commit(
        &mut self,
        commit: &ScannedCommit,
        journal: &JournalScan,
    ) -> io::Result<()> {
        let entries = commit
            .entries()
            .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
        for (header, bytes) in entries {
            if self.recovery_inventory.counts(journal.path(), &header) {
                self.entry(&header, bytes, journal.is_relaxed()).await?;
            }
        }
        self.held_bytes += commit.len();
        if self.held_bytes > HELD_BYTES_MAX {
            self.write_held().await?;
        }
        Ok(())
    }

    async fn entry(
        &mut self,
        header: &EntryHeader,
        bytes: ExtentSlice,
        relaxed: bool,
    ) -> io::Result<()> {
        self.entries += 1;
        let key = PartitionKey {
            topic_id: header.topic_id,
            partition: header.partition,
        };
        if !self.targets.contains_key(&key) {
            let target = self.touch(&key).await?;
            self.targets.insert(key.clone(), target);
        }
        let touched = match self.targets.get_mut(&key) {
            Some(Target::Touched(touched)) => touched,
            Some(Target::Offline(_)) => return Ok(()),
            Some(Target::Deleted) | None => {
                self.skipped += 1;
                return Ok(());
            }
        };
        if !relaxed || header.is_note() {
            touched.durable.note(header);
        }
        if header.is_note() {
            return Ok(());
        }
        touched.has_appends = true;
        let held = self.held.entry(key).or_default();
        if header.segment_base >= touched.covered.segments_before {
            self.bytes += bytes.len() as u64;
            held.push((*header, bytes));
        }
        Ok(())
    }

    /// Finds or makes the directory of a partition.
    async fn touch(&self, key: &PartitionKey) -> io::Result<Target> {
        let Some(topic) = (self.topics.name_of)(key.topic_id) else {
            // Deleting a partition removes it from the inventory.
            if (self.topics.is_deleted)(key.topic_id) || !self.recovery_inventory.lists(key) {
                return Ok(Target::Deleted);
            }
            let what = format!("the metadata does not know the topic {}", key.topic_id);
            return Ok(Target::Offline(OpenError::Io {
                path: self.data_dir.to_owned(),
                source: io::Error::new(io::ErrorKind::NotFound, what),
            }));
        };
        let dir = directory::partition_path(self.data_dir, &topic, key.partition);
        match self.reason_to_skip(key, &dir) {
            Ok(None) => {}
            Ok(Some(repair_error)) => return Ok(Target::Offline(repair_error)),
            Err(source) if affects_all_partitions(&source) => return Err(source),
            Err(source) => return Ok(Target::Offline(OpenError::Io { path: dir, source })),
        }
        let adopted = match adopt_dir(self.ring, self.pool, &dir, key.topic_id).await {
            Ok(()) => covered(self.ring, &dir).await,
            Err(error) => Err(error),
        };
        match adopted {
            Ok(covered) => Ok(Target::Touched(Touched {
                dir,
                covered,
                has_appends: false,
                durable: DurableEnd::default(),
            })),
            Err(source) if affects_all_partitions(&source) => Err(source),
            Err(source) => Ok(Target::Offline(OpenError::Io { path: dir, source })),
        }
    }

    /// Returns the reason, if any, why the journals must not be replayed into this directory.
    fn reason_to_skip(&self, key: &PartitionKey, dir: &Path) -> io::Result<Option<OpenError>> {
        let repair_error = repair_in_progress(self.ring, dir)?;
        if repair_error.is_some()
            || !self.recovery_inventory.lists(key)
            || has_log(self.ring, dir, key.topic_id)?
        {
            return Ok(repair_error);
        }
        let path = dir.to_owned();
        Ok(Some(OpenError::Missing { path }))
    }

    /// Writes what is held, durably.
    async fn write_held(&mut self) -> io::Result<()> {
        self.held_bytes = 0;
        let mut writes = Vec::new();
        for (key, held) in std::mem::take(&mut self.held) {
            if let Some(Target::Touched(touched)) = self.targets.get(&key) {
                writes.push((key, touched.dir.clone(), held));
            }
        }
        let ring = self.ring.clone();
        let write_one = move |(key, dir, held): (PartitionKey, PathBuf, Held)| {
            let ring = ring.clone();
            async move { (key, write(&ring, &dir, &held).await) }
        };
        for (key, written) in tasks::for_each(writes, AT_ONCE, write_one).await {
            match written {
                Ok(()) => {}
                Err((_, source)) if affects_all_partitions(&source) => return Err(source),
                // The other partitions go on without this one.
                Err((path, source)) => {
                    let offline = Target::Offline(OpenError::Io { path, source });
                    self.targets.insert(key, offline);
                }
            }
        }
        Ok(())
    }

    /// Writes the remaining entries and fills in the report.
    pub(super) async fn finish(mut self, report: &mut RecoveryReport) -> io::Result<Outcome> {
        self.write_held().await?;
        report.entries = self.entries;
        report.skipped_entries = self.skipped;
        report.bytes = self.bytes;
        let mut outcome = Outcome::default();
        for (key, target) in self.targets {
            match target {
                Target::Deleted => {}
                Target::Touched(touched) => outcome.touched.push((key, touched)),
                Target::Offline(error) => outcome.offline.push((key, error)),
            }
        }
        Ok(outcome)
    }
}

/// Durably writes the entries of one partition and syncs its directory. An error includes the path
/// that failed.
async fn write(ring: &Ring, dir: &Path, held: &Held) -> Result<(), (PathBuf, io::Error)> {
    for entries in held.chunk_by(|(a, _), (b, _)| a.segment_base == b.segment_base) {
        let path = directory::segment_path(dir, entries[0].0.segment_base);
        let written = write_segment(ring, &path, entries).await;
        written.map_err(|error| (path, error))?;
    }
    let synced = ring.sync_dir(dir).await;
    synced.map_err(|error| (dir.to_owned(), error))
}

async fn write_segment(
    ring: &Ring,
    path: &Path,
    entries: &[(EntryHeader, ExtentSlice)],
) -> io::Result<()> {
    let options = FileOptions {
        write: true,
        create: true,
        ..Default::default()
    };
    let file = ring.open(path, options).await?;
    for run in entries.chunk_by(|(a, _), (b, _)| a.end_position() == b.byte_position) {
        let bytes = run.iter().map(|(_, bytes)| bytes.clone());
        let position = run[0].0.byte_position;
        ring.write_at(&file, bytes, position, WriteSync::None)
            .await?;
    }
    ring.sync_data(&file).await
}

/// The partitions that the journals mention: what was replayed, and what could not be.
#[derive(Debug, Default)]
pub(super) struct Outcome {
    pub(super) touched: Vec<(PartitionKey, Touched)>,
    pub(super) offline: Vec<(PartitionKey, OpenError)>,
}

/// Whether an error affects all partitions: a lack of space, quota, descriptors or memory.
pub(super) fn affects_all_partitions(error: &io::Error) -> bool {
    is_full(error) || is_shortage(error)
}
