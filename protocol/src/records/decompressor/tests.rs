//! Tests of the reuse of decoders, and of validation across blocks. Pure.

use std::io::Write;

use lz4_flex::frame::{BlockMode, BlockSize, FrameDecoder, FrameEncoder, FrameInfo};
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;

use super::*;
use crate::records::batch::seal;
use crate::records::{
    BATCH_HEADER_BYTES, BatchBuilder, BatchError, BatchHeader, BatchOptions, Header,
    LOG_OVERHEAD_BYTES, ProduceRules, compress, decompress, validate_produced,
};

const CODECS: [Compression; 4] = [
    Compression::Gzip,
    Compression::Snappy,
    Compression::Lz4,
    Compression::Zstd,
];
const CAP: usize = 16 << 20;

fn compressed(codec: Compression, content: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    compress(codec, None, content, &mut out).unwrap();
    out
}

fn text(bytes: usize) -> Vec<u8> {
    let words =
        (0_usize..).flat_map(|number| format!("word {} ", number * number % 977).into_bytes());
    words.take(bytes).collect()
}

/// An LZ4 frame with a block for each chunk.
fn lz4_frame(info: FrameInfo, content: &[u8], chunk_bytes: usize) -> Vec<u8> {
    let mut encoder = FrameEncoder::with_frame_info(info, Vec::new());
    for chunk in content.chunks(chunk_bytes) {
        encoder.write_all(chunk).unwrap();
        encoder.flush().unwrap();
    }
    encoder.finish().unwrap()
}

fn inspect<T>(look: impl FnOnce(&mut Reused) -> T) -> T {
    let mut reused = REUSED.take();
    let seen = look(&mut reused);
    REUSED.set(reused);
    seen
}

/// The size of this thread's buffer, and whether it has a gzip and a zstd decoder.
fn retained() -> (usize, bool, bool) {
    inspect(|reused| {
        (
            reused.buffer.0.len(),
            reused.gzip.is_some(),
            reused.zstd.is_some(),
        )
    })
}

#[test]
fn the_buffer_and_the_decoders_are_created_at_first_use_and_kept() {
    REUSED.take();
    decompress(Compression::Lz4, &compressed(Compression::Lz4, b"x"), CAP).unwrap();
    assert_eq!(retained(), (WINDOW_BYTES, false, false));
    inspect(|reused| reused.buffer.0.fill(0xaa));
    for codec in CODECS {
        decompress(codec, &compressed(codec, &text(100)), CAP).unwrap();
    }
    assert_eq!(retained(), (WINDOW_BYTES, true, true));
    let is_untouched = inspect(|reused| reused.buffer.0[1_000..].iter().all(|byte| *byte == 0xaa));
    assert!(is_untouched, "the buffer was zeroed or replaced");
}

#[test]
fn what_a_large_payload_needed_is_freed() {
    REUSED.take();
    let large = vec![7; 2 << 20];
    let raw_snappy = snap::raw::Encoder::new().compress_vec(&large).unwrap();
    let one_lz4_block = lz4_frame(FrameInfo::new().block_size(BlockSize::Max4MB), &large, CAP);
    for (codec, payload) in [
        (Compression::Snappy, raw_snappy),
        (Compression::Lz4, one_lz4_block),
    ] {
        assert!(decompress(codec, &payload, CAP).unwrap() == large);
        assert_eq!(retained(), (0, false, false), "{codec:?}");
    }
    let mut stored_gzip = Vec::new();
    compress(Compression::Gzip, Some(0), &large, &mut stored_gzip).unwrap();
    // Magic, a descriptor without content size, window log 27, one empty last block.
    let large_window = vec![0x28, 0xb5, 0x2f, 0xfd, 0x00, (27 - 10) << 3, 1, 0, 0];
    for (codec, payload) in [
        (Compression::Gzip, stored_gzip),
        (Compression::Zstd, compressed(Compression::Zstd, &large)),
        (Compression::Zstd, large_window),
    ] {
        decompress(codec, &payload, CAP).unwrap();
        assert_eq!(retained(), (WINDOW_BYTES, false, false), "{codec:?}");
    }
}

#[test]
fn a_declared_lz4_block_size_allocates_nothing() {
    REUSED.take();
    let frame = lz4_frame(
        FrameInfo::new().block_size(BlockSize::Max4MB),
        &text(5_000),
        CAP,
    );
    assert_eq!(
        decompress(Compression::Lz4, &frame, CAP).unwrap(),
        text(5_000)
    );
    assert_eq!(retained().0, WINDOW_BYTES);
}

