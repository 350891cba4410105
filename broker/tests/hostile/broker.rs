//! A dedicated broker process for one test, and external checks of its memory, sockets and log.

use std::fs::{self, File};
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use protocol::error_code::ErrorCode;
use protocol::types::Uuid;
use tempfile::TempDir;

use crate::client::{self, Client};
use crate::requests;
use crate::secured;

/// The timeout for every expected event.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(20);
const POLL: Duration = Duration::from_millis(10);
/// The default limit on the broker's peak memory during a test.
const MEMORY_BYTES_MAX: u64 = 192 << 20;
/// The topic that the well-behaved client uses for health checks.
pub(crate) const CANARY_TOPIC: &str = "honest";

/// A running broker; killed when dropped.
#[derive(Debug)]
pub(crate) struct Broker {
    process: Child,
    pub(crate) address: SocketAddr,
    log: PathBuf,
    baseline_sockets: usize,
    canary_topic: Uuid,
    _folder: TempDir,
}

impl Broker {
    pub(crate) fn start() -> Self {
        Self::start_with(&[])
    }

    /// Starts a broker with these `name=value` overrides.
    pub(crate) fn start_with(settings: &[&str]) -> Self {
        Self::spawn(Command::new(env!("CARGO_BIN_EXE_millrace")), settings)
    }

    /// Starts a broker with a file descriptor limit.
    pub(crate) fn start_with_descriptors(count: u32) -> Self {
        let mut limited = Command::new("prlimit");
        limited
            .arg(format!("--nofile={count}:{count}"))
            .arg(env!("CARGO_BIN_EXE_millrace"));
        Self::spawn(limited, &[])
    }

    fn spawn(mut command: Command, settings: &[&str]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("log");
        let data = folder.path().join("data");
        let log_dirs = format!("log.dirs={}", data.display());
        let mut format = Command::new(env!("CARGO_BIN_EXE_millrace"));
        format.args(["storage", "format", "--override", &log_dirs]);
        let formatted = format.env_clear().output().unwrap();
        assert!(formatted.status.success(), "{formatted:?}");
        command.env_clear().args([
            "start",
            "--listen",
            "127.0.0.1:0",
            "--shards",
            "2",
            "--data",
        ]);
        command
            .arg(data)
            .args(["--override", "millrace.journal.bytes=8388608"]);
        for setting in settings {
            command.args(["--override", setting]);
        }
        if secured::is_enabled() {
            command.args(secured::settings().iter().flat_map(|it| ["--override", it]));
        }
        let output = File::create(&log).unwrap();
        command.stdout(output.try_clone().unwrap()).stderr(output);
        let process = command.spawn().unwrap();
        let mut broker = Self {
            process,
            address: SocketAddr::from(([127, 0, 0, 1], 0)),
            log,
            baseline_sockets: 0,
            canary_topic: Uuid::ZERO,
            _folder: folder,
        };
        eventually("the broker listens", || broker.listening().is_some());
        broker.address = broker.listening().unwrap();
        broker.baseline_sockets = broker.sockets();
        broker.canary_topic = broker.create_topic(CANARY_TOPIC, &[]);
        broker.assert_serves();
        broker
    }

    /// The listen address from the startup banner.
    fn listening(&self) -> Option<SocketAddr> {
        let log = self.log();
        let banner = log.split("  listening ").nth(1)?;
        banner
            .split_once('\n')?
            .0
            .split_whitespace()
            .next()?
            .parse()
            .ok()
    }

    pub(crate) fn client(&self) -> Client {
        Client::connect(self.address)
    }

    pub(crate) fn create_topic(&self, name: &str, configs: &[(&str, &str)]) -> Uuid {
        let request = requests::create_topic(name, 1, configs);
        let response = self.client().call(7, &request);
        assert_eq!(
            response.topics[0].error_code,
            ErrorCode::None.code(),
            "{response:?}"
        );
        response.topics[0].topic_id
    }

