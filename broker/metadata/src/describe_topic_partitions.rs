//! Builds the paginated `DescribeTopicPartitions` response, with topics sorted by name. Pure.

use std::collections::BTreeSet;

use protocol::error_code::ErrorCode;
use protocol::messages::describe_topic_partitions_response::Cursor;
use protocol::messages::{
    DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse,
    DescribeTopicPartitionsResponsePartition, DescribeTopicPartitionsResponseTopic,
};

use crate::describe_topics::{DescribeContext, offline_replicas};
use crate::image::{ClusterImage, NO_LEADER, PartitionImage, TopicImage, is_internal_topic};
use crate::topic_names;

/// `limit_max` is the broker's limit on partitions per response. Topics that the client is not authorized to
/// see are omitted.
pub fn describe_topic_partitions(
    image: &ClusterImage,
    request: &DescribeTopicPartitionsRequest,
    limit_max: i32,
    context: DescribeContext<'_>,
    is_authorized: impl Fn(&str) -> bool,
) -> DescribeTopicPartitionsResponse {
    let mut response = DescribeTopicPartitionsResponse::default();
    let cursor = request.cursor.as_ref();
    let (from_topic, from_partition) = match cursor {
        None => ("", 0),
        Some(cursor) => match usize::try_from(cursor.partition_index) {
            Ok(partition) if is_requested(request, &cursor.topic_name) => {
                (cursor.topic_name.as_str(), partition)
            }
            Ok(_) | Err(_) => return reject_all(request),
        },
    };
    let limit = request.response_partition_limit.min(limit_max).max(1);
    let mut remaining = usize::try_from(limit).unwrap_or(1);
    for name in names(image, request)
        .range(from_topic..)
        .filter(|name| is_authorized(name))
    {
        if remaining == 0 {
            response.next_cursor = Some(Cursor {
                topic_name: (*name).to_owned(),
                partition_index: 0,
            });
            break;
        }
        let Some(topic) = image.topic(name) else {
            response.topics.push(unknown_topic(name));
            continue;
        };
        let first = if *name == from_topic {
            from_partition
        } else {
            0
        };
        let page = page(image, topic, first, remaining, context.listener);
        remaining -= page.len();
        let next = first + page.len();
        response.topics.push(describe_topic(topic, page));
        if next < topic.partitions.len() {
            let partition_index = i32::try_from(next).unwrap_or(i32::MAX);
            response.next_cursor = Some(Cursor {
                topic_name: (*name).to_owned(),
                partition_index,
            });
            break;
        }
    }
    response
}

/// A cursor must name one of the requested topics.
fn is_requested(request: &DescribeTopicPartitionsRequest, name: &str) -> bool {
    request.topics.is_empty() || request.topics.iter().any(|topic| topic.name == name)
}

fn reject_all(request: &DescribeTopicPartitionsRequest) -> DescribeTopicPartitionsResponse {
    let rejected = request
        .topics
        .iter()
        .map(|topic| DescribeTopicPartitionsResponseTopic {
            error_code: ErrorCode::InvalidRequest.code(),
            name: Some(topic.name.clone()),
            ..Default::default()
        });
    DescribeTopicPartitionsResponse {
        topics: rejected.collect(),
        ..Default::default()
    }
}

/// The requested topics, or all topics if the request names none.
fn names<'a>(
    image: &'a ClusterImage,
    request: &'a DescribeTopicPartitionsRequest,
) -> BTreeSet<&'a str> {
    if request.topics.is_empty() {
        image.topics.iter().map(|topic| &*topic.name).collect()
    } else {
        request
            .topics
            .iter()
            .map(|topic| topic.name.as_str())
            .collect()
    }
}

fn page(
    image: &ClusterImage,
    topic: &TopicImage,
    first: usize,
    count: usize,
    listener: &str,
) -> Vec<DescribeTopicPartitionsResponsePartition> {
    let partitions = (0_i32..).zip(&topic.partitions).skip(first).take(count);
    partitions
        .map(|(index, partition)| describe_partition(image, index, partition, listener))
        .collect()
}

fn describe_partition(
    image: &ClusterImage,
    index: i32,
    partition: &PartitionImage,
    listener: &str,
) -> DescribeTopicPartitionsResponsePartition {
    let leader = image.brokers.get(&partition.leader);
    let leader = leader.filter(|broker| broker.endpoint(listener).is_some());
    DescribeTopicPartitionsResponsePartition {
        error_code: ErrorCode::None.code(),
        partition_index: index,
        leader_id: leader.map_or(NO_LEADER, |broker| broker.id),
        leader_epoch: partition.leader_epoch,
        replica_nodes: partition.replicas.clone(),
        isr_nodes: partition.isr.clone(),
        eligible_leader_replicas: Some(partition.elr.clone()),
        last_known_elr: Some(partition.last_known_elr.clone()),
        offline_replicas: offline_replicas(image, partition, listener),
    }
}

fn describe_topic(
    topic: &TopicImage,
    partitions: Vec<DescribeTopicPartitionsResponsePartition>,
) -> DescribeTopicPartitionsResponseTopic {
    DescribeTopicPartitionsResponseTopic {
        name: Some(topic.name.to_string()),
        topic_id: topic.id,
        is_internal: topic.internal,
        partitions,

        ..Default::default()
    }
}

fn unknown_topic(name: &str) -> DescribeTopicPartitionsResponseTopic {
    let code = match topic_names::validate(name) {
        Ok(()) => ErrorCode::UnknownTopicOrPartition,
        Err(error) => error.code,
    };
    DescribeTopicPartitionsResponseTopic {
        error_code: code.code(),
        name: Some(name.to_owned()),
        is_internal: is_internal_topic(name),

        ..Default::default()
    }
}
