//! The raw configured values in layers of precedence, each with its origin, as `DescribeConfigs`
//! reports them. Pure.

use std::collections::BTreeMap;

use super::older_releases::{BROKER_TIMESTAMP_AFTER, KAFKA_4_METADATA_VERSION, NO_LIMIT};
use super::problem::Origin;
use super::stored_configs::applied_text;
use super::table;

/// The source of a value, lowest precedence first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Layer {
    /// A default that depends on the machine, or on the cluster's `metadata.version`.
    Machine,
    /// Applies if no other source has a value: `--default`, and listeners derived from the
    /// advertised ones.
    Fallback,
    MountedFile,
    File,
    Environment,
    CommandLine,
    /// Set at run time for all brokers.
    DynamicCluster,
    /// Set at run time for this broker.
    DynamicBroker,
}

/// Source of a value, with the numbers of `DescribeConfigs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    DynamicTopic = 1,
    DynamicBroker = 2,
    DynamicCluster = 3,
    StaticBroker = 4,
    Default = 5,
    DynamicClientMetrics = 7,
    DynamicGroup = 8,
}

impl Source {
    /// The code used in `DescribeConfigs` responses.
    pub fn wire_code(self) -> i8 {
        self as i8
    }
}

impl Layer {
    pub fn source(self) -> Source {
        match self {
            Self::Machine => Source::Default,
            Self::Fallback
            | Self::MountedFile
            | Self::File
            | Self::Environment
            | Self::CommandLine => Source::StaticBroker,
            Self::DynamicCluster => Source::DynamicCluster,
            Self::DynamicBroker => Source::DynamicBroker,
        }
    }
}

/// A configured value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Given {
    pub layer: Layer,
    pub text: String,
    pub origin: Origin,
}

/// An effective value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Value<'a> {
    pub text: &'a str,
    pub source: Source,
    /// None for a default of the table.
    pub origin: Option<&'a Origin>,
}

/// All configured values by name. Each list has the highest precedence first.
#[derive(Clone, Debug, Default)]
pub struct Layers {
    given: BTreeMap<String, Vec<Given>>,
    /// Settings of key stores and trust stores that refer to a configuration provider, as they were written.
    pub(crate) store_references: Vec<(String, Given)>,
    /// The cluster's `metadata.version` is one of Kafka 3.
    pub(crate) is_kafka_3: bool,
}

impl Layers {
    /// Whether a key store or trust store setting comes from a config provider.
    pub fn has_store_references(&self) -> bool {
        !self.store_references.is_empty()
    }

