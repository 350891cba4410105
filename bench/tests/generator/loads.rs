//! The built generator against a correct broker and against faulty ones.

use std::process::Command;
use std::sync::Arc;

use protocol::error_code::ErrorCode;

use crate::fake_broker::{FakeBroker, Fault, PARTITIONS, STORED, TOPIC};

const NEWEST: (i16, i16) = (4, 13);
/// The fake broker gives out no producer ids.
const PLAIN: &str = "-P enable.idempotence=false";

/// The exit code, and what was printed.
fn bench(broker: &Arc<FakeBroker>, line: &str) -> (Option<i32>, String) {
    let bootstrap = format!("127.0.0.1:{}", broker.port);
    let line = format!("run {line} {PLAIN} --bootstrap {bootstrap} --topic {TOPIC}");
    let mut command = Command::new(env!("CARGO_BIN_EXE_millrace-bench"));
    let done = command.args(line.split_whitespace()).output().unwrap();
    let printed = [done.stdout, done.stderr].concat();
    (done.status.code(), String::from_utf8(printed).unwrap())
}

#[test]
fn every_record_is_acknowledged_and_reported() {
    let broker = FakeBroker::start(Fault::None, NEWEST);
    let load = "--producers 5 --closed --records 1003 --record-size 70 -P batch.size=1000";
    let (code, output) = bench(&broker, &format!("{load} --json"));
    assert_eq!(code, Some(0), "{output}");
    assert_eq!(broker.produced(), 1003);
    for part in [r#""records": 1003"#, r#""bytes": 70210"#, r#""errors": 0"#] {
        assert!(output.contains(part), "{part}: {output}");
    }
}

#[test]
fn without_batching_each_request_has_one_record() {
    let broker = FakeBroker::start(Fault::None, NEWEST);
    let load = "--closed --records 50 -P batch.size=0 -P linger.ms=0 \
                -P max.in.flight.requests.per.connection=1";
    let (code, output) = bench(&broker, load);
    assert!(
        code == Some(0) && output.contains("50 records in 50 requests"),
        "{output}"
    );
}

/// The keys lead to all partitions, so that each always has an open batch: the load must wait all the same.
#[test]
fn a_closed_load_with_keys_waits_for_responses() {
    let broker = FakeBroker::start(Fault::None, NEWEST);
    let load = "--closed --keys sequential --outstanding 50 --record-size 1000 --duration 300ms";
    let (code, output) = bench(&broker, load);
    assert_eq!(code, Some(0), "{output}");
}

#[test]
fn every_record_is_read_again_and_accounted_for() {
    let broker = FakeBroker::start(Fault::None, NEWEST);
    let load = "--producers 3 --subscriptions 2 --consumers 2 --rate 5k --duration 1s \
                --keys sequential --tombstones 0.1 --headers 2 -P compression.type=zstd";
    let (code, output) = bench(&broker, load);
    assert_eq!(code, Some(0), "{output}");
    assert!(
        output.contains("0 lost, 0 duplicated, 0 out of order, 0 damaged"),
        "{output}"
    );
}

#[test]
fn threads_share_the_load() {
    let broker = FakeBroker::start(Fault::None, NEWEST);
    let load = "--threads 3 --producers 5 --consumers 4 --rate 4k --arrivals poisson --duration 1s";
    let (code, output) = bench(&broker, load);
    assert!(code == Some(0) && output.contains(" 0 lost"), "{output}");
}

#[test]
fn older_brokers_get_requests_in_their_versions() {
    let broker = FakeBroker::start(Fault::None, (2, 8));
    let (code, output) = bench(&broker, "--closed --records 10");
    assert_eq!(code, Some(0), "{output}");
    assert_eq!(broker.produced(), 10);
}

#[test]
fn a_broker_without_a_common_produce_version_is_reported() {
    let broker = FakeBroker::start(Fault::None, (4, 2));
    let (code, output) = bench(&broker, "--closed --records 10");
    assert!(
        code == Some(1) && output.contains("no version of Produce"),
        "{output}"
    );
}

#[test]
fn errors_and_invalid_responses_fail_the_load() {
    for (fault, expected) in [
        (Fault::Rejects(ErrorCode::InvalidRecord), "INVALID_RECORD"),
        (
            Fault::Rejects(ErrorCode::NotEnoughReplicas),
            "NOT_ENOUGH_REPLICAS",
        ),
        (Fault::StoresAtZero, "before ones that were sent earlier"),
        (Fault::Disconnects, "closed the connection"),
    ] {
        let broker = FakeBroker::start(fault, NEWEST);
        let load = "--closed --producers 2 --records 2000 --give-up 1s";
        let (code, output) = bench(&broker, load);
        assert!(
            code == Some(1) && output.contains(expected),
            "{fault:?}: {output}"
        );
    }
}

/// One request is in flight, because the fake broker does not check sequence numbers.
#[test]
fn producers_and_consumers_follow_leaders_that_move() {
    for fault in [Fault::MovesLeaders, Fault::LosesLeaders] {
        let broker = FakeBroker::start(fault, NEWEST);
        let load = "--threads 1 --producers 1 --consumers 2 --rate 2k --records 1200 --keys sequential \
                    --record-size 100 -P batch.size=1500 -P linger.ms=50 \
                    -P max.in.flight.requests.per.connection=1";
        let (code, output) = bench(&broker, load);
        let is_exact = output.contains("0 lost, 0 duplicated, 0 out of order, 0 damaged");
        assert!(code == Some(0) && is_exact, "{fault:?}: {output}");
        assert_eq!(broker.produced(), 1200);
        assert!((0..PARTITIONS).all(|partition| broker.leader(partition).1 >= 2));
    }
}

