//! The effects of the settings of share group membership.

use std::sync::Arc;
use std::time::Duration;

use config::effective::Reader;
use config::groups::GroupSettings;
use config::layers::Layers;
use config::share_groups::ShareGroupSettings;
use controller::fixtures;
use metadata::image::ResourceType;
use metadata::records::MetadataRecord;
use protocol::error_code::ErrorCode;
use protocol::messages::ShareGroupHeartbeatRequest;
use protocol::messages::metadata::ConfigRecord;

use super::send_heartbeat;
use crate::group::common::client::ClientInfo;
use crate::group::harness::{GROUP, Harness, settings};
use crate::group::share::ShareGroup;

const MS: Duration = Duration::from_millis(1);

fn harness_with(values: &[(&str, &str)]) -> Harness {
    let layers = &Layers::of(values.iter().copied());
    Harness::with(GroupSettings {
        share: ShareGroupSettings::read(&Reader { layers }),
        ..settings()
    })
}

fn alter(
    harness: &mut Harness,
    (kind, resource): (ResourceType, &str),
    name: &str,
    value: Option<&str>,
) {
    let record = MetadataRecord::Config(ConfigRecord {
        resource_type: kind.code(),
        resource_name: resource.into(),
        name: name.into(),
        value: value.map(str::to_owned),
    });
    harness.image = Arc::new(fixtures::apply(&harness.image, &[record]));
}

fn alter_group(harness: &mut Harness, name: &str, value: Option<&str>) {
    alter(harness, (ResourceType::Group, GROUP), name, value);
}

fn join_request() -> ShareGroupHeartbeatRequest {
    ShareGroupHeartbeatRequest {
        group_id: GROUP.into(),
        member_id: "a".into(),
        subscribed_topic_names: Some(vec!["t".into()]),
        ..Default::default()
    }
}

fn group(harness: &Harness) -> &ShareGroup {
    harness.groups.find(GROUP).unwrap()
}

/// Asserts that the condition first holds after exactly this time.
#[track_caller]
fn assert_takes(harness: &mut Harness, ms: u32, condition: impl Fn(&mut Harness) -> bool) {
    harness.advance((ms - 1) * MS);
    assert!(!condition(harness), "before {ms} ms");
    harness.advance(MS);
    assert!(condition(harness), "after {ms} ms");
}

#[test]
fn a_silent_member_is_removed_after_the_session_timeout() {
    let mut harness = harness_with(&[
        ("group.share.session.timeout.ms", "20000"),
        ("group.share.min.session.timeout.ms", "10000"),
        ("group.share.max.session.timeout.ms", "90000"),
    ]);
    for (value, ms) in [
        (Some("70000"), 70_000),
        (Some("9999"), 10_000),
        (Some("90001"), 90_000),
        (None, 20_000),
    ] {
        send_heartbeat(&mut harness, "a", 0, false).unwrap();
        alter_group(&mut harness, "share.session.timeout.ms", value);
        send_heartbeat(&mut harness, "a", 0, false).unwrap();
        assert_takes(&mut harness, ms, |harness| {
            group(harness).state() == "Empty"
        });
    }
}

#[test]
fn a_member_is_sent_the_heartbeat_interval() {
    let mut harness = harness_with(&[
        ("group.share.heartbeat.interval.ms", "2000"),
        ("group.share.min.heartbeat.interval.ms", "1000"),
        ("group.share.max.heartbeat.interval.ms", "30000"),
    ]);
    send_heartbeat(&mut harness, "a", 0, false).unwrap();
    for (value, ms) in [
        (Some("20000"), 20_000),
        (Some("999"), 1000),
        (Some("30001"), 30_000),
        (None, 2000),
    ] {
        alter_group(&mut harness, "share.heartbeat.interval.ms", value);
        let response = harness.run_operation(|group: &mut ShareGroup, context| {
            group.finish_heartbeat(context, &join_request())
        });
        assert_eq!(response.unwrap().heartbeat_interval_ms, ms);
    }
}

#[test]
fn a_second_member_waits_for_the_assignment_interval() {
    const OF_BROKER: &str = "group.share.assignment.interval.ms";
    const OF_GROUP: &str = "share.assignment.interval.ms";
    let mut harness = harness_with(&[
        ("node.id", "1"),
        (OF_BROKER, "2000"),
        ("group.share.min.assignment.interval.ms", "100"),
        ("group.share.max.assignment.interval.ms", "20000"),
    ]);
    let (cluster, own) = ((ResourceType::Broker, ""), (ResourceType::Group, GROUP));
    for (resource, name, value, ms) in [
        (cluster, OF_BROKER, Some("3000"), 3000),
        (own, OF_GROUP, Some("18000"), 18_000),
        (own, OF_GROUP, Some("0"), 100),
        (own, OF_GROUP, Some("20001"), 20_000),
        (own, OF_GROUP, None, 3000),
        ((ResourceType::Broker, "1"), OF_BROKER, Some("4000"), 4000),
        ((ResourceType::Broker, "1"), OF_BROKER, None, 3000),
        (cluster, OF_BROKER, None, 2000),
    ] {
        alter(&mut harness, resource, name, value);
        assert_eq!(send_heartbeat(&mut harness, "a", 0, false).unwrap().1, 4);
        assert_takes(&mut harness, ms, |harness| {
            send_heartbeat(harness, "b", 0, false).unwrap().1 == 2
        });
        for member in ["a", "b"] {
            send_heartbeat(&mut harness, member, -1, false).unwrap();
        }
    }
}

#[test]
fn a_full_group_admits_only_its_members() {
    let mut harness = harness_with(&[("group.share.max.size", "2")]);
    let (full, unknown) = (ErrorCode::GroupMaxSizeReached, ErrorCode::UnknownMemberId);
    for (member, epoch, error) in [
        ("a", 0, None),
        ("b", 0, None),
        ("c", 0, Some(full)),
        ("c", 7, Some(full)),
        ("c", -1, Some(unknown)),
        ("b", 0, None),
        ("b", -1, None),
        ("c", 7, Some(unknown)),
        ("c", 0, None),
    ] {
        let response = send_heartbeat(&mut harness, member, epoch, false);
        assert_eq!(response.err(), error, "{member} at epoch {epoch}");
    }
}

#[test]
fn an_unfinished_initialization_is_retried_after_the_interval() {
    let begins = |harness: &mut Harness| {
        let change = harness.run_operation(|group: &mut ShareGroup, context| {
            group.begin_heartbeat(context, &join_request(), &ClientInfo::default())
        });
        !change.unwrap().is_empty()
    };
    for (interval, ms) in [("9000", 9000), ("1", 7000)] {
        let mut harness = harness_with(&[
            ("group.share.initialize.retry.interval.ms", interval),
            ("offsets.commit.timeout.ms", "7000"),
        ]);
        assert!(begins(&mut harness));
        assert_takes(&mut harness, ms, begins);
    }
}
