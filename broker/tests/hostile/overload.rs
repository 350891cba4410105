//! Overload from valid traffic: clients that do not read, too many connections, too many closes.

use std::net::TcpStream;
use std::time::Duration;

use protocol::messages::{MetadataRequest, MetadataRequestTopic};

use crate::broker::{Broker, now, pause};
use crate::client::{Client, Reply};
use crate::requests;

#[test]
fn a_client_that_does_not_read_gets_backpressure() {
    let broker = Broker::start();
    let frames = requests::framed(&requests::api_versions()).repeat(1_000_000);
    let before = broker.peak_memory();
    let mut client = broker.client();
    let sent = client.flood(&frames, Duration::from_millis(300));
    assert!(
        sent < frames.len(),
        "all of {} MB was accepted",
        frames.len() / 1_000_000
    );
    let cost = broker.peak_memory().saturating_sub(before);
    assert!(cost < 16 << 20, "{} MiB", cost >> 20);
    broker.assert_serves();
    drop(client);
    broker.assert_healthy();
}

#[test]
fn large_unread_responses_use_bounded_memory() {
    const CLIENTS: usize = 40;
    let broker = Broker::start();
    let response = broker
        .client()
        .call(7, &requests::create_topic("wide", 5_000, &[]));
    assert_eq!(response.topics[0].error_code, 0);
    let wide = MetadataRequestTopic {
        name: Some("wide".to_owned()),
        ..Default::default()
    };
    let request = MetadataRequest {
        topics: Some(vec![wide; 8]),
        ..Default::default()
    };
    let mut first = broker.client();
    first.send_request(12, &request);
    let Reply::Frame(frame) = first.reply() else {
        panic!("the topic is described")
    };
    assert!(frame.len() > 100_000, "{} bytes", frame.len());
    let before = broker.peak_memory();
    let clients: Vec<Client> = (0..CLIENTS)
        .map(|_| {
            let mut client = broker.client();
            for _ in 0..64 {
                client.send_request(12, &request);
            }
            client
        })
        .collect();
    broker.assert_serves();
    let cost = broker.peak_memory().saturating_sub(before) / CLIENTS as u64;
    assert!(
        cost < 8 * frame.len() as u64 + (1 << 20),
        "{cost} bytes per connection"
    );
    drop((clients, first));
    broker.assert_healthy_within(384 << 20);
}

#[test]
fn the_broker_backs_off_when_out_of_file_descriptors() {
    const DESCRIPTORS: u32 = 128;
    let broker = Broker::start_with_descriptors(DESCRIPTORS);
    let mut many: Vec<TcpStream> = (0..DESCRIPTORS)
        .map(|_| TcpStream::connect(broker.address).unwrap())
        .collect();
    broker.wait_for_log("cannot accept connections now");
    let (ticks, start) = (broker.cpu_ticks(), now());
    pause(Duration::from_secs(1));
    let busy = Duration::from_millis(10 * (broker.cpu_ticks() - ticks));
    assert!(
        busy < start.elapsed() / 4,
        "{busy:?} of {:?} busy without descriptors",
        start.elapsed()
    );
    many.truncate(DESCRIPTORS as usize / 4);
    broker.assert_serves();
    let log = broker.log();
    assert_eq!(log.matches("cannot accept connections now").count(), 1);
    assert_eq!(log.matches("Too many open files").count(), 1);
    drop(many);
    broker.assert_healthy();
}

#[test]
fn a_connection_storm_is_survived_and_its_logging_is_rate_limited() {
    const CLOSES: usize = 2_000;
    let broker = Broker::start();
    let start = now();
    for _ in 0..CLOSES {
        let mut client = broker.client();
        client.send(b"GET /");
        client.assert_closed();
    }
    let seconds = usize::try_from(start.elapsed().as_secs()).unwrap() + 2;
    broker.wait_for_log("suppressed_lines=");
    let lines = broker.log().matches("no Kafka request but HTTP").count();
    assert!(lines <= 2 * 10 * seconds, "{lines} lines in {seconds} s");
    broker.assert_healthy();
}

#[test]
fn connections_beyond_the_limit_wait_until_others_end() {
    let broker = Broker::start_with(&["max.connections=3"]);
    let served: Vec<Client> = (0..3).map(|_| broker.client()).collect();
    std::thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| {
                let mut client = broker.client();
                client.send_frame(&requests::api_versions());
                assert_ne!(client.reply(), Reply::Closed);
            });
        }
        broker.wait_for_log("max.connections is reached");
        // each closed connection frees a slot for a waiting one
        drop(served);
    });
    assert_eq!(broker.log().matches("max.connections").count(), 1);
    broker.assert_healthy();
}

#[test]
fn connections_beyond_the_limit_of_an_address_are_closed() {
    let broker = Broker::start_with(&["max.connections.per.ip=20"]);
    let mut served: Vec<Client> = Vec::new();
    // the connection of the startup health check may still be counted
    crate::broker::eventually("all within the limit are served", || {
        let mut client = broker.client();
        client.send_frame(&requests::api_versions());
        if client.reply() != Reply::Closed {
            served.push(client);
        }
        served.len() == 20
    });
    for _ in 0..50 {
        broker.client().assert_closed();
    }
    broker.wait_for_log("max.connections.per.ip is reached");
    drop(served);
    crate::broker::eventually("new connections are accepted again", || {
        let mut client = broker.client();
        client.send_frame(&requests::api_versions());
        client.reply() != Reply::Closed
    });
    broker.assert_healthy();
}
