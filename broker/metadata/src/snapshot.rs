//! Converts an image to the records of a metadata snapshot. Pure. Applying them to an empty image gives an
//! equal image apart from its position, which a test checks.

use protocol::messages::metadata::{
    BrokerEndpoint, BrokerFeature, ConfigRecord, FeatureLevelRecord, PartitionRecord,
    ProducerIdsRecord, RegisterBrokerRecord, TopicRecord, ZkMigrationStateRecord,
};
use protocol::types::Uuid;

use crate::image::{BrokerImage, ClusterImage, METADATA_VERSION, PartitionImage, TopicImage};
use crate::records::MetadataRecord;

/// The records in Kafka's order. `metadata.version` comes first, because it determines the versions of the
/// others. Topics are sorted by name. The records are built one at a time, as they take more memory than the image.
pub fn image_records(image: &ClusterImage) -> impl Iterator<Item = MetadataRecord> {
    let mut records = feature_records(image);
    let zk_migration_state = image.zk_migration_state;
    if zk_migration_state != 0 {
        records.push(ZkMigrationStateRecord { zk_migration_state }.into());
    }
    let brokers = image.brokers.values();
    records.extend(brokers.map(|broker| broker_record(broker).into()));
    records.extend(image.controllers.values().cloned().map(Into::into));
    let producer_ids = (image.next_producer_id > 0).then_some(ProducerIdsRecord {
        broker_id: -1,
        broker_epoch: -1,
        next_producer_id: image.next_producer_id,
    });
    let topics = image.topics.sorted().into_iter();
    let mut acls: Vec<_> = image.acls.iter().collect();
    acls.sort_unstable_by_key(|acl| acl.id);
    let tokens = image.delegation_tokens.sorted();
    records
        .into_iter()
        .chain(topics.flat_map(|topic| topic_records(topic)))
        .chain(config_records(image))
        .chain(image.client_quotas.records())
        .chain(producer_ids.map(Into::into))
        .chain(acls.into_iter().cloned().map(Into::into))
        .chain(image.scram_credentials.records())
        .chain(tokens.map(|(_, token)| token.clone().into()))
}

fn topic_records(topic: &TopicImage) -> impl Iterator<Item = MetadataRecord> {
    let record = TopicRecord {
        name: topic.name.to_string(),
        topic_id: topic.id,
    };
    let partitions = (0_i32..).zip(&topic.partitions);
    let partitions =
        partitions.map(|(index, partition)| partition_record(topic.id, index, partition).into());
    std::iter::once(record.into()).chain(partitions)
}

fn feature_records(image: &ClusterImage) -> Vec<MetadataRecord> {
    let mut features: Vec<_> = image.features.iter().collect();
    features.sort_by_key(|(name, _)| &***name != METADATA_VERSION);
    let records = features.into_iter().map(|(name, level)| {
        FeatureLevelRecord {
            name: name.to_string(),
            feature_level: *level,
        }
        .into()
    });
    records.collect()
}

fn config_records(image: &ClusterImage) -> impl Iterator<Item = MetadataRecord> {
    let mut resources: Vec<_> = image.configs.iter().collect();
    resources.sort_unstable_by(|left, right| left.0.cmp(right.0));
    resources.into_iter().flat_map(|(resource, values)| {
        values.iter().map(|(name, value)| {
            let record = ConfigRecord {
                resource_type: resource.kind.code(),
                resource_name: resource.name.clone(),
                name: name.clone(),
                value: Some(value.clone()),
            };
            record.into()
        })
    })
}

fn broker_record(broker: &BrokerImage) -> RegisterBrokerRecord {
    let end_points = broker.endpoints.iter().map(|endpoint| BrokerEndpoint {
        name: endpoint.listener.clone(),
        host: endpoint.host.clone(),
        port: endpoint.port,
        security_protocol: endpoint.security_protocol,
    });
    let features = broker.features.iter().map(|feature| BrokerFeature {
        name: feature.name.clone(),
        min_supported_version: feature.min,
        max_supported_version: feature.max,
    });
    RegisterBrokerRecord {
        broker_id: broker.id,
        incarnation_id: broker.incarnation_id,
        broker_epoch: broker.epoch,
        end_points: end_points.collect(),
        features: features.collect(),
        rack: broker.rack.clone(),
        fenced: broker.fenced,
        in_controlled_shutdown: broker.in_controlled_shutdown,
        log_dirs: broker.log_dirs.clone(),
        cordoned_log_dirs: broker.cordoned_log_dirs.clone(),
        ..Default::default()
    }
}

pub fn partition_record(topic_id: Uuid, index: i32, partition: &PartitionImage) -> PartitionRecord {
    let given = |replicas: &Vec<i32>| (!replicas.is_empty()).then(|| replicas.clone());
    PartitionRecord {
        partition_id: index,
        topic_id,
        replicas: partition.replicas.clone(),
        isr: partition.isr.clone(),
        removing_replicas: partition.removing_replicas.clone(),
        adding_replicas: partition.adding_replicas.clone(),
        leader: partition.leader,
        leader_recovery_state: partition.leader_recovery_state,
        leader_epoch: partition.leader_epoch,
        partition_epoch: partition.partition_epoch,
        directories: partition.directories.clone(),
        eligible_leader_replicas: given(&partition.elr),
        last_known_elr: given(&partition.last_known_elr),
    }
}
