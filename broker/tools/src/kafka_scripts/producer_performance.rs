//! `kafka-producer-perf-test`. It does one thing at a time, so use `millrace-bench` for comparable results. Shell.

use std::fs;
use std::path::{self, PathBuf};
use std::time::Duration;

use admin::cluster::Cluster;
use admin::records::producer::Producer;
use anyhow::{Context as _, Result, ensure};
use clap::{ArgGroup, Args, ValueEnum, value_parser};
use fastrand::Rng;
use hdrhistogram::Histogram;
use protocol::types::Uuid;
use regex::Regex;
use runtime::clock;

use super::performance::{MEBIBYTE, print_metrics, random_letters, until_due};
use crate::kafka_scripts::Script;

const TRANSACTION_DURATION_MS: u64 = 3000;

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("payload").required(true)))]
pub(super) struct ProducerPerformance {
    /// The topic that receives the records
    #[arg(long)]
    topic: String,
    /// Stop after this many records
    #[arg(long, value_parser = value_parser!(u64).range(1..))]
    num_records: u64,
    /// Send random letters, this many in each value
    #[arg(long, group = "payload")]
    record_size: Option<usize>,
    /// Send values that are chosen at random from this file
    #[arg(long, group = "payload")]
    payload_file: Option<PathBuf>,
    /// Send each record's number as its value
    #[arg(long, group = "payload")]
    payload_monotonic: bool,
    /// A regular expression that separates the values in --payload-file
    #[arg(long, default_value = "\\n")]
    payload_delimiter: Regex,
    /// Records per second; -1 means no limit
    #[arg(long)]
    throughput: f64,
    /// Print the producer's totals and rates at the end
    #[arg(long)]
    print_metrics: bool,
    /// Send in transactions with this id
    #[arg(long)]
    transactional_id: Option<String>,
    /// Send in transactions, and commit each after this long
    #[arg(long, value_parser = value_parser!(u64).range(1..))]
    transaction_duration_ms: Option<u64>,
    /// Also report figures that leave out this many records at the start
    #[arg(long, default_value_t = 0)]
    warmup_records: u64,
    /// Milliseconds between lines of progress
    #[arg(long, default_value_t = 5000, value_parser = value_parser!(u64).range(1..))]
    reporting_interval: u64,
    /// The number of distinct keys, with --key-distribution range or random
    #[arg(long, value_parser = value_parser!(u64).range(1..))]
    record_key_range: Option<u64>,
    /// No keys, each key in turn (range), or keys at random
    #[arg(long, default_value = "none")]
    key_distribution: KeyDistribution,
    /// The seed for random keys and values
    #[arg(long, default_value_t = 0)]
    random_seed: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum KeyDistribution {
    None,
    Range,
    Random,
}

/// A record that has not been acknowledged yet.
#[derive(Debug)]
struct Pending {
    index: u64,
    bytes: usize,
    added_at: Duration,
}

#[derive(Debug)]
struct Statistics {
    started: Duration,
    bytes: usize,
    latencies_us: Histogram<u64>,
}

impl Statistics {
    fn since(started: Duration) -> Result<Self> {
        Ok(Self {
            started,
            bytes: 0,
            latencies_us: Histogram::new(3)?,
        })
    }

    fn record(&mut self, record: &Pending, now: Duration) -> Result<()> {
        self.bytes += record.bytes;
        let latency_us = (now - record.added_at).as_micros().try_into()?;
        Ok(self.latencies_us.record(latency_us)?)
    }

    fn per_second(&self, amount: f64) -> f64 {
        amount / (clock::monotonic() - self.started).as_secs_f64()
    }

    /// The figures with `digits` decimals for the rate and for the latencies.
    fn summary(&self, (rate_digits, latency_digits): (usize, usize)) -> String {
        let rate = self.per_second(self.latencies_us.len() as f64);
        let volume = self.per_second(self.bytes as f64 / MEBIBYTE);
        let mean = self.latencies_us.mean() / 1e3;
        let max = self.latencies_us.max() as f64 / 1e3;
        format!(
            "{rate:.rate_digits$} records/sec ({volume:.2} MB/sec), {mean:.latency_digits$} ms avg latency, \
             {max:.latency_digits$} ms max latency"
        )
    }

    fn print_window(&self) -> Result<()> {
        let count = self.latencies_us.len();
        outln!("{count} records sent, {}.", self.summary((1, 1)));
        Ok(())
    }

