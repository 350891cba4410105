//! Deleted logs leave the store's lists, and with them the memory: the journal need not be written out for them.
//! Each look goes through all lists, so there is one for several deletions. Shell.

use std::rc::{Rc, Weak};

use super::Store;
use crate::log::Log;

/// Deleted logs may stay in the lists until they are this part of all.
const PART_OF_ALL: usize = 16;

impl Store {
    /// A log that the journal has nothing of goes to another store.
    pub(crate) fn let_go(&self, log: &Rc<Log>) {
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
        if count * PART_OF_ALL < self.logs.borrow().len() {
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
