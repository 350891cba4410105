//! An outgoing response, made of memory buffers and ranges of sealed segments. Shell.
//!
//! Nothing is copied. Buffers go out in vectored sends, as do old records, which are read bypassing the page cache.
//! Old records that are requested again go out by `sendfile`, once they are in the page cache: a cold page would
//! block the whole core. With TLS both are encrypted from memory. Sending proceeds in steps, because one send
//! synchronously copies all that fits into the socket buffer.

use std::io;

use bytes::Bytes;
use protocol::api_key::ApiKey;
use protocol::codec::{Message, Writer};
use protocol::frame::{RequestHeader, ResponseHeader};
use runtime::extent::ExtentSlice;
use runtime::ring::{SendPart, Socket};
use storage::log::FileRange;

use crate::net::write_half::WriteHalf;
use crate::shard::Shard;

/// The number of bytes sent, or read from a file, before yielding to the shard's other tasks.
const STEP_BYTES_MAX: u32 = 256 * 1024;
/// The initial buffer size. It fits most responses, so the buffer does not grow field by field.
const INITIAL_CAPACITY: usize = 256;

/// A part of a response, in order.
#[derive(Debug)]
pub(crate) enum Part {
    Bytes(Bytes),
    Memory(ExtentSlice),
    File(FileRange),
}

impl Part {
    /// Its length, unless it is a file.
    fn memory_bytes(&self) -> Option<usize> {
        match self {
            Self::Bytes(bytes) => Some(bytes.len()),
            Self::Memory(slice) => Some(slice.len()),
            Self::File(_) => None,
        }
    }

    fn into_memory(self) -> Option<SendPart> {
        match self {
            Self::Bytes(bytes) => Some(SendPart::Bytes(bytes)),
            Self::Memory(slice) => Some(SendPart::Extent(slice)),
            Self::File(_) => None,
        }
    }
}

/// A whole response, length prefix included.
#[derive(Debug, Default)]
pub(crate) struct Response {
    pub(crate) parts: Vec<Part>,
}

impl Response {
    /// Encodes a response with this body in the version of the request.
    pub(crate) fn of<M: Message>(key: ApiKey, request: &RequestHeader, body: &M) -> Self {
        Self::written(key, request, |writer| {
            body.encode(writer, request.api_version)
        })
    }

    /// As [`Response::of`], for a body written by hand.
    pub(crate) fn written(
        key: ApiKey,
        request: &RequestHeader,
        body: impl FnOnce(&mut Writer),
    ) -> Self {
        let mut writer = Self::begin(key, request);
        body(&mut writer);
        let bytes = writer.len() - size_of::<i32>();
        Self::finish(writer, bytes)
    }

    /// A writer that holds the length prefix (still zero) and the response header.
    pub(crate) fn begin(key: ApiKey, request: &RequestHeader) -> Writer {
        let mut writer = Writer::with_capacity(INITIAL_CAPACITY);
        writer.i32(0);
        let header = ResponseHeader {
            correlation_id: request.correlation_id,
        };
        header.encode(&mut writer, key, request.api_version);
        writer
    }

    /// The response whose first part is in `writer`; `bytes` is its length after the prefix.
    pub(crate) fn finish(mut writer: Writer, bytes: usize) -> Self {
        // a response is bounded by fetch.max.bytes and the size of the request
        writer.patch_i32(0, i32::try_from(bytes).unwrap_or(i32::MAX));
        Self {
            parts: vec![Part::Bytes(writer.freeze())],
        }
    }

    /// Returns the header and body without the length prefix, to embed in another response. The response must not
    /// contain log records.
    pub(crate) fn unframed(self) -> Bytes {
        let bytes = |part: Part| match part {
            Part::Bytes(bytes) => Some(bytes),
            Part::Memory(_) | Part::File(_) => None,
        };
        let mut pieces: Vec<Bytes> = self.parts.into_iter().filter_map(bytes).collect();
        let whole = match pieces.len() {
            1 => pieces.remove(0),
            _ => Bytes::from(pieces.concat()),
        };
        whole.slice(size_of::<i32>()..)
    }

    /// The memory that only this response holds. Records belong to the log and are not counted.
    pub(crate) fn held_bytes(&self) -> usize {
        let held = self.parts.iter().map(|part| match part {
            Part::Bytes(bytes) => bytes.len(),
            Part::Memory(_) | Part::File(_) => 0,
        });
        held.sum()
    }

    /// Whether the next response can be sent in the same step.
    pub(crate) fn has_room(&self) -> bool {
        let bytes: Option<usize> = self.parts.iter().map(Part::memory_bytes).sum();
        bytes.is_some_and(|bytes| bytes < STEP_BYTES_MAX as usize)
    }

    /// Sends the whole response.
    ///
    /// # Errors
    /// The peer has disconnected, or a segment cannot be read. The connection must then be closed.
    pub(crate) async fn send(self, shard: &Shard, write_half: &mut WriteHalf) -> io::Result<()> {
        let mut parts = self.parts.into_iter();
        while parts.len() > 0 {
            let step = step_of(parts.as_slice());
            let more = step < parts.len();
            if step > 0 {
                let memory = parts.by_ref().take(step).filter_map(Part::into_memory);
                write_half.send(shard, memory, more).await?;
            } else if let Some(Part::File(range)) = parts.next() {
                // Boxed to keep the futures small for connections that send no files.
                Box::pin(send_file(shard, write_half, range)).await?;
            }
        }
        Ok(())
    }
}

/// Returns how many leading parts to send at once; the last may exceed the step size. Returns 0 if the first part
/// is a file.
fn step_of(parts: &[Part]) -> usize {
    let mut bytes = 0;
    let in_step = |part: &&Part| {
        let Some(more) = part.memory_bytes() else {
            return false;
        };
        let has_room = bytes < STEP_BYTES_MAX as usize;
        bytes += more;
        has_room
    };
    parts.iter().take_while(in_step).count()
}

/// Sends a range step by step, so that it holds little memory however slow the peer is.
async fn send_file(
    shard: &Shard,
    write_half: &mut WriteHalf,
    mut range: FileRange,
) -> io::Result<()> {
    let is_repeated_read = range.mark_sent();
    while range.bytes > 0 {
        let bytes = range.bytes.min(STEP_BYTES_MAX);
        let step = FileRange {
            bytes,
            ..range.clone()
        };
        match write_half.plaintext_socket() {
            Some(socket) if is_repeated_read => {
                step.load_cache(&shard.ring, &shard.pool).await?;
                send_resident(shard, socket, step).await?;
            }
            _ => {
                let slices = if is_repeated_read {
                    step.load_cached(&shard.ring, &shard.pool).await?
                } else {
                    step.load(&shard.ring, &shard.pool).await?
                };
                let parts = slices.into_iter().map(SendPart::Extent);
                write_half.send(shard, parts, range.bytes > bytes).await?;
            }
        }
        range.position += u64::from(bytes);
        range.bytes -= bytes;
    }
    Ok(())
}

async fn send_resident(shard: &Shard, socket: &Socket, mut step: FileRange) -> io::Result<()> {
    while step.bytes > 0 {
        let (file, bytes) = (step.file.cached(), step.bytes as usize);
        match shard.ring.send_file_now(socket, file, step.position, bytes) {
            Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(sent) => {
                step.position += sent as u64;
                step.bytes = step
                    .bytes
                    .saturating_sub(u32::try_from(sent).unwrap_or(u32::MAX));
                runtime::tasks::yield_now().await;
            }
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                shard.ring.writable(socket).await?;
            }
            Err(error) => return Err(error),
        }
    }
    Ok(())
}
