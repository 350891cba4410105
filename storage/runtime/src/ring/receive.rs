//! Receives small messages with a multishot operation, into buffers that the connections of a ring
//! share. If the kernel does not support that, or all buffers are in use, the receiver waits until
//! the socket is readable and reads into its own memory.

use std::cell::Cell;
use std::fmt;
use std::future::poll_fn;
use std::io;
use std::ops::Deref;
use std::rc::Rc;

use super::Driver;
use super::action::{Action, SocketAction};
use super::buffers::{Buffers, RECEIVE_BUFFER_BYTES};
use super::slots::{Completion, OpId};
use super::sockets::Socket;
use super::{Inner, Ring, count, is_transient};

/// What arrived on a socket. It lends one of the ring's shared buffers: copy out what must stay.
pub struct RecvChunk(Memory);

enum Memory {
    Lent {
        ring: Rc<Inner>,
        id: u16,
        len: usize,
    },
    /// The buffer, and how much of it was received.
    Own(Box<[u8]>, usize),
}

thread_local! {
    /// The buffer of the last chunk that had its own.
    static SPARE: Cell<Option<Box<[u8]>>> = const { Cell::new(None) };
}

impl fmt::Debug for RecvChunk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("RecvChunk").field(&self.len()).finish()
    }
}

/// Bytes that another ring has received.
impl From<Vec<u8>> for RecvChunk {
    fn from(bytes: Vec<u8>) -> Self {
        let len = bytes.len();
        Self(Memory::Own(bytes.into(), len))
    }
}

impl Deref for RecvChunk {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        match &self.0 {
            Memory::Lent { ring, id, len } => ring
                .buffers
                .as_ref()
                .map_or(&[], |buffers| buffers.bytes(*id, *len)),
            Memory::Own(buffer, len) => &buffer[..*len],
        }
    }
}

impl Drop for RecvChunk {
    fn drop(&mut self) {
        match &mut self.0 {
            Memory::Lent { ring, id, .. } => {
                if let Some(buffers) = &ring.buffers {
                    buffers.take_back(*id);
                }
            }
            Memory::Own(buffer, _) if buffer.len() == RECEIVE_BUFFER_BYTES => {
                // It fails only while the thread ends.
                let (Ok(()) | Err(_)) =
                    SPARE.try_with(|spare| spare.set(Some(std::mem::take(buffer))));
            }
            Memory::Own(..) => {}
        }
    }
}

/// Receives what arrives on one socket; dropping it stops receiving.
#[derive(Debug)]
pub struct Receiver {
    ring: Ring,
    socket: Socket,
    in_flight: Option<OpId>,
    /// Whether the last plain receive drained the socket, so that another one now would find
    /// nothing.
    is_drained: bool,
}

/// The outcome of one completion.
enum Received {
    Chunk(RecvChunk),
    Closed,
    /// No shared buffer was free.
    Starved,
    Again,
}

impl Ring {
    pub fn receiver(&self, socket: &Socket) -> Receiver {
        Receiver {
            ring: self.clone(),
            socket: socket.clone(),
            in_flight: None,
            is_drained: false,
        }
    }
}

impl Receiver {
    /// The next bytes; `None` when the peer closed.
    ///
    /// # Errors
    /// As recv(2).
    pub async fn chunk(&mut self) -> io::Result<Option<RecvChunk>> {
        if self.ring.0.buffers.is_none() {
            return self.chunk_when_readable(RECEIVE_BUFFER_BYTES).await;
        }
        loop {
            if self.in_flight.is_none() && self.buffers_all_lent() {
                return self.chunk_when_readable(RECEIVE_BUFFER_BYTES).await;
            }
            let id = *self.in_flight.get_or_insert_with(|| {
                self.ring.0.start(
                    Action::Socket(SocketAction::ReceiveMany {
                        socket: self.socket.clone(),
                    }),
                    false,
                )
            });
            let slots = &self.ring.0.slots;
            let arrived = poll_fn(|context| slots.borrow_mut().poll_stream(id, context)).await;
            let Some(completion) = arrived else {
                self.forget();
                continue;
            };
            match self.received(completion)? {
                Received::Chunk(chunk) => return Ok(Some(chunk)),
                Received::Closed => return Ok(None),
                Received::Starved => {
                    self.forget();
                    return self.chunk_when_readable(RECEIVE_BUFFER_BYTES).await;
                }
                Received::Again => {}
            }
        }
    }

