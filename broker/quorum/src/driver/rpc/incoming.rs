//! Validates inbound `Vote`, `BeginQuorumEpoch`, `EndQuorumEpoch`, `Fetch` and `FetchSnapshot` requests, and
//! builds their responses. Pure. A request must name only the metadata partition, or it gets a top-level error.

use std::time::Duration;

use bytes::Bytes;
use metadata::image::{METADATA_TOPIC, METADATA_TOPIC_ID};
use protocol::error_code::ErrorCode;
use protocol::messages::fetch_response::{
    self, EpochEndOffset, LeaderIdAndEpoch, PartitionData, SnapshotId,
};
use protocol::messages::fetch_snapshot_response::{self, PartitionSnapshot};
use protocol::messages::{
    BeginQuorumEpochRequest, BeginQuorumEpochResponse, EndQuorumEpochRequest,
    EndQuorumEpochResponse, FetchRequest, FetchResponse, FetchSnapshotRequest,
    FetchSnapshotResponse, FetchableTopicResponse, VoteRequest, VoteResponse,
    begin_quorum_epoch_response, end_quorum_epoch_response, vote_response,
};
use protocol::types::Uuid;
use raft::{Outcome, Position, ReplicaKey, Request, Response};

use crate::driver::peers::Address;
use crate::driver::rpc::code_of;
use crate::log::voters::replica_key;

/// The first version of `Fetch` that names topics by their ids.
const TOPIC_IDS_FROM_VERSION: i16 = 13;
const WAIT_MAX: Duration = Duration::from_secs(30);
/// The size limit of a response, whatever the request allows. A larger batch is still sent whole.
const RESPONSE_BYTES_MAX: i32 = 1 << 20;
const NO_NODE: i32 = -1;

/// The size limit of a response whose request allows `requested` bytes.
pub(crate) fn bytes_max(requested: i32) -> usize {
    usize::try_from(requested.min(RESPONSE_BYTES_MAX)).unwrap_or(0)
}

fn check_cluster(given: Option<&str>, expected: &str) -> Result<(), ErrorCode> {
    match given {
        Some(given) if given != expected => Err(ErrorCode::InconsistentClusterId),
        Some(_) | None => Ok(()),
    }
}

/// The request's only partition, which must be the metadata partition. `$name` and `$index` are the fields that say so.
macro_rules! metadata_partition {
    ($request:ident, $name:ident, $index:ident) => {
        match $request.topics.as_slice() {
            [topic] if topic.$name == METADATA_TOPIC => match topic.partitions.as_slice() {
                [partition] if partition.$index == 0 => Ok(partition),
                _ => Err(ErrorCode::InvalidRequest),
            },
            _ => Err(ErrorCode::InvalidRequest),
        }
    };
}

/// The voter that the request is addressed to, if it names one.
fn addressed_voter(voter_id: i32, directory: Uuid) -> Option<ReplicaKey> {
    (voter_id >= 0).then(|| replica_key(voter_id, directory))
}

/// A leader and its address. Responses omit a leader whose address is unknown, because Kafka nodes would exit
/// on them.
#[derive(Clone, Debug)]
pub(crate) struct Leader {
    pub id: i32,
    pub address: Address,
}

fn id_of(leader: Option<&Leader>) -> i32 {
    leader.map_or(NO_NODE, |leader| leader.id)
}

/// Builds the `NodeEndpoint` list of a response type from the leader.
macro_rules! endpoints {
    ($leader:expr, $module:ident $(, $more:ident: $value:expr)?) => {
        ($leader.into_iter())
            .map(|leader| $module::NodeEndpoint {
                node_id: leader.id,
                host: leader.address.0.clone(),
                port: leader.address.1.into(),
                $($more: $value,)?
            })
            .collect()
    };
}

/// Builds a response to `Vote`, `BeginQuorumEpoch` or `EndQuorumEpoch`. `$more` is a further field of its partition.
macro_rules! election_response {
    ($type:ident, $module:ident, $response:ident, $leader:ident $(, $more:ident)?) => {
        $type {
            topics: vec![$module::TopicData {
                topic_name: METADATA_TOPIC.to_owned(),
                partitions: vec![$module::PartitionData {
                    partition_index: 0,
                    error_code: error_of(&$response.outcome),
                    leader_id: id_of($leader),
                    leader_epoch: $response.epoch,
                    $($more,)?
                }],
            }],
            node_endpoints: endpoints!($leader, $module),
            ..Default::default()
        }
    };
}

