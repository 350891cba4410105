//! The conversion of message formats v0 and v1, for producers and for followers.

use std::assert_matches;

use crate::message_encoder::{Entry, framed};
use protocol::error_code::ErrorCode;
use protocol::records::{
    BatchBuilder, BatchError, BatchIter, BatchOptions, Compression, ProduceRules, RecordIter,
    ReplicaRules, TimestampType, check_crc, compress, convert_produced, convert_replicated,
    is_message_set, records_of, starts_with_message, validate_produced,
};

const CODECS: [Compression; 3] = [Compression::Gzip, Compression::Snappy, Compression::Lz4];
const LOG_APPEND_TIME: u8 = 1 << 3;
const REPLICA: ReplicaRules = ReplicaRules {
    from_offset: 0,
    leader_epoch: 7,
    batch_bytes_max: 1 << 20,
};

fn entry(magic: u8, offset: i64) -> Entry<'static> {
    Entry {
        offset,
        magic,
        timestamp: 1_000 + offset,
        key: Some(b"key"),
        value: Some(b"value"),
        ..Entry::default()
    }
}

fn set(magic: u8, offsets: &[i64]) -> Vec<u8> {
    let encoded = |offset: &i64| entry(magic, *offset).encode();
    offsets.iter().flat_map(encoded).collect()
}

fn produced(set: &[u8]) -> Result<Vec<u8>, BatchError> {
    let rules = ProduceRules::default();
    let batch = convert_produced(set, &rules, None, None)?;
    validate_produced(&batch, &rules)?;
    Ok(batch)
}

/// The offset and the timestamp of the records of each batch.
fn replicated(log: &[u8], from_offset: i64) -> Vec<Vec<(i64, i64)>> {
    let rules = ReplicaRules {
        from_offset,
        ..REPLICA
    };
    let converted = convert_replicated(log, rules).unwrap();
    assert_eq!(converted.entry_bytes, log.len());
    let mut batches = Vec::new();
    for (_, header, batch) in BatchIter::new(&converted.batches) {
        check_crc(batch, &header).unwrap();
        assert_eq!(header.partition_leader_epoch, 7);
        let mut records = Vec::new();
        for record in RecordIter::new(&records_of(batch, &header, 1 << 20).unwrap()) {
            let record = record.unwrap();
            assert_eq!(record.key, Some(&b"key"[..]));
            assert_eq!(record.value, Some(&b"value"[..]));
            let offset = header.base_offset + i64::from(record.offset_delta);
            records.push((offset, header.base_timestamp + record.timestamp_delta));
        }
        assert_eq!(records.last().unwrap().0, header.last_offset());
        batches.push(records);
    }
    batches
}

#[test]
fn a_produced_set_becomes_the_batch_of_a_current_producer() {
    let large: Vec<u8> = (0..=250).cycle().take(200_000).collect();
    let fields: [Option<&[u8]>; 4] = [None, Some(b""), Some(b"text"), Some(&large)];
    for magic in [0, 1] {
        let mut plain = Vec::new();
        let mut expected = BatchBuilder::new(BatchOptions::default());
        let timestamps = [500, 900, -1, 100];
        for (index, (key, value)) in fields.into_iter().zip(fields.into_iter().rev()).enumerate() {
            let message = Entry {
                timestamp: timestamps[index],
                key,
                value,
                ..entry(magic, 0)
            };
            plain.extend(message.encode());
            let timestamp = if magic == 0 { -1 } else { message.timestamp };
            expected.append(timestamp, key, value, &[]);
        }
        let expected = expected.build();
        assert_eq!(produced(&plain).unwrap(), expected);
        for codec in CODECS {
            let wrapper = entry(magic, 0).wrap(codec, &plain);
            let batch = produced(&wrapper).unwrap();
            let (_, header, _) = BatchIter::new(&batch).next().unwrap();
            assert_eq!(header.compression(), Ok(codec));
            let rules = ProduceRules::default();
            let batch = convert_produced(&wrapper, &rules, Some(Compression::None), None);
            assert_eq!(batch.unwrap(), expected);
        }
    }
}

#[test]
fn only_old_requests_without_a_batch_carry_message_sets() {
    let batch = BatchBuilder::new(BatchOptions::default()).build();
    assert!(is_message_set(&set(1, &[0]), 2) && is_message_set(&[], 0));
    assert!(!is_message_set(&set(1, &[0]), 3) && !is_message_set(&batch, 2));
}

#[test]
fn the_limit_on_records_follows_the_codec_that_was_sent() {
    let rules = ProduceRules {
        record_bytes_max: 10,
        ..ProduceRules::default()
    };
    let plain = set(1, &[0]);
    let mut compressed = Vec::new();
    compress(Compression::Gzip, None, &plain, &mut compressed).unwrap();
    let wrapper = Entry {
        attributes: 1,
        value: Some(&compressed),
        ..entry(1, 0)
    };
    let decompressed = convert_produced(&wrapper.encode(), &rules, Some(Compression::None), None);
    assert_matches!(decompressed, Err(BatchError::RecordTooLarge { .. }));
    convert_produced(&plain, &rules, Some(Compression::Gzip), None).unwrap();
}

