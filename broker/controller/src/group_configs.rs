//! Validates group configs against the bounds in the broker's configuration. Pure.

use config::dead_letters::{RESERVED_PREFIX, TOPIC_NAME};
use config::dynamic::ConfigMap;
use config::layers::Layers;
use config::share_groups::{RESET, Reset};
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;

/// A group's setting, and the broker's settings that bound it.
struct Bounds {
    name: &'static str,
    min: Option<&'static str>,
    max: &'static str,
}

const BOUNDS: [Bounds; 13] = [
    Bounds {
        name: "streams.num.warmup.replicas",
        min: None,
        max: "group.streams.max.warmup.replicas",
    },
    Bounds {
        name: "share.delivery.count.limit",
        min: Some("group.share.min.delivery.count.limit"),
        max: "group.share.max.delivery.count.limit",
    },
    Bounds {
        name: "share.partition.max.record.locks",
        min: Some("group.share.min.partition.max.record.locks"),
        max: "group.share.max.partition.max.record.locks",
    },
    Bounds {
        name: "share.assignment.interval.ms",
        min: Some("group.share.min.assignment.interval.ms"),
        max: "group.share.max.assignment.interval.ms",
    },
    Bounds {
        name: "streams.assignment.interval.ms",
        min: Some("group.streams.min.assignment.interval.ms"),
        max: "group.streams.max.assignment.interval.ms",
    },
    Bounds {
        name: "consumer.session.timeout.ms",
        min: Some("group.consumer.min.session.timeout.ms"),
        max: "group.consumer.max.session.timeout.ms",
    },
    Bounds {
        name: "consumer.heartbeat.interval.ms",
        min: Some("group.consumer.min.heartbeat.interval.ms"),
        max: "group.consumer.max.heartbeat.interval.ms",
    },
    Bounds {
        name: "share.session.timeout.ms",
        min: Some("group.share.min.session.timeout.ms"),
        max: "group.share.max.session.timeout.ms",
    },
    Bounds {
        name: "share.heartbeat.interval.ms",
        min: Some("group.share.min.heartbeat.interval.ms"),
        max: "group.share.max.heartbeat.interval.ms",
    },
    Bounds {
        name: "share.record.lock.duration.ms",
        min: Some("group.share.min.record.lock.duration.ms"),
        max: "group.share.max.record.lock.duration.ms",
    },
    Bounds {
        name: "streams.session.timeout.ms",
        min: Some("group.streams.min.session.timeout.ms"),
        max: "group.streams.max.session.timeout.ms",
    },
    Bounds {
        name: "streams.heartbeat.interval.ms",
        min: Some("group.streams.min.heartbeat.interval.ms"),
        max: "group.streams.max.heartbeat.interval.ms",
    },
    Bounds {
        name: "streams.num.standby.replicas",
        min: None,
        max: "group.streams.max.standby.replicas",
    },
];

/// Each session timeout must be greater than its heartbeat interval.
const SESSIONS: [(&str, &str); 3] = [
    (
        "consumer.session.timeout.ms",
        "consumer.heartbeat.interval.ms",
    ),
    ("share.session.timeout.ms", "share.heartbeat.interval.ms"),
    (
        "streams.session.timeout.ms",
        "streams.heartbeat.interval.ms",
    ),
];

/// Validates a group's resulting config. Each value has already been validated individually.
///
/// # Errors
/// Kafka's message for the first value that is out of bounds.
pub(crate) fn check_group(values: &ConfigMap, layers: &Layers) -> Result<(), ApiError> {
    let reject = |text: String| Err(ApiError::new(ErrorCode::InvalidConfig, text));
    if values
        .get(RESET)
        .is_some_and(|text| Reset::parse(text).is_none())
    {
        return reject(format!(
            "{RESET} must be earliest, latest or by_duration:PnDTnHnMn.nS"
        ));
    }
    if values
        .get(TOPIC_NAME)
        .is_some_and(|name| name.trim().starts_with(RESERVED_PREFIX))
    {
        return reject(format!(
            "{TOPIC_NAME}: DLQ topic name must not start with '{RESERVED_PREFIX}'"
        ));
    }
    for bounds in &BOUNDS {
        let Some(value) = number(values.get(bounds.name).map(String::as_str)) else {
            continue;
        };
        let of_broker = |name: &str| number(layers.value_of(name).map(|value| value.text));
        let name = bounds.name;
        if let Some(min) = bounds.min
            && of_broker(min).is_some_and(|min| value < min)
        {
            return reject(format!("{name} must be greater than or equal to {min}"));
        }
        let max = bounds.max;
        if of_broker(max).is_some_and(|max| value > max) {
            return reject(format!("{name} must be less than or equal to {max}"));
        }
    }
    for (session, heartbeat) in SESSIONS {
        let effective = |name: &str| {
            let default = || Some(layers.value_of(&format!("group.{name}"))?.text);
            number(values.get(name).map(String::as_str).or_else(default))
        };
        if effective(session) <= effective(heartbeat) {
            return reject(format!("{session} must be greater than {heartbeat}"));
        }
    }
    Ok(())
}

fn number(text: Option<&str>) -> Option<i64> {
    text?.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rejected(pairs: &[(&str, &str)]) -> Option<String> {
        let values = pairs
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect();
        check_group(&values, &Layers::default()).err()?.message
    }

    #[test]
    fn group_configs_must_be_within_the_broker_bounds() {
        assert_eq!(rejected(&[("consumer.session.timeout.ms", "50000")]), None);
        let text = rejected(&[("consumer.session.timeout.ms", "50")]);
        let expected = "consumer.session.timeout.ms must be greater than or equal to \
                        group.consumer.min.session.timeout.ms";
        assert_eq!(text.as_deref(), Some(expected));
        let text = rejected(&[("streams.num.standby.replicas", "5")]);
        let expected = "streams.num.standby.replicas must be less than or equal to \
                        group.streams.max.standby.replicas";
        assert_eq!(text.as_deref(), Some(expected));
    }
}
