//! `IncrementalAlterConfigs` (44), versions 0-1: broker logger levels are changed locally and immediately. All
//! other configs are metadata and are forwarded to the controller. Shell.

use std::collections::HashSet;
use std::rc::Rc;

use controller::configs::{APPEND, DELETE, SET, SUBTRACT};
use host::logging;
use metadata::acls::Operation::AlterConfigs;
use metadata::image::ResourceType;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::incremental_alter_configs_request::AlterConfigsResource;
use protocol::messages::incremental_alter_configs_response::AlterConfigsResourceResponse;
use protocol::messages::{IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse};

use crate::api::common::broker_configs;
use crate::api::common::cordoned_dirs;
use crate::api::common::forwarding::{send_to_controller, take_denied};
use crate::api::{Call, CloseReason, Outcome};
use crate::shard::{LOGGERS_OWNER, Shard};

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let mut request: IncrementalAlterConfigsRequest = call.request()?;
    let denied = take_denied(&mut request.resources, |resource| {
        Some(resource_response(resource, admit(&call, resource).err()?))
    });
    let mut response = if call.connection.is_controller_listener() {
        send_to_controller(&call, request, call.header.api_version).await?
    } else {
        handle_on_broker(&call, request).await?
    };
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
        .filter(|config| matches!(config.config_operation, SET | APPEND))
        .map(|config| (&config.name, &config.value));
    cordoned_dirs::check(call, kind, name, values)
}

async fn handle_on_broker(
    call: &Call,
    mut request: IncrementalAlterConfigsRequest,
) -> Result<IncrementalAlterConfigsResponse, CloseReason> {
    let shard = &call.connection.shard;
    let is_logger = |resource: &AlterConfigsResource| {
        resource.resource_type == ResourceType::BrokerLogger.code()
    };
    let resources = std::mem::take(&mut request.resources);
    let (loggers, others): (_, Vec<_>) = resources.into_iter().partition(is_logger);
    let validate_only = request.validate_only;
    let mut response = IncrementalAlterConfigsResponse::default();
    for resource in others {
        match broker_configs::check_incremental(shard, &resource).await {
            Ok(()) => request.resources.push(resource),
            Err(error) => response.responses.push(resource_response(&resource, error)),
        }
    }
    if !request.resources.is_empty() {
        let altered = send_to_controller(call, request, call.header.api_version).await?;
        response.responses.extend(altered.responses);
    }
    if !loggers.is_empty() {
        let alter = move |owner: Rc<Shard>| async move { alter(&owner, loggers, validate_only) };
        let altered = shard.call(LOGGERS_OWNER, alter).await;
        response.responses.extend(altered);
    }
    Ok(response)
}

/// Runs on the shard that owns the loggers.
fn alter(
    shard: &Shard,
    resources: Vec<AlterConfigsResource>,
    validate_only: bool,
) -> Vec<AlterConfigsResourceResponse> {
    let mut seen = HashSet::new();
    let mut responses = Vec::new();
    for resource in resources {
        let altered = if seen.insert(resource.resource_name.clone()) {
            alter_loggers(shard, &resource, validate_only)
        } else {
            let text = "Each resource must appear at most once.";
            Err(ApiError::new(ErrorCode::InvalidRequest, text))
        };
        let error = altered.err();
        let error = error.unwrap_or_else(|| ApiError::from(ErrorCode::None));
        responses.push(resource_response(&resource, error));
    }
    responses
}

fn resource_response(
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

/// Applies all changes of the resource, or none.
fn alter_loggers(
    shard: &Shard,
    resource: &AlterConfigsResource,
    validate_only: bool,
) -> Result<(), ApiError> {
    check_node(&resource.resource_name, shard.settings.node_id)?;
    let mut loggers = shard.loggers.borrow().clone();
    for config in &resource.configs {
        match config.config_operation {
            SET => loggers.set(&config.name, config.value.as_deref().unwrap_or(""))?,
            DELETE => loggers.unset(&config.name)?,
            operation @ (APPEND | SUBTRACT) => {
                let operation = if operation == APPEND {
                    "APPEND"
                } else {
                    "SUBTRACT"
                };
                let text =
                    format!("{operation} operation is not allowed for the BROKER_LOGGER resource");
                return Err(ApiError::new(ErrorCode::InvalidRequest, text));
            }
            // Kafka returns the same generic error for an unknown operation.
            _ => return Err(ApiError::from(ErrorCode::UnknownServerError)),
        }
    }
    if !validate_only {
        tracing::info!(filter = loggers.filter(), "log levels change");
        logging::set_filter(&loggers.filter());
        *shard.loggers.borrow_mut() = loggers;
    }
    Ok(())
}

fn check_node(name: &str, node_id: i32) -> Result<(), ApiError> {
    let text = match name.parse::<i32>() {
        Ok(id) if id == node_id => return Ok(()),
        Ok(_) => format!("Unexpected node id. Expected {node_id}, but received {name}"),
        Err(_) => format!("Node id must be an integer, but it is: {name}"),
    };
    Err(ApiError::new(ErrorCode::InvalidRequest, text))
}
