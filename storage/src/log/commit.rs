//! How appended bytes become durable: gathered into the shard's commit, or written straight to
//! the segment when there are many, and the watermark that rises when both are done. Shell.

use std::io;
use std::ops::Range;
use std::rc::Rc;

use crate::journal::format::EntryHeader;
use crate::journal::space::{NOTE_BYTES, entry_bytes};
use crate::journal::staging::Staging;
use crate::log::segment::{PageWrite, Segment};
use crate::log::state::{Note, State};
use crate::log::units::page_floor;
use crate::log::{Log, is_full};

/// This many bytes of whole pages are worth a write of their own; with 1 MiB nothing sure was gained.
pub(crate) const FLUSH_BYTES_MIN: u64 = 256 * 1024;

/// What a commit took from one log.
#[derive(Debug)]
pub(crate) struct Gathered {
    /// Commits of the log of which the journal's write is a part.
    pub(crate) commits: Range<u64>,
    /// Nothing is left for the next commit.
    pub(crate) complete: bool,
    /// Journal bytes that are no longer pending.
    pub(crate) released: u64,
    /// A note of the log is in this commit.
    pub(crate) noted: bool,
}

impl Gathered {
    /// Commits of a log follow each other.
    fn add(&mut self, commit: u64) {
        if self.commits.is_empty() {
            self.commits.start = commit;
        }
        self.commits.end = commit + 1;
    }
}

impl Log {
    /// Puts everything appended since the last commit into this one, as far as it has room.
    pub(crate) fn gather(self: &Rc<Self>, staging: &mut Staging) -> Gathered {
        let mut state = self.state.borrow_mut();
        let mut gathered = Gathered {
            commits: 0..0,
            complete: true,
            released: 0,
            noted: false,
        };
        if !self.gather_note(&mut state, staging, &mut gathered) {
            return gathered;
        }
        let first = state.segments.len() - state.unsealed().count();
        if self.deleted.get() || state.failed {
            gathered.released += discard_pending(&mut state, first);
            return gathered;
        }
        // In the order of the offsets: after a crash the log ends at the first commit that is missing.
        for at in first..state.segments.len() {
            let end_offset = state.end_of(at);
            let (append_offset, durable_offset) = (state.gathered_offset, state.committed_offset);
            let segment = &mut state.segments[at];
            if segment.pending() == 0 {
                continue;
            }
            let carried = carried_range(segment);
            if !staging.fits(carried.end - carried.start) {
                gathered.complete = false;
                break;
            }
            let header = EntryHeader {
                topic_id: self.id.topic_id,
                partition: self.id.partition,
                segment_base: segment.base_offset,
                append_position: segment.gathered,
                byte_position: carried.start,
                append_offset,
                end_offset,
                durable_offset,
                bytes: u32::try_from(carried.end - carried.start).unwrap_or(u32::MAX),
            };
            staging.add(&header, segment.tail.pieces(carried));
            gathered.released += entry_bytes(segment.pending());
            // Whole pages of a large append go to the segment at the same time; the log counts as committed when both
            // writes are done, so a crash between them loses nothing that was acknowledged.
            let direct = if segment.is_large() {
                segment.take_pages(segment.appended, 1)
            } else {
                None
            };
            segment.gathered = segment.appended;
            let segment_base = segment.base_offset;
            let flush = page_floor(segment.gathered) - segment.issued >= FLUSH_BYTES_MIN;
            state.gathered_offset = end_offset;
            let id = state
                .commits
                .begin(end_offset, if direct.is_some() { 2 } else { 1 });
            gathered.add(id);
            if let Some(write) = direct {
                self.start_direct(segment_base, write, id);
            }
            if flush && !std::mem::replace(&mut state.listed.flush, true) {
                self.store.list_for_flush(self);
            }
        }
        if gathered.complete {
            state.listed.pending = false;
            self.fill_capture(&mut state);
        }
        drop(state);
        self.changed.notify();
        gathered
    }

    /// The note that a checkpoint wants; says whether it had room.
    fn gather_note(
        &self,
        state: &mut State,
        staging: &mut Staging,
        gathered: &mut Gathered,
    ) -> bool {
        let Note::Waiting(point) = state.note else {
            return true;
        };
        if !staging.fits(0) {
            gathered.complete = false;
            return false;
        }
        let note = point.to_note(self.id.topic_id, self.id.partition);
        staging.add(&note, std::iter::empty());
        state.note = Note::Written(point);
        gathered.noted = true;
        gathered.released += NOTE_BYTES;
        true
    }

    /// The journal's write is durable.
    pub(crate) fn committed(&self, commits: Range<u64>) {
        for id in commits {
            self.part_done(id);
        }
    }

