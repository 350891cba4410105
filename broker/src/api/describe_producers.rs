//! `DescribeProducers` (61), version 0: the producer state of a partition, including open transactions. Operators
//! use it to find hanging transactions. Shell.

use std::rc::Rc;

use metadata::acls::Operation::Read;
use metadata::topic_names;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::describe_producers_request::DescribeProducersRequest;
use protocol::messages::describe_producers_response::{
    DescribeProducersResponse, PartitionResponse, ProducerState, TopicResponse,
};
use protocol::partition_id::PartitionId;
use storage::log;

use crate::api::{Call, CloseReason, Outcome};
use crate::shard::Shard;
use crate::shard::owners::query_owners;

/// The transaction start offset of a producer without an open transaction, as in Kafka.
const NO_OFFSET: i64 = -1;

/// Kafka returns this message for an unknown topic, but not for an unknown partition.
const UNKNOWN_TOPIC: &str = "This server does not host this topic-partition.";

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: DescribeProducersRequest = call.request()?;
    let shard = &call.connection.shard;
    let image = shard.image();
    let mut response = DescribeProducersResponse::default();
    let (mut positions, mut queries) = (Vec::new(), Vec::new());
    for requested in request.topics {
        let denial = call
            .authorizer()
            .authorize_topic(Read, &requested.name)
            .err();
        let topic = image.topic(&requested.name).filter(|_| denial.is_none());
        let missing = topic_names::validate(&requested.name)
            .err()
            .or_else(|| denial.map(|error| ApiError::new(error, error.message())))
            .unwrap_or_else(|| ApiError::new(ErrorCode::UnknownTopicOrPartition, UNKNOWN_TOPIC));
        let mut partitions = Vec::with_capacity(requested.partition_indexes.len());
        for index in requested.partition_indexes {
            let found = topic.filter(|topic| topic.partition(index).is_some());
            if let Some(topic) = found {
                positions.push((response.topics.len(), partitions.len()));
                queries.push((PartitionId::new(topic.id, index), ()));
            }
            // A placeholder until the owning shard returns the result.
            let mut unknown = error_result(index, ErrorCode::UnknownTopicOrPartition);
            if topic.is_none() {
                unknown.error_code = missing.code.into();
                unknown.error_message.clone_from(&missing.message);
            }
            partitions.push(unknown);
        }
        response.topics.push(TopicResponse {
            name: requested.name,
            partitions,
        });
    }
    let found = query_owners(shard, queries, read_producers).await;
    for ((topic, partition), found) in positions.into_iter().zip(found) {
        let result = &mut response.topics[topic].partitions[partition];
        *result = match found {
            Ok(producers) => PartitionResponse {
                partition_index: result.partition_index,
                active_producers: producers.iter().map(described).collect(),
                ..Default::default()
            },
            Err(error) => error_result(result.partition_index, error),
        };
    }
    Ok(call.respond(&response))
}

/// Reads the producer state, also of a follower, as in Kafka. Runs on the owning shard.
async fn read_producers(
    shard: Rc<Shard>,
    id: PartitionId,
    (): (),
) -> Result<Vec<log::ProducerState>, ErrorCode> {
    let partition = shard.replica(id).await?;
    Ok(partition.log().producers())
}

fn error_result(partition_index: i32, error: ErrorCode) -> PartitionResponse {
    PartitionResponse {
        partition_index,
        error_code: error.into(),
        ..Default::default()
    }
}

fn described(producer: &log::ProducerState) -> ProducerState {
    ProducerState {
        producer_id: producer.producer_id,
        producer_epoch: i32::from(producer.producer_epoch),
        last_sequence: producer.last_sequence,
        last_timestamp: producer.last_timestamp,
        coordinator_epoch: producer.coordinator_epoch,
        current_txn_start_offset: producer.txn_first_offset.unwrap_or(NO_OFFSET),
    }
}
