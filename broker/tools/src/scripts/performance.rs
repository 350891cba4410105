//! `kafka-producer-perf-test`, `kafka-consumer-perf-test` and `kafka-e2e-latency`. They do one thing at a time, so use
//! `millrace-bench` for comparable results. Shell.

use std::iter;
use std::time::Duration;

use anyhow::{Result, ensure};
use chrono::DateTime;
use clap::Args;
use hdrhistogram::Histogram;
use runtime::clock;

use crate::cluster::Cluster;
use crate::cluster::offsets::{LATEST, Position};
use crate::records::consumer::{Consumer, Event, Source};
use crate::records::producer::Producer;
use crate::records::reader::Reader;
use crate::scripts::Script;

const MEBIBYTE: f64 = 1_048_576.0;

#[derive(Args, Debug)]
pub(super) struct ProducerPerformance {
    #[arg(long)]
    topic: String,
    #[arg(long)]
    num_records: u64,
    #[arg(long)]
    record_size: usize,
    #[arg(long)]
    throughput: f64,
}

#[derive(Args, Debug)]
pub(super) struct ConsumerPerformance {
    #[arg(long)]
    topic: String,
    #[arg(long, alias = "messages")]
    num_records: u64,
    #[arg(long)]
    group: Option<String>,
    #[arg(long, default_value_t = 10_000)]
    timeout: u64,
    #[arg(long)]
    from_latest: bool,
    #[arg(long)]
    hide_header: bool,
}

#[derive(Args, Debug)]
pub(super) struct EndToEndLatency {
    #[arg(long)]
    topic: String,
    #[arg(long)]
    num_records: u64,
    #[arg(long)]
    producer_acks: String,
    #[arg(long)]
    record_size: usize,
}

/// How long to wait before sending record `index`, at `rate` records per second since `started`.
pub(super) fn until_due(started: Duration, index: u64, rate: f64) -> Duration {
    Duration::try_from_secs_f64(index as f64 / rate)
        .unwrap_or_default()
        .saturating_sub(clock::monotonic() - started)
}

fn random_letters(count: usize) -> Vec<u8> {
    iter::repeat_with(|| fastrand::u8(b'A'..=b'Z'))
        .take(count)
        .collect()
}

fn record_latency(latencies: &mut Histogram<u64>, since: Duration) -> Result<()> {
    Ok(latencies.record((clock::monotonic() - since).as_micros().try_into()?)?)
}

impl Script for ProducerPerformance {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        let mut producer = Producer::new(cluster, &self.topic)?;
        let mut latencies = Histogram::new(3)?;
        let mut waiting = Vec::new();
        let count = self.num_records;
        let started = clock::monotonic();
        for added in 1..=count {
            producer.add(None, Some(&random_letters(self.record_size)), &[]);
            waiting.push(clock::monotonic());
            if producer.is_full()
                || added == count
                || !until_due(started, added, self.throughput).is_zero()
            {
                producer.flush(cluster)?;
                waiting
                    .drain(..)
                    .try_for_each(|added_at| record_latency(&mut latencies, added_at))?;
                cluster.pause(until_due(started, added, self.throughput));
            }
        }
        let rate = count as f64 / (clock::monotonic() - started).as_secs_f64();
        let volume = rate * self.record_size as f64 / MEBIBYTE;
        let mean = latencies.mean() / 1e3;
        let max = latencies.max() as f64 / 1e3;
        let percentiles = [50.0, 95.0, 99.0, 99.9]
            .map(|percentile| {
                format!(
                    "{} ms {percentile}th",
                    latencies.value_at_percentile(percentile) / 1000
                )
            })
            .join(", ");
        outln!(
            "{count} records sent, {rate:.6} records/sec ({volume:.2} MB/sec), {mean:.2} ms avg latency, {max:.2} ms max latency, {percentiles}."
        );
        Ok(())
    }
}

impl Script for ConsumerPerformance {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        cluster.set_property("group.id", self.group.as_deref());
        let mut consumer = Consumer::new(
            Source::Topic(self.topic),
            Position::Offset(if self.from_latest { i64::MAX } else { 0 }),
        );
        (consumer.count_max, consumer.idle_timeout) = (
            Some(self.num_records),
            Some(Duration::from_millis(self.timeout)),
        );
        let started = clock::now_ms();
        let mut joined = None;
        let mut bytes = 0;
        consumer.run(cluster, &mut |event| {
            joined.get_or_insert_with(clock::now_ms);
            if let Event::Record(consumed) = event {
                bytes += consumed.record.key.map_or(0, <[u8]>::len)
                    + consumed.record.value.map_or(0, <[u8]>::len);
            }
            Ok(())
        })?;
        let ended = clock::now_ms();
        let joined = joined.unwrap_or(started);
        let count = consumer.count;
        let volume = bytes as f64 / MEBIBYTE;
        if count < self.num_records {
            outln!("WARNING: only {count} records came before the --timeout.");
        }
        if !self.hide_header {
            outln!(
                "start.time, end.time, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec"
            );
        }
        let [from, to] = [started, ended].map(|ms| {
            DateTime::from_timestamp_millis(ms)
                .unwrap_or_default()
                .format("%F %T:%3f")
        });
        let [whole, fetching] = [started, joined].map(|since| {
            [volume, count as f64].map(|amount| amount * 1e3 / (ended - since).max(1) as f64)
        });
        outln!(
            "{from}, {to}, {volume:.4}, {:.4}, {count}, {:.4}, {}, {}, {:.4}, {:.4}",
            whole[0],
            whole[1],
            joined - started,
            ended - joined,
            fetching[0],
            fetching[1]
        );
        Ok(())
    }
}

impl Script for EndToEndLatency {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        cluster.set_property("acks", Some(&self.producer_acks));
        let mut producer = Producer::new(cluster, &self.topic)?;
        let topic_partitions = cluster.partitions_of(&self.topic)?;
        let mut latencies = Histogram::new(3)?;
        let mut reader = Reader::new(cluster.offsets_at(&topic_partitions, LATEST)?);
        for index in 0..self.num_records {
            let value = random_letters(self.record_size);
            let started = clock::monotonic();
            producer.add(None, Some(&value), &[]);
            producer.flush(cluster)?;
            while reader.poll(cluster, 0, &mut |consumed| {
                Ok(consumed.record.value != Some(&value))
            })? {
                ensure!(
                    clock::monotonic() < started + cluster.retry_timeout,
                    "timed out waiting to consume record {index}"
                );
            }
            record_latency(&mut latencies, started)?;
            if index % 1000 == 0 {
                outln!(
                    "{index}\t{:.6}",
                    (clock::monotonic() - started).as_secs_f64() * 1e3
                );
            }
        }
        let percentiles = [50.0, 99.0, 99.9].map(|percentile| {
            format!(
                "{percentile}th = {}",
                latencies.value_at_percentile(percentile) / 1000
            )
        });
        outln!(
            "Avg latency: {:.4} ms\nPercentiles: {}",
            latencies.mean() / 1e3,
            percentiles.join(", ")
        );
        Ok(())
    }
}
