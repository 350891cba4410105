//! Adds a controller to the voters of the metadata quorum, or removes one. Shell.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use config::client_properties::{Properties, read_properties};
use protocol::messages::add_raft_voter_request::Listener;
use protocol::messages::{AddRaftVoterRequest, RemoveRaftVoterRequest};
use protocol::types::Uuid;

use crate::cluster::error::check_with_message;
use crate::cluster::{ANY, Cluster};
use crate::package;
use crate::text::{address, join, number};

/// How long the active controller waits for the new one to catch up.
const ADD_TIMEOUT_MS: i32 = 10_000;

/// A controller that is to become a voter.
#[derive(Debug)]
pub struct NewVoter {
    pub id: i32,
    pub directory_id: Uuid,
    pub listeners: Vec<Listener>,
}

impl NewVoter {
    /// From the controller's `server.properties`, and the `meta.properties` in its metadata log directory.
    pub fn from_properties(properties: &Properties) -> Result<Self> {
        let id = number(required(properties, "node.id")?)?;
        ensure!(
            list(required(properties, "process.roles")?).any(|role| role == "controller"),
            "process.roles does not contain controller"
        );
        let directory_id = directory_id(properties)?;
        let names = list(required(properties, "controller.listener.names")?);
        let listeners = names.map(|name| listener(properties, name));
        Ok(Self {
            id,
            directory_id,
            listeners: listeners.collect::<Result<_>>()?,
        })
    }

    /// The listeners as a list of `NAME://host:port`.
    pub fn endpoints(&self) -> String {
        join(self.listeners.iter().map(endpoint), ", ")
    }
}

impl Cluster {
    /// Returns when the new set of voters is committed. The controller must be running as an observer.
    pub fn add_voter(&mut self, voter: &NewVoter) -> Result<()> {
        let request = AddRaftVoterRequest {
            cluster_id: None,
            timeout_ms: ADD_TIMEOUT_MS,
            voter_id: voter.id,
            voter_directory_id: voter.directory_id,
            listeners: voter.listeners.clone(),
            ack_when_committed: true,
        };
        let response = self.call(ANY, &request)?;
        check_with_message(response.error_code, response.error_message)
    }

    /// The controller stays registered; see [`Self::unregister_former_voter`].
    pub fn remove_voter(&mut self, voter_id: i32, voter_directory_id: Uuid) -> Result<()> {
        let request = RemoveRaftVoterRequest {
            cluster_id: None,
            voter_id,
            voter_directory_id,
        };
        let response = self.call(ANY, &request)?;
        check_with_message(response.error_code, response.error_message)
    }
}

fn property<'a>(properties: &'a Properties, name: &str) -> Option<&'a str> {
    properties.get(name).map(|value| value.trim())
}

fn required<'a>(properties: &'a Properties, name: &str) -> Result<&'a str> {
    property(properties, name)
        .with_context(|| format!("{name} is not set in the controller's server.properties"))
}

fn list(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim)
}

pub fn parse_directory_id(text: &str) -> Result<Uuid> {
    let parsed = text.trim().parse().ok();
    parsed.with_context(|| format!("{text:?} is not a directory id"))
}

/// From `meta.properties` beside the controller's metadata log.
fn directory_id(properties: &Properties) -> Result<Uuid> {
    let first_of = |name| list(property(properties, name)?).next();
    let of_service = package::data_dir();
    let directory = property(properties, "metadata.log.dir")
        .or_else(|| first_of("log.dirs"))
        .or_else(|| first_of("log.dir"))
        .or(of_service)
        .context("neither metadata.log.dir nor log.dirs is set")?;
    let path = Path::new(directory).join("meta.properties");
    let meta_properties = read_properties(&path)?;
    let id = meta_properties.get("directory.id");
    parse_directory_id(id.with_context(|| format!("{} has no directory.id", path.display()))?)
}

/// The advertised address of a listener, or else the one that it listens on.
fn listener(properties: &Properties, name: &str) -> Result<Listener> {
    let has_name = |listener: &&str| {
        let parts = listener.split_once("://");
        parts.is_some_and(|(own_name, _)| own_name.eq_ignore_ascii_case(name))
    };
    let found = ["advertised.listeners", "listeners"]
        .into_iter()
        .filter_map(|setting| property(properties, setting))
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
