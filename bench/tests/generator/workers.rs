//! The built generator as a coordinator of workers.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader, Lines};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Child, ChildStderr, ChildStdout, Command, Output, Stdio};

use serde_json::Value;
use socket2::{Domain, Socket, Type};
use tempfile::NamedTempFile;

use crate::fake_broker::{FakeBroker, Fault, TOPIC};

const NEWEST: (i16, i16) = (4, 13);
const SECRET: &str = "a secret of enough bytes\n";

struct Worker {
    process: Child,
    address: String,
    output: Lines<BufReader<ChildStdout>>,
    log: Lines<BufReader<ChildStderr>>,
}

impl Worker {
    fn start(secret: &Path) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_millrace-bench"));
        command.args(["worker", "--listen", "127.0.0.1:0", "--json"]);
        command.arg("--secret-file").arg(secret);
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut process = command.spawn().unwrap();
        let mut output = BufReader::new(process.stdout.take().unwrap()).lines();
        let line = output.next().unwrap().unwrap();
        Self {
            address: line.strip_prefix("listening on ").unwrap().to_owned(),
            log: BufReader::new(process.stderr.take().unwrap()).lines(),
            process,
            output,
        }
    }

    /// What the worker itself printed about its last run.
    fn part(&mut self) -> Value {
        serde_json::from_str(&self.output.next().unwrap().unwrap()).unwrap()
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        drop(self.process.kill());
        drop(self.process.wait());
    }
}

fn file_with(text: &str) -> NamedTempFile {
    let file = NamedTempFile::new().unwrap();
    fs::write(file.path(), text).unwrap();
    file
}

fn coordinator(broker: &FakeBroker, workers: &[&str], secret: &Path, load: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_millrace-bench"));
    command.args(["run", "--topic", TOPIC, "-P", "enable.idempotence=false"]);
    command.args(["--bootstrap", &format!("127.0.0.1:{}", broker.port)]);
    command.args(["--workers", &workers.join(","), "--json"]);
    command.arg("--secret-file").arg(secret);
    command.args(load.split_whitespace());
    command
}

fn report_of(done: &Output) -> Value {
    let stderr = String::from_utf8_lossy(&done.stderr);
    serde_json::from_slice(&done.stdout).unwrap_or_else(|_| panic!("{stderr}"))
}

fn summed_buckets(parts: &[Value], kind: &str) -> BTreeMap<u64, u64> {
    let mut sum = BTreeMap::new();
    for part in parts {
        let buckets = part["histograms_us"][kind].clone();
        for (value, count) in serde_json::from_value::<Vec<(u64, u64)>>(buckets).unwrap() {
            *sum.entry(value).or_default() += count;
        }
    }
    sum
}

#[test]
fn the_report_is_the_sum_of_what_the_workers_measured() {
    let (broker, secret) = (FakeBroker::start(Fault::None, NEWEST), file_with(SECRET));
    let mut workers = [Worker::start(secret.path()), Worker::start(secret.path())];
    let addresses = workers.each_ref().map(|worker| worker.address.as_str());
    // A connection that never authenticates does not block the worker.
    let _idle = TcpStream::connect(addresses[0]).unwrap();
    let load = "--threads 2 --producers 5 --consumers 3 --rate 2k --records 2003";
    let running = coordinator(&broker, &addresses, secret.path(), load).output();
    let done = running.unwrap();
    let report = report_of(&done);
    assert!(done.status.success(), "{report}");
    assert_eq!(broker.produced(), 2003);
    assert_eq!(report["account"]["is_complete"], true);
    assert_eq!(report["account"]["received"], 2003);
    let parts = workers.each_mut().map(Worker::part);
    for (name, total) in report["counts"].as_object().unwrap() {
        let of_parts = parts
            .iter()
            .map(|part| part["counts"][name].as_u64().unwrap());
        assert_eq!(*total, of_parts.sum::<u64>(), "{name}");
    }
    assert!(parts.iter().all(|part| part["counts"]["acked"] != 0));
    for kind in ["response", "end_to_end"] {
        let merged = summed_buckets(std::slice::from_ref(&report), kind);
        assert_eq!(merged, summed_buckets(&parts, kind), "{kind}");
        assert_eq!(merged.values().sum::<u64>(), 2003, "{kind}");
    }
}

