//! Adds partitions to a transaction, or verifies them, at a coordinator on another broker. Shell.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Once;

use config::internal_topics::TRANSACTION_STATE_TOPIC;
use coordinator::txn::partitions::PartitionsRequest;
use coordinator::txn::transaction::{Topics, TransactionVersion};
use metadata::image::METADATA_VERSION;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, AddPartitionsToTxnResult,
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use protocol::partition_id::PartitionId;

use crate::coordinator_runtime::key;
use crate::replication::peers;
use crate::shard::Shard;
use crate::txn::batches::{self, Batches, Part};

const KAFKA_3_6_METADATA_VERSION: i16 = 12;
/// The size of a transaction or a topic in a request, without its name and its partitions.
const ENTRY_BYTES_MAX: usize = 24;

static SKIPPED_VERIFICATION: Once = Once::new();

/// The partitions that are not in the transaction.
type Missing = Result<Topics, ErrorCode>;

#[derive(Clone, Copy)]
pub(crate) struct RemoteCoordinator {
    broker: i32,
    /// Its partition of the transaction state topic.
    partition: PartitionId,
}

/// Returns the remote coordinator of a transactional id, or `None` if it is this broker or there is
/// none.
pub(crate) fn coordinator_of(shard: &Shard, transactional_id: &str) -> Option<RemoteCoordinator> {
    let image = shard.image();
    let topic = image.topic(TRANSACTION_STATE_TOPIC)?;
    let partition = key::partition_of(transactional_id, topic.partition_count())?;
    let broker = topic.partition(partition)?.leader;
    let is_remote = broker >= 0 && broker != shard.settings.node_id;
    let partition = PartitionId::new(topic.id, partition);
    is_remote.then_some(RemoteCoordinator { broker, partition })
}

/// Sends `AddPartitionsToTxn` to a remote coordinator. The request only verifies the partitions if
/// the producer adds them itself. Returns the partitions that are not in the transaction.
///
/// # Errors
/// The coordinator's error, or `COORDINATOR_NOT_AVAILABLE` if it is unreachable.
pub(crate) async fn add_or_verify(
    shard: &Rc<Shard>,
    RemoteCoordinator { broker, partition }: RemoteCoordinator,
    request: &PartitionsRequest,
) -> Missing {
    if request.version == TransactionVersion::Classic && !can_verify(shard, broker) {
        SKIPPED_VERIFICATION.call_once(|| {
            tracing::warn!(
                coordinator = broker,
                "transactional writes are not verified while their coordinator is older than Kafka 3.6"
            );
        });
        return Ok(Topics::new());
    }
    let batches = &shard.transactions.remote_coordinators;
    let send = || batches::send(shard, broker, encode(request), batches.slow_lane(partition));
    let is_slow = batches.slow_lane(partition).is_some();
    let mut missing = send().await;
    // The deadline of a batch is shorter than the time that a producer expects its request to get.
    if !is_slow && missing == Err(ErrorCode::RequestTimedOut) {
        batches.note_outcome(partition, true);
        missing = send().await;
    }
    batches.note_outcome(partition, has_timed_out(&missing));
    missing
}

/// A coordinator whose write is not replicated in time returns `COORDINATOR_NOT_AVAILABLE`.
fn has_timed_out(missing: &Missing) -> bool {
    matches!(
        missing,
        Err(ErrorCode::RequestTimedOut | ErrorCode::CoordinatorNotAvailable)
    )
}

fn encode(request: &PartitionsRequest) -> AddPartitionsToTxnTransaction {
    let topics = request.topics.iter();
    AddPartitionsToTxnTransaction {
        transactional_id: request.transactional_id.clone(),
        producer_id: request.producer.id,
        producer_epoch: request.producer.epoch,
        verify_only: request.version == TransactionVersion::Classic,
        topics: topics
            .map(|(name, partitions)| AddPartitionsToTxnTopic {
                name: name.clone(),
                partitions: partitions.iter().copied().collect(),
            })
            .collect(),
    }
}

impl Part for AddPartitionsToTxnTransaction {
    type Group = ();
    type Key = String;
    type Outcome = Missing;

    fn batches(shard: &Shard) -> &Batches<Self> {
        &shard.transactions.remote_coordinators
    }

