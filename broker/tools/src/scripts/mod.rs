//! Replacements for Kafka's scripts, such as `kafka-topics.sh`, with the same options and output. Unsupported options
//! are rejected. Shell.
#![expect(clippy::struct_excessive_bools, reason = "the options are Kafka's")]

mod acls;
mod client_metrics;
mod configs;
mod console;
mod consumer_groups;
mod delegation_tokens;
pub(crate) mod dump_log;
mod features;
mod group_tables;
mod nodes;
mod offsets_csv;
mod partitions;
mod performance;
mod reassignments;
pub(crate) mod server;
mod topics;
mod transactions;
mod verifiable;
mod voters;

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, Result};
use clap::{ArgMatches, Args, FromArgMatches as _};
use serde::de::DeserializeOwned;

use crate::cluster::Cluster;
use crate::cluster::error::BrokerError;
use crate::output::exit_code;
use crate::target::Target;
use crate::text::pair;

/// Init containers that create topics rely on this timeout while their broker starts.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs a script with its command line.
pub(crate) type Runner = fn(&'static str, &[OsString]) -> ExitCode;

pub(crate) const SCRIPTS: [(&str, Runner); 26] = [
    ("kafka-acls", run::<acls::Acls>),
    ("kafka-broker-api-versions", run::<nodes::ApiVersions>),
    ("kafka-client-metrics", run::<client_metrics::ClientMetrics>),
    ("kafka-cluster", run::<nodes::ClusterTool>),
    ("kafka-configs", run::<configs::Configs>),
    ("kafka-console-consumer", run::<console::ConsoleConsumer>),
    ("kafka-console-producer", run::<console::ConsoleProducer>),
    (
        "kafka-consumer-groups",
        run::<consumer_groups::ConsumerGroups>,
    ),
    (
        "kafka-consumer-perf-test",
        run::<performance::ConsumerPerformance>,
    ),
    (
        "kafka-delegation-tokens",
        run::<delegation_tokens::DelegationTokens>,
    ),
    ("kafka-delete-records", run::<partitions::DeleteRecords>),
    ("kafka-dump-log", run_local::<dump_log::DumpLog>),
    ("kafka-e2e-latency", run::<performance::EndToEndLatency>),
    ("kafka-features", run::<features::Features>),
    ("kafka-get-offsets", run::<partitions::GetOffsets>),
    ("kafka-groups", run::<consumer_groups::Groups>),
    ("kafka-leader-election", run::<partitions::LeaderElection>),
    ("kafka-log-dirs", run::<partitions::LogDirs>),
    ("kafka-metadata-quorum", run::<nodes::MetadataQuorum>),
    (
        "kafka-producer-perf-test",
        run::<performance::ProducerPerformance>,
    ),
    ("kafka-reassign-partitions", run::<reassignments::Reassign>),
    ("kafka-server-stop", run_local::<server::ServerStop>),
    ("kafka-topics", run::<topics::Topics>),
    ("kafka-transactions", run::<transactions::Transactions>),
    (
        "kafka-verifiable-consumer",
        run::<verifiable::VerifiableConsumer>,
    ),
    (
        "kafka-verifiable-producer",
        run::<verifiable::VerifiableProducer>,
    ),
];

/// The connection options in Kafka's forms, in which one option may have several values.
#[derive(Args, Debug)]
struct ScriptTarget {
    /// Brokers to connect to [default: 127.0.0.1:9092]
    #[arg(short, long, global = true, value_name = "HOST:PORT,...")]
    bootstrap_server: Option<String>,
    /// Properties file of a Java client: security.protocol, ssl.*, sasl.*
    #[arg(long, global = true, value_name = "FILE", aliases = ["producer.config", "consumer.config", "admin.config"])]
    command_config: Option<PathBuf>,
    /// A client property; may be repeated
    #[arg(long, global = true, value_name = "NAME=VALUE", value_parser = pair, num_args = 1.., aliases = ["producer-property", "consumer-property", "producer-props"])]
    command_property: Vec<(String, String)>,
}

pub(crate) trait Script: Args {
    /// Some scripts also print a failure on standard output, after this prefix.
    const FAILURE: Option<&str> = None;

    fn run(self, cluster: &mut Cluster) -> Result<()>;
}

/// A script that does not connect to a cluster.
trait LocalScript: Args {
    fn run(self) -> Result<ExitCode>;
}

fn parse(grammar: clap::Command, line: &[OsString]) -> Result<ArgMatches, clap::Error> {
    let grammar = grammar
        .about("Millrace's stand-in for Kafka's script of this name; the options mean the same.")
        .version(env!("CARGO_PKG_VERSION"))
        .infer_long_args(true);
    let grammar = grammar.mut_args(|argument| {
        let takes_values = argument.get_action().takes_values();
        argument.allow_negative_numbers(takes_values)
    });
    grammar.try_get_matches_from(line)
}

/// Prints a usage error, or the text for `--help` or `--version`.
fn print_usage(error: &clap::Error) -> ExitCode {
    drop(error.print());
    ExitCode::from(u8::from(error.use_stderr()))
}

fn run_local<S: LocalScript>(name: &'static str, line: &[OsString]) -> ExitCode {
    let matches = parse(S::augment_args(clap::Command::new(name)), line);
    match matches.and_then(|matches| S::from_arg_matches(&matches)) {
        Ok(script) => script.run().unwrap_or_else(|error| {
            exit_code(Err(error), |error| {
                errln!("{}", BrokerError::java_style(error));
                Ok(())
            })
        }),
        Err(error) => print_usage(&error),
    }
}

fn run<S: Script>(name: &'static str, line: &[OsString]) -> ExitCode {
    let grammar = ScriptTarget::augment_args(S::augment_args(clap::Command::new(name)));
    let parsed = parse(grammar, line).and_then(|matches| {
        Ok((
            S::from_arg_matches(&matches)?,
            ScriptTarget::from_arg_matches(&matches)?,
        ))
    });
    let (script, target) = match parsed {
        Ok(parsed) => parsed,
        Err(error) => return print_usage(&error),
    };
    let target = Target::of_script(
        target.bootstrap_server,
        target.command_config,
        target.command_property,
    );
    let cluster = target.open(name.trim_start_matches("kafka-"), RETRY_TIMEOUT);
    exit_code(
        cluster.and_then(|mut cluster| script.run(&mut cluster)),
        |error| {
            if let Some(words) = S::FAILURE {
                outln!("{words}{error:#}");
            }
            errln!("{}", BrokerError::java_style(error));
            Ok(())
        },
    )
}

fn read_json<T: DeserializeOwned>(path: &Path) -> Result<T> {
    let read = || {
        Ok::<T, anyhow::Error>(serde_json::from_str(
            fs::read_to_string(path)?.trim_start_matches('\u{feff}'),
        )?)
    };
    read().with_context(|| path.display().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_grammar_holds_together_and_refuses_an_unknown_option() {
        for (name, run) in SCRIPTS {
            assert_eq!(
                run(name, &[name.into(), "--unheard-of".into()]),
                ExitCode::FAILURE
            );
        }
    }
}
