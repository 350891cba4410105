//! Computes the target assignment for the group's next epoch. Pure.

use std::collections::{BTreeMap, BTreeSet};

use config::consumer_groups::Assignor;

use crate::group::consumer::assignor::{Assignment, Group, Subscriber, assign};
use crate::group::consumer::group::ConsumerGroup;
use crate::group::consumer::records::ConsumerRecord;
use crate::group::consumer::step::Context;
use crate::group::consumer::subscription::{Preview, TopicIds};

/// Returns the target assignment of every member, with the pending changes applied.
pub(super) fn next<'a>(
    preview: Preview<'a>,
    context: Context<'_>,
) -> BTreeMap<&'a str, Assignment> {
    let mut topics = TopicIds::default();
    let mut group = Group::default();
    for member in preview.members() {
        let topics = topics.of(member, preview.group, context.image);
        for id in &*topics {
            if let Some(topic) = context.image.topic_by_id(*id) {
                group.partition_counts.insert(*id, topic.partition_count());
            }
        }
        let subscriber = Subscriber {
            instance_id: member.instance_id.as_deref(),
            topics,
            current: preview.group.target_of(member),
        };
        group.members.insert(&member.id, subscriber);
    }
    assign(assignor(preview, context), group)
}

/// Whether the pending changes select another assignor.
pub(super) fn changes_assignor(preview: Preview<'_>, context: Context<'_>) -> bool {
    let unchanged = Preview {
        group: preview.group,
        removed: &BTreeSet::new(),
        updated: None,
    };
    assignor(preview, context) != assignor(unchanged, context)
}

fn assignor(preview: Preview<'_>, context: Context<'_>) -> Assignor {
    let offered = &context.settings.assignors;
    ConsumerGroup::preferred_assignor(preview.members())
        .filter(|assignor| offered.contains(assignor))
        .or_else(|| offered.first().copied())
        .unwrap_or(Assignor::Uniform)
}

/// Returns a record for each member whose target assignment has changed.
pub(super) fn changes<'a>(
    group: &'a ConsumerGroup,
    next: &'a BTreeMap<&str, Assignment>,
) -> impl Iterator<Item = ConsumerRecord> + 'a {
    next.iter()
        .filter(|(member, assignment)| group.recorded_target(member) != Some(assignment))
        .map(|(member, assignment)| ConsumerRecord::target(member, assignment))
}
