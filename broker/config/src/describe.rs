//! Builds the `DescribeConfigs` entries of brokers, topics and groups: every setting with its
//! value, its source and its synonyms in order of precedence. Pure.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::layers::{Given, Layer, Layers, Source};
use super::listener_config::LISTENER_PREFIX;
use super::rows;
use super::setting::Setting;
use super::table;
use super::topic;

/// Listed only while they are set: tools that remove a throttle wait until it has no value.
const THROTTLES: [&str; 3] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
    "replica.alter.log.dirs.io.max.bytes.per.second",
];

/// One setting of a resource.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The name of the setting, with its listener prefix if it has one.
    pub name: Cow<'static, str>,
    pub setting: &'static Setting,
    /// None when there is no value, or when it must not be shown.
    pub value: Option<String>,
    pub source: Source,
    pub read_only: bool,
    /// Every source of a value, highest precedence first.
    pub synonyms: Vec<Synonym>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Synonym {
    pub name: Cow<'static, str>,
    /// None when it must not be shown.
    pub value: Option<String>,
    pub source: Source,
}

/// Describes all settings of this broker, including those set with a listener prefix.
pub fn broker(layers: &Layers) -> impl Iterator<Item = Entry> {
    let listener_entries = layers.iter().filter_map(|(name, given)| {
        let setting = table::find_broker(name).filter(|_| name.starts_with(LISTENER_PREFIX))?;
        let synonym = |given: &Given| Synonym {
            name: name.to_owned().into(),
            value: unless_sensitive(setting, Some(given.text.clone())),
            source: given.layer.source(),
        };
        let synonyms: Vec<_> = given.iter().map(synonym).collect();
        let effective = synonyms.first()?;
        Some(Entry {
            name: name.to_owned().into(),
            setting,
            value: effective.value.clone(),
            source: effective.source,
            read_only: !setting.is_dynamic(),
            synonyms,
        })
    });
    let is_listed =
        |entry: &Entry| entry.source != Source::Default || !THROTTLES.contains(&entry.setting.name);
    listener_entries.chain(table_entries(layers).filter(is_listed))
}

fn table_entries(layers: &Layers) -> impl Iterator<Item = Entry> {
    table::broker().map(|setting| {
        let own = [setting.name];
        let names = match table::broker_synonyms(setting.name) {
            [] => own.as_slice(),
            names => names,
        };
        let mut synonyms = synonyms(setting, names, layers);
        // As in Kafka, the list starts at the entry's own name, so that a synonym's value does not make it dynamic.
        let own_position = synonyms.iter().position(|found| found.name == setting.name);
        synonyms.drain(..own_position.unwrap_or(synonyms.len()));
        let own = layers
            .value_of(setting.name)
            .map(|value| value.text.to_owned());
        let source = synonyms
            .first()
            .map_or(Source::Default, |first| first.source);
        let read_only = !setting.is_dynamic();
        Entry {
            name: setting.name.into(),
            setting,
            value: unless_sensitive(setting, own),
            source,
            read_only,
            synonyms,
        }
    })
}

/// Describes the cluster-wide dynamic configs, which are the broker resource with an empty name.
pub fn cluster_defaults(layers: &Layers) -> impl Iterator<Item = Entry> {
    table::broker().filter_map(|setting| {
        let given = layers.given(setting.name).iter();
        let text = given
            .clone()
            .find(|given| given.layer == Layer::DynamicCluster)?;
        let value = unless_sensitive(setting, Some(text.text.clone()));
        let source = Source::DynamicCluster;
        let synonyms = vec![Synonym {
            name: setting.name.into(),
            value: value.clone(),
            source,
        }];
        Some(Entry {
            name: setting.name.into(),
            setting,
            value,
            source,
            read_only: !setting.is_dynamic(),
            synonyms,
        })
    })
}

/// Describes the settings of a topic that has these overrides. A setting that Apache Kafka lacks is listed only
/// if the topic sets it, because Kafka rejects it when a tool copies all settings of a topic.
pub fn topic<'a>(
    overrides: &'a BTreeMap<String, String>,
    layers: &'a Layers,
) -> impl Iterator<Item = Entry> + 'a {
    let is_listed = |setting: &&Setting| {
        !setting.name.starts_with("millrace.") || overrides.contains_key(setting.name)
    };
    let removed = rows::topic::TOPIC_REMOVED_NAMES.iter();
    let removed = removed.filter(|setting| overrides.contains_key(setting.name));
    table::topic()
        .filter(is_listed)
        .chain(removed)
        .map(move |setting| {
            let names: Vec<_> = rows::topic::broker_synonyms(setting.name)
                .iter()
                .map(|(name, _)| *name)
                .collect();
            let mut synonyms = synonyms(setting, &names, layers);
            let own = overrides.get(setting.name).cloned();
            if let Some(own) = &own {
                let value = unless_sensitive(setting, Some(own.clone()));
                let source = Source::DynamicTopic;
                synonyms.insert(
                    0,
                    Synonym {
                        name: setting.name.into(),
                        value,
                        source,
                    },
                );
            }
            let value = own.or_else(|| topic::inherited_text(setting, overrides, layers));
            let source = synonyms
                .first()
                .map_or(Source::Default, |first| first.source);
            Entry {
                name: setting.name.into(),
                setting,
                value: unless_sensitive(setting, value),
                source,
                read_only: false,
                synonyms,
            }
        })
}

