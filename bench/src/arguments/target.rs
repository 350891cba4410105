//! The command-line options that name the cluster and say how a run is made. Pure, but for reading
//! the files they name.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, anyhow};
use clap::Args;

use super::load::pair;
use crate::client::command_config::CommandConfig;
use crate::client::connector::Connector;
use crate::remote::coordinator::Workers;
use crate::remote::secret::Secret;
use crate::run::options::{Fault, RunOptions};
use crate::workload::units;

const DEFAULT_BOOTSTRAP: &str = "127.0.0.1:9092";

/// The client's TLS and SASL settings.
#[derive(Args, Clone, Debug)]
pub(crate) struct SecurityArguments {
    /// Properties file of a Java client: security.protocol, ssl.*, sasl.*
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// A client property that overrides the file; may be repeated
    #[arg(long, value_name = "NAME=VALUE", value_parser = pair)]
    command_property: Vec<(String, String)>,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct TargetArguments {
    /// Bootstrap servers [default: 127.0.0.1:9092]
    #[arg(long, visible_alias = "bootstrap-server", value_name = "HOST:PORT,...")]
    bootstrap: Option<String>,
    #[command(flatten)]
    pub(crate) security: SecurityArguments,
    /// Process ids of local brokers; their CPU, memory and disk usage is summed
    #[arg(long, value_name = "PID,...", value_delimiter = ',')]
    broker_pid: Vec<u32>,
    /// Prometheus endpoints of brokers on other machines; their CPU, memory and disk usage is summed
    #[arg(
        long,
        value_name = "HOST:PORT|URL,...",
        value_delimiter = ',',
        conflicts_with = "broker_pid"
    )]
    broker_metrics: Vec<String>,
    /// Generate the load on these workers (see `worker`) instead of in this process
    #[arg(
        long,
        value_name = "HOST:PORT,...",
        value_delimiter = ',',
        requires = "secret_file"
    )]
    workers: Vec<String>,
    /// A file with the secret that the workers were started with
    #[arg(long, value_name = "FILE", requires = "workers")]
    secret_file: Option<PathBuf>,
    /// Number of generator threads, on each worker if there are workers [default: one for each core]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=256))]
    threads: Option<u16>,
    /// Extend the warm-up by at most this time, until the rate and the brokers' memory are steady and their JVM's compiler is idle
    #[arg(long, value_name = "TIME", value_parser = units::duration)]
    until_steady: Option<Duration>,
    /// Write a report into this directory
    #[arg(long, value_name = "DIR")]
    report: Option<PathBuf>,
    /// Do not delete the topics that the run created
    #[arg(long)]
    keep_topics: bool,
    /// How long to retry an unavailable broker before giving up on it
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = units::duration)]
    give_up: Duration,
    /// Print one JSON object instead of text
    #[arg(long)]
    json: bool,
    /// Do not show progress during the run
    #[arg(long)]
    quiet: bool,
    /// Run a command at a given time during the load: '30s: kill -9 1234'
    #[arg(long, value_name = "TIME: COMMAND")]
    fault: Vec<Fault>,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct WorkerArguments {
    /// The address to listen on; 0.0.0.0:9650 accepts coordinators on other machines
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:9650")]
    pub(crate) listen: String,
    /// A file with a secret of at least 16 bytes, which a coordinator must also have
    #[arg(long, value_name = "FILE")]
    pub(crate) secret_file: PathBuf,
    #[command(flatten)]
    pub(crate) security: SecurityArguments,
    /// After each run, print this worker's counts and histograms as one line of JSON
    #[arg(long)]
    pub(crate) json: bool,
}

impl SecurityArguments {
    pub(crate) fn read(&self) -> Result<CommandConfig> {
        let read = CommandConfig::read(self.command_config.as_deref(), &self.command_property);
        read.map_err(|error| anyhow!("--command-config: {error:#}"))
    }
}

impl TargetArguments {
    /// The bootstrap servers come from the option, else from the driver file, else from the
    /// client's properties.
    pub(crate) fn options(
        &self,
        config: &CommandConfig,
        of_driver: Option<String>,
    ) -> Result<RunOptions> {
        let of_properties = config.properties.get("bootstrap.servers").cloned();
        let bootstrap = self.bootstrap.clone().or(of_driver).or(of_properties);
        let mut faults = self.fault.clone();
        faults.sort_by_key(|fault| fault.at);
        let secret = self.secret_file.as_deref().map(Secret::read).transpose()?;
        Ok(RunOptions {
            workers: secret.map(|secret| Workers {
                addresses: distinct(&self.workers),
                secret,
            }),
            connector: Connector {
                bootstrap: bootstrap.unwrap_or_else(|| DEFAULT_BOOTSTRAP.to_owned()),
                security: config.security.clone(),
            },
            threads: self.threads.map(usize::from),
            until_steady: self.until_steady,
            broker_pids: distinct(&self.broker_pid),
            broker_metrics: distinct(&self.broker_metrics),
            client_properties: config.properties.clone(),
            report: self.report.clone(),
            keep_topics: self.keep_topics,
            give_up: self.give_up,
            json: self.json,
            quiet: self.quiet,
            faults,
        })
    }
}

/// The values in their order, each once, so that nothing is counted twice.
fn distinct<T: Clone + PartialEq>(values: &[T]) -> Vec<T> {
    let mut distinct = Vec::new();
    for value in values {
        if !distinct.contains(value) {
            distinct.push(value.clone());
        }
    }
    distinct
}
