//! `kafka-consumer-groups` and `kafka-groups`. Shell.

use std::time::Duration;

use admin::cluster::Cluster;
use admin::cluster::error::{BrokerError, check, check_with_message};
use admin::cluster::offsets::Offsets;
use admin::text::join;
use anyhow::{Result, ensure};
use clap::{ArgGroup, Args};
use config::pattern::Pattern;
use host::escape::escaped;
use protocol::error_code::ErrorCode;
use protocol::messages::ListedGroup;

use super::group_tables;
use super::offset_reset::{Plans, ResetOptions};
use super::runner::try_all;
use crate::kafka_scripts::Script;
use crate::text::columns;

const STATES: [&str; 7] = [
    "Assigning",
    "CompletingRebalance",
    "Dead",
    "Empty",
    "PreparingRebalance",
    "Reconciling",
    "Stable",
];

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("action").required(true)))]
pub(super) struct ConsumerGroups {
    /// Show the names of the consumer groups
    #[arg(long, group = "action")]
    list: bool,
    /// Show the offsets, members or state of groups
    #[arg(long, group = "action")]
    describe: bool,
    /// Delete groups that have no members, with their offsets
    #[arg(long, group = "action", conflicts_with_all = ["topic", "dry_run"])]
    delete: bool,
    /// Delete a group's committed offsets for --topic
    #[arg(long, group = "action", requires = "topic", conflicts_with = "dry_run")]
    delete_offsets: bool,
    /// Move the committed offsets of groups that have no members
    #[arg(long, group = "action", requires = "position")]
    reset_offsets: bool,
    /// Check whether a consumer can subscribe with this regular expression
    #[arg(long, group = "action")]
    validate_regex: Option<String>,
    /// A consumer group; may be repeated
    #[arg(long, conflicts_with_all = ["list", "all_groups"])]
    group: Vec<String>,
    /// Every consumer group, instead of --group
    #[arg(long)]
    all_groups: bool,
    /// With --describe, show each partition's committed offset and lag (the default)
    #[arg(long, group = "view")]
    offsets: bool,
    /// With --describe, show the members
    #[arg(long, group = "view")]
    members: bool,
    /// With --describe, add columns such as epochs and assignments
    #[arg(long)]
    verbose: bool,
    /// With --describe, show the group's state. With --list, add the state, and select by it if values are given
    #[arg(long, group = "view", num_args = 0..=1, value_delimiter = ',', value_parser = STATES, ignore_case = true)]
    state: Option<Vec<String>>,
    /// With --list, add the type, and select by it if values are given
    #[arg(long, num_args = 0..=1, value_delimiter = ',', value_parser = ["Classic", "Consumer"], ignore_case = true)]
    r#type: Option<Vec<String>>,
    #[command(flatten)]
    reset: ResetOptions,
    /// Milliseconds for which requests are retried
    #[arg(long)]
    timeout: Option<u64>,
}

#[derive(Args, Debug)]
pub(super) struct Groups {
    /// Show the groups with their types and protocols
    #[arg(long, required = true)]
    list: bool,
    /// Only groups of this type: classic, consumer, share or streams
    #[arg(long)]
    group_type: Option<String>,
    /// Only groups with this protocol type, such as consumer or connect
    #[arg(long)]
    protocol: Option<String>,
    /// Only consumer groups, of either group protocol
    #[arg(long)]
    consumer: bool,
    /// Only share groups
    #[arg(long)]
    share: bool,
    /// Only streams groups
    #[arg(long)]
    streams: bool,
}

impl Script for ConsumerGroups {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        cluster.retry_timeout = self
            .timeout
            .map_or(cluster.retry_timeout, Duration::from_millis);
        let result = self.run_action(cluster);
        self.report_refusal(result)
    }
}

impl ConsumerGroups {
    fn run_action(&self, cluster: &mut Cluster) -> Result<()> {
        if let Some(regex) = &self.validate_regex {
            match Pattern::compile(regex) {
                Ok(_) => outln!("The regular expression `{regex}` is valid."),
                Err(error) => outln!("The regular expression `{regex}` is invalid: {error}"),
            }
            return Ok(());
        }
        if self.list {
            return self.print_list(cluster);
        }
        ensure!(
            self.all_groups || !self.group.is_empty(),
            "name a --group, or --all-groups"
        );
        let groups = if self.all_groups {
            let listed = cluster.groups()?.into_iter().filter(is_consumer_group);
            listed.map(|group| group.group_id).collect()
        } else {
            self.group.clone()
        };
        if self.reset_offsets {
            return self.reset_groups(cluster, &groups);
        }
        if self.delete {
            return delete_groups(cluster, &groups);
        }
        try_all(cluster, &groups, |cluster, group| {
            self.report_refusal(if self.describe {
                self.print_group(cluster, group)
            } else {
                self.delete_group_offsets(cluster, group)
            })
        })
    }

