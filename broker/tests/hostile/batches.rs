//! Corrupt and invalid record batches.

use bytes::Bytes;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    InitProducerIdRequest, ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use protocol::records::{
    BatchBuilder, BatchHeader, BatchOptions, Compression, TimestampType, compress,
    set_max_timestamp,
};

use crate::broker::{Broker, CANARY_TOPIC};
use crate::requests;

/// Byte offsets of the batch header fields.
const BATCH_LENGTH: usize = 8;
const MAGIC: usize = 16;
const CRC: usize = 17;
const ATTRIBUTES: usize = 21;
const LAST_OFFSET_DELTA: usize = 23;
const RECORDS_COUNT: usize = 57;
const RECORDS: usize = 61;

/// A valid batch of one record, for tests to corrupt.
fn valid() -> Vec<u8> {
    requests::batch(&[(Some(b"key"), Some(b"value"))]).to_vec()
}

fn set<const N: usize>(batch: &mut [u8], position: usize, value: [u8; N]) {
    batch[position..position + N].copy_from_slice(&value);
}

/// Recomputes the length and CRC, so that validation reaches the corrupt field.
fn with_valid_crc(mut batch: Vec<u8>) -> Bytes {
    let length = i32::try_from(batch.len() - 12).unwrap();
    set(&mut batch, BATCH_LENGTH, length.to_be_bytes());
    let max_timestamp = BatchHeader::parse(&batch).unwrap().max_timestamp;
    set_max_timestamp(&mut batch, TimestampType::CreateTime, max_timestamp);
    batch.into()
}

/// A batch with `change` made to a valid one.
fn corrupted(change: impl FnOnce(&mut Vec<u8>)) -> Bytes {
    let mut batch = valid();
    change(&mut batch);
    with_valid_crc(batch)
}

/// A batch whose one record is these bytes.
fn with_records(records: &[u8]) -> Bytes {
    corrupted(|batch| {
        batch.truncate(RECORDS);
        batch.extend_from_slice(records);
    })
}

/// Asserts that each batch is rejected with its error code and that nothing is appended.
fn assert_rejected(broker: &Broker, topic: &str, batches: Vec<(&str, Bytes, ErrorCode)>) {
    let mut client = broker.client();
    let before = client.fetch(topic, 0).high_watermark;
    for (what, batch, code) in batches {
        let response = client.produce(topic, batch);
        let got = ErrorCode::from_code(response.error_code);
        assert_eq!(got, Some(code), "{what}: {:?}", response.error_message);
        assert_eq!(response.base_offset, -1, "{what}");
    }
    assert_eq!(
        client.fetch(topic, 0).high_watermark,
        before,
        "something was appended"
    );
}

