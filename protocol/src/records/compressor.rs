//! Compresses a payload as it is written, buffering only one block at a time. Pure.

use std::io::{self, Write};

use flate2::write::GzEncoder;
use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};
use zstd::zstd_safe::CParameter;

use super::compression::{Compression, invalid};
use super::decompressor::XERIAL_HEADER;

const XERIAL_BLOCK_BYTES: usize = 32 << 10;

/// The tables of higher zstd levels are sized for long streams, and take up to 700 MiB for a batch of any size.
const ZSTD_SMALL_LEVEL_MAX: i32 = 6;
/// Those levels get a window and tables of this many bits, which cover a batch of the default maximum size.
const ZSTD_TABLE_BITS: u32 = 20;

fn zstd_encoder<W: Write>(out: W, level: i32) -> io::Result<zstd::Encoder<'static, W>> {
    let mut encoder = zstd::Encoder::new(out, level)?;
    if level > ZSTD_SMALL_LEVEL_MAX {
        for size in [
            CParameter::WindowLog,
            CParameter::HashLog,
            CParameter::ChainLog,
        ] {
            encoder.set_parameter(size(ZSTD_TABLE_BITS))?;
        }
    }
    Ok(encoder)
}

/// A writer that compresses into `W`. The output is complete after [`Compressor::finish`].
pub(super) enum Compressor<W: Write> {
    Uncompressed(W),
    Gzip(Box<GzEncoder<W>>),
    Snappy(Box<XerialEncoder<W>>),
    Lz4(Box<FrameEncoder<W>>),
    Zstd(zstd::Encoder<'static, W>),
}

impl<W: Write> Compressor<W> {
    /// The level is for gzip and zstd; `None` is the codec's own default.
    pub(super) fn new(codec: Compression, level: Option<i32>, out: W) -> io::Result<Self> {
        Ok(match codec {
            Compression::None => Self::Uncompressed(out),
            Compression::Gzip => Self::Gzip(Box::new(GzEncoder::new(out, gzip_level(level)?))),
            Compression::Snappy => Self::Snappy(Box::new(XerialEncoder::new(out)?)),
            Compression::Lz4 => {
                // Java reads independent blocks only.
                let info = FrameInfo::new()
                    .block_mode(BlockMode::Independent)
                    .block_size(BlockSize::Max64KB);
                Self::Lz4(Box::new(FrameEncoder::with_frame_info(info, out)))
            }
            Compression::Zstd => Self::Zstd(zstd_encoder(out, level.unwrap_or_default())?),
        })
    }

    pub(super) fn finish(self) -> io::Result<()> {
        match self {
            Self::Uncompressed(_) => Ok(()),
            Self::Gzip(encoder) => encoder.finish().map(drop),
            Self::Snappy(mut encoder) => encoder.flush(),
            Self::Lz4(mut encoder) => {
                // Otherwise a frame of one block would state its content size, which Kafka omits.
                encoder.flush()?;
                encoder.finish().map(drop).map_err(Into::into)
            }
            Self::Zstd(encoder) => encoder.finish().map(drop),
        }
    }

    fn writer(&mut self) -> &mut dyn Write {
        match self {
            Self::Uncompressed(out) => out,
            Self::Gzip(encoder) => encoder,
            Self::Snappy(encoder) => encoder,
            Self::Lz4(encoder) => encoder,
            Self::Zstd(encoder) => encoder,
        }
    }
}

impl<W: Write> Write for Compressor<W> {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        self.writer().write(data)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.writer().flush()
    }
}

fn gzip_level(level: Option<i32>) -> io::Result<flate2::Compression> {
    match level.map(u32::try_from) {
        Some(Ok(level @ 0..=9)) => Ok(flate2::Compression::new(level)),
        None | Some(Err(_)) => Ok(flate2::Compression::default()),
        Some(Ok(_)) => Err(invalid("gzip has the levels 0 to 9")),
    }
}

/// Writes snappy in Java's framing.
pub(super) struct XerialEncoder<W> {
    out: W,
    encoder: snap::raw::Encoder,
    /// The input of the next block.
    pending: Vec<u8>,
}

impl<W: Write> XerialEncoder<W> {
    fn new(mut out: W) -> io::Result<Self> {
        out.write_all(&XERIAL_HEADER)?;
        Ok(Self {
            out,
            encoder: snap::raw::Encoder::new(),
            pending: Vec::with_capacity(XERIAL_BLOCK_BYTES),
        })
    }
}

impl<W: Write> Write for XerialEncoder<W> {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        if self.pending.len() == XERIAL_BLOCK_BYTES {
            self.flush()?;
        }
        let taken = data.len().min(XERIAL_BLOCK_BYTES - self.pending.len());
        self.pending.extend_from_slice(&data[..taken]);
        Ok(taken)
    }

    /// Ends the current block.
    fn flush(&mut self) -> io::Result<()> {
        if self.pending.is_empty() {
            return Ok(());
        }
        let block = self.encoder.compress_vec(&self.pending)?;
        self.pending.clear();
        let length = i32::try_from(block.len()).map_err(|_| invalid("the block is too long"))?;
        self.out.write_all(&length.to_be_bytes())?;
        self.out.write_all(&block)
    }
}
