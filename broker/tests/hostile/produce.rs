//! Produce request fields other than the batches: acks, timeouts, partitions and topic ids.

use protocol::api_key::ApiKey;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    ApiVersionsRequest, DeleteTopicsRequest, FetchRequest, ListOffsetsPartition,
    ListOffsetsRequest, ListOffsetsTopic, PartitionProduceResponse, ProduceRequest,
};
use protocol::types::Uuid;

use crate::broker::{Broker, CANARY_TOPIC};
use crate::client::Client;
use crate::requests;

fn partitions(client: &mut Client, request: &ProduceRequest) -> Vec<PartitionProduceResponse> {
    client
        .call(9, request)
        .responses
        .remove(0)
        .partition_responses
}

fn one_record() -> Option<bytes::Bytes> {
    Some(requests::batch(&[(Some(b"k"), Some(b"v"))]))
}

#[test]
fn invalid_acks_are_rejected() {
    let broker = Broker::start();
    let mut client = broker.client();
    let before = client.fetch(CANARY_TOPIC, 0).high_watermark;
    for acks in [7, -2, i16::MIN, i16::MAX] {
        let request = requests::produce(CANARY_TOPIC, acks, vec![(0, one_record())]);
        let responses = partitions(&mut client, &request);
        assert_eq!(
            responses[0].error_code,
            ErrorCode::InvalidRequiredAcks.code()
        );
    }
    assert_eq!(
        client.fetch(CANARY_TOPIC, 0).high_watermark,
        before,
        "nothing was appended"
    );
    broker.assert_healthy();
}

#[test]
fn a_request_pipelined_after_a_produce_sees_its_record() {
    let broker = Broker::start();
    let mut client = broker.client();
    let mut end = client.fetch(CANARY_TOPIC, 0).high_watermark;
    let latest = ListOffsetsPartition {
        partition_index: 0,
        current_leader_epoch: -1,
        timestamp: -1,
        ..Default::default()
    };
    let latest = ListOffsetsRequest {
        replica_id: -1,
        topics: vec![ListOffsetsTopic {
            name: CANARY_TOPIC.to_owned(),
            partitions: vec![latest],
        }],
        ..ListOffsetsRequest::default()
    };
    for round in 0..50 {
        for acks in [0, 0, 1, 0] {
            client.send_request(
                9,
                &requests::produce(CANARY_TOPIC, acks, vec![(0, one_record())]),
            );
            end += 1;
        }
        client.send_request(5, &latest);
        client.send_request(12, &requests::fetch(CANARY_TOPIC, end - 1));
        assert_eq!(client.response::<ProduceRequest>(9).responses.len(), 1);
        let offsets = client.response::<ListOffsetsRequest>(5);
        assert_eq!(offsets.topics[0].partitions[0].offset, end, "round {round}");
        let fetched = client.response::<FetchRequest>(12);
        assert_eq!(fetched.responses[0].partitions[0].high_watermark, end);
    }
    broker.assert_healthy();
}

#[test]
fn acks_0_gets_no_response_and_a_failure_closes_the_connection() {
    let broker = Broker::start();
    let mut client = broker.client();
    client.send_request(
        9,
        &requests::produce(CANARY_TOPIC, 0, vec![(0, one_record())]),
    );
    client.send_request(0, &ApiVersionsRequest::default());
    // the first response belongs to the second request
    assert_eq!(client.response::<ApiVersionsRequest>(0).error_code, 0);
    client.send_request(9, &requests::produce("unknown", 0, vec![(0, one_record())]));
    client.assert_closed();
    broker.wait_for_log("connection closed: a produce with acks=0 failed");
    broker.assert_healthy();
}

#[test]
fn any_timeout_value_is_accepted() {
    let broker = Broker::start();
    let mut client = broker.client();
    for timeout_ms in [-1, i32::MIN, 0, i32::MAX] {
        let mut request = requests::produce(CANARY_TOPIC, -1, vec![(0, one_record())]);
        request.timeout_ms = timeout_ms;
        let code = partitions(&mut client, &request)[0].error_code;
        let timed_out = ErrorCode::RequestTimedOut.code();
        assert!(
            code == 0 || code == timed_out,
            "timeout {timeout_ms}: {code}"
        );
    }
    broker.assert_healthy();
}

