//! The settings of metrics, the console and the log of slow requests. Pure.

use std::fmt;
use std::time::Duration;

use super::relations::problem;
use super::setting::list_elements;
use crate::client_properties::Properties;
use crate::effective::Reader;
use crate::layers::Layers;
use crate::listeners::Endpoint;
use crate::problem::Problem;

pub const HTTP_LISTENER: &str = "millrace.http.listener";
const CONSOLE_PREFIX: &str = "millrace.console.";
const REGISTRY_PREFIX: &str = "millrace.console.schema.registry.";
const REGISTRY_URL: &str = "millrace.console.schema.registry.url";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConsoleMode {
    Off,
    Read,
    Write,
}

#[derive(Clone, Debug)]
pub struct MonitoringSettings {
    pub http: Option<Endpoint>,
    pub has_tls: bool,
    pub console: ConsoleMode,
    pub console_listener: Option<String>,
    pub console_hosts: Vec<String>,
    pub allows_plaintext: bool,
    pub schema_registry: RegistryProperties,
    pub series_max: usize,
    pub slow_request: Duration,
}

/// The settings of the console's schema registry, under the names that a client gives them.
#[derive(Clone)]
pub struct RegistryProperties(pub Properties);

impl RegistryProperties {
    fn read(read: &Reader<'_>) -> Self {
        let names = read.layers.iter().map(|(name, _)| name);
        let properties = names
            .filter(|name| name.starts_with(REGISTRY_PREFIX))
            .filter_map(|name| {
                Some((
                    name.strip_prefix(CONSOLE_PREFIX)?.to_owned(),
                    read.optional(name)?,
                ))
            });
        Self(properties.collect())
    }
}

/// Omits the values, which include passwords.
impl fmt::Debug for RegistryProperties {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_set().entries(self.0.keys()).finish()
    }
}

impl MonitoringSettings {
    pub(crate) fn read(read: &Reader<'_>) -> Self {
        Self {
            http: endpoint(read).and_then(Result::ok),
            has_tls: read.bool("millrace.http.tls"),
            console: match read.text("millrace.console") {
                "read" => ConsoleMode::Read,
                "write" => ConsoleMode::Write,
                _ => ConsoleMode::Off,
            },
            console_listener: read.optional("millrace.console.listener"),
            console_hosts: list_elements(read.text("millrace.console.hosts"))
                .map(str::to_owned)
                .collect(),
            allows_plaintext: read.bool("millrace.console.allow.plaintext"),
            schema_registry: RegistryProperties::read(read),
            series_max: usize::try_from(read.long("millrace.metrics.series.max")).unwrap_or(0),
            slow_request: read.duration("millrace.slow.request.ms"),
        }
    }
}

fn endpoint(read: &Reader<'_>) -> Option<Result<Endpoint, String>> {
    read.optional(HTTP_LISTENER)
        .filter(|address| address != "off")
        .map(|address| Endpoint::parse(&format!("HTTP://{address}")))
}

pub(crate) fn check(layers: &Layers) -> Option<Problem> {
    endpoint(&Reader { layers })?
        .is_err()
        .then(|| problem(layers, HTTP_LISTENER, "expected host:port, :port or off"))
}

/// `DescribeConfigs` returns the URL, so it must not have a password.
pub(crate) fn check_registry_url(layers: &Layers) -> Option<Problem> {
    let reason = "the URL must not have credentials; use millrace.console.schema.registry.basic.auth.user.info";
    let has_credentials = Reader { layers }.text(REGISTRY_URL).contains('@');
    has_credentials.then(|| Problem {
        value: None,
        ..problem(layers, REGISTRY_URL, reason)
    })
}