    fn part_done(&self, id: u64) {
        let mut state = self.state.borrow_mut();
        if state.failed {
            return;
        }
        let Some(end_offset) = state.commits.part_done(id) else {
            return;
        };
        state.committed_offset = end_offset;
        drop(state);
        self.advance_durable(end_offset);
        self.changed.notify();
    }

    /// Writes whole pages so that they are durable; a task of its own, because other partitions
    /// do not wait for it.
    fn start_direct(self: &Rc<Self>, segment_base: i64, write: PageWrite, commit: u64) {
        let log = Rc::clone(self);
        runtime::tasks::spawn(async move {
            let sync = log.store.commit_sync();
            if log.write_pages(segment_base, &write, sync).await {
                log.part_done(commit);
            }
        })
        .detach();
    }

    /// Pages to write to the segments now, oldest first: many, or what the memory waits for.
    pub(crate) fn take_flush(&self) -> Option<(i64, PageWrite)> {
        let mut state = self.state.borrow_mut();
        let bytes_min = if state.blocks_waiting > 0 {
            1
        } else {
            FLUSH_BYTES_MIN
        };
        let first = state.segments.len() - state.unsealed().count();
        if state.failed {
            state.listed.flush = false;
            return None;
        }
        for segment in state.segments.range_mut(first..) {
            if let Some(write) = segment.take_pages(segment.gathered, bytes_min) {
                return Some((segment.base_offset, write));
            }
        }
        state.listed.flush = false;
        None
    }

    /// Writes pages of a segment; an error fences the log. Says whether they were written.
    pub(crate) async fn write_pages(
        &self,
        segment_base: i64,
        write: &PageWrite,
        sync: runtime::ring::WriteSync,
    ) -> bool {
        let written = match self.make_files_before(segment_base).await {
            Ok(()) => {
                let writer = self.writer(segment_base);
                writer.write_pages(&self.store, write, sync).await
            }
            Err(error) => Err(error),
        };
        match written {
            Ok(()) => {
                self.pages_written(segment_base, &write.range);
                self.complete_file_later();
                true
            }
            Err(error) => {
                self.fail(&format!("write of segment {segment_base}: {error}"));
                false
            }
        }
    }

    /// Segments get their files in their order. A log whose first one was missing would begin behind it after a stop: without
    /// the records that its leader has there.
    pub(super) async fn make_files_before(&self, segment_base: i64) -> io::Result<()> {
        loop {
            let missing = {
                let state = &mut *self.state.borrow_mut();
                let before = state
                    .unsealed()
                    .filter(|segment| segment.base_offset < segment_base);
                let is_missing = |segment: &&Segment| !segment.has_file();
                let bases = before.filter(is_missing).map(|segment| segment.base_offset);
                let first = bases.last();
                first.map(|base| self.writer_in(state, base))
            };
            let Some(writer) = missing else {
                return Ok(());
            };
            match writer.file(&self.store).await {
                Err(error) if is_full(&error) => self.store.wait_for_space().await?,
                made => drop(made?),
            }
        }
    }

    /// The storage under this log is not to be trusted any more: nothing more is acknowledged.
    pub(crate) fn fail(&self, why: &str) {
        let failed = std::mem::replace(&mut self.state.borrow_mut().failed, true);
        if !failed && !self.deleted.get() {
            self.store.has_fenced_log.set(true);
            tracing::error!("{}: fenced, a restart is needed: {why}", self.id);
        }
        self.appended.fail();
        self.durable.fail();
        self.high_watermark.fail();
        self.stable.fail();
        self.changed.notify();
    }

    /// A write or sync of one of its files failed: what its segments lack stays in the journal.
    pub(crate) fn is_fenced(&self) -> bool {
        self.state.borrow().failed && !self.deleted.get()
    }

    /// Whether a commit may still take something of this log.
    pub(crate) fn has_pending(&self) -> bool {
        self.state.borrow().has_pending()
    }
}

/// Nobody will acknowledge what is pending, and the files get nothing more. Returns what it was
/// counted for in the journal.
fn discard_pending(state: &mut State, first: usize) -> u64 {
    state.listed.pending = false;
    let segments = state.segments.range_mut(first..);
    segments
        .map(|segment| {
            let released = entry_bytes(segment.pending());
            segment.gathered = segment.appended;
            released
        })
        .sum()
}

/// The bytes that the journal carries: all pending ones, or only the partial last page.
fn carried_range(segment: &Segment) -> Range<u64> {
    if segment.is_large() {
        page_floor(segment.appended).max(segment.gathered)..segment.appended
    } else {
        segment.gathered..segment.appended
    }
}
