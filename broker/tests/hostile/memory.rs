//! Memory amplification: the memory that a request may use is bounded by its size.

use bytes::Bytes;
use protocol::api_key::ApiKey;
use protocol::error_code::ErrorCode;
use protocol::messages::fetch_request::FetchTopic;
use protocol::messages::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic, ProduceRequest,
    ProduceResponse,
};
use protocol::records::{BatchOptions, TimestampType};

use crate::broker::{Broker, CANARY_TOPIC};
use crate::client::Reply;
use crate::requests;

/// The limit on the growth of peak memory during one attack.
const COST_BYTES_MAX: u64 = 224 << 20;

/// Runs `attack` and asserts that peak memory grows by less than the limit.
pub(crate) fn assert_bounded_memory(broker: &Broker, attack: impl FnOnce()) {
    let before = broker.peak_memory();
    attack();
    let cost = broker.peak_memory().saturating_sub(before);
    assert!(cost < COST_BYTES_MAX, "{} MiB", cost >> 20);
    broker.assert_serves();
}

#[test]
fn a_long_topic_name_is_not_multiplied_by_its_partitions() {
    let broker = Broker::start();
    let mut request = requests::fetch(&"n".repeat(32_000), 0);
    request.topics[0].partitions = (0..60_000).map(requests::fetch_partition).collect();
    for session_epoch in [-1, 0] {
        request.session_epoch = session_epoch;
        assert_bounded_memory(&broker, || {
            let response = broker.client().call(12, &request);
            let unknown = ErrorCode::UnknownTopicOrPartition.code();
            assert_eq!(response.responses[0].partitions.len(), 60_000);
            assert_eq!(response.responses[0].partitions[0].error_code, unknown);
        });
    }
}

#[test]
fn record_errors_in_a_response_are_bounded() {
    let broker = Broker::start();
    let options = BatchOptions {
        timestamp_type: TimestampType::LogAppendTime,
        ..BatchOptions::default()
    };
    let records = vec![(None, None); 1_024];
    let batch = requests::batch_with(options, &records);
    let partitions: Vec<(i32, Option<Bytes>)> = vec![(0, Some(batch)); 2_000];
    assert_bounded_memory(&broker, || {
        let mut client = broker.client();
        client.send_request(9, &requests::produce(CANARY_TOPIC, -1, partitions));
        let response: ProduceResponse = client.response::<ProduceRequest>(9);
        let responses = &response.responses[0].partition_responses;
        let code = ErrorCode::InvalidTimestamp.code();
        assert!(responses.iter().all(|response| response.error_code == code));
        assert_eq!(responses[0].record_errors.len(), 1_024);
        let reported: usize = responses
            .iter()
            .map(|response| response.record_errors.len())
            .sum();
        assert!(reported < 10_000, "{reported}");
    });
}

#[test]
fn sessions_hold_a_bounded_number_of_partitions() {
    let broker = Broker::start();
    let mut request = requests::fetch("absent", 0);
    request.session_epoch = 0;
    request.topics[0].partitions = (0..20_000).map(requests::fetch_partition).collect();
    let mut client = broker.client();
    let mut opened = 0;
    assert_bounded_memory(&broker, || {
        for _ in 0..60 {
            let response = client.call(12, &request);
            assert_eq!(response.error_code, 0);
            assert_eq!(response.responses[0].partitions.len(), 20_000);
            opened += usize::from(response.session_id != 0);
        }
    });
    assert!(
        (1..60).contains(&opened),
        "{opened} sessions of 20,000 partitions"
    );
}

#[test]
fn fetch_session_growth_is_bounded() {
    let broker = Broker::start();
    let mut client = broker.client();
    let mut request = requests::fetch("first", 0);
    request.session_epoch = 0;
    request.session_id = client.call(12, &request).session_id;
    let mut rejected = false;
    assert_bounded_memory(&broker, || {
        for round in 1..60 {
            request.session_epoch = round;
            request.topics = vec![FetchTopic {
                topic: format!("{round}"),
                partitions: (0..20_000).map(requests::fetch_partition).collect(),
                ..FetchTopic::default()
            }];
            let code = client.call(12, &request).error_code;
            if code == ErrorCode::FetchSessionIdNotFound.code() {
                rejected = true;
                break;
            }
            assert_eq!(code, 0);
        }
    });
    assert!(rejected, "the session accepted every partition");
}

