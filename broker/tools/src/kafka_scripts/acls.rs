//! `kafka-acls`. Shell.

use std::collections::BTreeSet;
use std::io;
use std::iter;

use admin::cluster::Cluster;
use admin::cluster::acls::{
    OPERATIONS, PATTERNS, PERMISSIONS, RESOURCES, ResourcePattern, supported_operations,
};
use admin::text::join;
use anyhow::{Context as _, Result, ensure};
use clap::{ArgGroup, Args};
use host::escape::escaped;
use protocol::messages::AclDescription;

use crate::kafka_scripts::Script;
use crate::kafka_scripts::runner::UsageError;

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("action").required(true)))]
pub(super) struct Acls {
    /// Show the ACLs of the given resources, or of all
    #[arg(long, group = "action")]
    list: bool,
    /// Create ACLs on the given resources
    #[arg(long, group = "action")]
    add: bool,
    /// Delete the given ACLs, or all ACLs of the resources if no principal is given
    #[arg(long, group = "action")]
    remove: bool,
    /// A topic as the resource, or * for every topic; may be repeated
    #[arg(long)]
    topic: Vec<String>,
    /// A group as the resource, or * for every group; may be repeated
    #[arg(long)]
    group: Vec<String>,
    /// The cluster as the resource
    #[arg(long, num_args = 0..=1, default_missing_value = CLUSTER)]
    cluster: Vec<String>,
    /// A transactional id as the resource; may be repeated
    #[arg(long)]
    transactional_id: Vec<String>,
    /// The id of a delegation token as the resource; may be repeated
    #[arg(long)]
    delegation_token: Vec<String>,
    /// A user as the resource, for ACLs on that user's delegation tokens; may be repeated
    #[arg(long)]
    user_principal: Vec<String>,
    /// How resource names match: literal or prefixed, and for --list and --remove also any or match
    #[arg(long, default_value = "literal")]
    resource_pattern_type: String,
    /// An operation such as Read, Write or Describe; may be repeated
    #[arg(long, default_value = "All", conflicts_with_all = ["producer", "consumer"])]
    operation: Vec<String>,
    /// With --list, show only the ACLs of this principal; may be repeated
    #[arg(long, conflicts_with_all = ["add", "remove"])]
    principal: Vec<String>,
    /// A principal that is allowed the operations, as User:NAME; may be repeated
    #[arg(long)]
    allow_principal: Vec<String>,
    /// A principal that is denied the operations, as User:NAME; may be repeated
    #[arg(long)]
    deny_principal: Vec<String>,
    /// A client address for --allow-principal; may be repeated
    #[arg(long, default_value = "*")]
    allow_host: Vec<String>,
    /// A client address for --deny-principal; may be repeated
    #[arg(long, default_value = "*")]
    deny_host: Vec<String>,
    /// The operations that a producer needs on its topics and transactional ids
    #[arg(long, requires = "topic")]
    producer: bool,
    /// The operations that a consumer needs on its topics and groups
    #[arg(long, requires_all = ["topic", "group"])]
    consumer: bool,
    /// With --producer, also `IdempotentWrite` on the cluster
    #[arg(long, requires = "producer")]
    idempotent: bool,
    /// Remove without asking for confirmation
    #[arg(long)]
    force: bool,
}

const CLUSTER: &str = "kafka-cluster";

impl Script for Acls {
    const FAILURE: Option<&str> = Some("Error while executing ACL command: ");
    const ACCEPTS_CONTROLLERS: bool = true;

    fn run(self, cluster: &mut Cluster) -> Result<()> {
        let patterns = self.patterns()?;
        if patterns.is_empty() {
            ensure!(
                self.list,
                UsageError("name a resource, such as a --topic".into())
            );
            return self.print(cluster, None);
        }
        let is_specific =
            ["literal", "prefixed"].contains(&&*self.resource_pattern_type.to_lowercase());
        ensure!(
            is_specific || !self.add,
            UsageError(format!(
                "A '--resource-pattern-type' value of '{}' is not valid when adding acls.",
                self.resource_pattern_type
            ))
        );
        let has_principals = !self.allow_principal.is_empty() || !self.deny_principal.is_empty();
        ensure!(
            has_principals || !self.add,
            UsageError("--add needs --allow-principal or --deny-principal".into())
        );
        for pattern in &patterns {
            let entries = self.entries(RESOURCES.name(pattern.resource_type))?;
            if self.list {
                self.print(cluster, Some(pattern))?;
            } else if self.add {
                add(cluster, pattern, entries)?;
            } else if !has_principals && self.confirm_removal(pattern, None)? {
                cluster.delete_acls(pattern, None)?;
            } else if has_principals && self.confirm_removal(pattern, Some(&entries))? {
                entries
                    .iter()
                    .try_for_each(|entry| cluster.delete_acls(pattern, Some(entry)).map(drop))?;
            }
        }
        Ok(())
    }
}

impl Acls {
    fn patterns(&self) -> Result<Vec<ResourcePattern>> {
        let mut all = Vec::new();
        for (kind, names) in [
            ("topic", &self.topic),
            ("group", &self.group),
            ("transactional-id", &self.transactional_id),
            ("delegation-token", &self.delegation_token),
            ("user", &self.user_principal),
        ] {
            for name in names {
                all.push(ResourcePattern {
                    resource_type: RESOURCES.code(kind)?,
                    name: name.trim().to_owned(),
                    pattern_type: PATTERNS.code(&self.resource_pattern_type)?,
                });
            }
        }
        if self.idempotent || !self.cluster.is_empty() {
            all.push(ResourcePattern {
                resource_type: RESOURCES.code("cluster")?,
                name: CLUSTER.into(),
                pattern_type: PATTERNS.code("literal")?,
            });
        }
        Ok(all)
    }

