//! The phases of a rebalance: prepare, wait for the joins, start a generation, wait for the syncs.
//! Pure but for the log line of each rebalance.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use protocol::error_code::ErrorCode;

use super::member::millis;
use super::{ClassicGroup, Context, State};
use crate::group::common::rebalance_log::{Cause, Reason, log_timed_out};
use crate::group::timer_queue::TimerKind;

/// The rebalance phase that a group waits in, with its deadline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Phase {
    /// By the monotonic clock.
    at: Duration,
    kind: PhaseKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PhaseKind {
    /// The initial rebalance delay of an empty group. New members extend it, up to `remaining`.
    Initial {
        delay: Duration,
        remaining: Duration,
    },
    /// Waiting for the members' `JoinGroup` requests.
    Join,
    /// Waiting for the members' `SyncGroup` requests.
    Sync,
}

impl ClassicGroup {
    /// Starts a rebalance after a member was added or changed, or tries to complete the current
    /// one.
    pub(super) fn rebalance_or_complete(&mut self, cause: Cause<'_>, context: &mut Context<'_>) {
        match self.state {
            State::Empty | State::CompletingRebalance | State::Stable => {
                self.prepare_rebalance(cause, context);
            }
            State::PreparingRebalance => self.complete_if_all_joined(context),
        }
    }

    pub(super) fn prepare_rebalance(&mut self, cause: Cause<'_>, context: &mut Context<'_>) {
        cause.log(
            context.group_id,
            "classic",
            self.generation.saturating_add(1),
        );
        if self.state == State::CompletingRebalance {
            self.fail_syncs(ErrorCode::RebalanceInProgress, context);
        }
        self.phase = None;
        self.is_initial = self.is_empty();
        self.transition_to(State::PreparingRebalance, context);
        if self.is_initial {
            self.has_new_member = false;
            let delay = context.settings.initial_rebalance_delay;
            let remaining = self.rebalance_timeout().saturating_sub(delay);
            self.wait(delay, PhaseKind::Initial { delay, remaining }, context);
        } else if self.have_all_joined() {
            self.complete_join(context);
        } else {
            self.wait(self.rebalance_timeout(), PhaseKind::Join, context);
        }
    }

    /// Completes the join phase early, except in an initial rebalance, which waits for unknown
    /// members.
    pub(super) fn complete_if_all_joined(&mut self, context: &mut Context<'_>) {
        let prepares = self.state == State::PreparingRebalance && !self.is_initial;
        if prepares && self.have_all_joined() {
            self.complete_join(context);
        }
    }

    /// Handles the timeout of a rebalance phase.
    pub(super) fn on_phase_timeout(&mut self, at: Duration, context: &mut Context<'_>) {
        let Some(phase) = self.phase.filter(|phase| phase.at == at) else {
            return; // the phase has already ended
        };
        self.phase = None;
        match phase.kind {
            PhaseKind::Initial { delay, remaining } => {
                if std::mem::take(&mut self.has_new_member) && !remaining.is_zero() {
                    let next = context.settings.initial_rebalance_delay.min(remaining);
                    let remaining = remaining.saturating_sub(delay);
                    let delay = next;
                    self.wait(next, PhaseKind::Initial { delay, remaining }, context);
                } else {
                    self.complete_join(context);
                }
            }
            PhaseKind::Join => self.complete_join(context),
            PhaseKind::Sync => {
                let unsynced: Vec<_> = self.unsynced.iter().map(Rc::clone).collect();
                for member_id in &unsynced {
                    self.remove_member(member_id, ErrorCode::UnknownMemberId, context);
                }
                let cause = match unsynced.first() {
                    Some(member_id) => Cause::of_member(Reason::SyncTimedOut, member_id),
                    None => Cause::of_group(Reason::SyncTimedOut),
                };
                self.prepare_rebalance(cause, context);
            }
        }
    }

