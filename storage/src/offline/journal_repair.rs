//! Replaces a corrupt journal with a copy of its valid commits, so that the broker can start.
//! Shell.
//!
//! The copy is a salvage file, which the next startup replays. The data of the corrupt commits is
//! lost, and a partition with later entries shows this as corruption of its log. Every partition
//! that may have had entries in them is first marked as incomplete.

use std::collections::BTreeSet;
use std::fmt;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use protocol::partition_id::PartitionId;

use super::incomplete;
use super::journal::{JournalFile, Journals};
use super::partition_files::{PartitionFiles, partitions_in};
use super::repair::KEPT_DIR;
use crate::durable_file::{publish, sync_directory};
use crate::journal::format::{
    COMMIT_HEADER_BYTES, CommitHeader, EntryHeader, PAGE_BYTES, Superblock,
};
use crate::journal::new_incarnation;
use crate::log::DirectoryTopic;
use crate::recovery::{SALVAGE_SHARD, salvage};
use crate::units::to_usize;

/// The repair of one corrupt or unreadable journal.
#[derive(Debug)]
pub struct JournalRepair<'a> {
    path: &'a Path,
    /// `None` if the journal is unreadable.
    journal: Option<&'a JournalFile>,
}

impl<'a> JournalRepair<'a> {
    /// Returns a repair for each journal that recovery would reject.
    #[must_use]
    pub fn all(journals: &'a Journals) -> Vec<Self> {
        let unreadable = journals.unreadable.iter().map(|(path, _)| Self {
            path,
            journal: None,
        });
        let with_corruption = journals.journals.iter();
        let with_corruption = with_corruption.filter(|journal| !journal.corruption.is_empty());
        let with_corruption = with_corruption.map(|journal| Self {
            path: &journal.path,
            journal: Some(journal),
        });
        unreadable.chain(with_corruption).collect()
    }

    /// The directories of the partitions that may lose records. The entries of a corrupt commit cannot be trusted, so these
    /// are all partitions that the journal mentions, and all of the log directory when none of it can be read.
    ///
    /// # Errors
    /// The log directory cannot be read.
    pub fn affected(&self, data_dir: &Path) -> io::Result<Vec<PathBuf>> {
        let mentioned = self.journal.map(partitions_of);
        let is_affected = |dir: &PathBuf| {
            // An unreadable directory keeps its partition offline anyway.
            let Ok(files) = PartitionFiles::read(dir, None) else {
                return false;
            };
            match (files.topic_id, &mentioned) {
                (DirectoryTopic::Nothing, _) => false,
                (DirectoryTopic::Is(id), Some(ids)) => {
                    ids.contains(&PartitionId::new(id, files.partition))
                }
                (DirectoryTopic::Is(_) | DirectoryTopic::Unreadable, _) => true,
            }
        };
        let mut dirs = partitions_in(data_dir)?;
        dirs.retain(is_affected);
        Ok(dirs)
    }

    /// Copies the valid commits and moves the journal aside. Returns its new path.
    ///
    /// # Errors
    /// A file cannot be read or written.
    pub fn apply(&self, data_dir: &Path, journals: &Journals, now_ms: i64) -> io::Result<PathBuf> {
        incomplete::forget_clean_shutdown(data_dir)?;
        for dir in self.affected(data_dir)? {
            incomplete::mark(&dir)?;
        }
        if let Some(journal) = self.journal
            && !journal.commits.is_empty()
        {
            let paths = journals.journals.iter().map(|journal| &journal.path);
            let names = paths.filter_map(|path| path.file_name()?.to_str());
            let number = salvage::number_above(names, SALVAGE_SHARD);
            copy(journal, &salvage::path(data_dir, SALVAGE_SHARD, number))?;
        }
        let name = self.path.file_name().unwrap_or_default().to_string_lossy();
        let kept = data_dir.join(KEPT_DIR).join(format!("{name}.{now_ms}"));
        std::fs::create_dir_all(data_dir.join(KEPT_DIR))?;
        std::fs::rename(self.path, &kept)?;
        sync_directory(data_dir)?;
        Ok(kept)
    }
}

impl fmt::Display for JournalRepair<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = self.path.display();
        match self.journal.map(|journal| journal.commits.len()) {
            Some(commits) => write!(
                f,
                "put a copy of its {commits} whole commits in the place of {path}"
            ),
            None => write!(
                f,
                "move {path} aside: nothing of it can be read, what only it had is lost"
            ),
        }
    }
}

fn partitions_of(journal: &JournalFile) -> BTreeSet<PartitionId> {
    let whole = journal.commits.iter().flat_map(|commit| &commit.entries);
    let corrupt = journal.corruption.iter().flat_map(|damage| &damage.held);
    let headers = whole.map(|entry| &entry.header).chain(corrupt);
    headers.map(EntryHeader::partition_id).collect()
}

/// Writes a journal with the same commits, durably, under its name.
fn copy(journal: &JournalFile, to: &Path) -> io::Result<()> {
    let incarnation = new_incarnation();
    let mut region = Vec::new();
    for (sequence, commit) in (1..).zip(&journal.commits) {
        let bytes = journal.read_at(commit.position, commit.header.bytes)?;
        let entries = bytes.get(COMMIT_HEADER_BYTES..).unwrap_or_default();
        let header = CommitHeader {
            incarnation,
            sequence,
            earlier_in_flight: 0,
            ..commit.header
        };
        region.extend_from_slice(&header.encode(std::iter::once(entries)));
        region.extend_from_slice(entries);
        region.resize(region.len().next_multiple_of(to_usize(PAGE_BYTES)), 0);
    }
    let superblock = Superblock {
        generation: 1,
        incarnation,
        region_bytes: region.len() as u64,
        live_start: 0,
        next_sequence: 1,
        relaxed: journal.superblock.relaxed,
        prewritten: true,
    };
    let unfinished = salvage::unfinished(to);
    let mut file = File::create(&unfinished)?;
    // Generation 1 is in the second page.
    file.write_all(&vec![0; to_usize(PAGE_BYTES)])?;
    file.write_all(&superblock.encode())?;
    file.write_all(&region)?;
    publish(&file, &unfinished, to)
}
