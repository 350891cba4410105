//! The table of settings: lookup, synonyms among broker settings, and suggestions for misspelt
//! names. Pure; the rows are in `rows/`.

use std::collections::HashMap;
use std::sync::LazyLock;

use super::listener_config::LISTENER_PREFIX;
use super::rows;
use super::setting::{Kind, Range, Setting, Treatment, Update};

/// Every broker setting that `DescribeConfigs` lists, area by area.
pub fn broker() -> impl Iterator<Item = &'static Setting> {
    [
        rows::server::SERVER,
        rows::log::LOG,
        rows::cluster::CLUSTER,
        rows::groups::GROUPS_AND_TRANSACTIONS,
        rows::access::ACCESS,
        rows::tls::TLS_AND_SASL,
        rows::monitoring::MONITORING,
        rows::tiering::TIERING_SETTINGS,
        rows::millrace::MILLRACE,
    ]
    .into_iter()
    .flatten()
}

/// Every topic setting.
pub fn topic() -> impl Iterator<Item = &'static Setting> {
    rows::topic::TOPIC.iter()
}

/// Every setting of a group resource.
pub fn group() -> impl Iterator<Item = &'static Setting> {
    rows::group::GROUP.iter().chain(rows::group::GROUP_INTERNAL)
}

/// Every setting of a client-metrics resource.
pub fn client_metrics() -> impl Iterator<Item = &'static Setting> {
    rows::group::CLIENT_METRICS.iter()
}

/// The row of a broker setting, of a removed name, or of the family a name belongs to.
pub fn find_broker(name: &str) -> Option<&'static Setting> {
    static BY_NAME: LazyLock<HashMap<&str, &Setting>> = LazyLock::new(|| {
        let rows = broker().chain(rows::access::REMOVED_NAMES);
        rows.map(|setting| (setting.name, setting)).collect()
    });
    BY_NAME
        .get(name)
        .copied()
        .or_else(|| find_listener_setting(name))
        .or_else(|| {
            FAMILIES.iter().find(|family| {
                name.strip_prefix(family.name)
                    .is_some_and(|rest| !rest.is_empty())
            })
        })
}

/// Finds the row of a per-listener setting: `listener.name.NAME.SETTING`, or for SASL also
/// `listener.name.NAME.MECHANISM.SETTING`.
fn find_listener_setting(name: &str) -> Option<&'static Setting> {
    let unprefixed = name.strip_prefix(LISTENER_PREFIX)?;
    let is_suffix = |setting: &&Setting| {
        let before = unprefixed.strip_suffix(setting.name);
        before.is_some_and(|before| before.len() > 1 && before.ends_with('.'))
    };
    let found = broker()
        .filter(is_suffix)
        .max_by_key(|row| row.name.len())?;

    let is_per_listener = found.name.starts_with("ssl.")
        || found.name.starts_with("sasl.")
        || LISTENER_SETTINGS.contains(&found.name);
    is_per_listener.then_some(found)
}

/// The per-listener settings other than those of TLS and SASL.
const LISTENER_SETTINGS: [&str; 6] = [
    "connection.failed.authentication.delay.ms",
    "connections.max.reauth.ms",
    "principal.builder.class",
    "max.connections",
    "max.connection.creation.rate",
    "num.network.threads",
];

/// The row of a topic setting, or of a removed name.
pub fn find_topic(name: &str) -> Option<&'static Setting> {
    topic()
        .chain(rows::topic::TOPIC_REMOVED_NAMES)
        .find(|setting| setting.name == name)
        .or_else(|| {
            FAMILIES
                .iter()
                .find(|family| family.name == "confluent." && name.starts_with(family.name))
        })
}

