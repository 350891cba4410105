//! Sends a response in steps, so that it holds little memory however slow the peer is, and the shard's other tasks
//! run in between. Shell.
//!
//! Buffers and records in the tail go out in vectored sends, and records in a file by `sendfile`. With TLS all are
//! encrypted from memory. A response that waits for its peer holds no block of the tail and no descriptor.

use std::cell::Cell;
use std::collections::VecDeque;
use std::io;

use bytes::Buf as _;
use runtime::extent::ExtentSlice;
use runtime::ring::{SendPart, Socket};
use runtime::tasks;
use storage::log::{PIECE_BYTES, Piece, SegmentRange};

use crate::net::response::{Part, Response};
use crate::net::write_half::{ENCRYPTED_BYTES_MAX, WriteHalf};
use crate::shard::Shard;

const STEP_PARTS_MAX: usize = 256;
/// A response up to this size fits into an empty socket buffer. It is submitted to the ring with those of other
/// connections, which is cheaper than a system call for each.
const SMALL_BYTES_MAX: usize = 64 * 1024;
/// The memory of the tail that such a response may hold meanwhile: eight blocks of a busy log.
const SMALL_HELD_BYTES_MAX: usize = 2 << 20;
/// A smaller range of a file is copied, and shares a send with its neighbours.
const SENDFILE_BYTES_MIN: usize = 32 * 1024;
/// The pieces that are read concurrently for a backlog. With serial reads, a lagging consumer would
/// never catch up with producers that keep the disk busy.
const READAHEAD_PIECES: usize = 8;

impl Response {
    /// Sends the whole response.
    ///
    /// # Errors
    /// The peer has disconnected, or a segment cannot be read. The connection must then be closed.
    pub(crate) async fn send(self, shard: &Shard, write_half: &mut WriteHalf) -> io::Result<()> {
        if self.parts.is_empty() && self.head.len() <= SMALL_BYTES_MAX {
            return write_half.send_buffer(shard, self.head).await;
        }
        // Boxed to keep the futures small for connections that send no records.
        Box::pin(send_parts(shard, self.into_parts(), write_half)).await
    }
}

async fn send_parts(
    shard: &Shard,
    mut parts: Vec<Part>,
    write_half: &mut WriteHalf,
) -> io::Result<()> {
    let Some(blocks) = blocks_of_small(&parts) else {
        let following = parts.iter().filter_map(|part| match part {
            Part::Records(range) => range.following().map(Part::Records),
            Part::Bytes(_) => None,
        });
        let sender = Sender {
            shard,
            following: following.take(READAHEAD_PIECES).collect(),
            parts: parts.into(),
            read_ahead_bytes: Cell::default(),
        };
        return Box::pin(sender.send_all(write_half)).await;
    };
    let mut blocks = blocks.into_iter();
    let bytes_of = |part: &mut Part| match part {
        Part::Bytes(bytes) => Some(SendPart::Bytes(std::mem::take(bytes))),
        Part::Records(_) => blocks.next().map(SendPart::Extent),
    };
    write_half
        .send(shard, parts.iter_mut().filter_map(bytes_of), false)
        .await
}

/// The records of a small response, if they are all in memory.
fn blocks_of_small(parts: &[Part]) -> Option<Vec<ExtentSlice>> {
    if parts.iter().map(Part::bytes).sum::<usize>() > SMALL_BYTES_MAX {
        return None;
    }
    let (mut blocks, mut held_bytes) = (Vec::with_capacity(parts.len() / 2), 0);
    for part in parts {
        if let Part::Records(range) = part {
            let block = range.in_memory()?;
            held_bytes += block.held_bytes();
            if held_bytes > SMALL_HELD_BYTES_MAX {
                return None;
            }
            blocks.push(block);
        }
    }
    Some(blocks)
}

/// The unsent parts of a response.
struct Sender<'a> {
    shard: &'a Shard,
    parts: VecDeque<Part>,
    /// The beginning of what the next response is expected to have, so that the disk does not wait for the client.
    following: Vec<Part>,
    /// How far into both readahead has been started.
    read_ahead_bytes: Cell<usize>,
}

/// The next bytes of a response.
#[derive(Default)]
struct Step {
    parts: Vec<SendPart>,
    bytes: usize,
    has_more: bool,
}

