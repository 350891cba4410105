//! Checks that this broker meets the cluster's requirements before it registers. Pure.

use controller::features::SUPPORTED;
use metadata::image::{ClusterImage, METADATA_VERSION};
use protocol::error_code::ErrorCode;
use protocol::messages::DescribeAclsRequest;
use protocol::releases;

/// The states `MIGRATION` and `PRE_MIGRATION`, in which the active controller must also write to ZooKeeper.
const ZK_MIGRATION_IN_PROGRESS: [i8; 2] = [1, 2];

pub(super) const NOT_AUTHORIZED: &str =
    "CLUSTER_AUTHORIZATION_FAILED: add the user of this node to super.users of the others";

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnmetRequirement {
    #[error(
        "the cluster has metadata.version {level}, and this version of Millrace knows {supported_max} and older ones: join with a \
         newer Millrace"
    )]
    MetadataVersion { level: i16, supported_max: i16 },
    #[error(
        "the cluster has metadata.version {level}, from before KRaft was released for production. Upgrade it first: \
         kafka-features --bootstrap-server HOST:PORT upgrade --metadata 3.3"
    )]
    PreviewMetadataVersion { level: i16 },
    #[error(
        "the cluster's migration from ZooKeeper is not finalized. Finalize it first: move every broker to KRaft, then restart \
         the controllers without zookeeper.metadata.migration.enable"
    )]
    ZkMigration,
    #[error(
        "the cluster has {name} at level {level}, which this version of Millrace knows up to {supported_max}. Downgrade it first, \
         if it is unused: kafka-features --bootstrap-server HOST:PORT downgrade --feature {name}={supported_max}"
    )]
    Feature {
        name: String,
        level: i16,
        supported_max: i16,
    },
    #[error(
        "the cluster uses authorization (it has ACLs), and this node has no authorizer, so it would allow every request: set \
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    )]
    AccessControl,
    #[error(
        "broker {broker} has no listener {listener}, which is this broker's inter-broker listener: set inter.broker.listener.name \
         to a name that it has ({available}), and add a listener of that name"
    )]
    Listener {
        broker: i32,
        listener: String,
        available: String,
    },
}

/// Checks the finalized features, and that no migration from ZooKeeper is in progress.
pub(super) fn check_levels(image: &ClusterImage) -> Result<(), UnmetRequirement> {
    if ZK_MIGRATION_IN_PROGRESS.contains(&image.zk_migration_state) {
        return Err(UnmetRequirement::ZkMigration);
    }
    let level = image.metadata_version();
    if level < releases::OLDEST {
        return Err(UnmetRequirement::PreviewMetadataVersion { level });
    }
    // metadata.version first: a newer cluster is likely to have newer features too
    let mut features: Vec<_> = image.features.iter().collect();
    features.sort_by_key(|(name, _)| &***name != METADATA_VERSION);
    for (name, level) in features {
        let supported = SUPPORTED.iter().find(|feature| *feature.name == **name);
        let supported_max = supported.map_or(0, |feature| feature.max);
        if *level > supported_max {
            let (name, level) = (name.to_string(), *level);
            return Err(if name == METADATA_VERSION {
                UnmetRequirement::MetadataVersion {
                    level,
                    supported_max,
                }
            } else {
                UnmetRequirement::Feature {
                    name,
                    level,
                    supported_max,
                }
            });
        }
    }
    Ok(())
}

/// Runs [`check_levels`], and checks that every unfenced broker has `listener`, the inter-broker listener.
pub(super) fn check(
    image: &ClusterImage,
    node_id: i32,
    listener: &str,
) -> Result<(), UnmetRequirement> {
    check_levels(image)?;
    let others = image.brokers.values().filter(|broker| broker.id != node_id);
    for broker in others {
        if !broker.fenced && broker.endpoint(listener).is_none() {
            let available = broker
                .endpoints
                .iter()
                .map(|endpoint| endpoint.listener.as_str());
            return Err(UnmetRequirement::Listener {
                broker: broker.id,
                listener: listener.to_owned(),
                available: available.collect::<Vec<_>>().join(", "),
            });
        }
    }
    Ok(())
}

