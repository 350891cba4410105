//! The effect of each setting of streams groups.

use std::sync::Arc;
use std::time::Duration;

use config::effective::Reader;
use config::groups::GroupSettings;
use config::layers::Layers;
use config::streams_groups::StreamsGroupSettings;
use controller::fixtures;
use protocol::error_code::ErrorCode;
use protocol::messages::metadata::ConfigRecord;
use protocol::messages::streams_group_heartbeat_request::{Subtopology, TopicInfo};
use protocol::messages::{
    StreamsGroupHeartbeatRequest as Request, StreamsGroupHeartbeatResponse as Response,
};

use super::{describe, heartbeat, reading, respond, send, send_heartbeat, with_topology};
use crate::group::harness::{GROUP, Harness, settings};

const BROKER_RESOURCE: i8 = 4;
const GROUP_RESOURCE: i8 = 32;
const NO_DELAY: (&str, i32) = ("group.streams.initial.rebalance.delay.ms", 0);

/// A coordinator whose broker has started with these settings.
fn started_with(values: &[(&str, i32)]) -> Harness {
    let texts: Vec<_> = values.iter().map(|(_, value)| value.to_string()).collect();
    let names = values.iter().map(|(name, _)| *name);
    let layers = &Layers::of(names.zip(texts.iter().map(String::as_str)));
    Harness::with(GroupSettings {
        streams: StreamsGroupSettings::read(&Reader { layers }),
        ..settings()
    })
}

fn alter(harness: &mut Harness, resource: (i8, &str), name: &str, value: i32) {
    let record = ConfigRecord {
        resource_type: resource.0,
        resource_name: resource.1.to_owned(),
        name: name.to_owned(),
        value: Some(value.to_string()),
    };
    harness.image = Arc::new(fixtures::apply(&harness.image, &[record.into()]));
}

/// Measures with the broker's settings alone, and again after each change of the group's config.
/// `changes` has the group's values, each with the expected measurement.
fn assert_effect(
    broker: &[(&str, i32)],
    default: i32,
    (name, changes): (&str, &[(i32, i32)]),
    measure: fn(&mut Harness) -> i32,
) {
    let mut harness = started_with(broker);
    assert_eq!(measure(&mut harness), default);
    for (value, expected) in changes {
        alter(&mut harness, (GROUP_RESOURCE, GROUP), name, *value);
        assert_eq!(measure(&mut harness), *expected, "{name}={value}");
    }
}

fn join(harness: &mut Harness, member: &str) -> Response {
    respond(harness, &heartbeat(member, 0, &[])).unwrap()
}

/// Advances the clock in steps of a millisecond, and returns their number.
fn millis_until(harness: &mut Harness, condition: impl Fn(&mut Harness) -> bool) -> i32 {
    let mut steps = 0..10_000;
    let found = steps.find(|_| {
        let is_met = condition(harness);
        if !is_met {
            harness.advance(Duration::from_millis(1));
        }
        is_met
    });
    found.unwrap()
}

/// The time until `member`, which joins now, is part of an assignment. It then leaves.
fn millis_until_assigned(harness: &mut Harness, member: &str) -> i32 {
    let millis = millis_until(harness, |harness| {
        join(harness, member).member_epoch == describe(harness).group_epoch
    });
    send_heartbeat(harness, member, -1, &[]).unwrap();
    millis
}

#[test]
fn a_silent_member_is_removed_after_the_session_timeout() {
    let broker = [
        ("group.streams.session.timeout.ms", 50),
        ("group.streams.min.session.timeout.ms", 20),
        ("group.streams.max.session.timeout.ms", 80),
    ];
    let changes = [(30, 30), (19, 20), (81, 80)];
    let group = ("streams.session.timeout.ms", &changes[..]);
    assert_effect(&broker, 50, group, |harness| {
        join(harness, "a");
        millis_until(harness, |harness| describe(harness).members.is_empty())
    });
}

#[test]
fn members_get_the_heartbeat_interval() {
    let broker = [
        NO_DELAY,
        ("group.streams.heartbeat.interval.ms", 500),
        ("group.streams.min.heartbeat.interval.ms", 300),
        ("group.streams.max.heartbeat.interval.ms", 800),
    ];
    let changes = [(400, 400), (299, 300), (801, 800)];
    let group = ("streams.heartbeat.interval.ms", &changes[..]);
    assert_effect(&broker, 500, group, |harness| {
        join(harness, "a").heartbeat_interval_ms
    });
}

