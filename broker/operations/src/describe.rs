//! Fetches the state of a cluster: brokers, quorum, reassignments, partitions and their sizes. Shell.

use std::collections::BTreeSet;
use std::time::Duration;

use admin::cluster::error::{HiddenTopics, WrongListener, check, is_refusal};
use admin::cluster::{ANY, Cluster, TIMEOUT_MS};
use admin::text::some_of;
use anyhow::{Context as _, ensure};
use client::ResponseError;
use host::escape::escaped;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    DescribeClusterRequest, DescribeClusterResponse, ListPartitionReassignmentsRequest,
    ListPartitionReassignmentsResponse, MetadataRequest,
};

use super::sizes::Sizes;
use super::state::{ClusterState, Quorum};
use crate::health::describe_quorum;

const BROKER_ENDPOINTS: i8 = 1;
/// Timeout for requests that need the active controller, since there may be none.
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(5);
/// A broker that has stopped responding stays unfenced for a while.
const BROKER_TIMEOUT: Duration = Duration::from_secs(10);

/// Describes what can be known even without an active controller.
///
/// # Errors
/// No broker responds, or the principal may not describe the cluster.
pub fn describe_cluster(cluster: &mut Cluster) -> anyhow::Result<ClusterState> {
    let brokers = describe_brokers(cluster)?;
    let quorum = describe_quorum(cluster, ANY)?.as_ref().map(Quorum::new);
    let mut reassignments = None;
    if quorum.is_some() {
        reassignments = cluster.call_with_timeout(&all_reassignments(), CONTROLLER_TIMEOUT)?;
    }
    let state = describe_partitions(cluster, &brokers, &reassignments.unwrap_or_default())?;
    Ok(ClusterState { quorum, ..state })
}

/// Describes brokers and partitions, without the quorum.
///
/// # Errors
/// Also fails if the reassignments are unknown, because a partition that is being reassigned would seem to have a
/// higher replication factor.
pub fn describe_assignments(cluster: &mut Cluster) -> anyhow::Result<ClusterState> {
    let brokers = describe_brokers(cluster)?;
    let reassignments = cluster.call_with_failover(&all_reassignments())?;
    check(reassignments.error_code).context("cannot list the reassignments")?;
    describe_partitions(cluster, &brokers, &reassignments)
}

fn describe_brokers(cluster: &mut Cluster) -> anyhow::Result<DescribeClusterResponse> {
    let request = DescribeClusterRequest {
        endpoint_type: BROKER_ENDPOINTS,
        include_fenced_brokers: true,
        ..Default::default()
    };
    let described = cluster.call_with_failover(&request)?;
    let is_controller = described.error_code == ErrorCode::MismatchedEndpointType.code();
    ensure!(!is_controller, WrongListener::controller());
    ResponseError::check(described.error_code)?;
    cluster.learn_cluster_id(&described.cluster_id);
    Ok(described)
}

fn all_reassignments() -> ListPartitionReassignmentsRequest {
    ListPartitionReassignmentsRequest {
        topics: None,
        timeout_ms: TIMEOUT_MS,
    }
}

/// Metadata is fetched after the reassignments, so that one that completes in between appears as completed.
fn describe_partitions(
    cluster: &mut Cluster,
    brokers: &DescribeClusterResponse,
    reassignments: &ListPartitionReassignmentsResponse,
) -> anyhow::Result<ClusterState> {
    let all_topics = MetadataRequest {
        topics: None,
        ..Default::default()
    };
    let metadata = cluster.call_with_failover(&all_topics)?;
    Ok(ClusterState::new(brokers, &metadata, reassignments))
}

/// Asks every available broker for the sizes of its replicas. One that does not respond is left out.
///
/// # Errors
/// A broker refuses the request.
pub fn describe_sizes(cluster: &mut Cluster, state: &ClusterState) -> anyhow::Result<Sizes> {
    let mut sizes = Sizes::default();
    // A broker may have returned with another address.
    cluster.brokers()?;
    for broker in state.available_brokers() {
        match cluster.within(BROKER_TIMEOUT, |cluster| cluster.log_dirs(broker)) {
            Ok(directories) => sizes.add(broker, directories),
            Err(error) if is_refusal(&error) => {
                return Err(error.context(format!(
                    "cannot describe the log directories of broker {broker}"
                )));
            }
            Err(_) => {}
        }
    }
    Ok(sizes)
}

/// # Errors
/// ACLs hide a topic in the log directories from the metadata, so that it would stay on its brokers unnoticed.
pub fn check_topics_visible(
    cluster: &mut Cluster,
    state: &ClusterState,
    sizes: &Sizes,
) -> anyhow::Result<()> {
    let listed: BTreeSet<&str> = state.topics().collect();
    let unlisted: Vec<&str> = sizes
        .topics()
        .filter(|topic| !listed.contains(topic))
        .collect();
    let denied = ErrorCode::TopicAuthorizationFailed.code();
    let mut hidden = cluster.metadata(Some(&unlisted), false)?.topics;
    hidden.retain(|topic| topic.error_code == denied);
    if hidden.is_empty() {
        return Ok(());
    }
    let names = some_of(hidden.iter().flat_map(|topic| &topic.name));
    Err(HiddenTopics(escaped(&names)).into())
}