    fn group(&self) {}

    fn key(&self) -> String {
        self.transactional_id.clone()
    }

    fn bytes(&self) -> usize {
        let of_topic = |topic: &AddPartitionsToTxnTopic| {
            ENTRY_BYTES_MAX + topic.name.len() + size_of_val(topic.partitions.as_slice())
        };
        let of_topics: usize = self.topics.iter().map(of_topic).sum();
        ENTRY_BYTES_MAX + self.transactional_id.len() + of_topics
    }

    async fn send(shard: &Shard, broker: i32, parts: &[Self], timeout_ms: i32) -> Vec<Missing> {
        let request = AddPartitionsToTxnRequest {
            transactions: parts.to_vec(),
            timeout_ms,
            ..Default::default()
        };
        match Box::pin(peers::send(shard, broker, &request)).await {
            Ok(response) => outcomes(&response, parts),
            Err(error) => {
                tracing::debug!("AddPartitionsToTxn request to the coordinator failed: {error}");
                vec![Err(ErrorCode::CoordinatorNotAvailable); parts.len()]
            }
        }
    }
}

/// Apache Kafka lists the results in the order in which they were complete.
fn outcomes(
    response: &AddPartitionsToTxnResponse,
    transactions: &[AddPartitionsToTxnTransaction],
) -> Vec<Missing> {
    let results = response.results_by_transaction.iter();
    let by_id: BTreeMap<_, _> = results
        .map(|result| (&result.transactional_id, result))
        .collect();
    let outcome = |transaction: &AddPartitionsToTxnTransaction| {
        match check(response.error_code) {
            // This broker lacks the ACL, not the producer.
            Err(ErrorCode::ClusterAuthorizationFailed) => return Err(ErrorCode::InvalidTxnState),
            result => result?,
        }
        let result = by_id.get(&transaction.transactional_id);
        let result = result.ok_or(ErrorCode::CoordinatorNotAvailable)?;
        missing_partitions(result, transaction.verify_only)
    };
    transactions.iter().map(outcome).collect()
}

fn missing_partitions(result: &AddPartitionsToTxnResult, verify_only: bool) -> Missing {
    let mut missing = Topics::new();
    let mut attempted = Ok(());
    for topic in &result.topic_results {
        for partition in &topic.results_by_partition {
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
    use protocol::messages::{AddPartitionsToTxnPartitionResult, AddPartitionsToTxnTopicResult};

    use super::*;

    fn transaction(id: &str) -> AddPartitionsToTxnTransaction {
        AddPartitionsToTxnTransaction {
            transactional_id: id.into(),
            verify_only: true,
            ..Default::default()
        }
    }

    fn result(id: &str, by_partition: &[ErrorCode]) -> AddPartitionsToTxnResult {
        let results = (0..).zip(by_partition);
        let results = results.map(|(index, error)| AddPartitionsToTxnPartitionResult {
            partition_index: index,
            partition_error_code: error.code(),
        });
        AddPartitionsToTxnResult {
            transactional_id: id.into(),
            topic_results: vec![AddPartitionsToTxnTopicResult {
                name: "t".into(),
                results_by_partition: results.collect(),
            }],
        }
    }

    fn outcome(error: ErrorCode, by_partition: &[ErrorCode]) -> Missing {
        let response = AddPartitionsToTxnResponse {
            error_code: error.code(),
            results_by_transaction: vec![result("id", by_partition)],
            ..Default::default()
        };
        outcomes(&response, &[transaction("id")]).remove(0)
    }

    #[test]
    fn each_transaction_gets_its_own_result_and_none_is_verified_without_one() {
        let response = AddPartitionsToTxnResponse {
            results_by_transaction: vec![
                result("fenced", &[ErrorCode::ProducerFenced]),
                result("valid", &[ErrorCode::None]),
            ],
            ..Default::default()
        };
        let transactions = ["valid", "omitted", "fenced"].map(transaction);
        let expected = [
            Ok(Topics::new()),
            Err(ErrorCode::CoordinatorNotAvailable),
            Err(ErrorCode::ProducerFenced),
        ];
        assert_eq!(outcomes(&response, &transactions), expected);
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
