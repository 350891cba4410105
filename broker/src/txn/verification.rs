//! Verifies that a transaction may write to a partition. Shell.
//!
//! If the transaction is already open in the partition, its records are appended directly.
//! Otherwise the coordinator is called first: it adds the partition (KIP-890, transaction version
//! 2), or verifies that the producer has added it (version 1). The verification is valid only if
//! the partition has received no marker since, because the transaction would otherwise reopen after
//! its own end.

use std::rc::Rc;

use coordinator::txn::partitions::PartitionsRequest;
use coordinator::txn::transaction::{ProducerIdentity, Topics, TransactionVersion};
use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;

use crate::partition::{Admission, TransactionStatus};
use crate::shard::Shard;
use crate::shard::owners::query_owners;
use crate::txn::{remote_coordinator, requests};

/// The first versions of `Produce` and `TxnOffsetCommit` in which a client understands
/// `TRANSACTION_ABORTABLE`, and in which it relies on the broker to add partitions.
const ABORTABLE_FROM_PRODUCE: i16 = 11;
const ADDS_FROM_PRODUCE: i16 = 12;
const ABORTABLE_FROM_OFFSET_COMMIT: i16 = 4;
const ADDS_FROM_OFFSET_COMMIT: i16 = 5;

/// A partition that a transaction wants to write to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TransactionalWrite {
    pub(crate) id: PartitionId,
    pub(crate) topic: Rc<str>,
    pub(crate) producer: ProducerIdentity,
}

/// The client's capabilities, derived from the request version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ClientCapability {
    /// It adds its partitions itself, and does not know `TRANSACTION_ABORTABLE`.
    ExplicitAddWithoutAbortable,
    /// It adds its partitions itself.
    ExplicitAdd,
    /// The broker adds its partitions implicitly on the first write.
    ImplicitAdd,
}

impl ClientCapability {
    pub(crate) fn of_produce(version: i16) -> Self {
        match version {
            ..ABORTABLE_FROM_PRODUCE => Self::ExplicitAddWithoutAbortable,
            ABORTABLE_FROM_PRODUCE..ADDS_FROM_PRODUCE => Self::ExplicitAdd,
            _ => Self::ImplicitAdd,
        }
    }

    pub(crate) fn of_offset_commit(version: i16) -> Self {
        match version {
            ..ABORTABLE_FROM_OFFSET_COMMIT => Self::ExplicitAddWithoutAbortable,
            ABORTABLE_FROM_OFFSET_COMMIT..ADDS_FROM_OFFSET_COMMIT => Self::ExplicitAdd,
            _ => Self::ImplicitAdd,
        }
    }
}

/// Adds or verifies the partitions of one transaction. Returns the results in the same order.
pub(crate) async fn verify_writes(
    shard: &Rc<Shard>,
    transactional_id: &str,
    writes: Vec<TransactionalWrite>,
    client: ClientCapability,
) -> Vec<Result<Admission, ErrorCode>> {
    let verifies = shard
        .current_settings
        .borrow()
        .transactions
        .verifies_partitions;
    if client != ClientCapability::ImplicitAdd && !verifies {
        return vec![Ok(Admission::Unchecked); writes.len()];
    }
    if has_several_producers(&writes) {
        return vec![Err(ErrorCode::InvalidProducerIdMapping); writes.len()];
    }
    let lookups = writes.iter().map(|write| (write.id, write.producer));
    let standings = query_owners(shard, lookups.collect(), standing).await;
    let mut request = None;
    for (write, standing) in writes.iter().zip(&standings) {
        if let Ok(TransactionStatus::Closed(_)) = standing {
            let request = request.get_or_insert_with(|| PartitionsRequest {
                transactional_id: transactional_id.to_owned(),
                producer: write.producer,
                topics: Topics::new(),
                version: version_of(client),
            });
            let partitions = request.topics.entry(write.topic.to_string()).or_default();
            partitions.insert(write.id.index);
        }
    }
    let verification = match request {
        Some(request) => add_or_verify(shard, request, client).await,
        None => Ok(Topics::new()),
    };
    let admitted = writes.iter().zip(standings).map(|(write, standing)| {
        let last_marker = match standing? {
            TransactionStatus::Open => return Ok(Admission::Open),
            TransactionStatus::Closed(last_marker) => last_marker,
        };
        let missing = verification
            .as_ref()
            .map_err(|error| to_produce_error(*error, client))?;
        let missing = missing.get(write.topic.as_ref());
        if missing.is_some_and(|missing| missing.contains(&write.id.index)) {
            return Err(to_produce_error(ErrorCode::TransactionAbortable, client));
        }
        Ok(match client {
            ClientCapability::ImplicitAdd => Admission::Added,
            ClientCapability::ExplicitAddWithoutAbortable | ClientCapability::ExplicitAdd => {
                Admission::Verified(last_marker)
            }
        })
    });
    admitted.collect()
}

/// A request may write for only one producer.
fn has_several_producers(writes: &[TransactionalWrite]) -> bool {
    writes
        .windows(2)
        .any(|pair| pair[0].producer != pair[1].producer)
}

/// Returns whether the producer's transaction is open in the partition. Runs on the owning shard.
async fn standing(
    shard: Rc<Shard>,
    id: PartitionId,
    producer: ProducerIdentity,
) -> Result<TransactionStatus, ErrorCode> {
    let partition = shard.partition(id).await?;
    partition.transaction_status(producer.id, producer.epoch)
}

/// Adds or verifies partitions at the coordinator. Returns those that are not in the transaction.
async fn add_or_verify(
    shard: &Rc<Shard>,
    request: PartitionsRequest,
    client: ClientCapability,
) -> Result<Topics, ErrorCode> {
    if let Some(other) = remote_coordinator::coordinator_of(shard, &request.transactional_id) {
        return remote_coordinator::add_or_verify(shard, other, &request).await;
    }
    match client {
        ClientCapability::ImplicitAdd => {
            let added = requests::add_partitions(shard, request).await;
            added.map(|()| Topics::new())
        }
        ClientCapability::ExplicitAddWithoutAbortable | ClientCapability::ExplicitAdd => {
            requests::missing_partitions(shard, request).await
        }
    }
}

fn version_of(client: ClientCapability) -> TransactionVersion {
    match client {
        ClientCapability::ExplicitAddWithoutAbortable | ClientCapability::ExplicitAdd => {
            TransactionVersion::Classic
        }
        ClientCapability::ImplicitAdd => TransactionVersion::EpochBump,
    }
}

/// Maps a coordinator error to the error of a produce response. Older clients treat some retriable
/// coordinator errors as fatal.
fn to_produce_error(error: ErrorCode, client: ClientCapability) -> ErrorCode {
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "all other errors are returned unchanged"
    )]
    match error {
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::TransactionAbortable
            if client == ClientCapability::ExplicitAddWithoutAbortable =>
        {
            ErrorCode::InvalidTxnState
        }
        ErrorCode::ConcurrentTransactions if client == ClientCapability::ImplicitAdd => error,
        ErrorCode::ConcurrentTransactions
        | ErrorCode::CoordinatorLoadInProgress
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::NotCoordinator => ErrorCode::NotEnoughReplicas,
        _ => error,
    }
}
