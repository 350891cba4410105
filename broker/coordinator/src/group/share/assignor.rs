//! The `simple` assignor: every member gets a partition, every partition gets a member, and as few
//! partitions as possible move. Pure.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::iter::repeat_n;

use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

use super::Partitions;

pub(super) struct Subscriber {
    pub(super) topics: BTreeSet<Uuid>,
    /// Its current target assignment.
    pub(super) before: Partitions,
}

/// Returns the assignments in member order. Topics with the same subscribers are balanced together.
pub(super) fn assign(members: &[Subscriber], ready: &Partitions) -> Vec<Partitions> {
    let mut subscribers: BTreeMap<Uuid, Vec<usize>> = BTreeMap::new();
    for (member_index, member) in members.iter().enumerate() {
        for topic in &member.topics {
            subscribers.entry(*topic).or_default().push(member_index);
        }
    }
    let mut pools: BTreeMap<Vec<usize>, Vec<PartitionId>> = BTreeMap::new();
    for (topic, subscribers) in subscribers {
        pools
            .entry(subscribers)
            .or_default()
            .extend(ready.range(PartitionId::new(topic, 0)..=PartitionId::new(topic, i32::MAX)));
    }
    let mut assigned = vec![Partitions::new(); members.len()];
    for (mut subscribers, pool) in pools.into_iter().filter(|(_, pool)| !pool.is_empty()) {
        // Each partition has this many slots, so that there is a slot for every member.
        let sharing = subscribers.len().div_ceil(pool.len());
        let slots = sharing * pool.len();
        let each = slots / subscribers.len();
        let extra = slots % subscribers.len();
        let mut open: BTreeMap<PartitionId, usize> =
            pool.into_iter().map(|id| (id, sharing)).collect();
        let mut vacancies = Vec::new();
        subscribers.sort_by_key(|member_index| Reverse(members[*member_index].before.len()));
        for (rank, member_index) in subscribers.into_iter().enumerate() {
            let mut room = each + usize::from(rank < extra);
            for id in &members[member_index].before {
                if let Some(left @ 1..) = open.get_mut(id).filter(|_| room > 0) {
                    *left -= 1;
                    room -= 1;
                    assigned[member_index].insert(*id);
                }
            }
            vacancies.extend((0..room).map(|round| (round, member_index)));
        }
        // Deal the remaining slots in rounds, so that those of one partition go to different members.
        vacancies.sort_unstable();
        let remaining = open.into_iter().flat_map(|(id, left)| repeat_n(id, left));
        for ((_, member_index), id) in vacancies.into_iter().zip(remaining) {
            assigned[member_index].insert(id);
        }
    }
    assigned
}
