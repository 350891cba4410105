//! Reads the live commits of one journal in order, distinguishes torn last writes from corruption,
//! and empties the journal. Shell.

use std::ops::Range;
use std::path::{Path, PathBuf};

use super::RecoveryError;
use crate::journal::format::{
    self, CommitHeader, EntryHeader, FormatError, PAGE_BYTES, SUPERBLOCKS_BYTES, Superblock,
};
use crate::journal::{new_incarnation, open_direct, put_superblock, read_superblock};
use crate::units::to_usize;
use runtime::extent::{ExtentPool, ExtentSlice};
use runtime::ring::{File, Ring};

/// The size of one read, which covers many commits.
const WINDOW_BYTES: u64 = 1024 * 1024;

/// A complete commit with a valid checksum.
#[derive(Debug)]
pub(super) struct ScannedCommit {
    pub(super) header: CommitHeader,
    bytes: ExtentSlice,
}

impl ScannedCommit {
    /// What the commit carries, in order.
    pub(super) fn entries(
        &self,
    ) -> Result<impl Iterator<Item = (EntryHeader, ExtentSlice)>, FormatError> {
        let entries = format::entries(&self.bytes, &self.header)?.into_iter();
        Ok(entries.map(|(entry, carried)| (entry, self.bytes.slice(carried))))
    }

    /// Memory that it takes.
    pub(super) fn len(&self) -> usize {
        self.bytes.len()
    }
}

#[derive(Debug)]
pub(super) struct JournalScan {
    ring: Ring,
    pool: ExtentPool,
    /// As far as it has been read.
    pub(super) journal: ScannedJournal,
    /// The region offset and the bytes of the last read.
    window: (u64, ExtentSlice),
    /// The region offsets of the commits so far: one range for each lap.
    scanned: Vec<Range<u64>>,
}

impl JournalScan {
    pub(super) async fn open(
        ring: &Ring,
        pool: &ExtentPool,
        path: &Path,
    ) -> Result<Self, RecoveryError> {
        let io = RecoveryError::io(path);
        let file = open_direct(ring, path).await.map_err(io)?;
        let superblock = read_superblock(ring, pool, &file).await.map_err(io)?;
        let superblock = superblock.map_err(|source| RecoveryError::Format {
            path: path.to_owned(),
            source,
        })?;
        Ok(Self {
            ring: ring.clone(),
            pool: pool.clone(),
            journal: ScannedJournal {
                path: path.to_owned(),
                is_in_backup: ring.has_other_name(&file),
                file,
                superblock,
                position: superblock.live_start,
                sequence: superblock.next_sequence,
            },
            scanned: Vec::new(),
            window: (0, pool.allocate(0).freeze()),
        })
    }

    /// Whether the writer acknowledged before syncing, so that the entries' durable offsets cannot
    /// be trusted.
    pub(super) fn is_relaxed(&self) -> bool {
        self.journal.superblock.relaxed
    }

    /// The next commit; `None` at the end of the live region.
    pub(super) async fn next(&mut self) -> Result<Option<ScannedCommit>, RecoveryError> {
        let region = self.journal.superblock.region_bytes;
        let lap_end = (self.journal.position + 1).next_multiple_of(region);
        for position in [self.journal.position, lap_end] {
            if position - self.journal.superblock.live_start >= region {
                continue;
            }
            let sequence = self.journal.sequence;
            let is_next = |found| found == sequence;
            if let Some(commit) = self.commit_at(position % region, is_next).await? {
                self.journal.position = position + commit.header.padded_bytes();
                self.journal.sequence += 1;
                let offsets = position % region..position % region + commit.header.padded_bytes();
                match self.scanned.last_mut() {
                    Some(lap) if lap.end == offsets.start => lap.end = offsets.end,
                    Some(_) | None => self.scanned.push(offsets),
                }
                return Ok(Some(commit));
            }
        }
        Ok(None)
    }

