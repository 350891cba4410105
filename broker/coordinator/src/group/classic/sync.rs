//! Handles `SyncGroup`: persists the leader's assignment and then sends it to every member. Pure.

use bytes::Bytes;
use foldhash::HashMap;
use protocol::error_code::ErrorCode;
use protocol::messages::SyncGroupResponse;

use super::{ClassicGroup, Context, State};
use crate::group::classic::delayed::Token;
use crate::group::common::rebalance_log::{Cause, Reason, log_stable};

/// A sync request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SyncRequest {
    pub token: Token,
    pub member_id: String,
    pub instance_id: Option<String>,
    pub generation: i32,
    pub protocol_type: Option<String>,
    pub protocol: Option<String>,
    /// Assignments by member id. Only those that the leader sends are used.
    pub assignments: Vec<(String, Bytes)>,
}

impl ClassicGroup {
    /// Handles a sync. The response is sent immediately, or when the leader has sent the
    /// assignment.
    pub(crate) fn sync(&mut self, request: SyncRequest, context: &mut Context<'_>) {
        let (token, member_id) = (request.token, request.member_id.as_str());
        if let Err(error) = self.check_sync(&request) {
            return context.fail_sync(token, error);
        }
        match self.state {
            State::Empty => context.fail_sync(token, ErrorCode::UnknownMemberId),
            State::PreparingRebalance => context.fail_sync(token, ErrorCode::RebalanceInProgress),
            State::CompletingRebalance => {
                self.delay_sync(member_id, token, context);
                if self.is_leader(member_id) {
                    self.assign(request.assignments, context);
                }
            }
            State::Stable => {
                self.unsynced.remove(member_id);
                self.cancel_sync_timeout_if_done();
                let response = self.sync_response(member_id);
                context.reply_sync(token, response);
            }
        }
    }

    fn check_sync(&self, request: &SyncRequest) -> Result<(), ErrorCode> {
        self.check_member(&request.member_id, request.instance_id.as_deref())?;
        self.check_generation(request.generation)?;
        let differs = |requested: &Option<String>, selected: &Option<String>| {
            requested.is_some() && selected.is_some() && requested != selected
        };
        if differs(&request.protocol_type, &self.protocol_type)
            || differs(&request.protocol, &self.protocol)
        {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        Ok(())
    }

    fn delay_sync(&mut self, member_id: &str, token: Token, context: &mut Context<'_>) {
        self.unsynced.remove(member_id);
        self.cancel_sync_timeout_if_done();
        if let Some(member) = self.members.get_mut(member_id)
            && let Some(earlier) = member.awaits_sync.replace(token)
        {
            context.fail_sync(earlier, ErrorCode::RebalanceInProgress);
        }
    }

    /// Applies the leader's assignment. Members that it omits get an empty one.
    fn assign(&mut self, assignments: Vec<(String, Bytes)>, context: &mut Context<'_>) {
        let mut assignments: HashMap<String, Bytes> = assignments.into_iter().collect();
        let bytes = self.record_bytes(assignments.values());
        if bytes > context.settings.record_bytes_max {
            // The record can never be written. Rebalance, since members may rejoin with less
            // metadata.
            self.fail_syncs(ErrorCode::UnknownServerError, context);
            return self.prepare_rebalance(Cause::of_group(Reason::AssignmentTooLarge), context);
        }
        for member in self.members.values_mut() {
            let assignment = assignments.remove(member.id.as_ref());
            // Copy the bytes, because a slice would keep the whole request in memory.
            member.assignment = assignment.map_or_else(Bytes::new, |a| Bytes::copy_from_slice(&a));
        }
        self.transition_to(State::Stable, context);
        log_stable(context.group_id, self.generation, self.members.len());
        context.records.push(self.to_record(context.group_id));
        for member_id in self.ids_in_order() {
            let response = self.sync_response(&member_id);
            let member = self.members.get_mut(&member_id);
            if let Some(token) = member.and_then(|member| member.awaits_sync.take()) {
                context.reply_sync(token, response);
                self.renew_session(&member_id, context);
            }
        }
    }

    fn sync_response(&self, member_id: &str) -> SyncGroupResponse {
        let member = self.members.get(member_id);
        SyncGroupResponse {
            protocol_type: self.protocol_type.clone(),
            protocol_name: self.protocol.clone(),
            assignment: member.map_or_else(Bytes::new, |member| member.assignment.clone()),
            ..SyncGroupResponse::default()
        }
    }

    /// Clears this generation's assignments and fails all waiting syncs.
    pub(super) fn fail_syncs(&mut self, error: ErrorCode, context: &mut Context<'_>) {
        for member_id in self.ids_in_order() {
            let Some(member) = self.members.get_mut(&member_id) else {
                continue;
            };
            member.assignment = Bytes::new();
            if let Some(token) = member.awaits_sync.take() {
                context.fail_sync(token, error);
                self.renew_session(&member_id, context);
            }
        }
    }

    /// Returns an upper bound for the size of the group's record.
    pub(super) fn record_bytes<'a>(&self, assignments: impl Iterator<Item = &'a Bytes>) -> usize {
        const MEMBER_BYTES: usize = 64;
        const HEAD_BYTES: usize = 1024;
        let protocol = self.protocol.as_deref();
        let members = self.members.values().map(|member| {
            let instance = member.instance_id.as_ref().map_or(0, String::len);
            let texts = member.id.len() + member.client_id.len() + member.client_host.len();
            MEMBER_BYTES + instance + texts + member.metadata(protocol).len()
        });
        let assigned: usize = assignments.map(Bytes::len).sum();
        HEAD_BYTES + members.sum::<usize>() + assigned
    }
}
