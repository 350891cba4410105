//! Tests that the brokers of `millrace.maintenance.brokers` lead only what no other replica can.

use std::time::Duration;

use config::maintenance::MAINTENANCE_BROKERS;
use metadata::image::{NO_LEADER, ResourceType};
use protocol::error_code::ErrorCode;
use protocol::messages::IncrementalAlterConfigsRequest;
use protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};

use crate::configs::{APPEND, SUBTRACT, incremental_alter_configs};
use crate::elections::balance_leaders;
use crate::fixtures::{registration, settings};
use crate::handover_feature;
use crate::periodic_tasks::PeriodicTasks;
use crate::registration::register_broker;
use crate::tests::harness::Harness;

const PREFERRED: i8 = 0;
const UNCLEAN: i8 = 1;

fn alter_list(harness: &mut Harness, config_operation: i8, ids: &str) -> i16 {
    let request = IncrementalAlterConfigsRequest {
        resources: vec![AlterConfigsResource {
            resource_type: ResourceType::Broker.code(),
            resource_name: String::new(),
            configs: vec![AlterableConfig {
                name: MAINTENANCE_BROKERS.to_owned(),
                config_operation,
                value: Some(ids.to_owned()),
            }],
        }],
        validate_only: false,
    };
    let (records, response) =
        incremental_alter_configs(&harness.image, &request, &settings(), true);
    harness.write(&records);
    response.responses[0].error_code
}

/// Runs the tasks of a new active controller. Returns the number of records of each step.
fn run_tasks(harness: &mut Harness) -> Vec<usize> {
    let mut tasks = PeriodicTasks::new(&settings(), Duration::ZERO);
    let mut steps = Vec::new();
    while let Some((_, records)) = harness.call(|image, context| tasks.run_next(image, context)) {
        steps.push(records.len());
        harness.write(&records);
    }
    steps
}

fn in_maintenance(assignments: &[&[i32]], ids: &str) -> Harness {
    let mut harness = Harness::new(4, assignments, &[]);
    assert_eq!(alter_list(&mut harness, APPEND, ids), 0);
    run_tasks(&mut harness);
    harness
}

#[test]
fn leadership_stays_off_a_broker_until_its_maintenance_ends() {
    let mut harness = in_maintenance(&[&[2, 3, 4]], "2");
    assert_eq!(harness.leader_and_isr(0), (3, &[2, 3, 4][..]));
    assert!(balance_leaders(&harness.image, &settings(), 10).is_empty());
    let not_available = ErrorCode::PreferredLeaderNotAvailable.code();
    assert_eq!(harness.elect(0, PREFERRED), not_available);
    harness.fence(3);
    assert_eq!(harness.partition(0).leader, 4);
    assert_eq!(alter_list(&mut harness, SUBTRACT, "2"), 0);
    assert_eq!(harness.elect(0, PREFERRED), 0);
    assert_eq!(harness.partition(0).leader, 2);
}

#[test]
fn the_last_in_sync_replica_leads_until_another_has_caught_up() {
    let mut harness = in_maintenance(&[&[2, 3], &[2]], "2");
    assert_eq!(harness.partition(1).leader, 2);
    harness.fence(3);
    assert_eq!(harness.leader_and_isr(0), (2, &[2][..]));
    harness.heartbeat(3, (false, false));
    assert!(run_tasks(&mut harness).is_empty());
    let response = harness.alter(0, &[2, 3]);
    assert_eq!(response.error_code, ErrorCode::NewLeaderElected.code());
    assert_eq!(harness.leader_and_isr(0), (3, &[2, 3][..]));
}

#[test]
fn a_broker_that_hands_over_by_itself_leads_until_it_asks() {
    let mut harness = Harness::new(4, &[&[2, 3, 4]], &[]);
    let mut request = registration(2);
    request.features.push(handover_feature());
    let (records, _) = harness.call(|image, context| register_broker(image, &request, context));
    harness.write(&records);
    alter_list(&mut harness, APPEND, "2");
    assert!(run_tasks(&mut harness).is_empty());
    assert_eq!(harness.alter(0, &[2, 3]).error_code, 0);
    assert_eq!(harness.leader_and_isr(0), (2, &[2, 3][..]));
    let response = harness.alter(0, &[2, 3]);
    assert_eq!(response.error_code, ErrorCode::NewLeaderElected.code());
    assert_eq!(harness.leader_and_isr(0), (3, &[2, 3][..]));
}

#[test]
fn leadership_does_not_move_between_brokers_in_maintenance() {
    let mut harness = in_maintenance(&[&[2, 3]], "2");
    alter_list(&mut harness, APPEND, "3");
    assert!(run_tasks(&mut harness).is_empty());
    assert!(balance_leaders(&harness.image, &settings(), 10).is_empty());
    assert_eq!(harness.partition(0).leader, 3);
    alter_list(&mut harness, SUBTRACT, "2");
    assert_eq!(run_tasks(&mut harness), [1]);
    assert_eq!(harness.partition(0).leader, 2);
}

#[test]
fn new_partitions_and_reassignments_get_other_leaders() {
    let mut harness = Harness::of(crate::fixtures::cluster(4));
    alter_list(&mut harness, APPEND, "2");
    harness.create("t", &[&[2, 3], &[2]], &[]);
    assert_eq!(harness.leader_and_isr(0), (3, &[2, 3][..]));
    assert_eq!(harness.partition(1).leader, 2);
    assert_eq!(harness.reassign(0, Some(&[2, 4])), 0);
    harness.alter(0, &[2, 3, 4]);
    assert_eq!(harness.leader_and_isr(0), (4, &[2, 4][..]));
}

#[test]
fn an_unclean_election_prefers_other_brokers() {
    let mut harness = in_maintenance(&[&[4, 2, 3]], "2");
    harness.alter(0, &[4]);
    harness.fence(4);
    assert_eq!(harness.partition(0).leader, NO_LEADER);
    assert_eq!(harness.elect(0, UNCLEAN), 0);
    assert_eq!(harness.partition(0).leader, 3);
}

#[test]
fn the_list_takes_only_broker_ids() {
    let mut harness = Harness::new(2, &[&[2, 1]], &[]);
    let invalid = ErrorCode::InvalidRequest.code();
    assert_eq!(alter_list(&mut harness, APPEND, "two"), invalid);
}