fn error_of(outcome: &Outcome) -> i16 {
    let code = if let Outcome::Rejected(refusal) = outcome {
        code_of(*refusal)
    } else {
        ErrorCode::None
    };
    code.code()
}

/// # Errors
/// The top-level error code for the response.
pub(crate) fn vote(request: &VoteRequest, cluster_id: &str) -> Result<Request, ErrorCode> {
    check_cluster(request.cluster_id.as_deref(), cluster_id)?;
    let partition_request = metadata_partition!(request, topic_name, partition_index)?;
    Ok(Request::Vote(raft::VoteRequest {
        epoch: partition_request.replica_epoch,
        candidate: replica_key(
            partition_request.replica_id,
            partition_request.replica_directory_id,
        ),
        voter: addressed_voter(request.voter_id, partition_request.voter_directory_id),
        log_end: Position {
            epoch: partition_request.last_offset_epoch,
            offset: partition_request.last_offset,
        },
        pre_vote: partition_request.pre_vote,
    }))
}

pub(crate) fn build_vote_response(response: &Response, leader: Option<&Leader>) -> VoteResponse {
    let vote_granted = response.outcome == Outcome::Vote { granted: true };
    election_response!(VoteResponse, vote_response, response, leader, vote_granted)
}

/// # Errors
/// The top-level error code for the response.
pub(crate) fn begin_epoch(
    request: &BeginQuorumEpochRequest,
    cluster_id: &str,
) -> Result<Request, ErrorCode> {
    check_cluster(request.cluster_id.as_deref(), cluster_id)?;
    let partition_request = metadata_partition!(request, topic_name, partition_index)?;
    Ok(Request::BeginEpoch {
        epoch: partition_request.leader_epoch,
        leader: partition_request.leader_id,
        voter: addressed_voter(request.voter_id, partition_request.voter_directory_id),
    })
}

pub(crate) fn build_begin_epoch_response(
    response: &Response,
    leader: Option<&Leader>,
) -> BeginQuorumEpochResponse {
    election_response!(
        BeginQuorumEpochResponse,
        begin_quorum_epoch_response,
        response,
        leader
    )
}

/// # Errors
/// The top-level error code for the response.
pub(crate) fn end_epoch(
    request: &EndQuorumEpochRequest,
    cluster_id: &str,
) -> Result<Request, ErrorCode> {
    check_cluster(request.cluster_id.as_deref(), cluster_id)?;
    let partition_request = metadata_partition!(request, topic_name, partition_index)?;
    let candidates = partition_request.preferred_candidates.iter();
    let mut successors: Vec<ReplicaKey> = candidates
        .map(|candidate| replica_key(candidate.candidate_id, candidate.candidate_directory_id))
        .collect();
    if successors.is_empty() {
        let ids = partition_request.preferred_successors.iter();
        successors = ids.map(|id| replica_key(*id, Uuid::ZERO)).collect();
    }
    Ok(Request::EndEpoch {
        epoch: partition_request.leader_epoch,
        leader: partition_request.leader_id,
        successors,
    })
}

pub(crate) fn build_end_epoch_response(
    response: &Response,
    leader: Option<&Leader>,
) -> EndQuorumEpochResponse {
    election_response!(
        EndQuorumEpochResponse,
        end_quorum_epoch_response,
        response,
        leader
    )
}

/// # Errors
/// The top-level error code for the response.
pub(crate) fn fetch(
    request: &FetchRequest,
    version: i16,
    cluster_id: &str,
) -> Result<Request, ErrorCode> {
    check_cluster(request.cluster_id.as_deref(), cluster_id)?;
    let [topic] = request.topics.as_slice() else {
        return Err(ErrorCode::InvalidRequest);
    };
    let is_metadata = match version {
        TOPIC_IDS_FROM_VERSION.. => topic.topic_id == METADATA_TOPIC_ID,
        _ => topic.topic == METADATA_TOPIC,
    };
    let [partition_request] = topic.partitions.as_slice() else {
        return Err(ErrorCode::InvalidRequest);
    };
    if !is_metadata || partition_request.partition != 0 {
        return Err(ErrorCode::InvalidRequest);
    }
    let replica_id = request.replica_state.replica_id.max(request.replica_id);
    let wait = u64::try_from(request.max_wait_ms).unwrap_or(0);
    Ok(Request::Fetch(raft::FetchRequest {
        replica: replica_key(replica_id, partition_request.replica_directory_id),
        epoch: partition_request.current_leader_epoch,
        log_end: Position {
            epoch: partition_request.last_fetched_epoch,
            offset: partition_request.fetch_offset,
        },
        high_watermark: partition_request.high_watermark,
        wait: Duration::from_millis(wait).min(WAIT_MAX),
    }))
}

