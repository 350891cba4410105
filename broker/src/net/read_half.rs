//! The receiving side of a connection, which yields plaintext. Shell.
//!
//! Small reads use the shard's provided buffers, so an idle connection holds no memory. Large reads go directly
//! into an extent. TLS connections use `tls_read_half` instead.

use std::io;

use runtime::extent::ExtentWriter;
use runtime::ring::{Receiver, RecvChunk, Ring, Socket};
use tls::{Opener, RecordError};

use crate::net::tls_read_half::TlsReadHalf;

/// Why receiving failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReceiveError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Record(#[from] RecordError),
}

/// Bytes that were taken off a socket and not consumed.
#[derive(Debug)]
pub(crate) struct Unread {
    pub(super) plaintext: Vec<u8>,
    /// The TLS records that follow it; the last may be incomplete.
    pub(super) records: Vec<u8>,
}

/// The receiving half of a connection.
pub(crate) enum ReadHalf {
    Plaintext(PlaintextReadHalf),
    Tls(Box<TlsReadHalf>),
}

impl ReadHalf {
    /// `unread` holds the bytes that arrived on another shard.
    pub(crate) fn plaintext(ring: &Ring, socket: &Socket, unread: Vec<u8>) -> Self {
        Self::Plaintext(PlaintextReadHalf {
            ring: ring.clone(),
            socket: socket.clone(),
            receiver: ring.receiver(socket),
            chunk: (!unread.is_empty()).then(|| (unread.into(), 0)),
            is_sized: false,
        })
    }

    /// Stops receiving, so that another shard can continue.
    pub(super) async fn detach(self) -> io::Result<(Unread, Option<Opener>)> {
        match self {
            Self::Plaintext(mut read_half) => {
                let mut plaintext = read_half.available().to_vec();
                read_half.receiver.drain(&mut plaintext).await?;
                let records = Vec::new();
                Ok((Unread { plaintext, records }, None))
            }
            Self::Tls(read_half) => {
                let (unread, opener) = read_half.detach().await?;
                Ok((unread, Some(opener)))
            }
        }
    }

    /// The received bytes that have not been consumed.
    #[inline(always)]
    pub(crate) fn available(&self) -> &[u8] {
        match self {
            Self::Plaintext(read_half) => read_half.available(),
            Self::Tls(read_half) => read_half.available(),
        }
    }

    /// Consumes the first `bytes` of the available bytes.
    #[inline(always)]
    pub(crate) fn consume(&mut self, bytes: usize) {
        match self {
            Self::Plaintext(read_half) => read_half.consume(bytes),
            Self::Tls(read_half) => read_half.consume(bytes),
        }
    }

    /// Waits for more bytes; call it only when none are available. Returns false if the peer has closed.
    pub(crate) async fn receive_more(&mut self, wanted: usize) -> Result<bool, ReceiveError> {
        match self {
            Self::Plaintext(read_half) => Ok(read_half.receive_more(wanted).await?),
            Self::Tls(read_half) => read_half.receive_more(0).await,
        }
    }

    /// Switches to sized receives: one operation for each large read.
    pub(crate) async fn use_sized_receives(&mut self) {
        let (receiver, is_sized) = self.mode();
        *is_sized = true;
        receiver.pause().await;
    }

    /// Switches back to receiving small chunks as they arrive.
    pub(crate) fn use_multishot_receives(&mut self) {
        *self.mode().1 = false;
    }

    fn mode(&mut self) -> (&mut Receiver, &mut bool) {
        match self {
            Self::Plaintext(read_half) => (&mut read_half.receiver, &mut read_half.is_sized),
            Self::Tls(read_half) => read_half.mode(),
        }
    }

    /// Appends at most `wanted` bytes that have already arrived. Returns false if there are none.
    pub(crate) fn take_received(
        &mut self,
        into: &mut ExtentWriter,
        wanted: usize,
    ) -> Result<bool, ReceiveError> {
        if let Self::Plaintext(read_half) = self
            && read_half.chunk.is_none()
        {
            read_half.chunk = read_half.receiver.buffered()?.map(|chunk| (chunk, 0));
        }
        let available = self.available();
        let count = wanted.min(available.len());
        into.append(&available[..count]);
        self.consume(count);
        Ok(count > 0)
    }

    /// Receives into `into`. A plaintext connection appends exactly `wanted` bytes, or fewer if the peer closes. A
    /// TLS connection appends some of them, or none if the peer closes. Requires the sized mode, and that no bytes
    /// are available.
    pub(crate) async fn fill(
        &mut self,
        mut into: ExtentWriter,
        wanted: usize,
    ) -> Result<ExtentWriter, ReceiveError> {
        match self {
            Self::Plaintext(read_half) => {
                let filled = read_half
                    .ring
                    .recv_exact(&read_half.socket, into, wanted)
                    .await;
                Ok(filled?)
            }
            Self::Tls(read_half) => {
                if read_half.receive_more(wanted).await? {
                    self.take_received(&mut into, wanted)?;
                }
                Ok(into)
            }
        }
    }
}

/// The receiving half of a plaintext connection.
pub(crate) struct PlaintextReadHalf {
    ring: Ring,
    socket: Socket,
    receiver: Receiver,
    /// A received chunk and how much of it is used.
    chunk: Option<(RecvChunk, usize)>,
    is_sized: bool,
}

impl PlaintextReadHalf {
    #[inline(always)]
    fn available(&self) -> &[u8] {
        self.chunk
            .as_ref()
            .map_or(&[], |(chunk, used)| &chunk[*used..])
    }

    #[inline(always)]
    fn consume(&mut self, bytes: usize) {
        if let Some((chunk, used)) = &mut self.chunk {
            *used += bytes;
            if *used == chunk.len() {
                self.chunk = None;
            }
        }
    }

    /// In the sized mode this receives at most `wanted` bytes, because the following bytes must go directly into an
    /// extent.
    async fn receive_more(&mut self, wanted: usize) -> io::Result<bool> {
        let chunk = if self.is_sized {
            match self.receiver.buffered()? {
                Some(chunk) => Some(chunk),
                None => self.receiver.once(wanted).await?,
            }
        } else {
            self.receiver.chunk().await?
        };
        self.chunk = chunk.map(|chunk| (chunk, 0));
        Ok(self.chunk.is_some())
    }
}
