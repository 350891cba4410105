//! Enforces `controller_mutation_rate`, the quota on the partitions that a client creates or deletes (KIP-599).
//! Pure.

use std::collections::HashSet;
use std::time::Duration;

use metadata::image::ClusterImage;
use metadata::records::MetadataRecord;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    CreatableTopicResult, CreatePartitionsResponse, CreateTopicsResponse, DeleteTopicsResponse,
};
use security::quota::rate::{Rate, throttle_time_ms};

/// From these API versions on, topics over the quota are rejected. Older clients are only throttled.
const CREATION_REJECTED_FROM_VERSION: i16 = 6;
const DELETION_REJECTED_FROM_VERSION: i16 = 5;
const NEW_PARTITIONS_REJECTED_FROM_VERSION: i16 = 3;
const EXCEEDED: ErrorCode = ErrorCode::ThrottlingQuotaExceeded;

/// The records of a handled request, before the quota is applied.
#[derive(Debug)]
pub struct Mutations<'a> {
    pub image: &'a ClusterImage,
    pub records: &'a mut Vec<MetadataRecord>,
    pub version: i16,
    pub rate: Rate,
    pub now: Duration,
}

impl Mutations<'_> {
    pub fn limit_creation(self, response: &mut CreateTopicsResponse) {
        let throttled = self.limit(
            CREATION_REJECTED_FROM_VERSION,
            &mut response.throttle_time_ms,
        );
        for topic in response
            .topics
            .iter_mut()
            .filter(|topic| throttled.contains(&topic.name))
        {
            *topic = CreatableTopicResult {
                name: topic.name.clone(),
                error_code: EXCEEDED.code(),
                error_message: None,
                ..Default::default()
            };
        }
    }

    pub fn limit_deletion(self, response: &mut DeleteTopicsResponse) {
        let throttled = self.limit(
            DELETION_REJECTED_FROM_VERSION,
            &mut response.throttle_time_ms,
        );
        for topic in &mut response.responses {
            if topic
                .name
                .as_ref()
                .is_some_and(|name| throttled.contains(name))
            {
                topic.error_code = EXCEEDED.code();
            }
        }
    }

    pub fn limit_new_partitions(self, response: &mut CreatePartitionsResponse) {
        let throttled = self.limit(
            NEW_PARTITIONS_REJECTED_FROM_VERSION,
            &mut response.throttle_time_ms,
        );
        for topic in response
            .results
            .iter_mut()
            .filter(|topic| throttled.contains(&topic.name))
        {
            topic.error_code = EXCEEDED.code();
        }
    }

    /// Accepts a whole topic if the quota is not exceeded at its first record. Removes the records of the other
    /// topics and returns their names.
    fn limit(self, rejected_from_version: i16, throttle_time: &mut i32) -> HashSet<String> {
        let rejects = self.version >= rejected_from_version;
        let (mut throttled, mut current, mut is_accepted) = (HashSet::new(), String::new(), true);
        self.records.retain(|record| {
            let (topic, partitions) = mutation(self.image, record);
            if let Some(topic) = topic.filter(|topic| *topic != current) {
                topic.clone_into(&mut current);
                is_accepted = !rejects || self.rate.debt(self.now).is_zero();
                throttled.extend((!is_accepted).then(|| current.clone()));
            }
            if is_accepted {
                self.rate.take(partitions.into(), self.now);
            }
            is_accepted
        });
        if !rejects || !throttled.is_empty() {
            *throttle_time = throttle_time_ms(self.rate.debt(self.now));
        }
        throttled
    }
}

/// The record's topic (`None` if it is the previous record's), and the number of partitions that it creates or
/// deletes.
fn mutation<'a>(image: &'a ClusterImage, record: &'a MetadataRecord) -> (Option<&'a str>, i32) {
    if let MetadataRecord::Topic(created) = record {
        (Some(&created.name), 0)
    } else if let MetadataRecord::Partition(added) = record {
        (
            image.topic_by_id(added.topic_id).map(|topic| &*topic.name),
            1,
        )
    } else if let MetadataRecord::RemoveTopic(removed) = record
        && let Some(topic) = image.topic_by_id(removed.topic_id)
    {
        (Some(&topic.name), topic.partition_count())
    } else {
        (None, 0)
    }
}
