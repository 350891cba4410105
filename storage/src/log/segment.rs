//! The in-memory state of one segment: its index, its part of the tail, and how far it has been
//! appended, gathered into the journal, written and made durable. It only keeps these positions in
//! order, and does no I/O.

use std::collections::VecDeque;
use std::ops::Range;
use std::rc::Rc;

use crate::log::indexes::aborted::{self, AbortedIndex};
use crate::log::indexes::index::{ENTRY_BYTES, Index};
use crate::log::reading::segment_files::SegmentFiles;
use crate::log::reading::shared_file::Written;
use crate::log::repair::corruption::CorruptRange;
use crate::log::writing::checkpoint::IndexPart;
use crate::log::writing::disk::SegmentWriter;
use crate::log::writing::tail::Tail;
use crate::units::page_floor;
use runtime::extent::{ExtentPool, ExtentSlice, PAGE_BYTES};

/// The index entries of this much of an active segment stay in memory even without the records, so
/// that a fetch can tell without I/O which partitions have less than its usual limit for each.
const INDEXED_END_BYTES: u64 = 1024 * 1024;

/// `gathered <= appended`; `flushed <= issued` (whole pages) `<= appended`.
#[derive(Debug, Default)]
pub(crate) struct Segment {
    pub(crate) base_offset: i64,
    pub(crate) created_ms: i64,
    /// When the last batch was appended, by the broker's clock; 0 if that was before the log was opened.
    pub(crate) appended_ms: i64,
    pub(crate) first_timestamp: Option<i64>,
    /// Bytes appended.
    pub(crate) appended: u64,
    /// Bytes that have been handed to a journal entry or a direct write.
    pub(crate) gathered: u64,

    /// Start of the first page that no write to the file has taken yet.
    pub(crate) issued: u64,
    /// Writes in flight, in order: the end of each and whether it has completed.
    writes: VecDeque<(u64, bool)>,
    /// Bytes that are in the file, synced or not.
    pub(crate) flushed: u64,
    /// Bytes that were in the file when the log was opened. The tail may have an unverified page of them.
    pub(super) loaded: u64,
    pub(crate) index: Index,
    /// Entries that the index file has already.
    pub(crate) index_saved: usize,
    /// Transactions that were aborted by a marker in this segment.
    pub(crate) aborted: AbortedIndex,
    /// The number of those entries that are already in the file.
    pub(crate) aborted_saved: usize,
    pub(crate) tail: Tail,
    pub(super) files: SegmentFiles,
    /// Corrupt ranges that the scrubber found, in file order.
    pub(crate) corrupt_ranges: Vec<CorruptRange>,
    pub(crate) stage: Stage,
}

/// The lifecycle stage of a segment.
#[derive(Debug)]
pub(crate) enum Stage {
    /// The active segment. The first flush creates the writer.
    Open(Option<Rc<SegmentWriter>>),
    /// Rolled, but the file is not complete yet. `snapshot` is the state at the segment's end.
    Closing {
        writer: Option<Rc<SegmentWriter>>,
        snapshot: bytes::Bytes,
    },
    /// The file is complete and synced. The first lookup loads the end of its index.
    Sealed {
        index_loaded: bool,
        max_timestamp: Option<i64>,
    },
}

impl Default for Stage {
    fn default() -> Self {
        Self::Open(None)
    }
}

/// A write of pages to the segment's file. The first page is a separate slice, and the last one is
/// padded if the range ends inside it.
#[derive(Debug)]
pub(crate) struct PageWrite {
    pub(crate) slices: Vec<ExtentSlice>,
    pub(crate) range: Range<u64>,
}

impl Segment {
    /// The appended bytes for which the file has no space yet.
    pub(crate) fn unallocated_bytes(&self) -> u64 {
        let (Stage::Open(writer) | Stage::Closing { writer, .. }) = &self.stage else {
            return 0;
        };
        let preallocated = writer
            .as_ref()
            .map_or(0, |writer| writer.preallocated_bytes());
        self.appended.saturating_sub(self.flushed.max(preallocated))
    }

    pub(crate) fn new(base_offset: i64, created_ms: i64) -> Self {
        Self {
            base_offset,
            created_ms,
            ..Self::default()
        }
    }

    /// A segment whose file is complete.
    pub(crate) fn sealed(base_offset: i64, bytes: u64) -> Self {
        Self {
            base_offset,
            appended: bytes,
            gathered: bytes,
            issued: page_floor(bytes),
            flushed: bytes,
            loaded: bytes,
            stage: Stage::Sealed {
                index_loaded: false,
                max_timestamp: None,
            },
            ..Self::default()
        }
    }

    pub(crate) fn has_memory(&self) -> bool {
        self.tail.start().is_some()
    }

    /// The bytes before this position are only in the file.
    pub(super) fn tail_start(&self) -> u64 {
        self.tail.start().unwrap_or(self.appended)
    }

    pub(super) fn has_index(&self) -> bool {
        match &self.stage {
            Stage::Open(_) | Stage::Closing { .. } => true,
            Stage::Sealed { index_loaded, .. } => *index_loaded,
        }
    }

