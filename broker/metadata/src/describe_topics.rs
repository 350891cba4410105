//! Builds the `Metadata` response in all its versions: the brokers, topics and leaders for the clients of one
//! listener. Pure; the caller decides on automatic topic creation, using `missing_topics`.

use std::collections::HashSet;
use std::sync::Arc;

use protocol::error_code::ErrorCode;
use protocol::messages::{
    MetadataRequest, MetadataRequestTopic, MetadataResponse, MetadataResponseBroker,
    MetadataResponsePartition, MetadataResponseTopic,
};

use crate::config_catalog::ConfigCatalog;
use crate::image::{
    BrokerImage, ClusterImage, METADATA_TOPIC, NO_LEADER, PartitionImage, TopicImage,
    is_internal_topic,
};
use crate::topic_names;

/// The broker and listener that received a request.
#[derive(Clone, Copy, Debug)]
pub struct DescribeContext<'a> {
    /// Name of the listener that the request came in on: its endpoints are the ones to return.
    pub listener: &'a str,
    pub node_id: i32,
    pub catalog: &'a ConfigCatalog,
}

/// The requested topics that are missing, have a valid name and may be created automatically.
pub fn missing_topics<'a>(image: &ClusterImage, request: &'a MetadataRequest) -> Vec<&'a str> {
    if !request.allow_auto_topic_creation {
        return Vec::new();
    }
    let mut seen = HashSet::new();
    let named = request
        .topics
        .iter()
        .flatten()
        .filter(|topic| topic.topic_id.is_zero());
    named
        .filter_map(|topic| topic.name.as_deref())
        .filter(|name| image.topic(name).is_none() && topic_names::validate(name).is_ok())
        .filter(|name| *name != METADATA_TOPIC)
        .filter(|name| seen.insert(*name))
        .collect()
}

pub fn describe_topics(
    image: &ClusterImage,
    request: &MetadataRequest,
    version: i16,
    context: DescribeContext<'_>,
) -> MetadataResponse {
    if let Some(code) = malformed(request, version) {
        return reject_all(request, code);
    }
    let topics = match &request.topics {
        None => image
            .topics
            .iter()
            .map(|topic| describe_topic(image, topic, version, context))
            .collect(),
        // Version 0 has no null array, so an empty one requests all topics.
        Some(topics) if topics.is_empty() && version == 0 => image
            .topics
            .iter()
            .map(|topic| describe_topic(image, topic, version, context))
            .collect(),
        Some(topics) => requested_topics(image, topics, version, context),
    };
    MetadataResponse {
        brokers: brokers(image, context.listener),
        cluster_id: Some(image.cluster_id.to_string()),
        controller_id: controller_id(image, context.node_id),
        topics,
        ..Default::default()
    }
}

/// Topic ids require version 12 or later, and each topic needs a name or an id.
fn malformed(request: &MetadataRequest, version: i16) -> Option<ErrorCode> {
    let topics = request.topics.as_deref().unwrap_or_default();
    let by_id = |topic: &MetadataRequestTopic| topic.name.is_none() || !topic.topic_id.is_zero();
    if version < 12 && topics.iter().any(by_id) {
        return Some(ErrorCode::InvalidRequest);
    }
    let nameless = |topic: &MetadataRequestTopic| topic.name.is_none() && topic.topic_id.is_zero();
    topics
        .iter()
        .any(nameless)
        .then_some(ErrorCode::UnknownServerError)
}

fn reject_all(request: &MetadataRequest, code: ErrorCode) -> MetadataResponse {
    let topic = |topic: &MetadataRequestTopic| MetadataResponseTopic {
        error_code: code.code(),
        name: Some(topic.name.clone().unwrap_or_default()),
        topic_id: topic.topic_id,
        ..Default::default()
    };
    MetadataResponse {
        topics: request.topics.iter().flatten().map(topic).collect(),
        error_code: code.code(),
        ..Default::default()
    }
}

/// Kafka reports a random live broker as the controller, to spread client requests. Here a broker reports
/// itself if it is active.
pub(crate) fn controller_id(image: &ClusterImage, node_id: i32) -> i32 {
    let is_usable = image.usable_brokers().any(|broker| broker.id == node_id);
    if is_usable {
        return node_id;
    }
    image
        .usable_brokers()
        .next()
        .map_or(NO_LEADER, |broker| broker.id)
}

fn brokers(image: &ClusterImage, listener: &str) -> Vec<MetadataResponseBroker> {
    let alive = image.brokers.values().filter(|broker| !broker.fenced);
    let broker = |broker: &Arc<BrokerImage>| {
        let endpoint = broker.endpoint(listener)?;
        Some(MetadataResponseBroker {
            node_id: broker.id,
            host: endpoint.host.clone(),
            port: i32::from(endpoint.port),
            rack: broker.rack.clone(),
        })
    };
    alive.filter_map(broker).collect()
}

