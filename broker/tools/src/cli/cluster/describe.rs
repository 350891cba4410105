//! Fetches the state of a cluster: brokers, quorum, reassignments and partitions. Shell.

use std::time::Duration;

use client::ResponseError;
use metadata::image::METADATA_TOPIC;
use protocol::messages::describe_cluster_request::DescribeClusterRequest;
use protocol::messages::describe_quorum_request::{
    DescribeQuorumRequest, PartitionData, TopicData,
};
use protocol::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;
use protocol::messages::metadata_request::MetadataRequest;

use super::state::{ClusterState, Quorum};
use crate::cluster::Cluster;

const BROKER_ENDPOINTS: i8 = 1;
/// Timeout for requests that need the active controller, since there may be none.
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(5);

/// # Errors
/// Fails if no broker responds.
pub(super) fn describe_cluster(cluster: &mut Cluster) -> anyhow::Result<ClusterState> {
    let request = DescribeClusterRequest {
        endpoint_type: BROKER_ENDPOINTS,
        include_fenced_brokers: true,
        ..Default::default()
    };
    let described = cluster.call_with_failover(&request)?;
    ResponseError::check(described.error_code)?;
    let quorum = describe_quorum(cluster)?;
    let mut reassignments = None;
    if quorum.is_some() {
        let request = ListPartitionReassignmentsRequest {
            topics: None,
            ..Default::default()
        };
        reassignments = cluster.call_with_timeout(&request, CONTROLLER_TIMEOUT)?;
    }
    // Metadata is fetched after the reassignments, so that one that completes in between appears as
    // completed.
    let all_topics = MetadataRequest {
        topics: None,
        ..Default::default()
    };
    let metadata = cluster.call_with_failover(&all_topics)?;
    Ok(ClusterState {
        quorum,
        ..ClusterState::new(&described, &metadata, &reassignments.unwrap_or_default())
    })
}

/// Returns `None` if the quorum has no leader.
fn describe_quorum(cluster: &mut Cluster) -> anyhow::Result<Option<Quorum>> {
    let partitions = vec![PartitionData { partition_index: 0 }];
    let request = DescribeQuorumRequest {
        topics: vec![TopicData {
            topic_name: METADATA_TOPIC.to_owned(),
            partitions,
        }],
    };
    let Some(described) = cluster.call_with_timeout(&request, CONTROLLER_TIMEOUT)? else {
        return Ok(None);
    };
    let mut partitions = described.topics.iter().flat_map(|topic| &topic.partitions);
    Ok(partitions
        .next()
        .filter(|partition| partition.error_code == 0)
        .map(Quorum::new))
}
