//! `Metadata` (3), versions 0-13: describes the brokers and topics, and auto-creates topics. Shell.
//!
//! A missing topic is usually created before the response is built, so that the client need not retry.

use metadata::acls::Operation::Describe;
use metadata::acls::{Operation, Resource};
use metadata::describe_topics::{describe_topics, missing_topics};
use metadata::image::ClusterImage;
use protocol::messages::{
    CreatableTopic, MetadataRequest, MetadataResponse, MetadataResponseBroker,
    MetadataResponseTopic,
};
use protocol::types::Uuid;

use crate::api::common::forwarding::create_on_first_use;
use crate::api::topics::may_create;
use crate::api::{Call, CloseReason, Outcome};
use crate::coordinator_runtime::internal_topic;

/// A response with more partitions waits while the unsent responses of its shard exceed their limit.
const PARTITIONS_MANY: usize = 1_000;
/// Stands for the controller's default.
const DEFAULT: i8 = -1;

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: MetadataRequest = call.request()?;
    let shard = &call.connection.shard;
    if shard.settings.topics.auto_create {
        create_missing(&call, &request).await;
    }
    let described = match &request.topics {
        Some(topics) => topics.len(),
        None => shard.image().topics.len(),
    };
    shard.long_work.pieces().spend(described).await;
    let version = call.header.api_version;
    let queued = &shard.clients.queued_responses;
    if queued.is_full() && partition_count(&shard.image(), &request, version) > PARTITIONS_MANY {
        queued.room().await;
    }
    let mut response = describe_topics(&shard.image(), &request, version, call.describe_context());
    if response.error_code == 0 {
        apply_acls(&call, &request, &mut response);
        if response.brokers.is_empty() {
            response.brokers.push(this_broker(&call));
        }
    }
    Ok(call.respond(&response))
}

/// The number of partitions that the response describes.
fn partition_count(image: &ClusterImage, request: &MetadataRequest, version: i16) -> usize {
    let requested = request.topics.as_ref();
    let Some(requested) = requested.filter(|topics| version > 0 || !topics.is_empty()) else {
        return image.topics.partition_count();
    };
    let topics = requested.iter().filter_map(|topic| {
        let by_id = image.topic_by_id(topic.topic_id);
        by_id.or_else(|| image.topic(topic.name.as_deref()?))
    });
    topics
        .map(|topic| topic.partition_count().unsigned_abs() as usize)
        .sum()
}

/// Listed when all brokers are fenced, as while the last one shuts down: a client that gets an empty broker list
/// forgets the cluster.
fn this_broker(call: &Call) -> MetadataResponseBroker {
    let settings = &call.connection.shard.settings;
    let listener = &settings.listeners[call.connection.listener];
    MetadataResponseBroker {
        node_id: settings.node_id,
        host: listener.advertised_host.clone(),
        port: i32::from(listener.advertised_port),
        rack: settings.rack.clone(),
    }
}

/// Applies the ACLs to the response. For a topic that the client may not describe, it gets back only the name or id
/// that it sent.
fn apply_acls(call: &Call, request: &MetadataRequest, response: &mut MetadataResponse) {
    let authorizer = call.authorizer();
    let requested = request.topics.as_deref().unwrap_or_default();
    let by_id = requested.iter().any(|topic| !topic.topic_id.is_zero());
    let auto_creates =
        request.allow_auto_topic_creation && authorizer.shard.settings.topics.auto_create;
    response.topics.retain_mut(|topic| {
        let Some(name) = &topic.name else { return true };
        let authorized = match requested {
            [] if authorizer.may_describe_topic(name) => Ok(()),
            [] => return false,
            _ if auto_creates && topic.topic_id.is_zero() => authorizer
                .authorize_topic(Describe, name)
                .and_then(|()| may_create(authorizer, name)),
            _ => authorizer.authorize_topic(Describe, name),
        };
        if let Err(error) = authorized {
            let (name, topic_id) = if by_id {
                (None, topic.topic_id)
            } else {
                (topic.name.take(), Uuid::ZERO)
            };
            *topic = MetadataResponseTopic {
                error_code: error.code(),
                name,
                topic_id,
                ..Default::default()
            };
        } else if request.include_topic_authorized_operations {
            topic.topic_authorized_operations = authorizer.topic_operations(name);
        }
        true
    });
    if request.include_cluster_authorized_operations {
        response.cluster_authorized_operations = authorizer.cluster_operations();
    }
}

async fn create_missing(call: &Call, request: &MetadataRequest) {
    let (image, authorizer) = (call.connection.shard.image(), call.authorizer());
    let mut missing = missing_topics(&image, request);
    missing.retain(|name| {
        authorizer.may_describe_topic(name)
            && (authorizer.is_allowed_on_cluster(Operation::Create)
                || authorizer.is_allowed(Operation::Create, Resource::Topic, name))
    });
    let shard = &call.connection.shard;
    let settings = &shard.settings;
    for internal in [
        &settings.group_offsets_topic,
        &settings.transaction_state_topic,
        &settings.share_state_topic,
    ] {
        if let Some(index) = missing.iter().position(|name| *name == internal.name) {
            missing.remove(index);
            internal_topic::ensure(shard, internal).await;
        }
    }
    if missing.is_empty() || super::topics::memory_refusal().is_some() {
        return;
    }
    // as in Kafka, the controller's defaults apply only where this broker's configuration has none
    let mut num_partitions = i32::from(DEFAULT);
    if settings.layers().is_given("num.partitions") {
        num_partitions = settings.topics.partitions_default;
    }
    let mut replication_factor = i16::from(DEFAULT);
    if settings.layers().is_given("default.replication.factor") {
        replication_factor = settings.topics.replication_factor_default;
    }
    let topics = missing.iter().map(|name| CreatableTopic {
        name: (*name).to_owned(),
        num_partitions,
        replication_factor,
        ..Default::default()
    });
    create_on_first_use(call, topics).await;
}
