//! Member sessions in a classic group: `Heartbeat`, `LeaveGroup` and session expiration. Pure.

use std::rc::Rc;
use std::time::Duration;

use protocol::error_code::ErrorCode;
use protocol::messages::MemberResponse;

use super::{ClassicGroup, Context, MemberId, State};
use crate::group::common::rebalance_log::{Cause, Reason, log_timed_out};
use crate::group::timer_queue::TimerKind;

/// A member to remove. An administrator may identify it by its instance id alone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeavingMember {
    pub member_id: String,
    pub instance_id: Option<String>,
}

impl ClassicGroup {
    /// Renews a member's session, and returns `REBALANCE_IN_PROGRESS` if it must rejoin.
    pub(crate) fn heartbeat(
        &mut self,
        member_id: &str,
        instance_id: Option<&str>,
        generation: i32,
        context: &mut Context<'_>,
    ) -> ErrorCode {
        let checked = self
            .check_member(member_id, instance_id)
            .and_then(|()| self.check_generation(generation));
        if let Err(error) = checked {
            return error;
        }
        match self.state {
            State::Empty => ErrorCode::UnknownMemberId,
            State::PreparingRebalance => {
                self.renew_session(member_id, context);
                ErrorCode::RebalanceInProgress
            }
            State::CompletingRebalance | State::Stable => {
                self.renew_session(member_id, context);
                ErrorCode::None
            }
        }
    }

    /// An offset commit also renews the session, except while the group waits for the assignment.
    pub(crate) fn on_offset_commit(&mut self, member_id: &str, context: &mut Context<'_>) {
        if matches!(self.state, State::Stable | State::PreparingRebalance) {
            self.renew_session(member_id, context);
        }
    }

    /// Removes members, and starts a single rebalance for all of them.
    pub(crate) fn leave(
        &mut self,
        leaving: &[LeavingMember],
        context: &mut Context<'_>,
    ) -> Vec<MemberResponse> {
        let mut responses = Vec::with_capacity(leaving.len());
        let mut first_left = None;
        for leaving in leaving {
            let left = self.leave_one(leaving, context);
            if left.is_ok() {
                first_left.get_or_insert(leaving);
            }
            responses.push(MemberResponse {
                member_id: leaving.member_id.clone(),
                group_instance_id: leaving.instance_id.clone(),
                error_code: left.err().unwrap_or(ErrorCode::None).into(),
            });
        }
        if let Some(member) = first_left {
            let name = member.instance_id.as_ref().unwrap_or(&member.member_id);
            self.rebalance_without(Cause::of_member(Reason::MemberLeft, name), context);
        }
        responses
    }

    fn leave_one(
        &mut self,
        leaving: &LeavingMember,
        context: &mut Context<'_>,
    ) -> Result<(), ErrorCode> {
        let instance_id = leaving.instance_id.as_deref();
        let member_id: MemberId = if leaving.member_id.is_empty() {
            let member = instance_id.and_then(|id| self.static_members.get(id));
            Rc::clone(member.ok_or(ErrorCode::UnknownMemberId)?)
        } else {
            leaving.member_id.as_str().into()
        };
        if !self.pending.contains_key(&member_id) {
            self.check_member(&member_id, instance_id)?;
        }
        self.remove_member(&member_id, ErrorCode::UnknownMemberId, context);
        Ok(())
    }

    /// Checks whether a member's session has expired. `at` identifies the timer entry that fired.
    pub(super) fn on_session_timer(
        &mut self,
        member_id: &MemberId,
        at: Duration,
        context: &mut Context<'_>,
    ) {
        if let Some(session) = self.pending.get(member_id) {
            if session.entry_at == Some(at) {
                self.pending.remove(member_id);
                self.complete_if_all_joined(context);
            }
            return;
        }
        let Some(member) = self.members.get_mut(member_id) else {
            return;
        };
        if member.session.entry_at != Some(at) {
            return; // a stale entry: another one enforces the deadline
        }
        member.session.entry_at = None;
        let left = if member.is_awaiting_response() {
            member.session_timeout()
        } else {
            member
                .session
                .deadline
                .saturating_sub(context.now.monotonic)
        };
        if !left.is_zero() {
            let kind = || TimerKind::Session {
                member_id: Rc::clone(member_id),
            };
            member.session.extend(left, kind, context);
            return;
        }
        if self.state == State::PreparingRebalance {
            log_timed_out(context.group_id, member_id);
        }
        self.remove_member(member_id, ErrorCode::UnknownMemberId, context);
        self.rebalance_without(Cause::of_member(Reason::MemberTimedOut, member_id), context);
    }

    /// Starts or continues a rebalance after members were removed.
    fn rebalance_without(&mut self, cause: Cause<'_>, context: &mut Context<'_>) {
        match self.state {
            State::Empty => {}
            State::PreparingRebalance => self.complete_if_all_joined(context),
            State::CompletingRebalance | State::Stable => self.prepare_rebalance(cause, context),
        }
    }
}
