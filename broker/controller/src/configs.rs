//! `IncrementalAlterConfigs`: changes individual configs of topics, brokers, groups and client metrics
//! subscriptions. Pure. Kafka validates twice, on the receiving broker and on the controller. Here a single
//! pass gives the same responses.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use config::cordoned::CORDONED_LOG_DIRS;
use config::dynamic::ConfigMap;
use config::setting::{Kind, Setting, Update};
use config::stored_configs::{defect, lacks_listener};
use config::tiering;
use config::topic::check_compaction_lags;
use metadata::config_catalog::{ConfigCatalog, check_durability, check_value, check_values};
use metadata::image::{ClusterImage, ConfigResource, ResourceType};
use metadata::records::{CORDONED_DIRECTORIES, MetadataRecord};
use metadata::topic_names;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use protocol::messages::incremental_alter_configs_response::AlterConfigsResourceResponse;
use protocol::messages::metadata::{ClearElrRecord, ConfigRecord};
use protocol::messages::{IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse};

use crate::client_metrics_configs::check_client_metrics;
use crate::features::ELR;
use crate::group_configs::{check_assignor, check_group};
use crate::{ControllerSettings, OPERATION_RECORDS_MAX, Outcome};

pub const SET: i8 = 0;
pub const DELETE: i8 = 1;
pub const APPEND: i8 = 2;
pub const SUBTRACT: i8 = 3;

pub const MIN_ISR: &str = "min.insync.replicas";

/// Config changes: each key with its new value, or `None` to delete it.
pub(crate) type Changes = Vec<(String, Option<String>)>;

pub fn incremental_alter_configs(
    image: &ClusterImage,
    request: &IncrementalAlterConfigsRequest,
    settings: &ControllerSettings,
    forwarded: bool,
) -> Outcome<IncrementalAlterConfigsResponse> {
    let (records, errors) = alter_resources(
        image,
        &request.resources,
        |resource| (resource.resource_type, &resource.resource_name),
        |resource| alter_resource(image, resource, settings, forwarded),
        request.validate_only,
    );
    let responses = request
        .resources
        .iter()
        .zip(errors)
        .map(|(resource, error)| AlterConfigsResourceResponse {
            error_code: error.code.code(),
            error_message: error.message,
            resource_type: resource.resource_type,
            resource_name: resource.resource_name.clone(),
        })
        .collect();
    (
        records,
        IncrementalAlterConfigsResponse {
            responses,
            ..Default::default()
        },
    )
}

/// The records of a request, and the outcome for each of its resources. `key` is the type and the name of a resource.
pub(crate) fn alter_resources<R>(
    image: &ClusterImage,
    resources: &[R],
    key: impl Fn(&R) -> (i8, &str),
    alter: impl Fn(&R) -> Result<Vec<MetadataRecord>, ApiError>,
    validate_only: bool,
) -> (Vec<MetadataRecord>, Vec<ApiError>) {
    let mut seen = HashSet::new();
    let keys = resources.iter().map(&key);
    let duplicates: HashSet<_> = keys.filter(|key| !seen.insert(*key)).collect();
    let mut records = Vec::new();
    let mut errors = Vec::new();
    for resource in resources {
        let altered = if duplicates.contains(&key(resource)) {
            Err(ApiError::new(
                ErrorCode::InvalidRequest,
                "Each resource must appear at most once.",
            ))
        } else {
            alter(resource)
        };
        errors.push(push_or_reject(&mut records, altered));
    }
    records.extend(cleared_eligible_leaders(image, &records));
    if validate_only {
        records.clear();
    }
    (records, errors)
}

/// Clears the eligible leader replicas (ELR) wherever `min.insync.replicas` changes, because they were based on
/// the old value.
fn cleared_eligible_leaders(
    image: &ClusterImage,
    records: &[MetadataRecord],
) -> Vec<MetadataRecord> {
    if image.feature(ELR) == 0 {
        return Vec::new();
    }
    let minimum = |record: &MetadataRecord| {
        let MetadataRecord::Config(config) = record else {
            return None;
        };
        (config.name == MIN_ISR).then(|| config.clone())
    };
    let cleared = |config: ConfigRecord| {
        let is_topic = config.resource_type == ResourceType::Topic.code();
        let topic_name = if is_topic {
            config.resource_name
        } else {
            String::new() // all topics
        };
        ClearElrRecord { topic_name }.into()
    };
    records.iter().filter_map(minimum).map(cleared).collect()
}

pub(crate) fn duplicate_keys_error() -> ApiError {
    ApiError::new(
        ErrorCode::InvalidRequest,
        "Error due to duplicate config keys",
    )
}

