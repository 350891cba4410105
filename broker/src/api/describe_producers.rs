//! `DescribeProducers` (61), version 0: the producer state of a partition, including open transactions. Operators
//! use it to find hanging transactions. Shell.
//!
//! One hop for each partition, so that a response that grows too large is refused early.

use std::rc::Rc;

use metadata::acls::Operation::Read;
use metadata::topic_names;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    DescribeProducersRequest, DescribeProducersResponse, PartitionResponse, ProducerState,
    TopicResponse,
};
use protocol::partition_id::PartitionId;
use storage::log;

use crate::api::common::response_size::ResponseSize;
use crate::api::{Call, CloseReason, Outcome};
use crate::partition::Access;
use crate::shard::Shard;

/// The transaction start offset of a producer without an open transaction, as in Kafka.
const NO_OFFSET: i64 = -1;

/// Kafka returns this message for an unknown topic, but not for an unknown partition.
const UNKNOWN_TOPIC: &str = "This server does not host this topic-partition.";

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: DescribeProducersRequest = call.request()?;
    let shard = &call.connection.shard;
    let image = shard.image();
    let mut response = DescribeProducersResponse::default();
    let mut size = ResponseSize::new(&call);
    let mut pieces = shard.long_work.pieces();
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
            pieces.spend(1).await;
            let result = match topic {
                Some(topic) if topic.partition(index).is_some() => {
                    let id = PartitionId::new(topic.id, index);
                    let describe = move |owner| describe_partition(owner, id);
                    shard.call_owner(id, describe).await
                }
                Some(_) => error_result(index, ErrorCode::UnknownTopicOrPartition),
                None => PartitionResponse {
                    error_message: missing.message.clone(),
                    ..error_result(index, missing.code)
                },
            };
            let message_bytes = result.error_message.as_ref().map_or(0, String::len);
            size.grow(size_of_val(&*result.active_producers) + message_bytes)
                .await?;
            partitions.push(result);
        }
        response.topics.push(TopicResponse {
            name: requested.name,
            partitions,
        });
    }
    size.finish();
    Ok(call.respond(&response))
}

/// Reads the producer state, also of a follower, as in Kafka. Runs on the owning shard.
async fn describe_partition(shard: Rc<Shard>, id: PartitionId) -> PartitionResponse {
    match shard.replica_for(id, Access::Inspect).await {
        Ok(partition) => PartitionResponse {
            partition_index: id.index,
            active_producers: partition.log().producers().iter().map(described).collect(),
            ..Default::default()
        },
        Err(error) => error_result(id.index, error),
    }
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
