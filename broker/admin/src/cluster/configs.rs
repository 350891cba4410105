//! Config requests for topics, brokers and groups, and client quota requests. Shell.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use host::escape::escaped;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    ComponentData, DescribeClientQuotasRequest, DescribeConfigsRequest, DescribeConfigsResource,
    DescribeConfigsResourceResult, IncrementalAlterConfigsRequest, ListConfigResourcesRequest,
    describe_client_quotas_response,
};
use serde::Deserialize;

use crate::cluster::error::{check, check_with_message};
use crate::cluster::topics::TOPICS_PER_REQUEST;
use crate::cluster::{ANY, Cluster};
use crate::text::number;

/// A config resource type, with Kafka's codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    Topic = 2,
    Broker = 4,
    BrokerLogger = 8,
    ClientMetrics = 16,
    Group = 32,
}

/// The name of a config source code.
pub fn source_name(source: i8) -> &'static str {
    match source {
        1 => "DYNAMIC_TOPIC_CONFIG",
        2 => "DYNAMIC_BROKER_CONFIG",
        3 => "DYNAMIC_DEFAULT_BROKER_CONFIG",
        4 => "STATIC_BROKER_CONFIG",
        5 => "DEFAULT_CONFIG",
        6 => "DYNAMIC_BROKER_LOGGER_CONFIG",
        7 => "DYNAMIC_CLIENT_METRICS_CONFIG",
        8 => "DYNAMIC_GROUP_CONFIG",
        _ => "UNKNOWN",
    }
}

pub const DEFAULT_SOURCE: i8 = 5;

impl Kind {
    /// The config source of values that were set on this resource itself.
    pub fn own_source(self, name: &str) -> i8 {
        match self {
            Self::Topic => 1,
            Self::Broker if name.is_empty() => 3,
            Self::Broker => 2,
            Self::BrokerLogger => 6,
            Self::ClientMetrics => 7,
            Self::Group => 8,
        }
    }

    /// The node to send the request to. A broker's configs are handled by that broker.
    fn node(self, name: &str) -> Result<i32> {
        if matches!(self, Self::Broker | Self::BrokerLogger) && !name.is_empty() {
            number(name)
        } else {
            Ok(ANY)
        }
    }
}

/// A config name and its new value; `None` deletes the value.
pub type Change = (String, Option<String>);

impl Cluster {
    pub fn configs(
        &mut self,
        kind: Kind,
        name: &str,
    ) -> Result<Vec<DescribeConfigsResourceResult>> {
        let resources = vec![DescribeConfigsResource {
            resource_type: kind as i8,
            resource_name: name.to_owned(),
            configuration_keys: None,
        }];
        let request = DescribeConfigsRequest {
            resources,
            include_synonyms: true,
            include_documentation: false,
        };
        let mut result = self
            .call(kind.node(name)?, &request)?
            .results
            .pop()
            .context("the response has no result")?;
        check_with_message(result.error_code, result.error_message)?;
        result
            .configs
            .sort_by(|one, other| one.name.cmp(&other.name));
        Ok(result.configs)
    }

    /// The configs of each topic, among `keys` if given. A topic that no longer exists is left out.
    pub fn topic_configs(
        &mut self,
        topics: &[&str],
        keys: Option<&[&str]>,
    ) -> Result<BTreeMap<String, Vec<DescribeConfigsResourceResult>>> {
        let keys: Option<Vec<String>> =
            keys.map(|keys| keys.iter().map(|key| (*key).to_owned()).collect());
        let mut described = BTreeMap::new();
        for topics in topics.chunks(TOPICS_PER_REQUEST) {
            let resources = topics.iter().map(|topic| DescribeConfigsResource {
                resource_type: Kind::Topic as i8,
                resource_name: (*topic).to_owned(),
                configuration_keys: keys.clone(),
            });
            let request = DescribeConfigsRequest {
                resources: resources.collect(),
                ..Default::default()
            };
            for result in self.call_with_failover(&request)?.results {
                let topic = result.resource_name;
                if result.error_code == ErrorCode::UnknownTopicOrPartition.code() {
                    continue;
                }
                check_with_message(result.error_code, result.error_message).with_context(|| {
                    format!("cannot describe the configs of topic {}", escaped(&topic))
                })?;
                described.insert(topic, result.configs);
            }
        }
        Ok(described)
    }

    /// Like [`Self::topic_configs`], but only the values that each topic overrides.
    pub fn topic_overrides(
        &mut self,
        topics: &[&str],
        keys: Option<&[&str]>,
    ) -> Result<BTreeMap<String, BTreeMap<String, String>>> {
        let mut overrides = BTreeMap::new();
        // In parts, so that the defaults of all topics are never in memory together.
        for topics in topics.chunks(TOPICS_PER_REQUEST) {
            for (topic, mut configs) in self.topic_configs(topics, keys)? {
                let own_source = Kind::Topic.own_source(&topic);
                configs.retain(|config| config.config_source == own_source);
                let values = configs
                    .into_iter()
                    .filter_map(|config| Some((config.name, config.value?)));
                overrides.insert(topic, values.collect());
            }
        }
        Ok(overrides)
    }

    pub fn alter_configs(
        &mut self,
        kind: Kind,
        name: &str,
        changes: impl IntoIterator<Item = Change>,
    ) -> Result<()> {
        use protocol::messages::incremental_alter_configs_request::{
            AlterConfigsResource, AlterableConfig,
        };
        let configs = changes.into_iter().map(|(name, value)| AlterableConfig {
            name,
            config_operation: value.is_none().into(),
            value,
        });
        let resources = vec![AlterConfigsResource {
            resource_type: kind as i8,
            resource_name: name.to_owned(),
            configs: configs.collect(),
        }];
        let node = if self.uses_controllers && kind == Kind::Broker {
            ANY
        } else {
            kind.node(name)?
        };
        let response = self.call(
            node,
            &IncrementalAlterConfigsRequest {
                resources,
                validate_only: false,
            },
        )?;
        response
            .responses
            .into_iter()
            .try_for_each(|result| check_with_message(result.error_code, result.error_message))
    }

    /// The names of all resources of a type.
    pub fn names(&mut self, kind: Kind) -> Result<Vec<String>> {
        Ok(match kind {
            Kind::Topic => self.all_topics()?.into_keys().collect(),
            Kind::Broker | Kind::BrokerLogger => {
                self.brokers()?.keys().map(i32::to_string).collect()
            }
            Kind::ClientMetrics | Kind::Group => {
                let response = self.call(
                    ANY,
                    &ListConfigResourcesRequest {
                        resource_types: vec![kind as i8],
                    },
                )?;
                check(response.error_code)?;
                response
                    .config_resources
                    .into_iter()
                    .map(|resource| resource.resource_name)
                    .collect()
            }
        })
    }

    /// The quotas of the entities that match `components` exactly, or all quotas if it is empty.
    pub fn quotas(
        &mut self,
        components: Vec<ComponentData>,
    ) -> Result<Vec<describe_client_quotas_response::EntryData>> {
        let response = self.call(
            ANY,
            &DescribeClientQuotasRequest {
                strict: !components.is_empty(),
                components,
            },
        )?;
        check_with_message(response.error_code, response.error_message)?;
        Ok(response.entries.unwrap_or_default())
    }
}
