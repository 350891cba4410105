//! Makes appended bytes durable. They are gathered into the shard's journal commit, or written
//! directly to the segment if there are many. The durable offset advances when both writes have
//! completed. Shell.

use std::io;
use std::ops::Range;
use std::rc::Rc;

use crate::journal::format::EntryHeader;
use crate::journal::space::{DIRECT_BYTES_MIN, NOTE_BYTES, entry_bytes};
use crate::journal::staging::Staging;
use crate::log::segment::{PageWrite, Segment};
use crate::log::state::{Note, State};
use crate::log::{Log, is_full};
use crate::scheduler::OPERATION_BYTES;
use crate::store::Purpose;
use crate::units::page_floor;

/// The minimum size of a separate write of whole pages. 1 MiB showed no clear gain.
pub(crate) const FLUSH_BYTES_MIN: u64 = 256 * 1024;

/// What a commit took from one log.
#[derive(Debug, Default)]
pub(crate) struct Gathered {
    /// The log's commits that this journal write is part of.
    pub(crate) commits: Range<u64>,
    /// Nothing is left for the next commit.
    pub(crate) complete: bool,
    /// Journal bytes that are no longer pending.
    pub(crate) released: u64,
    /// Appended bytes that are no longer pending and wait for no direct write.
    pub(crate) backlog_bytes: u64,
    /// A note of the log is in this commit.
    pub(crate) noted: bool,
}

impl Gathered {
    /// Adds a commit. The commit ids of a log are consecutive.
    fn add(&mut self, commit: u64) {
        if self.commits.is_empty() {
            self.commits.start = commit;
        }
        self.commits.end = commit + 1;
    }
}

impl Log {
    /// Adds everything appended since the last commit to this commit, as far as it fits.
    pub(crate) fn gather(
        self: &Rc<Self>,
        staging: &mut Staging,
        mut choose_direct: impl FnMut(u64) -> bool,
    ) -> Gathered {
        let mut state = self.state.borrow_mut();
        let mut gathered = Gathered {
            complete: true,
            ..Gathered::default()
        };
        if !self.gather_note(&mut state, staging, &mut gathered) {
            return gathered;
        }
        let first = state.segments.len() - state.unsealed().count();
        if self.deleted.get() || state.failed {
            discard_pending(&mut state, first, &mut gathered);
            return gathered;
        }
        // Gather in offset order: after a crash, the log ends at the first missing commit.
        for at in first..state.segments.len() {
            let end_offset = state.end_of(at);
            let append_offset = state.gathered_offset;
            let durable_offset = state.committed_offset;
            let segment = &mut state.segments[at];
            if segment.pending() == 0 {
                continue;
            }
            let is_direct = writes_directly(segment, &mut choose_direct);
            let carried = carried_range(segment, is_direct);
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
            let bytes = segment.pending();
            gathered.released += entry_bytes(bytes);
            // Whole pages of a large append go to the segment at the same time; the log counts as committed when both
            // writes are done, so a crash between them loses nothing that was acknowledged.
            let direct = if is_direct {
                segment.take_pages(segment.appended, 1)
            } else {
                None
            };
            segment.gathered = segment.appended;
            let segment_base = segment.base_offset;
            let flush = page_floor(segment.gathered) - segment.issued >= FLUSH_BYTES_MIN;
            state.gathered_offset = end_offset;
            state.has_unconfirmed_write |= is_direct;
            let id = state
                .commits
                .begin(end_offset, if direct.is_some() { 2 } else { 1 });
            gathered.add(id);
            match direct {
                Some(write) => self.start_direct(segment_base, write, id, bytes),
                None => gathered.backlog_bytes += bytes,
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

    /// Adds the note that a checkpoint has queued, if any. Returns false if it does not fit.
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

    /// Takes the note which says that the log's direct writes are durable, unless a later entry will say so.
    pub(crate) fn take_confirmation(&self) -> Option<EntryHeader> {
        let mut state = self.state.borrow_mut();
        // A log that is being truncated or moved must get no further entry in this journal.
        let is_due = state.has_unconfirmed_write
            && state.committed_offset == state.end_offset
            && !state.failed
            && !self.is_truncating();
        state.has_unconfirmed_write &= !is_due;
        is_due.then(|| {
            state
                .end_point()
                .to_note(self.id.topic_id, self.id.partition)
        })
    }

    /// Called when the journal write of these commits is durable.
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
        let acknowledged = state.acknowledged_offset();
        drop(state);
        self.advance_durable(acknowledged);
        self.check_invariants();
        self.changed.notify();
    }

    /// Writes whole pages durably, in a separate task so that other partitions do not wait for it.
    fn start_direct(
        self: &Rc<Self>,
        segment_base: i64,
        write: PageWrite,
        commit: u64,
        appended: u64,
    ) {
        let log = Rc::clone(self);
        runtime::tasks::spawn(async move {
            if log.write_pages(segment_base, &write, Purpose::Direct).await {
                log.part_done(commit);
            }
            log.store.remove_from_backlog(appended);
        })
        .detach();
    }

    /// Takes the oldest pages that are due for a write: either enough have accumulated, or their
    /// memory is needed.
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
            let mut end = segment.gathered;
            if bytes_min > 1 && self.store.writes.has_budget() {
                // The rest would count as a whole operation.
                end -= end.saturating_sub(segment.issued) % OPERATION_BYTES;
            }
            if let Some(write) = segment.take_pages(end, bytes_min) {
                return Some((segment.base_offset, write));
            }
        }
        state.listed.flush = false;
        None
    }