#[test]
fn the_producers_of_a_thread_share_metadata_requests() {
    let broker = FakeBroker::start(Fault::MovesLeaders, NEWEST);
    let (code, output) = bench(&broker, "--threads 1 --producers 60 --closed --records 60");
    assert_eq!((code, broker.produced()), (Some(0), 60), "{output}");
    let requests = broker.metadata_requests();
    assert!(requests < 20, "{requests}");
}

#[test]
fn a_missing_acl_is_reported_once_for_all_producers() {
    let broker = FakeBroker::start(Fault::Rejects(ErrorCode::TopicAuthorizationFailed), NEWEST);
    let (code, output) = bench(&broker, "--producers 50 --rate 5k --duration 1h");
    let shown = output.matches("millrace-bench: error: a producer: TOPIC_AUTHORIZATION_FAILED");
    assert_eq!((code, shown.count()), (Some(1), 1), "{output}");
}

#[test]
fn a_member_that_cannot_join_its_group_ends_the_run_with_one_line() {
    let broker = FakeBroker::start(Fault::None, NEWEST);
    let (code, output) = bench(&broker, "--consumers 3 --groups --rate 1k");
    assert_eq!((code, output.lines().count()), (Some(1), 1), "{output}");
    assert!(output.contains("no version of FindCoordinator"), "{output}");
}

#[test]
fn a_request_timeout_names_the_broker_and_the_setting() {
    let broker = FakeBroker::start(Fault::IgnoresProduce, NEWEST);
    let load = "--closed --records 1 --give-up 0s -P request.timeout.ms=100";
    let (code, output) = bench(&broker, load);
    let expected = format!("{} failed: no response within 100 ms", broker.port);
    assert!(code == Some(1) && output.contains(&expected), "{output}");
}

#[test]
fn records_that_fail_after_the_measured_time_are_counted() {
    let broker = FakeBroker::start(Fault::IgnoresProduce, NEWEST);
    let load = "--rate 100 --warm-up 0s --duration 0.1s --give-up 0s -P request.timeout.ms=1000";
    let (code, output) = bench(&broker, load);
    let expected = "10 records were not acknowledged";
    assert!(code == Some(1) && output.contains(expected), "{output}");
}

/// They explain duplicates, which the account counts for the whole run.
#[test]
fn retries_after_the_measured_time_are_counted() {
    let broker = FakeBroker::start(Fault::IgnoresProduce, NEWEST);
    let load = "--rate 10 --warm-up 0s --duration 0.1s --give-up 1s -P request.timeout.ms=1000";
    let (_, output) = bench(&broker, &format!("{load} --json"));
    assert!(output.contains(r#""retries": 1,"#), "{output}");
}

#[test]
fn without_acknowledgements_a_broker_that_stops_reading_ends_the_run() {
    let broker = FakeBroker::start(Fault::IgnoresProduce, NEWEST);
    let load = "--closed --duration 1h --give-up 0s -P acks=0 -P request.timeout.ms=100";
    let (code, output) = bench(&broker, load);
    let expected = "request not sent within 100 ms";
    assert!(code == Some(1) && output.contains(expected), "{output}");
}

#[test]
fn a_later_sigterm_ends_a_run_that_waits_for_a_broker() {
    let broker = FakeBroker::start(Fault::IgnoresProduce, NEWEST);
    let mut command = Command::new(env!("CARGO_BIN_EXE_millrace-bench"));
    command.args(["run", "--closed", "--topic", TOPIC]);
    command.args(PLAIN.split(' '));
    command.args(["--bootstrap", &format!("127.0.0.1:{}", broker.port)]);
    let fault = "1s: exec >&- 2>&-; while kill $PPID; do sleep 0.1; done";
    let done = command.args(["--fault", fault]).output().unwrap();
    let report = String::from_utf8_lossy(&done.stdout);
    assert_eq!((done.status.code(), &*report), (Some(130), ""));
}

#[test]
fn lost_duplicated_and_corrupt_records_are_detected() {
    for (fault, expected) in [
        (Fault::LosesBatches, "records were acknowledged and lost"),
        (Fault::StoresTwice, "records came more than once"),
        (Fault::CorruptsBatches, "the stored crc is"),
    ] {
        let broker = FakeBroker::start(fault, NEWEST);
        let load =
            "--producers 2 --consumers 2 --rate 2k --duration 1s --give-up 1s -P linger.ms=1";
        let (code, output) = bench(&broker, load);
        assert!(
            code == Some(1) && output.contains(expected),
            "{fault:?}: {output}"
        );
    }
}

#[test]
fn existing_records_are_read_to_the_log_end() {
    let broker = FakeBroker::start(Fault::None, NEWEST);
    broker.fill();
    let stored = i64::from(PARTITIONS) * STORED;
    for consumers in [1, 2, 9] {
        let line = format!("--producers 0 --consumers {consumers}");
        let (code, output) = bench(&broker, &line);
        assert_eq!(code, Some(0), "{output}");
        assert!(output.contains(&format!("{stored} records in")), "{output}");
    }
}

#[test]
fn a_load_without_producers_ends_after_its_number_of_records() {
    let broker = FakeBroker::start(Fault::None, NEWEST);
    broker.fill();
    let (code, output) = bench(
        &broker,
        &format!("--producers 0 --consumers 2 --records {STORED}"),
    );
    assert!(code == Some(0) && output.contains("consumed"), "{output}");
}
