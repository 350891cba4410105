//! Replaces a group of segments with their compacted segment. Shell; it is safe to crash at any
//! step.
//!
//! 1. The new files are synced, under names that an open removes (`.cleaned`).
//! 2. `partition.offsets` records that the range may have gaps and must not be replayed from the
//!    journal.
//! 3. The files are renamed to `.swap`, the segment last. This commits the swap.
//! 4. The old segments are retired (`.deleted`), and the new files get their final names, the segment last.
//!    What is retired goes after `file.delete.delay.ms`: removing a large file takes long on some file systems.
//!
//! [`complete`] does step 4, both here and when an open finds a `.swap` file. Readers see either
//! the old or the new files, never a mixture, because opening a file waits for step 4 to finish.

use std::io;
use std::path::{Path, PathBuf};

use crate::compaction::clean::{CleanError, CleanedGroup, Round};
use crate::log::Log;
use crate::log::directory;
use crate::log::file_changes::Scope;
use crate::log::indexes::aborted::AbortedIndex;
use crate::log::indexes::index::Index;
use crate::log::partition_dir::retire;
use crate::log::segment::{Segment, Stage};
use crate::log::state::State;
use runtime::ring::{Ring, if_there};

impl Log {
    /// Replaces the group's segments with the compacted segment.
    ///
    /// # Errors
    /// The segments no longer exist, or a file cannot be renamed. An error after the point of no
    /// return takes the log offline, and the next open completes the swap.
    pub async fn swap(&self, group: CleanedGroup) -> Result<(), CleanError> {
        // This also keeps retention from removing a segment of the group.
        let guard = self.lock_files(Scope::All).await;
        let _using = self.dir.enter().map_err(|_| CleanError::Superseded)?;
        let base = group.bases[0];
        let dir = &self.dir.path;
        self.open_for_responses(base..group.end_offset).await;
        if !self.is_current(&group) {
            self.remove_cleaned().await?;
            return Err(CleanError::Superseded);
        }
        self.change_offsets(|offsets| {
            offsets.gaps_below = offsets.gaps_below.max(group.end_offset)
        })
        .await?;
        if let Err(error) = commit(&self.store.ring, dir, base).await {
            return Err(self.swap_failed(error));
        }
        let completed = guard
            .replace_segments(async || self.complete_swap(&group).await)
            .await;
        let retired = completed.map_err(|error| self.swap_failed(error))?;
        self.remove_later(retired);
        self.check_invariants();
        Ok(())
    }

    /// Step 4, in the files and in memory. Returns the retired files.
    async fn complete_swap(&self, group: &CleanedGroup) -> io::Result<Vec<PathBuf>> {
        for base in &group.bases {
            if let Some(segment) = self.state.borrow_mut().by_base_mut(*base) {
                segment.retire_sealed();
            }
        }
        let retired = complete(&self.store.ring, &self.dir.path).await?;
        let replaced = replace(&mut self.state.borrow_mut(), group);
        let held = replaced.iter().map(|segment| segment.tail.memory_bytes());
        self.store.memory.freed(held.sum());
        Ok(retired)
    }

    /// Records the end of a round: everything before its end offset is compacted.
    ///
    /// # Errors
    /// The log was truncated during the round, or the partition's offsets cannot be written.
    pub async fn note_cleaned(&self, round: &Round) -> Result<(), CleanError> {
        let _guard = self.lock_files(Scope::All).await;
        if self.truncations_count() != round.truncations {
            return Err(CleanError::Superseded);
        }
        let end_offset = round.end_offset;
        self.change_offsets(|offsets| offsets.first_dirty = offsets.first_dirty.max(end_offset))
            .await?;
        Ok(())
    }

    /// Removes the files that an aborted round left behind.
    ///
    /// # Errors
    /// A file cannot be removed.
    pub async fn discard_cleaned(&self) -> io::Result<()> {
        let _guard = self.lock_files(Scope::Writes).await;
        self.remove_cleaned().await
    }

    /// Removes unfinished files, unless the log is offline: its swap may be past the point of no
    /// return, so the next open completes it or cleans up.
    async fn remove_cleaned(&self) -> io::Result<()> {
        if self.deleted.get() || self.state.borrow().failed || !self.dir.exists() {
            return Ok(());
        }
        let _using = self.dir.enter()?;
        remove_unfinished(&self.store.ring, &self.dir.path).await
    }

