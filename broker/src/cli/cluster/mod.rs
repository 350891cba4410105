//! `millrace cluster`: runs a local cluster, shows cluster status, decommissions nodes, and
//! recovers a lost quorum. Shell.

mod admin;
pub(crate) mod arguments;
mod decommission;
mod local_node;
mod look;
mod picture;
mod plan;
mod prepare;
mod recover_quorum;
mod status;
mod up;

use std::process::ExitCode;

use runtime::ring::Ring;
use runtime::tasks;

use self::admin::{Admin, RING};
use self::arguments::{ClusterArguments, ClusterCommand};

/// Exit code of `status` for an unhealthy cluster.
const UNHEALTHY: u8 = 3;

/// Runs a `cluster` subcommand.
pub(super) fn run(command: &ClusterCommand) -> ExitCode {
    let done = match command {
        ClusterCommand::Up(arguments) => up::run(arguments).map(|()| 0),
        ClusterCommand::Status(arguments) => with_cluster(&arguments.cluster, async |admin| {
            let is_healthy = status::run(admin, arguments.json).await?;
            Ok(if is_healthy { 0 } else { UNHEALTHY })
        }),
        ClusterCommand::Decommission(arguments) => {
            with_cluster(&arguments.cluster, async |admin| {
                decommission::run(admin, arguments).await.map(|()| 0)
            })
        }
        ClusterCommand::RecoverQuorum(arguments) => recover_quorum::run(arguments).map(|()| 0),
    };
    super::exit_code(done)
}

fn with_cluster(
    cluster: &ClusterArguments,
    work: impl AsyncFnOnce(Admin) -> anyhow::Result<u8>,
) -> anyhow::Result<u8> {
    let ring = Ring::new(&RING)?;
    let file = cluster
        .command_config
        .as_deref()
        .map(super::PROPERTY_READER.file)
        .transpose()?;

    let admin = Admin::new(
        ring.clone(),
        &cluster.bootstrap_server,
        (super::PROPERTY_READER.security)(&file.unwrap_or_default())?,
    )?;
    tasks::block_on(&ring, work(admin))
}
