//! Schedules the resolution of a group's regular expressions, and applies the result. Pure.
//!
//! Matching a pattern against many topics takes too long for a heartbeat. A heartbeat therefore
//! only schedules it. The patterns are matched in the background and the result is a separate step,
//! as in Kafka: a member with a new pattern gets its partitions in a later heartbeat. A group's
//! patterns are resolved together, so that it rebalances once, unless they match so many topics
//! that several steps are needed.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use config::pattern::Pattern;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;

use crate::group::common::member_timers::TimerChange;
use crate::group::common::metadata_hash::hash_topics;
use crate::group::consumer::group::ConsumerGroup;
use crate::group::consumer::matched::Resolved;
use crate::group::consumer::member::Member;
use crate::group::consumer::records::ConsumerRecord;
use crate::group::consumer::step::{Context, Step, StepBuilder};
use crate::group::consumer::subscription::Preview;

/// The minimum interval between two resolutions for one group.
const INTERVAL_MS_MIN: i64 = 10_000;

/// How a heartbeat changed the member's pattern.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PatternChange {
    None,
    /// The member has a new pattern that is not resolved yet.
    Unresolved,
    /// The member has a new pattern that is already resolved, or has dropped its pattern.
    Resolved,
}

/// Applies a change of the member's pattern, and schedules a resolution if one is due.
///
/// # Errors
/// The pattern is new and invalid.
pub(super) fn on_heartbeat(
    builder: &mut StepBuilder<'_>,
    preview: Preview<'_>,
    before: Option<&str>,
    member: &Member,
) -> Result<PatternChange, ApiError> {
    let group = builder.group;
    let after = member.pattern();
    let mut is_new = false;
    let change = if before == after {
        PatternChange::None
    } else {
        if let Some(dropped) = before.filter(|text| group.pattern_count(text) == 1) {
            let tombstone = ConsumerRecord::Pattern(dropped.to_owned(), None);
            builder.records.push(tombstone);
        }
        is_new = after.is_some_and(|text| group.pattern_count(text) == 0);
        match after {
            Some(text) if is_new => {
                Pattern::compile(text).map_err(|invalid| {
                    let message = format!("SubscribedTopicRegex {invalid}");
                    ApiError::new(ErrorCode::InvalidRegularExpression, message)
                })?;
                PatternChange::Unresolved
            }
            Some(text) if group.resolved(text).is_none() => PatternChange::Unresolved,
            Some(_) | None => PatternChange::Resolved,
        }
    };
    let patterns = preview.patterns();
    if !patterns.is_empty() && (is_new || !group.pattern_counts().is_empty()) {
        schedule(builder, &patterns, is_new);
    }
    Ok(change)
}

/// Requests a resolution if one is due.
fn schedule(builder: &mut StepBuilder<'_>, patterns: &BTreeSet<&str>, is_new: bool) {
    let context = builder.context;
    let (resolved_with, resolved_at) = last_resolved(builder.group);
    let age = resolved_at.map(|at| context.now.wall_ms.saturating_sub(at));
    // A negative age means that the clock was set back, and does not delay the resolution.
    let is_too_soon = age.is_some_and(|age| (0..=INTERVAL_MS_MIN).contains(&age));
    let is_first_pattern = is_new && patterns.len() == 1;
    if is_too_soon && !is_first_pattern {
        return;
    }
    let image_offset = context.image.applied.offset;
    let at = resolved_at.unwrap_or(i64::MIN);
    let is_old = context.now.wall_ms > at.saturating_add(context.settings.pattern_refresh_ms);
    let is_missing = patterns
        .iter()
        .any(|text| builder.group.resolved(text).is_none());
    let all = is_old || resolved_with < image_offset;
    if is_new || is_missing || all {
        // Patterns that were already resolved with this image are skipped.
        let due = |text: &&&str| all || builder.group.resolved(text).is_none();
        let due = patterns.iter().filter(due).map(|text| (*text).to_owned());
        builder.resolve = due.collect();
        builder.timers.push(TimerChange::Resolved {
            image_offset,
            at_ms: context.now.wall_ms,
        });
    }
}

/// Returns the image offset and the time of the last resolution, if there was one.
fn last_resolved(group: &ConsumerGroup) -> (i64, Option<i64>) {
    if let Some((image_offset, at_ms)) = group.timers.resolved() {
        return (image_offset, Some(at_ms));
    }
    let known = || group.resolved_patterns().map(|(_, resolved)| resolved);
    let oldest = known().map(|resolved| resolved.version).min().unwrap_or(-1);
    (oldest, known().map(|resolved| resolved.timestamp_ms).max())
}

/// Whether a member with this pattern has partitions, which may be those of its previous pattern.
fn has_targets(group: &ConsumerGroup, text: &str) -> bool {
    let mut subscribers = group
        .members()
        .filter(|member| member.pattern() == Some(text));
    subscribers.any(|member| !group.target(&member.id).is_empty())
}

/// Applies the result of a resolution. The topic names must be sorted.
pub(crate) fn resolved(
    group: &ConsumerGroup,
    topics: BTreeMap<String, Vec<String>>,
    context: Context<'_>,
) -> Step<()> {
    let mut builder = StepBuilder::new(group, context);
    // The last member with a pattern may have left in the meantime.
    let topics: BTreeMap<_, _> = topics
        .into_iter()
        .filter(|(text, _)| group.pattern_count(text) > 0)
        .collect();
    // A pattern added in the meantime is still unresolved. One resolved earlier remains valid.
    let renewed: Vec<&str> = topics.keys().map(String::as_str).collect();
    let mut names: BTreeSet<&str> = group.topic_counts().into_keys().collect();
    names.extend(group.matched().topics_without(&renewed));
    names.extend(topics.values().flatten().map(String::as_str));
    let hash = hash_topics(names.into_iter(), context.image);
    let mut bumps_epoch = hash != group.metadata_hash();
    for (text, topics) in topics {
        let known = group.resolved(&text);
        let changed = known.is_none_or(|known| {
            let known = known.topics.iter().map(Rc::as_ref);
            !known.eq(topics.iter().map(String::as_str))
        });
        let is_without_effect = known.is_none() && topics.is_empty() && !has_targets(group, &text);
        bumps_epoch |= changed && !is_without_effect;
        let refresh_ms = context.settings.pattern_refresh_ms;
        let is_recent =
            |known: &Resolved| context.now.wall_ms < known.timestamp_ms.saturating_add(refresh_ms);
        if changed || !known.is_some_and(is_recent) {
            let when = (context.image.applied.offset, context.now.wall_ms);
            let record = ConsumerRecord::pattern(&text, topics, when);
            builder.records.push(record);
        }
    }
    if bumps_epoch {
        let epoch = group.epoch().saturating_add(1);
        builder.records.push(ConsumerRecord::epoch(epoch, hash));
    }
    builder.finish(())
}
