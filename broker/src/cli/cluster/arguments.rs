//! The grammar of `millrace cluster`. Pure.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::super::arguments::parse_override;

#[derive(Debug, Subcommand)]
pub(crate) enum ClusterCommand {
    /// Run a cluster on this machine, for trying and for tests; Ctrl-C stops it, and the next start goes on with its data
    Up(UpArguments),
    /// Show brokers, controllers and partitions, and what is missing
    #[command(
        after_help = "Exit codes: 0 nothing is missing, 1 could not ask, 2 wrong usage, 3 something is missing."
    )]
    Status(StatusArguments),
    /// Take a node out: its partitions, its vote, its registration; may be interrupted and called again
    Decommission(DecommissionArguments),
    /// Go on with one controller when most of the others are lost for good; says first what that costs
    #[command(
        after_help = "Without --execute nothing is changed. Of several controllers that are left take the one whose log \
                            has the latest epoch and, among those, reaches farthest."
    )]
    RecoverQuorum(RecoverQuorumArguments),
}

#[derive(Args, Clone, Debug)]
pub(crate) struct RecoverQuorumArguments {
    /// Configuration of the node that is left, which must not run
    #[arg(short, long, value_name = "server.properties")]
    pub(crate) config: Option<PathBuf>,
    /// Its data directory, if the configuration does not name it
    #[arg(long, value_name = "DIR")]
    pub(crate) data: Option<String>,
    /// Do it
    #[arg(long)]
    pub(crate) execute: bool,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct StatusArguments {
    #[command(flatten)]
    pub(crate) cluster: ClusterArguments,
    /// One JSON object a line
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct DecommissionArguments {
    /// The node's id
    #[arg(value_name = "ID")]
    pub(crate) id: i32,
    #[command(flatten)]
    pub(crate) cluster: ClusterArguments,
    /// Where no other broker is left for a replica, go on without it
    #[arg(long)]
    pub(crate) allow_fewer_replicas: bool,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct ClusterArguments {
    /// Brokers to ask
    #[arg(long, value_name = "HOST:PORT,...", default_value = "127.0.0.1:9092")]
    pub(crate) bootstrap_server: String,
    /// Properties of a Java client, as for Kafka's tools: security.protocol, ssl.*, sasl.*
    #[arg(long, value_name = "FILE")]
    pub(crate) command_config: Option<PathBuf>,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct UpArguments {
    /// Nodes, each a broker, the first three controllers too [default: those that there are, or 3]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=99))]
    pub(crate) nodes: Option<u16>,
    /// Directory with a directory for each node
    #[arg(long, value_name = "DIR", default_value = "millrace-cluster")]
    pub(crate) data: PathBuf,
    /// New nodes take free ports of 127.0.0.1 from here on
    #[arg(long, value_name = "PORT", default_value_t = 9092)]
    pub(crate) port: u16,
    /// Set one value for all nodes; may be repeated
    #[arg(long = "override", value_name = "NAME=VALUE", value_parser = parse_override)]
    pub(crate) overrides: Vec<(String, String)>,
}
