//! Supports members of the classic protocol in a consumer group, as needed during a rolling upgrade
//! of the application. Pure.
//!
//! They join, sync and send heartbeats as usual, but no response waits for other members. A
//! member's generation is its member epoch, its assignment comes from reconciliation, and the
//! broker assigns instead of a leader. A member is told to rejoin when its epoch or assignment must
//! change.

use std::collections::BTreeSet;

use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::data::ConsumerProtocolSubscription;
use protocol::messages::{JoinGroupResponse, MemberResponse, SyncGroupResponse};

use crate::group::classic::{JoinRequest, LeavingMember, Protocol, SyncRequest};
use crate::group::common::member_timers::{Timer, TimerChange};
use crate::group::consumer::embedded::{self, PROTOCOL_TYPE};
use crate::group::consumer::group::ConsumerGroup;
use crate::group::consumer::heartbeat::{check_group_size, known_member};
use crate::group::consumer::member::{ClassicMember, Member, MemberState};
use crate::group::consumer::records::ConsumerRecord;
use crate::group::consumer::resolution::{self, PatternChange};
use crate::group::consumer::static_member;
use crate::group::consumer::step::{Context, Step, StepBuilder};
use crate::group::consumer::subscription::Preview;

/// Handles `JoinGroup`. A member without an id is assigned one, and may have to rejoin with it.
///
/// # Errors
/// Kafka's error for a member that may not join.
pub(crate) fn join(
    group: &ConsumerGroup,
    request: &JoinRequest,
    context: Context<'_>,
) -> Result<Step<JoinGroupResponse>, ApiError> {
    let migration = &context.settings.migration;
    if !migration.upgrade && !migration.downgrade {
        return Err(ErrorCode::InconsistentGroupProtocol.into());
    }
    let is_unknown = request.member_id.is_empty();
    let member_id = if is_unknown {
        &request.fresh_id
    } else {
        &request.member_id
    };
    let instance_id = request.instance_id.as_deref();
    check_group_size(group, member_id, instance_id, context)?;
    let preferred = check_protocols(group, request, member_id)?;
    let mut builder = StepBuilder::new(group, context);
    if is_unknown && request.instance_id.is_none() && request.needs_known_id {
        return Ok(builder.finish(JoinGroupResponse {
            error_code: ErrorCode::MemberIdRequired.code(),
            member_id: member_id.to_owned(),
            ..empty_join_response()
        }));
    }
    let before = match &request.instance_id {
        Some(instance) if is_unknown => {
            static_member::join(&mut builder, instance, member_id, true)?
        }
        Some(instance) => static_member::find(group, instance, member_id)?.clone(),
        None => group
            .member(member_id)
            .cloned()
            .unwrap_or_else(|| Member::new(member_id)),
    };
    let subscription = embedded::subscription(&preferred.metadata).map_err(|_| {
        let message = format!("Member {member_id}'s subscription is malformed.");
        ApiError::new(ErrorCode::InconsistentGroupProtocol, message)
    })?;
    let member = with_request(&before, request, &subscription, context);
    let after = update_and_reconcile(&mut builder, &before, &member, &subscription)?;
    builder.timers.extend([
        TimerChange::Stop {
            member: after.id.clone(),
            timer: Timer::Join,
        },
        builder.start(&after.id, Timer::Session, request.session_timeout_ms),
        builder.start(&after.id, Timer::Sync, request.rebalance_timeout_ms),
    ]);
    let response = JoinGroupResponse {
        generation_id: after.epoch,
        protocol_type: Some(PROTOCOL_TYPE.to_owned()),
        protocol_name: protocol_name(&after).map(str::to_owned),
        member_id: after.id.clone(),
        ..empty_join_response()
    };
    let predecessor = instance_id.and_then(|id| group.static_member(id));
    Ok(Step {
        classic_successor: predecessor
            .filter(|old| old.classic.is_none())
            .map(|_| after),
        ..builder.finish(response)
    })
}

/// Updates the group epoch and the target assignment for the joining member, and reconciles it.
fn update_and_reconcile(
    builder: &mut StepBuilder<'_>,
    before: &Member,
    member: &Member,
    subscription: &ConsumerProtocolSubscription,
) -> Result<Member, ApiError> {
    let replaced = member
        .instance_id
        .as_deref()
        .and_then(|instance| builder.group.static_member(instance))
        .filter(|owner| owner.id != member.id);
    let removed: BTreeSet<&str> = replaced.iter().map(|member| member.id.as_str()).collect();
    if member != before {
        builder.records.push(ConsumerRecord::member(member));
    }
    let preview = Preview {
        group: builder.group,
        removed: &removed,
        updated: Some(member),
    };
    // The member may replace a static member that subscribed with a pattern.
    let pattern = resolution::on_heartbeat(builder, preview, before.pattern(), member)?;
    let changed = member.topic_names != before.topic_names || pattern != PatternChange::None;
    let epoch = builder.next_epoch(preview, changed);
    let (target_epoch, target) = builder.next_target(preview, member, epoch);
    let reported = embedded::reported(subscription, builder.context.image);
    builder.next_member(
        member.clone(),
        (target_epoch, &target),
        changed,
        Some(&reported),
    )
}

