//! `AlterPartitionReassignments` and `ListPartitionReassignments`: starts, cancels and lists reassignments.
//! `partition_change` completes one when its last replica joins the ISR. Pure.

use std::collections::HashSet;

use metadata::image::{ClusterImage, PartitionImage, TopicImage};
use metadata::records::MetadataRecord;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse,
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
    OngoingPartitionReassignment, OngoingTopicReassignment, ReassignablePartition,
    ReassignablePartitionResponse, ReassignableTopicResponse,
};

use crate::partition_change::{PartitionChange, without};
use crate::placement::validate_manual;
use crate::replication_rules::ReplicationRules;
use crate::{ControllerSettings, OPERATION_RECORDS_MAX, Outcome};

pub fn alter_partition_reassignments(
    image: &ClusterImage,
    request: &AlterPartitionReassignmentsRequest,
    settings: &ControllerSettings,
) -> Outcome<AlterPartitionReassignmentsResponse> {
    let rules = ReplicationRules::new(image, settings);
    let may_resize = request.allow_replication_factor_change;
    let mut altered = HashSet::new();
    let mut records: Vec<MetadataRecord> = Vec::new();
    let mut response = AlterPartitionReassignmentsResponse {
        allow_replication_factor_change: may_resize,
        // As in Kafka, the message is empty for an empty request and null otherwise.
        error_message: request.topics.is_empty().then(String::new),
        ..Default::default()
    };
    for topic in &request.topics {
        let mut responses = Vec::new();
        for requested in &topic.partitions {
            let index = requested.partition_index;
            let result = if altered.insert((topic.name.as_str(), index)) {
                alter(&rules, &topic.name, requested, may_resize)
            } else {
                let text = "Each partition must appear at most once.";
                Err(ApiError::new(ErrorCode::InvalidRequest, text))
            };
            let error = match result {
                Ok(Some(_)) if records.len() >= OPERATION_RECORDS_MAX => ApiError::too_large(),
                Ok(record) => {
                    records.extend(record);
                    ApiError::from(ErrorCode::None)
                }
                Err(error) => error,
            };
            responses.push(ReassignablePartitionResponse {
                partition_index: index,
                error_code: error.code.code(),
                error_message: error.message,
            });
        }
        response.responses.push(ReassignableTopicResponse {
            name: topic.name.clone(),
            partitions: responses,
        });
    }
    (records, response)
}

fn alter(
    rules: &ReplicationRules<'_>,
    name: &str,
    requested: &ReassignablePartition,
    may_resize: bool,
) -> Result<Option<MetadataRecord>, ApiError> {
    let index = requested.partition_index;
    let unknown = |text: String| ApiError::new(ErrorCode::UnknownTopicOrPartition, text);
    let topic = rules.image.topic(name);
    let topic = topic.ok_or_else(|| unknown(format!("Unable to find a topic named {name}.")))?;
    let partition = (topic.partition(index))
        .ok_or_else(|| unknown(format!("Unable to find partition {name}:{index}.")))?;
    let change = match &requested.replicas {
        None => cancelled(rules, topic, index, partition)?,
        Some(target) => {
            validate_manual(rules.image, target, None)?;
            if !may_resize {
                check_size(partition, target)?;
            }
            reassigned(rules, topic, partition, target)
        }
    };
    Ok(change.record(topic.id, index).map(MetadataRecord::from))
}

/// Starts a reassignment. The target replicas come first; the removing replicas stay until the others are in
/// sync.
fn reassigned<'a>(
    rules: &'a ReplicationRules<'a>,
    topic: &TopicImage,
    partition: &'a PartitionImage,
    target: &[i32],
) -> PartitionChange<'a> {
    let mut change = PartitionChange::new(rules, partition, rules.topic_rules(topic).min_isr);
    let settled = without(&partition.replicas, &partition.adding_replicas);
    change.adding = without(target, &settled);
    change.removing = without(&partition.replicas, target);
    change.adding.sort_unstable();
    change.removing.sort_unstable();
    change.replicas = [target, &change.removing].concat();
    change
}

/// Cancels a reassignment by reverting to the original replicas.
fn cancelled<'a>(
    rules: &'a ReplicationRules<'a>,
    topic: &TopicImage,
    index: i32,
    partition: &'a PartitionImage,
) -> Result<PartitionChange<'a>, ApiError> {
    if !partition.is_reassigning() {
        return Err(ApiError::from(ErrorCode::NoReassignmentInProgress));
    }
    let invalid = |text: String| ApiError::new(ErrorCode::InvalidReplicaAssignment, text);
    let topic_rules = rules.topic_rules(topic);
    let mut change = rules.change(partition, topic_rules);
    change.replicas = without(&partition.replicas, &partition.adding_replicas);
    change.isr = without(&partition.isr, &partition.adding_replicas);
    change.adding = Vec::new();
    change.removing = Vec::new();
    if change.isr.is_empty() {
        let name = &topic.name;
        if !topic_rules.allows_unclean_election {
            return Err(invalid(format!(
                "Unable to revert partition assignment for {name}:{index} because it would require \
                 an unclean leader election."
            )));
        }
        let first = change.replicas.first().copied();
        change.isr.push(first.ok_or_else(|| {
            let text = "Invalid replica assignment: addingReplicas contains all replicas.";
            invalid(text.to_owned())
        })?);
    }
    Ok(change)
}

fn check_size(partition: &PartitionImage, target: &[i32]) -> Result<(), ApiError> {
    let size = without(&partition.replicas, &partition.removing_replicas).len();
    if size == target.len() {
        return Ok(());
    }
    let text = format!(
        "The replication factor is changed from {size} to {}",
        target.len()
    );
    Err(ApiError::new(ErrorCode::InvalidReplicationFactor, text))
}

pub fn list_partition_reassignments(
    image: &ClusterImage,
    request: &ListPartitionReassignmentsRequest,
) -> ListPartitionReassignmentsResponse {
    let topics: Vec<OngoingTopicReassignment> = match &request.topics {
        None => (image.topics.sorted().into_iter())
            .map(|topic| ongoing(topic, 0..topic.partition_count()))
            .collect(),
        Some(requested) => (requested.iter())
            .filter_map(|requested| {
                let topic = image.topic(&requested.name)?;
                Some(ongoing(topic, requested.partition_indexes.iter().copied()))
            })
            .collect(),
    };
    ListPartitionReassignmentsResponse {
        error_message: None,
        topics: (topics.into_iter())
            .filter(|topic| !topic.partitions.is_empty())
            .collect(),
        ..Default::default()
    }
}

fn ongoing(topic: &TopicImage, indexes: impl Iterator<Item = i32>) -> OngoingTopicReassignment {
    let partitions = indexes.filter_map(|partition_index| {
        let partition = topic.partition(partition_index)?;
        partition
            .is_reassigning()
            .then(|| OngoingPartitionReassignment {
                partition_index,
                replicas: partition.replicas.clone(),
                adding_replicas: partition.adding_replicas.clone(),
                removing_replicas: partition.removing_replicas.clone(),
            })
    });
    OngoingTopicReassignment {
        name: topic.name.to_string(),
        partitions: partitions.collect(),
    }
}
