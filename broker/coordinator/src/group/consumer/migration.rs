//! Online migration between the group protocols. A classic group is upgraded when a member of the
//! consumer protocol joins, and a consumer group is downgraded when the last such member leaves
//! or is replaced. Pure.

use std::collections::BTreeSet;

use protocol::api_error::ApiError;
use protocol::codec::DecodeError;
use protocol::error_code::ErrorCode;

use crate::group::classic::{ClassicGroup, MigratedMember, Protocol};
use crate::group::common::member_timers::{Timer, TimerChange};
use crate::group::consumer::assignor::Assignment;
use crate::group::consumer::embedded;
use crate::group::consumer::group::ConsumerGroup;
use crate::group::consumer::member::{ClassicMember, Member, MemberState};
use crate::group::consumer::records::ConsumerRecord;
use crate::group::consumer::step::{Context, Step};
use crate::group::consumer::subscription::Preview;

/// Converts a non-empty classic group, and returns the consumer group with its records. Each member
/// keeps its assignment, and the generation becomes the epoch.
///
/// # Errors
/// `GROUP_ID_NOT_FOUND` if the group cannot be upgraded.
pub(crate) fn upgraded(
    group_id: &str,
    classic: &ClassicGroup,
    context: Context<'_>,
) -> Result<(ConsumerGroup, Vec<ConsumerRecord>), ApiError> {
    let cannot_upgrade = |cause: &str| {
        let message =
            format!("Cannot upgrade classic group {group_id} to consumer group because {cause}.");
        ApiError::new(ErrorCode::GroupIdNotFound, message)
    };
    if !context.settings.migration.upgrade {
        return Err(cannot_upgrade("online upgrade is disabled"));
    }
    if !classic.has_consumer_protocol_type() {
        return Err(cannot_upgrade(
            "the group does not use the consumer embedded protocol",
        ));
    }
    if classic.member_count() > context.settings.members_max {
        return Err(cannot_upgrade(
            "the group size exceeds the consumer group maximum size",
        ));
    }
    let epoch = classic.generation();
    let migrated_members = classic.migrated_members();
    let has_user_data = |member: &MigratedMember| embedded::has_user_data(&member.assignment);
    if migrated_members.iter().any(has_user_data) {
        return Err(cannot_upgrade(
            "an unsupported custom assignor is in use. Please refer to the documentation or switch \
             to a default assignor before re-attempting the upgrade",
        ));
    }
    let members: Result<Vec<Member>, DecodeError> = migrated_members
        .into_iter()
        .map(|migrated| member_of(migrated, epoch, context))
        .collect();
    let members =
        members.map_err(|_| cannot_upgrade("the embedded consumer protocol is malformed"))?;
    Ok(group_of(&members, epoch, context))
}

fn member_of(
    migrated: MigratedMember,
    epoch: i32,
    context: Context<'_>,
) -> Result<Member, DecodeError> {
    let mut member = Member::new(&migrated.id);
    if let Some(first) = migrated.protocols.first() {
        let subscription = embedded::subscription(&first.metadata)?;
        member.topic_names = subscription.topics.into_iter().collect();
        member.rack_id = subscription.rack_id;
    }
    member.assigned = embedded::assigned(&migrated.assignment, epoch, context.image)?;
    member.instance_id = migrated.instance_id;
    member.client_id = migrated.client_id;
    member.client_host = migrated.client_host;
    member.rebalance_timeout_ms = migrated.rebalance_timeout_ms;
    let protocols = migrated.protocols.into_iter();
    member.classic = Some(ClassicMember {
        session_timeout_ms: migrated.session_timeout_ms,
        protocols: protocols
            .map(|protocol| (protocol.name, protocol.metadata))
            .collect(),
    });
    member.epoch = epoch;
    member.previous_epoch = epoch;
    Ok(member)
}

