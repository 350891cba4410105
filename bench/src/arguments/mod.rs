//! The command-line syntax and its help. Pure: parses arguments into a command.

mod load;
mod local;
mod target;

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::error::ErrorKind;
use clap::{Args, CommandFactory, Parser, Subcommand};

pub(crate) use load::LoadArguments;
pub(crate) use local::{
    BROKERS_MAX, CapacityArguments, HeadlineArguments, LocalArguments, ScaleArguments, Step,
    WaitForDiskArguments,
};
pub(crate) use target::{TargetArguments, WorkerArguments};

use crate::run::slo::Slo;
use crate::workload::units;

/// The whole command line.
#[derive(Debug, Parser)]
#[command(
    name = "millrace-bench",
    version,
    about = "A load generator and benchmark for Kafka-compatible brokers",
    long_about = "A load generator and benchmark for Kafka-compatible brokers.\n\n\
                  In an open load every record has an intended start, and its response time counts \
                  from there: a broker that stalls\ncannot hide it by making the generator wait. \
                  The service time, from the sending of the request, stands beside it.\nEvery \
                  record is accounted for: acknowledged, received, lost, duplicated, out of order, \
                  changed on the way.",
    after_help = "Examples:\n  \
        millrace-bench headline                               the published figures on this machine\n  \
        millrace-bench scale                                  throughput on 1, 2, 4 ... shards\n  \
        millrace-bench quick                                  one screen in 20 s\n  \
        millrace-bench run production-lz4 --bootstrap h:9092  a production load on your cluster\n  \
        millrace-bench run singles --broker-pid 1234          a preset, with the broker's cost\n  \
        millrace-bench run --producers 8 --consumers 4 --rate 50k/s --duration 1m --report out\n  \
        millrace-bench run workload.yaml --driver kafka.yaml  files of the OpenMessaging Benchmark\n  \
        millrace-bench search --slo 'p99<20ms,errors=0'       the highest rate that meets the SLO\n  \
        millrace-bench compare out-a out-b                    two reports, side by side\n\n\
        MB are 10^6 bytes and MiB 2^20; bytes are of record values.\n\n\
        Exit codes: 0 success, 1 an error or a failed check, 2 wrong usage, \
        130 interrupted."
)]
struct CommandLine {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Start brokers on this machine and measure the published figures, in about 20 minutes
    Headline(Box<HeadlineArguments>),
    /// Run a load on 1, 2, 4 ... shards of this machine [default: production-throughput]
    Scale(Box<ScaleArguments>),
    /// Run a 20 s load with default settings and print a one-screen summary
    Quick(Box<TargetArguments>),
    /// Run a load: a preset, a workload file, or options alone
    Run(Box<RunArguments>),
    /// Find the highest rate that meets an SLO, and show latency at each rate tried
    Search(Box<SearchArguments>),
    /// Produce records, consume them in several ways, and account for every one
    Verify(Box<RunArguments>),
    /// Generate a part of the load of runs that name this process in --workers
    Worker(WorkerArguments),
    /// Wait until a disk has had no pause for 3 s, such as between two runs; fail after a minute
    WaitForDisk(WaitForDiskArguments),
    /// List the presets
    List,
    /// Print a preset as a workload file
    Show(ShowArguments),
    /// Print the record values of a workload, one a line, for other clients to send
    Payloads(Box<PayloadsArguments>),
    /// Measure the generator's own limits, and check that a stall shows in its latencies
    SelfTest(SelfTestArguments),
    /// Compare report directories
    Compare(CompareArguments),
}

#[derive(Args, Clone, Debug)]
pub(crate) struct RunArguments {
    #[command(flatten)]
    pub(crate) load: LoadArguments,
    #[command(flatten)]
    pub(crate) target: TargetArguments,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct SearchArguments {
    /// The limits to meet: p99<20ms, e2e.p99.9<1s, errors=0, backlog<1s
    #[arg(long, value_name = "LIMITS", default_value = DEFAULT_SLO)]
    pub(crate) slo: Slo,
    /// The initial rate, in records per second
    #[arg(long, value_name = "RATE", default_value = "5k", value_parser = units::quantity)]
    pub(crate) from: f64,
    /// The distance between the first two rates; a small one saves time if --from is a good estimate
    #[arg(long, value_name = "PERCENT", default_value_t = 100, value_parser = clap::value_parser!(u8).range(1..=100))]
    pub(crate) first_step: u8,
    /// How long each rate is held, after it has settled
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = units::duration)]
    pub(crate) hold: Duration,
    #[arg(long, value_name = "TIME", default_value = "2s", value_parser = units::duration)]
    pub(crate) settle: Duration,
    /// Hold the result for this time too, and lower it until it meets the limits for that long
    #[arg(long, value_name = "TIME", value_parser = units::positive_duration)]
    pub(crate) confirm: Option<Duration>,
    #[command(flatten)]
    pub(crate) run: RunArguments,
}

