//! Validates and handles `CreateTopics`. The order of the checks determines which error a client sees. Pure. A
//! topic's records are its `TopicRecord`, its configs and its partitions, in that order.

use std::collections::{BTreeMap, HashSet};

use config::dynamic::ConfigMap;
use config::internal_topics::REMOTE_LOG_METADATA_TOPIC;
use config::layers::Layers;
use config::tiering;
use config::topic::check_compaction_lags;
use metadata::config_catalog::{check_durability, check_values, effective_topic};
use metadata::image::{ClusterImage, METADATA_TOPIC, ResourceType, is_internal_topic};
use metadata::records::MetadataRecord;
use metadata::topic_names;
use metadata::uuid::random_id;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::metadata::{ConfigRecord, PartitionRecord, TopicRecord};
use protocol::messages::{
    CreatableTopic, CreatableTopicConfigs, CreatableTopicResult, CreateTopicsRequest,
    CreateTopicsResponse,
};
use protocol::types::Uuid;

use crate::{ControllerSettings, OPERATION_RECORDS_MAX, Outcome, Random, placement};

/// The value with which a request field selects the broker's default.
const DEFAULT: i32 = -1;

/// A validated new topic.
struct NewTopic {
    id: Uuid,
    configs: ConfigMap,
    partitions: Vec<PartitionRecord>,
    replication_factor: i16,
}

pub fn create_topics(
    image: &ClusterImage,
    request: &CreateTopicsRequest,
    settings: &ControllerSettings,
    random: Random<'_>,
) -> Outcome<CreateTopicsResponse> {
    if requested_partitions(request, settings) > OPERATION_RECORDS_MAX {
        let text = "Excessively large number of partitions per request.";
        return reject_all(request, &ApiError::new(ErrorCode::PolicyViolation, text));
    }
    let duplicates = repeated_names(request);
    let mut responded = HashSet::new();
    let mut records = Vec::new();
    let mut response = CreateTopicsResponse::default();
    let layers = settings.catalog.layers(image, settings.node_id);
    let (mut topics, mut partitions) = (image.topics.len(), image.topics.partition_count());
    for topic in &request.topics {
        if !responded.insert(topic.name.as_str()) {
            continue;
        }
        let created = if duplicates.contains(topic.name.as_str()) {
            Err(ApiError::new(
                ErrorCode::InvalidRequest,
                "Duplicate topic name.",
            ))
        } else {
            create_topic(image, topic, settings, random).and_then(|created| {
                let topic_partitions = created.partitions.len();
                // Groups and transactions must work in a cluster that is at its limit.
                let is_internal =
                    is_internal_topic(&topic.name) || topic.name == REMOTE_LOG_METADATA_TOPIC;
                let (other_topics, other_partitions) = if is_internal {
                    (0, 0)
                } else {
                    (topics, partitions)
                };
                settings.limits.check(
                    other_topics + 1,
                    other_partitions + topic_partitions,
                    topic_partitions,
                )?;
                (topics, partitions) = (topics + 1, partitions + topic_partitions);
                Ok(created)
            })
        };
        response.topics.push(match created {
            Ok(created) => {
                let result = success(topic, &created, &layers);
                push_records(&mut records, topic, created);
                result
            }
            Err(error) => failure(&topic.name, &error),
        });
    }
    if records.len() > OPERATION_RECORDS_MAX {
        return reject_all(request, &ApiError::too_large());
    }
    if request.validate_only {
        records.clear();
    }
    (records, response)
}

fn requested_partitions(request: &CreateTopicsRequest, settings: &ControllerSettings) -> usize {
    let topic_partitions = |topic: &CreatableTopic| match topic.num_partitions {
        _ if !topic.assignments.is_empty() => topic.assignments.len(),
        DEFAULT => usize::try_from(settings.num_partitions).unwrap_or(0),
        count => usize::try_from(count).unwrap_or(0),
    };
    request
        .topics
        .iter()
        .map(topic_partitions)
        .fold(0, usize::saturating_add)
}

