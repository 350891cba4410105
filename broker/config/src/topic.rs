//! The effective settings of one topic. Pure.
//!
//! The effective value is the topic's override, else the first of the broker's synonyms that is set
//! (dynamic before static), else the default.

use std::collections::BTreeMap;

use super::copy_lag::CopyLag;
use super::layers::{Layer, Layers};
use super::older_releases::{raise_to_minimum, timestamp_difference};
use super::rows::topic::{Unit, broker_synonyms};
use super::setting::{Setting, list_elements};
use super::table;
use super::throttled::ThrottledReplicas;
use super::tiering::RemoteStorageMode;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimestampType {
    CreateTime,
    LogAppendTime,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CleanupPolicy {
    pub delete: bool,
    pub compact: bool,
}

/// How batches are compressed in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CompressionType {
    /// As the producer sent them.
    Producer,
    Uncompressed,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

/// The name of the setting that selects a [`CompressedBatchValidation`].
const COMPRESSED_BATCH_VALIDATION: &str = "millrace.compressed.batch.validation";

pub const DURABILITY: &str = "millrace.durability";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// On disk before the acknowledgement.
    Durable,
    /// In memory only.
    Relaxed,
}

impl Durability {
    pub fn from_name(name: &str) -> Self {
        if name.trim() == Self::Relaxed.name() {
            Self::Relaxed
        } else {
            Self::Durable
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Durable => "durable",
            Self::Relaxed => "relaxed",
        }
    }
}

/// What is checked of a compressed batch that a producer sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CompressedBatchValidation {
    /// The CRC, the header and every record.
    Full,
    /// The CRC and the header. The batch is not decompressed.
    Header,
}

/// The effective settings of one topic.
#[derive(Clone, Debug, PartialEq)]
pub struct TopicConfig {
    pub cleanup_policy: CleanupPolicy,
    pub compression_type: CompressionType,
    /// The level for the codec of `compression_type`. `None` is the codec's default.
    pub compression_level: Option<i32>,
    /// Always `Full` for a compacted topic.
    pub compressed_batch_validation: CompressedBatchValidation,
    pub delete_retention_ms: u64,
    pub durability: Durability,
    pub file_delete_delay_ms: u64,
    pub index_interval_bytes: u32,
    pub index_bytes_max: u32,
    pub max_message_bytes: u32,
    pub max_decompressed_message_bytes: u32,
    pub min_cleanable_dirty_ratio: f64,
    pub min_compaction_lag_ms: u64,
    pub max_compaction_lag_ms: u64,
    pub min_insync_replicas: u32,
    /// `None` means no size limit.
    pub retention_bytes: Option<u64>,
    /// `None` means no time limit.
    pub retention_ms: Option<u64>,
    pub tier: RemoteStorageMode,
    pub local_retention_bytes: Option<u64>,
    pub local_retention_ms: Option<u64>,
    /// Never more than the local retention.
    pub remote_copy_lag: CopyLag,
    pub segment_bytes: u32,
    pub segment_ms: u64,
    pub segment_jitter_ms: u64,
    pub timestamp_type: TimestampType,
    /// How far a record's timestamp may lie before and after the broker's clock.
    pub timestamp_before_max_ms: u64,
    pub timestamp_after_max_ms: u64,
    pub unclean_leader_election: bool,
    /// Followers that a leader serves no faster than `leader.replication.throttled.rate`.
    pub throttled_at_leader: ThrottledReplicas,
    pub throttled_at_follower: ThrottledReplicas,
}

