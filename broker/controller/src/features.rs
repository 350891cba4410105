//! The features that this release supports, with their default levels, and `UpdateFeatures`. Pure.

use std::collections::BTreeMap;

use metadata::image::{
    ClusterImage, ConfigResource, KRAFT_VERSION, METADATA_VERSION, ResourceType,
};
use metadata::records::{CONTROLLER_REGISTRATION, ELIGIBLE_LEADERS, MetadataRecord};
use protocol::error_code::ErrorCode;
use protocol::messages::metadata::{ConfigRecord, FeatureLevelRecord};
use protocol::messages::{
    FeatureUpdateKey, UpdatableFeatureResult, UpdateFeaturesRequest, UpdateFeaturesResponse,
};

use crate::configs::MIN_ISR;
use crate::{ControllerSettings, Outcome};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SupportedFeature {
    pub name: &'static str,
    pub min: i16,
    pub max: i16,
    /// The `metadata.version` levels from which a new cluster defaults to level 1, 2 and so on of this feature.
    pub(crate) since: &'static [i16],
}

pub const ELR: &str = "eligible.leader.replicas.version";

/// Levels as of Kafka 4.4; 33 is metadata version 4.4-IV2.
pub const SUPPORTED: [SupportedFeature; 7] = [
    SupportedFeature {
        name: "group.version",
        min: 0,
        max: 1,
        since: &[22],
    },
    SupportedFeature {
        name: KRAFT_VERSION,
        min: 0,
        max: 1,
        since: &[],
    },
    SupportedFeature {
        name: METADATA_VERSION,
        min: 7,
        max: 33,
        since: &[],
    },
    SupportedFeature {
        name: "transaction.version",
        min: 0,
        max: 2,
        since: &[24, 24],
    },
    SupportedFeature {
        name: ELR,
        min: 0,
        max: 1,
        since: &[26],
    },
    SupportedFeature {
        name: "share.version",
        min: 0,
        max: 2,
        since: &[28, 31],
    },
    SupportedFeature {
        name: "streams.version",
        min: 0,
        max: 1,
        since: &[29],
    },
];

const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;
const UNSAFE_DOWNGRADE: i8 = 3;
/// The last API version whose response has a result for each feature.
const RESULTS_UNTIL_VERSION: i16 = 1;

pub(crate) fn level_record(name: &str, feature_level: i16) -> MetadataRecord {
    FeatureLevelRecord {
        name: name.to_owned(),
        feature_level,
    }
    .into()
}

/// The config changes that enabling ELR requires: the current `min.insync.replicas` becomes the cluster default
/// if there is none, and per-broker overrides are removed.
pub(crate) fn elr_config_records(
    image: &ClusterImage,
    settings: &ControllerSettings,
) -> Vec<MetadataRecord> {
    let record = |resource: &ConfigResource, value: Option<String>| {
        ConfigRecord {
            resource_type: resource.kind.code(),
            resource_name: resource.name.clone(),
            name: MIN_ISR.to_owned(),
            value,
        }
        .into()
    };
    let cluster = ConfigResource::default_broker();
    let mut records = Vec::new();
    if image.configs.value(&cluster, MIN_ISR).is_none() {
        let layers = settings.catalog.layers(image, settings.node_id);
        let value = layers.value_of(MIN_ISR).map(|value| value.text.to_owned());
        records.push(record(&cluster, value));
    }
    let broker_overrides = image.configs.iter().filter(|(resource, values)| {
        resource.kind == ResourceType::Broker
            && !resource.name.is_empty()
            && values.contains_key(MIN_ISR)
    });
    records.extend(broker_overrides.map(|(resource, _)| record(resource, None)));
    records
}

fn is_kraft_upgrade(update: &FeatureUpdateKey) -> bool {
    update.feature == KRAFT_VERSION
        && update.upgrade_type == UPGRADE
        && update.max_version_level > 0
}

