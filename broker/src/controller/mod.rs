//! The active controller's request handlers. Each takes an image and a request, and returns records and a
//! response. They own no state; `quorum` appends the records and defers the response until they are committed.
//! Pure throughout: randomness, time and broker sessions are parameters.

pub(crate) mod acls;
pub(crate) mod alter_partition;
pub(crate) mod broker_changes;
mod client_metrics_configs;
pub(crate) mod client_quotas;
pub(crate) mod configs;
pub(crate) mod create_partitions;
pub(crate) mod delegation_tokens;
pub(crate) mod delete_topics;
pub(crate) mod elections;
pub(crate) mod features;
pub(crate) mod first_features;
mod group_configs;
pub(crate) mod heartbeats;
pub(crate) mod legacy_configs;
pub(crate) mod lost_metadata;
pub(crate) mod mutation_quotas;
mod partition_change;
pub(crate) mod placement;
pub(crate) mod producer_ids;
pub(crate) mod reassignments;
pub(crate) mod registration;
pub(crate) mod replica_directories;
mod replication_rules;
pub(crate) mod scram_credentials;
pub(crate) mod sessions;
pub(crate) mod topics;
pub(crate) mod unregister_broker;
pub(crate) mod upkeep;

use std::time::Duration;

use protocol::error_code::ErrorCode;

use crate::controller::sessions::Sessions;
use crate::metadata::config_catalog::ConfigCatalog;
use crate::metadata::records::MetadataRecord;
use crate::metadata::refusal::Refusal;

/// The maximum number of records per operation, which is written as one atomic batch.
pub(crate) const OPERATION_RECORDS_MAX: usize = 10_000;

/// The controller's part of the node's configuration.
#[derive(Debug)]
pub(crate) struct ControllerSettings {
    /// The broker that runs in the controller's process.
    pub(crate) node_id: i32,
    pub(crate) num_partitions: i32,
    pub(crate) default_replication_factor: i16,
    pub(crate) delete_topic_enable: bool,
    pub(crate) limits: TopicLimits,
    pub(crate) catalog: ConfigCatalog,
}

impl ControllerSettings {
    /// `broker.session.timeout.ms`: a broker that sends no heartbeat for this long is fenced.
    pub(crate) fn session_timeout(&self) -> Duration {
        let setting = self.catalog.own_value("broker.session.timeout.ms");
        let millis = setting.and_then(|text| text.trim().parse().ok());
        Duration::from_millis(millis.unwrap_or(9_000))
    }
}

/// The context of a request, apart from the image.
#[derive(Debug)]
pub(crate) struct ControllerContext<'a> {
    pub(crate) settings: &'a ControllerSettings,
    /// Broker liveness, which the heartbeat and registration handlers update.
    pub(crate) sessions: &'a mut Sessions,
    /// Monotonic time.
    pub(crate) now: Duration,
    /// Offset that the next record of the metadata log gets.
    pub(crate) next_offset: i64,
    /// Another node forwarded the request, and has done the checks that are specific to it.
    pub(crate) forwarded: bool,
    /// No other node could take over from this controller.
    pub(crate) is_sole_controller: bool,
}

/// How many topics and partitions the cluster may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TopicLimits {
    pub(crate) topics_max: usize,
    pub(crate) partitions_max: usize,
    pub(crate) partitions_per_topic_max: usize,
}

impl TopicLimits {
    /// Whether the cluster may have so many topics and partitions, `of_topic` of them in one topic.
    pub(crate) fn check(
        &self,
        topics: usize,
        partitions: usize,
        of_topic: usize,
    ) -> Result<(), Refusal> {
        let exceeded = |name: &str, most: usize| {
            let text = format!("Not more than {name} = {most} are allowed.");
            Err(Refusal::new(ErrorCode::PolicyViolation, text))
        };
        if of_topic > self.partitions_per_topic_max {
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
pub(crate) type Random<'a> = &'a mut dyn FnMut() -> u64;

/// An operation's records and its response, which may be sent once they are committed.
pub(crate) type Outcome<R> = (Vec<MetadataRecord>, R);

#[cfg(test)]
pub(crate) mod tests;
