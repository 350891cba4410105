//! The quorum's storage: `__cluster_metadata-0/` with its segments, snapshots and vote. Shell; the formats are
//! in `codec`, `checkpoint` and `quorum_state`. Every write is durable when it returns. A write failure
//! is fatal unless the disk is full (see `disk_full`). Space is preallocated, so that a full disk is detected
//! while there is still room to record deletions.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use controller::lost_metadata::LOST_RECORDS_MAX;
use raft::{Batch, Persist, Position, ReplicaKey, Snapshot, Vote};
use storage::durable_file;
use storage::log::is_full;

use crate::log::blocking;
use crate::log::checkpoint;
use crate::log::codec::{self, DecodedLog, LogError};
use crate::log::disk_full::DiskFullPolicy;
use crate::log::index::LogIndex;
use crate::log::markers::{self, RECORDS_LOST};
use crate::log::quorum_state::{self, QuorumStateError};
use crate::log::reader;

pub const DIRECTORY: &str = "__cluster_metadata-0";
/// The position of the snapshot written by formatting. It holds the initial voters and covers no records.
pub(crate) const BOOTSTRAP_SNAPSHOT: Position = Position {
    epoch: 0,
    offset: 0,
};
/// Bytes preallocated after the end of the log.
const PREALLOCATED_BYTES: u64 = 1 << 20;
/// The minimum size of a record in a batch.
const RECORD_BYTES_MIN: usize = 7;

#[derive(Debug, thiserror::Error)]
pub enum MetadataLogError {
    #[error("metadata log: {0}")]
    Io(#[from] io::Error),
    #[error("{DIRECTORY}/{file}: {source}")]
    Corrupt { file: String, source: LogError },
    #[error("metadata log {DIRECTORY} ends at offset {end}, but the next segment is {file}")]
    MissingSegment { end: i64, file: String },
    #[error(
        "metadata log {DIRECTORY} is corrupt: it is readable up to offset {end}, but ended at offset {closed_at} after a \
         clean shutdown. To start without those records, create the empty file {DIRECTORY}/{RECORDS_LOST}: they are \
         fetched from the other controllers, or lost if there are none"
    )]
    CorruptTail { end: i64, closed_at: i64 },
    #[error(transparent)]
    QuorumState(#[from] QuorumStateError),
}

/// The state of the log at startup.
#[derive(Debug)]
pub(crate) struct RecoveredLog {
    pub(crate) vote: Vote,
    pub snapshot: Option<Snapshot>,
    /// Where `batches` begin: at the start of the log or at the end of a snapshot.
    pub start: Position,
    pub batches: Vec<Batch>,
    /// The size of the torn write at the end of the log.
    pub(crate) torn_bytes: usize,
    /// How many committed records may be missing at the end. After a crash, corruption looks like a torn write.
    pub(crate) lost_records: usize,
    /// The log end offset. The Raft node takes `batches` before the log is opened.
    end: i64,
    segments: Vec<Segment>,
    index: LogIndex,
}

/// How much preallocated space is left.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReservedSpace {
    Enough,
    /// The disk is full. The remaining space is kept for deletions.
    Low,
    Exhausted,
}

impl ReservedSpace {
    fn of(remaining: u64) -> Self {
        match remaining {
            remaining if remaining >= PREALLOCATED_BYTES / 2 => Self::Enough,
            remaining if remaining >= PREALLOCATED_BYTES / 8 => Self::Low,
            _ => Self::Exhausted,
        }
    }
}

/// A log segment. The last one is the active segment.
#[derive(Clone, Copy, Debug)]
struct Segment {
    first: i64,
    length: usize,
}

impl Segment {
    /// Truncates the file after its last valid batch.
    fn trim(self, directory: &Path) -> io::Result<()> {
        let path = segment_path(directory, self.first);
        let found = fs::metadata(&path)?;
        if found.nlink() > 1 {
            // Replace the file, so that a backup made of hard links is not modified.
            let log = fs::read(&path)?;
            durable_file::replace(directory, &segment_name(self.first), &log[..self.length])
        } else if found.len() > self.length as u64 {
            truncate_file(&path, self.length)
        } else {
            Ok(())
        }
    }
}

/// Reads the log, truncates a torn tail, and creates the first segment if there is none.
pub(crate) fn recover(
    directory: &Path,
    local: ReplicaKey,
) -> Result<RecoveredLog, MetadataLogError> {
    fs::create_dir_all(directory)?;
    let mut found = read(directory, local)?;
    if found.segments.is_empty() {
        let first = found.start.offset;
        fs::write(segment_path(directory, first), [])?;
        durable_file::sync_directory(directory)?;
        found.segments.push(Segment { first, length: 0 });
    }
    for segment in &found.segments {
        segment.trim(directory)?;
    }
    Ok(found)
}