    /// Checks that no later commit confirms the first missing one. Commits that were in flight with it may be valid. They
    /// were not acknowledged if it is torn, but it may also have become corrupt after a crash that left it unconfirmed.
    pub(super) async fn check_end(&mut self) -> Result<(), RecoveryError> {
        if self.journal.superblock.relaxed {
            // Commits were not synced one by one: any of the last may be missing.
            return Ok(());
        }
        let file_bytes = self.ring.file_len(&self.journal.file);
        let file_bytes = file_bytes.map_err(RecoveryError::io(&self.journal.path))?;
        let mut discarded = 0;
        // The file may be shorter than its region.
        for page in 0..file_bytes.saturating_sub(SUPERBLOCKS_BYTES) / PAGE_BYTES {
            let region_offset = page * PAGE_BYTES;
            if self.scanned.iter().any(|lap| lap.contains(&region_offset)) {
                continue;
            }
            let sequence = self.journal.sequence;
            let later = self.commit_at(region_offset, |found| found > sequence);
            let Some(ScannedCommit { header, .. }) = later.await? else {
                continue;
            };
            if header.confirms(sequence) {
                return Err(RecoveryError::CorruptJournal {
                    path: self.journal.path.clone(),
                    sequence,
                    later: header.sequence,
                });
            }
            discarded += 1;
        }
        if discarded > 0 {
            tracing::warn!(
                path = %self.journal.path.display(),
                sequence = self.journal.sequence,
                discarded,
                "discarded the journal's commits behind a torn one; a crash of the machine does that to \
                 unacknowledged records, and after any other stop you should check the disk"
            );
        }
        Ok(())
    }

    /// Reads the commit at region offset `region_offset`, if it is valid and its sequence is `wanted`.
    async fn commit_at(
        &mut self,
        region_offset: u64,
        wanted: impl Fn(u64) -> bool,
    ) -> Result<Option<ScannedCommit>, RecoveryError> {
        let incarnation = self.journal.superblock.incarnation;
        let header = CommitHeader::parse(&self.at(region_offset, PAGE_BYTES).await?, incarnation);
        let Some(header) = header else {
            return Ok(None);
        };
        let inside = region_offset + header.padded_bytes() <= self.journal.superblock.region_bytes;
        if !wanted(header.sequence) || !inside {
            return Ok(None);
        }
        let bytes = self.at(region_offset, header.padded_bytes()).await?;
        Ok(header
            .has_valid_crc(&bytes)
            .then_some(ScannedCommit { header, bytes }))
    }

    /// Reads bytes of the region, with readahead.
    async fn at(&mut self, region_offset: u64, bytes: u64) -> Result<ExtentSlice, RecoveryError> {
        let (start, window) = &self.window;
        if region_offset < *start || region_offset + bytes > start + window.len() as u64 {
            let ahead = WINDOW_BYTES.min(self.journal.superblock.region_bytes - region_offset);
            let length = to_usize(bytes.max(ahead));
            let block = self.pool.allocate(length);
            let position = SUPERBLOCKS_BYTES + region_offset;
            let file = &self.journal.file;
            let read = self.ring.read_at(file, block, length, position).await;
            let read = read.map_err(RecoveryError::io(&self.journal.path))?;
            self.window = (region_offset, read.freeze());
        }
        let (start, window) = &self.window;
        let from = to_usize(region_offset - start);
        // Shorter where the file ends before its region does.
        let upto = window.len().min(from + to_usize(bytes));
        Ok(window.slice(from..upto))
    }
}

/// A journal, and how far it has been read.
#[derive(Debug)]
pub(super) struct ScannedJournal {
    pub(super) path: PathBuf,
    /// Whether a backup made of hard links has the same file.
    pub(super) is_in_backup: bool,
    file: File,
    superblock: Superblock,
    /// The position and the sequence after the last commit.
    position: u64,
    pub(super) sequence: u64,
}

impl ScannedJournal {
    /// Discards all commits, which the segments now hold. A crash may have left valid
    /// commits after a missing one; a new incarnation ensures that they never follow new commits.
    /// The superblock is written even if there were no commits: the one read after a killed process
    /// may not be durable, and older commits must not become live again after a power failure.
    pub(super) async fn empty(&self, ring: &Ring, pool: &ExtentPool) -> Result<(), RecoveryError> {
        let next = Superblock {
            generation: self.superblock.generation + 1,
            incarnation: new_incarnation(),
            live_start: self.position,
            next_sequence: self.sequence,
            ..self.superblock
        };
        let written = put_superblock(ring, pool, &self.file, &next).await;
        written.map_err(RecoveryError::io(&self.path))
    }
}