/// Appends the records of an accepted resource unless the request would exceed the record limit. Returns the
/// resource's error code.
pub(crate) fn push_or_reject(
    records: &mut Vec<MetadataRecord>,
    altered: Result<Vec<MetadataRecord>, ApiError>,
) -> ApiError {
    match altered {
        Ok(changes) if records.len() + changes.len() > OPERATION_RECORDS_MAX => {
            ApiError::too_large()
        }
        Ok(changes) => {
            records.extend(changes);
            ApiError::from(ErrorCode::None)
        }
        Err(error) => error,
    }
}

fn alter_resource(
    image: &ClusterImage,
    request: &AlterConfigsResource,
    settings: &ControllerSettings,
    forwarded: bool,
) -> Result<Vec<MetadataRecord>, ApiError> {
    check_operands(&request.configs)?;
    let resource = named_resource(
        request.resource_type,
        &request.resource_name,
        settings,
        forwarded,
    )?;
    let current = image.configs.of(&resource).map(|map| &**map);
    let mut changes = Changes::new();
    for config in &request.configs {
        let value = new_value(
            image,
            &resource,
            config,
            &settings.catalog,
            settings.node_id,
        )?;
        changes.push((config.name.clone(), value));
    }
    check_resource(image, &resource)?;
    check_changes(image, &resource, &changes, settings)?;
    Ok(records_of(&resource, changes, current))
}

fn check_operands(configs: &[AlterableConfig]) -> Result<(), ApiError> {
    let mut seen = HashMap::new();
    if configs
        .iter()
        .any(|config| seen.insert(config.name.as_str(), ()).is_some())
    {
        return Err(duplicate_keys_error());
    }
    let without_value: Vec<&str> = configs
        .iter()
        .filter(|config| config.value.is_none() && config.config_operation != DELETE)
        .map(|config| config.name.as_str())
        .collect();
    no_null_values(&without_value)
}

pub(crate) fn no_null_values(without_value: &[&str]) -> Result<(), ApiError> {
    if without_value.is_empty() {
        return Ok(());
    }
    let text = format!("Null value not supported for : {}", without_value.join(","));
    Err(ApiError::new(ErrorCode::InvalidRequest, text))
}

/// The resource that a request names, if it is of a kind that the controller keeps.
pub(crate) fn named_resource(
    kind: i8,
    name: &str,
    settings: &ControllerSettings,
    forwarded: bool,
) -> Result<ConfigResource, ApiError> {
    let known = ResourceType::from_code(kind);
    // Log levels are not metadata. They are changed on the broker itself.
    let Some(kind) = known.filter(|kind| *kind != ResourceType::BrokerLogger) else {
        let text = format!("Unknown resource type {kind}");
        return Err(ApiError::new(ErrorCode::InvalidRequest, text));
    };
    if kind == ResourceType::Broker && !name.is_empty() {
        check_broker_name(name, (!forwarded).then_some(settings.node_id))?;
    }
    Ok(ConfigResource {
        kind,
        name: name.to_owned(),
    })
}

/// Checks that the resource name is valid and, for a topic, that it exists.
pub(crate) fn check_resource(
    image: &ClusterImage,
    resource: &ConfigResource,
) -> Result<(), ApiError> {
    let name = &resource.name;
    let invalid = |text: &str| Err(ApiError::new(ErrorCode::InvalidRequest, text));
    match resource.kind {
        ResourceType::Topic if name.is_empty() => {
            invalid("Default topic resources are not allowed.")
        }
        ResourceType::Group if name.is_empty() => {
            invalid("Default group resources are not allowed.")
        }
        ResourceType::ClientMetrics if name.is_empty() => {
            invalid("Subscription name can't be empty")
        }
        ResourceType::Topic if image.topic(name).is_none() => {
            topic_names::validate(name)?;
            let text = format!("The topic '{name}' does not exist.");
            Err(ApiError::new(ErrorCode::UnknownTopicOrPartition, text))
        }
        ResourceType::Topic
        | ResourceType::Broker
        | ResourceType::BrokerLogger
        | ResourceType::ClientMetrics
        | ResourceType::Group => Ok(()),
    }
}

/// A client may change only the config of the broker that it is connected to. A forwarding broker has already
/// checked that.
fn check_broker_name(name: &str, expected: Option<i32>) -> Result<(), ApiError> {
    let text = match (name.parse::<i32>(), expected) {
        (Ok(id), Some(expected)) if id != expected => {
            format!("Unexpected broker id, expected {expected}, but received {name}")
        }
        (Ok(id), None) if id < 0 => String::from("Invalid negative broker ID."),
        (Ok(_), _) => return Ok(()),
        (Err(_), Some(_)) => format!("Node id must be an integer, but it is: {name}"),
        (Err(_), None) => String::from("Unable to parse broker name as a base 10 number."),
    };
    Err(ApiError::new(ErrorCode::InvalidRequest, text))
}

