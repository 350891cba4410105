//! The sending side of a connection: sends buffers as they are, or encrypts them into TLS records. Shell.

use std::cell::RefCell;
use std::io;
use std::time::Duration;

use bytes::Bytes;
use runtime::ring::{Ring, SendPart, Socket};
use runtime::tasks;
use tls::{RecordError, Sealer};

use crate::shard::Shard;

/// The number of bytes encrypted and sent at once. A slow reader holds this much of the broker's memory.
pub(super) const ENCRYPTED_BYTES_MAX: usize = 128 * 1024;
/// The number of buffers kept for reuse by any connection.
const POOLED_BUFFERS_MAX: usize = 8;

/// The header, nonce and tag of a TLS record.
const RECORD_OVERHEAD_BYTES_MAX: usize = 29;
const CLOSE_NOTIFY_TIMEOUT: Duration = Duration::from_secs(1);

/// The sending half of a connection.
pub(crate) enum WriteHalf {
    Plaintext(Socket),
    Tls(Box<TlsWriteHalf>),
}

/// The sending half of a TLS connection.
pub(crate) struct TlsWriteHalf {
    socket: Socket,
    sealer: Sealer,
}

/// A shard's pool of buffers for outgoing TLS records.
#[derive(Debug, Default)]
pub(crate) struct TlsSendBuffers(RefCell<Vec<Vec<u8>>>);

impl WriteHalf {
    pub(crate) fn tls(socket: &Socket, sealer: Sealer) -> Self {
        let socket = socket.clone();
        Self::Tls(Box::new(TlsWriteHalf { socket, sealer }))
    }

    pub(super) fn into_sealer(self) -> Option<Sealer> {
        match self {
            Self::Plaintext(_) => None,
            Self::Tls(write_half) => Some(write_half.sealer),
        }
    }

    /// Returns the socket of a plaintext connection, on which files can be sent with `sendfile`.
    pub(crate) fn plaintext_socket(&self) -> Option<&Socket> {
        match self {
            Self::Plaintext(socket) => Some(socket),
            Self::Tls(_) => None,
        }
    }

    /// Sends all the parts, which TLS encrypts at once. With `more` the kernel may wait for the next ones to fill a
    /// packet.
    pub(crate) async fn send(
        &mut self,
        shard: &Shard,
        parts: impl Iterator<Item = SendPart>,
        more: bool,
    ) -> io::Result<()> {
        match self {
            Self::Plaintext(socket) => shard.ring.send(socket, parts, more).await,
            // Boxed to keep the futures of plaintext connections small.
            Self::Tls(write_half) => {
                let (ring, buffers) = (&shard.ring, &shard.clients.tls_send_buffers);
                Box::pin(write_half.send(ring, buffers, parts.collect(), more)).await
            }
        }
    }

    /// As [`Self::send`], for one buffer.
    pub(crate) async fn send_buffer(&mut self, shard: &Shard, bytes: Vec<u8>) -> io::Result<()> {
        let (socket, bytes) = match self {
            Self::Plaintext(socket) => (&*socket, bytes),
            Self::Tls(write_half) => {
                let mut sealed = Vec::with_capacity(bytes.len() + RECORD_OVERHEAD_BYTES_MAX);
                write_half
                    .sealer
                    .seal([&bytes[..]], &mut sealed)
                    .map_err(io::Error::other)?;
                drop(bytes);
                (&write_half.socket, sealed)
            }
        };
        shard.ring.send_buffer(socket, bytes).await
    }

    /// On a TLS connection, sends `close_notify`, or the alert for `error`.
    pub(crate) async fn end(&mut self, shard: &Shard, error: Option<RecordError>) {
        if let Self::Tls(write_half) = self {
            let mut last = Vec::new();
            write_half.sealer.end(error, &mut last);
            let sending = shard
                .ring
                .send(&write_half.socket, [Bytes::from(last).into()], false);
            // The peer may have disconnected or stopped reading.
            drop(Box::pin(tasks::timeout(CLOSE_NOTIFY_TIMEOUT, sending)).await);
        }
    }
}

impl TlsWriteHalf {
    async fn send(
        &mut self,
        ring: &Ring,
        buffers: &TlsSendBuffers,
        parts: Vec<SendPart>,
        more: bool,
    ) -> io::Result<()> {
        let mut sealed = buffers.take();
        self.sealer
            .seal(parts.iter().map(|part| &**part), &mut sealed)
            .map_err(io::Error::other)?;
        drop(parts); // blocks of the tail must not wait for the peer
        let sealed = Bytes::from(sealed);
        let sent = ring.send(&self.socket, [sealed.clone().into()], more).await;
        buffers.release(sealed);
        sent
    }
}

impl TlsSendBuffers {
    fn take(&self) -> Vec<u8> {
        self.0.borrow_mut().pop().unwrap_or_default()
    }

    /// Returns the buffer to the pool, unless the kernel still references it.
    fn release(&self, sealed: Bytes) {
        let mut kept = self.0.borrow_mut();
        if kept.len() < POOLED_BUFFERS_MAX
            && let Ok(mut buffer) = sealed.try_into_mut()
        {
            buffer.clear();
            kept.push(buffer.into());
        }
    }
}
