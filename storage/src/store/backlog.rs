//! Counts the appended bytes that wait for the disk. The journal does not bound them, because large appends bypass it, and
//! with relaxed durability no producer waits for them. Pure.

use std::cell::Cell;

/// A smaller backlog would leave a fast disk idle.
const BYTES_MIN: usize = 8 << 20;

#[derive(Debug)]
pub(crate) struct Backlog {
    /// Both count from the opening of the store.
    appended: Cell<u64>,
    written: Cell<u64>,
    pub(super) bytes_max: u64,
}

impl Backlog {
    pub(super) fn new(tail_bytes_max: usize) -> Self {
        Self {
            appended: Cell::new(0),
            written: Cell::new(0),
            bytes_max: tail_bytes_max.max(BYTES_MIN) as u64,
        }
    }

    /// The appended bytes that are neither part of a journal commit nor written to a segment.
    pub(super) fn bytes(&self) -> u64 {
        self.appended.get() - self.written.get()
    }

    /// How much must be written for the bytes that were appended so far to be within the limit.
    pub(super) fn ticket(&self) -> u64 {
        self.appended.get().saturating_sub(self.bytes_max)
    }

    pub(super) fn is_due(&self, ticket: u64) -> bool {
        self.written.get() >= ticket
    }

    pub(super) fn add(&self, bytes: u64) {
        self.appended.update(|appended| appended + bytes);
    }

    pub(super) fn remove(&self, bytes: u64) {
        debug_assert!(bytes <= self.bytes(), "only appended bytes are written");
        self.written.update(|written| written + bytes);
    }
}
