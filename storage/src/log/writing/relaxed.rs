//! Ends the delay of a relaxed log's commit (`store::deferred`). Shell.

use crate::log::Log;

impl Log {
    /// The first offset that is not on disk. Only in a relaxed log can it be below [`Self::durable`].
    pub fn synced_offset(&self) -> i64 {
        self.state.borrow().committed_offset
    }

    /// Only records of the partition's current leader epoch are committed from memory. Every later leader has those, so
    /// after a crash they can be told from a former leader's diverging records. Records of an earlier epoch could not.
    pub fn set_leader_epoch(&self, epoch: i32) {
        self.leader_epoch.set(epoch);
        let mut state = self.state.borrow_mut();
        state.earlier_epochs_offset = state.relaxed_offset;
        drop(state);
        self.commit_deferred();
    }

    /// Whether records of an earlier leader epoch are only in memory. The high watermark waits for them.
    pub fn has_unsynced_epochs(&self) -> bool {
        let state = self.state.borrow();
        state.committed_offset < state.earlier_epochs_offset
    }

    /// Waits until all records that were appended so far are on disk, and returns false if the log has failed.
    pub async fn sync(&self) -> bool {
        self.commit_deferred();
        let end_offset = self.end_offset();
        let is_over =
            || self.has_failed() || self.synced_offset() >= end_offset.min(self.end_offset());
        self.changed.until(is_over).await;
        !self.has_failed()
    }

    /// Called when the store has taken the log off its list of deferred logs.
    pub(crate) fn on_delay_elapsed(&self) {
        self.state.borrow_mut().listed.deferred = false;
        self.commit_deferred();
    }

    /// Puts the records that are only in memory into the next commit.
    pub fn commit_deferred(&self) {
        let listed = &mut self.state.borrow_mut().listed;
        if listed.deferred_bytes > 0
            && let Some(log) = self.this.upgrade()
        {
            self.store.list_for_commit(&log, listed);
        }
    }
}