#[test]
fn a_raw_snappy_block_beyond_the_limit_is_too_large() {
    let mut builder = BatchBuilder::new(BatchOptions::default());
    builder.append(0, None, Some(&[7; 5_000]), &[]);
    let plain = builder.build();
    let raw = snap::raw::Encoder::new().compress_vec(&plain[BATCH_HEADER_BYTES..]);
    let batch = with_payload(&plain, Compression::Snappy, &raw.unwrap());
    let bytes_max = 4_000;
    let rules = ProduceRules {
        decompressed_bytes_max: bytes_max,
        ..ProduceRules::default()
    };
    let too_large = CompressionError::TooLarge { bytes_max };
    assert_eq!(validate_produced(&batch, &rules), Err(too_large.into()));
}

#[test]
fn an_lz4_match_cannot_reach_before_its_frame() {
    for mode in [BlockMode::Independent, BlockMode::Linked] {
        let earlier = lz4_frame(FrameInfo::new().block_mode(mode), &text(1_000), 100);
        let with_match_at = |distance: u8| {
            // One literal, a match of four bytes, and five literals.
            let block = [0x10, b'a', distance, 0, 0x50, 1, 2, 3, 4, 5];
            let frame = [&earlier[..7], &[10, 0, 0, 0], &block, &[0; 4]].concat();
            decompress(Compression::Lz4, &[&earlier[..], &frame].concat(), CAP)
        };
        assert!(
            with_match_at(1)
                .unwrap()
                .ends_with(b"aaaaa\x01\x02\x03\x04\x05")
        );
        assert!(with_match_at(2).is_err());
        // Apache Kafka, which reads only independent blocks, takes a distance of 0 for zeros.
        let ending = with_match_at(0).map(|content| content[1_000..].to_vec());
        let as_kafka = b"a\0\0\0\0\x01\x02\x03\x04\x05".to_vec();
        assert_eq!(
            ending.ok(),
            (mode == BlockMode::Independent).then_some(as_kafka)
        );
    }
}

fn lz4_frame_of_block(size: BlockSize, block: &[u8]) -> Vec<u8> {
    let header = &lz4_frame(FrameInfo::new().block_size(size), b"x", 1)[..7];
    let length = u32::try_from(block.len()).unwrap().to_le_bytes();
    [header, &length, block, &[0; 4]].concat()
}

#[test]
fn a_full_lz4_block_without_final_literals_is_read_only_from_a_log() {
    // One literal, and a match of 19 + 256 * 255 + 236 bytes.
    let block = [&[0x1f, b'a', 1, 0][..], &[255; 256], &[236, 0]].concat();
    let frame = lz4_frame_of_block(BlockSize::Max64KB, &block);
    assert!(decompress(Compression::Lz4, &frame, CAP).unwrap() == [b'a'; 64 << 10]);
    let mut produced = lz4::Frames::new(&frame);
    produced.make_strict();
    assert!(produced.next_block(&mut Buffer::default()).is_err());
}

#[test]
fn a_small_corrupt_lz4_block_does_not_grow_the_buffer() {
    REUSED.take();
    let frame = lz4_frame_of_block(BlockSize::Max4MB, &[0xff; 20]);
    assert!(decompress(Compression::Lz4, &frame, CAP).is_err());
    assert_eq!(retained().0, WINDOW_BYTES);
}

#[test]
fn linked_lz4_blocks_reach_back_over_many_blocks() {
    let content = text(400_000);
    for chunk_bytes in [1_000, 70_000, 400_000] {
        let info = FrameInfo::new().block_mode(BlockMode::Linked);
        let frame = lz4_frame(info.block_size(BlockSize::Max256KB), &content, chunk_bytes);
        assert!(decompress(Compression::Lz4, &frame, CAP).unwrap() == content);
    }
}

/// The header of `batch` with another codec and payload.
fn with_payload(batch: &[u8], codec: Compression, payload: &[u8]) -> Vec<u8> {
    let length = BATCH_HEADER_BYTES - LOG_OVERHEAD_BYTES + payload.len();
    let header = BatchHeader {
        attributes: codec.id(),
        batch_length: length.try_into().unwrap(),
        ..BatchHeader::parse(batch).unwrap()
    };
    let mut batch = [&header.to_bytes(), payload].concat();
    seal(&mut batch);
    batch
}

#[test]
fn a_produced_lz4_batch_is_one_frame_of_independent_blocks() {
    let mut builder = BatchBuilder::new(BatchOptions::default());
    builder.append(0, None, Some(&text(200)), &[]);
    let plain = builder.build();
    let records = &plain[BATCH_HEADER_BYTES..];
    let frame = |mode, content| lz4_frame(FrameInfo::new().block_mode(mode), content, 50);
    let (first, second) = records.split_at(100);
    let two_frames = [first, second].map(|half| frame(BlockMode::Independent, half));
    for (payload, is_accepted) in [
        (frame(BlockMode::Independent, records), true),
        (frame(BlockMode::Linked, records), false),
        (two_frames.concat(), false),
    ] {
        let batch = with_payload(&plain, Compression::Lz4, &payload);
        let validated = validate_produced(&batch, &ProduceRules::default());
        assert_eq!(validated.is_ok(), is_accepted);
        let stored = decompress(Compression::Lz4, &payload, CAP);
        assert_eq!(stored.unwrap(), records);
    }
}

