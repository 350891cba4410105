//! A group of the classic protocol: members join, the leader assigns, and all members sync. Pure.
//!
//! The state is kept in memory. A completed generation is written as one record, which a load reads
//! back. Unlike all other state, a live group is therefore not built by replaying its record. Every
//! waiting request has a token here, and each token gets exactly one response.

pub mod delayed;
mod describe;
mod join;
mod member;
mod migrate;
mod rebalance;
pub mod requests;
mod session;
mod static_member;
mod subscription;
mod sync;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use config::groups::GroupSettings;
use foldhash::HashMap;
use protocol::error_code::ErrorCode;
use protocol::messages::coordinator::GroupMetadataValue;
use protocol::messages::{JoinGroupResponse, SyncGroupResponse};

pub use self::join::JoinRequest;
pub use self::member::Protocol;
use self::member::{Member, MemberId, Session};
pub(crate) use self::migrate::MigratedMember;
use self::rebalance::Phase;
pub use self::session::LeavingMember;
pub use self::sync::SyncRequest;
use crate::group::GroupId;
use crate::group::classic::delayed::{DelayedResponse, Reply, Token};
use crate::group::common::rebalance_log::{Cause, Reason};
use crate::group::offset_commit::Committer;
use crate::group::record::GroupRecord;
use crate::group::timer_queue::{TimerKind, TimerQueue};
use crate::machine::Now;

/// The protocol type whose metadata the broker understands.
const CONSUMER_PROTOCOL: &str = "consumer";

/// Kafka's group states, except `Dead`: a deleted group is not kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum State {
    /// The group has no members, but may have offsets.
    #[default]
    Empty,
    /// Members are joining.
    PreparingRebalance,
    /// All members have joined, and the group waits for the leader's assignment.
    CompletingRebalance,
    /// Every member has, or can fetch, its assignment.
    Stable,
}

impl State {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::PreparingRebalance => "PreparingRebalance",
            Self::CompletingRebalance => "CompletingRebalance",
            Self::Stable => "Stable",
        }
    }
}

/// The membership and rebalance state of a classic group.
#[derive(Debug, Default)]
pub struct ClassicGroup {
    state: State,
    /// The wall-clock time of the last state change. Old record versions do not have it.
    state_since_ms: Option<i64>,
    generation: i32,
    protocol_type: Option<String>,
    /// The protocol selected for this generation.
    protocol: Option<String>,
    leader: Option<MemberId>,
    members: HashMap<MemberId, Member>,
    order_next: u64,
    /// The member of each `group.instance.id`.
    static_members: BTreeMap<String, MemberId>,
    /// Pending members: clients that received a member id and have not yet joined with it.
    pending: BTreeMap<MemberId, Session>,
    awaiting_join: usize,
    /// The memory used by the protocols of all members.
    protocol_bytes: usize,
    /// Members of this generation that have not sent `SyncGroup` yet.
    unsynced: BTreeSet<MemberId>,
    /// Whether the rebalance in progress is the first one of an empty group.
    is_initial: bool,
    /// Whether a member has joined since the initial delay was last started.
    has_new_member: bool,
    phase: Option<Phase>,
    /// The topics that a stable group of consumers subscribes to, or `None` if unknown.
    subscribed: Option<BTreeSet<String>>,
}

/// The context of one operation on a classic group, and the records and responses that it produces.
#[derive(Debug)]
pub(crate) struct Context<'a> {
    pub(crate) group_id: &'a GroupId,
    pub(crate) settings: &'a GroupSettings,
    pub(crate) now: Now,
    pub(crate) timers: &'a mut TimerQueue,
    pub(crate) records: Vec<GroupRecord>,
    pub(crate) replies: Vec<Reply>,
}

impl Context<'_> {
    fn reply_join(&mut self, token: Token, response: JoinGroupResponse) {
        let response = DelayedResponse::Join(response);
        self.replies.push(Reply { token, response });
    }

    fn reply_sync(&mut self, token: Token, response: SyncGroupResponse) {
        let response = DelayedResponse::Sync(response);
        self.replies.push(Reply { token, response });
    }

    fn fail_join(&mut self, token: Token, member_id: &str, error: ErrorCode) {
        self.reply_join(token, join_error_response(member_id, error));
    }

    fn fail_sync(&mut self, token: Token, error: ErrorCode) {
        self.reply_sync(token, sync_error_response(error));
    }
}

