//! Access control lists, and Kafka's names for their numbers. Shell.

use anyhow::{Context as _, Result};
use protocol::messages::create_acls_request::{AclCreation, CreateAclsRequest};
use protocol::messages::delete_acls_request::{DeleteAclsFilter, DeleteAclsRequest};
use protocol::messages::describe_acls_request::DescribeAclsRequest;
use protocol::messages::describe_acls_response::{AclDescription, DescribeAclsResource};

use crate::cluster::refused::check_told;
use crate::cluster::{ANY, Cluster};

/// The index of a name is its number.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Names(&'static [&'static str]);

pub(crate) const RESOURCES: Names = Names(&[
    "UNKNOWN",
    "ANY",
    "TOPIC",
    "GROUP",
    "CLUSTER",
    "TRANSACTIONAL_ID",
    "DELEGATION_TOKEN",
    "USER",
]);
pub(crate) const PATTERNS: Names = Names(&["UNKNOWN", "ANY", "MATCH", "LITERAL", "PREFIXED"]);
pub(crate) const PERMISSIONS: Names = Names(&["UNKNOWN", "ANY", "DENY", "ALLOW"]);
pub(crate) const OPERATIONS: Names = Names(&[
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
/// In a filter, for each of them.
const WHICHEVER: i8 = 1;

impl Names {
    pub(crate) fn name(self, code: i8) -> &'static str {
        self.0
            .get(usize::from(code.cast_unsigned()))
            .unwrap_or(&self.0[0])
    }

    pub(crate) fn code(self, name: &str) -> Result<i8> {
        let bare = |text: &str| text.replace(['_', '-'], "").to_uppercase();
        let found = (0..).zip(self.0).find(|(_, it)| bare(it) == bare(name));
        Ok(found
            .with_context(|| format!("{name:?} is none of {}", self.0[2..].join(", ")))?
            .0)
    }
}

/// A resource's type, name and type of pattern.
pub(crate) type Pattern = (i8, String, i8);

impl Cluster {
    pub(crate) fn acls(&mut self, pattern: Option<&Pattern>) -> Result<Vec<DescribeAclsResource>> {
        let request = DescribeAclsRequest {
            resource_type_filter: pattern.map_or(WHICHEVER, |it| it.0),
            resource_name_filter: pattern.map(|it| it.1.clone()),
            pattern_type_filter: pattern.map_or(WHICHEVER, |it| it.2),
            principal_filter: None,
            host_filter: None,
            operation: WHICHEVER,
            permission_type: WHICHEVER,
        };
        let answer = self.ask(ANY, &request)?;
        check_told(answer.error_code, answer.error_message).map(|()| answer.resources)
    }

    pub(crate) fn create_acls(
        &mut self,
        pattern: &Pattern,
        entries: &[AclDescription],
    ) -> Result<()> {
        let creations = entries.iter().cloned().map(|it| AclCreation {
            resource_type: pattern.0,
            resource_name: pattern.1.clone(),
            resource_pattern_type: pattern.2,
            principal: it.principal,
            host: it.host,
            operation: it.operation,
            permission_type: it.permission_type,
        });
        let answer = self.ask(
            ANY,
            &CreateAclsRequest {
                creations: creations.collect(),
            },
        )?;
        answer
            .results
            .into_iter()
            .try_for_each(|it| check_told(it.error_code, it.error_message))
    }

    /// Without an entry, all of the pattern; how many there were.
    pub(crate) fn delete_acls(
        &mut self,
        pattern: &Pattern,
        entry: Option<&AclDescription>,
    ) -> Result<usize> {
        let filter = DeleteAclsFilter {
            resource_type_filter: pattern.0,
            resource_name_filter: Some(pattern.1.clone()),
            pattern_type_filter: pattern.2,
            principal_filter: entry.map(|it| it.principal.clone()),
            host_filter: entry.map(|it| it.host.clone()),
            operation: entry.map_or(WHICHEVER, |it| it.operation),
            permission_type: entry.map_or(WHICHEVER, |it| it.permission_type),
        };
        let result = self
            .ask(
                ANY,
                &DeleteAclsRequest {
                    filters: vec![filter],
                },
            )?
            .filter_results
            .pop()
            .context("no answer")?;
        check_told(result.error_code, result.error_message).map(|()| result.matching_acls.len())
    }
}
