//! The banner that a broker prints at startup. Pure but for [`show`], which prints or logs it.

use std::fmt::Write as _;
use std::io::{self, Write};
use std::time::Duration;

use config::Settings;
use config::exposure;
use config::listeners::{HostPort, SecurityProtocol};
use config::topic::Durability;
use host::logging::LogFormat;

/// Uses `--bootstrap-server`, because Millrace's script has no `--bootstrap-controller`.
const DESCRIBE_QUORUM: &str =
    "kafka-metadata-quorum.sh --bootstrap-server BROKER:PORT describe --status";

/// Facts that are known only after startup.
#[derive(Clone, Debug)]
pub(crate) struct Started {
    /// Ports that were bound, in the order of the listeners that are shown.
    pub(crate) ports: Vec<u16>,
    /// The core of each shard, if shards are pinned.
    pub(crate) cores: Option<Vec<usize>>,
    /// The I/O backend and its features, in one short line.
    pub(crate) io: String,
    /// Time from process start until the first connection could be served.
    pub(crate) took: Duration,
    /// URL of the metrics and the console.
    pub(crate) http: Option<String>,
    /// A warning about the file system of the data directory.
    pub(crate) file_system: Option<String>,
}

/// Prints the banner, or logs it as one event if the log format is JSON.
pub(crate) fn show(settings: &Settings, started: &Started) {
    match settings.log_format {
        LogFormat::Text => {
            // A closed stdout must not fail the startup.
            drop(
                io::stdout()
                    .lock()
                    .write_all(text(settings, started).as_bytes()),
            );
        }
        LogFormat::Json => {
            let shards = settings.shards;
            let data = settings.data_dir.display().to_string();
            let durability = settings.durability.name();
            let io = started.io.as_str();
            let took_ms = u64::try_from(started.took.as_millis()).unwrap_or(u64::MAX);
            let version = env!("CARGO_PKG_VERSION");
            let ports = exposure::ports(settings, started.http.as_deref()).join(" | ");
            let ports = ports.as_str();
            tracing::info!(target: "millrace", version, data, shards, durability, io, took_ms, ports, "ready");
        }
    }
}

/// The banner's text.
pub(crate) fn text(settings: &Settings, started: &Started) -> String {
    let shards = match &started.cores {
        Some(cores) => {
            let cores: Vec<_> = cores.iter().map(ToString::to_string).collect();
            format!("{}, on cores {}", settings.shards, cores.join(" "))
        }
        None => format!("{}, not tied to cores", settings.shards),
    };
    let durability = match settings.durability {
        Durability::Durable => "durable: records are on disk before they are acknowledged",
        Durability::Relaxed => "RELAXED: records may be lost when the machine stops",
    };
    let took = started.took.as_millis();
    let mut banner = format!(
        "millrace {} is ready after {took} ms\n",
        env!("CARGO_PKG_VERSION")
    );
    let mut line = |label: &str, value: &str| {
        // Writing to a String cannot fail.
        let _ = writeln!(banner, "  {label:<11} {value}");
    };
    let mut first = None;
    for (listener, port) in settings.shown_listeners().zip(&started.ports) {
        let listening = HostPort(&listener.endpoint.host, *port).to_string();
        let advertised_port = match listener.advertised_port {
            0 => *port,
            port => port,
        };
        let advertised = HostPort(&listener.advertised_host, advertised_port).to_string();
        let mut description = if advertised == listening {
            listening
        } else {
            format!("{listening}, advertised as {advertised}")
        };
        let protocol = listener.protocol;
        if protocol != SecurityProtocol::Plaintext {
            let _ = write!(description, " ({})", protocol.name());
        }
        line("listening", &description);
        first.get_or_insert((advertised, protocol));
    }
    line("data", &settings.data_dir.display().to_string());
    for directory in settings.additional_dirs() {
        line("data", &directory.display().to_string());
    }
    line("shards", &shards);
    line("durability", durability);
    line("io", &started.io);
    started
        .file_system
        .iter()
        .for_each(|warning| line("file system", warning));
    started.http.iter().for_each(|url| line("console", url));
    for port in exposure::ports(settings, started.http.as_deref()) {
        line("port", &port);
    }
    if let Some((address, protocol)) = first {
        line("try", &first_command(settings, &address, protocol));
    }
    banner
}

fn first_command(settings: &Settings, address: &str, protocol: SecurityProtocol) -> String {
    if !settings.cluster.has_broker {
        DESCRIBE_QUORUM.to_owned()
    } else if protocol == SecurityProtocol::Plaintext {
        format!("kcat -b {address} -L")
    } else {
        let name = protocol.name();
        format!("kcat -b {address} -X security.protocol={name} -L")
    }
}

#[cfg(test)]
mod tests {
    use config::effective::Machine;
    use config::layers::{Given, Layer, Layers};
    use config::problem::Origin;

    use super::*;

    fn settings(listeners: &str) -> Settings {
        let mut layers = Layers::default();
        let (layer, origin) = (Layer::CommandLine, Origin::CommandLine("--listen"));
        layers.add(
            "listeners",
            Given {
                layer,
                text: listeners.to_owned(),
                origin,
            },
        );
        let machine = Machine {
            cores: 2,
            memory_bytes: None,
            host_name: || "box".to_owned(),
        };
        Settings::resolve(layers, &machine).unwrap().0
    }

    #[test]
    fn the_banner_is_short_aligned_and_ends_with_a_command_to_type() {
        let started = Started {
            ports: vec![9092],
            cores: Some(vec![0, 1]),
            io: "io_uring (defer_taskrun)".to_owned(),
            took: Duration::from_millis(21),
            http: None,
            file_system: None,
        };
        let banner = text(&settings("PLAINTEXT://127.0.0.1:0"), &started);
        let lines: Vec<_> = banner.lines().collect();
        assert_eq!(lines.len(), 8, "{banner}");
        assert!(lines[0].ends_with("is ready after 21 ms"));
        assert_eq!(lines[1], "  listening   127.0.0.1:9092");
        assert_eq!(lines[3], "  shards      2, on cores 0 1");
        assert!(lines[6].starts_with("  port        PLAINTEXT://127.0.0.1:"));
        assert_eq!(lines[7], "  try         kcat -b 127.0.0.1:9092 -L");
    }

    #[test]
    fn a_wildcard_listener_shows_its_advertised_address() {
        let (io, took) = (String::new(), Duration::ZERO);
        let started = Started {
            ports: vec![19092],
            cores: None,
            io,
            took,
            http: None,
            file_system: None,
        };
        let banner = text(&settings("PLAINTEXT://0.0.0.0:19092"), &started);
        assert!(
            banner.contains("0.0.0.0:19092, advertised as box:19092"),
            "{banner}"
        );
    }
}
