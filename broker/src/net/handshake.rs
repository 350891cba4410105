//! The TLS handshake of a connection, before its first request. Shell.

use std::io;
use std::net::Shutdown;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use runtime::ring::Socket;
use runtime::tasks::{self, Elapsed};
use tls::{Established, Handshake, HandshakeError};

use crate::net::inlet::Inlet;
use crate::net::outlet::Outlet;
use crate::net::tls_inlet::TlsInlet;
use crate::security::tls::TlsServer;
use crate::shard::Shard;

/// A client that has not finished by then is closed.
const TIME_LIMIT: Duration = Duration::from_secs(30);
/// How long a client may take to hear why it is refused.
const LINGER: Duration = Duration::from_secs(1);

#[derive(Debug, thiserror::Error)]
pub(super) enum HandshakeFailure {
    #[error("its TLS handshake failed: {0}")]
    Refused(#[from] HandshakeError),
    #[error("its TLS handshake took more than {} s", TIME_LIMIT.as_secs())]
    Late(#[from] Elapsed),
    #[error("it ended within the TLS handshake")]
    Ended,
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// A connection that may send its first request, and the user that its certificate names.
pub(super) struct Secured {
    pub(super) inlet: Inlet,
    pub(super) outlet: Outlet,
    pub(super) certificate: Option<tls::PeerCertificates>,
}

/// Makes the handshake. A client that is refused hears why.
pub(super) async fn secure(
    shard: &Rc<Shard>,
    socket: &Socket,
    server: &Arc<TlsServer>,
) -> Result<Secured, HandshakeFailure> {
    let made = tasks::timeout(TIME_LIMIT, shake_hands(shard, socket, server)).await?;
    if let Err(HandshakeFailure::Refused(_)) = &made {
        linger(shard, socket).await;
    }
    made
}

async fn shake_hands(
    shard: &Rc<Shard>,
    socket: &Socket,
    server: &Arc<TlsServer>,
) -> Result<Secured, HandshakeFailure> {
    let config = Arc::clone(&server.config);
    let mut handshake = Box::new(Handshake::server(config).map_err(HandshakeError::from)?);
    let mut receiver = shard.ring.receiver(socket);
    let (mut received, mut is_over) = (Vec::new(), false);
    while !is_over {
        let chunk = receiver.chunk().await?.ok_or(HandshakeFailure::Ended)?;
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
        is_over = advanced?;
    }
    receiver.pause().await;
    while let Some(chunk) = receiver.buffered()? {
        received.extend_from_slice(&chunk);
    }
    let Established {
        sealer,
        opener,
        certificates,
    } = handshake.finish()?;
    let inlet = TlsInlet::new(&shard.ring, &shard.pool, socket, opener, &received);
    Ok(Secured {
        inlet: Inlet::Tls(Box::new(inlet)),
        outlet: Outlet::tls(socket, sealer),
        certificate: certificates,
    })
}

/// Reads what still comes: a close with unread bytes would be a reset, which takes the reason away from the client.
pub(super) async fn linger(shard: &Shard, socket: &Socket) {
    drop(socket.shut_down(Shutdown::Write));
    let mut receiver = shard.ring.receiver(socket);
    let reading = async { while let Ok(Some(_)) = receiver.chunk().await {} };
    // in time or not, the socket is closed next
    let _late = tasks::timeout(LINGER, reading).await.is_err();
}
