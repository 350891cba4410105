//! `millrace cluster up`: runs one process per node of a local cluster, from startup to graceful
//! shutdown. Shell.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;
use std::process::{Child, Command, ExitStatus};
use std::thread;
use std::time::Duration;

use admin::cluster::{Cluster, ConnectOptions};
use admin::text::address;
use anyhow::{Context as _, bail};
use config::listeners::HostPort;
use host::child;
use host::directory::{DirectoryError, DirectoryLock};
use protocol::messages::DescribeClusterRequest;
use runtime::clock;
use signal_hook::consts::{SIGCHLD, SIGHUP, SIGINT, SIGTERM};
use signal_hook::iterator::Signals;

use super::arguments::UpArguments;
use super::prepare::{self, NodeDirectory};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
const LOCK_TIMEOUT: Duration = Duration::from_secs(30);
/// Number of log lines shown when a node exits during startup.
const LAST_LINES: usize = 5;

/// Returns when all nodes have exited.
pub(super) fn run(arguments: &UpArguments) -> anyhow::Result<()> {
    clock::monotonic(); // the first call starts the clock
    let mut signals = Signals::new([SIGINT, SIGTERM, SIGHUP, SIGCHLD])?;
    let _lock = DirectoryLock::take(&arguments.data)?;
    let directories = prepare::nodes(arguments)?;
    for directory in &directories {
        wait_until_free(&directory.settings()?.data_dir)?;
    }
    let mut nodes = Vec::new();
    for directory in directories {
        nodes.push(Node::start(directory, &arguments.overrides)?);
    }
    if wait_until_ready(&mut nodes, &mut signals)? {
        print_progress(&banner(&nodes, &arguments.data));
        while nodes.iter().any(|node| node.exit_status.is_none())
            && !has_stop_signal(signals.wait())
        {
            nodes.iter_mut().for_each(Node::report_exit);
        }
    }
    stop(nodes)
}

/// The nodes of a former `cluster up` that was killed may still be stopping.
#[expect(
    clippy::disallowed_methods,
    reason = "this command has no other work to do"
)]
fn wait_until_free(data: &Path) -> Result<(), DirectoryError> {
    let started = clock::monotonic();
    loop {
        match DirectoryLock::take(data) {
            Err(DirectoryError::InUse { .. }) if clock::monotonic() - started < LOCK_TIMEOUT => {}
            taken => return taken.map(drop),
        }
        thread::sleep(POLL_INTERVAL);
    }
}

struct Node {
    directory: NodeDirectory,
    /// Address of the client listener.
    address: String,
    /// URL of the console, the metrics and the probes.
    http: Option<String>,
    process: Child,
    exit_status: Option<ExitStatus>,
}

impl Node {
    fn start(directory: NodeDirectory, overrides: &[(String, String)]) -> anyhow::Result<Self> {
        let settings = directory.settings_with(overrides)?;
        let mut listeners = settings.client_listeners();
        let listener = listeners.next().context("no listener for clients")?;
        let address = HostPort(&listener.advertised_host, listener.advertised_port).to_string();
        let scheme = if settings.monitoring.has_tls {
            "https"
        } else {
            "http"
        };
        let http = settings.monitoring.http.as_ref();
        let http =
            http.map(|endpoint| format!("{scheme}://{}", HostPort(&endpoint.host, endpoint.port)));
        let log = File::options()
            .create(true)
            .append(true)
            .open(directory.log())?;
        let mut command = Command::new(std::env::current_exe()?);
        command.args(directory.command());
        for (name, value) in overrides {
            command.args(["--override", &format!("{name}={value}")]);
        }
        command.env_clear(); // settings in the environment are not meant for every node
        command
            .stdin(std::process::Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log);
        let process = child::bind_to_this_process(&mut command).spawn()?;
        Ok(Self {
            directory,
            address,
            http,
            process,
            exit_status: None,
        })
    }

