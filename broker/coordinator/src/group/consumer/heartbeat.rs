//! Handles `ConsumerGroupHeartbeat`, with which a member joins, renews its session, reports its
//! owned partitions, receives its assignment, or leaves. Pure.

use std::collections::BTreeSet;

use config::consumer_groups::Settings;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::consumer_group_heartbeat_request::TopicPartitions as ReportedPartitions;
use protocol::messages::consumer_group_heartbeat_response::{
    Assignment as ResponseAssignment, TopicPartitions,
};
use protocol::messages::{
    ConsumerGroupHeartbeatRequest as Request, ConsumerGroupHeartbeatResponse as Response,
};

use crate::group::common::member_timers::Timer;
use crate::group::common::validation;
use crate::group::consumer::fence;
use crate::group::consumer::group::ConsumerGroup;
use crate::group::consumer::member::{LEAVE_EPOCH, LEAVE_STATIC_EPOCH, Member};
use crate::group::consumer::records::ConsumerRecord;
use crate::group::consumer::resolution::{self, PatternChange};
use crate::group::consumer::static_member;
use crate::group::consumer::step::{Context, Step, StepBuilder};
use crate::group::consumer::subscription::Preview;
use crate::group::consumer::target::changes_assignor;

/// Validates the fields that do not depend on the group.
///
/// # Errors
/// Kafka's error for the first invalid field.
pub(crate) fn validate(
    request: &Request,
    version: i16,
    settings: &Settings,
) -> Result<(), ApiError> {
    let epoch = request.member_epoch;
    let needs_id = version >= 1 || epoch > 0 || epoch == LEAVE_EPOCH;
    let is_blank = |text: &str| text.trim().is_empty();
    let is_blank_option = |text: &Option<String>| text.as_deref().is_some_and(is_blank);
    let message = if needs_id && is_blank(&request.member_id) {
        "MemberId can't be empty."
    } else if is_blank(&request.group_id) {
        "GroupId can't be empty."
    } else if is_blank_option(&request.instance_id) {
        "InstanceId can't be empty."
    } else if is_blank_option(&request.rack_id) {
        "RackId can't be empty."
    } else if epoch == 0 && request.rebalance_timeout_ms == -1 {
        "RebalanceTimeoutMs must be provided in first request."
    } else if epoch == 0
        && request
            .topic_partitions
            .as_ref()
            .is_none_or(|owned| !owned.is_empty())
    {
        "TopicPartitions must be empty when (re-)joining."
    } else if epoch == 0 && !is_subscribed(request) {
        "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining."
    } else if epoch == LEAVE_STATIC_EPOCH && request.instance_id.is_none() {
        "InstanceId can't be null."
    } else if epoch < LEAVE_STATIC_EPOCH {
        "MemberEpoch is invalid."
    } else {
        return validate_assignor(request, settings);
    };
    Err(ApiError::new(ErrorCode::InvalidRequest, message))
}

fn is_subscribed(request: &Request) -> bool {
    request.subscribed_topic_names.is_some() || request.subscribed_topic_regex.is_some()
}

fn validate_assignor(request: &Request, settings: &Settings) -> Result<(), ApiError> {
    let Some(wanted) = &request.server_assignor else {
        return Ok(());
    };
    let offered: Vec<&str> = settings
        .assignors
        .iter()
        .map(|assignor| assignor.name())
        .collect();
    if offered.contains(&wanted.as_str()) {
        return Ok(());
    }
    let message = format!(
        "ServerAssignor {wanted} is not supported. Supported assignors: {}.",
        offered.join(", ")
    );
    Err(ApiError::new(ErrorCode::UnsupportedAssignor, message))
}

/// Processes a request that has passed [`validate`].
///
/// # Errors
/// Kafka's error if the group rejects the request.
pub(crate) fn heartbeat(
    group: &ConsumerGroup,
    request: &Request,
    context: Context<'_>,
) -> Result<Step<Response>, ApiError> {
    if request.member_epoch < 0 {
        leave(group, request, context)
    } else {
        join_or_update(group, request, context)
    }
}

fn leave(
    group: &ConsumerGroup,
    request: &Request,
    context: Context<'_>,
) -> Result<Step<Response>, ApiError> {
    let response = Response {
        member_id: Some(request.member_id.clone()),
        member_epoch: request.member_epoch,
        ..Default::default()
    };
    let Some(instance) = &request.instance_id else {
        let member = known_member(group, &request.group_id, &request.member_id)?;
        return Ok(fence::fence(
            group,
            &BTreeSet::from([member.id.as_str()]),
            context,
            response,
        ));
    };
    let member = static_member::find(group, instance, &request.member_id)?;
    if request.member_epoch == LEAVE_EPOCH {
        return Ok(fence::fence(
            group,
            &BTreeSet::from([member.id.as_str()]),
            context,
            response,
        ));
    }
    let mut builder = StepBuilder::new(group, context);
    static_member::leave(&mut builder, member);
    Ok(builder.finish(response))
}

