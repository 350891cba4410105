//! ACL requests, and Kafka's names for the ACL enum codes. Shell.

use anyhow::{Context as _, Result};
use protocol::messages::{
    AclCreation, AclDescription, CreateAclsRequest, DeleteAclsFilter, DeleteAclsRequest,
    DescribeAclsRequest, DescribeAclsResource,
};

use crate::cluster::error::check_with_message;
use crate::cluster::{ANY, Cluster};

/// The names of an enum, indexed by code.
#[derive(Debug, Clone, Copy)]
pub struct Names(&'static [&'static str]);

pub const RESOURCES: Names = Names(&[
    "UNKNOWN",
    "ANY",
    "TOPIC",
    "GROUP",
    "CLUSTER",
    "TRANSACTIONAL_ID",
    "DELEGATION_TOKEN",
    "USER",
]);
pub const PATTERNS: Names = Names(&["UNKNOWN", "ANY", "MATCH", "LITERAL", "PREFIXED"]);
pub const PERMISSIONS: Names = Names(&["UNKNOWN", "ANY", "DENY", "ALLOW"]);
pub const OPERATIONS: Names = Names(&[
    "UNKNOWN",
    "ANY",
    "ALL",
    "READ",
    "WRITE",
    "CREATE",
    "DELETE",
    "ALTER",
    "DESCRIBE",
    "CLUSTER_ACTION",
    "DESCRIBE_CONFIGS",
    "ALTER_CONFIGS",
    "IDEMPOTENT_WRITE",
    "CREATE_TOKENS",
    "DESCRIBE_TOKENS",
    "TWO_PHASE_COMMIT",
]);
/// The code of `ANY` in a filter, which is the same for all these enums.
const MATCH_ANY: i8 = 1;

impl Names {
    pub fn name(self, code: i8) -> &'static str {
        self.0
            .get(usize::from(code.cast_unsigned()))
            .unwrap_or(&self.0[0])
    }

    pub fn code(self, name: &str) -> Result<i8> {
        let bare = |text: &str| text.replace(['_', '-'], "").to_uppercase();
        let found = (0..)
            .zip(self.0)
            .find(|(_, known)| bare(known) == bare(name));
        Ok(found
            .with_context(|| format!("{name:?} is not one of {}", self.0[2..].join(", ")))?
            .0)
    }
}

/// The operations that Kafka lists for a type of resource, separated by spaces.
pub fn supported_operations(resource: &str) -> &'static str {
    match resource {
        "TOPIC" => "READ WRITE CREATE DESCRIBE DELETE ALTER DESCRIBE_CONFIGS ALTER_CONFIGS",
        "GROUP" => "READ DESCRIBE DELETE DESCRIBE_CONFIGS ALTER_CONFIGS",
        "CLUSTER" => {
            "CREATE CLUSTER_ACTION DESCRIBE_CONFIGS ALTER_CONFIGS IDEMPOTENT_WRITE ALTER DESCRIBE"
        }
        "TRANSACTIONAL_ID" => "DESCRIBE WRITE TWO_PHASE_COMMIT",
        "USER" => "CREATE_TOKENS DESCRIBE_TOKENS",
        _ => "DESCRIBE",
    }
}

/// The resources that an ACL applies to. The types are codes of [`RESOURCES`] and [`PATTERNS`].
#[derive(Debug)]
pub struct ResourcePattern {
    pub resource_type: i8,
    pub name: String,
    pub pattern_type: i8,
}

impl Cluster {
    pub fn acls(&mut self, pattern: Option<&ResourcePattern>) -> Result<Vec<DescribeAclsResource>> {
        let request = DescribeAclsRequest {
            resource_type_filter: pattern.map_or(MATCH_ANY, |pattern| pattern.resource_type),
            resource_name_filter: pattern.map(|pattern| pattern.name.clone()),
            pattern_type_filter: pattern.map_or(MATCH_ANY, |pattern| pattern.pattern_type),
            principal_filter: None,
            host_filter: None,
            operation: MATCH_ANY,
            permission_type: MATCH_ANY,
        };
        let response = self.call(ANY, &request)?;
        check_with_message(response.error_code, response.error_message).map(|()| response.resources)
    }

    pub fn create_acls(
        &mut self,
        pattern: &ResourcePattern,
        entries: &[AclDescription],
    ) -> Result<()> {
        let creations = entries.iter().cloned().map(|entry| AclCreation {
            resource_type: pattern.resource_type,
            resource_name: pattern.name.clone(),
            resource_pattern_type: pattern.pattern_type,
            principal: entry.principal,
            host: entry.host,
            operation: entry.operation,
            permission_type: entry.permission_type,
        });
        let response = self.call(
            ANY,
            &CreateAclsRequest {
                creations: creations.collect(),
            },
        )?;
        response
            .results
            .into_iter()
            .try_for_each(|result| check_with_message(result.error_code, result.error_message))
    }

    /// Deletes one ACL of a pattern, or all of them if `entry` is `None`. Returns how many were deleted.
    pub fn delete_acls(
        &mut self,
        pattern: &ResourcePattern,
        entry: Option<&AclDescription>,
    ) -> Result<usize> {
        let filter = DeleteAclsFilter {
            resource_type_filter: pattern.resource_type,
            resource_name_filter: Some(pattern.name.clone()),
            pattern_type_filter: pattern.pattern_type,
            principal_filter: entry.map(|entry| entry.principal.clone()),
            host_filter: entry.map(|entry| entry.host.clone()),
            operation: entry.map_or(MATCH_ANY, |entry| entry.operation),
            permission_type: entry.map_or(MATCH_ANY, |entry| entry.permission_type),
        };
        let result = self
            .call(
                ANY,
                &DeleteAclsRequest {
                    filters: vec![filter],
                },
            )?
            .filter_results
            .pop()
            .context("the response has no result")?;
        check_with_message(result.error_code, result.error_message)?;
        let count = result.matching_acls.len();
        for acl in result.matching_acls {
            check_with_message(acl.error_code, acl.error_message)?;
        }
        Ok(count)
    }
}
