//! `millrace cluster`: runs a local cluster, shows cluster status, decommissions nodes, and
//! recovers a lost quorum. Shell.

pub(crate) mod arguments;
mod decommission;
pub(super) mod describe;
mod local_node;
mod prepare;
pub(super) mod reassign;
mod recover_quorum;
pub(super) mod sizes;
pub(super) mod state;
mod status;
mod up;

use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context as _;
use client::Security;
use config::address::RawAddress;
use config::client_properties::{complete, read_properties, to_layers};
use config::load::process_environment;
use security::outbound;

use self::arguments::{ClusterArguments, ClusterCommand};
use crate::cluster::{Cluster, ConnectOptions};

/// Exit code of `status` for an unhealthy cluster.
const UNHEALTHY: u8 = 3;

/// Runs a `cluster` subcommand.
pub(super) fn run(command: &ClusterCommand) -> ExitCode {
    let done = match command {
        ClusterCommand::Up(arguments) => up::run(arguments).map(|()| 0),
        ClusterCommand::Status(arguments) => open(&arguments.cluster)
            .and_then(|mut cluster| status::run(&mut cluster, arguments.json))
            .map(|is_healthy| if is_healthy { 0 } else { UNHEALTHY }),
        ClusterCommand::Decommission(arguments) => open(&arguments.cluster)
            .and_then(|mut cluster| decommission::run(&mut cluster, arguments))
            .map(|()| 0),
        ClusterCommand::RecoverQuorum(arguments) => recover_quorum::run(arguments).map(|()| 0),
    };
    super::exit_code(done)
}

pub(super) fn open(arguments: &ClusterArguments) -> anyhow::Result<Cluster> {
    let file = arguments.command_config.as_deref();
    let properties = file.map(read_properties).transpose()?.unwrap_or_default();
    let properties = complete(properties, &process_environment())?;
    let security = outbound::of_tool(&to_layers(&properties))?;
    new_client(&arguments.bootstrap_server, security)
}

/// Creates a client without connecting. `servers` is `host:port,...`. The commands do their own retries.
fn new_client(servers: &str, security: Security) -> anyhow::Result<Cluster> {
    let route = ConnectOptions {
        servers: parse_servers(servers).context("--bootstrap-server: expected host:port,...")?,
        security,
        client_id: "millrace-cluster".to_owned(),
        local_addresses: Vec::new(),
    };
    Cluster::new(route, Duration::ZERO)
}

fn parse_servers(list: &str) -> Option<Vec<(String, u16)>> {
    let mut servers = Vec::new();
    for text in list
        .split(',')
        .map(str::trim)
        .filter(|text| !text.is_empty())
    {
        let address = RawAddress::split(text)?;
        let host = Some(address.lenient_host()).filter(|host| !host.is_empty())?;
        servers.push((host.to_owned(), address.port.parse().ok()?));
    }
    (!servers.is_empty()).then_some(servers)
}
