//! `kafka-server-start -daemon` and `kafka-server-stop`. Shell.

mod marker;
mod processes;

use std::env;
use std::ffi::OsString;
use std::fs::{self, File};
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use config::Settings;
use runtime::clock;

use marker::Marker;
use processes::{Process, detach, mark_this_process};

use crate::kafka_scripts::LocalScript;

const START_CHECK_INTERVAL: Duration = Duration::from_millis(10);
const START_WAIT_MAX: Duration = Duration::from_secs(10);
const SIGNALS: [(&str, i32); 8] = [
    ("HUP", libc::SIGHUP),
    ("INT", libc::SIGINT),
    ("QUIT", libc::SIGQUIT),
    ("ABRT", libc::SIGABRT),
    ("KILL", libc::SIGKILL),
    ("TERM", libc::SIGTERM),
    ("CONT", libc::SIGCONT),
    ("STOP", libc::SIGSTOP),
];

/// Lets `kafka-server-stop` find this node for as long as the result is kept.
pub(crate) fn mark_as_node(settings: &Settings) -> Option<OwnedFd> {
    let marked = mark_this_process(Marker {
        node_id: settings.node_id,
        has_broker: settings.cluster.has_broker,
        has_controller: settings.cluster.has_controller,
    });
    marked
        .inspect_err(|error| tracing::warn!(%error, "kafka-server-stop.sh cannot find this node; stop it with SIGTERM"))
        .ok()
}

/// Runs `millrace` with `arguments` in the background, and returns once `kafka-server-stop` can find it. `script` is
/// the name by which this process was called.
pub(crate) fn start_daemon(script: &Path, arguments: &[OsString]) -> Result<()> {
    let directory = log_directory(script)?;
    let path = directory.join("kafkaServer.out");
    // Appending keeps the lines of several nodes that share the directory.
    let open = || File::options().create(true).append(true).open(&path);
    let log = fs::create_dir_all(&directory).and_then(|()| open());
    let log = log.with_context(|| {
        let path = path.display();
        format!("cannot write {path}; set LOG_DIR to a writable directory")
    })?;
    let mut command = Command::new(env::current_exe()?);
    command.args(arguments).stdin(Stdio::null());
    command.stdout(log.try_clone()?).stderr(log);
    let mut node = detach(&mut command).spawn()?;
    let process = Process::open(node.id())?;
    let deadline = clock::monotonic() + START_WAIT_MAX;
    while process.marker().is_none() && clock::monotonic() < deadline {
        if let Some(status) = node.try_wait()? {
            bail!("the node has ended with {status}; see {}", path.display());
        }
        #[expect(clippy::disallowed_methods, reason = "this process has no other task")]
        std::thread::sleep(START_CHECK_INTERVAL);
    }
    Ok(())
}

/// `LOG_DIR`, or else `logs` beside the script's directory, as in Kafka's distribution.
fn log_directory(script: &Path) -> Result<PathBuf> {
    if let Some(directory) = env::var_os("LOG_DIR").filter(|value| !value.is_empty()) {
        return Ok(directory.into());
    }
    let given = script.parent().filter(|parent| *parent != Path::new(""));
    let on_path = || {
        let path = env::var_os("PATH")?;
        env::split_paths(&path).find(|directory| directory.join(script).exists())
    };
    let directory = given.map(Path::to_owned).or_else(on_path);
    Ok(directory.context("LOG_DIR is not set")?.join("../logs"))
}

/// The environment variable SIGNAL selects the signal [default: TERM]
#[derive(Args, Debug)]
pub(super) struct ServerStop {
    /// Stop only the node with this id
    #[arg(long)]
    node_id: Option<i32>,
    /// Stop only the nodes with exactly these roles
    #[arg(long, value_delimiter = ',', value_parser = ["broker", "controller"])]
    process_role: Vec<String>,
}

impl LocalScript for ServerStop {
    /// Like Kafka's script, it does not wait for the nodes to exit.
    fn run(self) -> Result<ExitCode> {
        let signal = signal_named(&env::var("SIGNAL").unwrap_or_default())?;
        if self.node_id.is_some() && !self.process_role.is_empty() {
            outln!(
                "When both node-id and process-role are provided, the value for node-id will take precedence"
            );
        }
        let mut nodes = Process::nodes()?;
        if nodes.is_empty() {
            outln!("No kafka server to stop");
            return Ok(ExitCode::FAILURE);
        }
        nodes.retain(|(_, marker)| self.selects(*marker));
        if nodes.is_empty() {
            errln!("No running node matches; nothing was stopped");
        }
        let mut failed = 0;
        for (process, marker) in nodes {
            if let Err(error) = process.signal(signal) {
                errln!("cannot signal node {}: {error}", marker.node_id);
                failed += 1;
            }
        }
        ensure!(failed == 0, "{failed} nodes were not stopped");
        Ok(ExitCode::SUCCESS)
    }
}

impl ServerStop {
    fn selects(&self, node: Marker) -> bool {
        if let Some(id) = self.node_id {
            return node.node_id == id;
        }
        let is_named = |role: &str| self.process_role.iter().any(|named| named == role);
        self.process_role.is_empty()
            || (node.has_broker == is_named("broker")
                && node.has_controller == is_named("controller"))
    }
}

fn signal_named(text: &str) -> Result<i32> {
    let upper_case = text.to_ascii_uppercase();
    let name = match upper_case.trim_start_matches("SIG") {
        "" => "TERM",
        name => name,
    };
    let known = SIGNALS.iter().find(|(known, _)| *known == name);
    let number = known.map(|(_, number)| *number);
    number
        .or_else(|| name.parse().ok())
        .with_context(|| format!("SIGNAL={text} is not a signal"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signal_has_a_name_or_a_number() {
        let signals = ["", "TERM", "sigkill", "9"].map(|text| signal_named(text).unwrap());
        assert_eq!(signals, [15, 15, 9, 9]);
        assert!(signal_named("gently").is_err());
    }
}
