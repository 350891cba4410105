//! A follower gives up what its leader does not have: the log is cut, or begins anew. Shell.
//!
//! A start refuses a log that has less than was durable once, and several files remember that. So these forget it first, each
//! durably, before the segments get shorter:
//! 1. Everything is written to the segments, and the journal lets go of it.
//! 2. The inventory lists the partition anew: what the last start noted of it does not count any more.
//! 3. Recovery points behind the new end go.
//! 4. The partition's offsets say nothing of compaction behind the new end.
//! 5. The log is loaded as an open does it, but only up to the new end. That cuts the files and writes a recovery point.
//!
//! A stop between any two steps, or within one, leaves the old log or the front of it.

use std::io;
use std::rc::Rc;

use runtime::tasks;
use thiserror::Error;

use crate::log::disk::write_file;
use crate::log::open::{LoadRules, load_state};
use crate::log::partition_dir::{list, unlink_segment};
use crate::log::partition_offsets::PartitionOffsets;
use crate::log::producers::Producers;
use crate::log::snapshot::{self, RecoveryPoint};
use crate::log::state::State;
use crate::log::tail_scan::DurableEnd;
use crate::log::tiered::TierEnd;
use crate::log::{Log, OpenError, directory, is_full};

/// Why a log was not truncated.
#[derive(Debug, Error)]
pub enum TruncateError {
    /// It is as it was, and another try may succeed.
    #[error("the log cannot be written out: {0}")]
    Io(#[from] io::Error),
    #[error("a write or sync failed, a restart is needed")]
    StorageFailed,
}

/// What becomes of a log.
#[derive(Debug)]
enum Cut {
    /// Batches that reach this offset go.
    EndBefore(i64),
    /// Everything goes, and the log begins at this offset.
    BeginAt(i64),
    /// Everything goes, and the log goes on behind what the remote tier has.
    Behind(Box<TierEnd>),
}

impl Log {
    /// Removes every batch that holds an offset from `end_offset` on, durably: the log ends at or before it then. Returns the
    /// new end. Producers, open transactions, aborted transactions, leader epochs, timestamps and watermarks are those of the
    /// shorter log.
    ///
    /// Only the follower's fetcher calls this, and it appends nothing meanwhile: such appends are refused. The truncation goes
    /// on when the future is dropped.
    ///
    /// # Errors
    /// The log cannot be written out first, or a file cannot be cut, which fences the log.
    pub async fn truncate(self: &Rc<Self>, end_offset: i64) -> Result<i64, TruncateError> {
        if end_offset >= self.end_offset() {
            self.forget_epochs_without_records();
            return Ok(self.end_offset());
        }
        self.cut(Cut::EndBefore(end_offset.max(0))).await?;
        Ok(self.end_offset())
    }

    /// Drops everything and begins anew at an offset, because the leader has nothing older: an empty log whose start and end
    /// are `start_offset`. Otherwise as [`Self::truncate`].
    ///
    /// # Errors
    /// As [`Self::truncate`].
    pub async fn restart_at(self: &Rc<Self>, start_offset: i64) -> Result<(), TruncateError> {
        self.cut(Cut::BeginAt(start_offset.max(0))).await
    }

    /// The same where the leader has the older records in the remote tier only. They end behind the end of this log.
    ///
    /// # Errors
    /// As [`Self::truncate`].
    pub async fn restart_behind(self: &Rc<Self>, tier: TierEnd) -> Result<(), TruncateError> {
        self.cut(Cut::Behind(Box::new(tier))).await
    }

    /// Whether records are there that are about to go.
    pub fn is_truncating(&self) -> bool {
        self.truncating.get() > 0
    }

    /// Returns when no truncation is under way.
    pub async fn until_truncated(&self) {
        self.changed.until(|| !self.is_truncating()).await;
    }

    /// This broker may have become the leader and lost that before it appended anything.
    fn forget_epochs_without_records(&self) {
        let state = &mut *self.state.borrow_mut();
        state.epochs.truncate_from_end(state.end_offset);
        state.epochs_saved = false;
    }

    /// In a task of its own: half a truncation must not be left to somebody who appends.
    async fn cut(self: &Rc<Self>, cut: Cut) -> Result<(), TruncateError> {
        let (done, result) = async_channel::bounded(1);
        let log = Rc::clone(self);
        self.truncating.set(self.truncating.get() + 1);
        tasks::spawn(async move {
            let cut = log.write_out_and_cut(cut).await;
            log.truncating.set(log.truncating.get() - 1);
            log.changed.notify();
            let _nobody_waits = done.send(cut).await;
        })
        .detach();
        result
            .recv()
            .await
            .unwrap_or(Err(TruncateError::StorageFailed))
    }

    async fn write_out_and_cut(self: &Rc<Self>, cut: Cut) -> Result<(), TruncateError> {
        self.leave_journal().await?;
        let _maintenance = self.maintenance.acquire().await;
        let _saving = self.saving_offsets.acquire().await;
        let _using = self.dir.enter()?;
        if self.state.borrow().failed {
            return Err(TruncateError::StorageFailed);
        }
        self.swapping.set(true);
        self.truncations.set(self.truncations.get() + 1);
        let state = self.cut_files_when_there_is_space(cut).await;
        let done = match state {
            Ok(state) => {
                self.take_over(state);
                Ok(())
            }
            Err(error) => {
                self.fail(&format!("truncation: {error}"));
                Err(TruncateError::StorageFailed)
            }
        };
        self.swaps.set(self.swaps.get() + 1);
        self.swapping.set(false);
        self.changed.notify();
        done
    }

