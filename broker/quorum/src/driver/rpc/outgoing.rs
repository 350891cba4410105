//! Builds this node's outbound Raft requests as Kafka messages, and parses their responses. Pure.

use bytes::Bytes;
use host::logging::names::error_name;
use metadata::image::{METADATA_TOPIC, METADATA_TOPIC_ID};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic, ReplicaState};
use protocol::messages::fetch_snapshot_request::{self, PartitionSnapshot, TopicSnapshot};
use protocol::messages::{
    BeginQuorumEpochRequest, BeginQuorumEpochResponse, EndQuorumEpochRequest,
    EndQuorumEpochResponse, FetchRequest, FetchResponse, FetchSnapshotRequest,
    FetchSnapshotResponse, VoteRequest, VoteResponse, begin_quorum_epoch_request,
    end_quorum_epoch_request, vote_request,
};
use protocol::types::Uuid;
use raft::{Endpoint, Outcome, Position, ReplicaKey, Request, Response};

use crate::driver::rpc::refusal_of;
use crate::log::batches::{self, MetadataBatchError};
use crate::log::voters::uuid_of;

const RESPONSE_BYTES: i32 = 1 << 20;
/// The first version of `Vote` that has pre-votes, from Kafka 4.0.
const PRE_VOTE_FROM_VERSION: i16 = 2;

/// An outbound Raft request.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum OutboundRequest {
    Vote(VoteRequest),
    BeginEpoch(BeginQuorumEpochRequest),
    EndEpoch(EndQuorumEpochRequest),
    Fetch(FetchRequest),
    FetchSnapshot(FetchSnapshotRequest),
}

impl OutboundRequest {
    /// The response to use instead of sending a pre-vote to a voter whose newest `Vote` version lacks the flag. That
    /// voter would take it for a real vote in the current epoch and reject it forever, so it counts as granted, and
    /// the real election decides.
    pub(crate) fn assumed_response(&self, vote_version: Option<i16>) -> Option<RaftResponse> {
        let Self::Vote(request) = self else {
            return None;
        };
        let partition = request.topics.first()?.partitions.first()?;
        let response = Response {
            epoch: partition.replica_epoch,
            leader: None,
            outcome: Outcome::Vote { granted: true },
        };
        let is_unsupported = partition.pre_vote && vote_version? < PRE_VOTE_FROM_VERSION;
        is_unsupported.then_some(RaftResponse {
            response,
            leader: None,
        })
    }
}

