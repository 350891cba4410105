//! Share groups, from their heartbeats to their records and back.

mod settings;

use std::sync::Arc;
use std::time::Duration;

use controller::fixtures;
use metadata::records::MetadataRecord;
use protocol::error_code::ErrorCode;
use protocol::messages::ShareGroupHeartbeatRequest;
use protocol::messages::metadata::PartitionRecord;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

use super::assignor::{Subscriber, assign};
use super::{Partitions, ShareGroup, ShareRecord};
use crate::group::common::client::ClientInfo;
use crate::group::harness::{GROUP, Harness};
use crate::group::record::GroupRecord;
use crate::share::state::{NO_OFFSET, Operation};

/// Returns the member's epoch and partition count. With `fails`, state initialization fails.
fn send_heartbeat(
    harness: &mut Harness,
    member: &str,
    member_epoch: i32,
    fails: bool,
) -> Result<(i32, usize), ErrorCode> {
    let request = ShareGroupHeartbeatRequest {
        group_id: GROUP.into(),
        member_id: member.into(),
        member_epoch,
        rack_id: None,
        subscribed_topic_names: Some(vec!["t".into()]),
    };
    let response = harness.run_operation(|group: &mut ShareGroup, context| {
        let change = group.begin_heartbeat(context, &request, &ClientInfo::default())?;
        if !change.is_empty() {
            group.end_change(context, &change, |_| fails)?;
        }
        group.finish_heartbeat(context, &request)
    })?;
    Ok((
        response.member_epoch,
        response
            .assignment
            .iter()
            .flat_map(|assignment| &assignment.topic_partitions)
            .map(|topic| topic.partitions.len())
            .sum(),
    ))
}

#[test]
fn a_partition_is_assigned_once_its_state_exists() {
    let mut harness = Harness::new();
    let (epoch, partitions) = send_heartbeat(&mut harness, "a", 0, true).unwrap();
    assert_eq!(partitions, 0);
    harness.restart();
    harness.advance(Duration::from_secs(1));
    assert_eq!(
        send_heartbeat(&mut harness, "a", epoch + 1, false),
        Err(ErrorCode::FencedMemberEpoch)
    );
    assert_eq!(
        send_heartbeat(&mut harness, "a", epoch, false).unwrap().1,
        4
    );
}

#[test]
fn partitions_that_were_initialized_without_a_new_epoch_are_assigned() {
    let mut initialized = Harness::new();
    send_heartbeat(&mut initialized, "a", 0, false).unwrap();
    let stored = &initialized.groups.find::<ShareGroup>(GROUP).unwrap().stored;
    let record = GroupRecord::Share(GROUP.into(), ShareRecord::States(stored.states.clone()));

    let mut harness = Harness::new();
    let (epoch, _) = send_heartbeat(&mut harness, "a", 0, true).unwrap();
    harness.log.push((record, None));
    harness.restart();
    for member_epoch in [epoch, epoch + 1] {
        harness.advance(Duration::from_secs(1));
        let response = send_heartbeat(&mut harness, "a", member_epoch, false);
        assert_eq!(response, Ok((epoch + 1, 4)));
    }
}

/// The partitions and start offsets of the states that a joining member has initialized; `fails` says which fail.
fn initialized_by_join(harness: &mut Harness, fails: impl Fn(i32) -> bool) -> Vec<(i32, i64)> {
    let request = ShareGroupHeartbeatRequest {
        group_id: GROUP.into(),
        member_id: "a".into(),
        subscribed_topic_names: Some(vec!["t".into()]),
        ..Default::default()
    };
    let change = harness.run_operation(|group: &mut ShareGroup, context| {
        let change = group.begin_heartbeat(context, &request, &ClientInfo::default())?;
        group.end_change(context, &change, |id| fails(id.index))?;
        Ok(change)
    });
    let start_of = |(PartitionId { index, .. }, operation)| {
        let Operation::Initialize { start_offset, .. } = operation else {
            panic!("{operation:?}");
        };
        (index, start_offset)
    };
    change.unwrap().into_iter().map(start_of).collect()
}