#[test]
fn a_request_above_four_mebibytes_is_served() {
    const PARTITIONS: i32 = 100_000;
    let broker = Broker::start();
    let note = Some("n".repeat(100));
    let partition = |partition_index| OffsetCommitRequestPartition {
        partition_index,
        committed_offset: 7,
        committed_leader_epoch: -1,
        committed_metadata: note.clone(),
        ..Default::default()
    };
    let commit = OffsetCommitRequest {
        group_id: "many".to_owned(),
        generation_id_or_member_epoch: -1,
        topics: vec![OffsetCommitRequestTopic {
            name: CANARY_TOPIC.to_owned(),
            partitions: (0..PARTITIONS).map(partition).collect(),
            ..OffsetCommitRequestTopic::default()
        }],
        ..OffsetCommitRequest::default()
    };
    let mut client = broker.client();
    let response = client.call(8, &commit);
    assert_eq!(response.topics[0].partitions.len(), 100_000);
    broker.assert_healthy_within(512 << 20);
}

#[test]
fn a_metadata_request_for_very_many_topics_is_bounded() {
    let broker = Broker::start_with(&["auto.create.topics.enable=false"]);
    let frame = |topics: u32| {
        requests::request(ApiKey::Metadata, 1, |body| {
            body.u32(topics);
            for number in 0..topics {
                body.string(&format!("{number:06x}"));
            }
        })
    };
    let mut client = broker.client();
    for topics in [100_000, 530_000] {
        client.send_frame(&frame(topics));
        let Reply::Frame(_) = client.reply() else {
            panic!("{topics} topics get a response")
        };
    }
    broker.assert_healthy_within(1 << 30);
}

#[test]
fn a_request_that_decodes_to_too_much_memory_is_rejected() {
    let broker = Broker::start();
    let frame = requests::request(ApiKey::OffsetCommit, 2, |body| {
        body.string("group");
        body.i32(-1);
        body.string("");
        body.i64(-1);
        body.i32(1_000_000);
        for _ in 0..1_000_000 {
            body.string("");
            body.i32(3); // each partition is many times larger than its bytes
            for partition in 0..3 {
                body.i32(partition);
                body.i64(0);
                body.string("");
            }
        }
    });
    let mut client = broker.client();
    client.send_frame(&frame);
    client.assert_closed();
    broker.wait_for_log("take more memory than a request may");
    broker.assert_healthy_within(512 << 20);
}

#[test]
fn declared_bodies_use_no_memory_until_they_arrive() {
    let broker = Broker::start();
    let announcing: Vec<_> = (0..100)
        .map(|_| {
            let mut client = broker.client();
            client.send(&104_857_600_i32.to_be_bytes());
            client.send(&[0, 0, 0, 9, 0, 0, 0, 1]);
            client
        })
        .collect();
    let before = broker.peak_memory();
    for _ in 0..10 {
        broker.assert_serves();
    }
    let value = vec![7; 900_000];
    let response = broker
        .client()
        .produce(CANARY_TOPIC, requests::batch(&[(None, Some(&value))]));
    assert_eq!(response.error_code, 0, "a large request is served, too");
    let cost = broker.peak_memory() - before;
    assert!(
        cost < 256 << 20,
        "{} MiB, more than millrace.request.memory.bytes",
        cost >> 20
    );
    drop(announcing);
    broker.assert_healthy_within(320 << 20);
}

#[test]
fn partial_large_requests_do_not_starve_small_ones() {
    let broker = Broker::start_with(&["millrace.request.memory.bytes=134217728"]);
    let start = [
        &104_857_600_i32.to_be_bytes()[..],
        requests::header(0, 9).as_slice(),
    ]
    .concat();
    let part = vec![0; 14 << 20];
    let stalled: Vec<_> = (0..10)
        .map(|_| {
            let mut client = broker.client();
            client.send(&start);
            client.flood(&part, std::time::Duration::from_millis(100));
            client
        })
        .collect();
    for _ in 0..10 {
        broker.assert_serves();
    }
    drop(stalled);
    broker.assert_healthy_within(320 << 20);
}
