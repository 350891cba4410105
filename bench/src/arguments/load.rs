//! The command-line options that define a workload. Pure, but for reading the files they name.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use clap::Args;

use crate::workload::arrivals::{Arrivals, Profile};
use crate::workload::content::Content;
use crate::workload::keys::Keys;
use crate::workload::sizes::Sizes;
use crate::workload::units::{self, Rate};
use crate::workload::{Settings, Workload, client_config, driver, payloads, presets};

const MIN_ISR: &str = "min.insync.replicas";

#[derive(Args, Clone, Debug)]
pub(crate) struct LoadArguments {
    /// A preset (see `list`) or a workload file, which may be in the OpenMessaging Benchmark's
    /// format
    #[arg(value_name = "PRESET|FILE")]
    pub(crate) workload: Option<String>,
    /// An OpenMessaging Benchmark driver file with client settings; a workload file then has that
    /// benchmark's defaults
    #[arg(long, value_name = "FILE")]
    pub(crate) driver: Option<PathBuf>,
    /// Use the preset's full size instead of its size for two cores
    #[arg(long)]
    pub(crate) full: bool,

    /// Number of topics to create
    #[arg(long, value_name = "N", help_heading = "Topology")]
    pub(crate) topics: Option<u32>,
    /// Use an existing topic instead of creating new ones
    #[arg(long, value_name = "NAME", help_heading = "Topology")]
    pub(crate) topic: Vec<String>,
    /// Partitions of each new topic
    #[arg(long, value_name = "N", help_heading = "Topology")]
    pub(crate) partitions: Option<u32>,
    /// Replicas of each new partition; lowers a preset's min.insync.replicas if necessary
    #[arg(long, value_name = "N", help_heading = "Topology")]
    pub(crate) replication_factor: Option<i16>,
    /// A topic configuration for the new topics
    #[arg(long, value_name = "NAME=VALUE", value_parser = pair, help_heading = "Topology")]
    pub(crate) topic_config: Vec<(String, String)>,
    /// Producers per topic, each with its own connection
    #[arg(long, value_name = "N", help_heading = "Topology")]
    pub(crate) producers: Option<u32>,
    /// Consumers per subscription
    #[arg(long, value_name = "N", help_heading = "Topology")]
    pub(crate) consumers: Option<u32>,
    /// Subscriptions per topic; each one consumes all records
    #[arg(long, value_name = "N", help_heading = "Topology")]
    pub(crate) subscriptions: Option<u32>,
    /// Use consumer groups and commit offsets, instead of assigning partitions manually
    #[arg(long, help_heading = "Topology")]
    pub(crate) groups: bool,
    /// Additional idle connections, which only send keep-alive requests
    #[arg(long, value_name = "N", help_heading = "Topology")]
    pub(crate) idle_connections: Option<u32>,

