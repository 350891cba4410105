//! Removes members that leave, time out, or are removed by an administrator. Pure.

use std::collections::{BTreeMap, BTreeSet};

use crate::group::consumer::group::ConsumerGroup;
use crate::group::consumer::member::Member;
use crate::group::consumer::records::ConsumerRecord;
use crate::group::consumer::step::{Context, Step, StepBuilder};
use crate::group::consumer::subscription::Preview;

/// Removes these members, releases their partitions and bumps the group epoch.
pub(crate) fn fence<R>(
    group: &ConsumerGroup,
    removed: &BTreeSet<&str>,
    context: Context<'_>,
    response: R,
) -> Step<R> {
    let mut builder = StepBuilder::new(group, context);
    if removed.is_empty() {
        return builder.finish(response);
    }
    for id in removed {
        builder
            .records
            .extend(ConsumerRecord::member_tombstones(id));
    }
    for text in orphaned_patterns(group, removed) {
        builder
            .records
            .push(ConsumerRecord::Pattern(text.to_owned(), None));
    }
    let preview = Preview {
        group,
        removed,
        updated: None,
    };
    let hash = preview.metadata_hash(context.image);
    let epoch = group.epoch().saturating_add(1);
    builder.records.push(ConsumerRecord::epoch(epoch, hash));
    if removed.len() == group.member_count() {
        // An empty group has nothing to assign. Without a time, its next assignment is not delayed.
        builder.records.push(ConsumerRecord::target_epoch(epoch, 0));
    }
    Step {
        removed: removed.iter().map(|id| (*id).to_owned()).collect(),
        ..builder.finish(response)
    }
}

/// Returns the patterns to which only these members subscribe.
fn orphaned_patterns<'g>(group: &'g ConsumerGroup, removed: &BTreeSet<&str>) -> Vec<&'g str> {
    let members = removed.iter().filter_map(|id| group.member(id));
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for text in members.filter_map(Member::pattern) {
        *counts.entry(text).or_default() += 1;
    }
    counts.retain(|text, count| group.pattern_count(text) == *count);
    counts.into_keys().collect()
}

/// Returns the tombstones of the group and all its records.
pub(crate) fn group_tombstones(group: &ConsumerGroup) -> Vec<ConsumerRecord> {
    let ids = || group.members().map(|member| member.id.clone());
    let mut records: Vec<_> = ids().map(|id| ConsumerRecord::Current(id, None)).collect();
    records.extend(ids().map(|id| ConsumerRecord::Target(id, None)));
    records.push(ConsumerRecord::TargetEpoch(None));
    records.extend(ids().map(|id| ConsumerRecord::Member(id, None)));
    let patterns = group.resolved_patterns();
    records.extend(patterns.map(|(text, _)| ConsumerRecord::Pattern(text.clone(), None)));
    if group.has_partitions_record() {
        records.push(ConsumerRecord::PartitionsEnd);
    }
    records.push(ConsumerRecord::Group(None));
    records
}
