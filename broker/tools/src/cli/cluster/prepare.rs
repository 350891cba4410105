//! The directories of a local cluster, one per node, with its settings, data and log. Shell. New
//! directories are built in a staging directory and renamed into place when complete; those of a
//! new cluster appear atomically.

use std::fs;
use std::io;
use std::net::TcpListener;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use config::Settings;
use config::monitoring::HTTP_LISTENER;
use host::cores;
use host::random::random_source;
use metadata::uuid::random_id;
use quorum::format::meta_properties::MetaProperties;
use storage::durable_file;

use super::arguments::{DEFAULT_PORT, UpArguments};
use super::local_node::{LocalNode, new_nodes};
use crate::cli::arguments::{FormatArguments, StartArguments};
use crate::cli::storage::format;
use crate::cli::{Environment, configure};

/// Default number of nodes in a new cluster.
const NODES: u16 = 3;
const NODES_DIRECTORY: &str = "nodes";
const STAGING_DIRECTORY: &str = "nodes.unfinished";
const SETTINGS: &str = "server.properties";

/// A directory of a node.
#[derive(Clone, Debug)]
pub(super) struct NodeDirectory {
    pub(super) id: u16,
    path: PathBuf,
}

impl NodeDirectory {
    fn new(parent: &Path, id: u16) -> Self {
        let path = parent.join(id.to_string());
        Self { id, path }
    }

    pub(super) fn log(&self) -> PathBuf {
        self.path.join("log")
    }

    fn settings_file(&self) -> PathBuf {
        self.path.join(SETTINGS)
    }

    fn data(&self) -> String {
        self.path.join("data").display().to_string()
    }

    /// The arguments that start this node.
    pub(super) fn command(&self) -> [String; 4] {
        let file = self.settings_file().display().to_string();
        ["start".to_owned(), file, "--data".to_owned(), self.data()]
    }

    pub(super) fn settings(&self) -> anyhow::Result<Settings> {
        self.settings_with(&[])
    }

    pub(super) fn settings_with(&self, overrides: &[(String, String)]) -> anyhow::Result<Settings> {
        let arguments = StartArguments {
            file: Some(self.settings_file()),
            data: Some(self.data()),
            overrides: overrides.to_vec(),
            ..StartArguments::default()
        };
        let configured = configure(&arguments, Environment::Ignored);
        let (settings, _) = configured.with_context(|| self.path.display().to_string())?;
        Ok(settings)
    }

    fn node(&self) -> anyhow::Result<LocalNode> {
        let settings = self.settings()?;
        let port = |controller| {
            let mut listeners = settings.listeners.iter();
            let listener = listeners.find(|listener| listener.controller == controller);
            listener.map_or(0, |listener| listener.endpoint.port)
        };
        Ok(LocalNode {
            id: self.id,
            port: port(false),
            controller_port: port(true),
        })
    }

    fn write(&self, properties: &str) -> io::Result<()> {
        fs::create_dir_all(&self.path)?;
        durable_file::replace(&self.path, SETTINGS, properties.as_bytes())
    }
}

/// Returns the existing nodes, after creating new ones up to the requested number.
pub(super) fn nodes(arguments: &UpArguments) -> anyhow::Result<Vec<NodeDirectory>> {
    let parent = arguments.data.join(NODES_DIRECTORY);
    let existing = directories(&parent).with_context(|| parent.display().to_string())?;
    let count = existing.len();
    let wanted = match arguments.nodes {
        Some(wanted) => usize::from(wanted),
        None if existing.is_empty() => usize::from(NODES),
        None => count,
    };
    if wanted < count {
        bail!(
            "there are {count} nodes in {}: remove a node with `millrace cluster decommission`, then delete its directory",
            parent.display()
        );
    }
    let ids = (1..).filter(|id| existing.iter().all(|node| node.id != *id));
    let ids: Vec<u16> = ids.take(wanted - count).collect();
    if !ids.is_empty() {
        add(arguments, &existing, &ids)?;
    }
    let nodes = directories(&parent)?;
    add_missing_http_ports(&nodes, arguments.port)?;
    Ok(nodes)
}

