//! What the health check must know about a broker, and Kafka's APIs do not report. Pure.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HealthFacts {
    /// The log directories for which produce requests are rejected.
    pub full_directories: Vec<String>,
    /// The log directories that are offline, or in which writes fail or hang.
    pub failed_directories: Vec<String>,
    /// The online log directories whose replicas delay their partitions, or have done so recently.
    pub slow_directories: Vec<SlowDirectory>,
    pub unavailable_partitions: Vec<UnavailablePartitions>,
    /// The partitions, by topic, whose replica on this broker is corrupt and waits to be copied. Such a replica accepts
    /// writes while its disk does, although `Metadata` lists it as offline.
    pub corrupt_replicas: BTreeMap<String, BTreeSet<i32>>,
    /// The last error of the remote tier's store, while requests to it keep failing.
    pub tier_error: Option<String>,
    /// The number of logs that are not compacted because a round has failed.
    pub uncleanable_count: usize,
    /// The name of one of them, and its error.
    pub cleaner_error: Option<String>,
    /// `millrace.disk.reserve.bytes`.
    pub disk_reserve_bytes: u64,
    /// Whether new partitions, groups and transactional ids are refused.
    pub is_memory_exhausted: bool,
    /// The settings whose limit on a count was reached in the last minutes.
    pub reached_limits: BTreeSet<String>,
    /// The default replication factor of each internal topic for which the broker has none configured.
    pub default_replication_factors: BTreeMap<String, usize>,
    pub overridden_settings: Vec<OverriddenSetting>,
}

/// A setting of the broker's static configuration for which a dynamic config has another value. The values are left
/// out, because reading them requires `DescribeConfigs`, and one may be a password.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct OverriddenSetting {
    pub name: String,
    /// The name of the dynamic config, which can be a synonym.
    pub stored_name: String,
    /// Whether the dynamic config is for all brokers.
    pub is_cluster_wide: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SlowDirectory {
    pub directory: String,
    /// Why its replicas are slow, and the remedy.
    pub cause: String,
    /// The longest recent wait for its replicas, unless the broker is unreachable.
    pub delay_ms: Option<u64>,
    /// Whether the other replicas were well meanwhile. It stays set until the quiet period ends.
    pub is_sick: bool,
    /// Whether the cause is that followers cannot reach the broker. Its replicas then follow as fast as ever.
    pub is_unreachable: bool,
}

/// The partitions that the broker leads, and that clients cannot read or write for one reason.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UnavailablePartitions {
    /// What they wait for, and the remedy.
    pub cause: String,
    /// The follower for which their high watermark waits, if that is the cause.
    pub follower: Option<i32>,
    pub count: usize,
    /// The names of a few of them.
    pub examples: Vec<String>,
}
