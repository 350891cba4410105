//! Adds partitions to a transaction, or verifies them, at a coordinator on another broker. Shell.

use std::sync::Once;

use config::internal_topics::TRANSACTION_STATE_TOPIC;
use coordinator::txn::partitions::PartitionsRequest;
use coordinator::txn::transaction::{Topics, TransactionVersion};
use metadata::image::METADATA_VERSION;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, AddPartitionsToTxnTopic,
    AddPartitionsToTxnTransaction,
};

use crate::coordinator_runtime::key;
use crate::replication::peers;
use crate::shard::Shard;

const KAFKA_3_6_METADATA_VERSION: i16 = 12;

static SKIPPED_VERIFICATION: Once = Once::new();

/// Returns the remote coordinator of a transactional id, or `None` if it is this broker or there is
/// none.
pub(crate) fn coordinator_of(shard: &Shard, transactional_id: &str) -> Option<i32> {
    let image = shard.image();
    let topic = image.topic(TRANSACTION_STATE_TOPIC)?;
    let index = key::partition_of(transactional_id, topic.partition_count())?;
    let leader = topic.partition(index)?.leader;
    (leader >= 0 && leader != shard.settings.node_id).then_some(leader)
}

/// Sends `AddPartitionsToTxn` to a remote coordinator. The request only verifies the partitions if
/// the producer adds them itself. Returns the partitions that are not in the transaction.
///
/// # Errors
/// The coordinator's error, or `COORDINATOR_NOT_AVAILABLE` if it is unreachable.
pub(crate) async fn add_or_verify(
    shard: &Shard,
    coordinator: i32,
    request: &PartitionsRequest,
) -> Result<Topics, ErrorCode> {
    let verify_only = request.version == TransactionVersion::Classic;
    if verify_only && !can_verify(shard, coordinator) {
        SKIPPED_VERIFICATION.call_once(|| {
            tracing::warn!(
                coordinator,
                "transactional writes are not verified while their coordinator is older than Kafka 3.6"
            );
        });
        return Ok(Topics::new());
    }
    let topics = request.topics.iter();
    let transaction = AddPartitionsToTxnTransaction {
        transactional_id: request.transactional_id.clone(),
        producer_id: request.producer.id,
        producer_epoch: request.producer.epoch,
        verify_only,
        topics: topics
            .map(|(name, partitions)| AddPartitionsToTxnTopic {
                name: name.clone(),
                partitions: partitions.iter().copied().collect(),
            })
            .collect(),
    };
    let request = AddPartitionsToTxnRequest {
        transactions: vec![transaction],
        ..Default::default()
    };
    let result = peers::send(shard, coordinator, &request).await;
    let response = result.map_err(|error| {
        tracing::debug!("AddPartitionsToTxn request to the coordinator failed: {error}");
        ErrorCode::CoordinatorNotAvailable
    })?;
    missing_partitions(response, verify_only)
}

fn missing_partitions(
    response: AddPartitionsToTxnResponse,
    verify_only: bool,
) -> Result<Topics, ErrorCode> {
    match check(response.error_code) {
        // This broker lacks the ACL, not the producer.
        Err(ErrorCode::ClusterAuthorizationFailed) => return Err(ErrorCode::InvalidTxnState),
        result => result?,
    }
    let mut missing = Topics::new();
    let mut attempted = Ok(());
    let results = response.results_by_transaction.into_iter();
    for topic in results.flat_map(|result| result.topic_results) {
        for partition in topic.results_by_partition {
            match check(partition.partition_error_code) {
                Ok(()) => {}
                // Kafka 3.6 and 3.7 report a missing partition as `INVALID_TXN_STATE`.
                Err(error)
                    if error == ErrorCode::TransactionAbortable
                        || (verify_only && error == ErrorCode::InvalidTxnState) =>
                {
                    let partitions = missing.entry(topic.name.clone()).or_default();
                    partitions.insert(partition.partition_index);
                }
                // Another partition has the cause, which unlike this error may be retriable.
                Err(error @ ErrorCode::OperationNotAttempted) => attempted = Err(error),
                Err(error) => return Err(error),
            }
        }
    }
    attempted.map(|()| missing)
}

/// Whether a broker's release has the versions of `AddPartitionsToTxn` that brokers send to each other.
fn can_verify(shard: &Shard, broker_id: i32) -> bool {
    let image = shard.image();
    let broker = image.brokers.get(&broker_id);
    let mut features = broker.iter().flat_map(|broker| &broker.features);
    !features
        .any(|feature| feature.name == METADATA_VERSION && feature.max < KAFKA_3_6_METADATA_VERSION)
}

pub(crate) fn check(code: i16) -> Result<(), ErrorCode> {
    match ErrorCode::from_code(code) {
        Some(ErrorCode::None) => Ok(()),
        Some(error) => Err(error),
        None => Err(ErrorCode::UnknownServerError),
    }
}

#[cfg(test)]
mod tests {
    use protocol::messages::{
        AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResult, AddPartitionsToTxnTopicResult,
    };

    use super::*;

    fn outcome(error: ErrorCode, by_partition: &[ErrorCode]) -> Result<Topics, ErrorCode> {
        let results = (0..).zip(by_partition);
        let results = results.map(|(index, error)| AddPartitionsToTxnPartitionResult {
            partition_index: index,
            partition_error_code: error.code(),
        });
        let response = AddPartitionsToTxnResponse {
            error_code: error.code(),
            results_by_transaction: vec![AddPartitionsToTxnResult {
                transactional_id: "id".into(),
                topic_results: vec![AddPartitionsToTxnTopicResult {
                    name: "t".into(),
                    results_by_partition: results.collect(),
                }],
            }],
            ..Default::default()
        };
        missing_partitions(response, true)
    }

    #[test]
    fn a_producer_is_not_blamed_for_the_acls_of_the_broker() {
        let denied = outcome(ErrorCode::ClusterAuthorizationFailed, &[]);
        assert_eq!(denied, Err(ErrorCode::InvalidTxnState));
    }

    #[test]
    fn a_partition_that_the_coordinator_does_not_know_yet_is_retriable() {
        let skipped = ErrorCode::OperationNotAttempted;
        let unknown = ErrorCode::UnknownTopicOrPartition;
        assert_eq!(outcome(ErrorCode::None, &[skipped, unknown]), Err(unknown));
        assert_eq!(outcome(ErrorCode::None, &[skipped]), Err(skipped));
    }
}
