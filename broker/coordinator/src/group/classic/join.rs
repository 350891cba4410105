//! Handles `JoinGroup`: admits members and starts a rebalance if necessary. Pure.

use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use protocol::error_code::ErrorCode;
use protocol::messages::join_group_response::JoinGroupResponse;

use super::member::{Member, MemberId, Protocol, Session, millis, protocol_bytes};
use super::{ClassicGroup, State, Turn};
use crate::group::classic::delayed::Token;
use crate::group::timer_queue::Due;

/// A new member cannot send heartbeats while its join waits, so a client that has given up goes
/// unnoticed. Its join fails after this time, and a client that is still alive rejoins.
const NEW_MEMBER_JOIN_TIME: Duration = Duration::from_mins(5);
/// The maximum number of pending members. Further joins are rejected.
const PENDING_MEMBERS_MAX: usize = 10_000;

/// A `JoinGroup` request, with the identity of its client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Joining {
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
}

impl ClassicGroup {
    /// Handles a join. The response is sent immediately, or when all members have joined.
    pub(crate) fn join(&mut self, joining: Joining, turn: &mut Turn<'_>) {
        let token = joining.token;
        let exceeds_metadata_limit = self.exceeds_metadata_limit(&joining, turn);
        if exceeds_metadata_limit || !self.has_room_for(&joining.member_id, turn) {
            let error = ErrorCode::GroupMaxSizeReached;
            self.remove_member(&joining.member_id, error, turn);
            return turn.refuse_join(token, "", error);
        }
        if !self.supports_protocols(&joining) {
            let error = ErrorCode::InconsistentGroupProtocol;
            return turn.refuse_join(token, &joining.member_id, error);
        }
        if joining.member_id.is_empty() {
            match &joining.instance_id {
                Some(instance_id) => match self.static_members.get(instance_id) {
                    Some(current) => {
                        let current = Rc::clone(current);
                        self.replace_static(&current, joining, turn);
                    }
                    None => self.add(joining, turn),
                },
                None if joining.needs_known_id => self.add_pending_member(&joining, turn),
                None => self.add(joining, turn),
            }
        } else if self.pending.contains_key(joining.member_id.as_str()) {
            if joining.instance_id.is_some() {
                let error = ErrorCode::UnknownServerError; // ids are not given to static members
                return turn.refuse_join(token, &joining.member_id, error);
            }
            self.add(joining, turn);
        } else {
            self.rejoin(joining, turn);
        }
    }

    /// Bounds the memory for the members' protocol metadata. The limit exceeds the record size,
    /// because only the selected protocol's metadata is written.
    fn exceeds_metadata_limit(&self, joining: &Joining, turn: &Turn<'_>) -> bool {
        const PROTOCOLS: usize = 4;
        let member = self.members.get(joining.member_id.as_str());
        let before = self.protocol_bytes - member.map_or(0, Member::protocol_bytes);
        let bytes_max = turn.settings.record_bytes_max.saturating_mul(PROTOCOLS);
        before + protocol_bytes(&joining.protocols) > bytes_max
    }

