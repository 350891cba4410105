//! `AssignReplicasToDirs`: a broker reports the log directories of its replicas. A replica in an offline or
//! lost directory leaves the ISR. Pure.

use std::collections::HashSet;

use metadata::image::{ClusterImage, NO_LEADER, directories};
use metadata::records::MetadataRecord;
use protocol::error_code::ErrorCode;
use protocol::messages::assign_replicas_to_dirs_response::{
    DirectoryData, PartitionData, TopicData,
};
use protocol::messages::{AssignReplicasToDirsRequest, AssignReplicasToDirsResponse};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

use crate::leadership::{Preference, can_be_spared, successor};
use crate::partition_change::without;
use crate::replication_rules::ReplicationRules;
use crate::{ControllerSettings, Outcome};

pub fn assign_replicas_to_dirs(
    image: &ClusterImage,
    request: &AssignReplicasToDirsRequest,
    settings: &ControllerSettings,
) -> Outcome<AssignReplicasToDirsResponse> {
    let rules = ReplicationRules::new(image, settings);
    let broker = request.broker_id;
    let rejected = if !rules.has_directories() {
        Some(ErrorCode::UnsupportedVersion)
    } else if !image.is_registered(broker, request.broker_epoch) {
        Some(ErrorCode::StaleBrokerEpoch)
    } else {
        None
    };
    if let Some(code) = rejected {
        let response = AssignReplicasToDirsResponse {
            error_code: code.code(),
            ..Default::default()
        };
        return (Vec::new(), response);
    }
    let mut assigned = HashSet::new();
    let mut records = Vec::new();
    let mut assign = |topic_id: Uuid, index: i32, directory: Uuid| {
        if !assigned.insert(PartitionId::new(topic_id, index)) {
            return ErrorCode::None;
        }
        match assign(&rules, request, topic_id, index, directory) {
            Ok(record) => {
                records.extend(record);
                ErrorCode::None
            }
            Err(code) => code,
        }
    };
    let directories = request.directories.iter().map(|directory| DirectoryData {
        id: directory.id,
        topics: (directory.topics.iter())
            .map(|topic| TopicData {
                topic_id: topic.topic_id,
                partitions: (topic.partitions.iter())
                    .map(|requested| PartitionData {
                        partition_index: requested.partition_index,
                        error_code: assign(topic.topic_id, requested.partition_index, directory.id)
                            .code(),
                    })
                    .collect(),
            })
            .collect(),
    });
    let response = AssignReplicasToDirsResponse {
        directories: directories.collect(),
        ..Default::default()
    };
    (records, response)
}

fn assign(
    rules: &ReplicationRules<'_>,
    request: &AssignReplicasToDirsRequest,
    topic_id: Uuid,
    index: i32,
    directory: Uuid,
) -> Result<Option<MetadataRecord>, ErrorCode> {
    let broker = request.broker_id;
    let topic = rules.image.topic_by_id(topic_id);
    let topic = topic.ok_or(ErrorCode::UnknownTopicId)?;
    let partition = topic
        .partition(index)
        .ok_or(ErrorCode::UnknownTopicOrPartition)?;
    if !partition.replicas.contains(&broker) {
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    let topic_rules = rules.topic_rules(topic);
    let mut change = rules.change(partition, topic_rules);
    change.moved = Some((broker, directory));
    let registration = rules.image.brokers.get(&broker);
    let stays_in_isr = match rules.preference(broker, directory) {
        Some(Preference::Ready | Preference::InMaintenance | Preference::Corrupt) => true,
        // Another replica may have left the ISR since the broker sent the request.
        Some(Preference::Standby) if request.keeps_min_isr => {
            !can_be_spared(rules.image, partition, broker, topic_rules.min_isr)
        }
        Some(Preference::Standby) => successor(rules.image, partition, broker).is_none(),
        None => registration.is_some_and(|broker| broker.has_online(directory)),
    };
    if !stays_in_isr {
        change.isr = without(&partition.isr, &[broker]);
    }
    if directory == directories::LOST {
        // Unlike in Kafka, the replica also leaves the ELR, and a new leader epoch fences the fetches sent for
        // its lost log.
        change.unclean_shutdown = Some(broker);
        let is_change =
            partition.directory(broker) != Some(directory) || partition.isr.contains(&broker);
        change.new_epoch = is_change && partition.leader != NO_LEADER;
    }
    Ok(change.record(topic_id, index).map(MetadataRecord::from))
}
