//! Reads the live commits of all journals of a directory. Shell; `journal::format` has the format.
//!
//! A corrupt commit that a later one confirms is reported, and reading continues after it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

use super::inventory;
use super::partition_files::{PartitionFiles, paths_in};
use crate::journal::format::{
    self, COMMIT_HEADER_BYTES, CommitHeader, EntryHeader, FormatError, PAGE_BYTES,
    SUPERBLOCKS_BYTES, Superblock,
};
use crate::log::DirectoryTopic;
use crate::log::opening::tail_scan::DurableEnd;
use crate::recovery;
use crate::units::to_usize;

/// One journal.
#[derive(Debug)]
pub struct JournalFile {
    pub path: PathBuf,
    pub superblock: Superblock,
    pub commits: Vec<Commit>,
    pub corruption: Vec<JournalCorruption>,
    file: File,
}

/// A valid commit.
#[derive(Debug, Clone)]
pub struct Commit {
    pub header: CommitHeader,
    /// Byte of the file at which it begins.
    pub position: u64,
    pub entries: Vec<Entry>,
}

/// An entry of a commit.
#[derive(Debug, Clone, Copy)]
pub struct Entry {
    pub header: EntryHeader,
    /// Byte of the file at which the carried bytes begin.
    pub position: u64,
}

/// A run of missing or corrupt commits that a later one confirms.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JournalCorruption {
    /// Byte of the file at which the first of them should be.
    pub position: u64,
    /// Its sequence.
    pub sequence: u64,
    /// The sequence of the next valid commit.
    pub later: u64,
    /// The entry headers of the first corrupt commit, which are unverified because its checksum is
    /// wrong.
    pub held: Vec<EntryHeader>,
}

/// Bytes of a segment that a journal carries.
#[derive(Debug, Clone, Copy)]
pub(super) struct Patch<'a> {
    /// Byte of the segment.
    pub(super) at: u64,
    bytes: u64,
    journal: &'a JournalFile,
    position: u64,
}

impl Patch<'_> {
    pub(super) fn end(&self) -> u64 {
        self.at + self.bytes
    }

    /// Reads what the journal has from a byte of the segment on.
    pub(super) fn read(&self, from: u64, into: &mut [u8]) -> io::Result<()> {
        let position = self.position + (from - self.at);
        self.journal.file.read_exact_at(into, position)
    }
}

impl JournalFile {
    /// Reads the superblock and every live commit.
    ///
    /// # Errors
    /// The file cannot be read. The inner error means that it has no superblock of a known format.
    pub fn read(path: &Path) -> io::Result<Result<Self, FormatError>> {
        let file = File::open(path)?;
        let mut pages = vec![0; to_usize(SUPERBLOCKS_BYTES)];
        file.read_exact_at(&mut pages, 0)?;
        let superblock = match Superblock::newest(&pages) {
            Ok(superblock) => superblock,
            Err(error) => return Ok(Err(error)),
        };
        let mut journal = Self {
            path: path.to_owned(),
            superblock,
            commits: Vec::new(),
            corruption: Vec::new(),
            file,
        };
        journal.read_commits()?;
        Ok(Ok(journal))
    }

    fn read_commits(&mut self) -> io::Result<()> {
        let region = self.superblock.region_bytes;
        let start = self.superblock.live_start;
        let mut position = start;
        let mut sequence = self.superblock.next_sequence;
        loop {
            let lap_end = (position + 1).next_multiple_of(region);
            let mut next = None;
            for region_offset in [position, lap_end] {
                if next.is_none() && region_offset - start < region {
                    let commit =
                        self.commit_at(region_offset % region, |found| found == sequence)?;
                    next = commit.map(|commit| (region_offset, commit));
                }
            }
            if next.is_none() && !self.superblock.relaxed {
                next = self.later_commit(position, sequence)?;
                if let Some((_, later)) = &next {
                    self.corruption.push(JournalCorruption {
                        position: SUPERBLOCKS_BYTES + position % region,
                        sequence,
                        later: later.header.sequence,
                        held: self.held_at(position % region)?,
                    });
                }
            }
            let Some((region_offset, commit)) = next else {
                return Ok(());
            };
            position = region_offset + commit.header.padded_bytes();
            sequence = commit.header.sequence + 1;
            self.commits.push(commit);
        }
    }

    /// Drops the entries of these partitions.
    fn forget(&mut self, partitions: &BTreeSet<PartitionId>) {
        for commit in &mut self.commits {
            let is_kept = |entry: &Entry| !partitions.contains(&entry.header.partition_id());
            commit.entries.retain(is_kept);
        }
    }

    /// Finds the valid commit with the lowest sequence above `sequence`, in the rest of the region. Returns `None` if no
    /// commit confirms that of `sequence`, which a crash has then torn.
    fn later_commit(&self, from: u64, sequence: u64) -> io::Result<Option<(u64, Commit)>> {
        let region = self.superblock.region_bytes;
        let end = self.superblock.live_start + region;
        let written_bytes = self
            .file
            .metadata()?
            .len()
            .saturating_sub(SUPERBLOCKS_BYTES);
        let mut later: Option<(u64, Commit)> = None;
        let mut is_confirmed = false;
        let mut position = from;
        while position < end {
            if position % region >= written_bytes {
                position = (position + 1).next_multiple_of(region); // the file ends before its region
                continue;
            }
            if let Some(commit) = self.commit_at(position % region, |found| found > sequence)? {
                is_confirmed |= commit.header.confirms(sequence);
                let is_above =
                    |(_, other): &(u64, Commit)| other.header.sequence > commit.header.sequence;
                if later.as_ref().is_none_or(is_above) {
                    later = Some((position, commit));
                }
            }
            position += PAGE_BYTES;
        }
        Ok(later.filter(|_| is_confirmed))
    }

