//! The effects of the settings of classic groups, consumer groups and offsets.

use std::sync::Arc;
use std::time::Duration;

use config::Settings;
use config::effective::Machine;
use config::groups::GroupSettings;
use config::layers::Layers;
use controller::fixtures;
use metadata::image::{ConfigResource, ResourceType};
use protocol::error_code::ErrorCode;
use protocol::messages::ConsumerGroupHeartbeatRequest as Request;
use protocol::messages::metadata::ConfigRecord;

use crate::group::classic::JoinRequest;
use crate::group::classic::requests::check_join;
use crate::group::common::client::ClientInfo;
use crate::group::consumer::requests::HeartbeatResult;
use crate::group::harness::{GROUP, Harness, committer, joining};
use crate::group::migration_tests::{classic_pair, join_subscribed_to_t};
use crate::group::offset_commit::OffsetToCommit;

const NODE_ID: i32 = 1;

fn settings(values: &[(&str, &str)]) -> GroupSettings {
    let machine = Machine {
        cores: 1,
        memory_bytes: None,
        host_name: || "localhost".to_owned(),
    };
    let node_id = NODE_ID.to_string();
    let values = values.iter().copied().chain([("node.id", &*node_id)]);
    let (settings, _) = Settings::resolve(Layers::of(values), &machine).unwrap();
    settings.groups
}

fn start(values: &[(&str, &str)]) -> Harness {
    Harness::with(settings(values))
}

fn advance(harness: &mut Harness, millis: u64) {
    harness.advance(Duration::from_millis(millis));
}

fn the_group() -> ConfigResource {
    ConfigResource {
        kind: ResourceType::Group,
        name: GROUP.to_owned(),
    }
}

/// Sets or deletes a dynamic config. It may be out of bounds, as after a change of the bounds.
fn alter(harness: &mut Harness, resource: ConfigResource, name: &str, value: Option<&str>) {
    let record = ConfigRecord {
        resource_type: resource.kind.code(),
        resource_name: resource.name,
        name: name.to_owned(),
        value: value.map(str::to_owned),
    };
    harness.image = Arc::new(fixtures::apply(&harness.image, &[record.into()]));
}

/// The heartbeat with which a member joins, subscribed to `t`.
fn consumer(member_id: &str) -> Request {
    Request {
        group_id: GROUP.to_owned(),
        member_id: member_id.to_owned(),
        rebalance_timeout_ms: 300_000,
        subscribed_topic_names: Some(vec!["t".to_owned()]),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    }
}

fn send(harness: &mut Harness, request: &Request) -> Result<HeartbeatResult, ErrorCode> {
    let (sender, at) = (ClientInfo::default(), (harness.now, &*harness.image));
    let decision = harness.groups.consumer_heartbeat(request, 1, &sender, at);
    harness.apply(decision).map_err(|error| error.code)
}

fn leave(harness: &mut Harness, member_id: &str) {
    let request = Request {
        member_epoch: -1,
        ..consumer(member_id)
    };
    send(harness, &request).unwrap();
}

fn is_consumer_group(harness: &Harness) -> bool {
    harness.groups.consumer(GROUP).is_some()
}

/// Asserts that a member that joins now and then falls silent is removed after this time.
#[track_caller]
fn assert_session_timeout(harness: &mut Harness, millis: u64) {
    let members = |harness: &Harness| harness.groups.consumer(GROUP).unwrap().member_count();
    send(harness, &consumer("a")).unwrap();
    advance(harness, millis - 1);
    assert_eq!(members(harness), 1);
    advance(harness, 1);
    assert_eq!(members(harness), 0);
}

/// Asserts that the assignment for a second member is computed this long after the first one.
#[track_caller]
fn assert_assignment_interval(harness: &mut Harness, millis: u64) {
    let epoch = |harness: &mut Harness, member_id| {
        let result = send(harness, &consumer(member_id)).unwrap();
        result.response.member_epoch
    };
    let first = epoch(harness, "a");
    if millis > 0 {
        advance(harness, millis - 1);
        assert_eq!(epoch(harness, "b"), first);
        advance(harness, 1);
    }
    assert_eq!(epoch(harness, "b"), first + 1);
    leave(harness, "a");
    leave(harness, "b");
}

#[test]
fn offset_metadata_is_limited_in_characters() {
    let mut harness = start(&[("offset.metadata.max.bytes", "3")]);
    let offset = |metadata: &str| OffsetToCommit {
        topic: "t".into(),
        topic_id: harness.image.topic("t").unwrap().id,
        partition: 0,
        offset: 1,
        leader_epoch: -1,
        metadata: Some(metadata.to_owned()),
    };
    let offsets = ["abc", "äöü", "abcd"].map(offset).into();
    let at = (harness.now, &*harness.image);
    let decision = harness.groups.commit(&committer("", -1), -1, offsets, at);
    let too_large = ErrorCode::OffsetMetadataTooLarge;
    let expected = vec![ErrorCode::None, ErrorCode::None, too_large];
    assert_eq!(decision.response, Ok(expected));
}

