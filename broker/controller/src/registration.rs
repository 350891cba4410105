//! `BrokerRegistration` and `ControllerRegistration`. The checks run in Kafka's order, and a broker's previous
//! incarnation is removed from its partitions. Pure. A broker registers as fenced and is unfenced by its
//! heartbeats, except for the sole controller's own broker.

use std::collections::HashSet;

use metadata::delta::{after, with_registration};
use metadata::image::{ClusterImage, METADATA_VERSION, PartitionImage, directories};
use metadata::records::{CONTROLLER_REGISTRATION, DIRECTORIES, MetadataRecord};
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::metadata::{
    BrokerEndpoint, BrokerFeature, ControllerEndpoint, ControllerFeature, RegisterBrokerRecord,
    RegisterControllerRecord,
};
use protocol::messages::{
    BrokerRegistrationRequest, BrokerRegistrationResponse, ControllerRegistrationRequest,
    ControllerRegistrationResponse, broker_registration_request,
};

use crate::broker_changes::partition_changes;
use crate::replication_rules::ReplicationRules;
use crate::{ControllerContext, ControllerSettings, Outcome};

/// `PLAINTEXT`, `SSL`, `SASL_PLAINTEXT` and `SASL_SSL`. A record with any other id crashes every Kafka node
/// that reads it.
const SECURITY_PROTOCOLS: std::ops::RangeInclusive<i16> = 0..=3;
/// Limits on the size and number of registrations, because every node stores all of them.
const REGISTRATION_BYTES_MAX: usize = 64 * 1024;
const NODES_MAX: usize = 10_000;

pub fn register_broker(
    image: &ClusterImage,
    request: &BrokerRegistrationRequest,
    context: &mut ControllerContext<'_>,
) -> Outcome<BrokerRegistrationResponse> {
    let is_local = request.broker_id == context.settings.node_id && !context.forwarded;
    let registered = image.brokers.get(&request.broker_id);
    let same_process = registered.filter(|broker| broker.incarnation_id == request.incarnation_id);
    if is_local && context.is_sole_controller && same_process.is_none() {
        return register_local_broker(image, request, context);
    }
    let mut record = match checked_broker(image, request, context) {
        Ok(record) => record,
        Err(code) => return rejected(code),
    };
    let id = request.broker_id;
    let mut records = Vec::new();
    match same_process {
        // The same process is updating its registration, or retrying after a lost response.
        Some(broker) => {
            record.broker_epoch = broker.epoch;
            record.fenced = broker.fenced;
            record.in_controlled_shutdown = broker.in_controlled_shutdown;
        }
        None => {
            records = remove_previous_incarnation(image, request, context.settings);
            record.broker_epoch = offset_after(&records, context.next_offset);
            // Start the session now. Otherwise a delayed request from the previous process could replace this
            // registration before the first heartbeat.
            context
                .sessions
                .record_heartbeat(id, record.broker_epoch, -1, context.now);
        }
    }
    let response = BrokerRegistrationResponse {
        broker_epoch: record.broker_epoch,
        ..Default::default()
    };
    // The registration comes last, so that the broker retries if only some of the records are written.
    records.push(record.into());
    (records, response)
}

fn rejected(code: ErrorCode) -> Outcome<BrokerRegistrationResponse> {
    let response = BrokerRegistrationResponse {
        error_code: code.code(),
        broker_epoch: -1,
        ..Default::default()
    };
    (Vec::new(), response)
}

/// Registers and unfences the sole controller's own broker in one write, since its previous incarnation is
/// certainly gone. Its unreplicated partitions need no records. Replicated ones get a new leader epoch, so that
/// the followers check their logs for divergence.
fn register_local_broker(
    image: &ClusterImage,
    request: &BrokerRegistrationRequest,
    context: &ControllerContext<'_>,
) -> Outcome<BrokerRegistrationResponse> {
    match local_broker_records(image, request, context) {
        Err(code) => rejected(code),
        Ok((broker_epoch, records)) => {
            let response = BrokerRegistrationResponse {
                broker_epoch,
                ..Default::default()
            };
            (records, response)
        }
    }
}

fn local_broker_records(
    image: &ClusterImage,
    request: &BrokerRegistrationRequest,
    context: &ControllerContext<'_>,
) -> Result<(i64, Vec<MetadataRecord>), ErrorCode> {
    let settings = context.settings;
    let mut record = checked_record(image, request)?;
    let mut records = if was_clean_shutdown(image, request) {
        Vec::new()
    } else {
        remove_previous_incarnation(image, request, settings)
    };
    record.fenced = false;
    let image = after(image, &records).map_err(|_| ErrorCode::UnknownServerError)?;
    let image = with_registration(&image, &record);
    let rules = ReplicationRules::new(&image, settings);
    records.extend(resume(&rules, request.broker_id));
    let epoch = offset_after(&records, context.next_offset);
    record.broker_epoch = epoch;
    records.push(record.into());
    Ok((epoch, records))
}

