//! Matches ACLs against a filter, and builds the `DescribeAcls` response. Pure.

use std::collections::BTreeMap;

use protocol::messages::{
    AclDescription, DeleteAclsFilter as AclFilter, DescribeAclsRequest, DescribeAclsResource,
    DescribeAclsResponse,
};

use super::acls::{ANY, Acl, AclsImage, MATCH, covers};

/// The ACLs that match the filter, sorted by id.
pub fn matching<'a>(acls: &'a AclsImage, filter: &AclFilter) -> Vec<&'a Acl> {
    let matches_filter = |acl: &&Acl| matches_filter(filter, acl);
    let mut found: Vec<_> = match (&filter.resource_name_filter, filter.pattern_type_filter) {
        (None, _) => acls.iter().filter(matches_filter).collect(),
        (Some(name), MATCH) => acls
            .iter()
            .filter(|acl| covers(acl, name))
            .filter(matches_filter)
            .collect(),
        (Some(name), _) => acls.named(name).filter(matches_filter).collect(),
    };
    found.sort_unstable_by_key(|acl| acl.id);
    found
}

/// Whether an ACL matches the filter in everything but the resource name.
fn matches_filter(filter: &AclFilter, acl: &Acl) -> bool {
    let code = |expected: i8, actual: i8| expected == ANY || expected == actual;
    let text = |expected: &Option<String>, actual: &str| {
        expected.as_ref().is_none_or(|value| value == actual)
    };
    code(filter.resource_type_filter, acl.resource_type)
        && (filter.pattern_type_filter == MATCH
            || code(filter.pattern_type_filter, acl.pattern_type))
        && code(filter.operation, acl.operation)
        && code(filter.permission_type, acl.permission_type)
        && text(&filter.principal_filter, &acl.principal)
        && text(&filter.host_filter, &acl.host)
}

pub fn describe_acls(acls: &AclsImage, request: DescribeAclsRequest) -> DescribeAclsResponse {
    let filter = AclFilter {
        resource_type_filter: request.resource_type_filter,
        resource_name_filter: request.resource_name_filter,
        pattern_type_filter: request.pattern_type_filter,
        principal_filter: request.principal_filter,
        host_filter: request.host_filter,
        operation: request.operation,
        permission_type: request.permission_type,
    };
    let mut by_pattern: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for acl in matching(acls, &filter) {
        let pattern = (acl.resource_type, &acl.resource_name, acl.pattern_type);
        by_pattern.entry(pattern).or_default().push(AclDescription {
            principal: acl.principal.clone(),
            host: acl.host.clone(),
            operation: acl.operation,
            permission_type: acl.permission_type,
        });
    }
    let resources = by_pattern
        .into_iter()
        .map(
            |((resource_type, name, pattern_type), acls)| DescribeAclsResource {
                resource_type,
                resource_name: name.clone(),
                pattern_type,
                acls,
            },
        );
    DescribeAclsResponse {
        resources: resources.collect(),
        ..Default::default()
    }
}