/// The value after an operation, or `None` if it deletes the config.
///
/// # Errors
/// The operation is unknown, or needs a list.
pub fn new_value(
    image: &ClusterImage,
    resource: &ConfigResource,
    config: &AlterableConfig,
    catalog: &ConfigCatalog,
    node_id: i32,
) -> Result<Option<String>, ApiError> {
    let operand = config.value.as_deref().unwrap_or("");
    let operation = match config.config_operation {
        SET => return Ok(Some(operand.to_owned())),
        DELETE => return Ok(None),
        APPEND => "APPEND",
        SUBTRACT => "SUBTRACT",
        unknown if resource.kind == ResourceType::Broker => {
            let text = format!("Unknown operations type {unknown}");
            return Err(ApiError::new(ErrorCode::InvalidRequest, text));
        }
        // Kafka returns the same generic error for an unknown operation.
        _ => return Err(ApiError::from(ErrorCode::UnknownServerError)),
    };
    let setting = ConfigCatalog::setting(resource.kind, &config.name);
    // Kafka does not treat the list configs of subscriptions as lists here.
    let is_list = |setting: &Setting| {
        setting.kind == Kind::List && resource.kind != ResourceType::ClientMetrics
    };
    if !setting.is_some_and(is_list) {
        let name = &config.name;
        let text = format!("Can't {operation} to key {name} because its type is not LIST.");
        return Err(ApiError::new(ErrorCode::InvalidConfig, text));
    }
    let old = match image.configs.value(resource, &config.name) {
        Some(value) => Some(value.to_owned()),
        None if resource.kind == ResourceType::Broker => {
            let layers = catalog.layers(image, node_id);
            layers
                .value_of(&config.name)
                .map(|value| value.text.to_owned())
        }
        None => setting
            .and_then(|setting| setting.default)
            .map(str::to_owned),
    };
    let mut elements: Vec<&str> = old.as_deref().map(elements_of).unwrap_or_default();
    for element in elements_of(operand) {
        if config.config_operation == SUBTRACT {
            elements.retain(|existing| *existing != element);
        } else if !elements.contains(&element) {
            elements.push(element);
        }
    }
    Ok(Some(elements.join(",")))
}

fn elements_of(list: &str) -> Vec<&str> {
    list.split(',')
        .map(str::trim)
        .filter(|element| !element.is_empty())
        .collect()
}

/// Validates the config that the resource would have after the changes.
pub(crate) fn check_changes(
    image: &ClusterImage,
    resource: &ConfigResource,
    changes: &Changes,
    settings: &ControllerSettings,
) -> Result<(), ApiError> {
    if resource.kind == ResourceType::Broker {
        return check_broker_changes(image, resource, changes);
    }
    let mut values = image
        .configs
        .of(resource)
        .map(|map| (**map).clone())
        .unwrap_or_default();
    for (name, value) in changes {
        match value {
            Some(value) => values.insert(name.clone(), value.clone()),
            None => values.remove(name),
        };
    }
    if resource.kind == ResourceType::ClientMetrics {
        return check_client_metrics(&values);
    }
    let invalid = |text: String| ApiError::new(ErrorCode::InvalidConfig, text);
    let mut checked = values.clone();
    checked.retain(|name, value| !is_left_by_another_release(image, resource, name, value));
    if resource.kind == ResourceType::Group {
        check_assignor(&checked)?;
    }
    check_values(resource.kind, &checked).map_err(invalid)?;
    check_durability(&resource.name, &checked).map_err(invalid)?;
    if resource.kind == ResourceType::Topic {
        let layers = || settings.catalog.layers(image, settings.node_id);
        let before = image.configs.of(resource).map(Arc::as_ref);
        check_compaction_lags(before, &values, layers).map_err(invalid)?;
        tiering::check_topic(before, &values, layers).map_err(|text| invalid(text.to_owned()))?;
    }
    if resource.kind == ResourceType::Group {
        check_group(&values, &settings.catalog.layers(image, settings.node_id))?;
    }
    Ok(())
}

/// Whether a value is already stored although it is not valid here. It must not block changes to other configs.
fn is_left_by_another_release(
    image: &ClusterImage,
    resource: &ConfigResource,
    name: &str,
    value: &str,
) -> bool {
    let is_stored = image.configs.value(resource, name) == Some(value);
    let setting = ConfigCatalog::setting(resource.kind, name);
    is_stored && setting.is_none_or(|setting| check_value(setting, value).is_err())
}

