//! Turns a measurement into the targets of a run. Pure.
//!
//! Unlike a plan by counts, it is not made anew in each poll: a half-finished run may be within the tolerance, and would
//! stop without a margin.

use std::collections::BTreeMap;

use admin::cluster::TopicPartition;
use planner::{BrokerLoad, Hindrance, plan_by_traffic};

use super::{Measurement, explain};
use crate::reassign::plan::planner_input;
use crate::reassign::task::Task;
use crate::sizes::Sizes;
use crate::state::ClusterState;

/// The replicas of the partitions that are to change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Targets(BTreeMap<TopicPartition, Target>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Target {
    before: Vec<i32>,
    after: Vec<i32>,
}

impl Targets {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The moves that have not started. A partition that something else has changed is left alone.
    pub(crate) fn remaining(&self, state: &ClusterState) -> Vec<planner::Move> {
        let partitions = state.partitions.iter().enumerate();
        let remaining = partitions.filter_map(|(index, partition)| {
            let target = self.0.get(&partition.id())?;
            (partition.replicas == target.before).then(|| planner::Move {
                partition: index,
                replicas: target.after.clone(),
            })
        });
        remaining.collect()
    }
}

#[derive(Debug)]
pub struct Balance {
    pub targets: Targets,
    pub brokers: Vec<BrokerLoad>,
    /// What stays uneven, with its cause.
    pub warnings: Vec<String>,
    /// Whether the disk limit is one of the causes.
    pub lacks_space: bool,
    /// What to say if there are neither moves nor warnings.
    pub nothing_to_do: String,
}

/// A broker may exceed the mean by `tolerance_percent`.
pub fn balance(
    measurement: &Measurement,
    sizes: &Sizes,
    task: &Task,
    tolerance_percent: u8,
) -> Balance {
    let state = &measurement.state;
    let (brokers, partitions) = planner_input(state, sizes, task);
    let tolerance = f64::from(tolerance_percent) / 100.0;
    let plan = plan_by_traffic(&brokers, &partitions, &measurement.rates, tolerance);
    let targets = plan.moves.into_iter().map(|planned| {
        let partition = &state.partitions[planned.partition];
        let target = Target {
            before: partition.replicas.clone(),
            after: planned.replicas,
        };
        (partition.id(), target)
    });
    let uneven = plan.uneven.iter();
    Balance {
        targets: Targets(targets.collect()),
        brokers: plan.brokers,
        warnings: uneven
            .clone()
            .map(|it| explain::uneven(state, it))
            .collect(),
        lacks_space: uneven
            .clone()
            .any(|it| it.hindrance == Hindrance::DiskLimit),
        nothing_to_do: explain::nothing_to_do(plan.is_idle, tolerance_percent),
    }
}
