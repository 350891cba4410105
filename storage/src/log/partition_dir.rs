//! Operations on a whole partition directory, used by recovery and when a log is opened. Shell.

use std::io;
use std::path::{Path, PathBuf};

use protocol::types::Uuid;

use crate::log::cleanup::swap;
use crate::log::directory::{DAMAGED_FILE, SWAP_SUFFIX};
use crate::log::indexes::derived::DerivedFiles;
use crate::log::indexes::leader_epochs::LeaderEpochs;
use crate::log::partition_offsets::PartitionOffsets;
use crate::log::producer_state::producers::Producers;
use crate::log::producer_state::snapshot::{self, RecoveryPoint};
use crate::log::writing::disk::write_file;
use crate::log::{OpenError, directory};
use runtime::extent::ExtentPool;
use runtime::ring::{DirEntry, Ring, if_there};

/// The topic that a directory belongs to, according to its files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DirectoryTopic {
    Is(Uuid),
    /// The directory is missing, or a crash interrupted its creation. It holds no records.
    Nothing,
    /// The directory has segments of an unknown topic. They must not be removed.
    Unreadable,
}

impl DirectoryTopic {
    /// Classifies a directory by its metadata file, if any, and by whether it has segments.
    pub(crate) fn new(metadata: Option<&[u8]>, has_segments: bool) -> Self {
        let text = metadata.map(String::from_utf8_lossy);
        match text.and_then(|text| directory::topic_id_in(&text)) {
            Some(topic_id) => Self::Is(topic_id),
            None if has_segments => Self::Unreadable,
            None => Self::Nothing,
        }
    }

    /// Whether the directory is known to belong to another topic.
    pub(crate) fn is_other_than(self, topic_id: Uuid) -> bool {
        matches!(self, Self::Is(found) if found != topic_id)
    }
}

/// The topic that a directory belongs to.
pub(crate) fn topic_of(ring: &Ring, dir: &Path) -> io::Result<DirectoryTopic> {
    let metadata = ring.read_file_if_there(&dir.join(directory::METADATA_FILE))?;
    let found = DirectoryTopic::new(metadata.as_deref(), false);
    if found == DirectoryTopic::Nothing && ring.exists(dir) {
        let has_segments = !list(ring, dir)?.0.is_empty();
        return Ok(DirectoryTopic::new(metadata.as_deref(), has_segments));
    }
    Ok(found)
}

/// Whether the partition's directory has evidence of a log: a segment, a snapshot, or a swap or
/// repair file.
pub(crate) fn has_log(ring: &Ring, dir: &Path, topic_id: Uuid) -> io::Result<bool> {
    match topic_of(ring, dir)? {
        DirectoryTopic::Is(found) if found == topic_id => {
            let entries = ring.list_dir(dir)?;
            Ok(entries.iter().any(|entry| is_of_log(entry.name())))
        }
        DirectoryTopic::Unreadable => Ok(true),
        DirectoryTopic::Is(_) | DirectoryTopic::Nothing => Ok(false),
    }
}

/// Whether a file of this name shows that there is, or was, a segment.
pub(crate) fn is_of_log(name: &str) -> bool {
    let named = |extension| directory::offset_in(name, extension).is_some();
    named("log") || named("snapshot") || name.ends_with(SWAP_SUFFIX) || name == DAMAGED_FILE
}

/// The error for a directory that has segments of an unknown topic.
pub(crate) fn of_unknown_topic() -> io::Error {
    let what = "partition.metadata is damaged or missing, and the directory has segments";
    io::Error::new(io::ErrorKind::InvalidData, what)
}

/// Returns an error if an interrupted repair has left its marker, which keeps the partition closed.
pub(crate) fn repair_in_progress(ring: &Ring, dir: &Path) -> io::Result<Option<OpenError>> {
    let reason = ring.read_file_if_there(&dir.join(DAMAGED_FILE))?;
    Ok(reason.map(|reason| OpenError::RepairInProgress {
        path: dir.to_owned(),
        reason: String::from_utf8_lossy(&reason).into_owned(),
    }))
}

