//! `AlterConfigs` (33): forwards the resources for which the client is authorized to the controller. Shell.

use metadata::acls::Operation::AlterConfigs;
use protocol::api_error::ApiError;
use protocol::messages::AlterConfigsRequest;
use protocol::messages::alter_configs_request::AlterConfigsResource;
use protocol::messages::alter_configs_response::AlterConfigsResourceResponse;

use super::{Call, CloseReason, Outcome};
use crate::api::common::forwarding::{send_to_controller, take_denied};
use crate::api::common::{broker_configs, cordoned_dirs};

pub(super) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let mut request: AlterConfigsRequest = call.request()?;
    let mut denied = take_denied(&mut request.resources, |resource| {
        Some(error_response(resource, admit(&call, resource).err()?))
    });
    if !call.connection.is_controller_listener() {
        for resource in std::mem::take(&mut request.resources) {
            match broker_configs::check_replacement(&call.connection.shard, &resource).await {
                Ok(()) => request.resources.push(resource),
                Err(error) => denied.push(error_response(&resource, error)),
            }
        }
    }
    let mut response = send_to_controller(&call, request, call.header.api_version).await?;
    cordoned_dirs::wait_until_reported(&call.connection.shard).await;
    response.responses.extend(denied);
    Ok(call.respond(&response))
}

/// Authorizes a resource, and validates what the controller cannot.
fn admit(call: &Call, resource: &AlterConfigsResource) -> Result<(), ApiError> {
    let (kind, name) = (resource.resource_type, &resource.resource_name);
    let authorized = call
        .authorizer()
        .authorize_configs(AlterConfigs, kind, name);
    authorized.map_err(|code| ApiError::new(code, code.message()))?;
    let values = resource
        .configs
        .iter()
        .map(|config| (&config.name, &config.value));
    cordoned_dirs::check(call, kind, name, values)
}

fn error_response(
    resource: &AlterConfigsResource,
    error: ApiError,
) -> AlterConfigsResourceResponse {
    AlterConfigsResourceResponse {
        error_code: error.code.code(),
        error_message: error.message,
        resource_type: resource.resource_type,
        resource_name: resource.resource_name.clone(),
    }
}
