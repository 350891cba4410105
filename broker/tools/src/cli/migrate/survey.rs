//! What `migrate check` has learned about a cluster. Pure.

use std::collections::BTreeMap;

use config::layers::Source;
use config::table;
use operations::reassign::throttle_values::RATES;
use operations::state::ClusterState;
use protocol::messages::DescribeConfigsResourceResult;
use protocol::releases::{NAMES, OLDEST};

/// Broker configs by name. The value of a secret is `None`, as is any other that Kafka does not reveal.
pub(super) type Values = BTreeMap<String, Option<String>>;

#[derive(Clone, Debug, Default)]
pub(super) struct Survey {
    pub(super) state: ClusterState,
    /// The finalized feature levels.
    pub(super) features: BTreeMap<String, i16>,
    /// The available Apache Kafka brokers.
    pub(super) brokers: Vec<KafkaBroker>,
    /// The configs that each topic overrides.
    pub(super) topics: BTreeMap<String, BTreeMap<String, String>>,
    pub(super) formats: MessageFormats,
}

impl Survey {
    /// Whether the voters are stored in the metadata log. Static voters have no directory ids.
    pub(super) fn has_dynamic_quorum(&self) -> bool {
        let leader = self
            .state
            .quorum
            .as_ref()
            .and_then(|quorum| quorum.voter(quorum.leader));
        leader.is_some_and(|leader| !leader.directory_id.is_zero())
    }

    pub(super) fn voters(&self) -> Vec<i32> {
        let controllers = self
            .state
            .quorum
            .iter()
            .flat_map(|quorum| &quorum.controllers);
        let voters = controllers.filter(|controller| controller.is_voter);
        voters.map(|voter| voter.id).collect()
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct KafkaBroker {
    pub(super) id: i32,
    /// The highest `metadata.version` that the software supports, which identifies its release.
    pub(super) newest_level: i16,
    /// What a successor needs in its file: the static configs, and the dynamic ones of this broker id.
    pub(super) own: Values,
    /// The dynamic configs of all brokers, which a successor gets from the metadata log.
    pub(super) cluster_wide: Values,
    /// The dynamic configs of this broker id that override a cluster-wide one, which a file cannot do.
    pub(super) overriding: Vec<String>,
}

impl KafkaBroker {
    pub(super) fn new(
        id: i32,
        newest_level: i16,
        configs: &[DescribeConfigsResourceResult],
    ) -> Self {
        let mut broker = Self {
            id,
            newest_level,
            ..Self::default()
        };
        for config in configs
            .iter()
            .filter(|config| !RATES.contains(&config.name.as_str()))
        {
            let name = &config.name;
            let is_secret = config.is_sensitive
                || table::find_broker(name).is_some_and(|setting| setting.is_sensitive());
            let from = |source: Source| {
                let mut synonyms = config.synonyms.iter();
                let synonym = synonyms.find(|synonym| {
                    synonym.name == *name && synonym.source == source.wire_code()
                })?;
                Some((name.clone(), synonym.value.clone().filter(|_| !is_secret)))
            };
            broker
                .own
                .extend(from(Source::DynamicBroker).or_else(|| from(Source::StaticBroker)));
            let mut sources = config.synonyms.iter().map(|synonym| synonym.source);
            let has_cluster_wide =
                sources.any(|source| source == Source::DynamicCluster.wire_code());
            if has_cluster_wide && from(Source::DynamicBroker).is_some() {
                broker.overriding.push(name.clone());
            }
            broker.cluster_wide.extend(from(Source::DynamicCluster));
        }
        broker
    }

    /// The major and minor version, or `None` for a release that this build does not know.
    pub(super) fn release(&self) -> Option<(u8, u8)> {
        let release = level_name(self.newest_level)?.split('-').next()?;
        let (major, minor) = release.split_once('.')?;
        Some((major.parse().ok()?, minor.parse().ok()?))
    }

    pub(super) fn value(&self, name: &str) -> Option<&str> {
        self.own.get(name)?.as_deref()
    }
}

#[cfg(test)]
impl KafkaBroker {
    /// Broker and controller 1 of a static quorum, with further configs. An empty value is a hidden one.
    pub(super) fn example(configs: &[(&str, &str)]) -> Self {
        let common = [
            ("node.id", "1"),
            ("process.roles", "broker,controller"),
            ("listeners", "PLAINTEXT://old:9092,CONTROLLER://:9093"),
            ("advertised.listeners", "PLAINTEXT://old:9092"),
            ("controller.listener.names", "CONTROLLER"),
            ("controller.quorum.voters", "1@old:9093,2@other:9093"),
        ];
        let own = common.iter().chain(configs).map(|(name, value)| {
            (
                (*name).to_owned(),
                (!value.is_empty()).then(|| (*value).to_owned()),
            )
        });
        Self {
            id: 1,
            newest_level: 21,
            own: own.collect(),
            ..Self::default()
        }
    }
}

/// The formats of the first batch of each partition.
#[derive(Clone, Debug, Default)]
pub(super) struct MessageFormats {
    /// The partitions that begin with format v0 or v1.
    pub(super) old: Vec<String>,
    /// The partitions that could not be read, by reason.
    pub(super) unread: BTreeMap<String, Vec<String>>,
}

/// The name of a level of `metadata.version`, such as `3.9-IV0`, if this build knows it.
pub(super) fn level_name(level: i16) -> Option<&'static str> {
    NAMES
        .get(usize::try_from(level.checked_sub(OLDEST)?).ok()?)
        .copied()
}

pub(super) fn elements(list: Option<&str>) -> impl Iterator<Item = &str> {
    let elements = list.unwrap_or_default().split(',').map(str::trim);
    elements.filter(|element| !element.is_empty())
}

/// Whether these are the configs of a Millrace broker. Kafka lists such a name only if its file has it, and as sensitive.
pub(super) fn is_millrace(configs: &[DescribeConfigsResourceResult]) -> bool {
    configs
        .iter()
        .any(|config| config.name == "millrace.shards" && !config.is_sensitive)
}

#[cfg(test)]
mod tests {
    use protocol::messages::DescribeConfigsSynonym;