impl Sender<'_> {
    async fn send_all(mut self, write_half: &mut WriteHalf) -> io::Result<()> {
        while !self.parts.is_empty() {
            if let Some(socket) = write_half.plaintext_socket() {
                self.send_plaintext(socket).await?;
            } else {
                let step = self.gather(ENCRYPTED_BYTES_MAX, usize::MAX).await?;
                self.advance(step.bytes);
                write_half
                    .send(self.shard, step.parts.into_iter(), step.has_more)
                    .await?;
            }
        }
        Ok(())
    }

    /// Sends one step, or as much of it as the socket takes, and waits until the next may be sent.
    async fn send_plaintext(&mut self, socket: &Socket) -> io::Result<()> {
        let ring = &self.shard.ring;
        let step = self.gather(PIECE_BYTES, SENDFILE_BYTES_MIN).await?;
        let (offered, sent) = match self.parts.front() {
            Some(Part::Records(range)) if step.parts.is_empty() => {
                if let Some(sent) = range.send_verified(ring, socket) {
                    (range.bytes().min(PIECE_BYTES), sent)
                } else {
                    let piece = self.read(range, PIECE_BYTES).await?;
                    (piece.bytes.len(), piece.send_now(ring, socket))
                }
            }
            Some(_) | None => (step.bytes, socket.send_now(&step.parts, step.has_more)),
        };
        drop(step);
        let sent = match sent {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => 0,
            sent => sent?,
        };
        self.advance(sent);
        if sent < offered {
            ring.writable(socket).await?;
        } else if sent >= SENDFILE_BYTES_MIN && !self.parts.is_empty() {
            tasks::yield_now().await;
        }
        Ok(())
    }

    /// Collects up to `bytes_max` in memory. It stops before a range of a file that has `sendfile_bytes_min`.
    async fn gather(&self, bytes_max: usize, sendfile_bytes_min: usize) -> io::Result<Step> {
        let mut step = Step::default();
        step.parts
            .reserve_exact(self.parts.len().min(STEP_PARTS_MAX));
        let mut whole_parts = 0;
        for part in self.parts.iter().take(STEP_PARTS_MAX) {
            let wanted = part.bytes().min(bytes_max - step.bytes);
            let taken = match part {
                Part::Bytes(bytes) => SendPart::Bytes(bytes.slice(..wanted)),
                Part::Records(range) => SendPart::Extent(match range.in_memory() {
                    Some(block) if block.len() == wanted => block,
                    Some(block) => block.slice(0..wanted),
                    None if range.bytes() >= sendfile_bytes_min => break,
                    None => self.read(range, wanted).await?.bytes,
                }),
            };
            let is_whole = taken.len() == part.bytes();
            whole_parts += usize::from(is_whole);
            step.bytes += taken.len();
            step.parts.push(taken);
            if !is_whole || step.bytes == bytes_max {
                break;
            }
        }
        step.has_more = self.parts.range(whole_parts..).any(|part| part.bytes() > 0);
        Ok(step)
    }

    async fn read<'a>(
        &'a self,
        range: &'a SegmentRange,
        bytes_max: usize,
    ) -> io::Result<Piece<'a>> {
        let piece = range
            .read(&self.shard.ring, &self.shard.pool, bytes_max)
            .await;
        let piece = piece.inspect_err(|error| {
            tracing::info!("closing a connection in the middle of a fetch response: {error}");
        })?;
        if piece.is_cold {
            self.read_ahead();
        }
        Ok(piece)
    }

    /// Starts to read the next pieces that are in files.
    fn read_ahead(&self) {
        let (mut part_end, mut pieces_left) = (0, READAHEAD_PIECES);
        for part in self
            .parts
            .iter()
            .chain(&self.following)
            .take(STEP_PARTS_MAX)
        {
            if pieces_left == 0 {
                break;
            }
            let part_start = part_end;
            part_end += part.bytes();
            let range = match part {
                Part::Records(range) if range.in_memory().is_none() => range,
                Part::Records(_) | Part::Bytes(_) => continue,
            };
            for start in (0..range.bytes()).step_by(PIECE_BYTES).take(pieces_left) {
                pieces_left -= 1;
                let end = range.bytes().min(start + PIECE_BYTES);
                if part_start + end > self.read_ahead_bytes.get() {
                    self.read_ahead_bytes.set(part_start + end);
                    let piece = range.slice(start..end);
                    let (ring, pool) = (self.shard.ring.clone(), self.shard.pool.clone());
                    tasks::spawn(async move { piece.read_ahead(&ring, &pool).await }).detach();
                }
            }
        }
    }

    /// Drops the first `sent` bytes, and the empty parts that follow them.
    fn advance(&mut self, mut sent: usize) {
        self.read_ahead_bytes
            .update(|bytes| bytes.saturating_sub(sent));
        while let Some(part) = self.parts.pop_front_if(|part| part.bytes() <= sent) {
            sent -= part.bytes();
        }
        match self.parts.front_mut().filter(|_| sent > 0) {
            Some(Part::Bytes(bytes)) => bytes.advance(sent),
            Some(Part::Records(range)) => *range = range.slice(sent..range.bytes()),
            None => {}
        }
    }
}
