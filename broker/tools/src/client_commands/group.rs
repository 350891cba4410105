//! `millrace group`. Shell.

use admin::cluster::Cluster;
use admin::cluster::denial::Access;
use admin::cluster::offsets::Position;
use admin::partial::{despite_unreachable_brokers, skip_unreachable_brokers};
use admin::views;
use anyhow::{Result, ensure};
use clap::Subcommand;

use crate::client_commands::Action;
use crate::client_commands::report::Output;

#[derive(Debug, Subcommand)]
pub(crate) enum GroupAction {
    /// List all groups
    List,
    /// Show a group's committed offset and lag for each partition
    Describe { group: String },
    /// Reset the offsets of a group that has no active members
    Reset {
        group: String,
        /// start, end, an offset, -N or +N from the committed offset, a time such as 2026-01-31 or 2026-01-31T12:00:00 (UTC, unless it
        /// has a zone), or an age such as -15m
        #[arg(long, allow_hyphen_values = true)]
        to: Position,
        /// TOPIC or TOPIC:0,1; may be repeated [default: all partitions with a committed offset]
        #[arg(short, long)]
        topic: Vec<String>,
        /// Apply the reset instead of only showing it
        #[arg(long)]
        execute: bool,
    },
    /// Delete a group and its offsets
    Delete { group: String },
}

impl Action for GroupAction {
    fn needs(&self) -> Vec<Access> {
        match self {
            Self::List => Vec::new(),
            Self::Describe { group } => vec![Access::group("Describe", group)],
            Self::Delete { group } => vec![Access::group("Delete", group)],
            Self::Reset {
                group,
                topic,
                execute,
                ..
            } => {
                let operation = if *execute { "Read" } else { "Describe" };
                let mut needed = vec![Access::group(operation, group)];
                let names = topic.iter().filter_map(|text| text.split(':').next());
                needed.extend(names.map(|name| Access::topic(operation, name)));
                if topic.is_empty() {
                    needed.push(Access::every_topic(operation));
                }
                needed
            }
        }
    }

    fn run(self, cluster: &mut Cluster, output: &mut Output) -> Result<()> {
        match self {
            Self::List => {
                output.failures.extend(skip_unreachable_brokers(cluster)?);
                output.table(&views::groups(cluster)?)
            }
            Self::Describe { group } => {
                let view = |cluster: &mut Cluster| views::group(cluster, &group);
                let table = despite_unreachable_brokers(cluster, &mut output.failures, view)?;
                output.table(&table)
            }
            Self::Delete { group } => {
                cluster.delete_group(&group)?;
                output.confirm(&format!("Deleted group {group}."))
            }
            Self::Reset {
                group,
                to,
                topic,
                execute,
            } => {
                let plan = cluster.plan_reset(&group, &topic, to)?;
                ensure!(
                    !plan.is_empty(),
                    "group {group:?} has no offsets: name a --topic"
                );
                if execute {
                    cluster.commit(&group, None, &plan)?;
                } else {
                    errln!("Nothing is changed without --execute.");
                }
                output.table(&views::offsets(&plan))
            }
        }
    }
}