#[test]
fn corrupt_batch_headers_are_rejected() {
    let broker = Broker::start();
    let (corrupt, invalid) = (ErrorCode::CorruptMessage, ErrorCode::InvalidRecord);
    let with = |position: usize, value: [u8; 4]| {
        let mut batch = valid();
        set(&mut batch, position, value);
        Bytes::from(batch)
    };
    let length = |length: i32| with(BATCH_LENGTH, length.to_be_bytes());
    let magic = |magic: i8| {
        let mut batch = valid();
        set(&mut batch, MAGIC, magic.to_be_bytes());
        Bytes::from(batch)
    };
    let count = |count: i32| corrupted(|batch| set(batch, RECORDS_COUNT, count.to_be_bytes()));
    let attributes = |bits: i16| corrupted(|batch| set(batch, ATTRIBUTES, bits.to_be_bytes()));
    let delta = |delta: i32| corrupted(|batch| set(batch, LAST_OFFSET_DELTA, delta.to_be_bytes()));
    let twice = Bytes::from([valid(), valid()].concat());
    let half = Bytes::from([&valid()[..], &valid()[..40]].concat());
    assert_rejected(
        &broker,
        CANARY_TOPIC,
        vec![
            ("wrong crc", with(CRC, [1, 2, 3, 4]), corrupt),
            ("magic 0", magic(0), invalid),
            ("magic 1", magic(1), invalid),
            ("magic 3", magic(3), corrupt),
            ("magic 127", magic(127), corrupt),
            ("magic -1", magic(-1), corrupt),
            ("two batches", twice, invalid),
            ("a batch and a half", half, invalid),
            ("no bytes", Bytes::new(), invalid),
            ("a few bytes", Bytes::from(valid()).slice(..20), invalid),
            ("length 48", length(48), corrupt),
            ("negative length", length(-1), corrupt),
            ("length beyond the bytes", length(1_000_000), invalid),
            ("maximum length", length(i32::MAX), invalid),
            ("count 2 of 1", count(2), invalid),
            ("count 0", count(0), invalid),
            ("negative count", count(-1), invalid),
            ("maximum count", count(i32::MAX), invalid),
            ("minimum count", count(i32::MIN), invalid),
            ("last delta 1 of 1", delta(1), invalid),
            ("control", attributes(1 << 5), invalid),
            ("codec 5", attributes(5), invalid),
            ("codec 6", attributes(6), invalid),
            ("codec 7", attributes(7), invalid),
            (
                "transactional without a producer id",
                attributes(1 << 4),
                match crate::secured::is_enabled() {
                    true => ErrorCode::TransactionalIdAuthorizationFailed,
                    false => invalid,
                },
            ),
        ],
    );
    let mut client = broker.client();
    let response = client.call(9, &requests::produce(CANARY_TOPIC, -1, vec![(0, None)]));
    let code = response.responses[0].partition_responses[0].error_code;
    assert_eq!(code, invalid.code(), "null records");
    broker.assert_healthy();
}

#[test]
fn a_huge_record_count_with_a_matching_offset_delta_is_rejected() {
    let broker = Broker::start();
    let batch = corrupted(|batch| {
        set(batch, RECORDS_COUNT, i32::MAX.to_be_bytes());
        set(batch, LAST_OFFSET_DELTA, (i32::MAX - 1).to_be_bytes());
    });
    assert_rejected(
        &broker,
        CANARY_TOPIC,
        vec![("2^31-1 of 1", batch, ErrorCode::InvalidRecord)],
    );
    broker.assert_healthy();
}

#[test]
fn corrupt_records_are_rejected() {
    let broker = Broker::start();
    let invalid = ErrorCode::InvalidRecord;
    // length, attributes, timestamp delta, offset delta, key, value, headers; all zigzag
    let cases: [(&str, &[u8]); 13] = [
        ("no record at all", &[]),
        ("record length 0", &[0, 0, 0, 0, 1, 1, 0]),
        ("negative record length", &[1, 0, 0, 0, 1, 1, 0]),
        ("record length beyond the batch", &[0x7e, 0, 0, 0, 1, 1, 0]),
        ("record length short of the record", &[8, 0, 0, 0, 1, 1, 0]),
        (
            "record length of six bytes",
            &[0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0],
        ),
        ("offset delta 1", &[12, 0, 0, 2, 1, 1, 0]),
        ("negative offset delta", &[12, 0, 0, 1, 1, 1, 0]),
        ("key length beyond the record", &[12, 0, 0, 0, 0x40, 1, 0]),
        ("header count -1", &[12, 0, 0, 0, 1, 1, 1]),
        ("header count beyond the record", &[12, 0, 0, 0, 1, 1, 0x7e]),
        ("null header key", &[16, 0, 0, 0, 1, 1, 2, 1, 1]),
        ("header key -5", &[16, 0, 0, 0, 1, 1, 2, 9, 1]),
    ];
    let batches = cases.map(|(what, records)| (what, with_records(records), invalid));
    assert_rejected(&broker, CANARY_TOPIC, batches.to_vec());
    let left_over = with_records(&[12, 0, 0, 0, 1, 1, 0, 12, 0, 0, 2, 1, 1, 0]);
    assert_rejected(
        &broker,
        CANARY_TOPIC,
        vec![("a record too many", left_over, invalid)],
    );
    // Kafka treats any negative key length as null
    let response = broker
        .client()
        .produce(CANARY_TOPIC, with_records(&[12, 0, 0, 0, 9, 1, 0]));
    assert_eq!(response.error_code, 0, "{response:?}");
    broker.assert_healthy();
}

