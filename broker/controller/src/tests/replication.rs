//! Tests how brokers that join and leave affect their partitions, against Kafka's responses.

use std::time::Duration;

use metadata::describe_cluster::describe_controllers;
use metadata::image::NO_LEADER;
use protocol::error_code::ErrorCode;
use protocol::messages::alter_partition_request::PartitionData;
use protocol::messages::assign_replicas_to_dirs_request::{self, DirectoryData};
use protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use protocol::messages::{
    AssignReplicasToDirsRequest, BrokerHeartbeatRequest, BrokerRegistrationRequest,
    ControllerRegistrationRequest, DescribeClusterRequest, IncrementalAlterConfigsRequest,
    ListPartitionReassignmentsRequest, controller_registration_request,
};
use protocol::types::Uuid;

use crate::broker_changes::{fence_broker, shut_down_local_broker};
use crate::configs::incremental_alter_configs;
use crate::fixtures::{registration, settings};
use crate::heartbeats::broker_heartbeat;
use crate::periodic_tasks::{PeriodicTask, PeriodicTasks};
use crate::reassignments::list_partition_reassignments;
use crate::registration::{register_broker, register_controller};
use crate::replica_directories::assign_replicas_to_dirs;
use crate::tests::harness::{Harness, LOCAL_BROKER};

#[test]
fn an_expired_broker_is_fenced_and_its_leadership_moves() {
    let mut harness = Harness::new(3, &[&[2, 3, 1], &[3, 2], &[2]], &[]);
    harness.second = 8;
    harness.heartbeat(3, (false, false));
    let mut periodic_tasks = PeriodicTasks::new(&settings(), Duration::ZERO);
    let mut tasks = Vec::new();
    for second in [8, 10, 10] {
        harness.second = second;
        let task = harness.call(|image, context| periodic_tasks.run_next(image, context));
        if let Some((task, records)) = task {
            tasks.push(task);
            harness.write(&records);
        }
    }
    assert_eq!(tasks, [PeriodicTask::FenceBroker(2)]);
    assert_eq!(harness.leader_and_isr(0), (3, [3, 1].as_slice()));
    assert_eq!(harness.leader_and_isr(1), (3, [3].as_slice()));
    assert_eq!(harness.leader_and_isr(2), (NO_LEADER, [].as_slice()));
    let lone = harness.partition(2);
    assert_eq!(
        (&lone.elr[..], &lone.last_known_elr[..]),
        (&[2][..], &[2][..])
    );
    assert_eq!((harness.epochs(0), harness.epochs(1)), ((1, 1), (0, 1)));
    assert!(
        !harness.heartbeat(2, (false, false)).is_fenced,
        "it was only slow"
    );
    assert_eq!(harness.leader_and_isr(2), (2, [2].as_slice()));
    assert!(harness.partition(2).elr.is_empty() && harness.partition(2).last_known_elr.is_empty());
}

#[test]
fn the_controllers_own_broker_is_never_fenced() {
    let mut harness = Harness::new(2, &[&[1, 2]], &[]);
    assert!(fence_broker(&harness.image, LOCAL_BROKER, &settings()).is_empty());
    harness.second = 1_000;
    let now = Duration::from_secs(harness.second);
    assert_eq!(harness.sessions.expired(now).map(|(id, _)| id), Some(2));
    let response = harness.heartbeat(LOCAL_BROKER, (true, true));
    assert_eq!(response.error_code, ErrorCode::StaleBrokerEpoch.code());
    let response = harness.register(LOCAL_BROKER, true);
    assert_eq!(
        response.error_code,
        ErrorCode::DuplicateBrokerRegistration.code()
    );
}

#[test]
fn a_controller_restart_changes_only_replicated_partitions() {
    let mut harness = Harness::new(2, &[&[1], &[1], &[1, 2], &[2, 1]], &[]);
    assert_eq!(
        harness.restart(true),
        2,
        "one partition, and the registration"
    );
    assert_eq!((harness.epochs(0), harness.epochs(1)), ((0, 0), (0, 0)));
    assert_eq!((harness.epochs(2), harness.epochs(3)), ((1, 1), (0, 0)));
    assert_eq!(harness.leader_and_isr(2), (1, [1, 2].as_slice()));
    assert!(!harness.image.brokers[&LOCAL_BROKER].fenced);
    harness.restart(false);
    assert_eq!(harness.epochs(0), (0, 0));
    assert_eq!(
        harness.leader_and_isr(2),
        (2, [2].as_slice()),
        "it may lack records"
    );
    assert_eq!(harness.leader_and_isr(3), (2, [2].as_slice()));
}

