//! `DescribeAcls` (29), `CreateAcls` (30), `DeleteAcls` (31): the first is served from the metadata image, and the
//! others are forwarded to the controller. Shell.
//!
//! As in Kafka, an enum field with the value 0 (`UNKNOWN`) closes the connection.

use controller::acls::{create_acls_error, delete_acls_error};
use metadata::acl_filter::describe_acls;
use metadata::acls::UNKNOWN;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest, DescribeAclsResponse,
};

use crate::api::common::forwarding::send_to_controller;
use crate::api::{Call, CloseReason, Outcome};

const NO_AUTHORIZER: &str = "No Authorizer is configured.";

pub(crate) async fn describe(call: Call) -> Result<Outcome, CloseReason> {
    let request: DescribeAclsRequest = call.request()?;
    reject_unknown_enums(
        &call,
        [
            request.resource_type_filter,
            request.pattern_type_filter,
            request.operation,
            request.permission_type,
        ],
    )?;
    if call.authorizer().is_enforced() {
        let shard = &call.connection.shard;
        let image = shard.image();
        shard.long_work.pieces().spend(image.acls.len()).await;
        return Ok(call.respond(&describe_acls(&image.acls, request)));
    }
    Ok(call.respond(&DescribeAclsResponse {
        error_code: ErrorCode::SecurityDisabled.code(),
        error_message: Some("No Authorizer is configured on the broker".to_owned()),
        ..Default::default()
    }))
}

pub(crate) async fn create(call: Call) -> Result<Outcome, CloseReason> {
    let request: CreateAclsRequest = call.request()?;
    for acl in &request.creations {
        reject_unknown_enums(
            &call,
            [
                acl.resource_type,
                acl.resource_pattern_type,
                acl.operation,
                acl.permission_type,
            ],
        )?;
    }
    if !call.authorizer().is_enforced() {
        return Ok(call.respond(&create_acls_error(&request, security_disabled())));
    }
    let response = send_to_controller(&call, request, call.header.api_version).await?;
    Ok(call.respond(&response))
}

pub(crate) async fn delete(call: Call) -> Result<Outcome, CloseReason> {
    let request: DeleteAclsRequest = call.request()?;
    for filter in &request.filters {
        reject_unknown_enums(
            &call,
            [
                filter.resource_type_filter,
                filter.pattern_type_filter,
                filter.operation,
                filter.permission_type,
            ],
        )?;
    }
    if !call.authorizer().is_enforced() {
        return Ok(call.respond(&delete_acls_error(&request, security_disabled())));
    }
    let response = send_to_controller(&call, request, call.header.api_version).await?;
    Ok(call.respond(&response))
}

fn security_disabled() -> ApiError {
    ApiError::new(ErrorCode::SecurityDisabled, NO_AUTHORIZER)
}

fn reject_unknown_enums(call: &Call, enum_values: [i8; 4]) -> Result<(), CloseReason> {
    if enum_values.contains(&UNKNOWN) {
        return Err(CloseReason::UnknownKind {
            what: call.key.name(),
        });
    }
    Ok(())
}
