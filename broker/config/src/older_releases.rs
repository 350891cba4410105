//! The settings whose default, name or range changed after Kafka 3.3, and the rules that keep their meaning in a
//! cluster that comes from Kafka 3. Pure.
//!
//! Settings that only sized the Java broker's thread pools, or only applied with ZooKeeper, are not listed.

use super::dynamic::ConfigMap;
use super::layers::Layers;

/// The first `metadata.version` of Kafka 4 (4.0-IV0). Below it, the timestamp limits work as in Kafka 3.
pub const KAFKA_4_METADATA_VERSION: i16 = 22;

/// The value of a timestamp limit that allows every timestamp.
pub const NO_LIMIT: &str = "9223372036854775807";

pub(crate) const BROKER_TIMESTAMP_AFTER: &str = "log.message.timestamp.after.max.ms";
const BROKER_TIMESTAMP_DIFFERENCE: &str = "log.message.timestamp.difference.max.ms";
const TIMESTAMP_AFTER: &str = "message.timestamp.after.max.ms";
const TIMESTAMP_BEFORE: &str = "message.timestamp.before.max.ms";
const TIMESTAMP_DIFFERENCE: &str = "message.timestamp.difference.max.ms";

/// What changed about a setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// It had this default. Setting that value keeps the earlier behaviour.
    Default { old: &'static str },
    /// These broker settings replace it, each with its value. For a topic, drop their prefix `log.`.
    Replaced { by: &'static [&'static str] },
    /// Values from `old` up to `new`, exclusive, are no longer valid.
    Minimum { old: i64, new: i64 },
    /// It no longer exists, and nothing replaces it.
    Removed,
    /// It is new, and its default changes the behaviour. Setting `disabled_by` keeps the earlier one.
    Added { disabled_by: &'static str },
}

/// A setting that works differently in Millrace than in the Kafka releases before `release`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChangedSetting {
    pub broker_name: &'static str,
    /// The name of the topic setting that overrides it, if there is one.
    pub topic_name: Option<&'static str>,
    /// The Kafka release that made the change, as major and minor version.
    pub release: (u8, u8),
    pub change: Change,
    /// What Millrace does, for the operator.
    pub effect: &'static str,
}

const FORMAT_V2: &str =
    "it has no effect: records are always stored and fetched in message format v2";
const THREAD_POOL: Change = Change::Minimum { old: -1, new: 1 };
const NO_THREAD_POOLS: &str = "it has no effect, and -1 is not valid in a configuration file";

pub const CHANGED: &[ChangedSetting] = &[
    ChangedSetting {
        broker_name: BROKER_TIMESTAMP_AFTER,
        topic_name: Some(TIMESTAMP_AFTER),
        release: (4, 0),
        change: Change::Default { old: NO_LIMIT },
        effect: "unless it is set, records more than one hour in the future are rejected once metadata.version is 4.0 or later",
    },
    ChangedSetting {
        broker_name: BROKER_TIMESTAMP_DIFFERENCE,
        topic_name: Some(TIMESTAMP_DIFFERENCE),
        release: (4, 0),
        change: Change::Replaced {
            by: &[
                "log.message.timestamp.before.max.ms",
                BROKER_TIMESTAMP_AFTER,
            ],
        },
        effect: "Millrace applies it while metadata.version is below 4.0, even where Kafka 4 ignores it",
    },
    ChangedSetting {
        broker_name: "log.segment.bytes",
        topic_name: Some("segment.bytes"),
        release: (4, 0),
        change: Change::Minimum {
            old: 14,
            new: 1 << 20,
        },
        effect: "an existing topic or dynamic value below 1 MiB counts as 1 MiB; a new one, or one in a configuration file, is rejected",
    },
    ChangedSetting {
        broker_name: "log.message.format.version",
        topic_name: Some("message.format.version"),
        release: (4, 0),
        change: Change::Removed,
        effect: FORMAT_V2,
    },
    ChangedSetting {
        broker_name: "log.message.downconversion.enable",
        topic_name: Some("message.downconversion.enable"),
        release: (4, 0),
        change: Change::Removed,
        effect: FORMAT_V2,
    },
    ChangedSetting {
        broker_name: "delegation.token.master.key",
        topic_name: None,
        release: (4, 0),
        change: Change::Replaced {
            by: &["delegation.token.secret.key"],
        },
        effect: "it is used if delegation.token.secret.key is not set",
    },
    ChangedSetting {
        broker_name: "offsets.commit.required.acks",
        topic_name: None,
        release: (4, 0),
        change: Change::Removed,
        effect: "it has no effect: an offset commit waits for all in-sync replicas",
    },
    ChangedSetting {
        broker_name: "remote.log.manager.copier.thread.pool.size",
        topic_name: None,
        release: (4, 0),
        change: THREAD_POOL,
        effect: NO_THREAD_POOLS,
    },
    ChangedSetting {
        broker_name: "remote.log.manager.expiration.thread.pool.size",
        topic_name: None,
        release: (4, 0),
        change: THREAD_POOL,
        effect: NO_THREAD_POOLS,
    },
    ChangedSetting {
        broker_name: "transaction.partition.verification.enable",
        topic_name: None,
        release: (3, 6),
        change: Change::Added {
            disabled_by: "false",
        },
        effect: "a transactional write to a partition that the producer has not added to its transaction is rejected",
    },
    ChangedSetting {
        broker_name: "producer.id.expiration.ms",
        topic_name: None,
        release: (3, 4),
        change: Change::Added {
            disabled_by: "604800000",
        },
        effect: "an idle producer's id expires after one day, instead of after transactional.id.expiration.ms",
    },
];