    fn print_total(&self, kind: &str) -> Result<()> {
        let count = self.latencies_us.len();
        let percentiles = [50.0, 95.0, 99.0, 99.9].map(|percentile| {
            let ms = self.latencies_us.value_at_percentile(percentile) / 1000;
            format!("{ms} ms {percentile}th")
        });
        let summary = self.summary((6, 2));
        outln!(
            "{count} {kind} sent, {summary}, {}.",
            percentiles.join(", ")
        );
        Ok(())
    }
}

#[derive(Debug)]
struct Report {
    total: Statistics,
    /// The records after the warmup, if there is one.
    steady_state: Option<Statistics>,
    window: Statistics,
    warmup_records: u64,
    interval: Duration,
}

impl Report {
    fn acknowledged(&mut self, records: &mut Vec<Pending>) -> Result<()> {
        let now = clock::monotonic();
        for record in records.drain(..) {
            if record.index == self.warmup_records && record.index > 0 {
                outln!("In steady state.");
                self.steady_state = Some(Statistics::since(record.added_at)?);
            }
            let both = [&mut self.total, &mut self.window];
            for statistics in both.into_iter().chain(&mut self.steady_state) {
                statistics.record(&record, now)?;
            }
        }
        if now - self.window.started >= self.interval {
            self.window.print_window()?;
            self.window = Statistics::since(now)?;
        }
        Ok(())
    }
}

impl Script for ProducerPerformance {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        ensure!(
            self.warmup_records < self.num_records,
            "--warmup-records must be fewer than --num-records"
        );
        ensure!(
            self.record_key_range.is_some() == (self.key_distribution != KeyDistribution::None),
            "--record-key-range goes with --key-distribution range or random"
        );
        let payloads = self.read_payloads()?;
        let producer = match self.transactional_id(cluster) {
            Some(id) => Producer::transactional(cluster, &self.topic, &id)?,
            None => Producer::new(cluster, &self.topic)?,
        };
        if self.warmup_records > 0 {
            outln!(
                "Warmup first {} records. Steady state results will print after the complete test summary.",
                self.warmup_records
            );
        }
        let report = self.send_all(cluster, producer, &payloads)?;
        report.total.print_total("records")?;
        if let Some(steady_state) = report.steady_state {
            steady_state.print_total("steady state records")?;
        }
        if self.print_metrics {
            let count = self.num_records as f64;
            let metrics = [
                ("record-send-rate", report.total.per_second(count)),
                ("record-send-total", count),
            ];
            print_metrics(
                cluster,
                "producer-metrics",
                "perf-producer-client",
                &metrics,
            )?;
        }
        Ok(())
    }
}

impl ProducerPerformance {
    fn transactional_id(&self, cluster: &Cluster) -> Option<String> {
        let configured = cluster.property("transactional.id");
        let given = self.transactional_id.as_deref().or(configured);
        let generated = || {
            format!(
                "performance-producer-{}",
                Uuid::from_u128(fastrand::u128(..))
            )
        };
        (given.map(str::to_owned)).or_else(|| self.transaction_duration_ms.map(|_| generated()))
    }

    fn read_payloads(&self) -> Result<Vec<String>> {
        let Some(file) = &self.payload_file else {
            return Ok(Vec::new());
        };
        outln!("Reading payloads from: {}", path::absolute(file)?.display());
        let text = fs::read_to_string(file).with_context(|| file.display().to_string())?;
        let mut payloads = Vec::from_iter(self.payload_delimiter.split(&text).map(str::to_owned));
        payloads.pop_if(|last| last.is_empty());
        ensure!(!payloads.is_empty(), "{} is empty", file.display());
        outln!("Number of records read: {}", payloads.len());
        Ok(payloads)
    }

    fn send_all(
        &self,
        cluster: &mut Cluster,
        mut producer: Producer,
        payloads: &[String],
    ) -> Result<Report> {
        let mut random = Rng::with_seed(self.random_seed.cast_unsigned());
        let started = clock::monotonic();
        let mut report = Report {
            total: Statistics::since(started)?,
            steady_state: None,
            window: Statistics::since(started)?,
            warmup_records: self.warmup_records,
            interval: Duration::from_millis(self.reporting_interval),
        };
        let transaction_ms = self.transaction_duration_ms;
        let transaction_duration =
            Duration::from_millis(transaction_ms.unwrap_or(TRANSACTION_DURATION_MS));
        let mut committed_at = started;
        let mut pending = Vec::new();
        for index in 0..self.num_records {
            let key = self
                .record_key_range
                .map(|range| match self.key_distribution {
                    KeyDistribution::Random => random.u64(..range).to_string(),
                    KeyDistribution::Range | KeyDistribution::None => (index % range).to_string(),
                });
            let value = match self.record_size {
                Some(size) => random_letters(&mut random, size),
                None if self.payload_monotonic => index.to_string().into(),
                None => payloads[random.usize(..payloads.len())].clone().into(),
            };
            producer.add(key.as_ref().map(String::as_bytes), Some(&value), &[]);
            let added_at = clock::monotonic();
            pending.push(Pending {
                index,
                bytes: value.len(),
                added_at,
            });
            let is_last = index + 1 == self.num_records;
            let is_commit_due = is_last || added_at - committed_at >= transaction_duration;
            let pause = || until_due(started, index + 1, self.throughput);
            if is_commit_due || producer.is_full() || !pause().is_zero() {
                producer.flush(cluster)?;
                report.acknowledged(&mut pending)?;
                if is_commit_due {
                    producer.commit(cluster)?;
                    committed_at = clock::monotonic();
                }
                cluster.pause(pause());
            }
        }
        Ok(report)
    }
}