type Changes = Vec<(Index, u8)>;

fn changes() -> impl Strategy<Value = Changes> {
    let byte = prop_oneof![select(vec![0, 1, 2, 0x7f, 0x80, 0xff]), any::<u8>()];
    prop::collection::vec((any::<Index>(), byte), 0..3)
}

fn changed(mut bytes: Vec<u8>, changes: &Changes) -> Vec<u8> {
    for (at, byte) in changes {
        *at.get_mut(&mut bytes) = *byte;
    }
    bytes
}

fn plain_batch() -> impl Strategy<Value = Vec<u8>> {
    let timestamp = prop_oneof![30 => 0..100_i64, 2 => Just(50_000), 1 => Just(4_000_000)];
    let record = (
        timestamp,
        prop::bool::weighted(0.95),
        0..80_usize,
        prop::bool::weighted(0.1),
    );
    prop::collection::vec(record, 1..20).prop_map(|records| {
        let mut builder = BatchBuilder::new(BatchOptions::default());
        for (timestamp, has_key, value_bytes, has_header) in records {
            let headers = [Header {
                key: b"name",
                value: None,
            }];
            let headers = &headers[..usize::from(has_header)];
            let key = has_key.then_some(b"key".as_slice());
            builder.append(timestamp, key, Some(&text(value_bytes)), headers);
        }
        builder.build().to_vec()
    })
}

/// A slice and a stream name different causes for a record that runs past the end of the payload.
fn without_cause(error: BatchError) -> Result<i32, BatchError> {
    if let BatchError::BadRecord { index, .. } = error {
        return Ok(index);
    }
    Err(error)
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 1_000, ..ProptestConfig::default() })]

    #[test]
    fn compression_and_block_boundaries_do_not_change_the_result_of_validation(
        plain in plain_batch(),
        changes in changes(),
        codec in select(CODECS.to_vec()),
        block_bytes in 30..1_500_usize,
        is_compacted: bool,
    ) {
        let rules = ProduceRules { is_compacted, ..ProduceRules::default() };
        let records = changed(plain[BATCH_HEADER_BYTES..].to_vec(), &changes);
        let frames: Vec<u8> = if codec == Compression::Lz4 {
            lz4_frame(FrameInfo::new(), &records, block_bytes)
        } else {
            records.chunks(block_bytes).flat_map(|chunk| compressed(codec, chunk)).collect()
        };
        let validate = |codec, payload| {
            let valid = validate_produced(&with_payload(&plain, codec, payload), &rules);
            valid.map(|valid| valid.rewrite).map_err(without_cause)
        };
        prop_assert_eq!(validate(codec, &frames), validate(Compression::None, &records));
    }

    #[test]
    fn a_result_does_not_depend_on_the_payloads_before_it(
        codec in select(CODECS.to_vec()),
        payloads in prop::collection::vec((1..3_000_usize, changes(), select(vec![500, CAP])), 2..5),
    ) {
        for (bytes, changes, bytes_max) in payloads {
            let payload = changed(compressed(codec, &text(bytes)), &changes);
            let used = REUSED.take();
            let with_new_decoders = decompress(codec, &payload, bytes_max);
            REUSED.set(used);
            inspect(|reused| reused.buffer.0.fill(0xaa));
            prop_assert_eq!(decompress(codec, &payload, bytes_max), with_new_decoders);
        }
    }

    #[test]
    fn lz4_frames_are_read_as_the_library_reads_them(
        bytes in 1..600_usize,
        chunk_bytes in 20..600_usize,
        mode in select(vec![BlockMode::Independent, BlockMode::Linked]),
        [has_block_checksums, has_content_checksum, has_size]: [bool; 3],
        changes in changes(),
    ) {
        let info = FrameInfo::new()
            .block_mode(mode)
            .block_checksums(has_block_checksums)
            .content_checksum(has_content_checksum)
            .content_size(has_size.then_some(bytes as u64));
        let frame = changed(lz4_frame(info, &text(bytes), chunk_bytes), &changes);
        // The library also stops without an error at an empty block and at the end of its input. So the frame must
        // have its end mark, and is followed by bytes that the library must leave.
        let has_end_mark = has_content_checksum || frame.ends_with(&[0; 4]);
        let input = [&frame[..], &[0xff; 4]].concat();
        let mut library = FrameDecoder::new(input.as_slice());
        let mut content = Vec::new();
        let read = library.read_to_end(&mut content);
        // The library refuses a match at distance 0, which Apache Kafka accepts.
        prop_assume!(!format!("{read:?}").contains("OffsetZero"));
        let is_valid = has_end_mark && read.is_ok() && library.get_ref().len() == 4;
        prop_assert_eq!(decompress(Compression::Lz4, &frame, CAP).ok(), is_valid.then_some(content));
    }
}
