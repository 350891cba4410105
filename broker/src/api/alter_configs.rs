//! `AlterConfigs` (33): the resources that the client has the right for go to the controller. Shell.

use protocol::messages::alter_configs_request::AlterConfigsRequest;
use protocol::messages::alter_configs_response::AlterConfigsResourceResponse;

use super::admin::{ask, take_denied};
use super::{Call, CloseReason, Outcome};
use crate::metadata::acls::Operation::AlterConfigs;

pub(super) async fn answer(call: Call) -> Result<Outcome, CloseReason> {
    let mut request: AlterConfigsRequest = call.request()?;
    let denied = take_denied(&mut request.resources, |it| {
        let error = call
            .rights()
            .configs(AlterConfigs, it.resource_type, &it.resource_name)
            .err()?;
        Some(AlterConfigsResourceResponse {
            error_code: error.code(),
            error_message: Some(error.message().to_owned()),
            resource_type: it.resource_type,
            resource_name: it.resource_name.clone(),
        })
    });
    let mut response = ask(&call, request, call.header.api_version).await?;
    response.responses.extend(denied);
    Ok(call.respond(&response))
}
