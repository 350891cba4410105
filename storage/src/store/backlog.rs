//! Bounds the appended bytes that wait for the disk. The journal does not, because large appends bypass it, and with
//! relaxed durability no producer waits for them. Shell.
//!
//! A caller waits only for bytes that were appended before it arrived, so clients and followers cannot starve each other.

use std::cell::Cell;

use super::Store;
use crate::units::to_usize;

/// A smaller backlog would leave a fast disk idle.
const BYTES_MIN: usize = 8 << 20;

#[derive(Debug, Default)]
pub(super) struct Backlog {
    /// Both count from the opening of the store.
    appended: Cell<u64>,
    written: Cell<u64>,
}

impl Store {
    /// The appended bytes that are neither part of a journal commit nor written to a segment.
    pub fn unwritten_bytes(&self) -> usize {
        to_usize(self.backlog.appended.get() - self.backlog.written.get())
    }

    /// Waits until the bytes that were appended so far are within the limit, or the store has failed.
    pub async fn wait_for_backlog(&self) {
        self.wait_for_backlog_or(|| false).await;
    }

    pub(super) async fn wait_for_backlog_or(&self, is_rejected: impl Fn() -> bool) {
        let due = self
            .backlog
            .appended
            .get()
            .saturating_sub(self.backlog_bytes_max());
        let is_over = || self.backlog.written.get() >= due || self.failed.get() || is_rejected();
        if !is_over() {
            self.events.room.until(is_over).await;
        }
    }

    pub(super) fn backlog_bytes_max(&self) -> u64 {
        self.options.tail_bytes_max.max(BYTES_MIN) as u64
    }

    pub(super) fn add_to_backlog(&self, bytes: u64) {
        self.backlog.appended.update(|appended| appended + bytes);
    }

    pub(crate) fn remove_from_backlog(&self, bytes: u64) {
        self.backlog.written.update(|written| written + bytes);
        self.events.room.notify();
    }
}
