//! Builds this node's `BrokerRegistration` and `ControllerRegistration` requests, and lists the features that it
//! supports. Pure.

use controller::features;
use metadata::image::BrokerEndpoint;
use protocol::messages::broker_registration_request::{Feature, Listener};
use protocol::messages::controller_registration_request::{
    Feature as ControllerFeature, Listener as ControllerListener,
};
use protocol::messages::{
    BrokerRegistrationRequest, ControllerRegistrationRequest, SupportedFeatureKey,
};
use protocol::types::Uuid;

use crate::format::meta_properties::MetaProperties;

/// The first version of `ApiVersions` that may list a feature whose minimum level is 0. A Kafka 3.7 or older
/// controller exits when it reads one.
const FEATURES_FROM_ZERO_FROM_VERSION: i16 = 4;

/// The features of this release, for an `ApiVersions` response of this version.
pub fn supported_features(api_version: i16) -> Vec<SupportedFeatureKey> {
    let from_zero = api_version >= FEATURES_FROM_ZERO_FROM_VERSION;
    let visible = features::SUPPORTED
        .iter()
        .filter(|feature| from_zero || feature.min > 0);
    visible
        .map(|feature| SupportedFeatureKey {
            name: feature.name.to_owned(),
            min_version: feature.min,
            max_version: feature.max,
        })
        .collect()
}

/// `previous_epoch` is the broker epoch of the previous incarnation, if it shut down cleanly.
pub(crate) fn broker_registration(
    identity: &MetaProperties,
    incarnation_id: Uuid,
    endpoints: &[BrokerEndpoint],
    rack: Option<String>,
    previous_epoch: Option<i64>,
) -> BrokerRegistrationRequest {
    let listener = |endpoint: &BrokerEndpoint| Listener {
        name: endpoint.listener.clone(),
        host: endpoint.host.clone(),
        port: endpoint.port,
        security_protocol: endpoint.security_protocol,
    };
    let feature = |feature: &features::SupportedFeature| Feature {
        name: feature.name.to_owned(),
        min_supported_version: feature.min,
        max_supported_version: feature.max,
    };
    BrokerRegistrationRequest {
        broker_id: identity.node_id,
        cluster_id: identity.cluster_id.clone(),
        incarnation_id,
        listeners: endpoints.iter().map(listener).collect(),
        features: (features::SUPPORTED.iter().map(feature))
            .chain([controller::handover_feature()])
            .collect(),
        rack,
        log_dirs: vec![identity.directory_id],
        previous_broker_epoch: previous_epoch.unwrap_or(-1),
        ..Default::default()
    }
}

pub(crate) fn controller_registration(
    controller_id: i32,
    incarnation_id: Uuid,
    controllers: &[BrokerEndpoint],
) -> ControllerRegistrationRequest {
    let listener = |endpoint: &BrokerEndpoint| ControllerListener {
        name: endpoint.listener.clone(),
        host: endpoint.host.clone(),
        port: endpoint.port,
        security_protocol: endpoint.security_protocol,
    };
    let feature = |feature: &features::SupportedFeature| ControllerFeature {
        name: feature.name.to_owned(),
        min_supported_version: feature.min,
        max_supported_version: feature.max,
    };
    ControllerRegistrationRequest {
        controller_id,
        incarnation_id,
        zk_migration_ready: false,
        listeners: controllers.iter().map(listener).collect(),
        features: features::SUPPORTED.iter().map(feature).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn features_from_level_zero_are_hidden_from_kafka_3() {
        let names: Vec<_> = supported_features(3)
            .into_iter()
            .map(|key| key.name)
            .collect();
        assert_eq!(names, ["metadata.version"]);
        assert_eq!(supported_features(4).len(), features::SUPPORTED.len());
    }
}
