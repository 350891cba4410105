//! Admin requests of the load generator: creates topics, finds partition leaders, lists offsets and
//! describes configs. Shell.
//!
//! A new topic briefly has no leaders, and a leader may not know yet that it is one. Both cases are
//! retried.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use client::{Connection, ConnectionError, ResponseError};
use protocol::error_code::ErrorCode;
use protocol::messages::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest, DeleteTopicState,
    DeleteTopicsRequest, DescribeConfigsRequest, DescribeConfigsResource, ListOffsetsPartition,
    ListOffsetsRequest, ListOffsetsTopic, MetadataRequest, MetadataRequestTopic, MetadataResponse,
    MetadataResponseTopic,
};
use protocol::types::Uuid;
use runtime::ring::Ring;
use runtime::{clock, tasks};

use super::connector::{self, Connector, Endpoint, PROTOCOL_HINT};

/// How long to wait for leaders, and the backoff between attempts.
const READY_TIMEOUT: Duration = Duration::from_mins(1);
const RETRY_BACKOFF: Duration = Duration::from_millis(20);
const REQUEST_TIMEOUT_MS: i32 = 30_000;
/// The topics and partitions per request. Brokers limit how many one request may create.
pub(super) const TOPICS_PER_REQUEST: usize = 500;
const PARTITIONS_PER_REQUEST: usize = 5000;
const RESOURCE_TOPIC: i8 = 2;
const RESOURCE_BROKER: i8 = 4;

#[derive(Debug, thiserror::Error)]
pub(crate) enum ClusterError {
    #[error("{0}: {1}")]
    Address(String, io::Error),
    #[error("{}", with_hint(.0))]
    Connection(ConnectionError),
    #[error("cannot create topic {name}: {reason}")]
    NotCreated { name: String, reason: String },
    #[error("{0}")]
    NotDeleted(ResponseError),
    #[error("topic {name}: {refusal}")]
    Refused {
        name: String,
        refusal: ResponseError,
    },
    #[error("topic {name}, partition {partition}: {refusal}")]
    Partition {
        name: String,
        partition: i32,
        refusal: ResponseError,
    },
    #[error("topic {0} is missing from the response")]
    Missing(String),
    #[error("the broker that leads partition {0} is not in the cluster's list")]
    UnknownBroker(i32),
}

impl From<ConnectionError> for ClusterError {
    fn from(error: ConnectionError) -> Self {
        Self::Connection(error)
    }
}

/// A SASL listener answers `ApiVersions`, and disconnects at the next request of a client that has
/// not authenticated.
fn with_hint(error: &ConnectionError) -> String {
    if matches!(error, ConnectionError::Closed { .. }) {
        return format!("{error}; {PROTOCOL_HINT}");
    }
    error.to_string()
}

impl ClusterError {
    /// Whether the broker may become reachable again.
    pub(super) fn is_unreachable(&self) -> bool {
        matches!(self, Self::Address(..))
            || matches!(self, Self::Connection(error) if connector::is_retriable(error))
    }

    fn is_retriable(&self) -> bool {
        match self {
            Self::Refused { refusal, .. } | Self::Partition { refusal, .. } => {
                refusal.is_retriable()
            }
            Self::Missing(_) | Self::UnknownBroker(_) => true,
            Self::Address(..)
            | Self::Connection(_)
            | Self::NotCreated { .. }
            | Self::NotDeleted(_) => false,
        }
    }
}

/// A topic and the addresses of its leaders, indexed by partition.
#[derive(Debug, Clone)]
pub(crate) struct Topic {
    pub(crate) name: String,
    /// Zero where the broker has no topic ids.
    pub(crate) id: Uuid,
    pub(crate) replication_factor: usize,
    pub(crate) leaders: Vec<Endpoint>,
}

/// The topics to create.
#[derive(Debug, Clone)]
pub(crate) struct NewTopics {
    pub(crate) names: Vec<String>,
    /// -1 for the broker's default, as is the replication factor.
    pub(crate) partitions: i32,
    pub(crate) replication_factor: i16,
    pub(crate) configs: BTreeMap<String, String>,
}

/// A summary of the cluster for the report.
#[derive(Debug, Clone, Default)]
pub(crate) struct Identity {
    pub(crate) cluster_id: Option<String>,
    pub(crate) brokers: usize,
    /// The node id of each broker.
    pub(crate) node_ids: Vec<i32>,
}

