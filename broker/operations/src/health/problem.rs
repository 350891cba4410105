//! The problems of a cluster, each as a sentence for the operator. Pure.

use std::collections::BTreeSet;

use admin::broker_status::UnavailablePartitions;
use admin::text::some_of;
use serde::Serialize;

use super::evidence::{Broker, BrokerState, Condition, Evidence};
use super::quorum::{Controller, ControllerState};
use super::report::{BrokerReport, Report, TopicReport};
use super::{addresses, internal_topics, overridden_settings};

pub(super) const NO_QUORUM: &str = "no controller leads: nothing can change until a majority of the voters is back, and the metadata may be stale";
pub(super) const STALE_METADATA: &str = "the metadata may be stale: it comes from a broker that is not known to follow the active controller";

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Problem {
    pub kind: ProblemKind,
    pub severity: Severity,
    pub message: String,
}

/// Worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ProblemKind {
    NoQuorum,
    OfflinePartitions,
    UnderMinIsr,
    DiskFull,
    MemoryExhausted,
    WrongAddress,
    BrokerDown,
    BrokerCutOff,
    SickBroker,
    DiskFailed,
    CorruptReplicas,
    VoterDown,
    StaleMetadata,
    UnderReplicated,
    DiskFilling,
    TierFailed,
    UncleanableLogs,
    LocalAddress,
    InternalTopicReplicas,
    LimitReached,
    MemoryPressure,
    DiskSaturated,
    SlowBroker,
    UnknownStatus,
    IdleThrottle,
    OverriddenSetting,
    TooFewReplicas,
    TwoVoters,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// Requests fail.
    Critical,
    /// Redundancy is reduced, or requests are about to fail.
    Warning,
    /// The cluster is still healthy.
    Notice,
}

impl Severity {
    pub fn name(self) -> &'static str {
        match self {
            Self::Critical => "critical",
            Self::Warning => "warning",
            Self::Notice => "notice",
        }
    }
}

impl ProblemKind {
    pub fn name(self) -> &'static str {
        match self {
            Self::NoQuorum => "no_quorum",
            Self::OfflinePartitions => "offline_partitions",
            Self::UnderMinIsr => "under_min_isr",
            Self::DiskFull => "disk_full",
            Self::MemoryExhausted => "memory_exhausted",
            Self::WrongAddress => "wrong_address",
            Self::BrokerDown => "broker_down",
            Self::BrokerCutOff => "broker_cut_off",
            Self::SickBroker => "sick_broker",
            Self::DiskFailed => "disk_failed",
            Self::CorruptReplicas => "corrupt_replicas",
            Self::VoterDown => "voter_down",
            Self::StaleMetadata => "stale_metadata",
            Self::UnderReplicated => "under_replicated",
            Self::DiskFilling => "disk_filling",
            Self::TierFailed => "tier_failed",
            Self::UncleanableLogs => "uncleanable_logs",
            Self::LocalAddress => "local_address",
            Self::InternalTopicReplicas => "internal_topic_replicas",
            Self::LimitReached => "limit_reached",
            Self::MemoryPressure => "memory_pressure",
            Self::DiskSaturated => "disk_saturated",
            Self::SlowBroker => "slow_broker",
            Self::UnknownStatus => "unknown_status",
            Self::IdleThrottle => "idle_throttle",
            Self::OverriddenSetting => "overridden_setting",
            Self::TooFewReplicas => "too_few_replicas",
            Self::TwoVoters => "two_voters",
        }
    }

    pub(super) fn with(self, message: String) -> Problem {
        let severity = match self {
            Self::NoQuorum
            | Self::OfflinePartitions
            | Self::UnderMinIsr
            | Self::DiskFull
            | Self::MemoryExhausted
            | Self::WrongAddress => Severity::Critical,
            Self::BrokerDown
            | Self::BrokerCutOff
            | Self::SickBroker
            | Self::DiskFailed
            | Self::CorruptReplicas
            | Self::VoterDown
            | Self::StaleMetadata
            | Self::UnderReplicated
            | Self::DiskFilling
            | Self::TierFailed
            | Self::UncleanableLogs
            | Self::LocalAddress
            | Self::InternalTopicReplicas => Severity::Warning,
            // A busy broker serves its clients, and must not hold up a rolling restart. Raising a limit needs one.
            Self::LimitReached
            | Self::MemoryPressure
            | Self::DiskSaturated
            | Self::SlowBroker
            | Self::UnknownStatus
            | Self::IdleThrottle
            | Self::OverriddenSetting
            | Self::TooFewReplicas
            | Self::TwoVoters => Severity::Notice,
        };
        Problem {
            kind: self,
            severity,
            message,
        }
    }
}

