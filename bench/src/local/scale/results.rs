//! The results of a scaling run: medians, speed-up, efficiency, and what limited each row. Pure.

use anyhow::Result;
use serde::Serialize;

use crate::local::figures::{broker_cpu_seconds, is_shortened, median, p99_ms};
use crate::local::layout::Layout;
use crate::local::site::Machine;
use crate::run::outcome::{Outcome, consumer_lag};
use crate::workload::Workload;

/// Shards and cores that are busy for less of their time than this were waiting for something else.
const BUSY_SHARE_MIN: f64 = 0.6;
/// Below this share of the offered rate, a fixed rate counts as missed.
const SUSTAINED_SHARE: f64 = 0.95;

/// The figures of one run, or the medians of several.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(super) struct Sample {
    pub(super) records_per_second: f64,
    /// Of record values, before compression.
    pub(super) mb_per_second: f64,
    pub(super) disk_mb_per_second: f64,
    /// Of all brokers together.
    pub(super) cpu_us_per_record: f64,
    pub(super) p99_ms: f64,
    /// The brokers' CPU time per shard and second.
    pub(super) shards_busy: f64,
    pub(super) generator_busy: f64,
    #[serde(skip)]
    pub(super) is_generator_busy: bool,
    #[serde(skip)]
    pub(super) is_shortened: bool,
    #[serde(skip)]
    pub(super) has_consumer_lag: bool,
}

/// Why a row may not show what its shards can do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Limit {
    Cores,
    Generator,
    Waiting,
    Partitions,
    Rate,
    Consumers,
    Space,
}

#[derive(Debug, Serialize)]
pub(super) struct Row {
    #[serde(flatten)]
    pub(super) layout: Layout,
    /// `None` if a run failed.
    pub(super) median: Option<Sample>,
    /// `None` at a fixed rate.
    pub(super) speed_up: Option<f64>,
    pub(super) efficiency: Option<f64>,
    pub(super) limits: Vec<Limit>,
    runs: Vec<Sample>,
    pub(super) error: Option<String>,
}

#[derive(Debug, Serialize)]
pub(super) struct Results {
    pub(super) machine: Machine,
    pub(super) workload: Workload,
    pub(super) runs: usize,
    pub(super) interrupted: bool,
    pub(super) rows: Vec<Row>,
}

impl Sample {
    pub(super) fn new(outcome: &Outcome, planned: &Workload, layout: Layout) -> Result<Self> {
        let cpu_seconds = broker_cpu_seconds(outcome)?;
        let written_bytes = outcome.broker.map_or(0, |cost| cost.written_bytes);
        Ok(Self {
            records_per_second: outcome.records_rate(),
            mb_per_second: outcome.bytes_rate() / 1e6,
            disk_mb_per_second: outcome.per_second(written_bytes as f64) / 1e6,
            cpu_us_per_record: cpu_seconds * 1e6 / outcome.records() as f64,
            p99_ms: p99_ms(outcome),
            shards_busy: outcome.per_second(cpu_seconds) / layout.all_shards() as f64,
            generator_busy: outcome.generator_share(),
            is_generator_busy: outcome.is_generator_busy(),
            is_shortened: is_shortened(outcome, planned),
            has_consumer_lag: consumer_lag(&outcome.workload, &outcome.counts).is_some(),
        })
    }

    fn median(runs: &[Self]) -> Self {
        let of = |figure: fn(&Self) -> f64| median(runs.iter().map(figure));
        Self {
            records_per_second: of(|run| run.records_per_second),
            mb_per_second: of(|run| run.mb_per_second),
            disk_mb_per_second: of(|run| run.disk_mb_per_second),
            cpu_us_per_record: of(|run| run.cpu_us_per_record),
            p99_ms: of(|run| run.p99_ms),
            shards_busy: of(|run| run.shards_busy),
            generator_busy: of(|run| run.generator_busy),
            is_generator_busy: runs.iter().any(|run| run.is_generator_busy),
            is_shortened: runs.iter().any(|run| run.is_shortened),
            has_consumer_lag: runs.iter().any(|run| run.has_consumer_lag),
        }
    }
}

impl Limit {
    /// Its name in the table, and what it means.
    pub(super) fn describe(self) -> (&'static str, &'static str) {
        match self {
            Self::Cores => (
                "cores",
                "Shards and generator threads outnumber the cores and compete for them, so \
                 throughput cannot grow with the shards.",
            ),
            Self::Generator => (
                "generator",
                "The generator was busy and may have been the limit: see --threads and --producers.",
            ),
            Self::Waiting => (
                "waiting",
                "Neither the shards nor the generator were busy. The limit was probably the disk \
                 (see --data) or too few requests in flight (see --producers).",
            ),
            Self::Partitions => (
                "partitions",
                "There are fewer replicas than shards, so some shards own none: see --partitions.",
            ),
            Self::Rate => ("rate", "The brokers did not sustain the offered rate."),
            Self::Consumers => (
                "consumers",
                "The consumers fell behind, so the rate is only that of the producers.",
            ),
            Self::Space => (
                "space",
                "The load was shortened to fit the free disk space.",
            ),
        }
    }
}

