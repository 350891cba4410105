//! Plans the reassignments that reach a goal. Pure.
//!
//! A replica that must leave its broker goes to the rack with the fewest replicas of its partition, and there to the
//! broker with the fewest replicas of its topic, and then of all topics. The other replicas keep their positions. If the
//! preferred leader leaves, its successor is the new replica whose broker is the preferred leader least often.

use std::collections::{BTreeMap, BTreeSet};

use crate::cli::cluster::state::{ClusterState, Partition};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Goal {
    /// One broker has no replicas. With `may_shrink`, a replica that no other broker can take is dropped.
    Drain { broker: i32, may_shrink: bool },
    /// All replicas are on these brokers. Without `may_lose_racks`, each partition spans as many racks as before.
    MoveTo {
        brokers: BTreeSet<i32>,
        may_lose_racks: bool,
    },
}

impl Goal {
    /// Whether a broker may have replicas once the goal is reached.
    pub(crate) fn allows(&self, id: i32) -> bool {
        match self {
            Self::Drain { broker, .. } => id != *broker,
            Self::MoveTo { brokers, .. } => brokers.contains(&id),
        }
    }

    pub(crate) fn is_met_by(&self, partition: &Partition) -> bool {
        partition.replicas.iter().all(|id| self.allows(*id))
    }

    /// The named targets that are not available. Planning without them would overload the others.
    pub(crate) fn missing_brokers(&self, state: &ClusterState) -> Vec<i32> {
        match self {
            Self::Drain { .. } => Vec::new(),
            Self::MoveTo { brokers, .. } => brokers
                .iter()
                .copied()
                .filter(|id| !state.is_available(*id))
                .collect(),
        }
    }
}

/// A reassignment, planned or in progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Move<'a> {
    pub(crate) partition: &'a Partition,
    /// The replicas afterwards.
    pub(crate) replicas: Vec<i32>,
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
}

/// A partition that cannot reach the goal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Blocked {
    pub(crate) partition: String,
    pub(crate) obstacle: Obstacle,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Obstacle {
    /// There are fewer target brokers than this replication factor.
    Brokers(usize),
    /// The targets cannot provide this many racks.
    Racks(usize),
}

/// Every partition that does not meet the goal, in one of three lists.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Plan<'a> {
    /// Reassignments in progress, whoever started them. They are never replaced.
    pub(crate) running: Vec<Move<'a>>,
    pub(crate) pending: Vec<Move<'a>>,
    pub(crate) blocked: Vec<Blocked>,
}

impl Plan<'_> {
    pub(crate) fn partition_count(&self) -> usize {
        self.running.len() + self.pending.len() + self.blocked.len()
    }
}

pub(crate) fn plan<'a>(state: &'a ClusterState, goal: &Goal) -> Plan<'a> {
    let targets = state.available_brokers().filter(|id| goal.allows(*id));
    let mut planner = Planner {
        state,
        goal,
        targets: targets.collect(),
        of_cluster: Load::of(&state.partitions),
        of_topic: Load::default(),
    };
    let mut plan = Plan::default();
    for topic in state
        .partitions
        .chunk_by(|one, other| one.topic == other.topic)
    {
        planner.of_topic = Load::of(topic);
        for partition in topic.iter().filter(|partition| !goal.is_met_by(partition)) {
            if partition.is_reassigning() {
                let replicas = partition.target_replicas().collect();
                plan.running.push(Move {
                    partition,
                    replicas,
                });
                continue;
            }
            match planner.assign(partition) {
                Ok(replicas) => plan.pending.push(Move {
                    partition,
                    replicas,
                }),
                Err(obstacle) => plan.blocked.push(Blocked {
                    partition: partition.name(),
                    obstacle,
                }),
            }
        }
    }
    plan
}

/// The number of replicas and of preferred leaders on each broker, once the reassignments are complete.
#[derive(Default)]
struct Load {
    replicas: BTreeMap<i32, usize>,
    leaders: BTreeMap<i32, usize>,
}

impl Load {
    fn of(partitions: &[Partition]) -> Self {
        let mut load = Self::default();
        for partition in partitions {
            load.add(
                partition.target_replicas(),
                partition.target_replicas().next(),
            );
        }
        load
    }

