//! Resolves and validates config values. It merges the broker's static layers with the image's dynamic configs,
//! and reports invalid values with Kafka's messages. Pure; the keys and their precedence are defined in
//! `config`.

use config::describe::{self, Entry};
use config::dynamic::ConfigMap;
use config::internal_topics::REMOTE_LOG_METADATA_TOPIC;
use config::layers::Layers;
use config::setting::{Kind, Range, Setting, Treatment};
use config::table;
use config::throttled::ThrottledReplicas;
use config::topic::{DURABILITY, Durability, check_batch_validation};

use crate::image::{ClusterImage, ConfigResource, ResourceType};

/// Largest value that is stored, as in Kafka.
const VALUE_BYTES_MAX: usize = 32_767;

/// The broker's static configuration. Defaults are in the settings table, and dynamic configs in the image.
#[derive(Clone, Debug, Default)]
pub struct ConfigCatalog {
    layers: Layers,
}

impl ConfigCatalog {
    pub fn new(layers: Layers) -> Self {
        Self { layers }
    }

    /// The value of a setting that cannot change while the broker runs.
    pub fn static_value(&self, name: &str) -> Option<&str> {
        self.layers.value_of(name).map(|value| value.text)
    }

    pub fn setting(kind: ResourceType, name: &str) -> Option<&'static Setting> {
        match kind {
            ResourceType::Topic => table::find_topic(name),
            ResourceType::Broker => table::find_broker(name),
            ResourceType::Group => table::group().find(|setting| setting.name == name),
            ResourceType::ClientMetrics => {
                table::client_metrics().find(|setting| setting.name == name)
            }
            ResourceType::BrokerLogger => None,
        }
    }

    /// All config layers of this broker, including the image's dynamic configs.
    pub fn layers(&self, image: &ClusterImage, node_id: i32) -> Layers {
        let dynamic = |resource: ConfigResource| {
            image
                .configs
                .of(&resource)
                .map(|values| (**values).clone())
                .unwrap_or_default()
        };
        let cluster = dynamic(ConfigResource::default_broker());
        self.layers
            .with_dynamic(&cluster, &dynamic(ConfigResource::broker(node_id)))
            .at_metadata_version(image.metadata_version())
    }
}

/// The effective value of every topic config, sorted by name, for a topic with the overrides `overrides`.
pub fn effective_topic(overrides: &ConfigMap, layers: &Layers) -> Vec<Entry> {
    let mut entries: Vec<Entry> = describe::topic(overrides, layers).collect();
    entries.sort_unstable_by_key(|entry| entry.setting.name);
    entries
}

/// Checks all values that a topic, group or subscription is to have.
///
/// # Errors
/// Kafka's text for the first value that is wrong.
pub fn check_values(kind: ResourceType, values: &ConfigMap) -> Result<(), String> {
    for (name, value) in values {
        let Some(setting) = ConfigCatalog::setting(kind, name) else {
            return Err(format!("Unknown {} config name: {name}", kind_name(kind)));
        };
        check_value(setting, value)?;
        if value.len() > VALUE_BYTES_MAX {
            return Err(format!(
                "The configuration value cannot be added because it exceeds the maximum value \
                 size of {VALUE_BYTES_MAX} bytes."
            ));
        }
    }
    check_relations(kind, values)
}

/// Whether the brokers keep their own state in this topic.
pub fn is_always_durable(topic: &str) -> bool {
    crate::image::is_internal_topic(topic) || topic == REMOTE_LOG_METADATA_TOPIC
}

/// # Errors
/// The text for the client, if these values would relax the durability of an internal topic.
pub fn check_durability(topic: &str, values: &ConfigMap) -> Result<(), String> {
    let durability = values
        .get(DURABILITY)
        .map(|name| Durability::from_name(name));
    if durability == Some(Durability::Relaxed) && is_always_durable(topic) {
        return Err(format!(
            "Invalid value relaxed for configuration {DURABILITY}: internal topics are always durable"
        ));
    }
    Ok(())
}

/// Rejects topic configs that contradict each other.
fn check_relations(kind: ResourceType, values: &ConfigMap) -> Result<(), String> {
    let number = |name: &str| {
        let text = values.get(name).map(String::as_str);
        let default = || table::find_topic(name).and_then(|setting| setting.default);
        text.or_else(default)
            .and_then(|text| text.trim().parse::<i64>().ok())
    };
    if kind != ResourceType::Topic {
        return Ok(());
    }
    check_batch_validation(values)?;
    match (
        number("min.compaction.lag.ms"),
        number("max.compaction.lag.ms"),
    ) {
        (Some(min), Some(max)) if min > max => Err(format!(
            "conflict topic config setting min.compaction.lag.ms ({min}) > \
             max.compaction.lag.ms ({max})"
        )),
        _ => Ok(()),
    }
}

