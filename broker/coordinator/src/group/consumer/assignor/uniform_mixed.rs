//! The `uniform` assignor for members that subscribe to different topics. Pure.
//!
//! Every member keeps what it has and still subscribes to. A partition without an owner goes to the
//! subscriber with the fewest partitions. Then partitions move, topic by topic, from the subscriber
//! with the most partitions to the one with the fewest, for as long as they differ by more than one.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};

use protocol::types::Uuid;

use crate::group::consumer::assignor::{Assignment, Group};

/// Each pass rebalances every topic and roughly halves the imbalance between overlapping
/// subscriptions. The last pass changes nothing.
const PASSES_MAX: usize = 16;

pub(super) fn assign<'a>(group: &Group<'a>) -> BTreeMap<&'a str, Assignment> {
    let mut builder = AssignmentBuilder::of(group);
    builder.assign_unowned(group);
    for _ in 0..PASSES_MAX {
        if !builder.balance() {
            break;
        }
    }
    let ids = group.members.keys().copied();
    ids.zip(builder.assignments).collect()
}

/// An assignment in progress. Members are identified by their index in member id order.
struct AssignmentBuilder {
    assignments: Vec<Assignment>,
    /// How many partitions each member has.
    loads: Vec<usize>,
    /// The partitions that have an owner.
    taken: BTreeSet<(Uuid, i32)>,
    /// The subscribers of each topic. Topics with few subscribers come first, because they leave
    /// the least choice.
    topics: Vec<(Uuid, Vec<usize>)>,
}

impl AssignmentBuilder {
    /// Starts with the partitions that each member may keep.
    fn of(group: &Group<'_>) -> Self {
        let mut subscribers: BTreeMap<Uuid, Vec<usize>> = BTreeMap::new();
        let mut taken: BTreeSet<(Uuid, i32)> = BTreeSet::new();
        let mut assignments = Vec::new();
        let mut loads = Vec::new();
        for (index, member) in group.members.values().enumerate() {
            for topic in &*member.topics {
                subscribers.entry(*topic).or_default().push(index);
            }
            let mut assignment = Assignment::new();
            for (topic, partition) in group.kept(member) {
                // Assignments inherited from classic members may overlap.
                if !taken.insert((topic, partition)) {
                    continue;
                }
                assignment.entry(topic).or_default().insert(partition);
            }
            loads.push(assignment.values().map(BTreeSet::len).sum());
            assignments.push(assignment);
        }
        let mut topics: Vec<_> = subscribers.into_iter().collect();
        topics.sort_by_key(|(topic, subscribers)| (subscribers.len(), *topic));
        Self {
            assignments,
            loads,
            taken,
            topics,
        }
    }

    fn assign_unowned(&mut self, group: &Group<'_>) {
        for (topic, subscribers) in &self.topics {
            let mut least: BinaryHeap<_> = subscribers
                .iter()
                .map(|member| Reverse((self.loads[*member], *member)))
                .collect();
            for partition in 0..group.partition_count(topic) {
                if self.taken.contains(&(*topic, partition)) {
                    continue;
                }
                let Some(Reverse((load, member))) = least.pop() else {
                    break;
                };
                let assignment = &mut self.assignments[member];
                assignment.entry(*topic).or_default().insert(partition);
                self.loads[member] = load + 1;
                least.push(Reverse((load + 1, member)));
            }
        }
    }

    /// Makes one balancing pass over the topics. Returns whether any partition moved.
    fn balance(&mut self) -> bool {
        let topics = std::mem::take(&mut self.topics);
        let mut moved = false;
        for (topic, subscribers) in &topics {
            moved |= self.balance_topic(*topic, subscribers);
        }
        self.topics = topics;
        moved
    }

    fn balance_topic(&mut self, topic: Uuid, subscribers: &[usize]) -> bool {
        let loads = || subscribers.iter().map(|member| self.loads[*member]);
        if loads().max() <= loads().min().map(|least| least + 1) {
            return false;
        }
        let mut by_load: BTreeSet<(usize, usize)> = subscribers
            .iter()
            .map(|member| (self.loads[*member], *member))
            .collect();
        let mut owners: BTreeSet<(usize, usize)> = by_load
            .iter()
            .filter(|(_, member)| self.assignments[*member].contains_key(&topic))
            .copied()
            .collect();
        let mut moved = false;
        while let (Some(least), Some(most)) = (by_load.first().copied(), owners.last().copied()) {
            let (least_load, receiver) = least;
            let (most_load, donor) = most;
            if least_load + 1 >= most_load {
                break;
            }
            let lighter = (least_load + 1, receiver);
            let heavier = (most_load - 1, donor);
            by_load.remove(&least);
            by_load.remove(&most);
            by_load.extend([lighter, heavier]);
            owners.remove(&least);
            owners.remove(&most);
            owners.insert(lighter);
            if self.move_one(topic, donor, receiver) {
                owners.insert(heavier);
            }
            moved = true;
        }
        moved
    }

    /// Moves the last partition of the topic. Returns whether `from` still has partitions of it.
    fn move_one(&mut self, topic: Uuid, from: usize, to: usize) -> bool {
        let Some(partitions) = self.assignments[from].get_mut(&topic) else {
            return false;
        };
        let Some(partition) = partitions.pop_last() else {
            return false;
        };
        let more = !partitions.is_empty();
        if !more {
            self.assignments[from].remove(&topic);
        }
        let receiver = self.assignments[to].entry(topic).or_default();
        receiver.insert(partition);
        self.loads[from] -= 1;
        self.loads[to] += 1;
        more
    }
}