    /// Total rate in records or bytes per second: 200k/s, 500MB/s
    #[arg(long, value_name = "RATE", value_parser = units::rate, conflicts_with = "closed", help_heading = "Load")]
    pub(crate) rate: Option<Rate>,
    /// Closed loop: send the next batch when a response arrives, instead of on a schedule
    #[arg(long, help_heading = "Load")]
    pub(crate) closed: bool,
    /// Distribution of the time between records: fixed or poisson
    #[arg(
        long,
        value_name = "KIND",
        conflicts_with = "closed",
        help_heading = "Load"
    )]
    pub(crate) arrivals: Option<Arrivals>,
    /// How the rate changes: 'ramp 0.5..2', 'steps 1,2,4', 'sine 0.5 10'
    #[arg(long, value_name = "PROFILE", help_heading = "Load")]
    pub(crate) profile: Option<Profile>,
    /// Unacknowledged batches per producer in a closed loop; by default, as many as its in-flight
    /// requests can carry
    #[arg(long, value_name = "N", help_heading = "Load")]
    pub(crate) outstanding: Option<u32>,
    /// Stop after this many records instead of after a duration
    #[arg(long, value_name = "N", value_parser = units::whole, help_heading = "Load")]
    pub(crate) records: Option<u64>,
    #[arg(long, value_name = "TIME", value_parser = units::duration, help_heading = "Load")]
    pub(crate) duration: Option<Duration>,
    /// How long the load runs before measurement starts
    #[arg(long, value_name = "TIME", value_parser = units::duration, help_heading = "Load")]
    pub(crate) warm_up: Option<Duration>,
    /// Bytes to produce before consumers start: 10GB
    #[arg(long, value_name = "BYTES", value_parser = units::quantity, help_heading = "Load")]
    pub(crate) backlog: Option<f64>,

    /// Value size in bytes: 1024, 'uniform 100..2000', 'normal 1000 50', 'lognormal 500 0.5'
    #[arg(long, value_name = "SIZES", help_heading = "Data")]
    pub(crate) record_size: Option<Sizes>,
    /// random, zeros, text, json or 'ratio 0.5' (that fraction is random)
    #[arg(long, value_name = "KIND", help_heading = "Data")]
    pub(crate) content: Option<Content>,
    /// Use this file as the value of every record
    #[arg(long, value_name = "FILE", help_heading = "Data")]
    pub(crate) payload_file: Option<PathBuf>,
    /// Use each line of this UTF-8 file as a record value, after a 28-byte stamp
    #[arg(long, value_name = "FILE", conflicts_with_all = ["payload_file", "record_size", "content"], help_heading = "Data")]
    pub(crate) payload_lines: Option<PathBuf>,
    /// none, 'round-robin N', 'uniform N', 'zipf S N' or sequential
    #[arg(long, value_name = "KEYS", help_heading = "Data")]
    pub(crate) keys: Option<Keys>,
    /// Fraction of records that are tombstones (null value)
    #[arg(long, value_name = "RATIO", help_heading = "Data")]
    pub(crate) tombstones: Option<f64>,
    /// Headers per record
    #[arg(long, value_name = "N", help_heading = "Data")]
    pub(crate) headers: Option<u32>,
    /// Seed for all random choices
    #[arg(long, value_name = "N", help_heading = "Data")]
    pub(crate) seed: Option<u64>,
    /// Repeat full batches that are compressed before the run; linger.ms then has no effect
    #[arg(long, value_name = "BOOL", help_heading = "Data")]
    pub(crate) prepared_batches: Option<bool>,

    /// A producer setting under its Java name: batch.size, linger.ms, acks, compression.type,
    /// enable.idempotence, max.in.flight.requests.per.connection, transactional.id, ...
    #[arg(short = 'P', long, value_name = "NAME=VALUE", value_parser = pair, help_heading = "Clients")]
    pub(crate) producer_config: Vec<(String, String)>,
    /// A consumer setting under its Java name: fetch.min.bytes, isolation.level, ...
    #[arg(short = 'C', long, value_name = "NAME=VALUE", value_parser = pair, help_heading = "Clients")]
    pub(crate) consumer_config: Vec<(String, String)>,
    /// Records per transaction, if transactional.id is set
    #[arg(long, value_name = "N", help_heading = "Clients")]
    pub(crate) transaction_records: Option<u32>,
    /// Fraction of transactions to abort
    #[arg(long, value_name = "RATIO", help_heading = "Clients")]
    pub(crate) abort_ratio: Option<f64>,
}