#[test]
fn the_lz4_header_checksum_is_ignored_only_in_v0() {
    for (magic, is_accepted) in [(0, true), (1, false)] {
        let mut frame = Vec::new();
        compress(Compression::Lz4, None, &set(magic, &[0]), &mut frame).unwrap();
        frame[6] ^= 0x55;
        let wrapper = Entry {
            attributes: 3,
            value: Some(&frame),
            ..entry(magic, 0)
        };
        assert_eq!(produced(&wrapper.encode()).is_ok(), is_accepted);
    }
}

#[test]
fn invalid_sets_get_the_errors_of_kafka() {
    use ErrorCode::{CorruptMessage, InvalidRecord, MessageTooLarge, UnknownServerError};

    let one = set(1, &[0]);
    let gzip = |inner: &[u8]| entry(1, 0).wrap(Compression::Gzip, inner);
    let mut flipped = one.clone();
    *flipped.last_mut().unwrap() ^= 1;
    let cut = [&one, &one[..20]].concat();
    let mixed = [one.clone(), set(0, &[1])].concat();
    let late = entry(1, 1).wrap(Compression::Gzip, &set(1, &[0, 1, 2]));
    let zstd = entry(1, 0).wrap(Compression::Zstd, &one);
    for (name, set, code) in [
        ("small", framed(0, &[0; 9]), CorruptMessage),
        ("small inner", gzip(&framed(0, &[1; 9])), CorruptMessage),
        ("crc", flipped.clone(), CorruptMessage),
        ("inner crc", gzip(&flipped), CorruptMessage),
        ("magic 3", set(3, &[0]), CorruptMessage),
        ("small v1", framed(0, &[1; 12]), UnknownServerError),
        ("nested", gzip(&gzip(&one)), InvalidRecord),
        ("empty", gzip(&[]), InvalidRecord),
        ("two wrappers", gzip(&one).repeat(2), InvalidRecord),
        ("mixed inner", gzip(&mixed), InvalidRecord),
        ("mixed", mixed.clone(), InvalidRecord),
        ("cut inner", gzip(&cut), InvalidRecord),
        ("cut", cut.clone(), InvalidRecord),
        ("wrapper offset", late, InvalidRecord),
        ("zstd", zstd, InvalidRecord),
        ("too many", one.repeat(100_000), MessageTooLarge),
    ] {
        assert_eq!(produced(&set).unwrap_err().code(), code, "{name}");
    }
}

#[test]
fn a_replica_keeps_the_offsets_and_the_boundaries_of_entries() {
    for codec in CODECS {
        // Compaction has left gaps. Offsets are absolute in v0, and relative in v1.
        let log = [
            set(0, &[3, 5]),
            entry(0, 14).wrap(codec, &set(0, &[10, 11, 14])),
            entry(1, 26).wrap(codec, &set(1, &[1, 2, 6])),
            set(1, &[30]),
        ];
        let log = log.concat();
        let expected = vec![
            vec![(3, -1)],
            vec![(5, -1)],
            vec![(10, -1), (11, -1), (14, -1)],
            vec![(21, 1_001), (22, 1_002), (26, 1_006)],
            vec![(30, 1_030)],
        ];
        assert_eq!(replicated(&log, 0), expected);
        for from_offset in 1..32 {
            let mut rest = expected.clone();
            for batch in &mut rest {
                batch.retain(|(offset, _)| *offset >= from_offset);
            }
            rest.retain(|batch| !batch.is_empty());
            assert_eq!(replicated(&log, from_offset), rest, "from {from_offset}");
        }
    }
}

#[test]
fn log_append_time_of_a_wrapper_holds_for_its_messages() {
    let wrapper = Entry {
        attributes: LOG_APPEND_TIME,
        ..entry(1, 9)
    };
    let log = wrapper.wrap(Compression::Gzip, &set(1, &[0, 1]));
    assert_eq!(replicated(&log, 0), [[(8, 1_009), (9, 1_009)]]);
    let batches = convert_replicated(&log, REPLICA).unwrap().batches;
    let (_, header, _) = BatchIter::new(&batches).next().unwrap();
    assert_eq!(header.timestamp_type(), TimestampType::LogAppendTime);
}

#[test]
fn a_replica_accepts_what_consumers_can_read() {
    let inner = [set(1, &[0]), set(0, &[1]), set(1, &[2])[..20].to_vec()].concat();
    let log = entry(1, 5).wrap(Compression::Gzip, &inner);
    assert_eq!(replicated(&log, 0), [[(4, 1_000), (5, -1)]]);
}

#[test]
fn a_replica_converts_up_to_anything_but_a_valid_entry() {
    let valid = set(1, &[0, 1]);
    let batch = BatchBuilder::new(BatchOptions::default()).build().to_vec();
    let partial = set(1, &[2])[..30].to_vec();
    let unordered = entry(0, 4).wrap(Compression::Gzip, &set(0, &[4, 3]));
    for (next, is_invalid) in [(batch, false), (partial, false), (unordered, true)] {
        let converted = convert_replicated(&[&valid[..], &next].concat(), REPLICA).unwrap();
        assert_eq!((converted.entry_bytes, converted.records), (valid.len(), 2));
        assert_eq!(starts_with_message(&next), is_invalid);
        assert_eq!(convert_replicated(&next, REPLICA).is_err(), is_invalid);
    }
}

#[test]
fn a_long_log_is_converted_in_steps() {
    let log = set(0, &Vec::from_iter(0..20_000));
    let converted = convert_replicated(&log, REPLICA).unwrap();
    assert!((1..log.len()).contains(&converted.entry_bytes));
    assert!(converted.batches.len() < (1 << 20) + 100);
}