/// A parsed response, with the address of the leader that it names.
#[derive(Clone, Debug, PartialEq)]
pub struct RaftResponse {
    pub response: Response,
    pub leader: Option<(String, u16)>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum ResponseError {
    #[error("the response has no metadata partition")]
    MissingPartition,
    #[error("the request failed with {}", error_name(*.0))]
    TopLevel(i16),
    #[error(transparent)]
    Batch(#[from] MetadataBatchError),
    #[error("the response has a negative offset, epoch or size")]
    NegativeValue,
}

/// Builds the `LeaderEndpoint` list of a request type from this node's endpoints.
macro_rules! endpoints {
    ($endpoints:expr, $module:ident) => {
        ($endpoints.iter())
            .map(|endpoint: &Endpoint| $module::LeaderEndpoint {
                name: endpoint.listener.clone(),
                host: endpoint.host.clone(),
                port: endpoint.port,
            })
            .collect()
    };
}

/// Converts a Raft request to a Kafka request. `endpoints` are this node's.
pub(crate) fn build_request(
    request: Request,
    cluster_id: &str,
    endpoints: &[Endpoint],
) -> OutboundRequest {
    let cluster_id = Some(cluster_id.to_owned());
    match request {
        Request::Vote(request) => OutboundRequest::Vote(vote(&request, cluster_id)),
        Request::BeginEpoch {
            epoch,
            leader,
            voter,
        } => {
            let (voter_id, voter_directory_id) = voter_fields(voter);
            let partition = begin_quorum_epoch_request::PartitionData {
                partition_index: 0,
                voter_directory_id,
                leader_id: leader,
                leader_epoch: epoch,
            };
            OutboundRequest::BeginEpoch(BeginQuorumEpochRequest {
                cluster_id,
                voter_id,
                topics: vec![begin_quorum_epoch_request::TopicData {
                    topic_name: METADATA_TOPIC.to_owned(),
                    partitions: vec![partition],
                }],
                leader_endpoints: endpoints!(endpoints, begin_quorum_epoch_request),
            })
        }
        Request::EndEpoch {
            epoch,
            leader,
            successors,
        } => OutboundRequest::EndEpoch(EndQuorumEpochRequest {
            cluster_id,
            topics: vec![end_epoch(epoch, leader, &successors)],
            leader_endpoints: endpoints!(endpoints, end_quorum_epoch_request),
        }),
        Request::Fetch(request) => OutboundRequest::Fetch(fetch(&request, cluster_id)),
        Request::FetchSnapshot {
            replica,
            epoch,
            snapshot,
            position,
        } => {
            let partition = PartitionSnapshot {
                partition: 0,
                current_leader_epoch: epoch,
                snapshot_id: fetch_snapshot_request::SnapshotId {
                    end_offset: snapshot.offset,
                    epoch: snapshot.epoch,
                },
                position: i64::try_from(position).unwrap_or(i64::MAX),
                replica_directory_id: uuid_of(replica),
            };
            OutboundRequest::FetchSnapshot(FetchSnapshotRequest {
                cluster_id,
                replica_id: replica.id,
                max_bytes: RESPONSE_BYTES,
                topics: vec![TopicSnapshot {
                    name: METADATA_TOPIC.to_owned(),
                    partitions: vec![partition],
                }],
            })
        }
    }
}

fn end_epoch(
    epoch: i32,
    leader: i32,
    successors: &[ReplicaKey],
) -> end_quorum_epoch_request::TopicData {
    let candidate = |key: &ReplicaKey| end_quorum_epoch_request::ReplicaInfo {
        candidate_id: key.id,
        candidate_directory_id: uuid_of(*key),
    };
    let partition = end_quorum_epoch_request::PartitionData {
        partition_index: 0,
        leader_id: leader,
        leader_epoch: epoch,
        preferred_successors: successors.iter().map(|key| key.id).collect(),
        preferred_candidates: successors.iter().map(candidate).collect(),
    };
    end_quorum_epoch_request::TopicData {
        topic_name: METADATA_TOPIC.to_owned(),
        partitions: vec![partition],
    }
}

fn voter_fields(voter: Option<ReplicaKey>) -> (i32, Uuid) {
    voter.map_or((-1, Uuid::ZERO), |voter| (voter.id, uuid_of(voter)))
}

fn vote(request: &raft::VoteRequest, cluster_id: Option<String>) -> VoteRequest {
    let (voter_id, voter_directory_id) = voter_fields(request.voter);
    let partition = vote_request::PartitionData {
        partition_index: 0,
        replica_epoch: request.epoch,
        replica_id: request.candidate.id,
        replica_directory_id: uuid_of(request.candidate),
        voter_directory_id,
        last_offset_epoch: request.log_end.epoch,
        last_offset: request.log_end.offset,
        pre_vote: request.pre_vote,
    };
    VoteRequest {
        cluster_id,
        voter_id,
        topics: vec![vote_request::TopicData {
            topic_name: METADATA_TOPIC.to_owned(),
            partitions: vec![partition],
        }],
    }
}

fn fetch(request: &raft::FetchRequest, cluster_id: Option<String>) -> FetchRequest {
    let partition = FetchPartition {
        partition: 0,
        current_leader_epoch: request.epoch,
        fetch_offset: request.log_end.offset,
        last_fetched_epoch: request.log_end.epoch,
        replica_directory_id: uuid_of(request.replica),
        high_watermark: request.high_watermark,
        ..FetchPartition::default()
    };
    FetchRequest {
        cluster_id,
        replica_id: request.replica.id,
        replica_state: ReplicaState {
            replica_id: request.replica.id,
            replica_epoch: -1,
        },
        max_wait_ms: i32::try_from(request.wait.as_millis()).unwrap_or(i32::MAX),
        max_bytes: RESPONSE_BYTES,
        topics: vec![FetchTopic {
            topic: METADATA_TOPIC.to_owned(),
            topic_id: METADATA_TOPIC_ID,
            partitions: vec![partition],
        }],
        ..FetchRequest::default()
    }
}

/// The error code, leader and epoch that every response carries.
struct ResponseStatus {
    error: i16,
    leader: i32,
    epoch: i32,
}

fn raft_response(
    status: &ResponseStatus,
    outcome: Outcome,
    leader: Option<(String, u16)>,
) -> RaftResponse {
    let ResponseStatus {
        error,
        leader: id,
        epoch,
    } = *status;
    let outcome = refusal_of(error).map_or(outcome, Outcome::Rejected);
    let response = Response {
        epoch,
        leader: (id >= 0).then_some(id),
        outcome,
    };
    RaftResponse { response, leader }
}

fn check_top_level_error(error: i16) -> Result<(), ResponseError> {
    match error {
        0 => Ok(()),
        error => Err(ResponseError::TopLevel(error)),
    }
}

/// Parses a `Vote`, `BeginQuorumEpoch` or `EndQuorumEpoch` response, which all have the same shape.
macro_rules! parse_epoch_response {
    ($response:expr, |$partition:ident| $outcome:expr) => {{
        check_top_level_error($response.error_code)?;
        let topic = $response.topics.first();
        let $partition = topic.and_then(|topic| topic.partitions.first());
        let $partition = $partition.ok_or(ResponseError::MissingPartition)?;
        let status = ResponseStatus {
            error: $partition.error_code,
            leader: $partition.leader_id,
            epoch: $partition.leader_epoch,
        };
        let mut nodes = $response.node_endpoints.iter();
        let leader = nodes.find(|node| node.node_id == status.leader);
        let leader = leader.map(|node| (node.host.clone(), node.port));
        Ok(raft_response(&status, $outcome, leader))
    }};
}

pub(crate) fn parse_vote_response(response: &VoteResponse) -> Result<RaftResponse, ResponseError> {
    parse_epoch_response!(response, |partition| Outcome::Vote {
        granted: partition.vote_granted
    })
}

pub(crate) fn parse_begin_epoch_response(
    response: &BeginQuorumEpochResponse,
) -> Result<RaftResponse, ResponseError> {
    parse_epoch_response!(response, |partition| Outcome::Acknowledged)
}

pub(crate) fn parse_end_epoch_response(
    response: &EndQuorumEpochResponse,
) -> Result<RaftResponse, ResponseError> {
    parse_epoch_response!(response, |partition| Outcome::Acknowledged)
}

/// Parses a `Fetch` response. `from` is the request's fetch offset.
pub(crate) fn parse_fetch_response(
    response: FetchResponse,
    from: i64,
) -> Result<RaftResponse, ResponseError> {
    check_top_level_error(response.error_code)?;
    let topic = response.responses.into_iter().next();
    let data = topic.and_then(|topic| topic.partitions.into_iter().next());
    let data = data.ok_or(ResponseError::MissingPartition)?;
    let status = ResponseStatus {
        error: data.error_code,
        leader: data.current_leader.leader_id,
        epoch: data.current_leader.leader_epoch,
    };
    let mut nodes = response.node_endpoints.iter();
    let leader = nodes.find(|node| node.node_id == status.leader);
    let leader = leader.and_then(|node| Some((node.host.clone(), u16::try_from(node.port).ok()?)));
    let (diverging, snapshot) = (&data.diverging_epoch, &data.snapshot_id);
    let outcome = if diverging.epoch >= 0 {
        Outcome::Diverging(position(diverging.epoch, diverging.end_offset)?)
    } else if snapshot.epoch >= 0 || snapshot.end_offset >= 0 {
        Outcome::Snapshot(position(snapshot.epoch, snapshot.end_offset)?)
    } else {
        Outcome::Records {
            high_watermark: data.high_watermark,
            from,
            batches: batches::to_raft_batches(&data.records.unwrap_or_default())?,
        }
    };
    Ok(raft_response(&status, outcome, leader))
}

fn position(epoch: i32, offset: i64) -> Result<Position, ResponseError> {
    let is_possible = epoch >= 0 && offset >= 0;
    let position = Position { epoch, offset };
    is_possible
        .then_some(position)
        .ok_or(ResponseError::NegativeValue)
}

pub(crate) fn parse_fetch_snapshot_response(
    response: FetchSnapshotResponse,
) -> Result<RaftResponse, ResponseError> {
    check_top_level_error(response.error_code)?;
    let topic = response.topics.into_iter().next();
    let part = topic.and_then(|topic| topic.partitions.into_iter().next());
    let part = part.ok_or(ResponseError::MissingPartition)?;
    let status = ResponseStatus {
        error: part.error_code,
        leader: part.current_leader.leader_id,
        epoch: part.current_leader.leader_epoch,
    };
    let mut nodes = response.node_endpoints.iter();
    let leader = nodes.find(|node| node.node_id == status.leader);
    let leader = leader.map(|node| (node.host.clone(), node.port));
    let number = |number: i64| usize::try_from(number).map_err(|_| ResponseError::NegativeValue);
    let outcome = match refusal_of(part.error_code) {
        Some(refusal) => Outcome::Rejected(refusal),
        None => Outcome::SnapshotPart {
            snapshot: position(part.snapshot_id.epoch, part.snapshot_id.end_offset)?,
            position: number(part.position)?,
            size: number(part.size)?,
            bytes: Bytes::clone(&part.unaligned_records),
        },
    };
    Ok(raft_response(&status, outcome, leader))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::voters::replica_key;

    #[test]
    fn only_a_pre_vote_to_a_kafka_3_voter_is_not_sent() {
        let assumed = |pre_vote, version| {
            let vote = raft::VoteRequest {
                epoch: 5,
                candidate: replica_key(1, Uuid::ZERO),
                voter: None,
                log_end: Position::default(),
                pre_vote,
            };
            let request = build_request(Request::Vote(vote), "c", &[]);
            let assumed = request.assumed_response(Some(version))?.response;
            Some((assumed.epoch, assumed.outcome))
        };
        assert_eq!(assumed(true, 1), Some((5, Outcome::Vote { granted: true })));
        assert_eq!(assumed(true, 2), None);
        assert_eq!(assumed(false, 0), None);
    }
}