/// Whether the request upgrades `kraft.version`, which the Raft layer handles.
pub fn has_kraft_upgrade(request: &UpdateFeaturesRequest) -> bool {
    !request.validate_only && request.feature_updates.iter().any(is_kraft_upgrade)
}

/// Removes the `kraft.version` upgrade from the request and returns its level.
pub fn take_kraft_upgrade(request: &mut UpdateFeaturesRequest) -> Option<i16> {
    let taken = request
        .feature_updates
        .extract_if(.., |update| is_kraft_upgrade(update));
    taken.map(|update| update.max_version_level).last()
}

/// Applies all of the request's updates, or none.
pub fn update_features(
    image: &ClusterImage,
    request: &UpdateFeaturesRequest,
    version: i16,
    settings: &ControllerSettings,
) -> Outcome<UpdateFeaturesResponse> {
    let requested: BTreeMap<&str, &FeatureUpdateKey> = request
        .feature_updates
        .iter()
        .map(|update| (update.feature.as_str(), update))
        .collect();
    let mut records = Vec::new();
    let metadata_version = requested.get(METADATA_VERSION).map_or_else(
        || image.metadata_version(),
        |update| update.max_version_level,
    );
    for update in requested.values() {
        match update_feature(image, update, metadata_version, settings) {
            Ok(changes) => records.extend(changes),
            Err(text) => {
                return (Vec::new(), failure(&text));
            }
        }
    }
    if request.validate_only {
        records.clear();
    }
    let results = requested.keys().map(|name| UpdatableFeatureResult {
        feature: (*name).to_owned(),
        error_code: ErrorCode::None.code(),
        error_message: Some("NONE".to_owned()),
    });
    let response = UpdateFeaturesResponse {
        error_message: None,
        results: results
            .filter(|_| version <= RESULTS_UNTIL_VERSION)
            .collect(),
        ..Default::default()
    };
    (records, response)
}

fn failure(cause: &str) -> UpdateFeaturesResponse {
    let text = format!(
        "The update failed for all features since the following feature had an error: {cause}"
    );
    UpdateFeaturesResponse {
        error_code: ErrorCode::InvalidUpdateVersion.code(),
        error_message: Some(text),
        ..Default::default()
    }
}

/// The nodes that apply the metadata log.
#[derive(Debug, Default)]
pub struct QuorumMembers {
    pub voters: Vec<i32>,
    /// The replicas that are fetching from the leader.
    pub fetching: Vec<i32>,
}

/// Validates a whole request before any part of it is applied, and returns the response if it fails. Besides the
/// checks of [`update_features`], the controllers among the `members` must support the levels, and no level is raised
/// while those of a voter are unknown.
///
/// Unlike in Kafka, a controller that has left the quorum and stopped does not count. Its registration can only be
/// removed at a level that it would block.
pub fn reject_update(
    image: &ClusterImage,
    request: &UpdateFeaturesRequest,
    version: i16,
    settings: &ControllerSettings,
    members: &QuorumMembers,
) -> Option<UpdateFeaturesResponse> {
    let (_, response) = update_features(image, request, version, settings);
    if response.error_code != ErrorCode::None.code() {
        return Some(response);
    }
    let is_remote = |id: &&i32| **id != settings.node_id;
    let is_registered =
        |id: &i32| image.controllers.contains_key(id) || image.brokers.contains_key(id);
    let mut voters = members.voters.iter().filter(is_remote);
    let unregistered = voters.find(|id| !is_registered(id));
    let unregistered = unregistered.filter(|_| image.metadata_version() >= CONTROLLER_REGISTRATION);
    request.feature_updates.iter().find_map(|update| {
        let (name, level) = (&update.feature, update.max_version_level);
        // A broker may once have been a controller. Its registration as a broker is the current one.
        let observers = members
            .fetching
            .iter()
            .filter(|id| !image.brokers.contains_key(id));
        let ids = members.voters.iter().chain(observers);
        let cause = match (
            check_controllers(image, update, ids.filter(is_remote)),
            unregistered,
        ) {
            (Err(cause), _) => cause,
            (Ok(()), Some(id)) if level > image.feature(name) => {
                format!("controller {id} has not registered, and may not support this feature")
            }
            (Ok(()), _) => return None,
        };
        Some(failure(&format!(
            "Invalid update version {level} for feature {name}. {cause}"
        )))
    })
}

