//! The settings of metrics, the console and the log of slow requests. Pure.

use std::time::Duration;

use super::relations::problem;
use super::setting::list_elements;
use crate::config::effective::Reader;
use crate::config::layers::Layers;
use crate::config::listeners::Endpoint;
use crate::config::problem::Problem;

pub(crate) const HTTP_LISTENER: &str = "millrace.http.listener";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConsoleMode {
    Off,
    Read,
    Write,
}

#[derive(Clone, Debug)]
pub(crate) struct MonitoringSettings {
    pub(crate) http: Option<Endpoint>,
    pub(crate) has_tls: bool,
    pub(crate) console: ConsoleMode,
    pub(crate) console_listener: Option<String>,
    pub(crate) console_hosts: Vec<String>,
    pub(crate) allows_plaintext: bool,
    pub(crate) series_max: usize,
    pub(crate) slow_request: Duration,
}

impl MonitoringSettings {
    pub(super) fn read(read: &Reader<'_>) -> Self {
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

pub(super) fn check(layers: &Layers) -> Option<Problem> {
    endpoint(&Reader { layers })?
        .is_err()
        .then(|| problem(layers, HTTP_LISTENER, "expected host:port, :port or off"))
}
