//! `AlterConfigs` (33): forwards the resources for which the client is authorized to the controller. Shell.

use metadata::acls::Operation::AlterConfigs;
use protocol::messages::alter_configs_request::AlterConfigsRequest;
use protocol::messages::alter_configs_response::AlterConfigsResourceResponse;

use super::{Call, CloseReason, Outcome};
use crate::api::common::forwarding::{send_to_controller, take_denied};

pub(super) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let mut request: AlterConfigsRequest = call.request()?;
    let denied = take_denied(&mut request.resources, |resource| {
        let error = call
            .authorizer()
            .authorize_configs(
                AlterConfigs,
                resource.resource_type,
                &resource.resource_name,
            )
            .err()?;
        Some(AlterConfigsResourceResponse {
            error_code: error.code(),
            error_message: Some(error.message().to_owned()),
            resource_type: resource.resource_type,
            resource_name: resource.resource_name.clone(),
        })
    });
    let mut response = send_to_controller(&call, request, call.header.api_version).await?;
    response.responses.extend(denied);
    Ok(call.respond(&response))
}
