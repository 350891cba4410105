//! Handles `JoinGroup`: admits members and starts a rebalance if necessary. Pure.

use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use protocol::error_code::ErrorCode;
use protocol::messages::JoinGroupResponse;

use super::member::{Member, MemberId, Protocol, Session, millis, protocol_bytes};
use super::{ClassicGroup, Context, State};
use crate::group::classic::delayed::Token;
use crate::group::common::rebalance_log::{Cause, Reason};
use crate::group::timer_queue::TimerKind;

/// A new member cannot send heartbeats while its join waits, so a client that has given up goes
/// unnoticed. Its join fails after this time, and a client that is still alive rejoins.
const NEW_MEMBER_JOIN_TIME: Duration = Duration::from_mins(5);

/// A `JoinGroup` request, with the identity of its client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JoinRequest {
    pub token: Token,
    /// Empty for a new member.
    pub member_id: String,
    /// The id to assign to a new member.
    pub fresh_id: String,
    pub instance_id: Option<String>,
    pub client_id: String,
    pub client_host: String,
    pub rebalance_timeout_ms: i32,
    pub session_timeout_ms: i32,
    pub protocol_type: String,
    pub protocols: Vec<Protocol>,
    /// A new member must rejoin with its assigned id (KIP-394).
    pub needs_known_id: bool,
    /// The client supports `skip_assignment` (KIP-814).
    pub can_skip_assignment: bool,
    /// Why the client joins, in its own words (KIP-800).
    pub reason: Option<String>,
}

impl ClassicGroup {
    /// Handles a join. The response is sent immediately, or when all members have joined.
    pub(crate) fn join(&mut self, request: JoinRequest, context: &mut Context<'_>) {
        let token = request.token;
        let exceeds_metadata_limit = self.exceeds_metadata_limit(&request, context);
        if exceeds_metadata_limit || !self.accepts_member(&request.member_id, context) {
            let error = ErrorCode::GroupMaxSizeReached;
            let is_member = self.members.contains_key(request.member_id.as_str());
            self.remove_member(&request.member_id, error, context);
            if is_member && self.state != State::PreparingRebalance {
                let cause = Cause::of_member(Reason::GroupTooLarge, &request.member_id);
                self.prepare_rebalance(cause, context);
            }
            return context.fail_join(token, "", error);
        }
        if !self.supports_protocols(&request) {
            let error = ErrorCode::InconsistentGroupProtocol;
            return context.fail_join(token, &request.member_id, error);
        }
        if request.member_id.is_empty() {
            match &request.instance_id {
                Some(instance_id) => match self.static_members.get(instance_id) {
                    Some(current) => {
                        let current = Rc::clone(current);
                        self.replace_static(&current, request, context);
                    }
                    None => self.add(request, context),
                },
                None if request.needs_known_id => self.add_pending_member(&request, context),
                None => self.add(request, context),
            }
        } else if self.pending.contains_key(request.member_id.as_str()) {
            if request.instance_id.is_some() {
                let error = ErrorCode::UnknownServerError; // ids are not given to static members
                return context.fail_join(token, &request.member_id, error);
            }
            self.add(request, context);
        } else {
            self.rejoin(request, context);
        }
    }

    /// Bounds the memory for the members' protocol metadata. The limit exceeds the record size,
    /// because only the selected protocol's metadata is written.
    fn exceeds_metadata_limit(&self, request: &JoinRequest, context: &Context<'_>) -> bool {
        const PROTOCOLS: usize = 4;
        let member = self.members.get(request.member_id.as_str());
        let before = self.protocol_bytes - member.map_or(0, Member::protocol_bytes);
        let bytes_max = context.settings.record_bytes_max.saturating_mul(PROTOCOLS);
        before + protocol_bytes(&request.protocols) > bytes_max
    }

    /// Checks the group size. During a rebalance only members that have rejoined count, because the
    /// others may be gone.
    fn accepts_member(&self, member_id: &str, context: &Context<'_>) -> bool {
        let members_max = context.settings.members_max;
        let member = self.members.get(member_id);
        match self.state {
            State::Empty => true,
            State::PreparingRebalance => {
                let waits = member.is_some_and(|member| member.awaits_join.is_some());
                waits || self.awaiting_join < members_max
            }
            State::CompletingRebalance | State::Stable => {
                member.is_some() || self.members.len() < members_max
            }
        }
    }

    /// Whether the joining member supports a protocol that all current members support.
    fn supports_protocols(&self, request: &JoinRequest) -> bool {
        if self.is_empty() {
            return !request.protocol_type.is_empty() && !request.protocols.is_empty();
        }
        let supported_by_all = |protocol: &Protocol| {
            let mut members = self.members.values();
            members.all(|member| member.supports(&protocol.name))
        };
        self.protocol_type.as_ref() == Some(&request.protocol_type)
            && request.protocols.iter().any(supported_by_all)
    }

