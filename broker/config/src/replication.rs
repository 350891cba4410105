//! The replication settings of leaders and followers. Pure.

use std::time::Duration;

use super::effective::Reader;
use super::layers::Layers;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicationSettings {
    /// The listener by which brokers reach each other.
    pub listener: String,
    /// How long a follower may lag before it is removed from the ISR.
    pub lag_max: Duration,
    /// A replica that delays its partition goes on standby.
    pub has_sick_standby: bool,
    /// How long a follower's fetch waits at the leader.
    pub fetch_wait_max: Duration,
    pub fetch_bytes_min: i32,
    /// Maximum bytes per partition in a fetch.
    pub fetch_bytes_max: i32,
    /// Maximum bytes per fetch response.
    pub response_bytes_max: i32,
    /// Neither of these two limits is configured, so a follower adapts them to its backlog.
    pub adapts_fetch_size: bool,
    /// Backoff before a partition is fetched again after an error.
    pub backoff: Duration,
    /// Interval between high watermark checkpoints.
    pub checkpoint_interval: Duration,
    /// Whether a leader redirects consumers to a replica in their rack.
    pub has_rack_aware_selector: bool,
    /// Bytes per second that this broker sends as leader of throttled replicas.
    pub leader_rate: u64,
    /// Bytes per second that it fetches as follower of throttled replicas.
    pub follower_rate: u64,
    /// Bytes per second for moves between this broker's log directories.
    pub move_rate: u64,
    /// The span of unused replication quota that may be used in a burst.
    pub quota_window: Duration,
    /// All windows together: how long the traffic of in-sync replicas counts against a replication rate.
    pub quota_span: Duration,
    /// As `quota_window`, for moves.
    pub move_quota_window: Duration,
}

/// The replica selectors that ship with Apache Kafka. Without a selector, consumers fetch from the
/// leader.
pub(crate) const RACK_AWARE: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
pub(crate) const SELECTORS: [&str; 2] =
    [RACK_AWARE, "org.apache.kafka.common.replica.LeaderSelector"];

impl ReplicationSettings {
    pub(crate) fn read(read: &Reader<'_>) -> Self {
        let window = read.u64("replication.quota.window.size.seconds");
        let windows = read.u64("replication.quota.window.num");
        let move_window = read.u64("alter.log.dirs.replication.quota.window.size.seconds");
        Self {
            listener: listener(read.layers),
            lag_max: read.duration("replica.lag.time.max.ms"),
            has_sick_standby: read.bool("millrace.sick.replica.standby.enable"),
            fetch_wait_max: read.duration("replica.fetch.wait.max.ms"),
            fetch_bytes_min: read.i32("replica.fetch.min.bytes"),
            fetch_bytes_max: read.i32("replica.fetch.max.bytes"),
            response_bytes_max: read.i32("replica.fetch.response.max.bytes"),
            adapts_fetch_size: !read.layers.is_given("replica.fetch.max.bytes")
                && !read.layers.is_given("replica.fetch.response.max.bytes"),
            backoff: read.duration("replica.fetch.backoff.ms"),
            checkpoint_interval: read.duration("replica.high.watermark.checkpoint.interval.ms"),
            has_rack_aware_selector: read.optional("replica.selector.class").as_deref()
                == Some(RACK_AWARE),
            move_rate: read.u64("replica.alter.log.dirs.io.max.bytes.per.second"),
            leader_rate: read.u64("leader.replication.throttled.rate"),
            follower_rate: read.u64("follower.replication.throttled.rate"),
            quota_window: Duration::from_secs(window),
            quota_span: Duration::from_secs(window.saturating_mul(windows)),
            move_quota_window: Duration::from_secs(move_window),
        }
    }
}

/// The listener by which brokers reach each other.
pub fn listener(layers: &Layers) -> String {
    let read = Reader { layers };
    match read.text("inter.broker.listener.name") {
        "" => read.text("security.inter.broker.protocol").to_owned(),
        name => name.to_ascii_uppercase(),
    }
}
