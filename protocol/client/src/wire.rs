//! Sends and receives length-prefixed frames over a socket, in plaintext or over TLS. Shell.

use std::cell::Cell;
use std::fmt;
use std::io;
use std::net::Shutdown;
use std::rc::Rc;

use bytes::{Buf as _, Bytes, BytesMut};
use runtime::extent::{ExtentPool, ExtentWriter};
use runtime::ring::{RECEIVE_BUFFER_BYTES, Receiver, Ring, SendPart, Socket};
use runtime::tasks;
use tls::{Content, Handshake, Opener, PeerCertificates, Sealer, record_bytes};

/// For a larger frame the buffer is reserved in full, instead of growing as the bytes arrive.
const LARGE_BYTES: usize = 64 << 10;
/// After receiving this many bytes in a row, the task yields to the thread's other connections.
const AT_ONCE_BYTES: usize = 256 << 10;
/// The most that one receive copies into an extent, for the same reason.
const STEP_BYTES_MAX: usize = 1 << 20;

/// The sending and receiving halves of a socket.
#[derive(Debug)]
pub struct Wire {
    pub outgoing: Outgoing,
    pub incoming: Incoming,
}

pub struct Outgoing {
    ring: Ring,
    pub(crate) socket: Socket,
    sealer: Option<Box<Sealer>>,
}

pub struct Incoming {
    ring: Ring,
    socket: Socket,
    receiver: Receiver,
    /// Set by [`Self::receive_into`].
    pool: Option<ExtentPool>,
    opener: Option<Box<Opener>>,
    /// TLS records that have not been decrypted yet.
    sealed: BytesMut,
    received: BytesMut,
    /// Set whenever a part of a frame has been received into an extent.
    pub(crate) has_progressed: Rc<Cell<bool>>,
}

/// The reason why no frame could be received.
#[derive(Debug)]
pub enum NoFrame {
    /// The peer closed the connection; `mid_frame` is true if it did so in the middle of a frame.
    Closed {
        mid_frame: bool,
    },
    Length(i32),
    Io(io::Error),
}

impl fmt::Debug for Outgoing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Outgoing").finish_non_exhaustive()
    }
}

impl fmt::Debug for Incoming {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Incoming").finish_non_exhaustive()
    }
}

impl Wire {
    pub fn clear(ring: Ring, socket: Socket) -> Self {
        Self {
            incoming: Incoming {
                ring: ring.clone(),
                socket: socket.clone(),
                receiver: ring.receiver(&socket),
                pool: None,
                opener: None,
                sealed: BytesMut::new(),
                received: BytesMut::new(),
                has_progressed: Rc::default(),
            },
            outgoing: Outgoing {
                ring,
                socket,
                sealer: None,
            },
        }
    }

    /// Runs the client or server TLS handshake, which must precede the first frame. Returns the
    /// certificates that the peer presented.
    ///
    /// # Errors
    /// Either side rejects the handshake, or the connection closes.
    pub async fn secure(
        &mut self,
        mut handshake: Box<Handshake>,
    ) -> io::Result<Option<PeerCertificates>> {
        let mut received = Vec::new();
        loop {
            let mut to_send = Vec::new();
            let advanced = handshake.advance(&mut received, &mut to_send);
            if !to_send.is_empty() {
                self.outgoing
                    .send(vec![Bytes::from(to_send).into()])
                    .await?;
            }
            if advanced.map_err(io::Error::other)? {
                break;
            }
            let chunk = self.incoming.receiver.chunk().await?;
            received.extend_from_slice(
                &chunk.ok_or_else(|| {
                    io::Error::other("connection closed during the TLS handshake")
                })?,
            );
        }
        let established = handshake.finish().map_err(io::Error::other)?;
        self.outgoing.sealer = Some(Box::new(established.sealer));
        self.incoming.opener = Some(Box::new(established.opener));
        self.incoming.push_chunk(&received)?;
        Ok(established.certificates)
    }
}

impl Outgoing {
    /// # Errors
    /// The connection has failed and cannot be reused.
    pub async fn send(&mut self, mut parts: Vec<SendPart>) -> io::Result<()> {
        if let Some(sealer) = &mut self.sealer {
            let mut sealed = Vec::new();
            sealer
                .seal(parts.iter().map(|part| &**part), &mut sealed)
                .map_err(io::Error::other)?;
            parts = vec![Bytes::from(sealed).into()];
        }
        self.ring.send(&self.socket, parts, false).await
    }

    /// Shuts the socket down in both directions.
    pub fn close(&self) {
        // An error is harmless: the socket is closed already.
        drop(self.socket.shut_down(Shutdown::Both));
    }
}

impl Incoming {
    /// From now on, a frame that does not arrive in one piece is received directly into an extent of `pool`.
    ///
    /// # Errors
    /// The connection has failed and cannot be reused.
    pub async fn receive_into(&mut self, pool: ExtentPool) -> io::Result<()> {
        let mut arrived = Vec::new();
        self.receiver.drain(&mut arrived).await?;
        self.pool = Some(pool);
        self.push_chunk(&arrived)
    }

