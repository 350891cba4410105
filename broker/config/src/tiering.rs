//! The settings of tiered storage, and the validation of a topic's tiering configs. Pure.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::time::Duration;

use super::effective::Reader;
use super::relations::problem;
use crate::internal_topics::InternalTopic;
use crate::layers::Layers;
use crate::problem::Problem;
use crate::topic::{TopicConfig, check_copy_lag};

const ENABLED: &str = "remote.log.storage.system.enable";
const CLASSES: [(&str, &str); 2] = [
    (
        "remote.log.storage.manager.class.name",
        "io.aiven.kafka.tieredstorage.RemoteStorageManager",
    ),
    (
        "remote.log.metadata.manager.class.name",
        "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager",
    ),
];

#[derive(Clone, Debug)]
pub struct TieringSettings {
    pub enabled: bool,
    pub topic: InternalTopic,
    pub interval: Duration,
    pub orphan_ms: i64,
    pub memory_bytes: usize,
    pub copy_rate: u64,
    pub fetch_rate: u64,
    pub reads_max: u64,
    pub fetch_wait: Duration,
    pub list_offsets_timeout: Duration,
    /// Whether a new replica starts after the last tiered offset instead of at the leader's local
    /// log start.
    pub follows_last_tiered: bool,
}

/// What a topic does with the remote tier.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RemoteStorageMode {
    Off,
    Copies,
    ReadOnly,
    /// Disabled, and the topic's remote data is deleted.
    Deletes,
}

impl RemoteStorageMode {
    pub fn is_on(self) -> bool {
        matches!(self, Self::Copies | Self::ReadOnly)
    }
}

impl TieringSettings {
    pub(crate) fn read(read: &Reader<'_>) -> Self {
        Self {
            enabled: read.bool(ENABLED),
            topic: InternalTopic::remote_log_metadata(read),
            interval: read.duration("remote.log.manager.task.interval.ms"),
            orphan_ms: read.long("millrace.remote.orphan.ms"),
            memory_bytes: usize::try_from(read.long("millrace.remote.memory.bytes"))
                .unwrap_or(usize::MAX),
            copy_rate: read.u64("remote.log.manager.copy.max.bytes.per.second"),
            fetch_rate: read.u64("remote.log.manager.fetch.max.bytes.per.second"),
            reads_max: read.u64("remote.log.reader.max.pending.tasks"),
            fetch_wait: read.duration("remote.fetch.max.wait.ms"),
            list_offsets_timeout: read.duration("remote.list.offsets.request.timeout.ms"),
            follows_last_tiered: read.bool("follower.fetch.last.tiered.offset.enable"),
        }
    }
}

/// Returns the settings that Kafka would pass to the remote storage plugin. They contain secrets.
pub fn store_configs(layers: &Layers) -> BTreeMap<String, String> {
    let read = Reader { layers };
    let prefix = read.text("remote.log.storage.manager.impl.prefix");
    layers
        .iter()
        .filter_map(|(name, _)| Some((name.strip_prefix(prefix)?.to_owned(), read.optional(name)?)))
        .collect()
}

/// The name under which a setting of the metadata topic is given, and its value.
pub(crate) fn metadata_topic_setting<'a>(
    read: &Reader<'a>,
    setting: &str,
) -> Option<(String, &'a str)> {
    let names = [read.text("remote.log.metadata.manager.impl.prefix"), ""]
        .map(|prefix| format!("{prefix}remote.log.metadata.topic.{setting}"));
    let name = names.into_iter().find(|name| read.layers.is_given(name))?;
    let value = read.text(&name);
    Some((name, value))
}

pub(crate) fn check(layers: &Layers) -> Option<Problem> {
    let read = Reader { layers };
    if !read.bool(ENABLED) {
        return None;
    }
    if let Some((name, class)) = CLASSES.iter().find(|(name, class)| {
        read.optional(name)
            .is_some_and(|configured| configured != *class)
    }) {
        return Some(problem(
            layers,
            name,
            format!("no Java class can be loaded; what {class} does is built in"),
        ));
    }
    let mut numbers = ["num.partitions", "replication.factor", "min.isr"]
        .into_iter()
        .filter_map(|setting| metadata_topic_setting(&read, setting));
    numbers
        .find(|(_, value)| !matches!(value.parse::<i16>(), Ok(1..)))
        .map(|(name, _)| problem(layers, &name, "expected a number from 1 to 32767"))
}

/// Compares the local retention with the total one, by time and by size.
fn local_to_total(topic: &TopicConfig) -> [Ordering; 2] {
    [
        (topic.local_retention_ms, topic.retention_ms),
        (topic.local_retention_bytes, topic.retention_bytes),
    ]
    .map(|(local, total)| local.unwrap_or(u64::MAX).cmp(&total.unwrap_or(u64::MAX)))
}

/// Validates the broker's defaults for retention and the copy lag after a dynamic change.
///
/// # Errors
/// The text for the client.
pub(crate) fn check_default_retention(layers: &Layers) -> Result<(), &'static str> {
    let no_overrides = BTreeMap::new();
    let defaults = TopicConfig::from_layers(&no_overrides, layers);
    if local_to_total(&defaults).contains(&Ordering::Greater) {
        return Err(
            "log.local.retention.ms and log.local.retention.bytes must not exceed log.retention.ms and log.retention.bytes.",
        );
    }
    check_copy_lag(&no_overrides, layers)
}

/// Validates a change of a topic's configs.
///
/// # Errors
/// The new configs conflict with remote storage, or disable it without saying what happens to the remote data.
pub fn check_topic(
    before: Option<&BTreeMap<String, String>>,
    values: &BTreeMap<String, String>,
    layers: impl FnOnce() -> Layers,
) -> Result<(), &'static str> {
    let is_on = |values: &BTreeMap<String, String>| {
        values
            .get("remote.storage.enable")
            .is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
    };
    if !is_on(values) && !before.is_some_and(is_on) {
        return Ok(());
    }
    let layers = &layers();
    let topic = TopicConfig::from_layers(values, layers);
    let limits = local_to_total(&topic);
    Err(match topic.tier {
        RemoteStorageMode::Deletes => return Ok(()),
        RemoteStorageMode::Off => {
            "To delete the remote data add remote.log.delete.on.disable=true; to keep it set remote.log.copy.disable=true instead."
        }
        _ if !(Reader { layers }).bool(ENABLED) => {
            "Tiered storage is off: the brokers and controllers need remote.log.storage.system.enable=true."
        }
        _ if topic.cleanup_policy.compact => "A compacted topic cannot have remote storage.",
        _ if limits.iter().any(|order| order.is_gt()) => {
            "local.retention.ms and local.retention.bytes must not exceed retention.ms and retention.bytes."
        }
        RemoteStorageMode::ReadOnly if limits.iter().any(|order| order.is_ne()) => {
            "With remote.log.copy.disable=true the local retention must be the total one, or -2."
        }
        RemoteStorageMode::Copies | RemoteStorageMode::ReadOnly => {
            return check_copy_lag(values, layers);
        }
    })
}
