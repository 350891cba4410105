//! Tests fetching the metadata log from a control thread on a real directory.

use std::assert_matches;
use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;

use bytes::Bytes;
use config::cluster::ControllerAddress;
use controller::fixtures::topic;
use metadata::image::{BrokerEndpoint, METADATA_TOPIC};
use protocol::error_code::ErrorCode;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic, ReplicaState};
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::fetch_snapshot_request::{PartitionSnapshot, SnapshotId, TopicSnapshot};
use protocol::messages::{FetchRequest, FetchSnapshotRequest};
use protocol::records::{BatchIter, ControlRecord, records_of};
use protocol::types::Uuid;

use crate::active::request::{ControlRequest, ControlResponse};
use crate::driver::startup::ControlError;
use crate::driver::thread::ControlOptions;
use crate::format::initial_quorum::InitialQuorumError;
use crate::log::checkpoint::SnapshotContents;
use crate::log::voters::apply_control_record;
use crate::tests::{Running, create, metadata_files, options, send, start_with};

fn cluster_options(data_dir: &Path, port: u16) -> ControlOptions {
    let controller = BrokerEndpoint {
        listener: String::from("CONTROLLER"),
        host: String::from("localhost"),
        port,
        security_protocol: 0,
    };
    ControlOptions {
        controllers: vec![controller],
        ..options(data_dir)
    }
}

/// What a follower remembers between two fetches.
#[derive(Clone, Copy, Debug)]
struct Position {
    leader_epoch: i32,
    offset: i64,
    last_epoch: i32,
    high_watermark: i64,
}

const START: Position = Position {
    leader_epoch: 0,
    offset: 0,
    last_epoch: 0,
    high_watermark: -1,
};

fn request(at: Position, max_wait_ms: i32) -> ControlRequest {
    let partition = FetchPartition {
        current_leader_epoch: at.leader_epoch,
        fetch_offset: at.offset,
        last_fetched_epoch: at.last_epoch,
        high_watermark: at.high_watermark,
        ..Default::default()
    };
    let request = FetchRequest {
        replica_state: ReplicaState {
            replica_id: 5,
            replica_epoch: -1,
        },
        max_wait_ms,
        topics: vec![FetchTopic {
            topic_id: Uuid::from_u128(1),
            partitions: vec![partition],
            ..Default::default()
        }],
        ..Default::default()
    };
    ControlRequest::Fetch(request, 18)
}

fn partition_of(response: ControlResponse) -> PartitionData {
    let ControlResponse::Fetch(mut response) = response else {
        panic!("{response:?}")
    };
    assert_eq!(response.error_code, 0);
    response.responses.remove(0).partitions.remove(0)
}

fn fetch(control: &Running, at: Position) -> PartitionData {
    partition_of(send(control, request(at, 0)))
}

/// Fetches to the end of the log, like a node that does not know the epoch yet.
fn follow(control: &Running, mut at: Position) -> (Position, Bytes) {
    let mut log = Vec::new();
    loop {
        let partition = fetch(control, at);
        if partition.error_code == ErrorCode::FencedLeaderEpoch.code() {
            at.leader_epoch = partition.current_leader.leader_epoch;
            continue;
        }
        assert_eq!(partition.error_code, 0);
        at.high_watermark = partition.high_watermark;
        let records = partition.records.unwrap_or_default();
        if records.is_empty() {
            return (at, Bytes::from(log));
        }
        for (_, header, _) in BatchIter::new(&records) {
            assert_eq!(header.base_offset, at.offset);
            at.offset = header.next_offset();
            at.last_epoch = header.partition_leader_epoch;
        }
        log.extend_from_slice(&records);
    }
}

fn control_records(log: &[u8]) -> Vec<ControlRecord> {
    let mut found = Vec::new();
    for (_, header, batch) in BatchIter::new(log) {
        if header.is_control() {
            let payload = records_of(batch, &header, 1 << 20).unwrap();
            let records = protocol::records::RecordIter::new(&payload);
            let read = |record| ControlRecord::from_record(&record).unwrap().unwrap();
            found.extend(records.map(|record| read(record.unwrap())));
        }
    }
    found
}

/// The ports of the voter in the last record that names the voters.
fn voter_ports(records: &[ControlRecord]) -> Vec<u16> {
    let mut quorum = raft::Quorum::default();
    for record in records {
        apply_control_record(&mut quorum, record).unwrap();
    }
    assert_eq!(quorum.voters.len(), 1);
    let voter = quorum.voters.get(1).unwrap();
    voter
        .endpoints
        .iter()
        .map(|endpoint| endpoint.port)
        .collect()
}

#[test]
fn a_follower_gets_the_bytes_of_the_segment() {
    let directory = tempfile::tempdir().unwrap();
    let (control, _published) = start_with(cluster_options(directory.path(), 9093)).unwrap();
    create(&control, vec![topic("a", 3, 1), topic("b", 1, 1)]);
    let (at, log) = follow(&control, START);
    assert_eq!(at.offset, at.high_watermark);
    let records = control_records(&log);
    assert_matches!(records[0], ControlRecord::LeaderChange { .. });
    assert_eq!(records[1], ControlRecord::KraftVersion { kraft_version: 1 });
    assert_eq!(voter_ports(&records), [9093]);
    control.stop();
    let segment = metadata_files(directory.path(), ".log").remove(0);
    let path = directory.path().join(METADATA_TOPIC.to_owned() + "-0");
    assert_eq!(std::fs::read(path.join(segment)).unwrap(), log);
}

