//! Command-line arguments of `millrace migrate`. Pure.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use config::setting::size_unit;

use crate::cli::cluster::reassign::STALL_TIMEOUT;
use crate::target::Target;

#[derive(Debug, Subcommand)]
pub(crate) enum MigrateCommand {
    /// Report what would block a migration or change with it, and print the server.properties of the Millrace nodes;
    /// changes nothing in the cluster
    #[command(
        after_help = "Exit codes: 0 nothing blocks, 1 request failed, 2 invalid usage, 3 something blocks."
    )]
    Check(CheckArguments),
    /// Move all partitions to the Millrace brokers that have joined the cluster, or back; safe to interrupt and rerun
    Run(RunArguments),
}

#[derive(Args, Clone, Debug)]
pub(crate) struct CheckArguments {
    #[command(flatten)]
    pub(crate) cluster: Target,
    /// Write the properties files to this directory instead of printing them
    #[arg(long, value_name = "DIR")]
    pub(crate) output: Option<PathBuf>,
    /// Print one JSON object per line
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct RunArguments {
    #[command(flatten)]
    pub(crate) cluster: Target,
    #[command(flatten)]
    pub(crate) target: TargetArguments,
    /// Bytes per second that each broker may send, and receive, for the new replicas; or `off`
    #[arg(long, value_name = "RATE", default_value = "100MiB", value_parser = parse_rate)]
    pub(crate) throttle: Rate,
    /// Report a reassignment that has not advanced for this long
    #[arg(long, value_name = "SECONDS", default_value_t = STALL_TIMEOUT.as_secs(), value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) stall_timeout: u64,
    /// Show what each target broker would receive, and change nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Cancel every reassignment to the target brokers, whoever started it, and remove the throttles of earlier runs
    #[arg(long, conflicts_with = "dry_run")]
    pub(crate) cancel: bool,
    /// Print one JSON object per line
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Args, Clone, Debug, Default)]
pub(crate) struct TargetArguments {
    /// Move the partitions to the Apache Kafka brokers
    #[arg(long)]
    pub(crate) back: bool,
    /// Move the partitions to these brokers [default: all Millrace brokers]
    #[arg(
        long,
        value_name = "ID,...",
        value_delimiter = ',',
        conflicts_with = "back"
    )]
    pub(crate) to: Vec<i32>,
    /// Move a partition even if its replicas will be in fewer racks
    #[arg(long)]
    pub(crate) allow_fewer_racks: bool,
}

/// Bytes per second, or `None` for no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Rate(pub(crate) Option<u64>);

fn parse_rate(text: &str) -> Result<Rate, &'static str> {
    if text == "off" {
        return Ok(Rate(None));
    }
    let (number, unit) = text.split_at(text.bytes().take_while(u8::is_ascii_digit).count());
    let unit = if unit.is_empty() {
        Some(1)
    } else {
        size_unit(unit)
    };
    let bytes = unit.and_then(|unit| number.parse::<i64>().ok()?.checked_mul(unit));
    match bytes {
        Some(bytes @ 1..) => Ok(Rate(Some(bytes.unsigned_abs()))),
        Some(_) | None => Err("expected bytes per second above 0, such as 50MiB, or off"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_is_positive_and_may_have_a_unit() {
        assert_eq!(parse_rate("1000"), Ok(Rate(Some(1000))));
        assert_eq!(parse_rate("2MiB"), Ok(Rate(Some(2 << 20))));
        assert_eq!(parse_rate("off"), Ok(Rate(None)));
        for wrong in ["", "0", "-1", "MiB", "1.5G", "fast", "9999999999TiB"] {
            assert!(parse_rate(wrong).is_err(), "{wrong}");
        }
    }
}
