//! Validates and handles `CreateAcls` and `DeleteAcls`. Pure.

use std::collections::{BTreeSet, HashSet};

use metadata::acl_filter::matching;
use metadata::acls::{
    ANY, Acl, CLUSTER_NAME, MATCH, OPERATIONS, PATTERNS, PERMISSIONS, RESOURCES, Resource,
};
use metadata::address_range::AddressRange;
use metadata::image::ClusterImage;
use metadata::records::CIDR_HOSTS;
use metadata::uuid::random_id;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::metadata::RemoveAccessControlEntryRecord;
use protocol::messages::{
    AclCreation, AclCreationResult, CreateAclsRequest, CreateAclsResponse, DeleteAclsFilter,
    DeleteAclsFilterResult, DeleteAclsMatchingAcl, DeleteAclsRequest, DeleteAclsResponse,
};
use protocol::releases::name_of;

use super::{OPERATION_RECORDS_MAX, Outcome, Random};

/// Limits the memory for ACLs that a `DeleteAcls` response lists again because further filters match them.
const REPEATED_BYTES_MAX: usize = 32 << 20;

/// Creates ACLs. One that already exists succeeds without a new record.
pub fn create_acls(
    image: &ClusterImage,
    request: &CreateAclsRequest,
    random: Random<'_>,
) -> Outcome<CreateAclsResponse> {
    let names: HashSet<_> = request
        .creations
        .iter()
        .map(|creation| &creation.resource_name)
        .collect();
    let existing = names.into_iter().flat_map(|name| image.acls.named(name));
    let mut known: HashSet<_> = existing
        .map(|acl| {
            (
                [
                    acl.resource_type,
                    acl.pattern_type,
                    acl.operation,
                    acl.permission_type,
                ],
                [&acl.resource_name, &acl.principal, &acl.host],
            )
        })
        .collect();
    let (mut records, mut response) = (Vec::new(), CreateAclsResponse::default());
    for creation in &request.creations {
        let checked = check(creation)
            .map_err(|text| ApiError::new(ErrorCode::InvalidRequest, text))
            .and_then(|()| check_host(&creation.host, image.metadata_version()));
        if let Err(error) = checked {
            response.results.push(AclCreationResult {
                error_code: error.code.code(),
                error_message: error.message,
            });
            continue;
        }
        response.results.push(AclCreationResult::default());
        let codes = [
            creation.resource_type,
            creation.resource_pattern_type,
            creation.operation,
            creation.permission_type,
        ];
        if known.insert((
            codes,
            [&creation.resource_name, &creation.principal, &creation.host],
        )) {
            let acl = Acl {
                id: random_id(random),
                resource_type: creation.resource_type,
                resource_name: creation.resource_name.clone(),
                pattern_type: creation.resource_pattern_type,
                principal: creation.principal.clone(),
                host: creation.host.clone(),
                operation: creation.operation,
                permission_type: creation.permission_type,
            };
            records.push(acl.into());
        }
        if records.len() > OPERATION_RECORDS_MAX {
            return (
                Vec::new(),
                create_acls_error(request, ApiError::too_large()),
            );
        }
    }
    (records, response)
}

fn check(creation: &AclCreation) -> Result<(), String> {
    if creation.resource_type == Resource::Cluster as i8 && creation.resource_name != CLUSTER_NAME {
        return Err(format!(
            "The only valid name for the CLUSTER resource is {CLUSTER_NAME}"
        ));
    }
    if creation.resource_name.is_empty() {
        return Err(String::from("Invalid empty resource name"));
    }
    for (part, names, code, last_filter_code) in [
        ("resourceType", RESOURCES, creation.resource_type, ANY),
        (
            "patternType",
            PATTERNS,
            creation.resource_pattern_type,
            MATCH,
        ),
        ("operation", OPERATIONS, creation.operation, ANY),
        ("permissionType", PERMISSIONS, creation.permission_type, ANY),
    ] {
        if code <= last_filter_code || !names.knows(code) {
            return Err(format!("Invalid {part} {}", names.of(code)));
        }
    }
    if creation.principal.contains(':') {
        Ok(())
    } else {
        Err(String::from(
            "A principal is a type and a name, such as User:alice.",
        ))
    }
}

