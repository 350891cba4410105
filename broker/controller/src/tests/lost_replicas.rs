//! Replicas that their broker withdraws, or declares lost.

use metadata::image::NO_LEADER;
use metadata::image::directories::{LOST, corrupt_id, standby_id, withdrawn_id};
use protocol::error_code::ErrorCode;
use protocol::messages::AssignReplicasToDirsRequest;
use protocol::messages::assign_replicas_to_dirs_request::{
    DirectoryData, PartitionData, TopicData,
};
use protocol::types::Uuid;

use crate::fixtures::settings;
use crate::leadership::{intact_successor, successor};
use crate::replica_directories::assign_replicas_to_dirs;
use crate::tests::harness::Harness;

const PREFERRED: i8 = 0;
const UNCLEAN: i8 = 1;

fn assign(harness: &mut Harness, broker_id: i32, id: Uuid) {
    send_assignment(harness, broker_id, id, false);
}

fn send_assignment(harness: &mut Harness, broker_id: i32, id: Uuid, keeps_min_isr: bool) {
    let topics = vec![TopicData {
        topic_id: harness.image.topic("t").unwrap().id,
        partitions: vec![PartitionData { partition_index: 0 }],
    }];
    let request = AssignReplicasToDirsRequest {
        broker_id,
        broker_epoch: harness.image.brokers[&broker_id].epoch,
        directories: vec![DirectoryData { id, topics }],
        keeps_min_isr,
    };
    let (records, _) = assign_replicas_to_dirs(&harness.image, &request, &settings());
    harness.write(&records);
}

#[test]
fn a_withdrawn_replica_stays_eligible_and_a_lost_one_does_not() {
    let mut harness = Harness::new(3, &[&[2, 3]], &[("min.insync.replicas", "2")]);
    let directory = harness.partition(0).directory(2).unwrap();
    assign(&mut harness, 2, withdrawn_id(directory));
    assert_eq!(harness.leader_and_isr(0), (3, [3].as_slice()));
    assert_eq!(harness.partition(0).elr, [2]);
    let (leader_epoch, _) = harness.epochs(0);
    assign(&mut harness, 2, LOST);
    assert!(harness.partition(0).elr.is_empty());
    assert_eq!(
        harness.epochs(0).0,
        leader_epoch + 1,
        "older fetches are fenced"
    );
    assign(&mut harness, 2, directory);
    harness.fence(3);
    assert_eq!(harness.partition(0).leader, NO_LEADER);
}

#[test]
fn a_sick_replica_gives_up_leadership_but_leaves_only_an_isr_that_can_spare_it() {
    for (min_isr, isr_after_first, isr_after_second) in [
        ("1", &[2, 3][..], &[2, 3][..]),
        ("3", &[1, 2, 3], &[1, 2, 3]),
    ] {
        let mut harness = Harness::new(3, &[&[1, 2, 3]], &[("min.insync.replicas", min_isr)]);
        let [first, second] = [1, 2].map(|id| harness.partition(0).directory(id).unwrap());
        send_assignment(&mut harness, 1, standby_id(first), true);
        assert_eq!(harness.leader_and_isr(0), (2, isr_after_first));
        send_assignment(&mut harness, 2, standby_id(second), true);
        assert_eq!(harness.leader_and_isr(0), (3, isr_after_second));
    }
}

#[test]
fn only_an_operator_elects_a_lost_replica() {
    let unclean = [("unclean.leader.election.enable", "true")];
    let mut harness = Harness::new(2, &[&[2]], &unclean);
    assign(&mut harness, 2, LOST);
    assert_eq!(harness.partition(0).leader, NO_LEADER);
    assert_eq!(harness.elect(0, UNCLEAN), 0);
    assert_eq!(harness.leader_and_isr(0), (2, [2].as_slice()));
}

#[test]
fn a_complete_replica_on_standby_is_preferred_to_an_unclean_election() {
    let configs = [
        ("min.insync.replicas", "2"),
        ("unclean.leader.election.enable", "true"),
    ];
    let mut harness = Harness::new(4, &[&[4, 2, 3]], &configs);
    let [behind, full] = [4, 2].map(|id| harness.partition(0).directory(id).unwrap());
    assign(&mut harness, 4, withdrawn_id(behind));
    assign(&mut harness, 4, behind);
    assign(&mut harness, 2, standby_id(full));
    assert_eq!(harness.leader_and_isr(0), (3, [3].as_slice()));
    harness.fence(3);
    assert_eq!(harness.leader_and_isr(0), (2, [2].as_slice()));
    assert_eq!(harness.partition(0).directory(2), Some(full));
    let epochs = harness.epochs(0);
    assign(&mut harness, 2, standby_id(full));
    assert_eq!(
        harness.epochs(0),
        epochs,
        "a delayed request changes nothing"
    );
}

#[test]
fn a_corrupt_replica_stays_in_sync_and_is_preferred_only_to_one_on_standby() {
    let mut harness = Harness::new(3, &[&[2, 3]], &[]);
    let [corrupt, full] = [2, 3].map(|id| harness.partition(0).directory(id).unwrap());
    assign(&mut harness, 2, corrupt_id(corrupt));
    assert_eq!(harness.leader_and_isr(0), (3, [2, 3].as_slice()));
    let not_available = ErrorCode::PreferredLeaderNotAvailable.code();
    assert_eq!(harness.elect(0, PREFERRED), not_available);
    let partition = harness.partition(0);
    assert_eq!(successor(&harness.image, partition, 3), Some(2));
    assert_eq!(intact_successor(&harness.image, partition, 3), None);
    assign(&mut harness, 3, standby_id(full));
    assert_eq!(harness.leader_and_isr(0), (2, [2].as_slice()));
    assert_eq!(harness.partition(0).directory(2), Some(corrupt));
}