/// The problems that the evidence and the other fields of its report show, worst first.
pub(super) fn problems(report: &Report, evidence: &Evidence) -> Vec<Problem> {
    let mut problems = Vec::new();
    if report.controllers.is_empty() {
        problems.push(ProblemKind::NoQuorum.with(NO_QUORUM.to_owned()));
    } else if report.is_stale {
        problems.push(ProblemKind::StaleMetadata.with(STALE_METADATA.to_owned()));
    }
    problems.extend(partition_problems(&report.topics));
    problems.extend(report.brokers.iter().filter_map(broker_problem));
    problems.extend(cut_off_problem(evidence));
    problems.extend(evidence.unavailable_partitions().map(unavailable_problem));
    let controllers = &report.controllers;
    problems.extend((controllers.iter()).filter_map(|voter| voter_problem(voter, controllers)));
    problems.extend((evidence.details.iter()).flat_map(|(id, details)| details.problems(*id)));
    problems.extend(addresses::problems(evidence));
    problems.extend(internal_topics::problems(evidence));
    problems.extend(too_few_replicas_problem(evidence));
    problems.extend(two_voters_problem(controllers));
    problems.extend(idle_throttles(report));
    problems.extend(overridden_settings::problems(evidence));
    problems.sort_by_key(|problem| problem.kind);
    problems
}

/// For example `3 partitions of orders (2), users (1)`.
pub(super) fn partitions_of(topics: &[(&str, usize)]) -> String {
    let count: usize = topics.iter().map(|(_, count)| count).sum();
    let noun = if count == 1 {
        "partition"
    } else {
        "partitions"
    };
    let names = match topics {
        [(name, _)] => (*name).to_owned(),
        _ => some_of(
            topics
                .iter()
                .map(|(name, count)| format!("{name} ({count})")),
        ),
    };
    format!("{count} {noun} of {names}")
}

fn partition_problems(topics: &[TopicReport]) -> impl Iterator<Item = Problem> {
    let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
    let offline_remedy = if partitions.any(|partition| partition.leader.is_none()) {
        ". Start the broker of an in-sync replica, or accept a loss with an unclean leader election"
    } else {
        ". Their leaders do not respond: check that they are running, and can be reached at their advertised addresses"
    };
    let kinds = [
        (
            Condition::Offline,
            ProblemKind::OfflinePartitions,
            "offline",
            offline_remedy,
        ),
        (
            Condition::UnderMinIsr,
            ProblemKind::UnderMinIsr,
            "under min.insync.replicas, so that writes with acks=all fail",
            ". Start the brokers of the other replicas. If they are running, check that they have free disk space and can reach the leader",
        ),
        (
            Condition::UnderReplicated,
            ProblemKind::UnderReplicated,
            "under-replicated",
            "",
        ),
    ];
    kinds
        .into_iter()
        .filter_map(move |(condition, kind, text, remedy)| {
            let mut affected = Vec::new();
            for topic in topics {
                let partitions = topic.partitions.iter();
                let count = partitions
                    .filter(|partition| partition.condition == condition)
                    .count();
                affected.extend((count > 0).then_some((topic.name.as_str(), count)));
            }
            (!affected.is_empty())
                .then(|| kind.with(format!("{text}: {}{remedy}", partitions_of(&affected))))
        })
}

