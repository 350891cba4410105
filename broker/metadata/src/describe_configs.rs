//! Builds the `DescribeConfigs` response: each config of a resource with its value, source and synonyms. Pure.

use config::describe::{self, Entry, Synonym};
use config::dynamic::ConfigMap;
use config::layers::{Layers, Source};
use config::table;
use host::logging::loggers::Loggers;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResourceResult,
    DescribeConfigsResponse, DescribeConfigsResult, DescribeConfigsSynonym,
};

use crate::describe_topics::DescribeContext;
use crate::image::{ClusterImage, ConfigResource, ResourceType};
use crate::topic_names;

/// The source of a logger's level.
const DYNAMIC_BROKER_LOGGER: i8 = 6;

/// The state from which a request's resources are described.
#[derive(Debug)]
pub struct ConfigDescriber<'a> {
    image: &'a ClusterImage,
    node_id: i32,
    /// The broker's configs, which are the fallback for every resource.
    layers: Layers,
    loggers: &'a Loggers,
}

impl<'a> ConfigDescriber<'a> {
    pub fn new(
        image: &'a ClusterImage,
        context: DescribeContext<'_>,
        loggers: &'a Loggers,
    ) -> Self {
        let node_id = context.node_id;
        Self {
            image,
            node_id,
            layers: context.catalog.layers(image, node_id),
            loggers,
        }
    }

    /// Builds the response for some of a request's resources.
    pub fn describe(
        &self,
        request: &DescribeConfigsRequest,
        resources: &[DescribeConfigsResource],
    ) -> DescribeConfigsResponse {
        let result = |resource: &DescribeConfigsResource| {
            let (error, configs) = match describe_resource(self, resource, request) {
                Ok(configs) => (ApiError::new(ErrorCode::None, ""), configs),
                Err(error) => (error, Vec::new()),
            };
            DescribeConfigsResult {
                error_code: error.code.code(),
                error_message: error.message,
                resource_type: resource.resource_type,
                resource_name: resource.resource_name.clone(),
                configs,
            }
        };
        DescribeConfigsResponse {
            results: resources.iter().map(result).collect(),
            ..Default::default()
        }
    }
}

fn describe_resource(
    described: &ConfigDescriber<'_>,
    resource: &DescribeConfigsResource,
    request: &DescribeConfigsRequest,
) -> Result<Vec<DescribeConfigsResourceResult>, ApiError> {
    let (image, layers, node_id) = (described.image, &described.layers, described.node_id);
    let name = resource.resource_name.as_str();
    let Some(kind) = ResourceType::from_code(resource.resource_type) else {
        let code = ErrorCode::InvalidRequest;
        return Err(ApiError::new(code, code.message()));
    };
    let overrides = image.configs.of(&ConfigResource {
        kind,
        name: name.to_owned(),
    });
    let empty = ConfigMap::new();
    let overrides = overrides.map_or(&empty, |overrides| overrides);
    let entries: Vec<Entry> = match kind {
        ResourceType::Topic => {
            topic_names::validate(name)?;
            if image.topic(name).is_none() {
                return Err(ApiError::new(ErrorCode::UnknownTopicOrPartition, ""));
            }
            describe::topic(overrides, layers).collect()
        }
        ResourceType::Broker if name.is_empty() => describe::cluster_defaults(layers).collect(),
        ResourceType::Broker => {
            check_broker_name(name, node_id, " or empty string")?;
            describe::broker(layers).collect()
        }
        ResourceType::BrokerLogger => {
            check_broker_name(name, node_id, "")?;
            return Ok(levels(described.loggers, resource));
        }
        ResourceType::Group if name.is_empty() => {
            return Err(ApiError::new(
                ErrorCode::InvalidRequest,
                "Group name must not be empty",
            ));
        }
        ResourceType::Group => describe::group(overrides, layers).collect(),
        ResourceType::ClientMetrics if name.is_empty() => {
            let text = "Client metrics subscription name must not be empty";
            return Err(ApiError::new(ErrorCode::InvalidRequest, text));
        }
        ResourceType::ClientMetrics => describe::client_metrics(overrides).collect(),
    };
    let mut results: Vec<_> = entries
        .into_iter()
        .filter(|entry| is_requested(resource, &entry.name))
        .map(|entry| to_result(entry, request))
        .collect();
    if kind == ResourceType::Broker {
        results.extend(unknown_broker_configs(overrides, resource));
    }
    Ok(results)
}

/// The dynamic configs that match no setting, so that they can be found and deleted. Their values may be secrets.
fn unknown_broker_configs(
    overrides: &ConfigMap,
    resource: &DescribeConfigsResource,
) -> impl Iterator<Item = DescribeConfigsResourceResult> {
    let source = if resource.resource_name.is_empty() {
        Source::DynamicCluster
    } else {
        Source::DynamicBroker
    };
    overrides
        .keys()
        .filter(|name| table::find_broker(name).is_none() && is_requested(resource, name))
        .map(move |name| DescribeConfigsResourceResult {
            name: name.clone(),
            value: None,
            read_only: true,
            config_source: source.wire_code(),
            is_sensitive: true,
            documentation: None,
            ..Default::default()
        })
}

fn check_broker_name(name: &str, node_id: i32, alternative: &str) -> Result<(), ApiError> {
    let text = match name.parse::<i32>() {
        Ok(id) if id == node_id => return Ok(()),
        Ok(_) => {
            format!("Unexpected broker id, expected {node_id}{alternative}, but received {name}")
        }
        Err(_) => format!("Broker id must be an integer, but it is: {name}"),
    };
    Err(ApiError::new(ErrorCode::InvalidRequest, text))
}

fn to_result(entry: Entry, request: &DescribeConfigsRequest) -> DescribeConfigsResourceResult {
    let synonym = |synonym: Synonym| DescribeConfigsSynonym {
        name: synonym.name.into_owned(),
        value: synonym.value,
        source: synonym.source.wire_code(),
    };
    let synonyms = if request.include_synonyms {
        entry.synonyms
    } else {
        Vec::new()
    };
    let setting = entry.setting;
    DescribeConfigsResourceResult {
        name: entry.name.into_owned(),
        value: entry.value,
        read_only: entry.read_only,
        is_default: entry.source == Source::Default,
        config_source: entry.source.wire_code(),
        is_sensitive: setting.is_sensitive(),
        synonyms: synonyms.into_iter().map(synonym).collect(),
        config_type: setting.kind.wire_code(),
        documentation: request
            .include_documentation
            .then(|| setting.doc.to_owned()),
    }
}

/// An empty or null key list selects all keys.
fn is_requested(resource: &DescribeConfigsResource, name: &str) -> bool {
    match &resource.configuration_keys {
        Some(keys) if !keys.is_empty() => keys.iter().any(|key| key == name),
        _ => true,
    }
}

fn levels(
    loggers: &Loggers,
    resource: &DescribeConfigsResource,
) -> Vec<DescribeConfigsResourceResult> {
    let levels = loggers.all().into_iter();
    levels
        .filter(|(name, _)| is_requested(resource, name))
        .map(|(name, level)| DescribeConfigsResourceResult {
            name: name.to_owned(),
            value: Some(level.to_owned()),
            config_source: DYNAMIC_BROKER_LOGGER,
            documentation: Some(String::new()),
            ..Default::default()
        })
        .collect()
}
