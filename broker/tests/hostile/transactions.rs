//! Transactional requests with wrong producer ids, epochs, timeouts and group members.

use protocol::error_code::ErrorCode;
use protocol::messages::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic, EndTxnRequest, FindCoordinatorRequest,
    InitProducerIdRequest, InitProducerIdResponse, TxnOffsetCommitRequest,
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};

use crate::broker::{Broker, CANARY_TOPIC, eventually};
use crate::client::Client;
use crate::groups::{broker_with, join_as_only_member};

/// A version of each API that can return `PRODUCER_FENCED`.
const INIT: i16 = 4;
const ADD: i16 = 3;
const END: i16 = 3;
/// The version that adds its group to the transaction implicitly.
const COMMIT: i16 = 5;

fn initialize(id: &str, timeout_ms: i32) -> InitProducerIdRequest {
    InitProducerIdRequest {
        transactional_id: Some(id.to_owned()),
        transaction_timeout_ms: timeout_ms,
        producer_id: -1,
        producer_epoch: -1,
        ..Default::default()
    }
}

/// A broker, and a producer with a transactional id at its second epoch.
fn broker_and_producer() -> (Broker, InitProducerIdResponse) {
    let broker = Broker::start_with(&[
        "transaction.state.log.num.partitions=1",
        "offsets.topic.num.partitions=1",
    ]);
    let producer = producer(&broker);
    (broker, producer)
}

fn producer(broker: &Broker) -> InitProducerIdResponse {
    let find = FindCoordinatorRequest {
        key_type: 1,
        coordinator_keys: vec!["transaction".to_owned()],
        ..Default::default()
    };
    let mut producer = InitProducerIdResponse::default();
    eventually("the producer is initialized", || {
        broker.client().call(4, &find);
        producer = broker
            .client()
            .call(INIT, &initialize("transaction", 60_000));
        producer.error_code == 0 && producer.producer_epoch > 0
    });
    producer
}

fn add(id: &str, producer_id: i64, epoch: i16) -> AddPartitionsToTxnRequest {
    AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: id.to_owned(),
        v3_and_below_producer_id: producer_id,
        v3_and_below_producer_epoch: epoch,
        v3_and_below_topics: vec![AddPartitionsToTxnTopic {
            name: CANARY_TOPIC.to_owned(),
            partitions: vec![0],
        }],
        ..Default::default()
    }
}

fn add_partitions_error(
    client: &mut Client,
    request: &AddPartitionsToTxnRequest,
) -> Option<ErrorCode> {
    let response = client.call(ADD, request);
    let topic = &response.results_by_topic_v3_and_below[0];
    let partition = &topic.results_by_partition[0];
    ErrorCode::from_code(partition.partition_error_code)
}

#[test]
fn a_wrong_producer_id_or_epoch_is_rejected() {
    let (broker, producer) = broker_and_producer();
    let (id, epoch) = (producer.producer_id, producer.producer_epoch);
    let mut client = broker.client();
    for (name, id, epoch, error) in [
        ("transaction", id, epoch - 1, ErrorCode::ProducerFenced),
        ("transaction", id, epoch + 1, ErrorCode::ProducerFenced),
        ("transaction", id, i16::MIN, ErrorCode::ProducerFenced),
        (
            "transaction",
            id + 1,
            epoch,
            ErrorCode::InvalidProducerIdMapping,
        ),
        (
            "transaction",
            i64::MIN,
            0,
            ErrorCode::InvalidProducerIdMapping,
        ),
        ("unknown", id, epoch, ErrorCode::InvalidProducerIdMapping),
        ("", id, epoch, ErrorCode::InvalidRequest),
    ] {
        let case = (name, id, epoch);
        assert_eq!(
            add_partitions_error(&mut client, &add(name, id, epoch)),
            Some(error),
            "{case:?}"
        );
        let request = EndTxnRequest {
            transactional_id: name.to_owned(),
            producer_id: id,
            producer_epoch: epoch,
            committed: true,
        };
        let ended = client.call(END, &request);
        assert_eq!(
            ErrorCode::from_code(ended.error_code),
            Some(error),
            "{case:?}"
        );
    }
    assert_eq!(
        add_partitions_error(&mut client, &add("transaction", id, epoch)),
        Some(ErrorCode::None)
    );
    broker.assert_healthy();
}

#[test]
fn invalid_transaction_timeouts_are_rejected() {
    let (broker, _) = broker_and_producer();
    for timeout_ms in [0, -1, i32::MIN, i32::MAX] {
        let response = broker
            .client()
            .call(INIT, &initialize("transaction", timeout_ms));
        let error = ErrorCode::from_code(response.error_code);
        assert_eq!(
            error,
            Some(ErrorCode::InvalidTransactionTimeout),
            "{timeout_ms}"
        );
    }
    broker.assert_healthy();
}

#[test]
fn txn_offset_commit_validates_member_and_generation() {
    let broker = broker_with(&["transaction.state.log.num.partitions=1"]);
    let producer = producer(&broker);
    let mut client = broker.client();
    let member = join_as_only_member(&mut client, "group");
    for (group, member, generation, error) in [
        ("group", member.as_str(), 0, ErrorCode::IllegalGeneration),
        ("group", &member, i32::MAX, ErrorCode::IllegalGeneration),
        ("group", "nobody", 1, ErrorCode::UnknownMemberId),
        ("group", "nobody", -1, ErrorCode::UnknownMemberId),
        ("group", "", 1, ErrorCode::UnknownMemberId),
        ("nowhere", &member, 1, ErrorCode::IllegalGeneration),
        ("", &member, 1, ErrorCode::InvalidGroupId),
        ("group", &member, 1, ErrorCode::None),
    ] {
        let request = TxnOffsetCommitRequest {
            transactional_id: "transaction".to_owned(),
            group_id: group.to_owned(),
            producer_id: producer.producer_id,
            producer_epoch: producer.producer_epoch,
            generation_id: generation,
            member_id: member.to_owned(),
            topics: vec![TxnOffsetCommitRequestTopic {
                name: CANARY_TOPIC.to_owned(),
                partitions: vec![TxnOffsetCommitRequestPartition::default()],
                ..Default::default()
            }],
            ..Default::default()
        };
        let committed = client.call(COMMIT, &request);
        let code = committed.topics[0].partitions[0].error_code;
        let case = (group, member, generation);
        assert_eq!(ErrorCode::from_code(code), Some(error), "{case:?}");
    }
    broker.assert_healthy();
}

#[test]
fn transactional_ids_are_bounded() {
    let broker = Broker::start_with(&[
        "transaction.state.log.num.partitions=1",
        "millrace.transactional.ids.per.coordinator.max=2",
    ]);
    producer(&broker);
    for (id, error) in [
        ("second", ErrorCode::None),
        ("third", ErrorCode::PolicyViolation),
        ("transaction", ErrorCode::None),
    ] {
        let response = broker.client().call(INIT, &initialize(id, 60_000));
        assert_eq!(
            ErrorCode::from_code(response.error_code),
            Some(error),
            "{id}"
        );
    }
    broker.assert_healthy();
}
