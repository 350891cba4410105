//! Sends and receives length-prefixed frames over a socket, in plaintext or over TLS. Shell.

use std::fmt;
use std::io;
use std::net::Shutdown;

use bytes::{Buf as _, Bytes, BytesMut};
use runtime::ring::{Receiver, Ring, SendPart, Socket};
use runtime::tasks;
use tls::{Content, Handshake, Opener, PeerCertificates, Sealer, record_bytes};

/// For a larger frame the buffer is reserved in full, instead of growing as the bytes arrive.
const LARGE_BYTES: usize = 64 << 10;
/// After receiving this many bytes in a row, the task yields to the thread's other connections.
const AT_ONCE_BYTES: usize = 256 << 10;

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
    receiver: Receiver,
    opener: Option<Box<Opener>>,
    /// TLS records that have not been decrypted yet.
    sealed: BytesMut,
    received: BytesMut,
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
                receiver: ring.receiver(&socket),
                opener: None,
                sealed: BytesMut::new(),
                received: BytesMut::new(),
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
                if frame_bytes > LARGE_BYTES {
                    self.received.reserve(frame_bytes - self.received.len());
                }
            }
            let Some(chunk) = self.receiver.chunk().await.map_err(NoFrame::Io)? else {
                return Err(NoFrame::Closed {
                    mid_frame: !self.received.is_empty(),
                });
            };
            self.push_chunk(&chunk).map_err(NoFrame::Io)?;
            in_a_row += chunk.len();
            if in_a_row >= AT_ONCE_BYTES {
                in_a_row = 0;
                tasks::turn_end().await;
            }
        }
    }

    fn push_chunk(&mut self, chunk: &[u8]) -> io::Result<()> {
        let Some(opener) = &mut self.opener else {
            self.received.extend_from_slice(chunk);
            return Ok(());
        };
        self.sealed.extend_from_slice(chunk);
        while let Some(bytes) = record_bytes(&self.sealed).map_err(io::Error::other)?
            && let Some(record) = self.sealed.get_mut(..bytes)
        {
            if let Content::Data(data) = opener.open(record).map_err(io::Error::other)? {
                self.received.extend_from_slice(&record[data]);
            }
            self.sealed.advance(bytes);
        }
        Ok(())
    }
}
