//! Validates dynamic changes of this broker's configuration as a whole. The controller cannot: it does not know
//! the broker's static settings, and cannot read the files that they name. Shell.

use std::sync::Arc;

use config::Settings;
use config::broker_changes;
use config::listener_config::{LISTENER_PREFIX, ListenerConfig};
use config::load::with_current_stores;
use config::table;
use controller::configs::{check_broker_values, new_value};
use metadata::image::{ConfigResource, ResourceType};
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::{alter_configs_request, incremental_alter_configs_request};
use security::SecurityInputs;

use crate::shard::Shard;

/// A name and its new value, which is `None` for a deletion.
type Change = (String, Option<String>);

pub(crate) async fn check_incremental(
    shard: &Shard,
    request: &incremental_alter_configs_request::AlterConfigsResource,
) -> Result<(), ApiError> {
    let Some(resource) = own_resource(shard, request.resource_type, &request.resource_name) else {
        return Ok(());
    };
    let (image, node_id) = (shard.image(), shard.settings.node_id);
    let changes = request.configs.iter().filter_map(|config| {
        let value = new_value(&image, &resource, config, &shard.catalog, node_id);
        Some((config.name.clone(), value.ok()?)) // the controller rejects an invalid operation
    });
    check(shard, &resource, changes.collect()).await
}

/// For `AlterConfigs`, which deletes every config that it does not name.
pub(crate) async fn check_replacement(
    shard: &Shard,
    request: &alter_configs_request::AlterConfigsResource,
) -> Result<(), ApiError> {
    let Some(resource) = own_resource(shard, request.resource_type, &request.resource_name) else {
        return Ok(());
    };
    let is_deleted = |name: &String| request.configs.iter().all(|config| config.name != *name);
    let deleted = shard
        .dynamic_configs(&resource)
        .into_keys()
        .filter(is_deleted);
    let set = request
        .configs
        .iter()
        .map(|config| (config.name.clone(), config.value.clone()));
    check(
        shard,
        &resource,
        deleted.map(|name| (name, None)).chain(set).collect(),
    )
    .await
}

/// The resource, if it is this broker or the default of all brokers.
fn own_resource(shard: &Shard, kind: i8, name: &str) -> Option<ConfigResource> {
    let node_id = shard.settings.node_id;
    match name {
        _ if kind != ResourceType::Broker.code() => None,
        "" => Some(ConfigResource::default_broker()),
        _ => (name.parse() == Ok(node_id)).then(|| ConfigResource::broker(node_id)),
    }
}

async fn check(
    shard: &Shard,
    resource: &ConfigResource,
    mut changes: Vec<Change>,
) -> Result<(), ApiError> {
    let is_default = resource.name.is_empty();
    check_broker_values(is_default, &changes)?;
    warn_of_unknown_listeners(&shard.settings, &changes);
    changes.retain(|(name, _)| depends_on_static_settings(name));
    if changes.is_empty() {
        return Ok(());
    }
    let after = changed_settings(shard, is_default, &changes)?;
    changes.retain(|(name, _)| SecurityInputs::includes(name));
    if changes.is_empty() {
        return Ok(());
    }
    check_security(shard, after, changes).await
}

/// Returns the settings after the changes, if these add no problem.
fn changed_settings(
    shard: &Shard,
    is_default: bool,
    changes: &[Change],
) -> Result<Box<Settings>, ApiError> {
    let mut cluster = shard.dynamic_configs(&ConfigResource::default_broker());
    let mut own = shard.dynamic_configs(&ConfigResource::broker(shard.settings.node_id));
    let (_, earlier_problems) = shard.settings.with_dynamic(&cluster, &own);
    let changed = if is_default { &mut cluster } else { &mut own };
    for (name, value) in changes {
        match value {
            Some(value) => changed.insert(name.clone(), value.clone()),
            None => changed.remove(name),
        };
    }
    let (after, problems) = shard.settings.with_dynamic(&cluster, &own);
    let reasons: Vec<_> = problems
        .iter()
        .filter(|problem| !earlier_problems.contains(problem))
        .map(ToString::to_string)
        .collect();
    if !reasons.is_empty() {
        return Err(invalid_request(reasons.join("; ")));
    }
    for (name, value) in changes {
        broker_changes::check(&shard.settings, &after, name, value.as_deref())
            .map_err(invalid_request)?;
    }
    Ok(Box::new(after))
}

fn depends_on_static_settings(name: &str) -> bool {
    table::find_broker(name).is_some() && broker_changes::depends_on_others(name)
}

/// Such a config may prepare a listener that a restart will add, or its listener may be misspelt.
fn warn_of_unknown_listeners(settings: &Settings, changes: &[Change]) {
    let is_of_known_listener = |name: &str| {
        settings.listeners.iter().any(|listener| {
            let config = ListenerConfig::new(settings.layers(), &listener.endpoint.name);
            name.starts_with(&config.own_name(""))
        })
    };
    for (name, value) in changes {
        if value.is_some() && name.starts_with(LISTENER_PREFIX) && !is_of_known_listener(name) {
            tracing::warn!(
                config = name,
                "a dynamic config names no listener of this broker; check its spelling"
            );
        }
    }
}

/// Loads the listeners to which a change applies.
async fn check_security(
    shard: &Shard,
    after: Box<Settings>,
    changes: Vec<Change>,
) -> Result<(), ApiError> {
    let security = shard.clients.security.load_full();
    let startup = Arc::clone(&shard.settings);
    let load = move || {
        let layers = with_current_stores(after.layers());
        for (index, listener) in startup.listeners.iter().enumerate() {
            let prefix = ListenerConfig::new(&layers, &listener.endpoint.name).own_name("");
            let applies = |(name, _): &Change| {
                name.starts_with(&prefix) || !name.starts_with(LISTENER_PREFIX)
            };
            if changes.iter().any(applies) {
                security.check_change(index, listener, &layers)?;
            }
        }
        Ok(())
    };
    let loaded = shard.computing.run(load).await;
    let loaded = loaded.map_err(anyhow::Error::from).flatten();
    loaded.map_err(|error| invalid_request(format!("{error:#}")))
}

fn invalid_request(text: String) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, text)
}
