//! Notifies the fetches that watch a log when its offsets move. Pure.
//!
//! A watcher is notified once and then forgotten, so an append costs nothing for a watcher that has not looked at the
//! log since the previous one.

use std::cell::{Cell, RefCell};
use std::rc::Weak;

/// The receiver of a notification.
pub trait Watcher {
    /// Called in the middle of a change to the log, so it must not use the log.
    fn log_changed(&self);
}

/// The offsets that a watcher depends on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Interest {
    /// The log start offset, the last stable offset and the high watermark.
    Committed,
    /// Those, and the log end offset.
    Appended,
}

type List = RefCell<Vec<Weak<dyn Watcher>>>;

/// The watchers of one log.
#[derive(Debug, Default)]
pub struct Watchers {
    of_committed: List,
    of_appended: List,
    interruptions: Cell<u64>,
}

impl Watchers {
    /// Notifies `watcher` of the next change.
    pub fn add(&self, interest: Interest, watcher: Weak<dyn Watcher>) {
        let list = match interest {
            Interest::Committed => &self.of_committed,
            Interest::Appended => &self.of_appended,
        };
        list.borrow_mut().push(watcher);
    }

    /// Forgets the watchers that have been dropped.
    pub fn remove_dropped(&self) {
        for list in [&self.of_committed, &self.of_appended] {
            list.borrow_mut()
                .retain(|watcher| watcher.strong_count() > 0);
        }
    }

    /// Notifies all watchers of a change that the offsets do not show, such as a new leader epoch.
    pub fn interrupt(&self) {
        self.interruptions.update(|count| count + 1);
        self.committed_moved();
    }

    /// The number of calls to [`Self::interrupt`]. A reader compares it to detect an interruption during its read.
    pub fn interruptions(&self) -> u64 {
        self.interruptions.get()
    }

    pub(in crate::log) fn committed_moved(&self) {
        notify(&self.of_committed);
        notify(&self.of_appended);
    }

    pub(in crate::log) fn log_end_moved(&self) {
        notify(&self.of_appended);
    }
}

#[inline]
fn notify(list: &List) {
    if !list.borrow().is_empty() {
        notify_each(list);
    }
}

// One at a time and outside the borrow: a notification may drop a watcher.
#[inline(never)]
fn notify_each(list: &List) {
    let next = || list.borrow_mut().pop();
    for watcher in std::iter::from_fn(next).filter_map(|watcher| watcher.upgrade()) {
        watcher.log_changed();
    }
}

#[cfg(test)]
mod tests {
    use std::rc::Rc;

    use super::*;

    impl Watcher for Cell<u32> {
        fn log_changed(&self) {
            self.update(|count| count + 1);
        }
    }

    fn watch(watchers: &Watchers, interest: Interest) -> Rc<Cell<u32>> {
        let count = Rc::new(Cell::new(0));
        watchers.add(interest, Rc::<Cell<u32>>::downgrade(&count));
        count
    }

    #[test]
    fn a_watcher_is_notified_once_of_what_it_depends_on() {
        let watchers = Watchers::default();
        let consumer = watch(&watchers, Interest::Committed);
        let follower = watch(&watchers, Interest::Appended);
        watchers.log_end_moved();
        assert_eq!((consumer.get(), follower.get()), (0, 1));
        let other_follower = watch(&watchers, Interest::Appended);
        watchers.committed_moved();
        watchers.interrupt();
        let counts = [consumer, follower, other_follower].map(|count| count.get());
        assert_eq!(counts, [1, 1, 1]);
        assert_eq!(watchers.interruptions(), 1);
    }

    #[test]
    fn dropped_watchers_are_removed() {
        let watchers = Watchers::default();
        let _kept = watch(&watchers, Interest::Committed);
        drop(watch(&watchers, Interest::Committed));
        watchers.remove_dropped();
        assert_eq!(watchers.of_committed.borrow().len(), 1);
    }
}
