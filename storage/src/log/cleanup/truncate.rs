//! Truncates a follower's log where it diverges from the leader's, or restarts it at a new offset.
//! Shell.
//!
//! Recovery rejects a log that is shorter than what was once durable, and several files record that
//! offset. Each of them is therefore updated durably before the segments are shortened:
//! 1. Everything is written to the segments, and the journal releases it.
//! 2. The partition is listed again in the inventory, which invalidates the notes of the last
//!    startup.
//! 3. Recovery points after the new end are removed, and the indexes of compacted segments there.
//! 4. The partition's compaction offsets are lowered to the new end.
//! 5. The log is loaded as on open, but only up to the new end. That truncates the files and writes
//!    a recovery point.
//!
//! A crash during or between any steps leaves the old log or a prefix of it.

use std::io;
use std::ops::Range;
use std::rc::Rc;

use runtime::ring::is_shortage;
use runtime::tasks;
use thiserror::Error;

use crate::log::cleanup::tiered::TierEnd;
use crate::log::file_changes::Scope;
use crate::log::opening::open::{LoadRules, load_state};
use crate::log::opening::tail_scan::DurableEnd;
use crate::log::partition_dir::{list, unlink_segment};
use crate::log::partition_offsets::PartitionOffsets;
use crate::log::producer_state::producers::Producers;
use crate::log::producer_state::snapshot::{self, RecoveryPoint};
use crate::log::state::State;
use crate::log::{Log, OpenError, directory, is_full};

/// Why a log was not truncated.
#[derive(Debug, Error)]
pub enum TruncateError {
    /// The log is unchanged, and the error is retriable.
    #[error("the log cannot be flushed: {0}")]
    Io(#[from] io::Error),
    /// The log is unchanged.
    #[error("segment {0} is corrupt, and has to be replaced first")]
    Corrupt(i64),
    #[error("a write or sync failed, a restart is needed")]
    StorageFailed,
}

/// The kind of truncation.
#[derive(Debug)]
enum Truncation {
    /// Remove the batches that contain this offset or a later one.
    EndBefore(i64),
    /// Remove everything, and restart the log at this offset.
    BeginAt(i64),
    /// Remove everything, and continue after the end of the remote tier.
    AfterTier(Box<TierEnd>),
}

impl Log {
    /// Removes every batch that holds an offset from `end_offset` on, durably: the log ends at or before it then. Returns the
    /// new end. Producers, open transactions, aborted transactions, leader epochs, timestamps and watermarks are those of the
    /// shorter log.
    ///
    /// Only the follower's fetcher calls this. Appends are rejected meanwhile. The truncation
    /// continues if the future is dropped.
    ///
    /// # Errors
    /// The log cannot be flushed first, or a file cannot be truncated, which takes the log offline.
    pub async fn truncate(self: &Rc<Self>, end_offset: i64) -> Result<i64, TruncateError> {
        if end_offset >= self.end_offset() {
            self.forget_epochs_without_records();
            return Ok(self.end_offset());
        }
        if let Some(base) = self.truncation_blocker().filter(|base| *base < end_offset) {
            return Err(TruncateError::Corrupt(base));
        }
        self.run_truncation(Truncation::EndBefore(end_offset.max(0)))
            .await?;
        Ok(self.end_offset())
    }

    /// Empties the log and restarts it at `start_offset`, because the leader has nothing older.
    /// Otherwise like [`Self::truncate`].
    ///
    /// # Errors
    /// As [`Self::truncate`].
    pub async fn restart_at(self: &Rc<Self>, start_offset: i64) -> Result<(), TruncateError> {
        self.run_truncation(Truncation::BeginAt(start_offset.max(0)))
            .await
    }

    /// Like [`Self::restart_at`], when the leader has the older records only in the remote tier.
    /// They end after the end of this log.
    ///
    /// # Errors
    /// As [`Self::truncate`].
    pub async fn restart_after_tier(self: &Rc<Self>, tier: TierEnd) -> Result<(), TruncateError> {
        self.run_truncation(Truncation::AfterTier(Box::new(tier)))
            .await
    }

    /// Drops epochs without records: this broker may have gained and lost leadership without an
    /// append.
    fn forget_epochs_without_records(&self) {
        let state = &mut *self.state.borrow_mut();
        state.epochs.truncate_from_end(state.end_offset);
        state.epochs_saved = false;
    }

