//! Streams groups (KIP-1071): the coordinator knows the topology of a Kafka Streams application, and assigns its tasks. Pure.

mod assignor;
mod committer;
mod describe;
mod heartbeat;
mod layout;
mod reconcile;
pub mod request;
mod static_member;
mod task_offsets;
mod tasks;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use config::group_overrides::Membership;
use config::groups::GroupSettings;
use metadata::image::ClusterImage;
use protocol::messages::coordinator::{
    Endpoint, StreamsGroupCurrentMemberAssignmentValue as Current,
    StreamsGroupMemberMetadataValue as Member, StreamsGroupMetadataValue as Epoch,
    StreamsGroupTargetAssignmentMemberValue as Target,
    StreamsGroupTargetAssignmentMetadataValue as Assigned, StreamsGroupTopologyValue as Topology,
};

use self::layout::Layout;
use self::task_offsets::TaskOffsets;
use crate::group::Kind;
use crate::group::common::member_timers::MemberTimers;
use crate::group::common::rebalance_log::{Cause, Reason};
use crate::group::operation::{OperationContext, ShareOrStreamsGroup};
use crate::group::stored::stored_records;

stored_records! {
    Streams, StreamsRecord,
    of group {
        Assigned assigned: Assigned,
        Topology topology: Topology,
        Epoch epoch: Epoch,
    }
    of member {
        Current current: Current,
        Target targets: Target,
        Member members: Member,
    }
}

/// The `status_code` that reports internal topics which do not exist yet.
pub const MISSING_INTERNAL_TOPICS: i8 = 3;
/// The `status_code` that reports client tags which the group requires and the member lacks.
pub const MISSING_CLIENT_TAGS: i8 = 6;

#[derive(Debug, Default)]
pub struct StreamsGroup {
    pub(super) stored: Stored,
    timers: MemberTimers,
    /// The cached layout, with the offset of the image that it was computed from.
    layout: Option<(i64, Rc<Layout>)>,
    /// The end of the initial rebalance delay, during which the first member waits for others.
    delayed_until: Duration,
    /// Bumped when the tasks of a member with an interactive query endpoint change.
    endpoint_epoch: i32,
    /// The member that requested the shutdown of the whole application.
    shutdown_requested_by: Option<String>,
    /// What each member has reported about its state stores. It is not persisted.
    task_offsets: BTreeMap<String, TaskOffsets>,
}

impl StreamsGroup {
    pub(super) fn state(&self) -> &'static str {
        let stored = &self.stored;
        let is_reconciled = |current: &Current| {
            current.state == reconcile::STABLE && current.member_epoch == stored.assignment_epoch()
        };
        let validated_epoch = stored
            .epoch
            .as_ref()
            .map(|epoch| epoch.validated_topology_epoch);
        let topology_epoch = stored.topology.as_ref().map(|topology| topology.epoch);
        if stored.is_empty() {
            "Empty"
        } else if validated_epoch != topology_epoch {
            "NotReady"
        } else if stored.group_epoch() > stored.assignment_epoch() {
            "Assigning"
        } else if stored.current.values().all(is_reconciled) {
            "Stable"
        } else {
            "Reconciling"
        }
    }

    fn endpoint_of(&self, member_id: &str) -> Option<&Endpoint> {
        self.stored.members.get(member_id)?.user_endpoint.as_ref()
    }

    fn bump_endpoint_epoch(&mut self) {
        self.endpoint_epoch = self.endpoint_epoch.wrapping_add(1);
    }

    /// Deletes the member's records and its state in memory.
    fn delete_member(&mut self, context: &mut OperationContext<'_>, member_id: &str) {
        for tombstone in StreamsRecord::member_tombstones(member_id) {
            self.stored.write(context, tombstone);
        }
        self.timers.cancel_all(member_id);
        self.task_offsets.remove(member_id);
    }
}

impl ShareOrStreamsGroup for StreamsGroup {
    const NAME: &str = "streams";
    const REPLACES_CLASSIC: bool = true;

    fn of(kind: &Kind) -> Option<&Self> {
        if let Kind::Streams(group) = kind {
            Some(group)
        } else {
            None
        }
    }

    fn of_mut(kind: &mut Kind) -> Option<&mut Self> {
        if let Kind::Streams(group) = kind {
            Some(group)
        } else {
            None
        }
    }

    fn into_kind(self) -> Kind {
        Kind::Streams(Box::new(self))
    }

    fn membership(settings: &GroupSettings, group_id: &str, image: &ClusterImage) -> Membership {
        settings.streams.membership.of(group_id, image)
    }

    fn timers(&mut self) -> &mut MemberTimers {
        &mut self.timers
    }

    fn remove_member(
        &mut self,
        context: &mut OperationContext<'_>,
        member_id: &str,
        reason: Reason,
    ) {
        if self.endpoint_of(member_id).is_some() {
            self.bump_endpoint_epoch();
        }
        let epoch = Epoch {
            epoch: self.stored.group_epoch() + 1,
            ..self.stored.epoch.clone().unwrap_or_default()
        };
        Cause::of_member(reason, member_id).log(context.group_id, Self::NAME, epoch.epoch);
        self.delete_member(context, member_id);
        self.stored
            .write(context, StreamsRecord::Epoch(Some(epoch)));
        if self.stored.is_empty() {
            self.shutdown_requested_by = None;
            // An empty group has nothing to assign. Without a time, its next assignment is not delayed.
            let assigned = Assigned {
                assignment_epoch: self.stored.group_epoch(),
                assignment_timestamp: 0,
            };
            self.stored
                .write(context, StreamsRecord::Assigned(Some(assigned)));
        }
    }

    fn loaded(&mut self, context: &OperationContext<'_>) {
        for member_id in self.stored.members.keys() {
            context.renew_session(&mut self.timers, member_id);
            self.stored
                .update_revocation_timer(context, &mut self.timers, member_id);
        }
        // Start at an epoch that members are unlikely to have from the previous coordinator.
        self.endpoint_epoch = i32::try_from(context.now.wall_ms % i64::from(i32::MAX)).unwrap_or(0);
    }
}