    /// As [`Tail::drop_oldest`], and returns the bytes freed.
    pub(super) fn evict_oldest(&mut self, is_growing: bool) -> Option<usize> {
        let block = self.tail.drop_oldest(self.flushed, is_growing)?;
        self.files.note_evicted(|| Written {
            end: self.tail_start(),
            last_page: None,
        });
        self.evict_indexes();
        Some(block.capacity())
    }

    /// As [`Tail::shrink`], and returns the bytes freed.
    pub(super) fn shrink_tail(&mut self, pool: &ExtentPool) -> Option<usize> {
        let block = self.tail.shrink(pool, self.flushed)?;
        self.leave_tail_to_readers();
        self.evict_indexes();
        Some(block.capacity() - self.tail.memory_bytes())
    }

    /// Lets responses in flight read a tail that has shrunk to the last page, also after it is freed.
    pub(super) fn leave_tail_to_readers(&self) {
        self.files.note_evicted(|| Written {
            end: self.tail_start(),
            last_page: self.tail.slices(self.tail_start()..self.appended).next(),
        });
    }

    /// Drops the entries of both indexes that are in their files and precede the tail.
    pub(super) fn evict_indexes(&mut self) {
        let mut position = self.tail_start();
        if !self.is_sealed() {
            position = position.min(self.appended.saturating_sub(INDEXED_END_BYTES));
        }
        self.index.evict(position, self.index_saved);
        let first_indexed = self.index.entries().first();
        let offset = match first_indexed {
            _ if position == self.appended => i64::MAX,
            Some(first) if u64::from(first.position) <= position => {
                self.base_offset + i64::from(first.offset_delta)
            }
            Some(_) | None => self.base_offset,
        };
        self.aborted.evict(offset, self.aborted_saved);
    }

    pub(crate) fn is_sealed(&self) -> bool {
        matches!(self.stage, Stage::Sealed { .. })
    }

    /// Bytes that no commit has taken yet.
    pub(crate) fn pending(&self) -> u64 {
        self.appended - self.gathered
    }

    /// Takes the whole pages before `limit` that no write has taken yet, when there are at least
    /// `bytes_min`.
    pub(crate) fn take_pages(&mut self, limit: u64, bytes_min: u64) -> Option<PageWrite> {
        let end = page_floor(limit);
        if end <= self.issued || end - self.issued < bytes_min {
            return None;
        }
        let range = self.issued..end;
        self.issued = end;
        self.writes.push_back((end, false));
        let slices = self.whole_pages(&range);
        Some(PageWrite { slices, range })
    }

    /// Takes everything that is not yet being written: whole pages, then a copy of the partial last
    /// page with a closing header, unless the file already has it. If the data ends at a page
    /// boundary, only the header remains to be written.
    pub(crate) fn take_rest(&mut self, pool: &ExtentPool) -> Option<PageWrite> {
        let range = self.issued..self.appended;
        if self.appended > self.flushed {
            if range.is_empty() {
                return None; // already in flight
            }
            self.issued = page_floor(range.end);
            self.writes.push_back((range.end, false));
        } else if self.appended == 0 || !range.is_empty() {
            return None;
        }
        let mut slices = self.whole_pages(&(range.start..self.issued));
        slices.push(self.tail.last_page(pool, range.end));
        Some(PageWrite { slices, range })
    }

    fn whole_pages(&self, range: &Range<u64>) -> Vec<ExtentSlice> {
        let first_end = range.end.min(range.start + PAGE_BYTES as u64);
        let first = self.tail.slices(range.start..first_end);
        first
            .chain(self.tail.slices(first_end..range.end))
            .collect()
    }

    /// Records that a write has completed.
    pub(crate) fn pages_written(&mut self, range: &Range<u64>) {
        if let Some(write) = self.writes.iter_mut().find(|(end, _)| *end == range.end) {
            write.1 = true;
        }
        while let Some((end, true)) = self.writes.front() {
            self.flushed = self.flushed.max(*end);
            self.writes.pop_front();
        }
    }

    /// The index entries that the file lacks.
    pub(crate) fn unsaved_index(&self) -> IndexPart {
        IndexPart {
            position: (self.index_saved * ENTRY_BYTES) as u64,
            bytes: self.index.encode_from(self.index_saved, self.base_offset),
            entries_count: self.index.entries_count(),
        }
    }

    /// The aborted transactions that the file lacks.
    pub(crate) fn unsaved_aborted(&self) -> IndexPart {
        IndexPart {
            position: (self.aborted_saved * aborted::ENTRY_BYTES) as u64,
            bytes: self.aborted.encode_from(self.aborted_saved),
            entries_count: self.aborted.entries_count(),
        }
    }

    /// Whether the file is known to have a durable name.
    pub(crate) fn has_file(&self) -> bool {
        self.is_sealed() || self.writer().is_some_and(|writer| writer.is_made())
    }

    pub(crate) fn writer(&self) -> Option<&Rc<SegmentWriter>> {
        match &self.stage {
            Stage::Open(writer) | Stage::Closing { writer, .. } => writer.as_ref(),
            Stage::Sealed { .. } => None,
        }
    }
}
