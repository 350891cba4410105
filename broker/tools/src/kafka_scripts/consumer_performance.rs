//! `kafka-consumer-perf-test`. It does one thing at a time, so use `millrace-bench` for comparable results. Shell.

use std::time::Duration;

use admin::cluster::Cluster;
use admin::cluster::offsets::Position;
use anyhow::Result;
use clap::{ArgGroup, Args, value_parser};
use runtime::clock;

use super::console::set_number;
use super::date_format::DateFormat;
use super::performance::{MEBIBYTE, print_metrics};
use crate::kafka_scripts::Script;
use crate::name_pattern::NamePattern;
use crate::records::consumer::{Consumer, Event, Source};

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("topics").required(true)))]
pub(super) struct ConsumerPerformance {
    /// The topic to read
    #[arg(long, group = "topics")]
    topic: Option<String>,
    /// Read the topics whose names match this regular expression
    #[arg(long, group = "topics")]
    include: Option<String>,
    /// Stop after this many records
    #[arg(long, visible_alias = "messages")]
    num_records: u64,
    /// The consumer group to join
    #[arg(long)]
    group: Option<String>,
    /// Stop after this many milliseconds without a record
    #[arg(long, default_value_t = 10_000, num_args = 0..=1, default_missing_value = "10000")]
    timeout: u64,
    /// Start at the end of the log where the group has committed no offset
    #[arg(long)]
    from_latest: bool,
    /// Sets max.partition.fetch.bytes
    #[arg(long)]
    fetch_size: Option<i32>,
    /// Sets receive.buffer.bytes
    #[arg(long)]
    socket_buffer_size: Option<i32>,
    /// Omit the line with the column names
    #[arg(long)]
    hide_header: bool,
    /// Print a row for each reporting interval, instead of one at the end
    #[arg(long)]
    show_detailed_stats: bool,
    /// Milliseconds between the rows of --show-detailed-stats
    #[arg(long, default_value_t = 5000, value_parser = value_parser!(i64).range(1..))]
    reporting_interval: i64,
    /// A pattern of Java's `SimpleDateFormat`; times are in UTC
    #[arg(long, default_value = "yyyy-MM-dd HH:mm:ss:SSS")]
    date_format: DateFormat,
    /// Print the consumer's totals and rates at the end
    #[arg(long)]
    print_metrics: bool,
}

/// What has been consumed until a time.
#[derive(Debug, Clone, Copy, Default)]
struct Progress {
    time_ms: i64,
    records: u64,
    bytes: usize,
    rebalance_ms: i64,
}

impl Progress {
    /// The columns after the first two: the totals, and the rates since `earlier`.
    fn columns(&self, earlier: &Self) -> String {
        let elapsed_ms = self.time_ms - earlier.time_ms;
        let rebalance_ms = self.rebalance_ms - earlier.rebalance_ms;
        let fetch_ms = elapsed_ms - rebalance_ms;
        let volume = (self.bytes - earlier.bytes) as f64 / MEBIBYTE;
        let records = (self.records - earlier.records) as f64;
        format!(
            "{:.4}, {:.4}, {}, {:.4}, {rebalance_ms}, {fetch_ms}, {:.4}, {:.4}",
            self.bytes as f64 / MEBIBYTE,
            per_second(volume, elapsed_ms),
            self.records,
            per_second(records, elapsed_ms),
            per_second(volume, fetch_ms),
            per_second(records, fetch_ms)
        )
    }
}

fn per_second(amount: f64, ms: i64) -> f64 {
    amount * 1e3 / ms.max(1) as f64
}

impl Script for ConsumerPerformance {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        cluster.set_property("group.id", self.group.as_deref());
        set_number(cluster, "max.partition.fetch.bytes", self.fetch_size);
        set_number(cluster, "receive.buffer.bytes", self.socket_buffer_size);
        if !self.hide_header {
            let first_columns = if self.show_detailed_stats {
                "time, threadId"
            } else {
                "start.time, end.time"
            };
            outln!(
                "{first_columns}, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, \
                 fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec"
            );
        }
        let start = Progress {
            time_ms: clock::now_ms(),
            ..Default::default()
        };
        let end = self.consume(cluster, start)?;
        if end.records < self.num_records {
            outln!(
                "WARNING: Exiting before consuming the expected number of records: timeout ({} ms) exceeded. You can \
                 use the --timeout option to increase the timeout.",
                self.timeout
            );
        }
        if !self.show_detailed_stats {
            let [from, to] = [start, end].map(|progress| self.date_format.format(progress.time_ms));
            outln!("{from}, {to}, {}", end.columns(&start));
        }
        if self.print_metrics {
            let rate = |amount| per_second(amount, end.time_ms - start.time_ms);
            let metrics = [
                ("bytes-consumed-rate", rate(end.bytes as f64)),
                ("bytes-consumed-total", end.bytes as f64),
                ("records-consumed-rate", rate(end.records as f64)),
                ("records-consumed-total", end.records as f64),
            ];
            let group = "consumer-fetch-manager-metrics";
            print_metrics(cluster, group, "perf-consumer-client", &metrics)?;
        }
        Ok(())
    }
}

impl ConsumerPerformance {
    fn consume(&self, cluster: &mut Cluster, start: Progress) -> Result<Progress> {
        let source = match &self.include {
            Some(pattern) => Source::Matching(NamePattern::of_script(pattern)?),
            None => Source::Topics(vec![self.topic.clone().unwrap_or_default()]),
        };
        let from = Position::Offset(if self.from_latest { i64::MAX } else { 0 });
        let mut consumer = Consumer::new(source, from);
        consumer.count_max = Some(self.num_records);
        consumer.idle_timeout = Some(Duration::from_millis(self.timeout));
        let mut progress = start;
        let mut reported = start;
        let mut rebalancing_since = Some(start.time_ms);
        consumer.run(cluster, &mut |event| {
            match event {
                Event::Revoked(_) => rebalancing_since = Some(clock::now_ms()),
                Event::Assigned(_) => {
                    let since = rebalancing_since.take();
                    progress.rebalance_ms += since.map_or(0, |since| clock::now_ms() - since);
                }
                Event::Record(consumed) => {
                    let parts = [consumed.record.key, consumed.record.value];
                    progress.bytes += parts.into_iter().flatten().map(<[u8]>::len).sum::<usize>();
                    progress.records += 1;
                }
                Event::Fetched if self.show_detailed_stats => {
                    progress.time_ms = clock::now_ms();
                    if progress.time_ms - reported.time_ms >= self.reporting_interval {
                        let time = self.date_format.format(progress.time_ms);
                        outln!("{time}, 0, {}", progress.columns(&reported));
                        reported = progress;
                    }
                }
                Event::Fetched | Event::Committed(_) => {}
            }
            Ok(())
        })?;
        progress.time_ms = clock::now_ms();
        Ok(progress)
    }
}