/// Returns a join response without a generation.
fn empty_join_response() -> JoinGroupResponse {
    JoinGroupResponse {
        generation_id: -1,
        ..Default::default()
    }
}

/// The client-side assignors are not used here, but a member must support one that all other
/// classic members support, because the group may be downgraded to the classic protocol.
/// Returns the member's preferred protocol.
fn check_protocols<'r>(
    group: &ConsumerGroup,
    request: &'r JoinRequest,
    member_id: &str,
) -> Result<&'r Protocol, ApiError> {
    let classic = || group.members().filter_map(|member| member.classic.as_ref());
    let all_offer = |name: &str| {
        classic().all(|member| member.protocols.iter().any(|(offered, _)| offered == name))
    };
    let fits = request.protocol_type == PROTOCOL_TYPE
        && request
            .protocols
            .iter()
            .any(|protocol| all_offer(&protocol.name));
    request.protocols.first().filter(|_| fits).ok_or_else(|| {
        let message = format!("Member {member_id}'s protocols are not supported.");
        ApiError::new(ErrorCode::InconsistentGroupProtocol, message)
    })
}

fn with_request(
    before: &Member,
    request: &JoinRequest,
    subscription: &ConsumerProtocolSubscription,
    context: Context<'_>,
) -> Member {
    let mut member = before.clone();
    context.client_id.clone_into(&mut member.client_id);
    context.client_host.clone_into(&mut member.client_host);
    if request.instance_id.is_some() {
        member.instance_id.clone_from(&request.instance_id);
    }
    if subscription.rack_id.is_some() {
        member.rack_id.clone_from(&subscription.rack_id);
    }
    if request.rebalance_timeout_ms != -1 {
        member.rebalance_timeout_ms = request.rebalance_timeout_ms;
    }
    member.topic_names = subscription.topics.iter().cloned().collect();
    member.topic_regex = Some(String::new());
    let protocols = request.protocols.iter();
    member.classic = Some(ClassicMember {
        session_timeout_ms: request.session_timeout_ms,
        protocols: protocols
            .map(|protocol| (protocol.name.clone(), protocol.metadata.clone()))
            .collect(),
    });
    member
}

fn protocol_name(member: &Member) -> Option<&str> {
    let (name, _) = member.classic.as_ref()?.protocols.first()?;
    Some(name)
}

/// Returns an existing member that uses the classic protocol.
fn classic_member<'g>(
    group: &'g ConsumerGroup,
    group_id: &str,
    (member_id, instance): (&str, Option<&str>),
) -> Result<(&'g Member, &'g ClassicMember), ApiError> {
    let member = match instance {
        Some(instance) => static_member::find(group, instance, member_id)?,
        None => known_member(group, group_id, member_id)?,
    };
    let classic = member.classic.as_ref().ok_or_else(|| {
        let message = format!("Member {member_id} does not use the classic protocol.");
        ApiError::new(ErrorCode::UnknownMemberId, message)
    })?;
    Ok((member, classic))
}

fn check_generation(member: &Member, generation: i32) -> Result<(), ApiError> {
    if member.epoch == generation {
        return Ok(());
    }
    let message = format!(
        "The request generation id {generation} is not equal to the member epoch {} of member {}.",
        member.epoch, member.id
    );
    Err(ApiError::new(ErrorCode::IllegalGeneration, message))
}

