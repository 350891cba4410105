//! The arguments of Millrace's own commands. Pure.

use clap::{Args, Subcommand};

use crate::cluster::configs::Kind;
use crate::cluster::offsets::Position;
use crate::target::Target;
use crate::text::pair;

#[derive(Debug, Subcommand)]
pub(crate) enum ClientCommand {
    /// List, describe, create and delete topics, and add partitions
    Topic(CommandArguments<Subcommands<TopicAction>>),
    /// List and describe consumer groups with their lag, and reset their offsets
    Group(CommandArguments<Subcommands<GroupAction>>),
    /// List, add and remove ACLs
    Acl(CommandArguments<Subcommands<AclAction>>),
    /// Produce each line of standard input as a record
    Produce(CommandArguments<ProduceArguments>),
    /// Consume a topic and print its records
    Consume(CommandArguments<ConsumeArguments>),
    /// Monitor the busiest topics and consumer lag
    Top(CommandArguments<TopArguments>),
}

#[derive(Args, Debug, Clone)]
pub(crate) struct CommandArguments<T: Args> {
    #[command(flatten)]
    pub(super) what: T,
    #[command(flatten)]
    pub(super) target: Target,
    /// Print one JSON object per line
    #[arg(long, global = true)]
    pub(super) json: bool,
}

#[derive(Args, Debug)]
pub(crate) struct Subcommands<T: Subcommand> {
    #[command(subcommand)]
    pub(super) action: T,
}

#[derive(Debug, Subcommand)]
pub(crate) enum TopicAction {
    /// List all topics
    List,
    /// Show a topic's partitions with their leader, ISR and offsets
    Describe { topic: String },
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

#[derive(Debug, Subcommand)]
pub(crate) enum GroupAction {
    /// List all groups
    List,
    /// Show a group's committed offset and lag for each partition
    Describe { group: String },
    /// Reset the offsets of a group that has no active members
    Reset {
        group: String,
        /// start, end, an offset, -N or +N from the committed offset, or a time such as 2026-01-31T12:00:00
        #[arg(long, allow_negative_numbers = true)]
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

#[derive(Debug, Subcommand)]
pub(crate) enum AclAction {
    /// List all ACLs
    List,
    /// Add an ACL: millrace acl add User:alice read,describe topic orders
    Add(Rule),
    /// Remove an ACL
    Remove(Rule),
}

#[derive(Args, Debug)]
pub(crate) struct Rule {
    pub(super) principal: String,
    /// Comma-separated operations: read, write, create, delete, alter, describe, all and others
    pub(super) operations: String,
    /// topic, group, cluster, transactional-id, delegation-token or user
    pub(super) resource: String,
    /// The resource name, or * for all; the cluster's name is kafka-cluster
    pub(super) name: String,
    /// Match all resource names with this prefix
    #[arg(long)]
    pub(super) prefixed: bool,
    /// Deny the operations instead of allowing them
    #[arg(long)]
    pub(super) deny: bool,
    /// The client's address, or a CIDR range
    #[arg(long, default_value = "*")]
    pub(super) host: String,
}

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum ConfigCommand {
    /// Show the configs of a topic, broker or group in a running cluster
    Get(CommandArguments<GetArguments>),
    /// Change configs in a running cluster: millrace config set topic orders retention.ms=60000
    Set(CommandArguments<SetArguments>),
}

#[derive(Args, Debug, Clone)]
pub(crate) struct GetArguments {
    pub(super) kind: Kind,
    /// The resource name; "" for the defaults of all brokers
    pub(super) name: String,
    /// Include default values
    #[arg(long)]
    pub(super) all: bool,
}

#[derive(Args, Debug, Clone)]
pub(crate) struct SetArguments {
    pub(super) kind: Kind,
    /// The resource name; "" for the defaults of all brokers
    pub(super) name: String,
    #[arg(value_name = "NAME=VALUE", value_parser = pair, required_unless_present = "unset")]
    pub(super) values: Vec<(String, String)>,
    /// Reset a config to its default; may be repeated
    #[arg(long, value_name = "NAME")]
    pub(super) unset: Vec<String>,
}

#[derive(Args, Debug)]
pub(crate) struct ProduceArguments {
    pub(super) topic: String,
    /// Split each line into key and value at this text
    #[arg(short, long, value_name = "TEXT")]
    pub(super) key_separator: Option<String>,
    /// Add a header to every record; may be repeated
    #[arg(short = 'H', long, value_name = "NAME=VALUE", value_parser = pair)]
    pub(super) header: Vec<(String, String)>,
    /// gzip, snappy, lz4 or zstd
    #[arg(short = 'z', long)]
    pub(super) compression: Option<String>,
}

#[derive(Args, Debug)]
pub(crate) struct ConsumeArguments {
    pub(super) topic: String,
    /// start, end, an offset, -N from the end, or a time such as 2026-01-31T12:00:00
    #[arg(long, default_value = "start", allow_negative_numbers = true)]
    pub(super) from: Position,
    /// Consume only this partition
    #[arg(short, long, conflicts_with = "group")]
    pub(super) partition: Option<i32>,
    /// Consume as a member of this group, and commit offsets
    #[arg(short, long)]
    pub(super) group: Option<String>,
    /// Exit after this many records
    #[arg(short = 'n', long)]
    pub(super) count: Option<u64>,
    /// Exit when no record has arrived for this long
    #[arg(long, value_name = "SECONDS")]
    pub(super) idle: Option<u32>,
}

#[derive(Args, Debug)]
pub(crate) struct TopArguments {
    /// Time between refreshes
    #[arg(long, value_name = "SECONDS", default_value_t = 2, value_parser = clap::value_parser!(u32).range(1..))]
    pub(super) interval: u32,
    /// Exit after this many refreshes
    #[arg(short = 'n', long)]
    pub(super) count: Option<u64>,
}
