//! Finds out from its first requests whether a connection is a node's or a client's, and reports that to the accepting
//! shard (`node_connections`). Shell.
//!
//! A node has a node's client id, and `ClusterAction`. The permission alone does not identify it, because super users have
//! it, and so does every client without an authorizer.

use std::future::ready;
use std::rc::Rc;

use metadata::acls::Operation;
use protocol::api_key::ApiKey;
use protocol::codec::Reader;
use protocol::frame::RequestHeader;

use crate::api::common::authorization::RequestAuthorizer;
use crate::net::client_limits::Refusal;
use crate::net::connection::Connection;
use crate::net::frames::Frame;
use crate::net::node_client_ids;
use crate::net::node_connections::{self, Next};
use crate::net::uncounted::ConnectionId;
use crate::shard::{ACCEPTOR, Shard};

/// A client that waits for a limit keeps its request outside the request memory. With a larger one it is closed instead.
const WAITING_REQUEST_BYTES_MAX: usize = 32 << 10;

#[derive(Debug, Clone, Copy)]
pub(crate) enum Identity {
    Node,
    Client,
}

/// Examines a request of a connection that is not identified yet. Returns what is to be reported before it is handled.
#[cold]
pub(crate) fn identify(connection: &Connection, frame: &Frame) -> Option<Identity> {
    let shard = &connection.shard;
    if !node_connections::is_used_by_nodes(shard, connection.listener) {
        connection.classifier.note_identified();
        return None;
    }
    let header = RequestHeader::decode(&mut Reader::new(frame.bytes.clone())).ok()?;
    let key = ApiKey::from_code(header.api_key)?;
    let client_id = header.client_id.as_deref().unwrap_or_default();
    let has_node_id = node_client_ids::is_of_node(client_id, connection.is_controller_listener());
    // This request may precede the authentication, and Kafka's brokers then send it without a client id.
    if key == ApiKey::ApiVersions && (has_node_id || client_id.is_empty()) {
        return None;
    }
    connection.classifier.note_identified();
    let authorizer = RequestAuthorizer {
        shard,
        caller: &connection.caller(),
        key,
        is_controller_listener: connection.is_controller_listener(),
    };
    if has_node_id && authorizer.is_allowed_on_cluster(Operation::ClusterAction) {
        if let Some(stream) = connection.socket.stream()
            && let Err(error) = host::keepalive::for_accepting_node(stream)
        {
            tracing::debug!(%error, "cannot set the keepalive of a socket");
        }
        Some(Identity::Node)
    } else {
        Some(Identity::Client)
    }
}

/// Returns the request when it may be handled.
///
/// # Errors
/// The connection is a client's, and a limit closes it.
pub(crate) async fn report(
    connection: &Connection,
    identity: Identity,
    frame: Frame,
) -> Result<Frame, Refusal> {
    let shard = &connection.shard;
    let id = ConnectionId {
        listener: connection.listener,
        peer: connection.peer,
    };
    let identify = move |acceptor: Rc<Shard>| {
        ready(match identity {
            Identity::Node => node_connections::identify_node(&acceptor, id),
            Identity::Client => node_connections::identify_client(&acceptor, id),
        })
    };
    match shard.call(ACCEPTOR, identify).await? {
        Next::Serve => return Ok(frame),
        Next::Wait if frame.bytes.len() > WAITING_REQUEST_BYTES_MAX => {
            return Err(Refusal::CannotWait);
        }
        Next::Wait => {}
    }
    // The charge may be to a pool that replication needs.
    drop(frame.memory);
    let wait = move |acceptor: Rc<Shard>| async move {
        node_connections::wait_as_client(&acceptor, id).await
    };
    shard.call(ACCEPTOR, wait).await?;
    let memory = shard.clients.request_memory(frame.class);
    Ok(Frame {
        memory: memory.small(frame.bytes.len()).await,
        bytes: frame.bytes,
        class: frame.class,
    })
}