    /// Kafka's script prints a broker's error on standard output, and exits with 0.
    fn report_refusal(&self, result: Result<()>) -> Result<()> {
        match result {
            Err(error) if BrokerError::code_of(&error).is_some() => {
                self.reset.print_notice(&format!(
                    "Error: Executing consumer group command failed due to {}",
                    BrokerError::java_style(&error)
                ))
            }
            result => result,
        }
    }

    fn print_list(&self, cluster: &mut Cluster) -> Result<()> {
        let is_selected = |wanted: Option<&Vec<String>>, name: &str| {
            wanted.is_none_or(|all| {
                all.is_empty() || all.iter().any(|value| value.eq_ignore_ascii_case(name))
            })
        };
        let mut groups = cluster.groups()?;
        groups.retain(|group| {
            is_consumer_group(group)
                && is_selected(self.state.as_ref(), &group.group_state)
                && is_selected(self.r#type.as_ref(), &group.group_type)
        });
        if self.state.is_none() && self.r#type.is_none() {
            for group in groups {
                outln!("{}", escaped(&group.group_id));
            }
            return Ok(());
        }
        let width = groups
            .iter()
            .map(|group| group.group_id.len())
            .fold(15, usize::max)
            + 10;
        let rows = groups.into_iter().map(|group| {
            vec![
                group.group_id,
                capitalized(&group.group_type),
                group.group_state,
            ]
        });
        group_tables::print(
            &[("GROUP", width), ("TYPE", 20), ("STATE", 20)],
            rows,
            |column| {
                (column == "TYPE" && self.r#type.is_none())
                    || (column == "STATE" && self.state.is_none())
            },
        )
    }

    fn print_group(&self, cluster: &mut Cluster, name: &str) -> Result<()> {
        let Some(group) = cluster.group(name)? else {
            let message = format!("Group {name} not found.");
            return check_with_message(ErrorCode::GroupIdNotFound.code(), Some(message));
        };
        match group.state.as_str() {
            "Stable" => {}
            "Empty" => errln!(
                "\nConsumer group '{}' has no active members.",
                escaped(name)
            ),
            _ => errln!(
                "\nWarning: Consumer group '{}' is rebalancing.",
                escaped(name)
            ),
        }
        match (self.offsets, self.members, &self.state) {
            (false, true, _) => group_tables::members(name, &group, self.verbose),
            (false, _, Some(_)) => group_tables::state(cluster, name, &group, self.verbose),
            _ => group_tables::offsets(cluster, name, &group, self.verbose),
        }
    }

    /// A group that is active or fails does not keep the others from being reset and printed.
    fn reset_groups(&self, cluster: &mut Cluster, groups: &[String]) -> Result<()> {
        if !self.reset.execute && !self.reset.dry_run {
            errln!("WARN: No action will be performed as the --execute option is missing.");
        }
        let is_single_group = self.group.len() == 1;
        if !is_single_group {
            self.reset.check_file_names_groups()?;
        }
        let mut plans = Plans::new();
        let result = try_all(cluster, groups, |cluster, group| {
            let plan = self.reset_group(cluster, group);
            self.report_refusal(plan.map(|plan| drop(plans.insert(group.clone(), plan))))
        });
        self.reset.print(&plans, is_single_group)?;
        result
    }

    fn reset_group(&self, cluster: &mut Cluster, name: &str) -> Result<Offsets> {
        if let Some(group) = cluster.group(name)?.filter(|group| group.state != "Empty") {
            self.reset.print_notice(&format!(
                "Error: Assignments can only be reset if the group '{}' is inactive, but the current state is {}.",
                escaped(name),
                group.state
            ))?;
            return Ok(Offsets::new());
        }
        let committed = cluster.committed(name)?;
        let plan = self.reset.plan(cluster, name, &committed)?;
        if self.reset.execute && !plan.is_empty() {
            cluster.commit(name, None, &plan)?;
        }
        Ok(plan)
    }

    fn delete_group_offsets(&self, cluster: &mut Cluster, group: &str) -> Result<()> {
        let topic_partitions = cluster.expand_partitions(&self.reset.topic)?;
        let codes = cluster.delete_committed_offsets(group, &topic_partitions)?;
        let status = |code| {
            match check(code) {
            Ok(()) => "Successful".to_owned(),
            Err(_) if code == ErrorCode::GroupSubscribedToTopic.code() => {
                "Error: org.apache.kafka.common.errors.GroupSubscribedToTopicException: Deleting offsets of a topic \
                 is forbidden while the consumer group is actively subscribed to it."
                    .into()
            }
            Err(error) => format!("Error: {}", BrokerError::java_style(&error)),
        }
        };
        if codes.values().all(|code| *code == 0) {
            outln!(
                "Request succeeded for deleting offsets from group {}.",
                escaped(group)
            );
        } else {
            outln!("\nError: Encountered some partition-level error, see the follow-up details.");
        }
        let rows: Vec<_> = codes
            .into_iter()
            .map(|((topic, index), code)| vec![topic, index.to_string(), status(code)])
            .collect();
        outln!(
            "\n{}",
            columns(
                &[("TOPIC", 15), ("PARTITION", 10), ("STATUS", 0)],
                &rows,
                " "
            )
        );
        Ok(())
    }
}

fn delete_groups(cluster: &mut Cluster, groups: &[String]) -> Result<()> {
    let mut deleted = Vec::new();
    let mut refusals = Vec::new();
    let result = try_all(cluster, groups, |cluster, group| {
        let name = format!("'{}'", escaped(group));
        match cluster.delete_group(group) {
            Ok(()) => deleted.push(name),
            Err(error) if BrokerError::code_of(&error).is_some() => refusals.push(format!(
                "* Group {name} could not be deleted due to: {}",
                deletion_refusal(&error)
            )),
            Err(error) => return Err(error.context(format!("group {name}"))),
        }
        Ok(())
    });
    let names = join(&deleted, ", ");
    if deleted.len() == groups.len() {
        outln!("Deletion of requested consumer groups ({names}) was successful.");
    } else {
        outln!("\nError: Deletion of some consumer groups failed:");
        for refusal in refusals {
            outln!("{refusal}");
        }
        if !deleted.is_empty() {
            outln!("\nThese consumer groups were deleted successfully: {names}");
        }
    }
    result
}

/// The response has only an error code. Users' scripts search for the text that Kafka's client gives these two.
fn deletion_refusal(error: &anyhow::Error) -> String {
    let text = match BrokerError::code_of(error) {
        Some(ErrorCode::GroupIdNotFound) => {
            "GroupIdNotFoundException: The group id does not exist."
        }
        Some(ErrorCode::NonEmptyGroup) => "GroupNotEmptyException: The group is not empty.",
        _ => return BrokerError::java_style(error),
    };
    format!("org.apache.kafka.common.errors.{text}")
}

impl Script for Groups {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        let types = [
            self.group_type.as_deref(),
            self.share.then_some("share"),
            self.streams.then_some("streams"),
        ];
        let mut groups = cluster.groups()?;
        groups.retain(|group| {
            types
                .iter()
                .flatten()
                .all(|name| name.eq_ignore_ascii_case(&group.group_type))
        });
        groups.retain(|group| {
            self.protocol
                .iter()
                .all(|name| *name == group.protocol_type)
                && (!self.consumer || is_consumer_group(group))
        });
        let width = groups
            .iter()
            .map(|group| group.group_id.len())
            .fold(20, usize::max);
        let rows = groups.into_iter().map(|group| {
            vec![
                group.group_id,
                capitalized(&group.group_type),
                group.protocol_type,
            ]
        });
        group_tables::print(
            &[("GROUP", width), ("TYPE", width), ("PROTOCOL", 0)],
            rows,
            |_| false,
        )
    }
}

fn is_consumer_group(group: &ListedGroup) -> bool {
    ["consumer", ""].contains(&group.protocol_type.as_str())
}

fn capitalized(word: &str) -> String {
    word.split_at_checked(1)
        .map_or_else(String::new, |(first, rest)| first.to_uppercase() + rest)
}
