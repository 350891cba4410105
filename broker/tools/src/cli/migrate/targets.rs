//! Chooses the brokers that `migrate run` moves the partitions to, and checks that they can take them. Pure.

use std::collections::{BTreeMap, BTreeSet};

use admin::text::{join, size, some_of};
use anyhow::{Result, bail, ensure};
use operations::reassign::plan::{Blocked, Traffic};
use operations::sizes::Sizes;
use operations::state::ClusterState;
use planner::Obstacle;

use super::arguments::TargetArguments;

/// The brokers that the arguments name, or the available ones that run the wanted software.
pub(super) fn select(
    arguments: &TargetArguments,
    state: &ClusterState,
    millrace: &BTreeSet<i32>,
) -> BTreeSet<i32> {
    if !arguments.to.is_empty() {
        arguments.to.iter().copied().collect()
    } else if arguments.back {
        state
            .available_brokers()
            .filter(|id| !millrace.contains(id))
            .collect()
    } else {
        millrace.clone()
    }
}

/// # Errors
/// There is no target, or a broker that is or may be a target is not available.
pub(super) fn check_available(
    arguments: &TargetArguments,
    state: &ClusterState,
    targets: &BTreeSet<i32>,
) -> Result<()> {
    if let Some(id) = targets.iter().find(|id| !state.is_available(**id)) {
        bail!(
            "broker {id} is not available; the available brokers are {}",
            join(state.available_brokers(), ",")
        );
    }
    if targets.is_empty() && arguments.back {
        bail!("no Apache Kafka broker is available: start them first");
    }
    ensure!(
        !targets.is_empty(),
        "no Millrace broker has joined the cluster: start them with the properties from `millrace migrate check`"
    );
    // A broker that is down cannot say which software it runs.
    let unknown = state.unavailable_brokers();
    ensure!(
        unknown.is_empty() || !arguments.to.is_empty(),
        "broker {} has replicas and is not available: start it, or name the target brokers with --to",
        join(unknown, ",")
    );
    Ok(())
}

/// Describes the first obstacle, with all partitions that have it.
pub(super) fn explain(blocked: &[Blocked], targets: &BTreeSet<i32>) -> Option<String> {
    let obstacle = blocked.first()?.obstacle;
    let same = blocked
        .iter()
        .filter(|blocked| blocked.obstacle == obstacle);
    let names = some_of(same.map(|blocked| &blocked.partition));
    let targets = join(targets, ",");
    Some(match obstacle {
        Obstacle::Brokers(factor) => {
            format!(
                "the target brokers ({targets}) are too few for the {factor} replicas of {names}: start more brokers"
            )
        }
        Obstacle::Racks(racks) => format!(
            "the target brokers ({targets}) cannot keep the {racks} racks of {names}: set their broker.rack, or use --allow-fewer-racks"
        ),
        Obstacle::DiskLimit => {
            format!("the target brokers ({targets}) have no room for {names}: add disk space")
        }
    })
}

/// # Errors
/// A broker has less free space than it would receive.
pub(super) fn check_space(traffic: &BTreeMap<i32, Traffic>, sizes: &Sizes) -> Result<()> {
    for (broker, traffic) in traffic {
        if let Some(usable) = sizes
            .usable(*broker)
            .filter(|usable| *usable < traffic.received)
        {
            bail!(
                "broker {broker} would receive {} and has {} free: add disk space or brokers",
                size(traffic.received),
                size(usable)
            );
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use planner::Goal;

    use super::*;
    use operations::reassign::plan::{plan, traffic};
    use operations::reassign::task::Task;

    #[test]
    fn targets_are_chosen_by_software_unless_a_broker_is_down() {
        let mut state = ClusterState::example(&[None; 3], &[&[1, 2]]);
        let chosen = |arguments: &TargetArguments, state: &ClusterState| {
            let targets = select(arguments, state, &BTreeSet::from([3]));
            check_available(arguments, state, &targets)
                .ok()
                .map(|()| Vec::from_iter(targets))
        };
        let forward = TargetArguments::default();
        let back = TargetArguments {
            back: true,
            ..TargetArguments::default()
        };
        let to = |id| TargetArguments {
            to: vec![id],
            ..TargetArguments::default()
        };
        assert_eq!(chosen(&forward, &state), Some(vec![3]));
        assert_eq!(chosen(&back, &state), Some(vec![1, 2]));
        state.brokers.remove(&2);
        assert_eq!(chosen(&forward, &state), None);
        assert_eq!(chosen(&to(3), &state), Some(vec![3]));
        assert_eq!(chosen(&to(2), &state), None);
    }

    #[test]
    fn a_target_needs_space_for_what_it_receives() {
        let state = ClusterState::example(&[None; 2], &[&[1], &[1]]);
        let goal = Goal::MoveTo {
            brokers: BTreeSet::from([2]),
            may_lose_racks: false,
        };
        let fits = |usable| {
            let sizes = Sizes::example(&[(0, 1, 600), (1, 1, 400)], &[(2, usable)]);
            let plan = plan(&state, &sizes, &Task::new(goal.clone()));
            check_space(&traffic(&plan.pending, &sizes), &sizes).is_ok()
        };
        assert!(fits(1000) && !fits(999));
    }
}
