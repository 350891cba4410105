//! Derives the events between two states of a partition. Pure.

use std::fmt::Display;

use host::logging::lists::comma_separated;
use metadata::image::{NO_LEADER, PartitionImage};

use super::event::{Event, Kind, Subject};

pub(super) fn partition_events(
    subject: &Subject,
    old: &PartitionImage,
    new: &PartitionImage,
) -> impl Iterator<Item = Event> + use<> {
    let events = [
        reassignment_event(subject, old, new),
        election_event(subject, old, new),
        isr_event(subject, old, new),
    ];
    events.into_iter().flatten()
}

/// The change of this node's role. `old` is `None` for a new partition.
pub(super) fn role_event(
    subject: &Subject,
    old: Option<&PartitionImage>,
    new: &PartitionImage,
    node_id: i32,
) -> Option<Event> {
    let old = old.filter(|old| old.replicas.contains(&node_id));
    if !new.replicas.contains(&node_id) {
        return old.map(|_| Event::new(Kind::ReplicaRemoved, subject.clone()));
    }
    if new.leader == NO_LEADER || old.is_some_and(|old| old.leader == new.leader) {
        return None;
    }
    let leads = new.leader == node_id;
    let kind = if leads {
        Kind::BecameLeader
    } else {
        Kind::BecameFollower
    };
    let mut event = Event::new(kind, subject.clone());
    event.common.leader = (!leads).then_some(new.leader);
    event.details.leader_epoch = Some(new.leader_epoch);
    Some(event)
}

fn election_event(subject: &Subject, old: &PartitionImage, new: &PartitionImage) -> Option<Event> {
    if old.leader == new.leader {
        return None;
    }
    // The state outlasts the election, so a leader that was in the ISR already is not unclean.
    let is_recovering = new.leader_recovery_state != 0;
    let kind = if new.leader == NO_LEADER {
        Kind::PartitionOffline
    } else if is_recovering && !old.isr.contains(&new.leader) {
        Kind::UncleanLeaderElected
    } else {
        Kind::LeaderElected
    };
    let known = |leader: i32| (leader != NO_LEADER).then_some(leader);
    let mut event = Event::new(kind, subject.clone());
    event.common.leader = known(new.leader);
    event.common.previous_leader = known(old.leader);
    event.details.leader_epoch = Some(new.leader_epoch);
    Some(event)
}

fn isr_event(subject: &Subject, old: &PartitionImage, new: &PartitionImage) -> Option<Event> {
    let has_shrunk = !is_subset(&old.isr, &new.isr);
    let has_expanded = !is_subset(&new.isr, &old.isr);
    let kind = match (has_shrunk, has_expanded) {
        (true, false) => Kind::IsrShrank,
        (false, true) => Kind::IsrExpanded,
        (true, true) => Kind::IsrChanged,
        (false, false) => return None,
    };
    Some(membership_event(kind, subject, &old.isr, &new.isr))
}

/// While a reassignment runs, the replicas are those of both the original and the target assignment.
fn reassignment_event(
    subject: &Subject,
    old: &PartitionImage,
    new: &PartitionImage,
) -> Option<Event> {
    if old.replicas == new.replicas
        && old.removing_replicas == new.removing_replicas
        && old.adding_replicas == new.adding_replicas
    {
        return None;
    }
    let original = without(&old.replicas, &old.adding_replicas);
    let target = without(&new.replicas, &new.removing_replicas);
    let is_original = is_subset(&original, &target) && is_subset(&target, &original);
    Some(if new.is_reassigning() {
        membership_event(Kind::ReassignmentStarted, subject, &original, &target)
    } else if old.is_reassigning() && is_original {
        let abandoned = without(&old.replicas, &old.removing_replicas);
        membership_event(Kind::ReassignmentCancelled, subject, &abandoned, &target)
    } else {
        membership_event(Kind::ReassignmentCompleted, subject, &original, &target)
    })
}

/// An event that changes a list of brokers.
fn membership_event(kind: Kind, subject: &Subject, from: &[i32], to: &[i32]) -> Event {
    let sorted = |mut ids: Vec<i32>| {
        ids.sort_unstable();
        non_empty_list(ids)
    };
    let mut event = Event::new(kind, subject.clone());
    event.common.added = sorted(without(to, from));
    event.common.removed = sorted(without(from, to));
    event.with_change(comma_separated(from), comma_separated(to))
}

pub(super) fn non_empty_list(items: impl IntoIterator<Item = impl Display>) -> Option<String> {
    Some(comma_separated(items)).filter(|list| !list.is_empty())
}

fn without(ids: &[i32], others: &[i32]) -> Vec<i32> {
    ids.iter()
        .copied()
        .filter(|id| !others.contains(id))
        .collect()
}

fn is_subset(ids: &[i32], of: &[i32]) -> bool {
    ids.iter().all(|id| of.contains(id))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn partition(replicas: &[i32], isr: &[i32], leader: i32) -> PartitionImage {
        PartitionImage {
            replicas: replicas.to_vec(),
            isr: isr.to_vec(),
            leader,
            ..PartitionImage::default()
        }
    }

    /// The events as broker 2 sees them.
    fn kinds(old: &PartitionImage, new: &PartitionImage) -> Vec<Kind> {
        let subject = Subject::Partition("t".into(), 0);
        let events =
            partition_events(&subject, old, new).chain(role_event(&subject, Some(old), new, 2));
        events.map(|event| event.kind).collect()
    }

    #[test]
    fn elections_are_clean_unclean_or_fail() {
        let healthy = partition(&[1, 2], &[1, 2], 1);
        let failed_over = partition(&[1, 2], &[2], 2);
        let offline = partition(&[1, 2], &[2], NO_LEADER);
        let unclean = PartitionImage {
            leader_recovery_state: 1,
            ..partition(&[1, 2], &[1], 1)
        };
        assert_eq!(
            kinds(&healthy, &failed_over),
            [Kind::LeaderElected, Kind::IsrShrank, Kind::BecameLeader]
        );
        assert_eq!(kinds(&failed_over, &offline), [Kind::PartitionOffline]);
        assert_eq!(
            kinds(&offline, &unclean),
            [
                Kind::UncleanLeaderElected,
                Kind::IsrChanged,
                Kind::BecameFollower
            ]
        );
        assert_eq!(kinds(&healthy, &partition(&[1, 2], &[2, 1], 1)), []);
    }

    #[test]
    fn a_reassignment_completes_or_is_cancelled() {
        let original = partition(&[1, 2], &[1, 2], 1);
        let moving = PartitionImage {
            adding_replicas: vec![3],
            removing_replicas: vec![2],
            ..partition(&[1, 3, 2], &[1, 2], 1)
        };
        let moved = partition(&[1, 3], &[1, 3], 1);
        assert_eq!(kinds(&original, &moving), [Kind::ReassignmentStarted]);
        assert_eq!(kinds(&moving, &original), [Kind::ReassignmentCancelled]);
        assert_eq!(
            kinds(&moving, &moved),
            [
                Kind::ReassignmentCompleted,
                Kind::IsrChanged,
                Kind::ReplicaRemoved
            ]
        );
        assert_eq!(
            kinds(&original, &partition(&[2, 1], &[1, 2], 1)),
            [Kind::ReassignmentCompleted]
        );
    }
}
