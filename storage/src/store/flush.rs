//! Flushes whole pages from the tails to the segments, one large write at a time and as late as
//! possible. It does not sync; checkpoints do. Shell.

use std::rc::{Rc, Weak};

use super::{Events, Purpose, Store, wait_for_work};
use crate::log::Log;

/// Runs flushes until the store is dropped.
pub(super) async fn run(store: Weak<Store>, events: Rc<Events>) {
    let has_work = |store: &Store| !store.to_flush.borrow().is_empty();
    while let Some(store) = wait_for_work(&store, &events.flush, has_work).await {
        let next = store.to_flush.borrow_mut().pop_front();
        if let Some(log) = next
            && let Some((segment_base, write)) = log.take_flush()
        {
            if log.write_pages(segment_base, &write, Purpose::Flush).await {
                // The log may have more pages by now.
                store.list_for_flush(&log);
            }
            store.memory.release();
        }
    }
}

impl Store {
    /// Schedules a flush of a log. The log tracks whether it is already listed.
    pub(crate) fn list_for_flush(&self, log: &Rc<Log>) {
        if self.failed.get() {
            return;
        }
        self.to_flush.borrow_mut().push_back(Rc::clone(log));
        self.events.flush.notify();
    }
}