/// The offset after `records`. A broker epoch is the offset of the registration record, which also shows
/// whether the broker has caught up with it.
fn offset_after(records: &[MetadataRecord], next_offset: i64) -> i64 {
    next_offset.saturating_add(i64::try_from(records.len()).unwrap_or(i64::MAX))
}

fn was_clean_shutdown(image: &ClusterImage, request: &BrokerRegistrationRequest) -> bool {
    let former = image.brokers.get(&request.broker_id);
    former.is_some_and(|former| former.epoch == request.previous_broker_epoch)
}

/// Removes the previous incarnation from the ISRs, and after an unclean shutdown also from the ELRs.
fn remove_previous_incarnation(
    image: &ClusterImage,
    request: &BrokerRegistrationRequest,
    settings: &ControllerSettings,
) -> Vec<MetadataRecord> {
    let id = request.broker_id;
    let fenced_image = image.with_broker(id, |broker| broker.fenced = true);
    let rules = ReplicationRules::new(&fenced_image, settings);
    let lost_records = rules.has_elr() && !was_clean_shutdown(image, request);
    let has_others = |partition: &PartitionImage| partition.replicas.len() > 1;
    let is_local = id == settings.node_id;
    partition_changes(&rules, id, lost_records, |partition| {
        !is_local || has_others(partition)
    })
}

/// Bumps the leader epoch of the replicated partitions that the broker leads, and elects leaders for offline
/// partitions.
fn resume(rules: &ReplicationRules<'_>, local_id: i32) -> Vec<MetadataRecord> {
    let mut records = Vec::new();
    for topic in rules.image.topics.iter() {
        let mut topic_rules = None;
        for (index, partition) in (0_i32..).zip(&topic.partitions) {
            if partition.leader >= 0
                && (partition.leader != local_id || partition.replicas.len() == 1)
            {
                continue;
            }
            let topic_rules = *topic_rules.get_or_insert_with(|| rules.topic_rules(topic));
            let mut change = rules.change(partition, topic_rules);
            change.new_epoch = partition.leader == local_id;
            records.extend(change.record(topic.id, index).map(MetadataRecord::from));
        }
    }
    records
}

fn checked_broker(
    image: &ClusterImage,
    request: &BrokerRegistrationRequest,
    context: &ControllerContext<'_>,
) -> Result<RegisterBrokerRecord, ErrorCode> {
    if request.cluster_id != *image.cluster_id {
        return Err(ErrorCode::InconsistentClusterId);
    }
    let registered = image.brokers.get(&request.broker_id);
    let is_another = registered.is_some_and(|broker| {
        let sessions = &context.sessions;
        broker.incarnation_id != request.incarnation_id
            && sessions.is_alive(broker.id, broker.epoch, context.now)
    });
    // Another process is using this node's id.
    let is_foreign = context.forwarded && request.broker_id == context.settings.node_id;
    if is_another || is_foreign {
        return Err(ErrorCode::DuplicateBrokerRegistration);
    }
    checked_record(image, request)
}

/// Runs the checks that apply to every broker, in Kafka's order, and builds the record.
fn checked_record(
    image: &ClusterImage,
    request: &BrokerRegistrationRequest,
) -> Result<RegisterBrokerRecord, ErrorCode> {
    if request.cluster_id != *image.cluster_id {
        return Err(ErrorCode::InconsistentClusterId);
    }
    if request.is_migrating_zk_broker {
        return Err(ErrorCode::BrokerIdNotRegistered);
    }
    if image.metadata_version() >= DIRECTORIES {
        check_directories(image, request)?;
    }
    let protocols = request
        .listeners
        .iter()
        .map(|listener| listener.security_protocol);
    check_protocols(protocols)?;
    check_features(image, &request.features)?;
    let record = registration_record(image, request);
    let is_new = !image.brokers.contains_key(&request.broker_id);
    check_size(image, &record.clone().into(), is_new, image.brokers.len())?;
    Ok(record)
}

fn check_size(
    image: &ClusterImage,
    registration: &MetadataRecord,
    is_new: bool,
    others: usize,
) -> Result<(), ErrorCode> {
    let bytes = registration.encode(image.metadata_version()).len();
    if bytes > REGISTRATION_BYTES_MAX || (is_new && others >= NODES_MAX) {
        Err(ErrorCode::InvalidRegistration)
    } else {
        Ok(())
    }
}

