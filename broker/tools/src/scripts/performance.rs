//! `kafka-producer-perf-test`, `kafka-consumer-perf-test` and `kafka-e2e-latency`. They do one thing at a time, so use
//! `millrace-bench` for comparable figures. Shell.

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

/// How long to wait before sending record `index`, at `rate` records per second since `begun`.
pub(super) fn until_due(begun: Duration, index: u64, rate: f64) -> Duration {
    Duration::try_from_secs_f64(index as f64 / rate)
        .unwrap_or_default()
        .saturating_sub(clock::monotonic() - begun)
}

fn letters(count: usize) -> Vec<u8> {
    iter::repeat_with(|| fastrand::u8(b'A'..=b'Z'))
        .take(count)
        .collect()
}

fn record_latency(latencies: &mut Histogram<u64>, since: Duration) -> Result<()> {
    Ok(latencies.record((clock::monotonic() - since).as_micros().try_into()?)?)
}

impl Script for ProducerPerformance {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        let (mut producer, mut latencies, mut waiting) = (
            Producer::new(cluster, &self.topic)?,
            Histogram::new(3)?,
            Vec::new(),
        );
        let (count, begun) = (self.num_records, clock::monotonic());
        for added in 1..=count {
            producer.add(None, Some(&letters(self.record_size)), &[]);
            waiting.push(clock::monotonic());
            if producer.is_full()
                || added == count
                || !until_due(begun, added, self.throughput).is_zero()
            {
                producer.flush(cluster)?;
                waiting
                    .drain(..)
                    .try_for_each(|added_at| record_latency(&mut latencies, added_at))?;
                cluster.pause(until_due(begun, added, self.throughput));
            }
        }
        let rate = count as f64 / (clock::monotonic() - begun).as_secs_f64();
        let (volume, mean, max) = (
            rate * self.record_size as f64 / MEBIBYTE,
            latencies.mean() / 1e3,
            latencies.max() as f64 / 1e3,
        );
        let percentiles = [50.0, 95.0, 99.0, 99.9]
            .map(|percentile| {
                format!(
                    "{} ms {percentile}th",
                    latencies.value_at_percentile(percentile) / 1000
                )
            })
            .join(", ");
        say!(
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
        (consumer.count_max, consumer.silence_max) = (
            Some(self.num_records),
            Some(Duration::from_millis(self.timeout)),
        );
        let (begun, mut joined, mut bytes) = (clock::now_ms(), None, 0);
        consumer.run(cluster, &mut |event| {
            joined.get_or_insert_with(clock::now_ms);
            if let Event::Record(consumed) = event {
                bytes += consumed.record.key.map_or(0, <[u8]>::len)
                    + consumed.record.value.map_or(0, <[u8]>::len);
            }
            Ok(())
        })?;
        let (ended, joined, count, volume) = (
            clock::now_ms(),
            joined.unwrap_or(begun),
            consumer.count,
            bytes as f64 / MEBIBYTE,
        );
        if count < self.num_records {
            say!("WARNING: only {count} records came before the --timeout.");
        }
        if !self.hide_header {
            say!(
                "start.time, end.time, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec"
            );
        }
        let [from, to] = [begun, ended].map(|ms| {
            DateTime::from_timestamp_millis(ms)
                .unwrap_or_default()
                .format("%F %T:%3f")
        });
        let [whole, fetching] = [begun, joined].map(|since| {
            [volume, count as f64].map(|amount| amount * 1e3 / (ended - since).max(1) as f64)
        });
        say!(
            "{from}, {to}, {volume:.4}, {:.4}, {count}, {:.4}, {}, {}, {:.4}, {:.4}",
            whole[0],
            whole[1],
            joined - begun,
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
        let (mut producer, places, mut latencies) = (
            Producer::new(cluster, &self.topic)?,
            cluster.places(&self.topic)?,
            Histogram::new(3)?,
        );
        let mut reader = Reader::new(cluster.offsets_at(&places, LATEST)?);
        for index in 0..self.num_records {
            let (value, begun) = (letters(self.record_size), clock::monotonic());
            producer.add(None, Some(&value), &[]);
            producer.flush(cluster)?;
            while reader.poll(cluster, 0, &mut |consumed| {
                Ok(consumed.record.value != Some(&value))
            })? {
                ensure!(
                    clock::monotonic() < begun + cluster.retry_timeout,
                    "timed out waiting to consume record {index}"
                );
            }
            record_latency(&mut latencies, begun)?;
            if index % 1000 == 0 {
                say!(
                    "{index}\t{:.6}",
                    (clock::monotonic() - begun).as_secs_f64() * 1e3
                );
            }
        }
        let percentiles = [50.0, 99.0, 99.9].map(|percentile| {
            format!(
                "{percentile}th = {}",
                latencies.value_at_percentile(percentile) / 1000
            )
        });
        say!(
            "Avg latency: {:.4} ms\nPercentiles: {}",
            latencies.mean() / 1e3,
            percentiles.join(", ")
        );
        Ok(())
    }
}