fn update_feature(
    image: &ClusterImage,
    update: &FeatureUpdateKey,
    metadata_version: i16,
    settings: &ControllerSettings,
) -> Result<Vec<MetadataRecord>, String> {
    let (name, requested) = (update.feature.as_str(), update.max_version_level);
    let current = image.feature(name);
    let invalid =
        |text: String| format!("Invalid update version {requested} for feature {name}. {text}");
    check_update(image, update, current, settings.node_id).map_err(invalid)?;
    if name == ELR && requested > 0 && metadata_version < ELIGIBLE_LEADERS {
        return Err(invalid(format!(
            "{ELR} could not be set to {requested} because it depends on {METADATA_VERSION} level \
             {ELIGIBLE_LEADERS}"
        )));
    }
    if name == METADATA_VERSION && requested < current && changes_records(requested, current) {
        let why = if update.upgrade_type == SAFE_DOWNGRADE {
            "Refusing to perform the requested downgrade because it might delete metadata \
             information."
        } else {
            "Unsafe metadata downgrade is not supported in this version."
        };
        return Err(format!(
            "Unsupported metadata.version downgrade from {current} to {requested}. {why}"
        ));
    }
    let mut records = Vec::new();
    if requested != current && name != KRAFT_VERSION {
        records.push(level_record(name, requested));
        if name == ELR && requested > current {
            records.extend(elr_config_records(image, settings));
        }
    }
    Ok(records)
}

/// Whether records may exist that a release with the lower level cannot read.
fn changes_records(lower: i16, higher: i16) -> bool {
    const LEVELS_WITH_NEW_RECORDS: [i16; 11] = [7, 8, 11, 13, 14, 15, 17, 23, 30, 32, 33];
    let mut new = LEVELS_WITH_NEW_RECORDS.iter();
    new.any(|level| (lower + 1..=higher).contains(level))
}

/// Checks that every broker supports the level. A node that does not would exit at the first record that depends
/// on it.
fn check_brokers(image: &ClusterImage, name: &str, requested: i16) -> Result<(), String> {
    image.brokers.values().try_for_each(|broker| {
        let range = broker.features.iter().find(|range| *range.name == *name);
        let range = range.map(|range| (range.min, range.max));
        check_range(&format!("Broker {}", broker.id), range, requested)
    })
}

/// Checks that the registered controllers among `ids` support the level.
fn check_controllers<'a>(
    image: &ClusterImage,
    update: &FeatureUpdateKey,
    ids: impl Iterator<Item = &'a i32>,
) -> Result<(), String> {
    let mut controllers = ids.filter_map(|id| image.controllers.get(id));
    controllers.try_for_each(|controller| {
        let mut ranges = controller.features.iter();
        let range = ranges.find(|range| range.name == update.feature);
        let range = range.map(|range| (range.min_supported_version, range.max_supported_version));
        let node = format!("Controller {}", controller.controller_id);
        check_range(&node, range, update.max_version_level)
    })
}

fn check_range(node: &str, supported: Option<(i16, i16)>, requested: i16) -> Result<(), String> {
    let (min, max) = supported.unwrap_or((0, 0));
    if (min..=max).contains(&requested) {
        Ok(())
    } else {
        Err(not_supported(node, min, max))
    }
}

fn not_supported(node: &str, min: i16, max: i16) -> String {
    match max {
        0 => format!("{node} does not support this feature."),
        _ => format!("{node} only supports versions {min}-{max}"),
    }
}

