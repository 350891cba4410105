//! `kafka-share-groups`. Shell.

use std::collections::BTreeSet;
use std::time::Duration;

use admin::cluster::Cluster;
use admin::cluster::error::{BrokerError, check_with_message};
use admin::cluster::offsets::Offsets;
use anyhow::{Result, bail, ensure};
use clap::{ArgGroup, Args};
use host::escape::escaped;
use protocol::error_code::ErrorCode;

use super::group_actions::GroupType;
use super::offset_reset::{Plans, ResetOptions};
use super::runner::try_all;
use super::share_tables;
use crate::kafka_scripts::Script;
use crate::text::columns;

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("action").required(true)))]
#[command(group(ArgGroup::new("groups").args(["group", "all_groups"])))]
#[command(group(ArgGroup::new("scope").args(["topic", "all_topics", "from_file"])))]
#[command(group(ArgGroup::new("mode").args(["execute", "dry_run"])))]
#[command(group(ArgGroup::new("view").args(["offsets", "members", "state"])))]
pub(super) struct ShareGroups {
    /// Show the names of the share groups
    #[arg(long, group = "action", conflicts_with_all = ["group", "topic", "offsets", "members", "verbose"])]
    list: bool,
    /// Show the offsets, members or state of groups
    #[arg(long, group = "action", requires = "groups", conflicts_with = "topic")]
    describe: bool,
    /// Delete groups that have no members
    #[arg(long, group = "action", requires = "groups", conflicts_with_all = ["topic", "all_topics", "view", "dry_run"])]
    delete: bool,
    /// Delete a group's offsets for --topic
    #[arg(long, group = "action", requires_all = ["group", "topic"])]
    #[arg(conflicts_with_all = ["view", "all_groups", "all_topics", "from_file", "dry_run"])]
    delete_offsets: bool,
    /// Move the start offsets of a group that has no members
    #[arg(long, group = "action", requires_all = ["group", "scope", "position", "mode"])]
    #[arg(conflicts_with_all = ["view", "all_groups"])]
    reset_offsets: bool,
    /// A share group; may be repeated
    #[arg(long)]
    group: Vec<String>,
    /// Every share group, instead of --group
    #[arg(long)]
    all_groups: bool,
    /// With --describe, show each partition's start offset and lag (the default)
    #[arg(long)]
    offsets: bool,
    /// With --describe, show the members
    #[arg(long)]
    members: bool,
    /// With --describe, show the group's state. With --list, add the state, and select by it if values are given
    #[arg(long, num_args = 0..=1, value_delimiter = ',')]
    state: Option<Vec<String>>,
    /// With --describe, add columns such as epochs
    #[arg(long)]
    verbose: bool,
    /// Milliseconds for which requests are retried
    #[arg(long, default_value_t = 30_000)]
    timeout: u64,
    #[command(flatten)]
    reset: ResetOptions,
}

impl Script for ShareGroups {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        cluster.retry_timeout = Duration::from_millis(self.timeout);
        let result = self.run_action(cluster);
        self.report_refusal(result)
    }
}

impl ShareGroups {
    fn run_action(&self, cluster: &mut Cluster) -> Result<()> {
        if self.list {
            return GroupType::SHARE.print_list(cluster, self.state.as_deref());
        }
        ensure!(
            self.state.as_ref().is_none_or(Vec::is_empty),
            "Option [describe] does not take a value for [state]"
        );
        let mut groups = GroupType::SHARE.selected(cluster, &self.group)?;
        if self.delete {
            let deletion = GroupType::SHARE.delete(cluster, groups)?;
            return GroupType::SHARE.print_deletion(&deletion);
        }
        if self.describe {
            groups.sort();
            return try_all(cluster, &groups, |cluster, group| {
                self.report_refusal(self.print_group(cluster, group))
            });
        }
        let [group] = &groups[..] else {
            bail!("the offsets of only one --group can be changed at a time");
        };
        if self.reset_offsets {
            self.reset_group(cluster, group)
        } else {
            delete_offsets(cluster, group, &self.reset.topic)
        }
    }