/// Builds a `JoinGroup` error response.
pub fn join_error_response(member_id: &str, error: ErrorCode) -> JoinGroupResponse {
    JoinGroupResponse {
        error_code: error.into(),
        protocol_name: None,
        member_id: member_id.to_owned(),
        ..JoinGroupResponse::default()
    }
}

/// Builds a `SyncGroup` error response.
pub fn sync_error_response(error: ErrorCode) -> SyncGroupResponse {
    SyncGroupResponse {
        error_code: error.into(),
        ..SyncGroupResponse::default()
    }
}

impl ClassicGroup {
    pub(crate) fn from_record(value: &GroupMetadataValue) -> Self {
        let protocol = value.protocol.clone();
        let mut group = Self {
            state: if value.members.is_empty() {
                State::Empty
            } else {
                State::Stable
            },
            state_since_ms: Some(value.current_state_timestamp).filter(|since| *since != -1),
            generation: value.generation,
            protocol_type: Some(value.protocol_type.clone()).filter(|name| !name.is_empty()),
            leader: value.leader.as_deref().map(Rc::from),
            ..Self::default()
        };
        for value in &value.members {
            let member = Member::from_record(value, protocol.as_deref(), group.order_next);
            group.insert_member(member);
        }
        group.protocol = protocol;
        group.subscribed = group.subscription();
        group
    }

    /// Builds the group metadata record of the current generation.
    pub(crate) fn to_record(&self, group_id: &GroupId) -> GroupRecord {
        let protocol = self.protocol.as_deref();
        let members = self.in_order().into_iter();
        let value = GroupMetadataValue {
            protocol_type: self.protocol_type.clone().unwrap_or_default(),
            generation: self.generation,
            protocol: self.protocol.clone(),
            leader: self
                .leader
                .as_ref()
                .map(|leader| leader.as_ref().to_owned()),
            current_state_timestamp: self.state_since_ms.unwrap_or(-1),
            members: members.map(|member| member.to_record(protocol)).collect(),
        };
        GroupRecord::GroupMetadata {
            group: group_id.as_ref().to_owned(),
            value: Some(value),
        }
    }

    pub(crate) fn state(&self) -> State {
        self.state
    }

    /// The number of members that have been given an id and have not joined with it yet.
    pub(crate) fn pending_count(&self) -> usize {
        self.pending.len()
    }

    /// Whether this is a member, a pending member or a static member's instance.
    pub(crate) fn knows(&self, member_id: &str, instance_id: Option<&str>) -> bool {
        self.members.contains_key(member_id)
            || self.pending.contains_key(member_id)
            || instance_id.is_some_and(|id| self.static_members.contains_key(id))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.state == State::Empty
    }

    /// Whether the group has neither members nor pending members.
    pub(crate) fn is_unused(&self) -> bool {
        self.is_empty() && self.pending.is_empty()
    }

    /// Whether the group never had a generation, and so has no metadata record.
    pub(crate) fn has_no_history(&self) -> bool {
        self.generation == 0
    }

    /// Handles an expired timer entry of this group.
    pub(crate) fn on_timer(&mut self, kind: &TimerKind, at: Duration, context: &mut Context<'_>) {
        match kind {
            TimerKind::Session { member_id } => self.on_session_timer(member_id, at, context),
            TimerKind::Rebalance => self.on_phase_timeout(at, context),
            // These entries date from before the group migrated to the classic protocol.
            TimerKind::Consumer | TimerKind::ShareOrStreams => {}
        }
    }

    /// Returns the start of an offset's retention period, or `None` if it cannot expire now.
    pub(crate) fn offset_retention_start(&self, topic: &str, commit_ms: i64) -> Option<i64> {
        if self.protocol_type.is_none() {
            return Some(commit_ms);
        }
        if self.is_subscribed_to(topic) {
            return None;
        }
        match self.state {
            State::Empty => Some(self.state_since_ms.unwrap_or(commit_ms)),
            State::Stable if self.subscribed.is_some() => Some(commit_ms),
            State::Stable | State::PreparingRebalance | State::CompletingRebalance => None,
        }
    }

