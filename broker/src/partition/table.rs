//! The partitions that one shard owns and has opened, and those of any shard that are known to be open.
//! Shell.
//!
//! A partition is opened on first use, so a broker with many partitions starts immediately. Concurrent requests wait
//! for the same open.

use std::cell::RefCell;
use std::rc::Rc;
use std::task::{Poll, Waker};

use foldhash::HashMap;
use protocol::partition_id::PartitionId;

use super::known_open::KnownOpen;
use crate::partition::Partition;
use crate::partition::activities::Activities;

#[derive(Debug)]
enum Entry {
    Opening(Vec<Waker>),
    Open(Rc<Partition>),
    Failed(OpenFailure),
}

/// Why a partition is not open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OpenFailure {
    /// Its files are corrupt or unreadable. A restart may open it, or healing replaces the files.
    Offline,
    /// Disk space, file descriptors or memory ran out. The next request for it tries again.
    Retriable,
}

/// The state of a partition when it was removed from the table.
#[derive(Clone)]
pub(crate) enum Removed {
    Open(Rc<Partition>),
    /// The task that is opening it gets it back from [`PartitionTable::finish_opening`].
    Opening,
    Closed,
}

/// The state of each partition that this shard has tried to open.
#[derive(Debug, Default)]
pub(crate) struct PartitionTable {
    entries: RefCell<HashMap<PartitionId, Entry>>,
    pub(crate) known_open: RefCell<KnownOpen>,
    pub(crate) activities: Activities,
}

impl PartitionTable {
    /// The partition, if it is open here.
    pub(crate) fn get(&self, id: PartitionId) -> Option<Rc<Partition>> {
        match self.entries.borrow().get(&id) {
            Some(Entry::Open(partition)) => Some(Rc::clone(partition)),
            Some(Entry::Opening(_) | Entry::Failed(_)) | None => None,
        }
    }

    /// Every partition that is open here, in the order of their ids so that the simulation is reproducible.
    pub(crate) fn all_open(&self) -> Vec<(PartitionId, Rc<Partition>)> {
        let entries = self.entries.borrow();
        let open = entries.iter().filter_map(|(id, entry)| match entry {
            Entry::Open(partition) => Some((*id, Rc::clone(partition))),
            Entry::Opening(_) | Entry::Failed(_) => None,
        });
        let mut open: Vec<_> = open.collect();
        open.sort_unstable_by_key(|(id, _)| *id);
        open
    }

    /// The number of partitions that are offline until a restart.
    pub(crate) fn failed(&self) -> usize {
        self.entries
            .borrow()
            .values()
            .filter(|entry| matches!(entry, Entry::Failed(OpenFailure::Offline)))
            .count()
    }

    /// Marks a partition as being opened. Returns `false` if it is already being opened, open or offline.
    pub(crate) fn begin_opening(&self, id: PartitionId) -> bool {
        let mut entries = self.entries.borrow_mut();
        let begins = match entries.get(&id) {
            None | Some(Entry::Failed(OpenFailure::Retriable)) => true,
            Some(Entry::Opening(_) | Entry::Open(_) | Entry::Failed(OpenFailure::Offline)) => false,
        };
        if begins {
            entries.insert(id, Entry::Opening(Vec::new()));
        }
        begins
    }

    /// Whether the last attempt to open the partition failed with a retriable error.
    pub(crate) fn may_open_later(&self, id: PartitionId) -> bool {
        let entries = self.entries.borrow();
        matches!(
            entries.get(&id),
            Some(Entry::Failed(OpenFailure::Retriable))
        )
    }

    /// Waits while the partition is being opened. Returns `None` if that fails, or it is removed meanwhile.
    pub(crate) async fn opened(&self, id: PartitionId) -> Option<Rc<Partition>> {
        std::future::poll_fn(|context| match self.entries.borrow_mut().get_mut(&id) {
            Some(Entry::Open(partition)) => Poll::Ready(Some(Rc::clone(partition))),
            Some(Entry::Opening(waiters)) => {
                waiters.push(context.waker().clone());
                Poll::Pending
            }
            Some(Entry::Failed(_)) | None => Poll::Ready(None),
        })
        .await
    }

    /// Stores the result of an open and wakes the waiters. If the topic was deleted in the meantime, it returns the
    /// result instead, and the caller must delete the log.
    pub(crate) fn finish_opening(
        &self,
        id: PartitionId,
        opened: Result<Rc<Partition>, OpenFailure>,
    ) -> Option<Result<Rc<Partition>, OpenFailure>> {
        let mut entries = self.entries.borrow_mut();
        let Some(entry) = entries.get_mut(&id) else {
            return Some(opened);
        };
        let finished = match opened {
            Ok(partition) => Entry::Open(partition),
            Err(failure) => Entry::Failed(failure),
        };
        if let Entry::Opening(waiters) = std::mem::replace(entry, finished) {
            waiters.into_iter().for_each(Waker::wake);
        }
        None
    }

    /// Removes a partition from the table, for example because its topic is deleted.
    pub(crate) fn remove(&self, id: PartitionId) -> Removed {
        self.forget_known_open(id);
        match self.entries.borrow_mut().remove(&id) {
            Some(Entry::Open(partition)) => {
                partition.log().watchers().interrupt();
                Removed::Open(partition)
            }
            Some(Entry::Opening(waiters)) => {
                waiters.into_iter().for_each(Waker::wake);
                Removed::Opening
            }
            Some(Entry::Failed(_)) | None => Removed::Closed,
        }
    }

    /// Whether a partition is not open and no request will open it.
    pub(crate) fn is_offline(&self, id: PartitionId) -> bool {
        let entries = self.entries.borrow();
        matches!(entries.get(&id), Some(Entry::Failed(OpenFailure::Offline)))
    }

    /// Whether nothing has tried to open a partition.
    pub(crate) fn is_untouched(&self, id: PartitionId) -> bool {
        !self.entries.borrow().contains_key(&id)
    }

    /// Takes an open partition offline, and returns it.
    pub(crate) fn take_offline(&self, id: PartitionId) -> Option<Rc<Partition>> {
        let partition = self.get(id)?;
        self.forget_known_open(id);
        let offline = Entry::Failed(OpenFailure::Offline);
        self.entries.borrow_mut().insert(id, offline);
        partition.log().watchers().interrupt();
        Some(partition)
    }

    /// Lets the next request open a partition that is offline.
    pub(crate) fn allow_opening(&self, id: PartitionId) {
        if self.is_offline(id) {
            self.entries.borrow_mut().remove(&id);
        }
    }

    pub(crate) fn forget_known_open(&self, id: PartitionId) {
        self.known_open.borrow_mut().remove(id);
    }
}

#[cfg(test)]
mod tests {
    use protocol::types::Uuid;

    use super::*;

    #[test]
    fn after_a_retriable_failure_the_next_request_opens_the_partition() {
        let (table, id) = (PartitionTable::default(), PartitionId::new(Uuid::ZERO, 0));
        assert!(table.begin_opening(id));
        assert!(!table.begin_opening(id), "it is being opened");
        assert!(
            table
                .finish_opening(id, Err(OpenFailure::Retriable))
                .is_none()
        );
        assert!(table.may_open_later(id));
        assert!(table.begin_opening(id));
        assert!(
            table
                .finish_opening(id, Err(OpenFailure::Offline))
                .is_none()
        );
        assert!(!table.begin_opening(id) && !table.may_open_later(id));
    }
}
