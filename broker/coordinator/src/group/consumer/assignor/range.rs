//! The `range` assignor, which splits each topic into one range per subscriber. Pure.
//!
//! Static members come first, sorted by instance id, so that a restart which changes member ids
//! does not move partitions. If all members subscribe to the same topics and these have the same
//! partition count, partitions with the same index go to the same member.

use std::collections::BTreeMap;

use protocol::types::Uuid;

use crate::group::consumer::assignor::{Assignment, Group, Subscriber};

/// The progress of splitting one topic into ranges.
struct RangeSplit {
    partitions: i32,
    /// The number of subscribers that have no range yet.
    left: i32,
    /// The first unassigned partition.
    next: i32,
}

impl RangeSplit {
    /// Returns the next range: an equal share, plus one for the first subscribers if the partitions
    /// do not divide evenly. The remaining shares never differ by more than one.
    fn take(&mut self) -> std::ops::Range<i32> {
        let remaining = self.partitions - self.next;
        let share = remaining / self.left + i32::from(remaining % self.left > 0);
        let start = self.next;
        self.next += share;
        self.left -= 1;
        start..self.next
    }
}

pub(super) fn assign<'a>(group: &Group<'a>) -> BTreeMap<&'a str, Assignment> {
    let mut splits: BTreeMap<Uuid, RangeSplit> = BTreeMap::new();
    for topic in group.members.values().flat_map(|member| &*member.topics) {
        let split = splits.entry(*topic).or_insert_with(|| RangeSplit {
            partitions: group.partition_count(topic),
            left: 0,
            next: 0,
        });
        split.left += 1;
    }
    let mut assigned = BTreeMap::new();
    for (id, member) in in_order(group) {
        let mut assignment = Assignment::new();
        for topic in &*member.topics {
            let Some(split) = splits.get_mut(topic) else {
                continue;
            };
            let range = split.take();
            if !range.is_empty() {
                assignment.insert(*topic, range.collect());
            }
        }
        assigned.insert(id, assignment);
    }
    assigned
}

/// Static members by instance id, then the others by member id.
fn in_order<'g, 'a>(group: &'g Group<'a>) -> Vec<(&'a str, &'g Subscriber<'a>)> {
    let mut members: Vec<_> = group
        .members
        .iter()
        .map(|(id, member)| (*id, member))
        .collect();
    members.sort_by_key(|(id, member)| (member.instance_id.is_none(), member.instance_id, *id));
    members
}