/// The SLO of a search without `--slo`, and of a workload that requests the highest rate.
pub(crate) const DEFAULT_SLO: &str = "p99<100ms,errors=0,backlog<1s";

#[derive(Args, Clone, Debug)]
pub(crate) struct ShowArguments {
    /// The preset's name
    pub(crate) name: String,
    /// Use the preset's published size instead of its size for two cores
    #[arg(long)]
    pub(crate) full: bool,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct PayloadsArguments {
    #[command(flatten)]
    pub(crate) load: LoadArguments,
    /// Number of values
    #[arg(long, value_name = "N", default_value = "10", value_parser = units::whole)]
    pub(crate) count: u64,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct SelfTestArguments {
    /// How long each throughput limit is measured
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = units::duration)]
    pub(crate) hold: Duration,
    /// How long the sink stalls in the middle of a fixed rate
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = units::duration)]
    pub(crate) stall: Duration,
    /// Print one JSON object instead of text
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct CompareArguments {
    /// Report directories; the first is the baseline. Separate repeated runs of one side with
    /// commas
    #[arg(required = true, num_args = 2.., value_name = "DIR[,DIR...]")]
    pub(crate) reports: Vec<String>,
    /// Fail on any of these regressions: 'throughput<-3%,p99>+10%'
    #[arg(long, value_name = "LIMITS", allow_hyphen_values = true)]
    pub(crate) fail_if: Option<String>,
    /// Print a Markdown table
    #[arg(long)]
    pub(crate) markdown: bool,
    /// Write an HTML page with overlaid charts
    #[arg(long, value_name = "FILE")]
    pub(crate) html: Option<PathBuf>,
}

/// Reads the command line; the error is also what `--help` and `--version` print.
pub(crate) fn parse(
    arguments: impl IntoIterator<Item = impl Into<OsString> + Clone>,
) -> Result<Command, clap::Error> {
    Ok(CommandLine::try_parse_from(arguments)?.command)
}

/// A usage error that only appears when options are combined.
pub(crate) fn conflict(why: &str) -> clap::Error {
    CommandLine::command().error(ErrorKind::ArgumentConflict, why)
}

#[cfg(test)]
mod tests {
    use anyhow::{Result, bail};

    use super::*;
    use crate::workload::{Settings, Workload};

    fn workload(line: &str) -> Result<Workload> {
        let words = format!("millrace-bench run {line}");
        let command = parse(words.split_whitespace())?;
        let Command::Run(arguments) = command else {
            bail!("another command");
        };
        let read = arguments
            .load
            .workload(Workload::default(), &Settings::new());
        read.map(|(workload, _)| workload)
    }

    #[test]
    fn the_grammar_has_no_contradictions() {
        CommandLine::command().debug_assert();
    }

    #[test]
    fn options_reach_the_workload() {
        let line = "--producers 500 --partitions 100 --closed --records 300k --record-size 1KiB \
                    -P batch.size=0 -P linger.ms=0 --duration 30s --keys none";
        let parsed = workload(line).unwrap();
        assert_eq!(
            (parsed.producers_per_topic, parsed.partitions_per_topic),
            (500, 100)
        );
        assert_eq!((parsed.records, parsed.is_closed()), (Some(300_000), true));
        assert_eq!(parsed.producer_config["batch.size"], "0");
        assert_eq!(parsed.duration(), Duration::from_secs(30));
    }

    #[test]
    fn a_preset_can_be_changed() {
        let parsed = workload("singles --producers 7").unwrap();
        assert_eq!(
            (parsed.name.as_str(), parsed.producers_per_topic),
            ("singles", 7)
        );
        assert!(
            workload("no-such-preset")
                .unwrap_err()
                .to_string()
                .contains("list")
        );
    }

    #[test]
    fn a_rate_in_bytes_is_converted_to_records() {
        let parsed = workload("--rate 1MB/s --record-size 100").unwrap();
        assert_eq!(parsed.producer_rate, 10_000.0);
    }

    #[test]
    fn invalid_options_are_rejected_with_the_reason() {
        for (line, reason) in [
            ("--rate fast", "no number"),
            ("--producers 0", "neither producers nor consumers"),
            ("-P acks=7", "acks"),
            ("-P acks", "NAME=VALUE"),
            ("--rate 5k --closed", "cannot be used with"),
            ("--record-size huge", "no number"),
            ("--nonsense", "unexpected argument"),
        ] {
            let error = workload(line).unwrap_err().to_string();
            assert!(error.contains(reason), "{line}: {error}");
        }
    }
}