    /// Runs the truncation in its own task, so that cancellation cannot expose a half-truncated log
    /// to appends.
    async fn run_truncation(self: &Rc<Self>, truncation: Truncation) -> Result<(), TruncateError> {
        let (done, result) = async_channel::bounded(1);
        let log = Rc::clone(self);
        let pause = self.pause_appends();
        tasks::spawn(async move {
            let result = log.flush_and_truncate(truncation).await;
            drop(pause);
            let _caller_gone = done.send(result).await;
        })
        .detach();
        result
            .recv()
            .await
            .unwrap_or(Err(TruncateError::StorageFailed))
    }

    async fn flush_and_truncate(
        self: &Rc<Self>,
        truncation: Truncation,
    ) -> Result<(), TruncateError> {
        self.leave_journal().await?;
        let guard = self.lock_files(Scope::All).await;
        let _using = self.dir.enter()?;
        if self.state.borrow().failed {
            return Err(TruncateError::StorageFailed);
        }
        if let Truncation::EndBefore(end_offset) = truncation
            && end_offset > self.start_offset()
        {
            self.verify_before(self.truncation_offset(end_offset))
                .await?;
        }
        let truncate = async || {
            self.invalidate_files();
            guard.count_truncation();
            match self.truncate_files_when_there_is_space(truncation).await {
                Ok(state) => {
                    self.replace_state(state);
                    Ok(())
                }
                Err(error) => {
                    self.fail(&format!("truncation: {error}"));
                    Err(TruncateError::StorageFailed)
                }
            }
        };
        guard.replace_segments(truncate).await
    }

    /// Step 1. The checkpoint writes a recovery point for a log that is being truncated, so the
    /// journal keeps no note of it.
    pub(in crate::log) async fn leave_journal(&self) -> Result<(), TruncateError> {
        if !self.sync().await {
            return Err(TruncateError::StorageFailed);
        }
        if self.dir.exists() || self.size_bytes() > 0 {
            self.store.checkpoint().await?;
        }
        Ok(())
    }

    /// Retries on a full disk. The steps can safely be repeated from the first.
    async fn truncate_files_when_there_is_space(
        &self,
        truncation: Truncation,
    ) -> Result<State, OpenError> {
        loop {
            match self.truncate_files(&truncation).await {
                Err(OpenError::Io { path, source }) if is_full(&source) && !self.deleted.get() => {
                    let waited = self.store.wait_for_space().await;
                    waited.map_err(|source| OpenError::Io { path, source })?;
                }
                result => return result,
            }
        }
    }

    /// Steps 2 to 5.
    async fn truncate_files(&self, truncation: &Truncation) -> Result<State, OpenError> {
        let io = OpenError::io(&self.dir.path);
        self.store.forget_noted(&self.id).await.map_err(io)?;
        if let Truncation::EndBefore(end_offset) = *truncation
            && end_offset >= self.start_offset()
        {
            return self
                .truncate_segments(self.truncation_offset(end_offset))
                .await;
        }
        self.dir.ensure(&self.store).await.map_err(io)?;
        let (bases, _) = self.list_files().await.map_err(io)?;
        if !bases.is_empty() {
            self.truncate_segments(i64::MIN).await?;
        }
        let begun = match truncation {
            // For an offset within the remote tier, restart at the tier's start so that the tier is
            // not lost.
            Truncation::EndBefore(offset) => {
                self.begin_at(self.earliest_offset().min(*offset)).await
            }
            Truncation::BeginAt(offset) => self.begin_at(*offset).await,
            Truncation::AfterTier(tier) => self.start_after_tier(tier).await,
        };
        begun.map_err(io)?;
        self.load_before(i64::MAX).await
    }

    /// The offset at which the log can be truncated. A compacted segment is removed entirely: the
    /// journal is not replayed into it, so it cannot be appended to.
    fn truncation_offset(&self, end_offset: i64) -> i64 {
        let base = self.segment_base(end_offset);
        if base < self.offsets().gaps_below {
            base
        } else {
            end_offset
        }
    }