fn check_broker_changes(
    image: &ClusterImage,
    resource: &ConfigResource,
    changes: &Changes,
) -> Result<(), ApiError> {
    let is_default = resource.name.is_empty();
    check_broker_values(is_default, changes)?;
    let cordons = changes
        .iter()
        .any(|(name, value)| name == CORDONED_LOG_DIRS && value.is_some());
    if cordons && image.metadata_version() < CORDONED_DIRECTORIES {
        let text = format!("{CORDONED_LOG_DIRS} requires metadata.version 4.3-IV0 or later.");
        return Err(ApiError::new(ErrorCode::InvalidConfig, text));
    }
    check_min_isr(image, is_default, changes)
}

/// Validates each change of a broker's configs, or of the default of all brokers, by itself. Brokers do so too,
/// because Apache Kafka's controller does not.
///
/// # Errors
/// Kafka's message.
pub fn check_broker_values(
    is_default: bool,
    changes: &[(String, Option<String>)],
) -> Result<(), ApiError> {
    let updates = |wanted: Update| {
        let of = |name: &str| ConfigCatalog::setting(ResourceType::Broker, name);
        let fits = move |name: &str| of(name).is_some_and(|setting| setting.update == wanted);
        let names = changes
            .iter()
            .filter(|(name, value)| value.is_some() && fits(name));
        names
            .map(|(name, _)| name.as_str())
            .collect::<Vec<&str>>()
            .join(", ")
    };
    let invalid = |text: String| Err(ApiError::new(ErrorCode::InvalidRequest, text));
    let read_only = updates(Update::ReadOnly);
    if !read_only.is_empty() {
        return invalid(format!(
            "Cannot update these configs dynamically: [{read_only}]"
        ));
    }
    let without_listener: Vec<&str> = changes
        .iter()
        .filter(|(name, value)| value.is_some() && lacks_listener(name))
        .map(|(name, _)| name.as_str())
        .collect();
    if !without_listener.is_empty() {
        let names = without_listener.join(", ");
        return invalid(format!(
            "These security configs can be dynamically updated only per-listener using the listener \
             prefix: [{names}]"
        ));
    }
    let per_broker = updates(Update::PerBroker);
    if is_default && !per_broker.is_empty() {
        return invalid(format!(
            "Cannot update these configs at default cluster level, broker id must be specified: \
             [{per_broker}]"
        ));
    }
    for (name, value) in changes {
        let setting = ConfigCatalog::setting(ResourceType::Broker, name);
        if let (Some(setting), Some(value)) = (setting, value) {
            check_value(setting, value)
                .map_err(|text| ApiError::new(ErrorCode::InvalidRequest, text))?;
            if let Some(reason) = defect(name, value, is_default) {
                return invalid(format!("{name} {reason}"));
            }
        }
    }
    Ok(())
}

/// With ELR enabled, `min.insync.replicas` cannot be changed per broker, and the cluster default cannot be
/// removed.
fn check_min_isr(
    image: &ClusterImage,
    is_default: bool,
    changes: &Changes,
) -> Result<(), ApiError> {
    let Some((_, value)) = changes.iter().find(|(name, _)| name == MIN_ISR) else {
        return Ok(());
    };
    if image.feature(ELR) == 0 {
        return Ok(());
    }
    let is_set = image
        .configs
        .value(&ConfigResource::default_broker(), MIN_ISR)
        .is_some();
    let text = match (is_default, value) {
        (false, _) => "Broker-level min.insync.replicas cannot be altered while ELR is enabled.",
        (true, None) if is_set => {
            "Cluster-level min.insync.replicas cannot be removed while ELR is enabled."
        }
        (true, _) => return Ok(()),
    };
    Err(ApiError::new(ErrorCode::InvalidConfig, text))
}

/// Builds the records. An unchanged value needs none, except for a broker, where setting it again reloads the
/// files that it names.
pub(crate) fn records_of(
    resource: &ConfigResource,
    changes: Changes,
    current: Option<&ConfigMap>,
) -> Vec<MetadataRecord> {
    let changed = |(name, value): &(String, Option<String>)| {
        let is_same = current.and_then(|current| current.get(name)) == value.as_ref();
        !is_same || (resource.kind == ResourceType::Broker && value.is_some())
    };
    let record = |(name, value): (String, Option<String>)| {
        ConfigRecord {
            resource_type: resource.kind.code(),
            resource_name: resource.name.clone(),
            name,
            value,
        }
        .into()
    };
    changes.into_iter().filter(changed).map(record).collect()
}
