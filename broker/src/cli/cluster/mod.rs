//! `millrace cluster`: runs a cluster on this machine, looks at one, takes nodes out, and recovers a lost quorum. Shell.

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
use crate::config::layers::Layers;
use crate::config::load::read_file;
use crate::config::properties;
use crate::security::outbound;

/// Something is missing.
const INCOMPLETE: u8 = 3;

/// Does what the command line says.
pub(super) fn run(command: &ClusterCommand) -> ExitCode {
    let done = match command {
        ClusterCommand::Up(arguments) => up::run(arguments).map(|()| 0),
        ClusterCommand::Status(arguments) => with_cluster(&arguments.cluster, async |admin| {
            let is_healthy = status::run(admin, arguments.json).await?;
            Ok(if is_healthy { 0 } else { INCOMPLETE })
        }),
        ClusterCommand::Decommission(arguments) => {
            with_cluster(&arguments.cluster, async |admin| {
                decommission::run(admin, arguments).await.map(|()| 0)
            })
        }
        ClusterCommand::RecoverQuorum(arguments) => recover_quorum::run(arguments).map(|()| 0),
    };
    match done {
        Ok(code) => ExitCode::from(code),
        Err(error) => super::complain(&format!("{error:#}"), super::FAILED),
    }
}

fn with_cluster(
    cluster: &ClusterArguments,
    work: impl AsyncFnOnce(Admin) -> anyhow::Result<u8>,
) -> anyhow::Result<u8> {
    let ring = Ring::new(&RING)?;
    let file = cluster
        .command_config
        .as_deref()
        .map(read_file)
        .transpose()?;
    let properties = properties::parse(&file.unwrap_or_default());
    let properties = Layers::of(properties.iter().map(|it| (&*it.name, &*it.value)));
    let admin = Admin::new(
        ring.clone(),
        &cluster.bootstrap_server,
        outbound::of_tool(&properties)?,
    )?;
    tasks::block_on(&ring, work(admin))
}
