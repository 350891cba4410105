//! Finds the dead-letter partition of a share partition, and creates its topic if the cluster allows
//! that. Shell.

use std::fmt;
use std::sync::Arc;

use config::dead_letters::{self, GROUP_ENABLE, TOPIC_NAME};
use coordinator::share::dead_letter::retries::is_creation_retriable;
use coordinator::share::dead_letter::{TopicState, check_topic};
use coordinator::share::state::ShareKey;
use metadata::image::{ClusterImage, ConfigResource, TopicImage};
use protocol::codec::Message as _;
use protocol::error_code::ErrorCode;
use protocol::messages::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest};
use protocol::partition_id::PartitionId;

use super::Failure;
use crate::shard::Shard;

/// More than a produce request needs besides its batch.
const REQUEST_OVERHEAD_BYTES: u32 = 1024;
/// As a number of partitions or replicas.
const CLUSTER_DEFAULT: i16 = -1;

pub(super) struct Destination {
    pub(super) topic: Arc<TopicImage>,
    pub(super) id: PartitionId,
    pub(super) leader: i32,
    /// The size of the largest batch that the partition accepts.
    pub(super) bytes_max: usize,
}

impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic.name, self.id.index)
    }
}

pub(super) async fn resolve(shard: &Shard, key: &ShareKey) -> Result<Destination, Failure> {
    let (name, state) = allowed_topic(shard, &key.group).map_err(Failure::Misconfigured)?;
    if state == TopicState::Missing {
        create(shard, &name, &key.group).await?;
        // Another client may have created the topic meanwhile, with other settings.
        allowed_topic(shard, &key.group).map_err(Failure::Misconfigured)?;
    }
    let image = shard.image();
    let unavailable = || Failure::Retriable {
        peer: None,
        cause: format!("the partition of topic {name} has no leader"),
    };
    let topic = image.topic(&name).ok_or_else(unavailable)?;
    let index = key.id.index % topic.partition_count().max(1);
    let partition = topic.partition(index);
    let partition = partition.filter(|partition| partition.leader >= 0);
    let config = shard.topic_config(&image, topic);
    let request_bytes_max = shard.settings.limits.request_bytes_max;
    let bytes_max = config
        .max_message_bytes
        .min(request_bytes_max.saturating_sub(REQUEST_OVERHEAD_BYTES));
    Ok(Destination {
        topic: Arc::clone(topic),
        id: PartitionId::new(topic.id, index),
        leader: partition.ok_or_else(unavailable)?.leader,
        bytes_max: bytes_max as usize,
    })
}

/// Returns the topic that the group names, if the group may use it.
fn allowed_topic(shard: &Shard, group: &str) -> Result<(String, TopicState), String> {
    let image = shard.image();
    let name = dead_letters::topic_of(group, &**image)
        .ok_or_else(|| format!("the group no longer has {TOPIC_NAME}"))?;
    let state = state_of(&image, name);
    let settings = shard.current_settings.borrow();
    check_topic(&settings.groups.share.dead_letters, name, state)?;
    Ok((name.to_owned(), state))
}

fn state_of(image: &ClusterImage, name: &str) -> TopicState {
    let overrides = image.configs.of(&ConfigResource::topic(name));
    if image.topic(name).is_none() {
        TopicState::Missing
    } else if overrides.is_some_and(|overrides| dead_letters::is_enabled_on(overrides)) {
        TopicState::Enabled
    } else {
        TopicState::Disabled
    }
}

async fn create(shard: &Shard, name: &str, group: &str) -> Result<(), Failure> {
    let configs = [
        (GROUP_ENABLE, "true"),
        ("message.timestamp.type", "CreateTime"),
    ];
    let configs = configs.map(|(name, value)| CreatableTopicConfig {
        name: name.to_owned(),
        value: Some(value.to_owned()),
    });
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: name.to_owned(),
            num_partitions: CLUSTER_DEFAULT.into(),
            replication_factor: CLUSTER_DEFAULT,
            configs: configs.into(),
            ..Default::default()
        }],
        ..Default::default()
    };
    let newest = CreateTopicsRequest::VERSIONS.max;
    let response = shard.send_to_controller(request, newest).await;
    let result = response.and_then(|mut response| response.topics.pop());
    let error = result
        .as_ref()
        .map_or(ErrorCode::RequestTimedOut, |result| {
            ErrorCode::from_code(result.error_code).unwrap_or(ErrorCode::UnknownServerError)
        });
    if error.is_none() {
        tracing::info!(topic = %name, ?group, "created dead-letter topic");
    }
    if shard.image().topic(name).is_some() {
        return Ok(());
    }
    let message = result.and_then(|result| result.error_message);
    let reason = message.unwrap_or_else(|| error.to_string());
    let cause = format!("topic {name} cannot be created: {reason}");
    if is_creation_retriable(error) {
        Err(Failure::Retriable { peer: None, cause })
    } else {
        Err(Failure::Misconfigured(cause))
    }
}