/// Creates topics. Existing ones are left unchanged.
pub(crate) async fn create(
    connection: &mut Connection,
    new: &NewTopics,
) -> Result<(), ClusterError> {
    let configs = new
        .configs
        .iter()
        .map(|(name, value)| CreatableTopicConfig {
            name: name.clone(),
            value: Some(value.clone()),
        });
    let configs: Vec<_> = configs.collect();
    let of_topic = usize::try_from(new.partitions).unwrap_or(1).max(1);
    let per_request = (PARTITIONS_PER_REQUEST / of_topic).clamp(1, TOPICS_PER_REQUEST);
    for names in new.names.chunks(per_request) {
        let topics = names.iter().map(|name| CreatableTopic {
            name: name.clone(),
            num_partitions: new.partitions,
            replication_factor: new.replication_factor,
            configs: configs.clone(),
            ..CreatableTopic::default()
        });
        let request = CreateTopicsRequest {
            topics: topics.collect(),
            timeout_ms: REQUEST_TIMEOUT_MS,
            validate_only: false,
        };
        let response = connection.call(&request).await?;
        for result in response.topics {
            match ResponseError::check(result.error_code) {
                Err(refusal) if !refusal.is(ErrorCode::TopicAlreadyExists) => {
                    return Err(ClusterError::NotCreated {
                        name: result.name,
                        reason: creation_failure(refusal, result.error_message.as_deref()),
                    });
                }
                Err(_) | Ok(()) => {}
            }
        }
    }
    Ok(())
}

/// The error, the broker's explanation, and the option that avoids the error.
fn creation_failure(refusal: ResponseError, message: Option<&str>) -> String {
    let mut reason = refusal.to_string();
    if let Some(message) = message.filter(|message| !message.is_empty()) {
        let line = message.replace(char::is_control, " ");
        reason = format!("{reason}: {}", line.trim_end_matches('.'));
    }
    if refusal.is(ErrorCode::InvalidReplicationFactor) {
        reason.push_str("; set --replication-factor to at most the number of brokers");
    } else if refusal.is(ErrorCode::TopicAuthorizationFailed) {
        reason.push_str("; use an existing topic with --topic");
    }
    reason
}

/// Deletes topics. Those that do not exist are ignored.
pub(crate) async fn delete(
    connection: &mut Connection,
    names: &[String],
) -> Result<(), ClusterError> {
    for names in names.chunks(TOPICS_PER_REQUEST) {
        let topics = names.iter().map(|name| DeleteTopicState {
            name: Some(name.clone()),
            topic_id: Uuid::ZERO,
        });
        let request = DeleteTopicsRequest {
            topics: topics.collect(),
            topic_names: names.to_vec(),
            timeout_ms: REQUEST_TIMEOUT_MS,
        };
        let response = connection.call(&request).await?;
        let refusal = deletion_refusal(response.responses.iter().map(|result| result.error_code));
        // Without ACLs, a topic that was never created is refused too.
        if let Some(refusal) = refusal
            && any_exists(connection, names).await?
        {
            return Err(ClusterError::NotDeleted(refusal));
        }
    }
    Ok(())
}

/// The first error that leaves a topic in place.
fn deletion_refusal(codes: impl Iterator<Item = i16>) -> Option<ResponseError> {
    let mut refusals = codes.filter_map(|code| ResponseError::check(code).err());
    refusals.find(|refusal| !refusal.is(ErrorCode::UnknownTopicOrPartition))
}

async fn any_exists(connection: &mut Connection, names: &[String]) -> Result<bool, ClusterError> {
    let response = connection.call(&metadata_request(Some(names))).await?;
    let mut topics = response.topics.iter();
    Ok(topics.any(|topic| !topic.partitions.is_empty()))
}

/// Fetches the metadata of topics, in the order of `names`. With `wait_until_ready`, it retries until
/// newly created topics are ready.
pub(crate) async fn find(
    connection: &mut Connection,
    names: &[String],
    wait_until_ready: bool,
) -> Result<Vec<Topic>, ClusterError> {
    let began = clock::monotonic();
    loop {
        let found = fetch_metadata(connection, names).await;
        let has_timed_out =
            !wait_until_ready || clock::monotonic().saturating_sub(began) > READY_TIMEOUT;
        match found {
            Err(error) if error.is_retriable() && !has_timed_out => {
                tasks::sleep(RETRY_BACKOFF).await
            }
            Ok(_) | Err(_) => return found,
        }
    }
}

