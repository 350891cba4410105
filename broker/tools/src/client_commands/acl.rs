//! `millrace acl`. Shell.

use admin::cluster::Cluster;
use admin::cluster::acls::{OPERATIONS, PATTERNS, PERMISSIONS, RESOURCES, ResourcePattern};
use admin::cluster::denial::Access;
use admin::views;
use anyhow::{Result, ensure};
use clap::{Args, Subcommand};
use metadata::address_range::AddressRange;
use metadata::image::METADATA_VERSION;
use metadata::records::CIDR_HOSTS;
use protocol::messages::AclDescription;
use protocol::releases::name_of;

use crate::client_commands::Action;
use crate::client_commands::acl_check::check_can_match;
use crate::client_commands::report::Output;

#[derive(Debug, Subcommand)]
pub(crate) enum AclAction {
    /// List all ACLs
    List,
    /// Add an ACL: millrace acl add User:alice read,describe topic orders
    Add(Rule),
    /// Remove an ACL
    Remove(Rule),
}

#[derive(Args, Debug)]
pub(crate) struct Rule {
    /// User:NAME, or User:* for all users
    principal: String,
    /// Comma-separated operations: read, write, create, delete, alter, describe, all and others
    operations: String,
    /// topic, group, cluster, transactional-id, delegation-token or user
    resource: String,
    /// The resource name, or * for all; the cluster's name is kafka-cluster
    name: String,
    /// Match all resource names with this prefix
    #[arg(long)]
    prefixed: bool,
    /// Deny the operations instead of allowing them
    #[arg(long)]
    deny: bool,
    /// The client's IP address, or a CIDR range
    #[arg(long, default_value = "*")]
    host: String,
}

impl Action for AclAction {
    fn needs(&self) -> Vec<Access> {
        match self {
            Self::List => vec![Access::cluster("Describe")],
            Self::Add(_) | Self::Remove(_) => vec![Access::cluster("Alter")],
        }
    }

    fn run(self, cluster: &mut Cluster, output: &mut Output) -> Result<()> {
        match self {
            Self::List => output.table(&views::acls(cluster)?),
            Self::Add(rule) => {
                let (pattern, entries) = (rule.pattern()?, rule.entries()?);
                for entry in &entries {
                    check_can_match(&pattern, entry)?;
                }
                if AddressRange::is_range(&rule.host) {
                    // Older releases of Kafka store a range, and compare it with the address as text.
                    ensure!(
                        cluster.features()?.get(METADATA_VERSION) >= Some(&CIDR_HOSTS),
                        "a CIDR range needs {METADATA_VERSION} {}",
                        name_of(CIDR_HOSTS)
                    );
                }
                cluster.create_acls(&pattern, &entries)?;
                output.confirm(&format!("Added: {}.", rule.sentence()))
            }
            Self::Remove(rule) => {
                let pattern = rule.pattern()?;
                let mut removed = 0;
                for entry in rule.entries()? {
                    removed += cluster.delete_acls(&pattern, Some(&entry))?;
                }
                ensure!(removed > 0, "there is no such ACL");
                let noun = if removed == 1 { "ACL" } else { "ACLs" };
                output.confirm(&format!("Removed {removed} {noun} of {}.", rule.principal))
            }
        }
    }
}

impl Rule {
    fn pattern(&self) -> Result<ResourcePattern> {
        Ok(ResourcePattern {
            resource_type: RESOURCES.code(&self.resource)?,
            name: self.name.clone(),
            pattern_type: PATTERNS.code(if self.prefixed { "prefixed" } else { "literal" })?,
        })
    }

    fn permission(&self) -> &'static str {
        if self.deny { "deny" } else { "allow" }
    }

    fn entries(&self) -> Result<Vec<AclDescription>> {
        let entry = |operation| {
            Ok(AclDescription {
                principal: self.principal.clone(),
                host: self.host.clone(),
                operation: OPERATIONS.code(operation)?,
                permission_type: PERMISSIONS.code(self.permission())?,
            })
        };
        self.operations.split(',').map(entry).collect()
    }

    fn sentence(&self) -> String {
        let Self {
            principal,
            operations,
            resource,
            name,
            host,
            ..
        } = self;
        let pattern = if self.prefixed { " prefix" } else { "" };
        format!(
            "{} {principal} {operations} on {resource}{pattern} {name} from host {host}",
            self.permission()
        )
    }
}
