//! Removes replicas that were reassigned to other brokers. They stop serving immediately, and their logs are deleted
//! one at a time. Shell.
//!
//! The same replica may be assigned to this broker again at any time. It then starts empty, once nothing is left of the
//! old one: no files that a late deletion would remove, and no journal entries that a restart would replay. A log is
//! dropped from the journal before its files are deleted. Otherwise, after a crash between the two steps, recovery
//! would rebuild a log without its beginning and treat it as corrupt.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use metadata::image::TopicImage;
use protocol::partition_id::PartitionId;
use runtime::event::Event;
use storage::log::LogId;

use crate::disks::healing;
use crate::partition::table::Removed;
use crate::shard::{Shard, delete_log};

const RETRY_BACKOFF: Duration = Duration::from_secs(5);
/// The cost of freeing the memory of one log, in entries of long work.
const FREEING_COST: usize = 5;

/// The replicas of one shard that were reassigned and are not deleted yet.
#[derive(Default)]
pub(crate) struct Removals {
    replicas: RefCell<BTreeMap<PartitionId, Replica>>,
    /// Notified when replicas have been deleted.
    deleted: Event,
    is_deleting: Cell<bool>,
}

#[derive(Clone)]
struct Replica {
    topic: Arc<TopicImage>,
    open: Option<Removed>,
}

impl Replica {
    /// The id of its log, if that is open but offline.
    fn offline_log(&self) -> Option<LogId> {
        let Some(Removed::Open(partition)) = &self.open else {
            return None;
        };
        let log = partition.log();
        log.has_failed().then(|| log.id().clone())
    }

    fn begin_deletion(&self) {
        if let Some(Removed::Open(partition)) = &self.open {
            partition.log().begin_deletion();
        }
    }
}

impl Removals {
    pub(crate) fn contains(&self, id: PartitionId) -> bool {
        self.replicas.borrow().contains_key(&id)
    }

    /// Waits until any earlier replica of the partition is completely deleted.
    pub(crate) async fn until_deleted(&self, id: PartitionId) {
        self.deleted.until(|| !self.contains(id)).await;
    }

    /// Stops all writes to the replicas of a deleted topic, because a new topic may reuse its name immediately.
    pub(crate) fn topic_deleted(&self, topic: &TopicImage) {
        let replicas = self.replicas.borrow();
        for (_, replica) in
            replicas.range(PartitionId::new(topic.id, 0)..=PartitionId::new(topic.id, i32::MAX))
        {
            replica.begin_deletion();
        }
    }

    /// Schedules the deletion of a replica that is no longer assigned to this broker.
    pub(crate) fn add(&self, shard: &Rc<Shard>, topic: &Arc<TopicImage>, index: i32) {
        let id = PartitionId::new(topic.id, index);
        if self.contains(id) {
            return;
        }
        let partition = shard.partitions.get(id);
        let open = partition.map(|_| shard.partitions.remove(id));
        let topic = Arc::clone(topic);
        self.replicas
            .borrow_mut()
            .insert(id, Replica { topic, open });
        if !self.is_deleting.replace(true) {
            runtime::tasks::spawn(delete_all(Rc::clone(shard))).detach();
        }
    }
}

async fn delete_all(shard: Rc<Shard>) {
    let removals = &shard.replication.removals;
    while !removals.replicas.borrow().is_empty() && !shard.stop.is_requested() {
        let mut replicas = removals.replicas.borrow().clone();
        // The first checkpoint completes their files. The second drops what the first recorded about them.
        empty_journal(&shard).await;
        let offline: Vec<_> = replicas.values().filter_map(Replica::offline_log).collect();
        replicas.values().for_each(Replica::begin_deletion);
        empty_journal(&shard).await;
        for (id, Replica { topic, open }) in &replicas {
            let removed = match open {
                Some(removed) => removed.clone(),
                None => {
                    // an open may be in progress
                    let _opened = shard.partitions.opened(*id).await;
                    shard.partitions.remove(*id)
                }
            };
            delete_log(Rc::clone(&shard), Arc::clone(topic), id.index, removed).await;
        }
        // on a full disk, the checkpoint may only succeed now
        empty_journal(&shard).await;
        if let Err(error) = forget_offline(&shard, &offline).await {
            tracing::warn!(
                "failed to drop the salvaged journal entries of reassigned replicas, which cannot return until that succeeds: {error}"
            );
            for id in &offline {
                replicas.remove(&id.partition_id());
            }
            runtime::tasks::sleep(RETRY_BACKOFF).await;
        }
        (removals.replicas.borrow_mut()).retain(|id, _| !replicas.contains_key(id));
        removals.deleted.notify();
        let mut pieces = shard.long_work.pieces();
        for replica in replicas {
            pieces.spend(FREEING_COST).await;
            drop(replica);
        }
    }
    removals.is_deleting.set(false);
}

/// Drops what offline logs leave behind after their deletion: salvaged journal entries, and their recorded fault.
async fn forget_offline(shard: &Rc<Shard>, offline: &[LogId]) -> io::Result<()> {
    if !offline.is_empty() {
        healing::detach_salvaged_entries(shard, offline.to_vec()).await?;
    }
    for id in offline {
        shard.healing.clear_fault(id);
    }
    Ok(())
}

async fn empty_journal(shard: &Shard) {
    for store in shard.disks.stores() {
        if let Err(error) = store.checkpoint().await {
            tracing::warn!(
                "failed to checkpoint the journal; it still has entries of reassigned replicas: {error}"
            );
        }
    }
}
