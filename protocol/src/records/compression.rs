//! The five codecs of record batches: their names, compression, and decompression of a whole
//! payload. Pure. Output is bounded by the caller and grows as it is produced, so that neither a
//! stated length nor a decompression bomb decides what is allocated.

use std::io::{self, BufRead, Write};

use super::compressor::Compressor;
use super::decompressor::Decompressor;

/// The default limit on the decompressed size of a batch.
pub const DECOMPRESSED_BYTES_MAX: usize = 128 << 20;

/// A batch's codec, by the number in its attributes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Compression {
    None,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

impl Compression {
    /// Every codec, by its number.
    pub const ALL: [Self; 5] = [Self::None, Self::Gzip, Self::Snappy, Self::Lz4, Self::Zstd];

    /// The codec of the attributes' lowest three bits.
    #[must_use]
    pub fn from_id(id: i16) -> Option<Self> {
        Self::ALL.get(usize::try_from(id).ok()?).copied()
    }

    /// The number in the attributes.
    #[must_use]
    pub fn id(self) -> i16 {
        match self {
            Self::None => 0,
            Self::Gzip => 1,
            Self::Snappy => 2,
            Self::Lz4 => 3,
            Self::Zstd => 4,
        }
    }

    /// The name in configurations.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::None => "uncompressed",
            Self::Gzip => "gzip",
            Self::Snappy => "snappy",
            Self::Lz4 => "lz4",
            Self::Zstd => "zstd",
        }
    }
}

/// Why a payload does not decompress.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CompressionError {
    #[error("more than {bytes_max} bytes come out")]
    TooLarge { bytes_max: usize },
    #[error("the {} data are malformed: {reason}", codec.name())]
    Malformed { codec: Compression, reason: String },
}

impl CompressionError {
    /// Converts the error of a reader or writer of this codec.
    #[cold]
    pub(super) fn of(codec: Compression, error: io::Error) -> Self {
        error.downcast().unwrap_or_else(|error| Self::Malformed {
            codec,
            reason: error.to_string(),
        })
    }
}

/// Decompresses a whole payload to at most `bytes_max` bytes.
///
/// # Errors
/// The data are malformed or truncated, or the output exceeds the limit.
pub fn decompress(
    codec: Compression,
    payload: &[u8],
    bytes_max: usize,
) -> Result<Vec<u8>, CompressionError> {
    let mut out = Vec::new();
    copy(&mut Decompressor::new(codec, payload, bytes_max), &mut out)
        .map_err(|error| CompressionError::of(codec, error))?;
    Ok(out)
}

/// Recompresses a payload with the codec `to` and writes it to `out`, buffering only one block at
/// a time.
///
/// # Errors
/// The payload is malformed or decompresses to more than `bytes_max` bytes, or the codec rejects
/// the level.
pub(super) fn convert(
    (from, payload): (Compression, &[u8]),
    bytes_max: usize,
    (to, level): (Compression, Option<i32>),
    out: impl Write,
) -> Result<(), CompressionError> {
    let mut reader = Decompressor::new(from, payload, bytes_max);
    encode(to, level, &mut reader, out).map_err(|error| CompressionError::of(from, error))
}

/// Appends the compressed payload to `out`. The level is for gzip and zstd; `None` is the codec's
/// own default.
///
/// # Errors
/// The codec refuses the level.
pub fn compress(
    codec: Compression,
    level: Option<i32>,
    mut payload: &[u8],
    out: &mut Vec<u8>,
) -> Result<(), CompressionError> {
    encode(codec, level, &mut payload, out).map_err(|error| CompressionError::of(codec, error))
}

fn encode(
    codec: Compression,
    level: Option<i32>,
    payload: &mut impl BufRead,
    out: impl Write,
) -> io::Result<()> {
    let mut compressor = Compressor::new(codec, level, out)?;
    copy(payload, &mut compressor)?;
    compressor.finish()
}

/// As `io::copy`, without a buffer of its own.
fn copy(from: &mut impl BufRead, into: &mut impl Write) -> io::Result<()> {
    loop {
        let window = from.fill_buf()?;
        let bytes = window.len();
        if bytes == 0 {
            return Ok(());
        }
        into.write_all(window)?;
        from.consume(bytes);
    }
}