    /// The next bytes, at most `len_max` of them, and none after them: for a connection whose
    /// next frame is large, so that its body can go straight into an extent with
    /// [`Ring::recv_exact`]. The receiver must be paused, with nothing left in [`Self::buffered`].
    ///
    /// # Errors
    /// As recv(2).
    ///
    /// # Panics
    /// When the receiver is not paused.
    pub async fn once(&mut self, len_max: usize) -> io::Result<Option<RecvChunk>> {
        assert!(self.in_flight.is_none(), "the receiver is not paused");
        let len = len_max.min(RECEIVE_BUFFER_BYTES);
        while self.ring.0.buffers.is_some() && !self.buffers_all_lent() {
            #[expect(clippy::cast_possible_truncation, reason = "at most the buffer's size")]
            let action = Action::Socket(SocketAction::ReceiveOnce {
                socket: self.socket.clone(),
                len: len as u32,
            });
            let (_, completion, _) = self.ring.run(action).await;
            match self.received(completion)? {
                Received::Chunk(chunk) => return Ok(Some(chunk)),
                Received::Closed => return Ok(None),
                Received::Starved => break,
                Received::Again => {}
            }
        }
        self.chunk_when_readable(len).await
    }

    /// Stops receiving: afterwards nothing arrives but what [`Self::buffered`] still has. The
    /// next [`Self::chunk`] goes on.
    pub async fn pause(&mut self) {
        let Some(id) = self.in_flight else { return };
        self.ring.0.cancel(id);
        let slots = &self.ring.0.slots;
        poll_fn(|context| slots.borrow_mut().poll_stream_end(id, context)).await;
    }

    /// Bytes that had arrived before the pause; `None` when there are no more, and then the
    /// receiver is idle.
    ///
    /// # Errors
    /// As recv(2), when that is how receiving ended.
    pub fn buffered(&mut self) -> io::Result<Option<RecvChunk>> {
        while let Some(id) = self.in_flight {
            let arrived = self.ring.0.slots.borrow_mut().take_arrived(id);
            let Some(completion) = arrived else {
                self.forget();
                break;
            };
            // A close is seen again by the next receive.
            if let Received::Chunk(chunk) = self.received(completion)? {
                return Ok(Some(chunk));
            }
        }
        Ok(None)
    }

    /// Stops receiving, and appends the bytes that have arrived to `into`. All later ones stay in the socket.
    ///
    /// # Errors
    /// As [`Self::buffered`].
    pub async fn drain(&mut self, into: &mut Vec<u8>) -> io::Result<()> {
        self.pause().await;
        while let Some(chunk) = self.buffered()? {
            into.extend_from_slice(&chunk);
        }
        Ok(())
    }

    fn received(&self, completion: Completion) -> io::Result<Received> {
        let id = io_uring::cqueue::buffer_select(completion.flags);
        match count(completion) {
            Ok(len) => {
                let Some(id) = id else {
                    return Ok(Received::Closed);
                };
                if let Some(buffers) = &self.ring.0.buffers {
                    buffers.lend();
                }
                let chunk = RecvChunk(Memory::Lent {
                    ring: Rc::clone(&self.ring.0),
                    id,
                    len,
                });
                // A buffer may come with a close; dropping the chunk gives it back.
                Ok(if len == 0 {
                    Received::Closed
                } else {
                    Received::Chunk(chunk)
                })
            }
            Err(error) => match error.raw_os_error() {
                Some(libc::ENOBUFS) => Ok(Received::Starved),
                Some(libc::ECANCELED) => Ok(Received::Again),
                Some(_) | None if is_transient(&error) => Ok(Received::Again),
                Some(_) | None => Err(error),
            },
        }
    }

    async fn chunk_when_readable(&mut self, len_max: usize) -> io::Result<Option<RecvChunk>> {
        loop {
            if self.is_drained {
                self.ring.readable(&self.socket).await?;
            }
            let mut buffer = SPARE
                .take()
                .unwrap_or_else(|| vec![0; RECEIVE_BUFFER_BYTES].into());
            let received = self.socket.receive_now(&mut buffer[..len_max]);
            let chunk = RecvChunk(Memory::Own(buffer, *received.as_ref().unwrap_or(&0)));
            match received {
                Ok(len) => {
                    self.is_drained =
                        len < len_max && matches!(self.ring.0.driver, Driver::Polled(_));
                    return Ok((len > 0).then_some(chunk));
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.is_drained = true,
                Err(error) => return Err(error),
            }
        }
    }

    fn buffers_all_lent(&self) -> bool {
        self.ring.0.buffers.as_ref().is_some_and(Buffers::all_lent)
    }

    fn forget(&mut self) {
        if let Some(id) = self.in_flight.take() {
            self.ring.0.abandon(id);
        }
    }
}

impl Drop for Receiver {
    fn drop(&mut self) {
        self.forget();
    }
}
