//! Removes deleted logs from the store's lists, which frees their memory without a checkpoint. A
//! purge scans all lists, so it is done once for several deletions. Shell.

use std::rc::{Rc, Weak};

use super::Store;
use crate::log::Log;

/// The lists are purged when one in this many logs is deleted.
const PURGE_ONE_IN: usize = 16;

impl Store {
    /// Unregisters a log that moves to another store. The journal must have no entries of it.
    pub(crate) fn unregister(&self, log: &Rc<Log>) {
        let is_kept = |other: &Weak<Log>| other.as_ptr() != Rc::as_ptr(log);
        self.logs.borrow_mut().retain(is_kept);
        self.memory.retain(is_kept);
        self.to_flush
            .borrow_mut()
            .retain(|other| !Rc::ptr_eq(other, log));
    }

    /// Notes that a log is deleted.
    pub(crate) fn note_deleted(&self) {
        let count = self.deleted_count.get() + 1;
        if count * PURGE_ONE_IN < self.logs.borrow().len() {
            self.deleted_count.set(count);
            return;
        }
        self.deleted_count.set(0);
        let is_kept = |log: &Weak<Log>| log.upgrade().is_some_and(|log| !log.is_deleted());
        self.logs.borrow_mut().retain(is_kept);
        self.memory.retain(is_kept);
        let is_kept = |log: &Rc<Log>| !log.is_deleted();
        self.dirty.borrow_mut().retain(is_kept);
        self.to_flush.borrow_mut().retain(is_kept);
    }
}
