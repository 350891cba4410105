//! The settings of automatic balancing. Pure.

use std::time::Duration;

use crate::dynamic::ConfigMap;
use crate::effective::Reader;
use crate::layers::Layers;
use crate::setting::list_elements;

/// The cluster-wide config in which the active controller keeps the state of automatic balancing.
pub const BALANCED_BROKERS: &str = "millrace.auto.balance.brokers";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BalancingSettings {
    pub is_enabled: bool,
    /// How long no broker must have started or stopped before a reassignment starts.
    pub delay: Duration,
    /// Bytes per second for each broker and direction.
    pub throttle: u64,
    /// In percent.
    pub disk_limit: u8,
    pub excluded_topics: Vec<String>,
}

impl BalancingSettings {
    /// `cluster` and `node` are the dynamic configs of all brokers and of this node. Their invalid values, which an
    /// Apache Kafka node accepts unchecked, are ignored.
    pub fn read(layers: &Layers, cluster: Option<&ConfigMap>, node: Option<&ConfigMap>) -> Self {
        let none = ConfigMap::new();
        let layers = &layers.with_dynamic(cluster.unwrap_or(&none), node.unwrap_or(&none));
        let read = Reader { layers };
        let disk_limit = read.long("millrace.auto.balance.disk.limit.percent");
        let excluded = list_elements(read.text("millrace.auto.balance.exclude.topics"));
        Self {
            is_enabled: read.bool("millrace.auto.balance.enable"),
            delay: read.duration("millrace.auto.balance.delay.ms"),
            throttle: read.u64("millrace.auto.balance.throttle.bytes.per.second"),
            disk_limit: u8::try_from(disk_limit).unwrap_or(0),
            excluded_topics: excluded.map(str::to_owned).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_dynamic_value_leaves_the_default() {
        let given = [
            ("enable", "true"),
            ("delay.ms", "5 minutes"),
            ("disk.limit.percent", "0"),
        ];
        let dynamic =
            given.map(|(name, text)| (format!("millrace.auto.balance.{name}"), text.to_owned()));
        let settings = BalancingSettings::read(&Layers::default(), Some(&dynamic.into()), None);
        assert!(settings.is_enabled);
        assert_eq!((settings.delay.as_secs(), settings.disk_limit), (300, 85));
    }
}