pub(super) fn invalid(reason: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};

    use super::super::decompressor::XERIAL_HEADER;
    use super::*;

    const CAP: usize = 1 << 20;

    fn compressed(codec: Compression, payload: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        compress(codec, None, payload, &mut out).unwrap();
        out
    }

    fn text() -> Vec<u8> {
        b"the quick brown fox jumps over the lazy dog ".repeat(4_000)
    }

    #[test]
    fn every_codec_returns_the_payload() {
        for codec in Compression::ALL {
            for payload in [Vec::new(), b"x".to_vec(), text()] {
                let small = compressed(codec, &payload);
                assert_eq!(
                    decompress(codec, &small, CAP).unwrap(),
                    payload,
                    "{codec:?}"
                );
                assert_eq!(decompress(codec, &small, payload.len()).unwrap(), payload);
            }
        }
    }

    #[test]
    fn an_lz4_frame_has_the_header_that_kafka_writes() {
        const HEADER: [u8; 7] = [0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x82];
        for payload in [Vec::new(), b"x".to_vec(), text()] {
            assert!(compressed(Compression::Lz4, &payload).starts_with(&HEADER));
        }
    }

    #[test]
    fn one_byte_over_the_cap_is_rejected() {
        for codec in Compression::ALL {
            let small = compressed(codec, &text());
            let bytes_max = text().len() - 1;
            assert_eq!(
                decompress(codec, &small, bytes_max),
                Err(CompressionError::TooLarge { bytes_max }),
                "{codec:?}"
            );
        }
    }

    #[test]
    fn every_truncation_is_rejected() {
        for codec in Compression::ALL.into_iter().skip(1) {
            let small = compressed(codec, &text()[..5_000]);
            for length in 0..small.len() {
                let got = decompress(codec, &small[..length], CAP);
                assert!(
                    got.is_err() || codec == Compression::Snappy && length == XERIAL_HEADER.len(),
                    "{codec:?} cut at {length} of {} gives {got:?}",
                    small.len()
                );
            }
        }
    }

    #[test]
    fn levels_are_obeyed() {
        for (codec, low, high) in [(Compression::Gzip, 1, 9), (Compression::Zstd, 1, 19)] {
            let mut fast = Vec::new();
            let mut dense = Vec::new();
            let noise: Vec<u8> = (0..40_000_u32)
                .map(|i| (i * i / 7).to_le_bytes()[0] & 15)
                .collect();
            compress(codec, Some(low), &noise, &mut fast).unwrap();
            compress(codec, Some(high), &noise, &mut dense).unwrap();
            assert_ne!(fast, dense);
            assert_eq!(decompress(codec, &dense, CAP).unwrap(), noise);
        }
        assert!(compress(Compression::Gzip, Some(10), b"", &mut Vec::new()).is_err());
    }

    #[test]
    fn snappy_is_read_raw_and_framed() {
        let raw = snap::raw::Encoder::new().compress_vec(&text()).unwrap();
        assert_eq!(decompress(Compression::Snappy, &raw, CAP).unwrap(), text());
        assert!(compressed(Compression::Snappy, &text()).starts_with(&XERIAL_HEADER));
    }

    #[test]
    fn a_hostile_snappy_length_is_rejected() {
        let mut framed = XERIAL_HEADER.to_vec();
        framed.extend((-1_i32).to_be_bytes());
        assert!(decompress(Compression::Snappy, &framed, CAP).is_err());
        // a raw block that states 4 GiB in six bytes
        let raw = [0xff, 0xff, 0xff, 0xff, 0x0f, 0x00];
        assert_matches!(
            decompress(Compression::Snappy, &raw, usize::MAX),
            Err(CompressionError::Malformed { .. })
        );
    }

    #[test]
    fn concatenated_frames_are_one_payload() {
        for codec in [Compression::Gzip, Compression::Lz4, Compression::Zstd] {
            let twice = [compressed(codec, b"one "), compressed(codec, b"two")].concat();
            assert_eq!(
                decompress(codec, &twice, CAP).unwrap(),
                b"one two",
                "{codec:?}"
            );
        }
    }

    #[test]
    fn lz4_is_written_as_java_reads_it() {
        let frame = compressed(Compression::Lz4, &text());
        assert_eq!(frame[..7], [0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x82]);
    }

    #[test]
    fn lz4_frames_with_checksums_and_sizes_are_read() {
        let info = FrameInfo::new()
            .block_mode(BlockMode::Linked)
            .block_size(BlockSize::Max256KB)
            .block_checksums(true)
            .content_checksum(true)
            .content_size(Some(text().len() as u64));
        let mut encoder = FrameEncoder::with_frame_info(info, Vec::new());
        encoder.write_all(&text()).unwrap();
        let frame = encoder.finish().unwrap();
        assert_eq!(decompress(Compression::Lz4, &frame, CAP).unwrap(), text());
        for length in 0..frame.len() {
            let got = decompress(Compression::Lz4, &frame[..length], CAP);
            assert!(got.is_err(), "cut at {length} of {}", frame.len());
        }
    }

    #[test]
    fn a_zstd_window_of_two_gib_is_rejected() {
        // Magic, a descriptor without content size, window log 31, one empty last block.
        let frame = [0x28, 0xb5, 0x2f, 0xfd, 0x00, (31 - 10) << 3, 1, 0, 0];
        assert!(decompress(Compression::Zstd, &frame, CAP).is_err());
        let frame = [0x28, 0xb5, 0x2f, 0xfd, 0x00, (20 - 10) << 3, 1, 0, 0];
        assert_eq!(decompress(Compression::Zstd, &frame, CAP).unwrap(), b"");
    }
}