impl LoadArguments {
    /// Returns the workload, and the bootstrap servers if a driver file names them. The options
    /// override the driver file, the properties of `--command-config`, and the named workload, or `base` if
    /// none is named. If the payload file cannot be used, [`payloads::load`] returns the error.
    pub(crate) fn workload(
        &self,
        base: Workload,
        client_properties: &Settings,
    ) -> Result<(Workload, Option<String>)> {
        let (mut workload, preset_min_isr) = self.named(base)?;
        client_config::apply_known(client_properties, &mut workload);
        let mut bootstrap = None;
        if let Some(driver) = &self.driver {
            bootstrap = driver::apply(driver, &mut workload)?;
        }
        self.put_topology(&mut workload);
        if let Some(min_isr) = preset_min_isr {
            put_min_isr(&mut workload, min_isr);
        }
        self.put_data(&mut workload);
        put_all(&mut workload.producer_config, &self.producer_config);
        put_all(&mut workload.consumer_config, &self.consumer_config);
        // A rate in bytes depends on the size of the values.
        payloads::read_once(&mut workload);
        self.put_load(&mut workload);
        put(&mut workload.transaction_records, self.transaction_records);
        put(&mut workload.abort_ratio, self.abort_ratio);
        if client_config::ProducerConfig::new(&workload.producer_config)?
            .transactional_id
            .is_some()
        {
            workload.arrivals = Arrivals::Closed;
            if self.closed {
                workload.producer_rate = 0.0;
            }
        }
        workload.check()?;
        Ok((workload, bootstrap))
    }

    /// Fails if an option sets what a search chooses by itself: the rate, and how long it is held.
    pub(crate) fn check_for_search(&self) -> Result<()> {
        let has_rate = self.rate.is_some_and(|rate| rate.records(1.0) > 0.0);
        let options = [
            ("--rate", has_rate),
            ("--closed", self.closed),
            ("--outstanding", self.outstanding.is_some()),
            ("--records", self.records.is_some()),
            ("--duration", self.duration.is_some()),
            ("--warm-up", self.warm_up.is_some()),
        ];
        match options.into_iter().find(|(_, is_given)| *is_given) {
            Some((option, _)) => bail!("{option} has no effect on a search for the highest rate"),
            None => Ok(()),
        }
    }

    /// Returns the named workload. A preset's `min.insync.replicas` is returned separately, because
    /// it depends on the final replication factor.
    fn named(&self, base: Workload) -> Result<(Workload, Option<i16>)> {
        let Some(name) = &self.workload else {
            return Ok((base, None));
        };
        let path = Path::new(name);
        if path.extension().is_some() || path.exists() {
            let parse = match self.driver {
                Some(_) => driver::parse_workload,
                None => Workload::parse,
            };
            return Ok((Workload::read(path, parse)?, None));
        }
        let mut preset = presets::find(name, self.full)?;
        let min_isr = preset.topic_config.remove(MIN_ISR);
        Ok((preset, min_isr.and_then(|text| text.parse().ok())))
    }

    fn put_topology(&self, workload: &mut Workload) {
        put(&mut workload.topics, self.topics);
        if !self.topic.is_empty() {
            workload.existing_topics.clone_from(&self.topic);
        }
        put(&mut workload.partitions_per_topic, self.partitions);
        if self.replication_factor.is_some() {
            workload.replication_factor = self.replication_factor;
        }
        put_all(&mut workload.topic_config, &self.topic_config);
        put(&mut workload.producers_per_topic, self.producers);
        if self.consumers.is_some_and(|consumers| consumers > 0) {
            workload.subscriptions_per_topic = workload.subscriptions_per_topic.max(1);
        }
        if self.consumers == Some(0) {
            workload.subscriptions_per_topic = 0;
        }
        put(&mut workload.consumer_per_subscription, self.consumers);
        put(&mut workload.subscriptions_per_topic, self.subscriptions);
        workload.groups |= self.groups;
        put(&mut workload.idle_connections, self.idle_connections);
    }

    fn put_data(&self, workload: &mut Workload) {
        if self.record_size.is_some() {
            workload.message_sizes = self.record_size;
        }
        put(&mut workload.content, self.content);
        let replaces_files = self.record_size.is_some()
            || self.content == Some(Content::Json)
            || self.payload_file.is_some()
            || self.payload_lines.is_some();
        if replaces_files {
            workload.payload_file.clone_from(&self.payload_file);
        }
        if replaces_files || self.content.is_some() {
            workload.payload_lines.clone_from(&self.payload_lines);
        }
        put(&mut workload.key_distributor, self.keys);
        put(&mut workload.tombstone_ratio, self.tombstones);
        put(&mut workload.headers, self.headers);
        put(&mut workload.seed, self.seed);
        put(&mut workload.prepared_batches, self.prepared_batches);
    }