#[test]
fn local_shutdown_moves_leadership_where_possible() {
    let harness = Harness::new(2, &[&[1], &[1, 2]], &[]);
    let moved = shut_down_local_broker(&harness.image, &settings());
    assert_eq!(moved.len(), 2);
    let lone = Harness::new(1, &[&[1], &[1]], &[]);
    assert!(shut_down_local_broker(&lone.image, &settings()).is_empty());
}

#[test]
fn controlled_shutdown_waits_until_others_have_applied_the_new_leaders() {
    let mut harness = Harness::new(3, &[&[2, 3]], &[]);
    let old = harness.image.applied.offset;
    let requested = harness.heartbeat(2, (false, true));
    assert!(!requested.should_shut_down && !requested.is_fenced);
    assert_eq!(harness.leader_and_isr(0), (3, [3].as_slice()));
    harness.heartbeat_at(3, (false, false), old);
    assert!(!harness.heartbeat(2, (false, true)).should_shut_down);
    harness.heartbeat(3, (false, false));
    let granted = harness.heartbeat(2, (false, true));
    assert!(granted.should_shut_down && granted.is_fenced);
    assert_eq!(
        harness.register(2, true).error_code,
        0,
        "it may come back at once"
    );
}

#[test]
fn a_broker_is_unfenced_once_it_has_applied_its_registration() {
    let mut harness = Harness::new(2, &[&[2, 1]], &[]);
    harness.fence(2);
    let epoch = harness.register(2, true).broker_epoch;
    assert_eq!(epoch, harness.image.applied.offset);
    let early = harness.heartbeat_at(2, (false, false), epoch - 1);
    assert!(early.is_fenced && !early.is_caught_up);
    let waiting = harness.heartbeat_at(2, (true, false), epoch);
    assert!(waiting.is_fenced && waiting.is_caught_up);
    assert!(!harness.heartbeat_at(2, (false, false), epoch).is_fenced);
}

#[test]
fn an_unclean_shutdown_removes_a_broker_from_the_elr() {
    let mut harness = Harness::new(3, &[&[2, 3]], &[("min.insync.replicas", "2")]);
    harness.fence(3);
    harness.fence(2);
    assert_eq!(harness.leader_and_isr(0), (NO_LEADER, [].as_slice()));
    assert_eq!(harness.partition(0).elr, [3, 2]);
    harness.register(3, false);
    harness.heartbeat(3, (false, false));
    assert_eq!(harness.partition(0).elr, [2]);
    assert_eq!(harness.leader_and_isr(0), (NO_LEADER, [].as_slice()));
    harness.register(2, true);
    harness.heartbeat(2, (false, false));
    assert_eq!(harness.leader_and_isr(0), (2, [2].as_slice()));
    assert_eq!(harness.partition(0).leader_recovery_state, 0);
}

#[test]
fn the_last_known_leader_is_elected_when_isr_and_elr_are_empty() {
    let mut harness = Harness::new(3, &[&[2, 3]], &[]);
    harness.fence(3);
    harness.fence(2);
    harness.register(2, false);
    harness.heartbeat(2, (false, false));
    assert_eq!(harness.leader_and_isr(0), (2, [2].as_slice()));
    assert_eq!(
        harness.partition(0).leader_recovery_state,
        1,
        "records may be gone"
    );
    let result = harness.alter(0, &[2]);
    assert_eq!((result.error_code, result.leader_recovery_state), (0, 0));
}

