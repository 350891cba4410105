//! Moves a follower's connection to the shard that owns its partitions, so that its fetches need no mailbox calls.
//! Shell; `affinity` has the rules.
//!
//! A connection moves with a fetch that has been read but not handled, after all earlier responses are sent. A full
//! fetch then creates its session on the new shard. An incremental one finds no session there, and the follower
//! starts a new one, as after an eviction.

use std::io;
use std::rc::Rc;

use bytes::Bytes;
use metadata::acls::Operation;
use protocol::api_key::ApiKey;
use protocol::codec::Reader;
use protocol::fetch::{FetchPartition, FetchRequest};
use protocol::frame::RequestHeader;
use protocol::partition_id::PartitionId;
use runtime::clock;
use runtime::ring::{DetachedSocket, Socket};
use tls::DetachedSession;

use crate::api::common::authorization::RequestAuthorizer;
use crate::net::affinity::Affinity;
use crate::net::connection::{self, Connection, Streams};
use crate::net::frames::Frame;
use crate::net::read_half::{ReadHalf, Unread};
use crate::net::request_class::RequestClass;
use crate::net::sasl_authenticator::SaslAuthenticator;
use crate::net::send_buffer;
use crate::net::tls_read_half::TlsReadHalf;
use crate::net::write_half::WriteHalf;
use crate::shard::{ACCEPTOR, Shard};

/// Where a connection is to move.
pub(super) struct Destination {
    shard: usize,
    socket: DetachedSocket,
}

/// What the reader of a moving connection leaves behind.
pub(super) struct Departure {
    pub(super) destination: Destination,
    /// The fetch that the new shard handles first.
    pub(super) request: Bytes,
    pub(super) read_half: ReadHalf,
    pub(super) authenticator: Option<Box<SaslAuthenticator>>,
}

/// The [`Streams`] of a connection between two shards.
pub(super) struct DetachedStreams {
    request: Bytes,
    unread: Unread,
    tls: Option<DetachedSession>,
    authenticator: Option<Box<SaslAuthenticator>>,
}

/// Looks at a request before it is handled. Returns where the connection is to move with it, if anywhere.
pub(super) fn destination(connection: &Connection, frame: &Frame) -> Option<Destination> {
    // A connection that has sent a client's request is not of this class, so it has no client's state to move.
    let is_candidate = frame.class == RequestClass::Replication
        && frame.bytes.starts_with(&ApiKey::Fetch.code().to_be_bytes())
        && !connection.is_controller_listener();
    if !is_candidate {
        return None;
    }
    let (shard, now) = (&connection.shard, clock::latest());
    let target = match &mut *connection.affinity.borrow_mut() {
        Some(affinity) if !affinity.is_sample_due(now) => None,
        Some(affinity) => affinity.sample(&owners(connection, frame)?, shard.index, now),
        unplaced @ None => {
            let owners = owners(connection, frame).filter(|owners| !owners.is_empty())?;
            if let Some(stream) = connection.socket.stream()
                && shard.settings.sockets.send_buffer_bytes.is_none()
            {
                send_buffer::enlarge(stream);
            }
            let (affinity, target) = Affinity::place(&owners, shard.index, now);
            *unplaced = Some(affinity);
            target
        }
    };
    let target = target.filter(|_| !shard.stop.is_requested())?;
    let socket = connection.socket.duplicate().inspect_err(|error| {
        tracing::warn!(peer = %connection.peer, %error, "cannot move a follower's connection to the shard of its partitions");
    });
    Some(Destination {
        shard: target,
        socket: socket.ok()?,
    })
}

/// The owner of each known partition of a fetch. `None` unless it is a valid request of an authorized follower.
fn owners(connection: &Connection, frame: &Frame) -> Option<Vec<usize>> {
    let shard = &connection.shard;
    let mut reader = Reader::new(frame.bytes.clone());
    let header = RequestHeader::decode(&mut reader).ok()?;
    let request = FetchRequest::parse(reader.rest(), header.api_version).ok()?;
    let authorizer = RequestAuthorizer {
        shard,
        caller: &connection.caller(),
        key: ApiKey::Fetch,
        is_controller_listener: connection.is_controller_listener(),
    };
    if request.replica_id < 0 || !authorizer.is_allowed_on_cluster(Operation::ClusterAction) {
        return None;
    }
    let image = shard.image();
    let owner = |partition: &FetchPartition| {
        let topic = image.resolve(request.topic_of(partition)).ok()?;
        topic.partition(partition.partition)?;
        Some(shard.owner_of(PartitionId::new(topic.id, partition.partition)))
    };
    Some(request.partitions.iter().filter_map(owner).collect())
}

/// Hands the connection over, and returns when the other shard serves it.
///
/// # Errors
/// The connection has failed, and still belongs to this shard.
pub(super) async fn send(
    connection: &Connection,
    departure: Box<Departure>,
    write_half: WriteHalf,
) -> io::Result<()> {
    let (unread, opener) = departure.read_half.detach().await?;
    let tls = write_half.into_sealer().zip(opener);
    let streams = Box::new(DetachedStreams {
        request: departure.request,
        unread,
        tls: tls.map(|(sealer, opener)| DetachedSession::new(sealer, opener)),
        authenticator: departure.authenticator,
    });
    let (shard, socket) = (&connection.shard, departure.destination.socket);
    let (from, to) = (shard.index, departure.destination.shard);
    // First, because the new shard may report the end of the connection at once.
    let transfer = move |acceptor: Rc<Shard>| {
        acceptor.clients.counts.transfer(from, to);
        std::future::ready(())
    };
    shard.call(ACCEPTOR, transfer).await;
    let client = connection.client();
    let resume = move |target: Rc<Shard>| {
        connection::resume(&target, socket.attach(), client, streams);
        std::future::ready(())
    };
    shard.call(to, resume).await;
    tracing::debug!(peer = %connection.peer, from, to, "moved a follower's connection to the shard of its partitions");
    Ok(())
}

impl DetachedStreams {
    pub(super) async fn attach(self: Box<Self>, shard: &Shard, socket: &Socket) -> Streams {
        let class = RequestClass::Replication;
        let memory = shard.clients.request_memory(class);
        let request = Box::new(Frame {
            memory: memory.small(self.request.len()).await,
            bytes: self.request,
            class,
        });
        let (read_half, write_half) = match self.tls.map(DetachedSession::attach) {
            Some((sealer, opener)) => {
                let (ring, pool) = (&shard.ring, &shard.pool);
                let read_half = TlsReadHalf::new(ring, pool, socket, opener, &self.unread);
                let read_half = ReadHalf::Tls(Box::new(read_half));
                (read_half, WriteHalf::tls(socket, sealer))
            }
            None => (
                ReadHalf::plaintext(&shard.ring, socket, self.unread.plaintext),
                WriteHalf::Plaintext(socket.clone()),
            ),
        };
        Streams {
            read_half,
            write_half,
            authenticator: self.authenticator,
            request: Some(request),
        }
    }
}
