//! Replicas that the metadata has moved to other brokers: out of service at once, their logs deleted one after the other.
//! Shell.
//!
//! The same replica may come back at any time. It begins anew then, when nothing is left of the one before: no files that a
//! late deletion would take, and nothing in the journal that a start would replay. The journal lets go of a log before its
//! files go: after a crash in between, a start would make a log without a beginning of it, and take that for damaged.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use runtime::event::Event;

use crate::metadata::image::TopicImage;
use crate::partition::table::{PartitionId, Removed};
use crate::shard::{Shard, delete_log};

/// See the module.
#[derive(Default)]
pub(crate) struct Leaving {
    replicas: RefCell<BTreeMap<PartitionId, Replica>>,
    /// Notified when some are gone.
    gone: Event,
    is_deleting: Cell<bool>,
}

#[derive(Clone)]
struct Replica {
    topic: Arc<TopicImage>,
    open: Option<Removed>,
}

impl Replica {
    fn begin_deletion(&self) {
        if let Some(Removed::Open(partition)) = &self.open {
            partition.log().begin_deletion();
        }
    }
}

impl Leaving {
    pub(crate) fn contains(&self, id: PartitionId) -> bool {
        self.replicas.borrow().contains_key(&id)
    }

    /// Returns when nothing is left of a replica that was here before.
    pub(crate) async fn until_gone(&self, id: PartitionId) {
        self.gone.until(|| !self.contains(id)).await;
    }

    /// Nothing more is written of a topic that is deleted: the next one may take its name at once.
    pub(crate) fn topic_deleted(&self, topic: &TopicImage) {
        let replicas = self.replicas.borrow();
        for (_, replica) in replicas.range((topic.id, 0)..=(topic.id, i32::MAX)) {
            replica.begin_deletion();
        }
    }

    /// A partition has no replica here any more.
    pub(crate) fn add(&self, shard: &Rc<Shard>, topic: &Arc<TopicImage>, index: i32) {
        let id = (topic.id, index);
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
    let leaving = &shard.replication.leaving;
    while !leaving.replicas.borrow().is_empty() && !shard.stop.is_requested() {
        let replicas = leaving.replicas.borrow().clone();
        // the first checkpoint makes their files whole, the second drops what the first has noted of them
        empty_journal(&shard).await;
        replicas.values().for_each(Replica::begin_deletion);
        empty_journal(&shard).await;
        for (id, Replica { topic, open }) in &replicas {
            let removed = match open {
                Some(removed) => removed.clone(),
                None => {
                    // it may be being opened
                    let _opened = shard.partitions.opened(*id).await;
                    shard.partitions.remove(*id)
                }
            };
            delete_log(Rc::clone(&shard), Arc::clone(topic), id.1, removed).await;
        }
        // a full disk may have room for it only now
        empty_journal(&shard).await;
        (leaving.replicas.borrow_mut()).retain(|id, _| !replicas.contains_key(id));
        leaving.gone.notify();
    }
    leaving.is_deleting.set(false);
}

async fn empty_journal(shard: &Shard) {
    for store in shard.disks.stores() {
        if let Err(error) = store.checkpoint().await {
            tracing::warn!("the journal still has replicas that have moved away: {error}");
        }
    }
}