    /// Writes pages of a segment and returns whether that succeeded. An error takes the log
    /// offline.
    pub(crate) async fn write_pages(
        &self,
        segment_base: i64,
        write: &PageWrite,
        purpose: Purpose,
    ) -> bool {
        let written = match self.make_files_before(segment_base).await {
            Ok(()) => {
                let writer = self.writer(segment_base);
                writer.write_pages(&self.store, write, purpose).await
            }
            Err(error) => Err(error),
        };
        if let Err(error) = written {
            self.fail(&format!("write of segment {segment_base}: {error}"));
            return false;
        }
        self.pages_written(segment_base, &write.range);
        self.complete_file_later();
        true
    }

    /// Creates the files of earlier segments first. If the first file were missing after a crash,
    /// the log would start after it and lack records that its leader has.
    pub(in crate::log) async fn make_files_before(&self, segment_base: i64) -> io::Result<()> {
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

    /// Takes the log offline after a storage error. Nothing more is acknowledged.
    pub(crate) fn fail(&self, why: &str) {
        let failed = std::mem::replace(&mut self.state.borrow_mut().failed, true);
        if !failed && !self.deleted.get() {
            self.store.faults.has_offline_log.set(true);
            tracing::error!(
                partition = %self.id,
                "partition fenced and offline after a storage error, a restart is needed: {why}"
            );
        }
        self.commit_deferred(); // discards them
        self.appended.fail();
        self.durable.fail();
        self.high_watermark.fail();
        self.stable.fail();
        self.watchers.interrupt();
        self.changed.notify();
    }

    /// Whether the log is offline after a failed write or sync. Data that its segments lack stays
    /// in the journal.
    pub(crate) fn is_offline(&self) -> bool {
        self.state.borrow().failed && !self.deleted.get()
    }

    /// Whether the log has data that is waiting for a commit.
    pub(crate) fn has_pending(&self) -> bool {
        self.state.borrow().has_pending()
    }
}

/// Discards pending data, which will be neither acknowledged nor written.
fn discard_pending(state: &mut State, first: usize, gathered: &mut Gathered) {
    state.listed.pending = false;
    for segment in state.segments.range_mut(first..) {
        gathered.released += entry_bytes(segment.pending());
        gathered.backlog_bytes += segment.pending();
        segment.gathered = segment.appended;
    }
}

/// A direct write to a new segment would wait for the syncs of its file, so the journal takes all that it can.
fn writes_directly(segment: &Segment, choose_direct: impl FnOnce(u64) -> bool) -> bool {
    if segment.has_file() {
        choose_direct(segment.pending())
    } else {
        segment.pending() >= DIRECT_BYTES_MIN
    }
}

/// The bytes that the journal carries: all pending ones, or only the partial last page.
fn carried_range(segment: &Segment, is_direct: bool) -> Range<u64> {
    if is_direct {
        page_floor(segment.appended).max(segment.gathered)..segment.appended
    } else {
        segment.gathered..segment.appended
    }
}