    /// Starts the members' sessions after a load, and rebalances if the group exceeds the maximum
    /// size.
    pub(crate) fn loaded(&mut self, context: &mut Context<'_>) {
        let ids: Vec<MemberId> = self.members.keys().map(Rc::clone).collect();
        for id in ids {
            self.renew_session(&id, context);
        }
        if self.members.len() > context.settings.members_max {
            self.prepare_rebalance(Cause::of_group(Reason::GroupTooLarge), context);
        }
    }

    /// Fails all waiting requests with `NOT_COORDINATOR`.
    pub(crate) fn abandon(&mut self, replies: &mut Vec<Reply>) {
        self.fail_waiting_requests(ErrorCode::NotCoordinator, replies);
    }

    fn fail_waiting_requests(&mut self, error: ErrorCode, replies: &mut Vec<Reply>) {
        for member in self.members.values_mut() {
            if let Some(token) = member.awaits_join.take() {
                let response = DelayedResponse::Join(join_error_response(&member.id, error));
                replies.push(Reply { token, response });
            }
            if let Some(token) = member.awaits_sync.take() {
                let response = DelayedResponse::Sync(sync_error_response(error));
                replies.push(Reply { token, response });
            }
        }
        self.awaiting_join = 0;
    }

    /// Validates that the client may commit offsets for this group.
    pub(crate) fn check_committer(
        &self,
        committer: &Committer,
        in_transaction: bool,
    ) -> Result<(), ErrorCode> {
        let generation = committer.generation_or_epoch;
        // Tools and consumers without group management may commit to an empty group.
        if generation < 0 && self.is_empty() {
            return Ok(());
        }
        let instance_id = committer.group_instance_id.as_deref();
        if generation >= 0 || !committer.member_id.is_empty() || instance_id.is_some() {
            self.check_member(&committer.member_id, instance_id)?;
            self.check_generation(generation)?;
        } else if !in_transaction {
            return Err(ErrorCode::UnknownMemberId);
        }
        if !in_transaction && self.state == State::CompletingRebalance {
            return Err(ErrorCode::RebalanceInProgress);
        }
        Ok(())
    }

    fn check_member(&self, member_id: &str, instance_id: Option<&str>) -> Result<(), ErrorCode> {
        if let Some(instance_id) = instance_id {
            match self.static_members.get(instance_id) {
                None => return Err(ErrorCode::UnknownMemberId),
                Some(current) if current.as_ref() != member_id => {
                    return Err(ErrorCode::FencedInstanceId);
                }
                Some(_) => {}
            }
        }
        if self.members.contains_key(member_id) {
            Ok(())
        } else {
            Err(ErrorCode::UnknownMemberId)
        }
    }

    pub(crate) fn generation(&self) -> i32 {
        self.generation
    }

    /// Asserts the invariants that hold between operations.
    #[cfg(test)]
    pub(crate) fn check_invariants(&self) {
        let waiting = |member: &&Member| member.awaits_join.is_some();
        let members = self.members.values();
        assert_eq!(self.awaiting_join, members.filter(waiting).count());
        let protocol_bytes = self.members.values().map(Member::protocol_bytes);
        assert_eq!(self.protocol_bytes, protocol_bytes.sum::<usize>());
        // A preparing group may have lost all its members and still wait for a pending member.
        let may_be_empty = matches!(self.state, State::Empty | State::PreparingRebalance);
        assert!(may_be_empty || !self.members.is_empty());
        assert!(!self.is_empty() || self.members.is_empty());
        assert_eq!(self.leader.is_some(), !self.members.is_empty());
        if let Some(leader) = &self.leader {
            assert!(self.members.contains_key(leader), "the leader is a member");
        }
        for member in self.members.values() {
            assert!(!self.pending.contains_key(&member.id));
            let joins = self.state == State::PreparingRebalance;
            assert!(member.awaits_join.is_none() || joins);
            let syncs = self.state == State::CompletingRebalance;
            assert!(member.awaits_sync.is_none() || syncs);
            let entry_at = member.session.entry_at;
            assert!(
                entry_at.is_some_and(
                    |at| at <= member.session.deadline || member.is_awaiting_response()
                )
            );
        }
        for (instance_id, member_id) in &self.static_members {
            let member = self.members.get(member_id);
            assert!(member.is_some_and(|member| member.instance_id.as_ref() == Some(instance_id)));
        }
        let rebalances = matches!(
            self.state,
            State::PreparingRebalance | State::CompletingRebalance
        );
        assert!(
            !rebalances || self.phase.is_some(),
            "a rebalance always ends"
        );
    }

