//! The partitions that one shard owns and has opened, and those of others known to be open. Shell.
//!
//! A partition is opened when it is first asked for, so a broker with many partitions starts at
//! once. Whoever asks while it is being opened waits for the same opening. `known_open` spares the
//! question to the owner: appends to another shard's partition are only sent once it is open, and
//! then run there in the order sent.

use std::cell::RefCell;
use std::rc::Rc;
use std::task::{Poll, Waker};

use foldhash::{HashMap, HashSet};
use protocol::error_code::ErrorCode;
use protocol::types::Uuid;

use crate::partition::Partition;

/// A partition's identity: topics can be deleted and made again under the same name.
pub(crate) type PartitionId = (Uuid, i32);

#[derive(Debug)]
enum Entry {
    Opening(Vec<Waker>),
    Open(Rc<Partition>),
    Failed(Unopened),
}

/// Why a partition is not open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unopened {
    /// Its files are damaged or cannot be read: a restart may open it, or healing replaces them.
    UntilRestart,
    /// There was no space, no descriptor or no memory: the next request for it tries again.
    ForNow,
}

/// What a partition was when it was taken out.
#[derive(Clone)]
pub(crate) enum Removed {
    Open(Rc<Partition>),
    /// Whoever opens it gets it back from [`PartitionTable::settle`].
    Opening,
    Closed,
}

/// See the module.
#[derive(Debug, Default)]
pub(crate) struct PartitionTable {
    entries: RefCell<HashMap<PartitionId, Entry>>,
    known_open: RefCell<HashSet<PartitionId>>,
}

impl PartitionTable {
    /// The partition, if it is open here.
    pub(crate) fn get(&self, id: PartitionId) -> Option<Rc<Partition>> {
        match self.entries.borrow().get(&id) {
            Some(Entry::Open(partition)) => Some(Rc::clone(partition)),
            Some(Entry::Opening(_) | Entry::Failed(_)) | None => None,
        }
    }

    /// Every partition that is open here.
    pub(crate) fn all_open(&self) -> Vec<(PartitionId, Rc<Partition>)> {
        let entries = self.entries.borrow();
        let open = entries.iter().filter_map(|(id, entry)| match entry {
            Entry::Open(partition) => Some((*id, Rc::clone(partition))),
            Entry::Opening(_) | Entry::Failed(_) => None,
        });
        open.collect()
    }

    /// How many cannot be opened until a restart.
    pub(crate) fn failed(&self) -> usize {
        self.entries
            .borrow()
            .values()
            .filter(|it| matches!(it, Entry::Failed(Unopened::UntilRestart)))
            .count()
    }

    /// Notes that a partition is being opened; `false` when that is under way or done already.
    pub(crate) fn begin_opening(&self, id: PartitionId) -> bool {
        let mut entries = self.entries.borrow_mut();
        let begins = match entries.get(&id) {
            None | Some(Entry::Failed(Unopened::ForNow)) => true,
            Some(Entry::Opening(_) | Entry::Open(_) | Entry::Failed(Unopened::UntilRestart)) => {
                false
            }
        };
        if begins {
            entries.insert(id, Entry::Opening(Vec::new()));
        }
        begins
    }

    /// Whether it could not be opened for now.
    pub(crate) fn may_open_later(&self, id: PartitionId) -> bool {
        let entries = self.entries.borrow();
        matches!(entries.get(&id), Some(Entry::Failed(Unopened::ForNow)))
    }

    /// The partition, once its opening is over.
    ///
    /// # Errors
    /// `KAFKA_STORAGE_ERROR`: it could not be opened; see [`Unopened`] for how long.
    pub(crate) async fn opened(&self, id: PartitionId) -> Result<Rc<Partition>, ErrorCode> {
        std::future::poll_fn(|context| match self.entries.borrow_mut().get_mut(&id) {
            Some(Entry::Open(partition)) => Poll::Ready(Ok(Rc::clone(partition))),
            Some(Entry::Opening(waiters)) => {
                waiters.push(context.waker().clone());
                Poll::Pending
            }
            Some(Entry::Failed(_)) => Poll::Ready(Err(ErrorCode::KafkaStorageError)),
            None => Poll::Ready(Err(ErrorCode::UnknownTopicOrPartition)), // deleted meanwhile
        })
        .await
    }

    /// Ends an opening. Gives its result back when the topic was deleted meanwhile: the log is the caller's to
    /// delete.
    pub(crate) fn settle(
        &self,
        id: PartitionId,
        opened: Result<Rc<Partition>, Unopened>,
    ) -> Option<Result<Rc<Partition>, Unopened>> {
        let mut entries = self.entries.borrow_mut();
        let Some(entry) = entries.get_mut(&id) else {
            return Some(opened);
        };
        let settled = match opened {
            Ok(partition) => Entry::Open(partition),
            Err(unopened) => Entry::Failed(unopened),
        };
        if let Entry::Opening(waiters) = std::mem::replace(entry, settled) {
            waiters.into_iter().for_each(Waker::wake);
        }
        None
    }

    /// Takes a partition out, as its topic is deleted.
    pub(crate) fn remove(&self, id: PartitionId) -> Removed {
        self.known_open.borrow_mut().remove(&id);
        match self.entries.borrow_mut().remove(&id) {
            Some(Entry::Open(partition)) => Removed::Open(partition),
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
        matches!(
            entries.get(&id),
            Some(Entry::Failed(Unopened::UntilRestart))
        )
    }

    /// Whether nothing has tried to open a partition.
    pub(crate) fn is_untouched(&self, id: PartitionId) -> bool {
        !self.entries.borrow().contains_key(&id)
    }

    /// Takes an open partition offline, and returns it.
    pub(crate) fn take_offline(&self, id: PartitionId) -> Option<Rc<Partition>> {
        let partition = self.get(id)?;
        let offline = Entry::Failed(Unopened::UntilRestart);
        self.entries.borrow_mut().insert(id, offline);
        Some(partition)
    }

    /// Lets the next request open a partition that is offline.
    pub(crate) fn allow_opening(&self, id: PartitionId) {
        if self.is_offline(id) {
            self.entries.borrow_mut().remove(&id);
        }
    }

    pub(crate) fn is_known_open(&self, id: PartitionId) -> bool {
        self.known_open.borrow().contains(&id)
    }

    pub(crate) fn note_open(&self, id: PartitionId) {
        self.known_open.borrow_mut().insert(id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_that_a_shortage_kept_closed_is_opened_by_the_next_request() {
        let (table, id) = (PartitionTable::default(), (Uuid::ZERO, 0));
        assert!(table.begin_opening(id));
        assert!(!table.begin_opening(id), "it is being opened");
        assert!(table.settle(id, Err(Unopened::ForNow)).is_none());
        assert!(table.may_open_later(id));
        assert!(table.begin_opening(id));
        assert!(table.settle(id, Err(Unopened::UntilRestart)).is_none());
        assert!(!table.begin_opening(id) && !table.may_open_later(id));
    }
}
