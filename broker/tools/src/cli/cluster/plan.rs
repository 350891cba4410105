//! Plans the reassignment of a decommissioned broker's replicas. Pure. Each replica moves to a
//! broker that has no replica of the partition, preferring a rack without one, and then the broker
//! with the fewest replicas. It keeps its position in the replica list, so the new broker inherits
//! the preferred leadership.

use std::collections::BTreeMap;

use super::state::{ClusterState, Partition};

/// The target replicas of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Move {
    pub(super) topic: String,
    pub(super) index: i32,
    pub(super) replicas: Vec<i32>,
}

/// The reassignments to start now, and the partitions that have no target broker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Plan {
    pub(super) moves: Vec<Move>,
    pub(super) stuck: Vec<String>,
}

/// Skips partitions that are already being reassigned. With `may_shrink`, a partition without a
/// target broker loses a replica.
pub(super) fn plan(state: &ClusterState, leaving: i32, may_shrink: bool) -> Plan {
    let mut load: BTreeMap<i32, usize> = BTreeMap::new();
    for id in state
        .partitions
        .iter()
        .flat_map(|partition| &partition.replicas)
    {
        *load.entry(*id).or_default() += 1;
    }
    let mut plan = Plan::default();
    for partition in &state.partitions {
        if !partition.replicas.contains(&leaving) || partition.is_reassigning() {
            continue;
        }
        let replacement = replacement(state, partition, leaving, &load);
        if let Some(replacement) = replacement {
            *load.entry(replacement).or_default() += 1;
        }
        let replicas = partition.replicas.iter().filter_map(|id| {
            if *id == leaving {
                replacement
            } else {
                Some(*id)
            }
        });
        let replicas: Vec<i32> = replicas.collect();
        if replicas.is_empty() || (replacement.is_none() && !may_shrink) {
            plan.stuck.push(partition.name());
            continue;
        }
        plan.moves.push(Move {
            topic: partition.topic.clone(),
            index: partition.index,
            replicas,
        });
    }
    plan
}

fn replacement(
    state: &ClusterState,
    partition: &Partition,
    leaving: i32,
    load: &BTreeMap<i32, usize>,
) -> Option<i32> {
    let rack_of = |id: &i32| {
        state
            .brokers
            .get(id)
            .and_then(|broker| broker.rack.as_deref())
    };
    let staying = partition.replicas.iter().filter(|id| **id != leaving);
    let racks: Vec<_> = staying.filter_map(rack_of).collect();
    let brokers = state.brokers.iter();
    let candidates =
        brokers.filter(|(id, broker)| !broker.is_fenced && !partition.replicas.contains(id));
    let best = candidates.min_by_key(|(id, broker)| {
        let has_rack = broker
            .rack
            .as_deref()
            .is_some_and(|rack| racks.contains(&rack));
        (has_rack, load.get(id).copied().unwrap_or(0), **id)
    });
    best.map(|(id, _)| *id)
}

#[cfg(test)]
mod tests {
    use super::super::state::Broker;
    use super::*;

    fn state(racks: &[Option<&str>], replicas: &[&[i32]]) -> ClusterState {
        let broker = |rack: &Option<&str>| Broker {
            address: String::new(),
            rack: rack.map(str::to_owned),
            is_fenced: false,
        };
        let partition = |(index, replicas): (i32, &&[i32])| Partition {
            topic: String::from("t"),
            index,
            replicas: replicas.to_vec(),
            ..Partition::default()
        };
        ClusterState {
            brokers: (1..).zip(racks.iter().map(broker)).collect(),
            partitions: (0..).zip(replicas).map(partition).collect(),
            ..ClusterState::default()
        }
    }

    fn replicas(plan: &Plan) -> Vec<&[i32]> {
        plan.moves
            .iter()
            .map(|planned| planned.replicas.as_slice())
            .collect()
    }

    #[test]
    fn replicas_move_to_the_least_loaded_brokers() {
        let state = state(&[None; 4], &[&[1, 2], &[2, 1], &[1, 3], &[2, 3], &[1, 2]]);
        let plan = plan(&state, 1, false);
        assert_eq!(replicas(&plan), [&[4, 2], &[2, 4], &[4, 3], &[3, 2]]);
    }

    #[test]
    fn rack_diversity_takes_precedence_over_balance() {
        let racks = [Some("a"), Some("b"), Some("a"), Some("b")];
        let state = state(&racks, &[&[1, 2], &[1, 2], &[3, 2]]);
        let plan = plan(&state, 1, false);
        assert_eq!(replicas(&plan), [&[3, 2], &[3, 2]]);
    }

    #[test]
    fn a_partition_without_a_target_is_stuck_or_shrinks() {
        let mut state = state(&[None; 2], &[&[1, 2], &[1]]);
        let refused = plan(&state, 1, false);
        assert_eq!(
            (refused.stuck.as_slice(), replicas(&refused)),
            (&["t-0".to_owned()][..], vec![&[2][..]])
        );
        let shrunk = plan(&state, 1, true);
        assert_eq!(
            (shrunk.stuck.len(), replicas(&shrunk)),
            (0, vec![&[2][..], &[2]])
        );
        state.brokers.remove(&2);
        assert_eq!(plan(&state, 1, true).stuck, ["t-1"]);
    }

    #[test]
    fn reassigning_partitions_and_fenced_brokers_are_skipped() {
        let mut state = state(&[None; 3], &[&[1], &[1]]);
        state.partitions[0].adding = vec![2];
        if let Some(broker) = state.brokers.get_mut(&2) {
            broker.is_fenced = true;
        }
        assert_eq!(replicas(&plan(&state, 1, false)), [&[3]]);
    }
}
