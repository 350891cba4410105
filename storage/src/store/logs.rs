//! The open logs of a store. Deleted logs are removed from all its lists, which frees their memory without a checkpoint. A
//! purge scans all lists, so it is done once for several deletions. Shell.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};

use super::Store;
use crate::log::Log;

/// The lists are purged when one in this many logs is deleted.
const PURGE_ONE_IN: usize = 16;

#[derive(Debug, Default)]
pub(super) struct Logs {
    all: RefCell<Vec<Weak<Log>>>,
    /// Logs deleted since the lists were last purged.
    deleted_count: Cell<usize>,
}

impl Logs {
    /// Every log that is still open.
    pub(super) fn open(&self) -> Vec<Rc<Log>> {
        self.all.borrow().iter().filter_map(Weak::upgrade).collect()
    }
}

impl Store {
    pub(crate) fn register(&self, log: &Rc<Log>) {
        let mut logs = self.logs.all.borrow_mut();
        if logs.len() == logs.capacity() {
            logs.retain(|log| log.strong_count() > 0);
        }
        logs.push(Rc::downgrade(log));
        drop(logs);
        self.producers_added(log.id(), log.producers_count());
    }

    /// The approximate number of open logs.
    pub fn logs_count(&self) -> usize {
        self.logs.all.borrow().len()
    }

    /// Unregisters a log that moves to another store. The journal must have no entries of it.
    pub(crate) fn unregister(&self, log: &Log) {
        self.retain_logs(|other| !std::ptr::eq(other, log));
    }

    /// Notes that a log is deleted.
    pub(crate) fn note_deleted(&self) {
        let count = &self.logs.deleted_count;
        count.update(|count| count + 1);
        if count.get() * PURGE_ONE_IN >= self.logs_count() {
            count.set(0);
            self.retain_logs(|log| !log.is_deleted());
            self.dirty.logs.borrow_mut().retain(|log| !log.is_deleted());
        }
    }

    fn retain_logs(&self, is_kept: impl Fn(&Log) -> bool) {
        let is_open_and_kept = |log: &Weak<Log>| log.upgrade().is_some_and(|log| is_kept(&log));
        self.logs.all.borrow_mut().retain(is_open_and_kept);
        self.memory.retain(is_open_and_kept);
        self.to_flush.borrow_mut().retain(|log| is_kept(log));
    }
}
