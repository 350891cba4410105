//! `ApiVersions` (18), versions 0-5: the APIs of this listener and the features of the cluster. Shell.
//!
//! This is the only API that responds to an unsupported version. The response uses version 0 and carries the error
//! and the supported range (KIP-511), so that any client can find a common version.

use client::expects_other_node;
use metadata::client_metrics::software::has_valid_software;
use metadata::image::ClusterImage;
use protocol::api_key::ApiKey;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    ApiVersion, ApiVersionsRequest, ApiVersionsResponse, FinalizedFeatureKey,
};
use quorum::link::supported_features;

use crate::api::{Call, CloseReason, Outcome};
use crate::net::response::Response;

/// A longer client software name or version is not stored.
const SOFTWARE_BYTES_MAX: usize = 128;

pub(crate) fn handle(call: &Call) -> Result<Outcome, CloseReason> {
    let version = call.header.api_version;
    if !ApiKey::ApiVersions.versions().contains(version) {
        return Ok(unsupported(call));
    }
    let request: ApiVersionsRequest = call.request()?;
    if let Err(error) = validate(call, &request) {
        return Ok(call.respond(&ApiVersionsResponse {
            error_code: error.into(),
            ..Default::default()
        }));
    }
    let software = [
        request.client_software_name,
        request.client_software_version,
    ];
    if software.iter().all(|text| text.len() <= SOFTWARE_BYTES_MAX) {
        let [name, version] = software;
        *call.connection.client_software.borrow_mut() = (name, version);
    }
    let shard = &call.connection.shard;
    let image = shard.image();
    let has_subscriptions = !shard.telemetry.subscriptions(&image).is_empty();
    // Like Kafka, advertise these only if a subscription exists: clients that support them call them immediately.
    let telemetry_apis = [ApiKey::GetTelemetrySubscriptions, ApiKey::PushTelemetry];
    let is_advertised = |key: &&ApiKey| has_subscriptions || !telemetry_apis.contains(key);
    let advertised = call.served().iter().filter(is_advertised);
    Ok(call.respond(&ApiVersionsResponse {
        api_keys: advertised.map(|key| api_version(*key)).collect(),
        supported_features: supported_features(version),
        finalized_features_epoch: image.applied.offset,
        finalized_features: finalized(&image),
        ..Default::default()
    }))
}

/// From version 5 on, a client may name the node that it expects at this address (KIP-1242). Unlike Kafka's, a
/// controller checks that too: heartbeats and forwarded requests carry no cluster id.
fn validate(call: &Call, request: &ApiVersionsRequest) -> Result<(), ErrorCode> {
    let names_node = request.node_id != -1;
    if !has_valid_software(request, call.header.api_version)
        || request.cluster_id.is_some() != names_node
    {
        return Err(ErrorCode::InvalidRequest);
    }
    let shard = &call.connection.shard;
    if expects_other_node(request, &shard.image().cluster_id, shard.settings.node_id) {
        return Err(ErrorCode::RebootstrapRequired);
    }
    Ok(())
}

fn api_version(key: ApiKey) -> ApiVersion {
    let versions = key.versions();
    ApiVersion {
        api_key: key.code(),
        min_version: versions.min,
        max_version: versions.max,
    }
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
    call.count_errors(&response);
    let mut header = call.header.clone();
    header.api_version = 0;
    Outcome::Respond(Response::of(ApiKey::ApiVersions, &header, &response))
}
