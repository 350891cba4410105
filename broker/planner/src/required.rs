//! The changes that a goal prescribes: replicas that must leave their broker, and new replication factors. Pure.
//!
//! A new replica goes to the rack with the fewest replicas of its partition, and there to the broker with the fewest
//! replicas of its topic, and then of all topics. The other replicas keep their positions.

use std::collections::BTreeSet;

use crate::layout::{Layout, Role, Scope};
use crate::{Goal, Obstacle};

/// Replaces the replicas on brokers that the goal does not allow. Returns the partitions for which that fails.
pub(crate) fn evacuate(layout: &mut Layout, goal: &Goal) -> Vec<(usize, Obstacle)> {
    let is_allowed = |broker: &usize| goal.allows(layout.brokers[*broker].id);
    let targets: Vec<usize> = layout.targets(Role::Replica).filter(is_allowed).collect();
    let mut blocked = Vec::new();
    for partition in 0..layout.partitions.len() {
        let planned = &layout.partitions[partition];
        let mut ids = planned
            .replicas
            .iter()
            .map(|broker| layout.brokers[*broker].id);
        if planned.is_fixed || ids.all(|id| goal.allows(id)) {
            continue;
        }
        match replacement(layout, goal, &targets, partition) {
            Ok(replicas) => layout.assign(partition, replicas),
            Err(obstacle) => blocked.push((partition, obstacle)),
        }
    }
    blocked
}

fn replacement(
    layout: &Layout,
    goal: &Goal,
    targets: &[usize],
    partition: usize,
) -> Result<Vec<usize>, Obstacle> {
    let before = &layout.partitions[partition].replicas;
    let stays = |broker: &usize| goal.allows(layout.brokers[*broker].id);
    let mut chosen: Vec<usize> = before.iter().copied().filter(stays).collect();
    let staying = chosen.len();
    fill(layout, targets, partition, &mut chosen, before.len())?;
    check(layout, goal, before, &chosen)?;

    let mut added = chosen.split_off(staying);
    if !stays(&before[0]) {
        put_leader_first(layout, partition, targets.len(), &mut added);
    }
    let mut successors = added.into_iter();
    let keep_or_replace = |broker: &usize| {
        if stays(broker) {
            Some(*broker)
        } else {
            successors.next()
        }
    };
    Ok(before.iter().filter_map(keep_or_replace).collect())
}

/// Adds targets to `chosen` until it has `factor` brokers or none is left. A full disk is no reason for a worse rack.
fn fill(
    layout: &Layout,
    targets: &[usize],
    partition: usize,
    chosen: &mut Vec<usize>,
    factor: usize,
) -> Result<(), Obstacle> {
    while chosen.len() < factor {
        let candidates = targets.iter().copied();
        let candidates = candidates.filter(|broker| !chosen.contains(broker));
        let best = candidates.min_by_key(|&broker| {
            let mates = layout.rack_mates(broker, chosen, None);
            let is_full = !layout.has_room(broker, partition);
            (mates, is_full, layout.load(broker, partition))
        });
        match best {
            Some(broker) if layout.has_room(broker, partition) => chosen.push(broker),
            Some(_) => return Err(Obstacle::DiskLimit),
            None => break,
        }
    }
    Ok(())
}

/// The successor of a preferred leader is the new replica whose broker leads least. The order of the followers varies,
/// so that the partitions of a failed leader go to several brokers.
fn put_leader_first(layout: &Layout, partition: usize, target_count: usize, added: &mut [usize]) {
    let topic = layout.partitions[partition].topic;
    added.sort_by_key(|broker| {
        [Scope::Topic(topic), Scope::Cluster]
            .map(|scope| layout.count(Role::Leader, scope, *broker))
    });
    if let [_, followers @ ..] = added
        && !followers.is_empty()
    {
        followers.sort_unstable();
        let turn = (partition - layout.topics[topic].partitions.start) / target_count;
        followers.rotate_left(turn % followers.len());
    }
}

fn check(layout: &Layout, goal: &Goal, before: &[usize], after: &[usize]) -> Result<(), Obstacle> {
    let may_shrink = matches!(goal, Goal::Drain { may_shrink, .. } if *may_shrink);
    if after.is_empty() || (after.len() < before.len() && !may_shrink) {
        return Err(Obstacle::Brokers(before.len()));
    }
    let keeps_racks = matches!(goal, Goal::MoveTo { may_lose_racks, .. } if !may_lose_racks);
    if keeps_racks && rack_count(layout, after) < rack_count(layout, before) {
        return Err(Obstacle::Racks(rack_count(layout, before)));
    }
    Ok(())
}

/// Brokers without a rack may be anywhere, so they add none.
fn rack_count(layout: &Layout, replicas: &[usize]) -> usize {
    let racks = replicas
        .iter()
        .filter_map(|broker| layout.brokers[*broker].rack);
    racks.collect::<BTreeSet<_>>().len().max(1)
}

/// Adds or drops replicas until each partition has `factor`. Returns the partitions for which that fails.
///
/// Afterwards all partitions are fixed but those that changed and are fully in sync, whose choice may still be improved.
pub(crate) fn resize(layout: &mut Layout, factor: usize) -> Vec<(usize, Obstacle)> {
    let targets: Vec<usize> = layout.targets(Role::Replica).collect();
    let mut blocked = Vec::new();
    for partition in 0..layout.partitions.len() {
        let planned = &layout.partitions[partition];
        if !planned.is_fixed && planned.replicas.len() != factor {
            match resized(layout, &targets, partition, factor) {
                Ok(replicas) => layout.assign(partition, replicas),
                Err(obstacle) => blocked.push((partition, obstacle)),
            }
        }
        let planned = &mut layout.partitions[partition];
        planned.is_fixed = planned.replicas == planned.original || !planned.lagging.is_empty();
    }
    blocked
}

fn resized(
    layout: &Layout,
    targets: &[usize],
    partition: usize,
    factor: usize,
) -> Result<Vec<usize>, Obstacle> {
    let planned = &layout.partitions[partition];
    let mut chosen = planned.replicas.clone();
    fill(layout, targets, partition, &mut chosen, factor)?;
    while chosen.len() > factor {
        let least_useful = chosen.iter().copied().max_by_key(|&broker| {
            let is_behind = planned.lagging.contains(&broker) || !layout.is_available(broker);
            let mates = layout.rack_mates(broker, &chosen, Some(broker));
            let is_follower = broker != planned.original[0];
            (
                is_behind,
                mates,
                is_follower,
                layout.load(broker, partition),
            )
        });
        chosen.retain(|broker| Some(*broker) != least_useful);
    }
    if chosen.is_empty() || chosen.len() < factor {
        return Err(Obstacle::Brokers(factor));
    }
    Ok(chosen)
}
