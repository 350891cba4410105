//! Checkpoints one log: writes everything that the journal holds for it to its segments, syncs them
//! and records a recovery point. Shell.
//!
//! The state is captured at a moment when no bytes are waiting for a commit, so that producer
//! state, offsets and data are consistent.
//!
//! A recovery point costs several small files. A log that has grown little since the last one
//! therefore only has its data synced, and a note in the journal records how far; startup scans
//! from the older recovery point. This makes many slow logs cost little more than a few fast ones.
//! A log that has not grown at all has its note repeated for several checkpoints before it gets a
//! recovery point.

use std::io;
use std::path::Path;
use std::rc::Rc;

use async_lock::Semaphore;
use bytes::Bytes;

use crate::log::Log;
use crate::log::directory;
use crate::log::file_changes::Scope;
use crate::log::producer_state::snapshot::{self, RecoveryPoint};
use crate::log::segment::{PageWrite, Segment};
use crate::log::state::{Note, State};
use crate::log::writing::disk::{SegmentWriter, write_at, write_file_over};
use runtime::ring::FileOptions;

/// How many times a note is repeated. With ten thousand partitions written in turn, most are idle
/// during any one checkpoint, and a recovery point for each would be most of the work.
const NOTE_REPEATS: u8 = 16;

/// What a recovery point counts as in the write budget: the index and the snapshot, with their syncs.
const POINT_OPERATIONS: u64 = 4;

/// The state of a checkpoint's request for a capture.
#[derive(Debug, Default)]
pub(in crate::log) enum Capture {
    #[default]
    NotWanted,
    /// The next commit that leaves nothing pending performs the capture.
    Wanted,
    Ready(Box<Captured>),
}

/// What a checkpoint writes.
#[derive(Debug)]
pub(in crate::log) struct Captured {
    point: RecoveryPoint,
    writer: Rc<SegmentWriter>,
    rest: Option<PageWrite>,
    /// If `None`, the point is only recorded as a note in the journal.
    files: Option<PointFiles>,
}

/// The small files of a recovery point.
#[derive(Debug)]
pub(super) struct PointFiles {
    snapshot: Bytes,
    pub(super) index: IndexPart,
    aborted: IndexPart,
}

/// Index entries that have not been written to the index file yet.
#[derive(Debug)]
pub(in crate::log) struct IndexPart {
    pub(in crate::log) position: u64,
    pub(in crate::log) bytes: Vec<u8>,
    /// The number of entries in the file after the write.
    pub(in crate::log) entries_count: usize,
}

impl IndexPart {
    /// Whether writing these entries creates the file.
    pub(in crate::log) fn is_new(&self) -> bool {
        self.position == 0 && !self.bytes.is_empty()
    }
}

impl Log {
    /// Writes everything that is now in the journal to the segments and syncs them. `writes` limits
    /// the concurrent writes of all logs.
    pub(crate) async fn checkpoint(self: &Rc<Self>, writes: &Semaphore) -> io::Result<()> {
        let _guard = self.lock_files(Scope::Writes).await;
        if self.deleted.get() || self.repeats_note() {
            return Ok(());
        }
        self.make_missing_files().await;
        let Some(captured) = self.capture().await else {
            // The log left the dirty list without a checkpoint, so the caller must list it again.
            self.state.borrow_mut().listed.dirty = false;
            return if self.deleted.get() {
                Ok(())
            } else {
                Err(offline_error())
            };
        };
        let saved = self.save(*captured, writes).await;
        if self.deleted.get() {
            return Ok(()); // deleted meanwhile, so a failed write does not matter
        }
        saved
    }

    /// Many logs can share the syncs for their new files. After the capture, each would do so in its turn to write, while
    /// the direct writes of all captured logs wait.
    async fn make_missing_files(&self) {
        let newest = {
            let state = self.state.borrow();
            let written = state
                .unsealed()
                .find(|segment| segment.gathered > 0 && !state.failed);
            written.map(|segment| segment.base_offset)
        };
        if let Some(base) = newest
            && let Err(error) = self.make_files_before(base + 1).await
        {
            self.fail(&format!("creation of segment {base}: {error}"));
        }
    }

    /// Queues a journal note of the synced position, if the checkpoint wrote no recovery point.
    pub(crate) fn queue_note(self: &Rc<Self>) {
        let mut state = self.state.borrow_mut();
        if let Note::Synced(point) = state.note {
            state.note = Note::Waiting(point);
            self.store.note(self, &mut state.listed);
        }
    }

