//! The effects of the settings of delivery and of the share coordinator.

use std::iter::from_fn;
use std::time::Duration;

use config::dead_letters::SHARE_VERSION_MIN;
use config::dynamic::{ConfigMap, DynamicConfigs};
use config::effective::Reader;
use config::layers::Layers;
use config::share_groups::{DeliveryRules, ShareGroupSettings};
use controller::fixtures;
use protocol::error_code::ErrorCode;

use super::{BATCH, acquire, execute, key, limits};
use crate::machine::{Machine as _, Now};
use crate::share::acknowledgement::AcknowledgeType;
use crate::share::state::{Operation, State};
use crate::share::states::{Change, ShareStates};
use crate::share::window::Window;

const LOG_END: i64 = 100_000;
const INITIALIZE: Operation = Operation::Initialize {
    state_epoch: 0,
    start_offset: 0,
};

struct GroupConfigs(ConfigMap);

impl DynamicConfigs for GroupConfigs {
    fn group_configs(&self, _: &str) -> Option<&ConfigMap> {
        Some(&self.0)
    }

    fn broker_configs(&self, _: i32) -> Option<&ConfigMap> {
        None
    }

    fn default_broker_configs(&self) -> Option<&ConfigMap> {
        None
    }
}

fn settings(values: &[(&str, &str)]) -> ShareGroupSettings {
    let layers = &Layers::of(values.iter().copied());
    ShareGroupSettings::read(&Reader { layers })
}

/// The rules of a group that has at most one config.
fn rules(settings: &ShareGroupSettings, name: &str, value: Option<&str>) -> DeliveryRules {
    let config = value.map(|value| (name.to_owned(), value.to_owned()));
    settings.delivery(
        "g",
        &GroupConfigs(config.into_iter().collect()),
        SHARE_VERSION_MIN,
    )
}

/// Acquires up to this many records at time zero, and returns their number.
fn take(window: &mut Window, records: i64, rules: &DeliveryRules) -> i64 {
    let acquired = acquire(
        window,
        limits("a", records, true),
        LOG_END,
        rules,
        Duration::ZERO,
    );
    acquired
        .iter()
        .map(|(range, _)| range.end - range.start)
        .sum()
}

#[test]
fn a_record_is_archived_at_the_delivery_count_limit() {
    let settings = settings(&[
        ("group.share.delivery.count.limit", "7"),
        ("group.share.min.delivery.count.limit", "3"),
        ("group.share.max.delivery.count.limit", "25"),
    ]);
    for (value, limit) in [
        (None, 7),
        (Some("20"), 20),
        (Some("2"), 3),
        (Some("26"), 25),
    ] {
        let rules = rules(&settings, "share.delivery.count.limit", value);
        let mut window = Window::new(0, &[]);
        let deliveries = from_fn(|| {
            (window.next_offset(&rules) == Some(0)).then(|| {
                take(&mut window, BATCH, &rules);
                window.unlock(&rules, |_, _| true);
            })
        });
        assert_eq!(deliveries.count(), limit);
    }
}

#[test]
fn a_lock_lasts_for_the_lock_duration_from_its_last_renewal() {
    let settings = settings(&[
        ("group.share.record.lock.duration.ms", "5000"),
        ("group.share.min.record.lock.duration.ms", "2000"),
        ("group.share.max.record.lock.duration.ms", "90000"),
    ]);
    let name = "share.record.lock.duration.ms";
    let mut window = Window::new(0, &[]);
    take(&mut window, 1, &rules(&settings, name, None));
    assert_eq!(window.next_deadline(), Some(Duration::from_secs(5)));
    let (renewal, now) = (vec![(0..1, AcknowledgeType::Renew)], Duration::from_secs(1));
    for (value, seconds) in [("70000", 70), ("1999", 2), ("90001", 90)] {
        let rules = rules(&settings, name, Some(value));
        window.acknowledge("a", &renewal, &rules, now).unwrap();
        assert_eq!(
            window.next_deadline(),
            Some(now + Duration::from_secs(seconds))
        );
    }
}

#[test]
fn no_more_records_are_in_flight_than_the_lock_limit() {
    let settings = settings(&[
        ("group.share.partition.max.record.locks", "300"),
        ("group.share.min.partition.max.record.locks", "200"),
        ("group.share.max.partition.max.record.locks", "6000"),
    ]);
    let (mut window, mut in_flight) = (Window::new(0, &[]), 0);
    for (value, expected) in [
        (Some("199"), 200),
        (None, 300),
        (Some("5000"), 5000),
        (Some("6001"), 6000),
        (None, 6000),
    ] {
        let rules = rules(&settings, "share.partition.max.record.locks", value);
        in_flight += take(&mut window, LOG_END, &rules);
        assert_eq!(in_flight, expected);
    }
}

#[test]
fn a_group_can_forbid_renewals() {
    let (settings, name) = (settings(&[]), "share.renew.acknowledge.enable");
    let mut window = Window::new(0, &[]);
    take(&mut window, 1, &rules(&settings, name, None));
    let renewal = vec![(0..1, AcknowledgeType::Renew)];
    let results = [None, Some("false"), Some("TRUE")].map(|value| {
        window.acknowledge(
            "a",
            &renewal,
            &rules(&settings, name, value),
            Duration::ZERO,
        )
    });
    assert_eq!(
        results,
        [Ok(()), Err(ErrorCode::InvalidRecordState), Ok(())]
    );
}

#[test]
fn a_snapshot_follows_the_configured_number_of_updates() {
    let name = "share.coordinator.snapshot.update.records.per.snapshot";
    for (value, expected) in [("0", "SSSSSS"), ("2", "uuSuuS")] {
        let mut states = ShareStates::empty(&settings(&[(name, value)]));
        execute(&mut states, &INITIALIZE).unwrap();
        let write = Operation::Write(State::default());
        let kinds = [(); 6].map(|()| {
            let change = states.decide(&key(), &write, 0).unwrap();
            execute(&mut states, &write).unwrap();
            if matches!(change, Some(Change::Snapshot(_))) {
                'S'
            } else {
                'u'
            }
        });
        assert_eq!(String::from_iter(kinds), expected);
    }
}

#[test]
fn the_state_topic_is_pruned_at_the_interval() {
    let interval = [("share.coordinator.state.topic.prune.interval.ms", "7000")];
    let (mut states, image) = (
        ShareStates::empty(&settings(&interval)),
        fixtures::cluster(1),
    );
    let at = |seconds| Now {
        wall_ms: 0,
        monotonic: Duration::from_secs(seconds),
    };
    states.loaded(at(0), &image);
    for now in [at(7), at(14)] {
        execute(&mut states, &INITIALIZE).unwrap();
        assert_eq!(states.begin_pruning(now, &image), None);
        assert_eq!(states.next_deadline(), Some(now.monotonic));
        assert_eq!(states.expire(now, &image).effects.len(), 1);
        assert_eq!(states.begin_pruning(now, &image), Some(vec![key()]));
    }
}