/// Describes all settings of a group that has these overrides. The others default to the broker
/// setting of the same name with the prefix `group.`.
pub fn group<'a>(
    overrides: &'a BTreeMap<String, String>,
    layers: &'a Layers,
) -> impl Iterator<Item = Entry> + 'a {
    let internal = rows::group::GROUP_INTERNAL.iter();
    let set_internal = internal.filter(|setting| overrides.contains_key(setting.name));
    rows::group::GROUP
        .iter()
        .chain(set_internal)
        .map(move |setting| {
            let broker_name = format!("group.{}", setting.name);
            let mut synonyms = match table::find_broker(&broker_name) {
                Some(row) => synonyms(setting, &[row.name], layers),
                None => defaults(setting),
            };
            let own = overrides.get(setting.name).cloned();
            if let Some(own) = &own {
                synonyms.insert(0, synonym(setting, own, Source::DynamicGroup));
            }
            let effective = synonyms.first();
            Entry {
                name: setting.name.into(),
                setting,
                value: effective.and_then(|synonym| synonym.value.clone()),
                source: effective.map_or(Source::Default, |synonym| synonym.source),
                read_only: false,
                synonyms,
            }
        })
}

/// Describes all settings of a client metrics subscription. Defaults are not listed as synonyms.
pub fn client_metrics(overrides: &BTreeMap<String, String>) -> impl Iterator<Item = Entry> {
    table::client_metrics().map(move |setting| {
        let own = overrides.get(setting.name);
        let source = own.map_or(Source::Default, |_| Source::DynamicClientMetrics);
        let default = || setting.default.map(str::to_owned);
        Entry {
            name: setting.name.into(),
            setting,
            value: own.cloned().or_else(default),
            source,
            read_only: false,
            synonyms: own
                .map(|own| synonym(setting, own, source))
                .into_iter()
                .collect(),
        }
    })
}

fn synonym(setting: &'static Setting, value: &str, source: Source) -> Synonym {
    Synonym {
        name: setting.name.into(),
        value: Some(value.to_owned()),
        source,
    }
}

fn defaults(setting: &'static Setting) -> Vec<Synonym> {
    let default = setting.default.iter();
    default
        .map(|default| synonym(setting, default, Source::Default))
        .collect()
}

