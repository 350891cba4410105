//! The resource usage of a broker on another machine, from its Prometheus metrics. Shell around pure
//! parsing.

use std::io::{BufRead, BufReader, Read};
use std::time::Duration;

use anyhow::{Context as _, Result};
use config::client_properties::{Properties, to_layers};
use security::http_client;

use super::process::Cost;

const TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_BYTES_MAX: u64 = 256 << 20;
const CPU: &str = "process_cpu_seconds_total";
const MEMORY: &str = "process_resident_memory_bytes";
const DISK_READ: &str = "kafka_server_kafkaserver_linux_disk_read_bytes";
const DISK_WRITTEN: &str = "kafka_server_kafkaserver_linux_disk_write_bytes";
/// Millrace has one series of this metric for each shard.
const SHARD_CPU: &str = "redpanda_cpu_busy_seconds_total";
/// Millrace's, and that of Prometheus' JMX exporter.
const UPTIME: &str = "redpanda_application_uptime_seconds_total";
const START_TIME: &str = "process_start_time_seconds";

/// What one scrape shows.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct Scrape {
    pub(crate) cost: Cost,
    pub(crate) shards: usize,
    uptime: Option<f64>,
    start_time: Option<f64>,
}

impl Scrape {
    /// Scrapes a URL, or `/metrics` at `host:port`. HTTPS uses the stores of the client's `properties`.
    pub(crate) fn of(target: &str, properties: &Properties) -> Result<Self> {
        let (scheme, address) = target.split_once("://").unwrap_or(("http", target));
        let address = address.trim_end_matches('/');
        let path = if address.contains('/') {
            ""
        } else {
            "/metrics"
        };
        let url = format!("{scheme}://{address}{path}");
        let agent = http_client::for_node(&to_layers(properties), &url, TIMEOUT)?;
        let response = agent.get(&url).call()?;
        let body = response.into_body().into_reader().take(RESPONSE_BYTES_MAX);
        Self::parse(BufReader::new(body))
    }

    fn parse(text: impl BufRead) -> Result<Self> {
        let mut scrape = Self::default();
        let mut cpu_seconds = None;
        for line in text.lines() {
            let line = line?;
            let Some((name, value)) = sample(&line) else {
                continue;
            };
            let bytes = crate::workload::units::to_whole(value);
            match name {
                CPU => cpu_seconds = Some(value),
                MEMORY => scrape.cost.rss_bytes = bytes,
                DISK_READ => scrape.cost.read_bytes = bytes,
                DISK_WRITTEN => scrape.cost.written_bytes = bytes,
                SHARD_CPU => scrape.shards += 1,
                UPTIME => scrape.uptime = Some(value),
                START_TIME => scrape.start_time = Some(value),
                _ => {}
            }
        }
        scrape.cost.scraped_seconds =
            cpu_seconds.with_context(|| format!("the response has no metric {CPU}"))?;
        Ok(scrape)
    }

    /// Whether the process restarted since a scrape that ended `elapsed` ago, which reset its
    /// counters.
    pub(crate) fn has_restarted_since(&self, earlier: &Self, elapsed: Duration) -> bool {
        /// The uptime may be rounded to seconds.
        const TOLERANCE_SECONDS: f64 = 2.0;
        let uptimes = self.uptime.zip(earlier.uptime);
        let is_younger = uptimes
            .is_some_and(|(now, before)| now + TOLERANCE_SECONDS < before + elapsed.as_secs_f64());
        is_younger
            || self.start_time != earlier.start_time
            || self.cost.scraped_seconds < earlier.cost.scraped_seconds
    }
}

/// The name and the value of a line in Prometheus' text format.
fn sample(line: &str) -> Option<(&str, f64)> {
    let (name, after_name) = line.split_at(line.find(['{', ' '])?);
    let after_labels = after_name.rsplit('}').next()?;
    let value: f64 = after_labels.split_whitespace().next()?.parse().ok()?;
    value.is_finite().then_some((name, value))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Scrape> {
        Scrape::parse(text.as_bytes())
    }

    #[test]
    fn cost_and_shards_are_read_from_the_metrics() {
        let text = "# HELP process_cpu_seconds_total 7\n\
                    process_cpu_seconds_total{job=\"a} b\"} 12.5 1700000000\n\
                    process_resident_memory_bytes 1.5E6\n\
                    redpanda_cpu_busy_seconds_total{shard=\"0\"} 1\n\
                    redpanda_cpu_busy_seconds_total{shard=\"1\"} 2\n";
        let scrape = parse(text).unwrap();
        assert_eq!(scrape.cost.cpu_seconds(), 12.5);
        assert_eq!((scrape.cost.rss_bytes, scrape.shards), (1_500_000, 2));
        assert!(parse("<html>").unwrap_err().to_string().contains(CPU));
    }

    #[test]
    fn a_restart_is_noticed_although_the_counter_has_grown() {
        let scrape = |cpu: u32, uptime: u32| parse(&format!("{CPU} {cpu}\n{UPTIME} {uptime}\n"));
        let (before, minute) = (scrape(1, 5).unwrap(), Duration::from_mins(1));
        assert!(!scrape(50, 65).unwrap().has_restarted_since(&before, minute));
        assert!(scrape(50, 30).unwrap().has_restarted_since(&before, minute));
    }
}
