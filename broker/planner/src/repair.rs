//! The moves that balancing makes before it looks at counts: into unused racks, and off full disks. Pure.

use std::cmp::Reverse;

use crate::layout::{Layout, Role};

/// Moves replicas that share a rack to a rack that has fewer of their partition.
pub(crate) fn spread_over_racks(layout: &mut Layout) {
    for partition in 0..layout.partitions.len() {
        loop {
            let with_room = better_racks(layout, partition)
                .into_iter()
                .filter(|(_, to)| layout.has_room(*to, partition));
            let best = with_room.min_by_key(|&(from, to)| {
                let load_of_source = Reverse(layout.load(from, partition));
                (target_rank(layout, partition, from, to), load_of_source)
            });
            let Some((from, to)) = best else {
                break;
            };
            layout.transfer(Role::Replica, partition, from, to);
        }
    }
}

/// The moves, as source and target, that would spread a partition better over racks. Disks are not considered.
pub(crate) fn better_racks(layout: &Layout, partition: usize) -> Vec<(usize, usize)> {
    let planned = &layout.partitions[partition];
    let mut moves = Vec::new();
    for &from in &planned.replicas {
        let mates = |broker| layout.rack_mates(broker, &planned.replicas, Some(from));
        let has_rack = layout.brokers[from].rack.is_some();
        if planned.is_fixed || !has_rack || !layout.is_available(from) {
            continue;
        }
        let mates_now = mates(from);
        if mates_now > 0 {
            let targets = layout.targets(Role::Replica);
            let better =
                targets.filter(|to| mates(*to) < mates_now && !planned.replicas.contains(to));
            moves.extend(better.map(|to| (from, to)));
        }
    }
    moves
}

/// Moves replicas off every disk that is above its limit.
pub(crate) fn relieve_disks(layout: &mut Layout) {
    let mut full: Vec<usize> = layout.sources().collect();
    full.retain(|broker| layout.excess(*broker) > 0);
    for broker in full {
        relieve(layout, broker);
    }
}

/// Takes the smallest replica that frees enough, or else the largest one, until the disk is within its limit.
fn relieve(layout: &mut Layout, from: usize) {
    let mut by_size: Vec<(u64, usize)> = Vec::new();
    for (partition, planned) in layout.partitions.iter().enumerate() {
        if !planned.is_fixed && planned.bytes > 0 && planned.replicas.contains(&from) {
            by_size.push((planned.bytes, partition));
        }
    }
    by_size.sort_unstable();
    while layout.excess(from) > 0 && !by_size.is_empty() {
        let excess = layout.excess(from);
        let too_small = by_size.partition_point(|(bytes, _)| u128::from(*bytes) < excess);
        let (_, partition) = by_size.remove(too_small.min(by_size.len() - 1));
        let targets = layout.targets(Role::Replica).filter(|to| {
            !layout.partitions[partition].replicas.contains(to)
                && layout.keeps_racks(partition, from, *to)
                && layout.has_room(*to, partition)
        });
        let best = targets.min_by_key(|to| target_rank(layout, partition, from, *to));
        if let Some(to) = best {
            layout.transfer(Role::Replica, partition, from, to);
        }
    }
}

fn target_rank(layout: &Layout, partition: usize, from: usize, to: usize) -> (usize, [usize; 4]) {
    let replicas = &layout.partitions[partition].replicas;
    let mates = layout.rack_mates(to, replicas, Some(from));
    (mates, layout.load(to, partition))
}