/// Validates an update. The checks run in Kafka's order, because the first failure is the one reported.
fn check_update(
    image: &ClusterImage,
    update: &FeatureUpdateKey,
    current: i16,
    node_id: i32,
) -> Result<(), String> {
    let (name, requested) = (update.feature.as_str(), update.max_version_level);
    let reject = |text: &str| Err(text.to_owned());
    if !matches!(
        update.upgrade_type,
        UPGRADE | SAFE_DOWNGRADE | UNSAFE_DOWNGRADE
    ) {
        return reject("The controller does not support the given upgrade type.");
    }
    if requested < 0 {
        return reject("A feature version cannot be less than 0.");
    }
    match SUPPORTED.iter().find(|feature| feature.name == name) {
        Some(feature) if requested < feature.min || requested > feature.max => {
            let node = format!("Local controller {node_id}");
            return Err(not_supported(&node, feature.min, feature.max));
        }
        Some(_) => check_brokers(image, name, requested)?,
        None if requested == 0 => return Err(format!("Feature {name} not found.")),
        None => {
            return Err(format!(
                "Local controller {node_id} does not support this feature."
            ));
        }
    }
    if requested < current && update.upgrade_type == UPGRADE {
        return reject(
            "Can't downgrade the version of this feature without setting the upgrade type to \
             either safe or unsafe downgrade.",
        );
    }
    if requested > current && update.upgrade_type != UPGRADE {
        return reject("Can't downgrade to a newer version.");
    }
    if name == KRAFT_VERSION && requested < current {
        return reject("Can't downgrade the version of this feature.");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use protocol::messages::metadata::RegisterControllerRecord;

    use super::*;
    use crate::fixtures::{apply, cluster, settings};

    fn update(name: &str, level: i16, upgrade_type: i8) -> UpdateFeaturesRequest {
        let update = FeatureUpdateKey {
            feature: name.to_owned(),
            max_version_level: level,
            upgrade_type,
            ..Default::default()
        };
        UpdateFeaturesRequest {
            feature_updates: vec![update],
            ..Default::default()
        }
    }

    #[test]
    fn no_level_is_raised_while_a_voter_or_broker_may_not_support_it() {
        let request = update(KRAFT_VERSION, 1, UPGRADE);
        let rejection = |image: &ClusterImage, voters: &[i32]| {
            let members = QuorumMembers {
                voters: voters.to_vec(),
                ..QuorumMembers::default()
            };
            let response = reject_update(image, &request, 2, &settings(), &members);
            response
                .and_then(|response| response.error_message)
                .unwrap_or_default()
        };
        let image = cluster(2);
        assert_eq!(rejection(&image, &[1, 2]), "");
        assert!(rejection(&image, &[1, 2, 3]).contains("controller 3 has not registered"));
        let older = image.with_broker(2, |broker| broker.features.clear());
        assert!(rejection(&older, &[1]).ends_with("Broker 2 does not support this feature."));
    }

    #[test]
    fn a_controller_limits_upgrades_until_it_has_left_the_quorum_and_stopped() {
        let without_features = RegisterControllerRecord {
            controller_id: 9,
            ..Default::default()
        };
        let image = apply(&cluster(1), &[without_features.into()]);
        let request = update(KRAFT_VERSION, 1, UPGRADE);
        let rejection = |voters: &[i32], fetching: &[i32]| {
            let members = QuorumMembers {
                voters: voters.to_vec(),
                fetching: fetching.to_vec(),
            };
            reject_update(&image, &request, 2, &settings(), &members)?.error_message
        };
        let unsupported = "Controller 9 does not support this feature.";
        assert!(rejection(&[1, 9], &[]).unwrap().ends_with(unsupported));
        assert!(rejection(&[1], &[9]).unwrap().ends_with(unsupported));
        assert_eq!(rejection(&[1], &[]), None);
    }

    #[test]
    fn a_broker_is_not_limited_by_its_former_registration_as_a_controller() {
        let without_features = RegisterControllerRecord {
            controller_id: 2,
            ..Default::default()
        };
        let image = apply(&cluster(2), &[without_features.into()]);
        let members = QuorumMembers {
            voters: vec![1],
            fetching: vec![2],
        };
        let request = update(KRAFT_VERSION, 1, UPGRADE);
        assert!(reject_update(&image, &request, 2, &settings(), &members).is_none());
    }

    fn rejected(name: &str, level: i16, upgrade_type: i8) -> String {
        let request = update(name, level, upgrade_type);
        let (records, response) = update_features(&cluster(1), &request, 2, &settings());
        assert!(records.is_empty());
        assert_eq!(response.error_code, ErrorCode::InvalidUpdateVersion.code());
        let text = response.error_message.unwrap();
        let (_, text) = text.split_once("had an error: ").unwrap();
        text.to_owned()
    }

    #[test]
    fn a_level_goes_down_and_up_again() {
        let image = cluster(1);
        let down = update("group.version", 0, SAFE_DOWNGRADE);
        let (records, response) = update_features(&image, &down, 1, &settings());
        assert_eq!((records.len(), response.results.len()), (1, 1));
        let image = apply(&image, &records);
        assert_eq!(image.feature("group.version"), 0);
        let up = update("group.version", 1, UPGRADE);
        let (records, response) = update_features(&image, &up, 2, &settings());
        assert_eq!((records.len(), response.results.len()), (1, 0));
        let same = update("group.version", 1, SAFE_DOWNGRADE);
        let image = apply(&image, &records);
        assert!(update_features(&image, &same, 2, &settings()).0.is_empty());
    }

    #[test]
    fn invalid_updates_get_kafkas_messages() {
        let text = rejected("group.version", 0, UPGRADE);
        assert!(text.contains("without setting the upgrade type"), "{text}");
        let text = rejected("group.version", 9, UPGRADE);
        assert!(
            text.ends_with("Local controller 1 only supports versions 0-1"),
            "{text}"
        );
        assert!(rejected("nope", 1, UPGRADE).ends_with("does not support this feature."));
        assert!(rejected("nope", 0, SAFE_DOWNGRADE).ends_with("Feature nope not found."));
        assert!(rejected("group.version", -1, UPGRADE).ends_with("cannot be less than 0."));
        for kind in [0, 4, -1] {
            assert!(rejected("group.version", 1, kind).ends_with("given upgrade type."));
        }
        let text = rejected("metadata.version", 29, SAFE_DOWNGRADE);
        assert!(
            text.starts_with("Unsupported metadata.version downgrade from 33 to 29."),
            "{text}"
        );
    }

    #[test]
    fn a_level_that_a_node_does_not_support_is_rejected() {
        let image = cluster(2).with_broker(2, |broker| {
            broker
                .features
                .retain(|range| range.name != "transaction.version");
        });
        let lower = update("transaction.version", 1, SAFE_DOWNGRADE);
        let text = update_features(&image, &lower, 2, &settings())
            .1
            .error_message;
        let text = text.unwrap();
        assert!(
            text.ends_with("Broker 2 does not support this feature."),
            "{text}"
        );
        let off = update("transaction.version", 0, SAFE_DOWNGRADE);
        assert_eq!(update_features(&image, &off, 2, &settings()).0.len(), 1);
    }

    #[test]
    fn metadata_version_downgrades_only_across_levels_without_new_records() {
        assert!(changes_records(29, 30) && changes_records(22, 30) && changes_records(22, 23));
        assert!(changes_records(31, 32) && changes_records(32, 33) && !changes_records(30, 31));
        assert!(!changes_records(23, 29) && !changes_records(17, 22));
    }

    #[test]
    fn elr_sets_a_cluster_default_for_min_isr() {
        let image = cluster(1);
        let cluster_default = ConfigResource::default_broker();
        assert_eq!(image.configs.value(&cluster_default, MIN_ISR), Some("1"));
    }
}