/// Handles `SyncGroup`, which returns the member's current assignment.
///
/// # Errors
/// The member is unknown or fenced, or its generation or protocol does not match.
pub(crate) fn sync(
    group: &ConsumerGroup,
    group_id: &str,
    request: &SyncRequest,
    context: Context<'_>,
) -> Result<Step<SyncGroupResponse>, ApiError> {
    let identity = (request.member_id.as_str(), request.instance_id.as_deref());
    let (member, classic) = classic_member(group, group_id, identity)?;
    check_generation(member, request.generation)?;
    let wrong_type = request
        .protocol_type
        .as_deref()
        .is_some_and(|given| given != PROTOCOL_TYPE);
    let given_name = request.protocol.as_deref();
    if wrong_type || given_name.is_some_and(|given| Some(given) != protocol_name(member)) {
        let message = format!("The protocol does not match that of member {}.", member.id);
        return Err(ApiError::new(ErrorCode::InconsistentGroupProtocol, message));
    }
    let mut builder = StepBuilder::new(group, context);
    // A member that is revoking partitions has already joined for this epoch and must finish first.
    if group.target_epoch() > member.epoch && member.state != MemberState::UnrevokedPartitions {
        builder.timers.push(rejoin_timer(&builder, member));
        return Ok(builder.finish(SyncGroupResponse {
            error_code: ErrorCode::RebalanceInProgress.code(),
            ..Default::default()
        }));
    }
    builder.timers.extend([
        TimerChange::Stop {
            member: member.id.clone(),
            timer: Timer::Sync,
        },
        builder.start(&member.id, Timer::Session, classic.session_timeout_ms),
    ]);
    let response = SyncGroupResponse {
        protocol_type: request.protocol_type.clone(),
        protocol_name: request.protocol.clone(),
        assignment: embedded::assignment(member, context.image),
        ..Default::default()
    };
    Ok(builder.finish(response))
}

/// Handles `Heartbeat`: renews the session and tells the member whether it must rejoin.
///
/// # Errors
/// The member is unknown or fenced, or its generation does not match.
pub(crate) fn heartbeat(
    group: &ConsumerGroup,
    group_id: &str,
    identity: (&str, Option<&str>),
    generation: i32,
    context: Context<'_>,
) -> Result<Step<ErrorCode>, ApiError> {
    let (member, classic) = classic_member(group, group_id, identity)?;
    check_generation(member, generation)?;
    let mut builder = StepBuilder::new(group, context);
    builder
        .timers
        .push(builder.start(&member.id, Timer::Session, classic.session_timeout_ms));
    // If all members are classic, only a join computes the next target assignment.
    let must_rejoin = member.epoch < group.target_epoch()
        || builder.is_target_due(group.epoch())
        || member.state == MemberState::UnrevokedPartitions
        || (member.state == MemberState::UnreleasedPartitions
            && !has_unreleased_partitions(group, member));
    if !must_rejoin {
        return Ok(builder.finish(ErrorCode::None));
    }
    builder.timers.push(rejoin_timer(&builder, member));
    Ok(builder.finish(ErrorCode::RebalanceInProgress))
}

/// Whether other members still own partitions of this member's target assignment.
fn has_unreleased_partitions(group: &ConsumerGroup, member: &Member) -> bool {
    let targets = group.target(&member.id).iter();
    let mut missing = targets.flat_map(|(topic, partitions)| {
        let assigned = member.assigned.get(topic);
        let is_missing = move |partition: &&i32| {
            assigned.is_none_or(|assigned| !assigned.contains_key(partition))
        };
        partitions
            .iter()
            .filter(is_missing)
            .map(|partition| (*topic, *partition))
    });
    missing.any(|(topic, partition)| group.is_owned(topic, partition))
}

fn rejoin_timer(builder: &StepBuilder<'_>, member: &Member) -> TimerChange {
    TimerChange::StartIfIdle {
        member: member.id.clone(),
        timer: Timer::Join,
        deadline: builder.context.deadline(member.rebalance_timeout_ms),
    }
}

/// Returns the members that `LeaveGroup` removes, and the response for each requested member.
pub(crate) fn leaving(
    group: &ConsumerGroup,
    group_id: &str,
    identities: &[LeavingMember],
) -> (BTreeSet<String>, Vec<MemberResponse>) {
    let mut removed = BTreeSet::new();
    let mut responses = Vec::new();
    for identity in identities {
        let found = member_to_remove(group, group_id, identity);
        responses.push(MemberResponse {
            member_id: identity.member_id.clone(),
            group_instance_id: identity.instance_id.clone(),
            error_code: found.as_ref().err().map_or(0, |error| error.code.code()),
        });
        removed.extend(found.ok().map(|member| member.id.clone()));
    }
    (removed, responses)
}

/// Members of the consumer protocol may be removed too, and an administrator may remove a static
/// member without knowing its member id.
fn member_to_remove<'g>(
    group: &'g ConsumerGroup,
    group_id: &str,
    identity: &LeavingMember,
) -> Result<&'g Member, ApiError> {
    let Some(instance) = &identity.instance_id else {
        return known_member(group, group_id, &identity.member_id);
    };
    let current = group.static_member(instance);
    match current.filter(|_| identity.member_id.is_empty()) {
        Some(member) => Ok(member),
        None => static_member::find(group, instance, &identity.member_id),
    }
}