    fn entries(&self, resource: &str) -> Result<Vec<AclDescription>> {
        let roles = [
            (self.producer, "TOPIC", "Write Describe Create"),
            (self.producer, "TRANSACTIONAL_ID", "Write Describe"),
            (self.idempotent, "CLUSTER", "IdempotentWrite"),
            (self.consumer, "TOPIC", "Read Describe"),
            (self.consumer, "GROUP", "Read"),
        ];
        let operations: BTreeSet<_> = if self.producer || self.consumer {
            roles
                .iter()
                .filter(|(is_selected, kind, _)| *is_selected && *kind == resource)
                .flat_map(|(_, _, names)| names.split(' '))
                .collect()
        } else {
            self.operation.iter().map(|name| name.trim()).collect()
        };
        let mut all = Vec::new();
        for (permission, principals, hosts) in [
            ("allow", &self.allow_principal, &self.allow_host),
            ("deny", &self.deny_principal, &self.deny_host),
        ] {
            for (principal, host) in principals
                .iter()
                .flat_map(|principal| iter::repeat(principal).zip(hosts))
            {
                for operation in &operations {
                    all.push(AclDescription {
                        principal: principal.trim().to_owned(),
                        host: host.trim().to_owned(),
                        operation: OPERATIONS.code(operation)?,
                        permission_type: PERMISSIONS.code(permission)?,
                    });
                }
            }
        }
        Ok(all)
    }

    fn confirm_removal(
        &self,
        pattern: &ResourcePattern,
        entries: Option<&[AclDescription]>,
    ) -> Result<bool> {
        if self.force {
            return Ok(true);
        }
        let filter = pattern_text(pattern);
        match entries {
            Some(entries) => outln!(
                "Are you sure you want to remove ACLs: \n {} \n from resource filter `{filter}`? (y/n)",
                entries_text(entries)
            ),
            None => outln!(
                "Are you sure you want to delete all ACLs for resource filter `{filter}`? (y/n)"
            ),
        }
        let reply = io::stdin()
            .lines()
            .next()
            .context("no confirmation on standard input: use --force")??;
        Ok(reply.trim().eq_ignore_ascii_case("y"))
    }

    fn print(&self, cluster: &mut Cluster, pattern: Option<&ResourcePattern>) -> Result<()> {
        let resources = cluster.acls(pattern)?;
        let unfiltered = self.principal.is_empty().then_some(None);
        for principal in self.principal.iter().map(Some).chain(unfiltered) {
            if let Some(principal) = principal {
                outln!("ACLs for principal `{}`", escaped(principal));
            }
            for mut resource in resources.iter().cloned() {
                resource
                    .acls
                    .retain(|acl| principal.is_none_or(|wanted| *wanted == acl.principal));
                if !resource.acls.is_empty() {
                    outln!(
                        "Current ACLs for resource `{}`:\n{}\n",
                        pattern_text(&ResourcePattern {
                            resource_type: resource.resource_type,
                            name: resource.resource_name,
                            pattern_type: resource.pattern_type
                        }),
                        entries_text(&resource.acls)
                    );
                }
            }
        }
        Ok(())
    }
}

/// Creates those of the entries that do not exist yet.
fn add(
    cluster: &mut Cluster,
    pattern: &ResourcePattern,
    entries: Vec<AclDescription>,
) -> Result<()> {
    let resource = RESOURCES.name(pattern.resource_type);
    let supported = supported_operations(resource);
    for entry in &entries {
        let operation = OPERATIONS.name(entry.operation);
        ensure!(
            operation == "ALL" || supported.split(' ').any(|name| name == operation),
            UsageError(format!(
                "ResourceType {resource} only supports operations ALL {supported}"
            ))
        );
    }
    // A user may be allowed to alter ACLs without being allowed to describe them.
    let existing = cluster.acls(Some(pattern)).unwrap_or_default();
    let (old, new): (Vec<_>, Vec<_>) = entries.into_iter().partition(|entry| {
        existing
            .iter()
            .any(|resource| resource.acls.contains(entry))
    });
    let name = pattern_text(pattern);
    for entry in old {
        let text = entries_text(&[entry]);
        outln!(
            "Acl (pattern={name}, entry={}) already exists.",
            text.trim_start()
        );
    }
    if new.is_empty() {
        return Ok(());
    }
    outln!(
        "Adding ACLs for resource `{name}`: \n {}\n",
        entries_text(&new)
    );
    cluster.create_acls(pattern, &new)
}

fn pattern_text(pattern: &ResourcePattern) -> String {
    format!(
        "ResourcePattern(resourceType={}, name={}, patternType={})",
        RESOURCES.name(pattern.resource_type),
        escaped(&pattern.name),
        PATTERNS.name(pattern.pattern_type)
    )
}

fn entries_text(entries: &[AclDescription]) -> String {
    let line = |acl: &AclDescription| {
        format!(
            "\t(principal={}, host={}, operation={}, permissionType={})",
            escaped(&acl.principal),
            escaped(&acl.host),
            OPERATIONS.name(acl.operation),
            PERMISSIONS.name(acl.permission_type)
        )
    };
    join(entries.iter().map(line), "\n")
}
