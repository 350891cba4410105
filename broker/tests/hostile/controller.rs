//! Invalid requests on the controller listener.

use std::net::SocketAddr;

use bytes::Bytes;
use protocol::api_key::ApiKey;
use protocol::codec::{Message as _, Request, Writer};
use protocol::error_code::ErrorCode;
use protocol::messages::data::DefaultPrincipalData;
use protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::{
    AllocateProducerIdsRequest, AlterPartitionRequest, BrokerHeartbeatRequest,
    BrokerRegistrationRequest, DescribeQuorumRequest, EnvelopeRequest, FetchRequest,
    FetchSnapshotRequest,
};
use protocol::types::Uuid;

use crate::broker::Broker;
use crate::client::Client;
use crate::requests;

const LISTENERS: [&str; 3] = [
    "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0",
    "controller.listener.names=CONTROLLER",
    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
];

/// Starts a broker; also returns the address of its controller listener.
fn start() -> (Broker, SocketAddr) {
    let broker = Broker::start_with(&LISTENERS);
    let request = DescribeQuorumRequest {
        topics: vec![TopicData {
            topic_name: String::from("__cluster_metadata"),
            partitions: vec![PartitionData { partition_index: 0 }],
        }],
    };
    let quorum = broker.client().call(2, &request);
    let port = quorum.nodes[0].listeners[0].port;
    (broker, SocketAddr::from(([127, 0, 0, 1], port)))
}

fn metadata_fetch() -> FetchRequest {
    FetchRequest {
        max_wait_ms: 0,
        topics: vec![FetchTopic {
            topic_id: Uuid::from_u128(1),
            partitions: vec![FetchPartition {
                current_leader_epoch: 0,
                last_fetched_epoch: 0,
                ..Default::default()
            }],
            ..Default::default()
        }],
        ..Default::default()
    }
}

/// Wraps a request in an Envelope, as a forwarding broker does.
fn envelope(request_data: Bytes) -> EnvelopeRequest {
    let principal = DefaultPrincipalData {
        r#type: String::from("User"),
        name: String::from("ANONYMOUS"),
        token_authenticated: false,
    };
    let mut writer = Writer::new();
    writer.i16(0);
    principal.encode(&mut writer, 0);
    EnvelopeRequest {
        request_data,
        request_principal: Some(writer.freeze()),
        client_host_address: Bytes::from_static(&[127, 0, 0, 1]),
    }
}

fn unframed<R: Request>(version: i16, request: &R) -> Bytes {
    Bytes::from(requests::encoded(7, version, request)).slice(4..)
}

#[test]
fn garbage_closes_one_connection() {
    let (broker, controller) = start();
    for key in ApiKey::ALL {
        let mut client = Client::connect(controller);
        let mut frame = requests::header(key.code(), key.versions().max);
        frame.raw(&[0xff; 64]);
        client.send_frame(frame.as_slice());
        if *key != ApiKey::ApiVersions {
            client.assert_closed();
        }
    }
    broker.assert_healthy();
}

#[test]
fn client_requests_close_the_connection() {
    let (broker, controller) = start();
    for key in [ApiKey::Produce, ApiKey::Metadata, ApiKey::JoinGroup] {
        let mut client = Client::connect(controller);
        let mut frame = requests::header(key.code(), key.versions().max);
        frame.raw(&[0; 32]);
        client.send_frame(frame.as_slice());
        client.assert_closed();
    }
    broker.assert_healthy();
}

#[test]
fn a_wrong_cluster_id_or_epoch_is_rejected() {
    let (broker, controller) = start();
    let mut client = Client::connect(controller);
    let mut fetch = metadata_fetch();
    let behind = client.call(18, &fetch);
    let partition = &behind.responses[0].partitions[0];
    assert_eq!(partition.error_code, ErrorCode::FencedLeaderEpoch.code());
    assert_eq!(behind.node_endpoints[0].port, i32::from(controller.port()));
    fetch.topics[0].partitions[0].current_leader_epoch = i32::MAX;
    let ahead = client.call(18, &fetch);
    let code = ahead.responses[0].partitions[0].error_code;
    assert_eq!(code, ErrorCode::UnknownLeaderEpoch.code());
    fetch.cluster_id = Some(String::from("another"));
    let foreign = client.call(18, &fetch).error_code;
    assert_eq!(foreign, ErrorCode::InconsistentClusterId.code());
    let empty = client.call(18, &FetchRequest::default()).error_code;
    assert_eq!(empty, ErrorCode::InvalidRequest.code());
    let empty = client.call(1, &FetchSnapshotRequest::default()).error_code;
    assert_eq!(empty, ErrorCode::InvalidRequest.code());
    let registration = BrokerRegistrationRequest {
        broker_id: 5,
        cluster_id: String::from("another"),
        ..Default::default()
    };
    let code = client.call(4, &registration).error_code;
    assert_eq!(code, ErrorCode::InconsistentClusterId.code());
    broker.assert_healthy();
}

#[test]
fn brokers_that_are_not_registered_change_nothing() {
    let (broker, controller) = start();
    let mut client = Client::connect(controller);
    for (broker_id, broker_epoch) in [(5, 0), (-1, -1), (i32::MAX, i64::MAX), (1, 0)] {
        let heartbeat = BrokerHeartbeatRequest {
            broker_id,
            broker_epoch,
            want_fence: true,
            want_shut_down: true,
            ..Default::default()
        };
        assert_ne!(client.call(2, &heartbeat).error_code, 0);
        let allocate = AllocateProducerIdsRequest {
            broker_id,
            broker_epoch,
        };
        assert_ne!(client.call(0, &allocate).error_code, 0);
        let alter = AlterPartitionRequest {
            broker_id,
            broker_epoch,
            ..Default::default()
        };
        assert_ne!(client.call(3, &alter).error_code, 0);
    }
    broker.assert_healthy();
}

#[test]
fn an_envelope_carries_a_clients_request_and_nothing_else() {
    let (broker, controller) = start();
    let mut client = Client::connect(controller);
    let create = requests::create_topic("from-afar", 1, &[]);
    let created = client.call(0, &envelope(unframed(7, &create)));
    assert_eq!(created.error_code, 0);
    assert_eq!(created.response_data.unwrap()[..4], 7_i32.to_be_bytes());
    let outer = |client: &mut Client, request: &EnvelopeRequest| {
        let code = client.call(0, request).error_code;
        ErrorCode::from_code(code).unwrap()
    };
    let nested = unframed(0, &envelope(Bytes::new()));
    for inner in [Bytes::new(), Bytes::from_static(&[0xff; 40]), nested] {
        let code = outer(&mut client, &envelope(inner));
        assert_eq!(code, ErrorCode::InvalidRequest);
    }
    let mut newer = unframed(7, &create).to_vec();
    newer[3] = 99;
    let code = outer(&mut client, &envelope(newer.into()));
    assert_eq!(code, ErrorCode::UnsupportedVersion);
    let mut no_principal = envelope(unframed(7, &create));
    no_principal.request_principal = None;
    let code = outer(&mut client, &no_principal);
    assert_eq!(code, ErrorCode::PrincipalDeserializationFailure);
    let mut bad_address = envelope(unframed(7, &create));
    bad_address.client_host_address = Bytes::from_static(&[1]);
    assert_eq!(outer(&mut client, &bad_address), ErrorCode::InvalidRequest);
    broker.assert_healthy();
}