#[test]
fn each_startup_bumps_the_epoch_and_writes_the_voters_only_if_changed() {
    let directory = tempfile::tempdir().unwrap();
    let (mut at, mut epochs) = (START, Vec::new());
    for (port, is_new) in [(9093, true), (9093, false), (9094, true), (9094, false)] {
        let (control, _published) = start_with(cluster_options(directory.path(), port)).unwrap();
        let (reached, log) = follow(&control, at);
        assert!(reached.high_watermark > at.high_watermark);
        let records = control_records(&log);
        assert_eq!(records.len(), if is_new { 3 } else { 1 });
        if is_new {
            assert_eq!(voter_ports(&records), [port]);
        }
        at = reached;
        epochs.push(at.leader_epoch);
        control.stop();
    }
    assert!(
        epochs.is_sorted_by(|left, right| left < right),
        "{epochs:?}"
    );
}

#[test]
fn a_standalone_broker_becomes_the_first_node_of_a_cluster() {
    let directory = tempfile::tempdir().unwrap();
    let (control, _published) = start_with(options(directory.path())).unwrap();
    create(&control, vec![topic("a", 3, 1)]);
    assert_eq!(control_records(&follow(&control, START).1).len(), 1);
    control.stop();
    let (control, _published) = start_with(cluster_options(directory.path(), 9093)).unwrap();
    assert!(control.initial_image().topic("a").is_some());
    assert_eq!(control.initial_image().feature("kraft.version"), 1);
    let records = control_records(&follow(&control, START).1);
    assert_eq!(voter_ports(&records), [9093]);
    control.stop();
}

#[test]
fn a_log_that_names_its_voters_needs_no_formatting_to_find_others() {
    let directory = tempfile::tempdir().unwrap();
    let server = |port| ControllerAddress {
        id: None,
        host: String::from("localhost"),
        port,
    };
    let with_others = |cluster_options: ControlOptions| ControlOptions {
        configured: vec![server(9093), server(9193)],
        ..cluster_options
    };
    let (control, _published) = start_with(options(directory.path())).unwrap();
    control.stop();
    let led_alone = start_with(with_others(cluster_options(directory.path(), 9093)));
    assert!(matches!(
        led_alone,
        Err(ControlError::InitialQuorum(
            InitialQuorumError::HasOwnCluster
        ))
    ));
    let (control, _published) = start_with(cluster_options(directory.path(), 9093)).unwrap();
    control.stop();
    let (control, _published) =
        start_with(with_others(cluster_options(directory.path(), 9093))).unwrap();
    control.stop();
}

#[test]
fn a_fetch_waits_for_new_records_up_to_its_max_wait() {
    let directory = tempfile::tempdir().unwrap();
    let (control, _published) = start_with(cluster_options(directory.path(), 9093)).unwrap();
    let (at, _) = follow(&control, START);
    let idle = partition_of(send(&control, request(at, 50)));
    assert!(idle.records.unwrap_or_default().is_empty());
    let (sender, receiver) = mpsc::channel();
    let reply = move |response| drop(sender.send(response));
    control.submit(request(at, 20_000), Box::new(reply));
    assert!(receiver.recv_timeout(Duration::from_millis(50)).is_err());
    create(&control, vec![topic("a", 1, 1)]);
    let partition = partition_of(receiver.recv_timeout(Duration::from_secs(5)).unwrap());
    assert!(partition.high_watermark > at.high_watermark);
    assert!(!partition.records.unwrap_or_default().is_empty());
    control.stop();
}

#[test]
fn a_new_follower_gets_the_snapshot_and_then_the_log() {
    let directory = tempfile::tempdir().unwrap();
    let mut small = cluster_options(directory.path(), 9093);
    small.snapshot_bytes = 4096;
    let (control, _published) = start_with(small).unwrap();
    for round in 0..60 {
        create(&control, vec![topic(&format!("t{round}"), 3, 1)]);
    }
    let mut at = START;
    at.leader_epoch = fetch(&control, START).current_leader.leader_epoch;
    let id = fetch(&control, at).snapshot_id;
    assert!(id.end_offset > 0);
    let mut snapshot = Vec::new();
    loop {
        let requested = PartitionSnapshot {
            current_leader_epoch: at.leader_epoch,
            snapshot_id: SnapshotId {
                end_offset: id.end_offset,
                epoch: id.epoch,
            },
            position: i64::try_from(snapshot.len()).unwrap(),
            ..Default::default()
        };
        let request = FetchSnapshotRequest {
            max_bytes: 1000,
            topics: vec![TopicSnapshot {
                name: METADATA_TOPIC.to_owned(),
                partitions: vec![requested],
            }],
            ..Default::default()
        };
        let response = send(&control, ControlRequest::FetchSnapshot(request, 1));
        let ControlResponse::FetchSnapshot(response) = response else {
            panic!("{response:?}")
        };
        let partition = &response.topics[0].partitions[0];
        assert_eq!(partition.error_code, 0);
        snapshot.extend_from_slice(&partition.unaligned_records);
        if i64::try_from(snapshot.len()).unwrap() == partition.size {
            break;
        }
    }
    assert_eq!(voter_ports(&control_records(&snapshot)), [9093]);
    let contents = SnapshotContents::decode(&Bytes::from(snapshot)).unwrap();
    assert!(contents.records.len() > 100);
    (at.offset, at.last_epoch) = (id.end_offset, id.epoch);
    let (reached, _) = follow(&control, at);
    assert_eq!(reached.offset, reached.high_watermark);
    control.stop();
}