fn group_of(
    members: &[Member],
    epoch: i32,
    context: Context<'_>,
) -> (ConsumerGroup, Vec<ConsumerRecord>) {
    let mut records: Vec<_> = members.iter().map(ConsumerRecord::member).collect();
    let mut taken = BTreeSet::new();
    for member in members {
        // A custom client-side assignor may assign a partition twice. The first member keeps it.
        let mut member = member.clone();
        for (topic, partitions) in &mut member.assigned {
            partitions.retain(|partition, _| taken.insert((*topic, *partition)));
        }
        member
            .assigned
            .retain(|_, partitions| !partitions.is_empty());
        let target: Assignment = member
            .assigned
            .iter()
            .map(|(topic, partitions)| (*topic, partitions.keys().copied().collect()))
            .collect();
        records.push(ConsumerRecord::target(&member.id, &target));
        records.push(ConsumerRecord::current(&member));
    }
    records.push(ConsumerRecord::target_epoch(epoch, 0));
    let mut group = ConsumerGroup::default();
    records
        .iter()
        .for_each(|record| group.replay(record.clone()));
    let preview = Preview {
        group: &group,
        removed: &BTreeSet::new(),
        updated: None,
    };
    let record = ConsumerRecord::epoch(epoch, preview.metadata_hash(context.image));
    group.replay(record.clone());
    records.push(record);
    group
        .timers
        .apply(members.iter().map(|member| session_timer(member, context)));
    (group, records)
}

/// Starts the session of a member after a load or an upgrade.
pub(crate) fn session_timer(member: &Member, context: Context<'_>) -> TimerChange {
    let classic = member.classic.as_ref();
    let timeout_ms = classic.map_or(context.settings.session_timeout_ms, |classic| {
        classic.session_timeout_ms
    });
    TimerChange::Start {
        member: member.id.clone(),
        timer: Timer::Session,
        deadline: context.deadline(timeout_ms),
    }
}

/// Returns a member's timers after a load. Each restarts with its full timeout.
pub(crate) fn loaded_timers(
    member: &Member,
    context: Context<'_>,
) -> impl Iterator<Item = TimerChange> {
    let is_revoking = member.classic.is_none() && member.state == MemberState::UnrevokedPartitions;
    let revocation = is_revoking.then(|| TimerChange::Start {
        member: member.id.clone(),
        timer: Timer::Revocation,
        deadline: context.deadline(member.rebalance_timeout_ms),
    });
    [session_timer(member, context)]
        .into_iter()
        .chain(revocation)
}

/// The classic group that replaces a consumer group.
pub(crate) struct Downgrade {
    pub(crate) group: ClassicGroup,
    /// Every member has its current assignment, so no rebalance is needed.
    pub(crate) is_stable: bool,
}

/// Returns the classic group that results from a step, or `None` if the group is not downgraded.
pub(crate) fn downgraded<R>(
    group: &ConsumerGroup,
    step: &Step<R>,
    context: Context<'_>,
) -> Option<Downgrade> {
    let successor = step.classic_successor.as_ref();
    if step.removed.is_empty() && successor.is_none() {
        return None;
    }
    let is_replaced =
        |old: &Member| successor.is_some_and(|new| new.instance_id == old.instance_id);
    let remaining: Vec<&Member> = group
        .members()
        .filter(|member| !step.removed.contains(&member.id) && !is_replaced(member))
        .chain(successor)
        .collect();
    let allowed = context.settings.migration.downgrade
        && (1..=context.settings.classic_members_max).contains(&remaining.len());
    if !allowed {
        return None;
    }
    let is_reconciled =
        |member: &&Member| member.state == MemberState::Stable && member.epoch == group.epoch();
    let members = remaining.iter().map(|member| to_migrated(member, context));
    let members = members.collect::<Option<_>>()?;
    Some(Downgrade {
        group: ClassicGroup::from_migrated_members(members, group.epoch(), context.now.wall_ms),
        is_stable: step.rebalance(group).is_none() && remaining.iter().all(is_reconciled),
    })
}

fn to_migrated(member: &Member, context: Context<'_>) -> Option<MigratedMember> {
    let classic = member.classic.as_ref()?;
    let protocols = classic.protocols.iter();
    Some(MigratedMember {
        id: member.id.clone(),
        instance_id: member.instance_id.clone(),
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        rebalance_timeout_ms: member.rebalance_timeout_ms,
        session_timeout_ms: classic.session_timeout_ms,
        protocols: protocols
            .map(|(name, metadata)| Protocol {
                name: name.clone(),
                metadata: metadata.clone(),
            })
            .collect(),
        assignment: embedded::assignment(member, context.image),
    })
}
