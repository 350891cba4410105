//! `TxnOffsetCommit` (28), versions 0-5: commits group offsets that take effect if the transaction commits. Shell:
//! the rules are in `group::offset_commit`.
//!
//! The records are written to the group's partition of `__consumer_offsets` as part of the transaction. The
//! transaction must include that partition, which `AddOffsetsToTxn` adds, or from version 5 on this request itself
//! (KIP-890).

use std::rc::Rc;

use config::internal_topics::GROUP_OFFSETS_TOPIC;
use coordinator::group::Groups;
use coordinator::group::offset_commit::{Committer, OffsetToCommit};
use coordinator::machine::{Decision, Transaction};
use coordinator::txn::transaction::ProducerIdentity;
use metadata::image::ClusterImage;
use protocol::error_code::ErrorCode;
use protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestTopic,
};
use protocol::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponse, TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};

use crate::api::offset_commit::commit_in_parts;
use crate::api::rights::Rights;
use crate::api::{Call, CloseReason, Outcome};
use crate::coordinator_runtime::{Place, active, image_since, place_of};
use crate::partition::Admission;
use crate::shard::Shard;
use crate::txn::admission::{Client, Entrance, admit};

/// The transaction that the offsets belong to.
struct TransactionContext {
    transactional_id: String,
    producer: ProducerIdentity,
    client: Client,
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
        client: Client::of_offset_commit(version),
    };
    let mut offsets = Vec::new();
    let mut response = TxnOffsetCommitResponse::default();
    let image = shard.image();
    for topic in request.topics {
        response
            .topics
            .extend(collect_offsets(call.rights(), &image, topic, &mut offsets));
    }
    if !offsets.is_empty() {
        let count = offsets.len();
        let known_since = image.applied.offset;
        let committed = commit(shard, committer, txn_context, (offsets, known_since)).await;
        let outcomes = committed.unwrap_or_else(|error| vec![error; count]);
        shard.long_work.pieces().spend(count).await;
        fill_in(&mut response, &outcomes);
    }
    Ok(call.respond(&response))
}

/// Collects the offsets of existing partitions, whose error codes in the response are filled in later. An existing
/// topic without partitions in the request is left out of the response.
fn collect_offsets(
    rights: Rights<'_>,
    image: &ClusterImage,
    topic: TxnOffsetCommitRequestTopic,
    offsets: &mut Vec<OffsetToCommit>,
) -> Option<TxnOffsetCommitResponseTopic> {
    let known = rights.readable(image, &topic.name);
    if known.is_ok() && topic.partitions.is_empty() {
        return None;
    }
    let mut partitions = Vec::with_capacity(topic.partitions.len());
    for partition in topic.partitions {
        let partition_index = partition.partition_index;
        let error = match known {
            Err(error) => error,
            Ok(known) if known.partition(partition_index).is_none() => {
                ErrorCode::UnknownTopicOrPartition
            }
            Ok(known) => {
                offsets.push(OffsetToCommit {
                    topic: known.name.clone(),
                    topic_id: known.id,
                    partition: partition_index,
                    offset: partition.committed_offset,
                    leader_epoch: partition.committed_leader_epoch,
                    metadata: partition.committed_metadata,
                });
                ErrorCode::None
            }
        };
        partitions.push(TxnOffsetCommitResponsePartition {
            partition_index,
            error_code: error.into(),
        });
    }
    Some(TxnOffsetCommitResponseTopic {
        name: topic.name,
        partitions,
    })
}

async fn commit(
    shard: &Rc<Shard>,
    committer: Committer,
    txn_context: TransactionContext,
    (offsets, known_since): (Vec<OffsetToCommit>, i64),
) -> Result<Vec<ErrorCode>, ErrorCode> {
    if committer.group_id.is_empty() {
        return Err(ErrorCode::InvalidGroupId);
    }
    let place = place_of::<Groups>(shard, &committer.group_id)?;
    let admission = admit_offsets(shard, place, &txn_context).await;
    let admission = admission.map_err(to_commit_error)?;
    let transaction = Transaction {
        producer_id: txn_context.producer.id,
        producer_epoch: txn_context.producer.epoch,
    };
    let topic = shard
        .image()
        .topic(GROUP_OFFSETS_TOPIC)
        .map(|topic| topic.id);
    let id = (topic.ok_or(ErrorCode::NotCoordinator)?, place.index);
    let commit = move |owner: Rc<Shard>| async move {
        let groups = active::<Groups>(&owner, place.index).await?;
        let partition = owner.partition(id).await?;
        let image = image_since(&owner, known_since).await;
        let commit = |groups: &mut Groups, now, offsets| {
            let (id, epoch) = (transaction.producer_id, transaction.producer_epoch);
            match partition.check_admission(id, epoch, admission) {
                Ok(()) => {
                    let at = (now, &*image);
                    groups.commit_in_transaction(&committer, transaction, offsets, at)
                }
                Err(error) => Decision::only(Err(error)),
            }
        };
        commit_in_parts((&groups, &owner), offsets, &commit).await
    };
    shard.ask(place.owner, commit).await
}

/// Verifies that the transaction includes the group's partition of the offsets topic, or adds it.
async fn admit_offsets(
    shard: &Rc<Shard>,
    place: Place,
    txn_context: &TransactionContext,
) -> Result<Admission, ErrorCode> {
    let image = shard.image();
    let topic = image
        .topic(GROUP_OFFSETS_TOPIC)
        .ok_or(ErrorCode::NotCoordinator)?;
    let entrance = Entrance {
        id: (topic.id, place.index),
        topic: GROUP_OFFSETS_TOPIC.into(),
        producer: txn_context.producer,
    };
    let (id, client) = (&txn_context.transactional_id, txn_context.client);
    let admitted = admit(shard, id, vec![entrance], client).await;
    admitted
        .into_iter()
        .next()
        .unwrap_or(Err(ErrorCode::UnknownServerError))
}

/// An offset commit reports this retriable error as `COORDINATOR_NOT_AVAILABLE`.
fn to_commit_error(error: ErrorCode) -> ErrorCode {
    if error == ErrorCode::NotEnoughReplicas {
        ErrorCode::CoordinatorNotAvailable
    } else {
        error
    }
}

/// Fills the coordinator's results into the partitions that have no error yet.
fn fill_in(response: &mut TxnOffsetCommitResponse, outcomes: &[ErrorCode]) {
    let partitions = response.topics.iter_mut();
    let open = partitions
        .flat_map(|topic| &mut topic.partitions)
        .filter(|partition| partition.error_code == 0);
    for (partition, outcome) in open.zip(outcomes) {
        partition.error_code = (*outcome).into();
    }
}
