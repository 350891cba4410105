//! Replacements for Kafka's scripts, such as `kafka-topics.sh`, with the same options and output. An option that
//! needs a JVM class is refused. Shell.
#![expect(clippy::struct_excessive_bools, reason = "the options are Kafka's")]

mod acls;
mod client_metrics;
mod configs;
mod console;
mod console_share_consumer;
mod consumer_groups;
mod consumer_performance;
mod date_format;
mod delegation_tokens;
pub(crate) mod dump_log;
mod features;
mod formatter;
mod group_actions;
mod group_tables;
mod nodes;
mod offset_reset;
mod offsets_csv;
mod one_dash;
mod partitions;
mod performance;
mod producer_performance;
mod reassignments;
pub(crate) mod releases;
mod runner;
pub(crate) mod server;
mod share_groups;
mod share_tables;
mod streams_application_reset;
mod streams_groups;
mod streams_tables;
mod streams_topology;
mod topics;
mod transactions;
mod verifiable;
mod voters;

use std::ffi::OsString;
use std::fs;
use std::path::Path;
use std::process::ExitCode;

use admin::cluster::Cluster;
use anyhow::{Context as _, Result};
use clap::{Args, Command};
use serde::de::DeserializeOwned;

use self::runner::Runner;

pub(crate) const SCRIPTS: [(&str, Runner); 30] = [
    ("kafka-acls", Runner::of::<acls::Acls>()),
    (
        "kafka-broker-api-versions",
        Runner::of::<nodes::ApiVersions>(),
    ),
    (
        "kafka-client-metrics",
        Runner::of::<client_metrics::ClientMetrics>(),
    ),
    ("kafka-cluster", Runner::of::<nodes::ClusterTool>()),
    ("kafka-configs", Runner::of::<configs::Configs>()),
    (
        "kafka-console-consumer",
        Runner::of::<console::ConsoleConsumer>(),
    ),
    (
        "kafka-console-producer",
        Runner::of::<console::ConsoleProducer>(),
    ),
    (
        "kafka-console-share-consumer",
        Runner::of::<console_share_consumer::ConsoleShareConsumer>(),
    ),
    (
        "kafka-consumer-groups",
        Runner::of::<consumer_groups::ConsumerGroups>(),
    ),
    (
        "kafka-consumer-perf-test",
        Runner::of::<consumer_performance::ConsumerPerformance>(),
    ),
    (
        "kafka-delegation-tokens",
        Runner::of::<delegation_tokens::DelegationTokens>(),
    ),
    (
        "kafka-delete-records",
        Runner::of::<partitions::DeleteRecords>(),
    ),
    ("kafka-dump-log", Runner::of_local::<dump_log::DumpLog>()),
    (
        "kafka-e2e-latency",
        Runner::of::<performance::EndToEndLatency>(),
    ),
    ("kafka-features", Runner::of::<features::Features>()),
    ("kafka-get-offsets", Runner::of::<partitions::GetOffsets>()),
    ("kafka-groups", Runner::of::<consumer_groups::Groups>()),
    (
        "kafka-leader-election",
        Runner::of::<partitions::LeaderElection>(),
    ),
    ("kafka-log-dirs", Runner::of::<partitions::LogDirs>()),
    (
        "kafka-metadata-quorum",
        Runner::of::<nodes::MetadataQuorum>(),
    ),
    (
        "kafka-producer-perf-test",
        Runner::of::<producer_performance::ProducerPerformance>(),
    ),
    (
        "kafka-reassign-partitions",
        Runner::of::<reassignments::Reassign>(),
    ),
    (
        "kafka-server-stop",
        Runner::of_local::<server::ServerStop>(),
    ),
    (
        "kafka-share-groups",
        Runner::of::<share_groups::ShareGroups>(),
    ),
    (
        "kafka-streams-application-reset",
        Runner::of::<streams_application_reset::StreamsApplicationReset>(),
    ),
    (
        "kafka-streams-groups",
        Runner::of::<streams_groups::StreamsGroups>(),
    ),
    ("kafka-topics", Runner::of::<topics::Topics>()),
    (
        "kafka-transactions",
        Runner::of::<transactions::Transactions>(),
    ),
    (
        "kafka-verifiable-consumer",
        Runner::of::<verifiable::VerifiableConsumer>(),
    ),
    (
        "kafka-verifiable-producer",
        Runner::of::<verifiable::VerifiableProducer>(),
    ),
];

pub(crate) trait Script: Args {
    /// Some scripts also print a failure on standard output, after this prefix.
    const FAILURE: Option<&str> = None;
    /// Whether it has `--bootstrap-controller`.
    const ACCEPTS_CONTROLLERS: bool = false;

    /// Changes the grammar after the connection options have been added.
    fn adjust_grammar(grammar: Command) -> Command {
        grammar
    }

    /// Rewrites an older form of the command line.
    fn adjust_line(line: &[OsString]) -> Vec<OsString> {
        line.to_vec()
    }

    fn run(self, cluster: &mut Cluster) -> Result<()>;
}

/// A script that does not connect to a cluster.
trait LocalScript: Args {
    fn run(self) -> Result<ExitCode>;
}

/// Also UTF-16, which PowerShell and spreadsheets write, and without a byte-order mark.
fn read_text(path: &Path) -> Result<String> {
    let bytes = fs::read(path).with_context(|| path.display().to_string())?;
    Ok(config::properties::decode(&bytes))
}

fn read_json<T: DeserializeOwned>(path: &Path) -> Result<T> {
    serde_json::from_str(&read_text(path)?).with_context(|| path.display().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_grammar_holds_together_and_refuses_an_unknown_option() {
        for (name, runner) in SCRIPTS {
            assert_eq!(
                runner.run(name, &[name.into(), "--unheard-of".into()]),
                ExitCode::FAILURE
            );
        }
    }

    /// The options and subcommands of `command` that have no help text.
    fn without_help(command: &Command) -> Vec<String> {
        let options = command
            .get_arguments()
            .filter(|option| option.get_help().is_none());
        let mut missing = Vec::from_iter(options.map(|option| option.get_id().to_string()));
        for subcommand in command.get_subcommands() {
            if subcommand.get_about().is_none() {
                missing.push(subcommand.get_name().to_owned());
            }
            missing.extend(without_help(subcommand));
        }
        missing
    }

    #[test]
    fn every_option_has_a_help_text() {
        for (name, runner) in SCRIPTS {
            let grammar = (runner.grammar)(Command::new(name));
            assert_ne!(grammar.get_arguments().count(), 0, "{name}");
            assert_eq!(without_help(&grammar), [""; 0], "{name}");
        }
    }
}
