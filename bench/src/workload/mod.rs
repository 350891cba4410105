//! What a run does: topology, rate, data and settings. One format for all sources: the keys of
//! an OpenMessaging Benchmark workload file keep their names and meaning, ours stand beside them,
//! and the command line sets the same fields. Pure, but for reading files.

pub(crate) mod arrivals;
mod check;
pub(crate) mod client_config;
pub(crate) mod content;
pub(crate) mod driver;
pub(crate) mod events;
pub(crate) mod hex;
pub(crate) mod keys;
mod lines;
pub(crate) mod payloads;
pub(crate) mod presets;
pub(crate) mod sizes;
pub(crate) mod units;
mod yaml_file;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, anyhow};
use serde::{Deserialize, Serialize};

use arrivals::{Arrivals, Profile};
use content::Content;
use keys::Keys;
use payloads::Payloads;
use sizes::Sizes;

pub(crate) type Settings = BTreeMap<String, String>;

/// The description of a load, independent of the target cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "independent keys of a file")]
pub(crate) struct Workload {
    pub(crate) name: String,
    pub(crate) topics: u32,
    pub(crate) partitions_per_topic: u32,
    /// Topics that exist and are used as they are, instead of new ones.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) existing_topics: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) replication_factor: Option<i16>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) topic_config: Settings,
    /// The `security.protocol` that the connections must use.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) security_protocol: Option<String>,

    pub(crate) producers_per_topic: u32,
    pub(crate) subscriptions_per_topic: u32,
    pub(crate) consumer_per_subscription: u32,
    /// Whether subscriptions are consumer groups. Otherwise partitions are assigned manually.
    pub(crate) groups: bool,
    /// With `enable.auto.commit=false`, a member of a group commits whenever it has fetched records.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) commit_after_fetch: bool,
    /// Additional connections that stay idle.
    pub(crate) idle_connections: u32,

    /// Records a second of all producers; 0 means a search for the highest rate.
    pub(crate) producer_rate: f64,
    pub(crate) arrivals: Arrivals,
    pub(crate) profile: Profile,
    /// The unacknowledged batches per producer in a closed loop. By default, as many as its
    /// in-flight requests can carry.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) outstanding: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) records: Option<u64>,
    pub(crate) test_duration_minutes: f64,
    pub(crate) warmup_duration_minutes: f64,
    /// Producers write this much before consumers begin.
    #[serde(rename = "consumerBacklogSizeGB")]
    pub(crate) consumer_backlog_size_gb: f64,
    /// If it is set, the backlog is built after the warm-up, and the duration begins when this part of it has been read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) backlog_drain_ratio: Option<f64>,

    pub(crate) message_size: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) message_sizes: Option<Sizes>,
    pub(crate) content: Content,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) payload_file: Option<PathBuf>,
    /// A file with one record value a line.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) payload_lines: Option<PathBuf>,
    /// The contents of either file, after [`payloads::load`].
    #[serde(skip)]
    pub(crate) payloads: Payloads,
    pub(crate) use_randomized_payloads: bool,
    pub(crate) random_bytes_ratio: f64,
    pub(crate) randomized_payload_pool_size: u32,
    pub(crate) key_distributor: Keys,
    pub(crate) tombstone_ratio: f64,
    pub(crate) headers: u32,
    pub(crate) seed: u64,
    /// Producers repeat full batches that were built and compressed before the run.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) prepared_batches: bool,

    /// Records of a transaction; the producers' transactional.id makes them transactional.
    pub(crate) transaction_records: u32,
    pub(crate) abort_ratio: f64,

    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) producer_config: Settings,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) consumer_config: Settings,
}

impl Default for Workload {
    fn default() -> Self {
        Self {
            name: "load".to_owned(),
            topics: 1,
            partitions_per_topic: 16,
            existing_topics: Vec::new(),
            replication_factor: None,
            topic_config: Settings::new(),
            security_protocol: None,
            producers_per_topic: 1,
            subscriptions_per_topic: 0,
            consumer_per_subscription: 1,
            groups: false,
            commit_after_fetch: false,
            idle_connections: 0,
            producer_rate: 0.0,
            arrivals: Arrivals::Fixed,
            profile: Profile::Constant,
            outstanding: None,
            records: None,
            test_duration_minutes: 1.0,
            warmup_duration_minutes: 0.0,
            consumer_backlog_size_gb: 0.0,
            backlog_drain_ratio: None,
            message_size: 1024,
            message_sizes: None,
            content: Content::Random,
            payload_file: None,
            payload_lines: None,
            payloads: Payloads::None,
            use_randomized_payloads: false,
            random_bytes_ratio: 1.0,
            randomized_payload_pool_size: 1000,
            key_distributor: Keys::None,
            tombstone_ratio: 0.0,
            headers: 0,
            seed: 1,
            prepared_batches: false,
            transaction_records: 100,
            abort_ratio: 0.0,
            producer_config: Settings::new(),
            consumer_config: Settings::new(),
        }
    }
}

