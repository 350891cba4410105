//! `TxnOffsetCommit` (28), versions 0-6: commits group offsets that take effect if the transaction commits. Shell:
//! the rules are in `group::offset_commit`.
//!
//! The records are written to the group's partition of `__consumer_offsets` as part of the transaction. The
//! transaction must include that partition, which `AddOffsetsToTxn` adds, or from version 5 on this request itself
//! (KIP-890). Version 6 identifies topics by id.

use std::rc::Rc;

use config::internal_topics::GROUP_OFFSETS_TOPIC;
use coordinator::group::Groups;
use coordinator::group::offset_commit::{Committer, OffsetToCommit};
use coordinator::machine::{Decision, Transaction};
use coordinator::txn::transaction::ProducerIdentity;
use protocol::error_code::ErrorCode;
use protocol::messages::{TxnOffsetCommitRequest, TxnOffsetCommitResponse};
use protocol::partition_id::PartitionId;

use crate::api::offset_commit::{commit_in_parts, commit_topics};
use crate::api::{Call, CloseReason, Outcome};
use crate::coordinator_runtime::{CoordinatorLocation, active, image_since, locate};
use crate::partition::Admission;
use crate::shard::Shard;
use crate::txn::verification::{ClientCapability, TransactionalWrite, verify_writes};

/// The transaction that the offsets belong to.
struct TransactionContext {
    transactional_id: String,
    producer: ProducerIdentity,
    client: ClientCapability,
}

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: TxnOffsetCommitRequest = call.request()?;
    let shard = &call.connection.shard;
    let version = call.header.api_version;
    let committer = Committer {
        group_id: request.group_id,
        member_id: request.member_id,
        group_instance_id: request.group_instance_id,
        generation_or_epoch: request.generation_id,
        version,
    };
    let txn_context = TransactionContext {
        transactional_id: request.transactional_id,
        producer: ProducerIdentity {
            id: request.producer_id,
            epoch: request.producer_epoch,
        },
        client: ClientCapability::of_offset_commit(version),
    };
    let commit = |offsets| async move {
        let committed = commit(shard, committer, txn_context, offsets).await;
        committed.map_err(to_commit_error)
    };
    let topics = commit_topics(&call, request.topics, commit).await;
    Ok(call.respond(&TxnOffsetCommitResponse {
        topics,
        ..Default::default()
    }))
}

async fn commit(
    shard: &Rc<Shard>,
    committer: Committer,
    txn_context: TransactionContext,
    (offsets, image_offset): (Vec<OffsetToCommit>, i64),
) -> Result<Vec<ErrorCode>, ErrorCode> {
    if committer.group_id.is_empty() {
        return Err(ErrorCode::InvalidGroupId);
    }
    let location = locate::<Groups>(shard, &committer.group_id)?;
    let admission = admit_offsets(shard, location, &txn_context).await?;
    let transaction = Transaction {
        producer_id: txn_context.producer.id,
        producer_epoch: txn_context.producer.epoch,
    };
    let topic = shard
        .image()
        .topic(GROUP_OFFSETS_TOPIC)
        .map(|topic| topic.id);
    let id = PartitionId::new(topic.ok_or(ErrorCode::NotCoordinator)?, location.index);
    let commit = move |owner: Rc<Shard>| async move {
        let groups = active::<Groups>(&owner, location.index).await?;
        let partition = owner.partition(id).await?;
        let image = image_since(&owner, image_offset).await;
        let commit = |groups: &mut Groups, now, offsets| {
            let (id, epoch) = (transaction.producer_id, transaction.producer_epoch);
            match partition.check_admission(id, epoch, admission) {
                Ok(()) => {
                    let at = (now, &**image);
                    groups.commit_in_transaction(&committer, transaction, offsets, at)
                }
                Err(error) => Decision::only(Err(error)),
            }
        };
        commit_in_parts((&groups, &owner), offsets, &commit, None).await
    };
    shard.call(location.owner, commit).await
}

/// Verifies that the transaction includes the group's partition of the offsets topic, or adds it.
async fn admit_offsets(
    shard: &Rc<Shard>,
    location: CoordinatorLocation,
    txn_context: &TransactionContext,
) -> Result<Admission, ErrorCode> {
    let image = shard.image();
    let topic = image
        .topic(GROUP_OFFSETS_TOPIC)
        .ok_or(ErrorCode::NotCoordinator)?;
    let partition = TransactionalWrite {
        id: PartitionId::new(topic.id, location.index),
        topic: GROUP_OFFSETS_TOPIC.into(),
        producer: txn_context.producer,
    };
    let (id, client) = (&txn_context.transactional_id, txn_context.client);
    let admitted = verify_writes(shard, id, vec![partition], client).await;
    admitted
        .into_iter()
        .next()
        .unwrap_or(Err(ErrorCode::UnknownServerError))
}

/// Maps an error of the offsets partition to a coordinator error, as Kafka does. A client would take it for an error
/// of the partitions whose offsets it commits, and would not look for the new coordinator.
fn to_commit_error(error: ErrorCode) -> ErrorCode {
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "all other errors are returned unchanged"
    )]
    match error {
        ErrorCode::NotLeaderOrFollower | ErrorCode::KafkaStorageError => ErrorCode::NotCoordinator,
        ErrorCode::UnknownTopicOrPartition
        | ErrorCode::NotEnoughReplicas
        | ErrorCode::RequestTimedOut => ErrorCode::CoordinatorNotAvailable,
        _ => error,
    }
}

#[cfg(test)]
mod tests {
    use protocol::error_code::ErrorCode::*;

    use super::to_commit_error;

    #[test]
    fn only_errors_of_the_offsets_partition_become_coordinator_errors() {
        for error in [NotLeaderOrFollower, KafkaStorageError] {
            assert_eq!(to_commit_error(error), NotCoordinator);
        }
        for error in [UnknownTopicOrPartition, NotEnoughReplicas, RequestTimedOut] {
            assert_eq!(to_commit_error(error), CoordinatorNotAvailable);
        }
        for error in [InvalidProducerEpoch, InvalidTxnState, TransactionAbortable] {
            assert_eq!(to_commit_error(error), error);
        }
    }
}
