//! Command-line arguments and their help texts. Pure: strings in, a command out.

use std::path::PathBuf;

use crate::client_commands::arguments::{ClientCommand, ConfigCommand};
use clap::{Args, Parser, Subcommand};
use config::load::Override;

use super::check::arguments::{CheckArguments, TuneArguments};
use super::cluster::arguments::ClusterCommand;
use super::generate::GenerateCommand;
use super::kubernetes::KubernetesCommand;
use super::log::arguments::LogCommand;
use super::migrate::arguments::MigrateCommand;

/// The whole command line.
#[derive(Debug, Parser)]
#[command(
    name = "millrace",
    version,
    about = "Millrace, a Kafka-compatible broker: one process, durable by default, no JVM.",
    long_about = "Millrace, a Kafka-compatible broker: one process, durable by default, no JVM.\n\n\
                  Without arguments it starts a broker on 127.0.0.1:9092 that keeps its data in \
                  ./millrace-data. The data is kept across restarts.",
    after_help = "Examples:\n  \
        millrace                                       start a broker with the defaults\n  \
        millrace start --listen 0.0.0.0:9092 --data /var/lib/millrace\n  \
        millrace start server.properties --override num.partitions=6\n  \
        KAFKA_NUM_PARTITIONS=6 millrace start          as in Kafka's container images\n  \
        millrace config server.properties              validate a file, show effective values\n  \
        millrace config --doc                          describe every setting\n  \
        millrace log verify DIR                        check all files of a data directory\n\n\
        Precedence, highest first: flags and --override, environment (KAFKA_*, \
        MILLRACE_*), the file\ngiven, /mnt/shared/config/server.properties, --default, the default.\n\n\
        Exit codes: 0 clean shutdown, 1 runtime failure, 2 invalid usage or configuration.",
    args_conflicts_with_subcommands = true,
    infer_subcommands = false
)]
pub(crate) struct CommandLine {
    #[command(subcommand)]
    pub(crate) command: Option<Command>,
    #[command(flatten)]
    pub(crate) start: StartArguments,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Start a broker (the default command)
    Start(StartArguments),
    /// Validate a configuration and print its effective values; get and set the configs of a
    /// running cluster
    Config(ConfigArguments),
    /// Run a local cluster, show cluster status, balance partitions, maintain or decommission a node, collect a
    /// support bundle, or recover the quorum
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Check a running Apache Kafka cluster, and move its partitions to Millrace brokers or back
    #[command(subcommand)]
    Migrate(MigrateCommand),
    /// Dump, verify and repair log files without a running broker
    #[command(subcommand)]
    Log(LogCommand),
    /// Format a node's log directories, or show their cluster and node ids
    #[command(subcommand)]
    Storage(StorageCommand),
    #[command(flatten)]
    Client(ClientCommand),
    /// Check this machine's limits, clock, disk and network settings; exits with 3 if there are
    /// recommendations. With --disk, measure a disk
    Check(CheckArguments),
    /// Show, apply or persist recommended kernel settings
    Tune(TuneArguments),
    /// Generate shell completions, man pages and the kafka-*.sh scripts
    #[command(subcommand)]
    Generate(GenerateCommand),
    /// Prepare a pod of the Helm chart: discover its cluster, zone and load balancer
    #[command(subcommand)]
    Kubernetes(KubernetesCommand),
    /// Print the version
    Version,
}

#[derive(Args, Clone, Debug, Default)]
pub(crate) struct StartArguments {
    /// Configuration file in Kafka's format
    #[arg(value_name = "server.properties")]
    pub(crate) file: Option<PathBuf>,
    /// Override a setting; may be repeated, and the last value wins
    #[arg(long = "override", value_name = "NAME=VALUE", value_parser = parse_override)]
    pub(crate) overrides: Vec<(String, String)>,
    /// Set a default that applies only if no other source, including the file, has a value; may be
    /// repeated
    #[arg(long = "default", value_name = "NAME=VALUE", value_parser = parse_override)]
    pub(crate) defaults: Vec<(String, String)>,
    /// Number of shards, the threads that own partitions and connections [default: one per core]
    #[arg(long, value_name = "N")]
    pub(crate) shards: Option<String>,
    /// Data directory [default: ./millrace-data]
    #[arg(long, value_name = "DIR")]
    pub(crate) data: Option<String>,
    /// Address to listen on; `:PORT` is every interface, port 0 any free one [default: 127.0.0.1:9092]
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) listen: Option<String>,
    /// Address to advertise to clients [default: the listen address]
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) advertise: Option<String>,
    /// Log filter: a level, or target=level pairs [default: info]
    #[arg(long, value_name = "FILTER")]
    pub(crate) log_level: Option<String>,
    /// Log format: text or json [default: text]
    #[arg(long, value_name = "FORM")]
    pub(crate) log_format: Option<String>,
}