    /// Asserts that a well-behaved client can produce a record and fetch it on a new connection.
    pub(crate) fn assert_serves(&self) {
        let mut client = self.client();
        let batch = requests::batch(&[(Some(b"key"), Some(b"honest value"))]);
        let produced = client.produce(CANARY_TOPIC, batch.clone());
        assert_eq!(produced.error_code, ErrorCode::None.code(), "{produced:?}");
        let fetched = client.fetch(CANARY_TOPIC, produced.base_offset);
        let records = fetched.records.unwrap();
        // the fields that the broker rewrites precede the CRC
        assert_eq!(
            records[17..],
            batch[17..],
            "the record is not the one that was sent"
        );
    }

    /// Asserts that the broker still serves clients, leaked no socket, did not panic and stayed
    /// within the default memory limit.
    pub(crate) fn assert_healthy(&self) {
        self.assert_healthy_within(MEMORY_BYTES_MAX);
    }

    /// As [`Broker::assert_healthy`], with `bytes_max` as the limit on peak memory.
    pub(crate) fn assert_healthy_within(&self, bytes_max: u64) {
        secured::replay_unauthenticated(self.address);
        assert!(!self.log().contains(secured::PASSWORD));
        self.assert_serves();
        let expected = self.baseline_sockets + client::open_connections();
        eventually("every connection is released", || {
            self.sockets() <= expected
        });
        let peak = self.peak_memory();
        assert!(peak <= bytes_max, "the broker used {} MiB", peak >> 20);
        assert!(!self.log().contains("panicked"), "{}", self.log());
    }

    /// The peak resident memory of the process, in bytes.
    pub(crate) fn peak_memory(&self) -> u64 {
        let status = fs::read_to_string(self.proc("status")).unwrap();
        let line = status
            .lines()
            .find_map(|line| line.strip_prefix("VmHWM:"))
            .unwrap();
        let kib: u64 = line.trim().trim_end_matches(" kB").parse().unwrap();
        kib << 10
    }

    pub(crate) fn cpu_ticks(&self) -> u64 {
        let stat = fs::read_to_string(self.proc("stat")).unwrap();
        let fields: Vec<&str> = stat
            .rsplit_once(')')
            .unwrap()
            .1
            .split_whitespace()
            .collect();
        let ticks = |field: usize| fields[field].parse::<u64>().unwrap();
        ticks(11) + ticks(12)
    }

    /// The number of its open sockets.
    pub(crate) fn sockets(&self) -> usize {
        let all = fs::read_dir(self.proc("fd")).unwrap();
        let is_socket = |entry: io::Result<fs::DirEntry>| {
            let target = entry.and_then(|entry| fs::read_link(entry.path()));
            target.is_ok_and(|target| target.to_string_lossy().starts_with("socket:"))
        };
        all.map(is_socket).filter(|is| *is).count()
    }

    fn proc(&self, file: &str) -> PathBuf {
        PathBuf::from(format!("/proc/{}/{file}", self.process.id()))
    }

    /// The log output so far.
    pub(crate) fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// Waits for a log line with this text.
    pub(crate) fn wait_for_log(&self, text: &str) {
        eventually(&format!("the log contains {text:?}"), || {
            self.log().contains(text)
        });
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        if std::thread::panicking() {
            print_log(&self.log());
        }
        drop(self.process.kill());
        drop(self.process.wait());
    }
}

#[expect(
    clippy::print_stderr,
    reason = "shows the broker's log when a test fails"
)]
fn print_log(log: &str) {
    eprintln!("--- log of the broker\n{log}");
}

/// Polls until the condition holds; panics on timeout.
pub(crate) fn eventually(what: &str, mut holds: impl FnMut() -> bool) {
    let start = now();
    while !holds() {
        assert!(start.elapsed() < TIMEOUT, "not within {TIMEOUT:?}: {what}");
        pause(POLL);
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "a test outside the broker has no other clock"
)]
pub(crate) fn now() -> Instant {
    Instant::now()
}

#[expect(
    clippy::disallowed_methods,
    reason = "files of /proc cannot be waited for"
)]
pub(crate) fn pause(time: Duration) {
    std::thread::sleep(time);
}
