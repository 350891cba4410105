//! `kafka-streams-groups`. Shell.

use std::collections::BTreeMap;
use std::time::Duration;

use admin::cluster::Cluster;
use admin::cluster::error::{BrokerError, check};
use admin::cluster::offsets::Offsets;
use anyhow::{Result, anyhow, bail, ensure};
use clap::{ArgGroup, Args, Command};
use host::escape::escaped;
use protocol::error_code::ErrorCode;
use protocol::messages::streams_group_describe_response::DescribedGroup;

use super::group_actions::{GroupType, quoted};
use super::offset_reset::{Plans, ResetOptions};
use super::runner::try_all;
use super::{streams_tables, streams_topology};
use crate::kafka_scripts::Script;
use crate::text::columns;

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("action").required(true)))]
#[command(group(ArgGroup::new("groups").args(["group", "all_groups"])))]
#[command(group(ArgGroup::new("scope").args(["topic", "all_topics"])))]
#[command(group(ArgGroup::new("mode").args(["execute", "dry_run"])))]
#[command(group(ArgGroup::new("view").args(["offsets", "members", "state", "topology"])))]
pub(super) struct StreamsGroups {
    /// Show the names of the streams groups
    #[arg(long, group = "action")]
    #[arg(conflicts_with_all = ["group", "topic", "offsets", "members", "topology", "verbose", "mode"])]
    list: bool,
    /// Show the offsets, members, state or topology of groups
    #[arg(long, group = "action", requires = "groups", conflicts_with_all = ["topic", "mode"])]
    describe: bool,
    /// Delete groups that have no members, with their offsets
    #[arg(long, group = "action", requires = "groups", conflicts_with_all = ["scope", "view", "mode"])]
    delete: bool,
    /// Delete a group's committed offsets for input topics
    #[arg(long, group = "action", requires_all = ["group", "scope"], conflicts_with_all = ["view", "mode", "all_groups"])]
    delete_offsets: bool,
    /// Move the committed offsets of groups that have no members
    #[arg(long, group = "action", requires_all = ["groups", "position", "mode"], conflicts_with = "view")]
    reset_offsets: bool,
    /// A streams group; may be repeated
    #[arg(long)]
    group: Vec<String>,
    /// Every streams group, instead of --group
    #[arg(long)]
    all_groups: bool,
    /// With --describe, show the lag of each partition (the default)
    #[arg(long)]
    offsets: bool,
    /// With --describe, show the members and their tasks
    #[arg(long)]
    members: bool,
    /// With --describe, show the group's state. With --list, add the state, and select by it if values are given
    #[arg(long, num_args = 0..=1, value_delimiter = ',')]
    state: Option<Vec<String>>,
    /// With --describe, show the topology
    #[arg(long)]
    topology: bool,
    /// With --describe, add columns such as epochs
    #[arg(long)]
    verbose: bool,
    /// With --reset-offsets --execute, also delete this internal topic; may be repeated
    #[arg(long, conflicts_with_all = ["list", "describe", "delete", "delete_offsets", "dry_run"])]
    delete_internal_topic: Vec<String>,
    /// With --delete, or with --reset-offsets --execute, also delete the group's internal topics
    #[arg(long, conflicts_with_all = ["list", "describe", "delete_offsets", "dry_run"])]
    delete_all_internal_topics: bool,
    /// Milliseconds for which requests are retried
    #[arg(long, default_value_t = 30_000)]
    timeout: u64,
    #[command(flatten)]
    reset: ResetOptions,
}

impl Script for StreamsGroups {
    const FAILURE: Option<&str> = Some("\nError: ");

    fn adjust_grammar(grammar: Command) -> Command {
        grammar
            .mut_arg("topic", |option| option.long("input-topic"))
            .mut_arg("all_topics", |option| option.long("all-input-topics"))
    }

    fn run(self, cluster: &mut Cluster) -> Result<()> {
        cluster.retry_timeout = Duration::from_millis(self.timeout);
        self.run_action(cluster)
            .map_err(|error| match BrokerError::code_of(&error) {
                Some(_) => anyhow!(
                    "Executing streams group command failed due to {}",
                    BrokerError::java_style(&error)
                ),
                None => error,
            })
    }
}

