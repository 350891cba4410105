//! Describes a cluster to the planner, and names the partitions of its plan. Pure.

use std::collections::BTreeMap;

use planner::{Disk, Obstacle, Status, Unmet};

use super::task::Task;
use crate::health::Removal;
use crate::sizes::Sizes;
use crate::state::{ClusterState, Partition};

/// A reassignment, planned or in progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move<'a> {
    pub partition: &'a Partition,
    /// The replicas afterwards.
    pub replicas: Vec<i32>,
}

impl Move<'_> {
    /// The brokers that have the partition's records.
    pub(crate) fn sources(&self) -> impl Iterator<Item = i32> {
        let replicas = self.partition.replicas.iter().copied();
        replicas.filter(|id| !self.partition.adding.contains(id))
    }

    /// The brokers that must copy the records.
    pub(crate) fn destinations(&self) -> impl Iterator<Item = i32> {
        let replicas = self.replicas.iter().copied();
        replicas.filter(|id| self.sources().all(|source| source != *id))
    }

    /// The brokers that delete the records at the end.
    pub(crate) fn leavers(&self) -> impl Iterator<Item = i32> {
        self.sources().filter(|id| !self.replicas.contains(id))
    }

    pub(crate) fn copies(&self) -> bool {
        self.destinations().next().is_some()
    }

    /// Whether the partition depends on the new replicas, which a cancellation deletes: no source is in sync, or a new
    /// replica stands in for one that is not.
    pub(super) fn is_unsafe_to_cancel(&self) -> bool {
        let is_in_sync = |id: i32| self.partition.isr.contains(&id);
        !self.sources().any(is_in_sync)
            || (self.partition.is_under_replicated() && self.destinations().any(is_in_sync))
    }

    /// Whether it only changes the preferred leader.
    pub fn is_reordering(&self) -> bool {
        !self.copies() && self.leavers().next().is_none()
    }
}

/// What starting these moves removes. `None` if each adds a replica for every one that it removes: the controller waits
/// until those are in the ISR.
pub fn removal_by_starting(moves: &[Move<'_>]) -> Option<Removal> {
    let shrinking = moves
        .iter()
        .filter(|planned| planned.leavers().count() > planned.destinations().count());
    let targets: BTreeMap<_, _> = shrinking
        .map(|planned| (planned.partition.id(), planned.replicas.clone()))
        .collect();
    (!targets.is_empty()).then_some(Removal::Replicas(targets))
}

/// What cancelling these moves removes. `None` if no new replica is in the ISR.
pub(super) fn removal_by_cancelling(moves: &[Move<'_>]) -> Option<Removal> {
    let has_new_copy = |running: &&Move<'_>| {
        running
            .destinations()
            .any(|id| running.partition.isr.contains(&id))
    };
    let copied = moves.iter().filter(has_new_copy);
    let targets: BTreeMap<_, _> = copied
        .map(|running| (running.partition.id(), running.sources().collect()))
        .collect();
    (!targets.is_empty()).then_some(Removal::Replicas(targets))
}

/// A partition that cannot reach the goal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blocked {
    pub partition: String,
    pub obstacle: Obstacle,
}

/// Reassignments in progress are never replaced, and the plan assumes that they complete.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan<'a> {
    /// The reassignments in progress that the task waits for.
    pub running: Vec<Move<'a>>,
    /// All others in progress.
    pub unrelated: Vec<Move<'a>>,
    pub pending: Vec<Move<'a>>,
    pub blocked: Vec<Blocked>,
    /// Its topics and partitions are indexes into the partitions of the state.
    pub unmet: Vec<Unmet>,
}

impl Plan<'_> {
    /// The partitions that have yet to reach the goal.
    pub fn partition_count(&self) -> usize {
        self.running.len() + self.pending.len() + self.blocked.len()
    }
}