#[derive(Args, Clone, Debug, Default)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct ConfigArguments {
    #[command(subcommand)]
    pub(crate) running: Option<ConfigCommand>,
    #[command(flatten)]
    pub(crate) start: StartArguments,
    /// Print every setting, including those at their defaults
    #[arg(long)]
    pub(crate) all: bool,
    /// Print every setting as JSON
    #[arg(long, conflicts_with = "doc")]
    pub(crate) json: bool,
    /// Print the configuration reference: type, default, valid values and description
    #[arg(long)]
    pub(crate) doc: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum StorageCommand {
    /// Format a node's log directories and set the initial controllers of a new cluster
    Format(FormatArguments),
    /// For startup scripts: format a standalone node whose log directories are all empty, and fail if
    /// the node is still not formatted. Takes the arguments of `start`
    #[command(
        after_help = "An empty directory may be a disk that is not mounted, so run this only where a node is known to be new, or its volumes cannot be missing."
    )]
    FormatIfNew(FormatIfNewArguments),
    /// Show the cluster, node and directory ids of the log directories
    Info {
        /// Configuration file of the node
        #[arg(short, long, value_name = "server.properties")]
        config: Option<PathBuf>,
    },
    /// Print a random UUID for use as a cluster id
    RandomUuid,
    #[command(flatten)]
    Release(crate::kafka_scripts::releases::ReleaseCommand),
}

#[derive(Args, Clone, Debug)]
pub(crate) struct FormatIfNewArguments {
    #[command(flatten)]
    pub(crate) start: StartArguments,
    /// Also format any other node that has a cluster.id. A controller of a dynamic quorum then joins
    /// its bootstrap servers
    #[arg(long)]
    pub(crate) any_with_cluster_id: bool,
}

/// The options of `kafka-storage.sh format`.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct FormatArguments {
    /// Configuration file of the node
    #[arg(short, long, value_name = "server.properties")]
    pub(crate) config: Option<PathBuf>,
    /// Cluster id, the same on all nodes [default for a standalone node: a random id]
    #[arg(short = 't', long, value_name = "ID")]
    pub(crate) cluster_id: Option<String>,
    /// Skip directories that are already formatted with other options
    #[arg(short = 'g', long)]
    pub(crate) ignore_formatted: bool,
    /// Format the node as the only initial controller of a new cluster
    #[arg(short, long, conflicts_with_all = ["no_initial_controllers", "initial_controllers"])]
    pub(crate) standalone: bool,
    /// Format the node to join an existing cluster
    #[arg(short = 'N', long, conflicts_with = "initial_controllers")]
    pub(crate) no_initial_controllers: bool,
    /// Initial controllers of a new cluster, as id@host:port:directory-id,...; use the same list on
    /// all of them
    #[arg(short = 'I', long, value_name = "LIST")]
    pub(crate) initial_controllers: Option<String>,
    /// Apache Kafka release whose feature levels a new cluster starts with, such as 3.9 [default:
    /// the latest]
    #[arg(short, long, value_name = "VERSION")]
    pub(crate) release_version: Option<String>,
    /// Initial level of a feature in a new cluster; may be repeated
    #[arg(short, long, value_name = "NAME=LEVEL", value_parser = parse_level)]
    pub(crate) feature: Vec<(String, i16)>,
    /// SCRAM credential to add to a new cluster, as SCRAM-SHA-256=[name=alice,password=secret]; may
    /// be repeated
    #[arg(short = 'S', long, value_name = "CREDENTIAL")]
    pub(crate) add_scram: Vec<String>,
    /// SCRAM credentials to add to a new cluster, as SCRAM-SHA-512=DIR: each file is named after a user
    /// and contains the password; may be repeated
    #[arg(long, value_name = "MECHANISM=DIR", value_parser = crate::text::pair)]
    pub(crate) add_scram_from: Vec<(String, String)>,
    /// Override a setting, as for `start`; may be repeated
    #[arg(long = "override", value_name = "NAME=VALUE", value_parser = parse_override)]
    pub(crate) overrides: Vec<(String, String)>,
}

