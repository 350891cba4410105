//! Command-line arguments of `millrace cluster`. Pure.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::reassign::arguments::{
    BalanceArguments, DecommissionArguments, ReplicationFactorArguments,
};
use crate::cli::arguments::parse_override;
use crate::target::Target;

pub(super) const DEFAULT_PORT: u16 = 9092;

#[derive(Debug, Subcommand)]
pub(crate) enum ClusterCommand {
    /// Run a local cluster for development and tests; Ctrl-C stops it, and its data is kept across
    /// restarts
    Up(UpArguments),
    /// Show the cluster's problems, brokers, controllers and moves, or whether a node may be stopped
    #[command(
        after_help = "Exit codes: 0 healthy or may be stopped, 1 request failed or not authorized, 2 invalid usage, 3 unhealthy or must not be stopped."
    )]
    Status(StatusArguments),
    /// Spread replicas and preferred leaders evenly over the brokers; a dry run by default, and safe
    /// to interrupt and rerun
    Balance(BalanceArguments),
    /// Change the replication factor of topics; a dry run by default, and safe to interrupt and rerun
    ReplicationFactor(ReplicationFactorArguments),
    /// Decommission a node: reassign its partitions, remove it from the voters and unregister it;
    /// safe to interrupt and rerun
    Decommission(DecommissionArguments),
    /// Move leadership off a running broker and keep it off, or end that
    #[command(subcommand)]
    Maintenance(MaintenanceCommand),
    /// Collect the cluster's configuration, status and metrics in a directory, without secrets and records
    #[command(
        after_help = "Exit codes: 0 complete, 1 nothing was collected, 2 invalid usage, 3 written, but a part is missing."
    )]
    Bundle(BundleArguments),
    /// Recover the quorum from one controller after a majority is permanently lost; reports the
    /// possible data loss first
    #[command(
        after_help = "Without --execute nothing is changed. If several controllers survive, choose the one whose log has the latest epoch and, among those, the highest end offset."
    )]
    RecoverQuorum(RecoverQuorumArguments),
}

#[derive(Debug, Subcommand)]
pub(crate) enum MaintenanceCommand {
    /// Move leadership off a broker, and keep it off until `maintenance end`
    #[command(
        after_help = "Exit codes: 0 it leads no partition, 1 failure, 2 invalid usage, 3 it is in maintenance and still leads the listed partitions."
    )]
    Start(MaintenanceArguments),
    /// End a broker's maintenance, and elect it where it is the preferred leader
    End(MaintenanceArguments),
    /// Show the brokers in maintenance, and the partitions that they still lead
    List {
        #[command(flatten)]
        cluster: Target,
        /// Print one JSON object per line
        #[arg(long)]
        json: bool,
    },
}

#[derive(Args, Clone, Debug)]
pub(crate) struct MaintenanceArguments {
    /// Id of the broker
    #[arg(value_parser = clap::value_parser!(i32).range(0..))]
    pub(crate) id: i32,
    #[command(flatten)]
    pub(crate) cluster: Target,
    /// Print one JSON object per line
    #[arg(long)]
    pub(crate) json: bool,
    /// How long to wait for leadership to move
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = crate::text::seconds::<u32>)]
    pub(crate) timeout: u32,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct BundleArguments {
    /// Directory to create [default: millrace-bundle-TIME]
    #[arg(value_name = "DIR")]
    pub(crate) directory: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) cluster: Target,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct RecoverQuorumArguments {
    /// Configuration file of the surviving node, which must be stopped
    #[arg(short, long, value_name = "server.properties")]
    pub(crate) config: Option<PathBuf>,
    /// Data directory of the node, if the configuration does not set it
    #[arg(long, value_name = "DIR")]
    pub(crate) data: Option<String>,
    /// Perform the recovery; the default is a dry run
    #[arg(long)]
    pub(crate) execute: bool,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct StatusArguments {
    #[command(flatten)]
    pub(crate) cluster: Target,
    /// Print one JSON object per line
    #[arg(long)]
    pub(crate) json: bool,
    /// Check instead whether this node may be stopped now: no partition would go offline or fall
    /// under min.insync.replicas, and the quorum would keep its majority
    #[arg(long, value_name = "ID")]
    pub(crate) can_stop: Option<i32>,
    /// Accept an outage that waiting cannot prevent, as with replication factor 1 or a single
    /// controller
    #[arg(long, requires = "can_stop")]
    pub(crate) ignore_unavoidable: bool,
    /// Repeat the check until it succeeds, also while no broker is reachable
    #[arg(long)]
    pub(crate) wait: bool,
    /// Begin no further check after this time [default: no limit]
    #[arg(long, value_name = "SECONDS", requires = "wait", value_parser = crate::text::seconds::<u64>)]
    pub(crate) timeout: Option<u64>,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct UpArguments {
    /// Number of nodes; all are brokers, and the first three are also controllers [default: the
    /// existing nodes, or 3]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=99))]
    pub(crate) nodes: Option<u16>,
    /// Directory that holds one subdirectory per node
    #[arg(long, value_name = "DIR", default_value = "millrace-cluster")]
    pub(crate) data: PathBuf,
    /// First port to try; new nodes use free ports on 127.0.0.1 from here upwards
    #[arg(long, value_name = "PORT", default_value_t = DEFAULT_PORT)]
    pub(crate) port: u16,
    /// Override a setting on all nodes; may be repeated
    #[arg(long = "override", value_name = "NAME=VALUE", value_parser = parse_override)]
    pub(crate) overrides: Vec<(String, String)>,
}