/// Reads the log without modifying it.
pub(crate) fn read(directory: &Path, local: ReplicaKey) -> Result<RecoveredLog, MetadataLogError> {
    let vote = quorum_state::load(directory, local)?;
    let names = file_names(directory)?;
    let ends = names.iter().filter_map(|name| checkpoint::parse_name(name));
    let mut snapshots: Vec<Position> = ends.filter(|end| *end != BOOTSTRAP_SNAPSHOT).collect();
    snapshots.sort_unstable_by_key(|end| end.offset);
    let snapshot = match snapshots.last() {
        Some(end) => {
            let data = Bytes::from(fs::read(directory.join(checkpoint::file_name(*end)))?);
            Some(Snapshot { end: *end, data })
        }
        None => None,
    };
    let mut base_offsets: Vec<i64> = names.iter().filter_map(|name| first_offset(name)).collect();
    base_offsets.sort_unstable();
    let snapshot_end = snapshot.as_ref().map_or(0, |snapshot| snapshot.end.offset);
    let log_first = base_offsets.first().copied().unwrap_or(snapshot_end);
    let mut found = RecoveredLog {
        vote,
        snapshot,
        start: start_of(log_first, &snapshots),
        batches: Vec::new(),
        torn_bytes: 0,
        lost_records: 0,
        end: log_first,
        segments: Vec::new(),
        index: LogIndex::default(),
    };
    for first in base_offsets {
        let end = found
            .batches
            .last()
            .map_or(log_first, |batch| batch.next_offset);
        if end != first {
            let file = segment_name(first);
            return Err(MetadataLogError::MissingSegment { end, file });
        }
        found.add_segment(directory, first)?;
    }
    let end = found
        .batches
        .last()
        .map_or(log_first, |batch| batch.next_offset);
    found.end = end;
    found.lost_records = lost_records(directory, end, found.torn_bytes)?;
    let start = found.start.offset;
    found.batches.retain(|batch| batch.base_offset >= start);
    Ok(found)
}

/// Computes [`RecoveredLog::lost_records`]. Fails if records are certainly lost, unless the operator has
/// accepted that.
fn lost_records(directory: &Path, end: i64, torn_bytes: usize) -> Result<usize, MetadataLogError> {
    if markers::has_loss_marker(directory)? {
        return Ok(LOST_RECORDS_MAX);
    }
    match markers::closed_at(directory)? {
        Some(closed_at) if end < closed_at => Err(MetadataLogError::CorruptTail { end, closed_at }),
        Some(_) | None => Ok(torn_bytes.div_ceil(RECORD_BYTES_MIN)),
    }
}

/// The first position from which the log's epochs are known: offset 0, or else the end of the first snapshot
/// that the log reaches back to.
fn start_of(first: i64, snapshots: &[Position]) -> Position {
    let covered = snapshots.iter().find(|end| end.offset >= first);
    match covered {
        Some(end) if first > 0 => *end,
        _ => Position {
            epoch: 0,
            offset: first,
        },
    }
}

impl RecoveredLog {
    fn add_segment(&mut self, directory: &Path, first: i64) -> Result<(), MetadataLogError> {
        let path = segment_path(directory, first);
        let log = Bytes::from(fs::read(&path)?);
        let decoded = codec::decode(&log, first);
        let DecodedLog {
            batches,
            valid_bytes,
        } = decoded.map_err(|source| MetadataLogError::Corrupt {
            file: segment_name(first),
            source,
        })?;
        self.batches.extend(batches);
        self.index.add(first, 0, &log[..valid_bytes]);
        let padding = log[valid_bytes..].iter().rev();
        let padding = padding.take_while(|byte| **byte == 0).count();
        self.torn_bytes = log.len() - valid_bytes - padding;
        let length = valid_bytes;
        self.segments.push(Segment { first, length });
        Ok(())
    }
}

fn file_names(directory: &Path) -> io::Result<Vec<String>> {
    let name = |entry: io::Result<fs::DirEntry>| {
        entry.map(|entry| entry.file_name().to_string_lossy().into_owned())
    };
    fs::read_dir(directory)?.map(name).collect()
}

fn segment_name(first: i64) -> String {
    format!("{first:020}.log")
}

