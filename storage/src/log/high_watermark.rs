//! Up to where a log is committed: the least of what is durable here and what the other replicas have. Shell only in that it
//! wakes who waits.

use crate::high_watermarks::Committed;
use crate::log::Log;
use runtime::watermark::Watermark;

impl Log {
    /// First offset that no record has yet. Followers read up to here, durable or not.
    pub fn appended(&self) -> &Watermark {
        &self.appended
    }

    /// First offset that is not durable on this broker yet.
    pub fn durable(&self) -> &Watermark {
        &self.durable
    }

    /// First offset that is not committed yet: consumers must not see it, and nothing from it on may be deleted.
    pub fn high_watermark(&self) -> &Watermark {
        &self.high_watermark
    }

    /// Says up to where the other replicas have the log: the high watermark is the least of this and the durable end.
    /// Never moves the high watermark back. `i64::MAX`, the value after [`Log::open`] and [`Log::create`]: there is no other
    /// replica that counts.
    pub fn set_replicated(&self, offset: i64) {
        self.replicated.set(offset);
        self.advance_high_watermark();
    }

    /// For a log that has other replicas, right after it was opened: what is committed is not known yet. The high watermark
    /// and the last stable offset go back to the log's start, and [`Self::set_replicated`] raises them.
    pub fn forget_high_watermark(&self) {
        let start_offset = self.start_offset();
        self.replicated.set(start_offset);
        self.high_watermark.reset(start_offset);
        self.stable.reset(start_offset);
    }

    /// The high watermark as a checkpoint records it.
    pub fn high_watermark_checkpoint(&self) -> Committed {
        let high_watermark = self.high_watermark.get();
        Committed {
            leader_epoch: self.epoch_of(high_watermark - 1).unwrap_or(-1),
            high_watermark,
        }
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

    /// Everything before an offset is durable here.
    pub(super) fn advance_durable(&self, end_offset: i64) {
        self.durable.advance(end_offset);
        self.advance_high_watermark();
    }

    fn advance_high_watermark(&self) {
        let committed = self.durable.get().min(self.replicated.get());
        self.high_watermark.advance(committed);
        self.advance_last_stable();
    }

    /// The log has another start or end after a truncation, and all of it is durable. Whoever waits for an offset that is gone
    /// waits until it is there again.
    pub(super) fn reset_watermarks(&self) {
        let (start, end) = (self.start_offset(), self.end_offset());
        self.appended.reset(end);
        self.durable.reset(end);
        if self.replicated.get() < i64::MAX {
            self.replicated.set(self.replicated.get().clamp(start, end));
        }
        let high_watermark = self.high_watermark.get().clamp(start, end);
        self.high_watermark.reset(high_watermark);
        let stable = self.state.borrow().last_stable_offset(high_watermark);
        self.stable.reset(stable);
    }
}