fn check_directories(
    image: &ClusterImage,
    request: &BrokerRegistrationRequest,
) -> Result<(), ErrorCode> {
    let mut seen = HashSet::new();
    let is_new = |id| seen.insert(id);
    let mut requested = request.log_dirs.iter();
    let is_reserved = requested.any(|id| id.to_u128() < directories::RESERVED);
    if request.log_dirs.is_empty() || is_reserved || !request.log_dirs.iter().all(is_new) {
        return Err(ErrorCode::InvalidRegistration);
    }
    let mut others = image.brokers.values();
    let is_taken = others.any(|broker| {
        broker.id != request.broker_id && broker.log_dirs.iter().any(|id| seen.contains(id))
    });
    if is_taken {
        return Err(ErrorCode::InvalidRegistration);
    }
    Ok(())
}

fn check_protocols(mut protocols: impl Iterator<Item = i16>) -> Result<(), ErrorCode> {
    if protocols.all(|protocol| SECURITY_PROTOCOLS.contains(&protocol)) {
        Ok(())
    } else {
        Err(ErrorCode::UnknownServerError)
    }
}

/// Checks that the broker supports all finalized levels. A feature that it does not list counts as supported at
/// level 0 only.
fn check_features(
    image: &ClusterImage,
    features: &[broker_registration_request::Feature],
) -> Result<(), ErrorCode> {
    let fits = |feature: &broker_registration_request::Feature| {
        let supported = feature.min_supported_version..=feature.max_supported_version;
        supported.contains(&image.feature(&feature.name))
    };
    if !features.iter().all(fits) {
        return Err(ErrorCode::UnsupportedVersion);
    }
    let is_mentioned = |name: &str| features.iter().any(|feature| feature.name == name);
    if !is_mentioned(METADATA_VERSION) {
        return Err(ErrorCode::InvalidRegistration);
    }
    if image
        .finalized_features()
        .all(|(name, _)| is_mentioned(name))
    {
        Ok(())
    } else {
        Err(ErrorCode::UnsupportedVersion)
    }
}

/// Builds the record without the broker epoch, which depends on the records before it.
fn registration_record(
    image: &ClusterImage,
    request: &BrokerRegistrationRequest,
) -> RegisterBrokerRecord {
    let end_points = request.listeners.iter().map(|listener| BrokerEndpoint {
        name: listener.name.clone(),
        host: listener.host.clone(),
        port: listener.port,
        security_protocol: listener.security_protocol,
    });
    let features = request.features.iter().map(|feature| BrokerFeature {
        name: feature.name.clone(),
        min_supported_version: feature.min_supported_version,
        max_supported_version: feature.max_supported_version,
    });
    let has_directories = image.metadata_version() >= DIRECTORIES;
    RegisterBrokerRecord {
        broker_id: request.broker_id,
        incarnation_id: request.incarnation_id,
        end_points: end_points.collect(),
        features: features.collect(),
        rack: request.rack.clone(),
        fenced: true,
        log_dirs: if has_directories {
            request.log_dirs.clone()
        } else {
            Vec::new()
        },
        ..Default::default()
    }
}

pub fn register_controller(
    image: &ClusterImage,
    request: &ControllerRegistrationRequest,
) -> Outcome<ControllerRegistrationResponse> {
    match checked_controller(image, request) {
        Ok(record) => (vec![record], ControllerRegistrationResponse::default()),
        Err(error) => {
            let response = ControllerRegistrationResponse {
                error_code: error.code.code(),
                error_message: error.message,
                ..Default::default()
            };
            (Vec::new(), response)
        }
    }
}

fn checked_controller(
    image: &ClusterImage,
    request: &ControllerRegistrationRequest,
) -> Result<MetadataRecord, ApiError> {
    if image.metadata_version() < CONTROLLER_REGISTRATION {
        let text = "The current MetadataVersion is too old to support controller registrations.";
        return Err(ApiError::new(ErrorCode::UnsupportedVersion, text));
    }
    let protocols = request
        .listeners
        .iter()
        .map(|listener| listener.security_protocol);
    check_protocols(protocols).map_err(ApiError::from)?;
    let end_points = request.listeners.iter().map(|listener| ControllerEndpoint {
        name: listener.name.clone(),
        host: listener.host.clone(),
        port: listener.port,
        security_protocol: listener.security_protocol,
    });
    let features = request.features.iter().map(|feature| ControllerFeature {
        name: feature.name.clone(),
        min_supported_version: feature.min_supported_version,
        max_supported_version: feature.max_supported_version,
    });
    let record = RegisterControllerRecord {
        controller_id: request.controller_id,
        incarnation_id: request.incarnation_id,
        zk_migration_ready: false,
        end_points: end_points.collect(),
        features: features.collect(),
    };
    let record = record.into();
    let is_new = !image.controllers.contains_key(&request.controller_id);
    check_size(image, &record, is_new, image.controllers.len()).map_err(ApiError::from)?;
    Ok(record)
}