fn repeated_names(request: &CreateTopicsRequest) -> HashSet<&str> {
    let mut seen = HashSet::new();
    request
        .topics
        .iter()
        .map(|topic| topic.name.as_str())
        .filter(|name| !seen.insert(*name))
        .collect()
}

fn reject_all(request: &CreateTopicsRequest, error: &ApiError) -> Outcome<CreateTopicsResponse> {
    let topics = request
        .topics
        .iter()
        .map(|topic| failure(&topic.name, error))
        .collect();
    (
        Vec::new(),
        CreateTopicsResponse {
            topics,
            ..Default::default()
        },
    )
}

fn create_topic(
    image: &ClusterImage,
    topic: &CreatableTopic,
    settings: &ControllerSettings,
    random: Random<'_>,
) -> Result<NewTopic, ApiError> {
    check_name(image, &topic.name)?;
    let configs = check_configs(topic)?;
    let layers = || settings.catalog.layers(image, settings.node_id);
    check_compaction_lags(None, &configs, layers)
        .map_err(|text| ApiError::new(ErrorCode::InvalidConfig, text))?;
    tiering::check_topic(None, &configs, layers)
        .map_err(|text| ApiError::new(ErrorCode::InvalidConfig, text))?;
    let id = random_id(random);
    let replicas = if topic.assignments.is_empty() {
        automatic_replicas(image, topic, settings, random)?
    } else {
        manual_replicas(image, topic)?
    };
    let replication_factor = replicas.first().map_or(0, Vec::len);
    let mut partitions = Vec::with_capacity(replicas.len());
    for (partition_id, replicas) in (0_i32..).zip(&replicas) {
        partitions.push(placement::new_partition(image, id, partition_id, replicas)?);
    }
    let replication_factor = i16::try_from(replication_factor).map_err(|_| {
        let text = format!(
            "Invalid replication factor {replication_factor}: expected a number equal to less \
             than 32767"
        );
        ApiError::new(ErrorCode::InvalidReplicationFactor, text)
    })?;
    Ok(NewTopic {
        id,
        configs,
        partitions,
        replication_factor,
    })
}

fn check_name(image: &ClusterImage, name: &str) -> Result<(), ApiError> {
    if name == METADATA_TOPIC {
        let text = "Creation of internal topic __cluster_metadata is prohibited.";
        return Err(ApiError::new(ErrorCode::InvalidRequest, text));
    }
    topic_names::validate(name)?;
    if image.topic(name).is_some() {
        let text = format!("Topic '{name}' already exists.");
        return Err(ApiError::new(ErrorCode::TopicAlreadyExists, text));
    }
    match image.topics.colliding_with(name) {
        None => Ok(()),
        Some(other) => {
            let text = format!("Topic '{name}' collides with existing topic: {other}");
            Err(ApiError::new(ErrorCode::InvalidTopicException, text))
        }
    }
}

/// Validates the topic's config overrides. If a key is repeated, the last value wins.
fn check_configs(topic: &CreatableTopic) -> Result<ConfigMap, ApiError> {
    let mut configs = ConfigMap::new();
    let mut without_value = Vec::new();
    for config in &topic.configs {
        match &config.value {
            Some(value) => drop(configs.insert(config.name.clone(), value.clone())),
            None => without_value.push(config.name.as_str()),
        }
    }
    if !without_value.is_empty() {
        let text = format!(
            "Null value not supported for topic configs: {}",
            without_value.join(",")
        );
        return Err(ApiError::new(ErrorCode::InvalidConfig, text));
    }
    check_values(ResourceType::Topic, &configs)
        .and_then(|()| check_durability(&topic.name, &configs))
        .map_err(|text| ApiError::new(ErrorCode::InvalidConfig, text))?;
    Ok(configs)
}

