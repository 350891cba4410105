//! Fetch: sizes, offsets, epochs, sessions, and clients that claim to be followers.

use protocol::error_code::ErrorCode;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic, ReplicaState};
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic, DeleteTopicsRequest,
    FetchRequest, ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use protocol::types::Uuid;

use crate::broker::{Broker, CANARY_TOPIC};
use crate::client::Client;
use crate::requests;

fn fetch_one(client: &mut Client, version: i16, request: &FetchRequest) -> PartitionData {
    let mut response = client.call(version, request);
    assert_eq!(response.error_code, 0, "{response:?}");
    response.responses.remove(0).partitions.remove(0)
}

const WIDE_TOPIC: &str = "wide";
const WIDE_PARTITIONS: i32 = 8;
/// Longer than a client waits for a response, so that a lost wake-up fails the test.
const FOREVER_MS: i32 = 600_000;

fn create_wide_topic(client: &mut Client) {
    let response = client.call(7, &requests::create_topic(WIDE_TOPIC, WIDE_PARTITIONS, &[]));
    assert_eq!(response.topics[0].error_code, 0);
}

fn produce_to(client: &mut Client, partition: i32, bytes: usize) {
    let batch = requests::batch(&[(None, Some(&vec![7; bytes]))]);
    let request = requests::produce(WIDE_TOPIC, -1, vec![(partition, Some(batch))]);
    let response = client.call(9, &request);
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
}

/// A consumer of all partitions of the wide topic.
struct Consumer {
    client: Client,
    /// The next request. It lists every partition, which a session allows.
    request: FetchRequest,
}

impl Consumer {
    /// Makes the first fetch, which creates a session if `session_epoch` is 0.
    fn start(broker: &Broker, session_epoch: i32) -> Self {
        let mut request = requests::fetch(WIDE_TOPIC, 0);
        request.session_epoch = session_epoch;
        let partitions = (0..WIDE_PARTITIONS).map(requests::fetch_partition);
        request.topics[0].partitions = partitions.collect();
        let client = broker.client();
        let mut consumer = Self { client, request };
        assert_eq!(consumer.fetch(0).len(), consumer.partitions().len());
        consumer
    }

    fn partitions(&mut self) -> &mut [FetchPartition] {
        &mut self.request.topics[0].partitions
    }

    fn advance(&mut self, partition: i32) {
        self.partitions()[usize::try_from(partition).unwrap()].fetch_offset += 1;
    }

    fn send(&mut self, max_wait_ms: i32) {
        self.request.max_wait_ms = max_wait_ms;
        self.client.send_request(12, &self.request);
    }

    fn receive(&mut self) -> Vec<PartitionData> {
        let response = self.client.response::<FetchRequest>(12);
        assert_eq!(response.error_code, 0);
        if response.session_id != 0 {
            self.request.session_id = response.session_id;
            self.request.session_epoch += 1;
        }
        let topics = response.responses.into_iter();
        topics.flat_map(|topic| topic.partitions).collect()
    }

    fn fetch(&mut self, max_wait_ms: i32) -> Vec<PartitionData> {
        self.send(max_wait_ms);
        self.receive()
    }
}

fn with_records(partitions: &[PartitionData]) -> Vec<i32> {
    let has_records = |one: &&PartitionData| one.records.iter().any(|bytes| !bytes.is_empty());
    let found = partitions.iter().filter(has_records);
    found.map(|one| one.partition_index).collect()
}

#[test]
fn every_record_wakes_a_waiting_fetch_and_can_be_fetched_again() {
    let broker = Broker::start();
    let mut producer = broker.client();
    create_wide_topic(&mut producer);
    let mut consumers = [0, -1].map(|session_epoch| Consumer::start(&broker, session_epoch));
    for (round, partition) in (0..WIDE_PARTITIONS).cycle().take(40).enumerate() {
        for consumer in &mut consumers {
            consumer.send(FOREVER_MS);
        }
        produce_to(&mut producer, partition, 10);
        for (consumer, listed) in consumers.iter_mut().zip([1, 8]) {
            let response = consumer.receive();
            assert_eq!(with_records(&response), [partition]);
            assert_eq!(response.len(), listed);
            if round % 3 == 0 {
                assert_eq!(with_records(&consumer.fetch(FOREVER_MS)), [partition]);
            }
            consumer.advance(partition);
        }
    }
    broker.assert_healthy();
}

