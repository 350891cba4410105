//! Names a partition's leader and its address to a client that has sent its request to another broker (KIP-951). Pure.

use std::collections::BTreeSet;

use metadata::image::ClusterImage;
use protocol::addressing::{LeaderHint, NodeEndpoint};
use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;

/// The leader and its epoch, if the error sends the client there. The id is -1 for a partition without a leader.
pub(crate) fn leader_hint(
    image: &ClusterImage,
    id: PartitionId,
    error: ErrorCode,
) -> Option<LeaderHint> {
    if ![ErrorCode::NotLeaderOrFollower, ErrorCode::FencedLeaderEpoch].contains(&error) {
        return None;
    }
    let partition = image.partition(id)?;
    Some(LeaderHint {
        leader_id: partition.leader,
        leader_epoch: partition.leader_epoch,
    })
}

/// The address of each unfenced broker that the hints name, once.
pub(crate) fn node_endpoints(
    image: &ClusterImage,
    listener: &str,
    hints: &[LeaderHint],
) -> Vec<NodeEndpoint> {
    if hints.is_empty() {
        return Vec::new();
    }
    let leaders: BTreeSet<i32> = hints.iter().map(|hint| hint.leader_id).collect();
    let endpoints = leaders.into_iter().filter_map(|node_id| {
        let broker = image
            .brokers
            .get(&node_id)
            .filter(|broker| !broker.fenced)?;
        let endpoint = broker.endpoint(listener)?;
        Some(NodeEndpoint {
            node_id,
            host: endpoint.host.clone(),
            port: endpoint.port.into(),
            rack: broker.rack.clone(),
        })
    });
    endpoints.collect()
}
