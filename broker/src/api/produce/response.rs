//! Builds the response to a produce request, and counts its errors. Shell.

use std::rc::Rc;

use protocol::addressing::NodeEndpoint;
use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;
use protocol::produce::{ProduceOutcome, ProduceRequest};

use super::ACKS_NONE;
use crate::api::common::leader_hints::{leader_hint, node_endpoints};
use crate::api::{Call, CloseReason, Outcome};
use crate::net::response::Response;
use crate::shard::Shard;
use crate::shard::owners::query_owners;

/// The size of a partition in a response without errors.
const PARTITION_RESPONSE_BYTES: usize = 36;

/// The rejections whose response has the log start offset, as in Kafka.
const ERRORS_WITH_LOG_START: [ErrorCode; 7] = [
    ErrorCode::InvalidRecord,
    ErrorCode::InvalidTimestamp,
    ErrorCode::NotEnoughReplicas,
    ErrorCode::OutOfOrderSequenceNumber,
    ErrorCode::UnknownProducerId,
    ErrorCode::InvalidProducerEpoch,
    ErrorCode::InvalidTxnState,
];

#[inline(always)]
pub(super) fn needs_log_start(outcome: &ProduceOutcome) -> bool {
    ERRORS_WITH_LOG_START.contains(&outcome.error_code)
}

/// Looks up the log start offsets of the partitions that have rejected a batch, in one hop to each owner.
pub(super) async fn add_log_start_offsets(
    call: &Call,
    request: &ProduceRequest,
    outcomes: &mut [ProduceOutcome],
) {
    let shard = &call.connection.shard;
    let (mut rejected, mut queries) = (Vec::new(), Vec::new());
    for (partition, outcome) in request.partitions.iter().zip(outcomes) {
        if needs_log_start(outcome)
            && let Ok(topic) = shard.image().resolve(request.topic_of(partition))
        {
            rejected.push(outcome);
            queries.push((PartitionId::new(topic.id, partition.index), ()));
        }
    }
    let log_start = |owner: Rc<Shard>, id, ()| async move {
        let partition = owner.partition(id).await;
        partition.map_or(-1, |partition| partition.log().earliest_offset())
    };
    let offsets = query_owners(shard, queries, log_start).await;
    for (outcome, offset) in rejected.into_iter().zip(offsets) {
        outcome.log_start_offset = offset;
    }
}

pub(super) fn finish(
    call: &Call,
    request: &ProduceRequest,
    outcomes: &mut [ProduceOutcome],
) -> Outcome {
    let has_failed = outcomes
        .iter()
        .any(|outcome| outcome.error_code != ErrorCode::None);
    let leaders = if has_failed {
        describe_errors(call, request, outcomes)
    } else {
        Vec::new()
    };
    if request.acks == ACKS_NONE {
        return if has_failed {
            Outcome::Close(CloseReason::AcksZeroProduceFailed)
        } else {
            Outcome::NoResponse
        };
    }
    let (version, expected_bytes) = (
        call.header.api_version,
        outcomes.len() * PARTITION_RESPONSE_BYTES,
    );
    Outcome::Respond(Response::sized(
        call.key,
        &call.header,
        expected_bytes,
        |writer| {
            request.write_response(writer, version, outcomes, &leaders, call.throttle_time_ms());
        },
    ))
}

/// Counts the errors, and names the leaders to which they send the client. Returns their addresses.
#[cold]
fn describe_errors(
    call: &Call,
    request: &ProduceRequest,
    outcomes: &mut [ProduceOutcome],
) -> Vec<NodeEndpoint> {
    let shard = &call.connection.shard;
    let (image, mut hints) = (shard.image(), Vec::new());
    let all = request.partitions.iter().zip(outcomes);
    for (partition, outcome) in all.filter(|(_, outcome)| outcome.error_code != ErrorCode::None) {
        let topic = image
            .resolve(request.topic_of(partition))
            .ok()
            .map(|topic| topic.id);
        shard
            .meters
            .borrow_mut()
            .failed(call.key, topic, outcome.error_code);
        if let Some(topic) = topic {
            let id = PartitionId::new(topic, partition.index);
            outcome.current_leader = leader_hint(&image, id, outcome.error_code);
            hints.extend(outcome.current_leader);
        }
    }
    node_endpoints(&image, call.describe_context().listener, &hints)
}
