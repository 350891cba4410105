//! `millrace topic`. Shell.

use std::collections::BTreeMap;

use admin::cluster::Cluster;
use admin::cluster::denial::Access;
use admin::cluster::error::BrokerError;
use admin::cluster::offsets::Position;
use admin::partial::{
    despite_deleted_topics, despite_unreachable_brokers, skip_unreachable_among,
    skip_unreachable_brokers,
};
use admin::sizes::{self, Size, Sizes};
use admin::text::size;
use admin::topic_summary;
use admin::views::{self, Table};
use anyhow::{Result, bail, ensure};
use clap::{Args, Subcommand};
use protocol::error_code::ErrorCode;
use serde_json::json;

use crate::client_commands::report::Output;
use crate::client_commands::{Action, selection};
use crate::name_pattern::NamePattern;
use crate::text::config_pair;

#[derive(Debug, Subcommand)]
pub(crate) enum TopicAction {
    /// List topics
    List {
        /// Regular expressions, which match whole names [default: all topics]
        patterns: Vec<String>,
    },
    /// Show a topic's partitions with their leader, ISR and offsets, or a summary of topics
    Describe {
        /// Several topics need --summary
        #[arg(required = true)]
        topics: Vec<String>,
        /// The topics are regular expressions, which match whole names and no internal topic
        #[arg(short, long, requires = "summary")]
        regex: bool,
        /// Show one row for each topic, with its records, size and retention
        #[arg(short, long)]
        summary: bool,
    },
    /// Show how much disk space topics take, without their remote tier
    Size {
        /// The topics to show [default: all]
        topics: Vec<String>,
        /// Show each partition
        #[arg(short, long)]
        partitions: bool,
    },
    /// Create topics
    Create {
        #[arg(required = true)]
        topics: Vec<String>,
        /// Leave an existing topic as it is, without an error
        #[arg(long)]
        if_not_exists: bool,
        /// Number of partitions [default: the cluster's]
        #[arg(short, long)]
        partitions: Option<i32>,
        /// Replication factor [default: the cluster's]
        #[arg(short, long)]
        replicas: Option<i16>,
        /// A topic config, such as retention.ms=7d; may be repeated
        #[arg(short, long, value_name = "NAME=VALUE", value_parser = config_pair)]
        config: Vec<(String, String)>,
    },
    /// Increase a topic's partition count; this changes which partition a key maps to
    Grow { topic: String, partitions: i32 },
    /// Delete topics and their records
    Delete(DeleteArguments),
    /// Delete the oldest records of a topic
    DeleteRecords(DeleteRecordsArguments),
}

#[derive(Args, Debug)]
pub(crate) struct DeleteArguments {
    #[arg(required = true)]
    topics: Vec<String>,
    /// A topic that does not exist is no error
    #[arg(long)]
    if_exists: bool,
    /// The topics are regular expressions, which match whole names and no internal topic
    #[arg(short, long)]
    regex: bool,
    /// Delete the topics that match instead of only listing them
    #[arg(long, requires = "regex")]
    execute: bool,
}

#[derive(Args, Debug)]
pub(crate) struct DeleteRecordsArguments {
    topic: String,
    /// end, an offset, -N to keep the last N offsets of each partition, a time such as 2026-01-31T12:00:00 (UTC, unless it has a
    /// zone), or an age such as -7d
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true)]
    before: Position,
    /// Only in this partition; may be repeated [default: all]
    #[arg(short, long)]
    partition: Vec<i32>,
    /// Delete the records instead of only showing their offsets
    #[arg(long)]
    execute: bool,
}

impl Action for TopicAction {
    fn needs(&self) -> Vec<Access> {
        match self {
            Self::Describe {
                topics,
                regex: false,
                ..
            } => {
                let topics = topics.iter();
                topics
                    .map(|topic| Access::topic("Describe", topic))
                    .collect()
            }
            Self::Size { .. } => vec![Access::cluster("Describe")],
            Self::Grow { topic, .. } => vec![Access::topic("Alter", topic)],
            Self::DeleteRecords(arguments) => vec![Access::topic("Describe", &arguments.topic)],
            Self::List { .. } | Self::Describe { .. } | Self::Create { .. } | Self::Delete(_) => {
                Vec::new()
            }
        }
    }

    fn run(self, cluster: &mut Cluster, output: &mut Output) -> Result<()> {
        match self {
            Self::List { patterns } => {
                let is_wanted = selection::filter(&patterns)?;
                let mut table = views::topics(cluster)?;
                table
                    .rows
                    .retain(|row| row[0].as_str().is_some_and(&is_wanted));
                output.table(&table)
            }
            Self::Describe {
                topics,
                regex,
                summary: true,
            } => {
                output.failures.extend(skip_unreachable_brokers(cluster)?);
                let summarize = |cluster: &mut Cluster| {
                    let topics = selection::topics(cluster, &topics, regex)?;
                    topic_summary::table(cluster, &topics, !output.is_json)
                };
                let table = if regex {
                    despite_deleted_topics(cluster, summarize)?
                } else {
                    summarize(cluster)?
                };
                output.table(&table)
            }
            Self::Describe { topics, .. } => {
                let [topic] = topics.as_slice() else {
                    bail!("several topics need --summary");
                };
                let view = |cluster: &mut Cluster| views::partitions(cluster, topic);
                let table = despite_unreachable_brokers(cluster, &mut output.failures, view)?;
                output.table(&table)
            }
            Self::Size { topics, partitions } => {
                let sizes = partition_sizes(cluster, &topics, output)?;
                output.table(&size_table(&sizes, partitions, output.is_json))
            }
            Self::Create {
                topics,
                if_not_exists,
                partitions,
                replicas,
                config,
            } => {
                let change = TopicChange {
                    operation: "Create",
                    confirmation: "Created",
                    ignored: if_not_exists.then_some(ErrorCode::TopicAlreadyExists),
                };
                change.apply(cluster, &topics, output, |cluster, topic| {
                    cluster.create_topic(topic, (partitions, replicas), Vec::new(), &config)
                })
            }
            Self::Grow { topic, partitions } => {
                cluster.add_partitions(&topic, partitions, &[])?;
                output.confirm(&format!("Topic {topic} has {partitions} partitions now."))
            }
            Self::Delete(arguments) => arguments.run(cluster, output),
            Self::DeleteRecords(arguments) => arguments.run(cluster, output),
        }
    }
}