impl Workload {
    /// Reads a workload file, ours or the OpenMessaging Benchmark's. A payload file is looked for
    /// beside it and one folder above, where that benchmark has them.
    pub(crate) fn read(path: &Path, parse: fn(&str) -> Result<Self>) -> Result<Self> {
        let text = yaml_file::read(path)?;
        let mut workload = parse(&text).map_err(|error| anyhow!("{}: {error}", path.display()))?;
        let directory = path.parent().unwrap_or_else(|| Path::new(""));
        let files = [&mut workload.payload_file, &mut workload.payload_lines];
        for file in files.into_iter().flatten().filter(|file| !file.exists()) {
            let mut candidates =
                [directory.join(&file), directory.join("..").join(&file)].into_iter();
            if let Some(found) = candidates.find(|candidate| candidate.exists()) {
                *file = found;
            }
        }
        Ok(workload)
    }

    pub(crate) fn parse(text: &str) -> Result<Self> {
        let mut workload: Self = yaml_file::parse(text)?;
        if workload.use_randomized_payloads {
            workload.content = Content::Ratio(workload.random_bytes_ratio);
        }
        Ok(workload)
    }

    pub(crate) fn to_yaml(&self) -> String {
        serde_saphyr::to_string(self).unwrap_or_else(|error| format!("# {error}\n"))
    }

    pub(crate) fn sizes(&self) -> Sizes {
        self.message_sizes
            .unwrap_or(Sizes::Fixed(self.message_size))
    }

    /// All producers, of all topics.
    pub(crate) fn producers(&self) -> u32 {
        self.topics().saturating_mul(self.producers_per_topic)
    }

    pub(crate) fn topics(&self) -> u32 {
        if self.existing_topics.is_empty() {
            return self.topics;
        }
        u32::try_from(self.existing_topics.len()).unwrap_or(u32::MAX)
    }

    pub(crate) fn duration(&self) -> Duration {
        minutes(self.test_duration_minutes)
    }

    pub(crate) fn warm_up(&self) -> Duration {
        minutes(self.warmup_duration_minutes)
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.arrivals == Arrivals::Closed
    }
}

pub(crate) fn minutes(minutes: f64) -> Duration {
    Duration::try_from_secs_f64(minutes * 60.0).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// In the form of that benchmark's own files, with all keys that it has.
    const OPEN_MESSAGING: &str = "
name: 4 producers / 4 consumers

topics: 2
partitionsPerTopic: 10
keyDistributor: \"NO_KEY\"
messageSize: 1024
useRandomizedPayloads: true
randomBytesRatio: 0.5
randomizedPayloadPoolSize: 100
payloadFile: \"payload/payload-1Kb.data\"
subscriptionsPerTopic: 1
consumerPerSubscription: 4
producersPerTopic: 4
producerRate: 50000
consumerBacklogSizeGB: 0
backlogDrainRatio: 1.0
testDurationMinutes: 15
warmupDurationMinutes: 1
";

    #[test]
    fn open_messaging_workloads_are_read_as_they_are() {
        let workload = Workload::parse(OPEN_MESSAGING).unwrap();
        assert_eq!(
            (workload.producers(), workload.partitions_per_topic),
            (8, 10)
        );
        assert_eq!(workload.producer_rate, 50_000.0);
        assert_eq!(workload.duration(), Duration::from_secs(900));
        assert_eq!(workload.content, Content::Ratio(0.5));
        assert_eq!(workload.key_distributor, Keys::None);
        assert!(workload.check().is_ok());
    }

    #[test]
    fn a_workload_round_trips_through_yaml() {
        let mut workload = Workload::parse(OPEN_MESSAGING).unwrap();
        workload.message_sizes = Some(Sizes::Uniform(10, 20));
        workload.profile = Profile::Steps(vec![1.0, 2.0]);
        workload.producer_config = [("acks".to_owned(), "1".to_owned())].into();
        let yaml = workload.to_yaml();
        assert_eq!(Workload::parse(&yaml).unwrap(), workload, "{yaml}");
    }

    #[test]
    fn a_key_that_does_not_exist_is_named() {
        let error = Workload::parse("topics: 1\nproducerrate: 5\n")
            .unwrap_err()
            .to_string();
        assert!(error.contains("producerrate"), "{error}");
        assert!(Workload::parse("topics: many").is_err());
    }
}