impl TopicConfig {
    /// Resolves the settings of a topic that has these overrides.
    pub fn from_layers(overrides: &BTreeMap<String, String>, layers: &Layers) -> Self {
        let read = Reader { overrides, layers };
        let cleanup_policy = read.text("cleanup.policy");
        let has = |policy: &str| list_elements(&cleanup_policy).any(|element| element == policy);
        Self {
            cleanup_policy: CleanupPolicy {
                delete: has("delete"),
                compact: has("compact"),
            },
            compression_type: match read.text("compression.type").as_str() {
                "uncompressed" => CompressionType::Uncompressed,
                "gzip" => CompressionType::Gzip,
                "snappy" => CompressionType::Snappy,
                "lz4" => CompressionType::Lz4,
                "zstd" => CompressionType::Zstd,
                _ => CompressionType::Producer,
            },
            compression_level: read.compression_level(),
            compressed_batch_validation: match read.text(COMPRESSED_BATCH_VALIDATION).as_str() {
                "header" if !has("compact") => CompressedBatchValidation::Header,
                _ => CompressedBatchValidation::Full,
            },
            delete_retention_ms: read.u64("delete.retention.ms"),
            durability: Durability::from_name(&read.text(DURABILITY)),
            file_delete_delay_ms: read.u64("file.delete.delay.ms"),
            index_interval_bytes: read.u32("index.interval.bytes"),
            index_bytes_max: read.u32("segment.index.bytes"),
            max_message_bytes: read.u32("max.message.bytes"),
            max_decompressed_message_bytes: read.u32("max.decompressed.message.bytes"),
            min_cleanable_dirty_ratio: read.double("min.cleanable.dirty.ratio"),
            min_compaction_lag_ms: read.u64("min.compaction.lag.ms"),
            max_compaction_lag_ms: read.u64("max.compaction.lag.ms"),
            min_insync_replicas: read.u32("min.insync.replicas"),
            retention_bytes: read.bounded("retention.bytes"),
            retention_ms: read.bounded("retention.ms"),
            tier: read.tier(),
            local_retention_bytes: read.local("retention.bytes"),
            local_retention_ms: read.local("retention.ms"),
            remote_copy_lag: CopyLag {
                ms: read.copy_lag("ms"),
                bytes: read.copy_lag("bytes"),
            },
            segment_bytes: read.u32("segment.bytes"),
            segment_ms: read.u64("segment.ms"),
            segment_jitter_ms: read.u64("segment.jitter.ms"),
            timestamp_type: match read.text("message.timestamp.type").as_str() {
                "LogAppendTime" => TimestampType::LogAppendTime,
                _ => TimestampType::CreateTime,
            },
            timestamp_before_max_ms: read.u64("message.timestamp.before.max.ms"),
            timestamp_after_max_ms: read.u64("message.timestamp.after.max.ms"),
            unclean_leader_election: read.bool("unclean.leader.election.enable"),
            throttled_at_leader: read.replicas("leader.replication.throttled.replicas"),
            throttled_at_follower: read.replicas("follower.replication.throttled.replicas"),
        }
    }
}

/// Checks that a topic's overrides do not combine header validation with compaction, which needs the key of every
/// record.
///
/// # Errors
/// The text for the client.
pub fn check_batch_validation(overrides: &BTreeMap<String, String>) -> Result<(), String> {
    let value = |name: &str| overrides.get(name).map_or("", |text| text.trim());
    let is_compacted = list_elements(value("cleanup.policy")).any(|policy| policy == "compact");
    if is_compacted && value(COMPRESSED_BATCH_VALIDATION) == "header" {
        return Err(format!(
            "Invalid value header for configuration {COMPRESSED_BATCH_VALIDATION}: a compacted topic needs full \
             validation"
        ));
    }
    Ok(())
}

/// Checks that a change of a topic's overrides leaves the minimum compaction lag within the maximum.
///
/// # Errors
/// The text for the client.
pub fn check_compaction_lags(
    before: Option<&BTreeMap<String, String>>,
    overrides: &BTreeMap<String, String>,
    layers: impl FnOnce() -> Layers,
) -> Result<(), String> {
    const LAGS: [&str; 2] = ["min.compaction.lag.ms", "max.compaction.lag.ms"];
    let is_unchanged = |name| before.and_then(|before| before.get(name)) == overrides.get(name);
    if LAGS.into_iter().all(is_unchanged) {
        return Ok(());
    }
    let layers = &layers();
    let read = Reader { overrides, layers };
    let [min, max] = LAGS.map(|name| read.u64(name));
    if min > max {
        return Err(format!(
            "conflict topic config setting min.compaction.lag.ms ({min}) > max.compaction.lag.ms ({max})"
        ));
    }
    Ok(())
}

/// Checks that the copy lag of a topic with these overrides is within its local retention.
///
/// # Errors
/// The text for the client.
pub(crate) fn check_copy_lag(
    overrides: &BTreeMap<String, String>,
    layers: &Layers,
) -> Result<(), &'static str> {
    let read = Reader { overrides, layers };
    let exceeds = |unit| {
        let lag = read.bounded(&format!("remote.copy.lag.{unit}"));
        lag.is_some() && lag != read.copy_lag(unit)
    };
    if exceeds("ms") || exceeds("bytes") {
        return Err(
            "remote.copy.lag.ms and remote.copy.lag.bytes must not exceed local.retention.ms and local.retention.bytes.",
        );
    }
    Ok(())
}

/// Parses effective values. Values in the metadata log were validated when they were set; one that
/// is no longer valid (written by another version) is treated as unset.
struct Reader<'a> {
    overrides: &'a BTreeMap<String, String>,
    layers: &'a Layers,
}

