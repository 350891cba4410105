//! `ElectLeaders` and the automatic elections: preferred leader rebalancing, moving leadership off brokers in
//! maintenance, and unclean leader election for offline partitions whose topic allows it. Pure.

use std::collections::HashSet;

use metadata::image::{ClusterImage, NO_LEADER, PartitionImage};
use metadata::records::MetadataRecord;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::elect_leaders_response::PartitionResult;
use protocol::messages::{ElectLeadersRequest, ElectLeadersResponse, ReplicaElectionResult};

use crate::leadership::supports_handover;
use crate::partition_change::Election;
use crate::replication_rules::{ReplicationRules, brokers_in_maintenance};
use crate::{ControllerSettings, OPERATION_RECORDS_MAX, Outcome};

const PREFERRED: i8 = 0;
const UNCLEAN: i8 = 1;

pub fn elect_leaders(
    image: &ClusterImage,
    request: &ElectLeadersRequest,
    settings: &ControllerSettings,
) -> Outcome<ElectLeadersResponse> {
    let election = match request.election_type {
        PREFERRED => Election::Preferred,
        UNCLEAN => Election::Forced,
        other => {
            let text = format!("Unknown election type {other}");
            return reject_all(request, &ApiError::new(ErrorCode::InvalidRequest, text));
        }
    };
    let rules = ReplicationRules::new(image, settings);
    let mut elected = HashSet::new();
    let mut records = Vec::new();
    let mut elect = |topic: &str, partition: i32| {
        if !elected.insert((topic.to_owned(), partition)) {
            return not_needed();
        }
        match elect_leader(&rules, topic, partition, election) {
            Ok(record) => {
                records.push(record);
                ApiError::from(ErrorCode::None)
            }
            Err(error) => error,
        }
    };
    let replica_election_results = match &request.topic_partitions {
        // A request for all partitions reports only those that needed an election.
        None => (image.topics.sorted().into_iter())
            .map(|topic| {
                let results = (0..topic.partition_count()).map(|id| (id, elect(&topic.name, id)));
                let needed =
                    results.filter(|(_, error)| error.code != ErrorCode::ElectionNotNeeded);
                topic_result(&topic.name, needed)
            })
            .collect(),
        Some(topics) => (topics.iter())
            .map(|requested| {
                let partitions = requested.partitions.iter();
                topic_result(
                    &requested.topic,
                    partitions.map(|id| (*id, elect(&requested.topic, *id))),
                )
            })
            .collect(),
    };
    if records.len() > OPERATION_RECORDS_MAX {
        return reject_all(request, &ApiError::too_large());
    }
    let response = ElectLeadersResponse {
        replica_election_results,
        ..Default::default()
    };
    (records, response)
}

fn topic_result(
    topic: &str,
    results: impl Iterator<Item = (i32, ApiError)>,
) -> ReplicaElectionResult {
    let result = |(partition_id, error): (i32, ApiError)| PartitionResult {
        partition_id,
        error_code: error.code.code(),
        error_message: error.message,
    };
    ReplicaElectionResult {
        topic: topic.to_owned(),
        partition_result: results.map(result).collect(),
    }
}

fn reject_all(request: &ElectLeadersRequest, error: &ApiError) -> Outcome<ElectLeadersResponse> {
    let requested = request.topic_partitions.iter().flatten();
    let results = requested.map(|requested| {
        let partitions = requested.partitions.iter();
        topic_result(&requested.topic, partitions.map(|id| (*id, error.clone())))
    });
    let response = ElectLeadersResponse {
        error_code: error.code.code(),
        replica_election_results: results.collect(),
        ..Default::default()
    };
    (Vec::new(), response)
}

fn not_needed() -> ApiError {
    let code = ErrorCode::ElectionNotNeeded;
    ApiError::new(code, code.message())
}

fn elect_leader(
    rules: &ReplicationRules<'_>,
    name: &str,
    index: i32,
    election: Election,
) -> Result<MetadataRecord, ApiError> {
    let unknown = |text: String| ApiError::new(ErrorCode::UnknownTopicOrPartition, text);
    let topic =
        (rules.image.topic(name)).ok_or_else(|| unknown(format!("No such topic as {name}")))?;
    let partition = (topic.partition(index))
        .ok_or_else(|| unknown(format!("No such partition as {name}-{index}")))?;
    let (is_needed, none_found) = match election {
        Election::Preferred | Election::Clean => (
            !has_preferred_leader(partition),
            ErrorCode::PreferredLeaderNotAvailable,
        ),
        Election::Unclean | Election::Forced => (
            partition.leader == NO_LEADER,
            ErrorCode::EligibleLeadersNotAvailable,
        ),
    };
    if !is_needed {
        return Err(not_needed());
    }
    let mut change = rules.change(partition, rules.topic_rules(topic));
    change.election = election;
    let record = change.record(topic.id, index);
    let record = record.ok_or_else(|| ApiError::new(none_found, none_found.message()))?;
    Ok(record.into())
}

fn has_preferred_leader(partition: &PartitionImage) -> bool {
    partition.replicas.first() == Some(&partition.leader)
}

/// Elects the preferred leader for at most `limit` partitions.
pub(crate) fn balance_leaders(
    image: &ClusterImage,
    settings: &ControllerSettings,
    limit: usize,
) -> Vec<MetadataRecord> {
    elect_where(image, settings, limit, Election::Preferred, |partition| {
        !has_preferred_leader(partition)
    })
}

/// Elects another leader for at most `limit` partitions that a broker in maintenance leads, unless it hands over by itself.
pub(crate) fn drain_leaders(
    image: &ClusterImage,
    settings: &ControllerSettings,
    limit: usize,
) -> Vec<MetadataRecord> {
    let in_maintenance = brokers_in_maintenance(image);
    if in_maintenance.is_empty() {
        return Vec::new();
    }
    elect_where(image, settings, limit, Election::Clean, |partition| {
        in_maintenance.contains(&partition.leader)
            && !supports_handover(image, partition.leader)
            && partition.isr.iter().any(|id| !in_maintenance.contains(id))
    })
}

/// Runs an unclean leader election for at most `limit` offline partitions whose topics allow it.
pub(crate) fn elect_unclean_leaders(
    image: &ClusterImage,
    settings: &ControllerSettings,
    limit: usize,
) -> Vec<MetadataRecord> {
    elect_where(image, settings, limit, Election::Unclean, |partition| {
        partition.leader == NO_LEADER
    })
}

fn elect_where(
    image: &ClusterImage,
    settings: &ControllerSettings,
    limit: usize,
    election: Election,
    is_needed: impl Fn(&PartitionImage) -> bool,
) -> Vec<MetadataRecord> {
    let rules = ReplicationRules::new(image, settings);
    let partitions = image.topics.iter().flat_map(|topic| {
        let partitions = (0_i32..).zip(&topic.partitions);
        partitions.map(move |(index, partition)| (topic, index, partition))
    });
    let needed = partitions.filter(|(_, _, partition)| is_needed(partition));
    let elected = needed.filter_map(|(topic, index, partition)| {
        let topic_rules = rules.topic_rules(topic);
        if election == Election::Unclean && !topic_rules.allows_unclean_election {
            return None;
        }
        let mut change = rules.change(partition, topic_rules);
        change.election = election;
        change.record(topic.id, index).map(MetadataRecord::from)
    });
    elected.take(limit).collect()
}