    /// The entries of a corrupt commit, if its headers are still consistent.
    fn held_at(&self, region_offset: u64) -> io::Result<Vec<EntryHeader>> {
        let Some(header) = self.header_at(region_offset) else {
            return Ok(Vec::new());
        };
        let bytes = self.read_at(SUPERBLOCKS_BYTES + region_offset, header.bytes)?;
        let entries = format::entries(&bytes, &header).unwrap_or_default();
        Ok(entries.into_iter().map(|(entry, _)| entry).collect())
    }

    fn commit_at(
        &self,
        region_offset: u64,
        wanted: impl Fn(u64) -> bool,
    ) -> io::Result<Option<Commit>> {
        let position = SUPERBLOCKS_BYTES + region_offset;
        let header = self.header_at(region_offset);
        let Some(header) = header.filter(|header| wanted(header.sequence)) else {
            return Ok(None);
        };
        let bytes = self.read_at(position, header.bytes)?;
        if !header.has_valid_crc(&bytes) {
            return Ok(None);
        }
        let Ok(carried) = format::entries(&bytes, &header) else {
            return Ok(None);
        };
        let entries = carried.into_iter().map(|(header, bytes)| Entry {
            header,
            position: position + bytes.start as u64,
        });
        Ok(Some(Commit {
            header,
            position,
            entries: entries.collect(),
        }))
    }

    /// The header of a commit that ends inside the region; its checksum may be wrong.
    fn header_at(&self, region_offset: u64) -> Option<CommitHeader> {
        let mut front = [0; COMMIT_HEADER_BYTES];
        let position = SUPERBLOCKS_BYTES + region_offset;
        // An unreadable position counts as having no commit.
        self.file.read_exact_at(&mut front, position).ok()?;
        let header = CommitHeader::parse(&front, self.superblock.incarnation);
        let inside = |header: &CommitHeader| {
            region_offset + header.padded_bytes() <= self.superblock.region_bytes
        };
        header.filter(inside)
    }

    pub(super) fn read_at(&self, position: u64, bytes: u32) -> io::Result<Vec<u8>> {
        let mut read = vec![0; bytes as usize];
        self.file.read_exact_at(&mut read, position)?;
        Ok(read)
    }
}

/// Every journal of a directory, in replay order.
#[derive(Debug, Default)]
pub struct Journals {
    pub journals: Vec<JournalFile>,
    /// The unreadable journals, each with the reason.
    pub unreadable: Vec<(PathBuf, String)>,
}

impl Journals {
    /// Reads all of them.
    ///
    /// # Errors
    /// The directory cannot be read.
    pub fn read(data_dir: &Path) -> io::Result<Self> {
        let mut paths = paths_in(data_dir)?;
        paths.retain(|path| recovery::is_journal(path));
        recovery::sort_for_replay(&mut paths);
        // The notes of a partition are invalid if it was removed from the inventory since the last startup.
        let truncated = inventory::read(data_dir, drop)?.removed;
        let mut all = Self::default();
        for path in paths {
            match JournalFile::read(&path) {
                Ok(Ok(mut journal)) => {
                    if recovery::is_notes(&path) {
                        journal.forget(&truncated);
                    }
                    all.journals.push(journal);
                }
                Ok(Err(error)) => all.unreadable.push((path, error.to_string())),
                Err(error) => all.unreadable.push((path, error.to_string())),
            }
        }
        Ok(all)
    }

    /// What they carry of one partition, by segment, in the order of replay.
    pub(super) fn patches(&self, files: &PartitionFiles) -> BTreeMap<i64, Vec<Patch<'_>>> {
        let mut patches: BTreeMap<i64, Vec<Patch<'_>>> = BTreeMap::new();
        let DirectoryTopic::Is(topic_id) = files.topic_id else {
            return patches;
        };
        let appends = self.entries_of(PartitionId::new(topic_id, files.partition));
        for (journal, entry) in appends.filter(|(_, entry)| !entry.header.is_note()) {
            patches
                .entry(entry.header.segment_base)
                .or_default()
                .push(Patch {
                    at: entry.header.byte_position,
                    bytes: u64::from(entry.header.bytes),
                    journal,
                    position: entry.position,
                });
        }
        patches
    }

    /// The durable end of one partition according to the journals.
    pub(super) fn durable_end(&self, topic_id: Uuid, partition: i32) -> DurableEnd {
        let mut durable = DurableEnd::default();
        for (journal, entry) in self.entries_of(PartitionId::new(topic_id, partition)) {
            if !journal.superblock.relaxed || entry.header.is_note() {
                durable.note(&entry.header);
            }
        }
        durable
    }

    fn entries_of(&self, id: PartitionId) -> impl Iterator<Item = (&JournalFile, &Entry)> {
        let entries = self.journals.iter().flat_map(|journal| {
            let commits = journal.commits.iter();
            commits.flat_map(move |commit| commit.entries.iter().map(move |entry| (journal, entry)))
        });
        entries.filter(move |(_, entry)| entry.header.partition_id() == id)
    }
}