pub fn plan<'a>(state: &'a ClusterState, sizes: &Sizes, task: &Task) -> Plan<'a> {
    let (brokers, partitions) = planner_input(state, sizes, task);
    let planned = match &task.targets {
        Some(targets) => planner::check_moves(&brokers, &partitions, &targets.remaining(state)),
        None => planner::plan(&brokers, &partitions, &task.goal),
    };
    let (running, unrelated) = running_moves(state)
        .into_iter()
        .partition(|running| task.waits_for(running.partition));
    let pending = planned.moves.into_iter().map(|planned| Move {
        partition: &state.partitions[planned.partition],
        replicas: planned.replicas,
    });
    let blocked = planned
        .blocked
        .into_iter()
        .map(|(index, obstacle)| Blocked {
            partition: state.partitions[index].name(),
            obstacle,
        });
    Plan {
        running,
        unrelated,
        pending: pending.collect(),
        blocked: blocked.collect(),
        unmet: planned.unmet,
    }
}

pub(crate) fn planner_input(
    state: &ClusterState,
    sizes: &Sizes,
    task: &Task,
) -> (Vec<planner::Broker>, Vec<planner::Partition>) {
    let brokers = brokers(state, sizes, task, &running_moves(state));
    (brokers, partitions(state, sizes, task))
}

/// All reassignments in progress.
pub(super) fn running_moves(state: &ClusterState) -> Vec<Move<'_>> {
    let partitions = state.partitions.iter();
    partitions
        .filter(|partition| partition.is_reassigning())
        .map(|partition| Move {
            partition,
            replicas: partition.target_replicas().collect(),
        })
        .collect()
}

/// What some reassignments do to one broker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    pub new_replicas: usize,
    /// The bytes that it has yet to copy, and those that it has yet to send as a leader.
    pub received: u64,
    pub sent: u64,
    pub freed: u64,
}

pub fn traffic<'m, 'a: 'm>(
    moves: impl IntoIterator<Item = &'m Move<'a>>,
    sizes: &Sizes,
) -> BTreeMap<i32, Traffic> {
    let mut brokers: BTreeMap<i32, Traffic> = BTreeMap::new();
    for planned in moves {
        let partition = planned.partition;
        let whole = sizes.of_partition(partition);
        for id in planned.destinations() {
            let missing = whole.saturating_sub(sizes.of_replica(partition, id));
            let destination = brokers.entry(id).or_default();
            destination.new_replicas += 1;
            destination.received = destination.received.saturating_add(missing);
            if let Some(id) = partition.leader {
                let leader = brokers.entry(id).or_default();
                leader.sent = leader.sent.saturating_add(missing);
            }
        }
        for id in planned.leavers() {
            let leaver = brokers.entry(id).or_default();
            leaver.freed = leaver.freed.saturating_add(sizes.of_replica(partition, id));
        }
    }
    brokers
}

