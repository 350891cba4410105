//! Corrupt and random bytes for everything that reads batches, message sets, Produce and Fetch: no
//! panic, and no more memory than the bytes received justify. Seeded; `MILLRACE_FUZZ_SECONDS` sets how long.

use std::time::{Duration, Instant};

use crate::message_encoder::{Entry, framed};
use crate::random::Random;
use bytes::Bytes;
use protocol::codec::{Message, Writer};
use protocol::fetch::FetchRequest;
use protocol::messages::{fetch_request, produce_request};
use protocol::produce::{ProduceOutcome, ProduceRequest};
use protocol::records::{
    BatchBuilder, BatchHeader, BatchIter, BatchOptions, Compression, ControlRecord, ProduceRules,
    RecordIter, ReplicaRules, check_crc, convert_produced, convert_replicated, decompress,
    first_at_or_after, max_timestamp_record, records_of, set_max_timestamp, validate_produced,
};
use protocol::types::Uuid;

/// What `work` needed at most beyond what was live before.
fn peak_of<T>(work: impl FnOnce() -> T) -> usize {
    crate::allocation::peak_of(work).1
}

impl Random {
    /// Corrupts the bytes at one to four positions.
    fn corrupt(&mut self, bytes: &mut Vec<u8>) {
        const NUMBERS: [i32; 8] = [-1, -2, 0, 1, i32::MIN, i32::MAX, 0x00ff_ffff, 1_000_000];
        for _ in 0..=self.below(4) {
            let at = self.below(bytes.len().max(1));
            match self.below(6) {
                0 => bytes.truncate(at),
                1 => bytes.insert(at, self.byte()),
                2 if bytes.len() >= at + 4 => {
                    let number = NUMBERS[self.below(NUMBERS.len())];
                    bytes[at..at + 4].copy_from_slice(&number.to_be_bytes());
                }
                3 if bytes.len() >= at + 5 => {
                    bytes[at..at + 5].copy_from_slice(&[0xff, 0xff, 0xff, 0xff, 0x0f]);
                }
                4 => bytes.extend_from_within(at..),
                _ if at < bytes.len() => bytes[at] ^= 1 << self.below(8),
                _ => bytes.push(self.byte()),
            }
        }
    }
}

const CAP: usize = 1 << 20;
/// Codecs have tables and windows of their own, whatever the input: lz4 blocks of 8 MiB twice.
const CODEC_BYTES: usize = 24 << 20;
const SMALL_BYTES: usize = 64 << 10;

fn batch(random: &mut Random) -> Vec<u8> {
    let options = BatchOptions {
        compression: Compression::ALL[random.below(5)],
        is_control: random.below(8) == 0,
        ..BatchOptions::default()
    };
    if options.is_control {
        let control = ControlRecord::LeaderChange {
            leader_id: 1,
            voters: vec![1, 2, 3],
            granting_voters: vec![1, 2],
        };
        return control.to_batch(1_000, options).to_vec();
    }
    let mut builder = BatchBuilder::new(options);
    for _ in 0..=random.below(20) {
        let value = vec![random.byte(); random.below(200)];
        builder.append(1_000, Some(b"key"), Some(&value), &[]);
    }
    builder.build().to_vec()
}

/// Reads a batch in every way there is; its CRC may be right although its content is corrupt.
fn read_batch(bytes: &[u8]) {
    for is_compacted in [false, true] {
        let rules = ProduceRules {
            is_compacted,
            now_ms: 1_000,
            decompressed_bytes_max: CAP,
            ..ProduceRules::default()
        };
        if let Err(error) = validate_produced(bytes, &rules) {
            let _code = error.code();
        }
    }
    for (_, header, batch) in BatchIter::new(bytes) {
        assert_eq!(batch.len(), header.size_bytes());
        let _found = first_at_or_after(batch, 900, 0, CAP);
        let _found = max_timestamp_record(batch, 0, CAP);
        let _type = ControlRecord::type_of_batch(batch, &header, CAP);
        let Ok(payload) = records_of(batch, &header, CAP) else {
            continue;
        };
        assert!(payload.len() <= CAP.max(batch.len()));
        for record in RecordIter::new(&payload).map_while(Result::ok) {
            assert_eq!(record.headers.into_iter().count(), record.headers.len());
            let _control = ControlRecord::from_record(&record);
        }
    }
}

fn fuzz_batch(random: &mut Random) {
    let mut bytes = batch(random);
    if random.below(4) == 0 {
        bytes.extend(batch(random));
    }
    random.corrupt(&mut bytes);
    if let (Ok(header), true) = (BatchHeader::parse(&bytes), random.below(4) > 0) {
        // with a right CRC the corruption reaches the deeper checks
        set_max_timestamp(&mut bytes, header.timestamp_type(), header.max_timestamp);
    }
    let peak = peak_of(|| read_batch(&bytes));
    assert!(
        peak <= 4 * CAP + CODEC_BYTES,
        "{peak} bytes for {}",
        bytes.len()
    );
}

