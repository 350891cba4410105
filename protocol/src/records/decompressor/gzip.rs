//! Decompresses concatenated gzip members with a reusable decoder. Pure.

use std::io::{self, BufRead, Cursor, Read};
use std::mem;

use flate2::bufread::GzDecoder;

use super::RETAINED_BYTES_MAX;

/// The library's decoder owns its input, so it reads a copy of the payload. The copy costs far
/// less than a new decoder.
pub(super) struct Decoder(GzDecoder<Cursor<Vec<u8>>>);

impl Default for Decoder {
    fn default() -> Self {
        Self(GzDecoder::new(Cursor::default()))
    }
}

impl Decoder {
    pub(super) fn start(&mut self, payload: &[u8]) {
        let input = self.0.get_mut();
        input.set_position(0);
        input.get_mut().clear();
        input.get_mut().reserve_exact(payload.len());
        input.get_mut().extend_from_slice(payload);
        self.start_member();
    }

    fn start_member(&mut self) {
        let input = mem::take(self.0.get_mut());
        self.0.reset(input);
    }

    /// Returns 0 only at the end of the payload.
    pub(super) fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        loop {
            let read = self.0.read(into)?;
            if read > 0 || self.0.get_mut().fill_buf()?.is_empty() {
                return Ok(read);
            }
            self.start_member();
        }
    }

    /// Whether the decoder is small enough to be retained.
    pub(super) fn is_small(&self) -> bool {
        self.0.get_ref().get_ref().capacity() <= RETAINED_BYTES_MAX
    }
}