#[test]
fn a_fetch_that_does_not_wait_sees_every_acknowledged_record() {
    let broker = Broker::start();
    let mut producer = broker.client();
    create_wide_topic(&mut producer);
    let mut consumers = [0, -1].map(|session_epoch| Consumer::start(&broker, session_epoch));
    for partition in (0..WIDE_PARTITIONS).cycle().take(80) {
        produce_to(&mut producer, partition, 10);
        for consumer in &mut consumers {
            assert_eq!(with_records(&consumer.fetch(0)), [partition]);
            consumer.advance(partition);
        }
    }
    broker.assert_healthy();
}

#[test]
fn min_bytes_adds_up_over_partitions_and_max_bytes_rotates_them() {
    let broker = Broker::start();
    let mut producer = broker.client();
    create_wide_topic(&mut producer);
    let mut consumer = Consumer::start(&broker, 0);
    consumer.request.min_bytes = 3_000;
    consumer.send(FOREVER_MS);
    for partition in 0..3 {
        produce_to(&mut producer, partition, 1_000);
    }
    assert_eq!(with_records(&consumer.receive()), [0, 1, 2]);
    consumer.request.min_bytes = 1;
    consumer.request.max_bytes = 1;
    for partition in [0, 1, 2, 0] {
        assert_eq!(with_records(&consumer.fetch(FOREVER_MS)), [partition]);
    }
    broker.assert_healthy();
}

#[test]
fn a_session_follows_the_creation_and_deletion_of_records_and_topics() {
    let broker = Broker::start();
    let mut admin = broker.client();
    let mut consumer = Consumer::start(&broker, 0);
    let unknown = ErrorCode::UnknownTopicOrPartition.code();
    assert_eq!(consumer.fetch(FOREVER_MS)[0].error_code, unknown);
    create_wide_topic(&mut admin);
    for partition in 0..2 {
        produce_to(&mut admin, partition, 10);
    }
    assert_eq!(with_records(&consumer.fetch(0)), [0, 1]);
    consumer.advance(0);
    consumer.advance(1);
    assert_eq!(consumer.fetch(0).len(), 0);
    let partition = |partition_index| DeleteRecordsPartition {
        partition_index,
        offset: 1,
    };
    let deletion = DeleteRecordsRequest {
        topics: vec![DeleteRecordsTopic {
            name: WIDE_TOPIC.to_owned(),
            partitions: vec![partition(0), partition(1)],
        }],
        timeout_ms: 10_000,
    };
    admin.call(2, &deletion);
    let response = consumer.fetch(0);
    let starts: Vec<i64> = response.iter().map(|one| one.log_start_offset).collect();
    assert_eq!(starts, [1, 1]);
    consumer.send(FOREVER_MS);
    let deletion = DeleteTopicsRequest {
        topic_names: vec![WIDE_TOPIC.to_owned()],
        timeout_ms: 10_000,
        ..DeleteTopicsRequest::default()
    };
    admin.call(5, &deletion);
    assert_eq!(consumer.receive()[0].error_code, unknown);
    broker.assert_healthy();
}

#[test]
fn a_session_continues_on_another_connection_while_a_fetch_waits() {
    let broker = Broker::start_with(&["millrace.shards=1"]);
    let mut other = broker.client();
    create_wide_topic(&mut other);
    let mut consumer = Consumer::start(&broker, 0);
    consumer.send(FOREVER_MS);
    let mut next = consumer.request.clone();
    next.session_epoch += 1;
    next.max_wait_ms = 0;
    // The epoch is valid once the broker has read the first fetch.
    let too_early = ErrorCode::InvalidFetchSessionEpoch.code();
    let mut codes = (0..10_000).map(|_| other.call(12, &next).error_code);
    assert_eq!(codes.find(|code| *code != too_early), Some(0));
    assert_eq!(consumer.receive().len(), 0);
    broker.assert_healthy();
}

#[test]
fn any_size_limit_is_accepted_except_negative_partition_max_bytes() {
    let broker = Broker::start();
    let mut client = broker.client();
    for bytes in [-1, 0, 1, i32::MIN, i32::MAX] {
        let mut request = requests::fetch(CANARY_TOPIC, 0);
        request.max_bytes = bytes;
        assert_eq!(fetch_one(&mut client, 12, &request).error_code, 0);
        request.max_bytes = 1 << 20;
        request.min_bytes = bytes;
        assert_eq!(
            fetch_one(&mut client, 12, &request).error_code,
            0,
            "without waiting"
        );
        request.min_bytes = 1;
        request.max_wait_ms = bytes;
        assert_eq!(fetch_one(&mut client, 12, &request).error_code, 0);
        request.topics[0].partitions[0].partition_max_bytes = bytes;
        let rejected = ErrorCode::UnknownServerError.code();
        let expected = if bytes < 0 { rejected } else { 0 };
        assert_eq!(fetch_one(&mut client, 12, &request).error_code, expected);
    }
    broker.assert_healthy();
}