fn brokers(
    state: &ClusterState,
    sizes: &Sizes,
    task: &Task,
    running: &[Move<'_>],
) -> Vec<planner::Broker> {
    let traffic = traffic(running, sizes);
    let disk = |id: i32| {
        let space = sizes.space(id)?;
        let traffic = traffic.get(&id).copied().unwrap_or_default();
        Some(Disk {
            limit: space.total / 100 * u64::from(task.disk_limit?),
            used: space.used.saturating_add(traffic.received),
            leaving: traffic.freed,
        })
    };
    let status = |id: i32| {
        let may_receive = task.receivers.as_ref().is_none_or(|ids| ids.contains(&id));
        if !state.is_available(id) {
            Status::Unavailable
        } else if sizes.is_cordoned(id) || !may_receive {
            Status::Cordoned
        } else {
            Status::Open
        }
    };
    let broker = |&id: &i32| planner::Broker {
        id,
        rack: state.rack_of(id).map(str::to_owned),
        status: status(id),
        disk: disk(id),
    };
    state.brokers.keys().map(broker).collect()
}

/// A topic is identified by the index of its first partition.
fn partitions(state: &ClusterState, sizes: &Sizes, task: &Task) -> Vec<planner::Partition> {
    let mut partitions = Vec::with_capacity(state.partitions.len());
    let topics = state
        .partitions
        .chunk_by(|one, other| one.topic == other.topic);
    for of_topic in topics {
        let topic = partitions.len();
        let is_excluded = !task.topics.includes(&of_topic[0].topic);
        partitions.extend(of_topic.iter().map(|partition| {
            let replicas = partition.target_replicas();
            let lagging = replicas.filter(|id| !partition.isr.contains(id));
            planner::Partition {
                topic,
                replicas: partition.target_replicas().collect(),
                lagging: lagging.collect(),
                bytes: sizes.of_partition(partition),
                is_fixed: is_excluded
                    || task.topics.spares(partition)
                    || partition.is_reassigning(),
            }
        }));
    }
    partitions
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use planner::Goal;

    use super::*;
    use crate::reassign::task::Topics;

    fn plan<'a>(state: &'a ClusterState, goal: &Goal) -> Plan<'a> {
        super::plan(state, &Sizes::default(), &Task::new(goal.clone()))
    }

    fn drain(broker: i32, may_shrink: bool) -> Goal {
        Goal::Drain { broker, may_shrink }
    }

    fn move_to(brokers: &[i32], may_lose_racks: bool) -> Goal {
        Goal::MoveTo {
            brokers: brokers.iter().copied().collect(),
            may_lose_racks,
        }
    }

    fn replicas(state: &ClusterState, goal: &Goal) -> Vec<Vec<i32>> {
        let pending = plan(state, goal).pending.into_iter();
        pending.map(|planned| planned.replicas).collect()
    }

    fn blocked(state: &ClusterState, goal: &Goal) -> Vec<(String, Obstacle)> {
        let blocked = plan(state, goal).blocked.into_iter();
        blocked
            .map(|blocked| (blocked.partition, blocked.obstacle))
            .collect()
    }

    #[test]
    fn replicas_move_to_the_least_loaded_brokers() {
        let state =
            ClusterState::example(&[None; 4], &[&[1, 2], &[2, 1], &[1, 3], &[2, 3], &[1, 2]]);
        assert_eq!(
            replicas(&state, &drain(1, false)),
            [[4, 2], [2, 4], [4, 3], [3, 2]]
        );
    }

    #[test]
    fn rack_diversity_takes_precedence_over_balance() {
        let racks = [Some("a"), Some("b"), Some("a"), Some("b")];
        let state = ClusterState::example(&racks, &[&[1, 2], &[1, 2], &[3, 2]]);
        assert_eq!(replicas(&state, &drain(1, false)), [[3, 2], [3, 2]]);
    }

    #[test]
    fn a_partition_without_a_target_is_blocked_or_shrinks() {
        let mut state = ClusterState::example(&[None; 2], &[&[1, 2], &[1]]);
        assert_eq!(
            blocked(&state, &drain(1, false)),
            [("t-0".to_owned(), Obstacle::Brokers(2))]
        );
        assert_eq!(replicas(&state, &drain(1, false)), [[2]]);
        assert_eq!(replicas(&state, &drain(1, true)), [[2], [2]]);
        state.brokers.remove(&2);
        assert_eq!(
            blocked(&state, &drain(1, true)),
            [("t-1".to_owned(), Obstacle::Brokers(1))]
        );
    }

    #[test]
    fn reassigning_partitions_and_fenced_brokers_are_skipped() {
        let mut state = ClusterState::example(&[None; 3], &[&[2, 1], &[1]]);
        state.partitions[0].adding = vec![2];
        state.partitions[0].removing = vec![1];
        state.brokers.get_mut(&2).unwrap().is_fenced = true;
        assert_eq!(replicas(&state, &drain(1, false)), [[3]]);
        let running = &plan(&state, &drain(1, false)).running[0];
        assert_eq!(Vec::from_iter(running.sources()), [1]);
        assert_eq!(Vec::from_iter(running.destinations()), [2]);
        let task = Task::new(move_to(&[2, 3, 4], false));
        let reason = task.reason_to_wait(&state, &Sizes::default()).unwrap();
        assert!(reason.starts_with("broker 2, 4 is not available"));
    }

    #[test]
    fn a_raise_of_unreplicated_partitions_spares_the_others() {
        let state = ClusterState::example(&[None; 3], &[&[1, 2], &[1]]);
        let task = Task {
            topics: Topics::Unreplicated(String::from("t")),
            ..Task::new(Goal::ReplicationFactor(3))
        };
        let pending = super::plan(&state, &Sizes::default(), &task).pending;
        let names = Vec::from_iter(pending.iter().map(|planned| planned.partition.name()));
        assert_eq!(names, ["t-1"]);
    }

    #[test]
    fn a_new_replica_that_stands_in_for_a_source_is_not_cancelled() {
        let is_unsafe = |isr: &[i32]| {
            let mut state = ClusterState::example(&[None; 4], &[&[3, 4, 1, 2]]);
            state.partitions[0].adding = vec![3, 4];
            state.partitions[0].removing = vec![1, 2];
            state.partitions[0].isr = isr.to_vec();
            running_moves(&state)[0].is_unsafe_to_cancel()
        };
        assert!(!is_unsafe(&[1, 2]) && !is_unsafe(&[1, 2, 3]) && !is_unsafe(&[1]));
        assert!(is_unsafe(&[3]) && is_unsafe(&[1, 3]) && is_unsafe(&[]));
    }

    #[test]
    fn what_a_running_reassignment_has_yet_to_copy_counts_against_the_disk_limit() {
        let mut state = ClusterState::example(&[None; 2], &[&[2, 1], &[1]]);
        state.partitions[0].adding = vec![2];
        state.partitions[0].removing = vec![1];
        let task = Task {
            disk_limit: Some(100),
            ..Task::new(drain(1, false))
        };
        let is_blocked = |usable| {
            let sizes = Sizes::example(&[(0, 1, 700), (0, 2, 100), (1, 1, 400)], &[(2, usable)]);
            !super::plan(&state, &sizes, &task).blocked.is_empty()
        };
        assert!(!is_blocked(1000) && is_blocked(900));
    }

    #[test]
    fn a_partition_keeps_its_number_of_racks_unless_allowed() {
        let racks = [Some("a"), Some("b"), Some("a"), Some("a"), None];
        let state = ClusterState::example(&racks, &[&[1, 2], &[2]]);
        let lost = [("t-0".to_owned(), Obstacle::Racks(2))];
        assert_eq!(blocked(&state, &move_to(&[3, 4], false)), lost);
        assert_eq!(blocked(&state, &move_to(&[3, 5], false)), lost);
        assert_eq!(
            replicas(&state, &move_to(&[3, 4], true)),
            [vec![3, 4], vec![4]]
        );
    }

    #[test]
    fn new_brokers_get_even_shares_and_a_second_plan_is_empty() {
        let racks = [Some("a"), Some("b"), Some("c")].repeat(3);
        for (targets, factor) in [(3, 1), (3, 2), (3, 3), (6, 1), (6, 3)] {
            let before: &[i32] = &[1, 2, 3][..factor];
            let mut state = ClusterState::example(&racks, &[before; 36]);
            let ids = Vec::from_iter((4..).take(targets));
            let goal = move_to(&ids, false);
            let planned = replicas(&state, &goal);
            for (partition, after) in state.partitions.iter_mut().zip(planned) {
                let racks: BTreeSet<_> = after.iter().map(|id| id % 3).collect();
                assert_eq!((after.len(), racks.len()), (factor, factor));
                partition.replicas = after;
            }
            assert_eq!(plan(&state, &goal), Plan::default());
            for id in ids {
                let all = state.partitions.iter();
                let held = all.filter(|partition| partition.replicas.contains(&id));
                assert_eq!(held.clone().count(), 36 * factor / targets);
                let led = held.filter(|partition| partition.replicas[0] == id);
                assert_eq!(led.count(), 36 / targets);
            }
        }
    }
}