fn automatic_replicas(
    image: &ClusterImage,
    topic: &CreatableTopic,
    settings: &ControllerSettings,
    random: Random<'_>,
) -> Result<Vec<Vec<i32>>, ApiError> {
    if topic.replication_factor < -1 || topic.replication_factor == 0 {
        let text = "Replication factor must be larger than 0, or -1 to use the default value.";
        return Err(ApiError::new(ErrorCode::InvalidReplicationFactor, text));
    }
    if topic.num_partitions < DEFAULT || topic.num_partitions == 0 {
        let text = "Number of partitions was set to an invalid non-positive value.";
        return Err(ApiError::new(ErrorCode::InvalidPartitions, text));
    }
    let count = if topic.num_partitions == DEFAULT {
        settings.num_partitions
    } else {
        topic.num_partitions
    };
    let factor = match topic.replication_factor {
        -1 => settings.default_replication_factor,
        factor => factor,
    };
    let count = usize::try_from(count).unwrap_or(0);
    placement::place(image, count, factor, random).map_err(|error| {
        let cause = error.message.unwrap_or_default();
        let text = format!("Unable to replicate the partition {factor} time(s): {cause}");
        ApiError::new(error.code, text)
    })
}

fn manual_replicas(
    image: &ClusterImage,
    topic: &CreatableTopic,
) -> Result<Vec<Vec<i32>>, ApiError> {
    let inconsistent = |field: &str| {
        let text =
            format!("A manual partition assignment was specified, but {field} was not set to -1.");
        Err(ApiError::new(ErrorCode::InvalidRequest, text))
    };
    if topic.replication_factor != -1 {
        return inconsistent("replication factor");
    }
    if topic.num_partitions != DEFAULT {
        return inconsistent("numPartitions");
    }
    let mut by_partition = BTreeMap::new();
    let mut factor = None;
    for assignment in &topic.assignments {
        let partition = assignment.partition_index;
        if by_partition.contains_key(&partition) {
            let text =
                format!("Found multiple manual partition assignments for partition {partition}");
            return Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, text));
        }
        placement::validate_manual(image, &assignment.broker_ids, factor)?;
        factor = Some(assignment.broker_ids.len());
        by_partition.insert(partition, assignment.broker_ids.clone());
    }
    if (0_i32..)
        .zip(by_partition.keys())
        .any(|(expected, partition)| expected != *partition)
    {
        let text = "partitions should be a consecutive 0-based integer sequence";
        return Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, text));
    }
    Ok(by_partition.into_values().collect())
}

fn push_records(records: &mut Vec<MetadataRecord>, topic: &CreatableTopic, created: NewTopic) {
    records.push(
        TopicRecord {
            name: topic.name.clone(),
            topic_id: created.id,
        }
        .into(),
    );
    for (name, value) in created.configs {
        let record = ConfigRecord {
            resource_type: ResourceType::Topic.code(),
            resource_name: topic.name.clone(),
            name,
            value: Some(value),
        };
        records.push(record.into());
    }
    records.extend(created.partitions.into_iter().map(MetadataRecord::from));
}

fn success(topic: &CreatableTopic, created: &NewTopic, layers: &Layers) -> CreatableTopicResult {
    let effective = effective_topic(&created.configs, layers);
    let configs = effective.into_iter().map(|entry| CreatableTopicConfigs {
        name: entry.setting.name.to_owned(),
        value: entry.value,
        read_only: false,
        config_source: entry.source.wire_code(),
        is_sensitive: entry.setting.is_sensitive(),
    });
    CreatableTopicResult {
        name: topic.name.clone(),
        topic_id: created.id,
        num_partitions: i32::try_from(created.partitions.len()).unwrap_or(i32::MAX),
        replication_factor: created.replication_factor,
        error_message: None,
        configs: Some(configs.collect()),
        ..Default::default()
    }
}

fn failure(name: &str, error: &ApiError) -> CreatableTopicResult {
    CreatableTopicResult {
        name: name.to_owned(),
        error_code: error.code.code(),
        error_message: error.message.clone(),
        configs: Some(Vec::new()),
        ..Default::default()
    }
}
