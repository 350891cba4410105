//! The load of one broker in the last seconds. Fractions are of that time. It is a part of the status, so the rules of
//! `report` apply. Pure.

use serde::{Deserialize, Serialize};

use super::Traffic;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Load {
    /// The time that it covers. It is shorter after startup.
    pub seconds: f64,
    /// By index.
    pub shards: Vec<ShardLoad>,
    /// The busiest of the broker and of each shard, the busiest first.
    pub partitions: Vec<PartitionLoad>,
    /// The busiest first.
    pub clients: Vec<ClientLoad>,
    /// The clients that a quota has throttled, the busiest first.
    pub throttled_clients: Vec<ClientLoad>,
    /// At most one of each shard, the busiest first.
    pub limited_producers: Vec<LimitedProducer>,
    pub disks: Vec<DiskLoad>,
    /// The slowest first.
    pub slow_followers: Vec<SlowFollower>,
    pub cpu_quota: Option<CpuQuota>,
    /// As the metric `millrace_memory_pressure`.
    pub memory_pressure: u8,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ShardLoad {
    /// The fraction in which it had work, whether or not it had a core.
    pub busy: f64,
    /// The fraction in which it ran.
    pub cpu: f64,
    /// What was appended to its replicas.
    pub appended_per_second: Traffic,
    /// What the clients that are connected to it have sent and fetched.
    pub clients_per_second: Traffic,
    pub longest_stall: Option<ShardStall>,
}

/// A time in which a shard served no other request.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ShardStall {
    pub seconds: f64,
    /// `computing`, `blocked` or `waiting_for_core`.
    pub kind: String,
    pub task: String,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct PartitionLoad {
    pub topic: String,
    pub partition: i32,
    pub shard: usize,
    pub is_leader: bool,
    pub per_second: Traffic,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClientLoad {
    pub user: String,
    pub client_id: String,
    /// The shards on which its connections are among the busiest.
    pub shards: Vec<usize>,
    pub per_second: Traffic,
}

/// One connection of a producer that nearly always waits with all the requests that it may have in flight.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct LimitedProducer {
    pub user: String,
    pub client_id: String,
    pub requests_in_flight: u32,
    /// The mean time of a request in the broker.
    pub response_seconds: f64,
    pub per_second: Traffic,
}

/// The writes to one log directory.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct DiskLoad {
    pub directory: String,
    pub bytes_per_second: f64,
    pub writes_per_second: f64,
    /// The fraction in which the disk was saturated for lack of bandwidth.
    pub short_of_bandwidth: f64,
    /// The fraction in which it was saturated for lack of operations.
    pub short_of_operations: f64,
    /// The largest fraction in which a shard waited for `millrace.disk.writes.per.second`.
    pub budget_wait: f64,
}

/// A member of the ISR that stays behind on partitions that this broker leads.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct SlowFollower {
    pub broker: i32,
    pub partitions: usize,
    /// Where it is furthest behind.
    pub topic: String,
    pub partition: i32,
    pub lag_seconds: f64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct CpuQuota {
    pub cores: f64,
    /// The fraction of the quota's periods in which it ran out.
    pub exhausted: f64,
}