async fn fetch_metadata(
    connection: &mut Connection,
    names: &[String],
) -> Result<Vec<Topic>, ClusterError> {
    let mut found = Vec::with_capacity(names.len());
    for names in names.chunks(TOPICS_PER_REQUEST) {
        let response = connection.call(&metadata_request(Some(names))).await?;
        let mut described: BTreeMap<&str, &MetadataResponseTopic> = BTreeMap::new();
        for topic in &response.topics {
            described.insert(topic.name.as_deref().unwrap_or_default(), topic);
        }
        for name in names {
            let missing = || ClusterError::Missing(name.clone());
            let topic = described.get(name.as_str()).ok_or_else(missing)?;
            found.push(Topic {
                name: name.clone(),
                id: topic.topic_id,
                replication_factor: replication_factor(topic),
                leaders: leaders(topic, &response, name)?,
            });
        }
    }
    Ok(found)
}

/// The fewest replicas that a partition has. A reassignment adds some for a while.
fn replication_factor(topic: &MetadataResponseTopic) -> usize {
    let partitions = topic.partitions.iter();
    let replicas = partitions.map(|partition| partition.replica_nodes.len());
    replicas.min().unwrap_or(0)
}

pub(super) fn metadata_request(names: Option<&[String]>) -> MetadataRequest {
    let topic = |name: &String| MetadataRequestTopic {
        topic_id: Uuid::ZERO,
        name: Some(name.clone()),
    };
    MetadataRequest {
        topics: Some(names.unwrap_or_default().iter().map(topic).collect()),
        allow_auto_topic_creation: false,
        ..MetadataRequest::default()
    }
}

fn leaders(
    topic: &MetadataResponseTopic,
    response: &MetadataResponse,
    name: &str,
) -> Result<Vec<Endpoint>, ClusterError> {
    let refused = |refusal| ClusterError::Refused {
        name: name.to_owned(),
        refusal,
    };
    ResponseError::check(topic.error_code).map_err(refused)?;
    let mut leaders = Vec::with_capacity(topic.partitions.len());
    let mut described: Vec<_> = topic.partitions.iter().collect();
    described.sort_unstable_by_key(|described| described.partition_index);
    let mut endpoints: BTreeMap<i32, Endpoint> = BTreeMap::new();
    for (partition, described) in (0..).zip(described) {
        if described.partition_index != partition {
            return Err(ClusterError::Missing(name.to_owned()));
        }
        ResponseError::check(described.error_code).map_err(|refusal| ClusterError::Partition {
            name: name.to_owned(),
            partition,
            refusal,
        })?;
        let leader = described.leader_id;
        if let Some(endpoint) = endpoints.get(&leader) {
            leaders.push(endpoint.clone());
            continue;
        }
        let mut brokers = response.brokers.iter();
        let broker = brokers.find(|broker| broker.node_id == leader);
        let broker = broker.ok_or(ClusterError::UnknownBroker(partition))?;
        let endpoint = Endpoint::resolve(&broker.host, broker.port)?;
        endpoints.insert(leader, endpoint.clone());
        leaders.push(endpoint);
    }
    if leaders.is_empty() {
        return Err(ClusterError::Missing(name.to_owned()));
    }
    Ok(leaders)
}

/// Fetches the cluster id and the brokers.
pub(crate) async fn identity(connection: &mut Connection) -> Result<Identity, ClusterError> {
    let response = connection.call(&metadata_request(None)).await?;
    let node_ids: Vec<i32> = response
        .brokers
        .iter()
        .map(|broker| broker.node_id)
        .collect();
    Ok(Identity {
        cluster_id: response.cluster_id,
        brokers: node_ids.len(),
        node_ids,
    })
}

/// The configs of a broker and of a topic, as `DescribeConfigs` returns them.
pub(crate) async fn configs(
    connection: &mut Connection,
    node_id: i32,
    topic: Option<&str>,
) -> Result<[BTreeMap<String, String>; 2], ClusterError> {
    let resource = |resource_type, name: String| DescribeConfigsResource {
        resource_type,
        resource_name: name,
        configuration_keys: None,
    };
    let mut resources = vec![resource(RESOURCE_BROKER, node_id.to_string())];
    resources.extend(topic.map(|topic| resource(RESOURCE_TOPIC, topic.to_owned())));
    let request = DescribeConfigsRequest {
        resources,
        ..DescribeConfigsRequest::default()
    };
    let response = connection.call(&request).await?;
    let mut by_resource = [BTreeMap::new(), BTreeMap::new()];
    for result in response.results {
        let of_resource = usize::from(result.resource_type == RESOURCE_TOPIC);
        for config in result.configs {
            if let Some(value) = config.value {
                by_resource[of_resource].insert(config.name, value);
            }
        }
    }
    Ok(by_resource)
}

