//! Checks moves that were planned earlier against the brokers as they are now. Pure.

use crate::layout::Layout;
use crate::{Broker, Move, Obstacle, Partition, Plan, Status};

/// A move is blocked if a new replica's broker is no longer open, or has no room beside the moves before it. The moves of
/// fixed partitions are left out.
pub fn check_moves(brokers: &[Broker], partitions: &[Partition], moves: &[Move]) -> Plan {
    let mut layout = Layout::new(brokers, partitions);
    let mut blocked = Vec::new();
    for chosen in moves {
        if layout.partitions[chosen.partition].is_fixed {
            continue;
        }
        let before = &partitions[chosen.partition].replicas;
        let mut added = chosen.replicas.iter().filter(|id| !before.contains(id));
        match added.find_map(|id| obstacle(&layout, chosen.partition, *id)) {
            Some(obstacle) => blocked.push((chosen.partition, obstacle)),
            None => layout.assign(chosen.partition, layout.indexes_of(&chosen.replicas)),
        }
    }
    Plan {
        moves: layout.moves(),
        blocked,
        unmet: Vec::new(),
    }
}

fn obstacle(layout: &Layout, partition: usize, id: i32) -> Option<Obstacle> {
    match layout.indexes_of(&[id]).first() {
        Some(&broker) if layout.brokers[broker].status == Status::Open => {
            (!layout.has_room(broker, partition)).then_some(Obstacle::DiskLimit)
        }
        Some(_) | None => {
            let factor = layout.partitions[partition].replicas.len();
            Some(Obstacle::Brokers(factor))
        }
    }
}
