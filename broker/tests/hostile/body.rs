//! Request bodies: a valid request of every supported API corrupted at every byte, and specific
//! malformed primitives.

use protocol::api_key::ApiKey;
use protocol::codec::Writer;
use protocol::error_code::ErrorCode;
use protocol::messages as m;

use crate::broker::Broker;
use crate::client::{Client, Reply};
use crate::requests;
use crate::samples;

/// The correlation id of the request that follows each corrupt one.
const PROBE: i32 = 77;

/// Corruption starts at this offset; other tests cover the header.
const BODY: usize = 11;

/// Truncated and overwritten copies of a frame, for every position in its body.
fn corruptions(frame: &[u8]) -> Vec<Vec<u8>> {
    let mut all = Vec::new();
    for position in BODY..frame.len() {
        all.push(frame[..position].to_vec());
        for bytes in [&[0x7f, 0xff, 0xff, 0xff][..], &[0x80, 0, 0, 0], &[0xff; 5]] {
            let mut changed = frame.to_vec();
            let end = changed.len().min(position + bytes.len());
            changed[position..end].copy_from_slice(&bytes[..end - position]);
            all.push(changed);
        }
    }
    all
}

/// Whether the broker still responds in order on this connection after this frame.
fn connection_survives(client: &mut Client, frame: &[u8]) -> bool {
    let mut probe = requests::api_versions();
    probe[4..8].copy_from_slice(&PROBE.to_be_bytes());
    client.send(&[requests::framed(frame), requests::framed(&probe)].concat());
    for _ in 0..2 {
        match client.reply() {
            Reply::Closed => return false,
            Reply::Frame(response) if response[..4] == PROBE.to_be_bytes() => return true,
            // the response to the corrupt request, unless it had become a produce without acks
            Reply::Frame(_) => {}
        }
    }
    panic!("more responses than requests");
}

#[test]
fn corrupt_requests_get_a_response_or_close_the_connection() {
    let broker = Broker::start();
    let mut client = broker.client();
    let (mut survived, mut closed) = (0, 0);
    for (key, version, frame) in samples::all() {
        assert!(
            connection_survives(&mut client, &frame),
            "{key:?} {version} intact"
        );
        for frame in corruptions(&frame) {
            // skip fetches that are valid but may wait for a long time
            if key == ApiKey::Fetch
                && frame.len() > BODY + 8
                && frame[BODY..BODY + 9].contains(&0x7f)
            {
                continue;
            }
            if connection_survives(&mut client, &frame) {
                survived += 1;
            } else {
                closed += 1;
                client = broker.client();
            }
        }
    }
    assert!(
        survived > 500 && closed > 500,
        "{survived} survived, {closed} closed"
    );
    drop(client);
    broker.assert_healthy();
}

/// Asserts that each malformed body closes the connection.
fn assert_bodies_close(broker: &Broker, cases: &[(&str, ApiKey, i16, &[u8])]) {
    for (what, key, version, body) in cases {
        let mut client = broker.client();
        client.send_frame(&requests::request(*key, *version, |writer| {
            writer.raw(body)
        }));
        assert_eq!(client.reply(), Reply::Closed, "{what}");
    }
}

#[test]
fn array_counts_are_validated() {
    use ApiKey::{CreateTopics, Metadata};
    let broker = Broker::start();
    let null = [&[0xff; 4][..], &[0; 5]].concat();
    let fifty = [&50_i32.to_be_bytes()[..], &[0; 50]].concat();
    let max_count = [0x7f, 0xff, 0xff, 0xff];
    let max_compact_count = [0xff, 0xff, 0xff, 0xff, 0x0f];
    let six_bytes = [0x81, 0x80, 0x80, 0x80, 0x80, 0];
    let beyond_32_bits = [0xff, 0xff, 0xff, 0xff, 0x7f];
    assert_bodies_close(
        &broker,
        &[
            ("count -2", Metadata, 1, &[0xff, 0xff, 0xff, 0xfe]),
            ("minimum count", Metadata, 1, &[0x80, 0, 0, 0]),
            ("maximum count", Metadata, 1, &max_count),
            ("null in a non-nullable field", CreateTopics, 2, &null),
            ("more elements than bytes", CreateTopics, 2, &fifty),
            ("maximum compact count", Metadata, 12, &max_compact_count),
            ("varint of six bytes", Metadata, 12, &six_bytes),
            ("varint beyond 32 bits", Metadata, 12, &beyond_32_bits),
        ],
    );
    broker.assert_healthy();
}

#[test]
fn string_and_tag_lengths_are_validated() {
    use ApiKey::{DeleteTopics, DescribeCluster, InitProducerId};
    let broker = Broker::start();
    let four_gib = [0xff, 0xff, 0xff, 0xff, 0x0f];
    let null = [0, 0, 0, 1, 0xff, 0xff, 0, 0, 0, 0];
    let many_tags = [0, 0xff, 0xff, 0xff, 0x7f];
    let mut long = Writer::new();
    long.unsigned_varint(32_769);
    long.raw(&[b'x'; 32_768]);
    long.raw(&[0; 32]);
    assert_bodies_close(
        &broker,
        &[
            ("string of 4 GiB", InitProducerId, 2, &four_gib),
            ("string of 32,768 bytes", InitProducerId, 2, long.as_slice()),
            ("length -2", InitProducerId, 0, &[0xff, 0xfe, 0, 0, 0, 0]),
            ("null in a non-nullable field", DeleteTopics, 1, &null),
            ("268 million tags", DescribeCluster, 0, &many_tags),
            ("tag beyond the frame", DescribeCluster, 0, &[0, 1, 0, 0x7f]),
        ],
    );
    broker.assert_healthy();
}

#[test]
fn nested_counts_are_bounded_by_the_frame() {
    let broker = Broker::start();
    let before = broker.peak_memory();
    // each nesting level declares 1,000 elements, far more than the frame holds
    let mut frame = requests::request(ApiKey::CreateTopics, 2, |body| {
        body.i32(1_000);
        body.string("t");
        body.raw(&[0; 6]);
        body.i32(1_000);
        body.i32(0);
        body.i32(1_000);
    });
    frame.resize(20_000, 0);
    for _ in 0..50 {
        let mut client = broker.client();
        client.send_frame(&frame);
        client.assert_closed();
    }
    assert!(broker.peak_memory() - before < 16 << 20);
    broker.assert_healthy();
}

#[test]
fn non_canonical_primitives_are_decoded() {
    let broker = Broker::start();
    let mut client = broker.client();
    // a bool of 7, and lengths in more bytes than they need
    client.send_frame(&requests::request(ApiKey::DescribeCluster, 0, |body| {
        body.raw(&[7, 0x80, 0])
    }));
    assert_eq!(client.frame()[9..11], [0, 0], "no error");
    // a topic whose name is not valid UTF-8
    let frame = requests::request(ApiKey::Metadata, 1, |body| {
        body.i32(1);
        body.i16(2);
        body.raw(b"\xff\xfe");
    });
    client.send_frame(&frame);
    let mut reader = protocol::codec::Reader::new(client.frame());
    assert_eq!(reader.i32(), Ok(1));
    let response = <m::MetadataResponse as protocol::codec::Message>::decode(&mut reader, 1);
    let code = response.unwrap().topics[0].error_code;
    assert_eq!(code, ErrorCode::InvalidTopicException.code());
    broker.assert_healthy();
}
