//! What a run of the executor is to achieve, and when it has to wait. Pure.

use std::collections::BTreeSet;

use admin::text::{join, some_of};
use planner::Goal;

use crate::reassign::traffic::Targets;
use crate::sizes::Sizes;
use crate::state::{ClusterState, Partition};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Task {
    pub goal: Goal,
    pub topics: Topics,
    /// How full a move may leave a disk, in percent.
    pub disk_limit: Option<u8>,
    /// If set, only these brokers get new replicas.
    pub receivers: Option<BTreeSet<i32>>,
    /// If set, [`Goal::Balance`] makes these moves instead of evening out the counts.
    pub targets: Option<Targets>,
}

/// The topics whose partitions may move.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Topics {
    Only(Vec<String>),
    /// All but those that match one of these patterns; see [`matches_pattern`].
    Except(Vec<String>),
    /// Only the partitions of this topic that have one replica.
    Unreplicated(String),
}

impl Topics {
    pub(crate) fn includes(&self, topic: &str) -> bool {
        match self {
            Self::Only(names) => names.iter().any(|name| name == topic),
            Self::Except(patterns) => !patterns
                .iter()
                .any(|pattern| matches_pattern(pattern, topic)),
            Self::Unreplicated(name) => name == topic,
        }
    }

    /// Whether a partition must stay as it is, although its topic is included.
    pub(super) fn spares(&self, partition: &Partition) -> bool {
        matches!(self, Self::Unreplicated(_)) && partition.replicas.len() > 1
    }
}

/// A pattern is a topic name, or a prefix followed by `*`.
pub fn matches_pattern(pattern: &str, topic: &str) -> bool {
    let prefix = pattern.strip_suffix('*');
    prefix.map_or(pattern == topic, |prefix| topic.starts_with(prefix))
}

impl Task {
    /// For all topics and brokers, without a disk limit.
    pub fn new(goal: Goal) -> Self {
        Self {
            goal,
            topics: Topics::Except(Vec::new()),
            disk_limit: None,
            receivers: None,
            targets: None,
        }
    }

    /// Whether the goal is not reached while this partition is being reassigned, whoever started that.
    pub(super) fn waits_for(&self, partition: &Partition) -> bool {
        match self.goal {
            Goal::Balance => false,
            Goal::ReplicationFactor(_) => self.topics.includes(&partition.topic),
            Goal::Drain { .. } | Goal::MoveTo { .. } => {
                !partition.replicas.iter().all(|id| self.goal.allows(*id))
            }
        }
    }

    pub(super) fn may_change_replication_factor(&self) -> bool {
        match self.goal {
            Goal::Balance | Goal::MoveTo { .. } => false,
            Goal::Drain { may_shrink, .. } => may_shrink,
            Goal::ReplicationFactor(_) => true,
        }
    }

    /// The partitions whose preferred leader is to be elected at the end, and could be.
    pub(super) fn elections<'a>(&self, state: &'a ClusterState) -> Vec<&'a Partition> {
        if matches!(self.goal, Goal::Drain { .. } | Goal::MoveTo { .. }) {
            return Vec::new();
        }
        let is_due = |partition: &&Partition| {
            let preferred = partition.replicas.first().copied();
            preferred != partition.leader
                && preferred.is_some_and(|id| partition.can_take_over(id) && state.is_available(id))
                && !partition.is_reassigning()
                && self.topics.includes(&partition.topic)
        };
        state.partitions.iter().filter(is_due).collect()
    }

    /// Why no reassignment may start now. A plan without a missing broker would overload the others, and balancing must
    /// not add to an incident or a rolling restart.
    pub fn reason_to_wait(&self, state: &ClusterState, sizes: &Sizes) -> Option<String> {
        let unavailable = |ids: BTreeSet<i32>| {
            (!ids.is_empty()).then(|| {
                format!(
                    "broker {} is not available; no reassignment starts until it is back",
                    join(&ids, ", ")
                )
            })
        };
        match &self.goal {
            Goal::Drain { .. } | Goal::ReplicationFactor(_) => None,
            Goal::MoveTo { brokers, .. } => {
                let targets = brokers.iter().copied();
                unavailable(targets.filter(|id| !state.is_available(*id)).collect())
            }
            Goal::Balance => {
                let is_silent = |id: &i32| !state.is_available(*id) || !sizes.has_reported(*id);
                let mut missing = state.unavailable_brokers();
                missing.extend(state.brokers.keys().copied().filter(is_silent));
                let reason = unavailable(missing).map(|text| text + " or decommissioned");
                reason.or_else(|| under_replication(state))
            }
        }
    }
}

fn under_replication(state: &ClusterState) -> Option<String> {
    let partitions = state.partitions.iter();
    let degraded: Vec<String> = partitions
        .filter(|partition| partition.leader.is_none() || partition.is_under_replicated())
        .map(Partition::name)
        .collect();
    (!degraded.is_empty()).then(|| {
        format!(
            "no reassignment starts while partitions are under-replicated or offline: {}",
            some_of(degraded)
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topics_are_excluded_by_name_or_prefix() {
        let topics = Topics::Except(vec![String::from("orders"), String::from("__*")]);
        assert!(topics.includes("orders2") && topics.includes("_schemas"));
        assert!(!topics.includes("orders") && !topics.includes("__consumer_offsets"));
    }

    #[test]
    fn balancing_waits_for_every_broker_and_every_replica() {
        let mut state = ClusterState::example(&[None; 3], &[&[1, 2]]);
        let all = Sizes::example(&[], &[(1, 0), (2, 0), (3, 0)]);
        let task = Task::new(Goal::Balance);
        assert_eq!(task.reason_to_wait(&state, &all), None);
        let without_3 = Sizes::example(&[], &[(1, 0), (2, 0)]);
        let reason = task.reason_to_wait(&state, &without_3).unwrap();
        assert!(reason.starts_with("broker 3 is not available"));
        state.partitions[0].isr = vec![1];
        let reason = task.reason_to_wait(&state, &all).unwrap();
        assert!(reason.ends_with("offline: t-0"));
    }

    #[test]
    fn only_a_preferred_leader_in_the_isr_is_elected() {
        let mut state = ClusterState::example(&[None; 2], &[&[1, 2][..]; 3]);
        state.partitions[1].leader = Some(2);
        state.partitions[2].leader = Some(2);
        state.partitions[2].isr = vec![2];
        let elections = Task::new(Goal::Balance).elections(&state);
        assert_eq!(elections, [&state.partitions[1]]);
    }
}
