//! Request framing: reads the length prefix, validates it, and reads the body into one buffer. Shell.
//!
//! A connection that sends a large body switches to receiving directly into an extent, and switches back after a
//! few small requests. Request memory is charged before it is filled, and the buffer of an incomplete body grows
//! with the bytes that have actually arrived. A body that is too large for a shard gets its whole buffer from the
//! broker's pool, once its first part has arrived.

use std::rc::Rc;

use bytes::{BufMut, Bytes};
use futures_lite::future;
use protocol::frame::request_length;
use runtime::extent::{ExtentPool, ExtentWriter, PAGE_BYTES};

use crate::net::broker_memory::BrokerPool;
use crate::net::read_half::{ReadHalf, ReceiveError};
use crate::net::request_class::{Classifier, HEAD_BYTES, RequestClass};
use crate::shard::Shard;
use crate::shard::request_memory::{Charge, RequestMemory};

/// A body of at least this size is received directly, bypassing the provided buffers.
const LARGE_BYTES: usize = 32 * 1024;
/// A body's first buffer is at most this many times the bytes received, so a length prefix alone cannot claim 100 MiB.
const ALLOCATION_FACTOR: usize = 4;
/// The initial buffer size for a large body, if the connection has sent one before.
const FIRST_EXTENT_BYTES: usize = 2 << 20;
/// Each part of this size of a large body has its own timeout, so that a stalled client is detected early.
const BYTES_PER_DEADLINE_MAX: usize = 2 * 1024 * 1024;
/// After this many consecutive small requests a connection returns to the provided buffers.
const SMALL_IN_A_ROW: u32 = 8;

/// One whole request, without its length prefix.
#[derive(Debug)]
pub(crate) struct Frame {
    pub(crate) bytes: Bytes,
    /// The request memory charged for it, held until the response is ready.
    pub(crate) memory: Charge,
    pub(crate) class: RequestClass,
}

/// What is known of a request before memory is charged for it.
#[derive(Clone, Copy)]
struct Head {
    /// The first bytes of the body.
    bytes: [u8; HEAD_BYTES],
    /// The length of the whole body.
    length: usize,
    class: RequestClass,
}

impl Head {
    fn into_frame(self, bytes: Bytes, memory: Charge) -> Frame {
        Frame {
            bytes,
            memory,
            class: self.class,
        }
    }
}

