//! Validates group configs against the bounds in the broker's configuration. Pure.

use std::collections::HashSet;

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
    max: Option<&'static str>,
}

const ASSIGNOR: &str = "streams.assignor.name";
const RACK_TAGS: &str = "streams.rack.aware.assignment.tags";

const BOUNDS: [Bounds; 15] = [
    Bounds {
        name: "consumer.assignment.interval.ms",
        min: Some("group.consumer.min.assignment.interval.ms"),
        max: Some("group.consumer.max.assignment.interval.ms"),
    },
    Bounds {
        name: "streams.task.offset.interval.ms",
        min: Some("group.streams.min.task.offset.interval.ms"),
        max: None,
    },
    Bounds {
        name: "streams.num.warmup.replicas",
        min: None,
        max: Some("group.streams.max.warmup.replicas"),
    },
    Bounds {
        name: "share.delivery.count.limit",
        min: Some("group.share.min.delivery.count.limit"),
        max: Some("group.share.max.delivery.count.limit"),
    },
    Bounds {
        name: "share.partition.max.record.locks",
        min: Some("group.share.min.partition.max.record.locks"),
        max: Some("group.share.max.partition.max.record.locks"),
    },
    Bounds {
        name: "share.assignment.interval.ms",
        min: Some("group.share.min.assignment.interval.ms"),
        max: Some("group.share.max.assignment.interval.ms"),
    },
    Bounds {
        name: "streams.assignment.interval.ms",
        min: Some("group.streams.min.assignment.interval.ms"),
        max: Some("group.streams.max.assignment.interval.ms"),
    },
    Bounds {
        name: "consumer.session.timeout.ms",
        min: Some("group.consumer.min.session.timeout.ms"),
        max: Some("group.consumer.max.session.timeout.ms"),
    },
    Bounds {
        name: "consumer.heartbeat.interval.ms",
        min: Some("group.consumer.min.heartbeat.interval.ms"),
        max: Some("group.consumer.max.heartbeat.interval.ms"),
    },
    Bounds {
        name: "share.session.timeout.ms",
        min: Some("group.share.min.session.timeout.ms"),
        max: Some("group.share.max.session.timeout.ms"),
    },
    Bounds {
        name: "share.heartbeat.interval.ms",
        min: Some("group.share.min.heartbeat.interval.ms"),
        max: Some("group.share.max.heartbeat.interval.ms"),
    },
    Bounds {
        name: "share.record.lock.duration.ms",
        min: Some("group.share.min.record.lock.duration.ms"),
        max: Some("group.share.max.record.lock.duration.ms"),
    },
    Bounds {
        name: "streams.session.timeout.ms",
        min: Some("group.streams.min.session.timeout.ms"),
        max: Some("group.streams.max.session.timeout.ms"),
    },
    Bounds {
        name: "streams.heartbeat.interval.ms",
        min: Some("group.streams.min.heartbeat.interval.ms"),
        max: Some("group.streams.max.heartbeat.interval.ms"),
    },
    Bounds {
        name: "streams.num.standby.replicas",
        min: None,
        max: Some("group.streams.max.standby.replicas"),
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

/// Rejects an unknown streams assignor with Kafka's text.
pub(crate) fn check_assignor(values: &ConfigMap) -> Result<(), ApiError> {
    let name = values.get(ASSIGNOR).map(|name| name.trim());
    let Some(name) = name.filter(|name| *name != "sticky") else {
        return Ok(());
    };
    let text = format!(
        "{ASSIGNOR} '{name}' is not a registered task assignor. Registered assignors are: [sticky]."
    );
    Err(ApiError::new(ErrorCode::InvalidConfig, text))
}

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
        let rule = match (
            bounds.min.and_then(of_broker),
            bounds.max.and_then(of_broker),
        ) {
            (Some(min), Some(max)) if !(min..=max).contains(&value) => {
                format!("in the range {min} to {max} inclusive.")
            }
            (Some(min), None) if value < min => format!("greater than or equal to {min}"),
            (None, Some(max)) if value > max => format!("less than or equal to {max}"),
            _ => continue,
        };
        return reject(format!("{name} must be {rule}"));
    }
    if let Some(tags) = values.get(RACK_TAGS).filter(|tags| !tags.trim().is_empty()) {
        let mut seen = HashSet::new();
        for key in tags.split(',').map(str::trim) {
            if key.is_empty() {
                return reject(format!("{RACK_TAGS} must not contain empty tag keys."));
            }
            if !seen.insert(key) {
                return reject(format!("{RACK_TAGS} must not contain duplicate tag keys."));
            }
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
        let expected = "consumer.session.timeout.ms must be in the range 45000 to 60000 inclusive.";
        assert_eq!(text.as_deref(), Some(expected));
        let text = rejected(&[("streams.num.standby.replicas", "5")]);
        let expected = "streams.num.standby.replicas must be less than or equal to 2";
        assert_eq!(text.as_deref(), Some(expected));
        assert!(rejected(&[("streams.task.offset.interval.ms", "1")]).is_some());
        assert!(rejected(&[("consumer.assignment.interval.ms", "15001")]).is_some());
    }

    #[test]
    fn tag_keys_are_neither_empty_nor_repeated() {
        for (tags, is_valid) in [("", true), ("a, b", true), ("a,,b", false), ("a,a", false)] {
            assert_eq!(rejected(&[(RACK_TAGS, tags)]).is_none(), is_valid, "{tags}");
        }
    }
}
