//! The configuration with which internal topics are created on first use. Pure.

use super::effective::Reader;
use super::tiering;

pub const GROUP_OFFSETS_TOPIC: &str = "__consumer_offsets";
pub const TRANSACTION_STATE_TOPIC: &str = "__transaction_state";
pub const SHARE_STATE_TOPIC: &str = "__share_group_state";
pub const REMOTE_LOG_METADATA_TOPIC: &str = "__remote_log_metadata";

/// The parameters for creating an internal topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InternalTopic {
    pub name: &'static str,
    pub partitions: i32,
    /// The setting that gives the replication factor.
    pub replicas_setting: &'static str,
    replicas: i16,
    /// The replication factor is configured, and so applies on a standalone node too.
    is_replicas_configured: bool,
    /// The settings that differ from a topic's defaults.
    pub configs: Vec<(&'static str, String)>,
}

impl InternalTopic {
    /// A standalone node lowers the default to 1. A cluster never does: the topic would keep the lower factor for good.
    pub fn replication_factor(&self, is_standalone: bool) -> i16 {
        if is_standalone && !self.is_replicas_configured {
            1
        } else {
            self.replicas
        }
    }

    pub(crate) fn group_offsets(read: &Reader<'_>) -> Self {
        Self {
            name: GROUP_OFFSETS_TOPIC,
            partitions: read.i32("offsets.topic.num.partitions"),
            replicas_setting: "offsets.topic.replication.factor",
            replicas: replicas(read, "offsets.topic.replication.factor"),
            is_replicas_configured: read.layers.is_given("offsets.topic.replication.factor"),
            configs: vec![
                ("cleanup.policy", "compact".to_owned()),
                ("compression.type", "producer".to_owned()),
                ("segment.bytes", text(read, "offsets.topic.segment.bytes")),
            ],
        }
    }

    pub(crate) fn remote_log_metadata(read: &Reader<'_>) -> Self {
        let given = |setting| {
            tiering::metadata_topic_setting(read, setting)
                .and_then(|(_, value)| value.parse::<i16>().ok())
        };
        let configs = [
            ("cleanup.policy", "delete"),
            (
                "min.insync.replicas",
                &given("min.isr").unwrap_or(2).to_string(),
            ),
            ("remote.storage.enable", "false"),
            ("retention.ms", "-1"),
            ("retention.bytes", "-1"),
            ("unclean.leader.election.enable", "false"),
        ];
        Self {
            name: REMOTE_LOG_METADATA_TOPIC,
            partitions: given("num.partitions").unwrap_or(50).into(),
            replicas_setting: "rlmm.config.remote.log.metadata.topic.replication.factor",
            replicas: given("replication.factor").unwrap_or(3),
            is_replicas_configured: given("replication.factor").is_some(),
            configs: configs.map(|(name, value)| (name, value.to_owned())).into(),
        }
    }

    pub(crate) fn share_state(read: &Reader<'_>) -> Self {
        let name = |setting: &str| format!("share.coordinator.state.topic.{setting}");
        Self {
            name: SHARE_STATE_TOPIC,
            partitions: read.i32(&name("num.partitions")),
            replicas_setting: "share.coordinator.state.topic.replication.factor",
            replicas: replicas(read, &name("replication.factor")),
            is_replicas_configured: read.layers.is_given(&name("replication.factor")),
            configs: vec![
                ("cleanup.policy", "delete".to_owned()),
                ("compression.type", "producer".to_owned()),
                ("min.insync.replicas", text(read, &name("min.isr"))),
                ("retention.ms", "-1".to_owned()),
                // a default of the broker's must not delete states
                ("retention.bytes", "-1".to_owned()),
                ("segment.bytes", text(read, &name("segment.bytes"))),
            ],
        }
    }

    pub(crate) fn transaction_state(read: &Reader<'_>) -> Self {
        Self {
            name: TRANSACTION_STATE_TOPIC,
            partitions: read.i32("transaction.state.log.num.partitions"),
            replicas_setting: "transaction.state.log.replication.factor",
            replicas: replicas(read, "transaction.state.log.replication.factor"),
            is_replicas_configured: read
                .layers
                .is_given("transaction.state.log.replication.factor"),
            configs: vec![
                ("cleanup.policy", "compact".to_owned()),
                ("compression.type", "uncompressed".to_owned()),
                (
                    "min.insync.replicas",
                    text(read, "transaction.state.log.min.isr"),
                ),
                (
                    "segment.bytes",
                    text(read, "transaction.state.log.segment.bytes"),
                ),
                ("unclean.leader.election.enable", "false".to_owned()),
            ],
        }
    }
}

fn replicas(read: &Reader<'_>, name: &str) -> i16 {
    i16::try_from(read.long(name)).unwrap_or(i16::MAX)
}

fn text(read: &Reader<'_>, name: &str) -> String {
    read.text(name).to_owned()
}
