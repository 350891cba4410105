//! `AddPartitionsToTxn` (24), versions 0-5: adds the partitions that a producer will write to its transaction.
//! Shell.
//!
//! Clients send one transaction, in versions up to 3. Brokers send many, from version 4 on, and may only verify the
//! partitions. If one partition cannot be added, none is.

use std::collections::HashSet;
use std::rc::Rc;
use std::time::Duration;

use coordinator::txn::partitions::PartitionsRequest;
use coordinator::txn::transaction::{ProducerIdentity, Topics, TransactionVersion};
use metadata::acls::Operation::Write;
use metadata::image::{ClusterImage, is_internal_topic};
use protocol::error_code::ErrorCode;
use protocol::messages::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
    AddPartitionsToTxnResult, AddPartitionsToTxnTopic, AddPartitionsToTxnTopicResult,
    AddPartitionsToTxnTransaction,
};
use runtime::tasks;

use crate::api::common::producer_fencing;
use crate::api::{Call, CloseReason, Outcome};
use crate::shard::Shard;
use crate::shard::owners::in_order;
use crate::txn::{batches, requests};

pub(super) const BATCHED_FROM_VERSION: i16 = 4;
/// How many transactions of one request may wait for their coordinators at once.
const CONCURRENT_MAX: usize = 256;

pub(crate) async fn handle(mut call: Call) -> Result<Outcome, CloseReason> {
    let request: AddPartitionsToTxnRequest = call.request()?;

    let version = call.header.api_version;
    let mut response = AddPartitionsToTxnResponse::default();
    if version >= BATCHED_FROM_VERSION {
        call.exempt();
        let deadline = batches::deadline_of(request.timeout_ms);
        response.results_by_transaction =
            add_for_broker(&call, request.transactions, deadline).await;
    } else {
        let transaction = AddPartitionsToTxnTransaction {
            transactional_id: request.v3_and_below_transactional_id,
            producer_id: request.v3_and_below_producer_id,
            producer_epoch: request.v3_and_below_producer_epoch,
            verify_only: false,
            topics: request.v3_and_below_topics,
        };
        response.results_by_topic_v3_and_below = add_for_client(&call, &transaction).await;
    }
    Ok(call.respond(&response))
}

/// The transactions are added concurrently, so that they share commits and none waits for another's coordinator.
async fn add_for_broker(
    call: &Call,
    transactions: Vec<AddPartitionsToTxnTransaction>,
    deadline: Option<Duration>,
) -> Vec<AddPartitionsToTxnResult> {
    let version = call.header.api_version;
    let shard = Rc::clone(&call.connection.shard);
    let add_one = move |(position, transaction)| {
        let shard = Rc::clone(&shard);
        async move {
            (
                position,
                add_until(&shard, transaction, version, deadline).await,
            )
        }
    };
    let numbered = transactions.into_iter().enumerate();
    in_order(tasks::for_each(numbered, CONCURRENT_MAX, add_one).await)
}

async fn add_until(
    shard: &Rc<Shard>,
    transaction: AddPartitionsToTxnTransaction,
    version: i16,
    deadline: Option<Duration>,
) -> AddPartitionsToTxnResult {
    let none_denied = HashSet::new();
    let added = add(shard, &transaction, &none_denied, version);
    let timed_out = |_| results(&transaction.topics, |_, _| ErrorCode::RequestTimedOut);
    let topic_results = match deadline {
        Some(deadline) => tasks::until(deadline, added)
            .await
            .unwrap_or_else(timed_out),
        None => added.await,
    };
    AddPartitionsToTxnResult {
        transactional_id: transaction.transactional_id,
        topic_results,
    }
}

async fn add_for_client(
    call: &Call,
    transaction: &AddPartitionsToTxnTransaction,
) -> Vec<AddPartitionsToTxnTopicResult> {
    let topics = &transaction.topics;
    let authorizer = call.authorizer();
    if let Err(error) = authorizer.authorize_transactional_id(Write, &transaction.transactional_id)
    {
        return results(topics, |_, _| error);
    }
    // Clients may not write to internal topics.
    let is_denied =
        |name: &&str| is_internal_topic(name) || authorizer.authorize_topic(Write, name).is_err();
    let names = topics.iter().map(|topic| &*topic.name);
    let denied = names.filter(is_denied).collect();
    let version = call.header.api_version;
    add(&call.connection.shard, transaction, &denied, version).await
}