impl StartArguments {
    /// Returns the settings given by flags. `--override` comes last, so it takes precedence.
    pub(crate) fn values(&self) -> Vec<Override> {
        let flags = [
            ("millrace.shards", "--shards", self.shards.clone()),
            ("log.dirs", "--data", self.data.clone()),
            (
                "listeners",
                "--listen",
                self.listen.as_deref().map(listener),
            ),
            (
                "advertised.listeners",
                "--advertise",
                self.advertise.as_deref().map(listener),
            ),
            ("millrace.log.level", "--log-level", self.log_level.clone()),
            (
                "millrace.log.format",
                "--log-format",
                self.log_format.clone(),
            ),
        ];
        let flags = flags.into_iter().filter_map(|(name, flag, value)| {
            Some(Override {
                name: name.to_owned(),
                value: value?,
                flag,
            })
        });
        flags
            .chain(named_values(&self.overrides, "--override"))
            .collect()
    }

    /// The values of --default.
    pub(crate) fn default_values(&self) -> Vec<Override> {
        named_values(&self.defaults, "--default").collect()
    }
}

fn named_values(pairs: &[(String, String)], flag: &'static str) -> impl Iterator<Item = Override> {
    pairs.iter().map(move |(name, value)| Override {
        name: name.clone(),
        value: value.clone(),
        flag,
    })
}

pub(super) fn parse_override(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.trim().is_empty() => {
            Ok((name.trim().to_owned(), value.trim().to_owned()))
        }
        Some(_) | None => Err("expected name=value".to_owned()),
    }
}

fn parse_level(text: &str) -> Result<(String, i16), String> {
    let (name, level) = parse_override(text)?;
    let level = level.parse().map_err(|_| "the level must be a number")?;
    Ok((name, level))
}

/// Expands the short form of an address flag into a Kafka listener. A bare port means loopback,
/// `:port` means every interface, and a value with a listener name is unchanged.
fn listener(text: &str) -> String {
    if text.contains("://") {
        text.to_owned()
    } else if text.contains(':') {
        format!("PLAINTEXT://{text}")
    } else {
        format!("PLAINTEXT://127.0.0.1:{text}")
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use clap::CommandFactory;

    use super::*;

    fn parse(arguments: &[&str]) -> CommandLine {
        CommandLine::try_parse_from([&["millrace"], arguments].concat()).unwrap()
    }

    #[test]
    fn the_command_definition_is_valid() {
        CommandLine::command().debug_assert();
    }

    #[test]
    fn flags_without_a_command_start() {
        let line = parse(&["--shards", "2", "server.properties"]);
        assert!(line.command.is_none());
        assert_eq!(line.start.file, Some(PathBuf::from("server.properties")));
        let values = line.start.values();
        assert_eq!(
            (values[0].name.as_str(), values[0].flag),
            ("millrace.shards", "--shards")
        );
    }

    #[test]
    fn overrides_come_after_the_flags_and_need_a_name() {
        let line = parse(&[
            "start",
            "f",
            "--override",
            "a=b=c",
            "--listen",
            ":9",
            "--override",
            "d=",
        ]);
        let Some(Command::Start(start)) = line.command else {
            panic!("start")
        };
        let values: Vec<_> = start
            .values()
            .into_iter()
            .map(|value| format!("{}={}", value.name, value.value))
            .collect();
        assert_eq!(values, ["listeners=PLAINTEXT://:9", "a=b=c", "d="]);
        let wrong = ["millrace", "--override", "=1"];
        assert_eq!(
            CommandLine::try_parse_from(wrong).unwrap_err().exit_code(),
            2
        );
    }

    #[test]
    fn listen_takes_short_forms() {
        assert_eq!(listener("9092"), "PLAINTEXT://127.0.0.1:9092");
        assert_eq!(listener("[::]:9092"), "PLAINTEXT://[::]:9092");
        assert_eq!(listener("A://h:1"), "A://h:1");
    }

    #[test]
    fn the_options_of_kafka_storage_are_accepted() {
        let line = parse(&["storage", "format", "-t", "id", "-c", "f", "--standalone"]);
        let Some(Command::Storage(StorageCommand::Format(format))) = line.command else {
            panic!("format")
        };
        assert_eq!(format.cluster_id.as_deref(), Some("id"));
        assert!(format.standalone && !format.no_initial_controllers);
        let joins = ["storage", "format", "-N", "-g", "-r", "4.3", "-f", "a=1"];
        let line = parse(&[&joins[..], &["--feature", "b=1"]].concat());
        assert_matches!(line.command, Some(Command::Storage(_)));
    }
}
