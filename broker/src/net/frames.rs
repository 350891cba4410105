//! Requests off a socket: the length prefix, its bounds, and the body in one piece. Shell.
//!
//! A connection that sends a large body is switched to receiving straight into an extent, and back
//! after a few small requests. The request memory is charged before it is filled, and the memory of a
//! body that is not there yet grows with the bytes that have really come.

use std::rc::Rc;

use bytes::{BufMut, Bytes};
use futures_lite::future;
use protocol::frame::request_length;
use runtime::extent::{ExtentPool, ExtentWriter, PAGE_BYTES};

use crate::net::inlet::{Inlet, ReceiveError};
use crate::net::request_class::{Classifier, HEAD_BYTES, RequestClass};
use crate::shard::Shard;
use crate::shard::request_memory::{Charge, RequestMemory};

/// From this size on a body is received without the detour through provided buffers.
const LARGE_BYTES: usize = 32 * 1024;
/// A body gets at most this many times the memory of what has come of it, so that nobody gets 100 MiB for a promise.
const PROMISED_FACTOR: usize = 4;
/// First memory of a large body whose connection has sent one before.
const FIRST_EXTENT_BYTES: usize = 2 << 20;
/// A part of a large body that has a time limit of its own: a client that stops sending is noticed soon.
const AWAITED_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Small requests in a row after which a connection goes back to receiving what comes.
const SMALL_IN_A_ROW: u32 = 8;

/// One whole request, without its length prefix.
#[derive(Debug)]
pub(crate) struct Frame {
    pub(crate) bytes: Bytes,
    /// What it was charged; held until the request is answered.
    pub(crate) memory: Charge,
    pub(crate) class: RequestClass,
}

/// What is known of a request before memory is charged for it.
#[derive(Clone, Copy)]
struct Head {
    /// The first bytes of the body.
    bytes: [u8; HEAD_BYTES],
    /// Of the whole body.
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
    #[error("the connection ended inside a request")]
    Torn,
    #[error("its authentication request is incomplete, and newer ones need the memory")]
    Evicted,
    #[error(transparent)]
    Receive(#[from] ReceiveError),
}

/// Reads the requests of one connection.
pub(crate) struct FrameReader {
    shard: Rc<Shard>,
    inlet: Inlet,
    small_in_a_row: u32,
    /// A large request came whole.
    has_sent_large: bool,
    bytes_max: usize,
    /// Until the client has logged in its frames have this limit, and memory of their own.
    pub(super) login_bytes_max: Option<usize>,
}

impl FrameReader {
    pub(crate) fn new(shard: &Rc<Shard>, inlet: Inlet, bytes_max: usize) -> Self {
        Self {
            shard: Rc::clone(shard),
            inlet,
            small_in_a_row: 0,
            has_sent_large: false,
            bytes_max,
            login_bytes_max: None,
        }
    }

    /// The next request; `None` when the peer closed between requests. `awaits` hears how many bytes
    /// the peer has to send now, and 0 when it is our turn.
    pub(crate) async fn next(
        &mut self,
        classifier: &Classifier,
        awaits: impl Fn(usize),
    ) -> Result<Option<Frame>, FrameError> {
        let mut prefix = [0; 4];
        match self.fill(&mut prefix[..], HEAD_BYTES).await? {
            4 => {}
            0 => return Ok(None),
            _ => return Err(FrameError::Torn),
        }
        if prefix == [0; 4] && self.login_bytes_max.is_some() {
            return Ok(Some(self.empty_message().await));
        }
        let length = request_length(prefix, self.login_bytes_max.unwrap_or(self.bytes_max))?;
        let mut bytes = [0; HEAD_BYTES];
        if self.fill(&mut bytes[..], 0).await? < HEAD_BYTES {
            return Err(FrameError::Torn);
        }
        let head = Head {
            bytes,
            length,
            class: classifier.classify(bytes, length),
        };
        let missing = length - HEAD_BYTES;
        // no memory is held for a body of which only the head has come
        let is_expected = length >= LARGE_BYTES && self.has_sent_large;
        if self.available() == 0 && !is_expected && !self.inlet.more(missing).await? {
            return Err(FrameError::Torn);
        }
        let frame = if length < LARGE_BYTES && self.available() >= missing {
            self.whole_body(head).await
        } else if self.login_bytes_max.is_some() {
            Box::pin(self.authentication_body(head, &awaits)).await?
        } else {
            self.partial_body(head, &awaits).await?
        };
        awaits(0);
        Ok(Some(frame))
    }

