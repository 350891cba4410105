//! Names the aims of balancing that a plan does not reach, with their causes. Pure.

use crate::layout::{Layout, Role, Scope};
use crate::repair::better_racks;

/// In `Replicas` and `Leaders`, `topic` is `None` for the totals of all topics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unmet {
    /// This partition has replicas in one rack, because no broker of another has room.
    SharedRack { partition: usize },
    /// This broker's disk stays above its limit.
    DiskLimit { broker: i32 },
    /// The brokers' numbers of replicas stay more than one apart.
    Replicas { topic: Option<usize>, cause: Cause },
    /// The brokers' numbers of preferred leaders stay more than one apart, whatever the order of the replicas.
    Leaders { topic: Option<usize> },
}

/// Why no replica moves to the broker with the fewest. If several apply, the last of these is named.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// The partitions that could move are fixed.
    Fixed,
    /// A partition would have more replicas in one rack.
    Racks,
    /// The disk of this broker would be above its limit.
    DiskLimit { broker: i32 },
}

/// Topics of which all partitions are fixed are left out.
pub(crate) fn find(layout: &Layout) -> Vec<Unmet> {
    let mut unmet = Vec::new();
    for partition in 0..layout.partitions.len() {
        if !better_racks(layout, partition).is_empty() {
            unmet.push(Unmet::SharedRack { partition });
        }
    }
    for broker in layout.sources() {
        if layout.excess(broker) > 0 {
            let broker = layout.brokers[broker].id;
            unmet.push(Unmet::DiskLimit { broker });
        }
    }
    let topics = layout.topics.iter().enumerate();
    let scopes = topics.map(|(index, topic)| (Scope::Topic(index), Some(topic.key)));
    for (scope, topic) in scopes.chain([(Scope::Cluster, None)]) {
        let mut partitions = layout.partitions[layout.partitions_in(scope)].iter();
        if partitions.all(|planned| planned.is_fixed) {
            continue;
        }
        if let Some(cause) = why_uneven(layout, scope) {
            unmet.push(Unmet::Replicas { topic, cause });
        }
        if layout.uneven_counts(Role::Leader, scope).is_some() {
            unmet.push(Unmet::Leaders { topic });
        }
    }
    unmet
}

fn why_uneven(layout: &Layout, scope: Scope) -> Option<Cause> {
    let counts = layout.uneven_counts(Role::Replica, scope)?;
    let targets = layout.targets(Role::Replica);
    let to = targets.min_by_key(|broker| counts[*broker])?;
    let cause = |partition: usize| {
        let planned = &layout.partitions[partition];
        if planned.is_fixed || planned.replicas.contains(&to) {
            return None;
        }
        let has_surplus =
            |from: &usize| layout.is_available(*from) && counts[*from] >= counts[to] + 2;
        let sources = planned.replicas.iter().copied().filter(has_surplus);
        let keeps_racks = sources.map(|from| layout.keeps_racks(partition, from, to));
        if keeps_racks.max()? {
            let broker = layout.brokers[to].id;
            (!layout.has_room(to, partition)).then_some(Cause::DiskLimit { broker })
        } else {
            Some(Cause::Racks)
        }
    };
    let causes = layout.partitions_in(scope).filter_map(cause);
    Some(causes.max().unwrap_or(Cause::Fixed))
}
