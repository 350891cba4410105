//! The options that select the cluster and the client's credentials. Shell.

mod node_addresses;
pub(crate) mod profile;
pub(crate) mod profile_store;

use std::path::{Path, PathBuf};
use std::time::Duration;

use admin::cluster::{Cluster, ConnectOptions};
use anyhow::{Context as _, Result};
use clap::Args;
use config::Settings;
use config::client_properties::{Properties, complete, read_properties, to_layers};
use config::listeners::SecurityProtocol;
use config::load::process_environment;
use config::problem::ConfigError;
use security::outbound;

use self::node_addresses::Servers;
use self::profile::{Choice, REGISTRY_URL, SERVERS};
use self::profile_store::ProfileStore;
use crate::output::warn;
use crate::text::pair;

/// The client property that holds the name of the profile in use.
pub(crate) const PROFILE_PROPERTY: &str = "millrace.profile";
const DEFAULT_SERVER: &str = "127.0.0.1:9092";

#[derive(Args, Debug, Clone)]
pub(crate) struct Target {
    #[command(flatten)]
    options: ClientOptions,
    /// Take the address and credentials from this profile [default: `MILLRACE_PROFILE`, or the current profile]
    #[arg(long, global = true, value_name = "NAME")]
    profile: Option<String>,
    /// Kafka's scripts never use a profile: their command lines mean the same everywhere.
    #[arg(skip)]
    is_script: bool,
    /// The configuration file of a node, whose addresses apply if neither an option nor a profile has any.
    #[arg(skip)]
    node_file: Option<NodeFile>,
}

/// Reads the settings of the node that has a configuration file.
pub(crate) type LoadSettings = fn(&Path) -> Result<Settings, ConfigError>;

#[derive(Debug, Clone)]
struct NodeFile {
    path: PathBuf,
    load: LoadSettings,
}

/// The options that become client properties.
#[derive(Args, Debug, Clone)]
pub(crate) struct ClientOptions {
    /// Brokers to connect to [default: the profile's, or 127.0.0.1:9092]
    #[arg(short, long, global = true, value_name = "HOST:PORT,...")]
    bootstrap_server: Option<String>,
    /// Properties file of a Java client: security.protocol, ssl.*, sasl.*
    #[arg(long, global = true, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// A client property; more may follow it, and the option may be repeated
    #[arg(long, global = true, value_name = "NAME=VALUE", value_parser = pair)]
    command_property: Vec<(String, String)>,
}

impl ClientOptions {
    /// The file's properties, overridden by those on the command line.
    pub(crate) fn properties(&self) -> Result<Properties> {
        let file = self.command_config.as_deref();
        let mut properties = file.map(read_properties).transpose()?.unwrap_or_default();
        properties.extend(self.command_property.iter().cloned());
        if let Some(servers) = &self.bootstrap_server {
            properties.insert(SERVERS.to_owned(), servers.clone());
        }
        Ok(properties)
    }
}

impl Target {
    /// The target of one of Kafka's scripts, which parse these options in Kafka's forms.
    pub(crate) fn of_script(
        bootstrap_server: Option<String>,
        command_config: Option<PathBuf>,
        command_property: Vec<(String, String)>,
    ) -> Self {
        Self {
            options: ClientOptions {
                bootstrap_server,
                command_config,
                command_property,
            },
            profile: None,
            is_script: true,
            node_file: None,
        }
    }

    pub(crate) fn set_schema_registry(&mut self, url: &str) {
        let property = (REGISTRY_URL.to_owned(), url.to_owned());
        self.options.command_property.push(property);
    }

    pub(crate) fn set_node_file(&mut self, file: Option<&Path>, load: LoadSettings) {
        self.node_file = file.map(|path| NodeFile {
            path: path.to_owned(),
            load,
        });
    }

    /// The node's file can be one that only Apache Kafka accepts, so a failure to load it is only a warning.
    fn servers(&self, properties: &Properties) -> Result<Servers> {
        let given = properties.get(SERVERS).map(String::as_str);
        if let (None, Some(file)) = (given, &self.node_file) {
            match servers_in(file, properties) {
                Ok(servers) => return Ok(servers),
                Err(error) => warn(&format!(
                    "connecting to {DEFAULT_SERVER}, because the addresses in {} cannot be used: {error}",
                    file.path.display()
                )),
            }
        }
        Ok(Servers {
            addresses: profile::parse_servers(given.unwrap_or(DEFAULT_SERVER))?,
            are_controllers: false,
        })
    }

    /// The properties of the command line, over those of the profile if one applies.
    fn properties(&self) -> Result<Properties> {
        let given = self.options.properties()?;
        let name = match profile::choose(self.profile.as_deref(), &given) {
            Choice::Named(name) => Some(name.to_owned()),
            Choice::Default if !self.is_script => ProfileStore::default_name()?,
            Choice::Default | Choice::None => None,
        };
        let Some(name) = name else {
            return Ok(given);
        };
        let stored = ProfileStore::locate()?.read(&name)?;
        let mut properties = profile::overlay(&name, stored, given)?;
        properties.insert(PROFILE_PROPERTY.to_owned(), name);
        Ok(properties)
    }

    /// Creates the client. `retry_timeout` is how long retriable errors are retried.
    pub(crate) fn open(&self, client_id: &str, retry_timeout: Duration) -> Result<Cluster> {
        let properties = self.properties()?;
        let properties = complete(properties, &process_environment())?;
        let servers = self.servers(&properties)?;
        let route = ConnectOptions {
            servers: servers.addresses,
            security: outbound::of_tool(&to_layers(&properties))?,
            client_id: properties
                .get("client.id")
                .map_or(client_id, String::as_str)
                .to_owned(),
            local_addresses: Vec::new(),
        };
        let mut cluster = Cluster::new(route, retry_timeout)?;
        cluster.properties = properties;
        if servers.are_controllers {
            cluster.connect_to_controllers()?;
        }
        Ok(cluster)
    }
}

fn servers_in(file: &NodeFile, properties: &Properties) -> Result<Servers> {
    let name = properties.get("security.protocol");
    let protocol = name.and_then(|name| SecurityProtocol::parse(name.trim()));
    let protocol = protocol.unwrap_or(SecurityProtocol::Plaintext);
    node_addresses::of(&(file.load)(&file.path)?, protocol).with_context(|| {
        format!(
            "none has the client's security.protocol, {}",
            protocol.name()
        )
    })
}
