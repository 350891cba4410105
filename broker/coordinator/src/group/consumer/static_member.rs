//! Static members, which have an instance id. They may leave temporarily and rejoin with another
//! member id without a rebalance. Pure.

use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;

use crate::group::common::member_timers::{Timer, TimerChange};
use crate::group::consumer::group::ConsumerGroup;
use crate::group::consumer::member::{LEAVE_STATIC_EPOCH, Member};
use crate::group::consumer::records::ConsumerRecord;
use crate::group::consumer::step::StepBuilder;

/// Returns the static member with this instance id, if it has `member_id`.
///
/// # Errors
/// The instance id is unknown or belongs to another member.
pub(super) fn find<'g>(
    group: &'g ConsumerGroup,
    instance: &str,
    member_id: &str,
) -> Result<&'g Member, ApiError> {
    let Some(member) = group.static_member(instance) else {
        let message = format!("Instance id {instance} is unknown.");
        return Err(ApiError::new(ErrorCode::UnknownMemberId, message));
    };
    if member.id != member_id {
        let message = format!(
            "Static member {member_id} with instance id {instance} was fenced by member {}.",
            member.id
        );
        return Err(ApiError::new(ErrorCode::FencedInstanceId, message));
    }
    Ok(member)
}

/// Returns the member for a join with an instance id: a new one, or one that inherits the
/// instance's state. If both use the consumer protocol, the old member must have left first. The
/// classic protocol cannot signal that, so there the last member to join wins.
///
/// # Errors
/// The old member has not left.
pub(super) fn join(
    builder: &mut StepBuilder<'_>,
    instance: &str,
    member_id: &str,
    joins_by_classic: bool,
) -> Result<Member, ApiError> {
    let Some(old) = builder.group.static_member(instance) else {
        // An existing member that only now sends an instance id keeps its state.
        return Ok(builder
            .group
            .member(member_id)
            .cloned()
            .unwrap_or_else(|| Member::new(member_id)));
    };
    let both_consumer = !joins_by_classic && old.classic.is_none();
    if both_consumer && old.epoch != LEAVE_STATIC_EPOCH {
        let message = format!(
            "Static member {member_id} with instance id {instance} cannot join the group because \
             the instance id is owned by {} member.",
            old.id
        );
        return Err(ApiError::new(ErrorCode::UnreleasedInstanceId, message));
    }
    let mut new = old.clone();
    member_id.clone_into(&mut new.id);
    new.epoch = 0;
    new.previous_epoch = 0;
    // The tombstones cancel the timers of their member id, which would include the new session.
    if old.id != new.id {
        builder
            .records
            .extend(ConsumerRecord::member_tombstones(&old.id));
    }
    builder.records.push(ConsumerRecord::member(&new));
    let target = builder.group.target(&old.id);
    builder
        .records
        .push(ConsumerRecord::target(&new.id, target));
    builder.records.push(ConsumerRecord::current(&new));
    Ok(new)
}

/// Lets a member leave temporarily. It keeps its assignment until its session expires, and has
/// nothing left to revoke. Its successor starts at epoch 0, and owns the partitions from then on.
pub(super) fn leave(builder: &mut StepBuilder<'_>, member: &Member) {
    let mut left = member.clone();
    left.epoch = LEAVE_STATIC_EPOCH;
    left.pending_revocation.clear();
    for partitions in left.assigned.values_mut() {
        partitions.values_mut().for_each(|since| *since = 0);
    }
    builder.records.push(ConsumerRecord::current(&left));
    builder.timers.push(TimerChange::Stop {
        member: left.id,
        timer: Timer::Revocation,
    });
}
