//! The steps of a move on the shard that gets a replica. Shell.

use std::rc::Rc;
use std::sync::Arc;

use protocol::partition_id::PartitionId;
use runtime::tasks;

use super::source::ClosedReplica;
use crate::coordinator_runtime::image_since;
use crate::disks::assignment;
use crate::maintenance::high_watermarks;
use crate::partition::Partition;
use crate::partition::table::Removed;
use crate::shard::{Shard, delete_log};
use crate::{replication, tiering};

/// Takes the replica over. No shard has applied the images to it that came after the source's last one.
pub(super) async fn open(shard: Rc<Shard>, ClosedReplica { log, state }: ClosedReplica) {
    let id = state.id;
    let image = image_since(&shard, state.image.applied.offset).await;
    let Some(topic_before) = state.image.topic_by_id(id.topic_id) else {
        unreachable!("the topic of an open replica is in its shard's image");
    };
    for (disk, changes) in shard.disks.all.iter().zip(state.inventory) {
        if let Some((store, changes)) = disk.store().zip(changes) {
            store.adopt_inventory_changes(id, changes);
        }
    }
    shard.healing.allow_opening(id);
    shard.moves.arrived.update(|count| count + 1);
    let Some(topic) = image.topic_by_id(id.topic_id) else {
        let (shard, topic) = (Rc::clone(&shard), Arc::clone(topic_before));
        return tasks::spawn(delete_log(shard, topic, id.index, Removed::Closed)).detach();
    };
    shard.moves.set_owner(&shard, id, shard.index);
    (shard.moves.arrivals.borrow_mut()).insert(id, (log, state.leadership));
    high_watermarks::continue_from(&shard, id, state.checkpoint);
    tiering::replica_arrived(&shard, id);
    assignment::schedule_check(&shard, [id]);
    replication::partition_changed(&shard, topic, id.index, topic_before.partition(id.index));
    // A failure is logged, and handled as for any other replica.
    if shard.replica(id).await.is_ok() {
        shard.replication.fetchers.fetch_soon(id);
    }
}

/// Lets a partition that has just been opened continue where its former shard stopped, if it had one.
pub(crate) fn resume(shard: &Shard, id: PartitionId, partition: &Partition) {
    let arrival = shard.moves.arrivals.borrow_mut().remove(&id);
    if let Some((log, leadership)) = arrival
        && partition.log().resume(log)
        && let Some(leadership) = leadership
    {
        partition.continue_leading(leadership);
    }
}