#[test]
fn out_of_range_timestamps_are_rejected_with_a_record_error() {
    let broker = Broker::start();
    let now = requests::now_ms();
    let at = |timestamp: i64, timestamp_type| {
        let options = BatchOptions {
            timestamp_type,
            ..BatchOptions::default()
        };
        let mut builder = BatchBuilder::new(options);
        builder.append(timestamp, Some(b"k"), Some(b"v"), &[]);
        builder.build()
    };
    let invalid = ErrorCode::InvalidTimestamp;
    let create = TimestampType::CreateTime;
    assert_rejected(
        &broker,
        CANARY_TOPIC,
        vec![
            ("two hours ahead", at(now + 7_200_000, create), invalid),
            ("maximum timestamp", at(i64::MAX, create), invalid),
            ("minimum timestamp", at(i64::MIN, create), invalid),
            (
                "LogAppendTime set by the client",
                at(now, TimestampType::LogAppendTime),
                invalid,
            ),
        ],
    );
    let response = broker.client().produce(CANARY_TOPIC, at(i64::MAX, create));
    assert_eq!(response.record_errors[0].batch_index, 0);
    assert_eq!(
        broker
            .client()
            .produce(CANARY_TOPIC, at(0, create))
            .error_code,
        0,
        "1970 is allowed"
    );
    broker.assert_healthy();
}

#[test]
fn batches_larger_than_allowed_are_rejected() {
    let broker = Broker::start();
    let large = vec![1; 1_100_000];
    let batch = requests::batch(&[(None, Some(&large))]);
    assert_rejected(
        &broker,
        CANARY_TOPIC,
        vec![("1.1 MB", batch.clone(), ErrorCode::MessageTooLarge)],
    );
    broker.create_topic(
        "segments",
        &[
            ("max.message.bytes", "3000000"),
            ("segment.bytes", "1048576"),
        ],
    );
    assert_rejected(
        &broker,
        "segments",
        vec![("more than a segment", batch, ErrorCode::RecordListTooLarge)],
    );
    broker.assert_healthy();
}

#[test]
fn a_compacted_topic_rejects_null_keys() {
    let broker = Broker::start();
    broker.create_topic("compacted", &[("cleanup.policy", "compact")]);
    let plain = requests::batch(&[(Some(b"k"), Some(b"v")), (None, Some(b"v"))]);
    let options = BatchOptions {
        compression: Compression::Gzip,
        ..BatchOptions::default()
    };
    let compressed = requests::batch_with(options, &[(None, Some(b"v"))]);
    let invalid = ErrorCode::InvalidRecord;
    assert_rejected(
        &broker,
        "compacted",
        vec![
            ("plain", plain, invalid),
            ("compressed", compressed, invalid),
        ],
    );
    broker.assert_healthy();
}

#[test]
fn idempotence_is_checked() {
    let broker = Broker::start();
    broker.create_topic("sequences", &[]);
    let mut client = broker.client();
    let request = InitProducerIdRequest {
        transactional_id: None,
        producer_id: -1,
        producer_epoch: -1,
        ..InitProducerIdRequest::default()
    };
    let producer_id = client.call(4, &request).producer_id;
    assert!(producer_id >= 0);
    let batch = |producer_id: i64, producer_epoch: i16, base_sequence: i32| {
        let options = BatchOptions {
            producer_id,
            producer_epoch,
            base_sequence,
            ..BatchOptions::default()
        };
        requests::batch_with(options, &[(Some(b"k"), Some(b"v"))])
    };
    let first = client.produce("sequences", batch(producer_id, 1, 0));
    assert_eq!((first.error_code, first.base_offset), (0, 0));
    let again = client.produce("sequences", batch(producer_id, 1, 0));
    assert_eq!(
        (again.error_code, again.base_offset),
        (0, 0),
        "a duplicate has its old offset"
    );
    assert_rejected(
        &broker,
        "sequences",
        vec![
            (
                "a gap",
                batch(producer_id, 1, 5),
                ErrorCode::OutOfOrderSequenceNumber,
            ),
            (
                "an old epoch",
                batch(producer_id, 0, 1),
                ErrorCode::InvalidProducerEpoch,
            ),
            (
                "no sequence",
                batch(producer_id, 1, -1),
                ErrorCode::InvalidRecord,
            ),
            (
                "no epoch",
                batch(producer_id, -1, 1),
                ErrorCode::InvalidProducerEpoch,
            ),
        ],
    );
    broker.assert_healthy();
}