/// Fails if the cluster has ACLs. Call this on a node without an authorizer.
pub(super) fn check_acls(image: &ClusterImage) -> Result<(), UnmetRequirement> {
    if image.acls.is_empty() {
        Ok(())
    } else {
        Err(UnmetRequirement::AccessControl)
    }
}

/// A `DescribeAcls` request that probes for an authorizer. Only the error code of the response matters.
pub(super) fn authorizer_probe() -> DescribeAclsRequest {
    const ANY: i8 = 1;
    DescribeAclsRequest {
        resource_type_filter: ANY,
        resource_name_filter: Some(String::from("-")),
        pattern_type_filter: ANY,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    }
}

/// Whether the error code of the response to that request comes from an authorizer.
pub(super) fn has_authorizer(error: i16) -> bool {
    matches!(
        ErrorCode::from_code(error),
        Some(ErrorCode::None | ErrorCode::ClusterAuthorizationFailed)
    )
}

#[cfg(test)]
mod tests {
    use controller::fixtures::{apply, cluster};
    use metadata::snapshot::image_records;
    use protocol::messages::metadata::{
        AccessControlEntryRecord, FeatureLevelRecord, ZkMigrationStateRecord,
    };

    use super::*;

    #[test]
    fn errors_name_the_requirement_and_the_remedy() {
        let image = cluster(2);
        assert_eq!(check(&image, 1, "PLAINTEXT"), Ok(()));
        let listener = check(&image, 1, "INTERNAL").unwrap_err().to_string();
        assert!(
            listener.contains("broker 2 has no listener INTERNAL"),
            "{listener}"
        );
        let acl = AccessControlEntryRecord::default();
        let guarded = apply(&image, &[acl.into()]);
        let acls = check_acls(&guarded).unwrap_err().to_string();
        assert!(acls.contains("authorizer"), "{acls}");
        let with = |name: &str, feature_level| {
            let name = name.to_owned();
            let record = FeatureLevelRecord {
                name,
                feature_level,
            };
            apply(&image, &[record.into()])
        };
        let image = with("later.version", 1);
        let text = check(&image, 1, "PLAINTEXT").unwrap_err().to_string();
        assert!(
            text.ends_with("downgrade --feature later.version=0"),
            "{text}"
        );
        let image = with(METADATA_VERSION, 99);
        let text = check(&image, 1, "PLAINTEXT").unwrap_err().to_string();
        assert!(text.contains("metadata.version 99"), "{text}");
    }

    #[test]
    fn a_migration_from_zookeeper_must_be_finalized() {
        let in_state = |zk_migration_state| {
            let record = ZkMigrationStateRecord { zk_migration_state };
            let migrated = apply(&cluster(1), &[record.into()]);
            let empty = ClusterImage::empty("".into());
            check_levels(&apply(&empty, &Vec::from_iter(image_records(&migrated))))
        };
        assert_eq!(in_state(1), Err(UnmetRequirement::ZkMigration));
        assert_eq!(in_state(2), Err(UnmetRequirement::ZkMigration));
        assert_eq!(in_state(3), Ok(()));
    }

    #[test]
    fn a_preview_metadata_version_must_be_upgraded() {
        let level = FeatureLevelRecord {
            name: METADATA_VERSION.to_owned(),
            feature_level: 4,
        };
        let text = check_levels(&apply(&cluster(1), &[level.into()]))
            .unwrap_err()
            .to_string();
        assert!(text.ends_with("upgrade --metadata 3.3"), "{text}");
    }

    #[test]
    fn a_used_cluster_without_feature_levels_must_be_upgraded() {
        let mut image = ClusterImage::empty("".into());
        assert!(!image.predates_metadata_version());
        image.brokers = cluster(1).brokers;
        assert!(image.predates_metadata_version());
        assert_eq!(
            check_levels(&image),
            Err(UnmetRequirement::PreviewMetadataVersion { level: 0 })
        );
    }

    #[test]
    fn security_disabled_means_no_authorizer() {
        let check = |code: ErrorCode| has_authorizer(code.code());
        assert!(check(ErrorCode::None));
        assert!(check(ErrorCode::ClusterAuthorizationFailed));
        assert!(!check(ErrorCode::SecurityDisabled));
    }
}
