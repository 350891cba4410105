//! `kafka-e2e-latency`, and what the performance tools share. Shell.

use std::ffi::OsString;
use std::iter;
use std::time::Duration;

use admin::cluster::Cluster;
use admin::records::producer::Producer;
use admin::records::reader::Reader;
use anyhow::{Result, ensure};
use clap::{Args, value_parser};
use fastrand::Rng;
use hdrhistogram::Histogram;
use protocol::list_offsets::LATEST;
use protocol::records::Header;
use runtime::clock;

use crate::kafka_scripts::Script;

pub(super) const MEBIBYTE: f64 = 1_048_576.0;
/// The meanings of the positional arguments, which were the only form until Kafka 4.1.
const POSITIONAL: [&str; 6] = [
    "--bootstrap-server",
    "--topic",
    "--num-records",
    "--producer-acks",
    "--record-size",
    "--command-config",
];

#[derive(Args, Debug)]
pub(super) struct EndToEndLatency {
    /// The topic through which the records are sent
    #[arg(long)]
    topic: String,
    /// The number of round trips, each of one record
    #[arg(long, value_parser = value_parser!(u64).range(1..))]
    num_records: u64,
    /// Sets acks
    #[arg(long, value_parser = ["1", "all", "-1"])]
    producer_acks: String,
    /// Bytes in each value
    #[arg(long)]
    record_size: usize,
    /// Bytes in each key
    #[arg(long, default_value_t = 0)]
    record_key_size: usize,
    /// Headers in each record
    #[arg(long, default_value_t = 0)]
    num_headers: usize,
    /// Bytes in the key of each header
    #[arg(long, default_value_t = 0)]
    record_header_key_size: usize,
    /// Bytes in the value of each header; -1 means null
    #[arg(long, default_value_t = 0, value_parser = value_parser!(i32).range(-1..))]
    record_header_size: i32,
}

/// How long to wait before sending record `index`, at `rate` records per second since `started`.
pub(super) fn until_due(started: Duration, index: u64, rate: f64) -> Duration {
    Duration::try_from_secs_f64(index as f64 / rate)
        .unwrap_or_default()
        .saturating_sub(clock::monotonic() - started)
}

pub(super) fn random_letters(random: &mut Rng, count: usize) -> Vec<u8> {
    iter::repeat_with(|| random.u8(b'A'..=b'Z'))
        .take(count)
        .collect()
}

/// Prints figures in the form of the Java client's metrics.
pub(super) fn print_metrics(
    cluster: &Cluster,
    group: &str,
    default_client_id: &str,
    metrics: &[(&str, f64)],
) -> Result<()> {
    let client_id = cluster.property("client.id").unwrap_or(default_client_id);
    let full_name = |name: &str| format!("{group}:{name}:{{client-id={client_id}}}");
    let widths = metrics.iter().map(|(name, _)| full_name(name).len());
    let width = widths.max().unwrap_or(0);
    outln!("\n{:width$}   Value", "Metric Name");
    for (name, value) in metrics {
        outln!("{:width$} : {value:.3}", full_name(name));
    }
    Ok(())
}

impl Script for EndToEndLatency {
    fn adjust_line(line: &[OsString]) -> Vec<OsString> {
        let (program, arguments) = line.split_at(line.len().min(1));
        let is_option = |argument: &OsString| argument.as_encoded_bytes().starts_with(b"-");
        if arguments.iter().any(is_option) || arguments.len() > POSITIONAL.len() {
            return line.to_vec();
        }
        let pairs = POSITIONAL.into_iter().zip(arguments);
        let named = pairs.flat_map(|(option, value)| [option.into(), value.clone()]);
        program.iter().cloned().chain(named).collect()
    }

    fn run(self, cluster: &mut Cluster) -> Result<()> {
        cluster.set_property("acks", Some(&self.producer_acks));
        if !cluster.all_topics()?.contains_key(&self.topic) {
            outln!(
                "Topic \"{}\" does not exist. Will create topic with 1 partition(s) and replication factor = 1",
                self.topic
            );
            cluster.create_topic(&self.topic, (Some(1), Some(1)), Vec::new(), &[])?;
        }
        let mut producer = Producer::new(cluster, &self.topic)?;
        let topic_partitions = cluster.partitions_of(&self.topic)?;
        let mut latencies_us = Histogram::<u64>::new(3)?;
        let mut reader = Reader::new(cluster.offsets_at(&topic_partitions, LATEST)?);
        for index in 0..self.num_records {
            let latency = self.round_trip(cluster, &mut producer, &mut reader)?;
            latencies_us.record(latency.as_micros().try_into()?)?;
            if index % 1000 == 0 {
                outln!("{index}\t{:.6}", latency.as_secs_f64() * 1e3);
            }
        }
        let percentiles = [50.0, 99.0, 99.9].map(|percentile| {
            let ms = latencies_us.value_at_percentile(percentile) / 1000;
            format!("{percentile}th = {ms}")
        });
        outln!(
            "Avg latency: {:.4} ms\nPercentiles: {}",
            latencies_us.mean() / 1e3,
            percentiles.join(", ")
        );
        Ok(())
    }
}

impl EndToEndLatency {
    fn round_trip(
        &self,
        cluster: &mut Cluster,
        producer: &mut Producer,
        reader: &mut Reader,
    ) -> Result<Duration> {
        let mut random = Rng::new();
        let key = random_letters(&mut random, self.record_key_size);
        let value = random_letters(&mut random, self.record_size);
        let header_key = random_letters(&mut random, self.record_header_key_size);
        let header_size = usize::try_from(self.record_header_size).ok();
        let header_value = header_size.map(|size| random_letters(&mut random, size));
        let header = || Header {
            key: &header_key,
            value: header_value.as_deref(),
        };
        let headers = Vec::from_iter(iter::repeat_with(header).take(self.num_headers));
        let started = clock::monotonic();
        producer.add(Some(&key), Some(&value), &headers);
        producer.flush(cluster)?;
        while reader.poll(cluster, 0, &mut |consumed| {
            Ok(consumed.record.value != Some(&value))
        })? {
            ensure!(
                clock::monotonic() < started + cluster.retry_timeout,
                "timed out waiting to consume a record"
            );
        }
        Ok(clock::monotonic() - started)
    }
}
