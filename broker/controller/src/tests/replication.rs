//! Tests how brokers that join and leave affect their partitions, against Kafka's responses.

use std::time::Duration;

use metadata::describe_cluster::describe_controllers;
use metadata::image::NO_LEADER;
use protocol::error_code::ErrorCode;
use protocol::messages::alter_partition_request::PartitionData;
use protocol::messages::assign_replicas_to_dirs_request::{
    self, AssignReplicasToDirsRequest, DirectoryData,
};
use protocol::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use protocol::messages::broker_registration_request::BrokerRegistrationRequest;
use protocol::messages::controller_registration_request::{self, ControllerRegistrationRequest};
use protocol::messages::describe_cluster_request::DescribeClusterRequest;
use protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use protocol::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;
use protocol::types::Uuid;

use crate::broker_changes::{fence_broker, stop_own_broker};
use crate::configs::incremental_alter_configs;
use crate::fixtures::{registration, settings};
use crate::heartbeats::broker_heartbeat;
use crate::reassignments::list_partition_reassignments;
use crate::registration::{register_broker, register_controller};
use crate::replica_directories::assign_replicas_to_dirs;
use crate::tests::lab::{Lab, OWN};
use crate::upkeep::{Duty, Upkeep};

#[test]
fn a_silent_broker_is_fenced_and_its_leaders_move() {
    let mut lab = Lab::new(3, &[&[2, 3, 1], &[3, 2], &[2]], &[]);
    lab.second = 8;
    lab.heartbeat(3, (false, false));
    let mut upkeep = Upkeep::new(&settings(), Duration::ZERO);
    let mut duties = Vec::new();
    for second in [8, 10, 10] {
        lab.second = second;
        let duty = lab.ask(|image, situation| upkeep.next_duty(image, situation));
        if let Some((duty, records)) = duty {
            duties.push(duty);
            lab.write(&records);
        }
    }
    assert_eq!(duties, [Duty::FenceBroker(2)]);
    assert_eq!(lab.leader_and_isr(0), (3, [3, 1].as_slice()));
    assert_eq!(lab.leader_and_isr(1), (3, [3].as_slice()));
    assert_eq!(lab.leader_and_isr(2), (NO_LEADER, [].as_slice()));
    let lone = lab.partition(2);
    assert_eq!(
        (&lone.elr[..], &lone.last_known_elr[..]),
        (&[2][..], &[2][..])
    );
    assert_eq!((lab.epochs(0), lab.epochs(1)), ((1, 1), (0, 1)));
    assert!(
        !lab.heartbeat(2, (false, false)).is_fenced,
        "it was only slow"
    );
    assert_eq!(lab.leader_and_isr(2), (2, [2].as_slice()));
    assert!(lab.partition(2).elr.is_empty() && lab.partition(2).last_known_elr.is_empty());
}

#[test]
fn the_controllers_own_broker_is_never_fenced() {
    let mut lab = Lab::new(2, &[&[1, 2]], &[]);
    assert!(fence_broker(&lab.image, OWN, &settings()).is_empty());
    lab.second = 1_000;
    let now = Duration::from_secs(lab.second);
    assert_eq!(lab.sessions.expired(now).map(|(id, _)| id), Some(2));
    let response = lab.heartbeat(OWN, (true, true));
    assert_eq!(response.error_code, ErrorCode::StaleBrokerEpoch.code());
    let response = lab.register(OWN, true);
    assert_eq!(
        response.error_code,
        ErrorCode::DuplicateBrokerRegistration.code()
    );
}

#[test]
fn a_start_of_the_controller_costs_a_record_only_where_others_follow_it() {
    let mut lab = Lab::new(2, &[&[1], &[1], &[1, 2], &[2, 1]], &[]);
    assert_eq!(lab.restart(true), 2, "one partition, and the registration");
    assert_eq!((lab.epochs(0), lab.epochs(1)), ((0, 0), (0, 0)));
    assert_eq!((lab.epochs(2), lab.epochs(3)), ((1, 1), (0, 0)));
    assert_eq!(lab.leader_and_isr(2), (1, [1, 2].as_slice()));
    assert!(!lab.image.brokers[&OWN].fenced);
    lab.restart(false);
    assert_eq!(lab.epochs(0), (0, 0));
    assert_eq!(
        lab.leader_and_isr(2),
        (2, [2].as_slice()),
        "it may lack records"
    );
    assert_eq!(lab.leader_and_isr(3), (2, [2].as_slice()));
}