#[test]
fn an_offset_expires_at_the_first_check_after_its_retention() {
    for (minutes, check_ms, expires_ms) in [
        ("1", "1000", 60_000),
        ("2", "1000", 120_000),
        ("1", "50000", 100_000),
    ] {
        let mut harness = start(&[
            ("offsets.retention.minutes", minutes),
            ("offsets.retention.check.interval.ms", check_ms),
        ]);
        harness.commit("", -1, &[("t", 0, 7)]).unwrap();
        advance(&mut harness, expires_ms - 1);
        assert_eq!(harness.offset("t", 0, false), Ok(7));
        advance(&mut harness, 1);
        assert_eq!(harness.offset("t", 0, false), Ok(-1));
    }
}

#[test]
fn the_session_timeout_of_a_classic_member_is_bounded() {
    let settings = settings(&[
        ("group.min.session.timeout.ms", "100"),
        ("group.max.session.timeout.ms", "200"),
    ]);
    let checked = [99, 100, 200, 201].map(|timeout| check_join(GROUP, timeout, &settings));
    let invalid = Err(ErrorCode::InvalidSessionTimeout);
    assert_eq!(checked, [invalid, Ok(()), Ok(()), invalid]);
}

#[test]
fn the_initial_delay_is_extended_by_new_members_up_to_the_rebalance_timeout() {
    for (members, rebalance_timeout_ms, delay_ms) in
        [(1, 60_000, 500), (2, 60_000, 1_000), (2, 700, 700)]
    {
        let mut harness = start(&[("group.initial.rebalance.delay.ms", "500")]);
        for _ in 0..members {
            harness.join(JoinRequest {
                rebalance_timeout_ms,
                ..joining()
            });
        }
        advance(&mut harness, delay_ms - 1);
        assert_eq!(harness.waiting(), members);
        advance(&mut harness, 1);
        assert_eq!(harness.waiting(), 0);
    }
}

#[test]
fn a_classic_group_has_a_maximum_size() {
    let mut harness = start(&[("group.max.size", "2")]);
    classic_pair(&mut harness);
    let third = harness.join(join_subscribed_to_t());
    let error = harness.joined(third).error_code;
    assert_eq!(error, ErrorCode::GroupMaxSizeReached.code());
    // A consumer group may be larger, but is then not downgraded.
    send(&mut harness, &consumer("a")).unwrap();
    let third = harness.join(join_subscribed_to_t());
    assert_eq!(harness.joined(third).error_code, 0);
    leave(&mut harness, "a");
    assert!(is_consumer_group(&harness));
}

#[test]
fn a_consumer_group_has_a_maximum_size() {
    for (size, expected) in [
        ("1", Err(ErrorCode::GroupIdNotFound)),
        ("2", Err(ErrorCode::GroupMaxSizeReached)),
        ("3", Ok(())),
    ] {
        let mut harness = start(&[("group.consumer.max.size", size)]);
        classic_pair(&mut harness);
        assert_eq!(send(&mut harness, &consumer("a")).map(drop), expected);
    }
}

#[test]
fn a_consumer_has_the_session_timeout_of_its_group_within_the_bounds() {
    let mut harness = start(&[
        ("group.consumer.session.timeout.ms", "20000"),
        ("group.consumer.min.session.timeout.ms", "10000"),
        ("group.consumer.max.session.timeout.ms", "30000"),
    ]);
    for (value, expected) in [
        (Some("25000"), 25_000),
        (Some("9999"), 10_000),
        (Some("30001"), 30_000),
        (None, 20_000),
    ] {
        alter(
            &mut harness,
            the_group(),
            "consumer.session.timeout.ms",
            value,
        );
        assert_session_timeout(&mut harness, expected);
    }
}

#[test]
fn a_consumer_has_the_heartbeat_interval_of_its_group_within_the_bounds() {
    let mut harness = start(&[
        ("group.consumer.heartbeat.interval.ms", "200"),
        ("group.consumer.min.heartbeat.interval.ms", "100"),
        ("group.consumer.max.heartbeat.interval.ms", "300"),
    ]);
    for (value, expected) in [
        (Some("250"), 250),
        (Some("99"), 100),
        (Some("301"), 300),
        (None, 200),
    ] {
        alter(
            &mut harness,
            the_group(),
            "consumer.heartbeat.interval.ms",
            value,
        );
        let response = send(&mut harness, &consumer("a")).unwrap().response;
        assert_eq!(response.heartbeat_interval_ms, expected);
    }
}

