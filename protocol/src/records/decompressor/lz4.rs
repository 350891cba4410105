//! Decompresses concatenated LZ4 frames. Pure.
//!
//! Independent blocks are decompressed by liblz4, which is the fastest decoder and the one that
//! Apache Kafka uses. `lz4_flex` reads what only a log may contain: linked blocks, and full blocks
//! without final literals. The framing is read here, because a library's frame decoder zeroes up to
//! 4 MiB for every frame.

use std::hash::Hasher;
use std::io;

use lz4::block::decompress_to_buffer;
use lz4_flex::block::decompress_into_with_dict;
use twox_hash::XxHash32;

use super::{Buffer, WINDOW_BYTES};
use crate::records::compression::invalid;

const MAGIC: u32 = 0x184d_2204;

const VERSION_BITS: u8 = 0b1100_0000;
const VERSION: u8 = 0b0100_0000;
const INDEPENDENT_BLOCKS: u8 = 1 << 5;
const BLOCK_CHECKSUMS: u8 = 1 << 4;
const CONTENT_SIZE: u8 = 1 << 3;
const CONTENT_CHECKSUM: u8 = 1 << 2;
const RESERVED_FLAG: u8 = 1 << 1;
const DICTIONARY_ID: u8 = 1;

const END_MARK: u32 = 0;
const UNCOMPRESSED_BLOCK: u32 = 1 << 31;
/// How far a match may reach back into earlier blocks.
const HISTORY_BYTES: usize = 64 << 10;
/// No byte of a block stands for more bytes of content.
const COMPRESSION_RATIO_MAX: usize = 255;

pub(super) struct Frames<'a> {
    rest: &'a [u8],
    /// `None` between frames.
    frame: Option<Frame>,
    has_started: bool,
    is_strict: bool,
    checks_header: bool,
}

/// The header of a frame, and its content so far.
struct Frame {
    flags: u8,
    block_bytes_max: usize,
    stated_bytes: Option<u64>,
    content_bytes: u64,
    content_hash: XxHash32,
    /// The size of the previous block, which is still at the start of the buffer.
    previous_bytes: usize,
    /// The end of the content before the current block, if blocks are linked.
    history: Vec<u8>,
}

impl<'a> Frames<'a> {
    pub(super) fn new(payload: &'a [u8]) -> Self {
        Self {
            rest: payload,
            frame: None,
            has_started: false,
            is_strict: false,
            checks_header: true,
        }
    }

    /// Accepts only what Apache Kafka's Java clients can read: one frame of independent blocks.
    pub(super) fn make_strict(&mut self) {
        self.is_strict = true;
    }

    pub(super) fn ignore_header_checksum(&mut self) {
        self.checks_header = false;
    }

    /// Returns the size of the block, which is 0 only at the end of the payload.
    pub(super) fn next_block(&mut self, buffer: &mut Buffer) -> io::Result<usize> {
        let rest = &mut self.rest;
        loop {
            let frame = match &mut self.frame {
                Some(frame) => frame,
                None if rest.is_empty() && self.has_started => return Ok(0),
                None if self.is_strict && self.has_started => {
                    return Err(invalid("data follows the lz4 frame"));
                }
                None => self
                    .frame
                    .insert(Frame::take_header(rest, self.checks_header)?),
            };
            if self.is_strict && !frame.has(INDEPENDENT_BLOCKS) {
                return Err(invalid("the blocks of an lz4 frame must be independent"));
            }
            self.has_started = true;
            let block_header = u32::from_le_bytes(take(rest)?);
            if block_header != END_MARK {
                return frame.take_block(block_header, rest, buffer, self.is_strict);
            }
            frame.take_end(rest)?;
            self.frame = None;
        }
    }
}

impl Frame {
    fn take_header(rest: &mut &[u8], checks_header: bool) -> io::Result<Self> {
        if u32::from_le_bytes(take(rest)?) != MAGIC {
            return Err(invalid("an lz4 frame has the wrong magic number"));
        }
        let descriptor = *rest;
        let [flags, block_size] = take(rest)?;
        if flags & (VERSION_BITS | RESERVED_FLAG | DICTIONARY_ID) != VERSION {
            return Err(invalid("an lz4 frame has unsupported flags"));
        }
        let block_bytes_max = match block_size {
            0x40 => 64 << 10,
            0x50 => 256 << 10,
            0x60 => 1 << 20,
            0x70 => 4 << 20,
            _ => return Err(invalid("an lz4 frame has an unsupported block size")),
        };
        let stated_bytes = match flags & CONTENT_SIZE {
            0 => None,
            _ => Some(u64::from_le_bytes(take(rest)?)),
        };
        let descriptor = &descriptor[..descriptor.len() - rest.len()];
        let [_, checksum, ..] = XxHash32::oneshot(0, descriptor).to_le_bytes();
        if take(rest)? != [checksum] && checks_header {
            return Err(invalid("an lz4 frame has the wrong header checksum"));
        }
        Ok(Self {
            flags,
            block_bytes_max,
            stated_bytes,
            content_bytes: 0,
            content_hash: XxHash32::with_seed(0),
            previous_bytes: 0,
            history: Vec::new(),
        })
    }

