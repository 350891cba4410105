//! Decompresses the two dialects of snappy: Java frames its blocks (xerial), and librdkafka may
//! send one raw block. Pure.

use std::io;

use super::large_payload::{LargePayloadTurn, SMALL_PAYLOAD_BYTES_MAX};
use super::{Buffer, too_large};
use crate::records::compression::invalid;

const XERIAL_MAGIC: [u8; 8] = *b"\x82SNAPPY\0";
/// Magic, version, and the oldest version that can read it.
pub(in crate::records) const XERIAL_HEADER: [u8; 16] = *b"\x82SNAPPY\0\0\0\0\x01\0\0\0\x01";
/// Three bytes of snappy can stand for at most 64.
const RATIO_MAX: usize = 22;

pub(super) struct Blocks<'a> {
    /// A payload without framing, until it is read.
    raw: Option<&'a [u8]>,
    /// The unread part of a payload with framing.
    framed: &'a [u8],
    bytes_max: usize,
}

impl<'a> Blocks<'a> {
    pub(super) fn new(payload: &'a [u8], bytes_max: usize) -> Self {
        let is_framed = payload.starts_with(&XERIAL_MAGIC);
        Self {
            raw: (!is_framed).then_some(payload),
            framed: if is_framed { payload } else { &[] },
            bytes_max,
        }
    }

    /// Returns the size of the block, which is 0 only at the end of the payload.
    pub(super) fn next_block(
        &mut self,
        buffer: &mut Buffer,
        turn: &mut LargePayloadTurn,
    ) -> io::Result<usize> {
        while let Some(block) = self.take_block()? {
            let length = snap::raw::decompress_len(block)?;
            if length > block.len().saturating_mul(RATIO_MAX) {
                return Err(invalid("a snappy block states an impossible length"));
            }
            if length > self.bytes_max {
                return Err(too_large(self.bytes_max));
            }
            if length > SMALL_PAYLOAD_BYTES_MAX {
                turn.take();
            }
            let written = snap::raw::Decoder::new().decompress(block, buffer.room(length))?;
            if written > 0 {
                return Ok(written);
            }
        }
        Ok(0)
    }

    fn take_block(&mut self) -> io::Result<Option<&'a [u8]>> {
        if self.framed.starts_with(&XERIAL_MAGIC) {
            let behind = self.framed.get(XERIAL_HEADER.len()..);
            self.framed = behind.ok_or_else(|| invalid("the snappy header is truncated"))?;
        }
        if self.framed.is_empty() {
            return Ok(self.raw.take());
        }
        let Some((length, behind)) = self.framed.split_first_chunk() else {
            return Err(invalid("a snappy block's length is truncated"));
        };
        let length = usize::try_from(i32::from_be_bytes(*length))
            .map_err(|_| invalid("a snappy block's length is negative"))?;
        let Some((block, behind)) = behind.split_at_checked(length) else {
            return Err(invalid("a snappy block is truncated"));
        };
        self.framed = behind;
        Ok(Some(block))
    }
}