fn fuzz_codec(random: &mut Random) {
    let mut bytes = batch(random);
    random.corrupt(&mut bytes);
    for codec in Compression::ALL {
        let peak = peak_of(|| decompress(codec, bytes.get(61..).unwrap_or_default(), CAP));
        assert!(
            peak <= 4 * CAP + CODEC_BYTES,
            "{codec:?} takes {peak} bytes"
        );
    }
}

/// Entries, some of them wrappers. Corruption inside an entry gets a right CRC, and so reaches the deeper
/// checks.
fn message_set(random: &mut Random, magic: u8, depth: usize) -> Vec<u8> {
    let mut set = Vec::new();
    let mut offset = 0;
    for _ in 0..=random.below(3) {
        offset += i64::from(random.byte() % 16);
        let value = vec![random.byte(); random.below(200)];
        let entry = Entry {
            offset,
            magic: magic ^ u8::from(random.below(32) == 0),
            attributes: random.byte() & 0b1000,
            timestamp: 1_000,
            key: Some(b"key"),
            value: Some(&value),
        };
        let mut bytes = if random.below(2 + 30 * depth) == 0 {
            let codec = Compression::ALL[1 + random.below(4)];
            entry.wrap(codec, &message_set(random, magic, depth + 1))
        } else {
            entry.encode()
        };
        if random.below(6) == 0 {
            let mut body = bytes.split_off(16);
            random.corrupt(&mut body);
            bytes = framed(offset, &body);
        }
        set.extend(bytes);
    }
    if random.below(4) == 0 {
        random.corrupt(&mut set);
    }
    set
}

/// Whatever is converted is a well-formed batch.
fn convert_message_set(set: &[u8]) {
    let rules = ProduceRules {
        decompressed_bytes_max: CAP,
        ..ProduceRules::default()
    };
    let replica = ReplicaRules {
        from_offset: 3,
        leader_epoch: 0,
        batch_bytes_max: CAP,
    };
    let produced = convert_produced(set, &rules, None, None);
    let replicated = convert_replicated(set, replica).map(|converted| converted.batches);
    for batches in [produced, replicated].into_iter().flatten() {
        let mut walk = BatchIter::new(&batches);
        for (_, header, batch) in &mut walk {
            check_crc(batch, &header).unwrap();
            let payload = records_of(batch, &header, CAP).unwrap();
            let records = RecordIter::new(&payload).map(|record| record.unwrap().offset_delta);
            let deltas: Vec<i32> = records.collect();
            assert_eq!(Ok(deltas.len()), usize::try_from(header.records_count));
            assert!(deltas[0] == 0 && deltas.is_sorted_by(|a, b| a < b));
            assert!(header.base_offset >= 0 && deltas.last() <= Some(&header.last_offset_delta));
        }
        assert_eq!(walk.position(), batches.len());
    }
}

fn fuzz_message_set(random: &mut Random) {
    let magic = random.byte() & 1;
    let set = message_set(random, magic, 0);
    let peak = peak_of(|| convert_message_set(&set));
    assert!(
        peak <= 4 * CAP + CODEC_BYTES,
        "{peak} bytes for {}",
        set.len()
    );
}

/// One message of 16 MiB, within the limit and beyond it.
fn large_wrappers_are_converted_in_little_memory() {
    let zeros = vec![0; 16 << 20];
    let inner = Entry {
        value: Some(&zeros),
        ..Entry::default()
    };
    let inner = inner.encode();
    for codec in [Compression::Gzip, Compression::Snappy, Compression::Lz4] {
        let wrapper = Entry::default().wrap(codec, &inner);
        for (decompressed_bytes_max, is_accepted) in [(32 << 20, true), (CAP, false)] {
            let rules = ProduceRules {
                decompressed_bytes_max,
                ..ProduceRules::default()
            };
            let convert = || convert_produced(&wrapper, &rules, None, None);
            let peak = peak_of(|| assert_eq!(convert().is_ok(), is_accepted));
            assert!(peak <= 4 * CAP, "{codec:?} takes {peak} bytes");
        }
    }
}

fn encoded(message: &impl Message, version: i16) -> Vec<u8> {
    let mut writer = Writer::new();
    message.encode(&mut writer, version);
    writer.freeze().to_vec()
}

