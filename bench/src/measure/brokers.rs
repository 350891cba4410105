//! The summed resource usage of the brokers during a measurement. Shell.
//!
//! Local processes are sampled every second. Metrics are scraped only at the start and at the end,
//! because a scrape costs the broker CPU time.

use std::fs;
use std::ops::Range;
use std::thread;
use std::time::Duration;

use anyhow::{Result, anyhow, bail};
use config::client_properties::Properties;

use super::machine::{CompilerTime, MachineSample, Utilization, threads_of};
use super::now;
use super::process::Cost;
use super::scrape::Scrape;

/// The name of a Millrace shard's thread, before its number.
const SHARD_THREAD: &str = "shard-";

/// Where the brokers' resource usage is read.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sources<'a> {
    pub(crate) pids: &'a [u32],
    pub(crate) metrics: &'a [String],
    pub(crate) properties: &'a Properties,
}

impl Sources<'_> {
    /// Reads every source once. Returns the number of shards of each Millrace broker.
    pub(crate) fn check(self) -> Result<Vec<usize>> {
        let mut shards = Vec::new();
        for pid in self.pids {
            Cost::of(*pid).map_err(|error| anyhow!("--broker-pid {pid}: {error}"))?;
            shards.push(shard_threads(*pid));
        }
        shards.extend(scrape_all(self)?.iter().map(|scrape| scrape.shards));
        shards.retain(|count| *count > 0);
        Ok(shards)
    }
}

/// What the local brokers used in one interval.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BrokerUsage {
    pub(crate) cores: f64,
    pub(crate) rss_bytes: u64,
    pub(crate) compiler_seconds: f64,
}

#[derive(Debug)]
struct Sample {
    /// From before the scrapes to after them.
    during: Range<u64>,
    of_processes: Cost,
    machine: MachineSample,
    scrapes: Result<Vec<Scrape>>,
}

#[derive(Debug)]
pub(crate) struct BrokerMeter<'a> {
    sources: Sources<'a>,
    /// The latest reading of each process, which stays when the process exits.
    latest: Vec<Cost>,
    exited: Vec<u32>,
    last_interval: (u64, Cost),
    compiler: CompilerTime,
    from: Option<Sample>,
    until: Option<Sample>,
}

impl<'a> BrokerMeter<'a> {
    pub(crate) fn new(sources: Sources<'a>) -> Self {
        Self {
            sources,
            latest: vec![Cost::default(); sources.pids.len()],
            exited: Vec::new(),
            last_interval: (0, Cost::default()),
            compiler: CompilerTime::default(),
            from: None,
            until: None,
        }
    }

    /// The usage since the previous call; `None` without local processes.
    pub(crate) fn interval(&mut self) -> Option<BrokerUsage> {
        let (at, cost) = (now(), self.read_processes());
        let (last_at, last) = std::mem::replace(&mut self.last_interval, (at, cost));
        (!self.sources.pids.is_empty()).then(|| BrokerUsage {
            cores: (cost - last).cores(at - last_at),
            rss_bytes: cost.rss_bytes,
            compiler_seconds: self.compiler.advance(self.sources.pids),
        })
    }

    /// Starts the measurement, unless it has started.
    pub(crate) fn start(&mut self) {
        if self.from.is_none() {
            self.from = Some(self.sample());
        }
    }

    /// Ends the measurement, unless it has ended.
    pub(crate) fn stop(&mut self) {
        if self.until.is_none() {
            self.until = Some(self.sample());
        }
    }

    pub(crate) fn utilization(&self) -> Utilization {
        let samples = self.from.as_ref().zip(self.until.as_ref());
        let utilization = samples.map(|(from, until)| until.machine.since(&from.machine));
        utilization.unwrap_or_default()
    }

