//! Decompresses a payload one block at a time. Pure: the decoders and the buffer that a thread
//! reuses have no effect on a result.
//!
//! Creating a decoder or zeroing a buffer costs more than decompressing a small batch, so each
//! thread keeps them from their first use on. The buffer still holds bytes of earlier payloads.
//! Only the part that a decoder has just written is exposed, and a decoder is reset before each
//! payload, whatever became of the one before.

mod gzip;
mod large_payload;
mod lz4;
mod snappy;
#[cfg(test)]
mod tests;
mod zstd;

use std::cell::Cell;
use std::io::{self, BufRead, Read};
use std::mem;
use std::ops::Range;

use super::compression::{Compression, CompressionError};

use self::large_payload::LargePayloadTurn;
pub use self::large_payload::{SMALL_PAYLOAD_BYTES_MAX, is_decompressing_large_payload};
pub(super) use self::snappy::XERIAL_HEADER;

/// The output of one step for codecs without blocks, and the initial size of the buffer.
const WINDOW_BYTES: usize = 64 << 10;
/// A buffer or a decoder that has held more than this is freed after its payload. A payload of
/// that size takes far longer than allocating them again.
const RETAINED_BYTES_MAX: usize = 1 << 20;

thread_local! {
    static REUSED: Cell<Reused> = const { Cell::new(Reused::NOTHING) };
}

/// What a thread keeps between payloads.
#[derive(Default)]
struct Reused {
    buffer: Buffer,
    gzip: Option<Box<gzip::Decoder>>,
    zstd: Option<zstd::Decoder>,
}

impl Reused {
    const NOTHING: Self = Self {
        buffer: Buffer(Vec::new()),
        gzip: None,
        zstd: None,
    };
}

/// The memory into which blocks are decompressed. It is zeroed only when it grows.
#[derive(Default)]
struct Buffer(Vec<u8>);

impl Buffer {
    /// Returns the first `bytes` bytes, whose content is unspecified.
    fn room(&mut self, bytes: usize) -> &mut [u8] {
        if self.0.len() < bytes {
            self.0 = vec![0; bytes.next_multiple_of(WINDOW_BYTES)];
        }
        &mut self.0[..bytes]
    }
}

/// The position in a payload, for each codec.
enum Source<'a> {
    Uncompressed(&'a [u8]),
    Gzip(Box<gzip::Decoder>),
    Snappy(snappy::Blocks<'a>),
    Lz4(lz4::Frames<'a>),
    Zstd(zstd::Decoder, zstd::Frames<'a>),
}

/// A reader of the decompressed bytes of a payload. [`CompressionError::of`] converts its errors.
pub(super) struct Decompressor<'a> {
    source: Source<'a>,
    /// Taken from the thread, and returned on drop.
    reused: Reused,
    /// The part of the buffer that has not been consumed.
    unread: Range<usize>,
    /// The size of all blocks so far, which may exceed the limit.
    decompressed_bytes: usize,
    bytes_max: usize,
    /// The last field, so that the turn ends after the memory is freed.
    turn: LargePayloadTurn,
}

impl<'a> Decompressor<'a> {
    /// Reading fails at the first byte beyond `bytes_max`.
    pub(super) fn new(codec: Compression, payload: &'a [u8], bytes_max: usize) -> Self {
        let mut reused = REUSED.take();
        let source = match codec {
            Compression::None => Source::Uncompressed(payload),
            Compression::Gzip => {
                let mut decoder = reused.gzip.take().unwrap_or_default();
                decoder.start(payload);
                Source::Gzip(decoder)
            }
            Compression::Snappy => Source::Snappy(snappy::Blocks::new(payload, bytes_max)),
            Compression::Lz4 => Source::Lz4(lz4::Frames::new(payload)),
            Compression::Zstd => {
                let decoder = reused.zstd.take().unwrap_or_default();
                Source::Zstd(decoder, zstd::Frames::new(payload))
            }
        };
        Self {
            source,
            reused,
            unread: 0..0,
            decompressed_bytes: 0,
            bytes_max,
            turn: LargePayloadTurn::default(),
        }
    }

    /// For a produced batch, which every consumer must be able to read. Stored batches may have
    /// more forms.
    pub(super) fn strict(mut self) -> Self {
        if let Source::Lz4(frames) = &mut self.source {
            frames.make_strict();
        }
        self
    }

    /// For message format v0, whose writers computed that checksum over the wrong bytes (KIP-57).
    pub(super) fn ignore_lz4_header_checksum(&mut self) {
        if let Source::Lz4(frames) = &mut self.source {
            frames.ignore_header_checksum();
        }
    }

    /// Decompresses the next block to the start of the buffer. Returns its size, which is 0 only
    /// at the end of the payload.
    fn next_block(&mut self) -> io::Result<usize> {
        let buffer = &mut self.reused.buffer;
        match &mut self.source {
            Source::Uncompressed(rest) => rest.read(buffer.room(WINDOW_BYTES)),
            Source::Gzip(decoder) => decoder.read(buffer.room(WINDOW_BYTES)),
            Source::Snappy(blocks) => blocks.next_block(buffer, &mut self.turn),
            Source::Lz4(frames) => frames.next_block(buffer),
            Source::Zstd(decoder, frames) => {
                if self.decompressed_bytes > SMALL_PAYLOAD_BYTES_MAX && decoder.has_large_window() {
                    self.turn.take();
                }
                frames.read(decoder, buffer.room(WINDOW_BYTES))
            }
        }
    }

    fn refill(&mut self) -> io::Result<()> {
        if let Some(allowed) = self.bytes_max.checked_sub(self.decompressed_bytes) {
            let bytes = self.next_block()?;
            self.decompressed_bytes += bytes;
            self.unread = 0..bytes.min(allowed);
        }
        if self.unread.is_empty() && self.decompressed_bytes > self.bytes_max {
            return Err(too_large(self.bytes_max));
        }
        Ok(())
    }
}

impl BufRead for Decompressor<'_> {
    #[inline]
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.unread.is_empty() {
            self.refill()?;
        }
        Ok(&self.reused.buffer.0[self.unread.clone()])
    }

    #[inline]
    fn consume(&mut self, bytes: usize) {
        self.unread.start = self.unread.end.min(self.unread.start + bytes);
    }
}

impl Read for Decompressor<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.fill_buf()?.read(into)?;
        self.consume(read);
        Ok(read)
    }
}

impl Drop for Decompressor<'_> {
    fn drop(&mut self) {
        let mut reused = mem::take(&mut self.reused);
        match mem::replace(&mut self.source, Source::Uncompressed(&[])) {
            Source::Gzip(decoder) if decoder.is_small() => reused.gzip = Some(decoder),
            Source::Zstd(decoder, _) if decoder.is_small(self.decompressed_bytes) => {
                reused.zstd = Some(decoder);
            }
            Source::Uncompressed(_)
            | Source::Gzip(_)
            | Source::Snappy(_)
            | Source::Lz4(_)
            | Source::Zstd(..) => {}
        }
        if reused.buffer.0.len() > RETAINED_BYTES_MAX {
            reused.buffer = Buffer::default();
        }
        REUSED.set(reused);
    }
}

fn too_large(bytes_max: usize) -> io::Error {
    io::Error::other(CompressionError::TooLarge { bytes_max })
}