/// Groups all partitions by their leader's address, as pairs of topic index and partition.
pub(crate) fn by_leader(topics: &[Topic]) -> BTreeMap<&Endpoint, Vec<(usize, i32)>> {
    let mut by_leader: BTreeMap<&Endpoint, Vec<(usize, i32)>> = BTreeMap::new();
    for (topic_index, topic) in topics.iter().enumerate() {
        for (partition, leader) in (0..).zip(&topic.leaders) {
            by_leader
                .entry(leader)
                .or_default()
                .push((topic_index, partition));
        }
    }
    by_leader
}

/// Lists the offsets of all partitions at their leaders. Retries until the brokers know that they
/// are the leaders.
pub(crate) async fn offsets(
    ring: &Ring,
    connector: &Connector,
    topics: &[Topic],
    timestamp: i64,
) -> Result<Vec<Vec<i64>>, ClusterError> {
    let empty = topics.iter().map(|topic| vec![0; topic.leaders.len()]);
    let mut offsets: Vec<Vec<i64>> = empty.collect();
    for (leader, partitions) in by_leader(topics) {
        let mut connection = connector.open(ring, leader).await?;
        let began = clock::monotonic();
        loop {
            let listed =
                list_offsets_at_leader(&mut connection, topics, &partitions, timestamp).await;
            let has_timed_out = clock::monotonic().saturating_sub(began) > READY_TIMEOUT;
            match listed {
                Err(error) if error.is_retriable() && !has_timed_out => {
                    tasks::sleep(RETRY_BACKOFF).await
                }
                Err(error) => return Err(error),
                Ok(listed) => {
                    for ((topic, partition), offset) in partitions.iter().zip(listed) {
                        offsets[*topic][usize::try_from(*partition).unwrap_or(0)] = offset;
                    }
                    break;
                }
            }
        }
    }
    Ok(offsets)
}

async fn list_offsets_at_leader(
    connection: &mut Connection,
    topics: &[Topic],
    partitions: &[(usize, i32)],
    timestamp: i64,
) -> Result<Vec<i64>, ClusterError> {
    let mut wanted: Vec<ListOffsetsTopic> = Vec::new();
    for (topic, partition) in partitions {
        let name = &topics[*topic].name;
        if wanted.last().is_none_or(|last| last.name != *name) {
            wanted.push(ListOffsetsTopic {
                name: name.clone(),
                ..ListOffsetsTopic::default()
            });
        }
        if let Some(last) = wanted.last_mut() {
            last.partitions.push(ListOffsetsPartition {
                partition_index: *partition,
                timestamp,
                ..ListOffsetsPartition::default()
            });
        }
    }
    let request = ListOffsetsRequest {
        replica_id: -1,
        isolation_level: 0,
        topics: wanted,
        timeout_ms: REQUEST_TIMEOUT_MS,
    };
    let response = connection.call(&request).await?;
    let mut listed = BTreeMap::new();
    for topic in &response.topics {
        for partition in &topic.partitions {
            listed.insert((topic.name.as_str(), partition.partition_index), partition);
        }
    }
    let offset_of = |(topic, partition): &(usize, i32)| {
        let name = &topics[*topic].name;
        let missing = || ClusterError::Missing(name.clone());
        let of_partition = listed.get(&(name.as_str(), *partition));
        let of_partition = of_partition.ok_or_else(missing)?;
        ResponseError::check(of_partition.error_code).map_err(|refusal| {
            ClusterError::Partition {
                name: name.clone(),
                partition: *partition,
                refusal,
            }
        })?;
        Ok(of_partition.offset)
    };
    partitions.iter().map(offset_of).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_deletion_is_an_error_and_a_missing_topic_is_not() {
        let refusal = |codes: &[ErrorCode]| deletion_refusal(codes.iter().map(|code| code.code()));
        let (missing, denied) = (
            ErrorCode::UnknownTopicOrPartition,
            ErrorCode::TopicAuthorizationFailed,
        );
        assert!(refusal(&[ErrorCode::None, missing]).is_none());
        assert!(refusal(&[missing, denied]).unwrap().is(denied));
    }
}