#[test]
fn invalid_registrations_get_kafkas_errors() {
    let mut harness = Harness::new(2, &[&[1]], &[]);
    let mut check = |change: &dyn Fn(&mut BrokerRegistrationRequest), code: ErrorCode| {
        let mut request = registration(7);
        change(&mut request);
        let (records, response) =
            harness.call(|image, context| register_broker(image, &request, context));
        assert!(records.is_empty());
        assert_eq!(response.error_code, code.code());
    };
    check(
        &|request| request.cluster_id.clear(),
        ErrorCode::InconsistentClusterId,
    );
    check(
        &|request| request.is_migrating_zk_broker = true,
        ErrorCode::BrokerIdNotRegistered,
    );
    check(
        &|request| request.log_dirs.clear(),
        ErrorCode::InvalidRegistration,
    );
    check(
        &|request| request.log_dirs.push(request.log_dirs[0]),
        ErrorCode::InvalidRegistration,
    );
    check(
        &|request| request.log_dirs[0] = Uuid::from_u128(99),
        ErrorCode::InvalidRegistration,
    );
    check(
        &|request| request.log_dirs = registration(2).log_dirs,
        ErrorCode::InvalidRegistration,
    );
    check(
        &|request| request.listeners[0].security_protocol = 4,
        ErrorCode::UnknownServerError,
    );
    let remove = |request: &mut BrokerRegistrationRequest, name: &str| {
        request.features.retain(|feature| feature.name != name);
    };
    check(
        &|request| remove(request, "metadata.version"),
        ErrorCode::InvalidRegistration,
    );
    check(
        &|request| remove(request, "group.version"),
        ErrorCode::UnsupportedVersion,
    );
    check(
        &|request| request.features[0].min_supported_version = 2,
        ErrorCode::UnsupportedVersion,
    );
    let oversized = |request: &mut BrokerRegistrationRequest| {
        request.listeners = vec![request.listeners[0].clone(); 5_000]
    };
    check(&oversized, ErrorCode::InvalidRegistration);
    assert_eq!(harness.register(7, false).error_code, 0);
}

#[test]
fn a_heartbeat_reports_cordoned_directories() {
    let mut harness = Harness::new(2, &[&[1]], &[]);
    let own = registration(2).log_dirs[0];
    let mut report = |cordoned: Option<Vec<Uuid>>| {
        let request = BrokerHeartbeatRequest {
            broker_id: 2,
            broker_epoch: harness.image.brokers[&2].epoch,
            current_metadata_offset: harness.image.applied.offset,
            cordoned_log_dirs: cordoned,
            ..Default::default()
        };
        let (records, _) =
            harness.call(|image, context| broker_heartbeat(image, &request, context));
        harness.write(&records);
        let broker = &harness.image.brokers[&2];
        (records.len(), broker.has_uncordoned_directory())
    };
    assert_eq!(report(None), (0, true));
    assert_eq!(report(Some(Vec::new())), (1, true));
    assert_eq!(report(Some(vec![Uuid::from_u128(3_000), own])), (1, false));
    assert_eq!(report(Some(vec![own, own])), (0, false));
    assert_eq!(report(None), (0, false));
}

#[test]
fn invalid_isr_changes_get_kafkas_errors() {
    let mut harness = Harness::new(4, &[&[2, 3, 4]], &[]);
    harness.fence(4);
    let mut check =
        |leader: i32, isr: &[i32], change: &dyn Fn(&mut PartitionData), code: ErrorCode| {
            let before = harness.image.clone();
            assert_eq!(
                harness.alter_as(0, leader, isr, change).error_code,
                code.code()
            );
            assert_eq!(harness.image, before);
        };
    check(
        2,
        &[2],
        &|partition| partition.partition_index = 1,
        ErrorCode::UnknownTopicOrPartition,
    );
    check(
        2,
        &[2],
        &|partition| partition.leader_epoch += 1,
        ErrorCode::NotController,
    );
    check(
        2,
        &[2],
        &|partition| partition.partition_epoch += 1,
        ErrorCode::NotController,
    );
    check(
        2,
        &[2],
        &|partition| partition.leader_epoch -= 1,
        ErrorCode::FencedLeaderEpoch,
    );
    check(3, &[3], &|_| {}, ErrorCode::InvalidRequest);
    check(
        2,
        &[2],
        &|partition| partition.partition_epoch -= 1,
        ErrorCode::InvalidUpdateVersion,
    );
    check(2, &[2, 1], &|_| {}, ErrorCode::InvalidRequest);
    check(2, &[2, 2], &|_| {}, ErrorCode::InvalidRequest);
    check(2, &[3], &|_| {}, ErrorCode::InvalidRequest);
    check(2, &[], &|_| {}, ErrorCode::InvalidRequest);
    check(
        2,
        &[2],
        &|partition| partition.leader_recovery_state = 1,
        ErrorCode::InvalidRequest,
    );
    check(2, &[2, 3, 4], &|_| {}, ErrorCode::IneligibleReplica);
    check(
        2,
        &[2, 3],
        &|partition| partition.new_isr_with_epochs[1].broker_epoch -= 1,
        ErrorCode::IneligibleReplica,
    );
    check(2, &[3, 2], &|_| {}, ErrorCode::None);
    assert_eq!(harness.alter(0, &[2]).isr, [2]);
}

