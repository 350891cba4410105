//! The legacy `AlterConfigs`, which replaces a resource's whole config. Validation is shared with `configs`.
//! Pure.

use std::collections::HashSet;

use metadata::image::ClusterImage;
use metadata::records::MetadataRecord;
use protocol::api_error::ApiError;
use protocol::messages::alter_configs_request::AlterConfigsResource;
use protocol::messages::alter_configs_response::AlterConfigsResourceResponse;
use protocol::messages::{AlterConfigsRequest, AlterConfigsResponse};

use crate::configs::{
    Changes, alter_resources, check_changes, check_resource, duplicate_keys_error, named_resource,
    no_null_values, records_of,
};
use crate::{ControllerSettings, Outcome};

pub fn alter_configs(
    image: &ClusterImage,
    request: &AlterConfigsRequest,
    settings: &ControllerSettings,
    forwarded: bool,
) -> Outcome<AlterConfigsResponse> {
    let (records, errors) = alter_resources(
        image,
        &request.resources,
        |resource| (resource.resource_type, &resource.resource_name),
        |resource| replace_resource(image, resource, settings, forwarded),
        request.validate_only,
    );
    let responses = request
        .resources
        .iter()
        .zip(errors)
        .map(|(resource, error)| AlterConfigsResourceResponse {
            error_code: error.code.code(),
            error_message: error.message,
            resource_type: resource.resource_type,
            resource_name: resource.resource_name.clone(),
        })
        .collect();
    (
        records,
        AlterConfigsResponse {
            responses,
            ..Default::default()
        },
    )
}

fn replace_resource(
    image: &ClusterImage,
    request: &AlterConfigsResource,
    settings: &ControllerSettings,
    forwarded: bool,
) -> Result<Vec<MetadataRecord>, ApiError> {
    let nulls = request
        .configs
        .iter()
        .filter(|config| config.value.is_none());
    no_null_values(&nulls.map(|config| config.name.as_str()).collect::<Vec<_>>())?;
    let mut seen = HashSet::new();
    if !request
        .configs
        .iter()
        .all(|config| seen.insert(config.name.as_str()))
    {
        return Err(duplicate_keys_error());
    }
    let (kind, name) = (request.resource_type, &request.resource_name);
    let resource = named_resource(kind, name, settings, forwarded)?;
    check_resource(image, &resource)?;
    let current = image.configs.of(&resource).map(|map| &**map);
    let mut changes: Changes = request
        .configs
        .iter()
        .map(|config| (config.name.clone(), config.value.clone()))
        .collect();
    for name in current.into_iter().flat_map(|current| current.keys()) {
        if !request.configs.iter().any(|config| config.name == *name) {
            changes.push((name.clone(), None));
        }
    }
    check_changes(image, &resource, &changes, settings)?;
    Ok(records_of(&resource, changes, current))
}
