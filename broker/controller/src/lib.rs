//! The active controller's request handlers. Each takes an image and a request, and returns records and a
//! response. They own no state; `quorum` appends the records and defers the response until they are committed.
//! Pure throughout: randomness, time and broker sessions are parameters.

pub mod acls;
pub mod alter_partition;
pub mod broker_changes;
mod client_metrics_configs;
pub mod client_quotas;
pub mod configs;
pub mod create_partitions;
pub mod delegation_tokens;
pub mod delete_topics;
pub mod elections;
pub mod features;
pub mod fixtures;
mod group_configs;
pub mod heartbeats;
pub mod initial_features;
mod leadership;
pub mod legacy_configs;
pub mod lost_metadata;
pub mod mutation_quotas;
mod partition_change;
pub mod periodic_tasks;
mod placement;
pub mod producer_ids;
pub mod reassignments;
pub mod registration;
pub mod replica_directories;
mod replication_rules;
pub mod scram_credentials;
pub mod sessions;
pub mod topics;
pub mod unregister_broker;
pub mod unregister_controller;

use std::time::Duration;

use metadata::config_catalog::ConfigCatalog;
use metadata::records::MetadataRecord;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;

pub use crate::leadership::{
    ISR_SIZE_MIN, can_be_spared, handover_feature, has_ready_successor, intact_successor,
    is_corrupt, is_in_maintenance, is_on_standby, successor, supports_handover,
};
use crate::sessions::Sessions;

/// The maximum number of records per operation, which is written as one atomic batch.
pub(crate) const OPERATION_RECORDS_MAX: usize = 10_000;

/// The controller's part of the node's configuration.
#[derive(Debug)]
pub struct ControllerSettings {
    /// The broker that runs in the controller's process.
    pub node_id: i32,
    pub num_partitions: i32,
    pub default_replication_factor: i16,
    pub delete_topic_enable: bool,
    pub limits: TopicLimits,
    pub catalog: ConfigCatalog,
}

impl ControllerSettings {
    /// `broker.session.timeout.ms`: a broker that sends no heartbeat for this long is fenced.
    pub fn session_timeout(&self) -> Duration {
        let setting = self.catalog.static_value("broker.session.timeout.ms");
        let millis = setting.and_then(|text| text.trim().parse().ok());
        Duration::from_millis(millis.unwrap_or(9_000))
    }
}

/// The context of a request, apart from the image.
#[derive(Debug)]
pub struct ControllerContext<'a> {
    pub settings: &'a ControllerSettings,
    /// Broker liveness, which the heartbeat and registration handlers update.
    pub sessions: &'a mut Sessions,
    /// Monotonic time.
    pub now: Duration,
    /// Offset that the next record of the metadata log gets.
    pub next_offset: i64,
    /// Another node forwarded the request, and has done the checks that are specific to it.
    pub forwarded: bool,
    /// No other node could take over from this controller.
    pub is_sole_controller: bool,
}

/// How many topics and partitions the cluster may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TopicLimits {
    pub topics_max: usize,
    pub partitions_max: usize,
    pub partitions_per_topic_max: usize,
}

impl TopicLimits {
    /// Checks that the cluster may have this many topics and partitions, `topic_partitions` of them in one topic.
    pub(crate) fn check(
        &self,
        topics: usize,
        partitions: usize,
        topic_partitions: usize,
    ) -> Result<(), ApiError> {
        let exceeded = |name: &str, limit: usize| {
            let text = format!("Not more than {name} = {limit} are allowed.");
            Err(ApiError::new(ErrorCode::PolicyViolation, text))
        };
        if topic_partitions > self.partitions_per_topic_max {
            return exceeded(
                "millrace.partitions.per.topic.max",
                self.partitions_per_topic_max,
            );
        }
        if topics > self.topics_max {
            return exceeded("millrace.topics.max", self.topics_max);
        }
        if partitions > self.partitions_max {
            return exceeded("millrace.partitions.max", self.partitions_max);
        }
        Ok(())
    }
}

/// A source of random bits for ids and replica placement; seeded in tests.
pub type Random<'a> = &'a mut dyn FnMut() -> u64;

/// An operation's records and its response, which may be sent once they are committed.
pub type Outcome<R> = (Vec<MetadataRecord>, R);

#[cfg(test)]
mod tests;
