//! Handles a static member that rejoins (KIP-345). It replaces the old member under a new member
//! id. There is no rebalance unless one is in progress or the selected protocol would change. Pure.

use std::rc::Rc;

use protocol::error_code::ErrorCode;

use super::member::{MemberId, Session, metadata_of};
use super::{ClassicGroup, Context, JoinRequest, State};
use crate::group::common::rebalance_log::{Cause, Reason};

impl ClassicGroup {
    pub(super) fn replace_static(
        &mut self,
        current: &MemberId,
        request: JoinRequest,
        context: &mut Context<'_>,
    ) {
        if self.state == State::Stable && !self.fits_replacement(current, &request, context) {
            return context.fail_join(request.token, "", ErrorCode::UnknownServerError);
        }
        let id: MemberId = request.fresh_id.as_str().into();
        let leader_before = self.leader.clone();
        self.rename(current, &id, context);
        let (token, can_skip) = (request.token, request.can_skip_assignment);
        self.update_member(&id, request, context);
        self.renew_session(&id, context);
        match self.state {
            State::Stable if self.select_protocol().as_ref() == self.protocol.as_ref() => {
                if let Some(member) = self.members.get_mut(&id) {
                    member.awaits_join = None;
                    self.awaiting_join -= 1;
                }
                self.subscribed = self.subscription();
                let mut response = self.join_response(&id, false);
                if can_skip {
                    let is_leader = self.is_leader(&id);
                    response = self.join_response(&id, is_leader);
                    response.skip_assignment = is_leader;
                } else if let Some(leader) = leader_before {
                    // Return the old leader id, so that the client does not consider itself the
                    // leader and assign.
                    leader.as_ref().clone_into(&mut response.leader);
                }
                context.records.push(self.to_record(context.group_id));
                context.reply_join(token, response);
            }
            // The leader may currently be computing an assignment for the old member id.
            State::Stable | State::CompletingRebalance => {
                self.prepare_rebalance(Cause::of_member(Reason::StaticMemberReplaced, &id), context)
            }
            State::PreparingRebalance => self.complete_if_all_joined(context),
            State::Empty => {
                self.remove_member(&id, ErrorCode::UnknownMemberId, context);
            }
        }
    }

    /// Whether the record of this generation can be written with the joining member's metadata.
    fn fits_replacement(
        &self,
        current: &str,
        request: &JoinRequest,
        context: &Context<'_>,
    ) -> bool {
        let protocol = self.protocol.as_deref();
        let old = self.members.get(current);
        let removed = old.map_or(0, |old| old.metadata(protocol).len());
        let added = metadata_of(&request.protocols, protocol).len();
        let assignments = self.members.values().map(|member| &member.assignment);
        added <= removed
            || self.record_bytes(assignments) + added - removed <= context.settings.record_bytes_max
    }

    /// Changes a member's id, and fences the requests that use the old one.
    fn rename(&mut self, old: &MemberId, new: &MemberId, context: &mut Context<'_>) {
        let Some(mut member) = self.members.remove(old) else {
            return;
        };
        if let Some(token) = member.awaits_join.take() {
            self.awaiting_join -= 1;
            context.fail_join(token, old, ErrorCode::FencedInstanceId);
        }
        if let Some(token) = member.awaits_sync.take() {
            context.fail_sync(token, ErrorCode::FencedInstanceId);
        }
        if self.unsynced.remove(old) {
            self.unsynced.insert(Rc::clone(new));
        }
        if self.is_leader(old) {
            self.leader = Some(Rc::clone(new));
        }
        if let Some(instance_id) = &member.instance_id {
            self.static_members
                .insert(instance_id.clone(), Rc::clone(new));
        }
        member.id = Rc::clone(new);
        member.is_new = false;
        member.session = Session::default();
        self.members.insert(Rc::clone(new), member);
    }
}
