//! Replays the data of journal entries into the segments. Shell.
//!
//! Many commits are buffered and then written by partition, many partitions at a time on all
//! workers. The writes use the page cache, because entries are not aligned, and are synced before
//! the first direct read. A partition whose files are unusable stays offline, and the others
//! continue.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use super::inventory::RecoveryInventory;
use super::read_ahead::Batch;
use super::stored::clear_stored;
use super::workers::Workers;
use super::{RecoveryReport, is_notes};
use crate::journal::format::EntryHeader;
use crate::log::opening::tail_scan::DurableEnd;
use crate::log::partition_dir::{has_log, repair_in_progress};
use crate::log::producer_state::snapshot::RecoveryPoint;
use crate::log::{Covered, OpenError, adopt_dir, covered, directory};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::extent::{ExtentPool, ExtentSlice};
use runtime::ring::{FileOptions, Ring, WriteSync};

/// Partitions that are written concurrently, so that their syncs are batched.
const AT_ONCE: usize = 512;
/// Partitions that are compared with their segments concurrently. Each has a buffer.
const COMPARED_AT_ONCE: usize = 32;

/// Entries of one partition, in order, and what they carry unless the segment has it.
type Appends = Vec<(EntryHeader, Option<ExtentSlice>)>;

struct HeldEntry {
    header: EntryHeader,
    bytes: ExtentSlice,
    /// Its journal was written without syncs.
    is_relaxed: bool,
}

pub(super) struct Redo<'a> {
    workers: &'a Workers<'a>,
    recovery_inventory: &'a RecoveryInventory<'a>,
    outcome: Outcome,
    /// What was read and is not written yet.
    held: BTreeMap<PartitionId, Vec<HeldEntry>>,
    held_bytes: usize,
    held_bytes_max: usize,
    report: &'a mut RecoveryReport,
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
    /// Takes note of entries, and returns those that have to be written; `None` if all are notes.
    fn apply(&mut self, held: Vec<HeldEntry>) -> Option<Appends> {
        let mut appends = None;
        for entry in held {
            let header = entry.header;
            if !entry.is_relaxed || header.is_note() {
                self.durable.note(&header);
            }
            if header.is_note() {
                continue;
            }
            self.has_appends = true;
            let appends: &mut Appends = appends.get_or_insert_default();
            if header.segment_base >= self.covered.segments_before {
                appends.push((header, Some(entry.bytes)));
            }
        }
        appends
    }

    /// The note that preserves the partition's durable end once the journals are emptied, unless
    /// its files already record it. Only the first open checks that the files are complete.
    pub(super) fn note(&self, id: PartitionId) -> Option<EntryHeader> {
        let end_offset = self.durable.offset();
        let end = RecoveryPoint {
            end_offset,
            segment_base: self.covered.segments_before,
            position: 0,
        };
        let is_settled = !self.has_appends && end_offset <= self.covered.durable_before;
        (!is_settled).then(|| end.to_note(id.topic_id, id.index))
    }
}

/// A partition whose directory has to be found or made.
struct NewTarget {
    dir: PathBuf,
    topic_id: Uuid,
    /// The inventory says that it must have files.
    is_listed: bool,
}

impl<'a> Redo<'a> {
    pub(super) fn new(
        workers: &'a Workers<'a>,
        recovery_inventory: &'a RecoveryInventory<'a>,
        held_bytes_max: usize,
        report: &'a mut RecoveryReport,
    ) -> Self {
        Self {
            workers,
            recovery_inventory,
            outcome: Outcome::default(),
            held: BTreeMap::default(),
            held_bytes: 0,
            held_bytes_max,
            report,
        }
    }

    /// Replays the next commits of a journal.
    pub(super) async fn replay(&mut self, journal: &Path, batch: Batch) -> io::Result<()> {
        for commit in batch.commits {
            self.report.commits += u64::from(!is_notes(journal));
            let entries = commit
                .entries()
                .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
            for (header, bytes) in entries {
                if self.recovery_inventory.counts(journal, &header) {
                    self.report.entries += 1;
                    let held = self.held.entry(header.partition_id()).or_default();
                    held.push(HeldEntry {
                        header,
                        bytes,
                        is_relaxed: batch.is_relaxed,
                    });
                }
            }
            self.held_bytes += commit.len();
        }
        if self.held_bytes > self.held_bytes_max {
            self.write_held().await?;
        }
        Ok(())
    }

    /// Decides how the held partitions that are new are handled.
    async fn add_targets(&mut self) -> io::Result<()> {
        let (mut ids, mut new) = (Vec::new(), Vec::new());
        for &id in self.held.keys() {
            if self.outcome.touched.contains_key(&id) || self.outcome.offline.contains_key(&id) {
                continue;
            }
            let Some(topic) = (self.recovery_inventory.topics.name_of)(id.topic_id) else {
                if let Some(error) = self.error_of_unknown_topic(id) {
                    self.outcome.offline.insert(id, error);
                }
                continue;
            };
            let data_dir = self.recovery_inventory.data_dir;
            ids.push(id);
            new.push(NewTarget {
                dir: directory::partition_path(data_dir, &topic, id.index),
                topic_id: id.topic_id,
                is_listed: self.recovery_inventory.lists(id),
            });
        }
        // One at a time on each worker: its blocking calls cannot wait for a free descriptor.
        let targets = self.workers.map(new, 1, touch).await;
        for (id, target) in ids.into_iter().zip(targets) {
            match target {
                Ok(touched) => drop(self.outcome.touched.insert(id, touched)),
                Err(error) => self.take_offline(id, error)?,
            }
        }
        Ok(())
    }