    /// Checks the group size. During a rebalance only members that have rejoined count, because the
    /// others may be gone.
    fn has_room_for(&self, member_id: &str, turn: &Turn<'_>) -> bool {
        let members_max = turn.settings.members_max;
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
    fn supports_protocols(&self, joining: &Joining) -> bool {
        if self.is_empty() {
            return !joining.protocol_type.is_empty() && !joining.protocols.is_empty();
        }
        let supported_by_all = |protocol: &Protocol| {
            let mut members = self.members.values();
            members.all(|member| member.supports(&protocol.name))
        };
        self.protocol_type.as_ref() == Some(&joining.protocol_type)
            && joining.protocols.iter().any(supported_by_all)
    }

    fn add_pending_member(&mut self, joining: &Joining, turn: &mut Turn<'_>) {
        if self.pending.len() >= PENDING_MEMBERS_MAX {
            return turn.refuse_join(joining.token, "", ErrorCode::GroupMaxSizeReached);
        }
        let id: MemberId = joining.fresh_id.as_str().into();
        let mut session = Session::default();
        let time = millis(joining.session_timeout_ms);
        let member_id = Rc::clone(&id);
        session.extend(time, || Due::Session { member_id }, turn);
        self.pending.insert(id, session);
        let error = ErrorCode::MemberIdRequired;
        turn.refuse_join(joining.token, &joining.fresh_id, error);
    }

    fn add(&mut self, joining: Joining, turn: &mut Turn<'_>) {
        let id: MemberId = if joining.member_id.is_empty() {
            joining.fresh_id.into()
        } else {
            joining.member_id.into()
        };
        if self.members.is_empty() {
            self.protocol_type = Some(joining.protocol_type);
        }
        let member = Member {
            id: Rc::clone(&id),
            instance_id: joining.instance_id,
            client_id: joining.client_id,
            client_host: joining.client_host,
            rebalance_timeout_ms: joining.rebalance_timeout_ms,
            session_timeout_ms: joining.session_timeout_ms,
            protocols: joining.protocols,
            assignment: Bytes::new(),
            awaits_join: Some(joining.token),
            awaits_sync: None,
            is_new: true,
            order: 0,
            session: Session::default(),
        };
        if self.state == State::PreparingRebalance && self.is_initial {
            self.has_new_member = true;
        }
        self.insert_member(member);
        self.extend_session(&id, NEW_MEMBER_JOIN_TIME, turn);
        self.rebalance_or_complete(turn);
    }

    /// Handles a join that carries the id of an existing member.
    fn rejoin(&mut self, joining: Joining, turn: &mut Turn<'_>) {
        let member_id = joining.member_id.as_str();
        if let Err(error) = self.check_member(member_id, joining.instance_id.as_deref()) {
            return turn.refuse_join(joining.token, member_id, error);
        }
        let is_unchanged = self
            .members
            .get(member_id)
            .is_some_and(|member| member.protocols == joining.protocols);
        let is_leader = self.is_leader(member_id);
        match self.state {
            State::PreparingRebalance => self.update(joining, turn),
            // The member may have missed its join response.
            State::CompletingRebalance if is_unchanged => {
                let response = self.joined(member_id, is_leader);
                turn.reply_join(joining.token, response);
            }
            // A leader's join always rebalances, because its assignment may depend on more than the
            // members' metadata.
            State::Stable if is_unchanged && !is_leader => {
                let response = self.joined(member_id, false);
                turn.reply_join(joining.token, response);
            }
            State::CompletingRebalance | State::Stable => self.update(joining, turn),
            State::Empty => {
                let error = ErrorCode::UnknownMemberId;
                turn.refuse_join(joining.token, member_id, error);
            }
        }
    }

    fn update(&mut self, joining: Joining, turn: &mut Turn<'_>) {
        let id = Rc::from(joining.member_id.as_str());
        self.update_member(&id, joining, turn);
        self.rebalance_or_complete(turn);
    }

    /// Updates a member from its join request, which then waits for the rebalance.
    pub(super) fn update_member(
        &mut self,
        member_id: &MemberId,
        joining: Joining,
        turn: &mut Turn<'_>,
    ) {
        let Some(member) = self.members.get_mut(member_id) else {
            return;
        };
        self.protocol_bytes -= member.protocol_bytes();
        member.protocols = joining.protocols;
        self.protocol_bytes += member.protocol_bytes();
        member.rebalance_timeout_ms = joining.rebalance_timeout_ms;
        member.session_timeout_ms = joining.session_timeout_ms;
        match member.awaits_join.replace(joining.token) {
            None => self.awaiting_join += 1,
            // Fail the earlier attempt, whose connection is most likely closed.
            Some(earlier) => {
                turn.refuse_join(earlier, member_id, ErrorCode::RebalanceInProgress);
            }
        }
    }

    /// Builds the successful join response for a member of this generation.
    pub(super) fn joined(&self, member_id: &str, with_members: bool) -> JoinGroupResponse {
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