#[test]
fn zstd_is_rejected_in_old_produce_versions() {
    let broker = Broker::start();
    let options = BatchOptions {
        compression: Compression::Zstd,
        ..BatchOptions::default()
    };
    let batch = requests::batch_with(options, &[(None, Some(b"v"))]);
    let request = requests::produce(CANARY_TOPIC, -1, vec![(0, Some(batch))]);
    let response = broker.client().call(6, &request);
    let code = response.responses[0].partition_responses[0].error_code;
    assert_eq!(code, ErrorCode::UnsupportedCompressionType.code());
    broker.assert_healthy();
}

/// A batch of this codec with these compressed bytes.
fn compressed(codec: Compression, payload: &[u8]) -> Bytes {
    corrupted(|batch| {
        set(batch, ATTRIBUTES, codec.id().to_be_bytes());
        batch.truncate(RECORDS);
        batch.extend_from_slice(payload);
    })
}

#[test]
fn decompression_bombs_are_rejected() {
    let broker = Broker::start_with(&["millrace.decompressed.bytes.max=8388608"]);
    let codecs = [
        Compression::Gzip,
        Compression::Snappy,
        Compression::Lz4,
        Compression::Zstd,
    ];
    for codec in codecs {
        // the other codecs compress better than Snappy; the batch must stay below max.message.bytes
        let uncompressed_bytes = if codec == Compression::Snappy {
            16 << 20
        } else {
            40 << 20
        };
        // one record of a huge value, and nothing but zeros
        let record = requests::batch(&[(None, Some(&vec![0; uncompressed_bytes]))]);
        let zeros = vec![0; uncompressed_bytes];
        let compressed = |bytes: &[u8]| {
            let mut payload = Vec::new();
            compress(codec, None, bytes, &mut payload).unwrap();
            compressed(codec, &payload)
        };
        let (record, zeros) = (compressed(&record[RECORDS..]), compressed(&zeros));
        assert!(record.len() < 1_000_000, "{codec:?}: {}", record.len());
        let (large, invalid) = (ErrorCode::MessageTooLarge, ErrorCode::InvalidRecord);
        let name = codec.name();
        assert_rejected(
            &broker,
            CANARY_TOPIC,
            vec![(name, record, large), (name, zeros, invalid)],
        );
    }
    broker.assert_healthy();
}

const HEADER_VALIDATION: (&str, &str) = ("millrace.compressed.batch.validation", "header");

#[test]
fn header_validation_stores_an_unreadable_batch_and_a_search_reports_it() {
    let broker = Broker::start();
    broker.create_topic("trusting", &[HEADER_VALIDATION]);
    let mut client = broker.client();
    let unreadable = compressed(Compression::Lz4, b"not lz4");
    for (batch, offset) in [(unreadable, 0), (valid().into(), 1)] {
        let response = client.produce("trusting", batch);
        assert_eq!((response.error_code, response.base_offset), (0, offset));
    }
    assert_eq!(client.fetch("trusting", 0).high_watermark, 2);
    let from_the_epoch = ListOffsetsPartition {
        partition_index: 0,
        timestamp: 0,
        current_leader_epoch: -1,
        ..Default::default()
    };
    let request = ListOffsetsRequest {
        replica_id: -1,
        topics: vec![ListOffsetsTopic {
            name: "trusting".to_owned(),
            partitions: vec![from_the_epoch],
        }],
        ..ListOffsetsRequest::default()
    };
    let found = client.call(11, &request).topics[0].partitions[0].error_code;
    assert_eq!(found, ErrorCode::CorruptMessage.code());
    assert_eq!(client.produce("trusting", valid().into()).base_offset, 2);
    broker.assert_healthy();
}

