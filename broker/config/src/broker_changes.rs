//! Dynamic changes that a running broker rejects, although its configuration file could have those values. Pure.

use super::cluster;
use super::dynamic::ConfigMap;
use super::effective::{Reader, Settings};
use super::layers::Layer;
use super::listener_config::ListenerConfig;
use super::problem::Problem;
use super::relations::{PROTOCOL_MAP, ZERO_NEEDS_OVERRIDES};
use super::table;
use super::tiering::check_default_retention;

const SERVICE_NAME: &str = "sasl.kerberos.service.name";
const NEEDS_RESTART: &str =
    "cannot change while the broker runs; set it in the configuration file and restart the broker";

const LISTENER_DEFINITIONS: [&str; 2] = ["listeners", PROTOCOL_MAP];
const CLEANER_THREAD_BYTES: i64 = 1 << 20;
const CLEANER_MEMORY: [&str; 2] = ["log.cleaner.dedupe.buffer.size", "log.cleaner.threads"];
/// Prefixes of names.
const CONNECTIONS: [&str; 4] = ["listener", "max.connection", "ssl.", "sasl."];
const RETENTION: [&str; 3] = [
    "log.remote.copy.lag.",
    "log.local.retention.",
    "log.retention.",
];

/// Whether a valid value of this setting can conflict with the rest of a broker's configuration.
pub fn depends_on_others(name: &str) -> bool {
    has_prefix(name, &CONNECTIONS) || has_prefix(name, &RETENTION) || CLEANER_MEMORY.contains(&name)
}

/// Removes the dynamic configs that most likely cause these problems. Returns whether there were any.
pub(crate) fn remove_causes(
    cluster: &mut ConfigMap,
    broker: &mut ConfigMap,
    problems: &[Problem],
) -> bool {
    let named: Vec<&str> = problems.iter().map(|problem| &*problem.name).collect();
    // A problem may name the static setting with which a definition of listeners conflicts.
    [&named[..], &LISTENER_DEFINITIONS]
        .into_iter()
        .any(|names| remove_all(broker, names) || remove_all(cluster, names))
}

fn remove_all(configs: &mut ConfigMap, names: &[&str]) -> bool {
    let removed = names.iter().filter_map(|name| configs.remove(*name));
    removed.count() > 0
}

fn has_prefix(name: &str, prefixes: &[&str]) -> bool {
    prefixes.iter().any(|prefix| name.starts_with(prefix))
}

fn has_cleaner_memory(settings: &Settings) -> bool {
    let layers = settings.layers();
    let [bytes, threads] = CLEANER_MEMORY.map(|name| Reader { layers }.long(name));
    bytes / threads.max(1) > CLEANER_THREAD_BYTES
}

/// Validates one change; `value` is `None` for a deletion. `startup` has no dynamic configs, and `after` has all changes
/// of the request.
///
/// # Errors
/// The change would have no effect, conflicts with another setting, or no client could connect to undo it.
pub fn check(
    startup: &Settings,
    after: &Settings,
    name: &str,
    value: Option<&str>,
) -> Result<(), String> {
    let mut given = after.layers().given(name).iter();
    if value.is_some() && !given.any(|given| given.layer >= Layer::DynamicCluster) {
        return Err(format!(
            "{name}: cannot apply until the invalid dynamic configs in the broker's log are deleted"
        ));
    }
    if has_prefix(name, &RETENTION) {
        return check_default_retention(after.layers()).map_err(str::to_owned);
    }
    let limits = &after.limits;
    let setting = table::find_broker(name).map_or(name, |setting| setting.name);
    let reason = match (setting, value) {
        ("listeners" | PROTOCOL_MAP, Some(_)) if !has_same_listeners(startup, after) => {
            NEEDS_RESTART
        }
        (SERVICE_NAME, Some(_)) if service_names(startup) != service_names(after) => NEEDS_RESTART,
        ("max.connections.per.ip" | "max.connections.per.ip.overrides", _)
            if limits.connections_per_ip_max == 0
                && limits.connections_per_ip_overrides.is_empty() =>
        {
            ZERO_NEEDS_OVERRIDES
        }
        _ if CLEANER_MEMORY.contains(&setting) && !has_cleaner_memory(after) => {
            "log.cleaner.dedupe.buffer.size must be at least 1MB per cleaner thread."
        }
        _ => return Ok(()),
    };
    Err(format!("{name}: {reason}"))
}

/// A controller listener counts for its protocol alone, because a node need not have opened it.
fn has_same_listeners(one: &Settings, other: &Settings) -> bool {
    let [one, other] = [one, other].map(|settings| {
        let listeners = settings.client_listeners();
        let listeners: Vec<_> = listeners
            .map(|listener| (&listener.endpoint, listener.protocol))
            .collect();
        let layers = settings.layers();
        (
            listeners,
            ListenerConfig::new(layers, &cluster::listener(layers)).protocol(),
        )
    });
    one == other
}

/// The Kerberos services of the other brokers and of the controllers.
fn service_names(settings: &Settings) -> [&str; 2] {
    let layers = settings.layers();
    [&settings.replication.listener, &cluster::listener(layers)].map(|listener| {
        ListenerConfig::new(layers, listener)
            .for_mechanism("GSSAPI")
            .text(SERVICE_NAME)
    })
}