#[test]
fn unknown_offsets_and_partitions_return_errors() {
    let broker = Broker::start();
    let mut client = broker.client();
    for offset in [-1, i64::MIN, i64::MAX, 1_000_000] {
        let response = client.fetch(CANARY_TOPIC, offset);
        assert_eq!(
            response.error_code,
            ErrorCode::OffsetOutOfRange.code(),
            "{offset}"
        );
    }
    for partition in [-1, 1, i32::MIN, i32::MAX] {
        let mut request = requests::fetch(CANARY_TOPIC, 0);
        request.topics[0].partitions[0].partition = partition;
        let code = fetch_one(&mut client, 12, &request).error_code;
        assert_eq!(
            code,
            ErrorCode::UnknownTopicOrPartition.code(),
            "{partition}"
        );
    }
    for name in ["absent", "", "..", "a/../../etc"] {
        let code = client.fetch(name, 0).error_code;
        assert_eq!(code, ErrorCode::UnknownTopicOrPartition.code(), "{name:?}");
    }
    for topic_id in [Uuid::ZERO, Uuid::from_u128(5)] {
        let mut request = requests::fetch("", 0);
        request.topics[0].topic_id = topic_id;
        let code = fetch_one(&mut client, 13, &request).error_code;
        assert_eq!(code, ErrorCode::UnknownTopicId.code());
    }
    broker.assert_healthy();
}

#[test]
fn leader_epochs_are_compared() {
    let broker = Broker::start();
    let mut client = broker.client();
    let codes = [
        (-1, ErrorCode::None),
        (0, ErrorCode::None),
        (-2, ErrorCode::FencedLeaderEpoch),
        (1, ErrorCode::UnknownLeaderEpoch),
        (i32::MAX, ErrorCode::UnknownLeaderEpoch),
    ];
    for (epoch, code) in codes {
        let mut request = requests::fetch(CANARY_TOPIC, 0);
        request.topics[0].partitions[0].current_leader_epoch = epoch;
        assert_eq!(
            fetch_one(&mut client, 12, &request).error_code,
            code.code(),
            "{epoch}"
        );
    }
    broker.assert_healthy();
}

#[test]
fn unknown_sessions_and_wrong_session_epochs_return_errors() {
    let broker = Broker::start();
    let mut client = broker.client();
    let mut request = requests::fetch(CANARY_TOPIC, 0);
    request.session_epoch = 0;
    let session_id = client.call(12, &request).session_id;
    assert_ne!(session_id, 0);
    let unknown = ErrorCode::FetchSessionIdNotFound;
    let wrong_epoch = ErrorCode::InvalidFetchSessionEpoch;
    let attempts = [
        (session_id, 7, wrong_epoch),
        (session_id, i32::MAX, wrong_epoch),
        (session_id, i32::MIN, wrong_epoch),
        (i32::MAX, 1, unknown),
        (-1, 1, unknown),
        (i32::MIN, i32::MIN, unknown),
    ];
    for (session_id, session_epoch, code) in attempts {
        request.session_id = session_id;
        request.session_epoch = session_epoch;
        let response = client.call(12, &request);
        assert_eq!(
            response.error_code,
            code.code(),
            "{session_id} {session_epoch}"
        );
        assert!(response.responses.is_empty());
    }
    broker.assert_healthy();
}

#[test]
fn a_client_cannot_fetch_as_a_follower() {
    let broker = Broker::start();
    let mut client = broker.client();
    for replica_id in [0, 1, 2, i32::MAX] {
        let mut request = requests::fetch(CANARY_TOPIC, 0);
        request.replica_id = replica_id;
        request.replica_state = ReplicaState {
            replica_id,
            replica_epoch: 1,
        };
        for version in [4, 12, 15, 17] {
            let response = client.call(version, &request);
            let codes: Vec<i16> = response
                .responses
                .iter()
                .flat_map(|topic| &topic.partitions)
                .map(|partition| partition.error_code)
                .chain([response.error_code])
                .filter(|code| *code != 0)
                .collect();
            let expected = match version {
                ..=12 => ErrorCode::NotLeaderOrFollower.code(), // it has no leader epoch
                _ => ErrorCode::UnknownTopicId.code(),          // the request has names
            };
            assert!(
                !codes.is_empty(),
                "version {version} replica {replica_id}: {response:?}"
            );
            assert!(
                codes.iter().all(|code| *code == expected),
                "version {version}: {codes:?}"
            );
        }
    }
    broker.assert_healthy();
}

