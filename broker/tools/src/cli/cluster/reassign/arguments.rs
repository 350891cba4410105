//! Command-line arguments of the commands that reassign partitions. Pure.

use std::time::Duration;

use clap::builder::RangedI64ValueParser;
use clap::{Args, value_parser};
use config::units::parse_bytes;
use operations::reassign::{MoveLimits, STALL_TIMEOUT};

use crate::target::Target;

/// The default disk limit, in percent.
const DISK_LIMIT: u8 = 85;
const DEFAULT_RATE: Rate = Rate(Some(100 << 20));

#[derive(Args, Clone, Debug)]
pub(crate) struct BalanceArguments {
    /// Leave these topics as they are; NAME* matches a prefix
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    pub(crate) exclude_topics: Vec<String>,
    /// Even out the bytes per second that the brokers write and send, instead of the numbers of partitions
    #[arg(long)]
    pub(crate) by_traffic: bool,
    /// Measure the traffic for this long
    #[arg(long, value_name = "SECONDS", requires = "by_traffic", default_value_t = 30, value_parser = crate::text::seconds_up_to_an_hour::<u64>)]
    pub(crate) measure: u64,
    /// Move nothing unless a broker's traffic is this far above the mean
    #[arg(long, value_name = "PERCENT", requires = "by_traffic", default_value_t = 10, value_parser = percent())]
    pub(crate) tolerance: u8,
    /// Cancel the throttled reassignments that Millrace's commands have started, and remove their throttles
    #[arg(long, conflicts_with = "execute")]
    pub(crate) cancel: bool,
    #[command(flatten)]
    pub(crate) plan: PlanArguments,
    #[command(flatten)]
    pub(crate) cluster: Target,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct ReplicationFactorArguments {
    /// The new number of replicas of each partition
    #[arg(value_name = "FACTOR", value_parser = value_parser!(u16).range(1..))]
    pub(crate) factor: u16,
    /// The topics to change
    #[arg(value_name = "TOPIC", required = true)]
    pub(crate) topics: Vec<String>,
    #[command(flatten)]
    pub(crate) plan: PlanArguments,
    #[command(flatten)]
    pub(crate) cluster: Target,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct DecommissionArguments {
    /// Id of the node to decommission
    #[arg(value_name = "ID")]
    pub(crate) id: i32,
    /// Reduce the replication factor of partitions whose replica no other broker can take
    #[arg(long)]
    pub(crate) allow_fewer_replicas: bool,
    /// Succeed if the cluster has no such node, as after an earlier run
    #[arg(long)]
    pub(crate) if_exists: bool,
    /// Move no replica to a broker whose disk would then be fuller than this
    #[arg(long, value_name = "PERCENT", default_value_t = 100, value_parser = percent())]
    pub(crate) disk_limit: u8,
    #[command(flatten)]
    pub(crate) pace: PaceArguments,
    #[command(flatten)]
    pub(crate) cluster: Target,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct PlanArguments {
    /// Carry out the plan; the default is a dry run
    #[arg(long)]
    pub(crate) execute: bool,
    /// Move no replica to a broker whose disk would then be fuller than this
    #[arg(long, value_name = "PERCENT", default_value_t = DISK_LIMIT, value_parser = percent())]
    pub(crate) disk_limit: u8,
    #[command(flatten)]
    pub(crate) pace: PaceArguments,
    /// Print one JSON object per line, including one for each reassignment of the plan
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct PaceArguments {
    /// Bytes per second that each broker may send, and receive, for the new replicas, or `off`; 100MiB by default
    #[arg(long, value_name = "RATE", value_parser = parse_rate)]
    throttle: Option<Rate>,
    /// Report a reassignment that has not advanced for this long
    #[arg(long, value_name = "SECONDS", default_value_t = STALL_TIMEOUT.as_secs(), value_parser = crate::text::positive_seconds::<u64>)]
    stall_timeout: u64,
}

impl PaceArguments {
    pub(crate) fn pace(&self) -> MoveLimits {
        MoveLimits {
            rate: self.throttle.unwrap_or(DEFAULT_RATE).0,
            stall_timeout: Duration::from_secs(self.stall_timeout),
        }
    }

    /// Whether the user has asked for a limit.
    pub(crate) fn has_chosen_rate(&self) -> bool {
        matches!(self.throttle, Some(Rate(Some(_))))
    }
}

fn percent() -> RangedI64ValueParser<u8> {
    value_parser!(u8).range(1..=100)
}

/// Bytes per second, or `None` for no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Rate(Option<u64>);

fn parse_rate(text: &str) -> Result<Rate, &'static str> {
    if text == "off" {
        return Ok(Rate(None));
    }
    match parse_bytes(text) {
        Some(bytes @ 1..) => Ok(Rate(Some(bytes.unsigned_abs()))),
        Some(_) | None => Err("expected bytes per second above 0, such as 50MiB, or off"),
    }
}

#[cfg(test)]
mod tests {
    use clap::{Command, FromArgMatches as _};

    use super::*;

    #[test]
    fn a_rate_on_the_command_line_is_chosen_even_if_it_equals_the_default() {
        let read = |line: &str| {
            let command = PaceArguments::augment_args(Command::new("move"));
            let matches = command.try_get_matches_from(line.split(' ')).unwrap();
            let arguments = PaceArguments::from_arg_matches(&matches).unwrap();
            (arguments.pace().rate, arguments.has_chosen_rate())
        };
        assert_eq!(read("move"), (Some(100 << 20), false));
        assert_eq!(read("move --throttle 100MiB"), (Some(100 << 20), true));
        assert_eq!(read("move --throttle off"), (None, false));
    }

    #[test]
    fn a_rate_is_positive_and_may_have_a_unit() {
        assert_eq!(parse_rate("1000"), Ok(Rate(Some(1000))));
        assert_eq!(parse_rate("2MiB"), Ok(Rate(Some(2 << 20))));
        assert_eq!(parse_rate("off"), Ok(Rate(None)));
        for wrong in ["", "0", "-1", "MiB", "1,5G", "fast", "9999999999TiB"] {
            assert!(parse_rate(wrong).is_err(), "{wrong}");
        }
    }
}