/// The size of a file, or `None` if it does not exist.
pub(crate) fn size_of_file(ring: &Ring, path: &Path) -> io::Result<Option<u64>> {
    Ok(if_there(ring.file_info(path))?.map(|file| file.bytes))
}

/// Removes the files that were renamed for deletion.
pub(crate) async fn remove_deleted(ring: &Ring, dir: &Path) -> io::Result<()> {
    for entry in ring.list_dir(dir)? {
        let name = entry.name();
        if name.ends_with(directory::DELETED_FILE_SUFFIX) && directory::is_own_file(name) {
            ring.unlink(&dir.join(&entry.name)).await?;
        }
    }
    Ok(())
}

/// Renames segment files for later deletion. Returns the new paths of those that existed.
pub(crate) async fn retire(
    ring: &Ring,
    files: impl IntoIterator<Item = PathBuf>,
) -> io::Result<Vec<PathBuf>> {
    let mut retired = Vec::new();
    for path in files {
        let deleted = directory::deleted_file(&path);
        // Not every segment has every file.
        if if_there(ring.rename(&path, &deleted).await)?.is_some() {
            retired.push(deleted);
        }
    }
    Ok(retired)
}

/// Removes a segment and its indexes.
pub(crate) async fn unlink_segment(ring: &Ring, dir: &Path, base: i64) -> io::Result<()> {
    for path in directory::segment_files(dir, base) {
        ring.unlink_if_there(&path).await?;
    }
    Ok(())
}

/// Durably renames a directory for deletion and returns its new path. This way a power failure
/// during the removal cannot leave some of its files under the partition's name.
pub(crate) async fn rename_for_deletion(ring: &Ring, dir: &Path) -> io::Result<PathBuf> {
    displace(ring, dir, directory::DELETED_SUFFIX).await
}

/// Renames a directory that is not known to be obsolete to `-stray`, and keeps its content.
pub(crate) async fn set_aside(ring: &Ring, dir: &Path) -> io::Result<()> {
    let stray = displace(ring, dir, directory::STRAY_SUFFIX).await?;
    tracing::warn!(
        "found stray partition directory {}, which is not known to belong to a deleted topic: it is kept as {}",
        dir.display(),
        stray.display()
    );
    Ok(())
}

pub(crate) async fn displace(ring: &Ring, dir: &Path, suffix: &str) -> io::Result<PathBuf> {
    let mut now_ms = runtime::clock::now_ms();
    while ring.exists(&directory::displaced_path(dir, now_ms, suffix)) {
        now_ms += 1;
    }
    let displaced = directory::displaced_path(dir, now_ms, suffix);
    ring.rename(dir, &displaced).await?;
    if let Some(parent) = dir.parent() {
        ring.sync_dir(parent).await?;
    }
    Ok(displaced)
}

/// Lists the log's own files in a directory, and returns whether there are others. The metadata
/// file comes last, so that it is removed last.
pub(crate) fn own_files(ring: &Ring, dir: &Path) -> io::Result<(Vec<PathBuf>, bool)> {
    let entries = ring.list_dir(dir)?;
    let is_own = |entry: &DirEntry| !entry.is_dir && directory::is_own_file(entry.name());
    let (mut own, others): (Vec<_>, Vec<_>) = entries.into_iter().partition(is_own);
    own.sort_by_key(|entry| entry.name == directory::METADATA_FILE);
    let paths = own.iter().map(|entry| dir.join(&entry.name)).collect();
    Ok((paths, !others.is_empty()))
}

/// Removes the files of a deleted log, and the directory too unless it has foreign files.
pub(crate) async fn remove_own(ring: &Ring, dir: &Path) -> io::Result<()> {
    let (files, has_others) = own_files(ring, dir)?;
    for file in files {
        ring.unlink(&file).await?;
    }
    if has_others {
        return Ok(());
    }
    ring.remove_dir(dir).await
}