#[test]
fn a_controller_that_stops_hands_over_what_others_can_take() {
    let lab = Lab::new(2, &[&[1], &[1, 2]], &[]);
    let moved = stop_own_broker(&lab.image, &settings());
    assert_eq!(moved.len(), 2);
    let lone = Lab::new(1, &[&[1], &[1]], &[]);
    assert!(stop_own_broker(&lone.image, &settings()).is_empty());
}

#[test]
fn a_broker_may_stop_when_the_others_know_who_leads_now() {
    let mut lab = Lab::new(3, &[&[2, 3]], &[]);
    let old = lab.image.applied.offset;
    let asked = lab.heartbeat(2, (false, true));
    assert!(!asked.should_shut_down && !asked.is_fenced);
    assert_eq!(lab.leader_and_isr(0), (3, [3].as_slice()));
    lab.heartbeat_at(3, (false, false), old);
    assert!(!lab.heartbeat(2, (false, true)).should_shut_down);
    lab.heartbeat(3, (false, false));
    let granted = lab.heartbeat(2, (false, true));
    assert!(granted.should_shut_down && granted.is_fenced);
    assert_eq!(
        lab.register(2, true).error_code,
        0,
        "it may come back at once"
    );
}

#[test]
fn a_broker_is_unfenced_once_it_has_read_of_its_registration() {
    let mut lab = Lab::new(2, &[&[2, 1]], &[]);
    lab.fence(2);
    let epoch = lab.register(2, true).broker_epoch;
    assert_eq!(epoch, lab.image.applied.offset);
    let early = lab.heartbeat_at(2, (false, false), epoch - 1);
    assert!(early.is_fenced && !early.is_caught_up);
    let waiting = lab.heartbeat_at(2, (true, false), epoch);
    assert!(waiting.is_fenced && waiting.is_caught_up);
    assert!(!lab.heartbeat_at(2, (false, false), epoch).is_fenced);
}

#[test]
fn an_unclean_end_costs_a_broker_its_right_to_lead() {
    let mut lab = Lab::new(3, &[&[2, 3]], &[("min.insync.replicas", "2")]);
    lab.fence(3);
    lab.fence(2);
    assert_eq!(lab.leader_and_isr(0), (NO_LEADER, [].as_slice()));
    assert_eq!(lab.partition(0).elr, [3, 2]);
    lab.register(3, false);
    lab.heartbeat(3, (false, false));
    assert_eq!(lab.partition(0).elr, [2]);
    assert_eq!(lab.leader_and_isr(0), (NO_LEADER, [].as_slice()));
    lab.register(2, true);
    lab.heartbeat(2, (false, false));
    assert_eq!(lab.leader_and_isr(0), (2, [2].as_slice()));
    assert_eq!(lab.partition(0).leader_recovery_state, 0);
}

#[test]
fn the_last_leader_may_lead_again_when_nobody_else_is_left() {
    let mut lab = Lab::new(3, &[&[2, 3]], &[]);
    lab.fence(3);
    lab.fence(2);
    lab.register(2, false);
    lab.heartbeat(2, (false, false));
    assert_eq!(lab.leader_and_isr(0), (2, [2].as_slice()));
    assert_eq!(
        lab.partition(0).leader_recovery_state,
        1,
        "records may be gone"
    );
    let answer = lab.alter(0, &[2]);
    assert_eq!((answer.error_code, answer.leader_recovery_state), (0, 0));
}

#[test]
fn each_registration_that_cannot_be_gets_kafkas_error() {
    let mut lab = Lab::new(2, &[&[1]], &[]);
    let mut is = |change: &dyn Fn(&mut BrokerRegistrationRequest), code: ErrorCode| {
        let mut request = registration(7);
        change(&mut request);
        let (records, response) =
            lab.ask(|image, situation| register_broker(image, &request, situation));
        assert!(records.is_empty());
        assert_eq!(response.error_code, code.code());
    };
    is(&|r| r.cluster_id.clear(), ErrorCode::InconsistentClusterId);
    is(
        &|r| r.is_migrating_zk_broker = true,
        ErrorCode::BrokerIdNotRegistered,
    );
    is(&|r| r.log_dirs.clear(), ErrorCode::InvalidRegistration);
    is(
        &|r| r.log_dirs.push(r.log_dirs[0]),
        ErrorCode::InvalidRegistration,
    );
    is(
        &|r| r.log_dirs[0] = Uuid::from_u128(99),
        ErrorCode::InvalidRegistration,
    );
    is(
        &|r| r.log_dirs = registration(2).log_dirs,
        ErrorCode::InvalidRegistration,
    );
    is(
        &|r| r.listeners[0].security_protocol = 4,
        ErrorCode::UnknownServerError,
    );
    let remove = |r: &mut BrokerRegistrationRequest, name: &str| {
        r.features.retain(|feature| feature.name != name);
    };
    is(
        &|r| remove(r, "metadata.version"),
        ErrorCode::InvalidRegistration,
    );
    is(
        &|r| remove(r, "group.version"),
        ErrorCode::UnsupportedVersion,
    );
    is(
        &|r| r.features[0].min_supported_version = 2,
        ErrorCode::UnsupportedVersion,
    );
    let crowd =
        |r: &mut BrokerRegistrationRequest| r.listeners = vec![r.listeners[0].clone(); 5_000];
    is(&crowd, ErrorCode::InvalidRegistration);
    assert_eq!(lab.register(7, false).error_code, 0);
}