    /// Repeats the last checkpoint's note if it is still accurate. Returns whether it did.
    fn repeats_note(&self) -> bool {
        let mut state = self.state.borrow_mut();
        let point = state.end_point();
        let repeats = !state.failed
            && state.note == Note::Written(point)
            && (state.note_repeats < NOTE_REPEATS || self.store.checkpoints.is_handing_over.get())
            && self.takes_notes();
        if repeats {
            state.note_repeats = state.note_repeats.saturating_add(1);
            state.note = Note::Synced(point);
            state.listed.dirty = false;
        }
        repeats
    }

    /// Whether this checkpoint writes a recovery point. It does if startup would otherwise scan too
    /// much, at shutdown, and once the log is idle, so that its note need not be repeated forever.
    fn wants_recovery_point(&self, state: &State) -> bool {
        state.unsaved_bytes() >= self.store.unsaved_bytes_max()
            || state.note == Note::Written(state.end_point())
            || !self.takes_notes()
    }

    /// Whether the durable position may be recorded as a journal note for the next startup.
    fn takes_notes(&self) -> bool {
        !self.store.is_closing() && !self.is_truncating() && self.store.takes_notes()
    }

    /// Runs the final checkpoint at shutdown, and trims the active segment to its last batch.
    pub(crate) async fn close(self: &Rc<Self>, writes: &Semaphore) -> io::Result<()> {
        if self.state.borrow().closed_at == Some(self.end_offset()) {
            return Ok(());
        }
        self.checkpoint(writes).await?;
        let (base, bytes) = {
            let mut state = self.state.borrow_mut();
            let active = state.active();
            (active.base_offset, active.appended)
        };
        if self.deleted.get() || bytes == 0 {
            return Ok(());
        }
        self.writer(base).finish(&self.store, bytes).await?;
        let end_offset = self.end_offset();
        self.state.borrow_mut().closed_at = Some(end_offset);
        Ok(())
    }

    /// Waits until nothing is pending, and captures the state.
    async fn capture(&self) -> Option<Box<Captured>> {
        self.commit_deferred();
        {
            let mut state = self.state.borrow_mut();
            if state.failed {
                return None;
            }
            if !state.has_pending() {
                return Some(Box::new(self.capture_now(&mut state)));
            }
            self.capture.replace(Capture::Wanted);
        }
        let ready =
            || matches!(*self.capture.borrow(), Capture::Ready(_)) || self.state.borrow().failed;
        self.changed.until(ready).await;
        match self.capture.take() {
            Capture::Ready(captured) => Some(captured),
            Capture::NotWanted | Capture::Wanted => None,
        }
    }

    /// Performs a requested capture. Called when a commit has taken all pending bytes.
    pub(in crate::log) fn fill_capture(&self, state: &mut State) {
        let wanted = matches!(*self.capture.borrow(), Capture::Wanted);
        if wanted {
            let captured = Box::new(self.capture_now(state));
            self.capture.replace(Capture::Ready(captured));
        }
    }

    fn capture_now(&self, state: &mut State) -> Captured {
        state.listed.dirty = false;
        let point = state.end_point();
        let files = self.wants_recovery_point(state).then(|| {
            let snapshot = state.encode_snapshot(&point);
            PointFiles::new(snapshot.into(), state.active())
        });
        let writer = self.writer_in(state, point.segment_base);
        let rest = state.active().take_rest(&self.store.pool);
        if rest.is_some() {
            writer.begin_rest();
        }
        Captured {
            point,
            writer,
            rest,
            files,
        }
    }

    /// Writes a capture. The captured pages go first, because they cannot be taken again; every
    /// later step can be retried.
    async fn save(self: &Rc<Self>, captured: Captured, writes: &Semaphore) -> io::Result<()> {
        let Captured { point, writer, .. } = captured;
        let base = point.segment_base;
        let turn = writes.acquire().await;
        self.write_out(base, point.position, &writer, captured.rest)
            .await?;
        drop(turn);
        self.seal_before(base).await?;
        let store = &self.store;
        if let Err(error) = writer.sync(store).await {
            self.fail(&format!("sync of segment {base}: {error}"));
            return Err(error);
        }
        if let Some(files) = captured.files {
            store.writes.wait_for_budget(POINT_OPERATIONS).await;
            return self.save_point(base, &point, &files).await;
        }
        let mut state = self.state.borrow_mut();
        state.note = Note::Synced(point);
        state.note_repeats = 0;
        Ok(())
    }

