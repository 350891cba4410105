//! `kafka-consumer-groups` and `kafka-groups`. Shell.

use std::fs;
use std::iter;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use clap::{ArgGroup, Args};
use host::escape::escaped;
use protocol::error_code::ErrorCode;
use protocol::messages::list_groups_response::ListedGroup;
use protocol::messages::offset_delete_request::{
    OffsetDeleteRequest, OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use runtime::clock;

use super::{group_tables, offsets_csv};
use crate::cluster::error::{BrokerError, check};
use crate::cluster::limits::check_repetition;
use crate::cluster::offsets::{Offsets, Position};
use crate::cluster::{Cluster, by_topic};
use crate::scripts::Script;
use crate::text::{columns, duration_ms, join, time_ms};

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("action").required(true)))]
pub(super) struct ConsumerGroups {
    #[arg(long, group = "action")]
    list: bool,
    #[arg(long, group = "action")]
    describe: bool,
    #[arg(long, group = "action", conflicts_with = "topic")]
    delete: bool,
    #[arg(long, group = "action", requires = "topic")]
    delete_offsets: bool,
    #[arg(long, group = "action", requires = "position")]
    reset_offsets: bool,
    #[arg(long)]
    group: Vec<String>,
    #[arg(long)]
    all_groups: bool,
    #[arg(long)]
    topic: Vec<String>,
    #[arg(long)]
    all_topics: bool,
    #[arg(long)]
    offsets: bool,
    #[arg(long)]
    members: bool,
    #[arg(long)]
    verbose: bool,
    #[arg(long, num_args = 0..=1, value_delimiter = ',')]
    state: Option<Vec<String>>,
    #[arg(long, num_args = 0..=1, value_delimiter = ',')]
    r#type: Option<Vec<String>>,
    #[arg(long, group = "position")]
    to_earliest: bool,
    #[arg(long, group = "position")]
    to_latest: bool,
    #[arg(long, group = "position")]
    to_current: bool,
    #[arg(long, group = "position")]
    to_offset: Option<i64>,
    #[arg(long, group = "position")]
    shift_by: Option<i64>,
    #[arg(long, group = "position", value_parser = time_ms)]
    to_datetime: Option<i64>,
    #[arg(long, group = "position", value_parser = duration_ms)]
    by_duration: Option<i64>,
    #[arg(long, group = "position")]
    from_file: Option<PathBuf>,
    #[arg(long)]
    execute: bool,
    #[arg(long, conflicts_with = "execute")]
    dry_run: bool,
    #[arg(long)]
    export: bool,
    #[arg(long)]
    timeout: Option<u64>,
}

#[derive(Args, Debug)]
pub(super) struct Groups {
    #[arg(long, required = true)]
    list: bool,
    #[arg(long)]
    group_type: Option<String>,
    #[arg(long)]
    protocol: Option<String>,
    #[arg(long)]
    consumer: bool,
    #[arg(long)]
    share: bool,
    #[arg(long)]
    streams: bool,
}

impl Script for ConsumerGroups {
    const FAILURE: Option<&str> = Some("\nError: ");

    fn run(mut self, cluster: &mut Cluster) -> Result<()> {
        cluster.retry_timeout = self
            .timeout
            .map_or(cluster.retry_timeout, Duration::from_millis);
        if self.list {
            return self.print_list(cluster);
        }
        ensure!(
            self.all_groups || !self.group.is_empty(),
            "name a --group, or --all-groups"
        );
        if self.all_groups {
            self.group = cluster
                .groups()?
                .into_iter()
                .filter(is_consumer_group)
                .map(|group| group.group_id)
                .collect();
        }
        if self.reset_offsets {
            return self.reset(cluster);
        }
        if self.describe {
            return self
                .group
                .iter()
                .try_for_each(|group| self.print_group(cluster, group));
        }
        if self.delete_offsets {
            return self
                .group
                .iter()
                .try_for_each(|group| self.delete_group_offsets(cluster, group));
        }
        let failure = |name: &String| {
            cluster.delete_group(name).err().map(|error| {
                format!(
                    "* Group '{}' could not be deleted due to: {}",
                    escaped(name),
                    BrokerError::java_style(&error)
                )
            })
        };
        let failures = join(self.group.iter().filter_map(failure), "\n");
        ensure!(
            failures.is_empty(),
            "Deletion of some consumer groups failed:\n{failures}"
        );
        outln!(
            "Deletion of requested consumer groups ('{}') was successful.",
            escaped(&self.group.join("', '"))
        );
        Ok(())
    }
}