fn join_or_update(
    group: &ConsumerGroup,
    request: &Request,
    context: Context<'_>,
) -> Result<Step<Response>, ApiError> {
    let member_id = if request.member_id.is_empty() {
        context.new_member_id
    } else {
        &request.member_id
    };
    check_group_size(group, member_id, request.instance_id.as_deref(), context)?;
    let mut builder = StepBuilder::new(group, context);
    let before = find_or_create(&mut builder, request, member_id)?;
    let replaced = request
        .instance_id
        .as_deref()
        .and_then(|instance| group.static_member(instance))
        .filter(|owner| owner.id != before.id);
    let removed: BTreeSet<&str> = replaced.iter().map(|member| member.id.as_str()).collect();

    let member = with_request(&before, request, context);
    if member != before {
        builder.records.push(ConsumerRecord::member(&member));
    }
    let preview = Preview {
        group,
        removed: &removed,
        updated: Some(&member),
    };
    let names_changed = member.topic_names != before.topic_names;
    let pattern = resolution::on_heartbeat(&mut builder, preview, before.pattern(), &member)?;
    let assignor_changed =
        member.server_assignor != before.server_assignor && changes_assignor(preview, context);
    let bump = names_changed || assignor_changed || pattern == PatternChange::Resolved;
    let epoch = builder.next_epoch(preview, bump);
    let (target_epoch, target) = builder.next_target(preview, &member, epoch);
    let reported = request.topic_partitions.as_deref();
    let subscription_changed = names_changed || pattern != PatternChange::None;
    let target = (target_epoch, &target);
    let after = builder.next_member(member.clone(), target, subscription_changed, reported)?;

    let session = context.settings.session_timeout_ms;
    builder
        .timers
        .push(builder.start(&after.id, Timer::Session, session));
    let response = Response {
        member_id: Some(after.id.clone()),
        member_epoch: after.epoch,
        heartbeat_interval_ms: context.settings.heartbeat_interval_ms,
        assignment: (must_send_assignment(request) || after.assigned != before.assigned)
            .then(|| assignment_of(&after)),
        ..Default::default()
    };
    Ok(builder.finish(response))
}

/// Whether to send the assignment even if it is unchanged. A full request comes from a member that
/// joins or has missed a response.
fn must_send_assignment(request: &Request) -> bool {
    let is_full = request.rebalance_timeout_ms != -1
        && is_subscribed(request)
        && request.topic_partitions.is_some();
    request.member_epoch == 0 || is_full
}

fn assignment_of(member: &Member) -> ResponseAssignment {
    let topic_partitions = member
        .assigned
        .iter()
        .map(|(topic, partitions)| TopicPartitions {
            topic_id: *topic,
            partitions: partitions.keys().copied().collect(),
        })
        .collect();
    ResponseAssignment { topic_partitions }
}

/// A static member that returns takes no further place, whatever its member id.
pub(super) fn check_group_size(
    group: &ConsumerGroup,
    member_id: &str,
    instance_id: Option<&str>,
    context: Context<'_>,
) -> Result<(), ApiError> {
    let members_max = context.settings.members_max;
    let is_known = group.member(member_id).is_some()
        || instance_id.is_some_and(|id| group.static_member(id).is_some());
    if is_known || group.member_count() < members_max {
        return Ok(());
    }
    Err(ApiError::new(
        ErrorCode::GroupMaxSizeReached,
        format!("The consumer group has reached its maximum capacity of {members_max} members."),
    ))
}

/// Returns the member with this id.
///
/// # Errors
/// The group has no such member.
pub(super) fn known_member<'g>(
    group: &'g ConsumerGroup,
    group_id: &str,
    member_id: &str,
) -> Result<&'g Member, ApiError> {
    group.member(member_id).ok_or_else(|| {
        let message = format!("Member {member_id} is not a member of group {group_id}.");
        ApiError::new(ErrorCode::UnknownMemberId, message)
    })
}

/// Returns the current state of the member that sent the request.
fn find_or_create(
    builder: &mut StepBuilder<'_>,
    request: &Request,
    member_id: &str,
) -> Result<Member, ApiError> {
    let joins = request.member_epoch == 0;
    let reported = request.topic_partitions.as_deref();
    if let Some(instance) = &request.instance_id {
        if joins {
            return static_member::join(builder, instance, member_id, false);
        }
        let member = static_member::find(builder.group, instance, member_id)?;
        check_epoch(member, request.member_epoch, reported)?;
        return Ok(member.clone());
    }
    match known_member(builder.group, &request.group_id, member_id) {
        Err(_) if joins => Ok(Member::new(member_id)),
        Err(unknown) => Err(unknown),
        Ok(member) => {
            check_epoch(member, request.member_epoch, reported)?;
            Ok(member.clone())
        }
    }
}

/// Accepts the member's current epoch, and 0 for a rejoin. Also accepts the previous epoch if the
/// member owns only partitions that are still assigned to it, because the response with the new
/// epoch may have been lost.
fn check_epoch(
    member: &Member,
    epoch: i32,
    reported: Option<&[ReportedPartitions]>,
) -> Result<(), ApiError> {
    let missed_response = epoch < member.epoch
        && epoch == member.previous_epoch
        && reported.is_some_and(|owned| member.covers(owned));
    validation::check_epoch("consumer", epoch, member.epoch, missed_response)
}

/// Returns the member updated from the request. Omitted fields keep their values.
fn with_request(before: &Member, request: &Request, context: Context<'_>) -> Member {
    let mut member = before.clone();
    context.client_id.clone_into(&mut member.client_id);
    context.client_host.clone_into(&mut member.client_host);
    member.classic = None;
    if request.rebalance_timeout_ms != -1 {
        member.rebalance_timeout_ms = request.rebalance_timeout_ms;
    }
    if let Some(names) = &request.subscribed_topic_names {
        member.topic_names = names.iter().cloned().collect();
    }
    for (given, kept) in [
        (&request.instance_id, &mut member.instance_id),
        (&request.rack_id, &mut member.rack_id),
        (&request.server_assignor, &mut member.server_assignor),
        (&request.subscribed_topic_regex, &mut member.topic_regex),
    ] {
        if given.is_some() {
            kept.clone_from(given);
        }
    }
    member
}
