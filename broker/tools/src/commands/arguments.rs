//! The grammar of our own commands. Pure.

use clap::{Args, Subcommand};

use crate::cluster::configs::Kind;
use crate::cluster::offsets::Position;
use crate::target::Target;
use crate::text::pair;

#[derive(Debug, Subcommand)]
pub enum ClientCommand {
    /// List, make, grow and delete topics
    Topic(Asked<Several<TopicAction>>),
    /// Show consumer groups with their lag, and reset their offsets
    Group(Asked<Several<GroupAction>>),
    /// Show and change who may do what
    Acl(Asked<Several<AclAction>>),
    /// Write each line of standard input as a record
    Produce(Asked<ProduceArguments>),
    /// Print the records of a topic
    Consume(Asked<ConsumeArguments>),
    /// Watch the busiest topics and the lag of groups
    Top(Asked<TopArguments>),
}

#[derive(Args, Debug, Clone)]
pub struct Asked<T: Args> {
    #[command(flatten)]
    pub(super) what: T,
    #[command(flatten)]
    pub(super) target: Target,
    /// One JSON object a line
    #[arg(long, global = true)]
    pub(super) json: bool,
}

#[derive(Args, Debug)]
pub struct Several<T: Subcommand> {
    #[command(subcommand)]
    pub(super) action: T,
}

#[derive(Debug, Subcommand)]
pub enum TopicAction {
    /// All topics
    List,
    /// The partitions of one
    Describe { topic: String },
    /// Make one
    Create {
        topic: String,
        /// [default: the cluster's]
        #[arg(short, long)]
        partitions: Option<i32>,
        /// [default: the cluster's]
        #[arg(short, long)]
        replicas: Option<i16>,
        /// A setting; may be repeated
        #[arg(short, long, value_name = "NAME=VALUE", value_parser = pair)]
        config: Vec<(String, String)>,
    },
    /// Give one more partitions; keys go to other partitions than before
    Grow { topic: String, partitions: i32 },
    /// Delete topics with their records
    Delete {
        #[arg(required = true)]
        topics: Vec<String>,
    },
}

#[derive(Debug, Subcommand)]
pub enum GroupAction {
    /// All groups
    List,
    /// Where one stands in each partition
    Describe { group: String },
    /// Set the offsets of one that has no members
    Reset {
        group: String,
        /// start, end, an offset, -N or +N from where it is, or a time such as 2026-01-31T12:00:00
        #[arg(long, allow_negative_numbers = true)]
        to: Position,
        /// TOPIC or TOPIC:0,1; may be repeated [default: all that it has offsets of]
        #[arg(short, long)]
        topic: Vec<String>,
        /// Do it, and not only show it
        #[arg(long)]
        execute: bool,
    },
    /// Delete one with its offsets
    Delete { group: String },
}

#[derive(Debug, Subcommand)]
pub enum AclAction {
    /// All rules
    List,
    /// Add a rule: millrace acl add User:alice read,describe topic orders
    Add(Rule),
    /// Take one away
    Remove(Rule),
}

#[derive(Args, Debug)]
pub struct Rule {
    pub(super) principal: String,
    /// read, write, create, delete, alter, describe, all and others, with commas between
    pub(super) operations: String,
    /// topic, group, cluster, transactional-id, delegation-token or user
    pub(super) resource: String,
    /// A name, or * for all; the cluster's is kafka-cluster
    pub(super) name: String,
    /// For all names that begin so
    #[arg(long)]
    pub(super) prefixed: bool,
    /// The rule forbids
    #[arg(long)]
    pub(super) deny: bool,
    /// The client's address
    #[arg(long, default_value = "*")]
    pub(super) host: String,
}

#[derive(Debug, Clone, Subcommand)]
pub enum ConfigCommand {
    /// Show the settings of a topic, broker or group of a running cluster
    Get(Asked<GetArguments>),
    /// Change them: millrace config set topic orders retention.ms=60000
    Set(Asked<SetArguments>),
}

#[derive(Args, Debug, Clone)]
pub struct GetArguments {
    pub(super) kind: Kind,
    /// Its name; for all brokers ""
    pub(super) name: String,
    /// Defaults too
    #[arg(long)]
    pub(super) all: bool,
}

#[derive(Args, Debug, Clone)]
pub struct SetArguments {
    pub(super) kind: Kind,
    /// Its name; for all brokers ""
    pub(super) name: String,
    #[arg(value_name = "NAME=VALUE", value_parser = pair, required_unless_present = "unset")]
    pub(super) values: Vec<(String, String)>,
    /// Give a setting its default again; may be repeated
    #[arg(long, value_name = "NAME")]
    pub(super) unset: Vec<String>,
}

#[derive(Args, Debug)]
pub struct ProduceArguments {
    pub(super) topic: String,
    /// Each line has a key before this text
    #[arg(short, long, value_name = "TEXT")]
    pub(super) key_separator: Option<String>,
    /// A header of every record; may be repeated
    #[arg(short = 'H', long, value_name = "NAME=VALUE", value_parser = pair)]
    pub(super) header: Vec<(String, String)>,
    /// gzip, snappy, lz4 or zstd
    #[arg(short = 'z', long)]
    pub(super) compression: Option<String>,
}

#[derive(Args, Debug)]
pub struct ConsumeArguments {
    pub(super) topic: String,
    /// start, end, an offset, -N from the end, or a time such as 2026-01-31T12:00:00
    #[arg(long, default_value = "start", allow_negative_numbers = true)]
    pub(super) from: Position,
    /// Only this one
    #[arg(short, long, conflicts_with = "group")]
    pub(super) partition: Option<i32>,
    /// Read as a member of this group, and commit
    #[arg(short, long)]
    pub(super) group: Option<String>,
    /// End after so many records
    #[arg(short = 'n', long)]
    pub(super) count: Option<u64>,
    /// End when no record has come for so long
    #[arg(long, value_name = "SECONDS")]
    pub(super) idle: Option<u32>,
}

#[derive(Args, Debug)]
pub struct TopArguments {
    /// Between two looks
    #[arg(long, value_name = "SECONDS", default_value_t = 2, value_parser = clap::value_parser!(u32).range(1..))]
    pub(super) interval: u32,
    /// End after so many
    #[arg(short = 'n', long)]
    pub(super) count: Option<u64>,
}
