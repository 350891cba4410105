//! Whether a node may be stopped, or a voter, a broker or replicas removed, without a loss of availability. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use admin::cluster::TopicPartition;
use admin::text::join;
use metadata::image::{NO_LEADER, PartitionImage};
use serde::Serialize;

use super::evidence::{BrokerState, Condition, Evidence, Topic, effective_min_isr};
use super::problem::{NO_QUORUM, STALE_METADATA, partitions_of};
use super::quorum::Quorum;

/// What a cluster is about to lose.
#[derive(Clone, Debug)]
pub enum Removal {
    /// The node stops. It stays a voter, and keeps its replicas.
    Process(i32),
    /// The node leaves the voters.
    Voter(i32),
    /// The broker is unregistered.
    Broker(i32),
    /// Each partition is reassigned to these replicas, and its others are deleted.
    Replicas(BTreeMap<TopicPartition, Vec<i32>>),
}

impl fmt::Display for Removal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Process(id) => write!(f, "stop node {id}"),
            Self::Voter(id) => write!(f, "remove voter {id}"),
            Self::Broker(id) => write!(f, "unregister the running broker {id}"),
            Self::Replicas(_) => {
                f.write_str("remove replicas while others are down or not in the ISR")
            }
        }
    }
}

/// The beginning of the obstacle for a voter that a working quorum cannot spare.
pub const LOSES_MAJORITY: &str = "the quorum would lose its majority";
const NOT_FENCED: &str = "it does not respond at its advertised address, but is not fenced";

/// A reason against a [`Removal`].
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

    pub(super) fn is_lack_of_evidence(&self) -> bool {
        [NO_QUORUM, NOT_FENCED, STALE_METADATA].contains(&self.message.as_str())
    }
}

/// The reasons against `removal`, worst first. Only serving brokers and voters that have caught up are relied on.
pub fn obstacles_to(evidence: &Evidence, removal: &Removal) -> Vec<Obstacle> {
    let Some(quorum) = &evidence.quorum else {
        return vec![Obstacle::temporary(NO_QUORUM)];
    };
    let mut obstacles = match removal {
        Removal::Process(node) => process_obstacles(evidence, quorum, *node),
        Removal::Voter(node) => return Vec::from_iter(voter_obstacle(quorum, *node)),
        Removal::Broker(node) if may_serve_unseen(evidence, *node) => {
            return vec![Obstacle::temporary(NOT_FENCED)];
        }
        Removal::Broker(node) if !evidence.state_of(*node).is_up() => return Vec::new(),
        Removal::Broker(node) => broker_obstacles(evidence, *node),
        Removal::Replicas(targets) => partition_obstacles(evidence, |topic, index, partition| {
            let target = targets.get(&(topic.image.name.to_string(), index))?;
            loss_by_reassignment(partition, topic.min_isr, evidence, target)
        }),
    };
    if !evidence.is_current {
        obstacles.push(Obstacle::temporary(STALE_METADATA));
    }
    obstacles
}

/// A broker that the caller cannot reach, as through a port forward, may still serve its partitions.
fn may_serve_unseen(evidence: &Evidence, node: i32) -> bool {
    let mut partitions = evidence
        .topics
        .iter()
        .flat_map(|topic| &topic.image.partitions);
    evidence.state_of(node) == BrokerState::Unreachable
        && partitions.any(|partition| partition.isr.contains(&node))
}

fn process_obstacles(evidence: &Evidence, quorum: &Quorum, node: i32) -> Vec<Obstacle> {
    let mut obstacles = Vec::from_iter(quorum_obstacle(evidence, quorum, node));
    obstacles.extend(broker_obstacles(evidence, node));
    if let Some(topic) = evidence.topics.iter().find(|topic| topic.min_isr.is_none()) {
        let name = &topic.image.name;
        obstacles.push(Obstacle::temporary(&format!(
            "min.insync.replicas of topic {name} is unknown"
        )));
    }
    obstacles
}