impl Reader<'_> {
    fn text(&self, name: &str) -> String {
        let own = self
            .overrides
            .get(name)
            .map(|text| raise_to_minimum(name, text.trim()));
        match (own, table::find_topic(name)) {
            (Some(own), Some(setting)) if setting.check(&own).is_ok() => own,
            (_, Some(setting)) => {
                inherited_text(setting, self.overrides, self.layers).unwrap_or_default()
            }
            (_, None) => String::new(),
        }
    }

    fn long(&self, name: &str) -> i64 {
        self.text(name).parse().unwrap_or(0)
    }

    fn u64(&self, name: &str) -> u64 {
        u64::try_from(self.long(name)).unwrap_or(0)
    }

    fn u32(&self, name: &str) -> u32 {
        u32::try_from(self.long(name)).unwrap_or(0)
    }

    /// Returns the level of the topic's codec, if it has levels. For gzip, -1 means the default.
    fn compression_level(&self) -> Option<i32> {
        let level = match self.text("compression.type").as_str() {
            "gzip" => self.long("compression.gzip.level"),
            "zstd" => self.long("compression.zstd.level"),
            _ => return None,
        };
        let is_default = level == -1 && self.text("compression.type") == "gzip";
        i32::try_from(level).ok().filter(|_| !is_default)
    }

    fn replicas(&self, name: &str) -> ThrottledReplicas {
        let none = ThrottledReplicas::Some(Vec::new());
        ThrottledReplicas::parse(&self.text(name)).unwrap_or(none)
    }

    fn bool(&self, name: &str) -> bool {
        self.text(name).eq_ignore_ascii_case("true")
    }

    fn tier(&self) -> RemoteStorageMode {
        if self.bool("remote.storage.enable") {
            if self.bool("remote.log.copy.disable") {
                RemoteStorageMode::ReadOnly
            } else {
                RemoteStorageMode::Copies
            }
        } else if self.bool("remote.log.delete.on.disable") {
            RemoteStorageMode::Deletes
        } else {
            RemoteStorageMode::Off
        }
    }

    /// -2 stands for the total retention.
    fn local(&self, total: &str) -> Option<u64> {
        match self.long(&format!("local.{total}")) {
            -2 => self.bounded(total),
            local => u64::try_from(local).ok(),
        }
    }

    /// -1 stands for the local retention, which also bounds a lag that comes from the broker's configuration.
    fn copy_lag(&self, unit: &str) -> Option<u64> {
        let lag = self.bounded(&format!("remote.copy.lag.{unit}"));
        let local_retention = self.local(&format!("retention.{unit}"));
        lag.into_iter().chain(local_retention).min()
    }

    /// Negative means no bound.
    fn bounded(&self, name: &str) -> Option<u64> {
        u64::try_from(self.long(name)).ok()
    }

    fn double(&self, name: &str) -> f64 {
        self.text(name).parse().unwrap_or(0.0)
    }
}

/// Returns the value of a setting that is not among the topic's `overrides`.
pub(crate) fn inherited_text(
    setting: &Setting,
    overrides: &BTreeMap<String, String>,
    layers: &Layers,
) -> Option<String> {
    let default = default_text(setting, layers)?;
    Some(timestamp_difference(setting.name, &default, overrides, layers).unwrap_or(default))
}

/// Returns the first of the broker's synonyms that is set, or else the default.
fn default_text(setting: &Setting, layers: &Layers) -> Option<String> {
    let dynamic = [Layer::DynamicBroker, Layer::DynamicCluster];
    let synonyms: Vec<_> = broker_synonyms(setting.name)
        .iter()
        .map(|(name, unit)| (layers.given(name), *unit))
        .filter(|(values, _)| !values.is_empty())
        .collect();
    let given = |layer: Option<Layer>| {
        synonyms.iter().find_map(|(values, unit)| {
            let given = values.iter().find(|given| match layer {
                Some(layer) => given.layer == layer,
                None => given.layer < Layer::DynamicCluster,
            })?;
            convert(setting, &given.text, *unit).filter(|text| setting.check(text).is_ok())
        })
    };
    dynamic
        .into_iter()
        .find_map(|layer| given(Some(layer)))
        .or_else(|| given(None))
        .or_else(|| setting.default.map(str::to_owned))
}

/// Converts a broker's value to that of a topic `setting`.
fn convert(setting: &Setting, text: &str, unit: Unit) -> Option<String> {
    let text = text.trim();
    // Any negative retention time of the broker means no limit, whereas a topic has only -1.
    if setting.name == "retention.ms" && text.parse::<i64>().ok()? < 0 {
        return Some("-1".to_owned());
    }
    let factor = match unit {
        Unit::Same => return Some(text.to_owned()),
        Unit::MinutesToMs => 60_000,
        Unit::HoursToMs => 3_600_000,
    };
    Some(text.parse::<i64>().ok()?.saturating_mul(factor).to_string())
}

#[cfg(test)]
mod tests {
    use super::super::layers::Given;
    use super::super::problem::Origin;
    use super::*;