    /// Receives the next frame, without its length prefix.
    ///
    /// # Errors
    /// The connection has failed and cannot be reused.
    pub async fn frame(&mut self, bytes_max: usize) -> Result<Bytes, NoFrame> {
        let mut in_a_row = 0;
        loop {
            if let Some(prefix) = self.received.first_chunk() {
                let length = i32::from_be_bytes(*prefix);
                let bytes = usize::try_from(length)
                    .ok()
                    .filter(|bytes| *bytes <= bytes_max);
                let bytes = bytes.ok_or(NoFrame::Length(length))?;
                let frame_bytes = prefix.len() + bytes;
                if self.received.len() >= frame_bytes {
                    self.received.advance(size_of::<i32>());
                    return Ok(self.received.split_to(bytes).freeze());
                }
                if let Some(pool) = self.pool.clone() {
                    self.received.advance(size_of::<i32>());
                    return Box::pin(self.body_in_extent(&pool, bytes)).await;
                }
                if frame_bytes > LARGE_BYTES {
                    self.received.reserve(frame_bytes - self.received.len());
                }
            }
            let count = self.receive_chunk().await.map_err(NoFrame::Io)?;
            if count == 0 {
                return Err(NoFrame::Closed {
                    mid_frame: !self.received.is_empty(),
                });
            }
            in_a_row += count;
            if in_a_row >= AT_ONCE_BYTES {
                in_a_row = 0;
                tasks::turn_end().await;
            }
        }
    }

    /// Returns the size of the chunk, which is zero if the peer has closed.
    async fn receive_chunk(&mut self) -> io::Result<usize> {
        // a multishot receive would take a whole large frame through the ring's small buffers
        let chunk = match self.pool {
            Some(_) => self.receiver.once(RECEIVE_BUFFER_BYTES).await?,
            None => self.receiver.chunk().await?,
        };
        let chunk = chunk.as_deref().unwrap_or_default();
        self.push_chunk(chunk)?;
        Ok(chunk.len())
    }

    /// Receives a body of `bytes` bytes, which begins with what is in `received`.
    async fn body_in_extent(&mut self, pool: &ExtentPool, bytes: usize) -> Result<Bytes, NoFrame> {
        let mut body = pool.allocate(bytes);
        loop {
            let count = self.received.len().min(bytes - body.len());
            body.append(&self.received[..count]);
            self.received.advance(count);
            let missing = bytes - body.len();
            if missing == 0 {
                return Ok(body.freeze().into_bytes());
            }
            let is_open = if self.opener.is_some() {
                let received = self.receive_records(pool, &mut body, missing).await;
                received.map_err(NoFrame::Io)?
            } else {
                let step = missing.min(STEP_BYTES_MAX);
                let expected = body.len() + step;
                let filled = self.ring.recv_exact(&self.socket, body, step).await;
                body = filled.map_err(NoFrame::Io)?;
                body.len() == expected
            };
            if !is_open {
                return Err(NoFrame::Closed { mid_frame: true });
            }
            self.has_progressed.set(true);
        }
    }

    /// Receives TLS records with some of the `missing` bytes of `body`. Returns false if the peer has closed.
    async fn receive_records(
        &mut self,
        pool: &ExtentPool,
        body: &mut ExtentWriter,
        missing: usize,
    ) -> io::Result<bool> {
        // Records are longer than their data, so this many bytes are certain to come, and their data fits.
        let expected = missing.min(AT_ONCE_BYTES);
        let to_come = expected.saturating_sub(self.sealed.len());
        let (Some(opener), RECEIVE_BUFFER_BYTES..) = (&mut self.opener, to_come) else {
            return Ok(self.receive_chunk().await? > 0);
        };
        let mut records = pool.allocate(expected);
        records.append(&self.sealed);
        let mut records = self.ring.recv_exact(&self.socket, records, to_come).await?;
        let opened = open_records(opener, records.as_mut_slice(), |data| {
            body.append(data);
        })?;
        self.sealed.clear();
        self.sealed.extend_from_slice(&records.as_slice()[opened..]);
        Ok(records.len() == expected)
    }

    fn push_chunk(&mut self, chunk: &[u8]) -> io::Result<()> {
        let Some(opener) = &mut self.opener else {
            self.received.extend_from_slice(chunk);
            return Ok(());
        };
        self.sealed.extend_from_slice(chunk);
        let opened = open_records(opener, &mut self.sealed, |data| {
            self.received.extend_from_slice(data);
        })?;
        self.sealed.advance(opened);
        Ok(())
    }
}

/// Decrypts the complete records in place and passes their data to `put`. Returns their total size.
fn open_records(
    opener: &mut Opener,
    records: &mut [u8],
    mut put: impl FnMut(&[u8]),
) -> io::Result<usize> {
    let mut opened = 0;
    while let Some(bytes) = record_bytes(&records[opened..]).map_err(io::Error::other)?
        && let Some(record) = records.get_mut(opened..opened + bytes)
    {
        if let Content::Data(data) = opener.open(record).map_err(io::Error::other)? {
            put(&record[data]);
        }
        opened += bytes;
    }
    Ok(opened)
}
