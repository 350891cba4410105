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
    pub(in crate::metrics) fn update(
        &mut self,
        image: &ClusterImage,
        node_id: i32,
        has_failed_directory: bool,
    ) -> usize {
        let lookup = |id: &PartitionId| image.partition(*id);
        let can_catch_up = |partition: &&PartitionImage| {
            // The replicas of a replaced disk are offline too, until they are assigned to the new one.
            let has_failed = has_failed_directory && !image.is_replica_online(partition, node_id);
            partition.leader != NO_LEADER && !has_failed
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

#[cfg(test)]
mod tests {
    use metadata::delta;
    use metadata::image::directories::LOST;
    use metadata::records::MetadataRecord;
    use protocol::messages::metadata::{PartitionRecord, TopicRecord};
    use protocol::types::Uuid;

    use super::*;

    #[test]
    fn an_offline_replica_is_waited_for_unless_a_directory_has_failed() {
        let topic_id = Uuid::from_u128(1_000);
        let name = "t".to_owned();
        let records = [
            MetadataRecord::Topic(TopicRecord { name, topic_id }),
            MetadataRecord::Partition(PartitionRecord {
                topic_id,
                partition_id: 0,
                replicas: vec![1, 2],
                directories: vec![Uuid::from_u128(1_001), LOST],
                isr: vec![1],
                leader: 1,
                ..PartitionRecord::default()
            }),
        ];
        let image = delta::after(&ClusterImage::empty("".into()), &records).unwrap();
        let mut catch_up = CatchUp::default();
        assert_eq!(catch_up.update(&image, 2, false), 1);
        assert_eq!(catch_up.update(&image, 2, true), 0);
    }
}