    fn layers(values: &[(&str, &str)]) -> Layers {
        let mut layers = Layers::default();
        for (name, text) in values {
            let (layer, origin) = (Layer::File, Origin::CommandLine("--override"));
            layers.add(
                name,
                Given {
                    layer,
                    text: (*text).to_owned(),
                    origin,
                },
            );
        }
        layers
    }

    fn topic(overrides: &[(&str, &str)], broker: &[(&str, &str)]) -> TopicConfig {
        let overrides: BTreeMap<_, _> = overrides
            .iter()
            .map(|(n, v)| ((*n).to_owned(), (*v).to_owned()))
            .collect();
        TopicConfig::from_layers(&overrides, &layers(broker))
    }

    #[test]
    fn defaults_are_those_of_kafka() {
        let config = topic(&[], &[]);
        assert_eq!(config.retention_ms, Some(604_800_000));
        assert_eq!(config.retention_bytes, None);
        assert_eq!(config.segment_bytes, 1 << 30);
        assert_eq!(config.segment_ms, 604_800_000);
        assert_eq!(config.max_message_bytes, 1_048_588);
        assert_eq!(
            config.cleanup_policy,
            CleanupPolicy {
                delete: true,
                compact: false
            }
        );
    }

    #[test]
    fn the_topic_beats_the_broker_and_ms_beats_minutes_beats_hours() {
        let broker = [("log.retention.hours", "2"), ("message.max.bytes", "5000")];
        assert_eq!(topic(&[], &broker).retention_ms, Some(7_200_000));
        assert_eq!(topic(&[], &broker).max_message_bytes, 5000);
        assert_eq!(
            topic(&[("retention.ms", "9")], &broker).retention_ms,
            Some(9)
        );
        let broker = [("log.retention.hours", "2"), ("log.retention.minutes", "3")];
        assert_eq!(topic(&[], &broker).retention_ms, Some(180_000));
        let broker = [("log.retention.minutes", "3"), ("log.retention.ms", "-1")];
        assert_eq!(topic(&[], &broker).retention_ms, None);
        for name in ["log.retention.ms", "log.retention.hours"] {
            for negative in ["-1", "-2"] {
                assert_eq!(topic(&[], &[(name, negative)]).retention_ms, None);
            }
        }
    }

    #[test]
    fn a_stored_default_that_kafka_ignores_deletes_nothing() {
        for (name, value, static_ms) in [
            ("log.retention.hours", "1", "-1"),
            ("log.retention.ms", "0", "1000"),
            ("log.retention.ms", "90d", "1000"),
        ] {
            let stored = BTreeMap::from([(name.to_owned(), value.to_owned())]);
            let layers = layers(&[("log.retention.ms", static_ms)]).with_dynamic(&stored, &stored);
            let config = TopicConfig::from_layers(&BTreeMap::new(), &layers);
            assert_eq!(config.retention_ms, None, "{name}");
        }
    }

    #[test]
    fn header_validation_is_off_by_default_and_in_compacted_topics() {
        use CompressedBatchValidation::{Full, Header};
        let header = (COMPRESSED_BATCH_VALIDATION, "header");
        let validation = |own, broker| topic(own, broker).compressed_batch_validation;
        let (own, both) = ([header], [header, ("cleanup.policy", "delete, compact")]);
        assert_eq!(validation(&[], &[]), Full);
        assert_eq!(validation(&own, &[]), Header);
        assert_eq!(validation(&both, &[]), Full);
        assert_eq!(validation(&own, &[("log.cleanup.policy", "compact")]), Full);
    }

    #[test]
    fn the_copy_lag_is_bounded_by_the_local_retention() {
        let lag = |ms, bytes| CopyLag { ms, bytes };
        assert_eq!(topic(&[], &[]).remote_copy_lag, lag(Some(0), None));
        let own = [
            ("remote.copy.lag.ms", "-1"),
            ("local.retention.ms", "7"),
            ("retention.bytes", "9"),
        ];
        assert_eq!(topic(&own, &[]).remote_copy_lag, lag(Some(7), Some(9)));
        let broker = [("log.remote.copy.lag.ms", "8")];
        assert_eq!(topic(&[], &broker).remote_copy_lag, lag(Some(8), None));
        assert_eq!(
            topic(&own[1..2], &broker).remote_copy_lag,
            lag(Some(7), None)
        );
        let short = BTreeMap::from([("local.retention.ms".to_owned(), "7".to_owned())]);
        assert!(check_copy_lag(&short, &layers(&broker)).is_err());
        assert!(check_copy_lag(&BTreeMap::new(), &layers(&broker)).is_ok());
    }

    #[test]
    fn an_invalid_stored_value_is_treated_as_unset() {
        let config = topic(&[("segment.bytes", "12"), ("retention.ms", "soon")], &[]);
        assert_eq!(
            (config.segment_bytes, config.retention_ms),
            (1 << 30, Some(604_800_000))
        );
    }
}