struct TopicChange {
    /// The operation that an ACL must allow.
    operation: &'static str,
    confirmation: &'static str,
    /// The error which means that a topic needs no change.
    ignored: Option<ErrorCode>,
}

impl TopicChange {
    /// A topic that cannot be changed does not stop the command.
    fn apply(
        &self,
        cluster: &mut Cluster,
        topics: &[String],
        output: &mut Output,
        change: impl Fn(&mut Cluster, &str) -> Result<()>,
    ) -> Result<()> {
        for topic in topics {
            match change(cluster, topic) {
                Ok(()) => output.confirm(&format!("{} topic {topic}.", self.confirmation))?,
                Err(error)
                    if self.ignored.is_some() && BrokerError::code_of(&error) == self.ignored =>
                {
                    output.confirm(&format!("Skipped topic {topic}: {error}"))?;
                }
                Err(error) => {
                    let error = error.context(format!("topic {topic:?}"));
                    let needed = [Access::topic(self.operation, topic)];
                    output.failures.push(cluster.explain_denial(error, &needed));
                }
            }
        }
        Ok(())
    }
}

impl DeleteArguments {
    fn run(self, cluster: &mut Cluster, output: &mut Output) -> Result<()> {
        let mut topics = self.topics;
        if self.regex {
            topics = selection::matching_topics(cluster, &NamePattern::any_of(&topics)?)?;
            ensure!(self.if_exists || !topics.is_empty(), "no topic matches");
            let rows = topics.iter().map(|name| json!([name]));
            output.table(&Table::new(&["topic"], rows))?;
            if !self.execute {
                errln!("Nothing is changed without --execute.");
                return Ok(());
            }
        }
        let change = TopicChange {
            operation: "Delete",
            confirmation: "Deleted",
            ignored: self.if_exists.then_some(ErrorCode::UnknownTopicOrPartition),
        };
        change.apply(cluster, &topics, output, |cluster, topic| {
            cluster.delete_topics(vec![topic.to_owned()])
        })
    }
}

impl DeleteRecordsArguments {
    fn run(self, cluster: &mut Cluster, output: &mut Output) -> Result<()> {
        let mut plan = cluster.plan_record_deletion(&self.topic, &self.partition, self.before)?;
        if self.execute {
            let failures = cluster.apply_record_deletion(&mut plan).into_iter();
            let needed = [Access::topic("Delete", &self.topic)];
            let explained = failures.map(|error| cluster.explain_denial(error, &needed));
            output.failures.extend(explained);
        } else {
            errln!("Nothing is changed without --execute.");
        }
        output.table(&views::record_deletion(&plan))
    }
}

/// No names mean all topics.
fn partition_sizes(cluster: &mut Cluster, names: &[String], output: &mut Output) -> Result<Sizes> {
    let mut topics = if names.is_empty() {
        cluster.all_topics()?
    } else {
        BTreeMap::new()
    };
    for name in names {
        match cluster.topic(name) {
            Ok(topic) => topics.extend([(name.clone(), topic)]),
            Err(error) => output
                .failures
                .push(cluster.explain_denial(error, &[Access::topic("Describe", name)])),
        }
    }
    let brokers = sizes::brokers_of(&topics);
    // The sizes name the unreachable ones.
    skip_unreachable_among(cluster, |id| brokers.contains(id))?;
    sizes::of_partitions(cluster, topics, &mut output.failures)
}

/// Sizes are bytes in JSON, and have units otherwise.
fn size_table(sizes: &Sizes, by_partition: bool, is_json: bool) -> Table {
    let shown = |bytes: u64| {
        if is_json {
            json!(bytes)
        } else {
            json!(size(bytes))
        }
    };
    if by_partition {
        let rows = sizes.iter().flat_map(|(topic, partitions)| {
            let partitions = partitions.iter();
            partitions.map(move |(index, size)| {
                json!([
                    topic,
                    index,
                    shown(size.bytes),
                    shown(size.replicated_bytes)
                ])
            })
        });
        return Table::new(&["topic", "partition", "size", "replicated_size"], rows);
    }
    let rows = sizes.iter().map(|(topic, partitions)| {
        let total = Size::total(partitions);
        json!([
            topic,
            partitions.len(),
            shown(total.bytes),
            shown(total.replicated_bytes)
        ])
    });
    Table::new(&["topic", "partitions", "size", "replicated_size"], rows)
}
