//! `ApiVersions` (18), versions 0-4: what this listener serves, and the features of the cluster. Shell.
//!
//! The one API whose unknown versions are answered: in the form of version 0, with the error and
//! the range (KIP-511), so that any client can find a common version.

use protocol::api_key::ApiKey;
use protocol::error_code::ErrorCode;
use protocol::messages::api_versions_request::ApiVersionsRequest;
use protocol::messages::api_versions_response::{
    ApiVersion, ApiVersionsResponse, FinalizedFeatureKey, SupportedFeatureKey,
};

use crate::api::{Call, CloseReason, Outcome};
use crate::client_metrics::software::names_its_software;
use crate::metadata::image::ClusterImage;
use crate::net::response::Response;

/// A connection remembers no longer names of its client's software.
const SOFTWARE_BYTES_MAX: usize = 128;
/// Older clients take a feature whose lowest level is 0 for a malformed one.
const FEATURES_FROM_ZERO_FROM_VERSION: i16 = 4;

pub(crate) fn answer(call: &Call) -> Result<Outcome, CloseReason> {
    let version = call.header.api_version;
    if !ApiKey::ApiVersions.versions().contains(version) {
        return Ok(unsupported(call));
    }
    let request: ApiVersionsRequest = call.request()?;
    if !names_its_software(&request, version) {
        let error_code = ErrorCode::InvalidRequest.into();
        return Ok(call.respond(&ApiVersionsResponse {
            error_code,
            ..Default::default()
        }));
    }
    let told = [
        request.client_software_name,
        request.client_software_version,
    ];
    if told.iter().all(|text| text.len() <= SOFTWARE_BYTES_MAX) {
        let [name, version] = told;
        *call.connection.client_software.borrow_mut() = (name, version);
    }
    let shard = &call.connection.shard;
    let image = shard.image();
    let takes_metrics = !shard.telemetry.subscriptions(&image).is_empty();
    // Kafka tells of these if it has a use for them; clients that know of them ask at once
    let of_metrics = [ApiKey::GetTelemetrySubscriptions, ApiKey::PushTelemetry];
    let is_told = |key: &&ApiKey| takes_metrics || !of_metrics.contains(key);
    let told = call.served().iter().filter(is_told);
    Ok(call.respond(&ApiVersionsResponse {
        api_keys: told.map(|key| api_version(*key)).collect(),
        supported_features: supported(&image, shard.settings.node_id, version),
        finalized_features_epoch: image.applied.offset,
        finalized_features: finalized(&image),
        ..Default::default()
    }))
}

fn api_version(key: ApiKey) -> ApiVersion {
    let versions = key.advertised_versions();
    ApiVersion {
        api_key: key.code(),
        min_version: versions.min,
        max_version: versions.max,
    }
}

fn supported(image: &ClusterImage, node_id: i32, version: i16) -> Vec<SupportedFeatureKey> {
    let from_zero = version >= FEATURES_FROM_ZERO_FROM_VERSION;
    let features = image
        .brokers
        .get(&node_id)
        .map_or(&[][..], |broker| &broker.features);
    let visible = features
        .iter()
        .filter(|feature| from_zero || feature.min > 0);
    visible
        .map(|feature| SupportedFeatureKey {
            name: feature.name.clone(),
            min_version: feature.min,
            max_version: feature.max,
        })
        .collect()
}

fn finalized(image: &ClusterImage) -> Vec<FinalizedFeatureKey> {
    let finalized = image.finalized_features();
    let key = |(name, level): (&str, i16)| FinalizedFeatureKey {
        name: name.to_owned(),
        max_version_level: level,
        min_version_level: level,
    };
    finalized.map(key).collect()
}

fn unsupported(call: &Call) -> Outcome {
    let response = ApiVersionsResponse {
        error_code: ErrorCode::UnsupportedVersion.into(),
        api_keys: vec![api_version(ApiKey::ApiVersions)],
        ..Default::default()
    };
    let mut header = call.header.clone();
    header.api_version = 0;
    Outcome::Respond(Response::of(ApiKey::ApiVersions, &header, &response))
}