    fn add(&mut self, replicas: impl Iterator<Item = i32>, leader: Option<i32>) {
        for id in replicas {
            *self.replicas.entry(id).or_default() += 1;
        }
        if let Some(id) = leader {
            *self.leaders.entry(id).or_default() += 1;
        }
    }

    fn replicas_on(&self, id: i32) -> usize {
        self.replicas.get(&id).copied().unwrap_or(0)
    }

    fn leaders_on(&self, id: i32) -> usize {
        self.leaders.get(&id).copied().unwrap_or(0)
    }
}

struct Planner<'a> {
    state: &'a ClusterState,
    goal: &'a Goal,
    targets: Vec<i32>,
    of_cluster: Load,
    of_topic: Load,
}

impl Planner<'_> {
    /// Chooses the new replica list of a partition, and counts it in the load.
    fn assign(&mut self, partition: &Partition) -> Result<Vec<i32>, Obstacle> {
        let before = &partition.replicas;
        let mut chosen: Vec<i32> = before
            .iter()
            .copied()
            .filter(|id| self.goal.allows(*id))
            .collect();
        let staying = chosen.len();
        while chosen.len() < before.len()
            && let Some(target) = self.best_target(&chosen)
        {
            chosen.push(target);
        }
        self.check(before, &chosen)?;

        let mut added = chosen.split_off(staying);
        let loses_leader = before.first().is_some_and(|id| !self.goal.allows(*id));
        if loses_leader {
            self.put_leader_first(&mut added, partition.index);
        }
        let mut successors = added.iter().copied();
        let keep_or_replace = |id: &i32| {
            if self.goal.allows(*id) {
                Some(*id)
            } else {
                successors.next()
            }
        };
        let replicas: Vec<i32> = before.iter().filter_map(keep_or_replace).collect();

        let new_leader = replicas.first().copied().filter(|_| loses_leader);
        self.of_cluster.add(added.iter().copied(), new_leader);
        self.of_topic.add(added.iter().copied(), new_leader);
        Ok(replicas)
    }

    fn best_target(&self, chosen: &[i32]) -> Option<i32> {
        let candidates = self
            .targets
            .iter()
            .copied()
            .filter(|id| !chosen.contains(id));
        candidates.min_by_key(|&id| {
            let rack = self.state.rack_of(id);
            let in_rack = chosen
                .iter()
                .filter(|other| self.state.rack_of(**other) == rack);
            (
                in_rack.count(),
                self.of_topic.replicas_on(id),
                self.of_cluster.replicas_on(id),
                self.leader_load(id),
                id,
            )
        })
    }

    fn leader_load(&self, id: i32) -> (usize, usize) {
        (self.of_topic.leaders_on(id), self.of_cluster.leaders_on(id))
    }

    /// The order of the followers varies, so that the partitions of a failed leader go to several brokers.
    fn put_leader_first(&self, added: &mut [i32], index: i32) {
        added.sort_by_key(|id| self.leader_load(*id));
        if let [_, followers @ ..] = added
            && !followers.is_empty()
        {
            followers.sort_unstable();
            let turn = index.unsigned_abs() as usize / self.targets.len();
            followers.rotate_left(turn % followers.len());
        }
    }

    fn check(&self, before: &[i32], after: &[i32]) -> Result<(), Obstacle> {
        let may_shrink = matches!(
            self.goal,
            Goal::Drain {
                may_shrink: true,
                ..
            }
        );
        if after.is_empty() || (after.len() < before.len() && !may_shrink) {
            return Err(Obstacle::Brokers(before.len()));
        }
        let keeps_racks = matches!(
            self.goal,
            Goal::MoveTo {
                may_lose_racks: false,
                ..
            }
        );
        if keeps_racks && self.rack_count(after) < self.rack_count(before) {
            return Err(Obstacle::Racks(self.rack_count(before)));
        }
        Ok(())
    }

    /// Brokers without a rack may be anywhere, so they add none.
    fn rack_count(&self, replicas: &[i32]) -> usize {
        let racks = replicas.iter().filter_map(|id| self.state.rack_of(*id));
        racks.collect::<BTreeSet<_>>().len().max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
        assert_eq!(move_to(&[2, 3, 4], false).missing_brokers(&state), [2, 4]);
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
            let load = Load::of(&state.partitions);
            for id in ids {
                assert_eq!(load.replicas_on(id), 36 * factor / targets);
                assert_eq!(load.leaders_on(id), 36 / targets);
            }
        }
    }
}