    use super::*;

    fn config(name: &str, values: &[(Source, &str)]) -> DescribeConfigsResourceResult {
        let synonyms = values.iter().map(|(source, value)| DescribeConfigsSynonym {
            name: name.to_owned(),
            value: Some((*value).to_owned()),
            source: source.wire_code(),
        });
        DescribeConfigsResourceResult {
            name: name.to_owned(),
            synonyms: synonyms.collect(),
            ..Default::default()
        }
    }

    #[test]
    fn a_per_broker_value_above_a_cluster_wide_one_is_noted() {
        let configs = [
            config(
                "a",
                &[(Source::DynamicBroker, "1"), (Source::DynamicCluster, "2")],
            ),
            config("b", &[(Source::DynamicBroker, "1")]),
            config("c", &[(Source::DynamicCluster, "2")]),
        ];
        assert_eq!(KafkaBroker::new(1, 21, &configs).overriding, ["a"]);
    }

    #[test]
    fn a_successor_gets_static_and_per_broker_values_but_no_secret_or_throttle() {
        let configs = [
            config(
                "a",
                &[(Source::DynamicBroker, "1"), (Source::StaticBroker, "2")],
            ),
            config(
                "b",
                &[(Source::DynamicCluster, "3"), (Source::StaticBroker, "4")],
            ),
            config("c", &[(Source::Default, "5")]),
            config("ssl.key.password", &[(Source::StaticBroker, "secret")]),
            config(RATES[0], &[(Source::DynamicBroker, "6")]),
        ];
        let broker = KafkaBroker::new(1, 21, &configs);
        let values: Vec<_> = broker
            .own
            .keys()
            .map(|name| (name.as_str(), broker.value(name)))
            .collect();
        assert_eq!(
            values,
            [
                ("a", Some("1")),
                ("b", Some("4")),
                ("ssl.key.password", None)
            ]
        );
        assert_eq!(Vec::from_iter(broker.cluster_wide.keys()), ["b"]);
        assert!(!is_millrace(&configs) && is_millrace(&[config("millrace.shards", &[])]));
    }
}
