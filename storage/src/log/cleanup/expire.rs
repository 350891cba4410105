//! Enforces retention: advances the log start offset durably, removes the segments before it from
//! the log, then deletes their files. Shell; `retention` decides.
//!
//! A file is opened for the responses in flight, then renamed, and removed later
//! (`store::removal`).

use std::io;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use protocol::records::BatchHeader;
use thiserror::Error;

use crate::log::cleanup::retention::Retention;
use crate::log::cleanup::retention::{OldSegment, RetentionCheck, RetentionDecision};
use crate::log::cleanup::start_offset::StartOffsetError;
use crate::log::file_changes::Scope;
use crate::log::partition_dir::retire;
use crate::log::segment::Segment;
use crate::log::state::State;
use crate::log::writing::writer;
use crate::log::{Log, ReadError, directory};
use crate::store::Store;
use runtime::{clock, tasks};

/// The segments that are checked before the shard's other tasks run.
const SEGMENTS_PER_TURN: usize = 1_000;
/// How often the files that wait for their removal check whether their space is needed.
const SPACE_CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Why retention could not be enforced.
#[derive(Debug, Error)]
pub enum RetentionError {
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    StartOffset(#[from] StartOffsetError),
    #[error("the rolled segment cannot be sealed: {0}")]
    Seal(#[from] io::Error),
}

impl Log {
    /// Deletes the segments that breach `retention.ms` or `retention.bytes`, or lie before the log
    /// start offset, and returns their number. As in Kafka, an expired active segment is rolled
    /// first.
    ///
    /// # Errors
    /// An index cannot be read, or the new start could not be made durable; nothing is deleted
    /// then.
    pub async fn enforce_retention(self: &Rc<Self>, now_ms: i64) -> Result<usize, RetentionError> {
        self.apply_retention(self.config.get().retention, now_ms)
            .await
    }

    /// Like [`Self::enforce_retention`], with other limits than the configured ones.
    ///
    /// # Errors
    /// As [`Self::enforce_retention`].
    pub async fn apply_retention(
        self: &Rc<Self>,
        retention: Retention,
        now_ms: i64,
    ) -> Result<usize, RetentionError> {
        if self.is_truncating() {
            // The truncation may be waiting for the space that the caller frees in its next logs.
            return Ok(0);
        }
        // Data in the remote tier is older and must be deleted first.
        let retention = match self.state.borrow().tier_start {
            Some(_) => Retention::default(),
            None => retention,
        };
        let mut deleted = 0;
        if let Some(due) = self.kept_from(retention, now_ms).await? {
            // Sealing needs space, so the segments that are sealed already are deleted first.
            let first_unsealed = self
                .state
                .borrow()
                .unsealed()
                .last()
                .map_or(due, |segment| segment.base_offset);
            if self.store.is_disk_full() && first_unsealed < due {
                let truncations = self.truncations_count();
                self.advance_start_offset(first_unsealed).await?;
                deleted = self.drop_deleted().await;
                if self.truncations_count() != truncations {
                    return Ok(deleted);
                }
            }
            if self.roll_at(due, now_ms) {
                self.seal_rolled().await?;
            }
            if due > self.start_offset() {
                self.advance_start_offset(due).await?;
            }
        }
        Ok(deleted + self.drop_deleted().await)
    }

    /// Returns the offset below which `retention` allows segments to be deleted. Those segments are
    /// sealed on return.
    ///
    /// # Errors
    /// An index cannot be read, or a segment cannot be sealed.
    pub async fn due_before(
        self: &Rc<Self>,
        retention: Retention,
        now_ms: i64,
    ) -> Result<Option<i64>, RetentionError> {
        let due = self.kept_from(retention, now_ms).await?;
        if due.is_some_and(|end_offset| self.roll_at(end_offset, now_ms)) {
            self.seal_rolled().await?;
        }
        Ok(due)
    }

    /// The offset after the last segment that is no longer kept. `None` if segments are replaced or truncated meanwhile.
    async fn kept_from(&self, retention: Retention, now_ms: i64) -> Result<Option<i64>, ReadError> {
        let generation = self.generation();
        let mut check = RetentionCheck::new(
            retention,
            self.size_bytes(),
            self.start_offset(),
            self.high_watermark.get(),
            now_ms,
        );
        let mut end_offset = None;
        for checked in 1_usize.. {
            if checked.is_multiple_of(SEGMENTS_PER_TURN) {
                tasks::turn_end().await;
            }
            let Some((base, segment)) = self.old_segment(end_offset) else {
                break;
            };
            let deleted = match check.classify(segment) {
                RetentionDecision::Delete => true,
                RetentionDecision::DeleteIfBefore(oldest) => self.is_older(base, oldest).await?,
                RetentionDecision::Keep => false,
            };
            if !deleted {
                break;
            }
            check.note_deleted(segment);
            end_offset = Some(segment.end_offset);
        }
        // A segment that was merged into another has no timestamp, and has counted as expired.
        Ok(end_offset.filter(|_| !self.is_replaced_since(generation)))
    }

    /// The first segment from an offset on.
    fn old_segment(&self, from: Option<i64>) -> Option<(i64, OldSegment)> {
        let state = self.state.borrow();
        let at = from.map_or(0, |from| {
            let before = |segment: &Segment| segment.base_offset < from;
            state.segments.partition_point(before)
        });
        let segment = state.segments.get(at)?;
        let old = OldSegment {
            end_offset: state.end_of(at),
            bytes: segment.appended,
        };
        Some((segment.base_offset, old))
    }

    /// Whether [`Self::newest_record_ms`] is before `oldest`, mostly without reading the segment.
    async fn is_older(&self, base: i64, oldest: i64) -> Result<bool, ReadError> {
        if self.last_written(base).await? >= oldest {
            return Ok(false);
        }
        Ok(self.modified_ms(base) < oldest || self.newest_record_ms(base).await? < oldest)
    }

    /// The largest timestamp of a segment, or its modification time if it has no timestamps.
    pub(in crate::log) async fn last_written(&self, base: i64) -> Result<i64, ReadError> {
        if let Some(max) = self.segment_max_timestamp(base).await?
            && max >= 0
        {
            return Ok(max);
        }
        Ok(self.modified_ms(base))
    }

    /// The time from which a segment's retention counts. Records without a timestamp, such as those of
    /// message format v0, must not expire with the older records before them.
    pub(in crate::log) async fn newest_record_ms(&self, base: i64) -> Result<i64, ReadError> {
        let last_written = self.last_written(base).await?;
        let last_batch = self.last_batch_of(base).await;
        if last_batch.is_some_and(|batch| batch.records_count > 0 && batch.max_timestamp < 0) {
            return Ok(last_written.max(self.modified_ms(base)));
        }
        Ok(last_written)
    }

    /// `None` if the batch cannot be read: a corrupt segment expires too.
    async fn last_batch_of(&self, base: i64) -> Option<BatchHeader> {
        let (_, OldSegment { end_offset, .. }) = self.old_segment(Some(base))?;
        self.header_at(end_offset - 1, end_offset).await
    }

    /// The header of the first batch in a range of offsets, if it can be read.
    pub(in crate::log) async fn header_at(
        &self,
        offset: i64,
        end_offset: i64,
    ) -> Option<BatchHeader> {
        let batch = self.read_bytes(offset, 1, end_offset).await;
        BatchHeader::parse(&batch.ok()?).ok()
    }

    /// The file's modification time, unless later appends are only in the journal.
    pub(in crate::log) fn modified_ms(&self, base: i64) -> i64 {
        let path = directory::segment_path(&self.dir.path, base);
        let file = self.store.ring.file_info(&path);
        let state = self.state.borrow();
        let (created_ms, appended_ms) = state
            .by_base(base)
            .map_or((0, 0), |segment| (segment.created_ms, segment.appended_ms));
        appended_ms.max(file.map_or(created_ms, |file| file.modified_ms))
    }

    /// Rolls a new segment if the log still ends at `end_offset`.
    pub(in crate::log) fn roll_at(&self, end_offset: i64, now_ms: i64) -> bool {
        self.commit_deferred();
        let mut state = self.state.borrow_mut();
        let rolls = state.end_offset == end_offset
            && !state.failed
            && !self.is_truncating()
            && state.active().appended > 0;
        if rolls {
            writer::roll(&mut state, end_offset, now_ms);
        }
        rolls
    }

    pub(in crate::log) async fn seal_rolled(self: &Rc<Self>) -> io::Result<()> {
        let _guard = self.lock_files(Scope::Writes).await;
        let active = self.state.borrow().active_base();
        self.seal_before(active).await
    }

    /// Removes the segments before the log start offset from the log. Their files are deleted
    /// later.
    pub(in crate::log) async fn drop_deleted(&self) -> usize {
        let _guard = self.lock_files(Scope::Offsets).await;
        let first_kept = self.segment_base(self.start_offset());
        self.open_for_responses(0..first_kept).await;
        let dropped = take_deleted(&mut self.state.borrow_mut());
        if dropped.is_empty() {
            return 0;
        }
        let held = dropped.iter().map(|segment| segment.tail.memory_bytes());
        self.store.memory.freed(held.sum());
        self.check_invariants();
        let mut files = Vec::new();
        let Ok(_using) = self.dir.enter() else {
            return dropped.len();
        };
        for segment in &dropped {
            let base = segment.base_offset;
            let its_files = directory::segment_files(&self.dir.path, base);
            match retire(&self.store.ring, its_files).await {
                Ok(retired) => files.extend(retired),
                // The next open removes them.
                Err(error) => {
                    tracing::warn!("{}: failed to delete segment {base}: {error}", self.id)
                }
            }
        }
        self.remove_later(files);
        dropped.len()
    }

    /// Removes retired files after `file.delete.delay.ms`, or as soon as the disk lacks space.
    /// After a shutdown, the next open does it.
    pub(in crate::log) fn remove_later(&self, files: Vec<PathBuf>) {
        let delay = Duration::from_millis(self.config.get().file_delete_delay_ms);
        tasks::spawn(unlink_after(delay, Rc::clone(&self.store), files)).detach();
    }
}

async fn unlink_after(delay: Duration, store: Rc<Store>, files: Vec<PathBuf>) {
    let due = clock::monotonic().saturating_add(delay);
    while clock::monotonic() < due && !store.lacks_space() {
        tasks::sleep_until(due.min(clock::monotonic() + SPACE_CHECK_INTERVAL)).await;
    }
    for path in files {
        if let Err(error) = store.remove_file(&path).await {
            tracing::warn!("cannot remove {}: {error}", path.display());
        }
    }
}

/// The sealed segments that lie wholly before the log start offset; the active one stays.
fn take_deleted(state: &mut State) -> Vec<Segment> {
    let mut deleted = Vec::new();
    while state.segments.len() > 1 && state.end_of(0) <= state.start_offset {
        let Some(mut segment) = state.segments.pop_front_if(|first| first.is_sealed()) else {
            break;
        };
        segment.retire_sealed();
        deleted.push(segment);
    }
    state.segments.shrink_to(4 * state.segments.len());
    deleted
}
