//! Converts a classic group of consumers to and from the consumer protocol. Pure.

use std::rc::Rc;

use bytes::Bytes;
use protocol::error_code::ErrorCode;

use super::member::{Member, Protocol, Session};
use super::{CONSUMER_PROTOCOL, ClassicGroup, Context, State};
use crate::group::classic::delayed::Reply;
use crate::group::common::rebalance_log::{Cause, Reason};

/// A member in a form that both group types understand.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MigratedMember {
    pub(crate) id: String,
    pub(crate) instance_id: Option<String>,
    pub(crate) client_id: String,
    pub(crate) client_host: String,
    pub(crate) rebalance_timeout_ms: i32,
    pub(crate) session_timeout_ms: i32,
    pub(crate) protocols: Vec<Protocol>,
    /// Serialized in the embedded consumer protocol. Empty if the member has no assignment.
    pub(crate) assignment: Bytes,
}

impl ClassicGroup {
    pub(crate) fn member_count(&self) -> usize {
        self.members.len()
    }

    /// Returns the members in join order, each with the group's selected protocol first.
    pub(crate) fn migrated_members(&self) -> Vec<MigratedMember> {
        let migrated = |member: &Member| {
            let mut protocols = member.protocols.clone();
            protocols.sort_by_key(|protocol| self.protocol.as_ref() != Some(&protocol.name));
            MigratedMember {
                id: member.id.as_ref().to_owned(),
                instance_id: member.instance_id.clone(),
                client_id: member.client_id.clone(),
                client_host: member.client_host.clone(),
                rebalance_timeout_ms: member.rebalance_timeout_ms,
                session_timeout_ms: member.session_timeout_ms,
                protocols,
                assignment: member.assignment.clone(),
            }
        };
        self.in_order().into_iter().map(migrated).collect()
    }

    /// Creates a stable group with these members.
    pub(crate) fn from_migrated_members(
        migrated_members: Vec<MigratedMember>,
        generation: i32,
        wall_ms: i64,
    ) -> Self {
        let mut group = Self {
            state: State::Stable,
            state_since_ms: Some(wall_ms),
            generation,
            protocol_type: Some(CONSUMER_PROTOCOL.to_owned()),
            ..Self::default()
        };
        for migrated in migrated_members {
            group.insert_member(Member {
                id: migrated.id.as_str().into(),
                instance_id: migrated.instance_id,
                client_id: migrated.client_id,
                client_host: migrated.client_host,
                rebalance_timeout_ms: migrated.rebalance_timeout_ms,
                session_timeout_ms: migrated.session_timeout_ms,
                protocols: migrated.protocols,
                assignment: migrated.assignment,
                awaits_join: None,
                awaits_sync: None,
                is_new: false,
                order: 0,
                session: Session::default(),
            });
        }
        group.protocol = group.select_protocol();
        group.subscribed = group.subscription();
        group
    }

    pub(crate) fn selected_protocol(&self) -> Option<&str> {
        self.protocol.as_deref()
    }

    /// Completes a downgrade from the consumer protocol: records the group, starts the sessions,
    /// and rebalances unless its assignment is current.
    pub(crate) fn complete_downgrade(&mut self, is_stable: bool, context: &mut Context<'_>) {
        context.records.push(self.to_record(context.group_id));
        for id in self.ids_in_order() {
            self.renew_session(&Rc::clone(&id), context);
        }
        if !is_stable {
            self.prepare_rebalance(Cause::of_group(Reason::Downgraded), context);
        }
    }

    /// Prepares an upgrade to the consumer protocol by telling all waiting members to rejoin.
    pub(crate) fn prepare_upgrade(&mut self) -> Vec<Reply> {
        let mut replies = Vec::new();
        self.fail_waiting_requests(ErrorCode::RebalanceInProgress, &mut replies);
        replies
    }
}