    fn has(&self, flag: u8) -> bool {
        self.flags & flag != 0
    }

    fn take_block(
        &mut self,
        header: u32,
        rest: &mut &[u8],
        buffer: &mut Buffer,
        is_strict: bool,
    ) -> io::Result<usize> {
        let length = (header & !UNCOMPRESSED_BLOCK) as usize;
        if length > self.block_bytes_max {
            return Err(invalid("an lz4 block is larger than its frame allows"));
        }
        let block = rest.split_off(..length).ok_or_else(truncated)?;
        if self.has(BLOCK_CHECKSUMS) && take(rest)? != XxHash32::oneshot(0, block).to_le_bytes() {
            return Err(invalid("an lz4 block has the wrong checksum"));
        }
        if !self.has(INDEPENDENT_BLOCKS) {
            self.extend_history(buffer.room(self.previous_bytes));
        }
        let bytes = if header & UNCOMPRESSED_BLOCK == 0 {
            self.decompress(block, buffer, is_strict)?
        } else {
            buffer.room(length).copy_from_slice(block);
            length
        };
        // Some consumers take an empty block for the end of the frame.
        if bytes == 0 {
            return Err(invalid("an lz4 block is empty"));
        }
        if self.has(CONTENT_CHECKSUM) {
            self.content_hash.write(buffer.room(bytes));
        }
        self.content_bytes += bytes as u64;
        self.previous_bytes = bytes;
        Ok(bytes)
    }

    fn extend_history(&mut self, block: &[u8]) {
        // Trimming moves the whole history, so it is not done for every small block.
        if self.history.len() >= 2 * HISTORY_BYTES {
            self.history.drain(..self.history.len() - HISTORY_BYTES);
        }
        let reachable = &block[block.len().saturating_sub(HISTORY_BYTES)..];
        self.history.extend_from_slice(reachable);
    }

    /// The buffer grows only if the block needs it: some clients declare 4 MiB for every batch.
    fn decompress(&self, block: &[u8], buffer: &mut Buffer, is_strict: bool) -> io::Result<usize> {
        let mut room = buffer.0.len().clamp(WINDOW_BYTES, self.block_bytes_max);
        let room_max = (block.len() * COMPRESSION_RATIO_MAX).clamp(room, self.block_bytes_max);
        while self.has(INDEPENDENT_BLOCKS) {
            let capacity = i32::try_from(room).map_err(io::Error::other)?;
            match decompress_to_buffer(block, Some(capacity), buffer.room(room)) {
                Ok(bytes) => return Ok(bytes),
                // liblz4 has one error for a small buffer and for a corrupt block.
                Err(_) if room < room_max => room = (4 * room).min(room_max),
                Err(_) if is_strict => return Err(invalid("an lz4 block is corrupt")),
                Err(_) => break,
            }
        }
        decompress_into_with_dict(block, buffer.room(room_max), &self.history)
            .map_err(io::Error::other)
    }

    fn take_end(&self, rest: &mut &[u8]) -> io::Result<()> {
        if self
            .stated_bytes
            .is_some_and(|stated| stated != self.content_bytes)
        {
            return Err(invalid("an lz4 frame states the wrong content size"));
        }
        if self.has(CONTENT_CHECKSUM) && take(rest)? != self.content_hash.finish_32().to_le_bytes()
        {
            return Err(invalid("an lz4 frame has the wrong content checksum"));
        }
        Ok(())
    }
}

fn take<const BYTES: usize>(rest: &mut &[u8]) -> io::Result<[u8; BYTES]> {
    let (bytes, behind) = rest.split_first_chunk().ok_or_else(truncated)?;
    *rest = behind;
    Ok(*bytes)
}

fn truncated() -> io::Error {
    invalid("an lz4 frame is truncated")
}
