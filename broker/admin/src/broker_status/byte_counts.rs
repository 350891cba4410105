//! The bytes of each partition that a broker has counted since its startup. Two readings give the rates. They travel as
//! JSON, so the rules of `report` apply. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ByteCounts {
    /// When counting began, on the broker's monotonic clock. It differs after a restart.
    pub since: Duration,
    /// When the counts were read, on the same clock.
    pub until: Duration,
    /// By topic name and partition index. Partitions without traffic are left out.
    pub topics: BTreeMap<String, BTreeMap<i32, PartitionBytes>>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PartitionBytes {
    /// Produced or replicated.
    pub appended: u64,
    /// By consumers, except for those of share groups.
    pub fetched: u64,
}

impl ByteCounts {
    pub fn of(&self, topic: &str, partition: i32) -> PartitionBytes {
        let bytes = self.topics.get(topic).and_then(|all| all.get(&partition));
        bytes.copied().unwrap_or_default()
    }
}

impl PartitionBytes {
    pub fn add(&mut self, other: Self) {
        self.appended += other.appended;
        self.fetched += other.fetched;
    }
}
