//! Whether a node may be stopped now without a loss of availability. Pure.

use std::collections::BTreeMap;

use metadata::image::{NO_LEADER, PartitionImage};
use serde::Serialize;

use super::evidence::{BrokerState, Condition, Evidence, effective_min_isr};
use super::problem::{NO_QUORUM, STALE_METADATA, partitions_of};
use super::quorum::Quorum;

/// A reason not to stop a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Obstacle {
    pub message: String,
    /// There are too few replicas or voters to do without this node even when all are running, so waiting does not help.
    pub is_unavoidable: bool,
}

impl Obstacle {
    pub fn temporary(message: &str) -> Self {
        Self {
            message: message.to_owned(),
            is_unavoidable: false,
        }
    }
}

/// The reasons not to stop `node`, worst first. Only serving brokers and voters that have caught up are relied on.
pub fn obstacles_to_stopping(evidence: &Evidence, node: i32) -> Vec<Obstacle> {
    let Some(quorum) = &evidence.quorum else {
        return vec![Obstacle::temporary(NO_QUORUM)];
    };
    let mut obstacles = Vec::from_iter(quorum_obstacle(evidence, quorum, node));
    obstacles.extend(partition_obstacles(evidence, node));
    if let Some(topic) = evidence.topics.iter().find(|topic| topic.min_isr.is_none()) {
        let name = &topic.image.name;
        obstacles.push(Obstacle::temporary(&format!(
            "min.insync.replicas of topic {name} is unknown"
        )));
    }
    if !evidence.is_current {
        obstacles.push(Obstacle::temporary(STALE_METADATA));
    }
    obstacles
}

fn quorum_obstacle(evidence: &Evidence, quorum: &Quorum, node: i32) -> Option<Obstacle> {
    quorum.voters().find(|voter| voter.id == node)?;
    // The voter of a combined node keeps fetching while its broker shuts down.
    let may_be_stopping = |id: i32| {
        let broker = evidence.brokers.get(&id);
        broker.is_some_and(|broker| broker.state != BrokerState::Serving)
            || has_left_every_isr(evidence, id)
    };
    let voters = quorum.voters().count();
    let majority = quorum.majority();
    let remaining = quorum
        .voters()
        .filter(|voter| voter.id != node && voter.is_caught_up && !may_be_stopping(voter.id))
        .count();
    (remaining < majority).then(|| Obstacle {
        message: format!(
            "the quorum would lose its majority: {remaining} of {voters} voters would remain, and it needs {majority}"
        ),
        is_unavoidable: voters == majority && remaining + 1 == voters,
    })
}

/// This is all that a client sees of a controlled shutdown until the broker is fenced.
fn has_left_every_isr(evidence: &Evidence, broker: i32) -> bool {
    let is_expected_in_isr = |partition: &&PartitionImage| {
        partition.leader != NO_LEADER
            && partition.replicas.contains(&broker)
            && !partition.adding_replicas.contains(&broker)
    };
    let topics = evidence.topics.iter();
    let partitions = topics.flat_map(|topic| &topic.image.partitions);
    let mut own = partitions.filter(is_expected_in_isr).peekable();
    own.peek().is_some() && own.all(|partition| !partition.isr.contains(&broker))
}

fn partition_obstacles(evidence: &Evidence, node: i32) -> Vec<Obstacle> {
    let mut affected: BTreeMap<Loss, Vec<(&str, usize)>> = BTreeMap::new();
    let users_first = (evidence.topics.iter().filter(|topic| !topic.image.internal))
        .chain(evidence.topics.iter().filter(|topic| topic.image.internal));
    for topic in users_first {
        let min_isr = topic.min_isr.unwrap_or(1);
        let mut counts: BTreeMap<Loss, usize> = BTreeMap::new();
        for partition in &topic.image.partitions {
            if let Some(loss) = loss_of(partition, min_isr, evidence, node) {
                *counts.entry(loss).or_default() += 1;
            }
        }
        for (loss, count) in counts {
            affected
                .entry(loss)
                .or_default()
                .push((&*topic.image.name, count));
        }
    }
    let obstacle = |(loss, topics): (Loss, Vec<(&str, usize)>)| {
        let effect = if loss.condition == Condition::Offline {
            "would go offline"
        } else {
            "would be under min.insync.replicas"
        };
        let cause = if loss.is_unavoidable {
            ", because the replication factor is too low"
        } else {
            ""
        };
        Obstacle {
            message: format!("{} {effect}{cause}", partitions_of(&topics)),
            is_unavoidable: loss.is_unavoidable,
        }
    };
    affected.into_iter().map(obstacle).collect()
}

/// What stopping a node would do to a partition.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Loss {
    condition: Condition,
    is_unavoidable: bool,
}

fn loss_of(
    partition: &PartitionImage,
    min_isr: usize,
    evidence: &Evidence,
    node: i32,
) -> Option<Loss> {
    // A running replica outside the ISR counts too: it is what brings a partition back to its minimum.
    let is_catching_up = partition.replicas.contains(&node) && evidence.state_of(node).is_up();
    if partition.leader == NO_LEADER || !(partition.isr.contains(&node) || is_catching_up) {
        return None;
    }
    let remains = |id: &&i32| **id != node && evidence.state_of(**id) == BrokerState::Serving;
    let remaining = partition.isr.iter().filter(remains).count();
    let needed = effective_min_isr(partition, min_isr);
    let other_replicas = partition.replicas.len().saturating_sub(1);
    (remaining < needed).then_some(Loss {
        condition: if remaining == 0 {
            Condition::Offline
        } else {
            Condition::UnderMinIsr
        },
        is_unavoidable: remaining == other_replicas,
    })
}