fn segment_path(directory: &Path, first: i64) -> PathBuf {
    directory.join(segment_name(first))
}

fn first_offset(file_name: &str) -> Option<i64> {
    let offset: i64 = file_name.strip_suffix(".log")?.parse().ok()?;
    (offset >= 0).then_some(offset)
}

fn truncate_file(path: &Path, length: usize) -> io::Result<()> {
    let file = fs::OpenOptions::new().write(true).open(path)?;
    file.set_len(length as u64)?;
    file.sync_all()
}

#[derive(Debug)]
pub(crate) struct MetadataLog {
    directory: PathBuf,
    file: Arc<File>,
    /// Sorted by offset; never empty.
    segments: Vec<Segment>,
    index: LogIndex,
    /// The active segment is preallocated up to this position.
    reserved: u64,
    /// The log end offset.
    end: i64,
    /// Bytes appended since the last snapshot.
    appended_bytes: u64,
    disk_full_policy: DiskFullPolicy,
}

impl MetadataLog {
    /// Opens the log that `recover` returned. Call this on the executor.
    pub(crate) fn open(
        directory: &Path,
        recovered: RecoveredLog,
        disk_full_policy: DiskFullPolicy,
    ) -> Result<Self, MetadataLogError> {
        markers::mark_open(directory)?;
        let segments = recovered.segments;
        let last = active_segment(&segments);
        Ok(Self {
            directory: directory.to_owned(),
            file: open_segment(&segment_path(directory, last.first))?,
            index: recovered.index,
            reserved: 0,
            end: recovered.end,
            appended_bytes: last.length as u64,
            segments,
            disk_full_policy,
        })
    }

    pub(crate) fn bytes_since_snapshot(&self) -> u64 {
        self.appended_bytes
    }

    /// Reads complete batches from `offset`: at least one, and as many as fit in `bytes_max`.
    pub(crate) async fn read(&self, offset: i64, bytes_max: usize) -> io::Result<Bytes> {
        let end = self.end;
        let entry = self.index.entry_before(offset);
        let Some(entry) = entry.filter(|_| offset < end) else {
            return Ok(Bytes::new());
        };
        let path = segment_path(&self.directory, entry.segment);
        let last = active_segment(&self.segments);
        let end_position = if entry.segment == last.first {
            last.length as u64
        } else {
            u64::MAX
        };
        let positions = entry.position..end_position;
        blocking::run(move || reader::read(&path, &positions, &(offset..end), bytes_max)).await
    }

    /// Preallocates space if little is left, and returns how much is available.
    pub(crate) async fn preallocate(&mut self) -> ReservedSpace {
        let length = active_segment(&self.segments).length as u64;
        let wanted = length + PREALLOCATED_BYTES;
        if ReservedSpace::of(self.reserved.saturating_sub(length)) != ReservedSpace::Enough {
            let file = Arc::clone(&self.file);
            match blocking::run(move || host::reserve(&file, wanted)).await {
                Ok(()) => self.reserved = wanted,
                Err(error) if is_full(&error) => {}
                // The file system does not support preallocation.
                Err(_) => self.reserved = u64::MAX,
            }
        }
        ReservedSpace::of(self.reserved.saturating_sub(length))
    }

    /// Makes the writes durable, in order. Consecutive appends are combined into one write.
    pub(crate) async fn write(&mut self, writes: &[Persist]) -> Result<(), MetadataLogError> {
        let mut batches: Vec<Batch> = Vec::new();
        for write in writes {
            if write.vote().is_some() || write.snapshot().is_some() || write.truncate_to().is_some()
            {
                self.append(&batches).await?;
                batches.clear();
            }
            if let Some(vote) = write.vote() {
                let directory = self.directory.clone();
                self.disk_full_policy
                    .run(move || quorum_state::store(&directory, vote))
                    .await?;
            }
            if let Some(snapshot) = write.snapshot() {
                self.store_snapshot(snapshot).await?;
            }
            if let Some(offset) = write.truncate_to() {
                self.truncate(offset).await?;
            }
            batches.extend_from_slice(write.batches());
        }
        self.append(&batches).await?;
        if let Some(offset) = writes.iter().filter_map(Persist::compact_to).max() {
            self.compact(offset).await?;
        }
        Ok(())
    }