    /// Steps 3 to 5, for the batches that contain `end_offset` or a later offset.
    async fn truncate_segments(&self, end_offset: i64) -> Result<State, OpenError> {
        let io = OpenError::io(&self.dir.path);
        let before = self.offsets();
        let offsets = PartitionOffsets {
            first_dirty: before.first_dirty.min(end_offset.max(0)),
            gaps_below: before.gaps_below.min(end_offset.max(0)),
            ..before
        };
        // Recovery points before `gaps_below` are stale, because compaction has rewritten their
        // segments.
        let stays = |point: i64| (before.gaps_below..=end_offset).contains(&point);
        self.remove_points(stays).await.map_err(io)?;
        self.remove_indexes(offsets.gaps_below..before.gaps_below)
            .await
            .map_err(io)?;
        if offsets != before || end_offset < before.log_start {
            self.save_offsets(offsets).await.map_err(io)?;
        }
        let mut state = self.load_before(end_offset).await?;
        state.producers.keep_ages_of(&self.state.borrow().producers);
        Ok(state)
    }

    /// As [`list`], but waits for a descriptor: an error would take the log offline.
    async fn list_files(&self) -> io::Result<(Vec<i64>, Vec<i64>)> {
        let (ring, dir) = (&self.store.ring, &self.dir.path);
        ring.retry_on_shortage(async || list(ring, dir)).await
    }

    /// Removes recovery points, durably.
    async fn remove_points(&self, stays: impl Fn(i64) -> bool) -> io::Result<()> {
        let ring = &self.store.ring;
        let dir = &self.dir.path;
        let (_, points) = self.list_files().await?;
        for point in points.into_iter().filter(|point| !stays(*point)) {
            ring.unlink(&directory::snapshot_path(dir, point)).await?;
        }
        ring.sync_dir(dir).await
    }

    /// Durably removes the indexes of the segments that begin in a range. After step 4 the log ends
    /// at their first gap, which recovery takes for corruption if the segment has a complete index.
    async fn remove_indexes(&self, range: Range<i64>) -> io::Result<()> {
        if range.is_empty() {
            return Ok(());
        }
        let (ring, dir) = (&self.store.ring, &self.dir.path);
        let (bases, _) = self.list_files().await?;
        for base in bases.into_iter().filter(|base| range.contains(base)) {
            ring.unlink_if_there(&directory::index_path(dir, base))
                .await?;
        }
        ring.sync_dir(dir).await
    }

    /// Moves the start and end of an empty log. The order ensures that after a crash the log start
    /// offset is never before the recovery point, where records would appear to be missing.
    async fn begin_at(&self, start_offset: i64) -> io::Result<()> {
        let offsets = PartitionOffsets {
            log_start: start_offset,
            ..PartitionOffsets::default()
        };
        let is_later = start_offset > self.start_offset();
        if is_later {
            self.save_offsets(offsets).await?;
        }
        let point = RecoveryPoint::at_roll(start_offset);
        let ring = &self.store.ring;
        let dir = &self.dir.path;
        let path = directory::snapshot_path(dir, start_offset);
        let snapshot = snapshot::encode(&point, &Producers::default(), None);
        self.store.write_file(&path, &snapshot).await?;
        ring.sync_dir(dir).await?;
        for empty in self.list_files().await?.0 {
            unlink_segment(ring, dir, empty).await?;
        }
        self.remove_points(|point| point == start_offset).await?;
        if !is_later {
            self.save_offsets(offsets).await?;
        }
        Ok(())
    }

    /// Loads the log up to `end_offset`, and truncates the files there.
    async fn load_before(&self, end_offset: i64) -> Result<State, OpenError> {
        let config = self.config.get();
        let rules = LoadRules {
            index_interval_bytes: config.index_interval_bytes,
            producers_max: self.store.producers_max(),
            durable: DurableEnd::default(),
            end_offset,
        };
        loop {
            match load_state(&self.store, &self.dir.path, &rules).await {
                Err(OpenError::Io { source, .. }) if is_shortage(&source) => {
                    self.store.ring.wait_out_shortage(&source).await;
                }
                loaded => return loaded,
            }
        }
    }

    /// Replaces the in-memory state with the one loaded from the files.
    fn replace_state(self: &Rc<Self>, mut state: State) {
        let memory = state.memory_bytes();
        let before = {
            let current = &mut *self.state.borrow_mut();
            state.listed = current.listed;
            state.failed = current.failed;
            state.unsettled = std::mem::take(&mut current.unsettled);
            state.unsettled.truncate(state.end_offset);
            std::mem::replace(current, state)
        };
        self.store.memory.freed(before.memory_bytes());
        self.store.memory.taken(self, memory);
        self.store.producers_added(&self.id, self.producers_count());
        self.reset_watermarks();
        self.check_invariants();
    }
}