#[test]
fn a_worker_that_dies_is_named_and_the_other_serves_the_next_run() {
    let (broker, secret) = (FakeBroker::start(Fault::None, NEWEST), file_with(SECRET));
    let (survivor, victim) = (Worker::start(secret.path()), Worker::start(secret.path()));
    let both = [survivor.address.as_str(), &victim.address];
    let load = "--producers 2 --consumers 2 --rate 1k --duration 60s";
    let mut command = coordinator(&broker, &both, secret.path(), load);
    command.args(["--fault", &format!("1s: kill -9 {}", victim.process.id())]);
    let done = command.output().unwrap();
    let report = report_of(&done);
    assert_eq!(done.status.code(), Some(1));
    assert_eq!(report["ended"], "incomplete");
    let complaints = report["complaints"].to_string();
    assert!(complaints.contains(&victim.address), "{complaints}");
    assert_eq!(report["account"]["is_complete"], false);
    assert_eq!(report["account"]["lost"], 0);
    let load = "--closed --records 10 --producers 1 --consumers 0 --threads 3";
    let next = coordinator(&broker, &both[..1], secret.path(), load).output();
    let report = report_of(&next.unwrap());
    assert_eq!(report["records"], 10);
    let warnings = report["warnings"].to_string();
    assert!(warnings.contains("2 of 3 generator threads"), "{warnings}");
}

#[test]
fn an_interrupted_verification_reports_no_loss_and_no_success() {
    let broker = FakeBroker::start(Fault::None, NEWEST);
    let mut command = Command::new(env!("CARGO_BIN_EXE_millrace-bench"));
    command.args(["verify", "--topic", TOPIC, "-P", "enable.idempotence=false"]);
    command.args(["--bootstrap", &format!("127.0.0.1:{}", broker.port)]);
    command.args(["--rate", "500", "--fault", "0.5s: kill -INT $PPID"]);
    let done = command.output().unwrap();
    let stdout = String::from_utf8_lossy(&done.stdout);
    assert_eq!(done.status.code(), Some(130), "{done:?}");
    assert!(!stdout.contains("WRONG"), "{stdout}");
    assert!(stdout.ends_with("not verified: interrupted\n"), "{stdout}");
}

#[test]
fn a_worker_that_cannot_take_part_gives_one_line() {
    let (broker, secret) = (FakeBroker::start(Fault::None, NEWEST), file_with(SECRET));
    let mut worker = Worker::start(secret.path());
    let (other, short) = (
        file_with("another secret of enough bytes"),
        file_with("short"),
    );
    // It does not listen, and keeps other processes from its port.
    let bound = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    bound
        .bind(&SocketAddr::from(([127, 0, 0, 1], 0)).into())
        .unwrap();
    let closed = bound.local_addr().unwrap().as_socket().unwrap().to_string();
    let refused = format!("worker {closed}: cannot connect");
    for (address, secret, reason) in [
        (&closed, &secret, refused.as_str()),
        (&worker.address, &other, "the shared secrets differ"),
        (&worker.address, &short, "must have 16 to"),
    ] {
        let mut command = coordinator(&broker, &[address], secret.path(), "--closed --records 1");
        let done = command.output().unwrap();
        let stderr = String::from_utf8(done.stderr).unwrap();
        assert_eq!(done.status.code(), Some(1), "{stderr}");
        assert!(
            stderr.lines().count() == 1 && stderr.contains(reason),
            "{stderr}"
        );
    }
    assert_eq!(broker.produced(), 0);
    let logged = worker.log.next().unwrap().unwrap();
    assert!(logged.ends_with("the shared secrets differ"), "{logged}");
}