/// Gives each node an HTTP port of its own. The node with the default client port gets the default HTTP port, if that is free.
fn add_missing_http_ports(nodes: &[NodeDirectory], first_port: u16) -> anyhow::Result<()> {
    let mut taken = taken_ports(nodes)?;
    for node in nodes {
        let settings = node.settings()?;
        if !settings.layers().is_given(HTTP_LISTENER) {
            let first = match &settings.monitoring.http {
                Some(default) if node.node()?.port == DEFAULT_PORT => default.port,
                Some(_) | None => first_port,
            };
            let port = free_ports(first, &taken, 1)?[0];
            taken.push(port);
            let properties = fs::read_to_string(node.settings_file())?;
            node.write(&format!(
                "{}\n{HTTP_LISTENER}=127.0.0.1:{port}\n",
                properties.trim_end()
            ))?;
        }
    }
    Ok(())
}

fn taken_ports(nodes: &[NodeDirectory]) -> anyhow::Result<Vec<u16>> {
    let mut ports = Vec::new();
    for directory in nodes {
        let node = directory.node()?;
        ports.extend([node.port, node.controller_port]);
        let settings = directory.settings()?;
        if settings.layers().is_given(HTTP_LISTENER) {
            ports.extend(settings.monitoring.http.as_ref().map(|http| http.port));
        }
    }
    Ok(ports)
}

fn directories(parent: &Path) -> io::Result<Vec<NodeDirectory>> {
    let entries = match fs::read_dir(parent) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut found = Vec::new();
    for entry in entries {
        let id = entry?
            .file_name()
            .to_str()
            .and_then(|name| name.parse().ok());
        found.extend(id.map(|id| NodeDirectory::new(parent, id)));
    }
    found.sort_unstable_by_key(|node| node.id);
    Ok(found)
}

/// Creates the initial nodes of a cluster, or additional nodes that join it.
fn add(arguments: &UpArguments, existing: &[NodeDirectory], ids: &[u16]) -> anyhow::Result<()> {
    let parent = arguments.data.join(NODES_DIRECTORY);
    let staging = arguments.data.join(STAGING_DIRECTORY);
    match fs::remove_dir_all(&staging) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error.into()),
        _ => fs::create_dir_all(&staging)?,
    }
    let mut all = existing
        .iter()
        .map(NodeDirectory::node)
        .collect::<anyhow::Result<Vec<_>>>()?;
    let taken = taken_ports(existing)?;
    let new = new_nodes(ids, &free_ports(arguments.port, &taken, 2 * ids.len())?);
    all.extend(&new);
    let mut random = random_source();
    let cluster_id = match existing.first() {
        Some(node) => {
            MetaProperties::load(&node.settings()?.metadata_dir)?.map(|meta| meta.cluster_id)
        }
        None => Some(random_id(&mut random).to_string()),
    };
    let initial = new
        .iter()
        .filter(|node| node.is_controller())
        .map(|node| node.as_initial_controller(random_id(&mut random)));
    let initial: Vec<_> = initial.collect();
    let is_new = existing.is_empty();
    let formatting = FormatArguments {
        cluster_id,
        initial_controllers: is_new.then(|| initial.join(",")),
        no_initial_controllers: !is_new,
        ..FormatArguments::default()
    };
    for node in &new {
        let directory = NodeDirectory::new(&staging, node.id);
        directory.write(&node.properties(&all, cores::count() as usize))?;
        format(&directory.settings()?, &formatting)?;
    }
    if is_new {
        fs::rename(&staging, &parent)?;
    } else {
        for id in ids {
            fs::rename(staging.join(id.to_string()), parent.join(id.to_string()))?;
        }
        fs::remove_dir(&staging)?;
    }
    Ok(durable_file::sync_directory(&arguments.data)?)
}

fn free_ports(first: u16, taken: &[u16], count: usize) -> anyhow::Result<Vec<u16>> {
    let is_free =
        |port: &u16| !taken.contains(port) && TcpListener::bind(("127.0.0.1", *port)).is_ok();
    let free: Vec<u16> = (first..=u16::MAX).filter(is_free).take(count).collect();
    if free.len() == count {
        Ok(free)
    } else {
        bail!("cannot find {count} free ports from {first} upwards")
    }
}
