//! Builds the `DescribeQuorum` response from the leader's view of the metadata quorum. Pure.

use std::time::Duration;

use metadata::image::{ClusterImage, METADATA_TOPIC};
use protocol::error_code::ErrorCode;
use protocol::messages::describe_quorum_response::{
    Listener, PartitionData, ReplicaState, TopicData,
};
use protocol::messages::{DescribeQuorumRequest, DescribeQuorumResponse, Node};
use protocol::types::Uuid;
use raft::{Progress, ReplicaKey, Status, Voter};

use crate::log::voters::uuid_of;

/// The maximum number of observers in a response.
const OBSERVERS_MAX: usize = 1_000;

/// As in Kafka, the request must name only the metadata partition; otherwise every partition gets an error.
/// `leader` is the leader.
pub(crate) fn describe_quorum(
    request: &DescribeQuorumRequest,
    image: &ClusterImage,
    status: &Status,
    leader: &Voter,
    now_ms: i64,
) -> DescribeQuorumResponse {
    let is_valid = match request.topics.as_slice() {
        [topic] if topic.topic_name == METADATA_TOPIC => {
            matches!(topic.partitions.as_slice(), [only] if only.partition_index == 0)
        }
        _ => false,
    };
    let topics = request.topics.iter().map(|topic| TopicData {
        topic_name: topic.topic_name.clone(),
        partitions: (topic.partitions.iter())
            .map(|requested| {
                if is_valid {
                    partition_data(status, leader, now_ms)
                } else {
                    unknown_partition(requested.partition_index)
                }
            })
            .collect(),
    });
    let voters = status.quorum.voters.iter();
    let nodes = voters.map(|voter| match voter.is(leader.key) {
        true if leader.endpoints.is_empty() => broker_node(image, leader.key.id),
        true => node(leader),
        false => node(voter),
    });
    DescribeQuorumResponse {
        topics: topics.collect(),
        nodes: nodes.filter(|_| is_valid).collect(),
        ..Default::default()
    }
}

fn partition_data(status: &Status, leader: &Voter, now_ms: i64) -> PartitionData {
    let voters = &status.quorum.voters;
    let time = |at: Duration| {
        let ago = status.now.saturating_sub(at).as_millis();
        now_ms - i64::try_from(ago).unwrap_or(now_ms)
    };
    let state = |key: ReplicaKey, progress: Option<&Progress>| {
        let caught_up_at = progress.and_then(|progress| progress.caught_up_at);
        ReplicaState {
            replica_id: key.id,
            replica_directory_id: uuid_of(key),
            log_end_offset: progress.map_or(-1, |progress| progress.log_end),
            last_fetch_timestamp: progress.map_or(-1, |progress| time(progress.fetched_at)),
            last_caught_up_timestamp: caught_up_at.map_or(-1, time),
        }
    };
    let leader_state = || ReplicaState {
        replica_id: leader.key.id,
        replica_directory_id: match status.quorum.kraft_version {
            0 => Uuid::ZERO,
            _ => uuid_of(leader.key),
        },
        log_end_offset: status.log_end.offset,
        last_fetch_timestamp: now_ms,
        last_caught_up_timestamp: now_ms,
    };
    let voter_state = |voter: &Voter| {
        if voter.is(leader.key) {
            return leader_state();
        }
        let voter_progress = status.followers.iter().filter(|(key, _)| voter.is(*key));
        let latest = voter_progress.max_by_key(|(_, progress)| progress.fetched_at);
        state(voter.key, latest.map(|(_, progress)| progress))
    };
    let observers = status.followers.iter();
    let observers = observers.filter(|(key, _)| !voters.has(*key));
    let observers = observers.map(|(key, progress)| state(*key, Some(progress)));
    // As in Kafka, a leader is an observer while its removal from the voters is not committed.
    let removed_leader = (!voters.has(leader.key)).then(leader_state);
    PartitionData {
        leader_id: leader.key.id,
        leader_epoch: status.epoch_state.epoch,
        high_watermark: status.high_watermark.unwrap_or(-1),
        current_voters: voters.iter().map(voter_state).collect(),
        observers: (removed_leader.into_iter().chain(observers))
            .take(OBSERVERS_MAX)
            .collect(),
        ..Default::default()
    }
}

fn unknown_partition(partition_index: i32) -> PartitionData {
    let code = ErrorCode::UnknownTopicOrPartition;
    PartitionData {
        partition_index,
        error_code: code.code(),
        error_message: Some(code.message().to_owned()),
        ..Default::default()
    }
}

/// Describes a controller that has no listener by its broker's endpoints.
fn broker_node(image: &ClusterImage, node_id: i32) -> Node {
    let endpoints = image.brokers.get(&node_id).map(|broker| &broker.endpoints);
    let listeners = endpoints.into_iter().flatten().map(|endpoint| Listener {
        name: endpoint.listener.clone(),
        host: endpoint.host.clone(),
        port: endpoint.port,
    });
    Node {
        node_id,
        listeners: listeners.collect(),
    }
}

fn node(voter: &Voter) -> Node {
    let listeners = voter.endpoints.iter().map(|endpoint| Listener {
        name: endpoint.listener.clone(),
        host: endpoint.host.clone(),
        port: endpoint.port,
    });
    Node {
        node_id: voter.key.id,
        listeners: listeners.collect(),
    }
}
