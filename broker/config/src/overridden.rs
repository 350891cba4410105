//! Finds the settings of a node's static configuration that have no effect, because a dynamic config has another
//! value. Pure.

use crate::layers::{Given, Layer, Layers};
use crate::setting::{Kind, Setting, list_elements, parse_integer};
use crate::table;

const MINUTE_MS: i64 = 60_000;
const HOUR_MS: i64 = 60 * MINUTE_MS;

/// It has no values, because a value may be a password, and reading one requires `DescribeConfigs`.
#[derive(Debug, PartialEq, Eq)]
pub struct Overridden<'a> {
    /// The name in the file, in the environment or on the command line.
    pub name: &'a str,
    /// The name of the dynamic config. It can be a synonym, as `log.retention.ms` is of `log.retention.hours`.
    pub stored_name: &'a str,
    /// Whether the dynamic config is for all brokers.
    pub is_cluster_wide: bool,
}

pub fn find(layers: &Layers) -> impl Iterator<Item = Overridden<'_>> {
    layers.iter().filter_map(|(stored_name, values)| {
        let stored = values.first().filter(|given| is_dynamic(given))?;
        let setting = table::find_broker(stored_name)?;
        let synonyms = table::broker_synonyms(setting.name).iter().copied();
        let mut names = std::iter::once(stored_name).chain(synonyms);
        let (name, configured) = names.find_map(|name| Some((name, static_text(layers, name)?)))?;
        let is_same =
            Value::of(table::find_broker(name)?, configured) == Value::of(setting, &stored.text);
        (!is_same).then_some(Overridden {
            name,
            stored_name,
            is_cluster_wide: stored.layer == Layer::DynamicCluster,
        })
    })
}

fn is_dynamic(given: &Given) -> bool {
    given.layer >= Layer::DynamicCluster
}

/// Defaults, including those of `--default`, are meant to be overridden.
fn static_text<'a>(layers: &'a Layers, name: &str) -> Option<&'a str> {
    let mut values = layers.given(name).iter();
    let given = values.find(|given| given.layer > Layer::Fallback && !is_dynamic(given))?;
    Some(&given.text)
}

/// A value without the differences of its spellings.
#[derive(PartialEq)]
enum Value<'a> {
    /// A time is in milliseconds.
    Integer(Option<i64>),
    Double(Option<f64>),
    Bool(bool),
    List(Vec<&'a str>),
    Text(&'a str),
}

impl<'a> Value<'a> {
    fn of(setting: &Setting, text: &'a str) -> Self {
        let text = text.trim();
        match setting.kind {
            Kind::Short | Kind::Int | Kind::Long => {
                let number = parse_integer(setting, text);
                Self::Integer(number.map(|number| in_base_unit(setting, number)))
            }
            Kind::Double => Self::Double(text.parse().ok()),
            Kind::Bool => Self::Bool(text.eq_ignore_ascii_case("true")),
            Kind::List => Self::List(list_elements(text).collect()),
            Kind::String | Kind::Class | Kind::Password => Self::Text(text),
        }
    }
}

/// A negative time means unlimited in every unit.
fn in_base_unit(setting: &Setting, number: i64) -> i64 {
    match setting.name.rsplit('.').next() {
        Some("hours") if number > 0 => number.saturating_mul(HOUR_MS),
        Some("minutes") if number > 0 => number.saturating_mul(MINUTE_MS),
        _ => number,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn configs(line: &str) -> BTreeMap<String, String> {
        let pairs = line.split_once('=').into_iter();
        pairs
            .map(|(name, text)| (name.to_owned(), text.to_owned()))
            .collect()
    }

    fn layers(file: &str, cluster: &str, broker: &str) -> Layers {
        let of_file = Layers::of(file.split_once('=').into_iter());
        of_file.with_dynamic(&configs(cluster), &configs(broker))
    }

    #[test]
    fn only_a_different_value_overrides() {
        for (file, stored, is_overridden) in [
            ("min.insync.replicas=2", "min.insync.replicas=1", true),
            ("min.insync.replicas=2 ", "min.insync.replicas=02", false),
            ("min.insync.replicas=2", "", false),
            ("", "min.insync.replicas=2", false),
            ("log.retention.hours=1", "log.retention.ms=1", true),
            ("log.retention.hours=1", "log.retention.ms=3600000", false),
            ("log.retention.minutes=-1", "log.retention.ms=-1", false),
            ("log.preallocate=TRUE", "log.preallocate=true", false),
            (
                "log.cleanup.policy=compact, delete",
                "log.cleanup.policy=compact,delete",
                false,
            ),
            // An invalid dynamic config is not applied.
            ("max.connections=5", "max.connections=0", false),
        ] {
            let count = find(&layers(file, stored, "")).count();
            assert_eq!(count, usize::from(is_overridden), "{file}, {stored}");
        }
    }

    #[test]
    fn the_effective_dynamic_config_is_named() {
        let file = "log.retention.hours=1";
        let both = layers(file, "log.retention.ms=3600000", "log.retention.ms=5");
        let expected = Overridden {
            name: "log.retention.hours",
            stored_name: "log.retention.ms",
            is_cluster_wide: false,
        };
        assert_eq!(Vec::from_iter(find(&both)), [expected]);
        let restored = layers(file, "log.retention.ms=5", "log.retention.ms=3600000");
        assert_eq!(find(&restored).count(), 0);
    }
}