#[test]
fn a_heartbeat_says_which_directories_take_nothing_new() {
    let mut lab = Lab::new(2, &[&[1]], &[]);
    let own = registration(2).log_dirs[0];
    let mut say = |cordoned: Option<Vec<Uuid>>| {
        let request = BrokerHeartbeatRequest {
            broker_id: 2,
            broker_epoch: lab.image.brokers[&2].epoch,
            current_metadata_offset: lab.image.applied.offset,
            cordoned_log_dirs: cordoned,
            ..Default::default()
        };
        let (records, _) = lab.ask(|image, situation| broker_heartbeat(image, &request, situation));
        lab.write(&records);
        let broker = &lab.image.brokers[&2];
        (records.len(), broker.has_uncordoned_directory())
    };
    assert_eq!(say(None), (0, true));
    assert_eq!(say(Some(Vec::new())), (1, true));
    assert_eq!(say(Some(vec![Uuid::from_u128(3_000), own])), (1, false));
    assert_eq!(say(Some(vec![own, own])), (0, false));
    assert_eq!(say(None), (0, false));
}

#[test]
fn each_alteration_that_cannot_be_gets_kafkas_error() {
    let mut lab = Lab::new(4, &[&[2, 3, 4]], &[]);
    lab.fence(4);
    let mut is =
        |leader: i32, isr: &[i32], change: &dyn Fn(&mut PartitionData), code: ErrorCode| {
            let before = lab.image.clone();
            assert_eq!(lab.alter_as(0, leader, isr, change).error_code, code.code());
            assert_eq!(lab.image, before);
        };
    is(
        2,
        &[2],
        &|p| p.partition_index = 1,
        ErrorCode::UnknownTopicOrPartition,
    );
    is(2, &[2], &|p| p.leader_epoch += 1, ErrorCode::NotController);
    is(
        2,
        &[2],
        &|p| p.partition_epoch += 1,
        ErrorCode::NotController,
    );
    is(
        2,
        &[2],
        &|p| p.leader_epoch -= 1,
        ErrorCode::FencedLeaderEpoch,
    );
    is(3, &[3], &|_| {}, ErrorCode::InvalidRequest);
    is(
        2,
        &[2],
        &|p| p.partition_epoch -= 1,
        ErrorCode::InvalidUpdateVersion,
    );
    is(2, &[2, 1], &|_| {}, ErrorCode::InvalidRequest);
    is(2, &[2, 2], &|_| {}, ErrorCode::InvalidRequest);
    is(2, &[3], &|_| {}, ErrorCode::InvalidRequest);
    is(2, &[], &|_| {}, ErrorCode::InvalidRequest);
    is(
        2,
        &[2],
        &|p| p.leader_recovery_state = 1,
        ErrorCode::InvalidRequest,
    );
    is(2, &[2, 3, 4], &|_| {}, ErrorCode::IneligibleReplica);
    is(
        2,
        &[2, 3],
        &|p| p.new_isr_with_epochs[1].broker_epoch -= 1,
        ErrorCode::IneligibleReplica,
    );
    is(2, &[3, 2], &|_| {}, ErrorCode::None);
    assert_eq!(lab.alter(0, &[2]).isr, [2]);
}

