//! `kafka-metadata-quorum add-controller` and `remove-controller`. Shell.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use config::client_properties::read_properties;
use protocol::messages::add_raft_voter_request::{AddRaftVoterRequest, Listener};
use protocol::messages::remove_raft_voter_request::RemoveRaftVoterRequest;
use protocol::types::Uuid;

use crate::cluster::error::check_with_message;
use crate::cluster::{ANY, Cluster};
use crate::text::{address, join, number};

/// How long the active controller waits for the new one to catch up.
const ADD_TIMEOUT_MS: i32 = 10_000;

/// `--command-config` is the `server.properties` of the new controller.
#[derive(Args, Debug)]
pub(super) struct AddController {
    #[arg(long)]
    dry_run: bool,
}

#[derive(Args, Debug)]
pub(super) struct RemoveController {
    #[arg(short = 'i', long)]
    controller_id: i32,
    #[arg(short = 'd', long, allow_hyphen_values = true)]
    controller_directory_id: String,
    #[arg(long)]
    unregister: bool,
    #[arg(long)]
    dry_run: bool,
}

impl AddController {
    pub(super) fn run(self, cluster: &mut Cluster) -> Result<()> {
        let voter_id: i32 = number(required(cluster, "node.id")?)?;
        ensure!(
            list(required(cluster, "process.roles")?).any(|role| role == "controller"),
            "process.roles does not contain controller"
        );
        let voter_directory_id = directory_id(cluster)?;
        let names = list(required(cluster, "controller.listener.names")?);
        let listeners = names.map(|name| listener(cluster, name));
        let listeners = listeners.collect::<Result<Vec<_>>>()?;
        let endpoints = join(listeners.iter().map(endpoint), ", ");
        if !self.dry_run {
            let request = AddRaftVoterRequest {
                cluster_id: None,
                timeout_ms: ADD_TIMEOUT_MS,
                voter_id,
                voter_directory_id,
                listeners,
                ack_when_committed: true,
            };
            let response = cluster.call(ANY, &request)?;
            check_with_message(response.error_code, response.error_message)?;
        }
        let action = if self.dry_run {
            "DRY RUN of adding"
        } else {
            "Added"
        };
        outln!(
            "{action} controller {voter_id} with directory id {voter_directory_id} and endpoints: {endpoints}"
        );
        Ok(())
    }
}

impl RemoveController {
    pub(super) fn run(self, cluster: &mut Cluster) -> Result<()> {
        let voter_id = self.controller_id;
        let voter_directory_id = uuid(&self.controller_directory_id)?;
        if !self.dry_run {
            let request = RemoveRaftVoterRequest {
                cluster_id: None,
                voter_id,
                voter_directory_id,
            };
            let response = cluster.call(ANY, &request)?;
            check_with_message(response.error_code, response.error_message)?;
        }
        let action = if self.dry_run {
            "DRY RUN of removing"
        } else {
            "Removed"
        };
        // Kafka's tool prints two spaces here.
        outln!("{action}  KRaft controller {voter_id} with directory id {voter_directory_id}");
        match (self.unregister, self.dry_run) {
            (false, _) => {}
            (true, true) => outln!("DRY RUN of unregistering KRaft controller {voter_id}"),
            (true, false) => {
                cluster.unregister_former_voter(voter_id).with_context(|| {
                    format!("the voter was removed, but is still registered; retry with kafka-cluster unregister-controller --id {voter_id}")
                })?;
                outln!("Unregistered KRaft controller {voter_id}");
            }
        }
        Ok(())
    }
}

fn required<'a>(cluster: &'a Cluster, name: &str) -> Result<&'a str> {
    cluster.property(name).with_context(|| {
        format!("{name} is not set: --command-config must be the controller's server.properties")
    })
}

fn list(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim)
}

fn uuid(text: &str) -> Result<Uuid> {
    let parsed = text.trim().parse().ok();
    parsed.with_context(|| format!("{text:?} is not a directory id"))
}

/// From `meta.properties` beside the controller's metadata log.
fn directory_id(cluster: &Cluster) -> Result<Uuid> {
    let first_log_dir = || list(cluster.property("log.dirs")?).next();
    let directory = (cluster.property("metadata.log.dir"))
        .or_else(first_log_dir)
        .context("neither metadata.log.dir nor log.dirs is set")?;
    let path = Path::new(directory).join("meta.properties");
    let properties = read_properties(&path)?;
    let id = properties.get("directory.id");
    uuid(id.with_context(|| format!("{} has no directory.id", path.display()))?)
}

/// The advertised address of a listener, or else the one that it listens on.
fn listener(cluster: &Cluster, name: &str) -> Result<Listener> {
    let has_name = |listener: &&str| {
        let parts = listener.split_once("://");
        parts.is_some_and(|(own_name, _)| own_name.eq_ignore_ascii_case(name))
    };
    let found = ["advertised.listeners", "listeners"]
        .into_iter()
        .filter_map(|setting| cluster.property(setting))
        .flat_map(list)
        .find(has_name);
    let (host, port) = address(found.with_context(|| format!("listeners has no {name}"))?)?;
    Ok(Listener {
        name: name.to_ascii_uppercase(),
        host,
        port,
    })
}

fn endpoint(Listener { name, host, port }: &Listener) -> String {
    if host.contains(':') {
        format!("{name}://[{host}]:{port}")
    } else {
        format!("{name}://{host}:{port}")
    }
}
