//! Tracks the replicas that have not been in the ISR since this broker started, for the readiness probe. Pure.
//!
//! A replica that has been in sync once is forgotten, so that a slow follower or a reassignment does not take a running
//! broker away from its clients.

use metadata::image::{ClusterImage, NO_LEADER, PartitionImage};
use protocol::partition_id::PartitionId;

#[derive(Debug, Default)]
pub(in crate::metrics) struct CatchUp {
    /// `None` before the first image.
    pending: Option<Vec<PartitionId>>,
}

impl CatchUp {
    /// Returns how many replicas are still catching up. One that cannot, because its partition has no leader or its log
    /// directory has failed, does not count for as long as that lasts.
    pub(in crate::metrics) fn update(&mut self, image: &ClusterImage, node_id: i32) -> usize {
        let lookup = |id: &PartitionId| image.topic_by_id(id.topic_id)?.partition(id.index);
        let can_catch_up = |partition: &&PartitionImage| {
            partition.leader != NO_LEADER && image.is_replica_online(partition, node_id)
        };
        let pending = self
            .pending
            .get_or_insert_with(|| out_of_sync(image, node_id));
        pending.retain(|id| lookup(id).is_some_and(|partition| is_out_of_sync(partition, node_id)));
        pending
            .iter()
            .filter_map(lookup)
            .filter(can_catch_up)
            .count()
    }
}

fn out_of_sync(image: &ClusterImage, node_id: i32) -> Vec<PartitionId> {
    let mut ids = Vec::new();
    for topic in image.topics.iter() {
        let partitions = (0..).zip(&topic.partitions);
        let behind = partitions.filter(|(_, partition)| is_out_of_sync(partition, node_id));
        ids.extend(behind.map(|(index, _)| PartitionId::new(topic.id, index)));
    }
    ids
}

fn is_out_of_sync(partition: &PartitionImage, node_id: i32) -> bool {
    partition.replicas.contains(&node_id)
        && !partition.adding_replicas.contains(&node_id)
        && !partition.isr.contains(&node_id)
}