#[test]
fn partitions_that_do_not_exist_are_unknown() {
    let broker = Broker::start();
    let mut client = broker.client();
    let unknown = [-1, 1, i32::MIN, i32::MAX];
    let batches = unknown.map(|partition| (partition, one_record())).to_vec();
    for response in partitions(&mut client, &requests::produce(CANARY_TOPIC, -1, batches)) {
        assert_eq!(
            response.error_code,
            ErrorCode::UnknownTopicOrPartition.code()
        );
    }
    for name in [
        "absent",
        "",
        ".",
        "..",
        "a/../../etc",
        "a\0b",
        &"x".repeat(250),
    ] {
        let request = requests::produce(name, -1, vec![(0, one_record())]);
        let code = partitions(&mut client, &request)[0].error_code;
        assert_eq!(code, ErrorCode::UnknownTopicOrPartition.code(), "{name:?}");
    }
    for topic_id in [Uuid::ZERO, Uuid::from_u128(5)] {
        let mut request = requests::produce("", -1, vec![(0, one_record())]);
        request.topic_data[0].topic_id = topic_id;
        let response = client
            .call(13, &request)
            .responses
            .remove(0)
            .partition_responses
            .remove(0);
        assert_eq!(response.error_code, ErrorCode::UnknownTopicId.code());
    }
    broker.assert_healthy();
}

#[test]
fn a_partition_named_twice_gets_each_batch_once() {
    let broker = Broker::start();
    broker.create_topic("twice", &[]);
    let mut client = broker.client();
    let batches = vec![(0, one_record()), (0, one_record())];
    let responses = partitions(&mut client, &requests::produce("twice", -1, batches));
    assert_eq!(responses.len(), 2);
    assert_eq!([responses[0].error_code, responses[1].error_code], [0, 0]);
    assert_eq!([responses[0].base_offset, responses[1].base_offset], [0, 1]);
    assert_eq!(
        client.fetch("twice", 0).high_watermark,
        2,
        "no batch is applied twice"
    );
    broker.assert_healthy();
}

#[test]
fn a_records_length_beyond_the_request_closes_the_connection() {
    let broker = Broker::start();
    for length in [1_000, i32::MAX, -2, i32::MIN] {
        let mut client = broker.client();
        let frame = requests::request(ApiKey::Produce, 3, |body| {
            body.nullable_string(None);
            body.i16(-1);
            body.i32(1_000);
            body.i32(1);
            body.string(CANARY_TOPIC);
            body.i32(1);
            body.i32(0);
            body.i32(length);
            body.raw(&[0; 61]);
        });
        client.send_frame(&frame);
        client.assert_closed();
    }
    broker.assert_healthy();
}

#[test]
fn produces_in_flight_during_topic_deletion_succeed_or_get_unknown_topic() {
    let broker = Broker::start();
    let (mut producer, mut admin) = (broker.client(), broker.client());
    for round in 0..10 {
        let name = format!("going-{round}");
        admin.call(7, &requests::create_topic(&name, 1, &[]));
        let request = requests::produce(&name, -1, vec![(0, one_record())]);
        let deletion = DeleteTopicsRequest {
            topic_names: vec![name],
            timeout_ms: 10_000,
            ..Default::default()
        };
        for number in 0..60 {
            if number == 20 {
                admin.send_request(5, &deletion);
            }
            producer.send_request(9, &request);
        }
        for _ in 0..60 {
            let mut response = producer.response::<ProduceRequest>(9);
            let partition = response.responses.remove(0).partition_responses.remove(0);
            let code = ErrorCode::from_code(partition.error_code);
            let expected = [ErrorCode::None, ErrorCode::UnknownTopicOrPartition];
            assert!(
                code.is_some_and(|code| expected.contains(&code)),
                "{code:?}"
            );
        }
        admin.response::<DeleteTopicsRequest>(5);
    }
    broker.assert_healthy();
}
