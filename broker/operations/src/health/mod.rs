//! The definition of a cluster's health, behind `millrace cluster status`, the console, the HTTP probes and the health
//! metrics. The rules are pure and work on [`Evidence`]. [`gather`] collects it from any Kafka cluster, and a node builds
//! it from its own metadata.

mod addresses;
mod details;
mod eligible_leaders;
mod evidence;
mod gather;
mod internal_topics;
mod overridden_settings;
mod problem;
mod quorum;
mod report;
mod resources;
mod safety;
mod safety_check;
#[cfg(test)]
mod tests;

pub use self::evidence::{
    Broker, BrokerState, Condition, Evidence, Throttle, Topic, effective_min_isr,
    is_under_replicated,
};
pub(crate) use self::gather::describe_quorum;
pub use self::gather::{check_quorum, gather, is_not_authorized, report};
pub(crate) use self::internal_topics::agreed_default;
pub use self::internal_topics::default_replication_factors;
pub use self::problem::{Problem, ProblemKind, Severity};
pub use self::quorum::{Controller, ControllerState, Quorum, QuorumCheck};
pub use self::report::{BrokerReport, Counts, Move, PartitionReport, Report, TopicReport};
pub use self::resources::{BrokerDetails, Disk};
pub use self::safety::{LOSES_MAJORITY, Obstacle, Removal, obstacles_to};
pub use self::safety_check::{UnsafeRemoval, check_removal};
