//! The log directories that `AlterReplicaLogDirs` has chosen for replicas that this broker does not have yet. As in
//! Kafka, a restart forgets them. Shell.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use metadata::delta::ImageChange;
use metadata::topic_names;

use super::Disks;
use crate::shard::Shard;
use crate::shard::owners::on_owners;

/// A request may name partitions that never come.
const REPLICAS_MAX: usize = 10_000;

/// A topic's name and a partition.
type Replica = (Arc<str>, i32);

/// The index of each replica's directory. Every shard has a copy, because any of them may get the replica.
pub(super) type Requested = RefCell<BTreeMap<Replica, usize>>;

pub(crate) async fn remember(shard: &Rc<Shard>, choices: Vec<(&str, i32, usize)>) {
    if choices.is_empty() || shard.disks.all.len() == 1 {
        return;
    }
    if choices.len() + shard.disks.requested.borrow().len() > REPLICAS_MAX {
        tracing::warn!(
            "the requested log directories of only {REPLICAS_MAX} future replicas are kept"
        );
    }
    let choices: Arc<[(Replica, usize)]> = choices
        .into_iter()
        .filter(|(topic, ..)| topic_names::validate(topic).is_ok())
        .map(|(topic, partition, dir_index)| ((topic.into(), partition), dir_index))
        .take(REPLICAS_MAX)
        .collect();
    let shards = (0..shard.mailbox.lanes().shards()).map(|index| (index, Arc::clone(&choices)));
    on_owners(shard, shards, insert).await;
}

async fn insert(shard: Rc<Shard>, choices: Arc<[(Replica, usize)]>) -> Vec<()> {
    let mut requested = shard.disks.requested.borrow_mut();
    while requested.len() + choices.len() > REPLICAS_MAX {
        requested.pop_first();
    }
    requested.extend(choices.iter().cloned());
    Vec::new()
}

/// The index of the requested directory, if it takes new replicas.
pub(super) fn directory(disks: &Disks, topic: &Arc<str>, partition: i32) -> Option<usize> {
    let dir_index = *disks
        .requested
        .borrow()
        .get(&(Arc::clone(topic), partition))?;
    let disk = &disks.all[dir_index];
    (disk.store().is_some() && !disk.dir.is_cordoned()).then_some(dir_index)
}

/// Forgets the replicas whose directory the controller has recorded.
pub(super) fn image_changed(shard: &Shard, change: &ImageChange) {
    let mut requested = shard.disks.requested.borrow_mut();
    if requested.is_empty() {
        return;
    }
    for (topic, index) in &change.partitions_changed {
        let directory = topic
            .partition(*index)
            .and_then(|partition| partition.directory(shard.settings.node_id));
        if directory.is_some_and(|id| shard.disks.with_id(id).is_some()) {
            requested.remove(&(Arc::clone(&topic.name), *index));
        }
    }
}
