//! `millrace cluster`: runs a local cluster, shows cluster status, reassigns partitions,
//! decommissions nodes, puts brokers in maintenance, collects a support bundle, and recovers a lost quorum. Shell.

pub(crate) mod arguments;
mod balance;
mod bundle;
mod decommission;
mod local_node;
mod maintenance;
mod prepare;
pub(super) mod reassign;
mod recover_quorum;
mod status;
mod status_text;
mod up;

use std::process::ExitCode;
use std::time::Duration;

use admin::cluster::Cluster;
use admin::cluster::denial::Access;
use admin::cluster::error::is_denial;
use operations::describe::describe_assignments;

use self::arguments::ClusterCommand;
use crate::target::Target;

/// Exit code of `status` for an unhealthy cluster, or a node that must not be stopped.
const UNHEALTHY: u8 = 3;

/// Runs a `cluster` subcommand.
pub(super) fn run(command: &ClusterCommand) -> ExitCode {
    let done = match command {
        ClusterCommand::Up(arguments) => up::run(arguments).map(|()| 0),
        ClusterCommand::Status(arguments) => {
            let needed = [Access::cluster("Describe")];
            with_cluster(&arguments.cluster, &needed, |cluster| {
                status::run(cluster, arguments)
            })
            .map(|is_healthy| if is_healthy { 0 } else { UNHEALTHY })
        }
        ClusterCommand::Balance(arguments) => reassigning(&arguments.cluster, |cluster| {
            balance::balance(cluster, arguments)
        }),
        ClusterCommand::ReplicationFactor(arguments) => {
            reassigning(&arguments.cluster, |cluster| {
                balance::change_replication_factor(cluster, arguments)
            })
        }
        ClusterCommand::Decommission(arguments) => reassigning(&arguments.cluster, |cluster| {
            decommission::run(cluster, arguments)
        }),
        ClusterCommand::Maintenance(command) => maintenance::run(command),
        ClusterCommand::Bundle(arguments) => with_cluster(&arguments.cluster, &[], |cluster| {
            bundle::run(cluster, arguments)
        }),
        ClusterCommand::RecoverQuorum(arguments) => recover_quorum::run(arguments).map(|()| 0),
    };
    super::exit_code(done)
}

/// Runs a command with a client that is not connected yet, and names what is missing among `needed` if it is denied. The
/// commands do their own retries.
pub(super) fn with_cluster<T>(
    target: &Target,
    needed: &[Access],
    command: impl FnOnce(&mut Cluster) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let mut cluster = target.open("millrace-cluster", Duration::ZERO)?;
    command(&mut cluster).map_err(|error| cluster.explain_denial(error, needed))
}

/// Runs a command that reassigns partitions and sets throttles, and returns its exit code.
pub(super) fn reassigning(
    target: &Target,
    command: impl FnOnce(&mut Cluster) -> anyhow::Result<()>,
) -> anyhow::Result<u8> {
    let needed = [
        Access::cluster("Alter"),
        Access::cluster("DescribeConfigs"),
        Access::cluster("AlterConfigs"),
        Access::every_topic("DescribeConfigs"),
        Access::every_topic("AlterConfigs"),
    ];
    with_cluster(target, &needed, |cluster| {
        let done = command(cluster);
        // All operations on the cluster are denied with one error code, so this finds out whether it was Describe.
        if done.as_ref().is_err_and(is_denial)
            && let Some(denial) = describe_assignments(cluster).err().filter(is_denial)
        {
            return Err(cluster.explain_denial(denial, &[Access::cluster("Describe")]));
        }
        done.map(|()| 0)
    })
}
