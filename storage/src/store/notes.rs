//! Journal notes. A note is an entry without data that records how far a log's segments are synced
//! when the checkpoint wrote no recovery point. It is committed before the journal releases the
//! log's entries. Shell.
//!
//! A log with a note still has an entry in the journal, so it stays dirty and the next checkpoint
//! visits it again.

use std::cell::Cell;
use std::rc::Rc;

use super::Store;
use crate::journal::space::NOTE_BYTES;
use crate::log::{Log, QueuedFor};

/// Counters for the notes of the current checkpoint.
#[derive(Debug, Default)]
pub(super) struct Notes {
    /// Notes that are not durable yet.
    waiting: Cell<usize>,
    /// The number of logs in the checkpoint that is in progress.
    in_checkpoint: Cell<usize>,
}

impl Store {
    /// Queues a log's note for the next commit.
    pub(crate) fn note(&self, log: &Rc<Log>, listed: &mut QueuedFor) {
        self.notes.waiting.set(self.notes.waiting.get() + 1);
        self.pending_bytes
            .set(self.pending_bytes.get() + NOTE_BYTES);
        self.list_for_commit(log, listed);
    }

    /// Whether the journal has room for a note of each log that has entries in it.
    pub(crate) fn takes_notes(&self) -> bool {
        self.journal.takes_notes(self.noted_at_most())
    }

    /// The most bytes of one log that startup may have to scan.
    pub(crate) fn unsaved_bytes_max(&self) -> u64 {
        self.journal.unsaved_bytes_max(self.noted_at_most())
    }

    /// Logs that may have a note in the next checkpoint: the journal keeps room for it.
    pub(super) fn noted_at_most(&self) -> usize {
        self.dirty.borrow().len() + self.notes.in_checkpoint.get()
    }

    /// Takes the dirty logs at the start of a checkpoint.
    pub(super) fn take_dirty(&self) -> Vec<Rc<Log>> {
        let logs = self.dirty.take();
        self.notes.in_checkpoint.set(logs.len());
        logs
    }

    /// Records that `count` notes are durable.
    pub(super) fn notes_written(&self, count: usize) {
        self.notes.waiting.set(self.notes.waiting.get() - count);
    }

    /// Queues the notes of a checkpoint's logs together, because a commit for each would fill the
    /// journal with padding. Waits until all are durable or the store has failed.
    pub(super) async fn note_all(&self, logs: &[Rc<Log>]) {
        if self.failed.get() {
            return; // a failed store commits nothing more
        }
        for log in logs {
            log.queue_note();
        }
        let noted = || self.failed.get() || self.notes.waiting.get() == 0;
        self.events.room.until(noted).await;
        self.notes.in_checkpoint.set(0);
    }
}
