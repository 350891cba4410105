//! Finds the internal topics that a standalone node has created with one replica instead of the default. Pure.
//!
//! Nothing records that. A topic counts as lowered if it has a partition with one replica although no broker has its
//! replication factor configured.

use std::collections::BTreeMap;

use admin::broker_status::BrokerStatus;
use config::Settings;
use metadata::image::PartitionImage;

use super::evidence::Evidence;
use super::problem::{Problem, ProblemKind, Severity};

/// The internal topics whose replication factor a standalone node with these settings lowers, each with its default.
pub fn default_replication_factors(settings: &Settings) -> BTreeMap<String, usize> {
    let topics = [
        &settings.group_offsets_topic,
        &settings.transaction_state_topic,
        &settings.share_state_topic,
        &settings.tiering.topic,
    ];
    let defaults = topics.into_iter().filter_map(|topic| {
        let in_cluster = topic.replication_factor(false);
        let is_lowered = topic.replication_factor(true) < in_cluster;
        is_lowered.then_some((topic.name.to_owned(), usize::try_from(in_cluster).ok()?))
    });
    defaults.collect()
}

/// The topic's default replication factor, if every broker reports that it has none configured.
pub(crate) fn agreed_default<'a>(
    topic: &str,
    statuses: impl IntoIterator<Item = Option<&'a BrokerStatus>>,
) -> Option<usize> {
    let factors = statuses
        .into_iter()
        .map(|status| status?.health.default_replication_factors.get(topic));
    factors.min().flatten().copied()
}

/// One replica is all that a single broker can have, so that is no problem. With fewer brokers than the default it is only
/// a notice, because waiting does not help.
pub(super) fn problems(evidence: &Evidence) -> Vec<Problem> {
    if evidence.brokers.len() < 2 {
        return Vec::new();
    }
    let has_one_copy = |partition: &PartitionImage| {
        partition.replicas.len() == partition.adding_replicas.len() + 1
    };
    let mut problems = Vec::new();
    for topic in &evidence.topics {
        let name = &*topic.image.name;
        let statuses = evidence.details.values().map(|of| of.status.as_ref());
        if let Some(factor) = agreed_default(name, statuses)
            && topic.partitions().any(|(_, one)| has_one_copy(one))
        {
            let mut problem = ProblemKind::InternalTopicReplicas.with(format!(
                "{name} has one replica instead of the default of {factor}: once {factor} brokers are running, add the others with `millrace cluster replication-factor {factor} {name} --execute`. To keep fewer replicas, configure the topic's replication factor"
            ));
            if evidence.brokers.len() < factor {
                problem.severity = Severity::Notice;
            }
            problems.push(problem);
        }
    }
    problems
}
