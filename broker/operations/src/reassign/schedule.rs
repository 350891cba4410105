//! Selects the planned reassignments and the elections that start now. Pure.
//!
//! The controller lists the reassignments and a broker lists the replicas. A broker that lags still shows old and new
//! replicas together after a reassignment has completed. A plan made from that would have wrong counts, and could raise
//! the replication factor. So nothing starts from such metadata, and a partition moves only once two polls in a row have
//! shown the same replicas.

use std::collections::BTreeMap;

use admin::cluster::TopicPartition;

use super::plan::{Move, Plan};
use crate::sizes::Sizes;
use crate::state::{ClusterState, Partition};

/// Maximum concurrent reassignments that add or remove a replica.
const RUNNING_MAX: usize = 50;
/// The part of them for internal topics, whose new leaders must load the groups and transactions. Also their elections
/// in one poll.
const INTERNAL_MAX: usize = 10;
/// A broker copies at most this many large partitions at once, since its throttle must exceed their inflow together.
const LARGE_PER_BROKER_MAX: usize = 5;
const LARGE_BYTES: u64 = 64 << 20;
/// Maximum reorderings, and maximum elections, in one poll.
const LEADER_CHANGES_MAX: usize = 1000;
const ELECTION_ATTEMPTS_MAX: u32 = 5;
/// After this many polls, a replica list that is longer than expected is someone's deliberate change.
const STALE_POLLS_MAX: u32 = 60;

/// What earlier polls showed.
#[derive(Debug, Default)]
pub(super) struct Schedule {
    /// Whether the plan stays the same from poll to poll, so that its reorderings can start first.
    is_plan_final: bool,
    /// The replicas of each partition that was pending in the previous poll.
    pending: BTreeMap<TopicPartition, Vec<i32>>,
    /// The replication factor of each partition that was seen in a reassignment.
    factors: BTreeMap<TopicPartition, usize>,
    stale_polls: u32,
    election_attempts: BTreeMap<TopicPartition, u32>,
}

impl Schedule {
    pub(super) fn new(is_plan_final: bool) -> Self {
        Self {
            is_plan_final,
            ..Self::default()
        }
    }

    /// Call this once for each poll. Unless the plan is final, reorderings wait until all else is complete, because every
    /// plan until then may choose other leaders.
    pub(super) fn next<'a>(
        &mut self,
        state: &ClusterState,
        sizes: &Sizes,
        plan: &Plan<'a>,
    ) -> Vec<Move<'a>> {
        self.check_staleness(state);
        let is_settled = |planned: &&Move<'a>| {
            self.pending.get(&planned.partition.id()) == Some(&planned.partition.replicas)
        };
        let settled = plan.pending.iter().filter(is_settled);
        let is_time_to_reorder = if self.is_plan_final {
            plan.pending.iter().any(Move::is_reordering)
        } else {
            plan.running.is_empty() && plan.pending.iter().all(Move::is_reordering)
        };
        let starting = if self.is_stale() {
            Vec::new()
        } else if is_time_to_reorder {
            let reorderings = settled.filter(|planned| planned.is_reordering());
            reorderings.take(LEADER_CHANGES_MAX).cloned().collect()
        } else {
            let moving = settled.filter(|planned| !planned.is_reordering());
            within_limits(&plan.running, moving.collect(), sizes)
        };
        self.remember(plan, &starting);
        starting
    }

    /// Whether the latest metadata lags behind a reassignment that has completed.
    pub(super) fn is_stale(&self) -> bool {
        self.stale_polls > 0
    }

    /// The elections to request now. Empty if each of `due` has been tried often enough.
    pub(super) fn next_elections<'a>(&mut self, due: &[&'a Partition]) -> Vec<&'a Partition> {
        let mut chosen = Vec::new();
        let mut internal = 0;
        for &partition in due {
            let attempts = self.election_attempts.entry(partition.id()).or_default();
            let has_room = chosen.len() < LEADER_CHANGES_MAX
                && (!is_internal(partition) || internal < INTERNAL_MAX);
            if has_room && *attempts < ELECTION_ATTEMPTS_MAX {
                *attempts += 1;
                internal += usize::from(is_internal(partition));
                chosen.push(partition);
            }
        }
        chosen
    }

    fn check_staleness(&mut self, state: &ClusterState) {
        let is_too_long = |partition: &Partition| {
            let factor = self.factors.get(&partition.id());
            !partition.is_reassigning()
                && factor.is_some_and(|factor| partition.replicas.len() > *factor)
        };
        if !state.partitions.iter().any(is_too_long) {
            self.stale_polls = 0;
        } else if self.stale_polls < STALE_POLLS_MAX {
            self.stale_polls += 1;
        } else {
            self.stale_polls = 0;
            self.factors.clear();
        }
    }

    fn remember(&mut self, plan: &Plan<'_>, starting: &[Move<'_>]) {
        let seen =
            |planned: &Move<'_>| (planned.partition.id(), planned.partition.replicas.clone());
        self.pending = plan.pending.iter().map(seen).collect();
        for running in plan.running.iter().chain(&plan.unrelated) {
            self.factors
                .insert(running.partition.id(), running.replicas.len());
        }
        for started in starting {
            self.pending.remove(&started.partition.id());
            // The request may fail, which leaves the replicas as they are.
            let factor = started.replicas.len().max(started.partition.replicas.len());
            self.factors.insert(started.partition.id(), factor);
        }
    }
}

