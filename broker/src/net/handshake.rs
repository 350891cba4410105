//! The TLS handshake of a connection, before its first request. Shell.

use std::io;
use std::net::Shutdown;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use runtime::ring::Socket;
use runtime::tasks::{self, Elapsed};
use security::tls::TlsServer;
use tls::{Established, Handshake, HandshakeError};

use crate::net::read_half::{ReadHalf, Unread};
use crate::net::tls_read_half::TlsReadHalf;
use crate::net::write_half::WriteHalf;
use crate::shard::Shard;

/// The connection is closed if the handshake takes longer.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a rejected client has to read the reason before the socket is closed.
const LINGER: Duration = Duration::from_secs(1);

#[derive(Debug, thiserror::Error)]
pub(super) enum HandshakeFailure {
    #[error("TLS handshake failed: {0}")]
    Rejected(#[from] HandshakeError),
    #[error("TLS handshake took more than {} s", HANDSHAKE_TIMEOUT.as_secs())]
    TimedOut(#[from] Elapsed),
    #[error("the peer disconnected during the TLS handshake")]
    Disconnected,
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// A connection that has completed its handshake, with the client's certificates.
pub(super) struct TlsConnection {
    pub(super) read_half: ReadHalf,
    pub(super) write_half: WriteHalf,
    pub(super) certificate: Option<tls::PeerCertificates>,
}

/// Performs the handshake. A rejected client receives the TLS alert.
pub(super) async fn secure(
    shard: &Rc<Shard>,
    socket: &Socket,
    server: &Arc<TlsServer>,
) -> Result<TlsConnection, HandshakeFailure> {
    let result = tasks::timeout(HANDSHAKE_TIMEOUT, run_handshake(shard, socket, server)).await?;
    if let Err(HandshakeFailure::Rejected(_)) = &result {
        linger(shard, socket).await;
    }
    result
}

async fn run_handshake(
    shard: &Rc<Shard>,
    socket: &Socket,
    server: &Arc<TlsServer>,
) -> Result<TlsConnection, HandshakeFailure> {
    let config = Arc::clone(&server.config);
    let mut handshake = Box::new(Handshake::server(config).map_err(HandshakeError::from)?);
    let mut receiver = shard.ring.receiver(socket);
    let (mut received, mut is_complete) = (Vec::new(), false);
    while !is_complete {
        let chunk = receiver
            .chunk()
            .await?
            .ok_or(HandshakeFailure::Disconnected)?;
        received.extend_from_slice(&chunk);
        drop(chunk);
        let mut to_send = Vec::new();
        let turn = shard.clients.handshake_turn.acquire(1).await;
        let advanced = handshake.advance(&mut received, &mut to_send);
        tasks::turn_end().await;
        drop(turn);
        if !to_send.is_empty() {
            let part = Bytes::from(to_send).into();
            shard.ring.send(socket, [part], false).await?;
        }
        is_complete = advanced?;
    }
    receiver.drain(&mut received).await?;
    let Established {
        sealer,
        opener,
        certificates,
    } = handshake.finish()?;
    let unread = Unread {
        plaintext: Vec::new(),
        records: received,
    };
    let read_half = TlsReadHalf::new(&shard.ring, &shard.pool, socket, opener, &unread);
    Ok(TlsConnection {
        read_half: ReadHalf::Tls(Box::new(read_half)),
        write_half: WriteHalf::tls(socket, sealer),
        certificate: certificates,
    })
}

/// Drains the socket. Closing it with unread data would send a reset, and the client would lose the reason for its
/// rejection.
pub(super) async fn linger(shard: &Shard, socket: &Socket) {
    drop(socket.shut_down(Shutdown::Write));
    let mut receiver = shard.ring.receiver(socket);
    let reading = async { while let Ok(Some(_)) = receiver.chunk().await {} };
    // The socket is closed next, whether or not this times out.
    let _timed_out = tasks::timeout(LINGER, reading).await.is_err();
}
