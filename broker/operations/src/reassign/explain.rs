//! Words what a plan cannot achieve, with one line for each cause. Pure.

use std::collections::BTreeMap;

use admin::text::{join, some_of};
use planner::{Cause, Obstacle, Unmet};

use super::plan::Blocked;
use crate::state::ClusterState;

pub fn unmet(state: &ClusterState, unmet: &[Unmet]) -> Vec<String> {
    let name = |topic: Option<usize>| {
        topic.map_or("all topics together", |index| {
            &state.partitions[index].topic
        })
    };
    let mut sharing_racks = Vec::new();
    let mut full_brokers = Vec::new();
    let mut uneven_replicas: BTreeMap<Cause, Vec<&str>> = BTreeMap::new();
    let mut uneven_leaders = Vec::new();
    for aim in unmet {
        match *aim {
            Unmet::SharedRack { partition } => {
                sharing_racks.push(state.partitions[partition].name());
            }
            Unmet::DiskLimit { broker } => full_brokers.push(broker),
            Unmet::Replicas { topic, cause } => {
                uneven_replicas.entry(cause).or_default().push(name(topic));
            }
            Unmet::Leaders { topic } => uneven_leaders.push(name(topic)),
        }
    }
    let mut lines = Vec::new();
    if !sharing_racks.is_empty() {
        lines.push(format!(
            "replicas of {} stay in one rack: the brokers of the other racks would exceed the disk limit",
            some_of(sharing_racks)
        ));
    }
    if !full_brokers.is_empty() {
        lines.push(format!(
            "the disk of broker {} stays above the disk limit: no other broker can take enough of its replicas",
            join(full_brokers, ", ")
        ));
    }
    for (cause, topics) in uneven_replicas {
        lines.push(format!(
            "the replicas of {} stay uneven: {}",
            some_of(topics),
            reason(cause)
        ));
    }
    if !uneven_leaders.is_empty() {
        lines.push(format!(
            "the preferred leaders of {} stay uneven: the brokers that lead least have no replica of a partition that may change",
            some_of(uneven_leaders)
        ));
    }
    lines
}

/// Whether more disk space, or a higher limit, would reach this aim.
pub(super) fn lacks_space(aim: &Unmet) -> bool {
    match aim {
        Unmet::SharedRack { .. } | Unmet::DiskLimit { .. } => true,
        Unmet::Replicas { cause, .. } => matches!(cause, Cause::DiskLimit { .. }),
        Unmet::Leaders { .. } => false,
    }
}

fn reason(cause: Cause) -> String {
    match cause {
        Cause::Fixed => {
            String::from("the partitions that could move are excluded or being reassigned")
        }
        Cause::Racks => String::from(
            "a partition would be in fewer racks; give every broker a rack, and every rack as many brokers",
        ),
        Cause::DiskLimit { broker } => format!("broker {broker} would exceed the disk limit"),
    }
}

/// Describes the first obstacle, with all partitions that have it.
pub fn blocked(blocked: &[Blocked]) -> Option<String> {
    let obstacle = blocked.first()?.obstacle;
    let same = blocked
        .iter()
        .filter(|blocked| blocked.obstacle == obstacle);
    let names = some_of(same.map(|blocked| &blocked.partition));
    Some(match obstacle {
        Obstacle::Brokers(factor) => format!(
            "too few brokers are available and not cordoned for {factor} replicas of {names}: add a broker"
        ),
        Obstacle::Racks(racks) => {
            format!("the available brokers cannot keep the {racks} racks of {names}")
        }
        Obstacle::DiskLimit => format!(
            "no broker in a suitable rack has room for {names}: add disk space, or raise --disk-limit"
        ),
    })
}
