//! The figures of each worker of a run, from which the merged ones can be checked. Pure.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::measure::interval::{Counts, Series};
use crate::measure::latencies::Latencies;
use crate::remote::coordinator::error_between_workers;
use crate::run::outcome::Outcome;

/// The counts and the complete histograms of the measurement window.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Measured {
    pub(crate) counts: Counts,
    /// By kind of latency: pairs of a bucket's upper bound in microseconds and its count.
    pub(crate) histograms_us: BTreeMap<String, Latencies>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct WorkerFigures {
    pub(crate) address: String,
    pub(crate) threads: usize,
    /// Why the worker was lost. Its part is then missing from all figures.
    pub(crate) lost: Option<String>,
    /// The largest possible error of its clock against the coordinator's.
    pub(crate) clock_error_us: u64,
    /// The fraction of its threads' time that it was busy.
    pub(crate) generator_share: f64,
    #[serde(flatten)]
    pub(crate) measured: Measured,
}

/// The fields that only the report of a run with workers has.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Distributed {
    /// The largest possible error of an end-to-end latency. No other latency depends on two clocks.
    pub(crate) clock_error_us: u64,
    pub(crate) workers: Vec<WorkerFigures>,
    #[serde(flatten)]
    pub(crate) measured: Measured,
}

impl Measured {
    pub(crate) fn new(counts: Counts, series: &Series) -> Self {
        let kinds = series.named().into_iter();
        Self {
            counts,
            histograms_us: kinds
                .map(|(name, latencies)| (name.to_owned(), latencies.clone()))
                .collect(),
        }
    }

    /// A quantile of a kind of latency, in milliseconds.
    pub(crate) fn milliseconds(&self, kind: &str, quantile: f64) -> f64 {
        let latencies = self.histograms_us.get(kind);
        latencies.map_or(0, |latencies| latencies.at(quantile)) as f64 / 1000.0
    }
}

impl Distributed {
    pub(crate) fn of(outcome: &Outcome) -> Option<Self> {
        let workers = outcome.workers.iter().map(|part| WorkerFigures {
            address: part.address.clone(),
            threads: part.threads,
            lost: part.lost.clone(),
            clock_error_us: part.clock_error.div_ceil(1000),
            generator_share: outcome.share_of(&part.cost, part.threads),
            measured: Measured::new(part.counts, &part.series),
        });
        let workers: Vec<_> = workers.collect();
        let errors = workers.iter().map(|worker| worker.clock_error_us);
        (!workers.is_empty()).then_some(Self {
            clock_error_us: error_between_workers(errors),
            measured: Measured::new(outcome.counts, &outcome.series),
            workers,
        })
    }

    pub(crate) fn clock_line(&self) -> String {
        format!(
            "The workers' clocks put end-to-end latencies off by at most {:.3} ms.",
            self.clock_error_us as f64 / 1000.0
        )
    }
}

/// The titles of [`WorkerFigures::cells`].
pub(crate) const COLUMNS: [&str; 6] = [
    "acknowledged",
    "received",
    "p99 ms",
    "e2e p99 ms",
    "busy",
    "clock ±ms",
];

impl WorkerFigures {
    pub(crate) fn cells(&self) -> [String; 6] {
        let measured = &self.measured;
        [
            measured.counts.acked.to_string(),
            measured.counts.received.to_string(),
            format!("{:.3}", measured.milliseconds("response", 0.99)),
            format!("{:.3}", measured.milliseconds("end_to_end", 0.99)),
            format!("{:.0} %", self.generator_share * 100.0),
            format!("{:.3}", self.clock_error_us as f64 / 1000.0),
        ]
    }
}
