//! `millrace quota`. Shell.

use admin::cluster::Cluster;
use admin::cluster::denial::Access;
use admin::text::join;
use admin::views;
use anyhow::{Context as _, Result, bail, ensure};
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use config::units::{Prefixes, parse_size};
use protocol::messages::OpData;
use protocol::messages::alter_client_quotas_request::EntityData;

use crate::client_commands::Action;
use crate::client_commands::report::Output;
use crate::text::pair;

#[derive(Debug, Subcommand)]
pub(crate) enum QuotaAction {
    /// List all quotas
    List,
    /// Set quotas, which apply on each broker separately
    #[command(
        after_help = "Example: millrace quota set --user alice producer_byte_rate=10MiB\n\n\
        Users and clients have producer_byte_rate, consumer_byte_rate, request_percentage and controller_mutation_rate.\n\
        Addresses have connection_creation_rate."
    )]
    Set {
        #[command(flatten)]
        entity: Entity,
        /// A quota and its limit; a byte rate may have a unit
        #[arg(value_name = "NAME=LIMIT", value_parser = parse_limit, required = true)]
        limits: Vec<(String, f64)>,
    },
    /// Delete quotas
    Delete {
        #[command(flatten)]
        entity: Entity,
        /// The quotas to delete [default: all of this entity]
        names: Vec<String>,
    },
}

/// Whom a quota applies to. A user and a client may be combined.
#[derive(Args, Debug)]
#[group(required = true, multiple = true)]
pub(crate) struct Entity {
    /// The user's name, without "User:"
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    user: Option<String>,
    /// Each user that has no quota of its own
    #[arg(long, conflicts_with = "user")]
    default_user: bool,
    /// The client id
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    client: Option<String>,
    /// Each client id that has no quota of its own
    #[arg(long, conflicts_with = "client")]
    default_client: bool,
    /// The client's address
    #[arg(long, value_name = "ADDRESS", value_parser = NonEmptyStringValueParser::new())]
    ip: Option<String>,
    /// Each address that has no quota of its own
    #[arg(long, conflicts_with = "ip")]
    default_ip: bool,
}

impl Action for QuotaAction {
    fn needs(&self) -> Vec<Access> {
        match self {
            Self::List => vec![Access::cluster("DescribeConfigs")],
            Self::Set { .. } | Self::Delete { .. } => vec![Access::cluster("AlterConfigs")],
        }
    }

    fn run(self, cluster: &mut Cluster, output: &mut Output) -> Result<()> {
        match self {
            Self::List => output.table(&views::quotas(cluster)?),
            Self::Set { entity, limits } => {
                let user = entity.user.as_deref();
                if let Some(name) = user.and_then(|name| name.strip_prefix("User:")) {
                    bail!("a quota names a user without the principal type; use --user {name}");
                }
                let text = join(
                    limits.iter().map(|(name, limit)| format!("{name}={limit}")),
                    ", ",
                );
                let changes = limits.into_iter().map(|(key, value)| OpData {
                    key,
                    value,
                    remove: false,
                });
                cluster.alter_quotas(entity.parts(), changes.collect())?;
                output.confirm(&format!("Set {text} for {}.", entity.text()))
            }
            Self::Delete { entity, mut names } => {
                let existing = entity.quota_names(cluster)?;
                ensure!(!existing.is_empty(), "{} has no quota", entity.text());
                for name in &names {
                    ensure!(
                        existing.contains(name),
                        "{} has no quota {name:?}; it has {}",
                        entity.text(),
                        existing.join(", ")
                    );
                }
                if names.is_empty() {
                    names = existing;
                }
                let text = names.join(", ");
                let changes = names.into_iter().map(|key| OpData {
                    key,
                    value: 0.0,
                    remove: true,
                });
                cluster.alter_quotas(entity.parts(), changes.collect())?;
                output.confirm(&format!("Deleted {text} of {}.", entity.text()))
            }
        }
    }
}

impl Entity {
    /// A part without a name is the default of its type.
    fn parts(&self) -> Vec<EntityData> {
        let options = [
            ("user", &self.user, self.default_user),
            ("client-id", &self.client, self.default_client),
            ("ip", &self.ip, self.default_ip),
        ];
        let given = options
            .into_iter()
            .filter(|(_, name, is_default)| name.is_some() || *is_default);
        let parts = given.map(|(entity_type, name, _)| EntityData {
            entity_type: entity_type.to_owned(),
            entity_name: name.clone(),
        });
        parts.collect()
    }

    fn text(&self) -> String {
        let parts = self.parts().into_iter().map(|part| match part.entity_name {
            Some(name) => format!("{} {name}", part.entity_type),
            None => format!("the default {}", part.entity_type),
        });
        join(parts, " with ")
    }

    fn quota_names(&self, cluster: &mut Cluster) -> Result<Vec<String>> {
        let entries = cluster.quotas_of(self.parts())?;
        let quotas = entries.into_iter().flat_map(|entry| entry.values);
        Ok(quotas.map(|quota| quota.key).collect())
    }
}

fn parse_limit(text: &str) -> Result<(String, f64)> {
    let (name, limit) = pair(text)?;
    let limit = if name.ends_with("_byte_rate") {
        parse_size(&limit, Prefixes::Binary)
    } else {
        limit.trim().parse().ok()
    };
    let limit = limit.filter(|limit| limit.is_finite() && *limit > 0.0);
    Ok((
        name,
        limit.context("expected a limit above 0, such as 200, or 10MiB for a byte rate")?,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_byte_rate_has_a_unit() {
        let limit = |text: &str| parse_limit(text).ok().map(|(_, limit)| limit.to_string());
        assert_eq!(limit("producer_byte_rate=1.5MiB").unwrap(), "1572864");
        assert_eq!(limit("request_percentage=12.5").unwrap(), "12.5");
        for wrong in [
            "request_percentage=1k",
            "a=0",
            "a=inf",
            "a=1,5",
            "a",
            "consumer_byte_rate=1x",
        ] {
            assert_eq!(limit(wrong), None, "{wrong}");
        }
    }
}