/// Builds a `Fetch` response. `records` were read from the offset that `response` names.
pub(crate) fn build_fetch_response(
    response: &Response,
    leader: Option<&Leader>,
    log_start: i64,
    records: Bytes,
) -> FetchResponse {
    let mut partition = PartitionData {
        error_code: error_of(&response.outcome),
        high_watermark: -1,
        log_start_offset: log_start,
        current_leader: LeaderIdAndEpoch {
            leader_id: id_of(leader),
            leader_epoch: response.epoch,
        },
        records: Some(records),
        ..Default::default()
    };
    if let Outcome::Records { high_watermark, .. } = &response.outcome {
        partition.high_watermark = *high_watermark;
    } else if let Outcome::Diverging(end) = &response.outcome {
        partition.diverging_epoch = EpochEndOffset {
            epoch: end.epoch,
            end_offset: end.offset,
        };
    } else if let Outcome::Snapshot(end) = &response.outcome {
        partition.snapshot_id = SnapshotId {
            epoch: end.epoch,
            end_offset: end.offset,
        };
    }
    FetchResponse {
        responses: vec![FetchableTopicResponse {
            topic: METADATA_TOPIC.to_owned(),
            topic_id: METADATA_TOPIC_ID,
            partitions: vec![partition],
        }],
        node_endpoints: endpoints!(leader, fetch_response, rack: None),
        ..Default::default()
    }
}

/// # Errors
/// The top-level error code for the response.
pub(crate) fn fetch_snapshot(
    request: &FetchSnapshotRequest,
    cluster_id: &str,
) -> Result<Request, ErrorCode> {
    check_cluster(request.cluster_id.as_deref(), cluster_id)?;
    let partition_request = metadata_partition!(request, name, partition)?;
    Ok(Request::FetchSnapshot {
        replica: replica_key(request.replica_id, partition_request.replica_directory_id),
        epoch: partition_request.current_leader_epoch,
        snapshot: Position {
            epoch: partition_request.snapshot_id.epoch,
            offset: partition_request.snapshot_id.end_offset,
        },
        position: usize::try_from(partition_request.position).unwrap_or(usize::MAX),
    })
}

/// Builds a `FetchSnapshot` response. `snapshot` is the requested snapshot, if it is still available.
pub(crate) fn build_fetch_snapshot_response(
    response: &Response,
    leader: Option<&Leader>,
    snapshot: Option<&Bytes>,
    bytes_max: usize,
) -> FetchSnapshotResponse {
    let mut partition = PartitionSnapshot {
        error_code: error_of(&response.outcome),
        current_leader: fetch_snapshot_response::LeaderIdAndEpoch {
            leader_id: id_of(leader),
            leader_epoch: response.epoch,
        },
        ..Default::default()
    };
    if let Outcome::SnapshotPart {
        snapshot: id,
        position,
        ..
    } = response.outcome
    {
        match snapshot {
            None => partition.error_code = ErrorCode::SnapshotNotFound.code(),
            Some(bytes) if position >= bytes.len() => {
                partition.error_code = ErrorCode::PositionOutOfRange.code();
            }
            Some(bytes) => {
                let end = position.saturating_add(bytes_max).min(bytes.len());
                partition.snapshot_id = fetch_snapshot_response::SnapshotId {
                    end_offset: id.offset,
                    epoch: id.epoch,
                };
                partition.size = i64::try_from(bytes.len()).unwrap_or(i64::MAX);
                partition.position = i64::try_from(position).unwrap_or(i64::MAX);
                partition.unaligned_records = bytes.slice(position..end);
            }
        }
    }
    FetchSnapshotResponse {
        topics: vec![fetch_snapshot_response::TopicSnapshot {
            name: METADATA_TOPIC.to_owned(),
            partitions: vec![partition],
        }],
        node_endpoints: endpoints!(leader, fetch_snapshot_response),
        ..Default::default()
    }
}