    fn memory<'a>(&self, shard: &'a Shard, head: Head) -> &'a RequestMemory {
        match self.login_bytes_max {
            Some(_) => &shard.clients.login_memory,
            None => shard.clients.request_memory(head.class),
        }
    }

    /// GSSAPI has an empty message, which is a frame of its own after `SaslHandshake` version 0.
    async fn empty_message(&self) -> Frame {
        Frame {
            bytes: Bytes::new(),
            memory: self.shard.clients.login_memory.small(0).await,
            class: RequestClass::Client,
        }
    }

    /// A small body that is there, as nearly all are.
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
        awaits: &impl Fn(usize),
    ) -> Result<Frame, FrameError> {
        let shard = Rc::clone(&self.shard);
        let reservation = shard.clients.partial_authentications.reserve(head.length);
        let evicted = async {
            reservation.evicted().await;
            Err(FrameError::Evicted)
        };
        future::or(self.partial_body(head, awaits), evicted).await
    }

    async fn partial_body(
        &mut self,
        head: Head,
        awaits: &impl Fn(usize),
    ) -> Result<Frame, FrameError> {
        if head.length >= LARGE_BYTES {
            self.large_body(head, awaits).await
        } else {
            self.small_body(head, awaits).await
        }
    }

    /// A small body that comes in pieces.
    async fn small_body(
        &mut self,
        head: Head,
        awaits: &impl Fn(usize),
    ) -> Result<Frame, FrameError> {
        let shard = Rc::clone(&self.shard);
        let length = head.length;
        let mut held = length.min(PROMISED_FACTOR * (HEAD_BYTES + self.available()));
        let mut memory = self.memory(&shard, head).part(held).await;
        let mut body = Vec::with_capacity(held);
        body.extend_from_slice(&head.bytes);
        self.take(length - HEAD_BYTES, |bytes| body.extend_from_slice(bytes));
        while body.len() < length {
            let missing = length - body.len();
            awaits(missing);
            if !self.inlet.more(missing).await? {
                return Err(FrameError::Torn);
            }
            awaits(0);
            let come = body.len() + self.available().min(missing);
            if come > held {
                let more = length.min(PROMISED_FACTOR * come) - held;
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
            self.inlet.receive_as_it_comes();
        }
    }

    async fn large_body(
        &mut self,
        head: Head,
        awaits: &impl Fn(usize),
    ) -> Result<Frame, FrameError> {
        let shard = Rc::clone(&self.shard);
        let length = head.length;
        let pool = &shard.pool;
        let first_bytes = if self.has_sent_large {
            length.min(FIRST_EXTENT_BYTES)
        } else {
            length.min(PAGE_BYTES.max(PROMISED_FACTOR * self.available()))
        };
        let mut memory = self.memory(&shard, head).part(first_bytes).await;
        let mut body = pool.allocate(first_bytes);
        body.append(&head.bytes);
        self.inlet.receive_by_size().await;
        self.small_in_a_row = 0;
        while body.len() < length {
            if body.remaining() == 0 {
                awaits(0);
                let grown = (body.capacity() * 2).min(length);
                self.memory(&shard, head)
                    .grow(&mut memory, grown - body.capacity())
                    .await;
                body = copied(pool, &body, grown);
            }
            let wanted = body
                .remaining()
                .min(length - body.len())
                .min(AWAITED_BYTES_MAX);
            if self.inlet.take_received(&mut body, wanted)? {
                continue;
            }
            awaits(wanted);
            let have = body.len();
            body = self.inlet.fill(body, wanted).await?;
            if body.len() == have {
                return Err(FrameError::Torn);
            }
        }
        self.has_sent_large = true;
        Ok(head.into_frame(body.freeze().into_bytes(), memory))
    }

    /// Fills `into`; returns how much came before the peer closed. `read_ahead` more bytes may be received with it.
    async fn fill(
        &mut self,
        mut into: impl BufMut,
        read_ahead: usize,
    ) -> Result<usize, FrameError> {
        let wanted = into.remaining_mut();
        while into.remaining_mut() > 0 {
            let missing = into.remaining_mut();
            if self.available() == 0 && !self.inlet.more(missing + read_ahead).await? {
                break;
            }
            self.take(missing, |bytes| into.put_slice(bytes));
        }
        Ok(wanted - into.remaining_mut())
    }

    /// Received bytes that are not used yet.
    fn available(&self) -> usize {
        self.inlet.available().len()
    }

    /// Has `put` copy what is there, at most `wanted` bytes.
    fn take(&mut self, wanted: usize, put: impl FnOnce(&[u8])) {
        let available = self.inlet.available();
        let count = wanted.min(available.len());
        put(&available[..count]);
        self.inlet.consume(count);
    }
}

/// The same bytes in more memory.
fn copied(pool: &ExtentPool, body: &ExtentWriter, bytes: usize) -> ExtentWriter {
    let mut larger = pool.allocate(bytes);
    larger.append(body.as_slice());
    larger
}