    pub(crate) async fn append(&mut self, batches: &[Batch]) -> Result<(), MetadataLogError> {
        let Some(last) = batches.last() else {
            return Ok(());
        };
        self.end = last.next_offset;
        let parts: Vec<&[u8]> = batches.iter().map(|batch| &*batch.bytes).collect();
        let bytes = parts.concat();
        let (count, Segment { first, length }) = (bytes.len(), active_segment(&self.segments));
        let position = length as u64;
        self.index.add(first, position, &bytes);
        let file = Arc::clone(&self.file);
        self.disk_full_policy
            .run(move || file.write_all_at(&bytes, position))
            .await?;
        if let Some(segment) = self.segments.last_mut() {
            segment.length += count;
        }
        self.appended_bytes += count as u64;
        Ok(())
    }

    /// Stores a snapshot and rolls a new segment, so that the earlier segments can be deleted later.
    async fn store_snapshot(&mut self, snapshot: &Snapshot) -> Result<(), MetadataLogError> {
        let (directory, data) = (self.directory.clone(), snapshot.data.clone());
        let name = checkpoint::file_name(snapshot.end);
        self.disk_full_policy
            .run(move || durable_file::replace(&directory, &name, &data))
            .await?;
        self.appended_bytes = 0;
        let Segment { first, length } = active_segment(&self.segments);
        if first < self.end {
            let path = segment_path(&self.directory, first);
            self.disk_full_policy
                .run(move || truncate_file(&path, length))
                .await?;
            self.roll_segment(self.end).await?;
        }
        Ok(())
    }

    async fn roll_segment(&mut self, first: i64) -> Result<(), MetadataLogError> {
        let (directory, path) = (self.directory.clone(), segment_path(&self.directory, first));
        let opened = self.disk_full_policy.run(move || {
            fs::write(&path, [])?;
            durable_file::sync_directory(&directory)?;
            open_segment(&path)
        });
        self.file = opened.await?;
        self.segments.push(Segment { first, length: 0 });
        self.reserved = 0;
        Ok(())
    }

    /// Truncates the log to `offset`. If the offset is outside the log, the whole log is deleted and restarts
    /// there.
    async fn truncate(&mut self, offset: i64) -> Result<(), MetadataLogError> {
        let is_within = (self.segments[0].first..=self.end).contains(&offset);
        let entry = self.index.truncate(offset).filter(|_| is_within);
        let (kept, removed): (Vec<Segment>, Vec<Segment>) = (self.segments.iter())
            .partition(|segment| entry.is_some_and(|entry| segment.first <= entry.segment));
        let previous_active = active_segment(&self.segments).first;
        self.segments = kept;
        self.end = offset;
        let directory = self.directory.clone();
        blocking::run(move || {
            // Delete the newest segment first, so that a crash leaves no gap.
            for segment in removed.iter().rev() {
                fs::remove_file(segment_path(&directory, segment.first))?;
            }
            durable_file::sync_directory(&directory)
        })
        .await?;
        let Some(entry) = entry else {
            return self.roll_segment(offset).await;
        };
        let path = segment_path(&self.directory, entry.segment);
        let position = usize::try_from(entry.position).unwrap_or(usize::MAX);
        let length = self.disk_full_policy.run({
            let path = path.clone();
            move || {
                let log = fs::read(&path)?;
                let length = position + reader::length_before(&log[position..], offset);
                truncate_file(&path, length).map(|()| length)
            }
        });
        let length = length.await?;
        if let Some(segment) = self.segments.last_mut() {
            segment.length = length;
        }
        if entry.segment != previous_active {
            self.file = open_segment(&path)?; // Reopening the active segment would block on its lock.
        }
        self.reserved = 0;
        Ok(())
    }

    /// Removes the segments that hold nothing from `offset` on, and the snapshots that end before it.
    async fn compact(&mut self, offset: i64) -> Result<(), MetadataLogError> {
        let needed = self.segments.iter().skip(1);
        let removed = needed.take_while(|next| next.first <= offset).count();
        let removed: Vec<Segment> = self.segments.drain(..removed).collect();
        self.index.remove_before(self.segments[0].first);
        let directory = self.directory.clone();
        Ok(blocking::run(move || {
            for segment in removed {
                fs::remove_file(segment_path(&directory, segment.first))?;
            }
            for name in file_names(&directory)? {
                if checkpoint::parse_name(&name).is_some_and(|end| end.offset < offset) {
                    fs::remove_file(directory.join(name))?;
                }
            }
            durable_file::sync_directory(&directory)
        })
        .await?)
    }

    /// Removes the `records-lost` marker once the quorum has recovered from the loss.
    pub(crate) async fn clear_loss(&self) -> Result<(), MetadataLogError> {
        let directory = self.directory.clone();
        Ok(blocking::run(move || markers::clear_loss(&directory)).await?)
    }

