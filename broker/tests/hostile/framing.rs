//! Frame lengths, truncated frames, other protocols, half-closed and reset connections.

use std::net::TcpStream;
use std::time::Duration;

use protocol::api_key::ApiKey;
use protocol::messages::{ApiVersionsRequest, ProduceRequest, ProduceResponse};

use crate::broker::{Broker, CANARY_TOPIC, now, pause};
use crate::client::Reply;
use crate::requests;

/// The number of connections that send nothing; each costs the broker a descriptor and little else.
const SILENT: usize = 500;
const SILENT_BYTES_MAX: u64 = 20 << 10;

#[test]
fn invalid_frame_lengths_close_the_connection_immediately() {
    let broker = Broker::start();
    let lengths = [-1, i32::MIN, 0, 3, 9, i32::MAX, 104_857_601];
    for length in lengths {
        let mut client = broker.client();
        client.send(&length.to_be_bytes());
        client.assert_closed();
    }
    broker.wait_for_log(
        "connection closed: a frame of 104857601 bytes exceeds the limit of 104857600",
    );
    broker.assert_healthy();
}

#[test]
fn other_protocols_are_named_in_the_log_and_closed() {
    let broker = Broker::start();
    let banners: [(&[u8], Option<&str>); 6] = [
        (b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", Some("HTTP")),
        (b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", Some("TLS")),
        (b"SSH-2.0-OpenSSH_9.2\r\n", Some("SSH")),
        (
            b"PROXY TCP4 10.0.0.1 10.0.0.2 1 2\r\n",
            Some("the PROXY protocol"),
        ),
        (b"EHLO example.org\r\n", None),
        (b"\xff\xfe\xfd\xfc\xfb\xfa\xf9\xf8\xf7", None),
    ];
    for (banner, name) in banners {
        let mut client = broker.client();
        client.send(banner);
        client.assert_closed();
        if let Some(name) = name {
            broker.wait_for_log(&format!("no Kafka request but {name}"));
        }
    }
    broker.assert_healthy();
}

#[test]
fn a_half_closed_connection_still_gets_its_responses() {
    let broker = Broker::start();
    let mut client = broker.client();
    let batch = requests::batch(&[(None, Some(b"last words"))]);
    client.send_request(
        9,
        &requests::produce(CANARY_TOPIC, -1, vec![(0, Some(batch))]),
    );
    client.send_request(0, &ApiVersionsRequest::default());
    client.finish_sending();
    let response: ProduceResponse = client.response::<ProduceRequest>(9);
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
    assert_eq!(client.response::<ApiVersionsRequest>(0).error_code, 0);
    client.assert_closed();
    broker.assert_healthy();
}

#[test]
fn a_fetch_that_waits_ends_with_its_connection() {
    let broker = Broker::start();
    let mut fetch = requests::fetch(CANARY_TOPIC, 1_000);
    fetch.topics[0].partitions[0].fetch_offset =
        broker.client().fetch(CANARY_TOPIC, 0).high_watermark;
    fetch.max_wait_ms = i32::MAX;
    let clients: Vec<_> = (0..8)
        .map(|_| {
            let mut client = broker.client();
            client.send_request(12, &fetch);
            client
        })
        .collect();
    let mut last = broker.client();
    last.send_request(12, &fetch);
    last.finish_sending();
    let Reply::Frame(_) = last.reply() else {
        panic!("the fetch of a half-closed client gets a response")
    };
    last.assert_closed();
    drop(clients);
    broker.assert_healthy();
}

#[test]
fn a_truncated_frame_closes_the_connection() {
    let broker = Broker::start();
    let frame = requests::framed(&requests::api_versions());
    for bytes in [&frame[..2], &frame[..4], &frame[..9]] {
        let mut client = broker.client();
        client.send(bytes);
        client.finish_sending();
        client.assert_closed();
    }
    let mut large = 1_000_000_i32.to_be_bytes().to_vec();
    large.resize(300_000, 0);
    let mut client = broker.client();
    client.send(&large);
    client.finish_sending();
    client.assert_closed();
    broker.assert_healthy();
}

#[test]
fn connection_resets_leak_nothing() {
    let broker = Broker::start();
    let value = vec![7; 900_000];
    let produced = broker
        .client()
        .produce(CANARY_TOPIC, requests::batch(&[(None, Some(&value))]));
    assert_eq!(produced.error_code, 0);
    for _ in 0..50 {
        let mut reading = broker.client();
        for _ in 0..10 {
            reading.send_request(12, &requests::fetch(CANARY_TOPIC, produced.base_offset));
        }
        reading.reset();
        let mut writing = broker.client();
        writing.send(&requests::framed(&requests::api_versions())[..9]);
        writing.reset();
    }
    broker.assert_healthy();
}

#[test]
fn trailing_bytes_in_a_frame_are_ignored() {
    let broker = Broker::start();
    let mut client = broker.client();
    let mut frame = requests::request(ApiKey::DescribeCluster, 0, |writer| {
        writer.bool(false);
        writer.empty_tagged_fields();
    });
    frame.extend_from_slice(&[0xff; 300]);
    client.send_frame(&frame);
    client.send_frame(&requests::api_versions());
    for _ in 0..2 {
        let response = client.frame();
        assert_eq!(response[..4], 1_i32.to_be_bytes(), "the correlation id");
        assert_eq!(response[4..6], [0, 0], "no error");
    }
    broker.assert_healthy();
}

#[test]
fn silent_connections_cost_little_and_are_closed_when_idle() {
    let broker = Broker::start_with(&["connections.max.idle.ms=1000"]);
    let before = broker.peak_memory();
    let mut drip = broker.client();
    drip.send(&[0]);
    let mut slow = broker.client();
    slow.send(&[0, 0, 1, 0, 0]);
    let silent: Vec<TcpStream> = (0..SILENT)
        .map(|_| TcpStream::connect(broker.address).unwrap())
        .collect();
    broker.assert_serves();
    let cost = broker.peak_memory().saturating_sub(before) / SILENT as u64;
    assert!(cost < SILENT_BYTES_MAX, "{cost} bytes per connection");
    let start = now();
    drip.assert_closed();
    slow.assert_closed();
    assert!(
        start.elapsed() < Duration::from_secs(12),
        "after {:?}",
        start.elapsed()
    );
    broker.wait_for_log("connections.max.idle.ms");
    broker.assert_healthy();
    drop(silent);
}

#[test]
fn slow_clients_are_not_idle() {
    const FETCHES: usize = 20;
    let broker = Broker::start_with(&["connections.max.idle.ms=1500"]);
    let value = vec![7; 900_000];
    let produced = broker
        .client()
        .produce(CANARY_TOPIC, requests::batch(&[(None, Some(&value))]));
    let mut reading = broker.client();
    for _ in 0..FETCHES {
        reading.send_request(12, &requests::fetch(CANARY_TOPIC, produced.base_offset));
    }
    let mut writing = broker.client();
    let batch = requests::batch(&[(None, Some(&value[..40_000]))]);
    let frame = requests::encoded(
        1,
        9,
        &requests::produce(CANARY_TOPIC, -1, vec![(0, Some(batch))]),
    );
    let mut first = Vec::new();
    let (slowly, at_once) = frame.split_at(24);
    // takes longer than the interval of the broker's idle connection check
    for byte in slowly {
        writing.send(&[*byte]);
        first.extend(reading.read_bytes(500_000));
        pause(Duration::from_millis(300));
    }
    writing.send(at_once);
    let response: ProduceResponse = writing.response::<ProduceRequest>(9);
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
    let length = i32::from_be_bytes(first[..4].try_into().unwrap());
    let all = FETCHES * (4 + usize::try_from(length).unwrap());
    assert_eq!(
        reading.read_bytes(all - first.len()).len(),
        all - first.len()
    );
    broker.assert_healthy();
}
