//! Share groups, from their heartbeats to their records and back.

use std::sync::Arc;
use std::time::Duration;

use controller::fixtures;
use metadata::records::MetadataRecord;
use protocol::error_code::ErrorCode;
use protocol::messages::metadata::partition_record::PartitionRecord;
use protocol::messages::share_group_heartbeat_request::ShareGroupHeartbeatRequest;
use protocol::types::Uuid;

use super::assignor::{Subscriber, assign};
use super::{Partitions, ShareGroup};
use crate::group::common::client::Sender;
use crate::group::harness::{Bed, GROUP};
use crate::share::state::{NO_OFFSET, Operation};

/// Returns the member's epoch and partition count. With `fails`, state initialization fails.
fn beat(
    bed: &mut Bed,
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
    let answer = bed.turn(|group: &mut ShareGroup, turn| {
        let change = group.hear(turn, &request, &Sender::default())?;
        if !change.is_empty() {
            group.end_change(turn, &change, |_| fails)?;
        }
        group.answer(turn, &request)
    })?;
    Ok((
        answer.member_epoch,
        answer
            .assignment
            .iter()
            .flat_map(|assignment| &assignment.topic_partitions)
            .map(|topic| topic.partitions.len())
            .sum(),
    ))
}

#[test]
fn a_partition_is_assigned_once_its_state_exists() {
    let mut bed = Bed::new();
    let (epoch, partitions) = beat(&mut bed, "a", 0, true).unwrap();
    assert_eq!(partitions, 0);
    bed.restart();
    bed.pass(Duration::from_secs(1));
    assert_eq!(
        beat(&mut bed, "a", epoch + 1, false),
        Err(ErrorCode::FencedMemberEpoch)
    );
    assert_eq!(beat(&mut bed, "a", epoch, false).unwrap().1, 4);
}

/// The partitions and start offsets of the states that a joining member has initialized; `fails` says which fail.
fn initialized_by_join(bed: &mut Bed, fails: impl Fn(i32) -> bool) -> Vec<(i32, i64)> {
    let request = ShareGroupHeartbeatRequest {
        group_id: GROUP.into(),
        member_id: "a".into(),
        subscribed_topic_names: Some(vec!["t".into()]),
        ..Default::default()
    };
    let change = bed.turn(|group: &mut ShareGroup, turn| {
        let change = group.hear(turn, &request, &Sender::default())?;
        group.end_change(turn, &change, |id| fails(id.1))?;
        Ok(change)
    });
    let start_of = |((_, index), operation)| {
        let Operation::Initialize { start_offset, .. } = operation else {
            panic!("{operation:?}");
        };
        (index, start_offset)
    };
    change.unwrap().into_iter().map(start_of).collect()
}

#[test]
fn only_added_partitions_start_at_offset_zero() {
    let mut bed = Bed::new();
    let topic_id = bed.image.topic("t").unwrap().id;
    // neither a reset of one partition nor a failed attempt makes the others count as added
    let reset = bed.turn(|group: &mut ShareGroup, turn| {
        let change = group.begin_reset(turn, vec![((topic_id, 0), 7)])?;
        group.end_change(turn, &change, |_| false)
    });
    reset.unwrap();
    let first = initialized_by_join(&mut bed, |index| index == 3);
    assert_eq!(first, [(1, NO_OFFSET), (2, NO_OFFSET), (3, NO_OFFSET)]);

    let added = MetadataRecord::Partition(PartitionRecord {
        topic_id,
        partition_id: 4,
        replicas: vec![1],
        isr: vec![1],
        leader: 1,
        ..Default::default()
    });
    bed.image = Arc::new(fixtures::apply(&bed.image, &[added]));
    for fails in [true, false] {
        bed.restart();
        let starts = initialized_by_join(&mut bed, |_| fails);
        assert_eq!(starts, [(3, NO_OFFSET), (4, 0)]);
    }
    assert_eq!(initialized_by_join(&mut bed, |_| false), []);
}

#[test]
fn a_silent_member_goes_and_the_group_stays() {
    let mut bed = Bed::new();
    let (epoch, _) = beat(&mut bed, "a", 0, false).unwrap();
    bed.restart();
    bed.pass(Duration::from_secs(100_000));
    assert_eq!(
        beat(&mut bed, "a", epoch, false),
        Err(ErrorCode::UnknownMemberId)
    );
    assert_eq!(
        bed.groups
            .find::<ShareGroup>(GROUP)
            .unwrap()
            .initialized(&bed.image)
            .len(),
        4
    );
}

#[test]
fn an_interrupted_deletion_is_remembered() {
    let mut bed = Bed::new();
    let begin = |bed: &mut Bed| {
        bed.turn(|group: &mut ShareGroup, turn| group.begin_deletion(turn, |_| true))
    };
    beat(&mut bed, "a", 0, false).unwrap();
    assert_eq!(begin(&mut bed), Err(ErrorCode::NonEmptyGroup));
    beat(&mut bed, "a", -1, false).unwrap();
    let change = begin(&mut bed).unwrap();
    assert_eq!(
        (change.len(), begin(&mut bed)),
        (4, Err(ErrorCode::CoordinatorLoadInProgress))
    );
    bed.restart();
    assert_eq!(begin(&mut bed).unwrap(), change);
    bed.turn(|group: &mut ShareGroup, turn| group.end_change(turn, &change, |_| false))
        .unwrap();
    assert!(
        bed.groups
            .find::<ShareGroup>(GROUP)
            .unwrap()
            .has_no_states(&bed.image)
    );
    bed.take(bed.groups.delete_group(GROUP, 1).0);
    bed.restart();
    assert_eq!(bed.groups.len(), 0);
}

#[test]
fn everybody_reads_and_everything_is_read() {
    for count in 1..20 {
        let ready: Partitions = (0..count).map(|index| (Uuid::ZERO, index)).collect();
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
