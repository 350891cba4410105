//! The regression limits of `--fail-if`. Pure.

use std::str::FromStr;

use anyhow::{Context as _, Result, anyhow};

use super::Comparison;
use super::metrics::METRICS;

#[derive(Debug, Clone, PartialEq)]
struct Limit {
    metric: &'static str,
    /// Whether a change above `fraction` is a failure, rather than one below it.
    above: bool,
    fraction: f64,
}

/// `throughput<-3%,p99>+10%`
#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct Limits(Vec<Limit>);

impl FromStr for Limits {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let limits = text.split(',').map(|text| {
            let invalid = || anyhow!("'{text}' is no limit such as throughput<-3% or p99>+10%");
            let operator_at = text.find(['<', '>']).ok_or_else(invalid)?;
            let (name, value) = (text[..operator_at].trim(), &text[operator_at + 1..]);
            let metric = METRICS.iter().find(|metric| metric.name == name);
            let metric = metric.with_context(|| {
                let names: Vec<&str> = METRICS.iter().map(|metric| metric.name).collect();
                format!("'{name}' is none of {}", names.join(", "))
            })?;
            let percent = value.trim().trim_end_matches('%').trim_start_matches('+');
            let percent: f64 = percent.parse().map_err(|_| invalid())?;
            Ok(Limit {
                metric: metric.name,
                above: text[operator_at..].starts_with('>'),
                fraction: percent / 100.0,
            })
        });
        Ok(Self(limits.collect::<Result<_>>()?))
    }
}

impl Limits {
    /// The limits that some side breaks.
    pub(crate) fn exceeded(&self, comparison: &Comparison) -> Vec<String> {
        let mut exceeded = Vec::new();
        for limit in &self.0 {
            let rows = comparison.rows.iter();
            for row in rows.filter(|row| row.metric.name == limit.metric) {
                let Some(Some(first)) = row.samples.first() else {
                    continue;
                };
                for (side, sample) in comparison.sides.iter().zip(&row.samples).skip(1) {
                    let change = sample.as_ref().and_then(|sample| sample.change_from(first));
                    let exceeds_limit = |fraction: f64| {
                        if limit.above {
                            fraction > limit.fraction
                        } else {
                            fraction < limit.fraction
                        }
                    };
                    if let Some(change) = change.filter(|change| exceeds_limit(change.fraction)) {
                        exceeded.push(format!(
                            "{}: {} changed by {:+.1} %",
                            side.name,
                            limit.metric,
                            change.fraction * 100.0
                        ));
                    }
                }
            }
        }
        exceeded
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_read() {
        let limits: Limits = "throughput<-3%,p99>+10%".parse().unwrap();
        assert_eq!(limits.0.len(), 2);
        assert!(!limits.0[0].above && (limits.0[0].fraction + 0.03).abs() < 1e-9);
        assert!(limits.0[1].above && (limits.0[1].fraction - 0.1).abs() < 1e-9);
        for text in ["", "speed<1%", "p99=1%", "p99>lots"] {
            assert!(text.parse::<Limits>().is_err(), "{text}");
        }
    }
}