/// Makes sure that a directory is there and belongs to a topic.
pub(crate) async fn adopt_dir(
    ring: &Ring,
    pool: &ExtentPool,
    dir: &Path,
    topic_id: Uuid,
) -> io::Result<()> {
    if topic_of(ring, dir)? == DirectoryTopic::Is(topic_id) {
        if list(ring, dir)?.0.is_empty() {
            // The metadata file may just have been written. It must be durable before any segment.
            ring.sync_dir(dir).await?;
        }
        return Ok(());
    }
    // Directories of deleted topics have already been removed.
    make_dir(ring, pool, dir, topic_id, &|_| false).await
}

/// Creates a partition directory with durable content; the caller syncs the parent. An existing
/// directory is removed only if the metadata says that its topic is deleted.
///
/// # Errors
/// The directory already has records of this or an unknown topic, or a file cannot be written.
pub(crate) async fn make_dir(
    ring: &Ring,
    pool: &ExtentPool,
    dir: &Path,
    topic_id: Uuid,
    is_deleted: &dyn Fn(Uuid) -> bool,
) -> io::Result<()> {
    if !ring.exists(dir) {
        ring.make_dir(dir).await?;
    } else if !is_unfinished(ring, dir, topic_id)? {
        match topic_of(ring, dir)? {
            // Creating a log over its own records is a bug in the caller, and must not destroy
            // them.
            DirectoryTopic::Is(found) if found == topic_id => {
                return Err(io::ErrorKind::AlreadyExists.into());
            }
            DirectoryTopic::Is(found) if is_deleted(found) => {
                let stale = rename_for_deletion(ring, dir).await?;
                if let Err(error) = remove_own(ring, &stale).await {
                    tracing::warn!("cannot remove {}: {error}", stale.display());
                }
            }
            DirectoryTopic::Is(_) | DirectoryTopic::Nothing => set_aside(ring, dir).await?,
            DirectoryTopic::Unreadable => return Err(of_unknown_topic()),
        }
        ring.make_dir(dir).await?;
    }
    let metadata = directory::metadata_text(topic_id);
    let path = dir.join(directory::METADATA_FILE);
    write_file(ring, pool, &path, metadata.as_bytes()).await?;
    ring.sync_dir(dir).await
}

/// Whether a crash interrupted the directory's creation: it is empty or has only its metadata.
fn is_unfinished(ring: &Ring, dir: &Path, topic_id: Uuid) -> io::Result<bool> {
    let is_own = topic_of(ring, dir)? == DirectoryTopic::Is(topic_id);
    let mut entries = ring.list_dir(dir)?.into_iter();
    Ok(entries.all(|entry| match entry.name() {
        directory::UNFINISHED_METADATA => true,
        directory::METADATA_FILE => is_own,
        _ => false,
    }))
}

/// The base offsets of the segments and the offsets of the snapshots, sorted.
pub(crate) fn list(ring: &Ring, dir: &Path) -> io::Result<(Vec<i64>, Vec<i64>)> {
    let mut bases = Vec::new();
    let mut snapshots = Vec::new();
    for entry in ring.list_dir(dir)? {
        bases.extend(directory::offset_in(entry.name(), "log"));
        snapshots.extend(directory::offset_in(entry.name(), "snapshot"));
    }
    bases.sort_unstable();
    snapshots.sort_unstable();
    Ok((bases, snapshots))
}

/// The state recovered from a partition's snapshots.
#[derive(Debug, Default)]
pub(crate) struct Snapshots {
    /// The newest recovery point that matches the existing segments.
    pub(crate) point: Option<RecoveryPoint>,
    pub(crate) producers: Producers,
    pub(crate) derived: Option<DerivedFiles>,
    /// Everything before this offset was synced once, whether the segments still have it or not.
    pub(crate) durable: i64,
}