    /// Writes the small files of a recovery point in or at the end of segment `base`, which is already synced up to it.
    pub(super) async fn save_point(
        &self,
        base: i64,
        point: &RecoveryPoint,
        files: &PointFiles,
    ) -> io::Result<()> {
        let PointFiles { index, aborted, .. } = files;
        let _using = self.dir.enter()?;
        let is_sealed = base != point.segment_base;
        let file_bytes = is_sealed.then(|| index.position + index.bytes.len() as u64);
        let [_, index_path, aborted_path] = directory::segment_files(&self.dir.path, base);
        self.save_entries(&index_path, index, file_bytes).await?;
        if let Some(segment) = self.state.borrow_mut().by_base_mut(base) {
            segment.index_saved = index.entries_count;
        }
        self.save_entries(&aborted_path, aborted, None).await?;
        if let Some(segment) = self.state.borrow_mut().by_base_mut(base) {
            segment.aborted_saved = aborted.entries_count;
            segment.evict_indexes();
        }
        let has_epochs = self.save_epochs().await?;
        if has_epochs || index.is_new() || aborted.is_new() {
            // Recovery does not rescan what a recovery point covers, so these files must be durable
            // before the snapshot.
            self.store.ring.sync_dir(&self.dir.path).await?;
        }
        self.save_snapshot(point, &files.snapshot).await
    }

    /// Writes the leader epoch checkpoint if it is out of date, and returns whether it did. The
    /// caller syncs the directory.
    pub(in crate::log) async fn save_epochs(&self) -> io::Result<bool> {
        let text = {
            let mut state = self.state.borrow_mut();
            if std::mem::replace(&mut state.epochs_saved, true) {
                return Ok(false);
            }
            state.epochs.to_text()
        };
        let path = self.dir.path.join(directory::EPOCHS_FILE);
        let written = self.store.write_file(&path, text).await;
        if written.is_err() {
            self.state.borrow_mut().epochs_saved = false;
        }
        written.map(|()| true)
    }

    /// Writes the captured pages of a segment and waits until the file has everything before `end`.
    pub(in crate::log) async fn write_out(
        &self,
        base: i64,
        end: u64,
        writer: &SegmentWriter,
        rest: Option<PageWrite>,
    ) -> io::Result<()> {
        if let Some(write) = rest {
            let made = self.make_files_before(base).await;
            // `begin_rest` has blocked other writes, so this one must run even after an error.
            let written = writer.write_rest(&self.store, &write).await;
            if let Err(error) = made.and(written) {
                self.fail(&format!("write of segment {base}: {error}"));
                return Err(error);
            }
            self.pages_written(base, &write.range);
        }
        let written = || {
            let state = self.state.borrow();
            let flushed = state.by_base(base).map_or(end, |segment| segment.flushed);
            state.failed || flushed >= end
        };
        self.changed.until(written).await;
        if self.state.borrow().failed {
            return Err(offline_error());
        }
        Ok(())
    }

    /// Appends entries to one of a segment's index files, and truncates it to `file_bytes` if given.
    async fn save_entries(
        &self,
        path: &Path,
        part: &IndexPart,
        file_bytes: Option<u64>,
    ) -> io::Result<()> {
        if part.bytes.is_empty() && file_bytes.is_none() {
            return Ok(());
        }
        let store = &self.store;
        let file = store.ring.open(path, FileOptions::CREATE).await?;
        write_at(&store.ring, &store.pool, &file, &part.bytes, part.position).await?;
        if let Some(bytes) = file_bytes {
            store.ring.truncate(&file, bytes).await?;
        }
        store.ring.sync_data(&file).await
    }

    /// Writes a snapshot. It reuses the file of a discarded one, because creating and removing a
    /// file each time is expensive.
    pub(in crate::log) async fn save_snapshot(
        &self,
        point: &RecoveryPoint,
        bytes: &[u8],
    ) -> io::Result<()> {
        let ring = &self.store.ring;
        let dir = &self.dir.path;
        let path = directory::snapshot_path(dir, point.end_offset);
        let spare = dir.join(directory::SPARE_SNAPSHOT);
        write_file_over(ring, &self.store.pool, &spare, &path, bytes).await?;
        let surplus = {
            let mut state = self.state.borrow_mut();
            if state.snapshots.last() != Some(&point.end_offset) {
                state.snapshots.push(point.end_offset);
            }
            snapshot::take_surplus(&mut state.snapshots, self.high_watermark.get())
        };
        for old in surplus {
            let old = directory::snapshot_path(dir, old);
            ring.rename(&old, &spare).await?;
        }
        ring.sync_dir(dir).await?;
        self.state.borrow_mut().saved = *point;
        Ok(())
    }
}

impl PointFiles {
    pub(super) fn new(snapshot: Bytes, segment: &Segment) -> Self {
        Self {
            snapshot,
            index: segment.unsaved_index(),
            aborted: segment.unsaved_aborted(),
        }
    }
}

/// The error for a log that is offline after an earlier failure.
pub(in crate::log) fn offline_error() -> io::Error {
    io::Error::other("the log is offline")
}