    /// Kafka's script prints a broker's error on standard output, and exits with 0.
    fn report_refusal(&self, result: Result<()>) -> Result<()> {
        match result {
            Err(error) if BrokerError::code_of(&error).is_some() => {
                let reason = if self.reset_offsets {
                    error.to_string()
                } else {
                    BrokerError::java_style(&error)
                };
                self.reset.print_notice(&format!(
                    "Error: Executing share group command failed due to {reason}"
                ))
            }
            result => result,
        }
    }

    fn print_group(&self, cluster: &mut Cluster, name: &str) -> Result<()> {
        let group = cluster.share_group(name)?;
        if self.members {
            share_tables::members(&group, self.verbose)
        } else if self.state.is_some() {
            share_tables::state(cluster, &group, self.verbose)
        } else {
            share_tables::offsets(cluster, name, self.verbose)
        }
    }

    /// A group that does not exist is created, as in Kafka.
    fn reset_group(&self, cluster: &mut Cluster, name: &str) -> Result<()> {
        let current = match cluster.share_group(name) {
            Ok(group) => {
                ensure!(
                    ["Empty", "Dead"].contains(&group.group_state.as_str()),
                    "Share group '{}' is not empty.",
                    escaped(name)
                );
                start_offsets(cluster, name)?
            }
            Err(error) if BrokerError::code_of(&error) == Some(ErrorCode::GroupIdNotFound) => {
                Offsets::new()
            }
            Err(error) => bail!("{error}"),
        };
        let mut plan = self.reset.plan(cluster, name, &current)?;
        ensure_known(&plan)?;
        let mut first_failure = None;
        if self.reset.execute && !plan.is_empty() {
            for ((topic, index), error) in cluster.alter_share_offsets(name, &plan)? {
                errln!(
                    "Partition {}-{index} was not reset: {error}",
                    escaped(&topic)
                );
                plan.remove(&(topic, index));
                first_failure.get_or_insert(error);
            }
        }
        let mut plans = Plans::new();
        if !plan.is_empty() {
            plans.insert(name.to_owned(), plan);
        }
        self.reset.print(&plans, true)?;
        first_failure.map_or(Ok(()), Err)
    }
}

/// The offset is -1 in a partition from which the group has not fetched yet.
fn start_offsets(cluster: &mut Cluster, group: &str) -> Result<Offsets> {
    let mut offsets = Offsets::new();
    for (partition, state) in cluster.share_offsets(group)? {
        check_with_message(state.error_code, state.error_message)?;
        offsets.insert(partition, state.start_offset);
    }
    Ok(offsets)
}

fn ensure_known(plan: &Offsets) -> Result<()> {
    match plan.iter().find(|(_, offset)| **offset < 0) {
        Some(((topic, index), _)) => bail!("the group has no current offset in {topic}-{index}"),
        None => Ok(()),
    }
}

fn delete_offsets(cluster: &mut Cluster, group: &str, topics: &[String]) -> Result<()> {
    let topics = BTreeSet::from_iter(topics);
    let failed = |error: &anyhow::Error| format!("Error: {error}");
    let rows: Vec<_> = match cluster.delete_share_offsets(group, topics.iter().copied().cloned()) {
        Ok(results) => results
            .into_iter()
            .map(|(topic, result)| {
                let status = result.as_ref().err().map(failed);
                vec![topic, status.unwrap_or_else(|| "Successful".to_owned())]
            })
            .collect(),
        Err(error) if BrokerError::code_of(&error).is_some() => {
            outln!("\n{}", failed(&error));
            let row = |topic: &String| vec![topic.clone(), failed(&error)];
            topics.into_iter().map(row).collect()
        }
        Err(error) => return Err(error),
    };
    outln!("\n{}", columns(&[("TOPIC", 15), ("STATUS", 0)], &rows, " "));
    Ok(())
}
