//! Startup on unusual data directories, and shutdown on signals.

#![expect(clippy::disallowed_methods, reason = "waits for another process")]

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command, ExitStatus};
use std::thread;
use std::time::{Duration, Instant};

use tempfile::TempDir;

const TIMEOUT: Duration = Duration::from_mins(1);
const ARGUMENTS: [&str; 5] = ["start", "--listen", "127.0.0.1:0", "--shards", "1"];

/// A broker whose data is under `folder`, unless the command overrides that.
struct Broker {
    process: Child,
    folder: TempDir,
}

impl Drop for Broker {
    fn drop(&mut self) {
        drop(self.process.kill());
        drop(self.process.wait());
    }
}

impl Broker {
    fn start(mut command: Command, folder: TempDir) -> Self {
        let output = File::create(folder.path().join("log")).unwrap();
        command.current_dir(folder.path());
        command.stdout(output.try_clone().unwrap()).stderr(output);
        let process = command.spawn().unwrap();
        Self { process, folder }
    }

    fn log(&self) -> String {
        fs::read_to_string(self.folder.path().join("log")).unwrap()
    }

    /// Waits until the log contains `text` or the process has exited.
    fn wait_for(&mut self, text: &str) {
        let start = Instant::now();
        while !self.log().contains(text) && self.process.try_wait().unwrap().is_none() {
            assert!(start.elapsed() < TIMEOUT, "no {text:?} in {}", self.log());
            thread::sleep(Duration::from_millis(10));
        }
    }

    fn signal(&self, name: &str) {
        let id = self.process.id().to_string();
        assert!(
            Command::new("kill")
                .args([name, &id])
                .status()
                .unwrap()
                .success()
        );
    }

    fn wait_for_exit(&mut self) -> ExitStatus {
        self.process.wait().unwrap()
    }
}

/// The broker command, run through `wrappers` (such as `nohup`) that exec it.
fn millrace(wrappers: &[&str]) -> Command {
    let words = wrappers.iter().copied();
    let mut words = words
        .chain([env!("CARGO_BIN_EXE_millrace")])
        .chain(ARGUMENTS);
    let mut command = Command::new(words.next().unwrap());
    command.env_remove("RUST_LOG").args(words);
    command
}

#[test]
fn sighup_stops_the_broker_cleanly() {
    let mut broker = Broker::start(millrace(&[]), tempfile::tempdir().unwrap());
    broker.wait_for("ready");
    broker.signal("-HUP");
    assert!(broker.wait_for_exit().success(), "{}", broker.log());
    assert!(
        broker.log().contains("SIGHUP: stopping"),
        "{}",
        broker.log()
    );
}

#[test]
fn nohup_keeps_it_running() {
    let mut broker = Broker::start(millrace(&["nohup"]), tempfile::tempdir().unwrap());
    broker.wait_for("ready");
    broker.signal("-HUP");
    broker.signal("-TERM");
    assert!(broker.wait_for_exit().success(), "{}", broker.log());
    assert!(
        broker.log().contains("SIGTERM: stopping"),
        "{}",
        broker.log()
    );
}

#[test]
#[ignore = "needs root to mount a ramfs"]
fn a_file_system_without_direct_io_serves() {
    let folder = tempfile::tempdir().unwrap();
    fs::create_dir(folder.path().join("millrace-data")).unwrap();
    let mount = "mount -t ramfs ramfs millrace-data && exec \"$@\"";
    let unshare = ["unshare", "--mount", "sh", "-c", mount, "sh"];
    let mut broker = Broker::start(millrace(&unshare), folder);
    broker.wait_for("ready");
    broker.signal("-TERM");
    assert!(broker.wait_for_exit().success(), "{}", broker.log());
}

fn names(dir: &Path) -> Vec<String> {
    let entries = fs::read_dir(dir).unwrap();
    let name = |entry: fs::DirEntry| entry.file_name().into_string().unwrap();
    let mut names: Vec<String> = entries.map(|entry| name(entry.unwrap())).collect();
    names.sort();
    names
}

#[test]
fn a_kafka_data_directory_is_left_unchanged() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("millrace-data");
    fs::create_dir_all(data.join("orders-0")).unwrap();
    let identity = "version=1\ncluster.id=c\nnode.id=1\ndirectory.id=hsrCGzzav11cW6CRh58i5A\n";
    fs::write(data.join("meta.properties"), identity).unwrap();
    let topic = "version: 0\ntopic_id: rsFvfFTmQ0Kk2fPBXGkG5A";
    fs::write(data.join("orders-0/partition.metadata"), topic).unwrap();
    let mut broker = Broker::start(millrace(&[]), folder);
    assert!(!broker.wait_for_exit().success());
    assert!(broker.log().contains("Apache Kafka"), "{}", broker.log());
    assert_eq!(names(&data), ["meta.properties", "orders-0"]);
    assert_eq!(names(&data.join("orders-0")), ["partition.metadata"]);
}