impl StreamsGroups {
    fn run_action(&self, cluster: &mut Cluster) -> Result<()> {
        if self.list {
            return GroupType::STREAMS.print_list(cluster, self.state.as_deref());
        }
        ensure!(
            self.state.as_ref().is_none_or(Vec::is_empty),
            "Option [describe] does not take a value for [state]"
        );
        let groups = GroupType::STREAMS.selected(cluster, &self.group)?;
        if self.delete {
            self.delete_groups(cluster, groups)
        } else if self.describe {
            try_all(cluster, &groups, |cluster, name| {
                self.print_group(cluster, name)
            })
        } else if self.reset_offsets {
            if self.group.len() != 1 {
                self.reset.check_file_names_groups()?;
            }
            self.reset_groups(cluster, &groups)
        } else if let [group] = &groups[..] {
            self.delete_group_offsets(cluster, group)
        } else {
            bail!("Option [delete-offsets] supports only one [group] at a time")
        }
    }

    fn print_group(&self, cluster: &mut Cluster, name: &str) -> Result<()> {
        let group = cluster.streams_group(name, self.topology)?;
        if self.topology {
            streams_tables::topology(&group)
        } else if self.members {
            streams_tables::members(&group, self.verbose)
        } else if self.state.is_some() {
            streams_tables::state(cluster, &group, self.verbose)
        } else {
            streams_tables::offsets(cluster, &group, self.verbose)
        }
    }

    fn reset_groups(&self, cluster: &mut Cluster, groups: &[String]) -> Result<()> {
        let mut plans = Plans::new();
        let result = try_all(cluster, groups, |cluster, name| {
            plans.insert(name.clone(), self.reset_group(cluster, name)?);
            Ok(())
        });
        if !plans.is_empty() {
            self.print_plans(&plans)?;
        }
        result
    }

    fn print_plans(&self, plans: &Plans) -> Result<()> {
        if self.reset.export {
            return self.reset.print(plans, self.group.len() == 1);
        }
        let head = [
            ("GROUP", 30),
            ("TOPIC", 30),
            ("PARTITION", 10),
            ("NEW-OFFSET", 0),
        ];
        let mut rows = Vec::new();
        for (group, plan) in plans {
            for ((topic, index), offset) in plan {
                let numbers = [index.to_string(), offset.to_string()];
                rows.push([[group.clone(), topic.clone()], numbers].concat());
            }
        }
        outln!("\n{}", columns(&head, &rows, " "));
        Ok(())
    }

    /// Internal topics are deleted only if the streams group exists and its offsets were reset.
    fn reset_group(&self, cluster: &mut Cluster, name: &str) -> Result<Offsets> {
        let shown = escaped(name);
        let group = match cluster.streams_group(name, false) {
            Err(error)
                if BrokerError::code_of(&error) == Some(ErrorCode::GroupIdNotFound)
                    && !self.reset.all_topics =>
            {
                None
            }
            group => Some(group?),
        };
        let state = group.as_ref().map_or("Dead", |group| &group.group_state);
        if !["Empty", "Dead"].contains(&state) {
            self.reset.print_notice(&format!(
                "Error: Assignments can only be reset if the group '{shown}' is inactive, but the current state is {state}."
            ))?;
            return Ok(Offsets::new());
        }
        let committed = match &group {
            Some(group) if self.reset.all_topics => input_offsets(cluster, group)?,
            Some(_) | None => cluster.committed(name)?,
        };
        let named = cluster.expand_partitions(&self.reset.topic)?;
        for partition in &named {
            cluster.partition(partition)?;
        }
        if !named
            .iter()
            .all(|partition| committed.contains_key(partition))
        {
            self.reset.print_notice(&format!(
                "Error: One or more topics are not part of the group '{shown}'."
            ))?;
            return Ok(Offsets::new());
        }
        let plan = self.reset.plan(cluster, name, &committed)?;
        if !self.reset.execute || plan.is_empty() {
            return Ok(plan);
        }
        cluster.commit(name, None, &plan)?;
        let topics = match &group {
            Some(group) if self.delete_all_internal_topics => deletable_topics(group)?,
            Some(_) => self.delete_internal_topic.clone(),
            None => {
                if self.delete_all_internal_topics || !self.delete_internal_topic.is_empty() {
                    errln!(
                        "WARN: no topic is deleted, because there is no streams group '{shown}'"
                    );
                }
                Vec::new()
            }
        };
        for (topic, error) in delete_topics(cluster, topics) {
            self.reset.print_notice(&format!(
                "Error: Deleting internal topics for group '{shown}' failed due to {}: {error}",
                escaped(&topic)
            ))?;
        }
        Ok(plan)
    }

