//! The requests that start and cancel reassignments and elect leaders. Shell.

use admin::cluster::error::{check, check_with_message};
use admin::cluster::{ANY, Cluster, TIMEOUT_MS, by_topic};
use anyhow::{Context as _, Result};
use protocol::error_code::ErrorCode;
use protocol::messages::elect_leaders_request::TopicPartitions;
use protocol::messages::{
    AlterPartitionReassignmentsRequest, ElectLeadersRequest, ReassignablePartition,
    ReassignableTopic,
};

use super::task::Task;
use crate::state::{ClusterState, Partition};

const PREFERRED_ELECTION: i8 = 0;

/// Starts a reassignment of each partition to its replicas, or cancels it if they are `None`.
pub(crate) fn alter_reassignments<'a>(
    cluster: &mut Cluster,
    changes: impl Iterator<Item = (&'a Partition, Option<Vec<i32>>)>,
    allow_replication_factor_change: bool,
) -> Result<()> {
    let entries = changes.map(|(partition, replicas)| {
        (
            &partition.topic,
            ReassignablePartition {
                partition_index: partition.index,
                replicas,
            },
        )
    });
    let topics = by_topic(entries, |name, partitions| ReassignableTopic {
        name,
        partitions,
    });
    if topics.is_empty() {
        return Ok(());
    }
    let request = AlterPartitionReassignmentsRequest {
        timeout_ms: TIMEOUT_MS,
        allow_replication_factor_change,
        topics,
    };
    let response = cluster.call_with_failover(&request)?;
    check_with_message(response.error_code, response.error_message)
        .context("cannot reassign partitions")?;
    // The topic was deleted, or the reassignment completed, since the cluster was described.
    let outdated = [
        ErrorCode::UnknownTopicOrPartition,
        ErrorCode::NoReassignmentInProgress,
    ]
    .map(ErrorCode::code);
    for topic in response.responses {
        for partition in topic.partitions {
            if !outdated.contains(&partition.error_code) {
                check_with_message(partition.error_code, partition.error_message).with_context(
                    || {
                        format!(
                            "cannot reassign {}-{}",
                            topic.name, partition.partition_index
                        )
                    },
                )?;
            }
        }
    }
    Ok(())
}

/// The task's elections, without those of a broker in maintenance, which the controller refuses.
pub fn due_elections<'a>(
    cluster: &mut Cluster,
    task: &Task,
    state: &'a ClusterState,
) -> Vec<&'a Partition> {
    let mut due = task.elections(state);
    if !due.is_empty()
        && let Ok(Some(in_maintenance)) = cluster.brokers_in_maintenance(ANY)
    {
        due.retain(|partition| !in_maintenance.contains(&partition.replicas[0]));
    }
    due
}

/// The result for each partition shows in the next metadata.
pub fn elect_preferred_leaders(cluster: &mut Cluster, partitions: &[&Partition]) -> Result<()> {
    let entries = partitions
        .iter()
        .map(|partition| (&partition.topic, partition.index));
    let topics = by_topic(entries, |topic, partitions| TopicPartitions {
        topic,
        partitions,
    });
    let request = ElectLeadersRequest {
        election_type: PREFERRED_ELECTION,
        topic_partitions: Some(topics),
        timeout_ms: TIMEOUT_MS,
    };
    let response = cluster.call_with_failover(&request)?;
    check(response.error_code).context("cannot elect the preferred leaders")
}