#[test]
fn a_reassignment_ends_when_the_new_replicas_are_in_sync() {
    let mut lab = Lab::new(4, &[&[2, 3]], &[]);
    assert_eq!(lab.reassign(0, Some(&[4, 3])), 0);
    let moving = lab.partition(0);
    assert_eq!(moving.replicas, [4, 3, 2]);
    assert_eq!(
        (&moving.adding_replicas[..], &moving.removing_replicas[..]),
        (&[4][..], &[2][..])
    );
    let all = ListPartitionReassignmentsRequest::default();
    assert_eq!(
        list_partition_reassignments(&lab.image, &all).topics.len(),
        1
    );
    let done = lab.alter(0, &[2, 3, 4]);
    assert_eq!(done.error_code, ErrorCode::NewLeaderElected.code());
    assert_eq!(lab.partition(0).replicas, [4, 3]);
    assert_eq!(lab.leader_and_isr(0), (4, [3, 4].as_slice()));
    assert_eq!(lab.epochs(0), (1, 2));
    assert!(
        list_partition_reassignments(&lab.image, &all)
            .topics
            .is_empty()
    );
    assert_eq!(
        lab.reassign(0, None),
        ErrorCode::NoReassignmentInProgress.code()
    );
}

#[test]
fn a_reassignment_is_given_up_and_replaced() {
    let mut lab = Lab::new(5, &[&[2, 3]], &[]);
    lab.reassign(0, Some(&[4, 5]));
    lab.reassign(0, Some(&[4, 3]));
    let moving = lab.partition(0);
    assert_eq!(moving.replicas, [4, 3, 2, 5]);
    assert_eq!(
        (&moving.adding_replicas[..], &moving.removing_replicas[..]),
        (&[4][..], &[2, 5][..])
    );
    assert_eq!(lab.reassign(0, None), 0);
    let mut replicas = lab.partition(0).replicas.clone();
    replicas.sort_unstable();
    assert_eq!(replicas, [2, 3, 5]);
    assert!(!lab.partition(0).is_reassigned());
}

#[test]
fn leaders_are_elected_when_they_are_asked_for() {
    let mut lab = Lab::new(3, &[&[2, 3], &[3]], &[]);
    let code = |code: ErrorCode| code.code();
    assert_eq!(lab.elect(0, 0), code(ErrorCode::ElectionNotNeeded));
    lab.fence(2);
    assert_eq!(
        lab.elect(0, 0),
        code(ErrorCode::PreferredLeaderNotAvailable)
    );
    lab.heartbeat(2, (false, false));
    assert_eq!(
        lab.elect(0, 0),
        code(ErrorCode::PreferredLeaderNotAvailable)
    );
    lab.alter(0, &[3, 2]);
    assert_eq!((lab.elect(0, 0), lab.partition(0).leader), (0, 2));
    lab.alter(0, &[2]);
    lab.fence(2);
    assert_eq!(lab.partition(0).leader, NO_LEADER);
    assert_eq!((lab.elect(0, 1), lab.partition(0).leader), (0, 3));
    assert_eq!(lab.partition(0).leader_recovery_state, 1);
    lab.fence(3);
    assert_eq!(
        lab.elect(1, 1),
        code(ErrorCode::EligibleLeadersNotAvailable)
    );
}

#[test]
fn a_topic_may_rather_lose_records_than_wait() {
    let mut lab = Lab::new(3, &[&[2, 3]], &[("unclean.leader.election.enable", "true")]);
    lab.alter(0, &[2]);
    lab.fence(2);
    assert_eq!(lab.leader_and_isr(0), (3, [3].as_slice()));
    assert_eq!(lab.partition(0).leader_recovery_state, 1);
}

#[test]
fn preferred_leaders_return_after_a_while() {
    let mut lab = Lab::new(3, &[&[2, 3]], &[]);
    let mut upkeep = Upkeep::new(&settings(), Duration::ZERO);
    lab.fence(2);
    lab.heartbeat(2, (false, false));
    lab.alter(0, &[3, 2]);
    lab.second = 300;
    lab.heartbeat(3, (false, false));
    lab.heartbeat(2, (false, false));
    let duty = lab.ask(|image, situation| upkeep.next_duty(image, situation));
    let (duty, records) = duty.unwrap();
    lab.write(&records);
    assert_eq!((duty, lab.partition(0).leader), (Duty::BalanceLeaders, 2));
    let next = lab.ask(|image, situation| upkeep.next_duty(image, situation));
    assert_eq!(next, None);
    assert!(upkeep.next_due() > Duration::from_secs(300));
}