#[test]
fn only_added_partitions_start_at_offset_zero() {
    let mut harness = Harness::new();
    let topic_id = harness.image.topic("t").unwrap().id;
    // neither a reset of one partition nor a failed attempt makes the others count as added
    let reset = harness.run_operation(|group: &mut ShareGroup, context| {
        let change = group.begin_reset(context, vec![(PartitionId::new(topic_id, 0), 7)])?;
        group.end_change(context, &change, |_| false)
    });
    reset.unwrap();
    let first = initialized_by_join(&mut harness, |index| index == 3);
    assert_eq!(first, [(1, NO_OFFSET), (2, NO_OFFSET), (3, NO_OFFSET)]);

    let added = MetadataRecord::Partition(PartitionRecord {
        topic_id,
        partition_id: 4,
        replicas: vec![1],
        isr: vec![1],
        leader: 1,
        ..Default::default()
    });
    harness.image = Arc::new(fixtures::apply(&harness.image, &[added]));
    for fails in [true, false] {
        harness.restart();
        let starts = initialized_by_join(&mut harness, |_| fails);
        assert_eq!(starts, [(3, NO_OFFSET), (4, 0)]);
    }
    assert_eq!(initialized_by_join(&mut harness, |_| false), []);
}

#[test]
fn a_session_timeout_removes_the_member_and_keeps_the_group() {
    let mut harness = Harness::new();
    let (epoch, _) = send_heartbeat(&mut harness, "a", 0, false).unwrap();
    harness.restart();
    harness.advance(Duration::from_secs(100_000));
    assert_eq!(
        send_heartbeat(&mut harness, "a", epoch, false),
        Err(ErrorCode::UnknownMemberId)
    );
    assert_eq!(
        harness
            .groups
            .find::<ShareGroup>(GROUP)
            .unwrap()
            .initialized(&harness.image)
            .len(),
        4
    );
}

#[test]
fn an_empty_group_has_a_current_assignment_epoch() {
    let mut harness = Harness::new();
    send_heartbeat(&mut harness, "a", 0, false).unwrap();
    send_heartbeat(&mut harness, "a", -1, false).unwrap();
    harness.restart();
    let stored = &harness.groups.find::<ShareGroup>(GROUP).unwrap().stored;
    assert_eq!(stored.assignment_epoch(), stored.group_epoch());
    assert_eq!(stored.assigned_at_ms(), 0);
}

#[test]
fn an_interrupted_deletion_is_remembered() {
    let mut harness = Harness::new();
    let begin = |harness: &mut Harness| {
        harness.run_operation(|group: &mut ShareGroup, context| {
            group.begin_deletion(context, |_| true)
        })
    };
    send_heartbeat(&mut harness, "a", 0, false).unwrap();
    assert_eq!(begin(&mut harness), Err(ErrorCode::NonEmptyGroup));
    send_heartbeat(&mut harness, "a", -1, false).unwrap();
    let change = begin(&mut harness).unwrap();
    assert_eq!(
        (change.len(), begin(&mut harness)),
        (4, Err(ErrorCode::CoordinatorLoadInProgress))
    );
    harness.restart();
    assert_eq!(begin(&mut harness).unwrap(), change);
    harness
        .run_operation(|group: &mut ShareGroup, context| {
            group.end_change(context, &change, |_| false)
        })
        .unwrap();
    assert!(
        harness
            .groups
            .find::<ShareGroup>(GROUP)
            .unwrap()
            .has_no_states(&harness.image)
    );
    harness.apply(harness.groups.delete_group(GROUP, 1).0);
    harness.restart();
    assert!(harness.groups.is_empty());
}

#[test]
fn every_member_and_every_partition_is_assigned() {
    for count in 1..20 {
        let ready: Partitions = (0..count)
            .map(|index| PartitionId::new(Uuid::ZERO, index))
            .collect();
        let mut assigned = Vec::new();
        for members in (1..30).chain([7, 25, 2]) {
            assigned.resize(members, Partitions::new());
            let subscribers: Vec<_> = assigned
                .into_iter()
                .map(|before| Subscriber {
                    topics: [Uuid::ZERO].into(),
                    before,
                })
                .collect();
            assigned = assign(&subscribers, &ready);
            assert_eq!(
                assigned.iter().flatten().copied().collect::<Partitions>(),
                ready
            );
            let sizes = || assigned.iter().map(Partitions::len);
            assert!(
                sizes().min() >= Some(1) && sizes().max().unwrap() - sizes().min().unwrap() <= 1
            );
        }
    }
}
