//! Share groups (KIP-932) at the group coordinator: their members and partition assignments. Pure.
//!
//! Several members may consume one partition, so no revocation is needed. The delivery state of
//! records is in [`crate::share`].

mod assignor;
mod describe;
pub mod heartbeat;
pub mod states;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::time::Duration;

use config::group_overrides::Membership;
use config::groups::GroupSettings;
use metadata::image::ClusterImage;
use protocol::messages::coordinator::{
    ShareGroupCurrentMemberAssignmentValue as Current, ShareGroupMemberMetadataValue as Member,
    ShareGroupMetadataValue as Epoch, ShareGroupStatePartitionMetadataValue as States,
    ShareGroupTargetAssignmentMemberValue as Target,
    ShareGroupTargetAssignmentMetadataValue as Assigned,
};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

use crate::group::Kind;
use crate::group::common::member_timers::MemberTimers;
use crate::group::common::metadata_hash::hash_topics;
use crate::group::common::rebalance_log::{Cause, Reason};
use crate::group::operation::{OperationContext, ShareOrStreamsGroup};
use crate::group::stored::stored_records;

stored_records! {
    Share, ShareRecord,
    of group {
        Assigned assigned: Assigned,
        States states: States,
        Epoch epoch: Epoch,
    }
    of member {
        Current current: Current,
        Target targets: Target,
        Member members: Member,
    }
}

type Partitions = BTreeSet<PartitionId>;

#[derive(Debug, Default)]
pub struct ShareGroup {
    pub(super) stored: Stored,
    timers: MemberTimers,
    /// The deadline of the share state initialization or deletion in progress. Only one runs at a
    /// time.
    busy_until: Duration,
    /// The image offset and group epoch at which all subscribed partitions were last found
    /// initialized.
    complete_at: Option<(i64, i32)>,
}

impl ShareGroup {
    pub(super) fn state(&self) -> &'static str {
        if self.stored.is_empty() {
            "Empty"
        } else {
            "Stable"
        }
    }

    fn topic_names(&self) -> BTreeSet<&str> {
        self.stored
            .members
            .values()
            .flat_map(|member| &member.subscribed_topic_names)
            .map(String::as_str)
            .collect()
    }

    fn metadata_hash(&self, image: &ClusterImage) -> i64 {
        hash_topics(self.topic_names().into_iter(), image)
    }

    fn bump_epoch(&mut self, context: &mut OperationContext<'_>, cause: Cause<'_>) {
        let epoch = Epoch {
            epoch: self.stored.group_epoch() + 1,
            metadata_hash: self.metadata_hash(context.image),
        };
        cause.log(context.group_id, Self::NAME, epoch.epoch);
        self.stored.write(context, ShareRecord::Epoch(Some(epoch)));
    }
}

impl ShareOrStreamsGroup for ShareGroup {
    const NAME: &str = "share";
    const REPLACES_CLASSIC: bool = false;

    fn of(kind: &Kind) -> Option<&Self> {
        if let Kind::Share(group) = kind {
            Some(group)
        } else {
            None
        }
    }

    fn of_mut(kind: &mut Kind) -> Option<&mut Self> {
        if let Kind::Share(group) = kind {
            Some(group)
        } else {
            None
        }
    }

    fn into_kind(self) -> Kind {
        Kind::Share(Box::new(self))
    }

    fn membership(settings: &GroupSettings, group_id: &str, image: &ClusterImage) -> Membership {
        settings.share.membership.of(group_id, image)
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
        for tombstone in ShareRecord::member_tombstones(member_id) {
            self.stored.write(context, tombstone);
        }
        self.timers.cancel_all(member_id);
        self.bump_epoch(context, Cause::of_member(reason, member_id));
        if self.stored.members.is_empty() {
            // Without a timestamp, the assignment interval does not delay the next member.
            let assigned = Assigned {
                assignment_epoch: self.stored.group_epoch(),
                assignment_timestamp: 0,
            };
            self.stored
                .write(context, ShareRecord::Assigned(Some(assigned)));
        }
    }

    fn loaded(&mut self, context: &OperationContext<'_>) {
        for member_id in self.stored.members.keys() {
            context.renew_session(&mut self.timers, member_id);
        }
    }
}

fn partition_ids(topic: Uuid, indexes: &[i32]) -> impl Iterator<Item = PartitionId> {
    indexes
        .iter()
        .map(move |index| PartitionId::new(topic, *index))
}
