//! Access to the dynamic configs, which are stored in the cluster metadata. Pure.

use std::collections::BTreeMap;

/// The configs of one resource, by name.
pub type ConfigMap = BTreeMap<String, String>;

/// A source of dynamic configs; the metadata image is one. Each method returns `None` if the resource has no configs.
pub trait DynamicConfigs {
    fn group_configs(&self, group_id: &str) -> Option<&ConfigMap>;

    fn broker_configs(&self, node_id: i32) -> Option<&ConfigMap>;

    /// The cluster-wide defaults of all brokers.
    fn default_broker_configs(&self) -> Option<&ConfigMap>;
}
