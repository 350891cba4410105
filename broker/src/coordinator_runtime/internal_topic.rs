//! Creates an internal topic when the first client needs one of its coordinators. Shell: the
//! controller creates the topic, with Kafka's configs.

use std::rc::Rc;
use std::sync::Arc;

use config::cluster::ClusterSettings;
use config::internal_topics::InternalTopic;
use metadata::image::{ClusterImage, TopicImage};
use protocol::codec::Message as _;
use protocol::messages::CreateTopicsResponse;
use protocol::messages::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

use super::key;
use crate::shard::Shard;
use crate::shard::stalls::{StallDetail, StallKind};
use crate::shard::topic_creation;

/// Returns the internal topic, and creates it if it does not exist. Returns `None` if the
/// controller cannot create it now, for example because there are fewer brokers than replicas.
pub(crate) async fn ensure(shard: &Rc<Shard>, wanted: &InternalTopic) -> Option<Arc<TopicImage>> {
    if let Some(topic) = shard.image().topic(wanted.name) {
        return Some(Arc::clone(topic));
    }
    let settings = &shard.settings;
    let is_standalone = is_standalone(&settings.cluster, &shard.image(), settings.node_id);
    let replication_factor = wanted.replication_factor(is_standalone);
    let configs = wanted
        .configs
        .iter()
        .map(|(name, value)| CreatableTopicConfig {
            name: (*name).to_owned(),
            value: Some(value.clone()),
        });
    let topic = CreatableTopic {
        name: wanted.name.to_owned(),
        num_partitions: wanted.partitions,
        replication_factor,
        configs: configs.collect(),
        ..Default::default()
    };
    let owned = wanted.clone();
    let send = async move |shard: &Shard, request| {
        create(shard, &owned, replication_factor, request).await
    };
    topic_creation::create(shard, [topic], 0, send).await;
    shard.image().topic(wanted.name).map(Arc::clone)
}

async fn create(
    shard: &Shard,
    wanted: &InternalTopic,
    replication_factor: i16,
    request: CreateTopicsRequest,
) -> Option<CreateTopicsResponse> {
    let newest = CreateTopicsRequest::VERSIONS.max;
    let response = shard.send_to_controller(request, newest).await;
    let result = response
        .as_ref()
        .and_then(|response| response.topics.first());
    if result.is_some_and(|result| result.error_code == 0) {
        let (topic, partitions) = (wanted.name, wanted.partitions);
        tracing::info!(%topic, partitions, replication_factor, "created internal topic");
    }
    // Check the image even after an error: another shard may have created the topic first.
    if shard.image().topic(wanted.name).is_some() {
        clear_stall(shard, wanted.name);
    } else {
        let reason = result.and_then(|result| result.error_message.as_deref());
        let cause = format!(
            "the internal topic cannot be created with {replication_factor} replicas; if the cluster is meant to have fewer \
             brokers, lower {}: {}",
            wanted.replicas_setting,
            reason.unwrap_or("no response from the controller"),
        );
        let detail = StallDetail {
            partition: &wanted.name,
            peer: None,
            cause: &cause,
        };
        let id = stall_id(wanted.name);
        shard.stalls.report(StallKind::Coordinator, id, detail);
    }
    response
}

/// Clears the stall of a failed creation once the topic exists.
pub(super) fn clear_stall(shard: &Shard, topic: &str) {
    shard.stalls.clear(StallKind::Coordinator, stall_id(topic));
}

/// A topic that does not exist has no id, so the hash of its name identifies the stall.
fn stall_id(topic: &str) -> PartitionId {
    let hash = key::partition_of(topic, i32::MAX);
    PartitionId::new(Uuid::ZERO, hash.unwrap_or_default())
}

/// Whether this node is the whole cluster: it is its own only controller, and no other node has registered.
fn is_standalone(cluster: &ClusterSettings, image: &ClusterImage, node_id: i32) -> bool {
    // A node may list itself both as a voter and as a bootstrap server.
    let voters = cluster
        .controllers
        .iter()
        .filter(|controller| controller.id.is_some());
    let voters = voters.count();
    let bootstrap_servers = cluster.controllers.len() - voters;
    let mut registered = image.brokers.keys().chain(image.controllers.keys());
    cluster.has_controller
        && voters.max(bootstrap_servers) <= 1
        && registered.all(|id| *id == node_id)
}