    /// Trims the active segment to its batches, as other tools expect, and marks the shutdown as clean.
    pub(crate) async fn close(self) -> Result<(), MetadataLogError> {
        let Segment { first, length } = active_segment(&self.segments);
        let path = segment_path(&self.directory, first);
        drop(self.file);
        let (directory, end) = (self.directory, self.end);
        let close = move || {
            truncate_file(&path, length)?;
            markers::mark_closed(&directory, end)
        };
        Ok(blocking::run(close).await?)
    }
}

fn active_segment(segments: &[Segment]) -> Segment {
    segments[segments.len() - 1]
}

/// Opens a segment for durable writes and locks it. A killed process holds the lock while it has a write in
/// flight.
fn open_segment(path: &Path) -> io::Result<Arc<File>> {
    let mut options = fs::OpenOptions::new();
    options.write(true).custom_flags(libc::O_DSYNC);
    let file = options.open(path)?;
    file.lock()?;
    Ok(Arc::new(file))
}

/// Waits for the segment locks at startup, before reading: a killed process may still have a write in flight.
pub(crate) fn wait_for_segment_locks(directory: &Path) -> io::Result<()> {
    let Ok(names) = file_names(directory) else {
        return Ok(()); // First startup: there is no log yet.
    };
    let segments = names.iter().filter(|name| first_offset(name).is_some());
    segments
        .map(|name| directory.join(name))
        .try_for_each(|path| File::open(path)?.lock())
}

#[cfg(test)]
mod tests {
    use raft::DirectoryId;

    use super::*;
    use crate::executor;

    const NODE: ReplicaKey = ReplicaKey {
        id: 1,
        directory: DirectoryId(7),
    };

    fn batch(offset: i64) -> Batch {
        let record = Bytes::from(format!("record {offset}"));
        codec::encode(&[record], Position { epoch: 1, offset }, 0).remove(0)
    }

    /// The log's batches after a restart, as their offsets.
    fn found(directory: &Path) -> Vec<i64> {
        let found = recover(directory, NODE).unwrap().batches;
        found.iter().map(|batch| batch.base_offset).collect()
    }

    #[test]
    fn appends_continue_after_truncation_in_any_segment() {
        for truncate_at in 0..6 {
            let directory = tempfile::tempdir().unwrap();
            let path = directory.path();
            let recovered = recover(path, NODE).unwrap();
            executor::create(Default::default()).unwrap().run(async {
                let mut log = MetadataLog::open(path, recovered, DiskFullPolicy::Fail).unwrap();
                for first in [0, 3] {
                    let batches = [batch(first), batch(first + 1), batch(first + 2)];
                    log.append(&batches).await.unwrap();
                    if first == 0 {
                        log.roll_segment(3).await.unwrap();
                    }
                }
                log.truncate(truncate_at).await.unwrap();
                log.append(&[batch(truncate_at)]).await.unwrap();
                log.close().await.unwrap();
            });
            assert_eq!(found(path), (0..=truncate_at).collect::<Vec<i64>>());
        }
    }

    #[test]
    fn the_last_reserved_space_is_kept_for_deletions() {
        assert_eq!(ReservedSpace::of(PREALLOCATED_BYTES), ReservedSpace::Enough);
        assert_eq!(
            ReservedSpace::of(PREALLOCATED_BYTES / 2),
            ReservedSpace::Enough
        );
        assert_eq!(
            ReservedSpace::of(PREALLOCATED_BYTES / 2 - 1),
            ReservedSpace::Low
        );
        assert_eq!(
            ReservedSpace::of(PREALLOCATED_BYTES / 8 - 1),
            ReservedSpace::Exhausted
        );
        assert_eq!(ReservedSpace::of(0), ReservedSpace::Exhausted);
    }

    #[test]
    fn a_truncation_right_after_a_restart_keeps_the_earlier_batches() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path();
        let open = || {
            let mut recovered = recover(path, NODE).unwrap();
            recovered.batches.clear(); // the Raft node takes them
            MetadataLog::open(path, recovered, DiskFullPolicy::Fail).unwrap()
        };
        executor::create(Default::default()).unwrap().run(async {
            let mut log = open();
            log.append(&[batch(0), batch(1), batch(2)]).await.unwrap();
            log.close().await.unwrap();
            let mut log = open();
            log.truncate(2).await.unwrap();
            log.close().await.unwrap();
        });
        assert_eq!(found(path), [0, 1]);
    }
}