/// Returns the broker settings that are synonyms of `name`, highest precedence first.
pub(crate) fn broker_synonyms(name: &'static str) -> &'static [&'static str] {
    match name {
        "log.roll.ms" | "log.roll.hours" => &["log.roll.ms", "log.roll.hours"],
        "log.roll.jitter.ms" | "log.roll.jitter.hours" => {
            &["log.roll.jitter.ms", "log.roll.jitter.hours"]
        }
        "log.flush.interval.ms" => &["log.flush.interval.ms", "log.flush.scheduler.interval.ms"],
        "log.retention.ms" | "log.retention.minutes" | "log.retention.hours" => &[
            "log.retention.ms",
            "log.retention.minutes",
            "log.retention.hours",
        ],
        _ => &[],
    }
}

const JAVA_LOG: Treatment =
    Treatment::Ignored("sets up the Java broker's log; here it is millrace.log.level");

/// Prefixes under which any name is recognized.
const FAMILIES: &[Setting] = &[
    family(
        LISTENER_PREFIX,
        Treatment::Refused("listeners have no such setting of their own"),
    ),
    family("config.providers.", Treatment::Honoured),
    family("log4j.", JAVA_LOG),
    family("log4j2.", JAVA_LOG),
    family("rsm.config.", Treatment::Honoured),
    family("rlmm.config.", Treatment::Honoured),
    family(
        "confluent.",
        Treatment::Ignored("belongs to another product"),
    ),
    family("zookeeper.", Treatment::Ignored("removed in Kafka 4.0")),
];

/// A family has the type of a password, so that its values are never shown.
const fn family(prefix: &'static str, treatment: Treatment) -> Setting {
    Setting {
        name: prefix,
        kind: Kind::Password,
        default: None,
        range: Range::Any,
        update: Update::ReadOnly,
        treatment,
        doc: "",
    }
}

/// The known name that a misspelt one most likely means.
pub(crate) fn nearest<'a>(
    name: &str,
    known: impl Iterator<Item = &'a Setting>,
) -> Option<&'static str> {
    let wanted: String = name
        .chars()
        .take(NAME_CHARS_MAX)
        .collect::<String>()
        .to_lowercase();
    let max = (wanted.chars().count() / 4).max(2);
    known
        .map(|setting| (distance(&wanted, setting.name), setting.name))
        .min_by_key(|(distance, _)| *distance)
        .filter(|(distance, _)| *distance <= max)
        .map(|(_, name)| name)
}

/// Longer than any known name. It bounds the work for an untrusted name.
const NAME_CHARS_MAX: usize = 96;

/// The edit distance (insert, delete, replace, transpose). `.`, `_` and `-` count as equal.
fn distance(left: &str, right: &str) -> usize {
    let normalize = |name: &str| name.replace(['_', '-'], ".");
    strsim::osa_distance(&normalize(left), &normalize(right))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_default_passes_its_own_check() {
        for setting in broker()
            .chain(topic())
            .chain(group())
            .chain(client_metrics())
        {
            if let Some(default) = setting.default {
                assert_eq!(setting.check(default), Ok(()), "{}", setting.name);
            }
            assert!(
                setting.doc.ends_with('.'),
                "{} has a sentence",
                setting.name
            );
        }
    }

    #[test]
    fn names_are_unique() {
        let rows = broker().chain(rows::access::REMOVED_NAMES);
        let names: Vec<_> = rows.map(|setting| setting.name).collect();
        assert_eq!(names.iter().collect::<BTreeSet<_>>().len(), names.len());
        let names: Vec<_> = topic().map(|setting| setting.name).collect();
        assert_eq!(names.iter().collect::<BTreeSet<_>>().len(), names.len());
    }

    #[test]
    fn topic_synonyms_are_broker_settings_with_the_same_default() {
        for setting in topic() {
            for (synonym, _) in rows::topic::broker_synonyms(setting.name) {
                assert!(broker().any(|broker| broker.name == *synonym), "{synonym}");
            }
        }
    }

    #[test]
    fn a_misspelt_name_gets_a_suggestion() {
        assert_eq!(
            nearest("log.retention.hour", broker()),
            Some("log.retention.hours")
        );
        assert_eq!(nearest("num.partitoins", broker()), Some("num.partitions"));
        assert_eq!(
            nearest("Auto_Create_Topics_Enable", broker()),
            Some("auto.create.topics.enable")
        );
        assert_eq!(nearest("shoe.size", broker()), None);
        assert_eq!(nearest(&"x".repeat(100_000), broker()), None);
    }

    #[test]
    fn families_take_any_name_and_hide_the_value() {
        let jaas = find_broker("listener.name.external.plain.sasl.jaas.config").unwrap();
        assert_eq!(jaas.name, "sasl.jaas.config");
        let misspelt = find_broker("listener.name.external.ssl.client.auht").unwrap();
        assert!(misspelt.is_sensitive() && misspelt.treatment.name() == "refused");
        assert!(find_broker("listener.name.").is_none());
        assert!(
            find_broker("retention.ms").is_none(),
            "a topic setting is no broker setting"
        );
    }

    #[test]
    fn distance_counts_a_swap_once() {
        assert_eq!(distance("ab", "ba"), 1);
        assert_eq!(distance("", "abc"), 3);
        assert_eq!(distance("a_b", "a.b"), 0);
    }
}
