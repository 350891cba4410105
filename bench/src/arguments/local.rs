//! The options of the commands that start their own brokers. Pure.

use std::path::PathBuf;

use anyhow::{Context as _, Result, bail};
use clap::builder::RangedU64ValueParser;
use clap::{Args, ValueEnum};
use serde::Serialize;

use super::load::{LoadArguments, pair};
use super::target::SecurityArguments;

pub(crate) const BROKERS_MAX: usize = 9;
/// Broker settings that keep the brokers on their own ports and in their own directory, or that
/// have an option of their own.
const RESERVED_SETTINGS: [&str; 14] = [
    "advertised.listeners",
    "broker.id",
    "cluster.id",
    "controller.listener.names",
    "controller.quorum.bootstrap.servers",
    "controller.quorum.voters",
    "listeners",
    "log.dir",
    "log.dirs",
    "metadata.log.dir",
    "millrace.http.listener",
    "millrace.shards",
    "node.id",
    "process.roles",
];

#[derive(Args, Clone, Debug)]
pub(crate) struct LocalArguments {
    /// A directory on the disk to measure; the brokers write to a temporary directory in it
    #[arg(long, value_name = "DIR", default_value = ".")]
    pub(crate) data: PathBuf,
    /// The broker's binary [default: millrace beside this program, else on PATH]
    #[arg(long, value_name = "FILE")]
    pub(crate) broker: Option<PathBuf>,
    /// A broker setting; may be repeated
    #[arg(long = "override", value_name = "NAME=VALUE", value_parser = broker_setting)]
    pub(crate) overrides: Vec<(String, String)>,
    // The overrides can make the brokers require TLS or SASL.
    #[command(flatten)]
    pub(crate) security: SecurityArguments,
    /// Number of generator threads [default: chosen from the shards and the free cores]
    #[arg(long, value_name = "N", value_parser = up_to(256))]
    pub(crate) threads: Option<usize>,
    /// Print one JSON object instead of text
    #[arg(long)]
    pub(crate) json: bool,
    /// Do not show progress
    #[arg(long)]
    pub(crate) quiet: bool,
}

/// A measurement of `headline`, which yields one or two of its figures.
#[derive(ValueEnum, Serialize, Clone, Copy, Debug, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Step {
    /// Small records per second and per CPU second
    Small,
    /// p99 latency at a fixed rate
    Latency,
    /// Time until the broker is ready after a kill
    Recovery,
    /// Memory per idle connection
    Connections,
    /// The preset production-throughput on three brokers
    Production,
    /// The highest rate that is produced and consumed with a p99 of 100 ms
    Capacity,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct HeadlineArguments {
    /// Run only these steps
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    pub(crate) only: Vec<Step>,
    /// Shards of each broker [default: one for each of its cores; for the capacity, one]
    #[arg(long, value_name = "N", value_parser = up_to(1024))]
    pub(crate) shards: Option<usize>,
    /// Shorten every step to this fraction of its time and data, such as 0.1
    #[arg(long, value_name = "FRACTION", default_value = "1", value_parser = fraction)]
    pub(crate) scale: f64,
    /// Also measure the capacity of the Apache Kafka in this directory; needs Java
    #[arg(long, value_name = "DIR")]
    pub(crate) kafka: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) local: LocalArguments,
    #[command(flatten)]
    pub(crate) capacity: CapacityArguments,
}

#[derive(Args, Clone, Copy, Debug)]
#[command(next_help_heading = "Capacity")]
pub(crate) struct CapacityArguments {
    /// Searches for a p99 of 100 ms; the figure is their median
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = up_to(99))]
    pub(crate) searches: usize,
    /// Searches for a p99 of 20 ms
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = up_to(99))]
    pub(crate) low_latency_searches: usize,
    /// Consumer groups; each one consumes all records
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = up_to(99))]
    pub(crate) subscriptions: usize,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct WaitForDiskArguments {
    /// A directory on the disk
    #[arg(long, value_name = "DIR", default_value = ".")]
    pub(crate) data: PathBuf,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct ScaleArguments {
    /// Shard counts of each broker [default: 1, 2, 4 ... up to the number of cores]
    #[arg(long, value_name = "N,...", value_delimiter = ',', value_parser = up_to(1024))]
    pub(crate) shards: Vec<usize>,
    /// Number of brokers [default: the replication factor]
    #[arg(long, value_name = "N", value_parser = up_to(BROKERS_MAX))]
    pub(crate) brokers: Option<usize>,
    /// Runs for each shard count; the table shows their medians
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = up_to(99))]
    pub(crate) runs: usize,
    /// Write scale.html, with charts, and scale.json into this directory
    #[arg(long, value_name = "DIR")]
    pub(crate) report: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) local: LocalArguments,
    #[command(flatten)]
    pub(crate) load: LoadArguments,
}

fn up_to(max: usize) -> RangedU64ValueParser<usize> {
    RangedU64ValueParser::new().range(1..=max as u64)
}

fn fraction(text: &str) -> Result<f64> {
    let number = text.parse().ok();
    let fraction = number.filter(|number| *number > 0.0 && *number <= 1.0);
    fraction.context("expected a number above 0 and at most 1")
}

fn broker_setting(text: &str) -> Result<(String, String)> {
    let (name, value) = pair(text)?;
    if RESERVED_SETTINGS.contains(&name.as_str()) {
        bail!("{name} is set by this command");
    }
    Ok((name, value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fraction_is_above_zero_and_at_most_one() {
        assert_eq!(["0.1", "1"].map(|text| fraction(text).unwrap()), [0.1, 1.0]);
        for text in ["0", "-1", "1.5", "NaN", "half"] {
            assert!(fraction(text).is_err(), "{text}");
        }
    }

    #[test]
    fn an_override_cannot_move_the_data_or_the_listeners() {
        assert!(broker_setting("millrace.io=epoll").is_ok());
        for text in [
            "log.dirs=/var/lib/millrace",
            " listeners =PLAINTEXT://:9092",
        ] {
            assert!(
                broker_setting(text)
                    .unwrap_err()
                    .to_string()
                    .contains("set by this")
            );
        }
    }
}