    /// Step 1. A checkpoint makes a recovery point of a log that is being truncated, so the journal notes nothing of it.
    pub(super) async fn leave_journal(&self) -> Result<(), TruncateError> {
        let is_committed = || {
            let state = self.state.borrow();
            state.failed || state.committed_offset == state.end_offset
        };
        self.changed.until(is_committed).await;
        if self.state.borrow().failed {
            return Err(TruncateError::StorageFailed);
        }
        if self.dir.exists() || self.size_bytes() > 0 {
            self.store.checkpoint().await?;
        }
        Ok(())
    }

    /// The steps may be taken again from the first on.
    async fn cut_files_when_there_is_space(&self, cut: Cut) -> Result<State, OpenError> {
        loop {
            match self.cut_files(&cut).await {
                Err(OpenError::Io { path, source }) if is_full(&source) => {
                    let waited = self.store.wait_for_space().await;
                    waited.map_err(|source| OpenError::Io { path, source })?;
                }
                cut => return cut,
            }
        }
    }

    /// Steps 2 to 5.
    async fn cut_files(&self, cut: &Cut) -> Result<State, OpenError> {
        let dir = &self.dir.path;
        let io = |source| OpenError::Io {
            path: dir.clone(),
            source,
        };
        self.store.forget_noted(&self.id).await.map_err(io)?;
        if let Cut::EndBefore(end_offset) = *cut
            && end_offset >= self.start_offset()
        {
            return self.cut_segments(self.cut_place(end_offset)).await;
        }
        self.dir.ensure(&self.store).await.map_err(io)?;
        let (bases, _) = list(&self.store.ring, dir).map_err(io)?;
        if !bases.is_empty() {
            self.cut_segments(i64::MIN).await?;
        }
        let begun = match cut {
            // from within the tier it goes back to where that begins, or it would forget the tier
            Cut::EndBefore(offset) => self.begin_at(self.earliest_offset().min(*offset)).await,
            Cut::BeginAt(offset) => self.begin_at(*offset).await,
            Cut::Behind(tier) => self.begin_behind(tier).await,
        };
        begun.map_err(io)?;
        self.load_before(i64::MAX).await
    }

    /// Where the log may be cut. A compacted segment goes as a whole: the journal adds nothing to it, so it cannot be
    /// appended to.
    fn cut_place(&self, end_offset: i64) -> i64 {
        let state = self.state.borrow();
        let segment = &state.segments[state.segment_of(end_offset)];
        if segment.base_offset < state.gaps_below {
            segment.base_offset
        } else {
            end_offset
        }
    }

    /// Steps 3 to 5, for what reaches an offset.
    async fn cut_segments(&self, end_offset: i64) -> Result<State, OpenError> {
        let io = |source| OpenError::Io {
            path: self.dir.path.clone(),
            source,
        };
        let before = self.offsets();
        let offsets = PartitionOffsets {
            first_dirty: before.first_dirty.min(end_offset.max(0)),
            gaps_below: before.gaps_below.min(end_offset.max(0)),
            ..before
        };
        // compaction has changed what lies around those before the gaps
        let stays = |point: i64| (before.gaps_below..=end_offset).contains(&point);
        self.remove_points(stays).await.map_err(io)?;
        if offsets != before || end_offset < before.log_start {
            self.save_offsets(offsets).await.map_err(io)?;
        }
        self.load_before(end_offset).await
    }

    /// Removes recovery points, durably.
    async fn remove_points(&self, stays: impl Fn(i64) -> bool) -> io::Result<()> {
        let (ring, dir) = (&self.store.ring, &self.dir.path);
        let (_, points) = list(ring, dir)?;
        for point in points.into_iter().filter(|point| !stays(*point)) {
            ring.unlink(&directory::snapshot_path(dir, point)).await?;
        }
        ring.sync_dir(dir).await
    }

    /// Moves the start and the end of a log that has no records. Whatever a stop leaves, the offsets do not say that it begins
    /// before its recovery point: records would be missing there.
    async fn begin_at(&self, start_offset: i64) -> io::Result<()> {
        let offsets = PartitionOffsets {
            log_start: start_offset,
            ..PartitionOffsets::default()
        };
        let is_later = start_offset > self.start_offset();
        if is_later {
            self.save_offsets(offsets).await?;
        }
        let point = RecoveryPoint {
            end_offset: start_offset,
            segment_base: start_offset,
            position: 0,
        };
        let (ring, pool, dir) = (&self.store.ring, &self.store.pool, &self.dir.path);
        let path = directory::snapshot_path(dir, start_offset);
        let snapshot = snapshot::encode(&point, &Producers::default());
        write_file(ring, pool, &path, &snapshot).await?;
        ring.sync_dir(dir).await?;
        for empty in list(ring, dir)?.0 {
            unlink_segment(ring, dir, empty).await?;
        }
        self.remove_points(|point| point == start_offset).await?;
        if !is_later {
            self.save_offsets(offsets).await?;
        }
        Ok(())
    }

    /// What the files hold before an offset; they hold nothing else then.
    async fn load_before(&self, end_offset: i64) -> Result<State, OpenError> {
        let config = self.config.get();
        let rules = LoadRules {
            index_interval_bytes: config.index_interval_bytes,
            producers_max: config.producers_max,
            durable: DurableEnd::default(),
            end_offset,
        };
        load_state(&self.store, &self.dir.path, &rules).await
    }

    /// The log is what its files are now.
    fn take_over(self: &Rc<Self>, mut state: State) {
        let memory = state.memory_bytes();
        let before = {
            let current = &mut *self.state.borrow_mut();
            state.listed = current.listed;
            state.failed = current.failed;
            state.unsettled = std::mem::take(&mut current.unsettled);
            state.unsettled.truncate(state.end_offset);
            std::mem::replace(current, state)
        };
        self.store.memory_given_back(before.memory_bytes());
        self.store.memory_taken(self, memory);
        self.reset_watermarks();
    }
}
