//! The status of one broker, which travels as JSON. Commands and brokers may be of different releases, so every field has
//! a default, and fields are only added. Pure.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::Load;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct BrokerStatus {
    pub version: String,
    /// `io_uring` or `epoll`.
    pub io_driver: String,
    pub health: super::HealthFacts,
    /// The most important first. Empty on a broker with room.
    pub limits: Vec<Limit>,
    pub load: Load,
}

impl BrokerStatus {
    /// With the broker's id, for `millrace top --json` and the console.
    pub fn to_json(&self, broker: i32) -> Value {
        let mut value = json!(self);
        value["broker"] = broker.into();
        value
    }
}

/// A resource that limits the broker's throughput now.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Limit {
    pub kind: LimitKind,
    /// One sentence: what is exhausted, and by whom.
    pub description: String,
    /// One sentence: what to change.
    pub advice: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LimitKind {
    Shard,
    CpuQuota,
    DiskBandwidth,
    DiskIops,
    Memory,
    SlowFollower,
    ClientQuota,
    RequestsInFlight,
    /// A kind of a later release.
    #[default]
    #[serde(other)]
    Other,
}
