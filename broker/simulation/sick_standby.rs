//! Checks what the controller makes of a broker's request to put its sick replicas on standby.

use metadata::image::{ClusterImage, ConfigResource, TopicImage};
use protocol::partition_id::PartitionId;

use super::world::World;

const ISR_SIZE_MIN: usize = 2;

/// `before` and `after` differ only by the records of that request.
pub(crate) fn check(world: &World, before: &ClusterImage, after: &ClusterImage) {
    for topic in after.topics.iter() {
        for (index, partition) in (0..).zip(&topic.partitions) {
            let former = before.partition(PartitionId::new(topic.id, index)).unwrap();
            if partition.isr.len() >= former.isr.len() {
                continue;
            }
            world.coverage.count("sick replicas that left the ISR");
            if partition.isr.len() < ISR_SIZE_MIN.max(min_isr(after, topic)) {
                let detail = format!("{} {index}: {partition:?}", topic.name);
                world.report("StandbyKeepsMinIsr", detail);
            }
        }
    }
}

fn min_isr(image: &ClusterImage, topic: &TopicImage) -> usize {
    let resource = ConfigResource::topic(&topic.name);
    let value = image.configs.value(&resource, "min.insync.replicas");
    value.map_or(1, |text| text.parse().unwrap())
}