    fn check_generation(&self, generation: i32) -> Result<(), ErrorCode> {
        if generation == self.generation {
            Ok(())
        } else {
            Err(ErrorCode::IllegalGeneration)
        }
    }

    fn is_leader(&self, member_id: &str) -> bool {
        self.leader.as_deref() == Some(member_id)
    }

    /// Returns the members in join order.
    fn in_order(&self) -> Vec<&Member> {
        let mut members: Vec<&Member> = self.members.values().collect();
        members.sort_unstable_by_key(|member| member.order);
        members
    }

    fn ids_in_order(&self) -> Vec<MemberId> {
        let members = self.in_order().into_iter();
        members.map(|member| Rc::clone(&member.id)).collect()
    }

    fn insert_member(&mut self, mut member: Member) {
        member.order = self.order_next;
        self.order_next += 1;
        let id = Rc::clone(&member.id);
        if let Some(instance_id) = &member.instance_id {
            self.static_members
                .insert(instance_id.clone(), Rc::clone(&id));
        }
        if self.leader.is_none() {
            self.leader = Some(Rc::clone(&id));
        }
        self.awaiting_join += usize::from(member.awaits_join.is_some());
        self.protocol_bytes += member.protocol_bytes();
        self.pending.remove(&id);
        self.members.insert(id, member);
    }

    /// Removes a member and fails its waiting requests with `error`.
    fn remove_member(&mut self, member_id: &str, error: ErrorCode, context: &mut Context<'_>) {
        self.pending.remove(member_id);
        let Some(member) = self.members.remove(member_id) else {
            return;
        };
        self.protocol_bytes -= member.protocol_bytes();
        self.unsynced.remove(member_id);
        if let Some(instance_id) = &member.instance_id {
            self.static_members.remove(instance_id);
        }
        if let Some(token) = member.awaits_join {
            self.awaiting_join -= 1;
            context.fail_join(token, "", error);
        }
        if let Some(token) = member.awaits_sync {
            context.fail_sync(token, error);
        }
        if self.is_leader(member_id) {
            let first = self.members.values().min_by_key(|member| member.order);
            self.leader = first.map(|member| Rc::clone(&member.id));
        }
    }

    fn transition_to(&mut self, state: State, context: &Context<'_>) {
        self.state = state;
        self.state_since_ms = Some(context.now.wall_ms);
    }

    /// Restarts a member's session timeout.
    fn renew_session(&mut self, member_id: &str, context: &mut Context<'_>) {
        if let Some(member) = self.members.get_mut(member_id) {
            let time = member.session_timeout();
            let kind = || TimerKind::Session {
                member_id: Rc::clone(&member.id),
            };
            member.session.extend(time, kind, context);
        }
    }

    /// As [`ClassicGroup::renew_session`], with an explicit timeout.
    fn extend_session(&mut self, member_id: &str, time: Duration, context: &mut Context<'_>) {
        if let Some(member) = self.members.get_mut(member_id) {
            let kind = || TimerKind::Session {
                member_id: Rc::clone(&member.id),
            };
            member.session.extend(time, kind, context);
        }
    }
}

impl Session {
    /// Sets the deadline to `time` from now, and adds a timer entry unless one fires by then.
    fn extend(
        &mut self,
        time: Duration,
        kind: impl FnOnce() -> TimerKind,
        context: &mut Context<'_>,
    ) {
        self.deadline = context.now.monotonic.saturating_add(time);
        let is_covered = self
            .entry_at
            .is_some_and(|entry_at| entry_at <= self.deadline);
        if !is_covered {
            self.entry_at = Some(self.deadline);
            context.timers.add(self.deadline, context.group_id, kind());
        }
    }
}