    /// Whether the log still has the segments that a group was made of.
    fn is_current(&self, group: &CleanedGroup) -> bool {
        let state = self.state.borrow();
        let is_truncated = self.truncations_count() != group.truncations;
        if state.failed || self.deleted.get() || is_truncated {
            return false;
        }
        let first = state.segment_of(group.bases[0]);
        let segments = state.segments.iter().skip(first).take(group.bases.len());
        segments.clone().all(Segment::is_sealed)
            && segments
                .map(|segment| segment.base_offset)
                .eq(group.bases.iter().copied())
    }

    fn swap_failed(&self, error: io::Error) -> CleanError {
        if !self.deleted.get() {
            self.fail(&format!("swap of compacted segments: {error}"));
        }
        CleanError::Io(error)
    }
}

/// Step 3. Each rename is durable before the next.
async fn commit(ring: &Ring, dir: &Path, base: i64) -> io::Result<()> {
    let [segment, index, aborted] = directory::segment_files(dir, base);
    for path in [index, aborted] {
        ring.rename(&directory::cleaned(&path), &directory::swap(&path))
            .await?;
    }
    ring.sync_dir(dir).await?;
    ring.rename(&directory::cleaned(&segment), &directory::swap(&segment))
        .await?;
    ring.sync_dir(dir).await
}

/// Runs step 4 for every committed swap, then removes the uncommitted files. Returns the retired
/// files.
pub(crate) async fn complete(ring: &Ring, dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut retired = Vec::new();
    for base in bases_with(ring, dir, &["log.swap"]).await? {
        let [segment, index, aborted] = directory::segment_files(dir, base);
        let name = directory::swap(&segment);
        let bytes = ring.file_info(&name)?.bytes;
        let read_end = async || end_of_swap(ring, &index, base, bytes);
        let end_offset = ring.retry_on_shortage(read_end).await?;
        for old in bases_with(ring, dir, &["log", "index", "txnindex"]).await? {
            if base < old && old < end_offset {
                retired.extend(retire(ring, directory::segment_files(dir, old)).await?);
            }
        }
        retired.extend(retire(ring, [segment.clone()]).await?);
        for path in [index, aborted] {
            if_there(ring.rename(&directory::swap(&path), &path).await)?;
        }
        ring.sync_dir(dir).await?;
        ring.rename(&name, &segment).await?;
        ring.sync_dir(dir).await?;
    }
    remove_unfinished(ring, dir).await?;
    Ok(retired)
}

/// Reads from its index the end offset of the segments that a compacted segment replaces.
fn end_of_swap(ring: &Ring, index: &Path, base: i64, bytes: u64) -> io::Result<i64> {
    for path in [directory::swap(index), index.to_owned()] {
        if let Some(stored) = ring.read_file_if_there(&path)?
            && let Some(end_offset) = Index::sealed_end(&stored, base, bytes)
        {
            return Ok(end_offset);
        }
    }
    let reason = "the index of a compacted segment is damaged";
    Err(io::Error::new(io::ErrorKind::InvalidData, reason))
}

/// The base offsets of the segments that have a file with any of these extensions.
async fn bases_with(ring: &Ring, dir: &Path, extensions: &[&str]) -> io::Result<Vec<i64>> {
    let mut bases = Vec::new();
    for entry in ring.retry_on_shortage(async || ring.list_dir(dir)).await? {
        let base_of = |extension: &&str| directory::offset_in(entry.name(), extension);
        bases.extend(extensions.iter().find_map(base_of));
    }
    bases.sort_unstable();
    bases.dedup();
    Ok(bases)
}

/// Removes the files of swaps that did not complete step 3.
async fn remove_unfinished(ring: &Ring, dir: &Path) -> io::Result<()> {
    for entry in ring.retry_on_shortage(async || ring.list_dir(dir)).await? {
        let name = entry.name();
        let is_unfinished = name.ends_with(".cleaned") || name.ends_with(".swap");
        if is_unfinished && directory::is_own_file(name) {
            ring.unlink(&dir.join(name)).await?;
        }
    }
    Ok(())
}

/// Replaces the old segments with the new one in memory, and returns the old ones.
fn replace(state: &mut State, group: &CleanedGroup) -> Vec<Segment> {
    let first = state.segment_of(group.bases[0]);
    let mut cleaned = Segment::sealed(group.bases[0], group.bytes);
    cleaned.aborted = AbortedIndex::unread(group.aborted);
    if let Stage::Sealed { max_timestamp, .. } = &mut cleaned.stage {
        *max_timestamp = group.max_timestamp;
    }
    let old: Vec<Segment> = state
        .segments
        .drain(first..first + group.bases.len())
        .collect();
    state.segments.insert(first, cleaned);
    old
}
