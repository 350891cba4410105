//! The high watermark: the minimum of the durable offset and the offset that the other replicas
//! have reached. Shell only because it wakes waiting tasks.

use crate::high_watermarks::Committed;
use crate::log::Log;
use runtime::watermark::Watermark;

impl Log {
    /// The log end offset. Followers read up to it, whether the data is durable or not.
    pub fn appended(&self) -> &Watermark {
        &self.appended
    }

    /// First offset that is not durable on this broker yet. In a relaxed log, records in memory count too.
    pub fn durable(&self) -> &Watermark {
        &self.durable
    }

    /// The first uncommitted offset. Consumers must not see records from it on, and they must not
    /// be deleted.
    pub fn high_watermark(&self) -> &Watermark {
        &self.high_watermark
    }

    /// Sets the offset that the other replicas have reached. The high watermark is the minimum of
    /// this and the durable offset, and never moves back. `i64::MAX`, the value after [`Log::open`]
    /// and [`Log::create`], means that there is no other replica to wait for.
    pub fn set_replicated(&self, offset: i64) {
        self.replicated.set(offset);
        self.advance_high_watermark();
    }

    /// Resets the high watermark and the last stable offset to the log start offset. Called right
    /// after opening a replicated log, when it is not yet known what is committed;
    /// [`Self::set_replicated`] raises them again.
    pub fn forget_high_watermark(&self) {
        let start_offset = self.start_offset();
        self.replicated.set(start_offset);
        self.high_watermark.reset(start_offset);
        self.stable.reset(start_offset);
    }

    /// The high watermark as a checkpoint records it. A crash does not leave the log below it.
    pub fn high_watermark_checkpoint(&self) -> Committed {
        self.checkpoint_at(self.high_watermark.get().min(self.synced_offset()))
    }

    /// The checkpoint for a high watermark at this offset.
    pub fn checkpoint_at(&self, high_watermark: i64) -> Committed {
        Committed {
            leader_epoch: self.epoch_of(high_watermark - 1).unwrap_or(-1),
            high_watermark,
        }
    }

    /// Whether the log ends before the offset or the leader epoch of a checkpoint.
    pub fn ends_before(&self, checkpoint: Committed) -> bool {
        self.end_offset() < checkpoint.high_watermark
            || self
                .latest_epoch()
                .is_some_and(|latest| latest < checkpoint.leader_epoch)
    }

    /// After [`Self::forget_high_watermark`]: raises the high watermark to a checkpoint, as far as the log still has the records
    /// that were committed then.
    pub fn restore_high_watermark(&self, checkpoint: Committed) {
        let epoch = checkpoint.leader_epoch;
        let has_epoch = {
            let state = self.state.borrow();
            let mut starts = state.epochs.starts().iter();
            starts.any(|start| start.epoch == epoch)
        };
        if has_epoch && let Some((_, epoch_end)) = self.end_offset_for_epoch(epoch) {
            let committed = checkpoint.high_watermark.min(epoch_end);
            self.set_replicated(committed.max(self.high_watermark.get()));
        }
    }

    /// Records that everything before `end_offset` is durable on this broker.
    pub(super) fn advance_durable(&self, end_offset: i64) {
        self.durable.advance(end_offset);
        self.advance_high_watermark();
    }

    fn advance_high_watermark(&self) {
        let stored = if self.has_unsynced_epochs() {
            self.synced_offset()
        } else {
            self.durable.get()
        };
        let committed = stored.min(self.replicated.get());
        if committed > self.high_watermark.get() {
            self.watchers.committed_moved();
        }
        self.high_watermark.advance(committed);
        self.advance_last_stable();
    }

    /// Resets the watermarks after a truncation, when the whole log is durable. A task that waits
    /// for a truncated offset keeps waiting until the log reaches it again.
    pub(super) fn reset_watermarks(&self) {
        let start = self.start_offset();
        let end = self.end_offset();
        self.appended.reset(end);
        self.durable.reset(end);
        if self.replicated.get() < i64::MAX {
            self.replicated.set(self.replicated.get().clamp(start, end));
        }
        let high_watermark = self.high_watermark.get().clamp(start, end);
        self.high_watermark.reset(high_watermark);
        let stable = self.state.borrow().last_stable_offset(high_watermark);
        self.stable.reset(stable);
        self.watchers.interrupt();
    }
}
