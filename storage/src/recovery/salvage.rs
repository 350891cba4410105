//! Salvage files: small journals with the entries of some partitions, copied from a journal that
//! stays in use. The next recovery replays them before the other journals. Shell.
//!
//! This is the only way to release the shard's journal when a partition's file has failed, because
//! its segments lack data that only the journal has.

use std::path::{Path, PathBuf};
use std::slice;

use super::RecoveryError;
use super::journal_scan::JournalScan;
use crate::journal::format::{EntryHeader, PAGE_BYTES, SUPERBLOCKS_BYTES, Superblock};
use crate::journal::staging::Staging;
use crate::journal::{new_incarnation, put_superblock};
use protocol::partition_id::PartitionId;
use runtime::extent::ExtentPool;
use runtime::ring::{DirEntry, File, FileOptions, Ring, WriteSync};

/// Names of copies begin with this; the shard and a number follow.
const PREFIX: &str = "salvage-";
/// The journal of notes that startup writes. It has no records.
pub(super) const NOTES: &str = "notes";
/// The extension of a salvage file until it is complete.
const UNFINISHED: &str = "new";

/// Where a shard's copy goes; the number rises from copy to copy.
pub(crate) fn path(data_dir: &Path, shard: u32, number: u64) -> PathBuf {
    data_dir.join(format!("{PREFIX}{shard}-{number:020}"))
}

/// The name of a copy until it is whole.
pub(crate) fn unfinished(to: &Path) -> PathBuf {
    to.with_extension(UNFINISHED)
}

/// Returns a number higher than that of any existing salvage file of the shard.
pub(crate) fn next_number(ring: &Ring, data_dir: &Path, shard: u32) -> u64 {
    let entries = ring.list_dir(data_dir).unwrap_or_default();
    number_above(entries.iter().map(DirEntry::name), shard)
}

/// Like [`next_number`], for a list of file names.
pub(crate) fn number_above<'a>(names: impl Iterator<Item = &'a str>, shard: u32) -> u64 {
    let prefix = format!("{PREFIX}{shard}-");
    let numbers = names.filter_map(|name| name.strip_prefix(&prefix)?.parse::<u64>().ok());
    numbers.max().map_or(0, |number| number + 1)
}

/// Whether a file name is that of a whole copy.
pub(super) fn is_copy(name: &str) -> bool {
    let numbers = name
        .strip_prefix(PREFIX)
        .and_then(|rest| rest.split_once('-'));
    numbers.is_some_and(|(shard, number)| {
        shard.parse::<u32>().is_ok() && number.parse::<u64>().is_ok()
    })
}

/// Whether a file name is that of a salvage file which a crash left unfinished.
pub(super) fn is_unfinished(name: &str) -> bool {
    let copy = name.strip_suffix(UNFINISHED);
    copy.and_then(|name| name.strip_suffix('.'))
        .is_some_and(is_copy)
}

/// Durably copies the wanted entries of all commits before the sequence `before`, and returns their
/// number. Creates no file if there are none.
pub(crate) async fn copy(
    ring: &Ring,
    pool: &ExtentPool,
    journal: &Path,
    to: &Path,
    before: u64,
    wanted: impl Fn(&EntryHeader) -> bool,
) -> Result<u64, RecoveryError> {
    let io = RecoveryError::io(to);
    let mut scan = JournalScan::open(ring, pool, journal).await?;
    let mut copy = Copy::create(ring, pool, to).await.map_err(io)?;
    while scan.journal.sequence < before {
        let sequence = scan.journal.sequence;
        let Some(commit) = scan.next().await? else {
            return Err(RecoveryError::CorruptJournal {
                path: journal.to_owned(),
                sequence,
                later: before,
            });
        };
        let entries = commit.entries().map_err(|source| RecoveryError::Format {
            path: journal.to_owned(),
            source,
        })?;
        let entries = entries.filter(|(header, _)| wanted(header));
        copy.commit(entries).await.map_err(io)?;
    }
    copy.finish(to, scan.is_relaxed()).await.map_err(io)
}

/// The salvage files of a data directory, in replay order.
pub(crate) fn list(ring: &Ring, data_dir: &Path) -> Result<Vec<PathBuf>, RecoveryError> {
    let entries = ring
        .list_dir(data_dir)
        .map_err(RecoveryError::io(data_dir))?;
    let files = entries.iter().filter(|file| is_copy(file.name()));
    let mut paths: Vec<_> = files.map(|file| data_dir.join(&file.name)).collect();
    paths.sort_unstable();
    Ok(paths)
}