    /// The summed usage, if it was measured, and warnings about it. The cluster has `brokers`.
    pub(crate) fn finish(self, brokers: usize) -> (Option<Cost>, Vec<String>) {
        let exited = |pid| format!("broker process {pid} exited; its cost counts until then");
        let mut warnings: Vec<String> = self.exited.iter().map(exited).collect();
        let measured = self.sources.pids.len() + self.sources.metrics.len();
        if measured == 0 {
            return (None, warnings);
        }
        if measured < brokers {
            warnings.push(format!(
                "the brokers' cost is unknown: only {measured} of the {brokers} brokers were measured"
            ));
            return (None, warnings);
        }
        let Some((from, until)) = self.from.zip(self.until) else {
            return (Some(Cost::default()), warnings);
        };
        match usage_between(from, until, self.sources.metrics) {
            Ok(cost) => (Some(cost), warnings),
            Err(why) => {
                warnings.push(format!("the brokers' cost is unknown: {why}"));
                (None, warnings)
            }
        }
    }

    fn sample(&mut self) -> Sample {
        let at = now();
        let of_processes = self.read_processes();
        let machine = MachineSample::take(self.sources.pids);
        let scrapes = scrape_all(self.sources);
        Sample {
            during: at..now(),
            of_processes,
            machine,
            scrapes,
        }
    }

    fn read_processes(&mut self) -> Cost {
        for (pid, latest) in self.sources.pids.iter().zip(&mut self.latest) {
            if self.exited.contains(pid) {
                continue;
            }
            match Cost::of(*pid) {
                // A process that has exited and was not waited for has no memory.
                Ok(cost) if cost.rss_bytes > 0 => *latest = cost,
                Ok(_) | Err(_) => {
                    latest.rss_bytes = 0;
                    self.exited.push(*pid);
                }
            }
        }
        self.latest.iter().copied().sum()
    }
}

fn usage_between(from: Sample, until: Sample, targets: &[String]) -> Result<Cost> {
    let elapsed = Duration::from_nanos(until.during.start.saturating_sub(from.during.end));
    let mut total = until.of_processes - from.of_processes;
    let scrapes = from.scrapes?.into_iter().zip(until.scrapes?);
    for (target, (first, last)) in targets.iter().zip(scrapes) {
        if last.has_restarted_since(&first, elapsed) {
            bail!("{target} restarted during the run");
        }
        total = total + (last.cost - first.cost);
    }
    Ok(total)
}

/// Scrapes all targets at the same time.
fn scrape_all(sources: Sources<'_>) -> Result<Vec<Scrape>> {
    thread::scope(|scope| {
        let mut running = Vec::new();
        for target in sources.metrics {
            running.push((
                target,
                scope.spawn(move || Scrape::of(target, sources.properties)),
            ));
        }
        let finished = running.into_iter().map(|(target, thread)| {
            let scraped = thread.join().unwrap_or_else(|_| Err(anyhow!("panicked")));
            scraped.map_err(|why| anyhow!("--broker-metrics {target}: {why}"))
        });
        finished.collect()
    })
}

fn shard_threads(pid: u32) -> usize {
    let pids = [pid];
    let names = threads_of(&pids).filter_map(|thread| fs::read_to_string(thread.join("comm")).ok());
    // A thread that a shard starts inherits its name.
    let mut shards: Vec<String> = names
        .filter(|name| name.starts_with(SHARD_THREAD))
        .collect();
    shards.sort();
    shards.dedup();
    shards.len()
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn a_process_that_exits_is_named_and_the_others_still_count() {
        let mut child = Command::new("cat").stdin(Stdio::piped()).spawn().unwrap();
        let pids = [std::process::id(), child.id()];
        let properties = Properties::new();
        let mut meter = BrokerMeter::new(Sources {
            pids: &pids,
            metrics: &[],
            properties: &properties,
        });
        meter.start();
        child.wait().unwrap();
        meter.stop();
        let (cost, warnings) = meter.finish(2);
        assert!(cost.unwrap().rss_bytes > 0);
        assert!(warnings[0].contains(&format!("{} exited", pids[1])));
    }

    #[test]
    fn some_of_the_brokers_have_no_cost_for_all_records() {
        let pids = [std::process::id()];
        let properties = Properties::new();
        let mut meter = BrokerMeter::new(Sources {
            pids: &pids,
            metrics: &[],
            properties: &properties,
        });
        meter.start();
        meter.stop();
        let (cost, warnings) = meter.finish(3);
        assert!(cost.is_none());
        assert!(warnings[0].contains("1 of the 3 brokers"));
    }
}
