//! Server-side assignors, which distribute partitions among the members of a group. Pure.
//!
//! An assignor receives the members with their subscribed topics and current targets, and returns
//! their next targets. Reconciliation then moves the partitions.

mod range;
mod uniform;
mod uniform_mixed;

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use config::consumer_groups::Assignor;
use protocol::types::Uuid;

/// The partitions of one member, by topic. No topic has an empty set.
pub(crate) type Assignment = BTreeMap<Uuid, BTreeSet<i32>>;

/// Computes the target assignment. The result has every member, even those without partitions.
pub(crate) fn assign<'a>(
    assignor: Assignor,
    mut group: Group<'a>,
) -> BTreeMap<&'a str, Assignment> {
    // Set aside members without topics, such as those with unresolved patterns. The others then
    // often have the same subscription.
    let members = std::mem::take(&mut group.members).into_iter();
    let (idle, members): (BTreeMap<_, _>, BTreeMap<_, _>) =
        members.partition(|(_, member)| member.topics.is_empty());
    group.members = members;
    let mut assigned = assign_subscribers(assignor, &group);
    assigned.extend(idle.into_keys().map(|id| (id, Assignment::new())));
    assigned
}

fn assign_subscribers<'a>(assignor: Assignor, group: &Group<'a>) -> BTreeMap<&'a str, Assignment> {
    match assignor {
        Assignor::Uniform if group.is_homogeneous() => uniform::assign(group),
        Assignor::Uniform => uniform_mixed::assign(group),
        Assignor::Range => range::assign(group),
    }
}

/// The assignor's view of a group.
#[derive(Debug, Default)]
pub(crate) struct Group<'a> {
    pub(crate) members: BTreeMap<&'a str, Subscriber<'a>>,
    /// The partition count of each subscribed topic.
    pub(crate) partition_counts: BTreeMap<Uuid, i32>,
}

/// The assignor's view of a member.
#[derive(Clone, Debug)]
pub(crate) struct Subscriber<'a> {
    pub(crate) instance_id: Option<&'a str>,
    /// The existing topics that it subscribes to. Members with the same subscription share the set.
    pub(crate) topics: Rc<BTreeSet<Uuid>>,
    /// Its current target assignment. No two members have the same partition.
    pub(crate) current: &'a Assignment,
}

impl Group<'_> {
    /// Whether all members subscribe to the same topics.
    fn is_homogeneous(&self) -> bool {
        let mut all = self.members.values().map(|member| &member.topics);
        all.next()
            .is_none_or(|first| all.all(|topics| Rc::ptr_eq(first, topics) || first == topics))
    }

    fn partition_count(&self, topic: &Uuid) -> i32 {
        self.partition_counts.get(topic).copied().unwrap_or(0)
    }

    /// The partitions that a member has and may keep, in order.
    fn kept<'g>(&'g self, member: &'g Subscriber<'_>) -> impl Iterator<Item = (Uuid, i32)> + 'g {
        member
            .current
            .iter()
            .filter(|(topic, _)| member.topics.contains(topic))
            .flat_map(|(topic, partitions)| {
                let count = self.partition_count(topic);
                let existing = partitions.range(0..count.max(0));
                existing.map(|partition| (*topic, *partition))
            })
    }
}