fn requested_topics(
    image: &ClusterImage,
    topics: &[MetadataRequestTopic],
    version: i16,
    context: DescribeContext<'_>,
) -> Vec<MetadataResponseTopic> {
    let mut seen = HashSet::new();
    // If any topic has an id, topics given only by name are ignored.
    let by_id = topics.iter().any(|topic| !topic.topic_id.is_zero());
    let distinct = topics
        .iter()
        .filter(|topic| topic.topic_id.is_zero() != by_id)
        .filter(|topic| seen.insert((topic.topic_id, topic.name.as_deref())));
    distinct
        .map(|requested| {
            if requested.topic_id.is_zero() {
                let name = requested.name.as_deref().unwrap_or_default();
                match image.topic(name) {
                    Some(topic) => describe_topic(image, topic, version, context),
                    None => unknown_name(name),
                }
            } else {
                match image.topic_by_id(requested.topic_id) {
                    Some(topic) => describe_topic(image, topic, version, context),
                    None => MetadataResponseTopic {
                        error_code: ErrorCode::UnknownTopicId.code(),
                        name: None,
                        topic_id: requested.topic_id,
                        ..Default::default()
                    },
                }
            }
        })
        .collect()
}

fn unknown_name(name: &str) -> MetadataResponseTopic {
    let code = match topic_names::validate(name) {
        Ok(()) => ErrorCode::UnknownTopicOrPartition,
        Err(error) => error.code,
    };
    MetadataResponseTopic {
        error_code: code.code(),
        name: Some(name.to_owned()),
        is_internal: is_internal_topic(name),
        ..Default::default()
    }
}

fn describe_topic(
    image: &ClusterImage,
    topic: &TopicImage,
    version: i16,
    context: DescribeContext<'_>,
) -> MetadataResponseTopic {
    let partitions = (0_i32..).zip(&topic.partitions).map(|(index, partition)| {
        describe_partition(image, index, partition, version, context.listener)
    });
    MetadataResponseTopic {
        name: Some(topic.name.to_string()),
        topic_id: topic.id,
        is_internal: topic.internal,
        partitions: partitions.collect(),
        ..Default::default()
    }
}

fn describe_partition(
    image: &ClusterImage,
    index: i32,
    partition: &PartitionImage,
    version: i16,
    listener: &str,
) -> MetadataResponsePartition {
    let reachable = leader_is_reachable(image, partition, listener);
    let error = match reachable {
        Ok(()) => ErrorCode::None,
        // `LISTENER_NOT_FOUND` exists since version 6.
        Err(ErrorCode::ListenerNotFound) if version < 6 => ErrorCode::LeaderNotAvailable,
        Err(code) => code,
    };
    // Version 0 lists only the replicas whose brokers are in the response.
    let listed = |replicas: &[i32]| -> Vec<i32> {
        let replicas = replicas.iter().copied();
        replicas
            .filter(|id| version > 0 || is_reachable(image, *id, listener))
            .collect()
    };
    let (replicas, isr) = (listed(&partition.replicas), listed(&partition.isr));
    let is_complete =
        replicas.len() == partition.replicas.len() && isr.len() == partition.isr.len();
    let error = if error.is_none() && !is_complete {
        ErrorCode::ReplicaNotAvailable
    } else {
        error
    };
    MetadataResponsePartition {
        error_code: error.code(),
        partition_index: index,
        leader_id: if reachable.is_ok() {
            partition.leader
        } else {
            NO_LEADER
        },
        leader_epoch: partition.leader_epoch,
        replica_nodes: replicas,
        isr_nodes: isr,
        offline_replicas: offline_replicas(image, partition, listener),
    }
}

fn is_reachable(image: &ClusterImage, broker: i32, listener: &str) -> bool {
    let broker = image.brokers.get(&broker);
    broker.is_some_and(|broker| !broker.fenced && broker.endpoint(listener).is_some())
}

fn leader_is_reachable(
    image: &ClusterImage,
    partition: &PartitionImage,
    listener: &str,
) -> Result<(), ErrorCode> {
    match image.brokers.get(&partition.leader) {
        Some(broker) if broker.fenced => Err(ErrorCode::LeaderNotAvailable),
        Some(broker) if broker.endpoint(listener).is_none() => Err(ErrorCode::ListenerNotFound),
        Some(_) => Ok(()),
        None => Err(ErrorCode::LeaderNotAvailable),
    }
}

/// The replicas whose broker is unregistered, fenced or without this listener, or whose directory is offline.
pub(crate) fn offline_replicas(
    image: &ClusterImage,
    partition: &PartitionImage,
    listener: &str,
) -> Vec<i32> {
    let is_online = |id: &i32| {
        let directory = partition.directory(*id).unwrap_or_default();
        is_reachable(image, *id, listener)
            && (image.brokers.get(id)).is_some_and(|broker| broker.has_online(directory))
    };
    partition
        .replicas
        .iter()
        .copied()
        .filter(|id| !is_online(id))
        .collect()
}
