//! `millrace topic`. Shell.

use std::collections::BTreeMap;

use admin::cluster::Cluster;
use admin::cluster::denial::Access;
use admin::partial::despite_unreachable_brokers;
use admin::sizes::{self, Size, Sizes};
use admin::text::size;
use admin::views::{self, Table};
use anyhow::Result;
use clap::Subcommand;
use serde_json::json;

use crate::client_commands::Action;
use crate::client_commands::report::Output;
use crate::text::pair;

#[derive(Debug, Subcommand)]
pub(crate) enum TopicAction {
    /// List all topics
    List,
    /// Show a topic's partitions with their leader, ISR and offsets
    Describe { topic: String },
    /// Show how much disk space topics take, without their remote tier
    Size {
        /// The topics to show [default: all]
        topics: Vec<String>,
        /// Show each partition
        #[arg(short, long)]
        partitions: bool,
    },
    /// Create a topic
    Create {
        topic: String,
        /// Number of partitions [default: the cluster's]
        #[arg(short, long)]
        partitions: Option<i32>,
        /// Replication factor [default: the cluster's]
        #[arg(short, long)]
        replicas: Option<i16>,
        /// A topic config; may be repeated
        #[arg(short, long, value_name = "NAME=VALUE", value_parser = pair)]
        config: Vec<(String, String)>,
    },
    /// Increase a topic's partition count; this changes which partition a key maps to
    Grow { topic: String, partitions: i32 },
    /// Delete topics and their records
    Delete {
        #[arg(required = true)]
        topics: Vec<String>,
    },
}

impl Action for TopicAction {
    fn needs(&self) -> Vec<Access> {
        match self {
            Self::Describe { topic } => vec![Access::topic("Describe", topic)],
            Self::Size { .. } => vec![Access::cluster("Describe")],
            Self::Create { topic, .. } => vec![Access::topic("Create", topic)],
            Self::Grow { topic, .. } => vec![Access::topic("Alter", topic)],
            Self::List | Self::Delete { .. } => Vec::new(),
        }
    }

    fn run(self, cluster: &mut Cluster, output: &mut Output) -> Result<()> {
        match self {
            Self::List => output.table(&views::topics(cluster)?),
            Self::Describe { topic } => {
                let view = |cluster: &mut Cluster| views::partitions(cluster, &topic);
                let table = despite_unreachable_brokers(cluster, &mut output.failures, view)?;
                output.table(&table)
            }
            Self::Size { topics, partitions } => {
                let sizes = partition_sizes(cluster, &topics, output)?;
                output.table(&size_table(&sizes, partitions, output.is_json))
            }
            Self::Create {
                topic,
                partitions,
                replicas,
                config,
            } => {
                cluster.create_topic(&topic, (partitions, replicas), Vec::new(), &config)?;
                output.confirm(&format!("Created topic {topic}."))
            }
            Self::Grow { topic, partitions } => {
                cluster.add_partitions(&topic, partitions, &[])?;
                output.confirm(&format!("Topic {topic} has {partitions} partitions now."))
            }
            Self::Delete { topics } => topics
                .iter()
                .try_for_each(|topic| delete(cluster, topic, output)),
        }
    }
}

/// A topic that cannot be deleted does not stop the command.
fn delete(cluster: &mut Cluster, topic: &str, output: &mut Output) -> Result<()> {
    match cluster.delete_topics(vec![topic.to_owned()]) {
        Ok(()) => output.confirm(&format!("Deleted topic {topic}.")),
        Err(error) => {
            let error = error.context(format!("topic {topic:?}"));
            output
                .failures
                .push(cluster.explain_denial(error, &[Access::topic("Delete", topic)]));
            Ok(())
        }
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