    fn add_pending_member(&mut self, request: &JoinRequest, context: &mut Context<'_>) {
        let id: MemberId = request.fresh_id.as_str().into();
        let mut session = Session::default();
        let time = millis(request.session_timeout_ms);
        let member_id = Rc::clone(&id);
        session.extend(time, || TimerKind::Session { member_id }, context);
        self.pending.insert(id, session);
        let error = ErrorCode::MemberIdRequired;
        context.fail_join(request.token, &request.fresh_id, error);
    }

    fn add(&mut self, request: JoinRequest, context: &mut Context<'_>) {
        let id: MemberId = if request.member_id.is_empty() {
            request.fresh_id.into()
        } else {
            request.member_id.into()
        };
        if self.members.is_empty() {
            self.protocol_type = Some(request.protocol_type);
        }
        let member = Member {
            id: Rc::clone(&id),
            instance_id: request.instance_id,
            client_id: request.client_id,
            client_host: request.client_host,
            rebalance_timeout_ms: request.rebalance_timeout_ms,
            session_timeout_ms: request.session_timeout_ms,
            protocols: request.protocols,
            assignment: Bytes::new(),
            awaits_join: Some(request.token),
            awaits_sync: None,
            is_new: true,
            order: 0,
            session: Session::default(),
        };
        if self.state == State::PreparingRebalance && self.is_initial {
            self.has_new_member = true;
        }
        self.insert_member(member);
        self.extend_session(&id, NEW_MEMBER_JOIN_TIME, context);
        let cause = Cause::of_member(Reason::MemberJoined, &id);
        self.rebalance_or_complete(cause.with_client_reason(request.reason.as_deref()), context);
    }

    /// Handles a join that carries the id of an existing member.
    fn rejoin(&mut self, request: JoinRequest, context: &mut Context<'_>) {
        let member_id = request.member_id.as_str();
        if let Err(error) = self.check_member(member_id, request.instance_id.as_deref()) {
            return context.fail_join(request.token, member_id, error);
        }
        let is_unchanged = self
            .members
            .get(member_id)
            .is_some_and(|member| member.protocols == request.protocols);
        let is_leader = self.is_leader(member_id);
        match self.state {
            State::PreparingRebalance => self.update(request, context),
            // The member may have missed its join response.
            State::CompletingRebalance if is_unchanged => {
                let response = self.join_response(member_id, is_leader);
                context.reply_join(request.token, response);
            }
            // A leader's join always rebalances, because its assignment may depend on more than the
            // members' metadata.
            State::Stable if is_unchanged && !is_leader => {
                let response = self.join_response(member_id, false);
                context.reply_join(request.token, response);
            }
            State::CompletingRebalance | State::Stable => self.update(request, context),
            State::Empty => {
                let error = ErrorCode::UnknownMemberId;
                context.fail_join(request.token, member_id, error);
            }
        }
    }

    fn update(&mut self, mut request: JoinRequest, context: &mut Context<'_>) {
        let id: MemberId = Rc::from(request.member_id.as_str());
        let client_reason = request.reason.take();
        self.update_member(&id, request, context);
        let cause = Cause::of_member(Reason::MemberRejoined, &id);
        self.rebalance_or_complete(cause.with_client_reason(client_reason.as_deref()), context);
    }

    /// Updates a member from its join request, which then waits for the rebalance.
    pub(super) fn update_member(
        &mut self,
        member_id: &MemberId,
        request: JoinRequest,
        context: &mut Context<'_>,
    ) {
        let Some(member) = self.members.get_mut(member_id) else {
            return;
        };
        self.protocol_bytes -= member.protocol_bytes();
        member.protocols = request.protocols;
        self.protocol_bytes += member.protocol_bytes();
        member.rebalance_timeout_ms = request.rebalance_timeout_ms;
        member.session_timeout_ms = request.session_timeout_ms;
        match member.awaits_join.replace(request.token) {
            None => self.awaiting_join += 1,
            // Fail the earlier attempt, whose connection is most likely closed.
            Some(earlier) => {
                context.fail_join(earlier, member_id, ErrorCode::RebalanceInProgress);
            }
        }
    }

    /// Builds the successful join response for a member of this generation.
    pub(super) fn join_response(&self, member_id: &str, with_members: bool) -> JoinGroupResponse {
        let protocol = self.protocol.as_deref();
        let members = if with_members {
            let members = self.in_order().into_iter();
            members.map(|member| member.for_leader(protocol)).collect()
        } else {
            Vec::new()
        };
        JoinGroupResponse {
            generation_id: self.generation,
            protocol_type: self.protocol_type.clone(),
            protocol_name: self.protocol.clone(),
            leader: self.leader.as_deref().unwrap_or_default().to_owned(),
            member_id: member_id.to_owned(),
            members,
            ..JoinGroupResponse::default()
        }
    }
}
