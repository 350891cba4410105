//! The logs that the next checkpoint visits, and their journal notes. A note is an entry without data that records how far
//! a log's segments are synced when the checkpoint wrote no recovery point. It is committed before the journal releases
//! the log's entries. Shell.
//!
//! A log with a note still has an entry in the journal, so it stays dirty and the next checkpoint visits it again.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use super::Store;
use crate::journal::space::NOTE_BYTES;
use crate::log::{Log, QueuedFor};

/// The logs with entries in the live part of the journal.
#[derive(Debug, Default)]
pub(super) struct DirtyLogs {
    pub(super) logs: RefCell<Vec<Rc<Log>>>,
    /// The number of logs in the checkpoint that is in progress.
    in_checkpoint: Cell<usize>,
    /// Notes that are not durable yet.
    waiting_notes: Cell<usize>,
}

impl DirtyLogs {
    pub(super) fn add(&self, log: &Rc<Log>, listed: &mut QueuedFor) {
        if !std::mem::replace(&mut listed.dirty, true) {
            self.logs.borrow_mut().push(Rc::clone(log));
        }
    }

    /// Lists a log again that a checkpoint has taken, unless an append already has.
    pub(super) fn add_again(&self, log: Rc<Log>) {
        if log.set_dirty() {
            self.logs.borrow_mut().push(log);
        }
    }

    /// Takes the logs at the start of a checkpoint.
    pub(super) fn take(&self) -> Vec<Rc<Log>> {
        let logs = self.logs.take();
        self.in_checkpoint.set(logs.len());
        logs
    }

    /// Logs that may have a note in the next checkpoint: the journal keeps room for it.
    pub(super) fn notes_max(&self) -> usize {
        self.logs.borrow().len() + self.in_checkpoint.get()
    }

    /// Records that `count` notes are durable.
    pub(super) fn notes_written(&self, count: usize) {
        self.waiting_notes.update(|waiting| waiting - count);
    }
}

impl Store {
    /// Queues a log's note for the next commit.
    pub(crate) fn note(&self, log: &Rc<Log>, listed: &mut QueuedFor) {
        self.dirty.waiting_notes.update(|waiting| waiting + 1);
        self.pending.bytes.update(|bytes| bytes + NOTE_BYTES);
        self.list_for_commit(log, listed);
    }

    /// Whether the journal has room for a note of each log that has entries in it.
    pub(crate) fn takes_notes(&self) -> bool {
        self.journal.space().takes_notes(self.dirty.notes_max())
    }

    /// The most bytes of one log that startup may have to scan.
    pub(crate) fn unsaved_bytes_max(&self) -> u64 {
        let logs = self.dirty.notes_max();
        self.journal.space().unsaved_bytes_max(logs)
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
        let noted = || self.failed.get() || self.dirty.waiting_notes.get() == 0;
        self.events.room.until(noted).await;
        self.dirty.in_checkpoint.set(0);
    }
}