#[test]
fn a_reassignment_ends_when_the_new_replicas_are_in_sync() {
    let mut harness = Harness::new(4, &[&[2, 3]], &[]);
    assert_eq!(harness.reassign(0, Some(&[4, 3])), 0);
    let moving = harness.partition(0);
    assert_eq!(moving.replicas, [4, 3, 2]);
    assert_eq!(
        (&moving.adding_replicas[..], &moving.removing_replicas[..]),
        (&[4][..], &[2][..])
    );
    let all = ListPartitionReassignmentsRequest::default();
    assert_eq!(
        list_partition_reassignments(&harness.image, &all)
            .topics
            .len(),
        1
    );
    let done = harness.alter(0, &[2, 3, 4]);
    assert_eq!(done.error_code, ErrorCode::NewLeaderElected.code());
    assert_eq!(harness.partition(0).replicas, [4, 3]);
    assert_eq!(harness.leader_and_isr(0), (4, [3, 4].as_slice()));
    assert_eq!(harness.epochs(0), (1, 2));
    assert!(
        list_partition_reassignments(&harness.image, &all)
            .topics
            .is_empty()
    );
    assert_eq!(
        harness.reassign(0, None),
        ErrorCode::NoReassignmentInProgress.code()
    );
}

#[test]
fn a_reassignment_is_replaced_and_cancelled() {
    let mut harness = Harness::new(5, &[&[2, 3]], &[]);
    harness.reassign(0, Some(&[4, 5]));
    harness.reassign(0, Some(&[4, 3]));
    let moving = harness.partition(0);
    assert_eq!(moving.replicas, [4, 3, 2, 5]);
    assert_eq!(
        (&moving.adding_replicas[..], &moving.removing_replicas[..]),
        (&[4][..], &[2, 5][..])
    );
    assert_eq!(harness.reassign(0, None), 0);
    let mut replicas = harness.partition(0).replicas.clone();
    replicas.sort_unstable();
    assert_eq!(replicas, [2, 3, 5]);
    assert!(!harness.partition(0).is_reassigning());
}

#[test]
fn elect_leaders_runs_preferred_and_unclean_elections() {
    let mut harness = Harness::new(3, &[&[2, 3], &[3]], &[]);
    let code = |code: ErrorCode| code.code();
    assert_eq!(harness.elect(0, 0), code(ErrorCode::ElectionNotNeeded));
    harness.fence(2);
    assert_eq!(
        harness.elect(0, 0),
        code(ErrorCode::PreferredLeaderNotAvailable)
    );
    harness.heartbeat(2, (false, false));
    assert_eq!(
        harness.elect(0, 0),
        code(ErrorCode::PreferredLeaderNotAvailable)
    );
    harness.alter(0, &[3, 2]);
    assert_eq!((harness.elect(0, 0), harness.partition(0).leader), (0, 2));
    harness.alter(0, &[2]);
    harness.fence(2);
    assert_eq!(harness.partition(0).leader, NO_LEADER);
    assert_eq!((harness.elect(0, 1), harness.partition(0).leader), (0, 3));
    assert_eq!(harness.partition(0).leader_recovery_state, 1);
    harness.fence(3);
    assert_eq!(
        harness.elect(1, 1),
        code(ErrorCode::EligibleLeadersNotAvailable)
    );
}

#[test]
fn unclean_election_picks_a_replica_outside_the_isr() {
    let mut harness = Harness::new(3, &[&[2, 3]], &[("unclean.leader.election.enable", "true")]);
    harness.alter(0, &[2]);
    harness.fence(2);
    assert_eq!(harness.leader_and_isr(0), (3, [3].as_slice()));
    assert_eq!(harness.partition(0).leader_recovery_state, 1);
}