#[test]
fn a_directory_that_failed_takes_its_replicas_out_of_service() {
    let mut lab = Lab::new(3, &[&[2, 3], &[2, 3]], &[]);
    let [first, second] = [registration(2).log_dirs[0], Uuid::from_u128(5_000)];
    let mut request = registration(2);
    request.log_dirs.push(second);
    let (records, _) = lab.ask(|image, situation| register_broker(image, &request, situation));
    lab.write(&records);
    let assigned = AssignReplicasToDirsRequest {
        broker_id: 2,
        broker_epoch: lab.image.brokers[&2].epoch,
        directories: vec![DirectoryData {
            id: second,
            topics: vec![assign_replicas_to_dirs_request::TopicData {
                topic_id: lab.image.topic("t").unwrap().id,
                partitions: [1, 1, 9]
                    .map(
                        |partition_index| assign_replicas_to_dirs_request::PartitionData {
                            partition_index,
                        },
                    )
                    .to_vec(),
            }],
        }],
    };
    let (records, response) = assign_replicas_to_dirs(&lab.image, &assigned, &settings());
    let codes = response.directories[0].topics[0].partitions.iter();
    assert_eq!(codes.map(|p| p.error_code).collect::<Vec<_>>(), [0, 0, 3]);
    lab.write(&records);
    assert_eq!(lab.partition(1).directory(2), Some(second));
    assert_eq!(lab.epochs(1), (0, 1), "the leader stays");
    let heartbeat = BrokerHeartbeatRequest {
        broker_id: 2,
        broker_epoch: lab.image.brokers[&2].epoch,
        current_metadata_offset: lab.image.applied.offset,
        offline_log_dirs: vec![second],
        ..Default::default()
    };
    let (records, _) = lab.ask(|image, situation| broker_heartbeat(image, &heartbeat, situation));
    lab.write(&records);
    assert_eq!(lab.image.brokers[&2].log_dirs, [first]);
    assert_eq!((lab.partition(0).leader, lab.partition(1).leader), (2, 3));
    let (records, _) = assign_replicas_to_dirs(&lab.image, &assigned, &settings());
    assert!(
        records.is_empty(),
        "it lies there already, and is out of service"
    );
}

#[test]
fn another_minimum_of_replicas_ends_the_right_to_lead() {
    let mut lab = Lab::new(3, &[&[2, 3]], &[("min.insync.replicas", "2")]);
    lab.fence(3);
    assert_eq!(lab.partition(0).elr, [3]);
    let request = IncrementalAlterConfigsRequest {
        resources: vec![AlterConfigsResource {
            resource_type: 2,
            resource_name: String::from("t"),
            configs: vec![AlterableConfig {
                name: String::from("min.insync.replicas"),
                config_operation: 0,
                value: Some(String::from("1")),
            }],
        }],
        ..Default::default()
    };
    let (records, _) = incremental_alter_configs(&lab.image, &request, &settings(), false);
    let epoch = lab.partition(0).partition_epoch;
    lab.write(&records);
    assert!(lab.partition(0).elr.is_empty());
    assert_eq!(
        lab.partition(0).partition_epoch,
        epoch + 1,
        "as every node counts it"
    );
}

#[test]
fn controllers_register_and_are_described_where_they_listen() {
    let mut lab = Lab::new(1, &[&[1]], &[]);
    let listener =
        |name: &str, port, security_protocol| controller_registration_request::Listener {
            name: name.to_owned(),
            host: String::from("localhost"),
            port,
            security_protocol,
        };
    let mut request = ControllerRegistrationRequest {
        controller_id: 9,
        listeners: vec![listener("CONTROLLER", 9093, 0)],
        ..Default::default()
    };
    let (records, response) = register_controller(&lab.image, &request);
    assert_eq!(response.error_code, 0);
    lab.write(&records);
    request.listeners.push(listener("X", 1, 9));
    assert!(register_controller(&lab.image, &request).0.is_empty());
    let describe = |endpoint_type, listener: &str, leader| {
        let request = DescribeClusterRequest {
            endpoint_type,
            ..Default::default()
        };
        describe_controllers(&lab.image, &request, 1, listener, leader)
    };
    let described = describe(2, "CONTROLLER", Some(9));
    assert_eq!(
        (described.controller_id, described.brokers[0].port),
        (9, 9093)
    );
    assert_eq!(describe(2, "CONTROLLER", Some(1)).controller_id, NO_LEADER);
    assert!(describe(2, "OTHER", Some(9)).brokers.is_empty());
    assert_eq!(
        (
            describe(1, "", None).error_code,
            describe(3, "", None).error_code
        ),
        (114, 115)
    );
}
