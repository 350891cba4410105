//! Reads one segment as recovery would leave it: its file, overlaid with the data in the journals.
//! Shell.
//!
//! An unreadable page is recorded and reads as zeros. Its batches then fail their checksums, and
//! those around it are still found.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use super::journal::{Journals, Patch};
use super::partition_files::PartitionFiles;
use crate::journal::format::PAGE_BYTES;
use crate::units::to_usize;

/// A segment file with the journals' data overlaid.
#[derive(Debug)]
pub struct SegmentBytes<'a> {
    /// `None` when only a journal has something of the segment.
    file: Option<File>,
    file_bytes: u64,
    patches: Vec<Patch<'a>>,
    unreadable: BTreeSet<u64>,
}

impl<'a> SegmentBytes<'a> {
    /// Opens the file without any journal data.
    ///
    /// # Errors
    /// It cannot be opened.
    pub fn open(path: &Path) -> io::Result<Self> {
        Self::with_patches(path, Vec::new())
    }

    /// Opens a segment of `partition` with what the journals have of it. Its file need not exist yet.
    ///
    /// # Errors
    /// It cannot be opened.
    pub fn with_journals(
        path: &Path,
        base_offset: i64,
        partition: &PartitionFiles,
        journals: &'a Journals,
    ) -> io::Result<Self> {
        let mut patches = journals.patches(partition);
        Self::with_patches(path, patches.remove(&base_offset).unwrap_or_default())
    }

    pub(super) fn with_patches(path: &Path, patches: Vec<Patch<'a>>) -> io::Result<Self> {
        let file = match File::open(path) {
            Ok(file) => Some(file),
            Err(error) if error.kind() == io::ErrorKind::NotFound && !patches.is_empty() => None,
            Err(error) => return Err(error),
        };
        let file_bytes = match &file {
            Some(file) => file.metadata()?.len(),
            None => 0,
        };
        Ok(Self {
            file,
            file_bytes,
            patches,
            unreadable: BTreeSet::new(),
        })
    }

    /// Where the segment ends.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let patched = self.patches.iter().map(|patch| patch.end());
        patched.fold(self.file_bytes, u64::max)
    }

    /// Pages of the file that could not be read so far.
    #[must_use]
    pub fn unreadable(&self) -> &BTreeSet<u64> {
        &self.unreadable
    }

    /// Reads `bytes` bytes from `position`, or fewer at the end of the segment.
    ///
    /// # Errors
    /// A journal cannot be read.
    pub fn read(&mut self, position: u64, bytes: usize) -> io::Result<Vec<u8>> {
        let left = self.bytes().saturating_sub(position);
        let mut read = vec![0; bytes.min(to_usize(left))];
        let in_file = self.file_bytes.saturating_sub(position);
        let from_file = read.len().min(to_usize(in_file));
        self.read_file(position, &mut read[..from_file]);
        let range = position..position + read.len() as u64;
        for patch in &self.patches {
            let start = patch.at.max(range.start);
            let end = patch.end().min(range.end);
            if start < end {
                let into = to_usize(start - position)..to_usize(end - position);
                patch.read(start, &mut read[into])?;
            }
        }
        Ok(read)
    }

    fn read_file(&mut self, position: u64, into: &mut [u8]) {
        let Some(file) = &self.file else { return };
        if file.read_exact_at(into, position).is_ok() {
            return;
        }
        let mut at = position;
        let end = position + into.len() as u64;
        while at < end {
            let next = (at + 1).next_multiple_of(PAGE_BYTES).min(end);
            let part = &mut into[to_usize(at - position)..to_usize(next - position)];
            if file.read_exact_at(part, at).is_err() {
                part.fill(0);
                self.unreadable.insert(at / PAGE_BYTES * PAGE_BYTES);
            }
            at = next;
        }
    }
}