impl Snapshots {
    /// Reads the snapshots, newest first, until one is usable. `read` reads a file, and `bytes_of`
    /// returns its size.
    ///
    /// # Errors
    /// `read` failed. An unreadable snapshot is not skipped, because an older one may need segments
    /// that have since been deleted.
    pub(crate) fn read(
        dir: &Path,
        bases: &[i64],
        snapshots: &[i64],
        read: impl Fn(&Path) -> io::Result<Vec<u8>>,
        bytes_of: impl Fn(&Path) -> io::Result<u64>,
    ) -> io::Result<Self> {
        let mut found = Self::default();
        for offset in snapshots.iter().rev() {
            let path = directory::snapshot_path(dir, *offset);
            match snapshot::decode_all(&read(&path)?) {
                Ok((point, producers, derived)) => {
                    found.durable = found.durable.max(point.end_offset);
                    if is_usable(dir, bases, point, &bytes_of) {
                        found.point = Some(point);
                        found.producers = producers;
                        found.derived = derived;
                        return Ok(found);
                    }
                }
                Err(error) => tracing::warn!("{}: {error}", path.display()),
            }
        }
        Ok(found)
    }

    pub(crate) fn of(
        ring: &Ring,
        dir: &Path,
        bases: &[i64],
        snapshots: &[i64],
    ) -> io::Result<Self> {
        let read = |path: &Path| ring.read_file(path);
        let bytes_of = |path: &Path| Ok(ring.file_info(path)?.bytes);
        Self::read(dir, bases, snapshots, read, bytes_of)
    }
}

fn is_usable(
    dir: &Path,
    bases: &[i64],
    point: RecoveryPoint,
    bytes_of: impl Fn(&Path) -> io::Result<u64>,
) -> bool {
    if point.position == 0 {
        return bases.last().is_none_or(|last| point.segment_base >= *last)
            || bases.contains(&point.segment_base);
    }
    let path = directory::segment_path(dir, point.segment_base);
    bytes_of(&path).is_ok_and(|bytes| bytes >= point.position)
}

/// Reads `partition.offsets`. Without the file, the log starts at its first segment and nothing
/// counts as compacted.
///
/// # Errors
/// The file is unreadable or corrupt. The partition is then not opened, because deleted records
/// would reappear.
pub(crate) fn read_offsets(ring: &Ring, dir: &Path) -> io::Result<PartitionOffsets> {
    let path = dir.join(directory::OFFSETS_FILE);
    let Some(text) = ring.read_file_if_there(&path)? else {
        return Ok(PartitionOffsets::default());
    };
    PartitionOffsets::from_text(&String::from_utf8_lossy(&text))
        .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

/// Reads the leader epochs. The result is empty if the file is missing or corrupt.
pub(crate) fn read_epochs(ring: &Ring, dir: &Path) -> io::Result<LeaderEpochs> {
    let path = dir.join(directory::EPOCHS_FILE);
    let Some(text) = ring.read_file_if_there(&path)? else {
        return Ok(LeaderEpochs::default());
    };
    let read = LeaderEpochs::from_text(&String::from_utf8_lossy(&text));
    Ok(read.unwrap_or_else(|error| {
        tracing::warn!("{}: {error}", path.display());
        LeaderEpochs::default()
    }))
}

/// How much of a log its own files cover, without the journals.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Covered {
    /// Segments that begin before this offset are complete, and may have been deleted or compacted since.
    pub(crate) segments_before: i64,
    /// Everything before this offset was synced once.
    pub(crate) durable_before: i64,
}

/// Determines what need not be replayed from the journals. Completes an interrupted swap of
/// compacted segments first.
pub(crate) async fn covered(ring: &Ring, dir: &Path) -> io::Result<Covered> {
    swap::complete(ring, dir).await?;
    let offsets = read_offsets(ring, dir)?;
    let (bases, snapshots) = list(ring, dir)?;
    let snapshots = Snapshots::of(ring, dir, &bases, &snapshots)?;
    let sealed_before = snapshots.point.map_or(0, |point| point.segment_base);
    Ok(Covered {
        segments_before: offsets.gaps_below.max(sealed_before),
        durable_before: snapshots.durable,
    })
}