impl ConsumerGroups {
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
        let group = cluster
            .group(name)?
            .with_context(|| format!("Consumer group '{}' does not exist.", escaped(name)))?;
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
        outln!("");
        match (self.offsets, self.members, &self.state) {
            (false, true, _) => group_tables::members(name, &group, self.verbose),
            (false, _, Some(_)) => group_tables::state(cluster, name, &group, self.verbose),
            _ => group_tables::offsets(cluster, name, &group, self.verbose),
        }
    }

    fn reset(&self, cluster: &mut Cluster) -> Result<()> {
        if !self.execute && !self.dry_run {
            errln!("Nothing is changed without --execute.");
        }
        let mut rows = Vec::new();
        for group in &self.group {
            let plan = self.plan(cluster, group)?;
            check_repetition([(plan.len(), group.len())])?;
            if self.execute {
                cluster.commit(group, None, &plan)?;
            }
            rows.extend(plan.into_iter().map(|((topic, index), offset)| {
                vec![group.clone(), topic, index.to_string(), offset.to_string()]
            }));
        }
        if self.export {
            let first = usize::from(self.group.len() == 1);
            let line = |row: &Vec<String>| {
                join(
                    row[first..].iter().map(|cell| offsets_csv::field(cell)),
                    ",",
                )
            };
            outln!("{}\n", join(rows.iter().map(line), "\n"));
        } else {
            outln!(
                "\n{}",
                columns(
                    &[
                        ("GROUP", 15),
                        ("TOPIC", 15),
                        ("PARTITION", 10),
                        ("NEW-OFFSET", 0)
                    ],
                    &rows,
                    " "
                )
            );
        }
        Ok(())
    }

    fn plan(&self, cluster: &mut Cluster, group: &str) -> Result<Offsets> {
        let Some(file) = &self.from_file else {
            ensure!(
                self.all_topics || !self.topic.is_empty(),
                "name a --topic, or --all-topics"
            );
            let given = [
                self.to_earliest.then_some(Position::Offset(0)),
                self.to_latest.then_some(Position::Offset(i64::MAX)),
                self.to_current.then_some(Position::Shift(0)),
                self.to_offset.map(Position::Offset),
                self.shift_by.map(Position::Shift),
                self.to_datetime.map(Position::Time),
                self.by_duration
                    .map(|duration_ms| Position::Time(clock::now_ms() - duration_ms)),
            ];
            return cluster.plan_reset(
                group,
                &self.topic,
                given.into_iter().flatten().next().context("no position")?,
            );
        };
        let mut plan = Offsets::new();
        for line in fs::read_to_string(file)?
            .trim_start_matches('\u{feff}')
            .lines()
            .filter(|line| !line.trim().is_empty())
        {
            let row = offsets_csv::Row::parse(line)?;
            if row.applies_to(group) {
                plan.extend(cluster.plan_reset(
                    group,
                    &[format!("{}:{}", row.topic, row.partition)],
                    Position::Offset(row.offset),
                )?);
            }
        }
        Ok(plan)
    }

    fn delete_group_offsets(&self, cluster: &mut Cluster, group: &str) -> Result<()> {
        let topic_partitions = cluster.expand_partitions(&self.topic)?;
        let entries = topic_partitions.iter().map(|(topic, index)| {
            (
                topic,
                OffsetDeleteRequestPartition {
                    partition_index: *index,
                },
            )
        });
        let request = OffsetDeleteRequest {
            group_id: group.to_owned(),
            topics: by_topic(entries, |name, partitions| OffsetDeleteRequestTopic {
                name,
                partitions,
            }),
        };
        let topics = cluster.call_coordinator(group, &request, |response| {
            check(response.error_code).map(|()| response.topics)
        })?;
        let status = |code| match check(code) {
            Ok(()) => "Successful".to_owned(),
            Err(_) if code == ErrorCode::GroupSubscribedToTopic.code() => {
                "Error: the group is actively subscribed to the topic".into()
            }
            Err(error) => format!("Error: {error}"),
        };
        let all = || {
            topics
                .iter()
                .flat_map(|topic| iter::repeat(&topic.name).zip(&topic.partitions))
        };
        if all().all(|(_, partition)| partition.error_code == 0) {
            outln!(
                "Request succeeded for deleting offsets from group {}.",
                escaped(group)
            );
        } else {
            outln!("\nError: some offsets stay.");
        }
        let rows: Vec<_> = all()
            .map(|(name, partition)| {
                vec![
                    name.clone(),
                    partition.partition_index.to_string(),
                    status(partition.error_code),
                ]
            })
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
