//! `kafka-client-metrics`. Shell.

use admin::cluster::Cluster;
use admin::cluster::configs::Kind;
use anyhow::{Context as _, Result};
use clap::{ArgGroup, Args};
use host::escape::escaped;
use protocol::types::Uuid;

use crate::kafka_scripts::Script;

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("action").required(true)))]
pub(super) struct ClientMetrics {
    /// Show the names of the subscriptions to client metrics
    #[arg(long, group = "action")]
    list: bool,
    /// Show the settings of one subscription, or of all
    #[arg(long, group = "action")]
    describe: bool,
    /// Create a subscription, or change its settings
    #[arg(long, group = "action")]
    alter: bool,
    /// Remove a subscription
    #[arg(long, group = "action", requires = "name")]
    delete: bool,
    /// The subscription's name
    #[arg(long)]
    name: Option<String>,
    /// With --alter, give the subscription a random name
    #[arg(long, conflicts_with = "name")]
    generate_name: bool,
    /// Milliseconds between two pushes of a client
    #[arg(long)]
    interval: Option<String>,
    /// Prefixes of the names of the metrics to collect, separated by commas
    #[arg(long)]
    metrics: Vec<String>,
    /// Which clients push, as NAME=PATTERN entries separated by commas
    #[arg(long)]
    r#match: Vec<String>,
}

impl Script for ClientMetrics {
    const FAILURE: Option<&str> = Some("Error while executing client metrics command : ");

    fn run(self, cluster: &mut Cluster) -> Result<()> {
        let kind = Kind::ClientMetrics;
        if self.list {
            let names: Vec<_> = cluster
                .names(kind)?
                .iter()
                .map(|name| escaped(name))
                .collect();
            outln!("{}", names.join("\n"));
        } else if self.describe {
            let mut names = cluster.names(kind)?;
            if let Some(name) = &self.name {
                names.retain(|listed| listed == name);
                if names.is_empty() {
                    outln!(
                        "The client metric resource {} doesn't exist and doesn't have dynamic config.",
                        escaped(name)
                    );
                }
            }
            for name in &names {
                outln!("Client metrics configs for {} are:", escaped(name));
                for config in cluster.configs(kind, name)? {
                    outln!(
                        "  {}={}",
                        escaped(&config.name),
                        escaped(&config.value.unwrap_or_default())
                    );
                }
            }
        } else {
            let generated = self
                .generate_name
                .then(|| Uuid::from_u128(fastrand::u128(..)).to_string());
            let name = self
                .name
                .or(generated)
                .context("--alter needs --name or --generate-name")?;
            let given = [
                ("interval.ms", Vec::from_iter(self.interval)),
                ("metrics", self.metrics),
                ("match", self.r#match),
            ];
            let given = given
                .into_iter()
                .filter(|(_, values)| self.delete || !values.is_empty());
            let changes = given.map(|(name, values)| {
                (
                    name.to_owned(),
                    Some(values.join(",")).filter(|value| self.alter && !value.is_empty()),
                )
            });
            cluster.alter_configs(kind, &name, changes)?;
            outln!(
                "{} client metrics config for {}.",
                if self.alter { "Altered" } else { "Deleted" },
                escaped(&name)
            );
        }
        Ok(())
    }
}