/// Durably writes the wanted entries of salvage files to one file, and returns whether there were any. `to` gives its path
/// for the highest end offset of an entry.
pub(crate) async fn filter(
    ring: &Ring,
    pool: &ExtentPool,
    sources: &[PathBuf],
    to: impl Fn(i64) -> PathBuf,
    wanted: impl Fn(&EntryHeader) -> bool,
) -> Result<bool, RecoveryError> {
    let first_name = to(0);
    let io = RecoveryError::io(&first_name);
    let mut copy = Copy::create(ring, pool, &first_name).await.map_err(io)?;
    let (mut end_offset, mut is_relaxed) = (0, false);
    for source in sources {
        let mut scan = JournalScan::open(ring, pool, source).await?;
        while let Some(commit) = scan.next().await? {
            let entries = commit.entries().map_err(|error| RecoveryError::Format {
                path: source.clone(),
                source: error,
            })?;
            let kept = entries
                .filter(|(header, _)| wanted(header))
                .inspect(|(header, _)| end_offset = end_offset.max(header.end_offset));
            copy.commit(kept).await.map_err(io)?;
        }
        scan.check_end().await?;
        is_relaxed |= scan.is_relaxed();
    }
    let entries = copy.finish(&to(end_offset), is_relaxed).await.map_err(io)?;
    Ok(entries > 0)
}

/// Rewrites the salvage files of a data directory without the entries of these partitions, durably.
pub(crate) async fn drop_entries(
    ring: &Ring,
    pool: &ExtentPool,
    data_dir: &Path,
    partitions: &[PartitionId],
) -> Result<(), RecoveryError> {
    let is_kept = |entry: &EntryHeader| !partitions.contains(&entry.partition_id());
    for path in list(ring, data_dir)? {
        let sources = slice::from_ref(&path);
        if !filter(ring, pool, sources, |_| path.clone(), is_kept).await? {
            ring.unlink(&path).await.map_err(RecoveryError::io(&path))?;
            ring.sync_dir(data_dir)
                .await
                .map_err(RecoveryError::io(data_dir))?;
        }
    }
    Ok(())
}

/// Durably replaces the notes file with the notes of partitions whose files do not record their
/// durable end yet.
pub(super) async fn replace_notes(
    ring: &Ring,
    pool: &ExtentPool,
    data_dir: &Path,
    notes: &[EntryHeader],
) -> std::io::Result<()> {
    let to = &data_dir.join(NOTES);
    if notes.is_empty() {
        return ring.unlink_if_there(to).await;
    }
    let mut copy = Copy::create(ring, pool, to).await?;
    copy.commit(notes.iter().map(|note| (*note, []))).await?;
    copy.finish(to, false).await?;
    Ok(())
}

/// A copy that is being written, under another name.
struct Copy {
    ring: Ring,
    pool: ExtentPool,
    file: File,
    unfinished: PathBuf,
    incarnation: u64,
    commits: u64,
    bytes: u64,
    entries: u64,
}

impl Copy {
    async fn create(ring: &Ring, pool: &ExtentPool, to: &Path) -> std::io::Result<Self> {
        let unfinished = unfinished(to);
        Ok(Self {
            file: ring.open(&unfinished, FileOptions::CREATE).await?,
            ring: ring.clone(),
            pool: pool.clone(),
            unfinished,
            incarnation: new_incarnation(),
            commits: 0,
            bytes: 0,
            entries: 0,
        })
    }

    async fn commit(
        &mut self,
        entries: impl Iterator<Item = (EntryHeader, impl AsRef<[u8]>)>,
    ) -> std::io::Result<()> {
        let mut staging = Staging::new(&self.pool, u64::MAX);
        for (header, bytes) in entries {
            staging.add(&header, std::iter::once(bytes.as_ref()));
            self.entries += 1;
        }
        if staging.is_empty() {
            return Ok(());
        }
        self.commits += 1;
        let bytes = staging.padded_bytes();
        let slices = staging.finish(self.incarnation, self.commits, 0);
        let position = SUPERBLOCKS_BYTES + self.bytes;
        self.ring
            .write_at(&self.file, slices, position, WriteSync::None)
            .await?;
        self.bytes += bytes;
        Ok(())
    }

    /// Writes the superblock and renames the file into place.
    async fn finish(self, to: &Path, relaxed: bool) -> std::io::Result<u64> {
        if self.commits == 0 {
            self.ring.unlink(&self.unfinished).await?;
            return Ok(0);
        }
        let superblock = Superblock {
            generation: 1,
            incarnation: self.incarnation,
            region_bytes: self.bytes.next_multiple_of(PAGE_BYTES),
            live_start: 0,
            next_sequence: 1,
            relaxed,
            prewritten: true,
        };
        put_superblock(&self.ring, &self.pool, &self.file, &superblock).await?;
        self.ring
            .truncate(&self.file, SUPERBLOCKS_BYTES + self.bytes)
            .await?;
        self.ring.sync_all(&self.file).await?;
        self.ring.rename(&self.unfinished, to).await?;
        if let Some(directory) = to.parent() {
            self.ring.sync_dir(directory).await?;
        }
        Ok(self.entries)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_copies_are_replayed() {
        let whole = path(Path::new("/data"), 3, 77);
        assert!(is_copy(whole.file_name().unwrap().to_str().unwrap()));
        let unfinished = unfinished(&whole);
        let unfinished = unfinished.file_name().unwrap().to_str().unwrap();
        assert!(!is_copy(unfinished) && is_unfinished(unfinished));
        for other in ["salvage-", "salvage-3", "salvage-3-7-1", "journal-3"] {
            assert!(!is_copy(other) && !is_unfinished(other), "{other}");
        }
    }
}