impl Results {
    pub(super) fn new(machine: Machine, workload: Workload, runs: usize) -> Self {
        Self {
            machine,
            workload,
            runs,
            interrupted: false,
            rows: Vec::new(),
        }
    }

    pub(super) fn add(&mut self, layout: Layout, runs: Result<Vec<Sample>>) {
        let median = runs.as_deref().ok().map(Sample::median);
        let own = median.map(|median| (layout, median));
        let base = self.measured().next().or(own);
        let compared = base.zip(median).filter(|_| self.workload.is_closed());
        let speed_up =
            compared.map(|((_, base), own)| own.records_per_second / base.records_per_second);
        let growth = base.map(|(base, _)| layout.shards as f64 / base.shards as f64);
        self.rows.push(Row {
            layout,
            median,
            speed_up,
            efficiency: speed_up.zip(growth).map(|(gain, growth)| gain / growth),
            limits: median.map_or_else(Vec::new, |median| self.limits(layout, &median)),
            error: runs.as_ref().err().map(ToString::to_string),
            runs: runs.unwrap_or_default(),
        });
    }

    fn limits(&self, layout: Layout, sample: &Sample) -> Vec<Limit> {
        let workload = &self.workload;
        let cores = self.machine.environment.cores;
        let lacks_cores = layout.busy_threads() > cores;
        let busy_cores = sample.shards_busy * layout.all_shards() as f64
            + sample.generator_busy * layout.generator_threads as f64;
        let has_spare_cpu = !sample.is_generator_busy
            && sample.shards_busy < BUSY_SHARE_MIN
            && busy_cores < cores as f64 * BUSY_SHARE_MIN;
        let partitions = workload.topics() as usize * workload.partitions_per_topic as usize;
        let is_behind = sample.records_per_second < workload.producer_rate * SUSTAINED_SHARE;
        let all = [
            (Limit::Cores, lacks_cores),
            (Limit::Generator, sample.is_generator_busy),
            (Limit::Waiting, workload.is_closed() && has_spare_cpu),
            (
                Limit::Partitions,
                partitions * self.replicas() < layout.all_shards(),
            ),
            (Limit::Rate, !workload.is_closed() && is_behind),
            (Limit::Consumers, sample.has_consumer_lag),
            (Limit::Space, sample.is_shortened),
        ];
        let found = all.into_iter().filter(|(_, applies)| *applies);
        found.map(|(limit, _)| limit).collect()
    }

    pub(super) fn replicas(&self) -> usize {
        let factor = self.workload.replication_factor.unwrap_or(1);
        usize::try_from(factor).unwrap_or(1)
    }

    /// The rows that did not fail.
    pub(super) fn measured(&self) -> impl Iterator<Item = (Layout, Sample)> {
        let rows = self.rows.iter();
        rows.filter_map(|row| Some((row.layout, row.median?)))
    }

    pub(super) fn has_failed(&self) -> bool {
        self.rows.iter().any(|row| row.error.is_some())
    }
}

#[cfg(test)]
pub(super) mod tests {
    use anyhow::anyhow;

    use super::*;

    /// Three brokers on 16 cores: a failed row, a busy one, a waiting one and a crowded one.
    pub(in crate::local::scale) fn example(workload: &str) -> Results {
        let mut machine = Machine::default();
        machine.environment.cores = 16;
        let mut results = Results::new(machine, Workload::parse(workload).unwrap(), 3);
        let layout = |shards| Layout::new(3, shards, None, 16);
        results.add(layout(1), Err(anyhow!("broker 2 <stopped>")));
        for (shards, rate, shards_busy) in [(2, 1000.0, 0.9), (4, 1500.0, 0.4), (8, 500.0, 0.5)] {
            let run = |factor: f64| Sample {
                records_per_second: rate * factor,
                cpu_us_per_record: 2.0,
                shards_busy,
                ..Sample::default()
            };
            results.add(layout(shards), Ok([9.0, 1.0, 0.5].map(run).to_vec()));
        }
        results
    }

    #[test]
    fn efficiency_is_relative_to_the_first_row_that_was_measured() {
        let results = example("arrivals: closed");
        let rows = results.rows.iter();
        let figures: Vec<_> = rows.map(|row| row.speed_up.zip(row.efficiency)).collect();
        let expected = [
            None,
            Some((1.0, 1.0)),
            Some((1.5, 0.75)),
            Some((0.5, 0.125)),
        ];
        assert_eq!(figures, expected);
        assert!(results.has_failed());
    }

    #[test]
    fn rows_name_their_limits() {
        let limits =
            |workload| Vec::from_iter(example(workload).rows.into_iter().map(|row| row.limits));
        let closed = limits("arrivals: closed");
        assert_eq!(closed[1..3], [vec![], vec![Limit::Waiting]]);
        assert_eq!(closed[3], [Limit::Cores, Limit::Partitions]);
        let fixed = limits("{producerRate: 1000, replicationFactor: 3}");
        assert_eq!(fixed[2..], [vec![], vec![Limit::Cores, Limit::Rate]]);
    }
}