    fn put_load(&self, workload: &mut Workload) {
        put(&mut workload.arrivals, self.arrivals);
        if self.closed {
            workload.arrivals = Arrivals::Closed;
        }
        if let Some(rate) = self.rate {
            workload.producer_rate = rate.records(crate::load::sample(workload).mean_bytes);
            if workload.is_closed() {
                workload.arrivals = Arrivals::Fixed;
                workload.records = None;
            }
        }
        put(&mut workload.profile, self.profile.clone());
        if self.outstanding.is_some() {
            workload.outstanding = self.outstanding;
        }
        if self.duration.is_some() {
            workload.records = None;
        }
        if self.records.is_some() {
            workload.records = self.records;
        }
        let minutes = |duration: Duration| duration.as_secs_f64() / 60.0;
        put(
            &mut workload.test_duration_minutes,
            self.duration.map(minutes),
        );
        put(
            &mut workload.warmup_duration_minutes,
            self.warm_up.map(minutes),
        );
        let gigabytes = self.backlog.map(|bytes| bytes / 1e9);
        put(&mut workload.consumer_backlog_size_gb, gigabytes);
    }
}

/// Sets a preset's `min.insync.replicas`, at most to the replication factor, unless the user set
/// one.
fn put_min_isr(workload: &mut Workload, of_preset: i16) {
    let replicas = workload.replication_factor.filter(|replicas| *replicas > 0);
    let min_isr = replicas.map_or(of_preset, |replicas| replicas.min(of_preset));
    let entry = workload.topic_config.entry(MIN_ISR.to_owned());
    entry.or_insert_with(|| min_isr.to_string());
}

fn put<T>(field: &mut T, value: Option<T>) {
    if let Some(value) = value {
        *field = value;
    }
}

fn put_all(settings: &mut Settings, pairs: &[(String, String)]) {
    settings.extend(pairs.iter().cloned());
}

pub(super) fn pair(text: &str) -> Result<(String, String)> {
    let (name, value) = text.split_once('=').context("NAME=VALUE")?;
    Ok((name.trim().to_owned(), value.trim().to_owned()))
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        load: LoadArguments,
    }

    fn workload(line: &str) -> Workload {
        let command = Command::try_parse_from(format!("run {line}").split(' ')).unwrap();
        let read = command.load.workload(Workload::default(), &Settings::new());
        read.unwrap().0
    }

    #[test]
    fn only_a_presets_min_isr_follows_the_replication_factor() {
        for (options, expected) in [
            ("--seed 1", "2"),
            ("--replication-factor 1", "1"),
            ("--replication-factor 5", "2"),
            ("--replication-factor=-1", "2"),
            (
                "--replication-factor 1 --topic-config min.insync.replicas=2",
                "2",
            ),
        ] {
            let workload = workload(&format!("production-lz4 {options}"));
            assert_eq!(workload.topic_config[MIN_ISR], expected, "{options}");
        }
    }

    #[test]
    fn a_rate_in_bytes_counts_the_lines_and_their_stamps() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("load.yaml");
        std::fs::write(&file, "payloadLines: beside.txt").unwrap();
        std::fs::write(directory.path().join("beside.txt"), "a\nbcd\n").unwrap();
        let file = file.display();
        let of_lines = workload(&format!("{file} --rate 3MB/s"));
        assert_eq!(of_lines.producer_rate, 100_000.0);
        let generated = workload(&format!("{file} --rate 3MB/s --record-size 1000"));
        assert_eq!(generated.producer_rate, 3000.0);
    }
}
