//! `AddPartitionsToTxn` (24), versions 0-5: adds the partitions that a producer will write to its transaction.
//! Shell.
//!
//! Clients send one transaction, in versions up to 3. Brokers send many, from version 4 on, and may only verify the
//! partitions. If one partition cannot be added, none is.

use std::collections::HashSet;
use std::rc::Rc;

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

use crate::api::common::producer_fencing;
use crate::api::{Call, CloseReason, Outcome};
use crate::shard::Shard;
use crate::txn::requests;

pub(super) const BATCHED_FROM_VERSION: i16 = 4;

pub(crate) async fn handle(mut call: Call) -> Result<Outcome, CloseReason> {
    let request: AddPartitionsToTxnRequest = call.request()?;

    let version = call.header.api_version;
    let mut response = AddPartitionsToTxnResponse::default();
    if version >= BATCHED_FROM_VERSION {
        call.exempt();
        for transaction in request.transactions {
            let topic_results = add(&call, &transaction, version).await;
            response
                .results_by_transaction
                .push(AddPartitionsToTxnResult {
                    transactional_id: transaction.transactional_id,
                    topic_results,
                });
        }
    } else {
        let transaction = AddPartitionsToTxnTransaction {
            transactional_id: request.v3_and_below_transactional_id,
            producer_id: request.v3_and_below_producer_id,
            producer_epoch: request.v3_and_below_producer_epoch,
            verify_only: false,
            topics: request.v3_and_below_topics,
        };
        response.results_by_topic_v3_and_below = add(&call, &transaction, version).await;
    }
    Ok(call.respond(&response))
}

async fn add(
    call: &Call,
    transaction: &AddPartitionsToTxnTransaction,
    version: i16,
) -> Vec<AddPartitionsToTxnTopicResult> {
    let topics = &transaction.topics;
    let (shard, authorizer) = (&call.connection.shard, call.authorizer());
    let mut denied = HashSet::new();
    if version < BATCHED_FROM_VERSION {
        if let Err(error) =
            authorizer.authorize_transactional_id(Write, &transaction.transactional_id)
        {
            return results(topics, |_, _| error);
        }
        // Clients may not write to internal topics.
        denied.extend(topics.iter().map(|topic| &*topic.name).filter(|name| {
            is_internal_topic(name) || authorizer.authorize_topic(Write, name).is_err()
        }));
    }
    let image = shard.image();
    let partition_error = |topic: &str, index: i32| partition_error(&image, &denied, topic, index);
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
