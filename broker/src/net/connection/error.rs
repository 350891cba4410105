//! The errors that end a connection, and how they are logged and counted. Shell.

use security::authentication::AuthenticationError;

use super::Connection;
use crate::api::CloseReason;
use crate::net::close_log;
use crate::net::frames::FrameError;
use crate::net::handshake::HandshakeFailure;
use crate::net::read_half::ReceiveError;

/// Why a connection ended, when it was not the peer's clean close.
#[derive(Debug, thiserror::Error)]
pub(super) enum ConnectionError {
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error(transparent)]
    Close(#[from] CloseReason),
    #[error(transparent)]
    Handshake(#[from] HandshakeFailure),
    #[error("ssl.principal.mapping.rules has no rule for the name in the client certificate")]
    NoPrincipal,
    #[error(transparent)]
    Authentication(#[from] AuthenticationError),
}

/// Logs why the broker closed a connection. A disconnect by the peer is logged only at DEBUG.
pub(super) fn log_end(connection: &Connection, error: &ConnectionError) {
    let peer = connection.peer;
    if matches!(
        error,
        ConnectionError::Handshake(HandshakeFailure::Rejected(_))
            | ConnectionError::NoPrincipal
            | ConnectionError::Authentication(_)
    ) {
        let mut meters = connection.shard.meters.borrow_mut();
        meters
            .connections_of(connection.listener)
            .failed_authentications += 1;
    }
    match error {
        ConnectionError::Frame(
            FrameError::Truncated | FrameError::Receive(ReceiveError::Io(_)),
        )
        | ConnectionError::Close(CloseReason::FetchAbandoned)
        | ConnectionError::Handshake(HandshakeFailure::Disconnected | HandshakeFailure::Io(_)) => {
            tracing::debug!(%peer, %error, "connection ended");
        }
        // The reason names the client.
        ConnectionError::Close(CloseReason::Outdated { .. }) => close_log::closed(peer, error),
        ConnectionError::Frame(
            FrameError::Length(_) | FrameError::Receive(_) | FrameError::Evicted,
        )
        | ConnectionError::Handshake(_)
        | ConnectionError::NoPrincipal
        | ConnectionError::Authentication(_)
        | ConnectionError::Close(_) => {
            let client_id = connection.client_id.borrow();
            let client_id = Some(client_id.as_str()).filter(|id| !id.is_empty());
            close_log::closed_client(peer, client_id, error);
        }
    }
}
