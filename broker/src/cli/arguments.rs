//! The command line's grammar and its help. Pure: texts in, a command out.

use std::path::PathBuf;

use clap::{Args, Parser, Subcommand};
use tools::commands::arguments::{ClientCommand, ConfigCommand};

use super::check::{CheckArguments, TuneArguments};
use super::cluster::arguments::ClusterCommand;
use super::generate::GenerateCommand;
use super::log::arguments::LogCommand;
use crate::config::load::Override;

/// The whole command line.
#[derive(Debug, Parser)]
#[command(
    name = "millrace",
    version,
    about = "Millrace, a Kafka-compatible broker: one process, durable by default, no JVM.",
    long_about = "Millrace, a Kafka-compatible broker: one process, durable by default, no JVM.\n\n\
                  Without arguments it starts a broker on 127.0.0.1:9092 that keeps its data in \
                  ./millrace-data. A second start finds the data again.",
    after_help = "Examples:\n  \
        millrace                                       start, with nothing to prepare\n  \
        millrace start --listen 0.0.0.0:9092 --data /var/lib/millrace\n  \
        millrace start server.properties --override num.partitions=6\n  \
        KAFKA_NUM_PARTITIONS=6 millrace start          as in Kafka's container images\n  \
        millrace config server.properties              check a file, see what counts\n  \
        millrace config --doc                          every setting, explained\n  \
        millrace log verify DIR                        check all files of a data directory\n\n\
        A value is taken from the first of: flags and --override, environment (KAFKA_*, \
        MILLRACE_*), the file\ngiven, /mnt/shared/config/server.properties, --default, the default.\n\n\
        Exit codes: 0 stopped as asked, 1 failed while running, 2 wrong usage or configuration.",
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
    /// Start a broker (also what `millrace` alone does)
    Start(StartArguments),
    /// Check a configuration and print what counts; get and set that of a running cluster
    Config(ConfigArguments),
    /// Run a cluster on this machine, look at one, take a node out
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Look at the files of logs, check them, repair them; without a broker
    #[command(subcommand)]
    Log(LogCommand),
    /// Prepare the directories of a cluster's node, or show whose they are
    #[command(subcommand)]
    Storage(StorageCommand),
    #[command(flatten)]
    Client(ClientCommand),
    /// Look at this machine's limits, clock, disk and network settings; exits with 3 when something could be better
    Check(CheckArguments),
    /// Show or set the kernel's settings that `check` finds wanting
    Tune(TuneArguments),
    /// Make completions, manual pages, and Kafka's scripts
    #[command(subcommand)]
    Generate(GenerateCommand),
}

#[derive(Args, Clone, Debug, Default)]
pub(crate) struct StartArguments {
    /// Configuration in Kafka's format, with Kafka's names
    #[arg(value_name = "server.properties")]
    pub(crate) file: Option<PathBuf>,
    /// Set one value; may be repeated, the last one counts
    #[arg(long = "override", value_name = "NAME=VALUE", value_parser = parse_override)]
    pub(crate) overrides: Vec<(String, String)>,
    /// Set one value for the case that nothing else does, the file included; may be repeated
    #[arg(long = "default", value_name = "NAME=VALUE", value_parser = parse_override)]
    pub(crate) defaults: Vec<(String, String)>,
    /// Threads that own partitions and connections [default: one a core]
    #[arg(long, value_name = "N")]
    pub(crate) shards: Option<String>,
    /// Directory for everything that is kept [default: ./millrace-data]
    #[arg(long, value_name = "DIR")]
    pub(crate) data: Option<String>,
    /// Address to listen on; `:PORT` is every interface, port 0 any free one [default: 127.0.0.1:9092]
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) listen: Option<String>,
    /// Address that clients are told to connect to [default: the one listened on]
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) advertise: Option<String>,
    /// What is logged: a level, or target=level pairs [default: info]
    #[arg(long, value_name = "FILTER")]
    pub(crate) log_level: Option<String>,
    /// Form of the log lines: text or json [default: text]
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
    /// Print every setting, not only those that were given
    #[arg(long)]
    pub(crate) all: bool,
    /// Print every setting as JSON
    #[arg(long, conflicts_with = "doc")]
    pub(crate) json: bool,
    /// Print the table of settings: type, default, values, meaning
    #[arg(long)]
    pub(crate) doc: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum StorageCommand {
    /// Prepare the directories of a node, and say who the controllers of a new cluster are
    Format(FormatArguments),
    /// Show whose the data directory is
    Info {
        /// Configuration that names the directory
        #[arg(short, long, value_name = "server.properties")]
        config: Option<PathBuf>,
    },
    /// Print an identity for a cluster
    RandomUuid,
}

/// The options of Kafka's tool.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct FormatArguments {
    /// Configuration that names the directories
    #[arg(short, long, value_name = "server.properties")]
    pub(crate) config: Option<PathBuf>,
    /// Identity of the cluster, the same for all nodes [default for a node that is alone: a new one]
    #[arg(short = 't', long, value_name = "ID")]
    pub(crate) cluster_id: Option<String>,
    /// Leave directories as they are that are formatted for other controllers
    #[arg(short = 'g', long)]
    pub(crate) ignore_formatted: bool,
    /// The node is the first and only controller of a new cluster
    #[arg(short, long, conflicts_with_all = ["no_initial_controllers", "initial_controllers"])]
    pub(crate) standalone: bool,
    /// The node joins a cluster
    #[arg(short = 'N', long, conflicts_with = "initial_controllers")]
    pub(crate) no_initial_controllers: bool,
    /// The controllers of a new cluster, as id@host:port:directory-id,... and the same for all of them
    #[arg(short = 'I', long, value_name = "LIST")]
    pub(crate) initial_controllers: Option<String>,
    /// The features of a new cluster are those of this release of Apache Kafka, as 3.9 [default: the newest]
    #[arg(short, long, value_name = "VERSION")]
    pub(crate) release_version: Option<String>,
    /// The level of one feature of a new cluster; may be repeated
    #[arg(short, long, value_name = "NAME=LEVEL", value_parser = parse_level)]
    pub(crate) feature: Vec<(String, i16)>,
    /// A user of a new cluster, as SCRAM-SHA-256=[name=alice,password=secret]; may be repeated
    #[arg(short = 'S', long, value_name = "CREDENTIAL")]
    pub(crate) add_scram: Vec<String>,
}

impl StartArguments {
    /// The values of all flags; --override beats the others.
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
    let level = level.parse().map_err(|_| "the level is a number")?;
    Ok((name, level))
}

/// A flag's short form as Kafka writes it: a port alone is on this machine, `:port` on every
/// interface, and a text with a listener name stays as it is.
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
    use super::*;
    use clap::CommandFactory;

    fn parse(arguments: &[&str]) -> CommandLine {
        CommandLine::try_parse_from([&["millrace"], arguments].concat()).unwrap()
    }

    #[test]
    fn the_grammar_is_sound() {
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
            .map(|v| format!("{}={}", v.name, v.value))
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
    fn kafka_habits_of_formatting_are_accepted() {
        let line = parse(&["storage", "format", "-t", "id", "-c", "f", "--standalone"]);
        let Some(Command::Storage(StorageCommand::Format(format))) = line.command else {
            panic!("format")
        };
        assert_eq!(format.cluster_id.as_deref(), Some("id"));
        assert!(format.standalone && !format.no_initial_controllers);
        let joins = ["storage", "format", "-N", "-g", "-r", "4.3", "-f", "a=1"];
        let line = parse(&[&joins[..], &["--feature", "b=1"]].concat());
        assert!(matches!(line.command, Some(Command::Storage(_))));
    }
}
