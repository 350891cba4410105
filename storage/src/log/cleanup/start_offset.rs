//! Advances the log start offset, for `DeleteRecords` and retention. Shell.

use std::io;

use runtime::ring::FileOptions;
use thiserror::Error;

use crate::log::file_changes::Scope;
use crate::log::partition_offsets::PartitionOffsets;
use crate::log::{Log, directory, is_full};

/// Why the log start offset could not be advanced.
#[derive(Debug, Error)]
pub enum StartOffsetError {
    /// Kafka's `OFFSET_OUT_OF_RANGE`: the offset is beyond the high watermark, or negative.
    #[error("offset outside {start}..={end}")]
    OutOfRange { start: i64, end: i64 },
    #[error("the partition's offsets cannot be written: {0}")]
    Io(#[from] io::Error),
    #[error("a write or sync failed, a restart is needed")]
    StorageFailed,
}

impl Log {
    /// Deletes all records before `offset`: makes it the log start offset, unless that is higher
    /// already, and returns the log start offset as it is then. This is `DeleteRecords`; the
    /// offset may be anything up to the high watermark, the middle of a batch
    /// too.
    ///
    /// On return the new start is durable, even across `kill -9` or a power failure, and
    /// [`Self::earliest_offset`] returns it. Later reads below it are out of range; reads in flight
    /// continue. Leader epochs that ended before it are removed. As in Kafka, producer state is
    /// kept even if its batches are gone. Segments wholly below it are deleted by the next
    /// retention check or the next open.
    ///
    /// # Errors
    /// The offset is not in the log, or the new start could not be made durable. Any I/O error
    /// other than a full disk takes the log offline, because it is unknown which start is on disk.
    pub async fn advance_start_offset(&self, offset: i64) -> Result<i64, StartOffsetError> {
        self.advance_starts(offset, offset).await
    }

    /// Like [`Self::advance_start_offset`], but keeps `earliest..offset` in the remote tier.
    pub(in crate::log) async fn advance_starts(
        &self,
        earliest: i64,
        offset: i64,
    ) -> Result<i64, StartOffsetError> {
        self.check_new_start(offset)?;
        // A crash must not leave a relaxed log with its end inside a batch, or without the state of its producers.
        if self.synced_offset() < offset && !self.sync().await {
            return Err(StartOffsetError::StorageFailed);
        }
        let _guard = self.lock_files(Scope::Offsets).await;
        let start = self.earliest_offset();
        self.check_new_start(offset)?;
        let earliest = earliest.max(start);
        let offset = offset.max(self.start_offset());
        let offsets = PartitionOffsets {
            log_start: offset,
            tier_start: (earliest < offset).then_some(earliest),
            ..self.offsets()
        };
        if offsets == self.offsets() {
            return Ok(start);
        }
        self.save_offsets(offsets).await?;
        // If the log went offline meanwhile, keep its last visible state: its watermarks no longer
        // move.
        self.check_may_start_later()?;
        let mut state = self.state.borrow_mut();
        state.start_offset = offset;
        state.tier_start = offsets.tier_start;
        state.epochs.truncate_from_start(earliest);
        state.epochs_saved = false;
        drop(state);
        self.watchers.committed_moved();
        self.advance_last_stable();
        Ok(earliest)
    }

    fn check_new_start(&self, offset: i64) -> Result<(), StartOffsetError> {
        self.check_may_start_later()?;
        let (start, end) = (self.earliest_offset(), self.high_watermark.get());
        if offset < 0 || offset > end {
            return Err(StartOffsetError::OutOfRange { start, end });
        }
        Ok(())
    }

    fn check_may_start_later(&self) -> Result<(), StartOffsetError> {
        if self.state.borrow().failed || self.store.is_failed() || self.deleted.get() {
            return Err(StartOffsetError::StorageFailed);
        }
        Ok(())
    }

    /// Durably updates the partition's compaction offsets. The caller has locked the offsets.
    pub(in crate::log) async fn change_offsets(
        &self,
        change: impl FnOnce(&mut PartitionOffsets),
    ) -> io::Result<()> {
        let mut offsets = self.offsets();
        change(&mut offsets);
        self.save_offsets(offsets).await?;
        let mut state = self.state.borrow_mut();
        state.first_dirty = offsets.first_dirty;
        state.gaps_below = offsets.gaps_below;
        Ok(())
    }

    pub(in crate::log) fn offsets(&self) -> PartitionOffsets {
        let state = self.state.borrow();
        PartitionOffsets {
            log_start: state.start_offset,
            first_dirty: state.first_dirty,
            gaps_below: state.gaps_below,
            tier_start: state.tier_start,
        }
    }

    /// Makes the offsets durable. The caller has locked them.
    pub(in crate::log) async fn save_offsets(&self, offsets: PartitionOffsets) -> io::Result<()> {
        let mut saved = self.replace_offsets(offsets).await;
        if saved.as_ref().is_err_and(is_full) {
            self.store.release_last_reserve();
            saved = self.replace_offsets(offsets).await;
        }
        match &saved {
            Err(error) if !is_full(error) && !self.deleted.get() => {
                self.fail(&format!("write of {}: {error}", directory::OFFSETS_FILE));
            }
            Ok(()) | Err(_) => {}
        }
        saved
    }

    async fn replace_offsets(&self, offsets: PartitionOffsets) -> io::Result<()> {
        let _using = self.dir.enter()?;
        self.dir.ensure(&self.store).await?;
        let path = self.dir.path.join(directory::OFFSETS_FILE);
        let ring = &self.store.ring;
        self.store.write_file(&path, offsets.to_text()).await?;
        ring.sync_dir(&self.dir.path).await?;
        // Sync the file too. Just after a file system failure, xfs reports a directory sync as
        // successful although the new name is lost; a file sync reports the error.
        let file = ring.open(&path, FileOptions::READ).await?;
        ring.sync_all(&file).await
    }
}