/// Such a partition accepts writes with the replicas that it has, so nothing else shows that the setting has no effect.
fn too_few_replicas_problem(evidence: &Evidence) -> Option<Problem> {
    let mut affected = Vec::new();
    for topic in evidence.topics.iter().filter(|topic| !topic.image.internal) {
        let possible = topic.min_isr.unwrap_or(1).min(evidence.brokers.len());
        let partitions = topic.partitions();
        let count = partitions
            .filter(|(_, partition)| partition.replicas.len() < possible)
            .count();
        affected.extend((count > 0).then_some((&*topic.image.name, count)));
    }
    (!affected.is_empty()).then(|| {
        ProblemKind::TooFewReplicas.with(format!(
            "fewer replicas than min.insync.replicas, so that writes are acknowledged with fewer: {}. Add replicas with `millrace cluster replication-factor`",
            partitions_of(&affected)
        ))
    })
}

fn two_voters_problem(controllers: &[Controller]) -> Option<Problem> {
    let voters = controllers
        .iter()
        .filter(|node| node.state != ControllerState::Observer);
    let message = "the quorum has two voters, and survives the loss of neither: add a third with `millrace controller add`";
    (voters.count() == 2).then(|| ProblemKind::TwoVoters.with(message.to_owned()))
}

fn unavailable_problem((leader, found): (i32, &UnavailablePartitions)) -> Problem {
    ProblemKind::OfflinePartitions.with(format!(
        "broker {leader} cannot serve {} of the partitions that it leads, including {}: {}",
        found.count,
        found.examples.join(", "),
        found.cause
    ))
}

fn cut_off_problem(evidence: &Evidence) -> Option<Problem> {
    let id = (evidence.cut_off).filter(|id| evidence.state_of(*id).is_up())?;
    Some(ProblemKind::BrokerCutOff.with(format!(
        "broker {id} is cut off from the active controller, which other brokers reach. Check its link to the controllers"
    )))
}

fn broker_problem(report: &BrokerReport) -> Option<Problem> {
    let (kind, text) = match report.broker.state {
        BrokerState::Serving => return None,
        BrokerState::Stale => (
            ProblemKind::StaleMetadata,
            "has not fetched the latest metadata",
        ),
        BrokerState::Stopping => (ProblemKind::BrokerDown, "is shutting down"),
        BrokerState::Unreachable => (ProblemKind::BrokerDown, "is unreachable"),
        BrokerState::Fenced => (
            ProblemKind::BrokerDown,
            "is fenced: it is down, starting or cut off from the controllers, or a disk that hangs has blocked it",
        ),
        BrokerState::Missing => (
            ProblemKind::BrokerDown,
            "has replicas, but is not among the brokers",
        ),
    };
    let id = report.id;
    let Broker { address, error, .. } = &report.broker;
    Some(kind.with(match address.as_ref().zip(error.as_ref()) {
        Some((address, error)) if report.broker.state == BrokerState::Unreachable => {
            format!("broker {id} {text} at its advertised address {address}: {error}")
        }
        _ => format!("broker {id} {text}"),
    }))
}

fn voter_problem(voter: &Controller, controllers: &[Controller]) -> Option<Problem> {
    let is_replacement =
        |other: &Controller| other.id == voter.id && other.state == ControllerState::Observer;
    let text = match voter.state {
        ControllerState::Leader | ControllerState::Follower | ControllerState::Observer => {
            return None;
        }
        ControllerState::Lagging => "has not caught up with the metadata log",
        ControllerState::Missing if controllers.iter().any(is_replacement) => {
            "runs with a new metadata directory and does not vote: remove the old voter, and add the node again"
        }
        ControllerState::Missing => "does not fetch the metadata log",
    };
    Some(ProblemKind::VoterDown.with(format!("controller {} {text}", voter.id)))
}

fn idle_throttles(report: &Report) -> Option<Problem> {
    let throttles = report.throttles.iter();
    let resources: BTreeSet<String> = throttles
        .map(|throttle| format!("{} {}", throttle.resource_type, throttle.resource))
        .collect();
    // only the active controller knows the moves
    let is_idle = !report.is_stale && report.moves.is_empty();
    (is_idle && !resources.is_empty()).then(|| {
        ProblemKind::IdleThrottle.with(format!(
            "replication throttles are set while no partition moves, on {}: they can slow down a replica that catches up",
            some_of(resources)
        ))
    })
}