/// Finds a changed setting by its broker name or its topic name.
pub fn find(name: &str) -> Option<&'static ChangedSetting> {
    CHANGED
        .iter()
        .find(|setting| setting.broker_name == name || setting.topic_name == Some(name))
}

/// Returns a stored value, raised to today's minimum if only an older release allowed it.
pub(crate) fn raise_to_minimum(name: &str, text: &str) -> String {
    let change = find(name).map(|setting| setting.change);
    match (change, text.trim().parse::<i64>()) {
        (Some(Change::Minimum { old, new }), Ok(value)) if (old..new).contains(&value) => {
            new.to_string()
        }
        _ => text.to_owned(),
    }
}

/// Returns the `message.timestamp.difference.max.ms` that replaces the value which a topic inherits for `name`. In
/// Kafka 3 it limits each direction that has no limit of its own.
pub(crate) fn timestamp_difference(
    name: &str,
    inherited: &str,
    overrides: &ConfigMap,
    layers: &Layers,
) -> Option<String> {
    let is_limit = name == TIMESTAMP_AFTER || name == TIMESTAMP_BEFORE;
    if !layers.is_kafka_3 || !is_limit || inherited != NO_LIMIT {
        return None;
    }
    let of_topic = overrides.get(TIMESTAMP_DIFFERENCE);
    let of_broker = layers.given(BROKER_TIMESTAMP_DIFFERENCE).iter();
    let mut values = of_topic
        .into_iter()
        .chain(of_broker.map(|given| &given.text));
    let valid = |text: &String| text.trim().parse::<i64>().ok().filter(|ms| *ms >= 0);
    values.find_map(valid).map(|ms| ms.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::topic::TopicConfig;
    use crate::{describe, table};

    const UNLIMITED: u64 = i64::MAX.unsigned_abs();
    const KAFKA_3: i16 = KAFKA_4_METADATA_VERSION - 1;

    fn map(values: &[(&str, &str)]) -> ConfigMap {
        let owned = |(name, text): &(&str, &str)| ((*name).to_owned(), (*text).to_owned());
        values.iter().map(owned).collect()
    }

    /// How far a timestamp may be in the past and in the future.
    fn limits(level: i16, topic: &[(&str, &str)], broker: &[(&str, &str)]) -> (u64, u64) {
        let layers = Layers::of(broker.iter().copied()).at_metadata_version(level);
        let config = TopicConfig::from_layers(&map(topic), &layers);
        (
            config.timestamp_before_max_ms,
            config.timestamp_after_max_ms,
        )
    }

    #[test]
    fn every_listed_name_is_accepted() {
        for setting in CHANGED {
            assert!(
                table::find_broker(setting.broker_name).is_some(),
                "{setting:?}"
            );
            let is_known = |name| table::find_topic(name).is_some();
            assert!(setting.topic_name.is_none_or(is_known), "{setting:?}");
        }
    }

    #[test]
    fn future_timestamps_are_unlimited_below_kafka_4() {
        assert_eq!(limits(KAFKA_3, &[], &[]), (UNLIMITED, UNLIMITED));
        assert_eq!(
            limits(KAFKA_4_METADATA_VERSION, &[], &[]),
            (UNLIMITED, 3_600_000)
        );
        assert_eq!(
            limits(KAFKA_3, &[], &[(BROKER_TIMESTAMP_AFTER, "5")]),
            (UNLIMITED, 5)
        );
    }

    #[test]
    fn the_timestamp_difference_limits_both_directions_below_kafka_4() {
        let topic = [(TIMESTAMP_DIFFERENCE, "7")];
        let broker = [(BROKER_TIMESTAMP_DIFFERENCE, "9")];
        assert_eq!(limits(KAFKA_3, &[], &broker), (9, 9));
        assert_eq!(limits(KAFKA_3, &topic, &broker), (7, 7));
        assert_eq!(
            limits(KAFKA_3, &topic, &[(BROKER_TIMESTAMP_AFTER, "5")]),
            (7, 5)
        );
        assert_eq!(limits(KAFKA_3, &[(TIMESTAMP_BEFORE, "3")], &broker), (3, 9));
        assert_eq!(
            limits(KAFKA_4_METADATA_VERSION, &topic, &broker),
            (UNLIMITED, 3_600_000)
        );
    }

    #[test]
    fn small_segments_are_raised_to_the_minimum() {
        let small = map(&[("segment.bytes", "5000")]);
        let of_topic = TopicConfig::from_layers(&small, &Layers::default());
        assert_eq!(of_topic.segment_bytes, 1 << 20);
        let dynamic = map(&[("log.segment.bytes", "5000")]);
        let layers = Layers::default().with_dynamic(&dynamic, &ConfigMap::new());
        let inherited = TopicConfig::from_layers(&ConfigMap::new(), &layers);
        assert_eq!(inherited.segment_bytes, 1 << 20);
    }

    #[test]
    fn a_removed_setting_is_described_if_the_topic_sets_it() {
        let name = "message.format.version";
        let described = |overrides: ConfigMap| {
            let layers = Layers::default();
            let entry = describe::topic(&overrides, &layers).find(|entry| entry.name == name);
            entry.and_then(|entry| entry.value)
        };
        assert_eq!(described(map(&[(name, "2.8")])).as_deref(), Some("2.8"));
        assert_eq!(described(ConfigMap::new()), None);
    }
}
