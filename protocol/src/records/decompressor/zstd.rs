//! Decompresses concatenated zstd frames with a reusable context. Pure.

use std::io;

use zstd::zstd_safe::{DCtx, DParameter, InBuffer, OutBuffer, ResetDirective, get_error_name};

use super::RETAINED_BYTES_MAX;
use crate::records::compression::invalid;

/// Level 22 needs this window; larger ones are refused.
const WINDOW_LOG_MAX: u32 = 27;
/// A context allocates the window that a frame declares: 2 MiB at the default level of the Java
/// producer, and 8 MiB at level 19. It touches only as much of it as the frame's content fills.
const RETAINED_CONTEXT_BYTES_MAX: usize = 9 << 20;

#[derive(Default)]
pub(super) struct Decoder(DCtx<'static>);

impl Decoder {
    fn reset(&mut self) -> io::Result<()> {
        let context = &mut self.0;
        let window_log_max = DParameter::WindowLogMax(WINDOW_LOG_MAX);
        context.reset(ResetDirective::SessionOnly).map_err(failed)?;
        context.set_parameter(window_log_max).map_err(failed)?;
        Ok(())
    }

    /// Whether the decoder is small enough to be retained after a payload of this size.
    pub(super) fn is_small(&self, decompressed_bytes: usize) -> bool {
        decompressed_bytes <= RETAINED_BYTES_MAX && !self.has_large_window()
    }

    pub(super) fn has_large_window(&self) -> bool {
        self.0.sizeof() > RETAINED_CONTEXT_BYTES_MAX
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Position {
    Start,
    InFrame,
    AfterFrame,
}

pub(super) struct Frames<'a> {
    rest: &'a [u8],
    position: Position,
}

impl<'a> Frames<'a> {
    pub(super) fn new(payload: &'a [u8]) -> Self {
        Self {
            rest: payload,
            position: Position::Start,
        }
    }

    /// Returns 0 only at the end of the payload.
    pub(super) fn read(&mut self, decoder: &mut Decoder, into: &mut [u8]) -> io::Result<usize> {
        if self.position == Position::Start {
            decoder.reset()?;
        }
        while self.position != Position::AfterFrame || !self.rest.is_empty() {
            let mut input = InBuffer::around(self.rest);
            let mut output = OutBuffer::around(&mut *into);
            let step = decoder.0.decompress_stream(&mut output, &mut input);
            self.position = match step.map_err(failed)? {
                0 => Position::AfterFrame,
                _ => Position::InFrame,
            };
            self.rest = &self.rest[input.pos()..];
            if output.pos() > 0 {
                return Ok(output.pos());
            }
            if self.position == Position::InFrame && self.rest.is_empty() {
                return Err(invalid("a zstd frame is truncated"));
            }
        }
        Ok(0)
    }
}

fn failed(code: usize) -> io::Error {
    invalid(get_error_name(code))
}