/// Why no further request is read from a connection.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FrameError {
    #[error(transparent)]
    Length(#[from] protocol::frame::FrameError),
    #[error("the peer disconnected in the middle of a request")]
    Truncated,
    #[error("its authentication request is incomplete, and newer ones need the memory")]
    Evicted,
    #[error(transparent)]
    Receive(#[from] ReceiveError),
}

/// Reads the requests of one connection.
pub(crate) struct FrameReader {
    shard: Rc<Shard>,
    read_half: ReadHalf,
    small_in_a_row: u32,
    /// Whether a large request has been received completely.
    has_sent_large: bool,
    bytes_max: usize,
    /// Set until the client has authenticated. Its frames then have this size limit and use a separate memory pool.
    pub(super) sasl_bytes_max: Option<usize>,
}

impl FrameReader {
    pub(crate) fn new(shard: &Rc<Shard>, read_half: ReadHalf, bytes_max: usize) -> Self {
        Self {
            shard: Rc::clone(shard),
            read_half,
            small_in_a_row: 0,
            has_sent_large: false,
            bytes_max,
            sasl_bytes_max: None,
        }
    }

    pub(super) fn into_read_half(self) -> ReadHalf {
        self.read_half
    }

    /// Reads the next request, or returns `None` if the peer closed between requests. Calls `set_deadline` with the
    /// number of bytes expected from the peer, and with 0 when none are expected.
    pub(crate) async fn next(
        &mut self,
        classifier: &Classifier,
        set_deadline: impl Fn(usize),
    ) -> Result<Option<Frame>, FrameError> {
        if self.available() == 0
            && !self
                .read_half
                .receive_more(size_of::<i32>() + HEAD_BYTES)
                .await?
        {
            return Ok(None);
        }
        let prefix = match self.take_array() {
            Some(prefix) => prefix,
            None => self.receive_array(HEAD_BYTES).await?,
        };
        if prefix == [0; 4] && self.sasl_bytes_max.is_some() {
            return Ok(Some(self.empty_message().await));
        }
        let length = request_length(prefix, self.sasl_bytes_max.unwrap_or(self.bytes_max))?;
        let bytes = match self.take_array() {
            Some(bytes) => bytes,
            None => self.receive_array(0).await?,
        };
        let head = Head {
            bytes,
            length,
            class: classifier.classify(bytes, length),
        };
        let missing = length - HEAD_BYTES;
        // Hold no memory for a body of which only the head has arrived.
        let is_expected = length >= LARGE_BYTES && self.has_sent_large;
        let mut available = self.available();
        if available == 0 && !is_expected {
            if !self.read_half.receive_more(missing).await? {
                return Err(FrameError::Truncated);
            }
            available = self.available();
        }
        let frame = if length < LARGE_BYTES && available >= missing {
            self.whole_body(head).await
        } else if self.sasl_bytes_max.is_some() {
            Box::pin(self.authentication_body(head, &set_deadline)).await?
        } else {
            self.partial_body(head, &set_deadline).await?
        };
        set_deadline(0);
        Ok(Some(frame))
    }

    fn memory<'a>(&self, shard: &'a Shard, head: Head) -> &'a RequestMemory {
        match self.sasl_bytes_max {
            Some(_) => &shard.clients.authentication_memory,
            None => shard.clients.request_memory(head.class),
        }
    }

    /// GSSAPI has an empty message, which is a frame of its own after `SaslHandshake` version 0.
    async fn empty_message(&self) -> Frame {
        Frame {
            bytes: Bytes::new(),
            memory: self.shard.clients.authentication_memory.small(0).await,
            class: RequestClass::Client,
        }
    }

    /// Reads a small body that has fully arrived, which is the common case.
    async fn whole_body(&mut self, head: Head) -> Frame {
        let memory = self.memory(&self.shard, head).small(head.length).await;
        let mut body = Vec::with_capacity(head.length);
        body.extend_from_slice(&head.bytes);
        self.take(head.length - HEAD_BYTES, |bytes| {
            body.extend_from_slice(bytes)
        });
        self.note_small();
        head.into_frame(body.into(), memory)
    }

    /// The body of an unauthenticated connection, unless it is evicted before it is complete.
    async fn authentication_body(
        &mut self,
        head: Head,
        set_deadline: &impl Fn(usize),
    ) -> Result<Frame, FrameError> {
        let shard = Rc::clone(&self.shard);
        let reservation = shard.clients.partial_authentications.reserve(head.length);
        let evicted = async {
            reservation.evicted().await;
            Err(FrameError::Evicted)
        };
        future::or(self.partial_body(head, set_deadline), evicted).await
    }

    async fn partial_body(
        &mut self,
        head: Head,
        set_deadline: &impl Fn(usize),
    ) -> Result<Frame, FrameError> {
        if head.length >= LARGE_BYTES {
            self.large_body(head, set_deadline).await
        } else {
            self.small_body(head, set_deadline).await
        }
    }

    /// Reads a small body that arrives in several parts.
    async fn small_body(
        &mut self,
        head: Head,
        set_deadline: &impl Fn(usize),
    ) -> Result<Frame, FrameError> {
        let shard = Rc::clone(&self.shard);
        let length = head.length;
        let mut held = length.min(ALLOCATION_FACTOR * (HEAD_BYTES + self.available()));
        let mut memory = self.memory(&shard, head).part(held).await;
        let mut body = Vec::with_capacity(held);
        body.extend_from_slice(&head.bytes);
        self.take(length - HEAD_BYTES, |bytes| body.extend_from_slice(bytes));
        while body.len() < length {
            let missing = length - body.len();
            set_deadline(missing);
            if !self.read_half.receive_more(missing).await? {
                return Err(FrameError::Truncated);
            }
            set_deadline(0);
            let received = body.len() + self.available().min(missing);
            if received > held {
                let more = length.min(ALLOCATION_FACTOR * received) - held;
                self.memory(&shard, head).grow(&mut memory, more).await;
                held += more;
                body.reserve_exact(held - body.len());
            }
            self.take(missing, |bytes| body.extend_from_slice(bytes));
        }
        self.note_small();
        Ok(head.into_frame(body.into(), memory))
    }

    fn note_small(&mut self) {
        self.small_in_a_row = self.small_in_a_row.saturating_add(1);
        if self.small_in_a_row == SMALL_IN_A_ROW {
            self.read_half.use_multishot_receives();
        }
    }

    async fn large_body(
        &mut self,
        head: Head,
        set_deadline: &impl Fn(usize),
    ) -> Result<Frame, FrameError> {
        let shard = Rc::clone(&self.shard);
        let length = head.length;
        let pool = &shard.pool;
        let exceeds_shard =
            length > shard.clients.limits.shard_body_max() && self.sasl_bytes_max.is_none();
        let first_bytes = if self.has_sent_large && !exceeds_shard {
            length.min(FIRST_EXTENT_BYTES)
        } else {
            length.min(PAGE_BYTES.max(ALLOCATION_FACTOR * self.available()))
        };
        let mut memory = self.memory(&shard, head).part(first_bytes).await;
        let mut body = pool.allocate(first_bytes);
        body.append(&head.bytes);
        self.read_half.use_sized_receives().await;
        self.small_in_a_row = 0;
        while body.len() < length {
            if body.remaining() == 0 {
                set_deadline(0);
                let grown = if exceeds_shard {
                    memory.add_broker_memory(BrokerPool::Bodies.acquire(&shard, length).await);
                    length
                } else {
                    let grown = (body.capacity() * 2).min(length);
                    let more = grown - body.capacity();
                    self.memory(&shard, head).grow(&mut memory, more).await;
                    grown
                };
                body = copied(pool, &body, grown);
            }
            let needed = body
                .remaining()
                .min(length - body.len())
                .min(BYTES_PER_DEADLINE_MAX);
            if self.read_half.take_received(&mut body, needed)? {
                continue;
            }
            set_deadline(needed);
            let have = body.len();
            body = self.read_half.fill(body, needed).await?;
            if body.len() == have {
                return Err(FrameError::Truncated);
            }
        }
        self.has_sent_large = true;
        Ok(head.into_frame(body.freeze().into_bytes(), memory))
    }

    /// Takes the next bytes, if they have all arrived.
    #[inline]
    fn take_array<const N: usize>(&mut self) -> Option<[u8; N]> {
        let bytes = *self.read_half.available().first_chunk()?;
        self.read_half.consume(N);
        Some(bytes)
    }

    /// Waits for the next bytes. Up to `read_ahead` more may be received with them.
    async fn receive_array<const N: usize>(
        &mut self,
        read_ahead: usize,
    ) -> Result<[u8; N], FrameError> {
        let mut bytes = [0; N];
        let mut missing = &mut bytes[..];
        while !missing.is_empty() {
            if self.available() == 0
                && !self
                    .read_half
                    .receive_more(missing.len() + read_ahead)
                    .await?
            {
                return Err(FrameError::Truncated);
            }
            self.take(missing.len(), |bytes| missing.put_slice(bytes));
        }
        Ok(bytes)
    }

    /// Waits for the next byte. Returns false if the stream ends first.
    pub(super) async fn has_more(&mut self) -> bool {
        self.available() > 0 || matches!(self.read_half.receive_more(1).await, Ok(true))
    }

    /// The number of received bytes that have not been consumed.
    fn available(&self) -> usize {
        self.read_half.available().len()
    }

    /// Passes at most `needed` available bytes to `put`, and consumes them.
    fn take(&mut self, needed: usize, put: impl FnOnce(&[u8])) {
        let available = self.read_half.available();
        let count = needed.min(available.len());
        put(&available[..count]);
        self.read_half.consume(count);
    }
}

/// Copies `body` into a larger extent.
fn copied(pool: &ExtentPool, body: &ExtentWriter, bytes: usize) -> ExtentWriter {
    let mut larger = pool.allocate(bytes);
    larger.append(body.as_slice());
    larger
}