/// The removal takes effect before it is committed, so without a majority among the others the quorum would be lost.
fn voter_obstacle(quorum: &Quorum, node: i32) -> Option<Obstacle> {
    quorum.voters().find(|voter| voter.id == node)?;
    let others: Vec<_> = quorum.voters().filter(|voter| voter.id != node).collect();
    if others.is_empty() {
        return Some(Obstacle {
            message: format!("node {node} is the only voter: add another controller first"),
            is_unavoidable: true,
        });
    }
    let behind = others.iter().filter(|voter| !voter.is_caught_up);
    let behind: Vec<_> = behind.map(|voter| voter.id).collect();
    (2 * behind.len() >= others.len()).then(|| {
        Obstacle::temporary(&format!(
            "without node {node} the voters would have no majority; these are stopped or behind: {}",
            join(behind, ", ")
        ))
    })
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
            "{LOSES_MAJORITY}: {remaining} of {voters} voters would remain, and it needs {majority}"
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

fn broker_obstacles(evidence: &Evidence, node: i32) -> Vec<Obstacle> {
    let stays = |id: &i32| {
        *id != node
            && evidence.state_of(*id) == BrokerState::Serving
            && !has_left_every_isr(evidence, *id)
    };
    let staying = evidence.brokers.keys().copied().filter(stays).collect();
    partition_obstacles(evidence, |topic, index, partition| {
        if partition.leader == node && recovers_without_leader(topic, index, partition, &staying) {
            return None;
        }
        loss_without_broker(topic, index, partition, evidence, node)
    })
}

/// Whether the partition accepts no writes now, and can reach its minimum under an eligible leader replica, which has all
/// committed records. That happens when the followers cannot reach the leader. `staying` has the other brokers that keep serving.
fn recovers_without_leader(
    topic: &Topic,
    index: i32,
    partition: &PartitionImage,
    staying: &BTreeSet<i32>,
) -> bool {
    let needed = effective_min_isr(partition, topic.min_isr.unwrap_or(1));
    let is_usable =
        |id: &&i32| staying.contains(id) && !topic.offline_replicas_of(index).contains(id);
    partition.isr == [partition.leader]
        && partition.isr.len() < needed
        && partition.elr.iter().any(|id| is_usable(&id))
        && partition.replicas.iter().filter(is_usable).count() >= needed
}

fn partition_obstacles(
    evidence: &Evidence,
    loss_of: impl Fn(&Topic, i32, &PartitionImage) -> Option<Loss>,
) -> Vec<Obstacle> {
    let mut affected: BTreeMap<Loss, Vec<(&str, usize)>> = BTreeMap::new();
    let users_first = (evidence.topics.iter().filter(|topic| !topic.image.internal))
        .chain(evidence.topics.iter().filter(|topic| topic.image.internal));
    for topic in users_first {
        let mut counts: BTreeMap<Loss, usize> = BTreeMap::new();
        for (index, partition) in topic.partitions() {
            if let Some(loss) = loss_of(topic, index, partition) {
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

/// What a removal would do to a partition.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Loss {
    condition: Condition,
    is_unavoidable: bool,
}

fn loss_without_broker(
    topic: &Topic,
    index: i32,
    partition: &PartitionImage,
    evidence: &Evidence,
    node: i32,
) -> Option<Loss> {
    // A running replica outside the ISR counts too: it is what brings a partition back to its minimum.
    let is_catching_up = partition.replicas.contains(&node) && evidence.state_of(node).is_up();
    if partition.leader == NO_LEADER || !(partition.isr.contains(&node) || is_catching_up) {
        return None;
    }
    let remains = |id: &&i32| {
        **id != node
            && topic.accepts_writes(index, **id)
            && evidence.state_of(**id) == BrokerState::Serving
    };
    let remaining = partition.isr.iter().filter(remains).count();
    // Corrupt replicas accept writes, but consumers need a leader that can read all records.
    let is_intact = |id: &i32| !topic.is_corrupt(index, *id);
    if remaining > 0 && is_intact(&node) && !partition.isr.iter().filter(remains).any(is_intact) {
        return Some(Loss {
            condition: Condition::Offline,
            is_unavoidable: false,
        });
    }
    let needed = effective_min_isr(partition, topic.min_isr.unwrap_or(1));
    let other_replicas = partition.replicas.len().saturating_sub(1);
    (remaining < needed).then_some(Loss {
        condition: condition_with(remaining),
        is_unavoidable: remaining == other_replicas,
    })
}

/// The controller deletes replicas only when the new ones are in the ISR and the partition has a leader. But it trusts
/// an ISR that still lists a dead broker. A partition that is under its minimum already may lose replicas that do not
/// serve, and so may one whose minimum is unknown.
fn loss_by_reassignment(
    partition: &PartitionImage,
    min_isr: Option<usize>,
    evidence: &Evidence,
    target: &[i32],
) -> Option<Loss> {
    let serves =
        |id: &&i32| partition.isr.contains(id) && evidence.state_of(**id) == BrokerState::Serving;
    let will_serve = |id: &&i32| serves(id) || !partition.replicas.contains(id);
    let serving = partition.replicas.iter().filter(serves).count();
    let remaining = target.iter().filter(will_serve).count();
    let needed = min_isr.unwrap_or(serving).min(serving).min(target.len());
    (partition.leader != NO_LEADER && remaining < needed.max(1)).then_some(Loss {
        condition: condition_with(remaining),
        is_unavoidable: false,
    })
}

/// Of a partition that has too few in-sync replicas.
fn condition_with(in_sync: usize) -> Condition {
    if in_sync == 0 {
        Condition::Offline
    } else {
        Condition::UnderMinIsr
    }
}
