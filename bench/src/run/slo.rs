//! The SLO of a load: limits on latencies, errors and backlog. Pure.

use std::fmt;
use std::str::FromStr;

use anyhow::{Result, anyhow};

use super::outcome::Outcome;
use crate::workload::units;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Limit {
    /// A quantile of the response time, in microseconds.
    Response(f64, u64),
    EndToEnd(f64, u64),
    Errors(u64),
    /// Seconds of the load that readers may be behind.
    Backlog(f64),
}

/// Limits that must all be met; the rate must be kept in any case.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Slo {
    limits: Vec<Limit>,
    text: String,
}

impl Slo {
    /// Why a run does not meet it; `None` when it does.
    pub(crate) fn missed_by(&self, outcome: &Outcome, offered: f64) -> Option<String> {
        if let Some(failure) = outcome.failure() {
            return Some(failure);
        }
        if !outcome.kept_up_with(offered) {
            return Some(format!("only {:.0} records/s", outcome.records_rate()));
        }
        self.limits
            .iter()
            .find_map(|limit| limit.missed_by(outcome, offered))
    }
}

impl Limit {
    fn missed_by(self, outcome: &Outcome, offered: f64) -> Option<String> {
        let series = &outcome.series;
        let above = |name: &str, quantile: f64, actual: u64, limit: u64| {
            let (percent, ms) = ((quantile * 1e6).round() / 1e4, actual as f64 / 1000.0);
            (actual > limit).then(|| format!("{name} p{percent} is {ms:.1} ms"))
        };
        match self {
            Self::Response(quantile, limit) => {
                above("response", quantile, series.response.at(quantile), limit)
            }
            Self::EndToEnd(..) if series.end_to_end.is_empty() => {
                Some("no consumer has measured an end-to-end latency".to_owned())
            }
            Self::EndToEnd(quantile, limit) => above(
                "end-to-end",
                quantile,
                series.end_to_end.at(quantile),
                limit,
            ),
            Self::Errors(limit) => {
                let errors = outcome.failures.total + outcome.counts.failed;
                (errors > limit).then(|| format!("{errors} errors"))
            }
            Self::Backlog(seconds) => {
                let backlog = outcome.timeline.iter().map(|point| point.backlog).max();
                let backlog = backlog.unwrap_or(0) as f64 / offered.max(1.0);
                (backlog > seconds).then(|| format!("readers were {backlog:.1} s behind"))
            }
        }
    }
}

impl FromStr for Slo {
    type Err = anyhow::Error;

    /// `p99<20ms,errors=0,backlog<1s`
    fn from_str(text: &str) -> Result<Self> {
        let limits = text.split(',').map(limit).collect::<Result<_, _>>()?;
        Ok(Self {
            limits,
            text: text.to_owned(),
        })
    }
}

fn limit(text: &str) -> Result<Limit> {
    let invalid =
        || anyhow!("'{text}' is no limit such as p99<20ms, e2e.p99.9<1s, errors=0 or backlog<1s");
    let (name, value) = text.split_once(['<', '=']).ok_or_else(invalid)?;
    let name = name.trim();
    if name == "errors" {
        return Ok(Limit::Errors(units::whole(value)?));
    }
    let duration = units::duration(value)?;
    if name == "backlog" {
        return Ok(Limit::Backlog(duration.as_secs_f64()));
    }
    let micros = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
    let (end_to_end, name) = match name.strip_prefix("e2e.") {
        Some(name) => (true, name),
        None => (false, name),
    };
    let quantile = if name == "max" {
        1.0
    } else {
        let percent = name.strip_prefix('p').ok_or_else(invalid)?;
        percent.parse::<f64>().map_err(|_| invalid())? / 100.0
    };
    if !(0.0..=1.0).contains(&quantile) {
        return Err(invalid());
    }
    Ok(if end_to_end {
        Limit::EndToEnd(quantile, micros)
    } else {
        Limit::Response(quantile, micros)
    })
}

impl fmt::Display for Slo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_end_to_end_limit_needs_consumers() {
        let slo: Slo = "e2e.p99<1ms".parse().unwrap();
        let mut outcome = Outcome::default();
        assert!(slo.missed_by(&outcome, 0.0).is_some());
        outcome.series.end_to_end.record(1000);
        assert_eq!(slo.missed_by(&outcome, 0.0), None);
    }

    #[test]
    fn limits_are_read() {
        let slo: Slo = "p99<20ms,e2e.p99.9<1s,errors=0,backlog<2s,max<5s"
            .parse()
            .unwrap();
        assert_eq!(
            slo.limits,
            [
                Limit::Response(0.99, 20_000),
                Limit::EndToEnd(99.9 / 100.0, 1_000_000),
                Limit::Errors(0),
                Limit::Backlog(2.0),
                Limit::Response(1.0, 5_000_000),
            ]
        );
        for text in ["", "p99", "p101<1s", "q99<1s", "p99<soon"] {
            assert!(text.parse::<Slo>().is_err(), "{text}");
        }
    }
}