/// Lists the synonyms ordered by source, and then by name.
fn synonyms(setting: &Setting, names: &[&'static str], layers: &Layers) -> Vec<Synonym> {
    let mut found = Vec::new();
    for source in [
        Source::DynamicBroker,
        Source::DynamicCluster,
        Source::StaticBroker,
    ] {
        for name in names {
            let given = layers
                .given(name)
                .iter()
                .find(|given| given.layer.source() == source);
            if let Some(given) = given {
                let value = unless_sensitive(setting, Some(given.text.clone()));
                found.push(Synonym {
                    name: (*name).into(),
                    value,
                    source,
                });
            }
        }
    }
    // As in Kafka, only one default is listed: that of the setting itself, or else that of its
    // first synonym.
    let itself = names.iter().find(|name| **name == setting.name);
    if let Some(name) = itself.or_else(|| names.first()) {
        let given = layers.given(name).iter();
        let machine_default = given.clone().find(|given| given.layer == Layer::Machine);
        let table_default = || table::find_broker(name).and_then(|row| row.default);
        if let Some(default) = machine_default
            .map(|given| given.text.as_str())
            .or_else(table_default)
        {
            let value = unless_sensitive(setting, Some(default.to_owned()));
            let source = Source::Default;
            found.push(Synonym {
                name: (*name).into(),
                value,
                source,
            });
        }
    }
    found
}

fn unless_sensitive(setting: &Setting, value: Option<String>) -> Option<String> {
    value.filter(|_| !setting.is_sensitive())
}

#[cfg(test)]
mod tests {
    use super::super::layers::Given;
    use super::super::problem::Origin;
    use super::*;

    fn layers(values: &[(&str, &str)]) -> Layers {
        let mut layers = Layers::default();
        for (name, text) in values {
            let (layer, origin) = (Layer::File, Origin::CommandLine("--override"));
            layers.add(
                name,
                Given {
                    layer,
                    text: (*text).to_owned(),
                    origin,
                },
            );
        }
        layers
    }

    fn layers_of_listener() -> Layers {
        layers(&[
            ("listener.name.a.ssl.client.auth", "required"),
            ("listener.name.a.ssl.key.password", "hunter2"),
        ])
    }

    fn named(mut entries: impl Iterator<Item = Entry>, name: &str) -> Entry {
        entries.find(|entry| entry.setting.name == name).unwrap()
    }

    fn sources(entry: &Entry) -> Vec<(&str, &str, Source)> {
        let each = entry.synonyms.iter();
        each.map(|s| (&*s.name, s.value.as_deref().unwrap_or("-"), s.source))
            .collect()
    }

    #[test]
    fn topic_entries_have_their_source_and_synonyms() {
        let layers = layers(&[("log.retention.hours", "2")]);
        let none = BTreeMap::new();
        let entry = named(topic(&none, &layers), "retention.ms");
        assert_eq!(
            (entry.value.as_deref(), entry.source),
            (Some("7200000"), Source::StaticBroker)
        );
        let expected = [("log.retention.hours", "2", Source::StaticBroker)];
        assert_eq!(sources(&entry), expected);
        let own = BTreeMap::from([("retention.ms".to_owned(), "5".to_owned())]);
        let entry = named(topic(&own, &layers), "retention.ms");
        assert_eq!(
            (entry.value.as_deref(), entry.source),
            (Some("5"), Source::DynamicTopic)
        );
        assert_eq!(
            sources(&entry)[0],
            ("retention.ms", "5", Source::DynamicTopic)
        );
    }

    #[test]
    fn a_topic_lists_a_setting_that_kafka_lacks_only_if_it_is_set() {
        let (name, layers) = ("millrace.compressed.batch.validation", layers(&[]));
        assert!(topic(&BTreeMap::new(), &layers).all(|entry| entry.name != name));
        let own = BTreeMap::from([(name.to_owned(), "header".to_owned())]);
        assert_eq!(
            named(topic(&own, &layers), name).source,
            Source::DynamicTopic
        );
        let without = topic(&BTreeMap::new(), &layers).count();
        assert_eq!(topic(&own, &layers).count(), without + 1);
    }

    #[test]
    fn a_broker_lists_every_setting_and_hides_passwords() {
        let layers = layers(&[
            ("ssl.key.password", "hunter2"),
            ("log.retention.hours", "2"),
        ]);
        assert_eq!(
            broker(&layers).count(),
            table::broker().count() - THROTTLES.len()
        );
        assert!(!format!("{:?}", broker(&layers).collect::<Vec<_>>()).contains("hunter2"));
        let entry = named(broker(&layers), "log.retention.ms");
        assert_eq!(
            (entry.value.as_deref(), entry.source),
            (None, Source::Default)
        );
        let of_listener = layers_of_listener();
        let entries: Vec<_> = broker(&of_listener).take(2).collect();
        let shown = entries
            .iter()
            .map(|entry| (&*entry.name, entry.value.as_deref()));
        assert_eq!(
            shown.collect::<Vec<_>>(),
            [
                ("listener.name.a.ssl.client.auth", Some("required")),
                ("listener.name.a.ssl.key.password", None)
            ]
        );
        let entry = named(broker(&layers), "num.partitions");
        assert_eq!((entry.value.as_deref(), entry.read_only), (Some("1"), true));
    }

    #[test]
    fn cluster_defaults_are_what_was_set_for_all_brokers() {
        let cluster = BTreeMap::from([("message.max.bytes".to_owned(), "7".to_owned())]);
        let layers = layers(&[("num.partitions", "3")]).with_dynamic(&cluster, &BTreeMap::new());
        let entries: Vec<_> = cluster_defaults(&layers).collect();
        assert_eq!(entries.len(), 1);
        assert_eq!(entries[0].value.as_deref(), Some("7"));
        let entry = named(broker(&layers), "message.max.bytes");
        assert_eq!(
            (entry.source, entry.read_only),
            (Source::DynamicCluster, false)
        );
    }

    #[test]
    fn a_group_has_its_own_settings() {
        let own = BTreeMap::from([("share.auto.offset.reset".to_owned(), "earliest".to_owned())]);
        let layers = layers(&[("group.share.heartbeat.interval.ms", "7000")]);
        let entries: Vec<_> = group(&own, &layers).collect();
        assert_eq!(entries.len(), rows::group::GROUP.len());
        let heartbeat = named(group(&own, &layers), "share.heartbeat.interval.ms");
        assert_eq!(
            (heartbeat.value.as_deref(), heartbeat.source),
            (Some("7000"), Source::StaticBroker)
        );
        assert!(
            entries
                .iter()
                .any(|entry| entry.source == Source::DynamicGroup)
        );
    }
}