#[test]
fn duplicate_partitions_stay_within_max_bytes() {
    let broker = Broker::start();
    let value = vec![7; 100_000];
    let offset = broker
        .client()
        .produce(CANARY_TOPIC, requests::batch(&[(None, Some(&value))]))
        .base_offset;
    let mut client = broker.client();
    let mut request = requests::fetch(CANARY_TOPIC, offset);
    request.max_bytes = 150_000;
    request.topics[0].partitions = vec![request.topics[0].partitions[0].clone(); 5_000];
    for session_epoch in [-1, 0] {
        request.session_epoch = session_epoch;
        let response = client.call(12, &request);
        let partitions = &response.responses[0].partitions;
        let bytes: usize = partitions
            .iter()
            .map(|one| one.records.as_ref().map_or(0, bytes::Bytes::len))
            .sum();
        assert!((100_000..=150_000).contains(&bytes), "{bytes}");
    }
    broker.assert_healthy();
}

#[test]
fn unknown_forgotten_topics_are_ignored() {
    let broker = Broker::start();
    let mut client = broker.client();
    let mut request = requests::fetch(CANARY_TOPIC, 0);
    request.session_epoch = 0;
    request.session_id = client.call(12, &request).session_id;
    request.session_epoch = 1;
    request.topics = vec![FetchTopic {
        topic: "absent".to_owned(),
        ..FetchTopic::default()
    }];
    request.forgotten_topics_data = vec![protocol::messages::fetch_request::ForgottenTopic {
        topic: "never".to_owned(),
        partitions: vec![-1, 0, i32::MAX],
        ..Default::default()
    }];
    assert_eq!(client.call(12, &request).error_code, 0);
    broker.assert_healthy();
}

#[test]
fn list_offsets_handles_extreme_timestamps_and_partitions() {
    let broker = Broker::start();
    let mut client = broker.client();
    for (partition_index, timestamp) in [
        (0, i64::MIN),
        (0, -100),
        (0, i64::MAX),
        (-1, -1),
        (i32::MAX, -2),
        (0, 0),
    ] {
        let partition = ListOffsetsPartition {
            partition_index,
            timestamp,
            current_leader_epoch: -1,
            ..Default::default()
        };
        let topic = ListOffsetsTopic {
            name: CANARY_TOPIC.to_owned(),
            partitions: vec![partition],
        };
        let request = ListOffsetsRequest {
            replica_id: -1,
            topics: vec![topic],
            ..Default::default()
        };
        let response = client
            .call(11, &request)
            .topics
            .remove(0)
            .partitions
            .remove(0);
        if partition_index != 0 {
            assert_eq!(
                response.error_code,
                ErrorCode::UnknownTopicOrPartition.code()
            );
        }
    }
    broker.assert_healthy();
}

/// The first read comes from memory or bypasses the page cache; later reads are served by `sendfile`.
#[test]
fn old_records_are_the_same_each_time_they_are_read() {
    let broker = Broker::start_with(&["millrace.tail.bytes=1048576"]);
    broker.create_topic("old", &[("segment.bytes", "1048576")]);
    let mut client = broker.client();
    let mut sent = Vec::new();
    for fill in 0..160 {
        let batch = requests::batch(&[(None, Some(&vec![fill; 100_000]))]);
        assert_eq!(client.produce("old", batch.clone()).error_code, 0);
        sent.push(batch);
    }
    for _ in 0..3 {
        let mut offset = 0;
        while let Some(expected) = sent.get(offset..).filter(|left| !left.is_empty()) {
            let fetched = client.fetch("old", i64::try_from(offset).unwrap());
            let records = fetched.records.unwrap();
            assert!(!records.is_empty(), "nothing at {offset}");
            for (found, batch) in records.chunks(expected[0].len()).zip(expected) {
                // the fields that the broker rewrites precede the CRC
                assert!(found[17..] == batch[17..], "not what was sent at {offset}");
                offset += 1;
            }
        }
    }
    broker.assert_healthy();
}