    /// Returns whether the process has exited, and records its status.
    fn has_exited(&mut self) -> bool {
        if self.exit_status.is_none() {
            self.exit_status = self.process.try_wait().ok().flatten();
        }
        self.exit_status.is_some()
    }

    fn report_exit(&mut self) {
        if self.exit_status.is_none() && self.has_exited() {
            let command = self.directory.command().join(" ");
            print_progress(&format!(
                "{}; it starts again with: millrace {command}\n",
                self.exit_message()
            ));
        }
    }

    fn exit_message(&self) -> String {
        let status = self
            .exit_status
            .map_or_else(String::new, |status| format!(" ({status})"));
        format!("node {} has ended{status}", self.directory.id)
    }
}

/// Waits until all nodes serve. Returns false if a stop signal arrives first.
fn wait_until_ready(nodes: &mut [Node], signals: &mut Signals) -> anyhow::Result<bool> {
    let addresses: Vec<_> = nodes.iter().map(|node| node.address.clone()).collect();
    let route = ConnectOptions {
        servers: addresses
            .iter()
            .map(|text| address(text))
            .collect::<anyhow::Result<_>>()?,
        security: client::Security::default(),
        client_id: "millrace-cluster".to_owned(),
        local_addresses: Vec::new(),
    };
    let mut cluster = Cluster::new(route, Duration::ZERO)?;
    while !has_stop_signal(signals.pending()) {
        let mut nodes = nodes.iter_mut();
        if let Some(node) = nodes.find_map(|node| node.has_exited().then_some(node)) {
            let log = node.directory.log();
            bail!(
                "{}; {} ends with\n{}",
                node.exit_message(),
                log.display(),
                last_lines(&log)
            );
        }
        let response = cluster.call_with_failover(&DescribeClusterRequest::default());
        if response.is_ok_and(|described| described.brokers.len() >= addresses.len()) {
            return Ok(true);
        }
        cluster.pause(POLL_INTERVAL);
    }
    Ok(false)
}

fn has_stop_signal(mut signals: impl Iterator<Item = i32>) -> bool {
    signals.any(|signal| signal != SIGCHLD)
}

/// Stops all nodes at once. Each broker can complete its controlled shutdown while a majority of
/// the controllers is running.
fn stop(mut nodes: Vec<Node>) -> anyhow::Result<()> {
    for node in &mut nodes {
        if !node.has_exited() {
            child::send_sigterm(&node.process);
        }
    }
    let mut failures = Vec::new();
    for node in &mut nodes {
        let was_running = node.exit_status.is_none();
        let status = node.process.wait()?;
        node.exit_status = Some(status);
        if was_running && !status.success() {
            failures.push(node.exit_message());
        }
    }
    if failures.is_empty() {
        print_progress("stopped\n");
    } else {
        bail!("{}", failures.join("\n"))
    }
    Ok(())
}

fn banner(nodes: &[Node], data: &Path) -> String {
    let addresses: Vec<_> = nodes.iter().map(|node| node.address.as_str()).collect();
    let count = nodes.len();
    let took = clock::monotonic().as_millis();
    let bootstrap = addresses.join(",");
    let first = addresses[0];
    let data = data.display();
    let node_lines = nodes.iter().map(|node| {
        let http = node.http.as_deref().unwrap_or("off");
        format!(
            "  node {:<6} console {http}  log {}\n",
            node.directory.id,
            node.directory.log().display()
        )
    });
    let node_lines: String = node_lines.collect();
    format!(
        "a cluster of {count} is ready after {took} ms\n  bootstrap   {bootstrap}\n  data        {data}\n{node_lines}  \
         try         kcat -b {first} -L\nCtrl-C stops it.\n"
    )
}

fn last_lines(path: &Path) -> String {
    let text = fs::read(path).unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    let lines: Vec<_> = text.lines().collect();
    lines[lines.len().saturating_sub(LAST_LINES)..].join("\n")
}

/// Prints text. A write error does not stop the cluster.
fn print_progress(text: &str) {
    drop(io::stdout().lock().write_all(text.as_bytes()));
}