#[test]
fn members_get_the_task_offset_interval() {
    let broker = [
        ("group.streams.task.offset.interval.ms", 500),
        ("group.streams.min.task.offset.interval.ms", 300),
    ];
    let changes = [(900, 900), (299, 300)];
    let group = ("streams.task.offset.interval.ms", &changes[..]);
    assert_effect(&broker, 500, group, |harness| {
        join(harness, "a").task_offset_interval_ms
    });
}

#[test]
fn the_first_member_of_an_empty_group_waits_for_the_initial_delay() {
    let broker = [("group.streams.initial.rebalance.delay.ms", 50)];
    let changes = [(70, 70), (0, 0)];
    let group = ("streams.initial.rebalance.delay.ms", &changes[..]);
    assert_effect(&broker, 50, group, |harness| {
        millis_until_assigned(harness, "a")
    });
}

fn millis_between_assignments(harness: &mut Harness) -> i32 {
    join(harness, "a");
    let millis = millis_until_assigned(harness, "b");
    send_heartbeat(harness, "a", -1, &[]).unwrap();
    millis
}

#[test]
fn assignments_are_the_assignment_interval_apart() {
    let broker = [
        NO_DELAY,
        ("group.streams.assignment.interval.ms", 50),
        ("group.streams.min.assignment.interval.ms", 20),
        ("group.streams.max.assignment.interval.ms", 80),
    ];
    let changes = [(30, 30), (19, 20), (81, 80)];
    let group = ("streams.assignment.interval.ms", &changes[..]);
    assert_effect(&broker, 50, group, millis_between_assignments);
}

#[test]
fn the_default_assignment_interval_is_dynamic() {
    let name = "group.streams.assignment.interval.ms";
    let mut harness = started_with(&[NO_DELAY, ("node.id", 1)]);
    for (resource, name, value) in [
        ((BROKER_RESOURCE, ""), name, 40),
        ((BROKER_RESOURCE, "1"), name, 0),
        ((GROUP_RESOURCE, GROUP), "streams.assignment.interval.ms", 9),
    ] {
        alter(&mut harness, resource, name, value);
        assert_eq!(millis_between_assignments(&mut harness), value);
    }
}

#[test]
fn stateful_tasks_get_standby_replicas() {
    let broker = [
        NO_DELAY,
        ("group.streams.assignment.interval.ms", 0),
        ("group.streams.num.standby.replicas", 1),
        ("group.streams.max.standby.replicas", 3),
    ];
    let changes = [(2, 2), (4, 3), (0, 0)];
    let group = ("streams.num.standby.replicas", &changes[..]);
    assert_effect(&broker, 1, group, |harness| {
        let stateful = Subtopology {
            state_changelog_topics: vec![TopicInfo {
                name: "u".into(),
                ..Default::default()
            }],
            ..reading("0", "t")
        };
        for member in ["a", "b", "c", "d", "e"] {
            send(harness, &with_topology(member, vec![stateful.clone()])).unwrap();
        }
        let members = describe(harness).members.into_iter();
        let standbys = members.flat_map(|member| member.target_assignment.standby_tasks);
        let of_task_0 = standbys.filter(|ids| ids.partitions.contains(&0));
        i32::try_from(of_task_0.count()).unwrap()
    });
}

#[test]
fn a_full_group_admits_only_its_members_and_their_successors() {
    let mut harness = started_with(&[("group.streams.max.size", 2)]);
    let full = Some(ErrorCode::GroupMaxSizeReached);
    for (member, instance, epoch, error) in [
        ("a", None, 0, None),
        ("b", Some("one"), 0, None),
        ("c", None, 0, full),
        ("c", Some("two"), 0, full),
        ("c", Some("one"), 0, Some(ErrorCode::UnreleasedInstanceId)),
        ("a", None, 0, None),
        ("b", Some("one"), -2, None),
        ("c", None, 0, full),
        ("c", Some("one"), 0, None),
        ("a", None, -1, None),
        ("d", None, 0, None),
    ] {
        let request = Request {
            instance_id: instance.map(str::to_owned),
            ..heartbeat(member, epoch, &[])
        };
        assert_eq!(send(&mut harness, &request).err(), error, "{request:?}");
    }
}