#[test]
fn the_most_specific_assignment_interval_applies_within_the_bounds() {
    const OF_BROKER: &str = "group.consumer.assignment.interval.ms";
    const OF_GROUP: &str = "consumer.assignment.interval.ms";
    let mut harness = start(&[
        (OF_BROKER, "200"),
        ("group.consumer.min.assignment.interval.ms", "100"),
        ("group.consumer.max.assignment.interval.ms", "900"),
    ]);
    assert_assignment_interval(&mut harness, 200);
    for (resource, name, value, expected) in [
        (
            ConfigResource::default_broker(),
            OF_BROKER,
            Some("901"),
            900,
        ),
        (
            ConfigResource::default_broker(),
            OF_BROKER,
            Some("300"),
            300,
        ),
        (ConfigResource::broker(NODE_ID), OF_BROKER, Some("400"), 400),
        (the_group(), OF_GROUP, Some("500"), 500),
        (the_group(), OF_GROUP, Some("99"), 100),
        (the_group(), OF_GROUP, Some("901"), 900),
        (the_group(), OF_GROUP, None, 400),
        (ConfigResource::broker(NODE_ID), OF_BROKER, None, 300),
        (ConfigResource::default_broker(), OF_BROKER, None, 200),
    ] {
        alter(&mut harness, resource, name, value);
        assert_assignment_interval(&mut harness, expected);
    }
    assert_assignment_interval(&mut start(&[(OF_BROKER, "0")]), 0);
}

#[test]
fn the_first_assignor_is_the_default_and_only_listed_ones_are_offered() {
    const RANGE_CLASS: &str = "org.apache.kafka.coordinator.group.assignor.RangeAssignor";
    // Two topics of four partitions for three members: only ranges are uneven.
    for (assignors, largest_target, offers_uniform) in [
        ("uniform,range", 3, true),
        ("range,uniform", 4, true),
        ("range", 4, false),
        (RANGE_CLASS, 4, false),
    ] {
        let mut harness = start(&[
            ("group.consumer.assignors", assignors),
            ("group.consumer.assignment.interval.ms", "0"),
        ]);
        let members = ["a", "b", "c"];
        for member_id in members {
            let request = Request {
                subscribed_topic_names: Some(vec!["t".to_owned(), "u".to_owned()]),
                ..consumer(member_id)
            };
            send(&mut harness, &request).unwrap();
        }
        let group = harness.groups.consumer(GROUP).unwrap();
        let sizes = members.map(|id| group.target(id).values().flatten().count());
        assert_eq!(sizes.into_iter().max(), Some(largest_target), "{assignors}");
        let request = Request {
            server_assignor: Some("uniform".to_owned()),
            ..consumer("d")
        };
        let error = send(&mut harness, &request).err();
        assert_eq!(
            error,
            (!offers_uniform).then_some(ErrorCode::UnsupportedAssignor)
        );
    }
}

#[test]
fn the_migration_policy_limits_changes_of_the_protocol() {
    for (policy, upgrades, admits_classic, downgrades) in [
        ("bidirectional", true, true, true),
        ("upgrade", true, true, false),
        ("DOWNGRADE", false, true, true),
        ("disabled", false, false, false),
    ] {
        let values = [("group.consumer.migration.policy", policy)];
        let mut harness = start(&values);
        classic_pair(&mut harness);
        let is_joined = send(&mut harness, &consumer("a")).is_ok();
        assert_eq!(
            (is_joined, is_consumer_group(&harness)),
            (upgrades, upgrades)
        );

        let mut harness = start(&values);
        send(&mut harness, &consumer("a")).unwrap();
        let join = harness.join(join_subscribed_to_t());
        assert_eq!(harness.joined(join).error_code == 0, admits_classic);
        leave(&mut harness, "a");
        assert_eq!(!is_consumer_group(&harness), downgrades, "{policy}");
    }
}

#[test]
fn a_pattern_is_resolved_again_after_the_refresh_interval() {
    let mut harness = start(&[("group.consumer.regex.refresh.interval.ms", "20000")]);
    let request = Request {
        subscribed_topic_regex: Some("u.*".to_owned()),
        ..consumer("a")
    };
    let due = |harness: &mut Harness| send(harness, &request).unwrap().resolve.len();
    assert_eq!(due(&mut harness), 1);
    let topics = [("u.*".to_owned(), vec!["u".to_owned()])].into();
    let at = (harness.now, &*harness.image);
    let resolved = harness.groups.patterns_resolved(GROUP, topics, at);
    harness.apply(resolved);
    advance(&mut harness, 20_000);
    assert_eq!(due(&mut harness), 0);
    advance(&mut harness, 1);
    assert_eq!(due(&mut harness), 1);
}