fn fuzz_produce(random: &mut Random) {
    let version = i16::try_from(random.below(14)).unwrap();
    let topic = produce_request::TopicProduceData {
        name: "topic".to_owned(),
        topic_id: Uuid::from_u128(7),
        partition_data: vec![
            produce_request::PartitionProduceData {
                index: 3,
                records: Some(vec![5; random.below(100)].into()),
            };
            random.below(4)
        ],
    };
    let request = produce_request::ProduceRequest {
        transactional_id: (version >= 3).then(|| "txn".to_owned()),
        acks: -1,
        timeout_ms: 1_000,
        topic_data: vec![topic; random.below(4)],
    };
    let mut bytes = encoded(&request, version);
    random.corrupt(&mut bytes);
    let body = Bytes::from(bytes);
    let peak = peak_of(|| ProduceRequest::parse(body.clone(), version));
    assert!(
        peak <= 64 * body.len() + SMALL_BYTES,
        "{peak} bytes for {}",
        body.len()
    );
    let Ok(request) = ProduceRequest::parse(body.clone(), version) else {
        return;
    };
    let records: usize = (request.partitions.iter())
        .filter_map(|partition| request.records(partition))
        .map(|records| records.len())
        .sum();
    assert!(records <= body.len());
    let outcomes = vec![ProduceOutcome::appended(1, -1, 0); request.partitions.len()];
    request.write_response(&mut Writer::new(), version, &outcomes, &[], 0);
}

fn fuzz_fetch(random: &mut Random) {
    let version = 4 + i16::try_from(random.below(15)).unwrap();
    let request = fetch_request::FetchRequest {
        cluster_id: Some("cluster".to_owned()),
        topics: vec![
            fetch_request::FetchTopic {
                topic: "topic".to_owned(),
                topic_id: Uuid::from_u128(7),
                partitions: vec![Default::default(); random.below(5)],
            };
            random.below(4)
        ],
        forgotten_topics_data: vec![
            fetch_request::ForgottenTopic {
                topic: "other".to_owned(),
                topic_id: Uuid::from_u128(8),
                partitions: vec![1, 2, 3],
            };
            random.below(3)
        ],
        rack_id: "rack".to_owned(),
        ..Default::default()
    };
    let mut bytes = encoded(&request, version);
    random.corrupt(&mut bytes);
    let body = Bytes::from(bytes);
    let peak = peak_of(|| FetchRequest::parse(body.clone(), version));
    assert!(
        peak <= 64 * body.len() + SMALL_BYTES,
        "{peak} bytes for {}",
        body.len()
    );
}

/// Counts that the bytes cannot hold, and a body that is all topics: the worst honest ratio.
fn huge_counts_cost_nothing() {
    for version in 3..=13 {
        for count in [
            [0x7f, 0xff, 0xff, 0xff],
            [0xff; 4],
            [0x00, 0x0f, 0x42, 0x40],
        ] {
            let front: &[u8] = if version >= 9 { &[0] } else { &[0xff, 0xff] };
            let body = [front, &[0, 1, 0, 0, 0, 1], &count].concat();
            let body = Bytes::from(body);
            assert!(peak_of(|| ProduceRequest::parse(body.clone(), version)) < 1_000);
        }
    }
    let mut writer = Writer::new();
    writer.raw(&[0, 0, 1, 0, 0, 0, 1]);
    writer.unsigned_varint(500_001);
    writer.raw(&[1, 1, 0].repeat(500_000));
    writer.empty_tagged_fields();
    let body = writer.freeze();
    let parse = || ProduceRequest::parse(body.clone(), 9);
    assert_eq!(parse().map(|request| request.topics.len()), Ok(500_000));
    let peak = peak_of(parse);
    assert!(peak <= 64 * body.len(), "{peak} bytes for {}", body.len());
}

fn bombs_stay_small() {
    let zeros = vec![0; 64 << 20];
    for codec in Compression::ALL.into_iter().skip(1) {
        let mut bomb = Vec::new();
        protocol::records::compress(codec, None, &zeros, &mut bomb).unwrap();
        let peak = peak_of(|| assert!(decompress(codec, &bomb, CAP).is_err()));
        assert!(
            peak <= 4 * CAP + CODEC_BYTES,
            "{codec:?} takes {peak} bytes"
        );
    }
}

#[test]
#[expect(
    clippy::disallowed_methods,
    reason = "the loop is bounded by real time"
)]
fn hostile_bytes_cost_little_and_break_nothing() {
    huge_counts_cost_nothing();
    bombs_stay_small();
    large_wrappers_are_converted_in_little_memory();
    let seconds = std::env::var("MILLRACE_FUZZ_SECONDS").ok();
    let seconds = seconds.map_or(5, |text| text.parse().expect("a number of seconds"));
    let (start, limit) = (Instant::now(), Duration::from_secs(seconds));
    let mut rounds = 0;
    while start.elapsed() < limit {
        let random = &mut Random::new(rounds);
        fuzz_batch(random);
        fuzz_codec(random);
        fuzz_message_set(random);
        fuzz_produce(random);
        fuzz_fetch(random);
        rounds += 1;
    }
    println!("{rounds} rounds in {seconds} s");
}
