//! The options that select the cluster and the client's credentials. Shell.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use clap::Args;
use config::client_properties::{complete, read_properties, to_layers};
use config::load::process_environment;
use security::outbound;

use crate::cluster::{Cluster, ConnectOptions};
use crate::text::{address, pair};

#[derive(Args, Debug, Clone)]
pub(crate) struct Target {
    /// Brokers to connect to [default: 127.0.0.1:9092]
    #[arg(short, long, global = true, value_name = "HOST:PORT,...")]
    bootstrap_server: Option<String>,
    /// Properties file of a Java client: security.protocol, ssl.*, sasl.*
    #[arg(long, global = true, value_name = "FILE", aliases = ["producer.config", "consumer.config", "admin.config"])]
    command_config: Option<PathBuf>,
    /// A client property; may be repeated
    #[arg(long, global = true, value_name = "NAME=VALUE", value_parser = pair, aliases = ["producer-property", "consumer-property", "producer-props"])]
    command_property: Vec<(String, String)>,
}

impl Target {
    /// The target of one of Kafka's scripts, which parse these options in Kafka's forms.
    pub(crate) fn of_script(
        bootstrap_server: Option<String>,
        command_config: Option<PathBuf>,
        command_property: Vec<(String, String)>,
    ) -> Self {
        Self {
            bootstrap_server,
            command_config,
            command_property,
        }
    }

    /// Creates the client. `retry_timeout` is how long retriable errors are retried.
    pub(crate) fn open(&self, client_id: &str, retry_timeout: Duration) -> Result<Cluster> {
        let mut properties = self
            .command_config
            .as_deref()
            .map(read_properties)
            .transpose()?
            .unwrap_or_default();
        properties.extend(self.command_property.iter().cloned());
        let properties = complete(properties, &process_environment())?;
        let servers = self
            .bootstrap_server
            .as_ref()
            .or_else(|| properties.get("bootstrap.servers"));
        let servers = servers
            .map_or("127.0.0.1:9092", String::as_str)
            .split(',')
            .filter(|server| !server.trim().is_empty());
        let route = ConnectOptions {
            servers: servers.map(address).collect::<Result<_>>()?,
            security: outbound::of_tool(&to_layers(&properties))?,
            client_id: properties
                .get("client.id")
                .map_or(client_id, String::as_str)
                .to_owned(),
            local_addresses: Vec::new(),
        };
        let mut cluster = Cluster::new(route, retry_timeout)?;
        cluster.properties = properties;
        Ok(cluster)
    }
}