#[test]
fn preferred_leaders_return_after_a_while() {
    let mut harness = Harness::new(3, &[&[2, 3]], &[]);
    let mut periodic_tasks = PeriodicTasks::new(&settings(), Duration::ZERO);
    harness.fence(2);
    harness.heartbeat(2, (false, false));
    harness.alter(0, &[3, 2]);
    harness.second = 300;
    harness.heartbeat(3, (false, false));
    harness.heartbeat(2, (false, false));
    let task = harness.call(|image, context| periodic_tasks.run_next(image, context));
    let (task, records) = task.unwrap();
    harness.write(&records);
    assert_eq!(
        (task, harness.partition(0).leader),
        (PeriodicTask::BalanceLeaders, 2)
    );
    let next = harness.call(|image, context| periodic_tasks.run_next(image, context));
    assert_eq!(next, None);
    assert!(periodic_tasks.next_due() > Duration::from_mins(5));
}

#[test]
fn a_failed_directory_takes_its_replicas_offline() {
    let mut harness = Harness::new(3, &[&[2, 3], &[2, 3]], &[]);
    let [first, second] = [registration(2).log_dirs[0], Uuid::from_u128(5_000)];
    let mut request = registration(2);
    request.log_dirs.push(second);
    let (records, _) = harness.call(|image, context| register_broker(image, &request, context));
    harness.write(&records);
    let assigned = AssignReplicasToDirsRequest {
        broker_id: 2,
        broker_epoch: harness.image.brokers[&2].epoch,
        keeps_min_isr: false,
        directories: vec![DirectoryData {
            id: second,
            topics: vec![assign_replicas_to_dirs_request::TopicData {
                topic_id: harness.image.topic("t").unwrap().id,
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
    let (records, response) = assign_replicas_to_dirs(&harness.image, &assigned, &settings());
    let codes = response.directories[0].topics[0].partitions.iter();
    assert_eq!(
        codes
            .map(|partition| partition.error_code)
            .collect::<Vec<_>>(),
        [0, 0, 3]
    );
    harness.write(&records);
    assert_eq!(harness.partition(1).directory(2), Some(second));
    assert_eq!(harness.epochs(1), (0, 1), "the leader stays");
    let heartbeat = BrokerHeartbeatRequest {
        broker_id: 2,
        broker_epoch: harness.image.brokers[&2].epoch,
        current_metadata_offset: harness.image.applied.offset,
        offline_log_dirs: vec![second],
        ..Default::default()
    };
    let (records, _) = harness.call(|image, context| broker_heartbeat(image, &heartbeat, context));
    harness.write(&records);
    assert_eq!(harness.image.brokers[&2].log_dirs, [first]);
    assert_eq!(
        (harness.partition(0).leader, harness.partition(1).leader),
        (2, 3)
    );
    let (records, _) = assign_replicas_to_dirs(&harness.image, &assigned, &settings());
    assert!(records.is_empty(), "it is already there, and offline");
}

#[test]
fn changing_min_isr_clears_the_elr() {
    let mut harness = Harness::new(3, &[&[2, 3]], &[("min.insync.replicas", "2")]);
    harness.fence(3);
    assert_eq!(harness.partition(0).elr, [3]);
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
    let (records, _) = incremental_alter_configs(&harness.image, &request, &settings(), false);
    let epoch = harness.partition(0).partition_epoch;
    harness.write(&records);
    assert!(harness.partition(0).elr.is_empty());
    assert_eq!(
        harness.partition(0).partition_epoch,
        epoch + 1,
        "as every node counts it"
    );
}

#[test]
fn controllers_register_and_are_described_where_they_listen() {
    let mut harness = Harness::new(1, &[&[1]], &[]);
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
    let (records, response) = register_controller(&harness.image, &request);
    assert_eq!(response.error_code, 0);
    harness.write(&records);
    request.listeners.push(listener("X", 1, 9));
    assert!(register_controller(&harness.image, &request).0.is_empty());
    let describe = |endpoint_type, listener: &str, leader| {
        let request = DescribeClusterRequest {
            endpoint_type,
            ..Default::default()
        };
        describe_controllers(&harness.image, &request, 1, listener, leader)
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