    /// Values that are not the broker's own: the properties of a tool, the options of a JAAS module.
    pub fn of<'a>(values: impl Iterator<Item = (&'a str, &'a str)>) -> Self {
        let mut layers = Self::default();
        for (name, text) in values {
            layers.add(
                name,
                Given {
                    layer: Layer::File,
                    text: text.to_owned(),
                    origin: Origin::Dynamic,
                },
            );
        }
        layers
    }

    /// Adds a value. It overrides lower layers and replaces an earlier value of the same layer.
    pub fn add(&mut self, name: &str, given: Given) {
        let list = self.given.entry(name.to_owned()).or_default();
        list.retain(|other| other.layer != given.layer);
        let at = list
            .iter()
            .position(|other| other.layer < given.layer)
            .unwrap_or(list.len());
        list.insert(at, given);
    }

    /// The same static values, with these dynamic ones in place of earlier dynamic ones.
    pub fn with_dynamic(
        &self,
        cluster: &BTreeMap<String, String>,
        broker: &BTreeMap<String, String>,
    ) -> Self {
        let mut layers = self.clone();
        for list in layers.given.values_mut() {
            list.retain(|given| given.layer < Layer::DynamicCluster);
        }
        layers.given.retain(|_, list| !list.is_empty());
        for (layer, values) in [
            (Layer::DynamicCluster, cluster),
            (Layer::DynamicBroker, broker),
        ] {
            for (name, text) in values {
                let Some(text) = applied_text(name, text, layer == Layer::DynamicCluster) else {
                    continue;
                };
                layers.add(
                    name,
                    Given {
                        layer,
                        text,
                        origin: Origin::Dynamic,
                    },
                );
            }
        }
        layers
    }

    /// Adds the defaults of a cluster at this `metadata.version`. Level 0 means that it is not known yet.
    #[must_use]
    pub fn at_metadata_version(mut self, level: i16) -> Self {
        self.is_kafka_3 = (1..KAFKA_4_METADATA_VERSION).contains(&level);
        if self.is_kafka_3 {
            let no_limit = Given {
                layer: Layer::Machine,
                text: NO_LIMIT.to_owned(),
                origin: Origin::Dynamic,
            };
            self.add(BROKER_TIMESTAMP_AFTER, no_limit);
        }
        self
    }

    /// Returns the effective value of a broker setting, or `None` if it is unset and has no
    /// default.
    pub fn value_of(&self, name: &str) -> Option<Value<'_>> {
        if let Some(given) = self.given(name).first() {
            let source = given.layer.source();
            let origin = Some(&given.origin);
            return Some(Value {
                text: &given.text,
                source,
                origin,
            });
        }
        let text = table::find_broker(name)?.default?;
        Some(Value {
            text,
            source: Source::Default,
            origin: None,
        })
    }

    /// Returns every configured value of a name, highest precedence first.
    pub fn given(&self, name: &str) -> &[Given] {
        self.given.get(name).map_or(&[], Vec::as_slice)
    }

    pub fn is_given(&self, name: &str) -> bool {
        self.given.contains_key(name)
    }

    pub fn for_each(&mut self, mut change: impl FnMut(&str, &mut Given)) {
        for (name, list) in &mut self.given {
            list.iter_mut().for_each(|given| change(name, given));
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = (&str, &[Given])> {
        self.given
            .iter()
            .map(|(name, given)| (name.as_str(), given.as_slice()))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn given(layer: Layer, text: &str) -> Given {
        Given {
            layer,
            text: text.to_owned(),
            origin: Origin::CommandLine("--override"),
        }
    }

    #[test]
    fn the_highest_layer_wins_in_any_order() {
        let mut layers = Layers::default();
        layers.add("num.partitions", given(Layer::Environment, "3"));
        layers.add("num.partitions", given(Layer::File, "2"));
        layers.add("num.partitions", given(Layer::CommandLine, "4"));
        layers.add("num.partitions", given(Layer::MountedFile, "1"));
        let texts: Vec<_> = layers
            .given("num.partitions")
            .iter()
            .map(|g| &*g.text)
            .collect();
        assert_eq!(texts, ["4", "3", "2", "1"]);
        let value = layers.value_of("num.partitions").unwrap();
        assert_eq!((value.text, value.source), ("4", Source::StaticBroker));
    }

    #[test]
    fn a_default_has_no_origin() {
        let layers = Layers::default();
        let value = layers.value_of("num.partitions").unwrap();
        assert_eq!(
            (value.text, value.source, value.origin),
            ("1", Source::Default, None)
        );
        assert_eq!(layers.value_of("broker.rack"), None);
        assert_eq!(layers.value_of("no.such.name"), None);
    }

    #[test]
    fn dynamic_values_override_static_ones_until_removed() {
        let mut layers = Layers::default();
        layers.add("message.max.bytes", given(Layer::File, "1"));
        let values =
            |text: &str| BTreeMap::from([("message.max.bytes".to_owned(), text.to_owned())]);
        let dynamic = layers.with_dynamic(&values("2"), &values("3"));
        assert_eq!(
            dynamic.value_of("message.max.bytes").unwrap().source,
            Source::DynamicBroker
        );
        let dynamic = dynamic.with_dynamic(&values("2"), &BTreeMap::new());
        assert_eq!(
            dynamic.value_of("message.max.bytes").unwrap().source,
            Source::DynamicCluster
        );
        let dynamic = dynamic.with_dynamic(&BTreeMap::new(), &BTreeMap::new());
        assert_eq!(dynamic.value_of("message.max.bytes").unwrap().text, "1");
    }

    const LAYERS: [Layer; 8] = [
        Layer::Machine,
        Layer::Fallback,
        Layer::MountedFile,
        Layer::File,
        Layer::Environment,
        Layer::CommandLine,
        Layer::DynamicCluster,
        Layer::DynamicBroker,
    ];

    proptest! {
        #[test]
        fn values_are_sorted_by_precedence_with_one_per_layer(arrivals in prop::collection::vec(0_usize..8, 1..12)) {
            let mut layers = Layers::default();
            for (time, index) in arrivals.iter().enumerate() {
                layers.add("num.partitions", given(LAYERS[*index], &time.to_string()));
            }
            let kept: Vec<Layer> = layers.given("num.partitions").iter().map(|g| g.layer).collect();
            prop_assert!(kept.is_sorted_by(|left, right| left > right), "{kept:?}");
            let strongest = arrivals.iter().max().copied().unwrap_or(0);
            let last = arrivals.iter().rposition(|index| *index == strongest).unwrap_or(0);
            prop_assert_eq!(&layers.given("num.partitions")[0].text, &last.to_string());
        }
    }
}