fn kind_name(kind: ResourceType) -> &'static str {
    match kind {
        ResourceType::Topic => "topic",
        ResourceType::Broker | ResourceType::BrokerLogger => "broker",
        ResourceType::ClientMetrics => "client metrics",
        ResourceType::Group => "group",
    }
}

/// Checks one value.
///
/// # Errors
/// Kafka's text of what is wrong with it.
pub fn check_value(setting: &Setting, value: &str) -> Result<(), String> {
    let name = setting.name;
    setting.check(value).map_err(|_| {
        let (invalid_part, cause) = (invalid_part(setting, value), cause(setting, value));
        format!("Invalid value {invalid_part} for configuration {name}: {cause}")
    })?;
    if setting.name.ends_with(".replication.throttled.replicas")
        && ThrottledReplicas::parse(value).is_none()
    {
        return Err(format!(
            "Invalid value [{value}] for configuration {name}: {name} must be the literal '*' or a \
             list of replicas in the following format: \
             [partitionId]:[brokerId],[partitionId]:[brokerId],..."
        ));
    }
    match setting.treatment {
        Treatment::Refused(reason) if setting.default != Some(value.trim()) => Err(format!(
            "Invalid value {value} for configuration {name}: {reason}"
        )),
        Treatment::Refused(_)
        | Treatment::Honoured
        | Treatment::Mapped(_)
        | Treatment::Later(_)
        | Treatment::Ignored(_) => Ok(()),
    }
}

/// The value to quote in an error message. For a list, that is its first invalid element.
fn invalid_part<'a>(setting: &Setting, value: &'a str) -> &'a str {
    match setting.range {
        Range::ListOf(allowed) => value
            .split(',')
            .map(str::trim)
            .find(|element| !element.is_empty() && !allowed.contains(element))
            .unwrap_or(value),
        Range::Any
        | Range::AtLeast(_)
        | Range::Between(..)
        | Range::BetweenOr(..)
        | Range::Ratio(..)
        | Range::NotEmpty
        | Range::OneOf(_) => value,
    }
}

fn cause(setting: &Setting, value: &str) -> String {
    match setting.kind {
        Kind::Bool => String::from("Expected value to be either true or false"),
        Kind::Short | Kind::Int | Kind::Long => match value.trim().parse::<i64>() {
            Ok(number) => number_cause(setting, number),
            Err(_) => not_a_number(setting.kind),
        },
        Kind::Double => double_cause(setting, value.trim().parse().ok()),
        Kind::List | Kind::String | Kind::Class | Kind::Password => {
            if let Range::OneOf(allowed) | Range::ListOf(allowed) = setting.range {
                format!("String must be one of: {}", allowed.join(", "))
            } else {
                String::from("String must be non-empty")
            }
        }
    }
}

fn number_cause(setting: &Setting, number: i64) -> String {
    match setting.range {
        Range::BetweenOr(min, max, other) => {
            format!("Value must be between {min} and {max} or equal to {other}")
        }
        Range::AtLeast(min) | Range::Between(min, _) if number < min => {
            format!("Value must be at least {min}")
        }
        Range::Between(_, max) if number > max => {
            format!("Value must be no more than {max}")
        }
        Range::Any
        | Range::AtLeast(_)
        | Range::Between(..)
        | Range::Ratio(..)
        | Range::NotEmpty
        | Range::OneOf(_)
        | Range::ListOf(_) => not_a_number(setting.kind),
    }
}

fn double_cause(setting: &Setting, number: Option<f64>) -> String {
    if let (Range::Ratio(min, max), Some(number)) = (setting.range, number) {
        if number < min {
            return format!("Value must be at least {min}");
        }
        if number > max {
            return format!("Value must be no more than {max}");
        }
    }
    not_a_number(setting.kind)
}

fn not_a_number(kind: Kind) -> String {
    format!("Not a number of type {}", java_kind(kind))
}

fn java_kind(kind: Kind) -> &'static str {
    match kind {
        Kind::Short => "SHORT",
        Kind::Int => "INT",
        Kind::Long => "LONG",
        Kind::Double => "DOUBLE",
        Kind::Bool => "BOOLEAN",
        Kind::String => "STRING",
        Kind::List => "LIST",
        Kind::Class => "CLASS",
        Kind::Password => "PASSWORD",
    }
}