    /// Starts a generation with the members that have joined. Static members are kept even if they
    /// have not joined; only their session timeout removes them.
    fn complete_join(&mut self, context: &mut Context<'_>) {
        self.phase = None;
        for member_id in self.ids_in_order() {
            let member = self.members.get(&member_id);
            let is_gone = member
                .is_some_and(|member| member.awaits_join.is_none() && member.instance_id.is_none());
            if is_gone {
                log_timed_out(context.group_id, &member_id);
                self.remove_member(&member_id, ErrorCode::UnknownMemberId, context);
            }
        }
        if !self.members.is_empty() && !self.elect_joined_leader() {
            // No member can be the leader. Wait until one joins or their sessions expire.
            return self.wait(self.rebalance_timeout(), PhaseKind::Join, context);
        }
        self.generation = self.generation.checked_add(1).unwrap_or(0);
        self.is_initial = false;
        self.unsynced.clear();
        if self.members.is_empty() {
            self.protocol = None;
            self.subscribed = self.subscription();
            self.transition_to(State::Empty, context);
            context.records.push(self.to_record(context.group_id));
            return;
        }
        self.protocol = self.select_protocol();
        self.subscribed = self.subscription();
        self.transition_to(State::CompletingRebalance, context);
        for member_id in self.ids_in_order() {
            let response = self.join_response(&member_id, self.is_leader(&member_id));
            if let Some(member) = self.members.get_mut(&member_id) {
                member.is_new = false;
                if let Some(token) = member.awaits_join.take() {
                    self.awaiting_join -= 1;
                    context.reply_join(token, response);
                }
            }
            self.renew_session(&member_id, context);
            self.unsynced.insert(member_id);
        }
        self.wait(self.rebalance_timeout(), PhaseKind::Sync, context);
    }

    /// Ensures that the leader has joined, because it must assign. Returns `false` if no member
    /// has.
    fn elect_joined_leader(&mut self) -> bool {
        let leader = self.leader.as_ref().and_then(|id| self.members.get(id));
        if leader.is_some_and(|leader| leader.awaits_join.is_some()) {
            return true;
        }
        let joined = self.members.values();
        let joined = joined.filter(|member| member.awaits_join.is_some());
        let Some(first) = joined.min_by_key(|member| member.order) else {
            return false;
        };
        self.leader = Some(Rc::clone(&first.id));
        true
    }

    /// Selects the protocol that most members prefer among those that all support.
    pub(super) fn select_protocol(&self) -> Option<String> {
        let members = self.in_order();
        let supported_by_all = |name: &str| members.iter().all(|member| member.supports(name));
        let mut votes: BTreeMap<&str, usize> = BTreeMap::new();
        let mut candidates = Vec::new();
        for member in &members {
            let names = member.protocols.iter().map(|protocol| &protocol.name);
            let vote = names
                .map(String::as_str)
                .find(|name| supported_by_all(name));
            if let Some(name) = vote {
                candidates.push(name);
                *votes.entry(name).or_default() += 1;
            }
        }
        let most = votes.values().copied().max()?;
        let winner = candidates.into_iter().find(|name| votes[name] == most);
        winner.map(str::to_owned)
    }

    fn have_all_joined(&self) -> bool {
        self.awaiting_join == self.members.len() && self.pending.is_empty()
    }

    fn rebalance_timeout(&self) -> Duration {
        let timeouts = self.members.values();
        let longest = timeouts.map(|member| member.rebalance_timeout_ms).max();
        millis(longest.unwrap_or(0))
    }

    fn wait(&mut self, time: Duration, kind: PhaseKind, context: &mut Context<'_>) {
        let at = context.now.monotonic.saturating_add(time);
        self.phase = Some(Phase { at, kind });
        context
            .timers
            .add(at, context.group_id, TimerKind::Rebalance);
    }

    /// Cancels the sync timeout if every member has synced.
    pub(super) fn cancel_sync_timeout_if_done(&mut self) {
        let waits = self
            .phase
            .is_some_and(|phase| phase.kind == PhaseKind::Sync);
        if waits && self.unsynced.is_empty() {
            self.phase = None;
        }
    }
}
