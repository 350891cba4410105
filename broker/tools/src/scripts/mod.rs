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

use anyhow::{Context as _, Result};
use clap::{Args, Command};
use serde::de::DeserializeOwned;

use self::runner::{run, run_local};
use crate::cluster::Cluster;

/// Runs a script with its command line.
pub(crate) type Runner = fn(&'static str, &[OsString]) -> ExitCode;

pub(crate) const SCRIPTS: [(&str, Runner); 30] = [
    ("kafka-acls", run::<acls::Acls>),
    ("kafka-broker-api-versions", run::<nodes::ApiVersions>),
    ("kafka-client-metrics", run::<client_metrics::ClientMetrics>),
    ("kafka-cluster", run::<nodes::ClusterTool>),
    ("kafka-configs", run::<configs::Configs>),
    ("kafka-console-consumer", run::<console::ConsoleConsumer>),
    ("kafka-console-producer", run::<console::ConsoleProducer>),
    (
        "kafka-console-share-consumer",
        run::<console_share_consumer::ConsoleShareConsumer>,
    ),
    (
        "kafka-consumer-groups",
        run::<consumer_groups::ConsumerGroups>,
    ),
    (
        "kafka-consumer-perf-test",
        run::<consumer_performance::ConsumerPerformance>,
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
        run::<producer_performance::ProducerPerformance>,
    ),
    ("kafka-reassign-partitions", run::<reassignments::Reassign>),
    ("kafka-server-stop", run_local::<server::ServerStop>),
    ("kafka-share-groups", run::<share_groups::ShareGroups>),
    (
        "kafka-streams-application-reset",
        run::<streams_application_reset::StreamsApplicationReset>,
    ),
    ("kafka-streams-groups", run::<streams_groups::StreamsGroups>),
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
        for (name, run) in SCRIPTS {
            assert_eq!(
                run(name, &[name.into(), "--unheard-of".into()]),
                ExitCode::FAILURE
            );
        }
    }
}
