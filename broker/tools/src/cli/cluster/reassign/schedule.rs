//! Selects the planned reassignments that start now. Pure.
//!
//! The controller lists the reassignments and a broker lists the replicas. A broker that lags still shows old and new
//! replicas together after a reassignment has completed, and a move planned from that would raise the replication factor.
//! So a partition moves only once its replica list has settled.

use std::collections::BTreeMap;

use super::plan::{Move, Plan};
use crate::cluster::TopicPartition;

/// Maximum concurrent reassignments. Each one copies a whole partition.
const RUNNING_MAX: usize = 50;
/// The part of them for internal topics, whose new leaders must load the groups and transactions.
const INTERNAL_MAX: usize = 10;
/// After this many polls, a replica list that is longer than expected is someone's deliberate change.
const STALE_POLLS_MAX: u32 = 60;

/// What earlier polls showed.
#[derive(Debug, Default)]
pub(super) struct Schedule {
    /// The replicas of each pending partition, and how many polls in a row have shown them.
    pending: BTreeMap<TopicPartition, (Vec<i32>, u32)>,
    /// The replication factor of each partition that was seen in a reassignment.
    factors: BTreeMap<TopicPartition, usize>,
}

impl Schedule {
    /// Call this once for each poll. Partitions without a leader come last, since they cannot be copied.
    pub(super) fn next<'a>(&mut self, plan: &Plan<'a>) -> Vec<Move<'a>> {
        let mut settled: Vec<_> = plan
            .pending
            .iter()
            .filter(|planned| self.is_settled(planned))
            .collect();
        settled.sort_by_key(|planned| planned.partition.leader.is_none());
        let mut internal = plan
            .running
            .iter()
            .filter(|running| is_internal(running))
            .count();
        let starting: Vec<_> = settled
            .into_iter()
            .filter(|planned| {
                internal += usize::from(is_internal(planned));
                !is_internal(planned) || internal <= INTERNAL_MAX
            })
            .take(RUNNING_MAX.saturating_sub(plan.running.len()))
            .cloned()
            .collect();
        self.remember(plan, &starting);
        starting
    }

    fn is_settled(&self, planned: &Move<'_>) -> bool {
        let id = planned.partition.id();
        let replicas = &planned.partition.replicas;
        let is_too_long = self
            .factors
            .get(&id)
            .is_some_and(|factor| replicas.len() > *factor);
        let polls_needed = if is_too_long { STALE_POLLS_MAX } else { 1 };
        self.polls_with(&id, replicas) >= polls_needed
    }

    fn polls_with(&self, id: &TopicPartition, replicas: &[i32]) -> u32 {
        let same = self
            .pending
            .get(id)
            .filter(|(before, _)| before == replicas);
        same.map_or(0, |(_, polls)| *polls)
    }

    fn remember(&mut self, plan: &Plan<'_>, starting: &[Move<'_>]) {
        let seen = |planned: &Move<'_>| {
            let id = planned.partition.id();
            let replicas = planned.partition.replicas.clone();
            let polls = self.polls_with(&id, &replicas).saturating_add(1);
            (id, (replicas, polls))
        };
        self.pending = plan.pending.iter().map(seen).collect();
        let pending = &self.pending;
        self.factors.retain(|id, _| pending.contains_key(id));
        for running in &plan.running {
            self.factors
                .insert(running.partition.id(), running.replicas.len());
        }
        for started in starting {
            self.pending.remove(&started.partition.id());
            // The request may fail, which leaves the replicas as they are.
            self.factors
                .insert(started.partition.id(), started.partition.replicas.len());
        }
    }
}

fn is_internal(planned: &Move<'_>) -> bool {
    planned.partition.topic.starts_with("__")
}

#[cfg(test)]
mod tests {
    use super::super::plan::{Goal, plan};
    use super::*;
    use crate::cli::cluster::state::ClusterState;

    const GOAL: Goal = Goal::Drain {
        broker: 1,
        may_shrink: false,
    };

    fn started(schedule: &mut Schedule, state: &ClusterState) -> usize {
        schedule.next(&plan(state, &GOAL)).len()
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
}
