//! The settings of metrics, the console and the log of slow requests. Pure.

use std::time::Duration;

use super::relations::problem;
use super::setting::list_elements;
use crate::effective::Reader;
use crate::layers::Layers;
use crate::listeners::Endpoint;
use crate::problem::Problem;

pub const HTTP_LISTENER: &str = "millrace.http.listener";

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
    pub series_max: usize,
    pub slow_request: Duration,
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