#[test]
fn header_validation_never_applies_to_compacted_or_internal_topics() {
    let broker = Broker::start_with(&["log.cleanup.policy=compact"]);
    let both = [HEADER_VALIDATION, ("cleanup.policy", "compact,delete")];
    let response = broker
        .client()
        .call(7, &requests::create_topic("both", 1, &both));
    assert_eq!(
        response.topics[0].error_code,
        ErrorCode::InvalidConfig.code()
    );
    let deleting = [HEADER_VALIDATION, ("cleanup.policy", "delete")];
    for (topic, configs) in [
        ("compacted", &deleting[..1]),
        ("__remote_log_metadata", &deleting),
    ] {
        broker.create_topic(topic, configs);
        let unreadable = compressed(Compression::Lz4, b"not lz4");
        assert_rejected(
            &broker,
            topic,
            vec![(topic, unreadable, ErrorCode::InvalidRecord)],
        );
    }
    broker.assert_healthy();
}

#[test]
fn malformed_compression_is_rejected() {
    let broker = Broker::start();
    let invalid = ErrorCode::InvalidRecord;
    let xerial = b"\x82SNAPPY\0\0\0\0\x01\0\0\0\x01";
    let negative_chunk = [&xerial[..], &[0xff, 0xff, 0xff, 0xfe, 1, 2, 3]].concat();
    let huge_chunk = [&xerial[..], &[0, 0, 0, 5, 0xff, 0xff, 0xff, 0xff, 0x0f]].concat();
    // a zstd frame whose window has 2 GiB, with an empty last block
    let huge_window = [0x28, 0xb5, 0x2f, 0xfd, 0, 0xa8, 1, 0, 0];
    let mut copy_from_before = Vec::new();
    compress(Compression::Lz4, None, &[b'a'; 1000], &mut copy_from_before).unwrap();
    let block = copy_from_before.len() - 12;
    copy_from_before[block..block + 4].fill(0xff);
    assert_rejected(
        &broker,
        CANARY_TOPIC,
        vec![
            (
                "negative snappy chunk",
                compressed(Compression::Snappy, &negative_chunk),
                invalid,
            ),
            (
                "snappy length of 4 GiB",
                compressed(Compression::Snappy, &huge_chunk),
                invalid,
            ),
            (
                "zstd window of 2 GiB",
                compressed(Compression::Zstd, &huge_window),
                invalid,
            ),
            (
                "lz4 copy from before the start",
                compressed(Compression::Lz4, &copy_from_before),
                invalid,
            ),
            (
                "invalid gzip",
                compressed(Compression::Gzip, b"not gzip"),
                invalid,
            ),
            ("empty payload", compressed(Compression::Gzip, b""), invalid),
        ],
    );
    broker.assert_healthy();
}

#[test]
fn many_producers_are_bounded_by_the_setting() {
    let broker = Broker::start_with(&["millrace.producers.max=1000"]);
    let mut client = broker.client();
    for producer_id in 0..3_000 {
        let options = BatchOptions {
            producer_id,
            producer_epoch: 0,
            base_sequence: 0,
            ..BatchOptions::default()
        };
        let batch = requests::batch_with(options, &[(None, Some(b"v"))]);
        let request = requests::produce(CANARY_TOPIC, 1, vec![(0, Some(batch))]);
        client.send_request(9, &request);
        if producer_id % 30 == 29 {
            for sent in producer_id - 29..=producer_id {
                let response = client.response::<protocol::messages::ProduceRequest>(9);
                let code = response.responses[0].partition_responses[0].error_code;
                let expected = if sent < 1_000 {
                    ErrorCode::None
                } else {
                    ErrorCode::NotEnoughReplicas
                };
                assert_eq!(ErrorCode::from_code(code), Some(expected));
            }
        }
    }
    broker.assert_healthy();
}