fn check_host(host: &str, metadata_version: i16) -> Result<(), ApiError> {
    if host.is_empty() {
        let text = "Host pattern cannot be null or empty";
        return Err(ApiError::new(ErrorCode::InvalidRequest, text));
    }
    if !AddressRange::is_range(host) {
        return Ok(());
    }
    if metadata_version < CIDR_HOSTS {
        let release = name_of(CIDR_HOSTS);
        let text =
            format!("CIDR-based ACL host patterns require metadata version {release} or higher.");
        return Err(ApiError::new(ErrorCode::UnsupportedVersion, text));
    }
    AddressRange::parse(host).map(drop).map_err(|error| {
        let text = format!("Invalid CIDR notation '{host:.100}': {error}");
        ApiError::new(ErrorCode::InvalidRequest, text)
    })
}

pub fn create_acls_error(request: &CreateAclsRequest, error: ApiError) -> CreateAclsResponse {
    let rejected = AclCreationResult {
        error_code: error.code.code(),
        error_message: error.message,
    };
    CreateAclsResponse {
        results: vec![rejected; request.creations.len()],
        ..Default::default()
    }
}

/// Deletes ACLs. One that matches several filters is removed only once, because a second removal crashes Apache
/// Kafka nodes.
pub fn delete_acls(
    image: &ClusterImage,
    request: &DeleteAclsRequest,
) -> Outcome<DeleteAclsResponse> {
    let mut ids = BTreeSet::new();
    let mut repeated_bytes = 0;
    let mut response = DeleteAclsResponse::default();
    for filter in &request.filters {
        let mut result = DeleteAclsFilterResult {
            error_message: None,
            ..Default::default()
        };
        if let Some(part) = unknown_part(filter) {
            result.error_code = ErrorCode::InvalidRequest.code();
            result.error_message = Some(format!("Unknown {part}."));
        } else {
            let found = matching(&image.acls, filter);
            for acl in &found {
                if !ids.insert(acl.id) {
                    repeated_bytes += listed_bytes(acl);
                }
            }
            if let Err(error) = check_deletion_size(ids.len(), repeated_bytes) {
                return (Vec::new(), delete_acls_error(request, error));
            }
            result.matching_acls = found.into_iter().map(deleted).collect();
        }
        response.filter_results.push(result);
    }
    (
        ids.into_iter()
            .map(|id| RemoveAccessControlEntryRecord { id }.into())
            .collect(),
        response,
    )
}

fn check_deletion_size(acls: usize, repeated_bytes: usize) -> Result<(), ApiError> {
    let text = if acls > OPERATION_RECORDS_MAX {
        format!("The filters match more than {OPERATION_RECORDS_MAX} ACLs; delete them in parts.")
    } else if repeated_bytes > REPEATED_BYTES_MAX {
        "The filters match the same ACLs too many times; use fewer filters.".to_owned()
    } else {
        return Ok(());
    };
    Err(ApiError::new(ErrorCode::InvalidRequest, text))
}

/// The memory of an ACL in a `DeleteAcls` response.
fn listed_bytes(acl: &Acl) -> usize {
    size_of::<DeleteAclsMatchingAcl>()
        + acl.resource_name.len()
        + acl.principal.len()
        + acl.host.len()
}

fn unknown_part(filter: &DeleteAclsFilter) -> Option<&'static str> {
    if !RESOURCES.knows(filter.resource_type_filter) || !PATTERNS.knows(filter.pattern_type_filter)
    {
        return Some("patternFilter");
    }
    (!OPERATIONS.knows(filter.operation) || !PERMISSIONS.knows(filter.permission_type))
        .then_some("entryFilter")
}

fn deleted(acl: &Acl) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl {
        error_code: ErrorCode::None.code(),
        error_message: None,
        resource_type: acl.resource_type,
        resource_name: acl.resource_name.clone(),
        pattern_type: acl.pattern_type,
        principal: acl.principal.clone(),
        host: acl.host.clone(),
        operation: acl.operation,
        permission_type: acl.permission_type,
    }
}

pub fn delete_acls_error(request: &DeleteAclsRequest, error: ApiError) -> DeleteAclsResponse {
    let rejected = DeleteAclsFilterResult {
        error_code: error.code.code(),
        error_message: error.message,
        ..Default::default()
    };
    DeleteAclsResponse {
        filter_results: vec![rejected; request.filters.len()],
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_must_be_valid_and_needs_its_metadata_version() {
        let error = |host, level| check_host(host, level).err().map(|error| error.code);
        assert_eq!(error("10.0.0.0/8", 32), None);
        assert_eq!(error("10.0.0.1", 7), None);
        assert_eq!(error("10.0.0.0/8", 31), Some(ErrorCode::UnsupportedVersion));
        assert_eq!(error("10.0.0.0/33", 32), Some(ErrorCode::InvalidRequest));
        assert_eq!(error("", 32), Some(ErrorCode::InvalidRequest));
    }
}
