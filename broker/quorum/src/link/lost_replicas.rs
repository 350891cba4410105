//! Whether a broker came back without a disk that held replicas. It then registers as after an unclean shutdown, and
//! the broker's `disks::healing` replicates them again. Pure.

use metadata::image::ClusterImage;
use metadata::image::directories::{LOST, MIGRATING, UNASSIGNED, aliases};
use protocol::types::Uuid;

/// Whether an in-sync or eligible replica of a replicated partition is assigned to a directory that this broker
/// no longer has.
pub(super) fn has_lost_records(image: &ClusterImage, node_id: i32, online: &[Uuid]) -> bool {
    let is_gone = |directory: Uuid| {
        ![MIGRATING, UNASSIGNED, LOST].contains(&directory)
            && !aliases(directory).iter().any(|id| online.contains(id))
    };
    let mut partitions = image.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.any(|partition| {
        partition.replicas.len() > 1
            && (partition.isr.contains(&node_id) || partition.elr.contains(&node_id))
            && partition.directory(node_id).is_some_and(is_gone)
    })
}