    fn delete_groups(&self, cluster: &mut Cluster, groups: Vec<String>) -> Result<()> {
        // The topology is gone once its group is deleted.
        let mut internal_topics = BTreeMap::new();
        for name in groups.iter().filter(|_| self.delete_all_internal_topics) {
            match cluster.streams_group(name, false) {
                Ok(group) => drop(internal_topics.insert(name.clone(), deletable_topics(&group)?)),
                Err(error) if BrokerError::code_of(&error) == Some(ErrorCode::GroupIdNotFound) => {}
                Err(error) => return Err(error),
            }
        }
        let deletion = GroupType::STREAMS.delete(cluster, groups)?;
        internal_topics
            .retain(|name, topics| deletion.deleted.contains(name) && !topics.is_empty());
        let mut failures = BTreeMap::new();
        for (name, topics) in &internal_topics {
            for (topic, error) in delete_topics(cluster, topics.clone()) {
                outln!("Failed to delete internal topic: {}", escaped(&topic));
                failures.insert(escaped(name), BrokerError::java_style(&error));
            }
        }
        GroupType::STREAMS.print_deletion(&deletion)?;
        if !failures.is_empty() {
            outln!("Deletion of some associated internal topics failed:");
            for (name, reason) in failures {
                outln!(
                    "* Internal topics of the streams group '{name}' could not be deleted due to: {reason}"
                );
            }
        } else if !internal_topics.is_empty() {
            outln!(
                "Deletion of associated internal topics of the streams groups ({}) was successful.",
                quoted(internal_topics.keys())
            );
        }
        Ok(())
    }

    fn delete_group_offsets(&self, cluster: &mut Cluster, name: &str) -> Result<()> {
        let mut partitions = Vec::new();
        let mut rows = Vec::new();
        if self.reset.all_topics {
            let group = cluster.streams_group(name, false)?;
            partitions.extend(input_offsets(cluster, &group)?.into_keys());
        }
        for topic in &self.reset.topic {
            match cluster.expand_partitions(std::slice::from_ref(topic)) {
                Ok(expanded) => partitions.extend(expanded),
                Err(error) => rows.push(vec![topic.clone(), "-".to_owned(), status(&Err(error))]),
            }
        }
        let codes = match cluster.delete_committed_offsets(name, &partitions) {
            Ok(codes) if codes.values().all(|code| *code == 0) => {
                let name = escaped(name);
                outln!("Request succeeded for deleting offsets from group {name}.");
                codes
            }
            Ok(codes) => {
                outln!(
                    "\nError: Encountered some partition-level error, see the follow-up details."
                );
                codes
            }
            Err(error) => {
                let Some(code) = BrokerError::code_of(&error) else {
                    return Err(error);
                };
                outln!("\nError: {error}");
                let with_code = |partition| (partition, code.code());
                partitions.into_iter().map(with_code).collect()
            }
        };
        for ((topic, index), code) in codes {
            rows.push(vec![topic, index.to_string(), status(&check(code))]);
        }
        let head = [("TOPIC", 15), ("PARTITION", 10), ("STATUS", 0)];
        outln!("\n{}", columns(&head, &rows, " "));
        Ok(())
    }
}

fn status(result: &Result<()>) -> String {
    match result {
        Ok(()) => "Successful".to_owned(),
        Err(error) => format!("Error: {}", BrokerError::java_style(error)),
    }
}

/// The committed offsets, without those of repartition topics.
fn input_offsets(cluster: &mut Cluster, group: &DescribedGroup) -> Result<Offsets> {
    let topics = streams_topology::input_topics(group);
    let mut offsets = cluster.committed(&group.group_id)?;
    offsets.retain(|(topic, _), _| topics.contains(topic));
    Ok(offsets)
}

/// A topology may list a topic as internal that the application does not own. Such a topic is reported and kept.
fn deletable_topics(group: &DescribedGroup) -> Result<Vec<String>> {
    let mut deletable = Vec::new();
    for topic in streams_topology::internal_topics(group) {
        if streams_topology::is_internal_topic_name(topic, &group.group_id) {
            deletable.push(topic.clone());
        } else {
            outln!(
                "\nError: The internal topic '{}' is not inferred as internal and thus will not be deleted with the group '{}'.",
                escaped(topic),
                escaped(&group.group_id)
            );
        }
    }
    Ok(deletable)
}

/// Returns the topics that could not be deleted.
pub(super) fn delete_topics(
    cluster: &mut Cluster,
    topics: Vec<String>,
) -> Vec<(String, anyhow::Error)> {
    let failure = |topic: String| {
        let error = cluster.delete_topics(vec![topic.clone()]).err()?;
        Some((topic, error))
    };
    topics.into_iter().filter_map(failure).collect()
}
