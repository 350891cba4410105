//! Tests the settings that decide when the controller fences brokers and elects leaders by itself.

use std::time::Duration;

use config::layers::Layers;
use metadata::config_catalog::ConfigCatalog;
use metadata::image::{NO_LEADER, ResourceType};
use protocol::messages::metadata::ConfigRecord;

use crate::broker_changes::fence_broker;
use crate::fixtures::settings;
use crate::periodic_tasks::PeriodicTasks;
use crate::sessions::Sessions;
use crate::tests::harness::{Harness, LOCAL_BROKER};
use crate::{ControllerContext, ControllerSettings};

const LONG_SESSION: (&str, &str) = ("broker.session.timeout.ms", "36000000");
const UNCLEAN: &str = "unclean.leader.election.enable";
const HOUR: Duration = Duration::from_hours(1);

fn configured(values: &[(&str, &str)]) -> ControllerSettings {
    ControllerSettings {
        catalog: ConfigCatalog::new(Layers::of(values.iter().copied())),
        ..settings()
    }
}

/// Runs the tasks of a controller that gets no heartbeats. Returns after how many milliseconds the leader of `t-0`
/// changes, if it does within an hour.
fn leader_changes_at(harness: &mut Harness, values: &[(&str, &str)]) -> Option<u128> {
    let (settings, leader) = (configured(values), harness.partition(0).leader);
    let mut sessions = Sessions::new(settings.session_timeout(), LOCAL_BROKER);
    sessions.begin(&harness.image, Duration::ZERO);
    let mut tasks = PeriodicTasks::new(&settings, Duration::ZERO);
    while tasks.next_due() < HOUR {
        let mut context = ControllerContext {
            settings: &settings,
            sessions: &mut sessions,
            now: tasks.next_due(),
            next_offset: harness.image.applied.offset + 1,
            forwarded: false,
            is_sole_controller: true,
        };
        if let Some((_, records)) = tasks.run_next(&harness.image, &mut context) {
            harness.write(&records);
        }
        if harness.partition(0).leader != leader {
            return Some(context.now.as_millis());
        }
    }
    None
}

/// An empty `broker` stands for all brokers.
fn enable_unclean_elections(harness: &mut Harness, broker: &str, value: &str) {
    let record = ConfigRecord {
        resource_type: ResourceType::Broker.code(),
        resource_name: broker.to_owned(),
        name: UNCLEAN.to_owned(),
        value: Some(value.to_owned()),
    };
    harness.write(&[record.into()]);
}

#[test]
fn a_silent_broker_is_fenced_after_the_session_timeout() {
    let mut harness = Harness::new(2, &[&[2, 1]], &[]);
    let values = [("broker.session.timeout.ms", "4000")];
    assert_eq!(leader_changes_at(&mut harness, &values), Some(4000));
    assert!(harness.image.brokers[&2].fenced);
}

#[test]
fn the_preferred_leader_returns_at_the_check_interval_if_that_is_enabled() {
    for (name, value, expected) in [
        ("auto.leader.rebalance.enable", "TRUE", Some(300_000)),
        ("auto.leader.rebalance.enable", "false", None),
        ("auto.leader.rebalance.enable", "False", None),
        ("leader.imbalance.check.interval.seconds", "7", Some(7000)),
    ] {
        let mut harness = Harness::new(3, &[&[2, 3]], &[]);
        harness.fence(2);
        harness.heartbeat(2, (false, false));
        harness.alter(0, &[3, 2]);
        let changed_at = leader_changes_at(&mut harness, &[LONG_SESSION, (name, value)]);
        assert_eq!(changed_at, expected, "{name}={value}");
    }
}

#[test]
fn the_most_specific_value_decides_on_an_unclean_election() {
    // The controller's file, all brokers, the controller's node, the topic.
    for (values, leader) in [
        ([None, None, None, None], NO_LEADER),
        ([Some("True"), None, None, None], 3),
        ([Some("true"), Some("false"), None, None], NO_LEADER),
        ([None, Some("true"), None, None], 3),
        ([None, Some("true"), Some("false"), None], NO_LEADER),
        ([None, None, Some("true"), Some("false")], NO_LEADER),
    ] {
        let [file, cluster, node, topic] = values;
        let configs = |value: Option<_>| Vec::from_iter(value.map(|text| (UNCLEAN, text)));
        let mut harness = Harness::new(3, &[&[2, 3]], &configs(topic));
        for (broker, value) in [("", cluster), ("1", node)] {
            if let Some(value) = value {
                enable_unclean_elections(&mut harness, broker, value);
            }
        }
        harness.alter(0, &[2]);
        let records = fence_broker(&harness.image, 2, &configured(&configs(file)));
        harness.write(&records);
        assert_eq!(harness.partition(0).leader, leader, "{values:?}");
    }
}

#[test]
fn an_unclean_election_that_is_enabled_later_runs_at_its_interval() {
    let mut harness = Harness::new(3, &[&[2, 3]], &[]);
    harness.alter(0, &[2]);
    harness.fence(2);
    let values = [
        LONG_SESSION,
        ("unclean.leader.election.interval.ms", "7000"),
    ];
    assert_eq!(leader_changes_at(&mut harness, &values), None);
    enable_unclean_elections(&mut harness, "", "true");
    assert_eq!(leader_changes_at(&mut harness, &values), Some(7000));
    assert_eq!(harness.partition(0).leader, 3);
}
