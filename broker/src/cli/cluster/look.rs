//! Fetches the state of a cluster: brokers, quorum, reassignments and partitions. Shell.

use std::time::Duration;

use client::Refusal;
use metadata::image::METADATA_TOPIC;
use protocol::messages::describe_cluster_request::DescribeClusterRequest;
use protocol::messages::describe_quorum_request::{
    DescribeQuorumRequest, PartitionData, TopicData,
};
use protocol::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;
use protocol::messages::metadata_request::MetadataRequest;
use runtime::tasks;

use super::admin::Admin;
use super::picture::{ClusterState, Quorum};

const BROKERS: i8 = 1;
/// Timeout for requests that need the active controller, since there may be none.
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(5);

/// # Errors
/// Fails if no broker responds.
pub(super) async fn describe_cluster(admin: &mut Admin) -> anyhow::Result<ClusterState> {
    let cluster = DescribeClusterRequest {
        endpoint_type: BROKERS,
        include_fenced_brokers: true,
        ..Default::default()
    };
    let cluster = admin.call(&cluster).await?;
    Refusal::check(cluster.error_code)?;
    let quorum = tasks::timeout(CONTROLLER_TIMEOUT, Box::pin(quorum(admin))).await;
    let quorum = quorum.ok().transpose()?.flatten();
    let mut moving = Default::default();
    if quorum.is_some() {
        let request = ListPartitionReassignmentsRequest {
            topics: None,
            ..Default::default()
        };
        let listed = tasks::timeout(CONTROLLER_TIMEOUT, Box::pin(admin.call(&request))).await;
        moving = listed.ok().transpose()?.unwrap_or_default();
    }
    // Metadata is fetched after the reassignments, so that one that completes in between appears as
    // completed.
    let all_topics = MetadataRequest {
        topics: None,
        ..Default::default()
    };
    let metadata = admin.call(&all_topics).await?;
    Ok(ClusterState {
        quorum,
        ..ClusterState::new(&cluster, &metadata, &moving)
    })
}

async fn quorum(admin: &mut Admin) -> anyhow::Result<Option<Quorum>> {
    let partitions = vec![PartitionData { partition_index: 0 }];
    let request = DescribeQuorumRequest {
        topics: vec![TopicData {
            topic_name: METADATA_TOPIC.to_owned(),
            partitions,
        }],
    };
    let described = admin.call(&request).await?;
    let mut partitions = described.topics.iter().flat_map(|topic| &topic.partitions);
    Ok(partitions
        .next()
        .filter(|partition| partition.error_code == 0)
        .map(Quorum::new))
}