    /// Lets the other partitions go on without this one, unless the error affects all of them: a lack
    /// of space, quota, descriptors or memory.
    fn take_offline(&mut self, id: PartitionId, error: OpenError) -> io::Result<()> {
        if error.is_shortage()
            && let OpenError::Io { source, .. } = error
        {
            return Err(source);
        }
        self.outcome.touched.remove(&id);
        self.outcome.offline.insert(id, error);
        Ok(())
    }

    /// Returns `None` if the partition is deleted, so that its entries are skipped.
    fn error_of_unknown_topic(&self, id: PartitionId) -> Option<OpenError> {
        let is_deleted = self.recovery_inventory.topics.is_deleted;
        // Deleting a partition removes it from the inventory.
        if is_deleted(id.topic_id) || !self.recovery_inventory.lists(id) {
            return None;
        }
        let what = format!("the metadata does not know the topic {}", id.topic_id);
        Some(OpenError::Io {
            path: self.recovery_inventory.data_dir.to_owned(),
            source: io::Error::new(io::ErrorKind::NotFound, what),
        })
    }

    /// Writes what is held, durably.
    async fn write_held(&mut self) -> io::Result<()> {
        self.add_targets().await?;
        self.held_bytes = 0;
        let (mut ids, mut writes) = (Vec::new(), Vec::new());
        for (id, held) in std::mem::take(&mut self.held) {
            match self.outcome.touched.get_mut(&id) {
                Some(touched) => {
                    let Some(appends) = touched.apply(held) else {
                        continue;
                    };
                    let bytes = appends.iter().map(|(header, _)| u64::from(header.bytes));
                    self.report.bytes += bytes.sum::<u64>();
                    writes.push((touched.dir.clone(), appends));
                    ids.push(id);
                }
                None if self.outcome.offline.contains_key(&id) => {}
                None => self.report.skipped_entries += held.len() as u64,
            }
        }
        let compare = |ring: Ring, pool: ExtentPool, (dir, mut appends): (PathBuf, Appends)| async move {
            clear_stored(&ring, &pool, &dir, &mut appends).await;
            (dir, appends)
        };
        let writes = self.workers.map(writes, COMPARED_AT_ONCE, compare).await;
        let write_one = |ring: Ring, _, (dir, appends): (PathBuf, Appends)| async move {
            write(&ring, &dir, &appends).await
        };
        let results = self.workers.map(writes, AT_ONCE, write_one).await;
        for (id, written) in ids.into_iter().zip(results) {
            if let Err(error) = written {
                self.take_offline(id, error)?;
            }
        }
        Ok(())
    }

    /// Writes the remaining entries.
    pub(super) async fn finish(mut self) -> io::Result<Outcome> {
        self.write_held().await?;
        Ok(self.outcome)
    }
}

/// Finds or makes the directory of a partition.
async fn touch(ring: Ring, pool: ExtentPool, new: NewTarget) -> Result<Touched, OpenError> {
    let dir = &new.dir;
    let io = OpenError::io(dir);
    if let Some(repair_error) = repair_in_progress(&ring, dir).map_err(io)? {
        return Err(repair_error);
    }
    if new.is_listed && !has_log(&ring, dir, new.topic_id).map_err(io)? {
        return Err(OpenError::Missing { path: dir.clone() });
    }
    let adopted = adopt_dir(&ring, &pool, dir, new.topic_id).await;
    adopted.map_err(io)?;
    Ok(Touched {
        dir: dir.clone(),
        covered: covered(&ring, dir).await.map_err(io)?,
        has_appends: false,
        durable: DurableEnd::default(),
    })
}

/// Durably writes the entries of one partition and syncs its directory. An error includes the path
/// that failed.
async fn write(ring: &Ring, dir: &Path, appends: &Appends) -> Result<(), OpenError> {
    for entries in appends.chunk_by(|(a, _), (b, _)| a.segment_base == b.segment_base) {
        let path = directory::segment_path(dir, entries[0].0.segment_base);
        let written = write_segment(ring, &path, entries).await;
        written.map_err(OpenError::io(&path))?;
    }
    ring.sync_dir(dir).await.map_err(OpenError::io(dir))
}

async fn write_segment(
    ring: &Ring,
    path: &Path,
    entries: &[(EntryHeader, Option<ExtentSlice>)],
) -> io::Result<()> {
    let file = ring.open(path, FileOptions::CREATE).await?;
    let missing = &entries[entries.partition_point(|(_, bytes)| bytes.is_none())..];
    for run in missing.chunk_by(|(a, _), (b, _)| a.end_position() == b.byte_position) {
        let bytes = run.iter().filter_map(|(_, bytes)| bytes.clone());
        let position = run[0].0.byte_position;
        ring.write_at(&file, bytes, position, WriteSync::None)
            .await?;
    }
    ring.sync_data(&file).await
}

/// The partitions that the journals mention: what was replayed, and what could not be.
#[derive(Debug, Default)]
pub(super) struct Outcome {
    pub(super) touched: BTreeMap<PartitionId, Touched>,
    /// Their files are unusable or their topics are unknown, so the entries are kept for the next startup.
    pub(super) offline: BTreeMap<PartitionId, OpenError>,
}
