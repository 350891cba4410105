//! `CreatePartitions`: adds partitions to existing topics. The checks run in Kafka's order. Pure.

use std::collections::HashSet;

use metadata::image::{ClusterImage, TopicImage};
use metadata::records::MetadataRecord;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreatePartitionsTopic,
    CreatePartitionsTopicResult,
};

use crate::{OPERATION_RECORDS_MAX, Outcome, Random, TopicLimits, placement};

pub fn create_partitions(
    image: &ClusterImage,
    request: &CreatePartitionsRequest,
    limits: &TopicLimits,
    random: Random<'_>,
) -> Outcome<CreatePartitionsResponse> {
    let mut seen = HashSet::new();
    let duplicates: HashSet<&str> = request
        .topics
        .iter()
        .map(|topic| topic.name.as_str())
        .filter(|name| !seen.insert(*name))
        .collect();
    let mut responded = HashSet::new();
    let mut records = Vec::new();
    let mut results = Vec::new();
    for topic in &request.topics {
        if !responded.insert(topic.name.as_str()) {
            continue;
        }
        let added = if duplicates.contains(topic.name.as_str()) {
            Err(ApiError::new(
                ErrorCode::InvalidRequest,
                "Duplicate topic name.",
            ))
        } else {
            add_partitions(image, topic, limits, records.len(), random)
        };
        let error = match added {
            Ok(mut partitions) => {
                records.append(&mut partitions);
                ApiError::from(ErrorCode::None)
            }
            Err(error) => error,
        };
        results.push(CreatePartitionsTopicResult {
            name: topic.name.clone(),
            error_code: error.code.code(),
            error_message: error.message,
        });
    }
    if request.validate_only {
        records.clear();
    }
    (
        records,
        CreatePartitionsResponse {
            results,
            ..Default::default()
        },
    )
}

fn add_partitions(
    image: &ClusterImage,
    request: &CreatePartitionsTopic,
    limits: &TopicLimits,
    records: usize,
    random: Random<'_>,
) -> Result<Vec<MetadataRecord>, ApiError> {
    let Some(topic) = image.topic(&request.name) else {
        return Err(ApiError::from(ErrorCode::UnknownTopicOrPartition));
    };
    let existing = topic.partition_count();
    let additional = additional_partitions(existing, request)?;
    if additional > OPERATION_RECORDS_MAX - records {
        return Err(ApiError::too_large());
    }
    let partitions = image.topics.partition_count() + records + additional;
    limits.check(
        image.topics.len(),
        partitions,
        topic.partitions.len() + additional,
    )?;
    let replicas = replicas(image, topic, request, additional, random)?;
    let mut added = Vec::with_capacity(additional);
    for (partition_id, replicas) in (existing..).zip(&replicas) {
        let record = placement::new_partition(image, topic.id, partition_id, replicas)?;
        added.push(record.into());
    }
    Ok(added)
}

fn additional_partitions(
    existing: i32,
    request: &CreatePartitionsTopic,
) -> Result<usize, ApiError> {
    let CreatePartitionsTopic {
        name,
        count,
        assignments,
    } = request;
    let invalid = |text| Err(ApiError::new(ErrorCode::InvalidPartitions, text));
    if *count == existing {
        return invalid(format!("Topic already has {existing} partition(s)."));
    }
    if *count < existing {
        return invalid(format!(
            "The topic {name} currently has {existing} partition(s); {count} would not be an \
             increase."
        ));
    }
    let additional = usize::try_from(count - existing).unwrap_or(0);
    match assignments {
        Some(assignments) if assignments.len() != additional => {
            let text = format!(
                "Attempted to add {additional} additional partition(s), but only {} \
                 assignment(s) were specified.",
                assignments.len()
            );
            Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, text))
        }
        _ => Ok(additional),
    }
}

fn replicas(
    image: &ClusterImage,
    topic: &TopicImage,
    request: &CreatePartitionsTopic,
    additional: usize,
    random: Random<'_>,
) -> Result<Vec<Vec<i32>>, ApiError> {
    let factor = topic
        .partitions
        .first()
        .map_or(1, |partition| partition.replicas.len());
    let Some(assignments) = &request.assignments else {
        let factor = i16::try_from(factor).unwrap_or(i16::MAX);
        return placement::place(image, additional, factor, random);
    };
    let mut replicas = Vec::with_capacity(assignments.len());
    for assignment in assignments {
        placement::validate_manual(image, &assignment.broker_ids, Some(factor))?;
        replicas.push(assignment.broker_ids.clone());
    }
    Ok(replicas)
}