/// Partitions without a leader come last, since they cannot be copied.
fn within_limits<'a>(
    running: &[Move<'a>],
    mut candidates: Vec<&Move<'a>>,
    sizes: &Sizes,
) -> Vec<Move<'a>> {
    candidates.sort_by_key(|planned| planned.partition.leader.is_none());
    let is_large = |planned: &Move<'_>| sizes.of_partition(planned.partition) >= LARGE_BYTES;
    let mut active = running.to_vec();
    for planned in candidates {
        if active.len() >= RUNNING_MAX {
            break;
        }
        let internal = active.iter().filter(|other| is_internal(other.partition));
        let is_busy = |broker: i32| {
            let incoming = active
                .iter()
                .filter(|other| other.destinations().any(|id| id == broker));
            incoming.filter(|other| is_large(other)).count() >= LARGE_PER_BROKER_MAX
        };
        let must_wait = (is_internal(planned.partition) && internal.count() >= INTERNAL_MAX)
            || (is_large(planned) && planned.destinations().any(is_busy));
        if !must_wait {
            active.push(planned.clone());
        }
    }
    active.split_off(running.len())
}

fn is_internal(partition: &Partition) -> bool {
    partition.topic.starts_with("__")
}

#[cfg(test)]
mod tests {
    use planner::Goal;

    use super::super::plan::plan;
    use super::super::task::Task;
    use super::*;

    const GOAL: Goal = Goal::Drain {
        broker: 1,
        may_shrink: false,
    };

    fn started(schedule: &mut Schedule, state: &ClusterState) -> usize {
        let sizes = Sizes::default();
        let plan = plan(state, &sizes, &Task::new(GOAL));
        schedule.next(state, &sizes, &plan).len()
    }

    #[test]
    fn concurrent_reassignments_are_limited() {
        let mut state = ClusterState::example(&[None; 2], &[&[1][..]; 80]);
        state.partitions[0].adding = vec![2];
        let mut schedule = Schedule::default();
        assert_eq!(started(&mut schedule, &state), 0);
        assert_eq!(started(&mut schedule, &state), RUNNING_MAX - 1);
        for partition in &mut state.partitions {
            partition.topic = String::from("__consumer_offsets");
        }
        assert_eq!(started(&mut schedule, &state), 0);
        assert_eq!(started(&mut schedule, &state), INTERNAL_MAX - 1);
    }

    #[test]
    fn each_broker_copies_only_a_few_large_partitions_at_once() {
        let state = ClusterState::example(&[None; 3], &[&[1][..]; 20]);
        let large = Vec::from_iter((0..20).map(|index| (index, 1, LARGE_BYTES)));
        let sizes = Sizes::example(&large, &[]);
        let plan = plan(&state, &sizes, &Task::new(GOAL));
        let starting = within_limits(&[], plan.pending.iter().collect(), &sizes);
        assert_eq!(starting.len(), 2 * LARGE_PER_BROKER_MAX);
    }

    #[test]
    fn stale_metadata_does_not_raise_the_replication_factor() {
        let stale = ClusterState::example(&[None; 3], &[&[2, 1]]);
        let mut running = stale.clone();
        running.partitions[0].adding = vec![2];
        running.partitions[0].removing = vec![1];
        let mut schedule = Schedule::default();
        for state in [&running, &stale, &stale, &stale] {
            assert_eq!(started(&mut schedule, state), 0);
        }
        let cancelled = ClusterState::example(&[None; 3], &[&[1]]);
        assert_eq!(started(&mut schedule, &cancelled), 0);
        assert_eq!(started(&mut schedule, &cancelled), 1);
    }

    #[test]
    fn only_a_final_plan_changes_leaders_before_it_copies() {
        let state = ClusterState::example(&[None; 3], &[&[1, 2][..]; 2]);
        let targets = [vec![1, 3], vec![2, 1]];
        let moves = state.partitions.iter().zip(targets);
        let plan = Plan {
            pending: moves
                .map(|(partition, replicas)| Move {
                    partition,
                    replicas,
                })
                .collect(),
            ..Plan::default()
        };
        for (is_plan_final, first) in [(false, 0), (true, 1)] {
            let mut schedule = Schedule::new(is_plan_final);
            schedule.next(&state, &Sizes::default(), &plan);
            let starting = schedule.next(&state, &Sizes::default(), &plan);
            assert_eq!(starting, [plan.pending[first].clone()]);
        }
    }

    #[test]
    fn an_election_that_does_not_take_effect_is_given_up() {
        let state = ClusterState::example(&[None], &[&[1]]);
        let mut schedule = Schedule::default();
        for _ in 0..ELECTION_ATTEMPTS_MAX {
            assert_eq!(schedule.next_elections(&[&state.partitions[0]]).len(), 1);
        }
        assert!(schedule.next_elections(&[&state.partitions[0]]).is_empty());
    }
}
