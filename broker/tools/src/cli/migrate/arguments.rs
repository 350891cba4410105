//! Command-line arguments of `millrace migrate`. Pure.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use crate::cli::cluster::reassign::arguments::PaceArguments;
use crate::target::Target;

#[derive(Debug, Subcommand)]
pub(crate) enum MigrateCommand {
    /// Report what would block a migration or change with it, and print the server.properties of the Millrace nodes;
    /// changes nothing in the cluster
    #[command(
        after_help = "Exit codes: 0 nothing blocks, 1 request failed, 2 invalid usage, 3 something blocks."
    )]
    Check(CheckArguments),
    /// Move all partitions to the Millrace brokers that have joined the cluster, or back; safe to interrupt and rerun
    Run(RunArguments),
}

#[derive(Args, Clone, Debug)]
pub(crate) struct CheckArguments {
    #[command(flatten)]
    pub(crate) cluster: Target,
    /// Write the properties files to this directory instead of printing them
    #[arg(long, value_name = "DIR")]
    pub(crate) output: Option<PathBuf>,
    /// Print one JSON object per line
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct RunArguments {
    #[command(flatten)]
    pub(crate) cluster: Target,
    #[command(flatten)]
    pub(crate) target: TargetArguments,
    #[command(flatten)]
    pub(crate) pace: PaceArguments,
    /// Show what each target broker would receive, and change nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Cancel every reassignment to the target brokers, whoever started it, and remove the throttles of earlier runs
    #[arg(long, conflicts_with = "dry_run")]
    pub(crate) cancel: bool,
    /// Print one JSON object per line
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Args, Clone, Debug, Default)]
pub(crate) struct TargetArguments {
    /// Move the partitions to the Apache Kafka brokers
    #[arg(long)]
    pub(crate) back: bool,
    /// Move the partitions to these brokers [default: all Millrace brokers]
    #[arg(
        long,
        value_name = "ID,...",
        value_delimiter = ',',
        conflicts_with = "back"
    )]
    pub(crate) to: Vec<i32>,
    /// Move a partition even if its replicas will be in fewer racks
    #[arg(long)]
    pub(crate) allow_fewer_racks: bool,
}