async fn add(
    shard: &Rc<Shard>,
    transaction: &AddPartitionsToTxnTransaction,
    denied: &HashSet<&str>,
    version: i16,
) -> Vec<AddPartitionsToTxnTopicResult> {
    let topics = &transaction.topics;
    let image = shard.image();
    let partition_error = |topic: &str, index: i32| partition_error(&image, denied, topic, index);
    let has_error = |topic: &AddPartitionsToTxnTopic| {
        let mut partitions = topic.partitions.iter();
        partitions.any(|index| partition_error(&topic.name, *index).is_some())
    };
    if topics.iter().any(has_error) {
        let mut results = results(topics, |topic, index| {
            partition_error(topic, index).unwrap_or(ErrorCode::OperationNotAttempted)
        });
        remove_empty_topics(&mut results, version);
        return results;
    }
    let added = add_existing(shard, transaction, version).await;
    let mut results = match added {
        Ok(missing) => results(topics, |topic, index| {
            let missing = missing.get(topic);
            if missing.is_some_and(|missing| missing.contains(&index)) {
                ErrorCode::TransactionAbortable
            } else {
                ErrorCode::None
            }
        }),
        Err(error) => {
            let error = producer_fencing::fencing_error(error, version);
            results(topics, |_, _| error)
        }
    };
    if transaction.verify_only {
        remove_empty_topics(&mut results, version);
    }
    results
}

/// Kafka lists topics without partitions only when the coordinator was asked to add partitions.
fn remove_empty_topics(results: &mut Vec<AddPartitionsToTxnTopicResult>, version: i16) {
    if version >= BATCHED_FROM_VERSION {
        results.retain(|topic| !topic.results_by_partition.is_empty());
    }
}

/// Adds or verifies the partitions. Returns those that verification did not find in the transaction.
async fn add_existing(
    shard: &Rc<Shard>,
    transaction: &AddPartitionsToTxnTransaction,
    version: i16,
) -> Result<Topics, ErrorCode> {
    let mut topics = Topics::new();
    for topic in &transaction.topics {
        let partitions = topics.entry(topic.name.clone()).or_default();
        partitions.extend(&topic.partitions);
    }
    let request = PartitionsRequest {
        transactional_id: transaction.transactional_id.clone(),
        producer: ProducerIdentity {
            id: transaction.producer_id,
            epoch: transaction.producer_epoch,
        },
        topics,
        version: if version >= BATCHED_FROM_VERSION {
            TransactionVersion::EpochBump
        } else {
            TransactionVersion::Classic
        },
    };
    if transaction.verify_only {
        return requests::missing_partitions(shard, request).await;
    }
    let added = requests::add_partitions(shard, request).await;
    added.map(|()| Topics::new())
}

/// The error for a partition that cannot be added.
fn partition_error(
    image: &ClusterImage,
    denied: &HashSet<&str>,
    topic: &str,
    index: i32,
) -> Option<ErrorCode> {
    if denied.contains(topic) {
        return Some(ErrorCode::TopicAuthorizationFailed);
    }
    let topic = image.topic(topic);
    let exists = topic.is_some_and(|topic| topic.partition(index).is_some());
    (!exists).then_some(ErrorCode::UnknownTopicOrPartition)
}

fn results(
    topics: &[AddPartitionsToTxnTopic],
    outcome: impl Fn(&str, i32) -> ErrorCode,
) -> Vec<AddPartitionsToTxnTopicResult> {
    let results = topics.iter().map(|topic| {
        let partitions = topic.partitions.iter();
        let results = partitions.map(|index| AddPartitionsToTxnPartitionResult {
            partition_index: *index,
            partition_error_code: outcome(&topic.name, *index).into(),
        });
        AddPartitionsToTxnTopicResult {
            name: topic.name.clone(),
            results_by_partition: results.collect(),
        }
    });
    results.collect()
}
