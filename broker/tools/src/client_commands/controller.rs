//! `millrace controller`. Shell.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use admin::cluster::denial::Access;
use admin::cluster::voters::{NewVoter, parse_directory_id};
use admin::cluster::{ANY, Cluster};
use admin::text::{address, join};
use admin::views::Table;
use anyhow::{Context as _, Result, ensure};
use clap::{Args, Subcommand};
use config::client_properties::read_properties;
use operations::health::{
    Controller, ControllerState, Quorum, Removal, check_quorum, check_removal,
};
use protocol::messages::add_raft_voter_request::Listener;
use serde_json::json;

use crate::client_commands::report::Output;
use crate::client_commands::{Action, RETRY_TIMEOUT};
use crate::output::warn;

#[derive(Debug, Subcommand)]
pub(crate) enum ControllerAction {
    /// List the voters and observers of the metadata quorum
    List,
    /// Make a running controller a voter
    Add(Add),
    /// Remove a controller from the voters, unless the others would have no majority
    Remove {
        /// The controller's node id
        id: i32,
        /// Also delete its registration, because it will not return
        #[arg(long)]
        unregister: bool,
    },
}

#[derive(Args, Debug)]
pub(crate) struct Add {
    /// The controller's node id
    #[arg(required_unless_present = "config", requires = "listener")]
    id: Option<i32>,
    /// The address at which the other nodes reach it; may be repeated, in the order of controller.listener.names
    #[arg(long, value_name = "NAME://HOST:PORT", value_parser = parse_listener)]
    listener: Vec<Listener>,
    /// Take the id and the listeners from its configuration file, on its own machine. Without -b or a profile,
    /// connect to the addresses in that file
    #[arg(short, long, value_name = "server.properties", conflicts_with_all = ["id", "listener"])]
    config: Option<PathBuf>,
}

impl ControllerAction {
    pub(super) fn node_file(&self) -> Option<&Path> {
        match self {
            Self::Add(arguments) => arguments.config.as_deref(),
            Self::List | Self::Remove { .. } => None,
        }
    }
}

impl Action for ControllerAction {
    fn needs(&self) -> Vec<Access> {
        match self {
            Self::List => vec![Access::cluster("Describe")],
            Self::Add(_) | Self::Remove { .. } => vec![Access::cluster("Alter")],
        }
    }

    /// The node of the file may still be starting.
    fn connect_timeout(&self) -> Duration {
        self.node_file().map_or(Duration::ZERO, |_| RETRY_TIMEOUT)
    }

    fn run(self, cluster: &mut Cluster, output: &mut Output) -> Result<()> {
        let quorum = check_quorum(cluster, ANY, &BTreeSet::new())?;
        let quorum = quorum
            .context("no controller leads the cluster; `millrace cluster status` shows more")?;
        match self {
            Self::List => {
                let rows = quorum.controllers.iter().map(|node| {
                    json!([
                        node.id,
                        node.state.name(),
                        node.lag,
                        node.silent_ms,
                        node.directory_id
                    ])
                });
                output.table(&Table::new(
                    &["node", "state", "lag", "silent_ms", "directory_id"],
                    rows,
                ))
            }
            Self::Add(arguments) => {
                let voter = arguments.voter(&quorum)?;
                cluster.add_voter(&voter)?;
                output.confirm(&format!(
                    "Added controller {} at {}.",
                    voter.id,
                    voter.endpoints()
                ))
            }
            Self::Remove { id, unregister } => {
                let voter = find_voter(&quorum, id)?;
                check_removal(cluster, &Removal::Voter(id))?;
                cluster.remove_voter(id, parse_directory_id(&voter.directory_id)?)?;
                if unregister {
                    let was_unregistered = cluster.unregister_controller_if_possible(id).with_context(|| {
                        format!("the voter was removed, but is still registered; retry with kafka-cluster.sh unregister-controller --id {id}")
                    })?;
                    if !was_unregistered {
                        warn(
                            "nothing was unregistered: the controller has no registration, or this cluster's version cannot delete one",
                        );
                    }
                }
                output.confirm(&format!("Removed controller {id} from the voters."))
            }
        }
    }
}

impl Add {
    fn voter(self, quorum: &Quorum) -> Result<NewVoter> {
        if let Some(path) = &self.config {
            let voter = NewVoter::from_properties(&read_properties(path)?)?;
            return check_is_no_voter(quorum, voter.id).map(|()| voter);
        }
        let id = self.id.context("name a node id or --config")?;
        check_is_no_voter(quorum, id)?;
        let observers = quorum.controllers.iter().filter(|node| node.id == id);
        let observer = observers.min_by_key(|node| node.silent_ms);
        let observer = observer.with_context(|| {
            format!("node {id} does not follow the metadata log: start it first")
        })?;
        Ok(NewVoter {
            id,
            directory_id: parse_directory_id(&observer.directory_id)?,
            listeners: self.listener,
        })
    }
}

fn voters(quorum: &Quorum) -> impl Iterator<Item = &Controller> {
    quorum
        .controllers
        .iter()
        .filter(|node| node.state != ControllerState::Observer)
}

fn check_is_no_voter(quorum: &Quorum, id: i32) -> Result<()> {
    ensure!(
        voters(quorum).all(|voter| voter.id != id),
        "node {id} is a voter already; if it has lost its disk, run `millrace controller remove {id}` first"
    );
    Ok(())
}

fn find_voter(quorum: &Quorum, id: i32) -> Result<&Controller> {
    voters(quorum)
        .find(|voter| voter.id == id)
        .with_context(|| {
            format!(
                "node {id} is not a voter; the voters are {}",
                join(voters(quorum).map(|voter| voter.id), ", ")
            )
        })
}

fn parse_listener(text: &str) -> Result<Listener> {
    let (name, _) = text
        .split_once("://")
        .context("expected a listener such as CONTROLLER://host:9093")?;
    let (host, port) = address(text)?;
    Ok(Listener {
        name: name.to_ascii_uppercase(),
        host,
        port,
    })
}
