//! `millrace cluster`: runs a local cluster, shows cluster status, reassigns partitions,
//! decommissions nodes, and recovers a lost quorum. Shell.

pub(crate) mod arguments;
pub(super) mod auto_balance;
mod balance;
mod decommission;
pub(super) mod describe;
mod local_node;
mod prepare;
pub(super) mod reassign;
mod recover_quorum;
pub(super) mod sizes;
pub(super) mod state;
mod status;
mod status_text;
mod up;

use std::process::ExitCode;
use std::time::Duration;

use self::arguments::ClusterCommand;
use crate::cluster::Cluster;
use crate::target::Target;

/// Exit code of `status` for an unhealthy cluster, or a node that must not be stopped.
const UNHEALTHY: u8 = 3;

/// Runs a `cluster` subcommand.
pub(super) fn run(command: &ClusterCommand) -> ExitCode {
    let done = match command {
        ClusterCommand::Up(arguments) => up::run(arguments).map(|()| 0),
        ClusterCommand::Status(arguments) => open(&arguments.cluster)
            .and_then(|mut cluster| status::run(&mut cluster, arguments))
            .map(|is_healthy| if is_healthy { 0 } else { UNHEALTHY }),
        ClusterCommand::Balance(arguments) => open(&arguments.cluster)
            .and_then(|mut cluster| balance::balance(&mut cluster, arguments))
            .map(|()| 0),
        ClusterCommand::ReplicationFactor(arguments) => open(&arguments.cluster)
            .and_then(|mut cluster| balance::change_replication_factor(&mut cluster, arguments))
            .map(|()| 0),
        ClusterCommand::Decommission(arguments) => open(&arguments.cluster)
            .and_then(|mut cluster| decommission::run(&mut cluster, arguments))
            .map(|()| 0),
        ClusterCommand::RecoverQuorum(arguments) => recover_quorum::run(arguments).map(|()| 0),
    };
    super::exit_code(done)
}

/// Creates a client without connecting. The commands do their own retries.
pub(super) fn open(target: &Target) -> anyhow::Result<Cluster> {
    target.open("millrace-cluster", Duration::ZERO)
}
