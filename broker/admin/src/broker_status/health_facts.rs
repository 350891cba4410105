//! What the health check must know about a broker, and Kafka's APIs do not report. Pure.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HealthFacts {
    /// The log directories for which produce requests are rejected.
    pub full_directories: Vec<String>,
    /// `millrace.disk.reserve.bytes`.
    pub disk_reserve_bytes: u64,
    /// Whether new partitions, groups and transactional ids are refused.
    pub is_memory_exhausted: bool,
    /// The default replication factor of each internal topic for which the broker has none configured.
    pub default_replication_factors: BTreeMap<String, usize>,
}
