//! Reconciliation moves one member a step towards its target assignment. Pure.
//!
//! A member first revokes the partitions that are not in its target, and acknowledges this in a
//! heartbeat. Only then does it enter the target epoch and receive the free partitions. A partition
//! therefore has one owner at a time: it is assigned only when no member owns it, and stays owned
//! until its owner reports otherwise.
//!
//! ```text
//!          new target, must revoke              acknowledged
//! Stable ------------------------------> Unrevoked ------------------> (as from Stable)
//!    |
//!    +-- new target, nothing to revoke --> Stable, or Unreleased while others own part of it
//! ```

use std::collections::{BTreeMap, BTreeSet};

use protocol::messages::consumer_group_heartbeat_request::TopicPartitions as ReportedPartitions;
use protocol::types::Uuid;

use crate::group::consumer::assignor::Assignment;
use crate::group::consumer::member::{Member, MemberState, Owned};

/// The inputs for reconciling one member.
pub(crate) struct Reconciliation<'a> {
    pub(crate) target_epoch: i32,
    pub(crate) target: &'a Assignment,
    /// Whether the topic exists and the member subscribes to it.
    pub(crate) is_subscribed: &'a dyn Fn(Uuid) -> bool,
    /// The subscription has just changed, so partitions of other topics must be revoked.
    pub(crate) subscription_changed: bool,
    /// The owned partitions that the member reports, or `None` if the request omits them.
    pub(crate) reported: Option<&'a [ReportedPartitions]>,
    /// Whether some member, this one included, holds the partition.
    pub(crate) is_owned: &'a dyn Fn(Uuid, i32) -> bool,
}

/// The member's state is unknown to this release, so the member must rejoin.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct UnknownState;

/// Returns the member's next state, which equals the current one if it cannot make progress.
///
/// # Errors
/// The state is unknown and the member still owns partitions.
pub(crate) fn reconcile(
    member: &Member,
    inputs: &Reconciliation<'_>,
) -> Result<Member, UnknownState> {
    let next = match member.state {
        MemberState::Stable if member.epoch != inputs.target_epoch => advance(member, inputs),
        MemberState::Stable if inputs.subscription_changed => revoke_unsubscribed(member, inputs),
        MemberState::Stable => member.clone(),
        MemberState::UnrevokedPartitions if !owns_any(inputs, &member.pending_revocation) => {
            advance(member, inputs)
        }
        MemberState::UnrevokedPartitions if inputs.subscription_changed => {
            revoke_unsubscribed(member, inputs)
        }
        MemberState::UnrevokedPartitions => member.clone(),
        MemberState::UnreleasedPartitions => advance(member, inputs),
        MemberState::Unknown => {
            if inputs.reported.is_none_or(|reported| !reported.is_empty()) {
                return Err(UnknownState);
            }
            let mut in_target_epoch = member.clone();
            in_target_epoch.epoch = inputs.target_epoch;
            advance(&in_target_epoch, inputs)
        }
    };
    debug_assert!(
        next.epoch >= member.epoch || member.state == MemberState::Unknown,
        "an epoch never goes back"
    );
    Ok(next)
}

/// Whether the member may still own one of these partitions: it reports one, or reports nothing.
fn owns_any(inputs: &Reconciliation<'_>, owned: &Owned) -> bool {
    let Some(reported) = inputs.reported else {
        return true;
    };
    reported.iter().any(|topic| {
        owned.get(&topic.topic_id).is_some_and(|owned| {
            let mut partitions = topic.partitions.iter();
            partitions.any(|partition| owned.contains_key(partition))
        })
    })
}

/// Revokes the topics that the member no longer subscribes to. Everything else is unchanged,
/// because the new target has not been computed yet.
fn revoke_unsubscribed(member: &Member, inputs: &Reconciliation<'_>) -> Member {
    let mut next = member.clone();
    let dropped: Owned;
    (next.assigned, dropped) = std::mem::take(&mut next.assigned)
        .into_iter()
        .partition(|(topic, _)| (inputs.is_subscribed)(*topic));
    if dropped.is_empty() {
        return next;
    }
    let mut revoked = member.pending_revocation.clone();
    for (topic, partitions) in dropped {
        revoked.entry(topic).or_default().extend(partitions);
    }
    next.set_epoch(member.epoch);
    if owns_any(inputs, &revoked) {
        next.state = MemberState::UnrevokedPartitions;
        next.pending_revocation = revoked;
    }
    next
}

/// The difference between a member's assignment and its target.
#[derive(Default)]
struct Split {
    kept: Owned,
    revoked: Owned,
    /// Partitions of the target that no other member owns.
    added: Assignment,
    /// Whether other members still own part of the target.
    has_unreleased: bool,
}

fn advance(member: &Member, inputs: &Reconciliation<'_>) -> Member {
    let split = split(member, inputs);
    let mut next = member.clone();
    next.assigned = split.kept;
    if !split.revoked.is_empty() && owns_any(inputs, &split.revoked) {
        next.set_epoch(member.epoch);
        next.state = MemberState::UnrevokedPartitions;
        next.pending_revocation = split.revoked;
        return next;
    }
    for (topic, partitions) in split.added {
        let assigned = next.assigned.entry(topic).or_default();
        assigned.extend(
            partitions
                .into_iter()
                .map(|partition| (partition, inputs.target_epoch)),
        );
    }
    next.set_epoch(inputs.target_epoch);
    next.pending_revocation.clear();
    next.state = if split.has_unreleased {
        MemberState::UnreleasedPartitions
    } else {
        MemberState::Stable
    };
    next
}

fn split(member: &Member, inputs: &Reconciliation<'_>) -> Split {
    let nothing = BTreeMap::new();
    let none = BTreeSet::new();
    let mut split = Split::default();
    for (topic, partitions) in &member.assigned {
        let target = if (inputs.is_subscribed)(*topic) {
            inputs.target.get(topic).unwrap_or(&none)
        } else {
            &none
        };
        let (kept, revoked): (BTreeMap<i32, i32>, BTreeMap<i32, i32>) = partitions
            .iter()
            .partition(|(partition, _)| target.contains(partition));
        if !kept.is_empty() {
            split.kept.insert(*topic, kept);
        }
        if !revoked.is_empty() {
            split.revoked.insert(*topic, revoked);
        }
    }
    for (topic, target) in inputs.target {
        if !(inputs.is_subscribed)(*topic) {
            continue;
        }
        let assigned = member.assigned.get(topic).unwrap_or(&nothing);
        // Partitions that this member was revoking are free once it has acknowledged the
        // revocation.
        let own = member.pending_revocation.get(topic).unwrap_or(&nothing);
        for partition in target
            .iter()
            .filter(|partition| !assigned.contains_key(partition))
        {
            if (inputs.is_owned)(*topic, *partition) && !own.contains_key(partition) {
                split.has_unreleased = true;
            } else {
                split.added.entry(*topic).or_default().insert(*partition);
            }
        }
    }
    split
}
