//! Serves a controller listener during startup. The shards need the metadata before they can serve, so the
//! controllers must elect a leader without them. Shell. Apart from `ApiVersions` and SASL it handles only Raft
//! requests. Before the shards accept, its connections are closed and the peers reconnect.

use std::cell::Cell;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::{IpAddr, TcpListener};
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use client::expects_other_node;
use client::wire::Wire;
use config::access::AccessSettings;
use futures_lite::future;
use host::logging::line_limit::LineLimit;
use metadata::acls::{CLUSTER_NAME, Operation, Resource};
use metadata::image::ClusterImage;
use protocol::api_key::ApiKey;
use protocol::codec::{Message as _, Reader, Request};
use protocol::error_code::ErrorCode;
use protocol::frame::RequestHeader;
use protocol::messages::{
    ApiVersion, ApiVersionsRequest, ApiVersionsResponse, BeginQuorumEpochRequest,
    EndQuorumEpochRequest, FetchRequest, FetchSnapshotRequest, VoteRequest,
};
use runtime::clock;
use runtime::ring::{AcceptStream, Listener, Ring, Socket};
use runtime::tasks::{self, Task};
use security::authentication::{AuthenticationContext, Session, Step, encode_response};
use security::authorizer::{self, Action, Rule};
use security::principal::{Caller, Principal, Requester};
use security::{ListenerSecurity, audit};
use tls::Handshake;

use super::controllers;
use super::registration::supported_features;
use super::state::LinkState;
use crate::active::request::ControllerApi;
use crate::driver::queue::ControlHandle;

/// Requests between controllers are a few hundred bytes long.
const REQUEST_BYTES_MAX: usize = 64 << 10;
/// A further connection evicts one that has not made an authorized request, and is closed if there is none.
const CONNECTIONS_MAX: usize = 256;

const SERVED: [ApiKey; 8] = [
    ApiKey::Fetch,
    ApiKey::SaslHandshake,
    ApiKey::ApiVersions,
    ApiKey::SaslAuthenticate,
    ApiKey::Vote,
    ApiKey::BeginQuorumEpoch,
    ApiKey::EndQuorumEpoch,
    ApiKey::FetchSnapshot,
];

/// Admin clients send these to controllers. They retry after a closed connection, but not if an API is missing.
const ADVERTISED_FOR_ADMIN_CLIENTS: [ApiKey; 13] = [
    ApiKey::DescribeAcls,
    ApiKey::CreateAcls,
    ApiKey::DeleteAcls,
    ApiKey::DescribeConfigs,
    ApiKey::IncrementalAlterConfigs,
    ApiKey::AlterPartitionReassignments,
    ApiKey::ListPartitionReassignments,
    ApiKey::DescribeQuorum,
    ApiKey::UpdateFeatures,
    ApiKey::DescribeCluster,
    ApiKey::UnregisterBroker,
    ApiKey::AddRaftVoter,
    ApiKey::RemoveRaftVoter,
];

/// The timeout for the TLS handshake and SASL authentication.
const AUTHENTICATION_TIMEOUT: Duration = Duration::from_secs(5);

/// Limits the log lines per second about failed authentications and evictions.
static FAILURE_LINES: LineLimit = LineLimit::new(10);

pub(super) struct EarlyListener {
    pub(super) ring: Ring,
    pub(super) controller: ControlHandle,
    pub(super) state: Weak<LinkState>,
    /// The SCRAM credentials to use until the metadata is loaded.
    pub(super) stored_users: Arc<ClusterImage>,
    pub(super) security: ListenerSecurity,
    pub(super) access: AccessSettings,
}

/// One connection.
struct Peer {
    wire: Wire,
    session: Session,
    caller: Caller,
    /// It has made an authorized request.
    is_authorized: Rc<Cell<bool>>,
}

/// A connection as the acceptor sees it. Dropping it closes the connection.
struct Accepted {
    address: IpAddr,
    is_authorized: Rc<Cell<bool>>,
    task: Task<Option<()>>,
}

/// Among those without an authorized request, the oldest of the address that has the most. A flood thus displaces
/// its own connections, not that of a node which is still authenticating.
fn connection_to_evict(connections: &[Accepted]) -> Option<usize> {
    let all = connections.iter().enumerate();
    let mut groups = BTreeMap::new();
    for (index, accepted) in all.filter(|(_, accepted)| !accepted.is_authorized.get()) {
        let (size, _oldest) = groups.entry(accepted.address).or_insert((0_usize, index));
        *size += 1;
    }
    let largest = groups
        .into_values()
        .max_by_key(|&(size, oldest)| (size, Reverse(oldest)));
    largest.map(|(_, oldest)| oldest)
}

/// The task that accepts for an early listener.
#[derive(Debug)]
pub(super) struct Acceptor {
    keep_open: async_channel::Sender<()>,
    task: Task<()>,
}

impl Acceptor {
    /// Returns when the kernel has cancelled the accept. No other ring may accept on the socket before: a connection
    /// wakes only one acceptor, and if that one is being cancelled, it stays in the backlog until the next arrives.
    pub(super) async fn close(self) {
        drop(self.keep_open);
        self.task.await;
    }
}

impl EarlyListener {
    pub(super) fn spawn(self, listener: TcpListener) -> Acceptor {
        let (keep_open, closing) = async_channel::bounded(1);
        let mut stream = self.ring.incoming(&Listener::from_std(listener));
        let task = tasks::spawn(async move {
            let closed = async { closing.recv().await.unwrap_or_default() };
            future::or(closed, Rc::new(self).serve(&mut stream)).await;
            stream.close().await;
        });
        Acceptor { keep_open, task }
    }

    /// Accepts until the future is dropped, which closes the connections.
    async fn serve(self: Rc<Self>, stream: &mut AcceptStream) {
        let mut connections: Vec<Accepted> = Vec::new();
        loop {
            // The stream backs off by itself after an error.
            let Ok(socket) = stream.next().await else {
                continue;
            };
            let Some(Ok(remote)) = socket.stream().map(|stream| stream.peer_addr()) else {
                continue;
            };
            connections.retain(|accepted| !accepted.task.is_finished());
            if connections.len() == CONNECTIONS_MAX {
                if FAILURE_LINES.try_acquire_line(clock::monotonic().as_secs()) {
                    tracing::warn!(
                        suppressed_lines = FAILURE_LINES.take_suppressed(),
                        "connection closed: a starting controller keeps at most {CONNECTIONS_MAX} open"
                    );
                }
                let Some(index) = connection_to_evict(&connections) else {
                    continue;
                };
                drop(connections.remove(index));
            }
            let (address, is_authorized) = (remote.ip(), Rc::new(Cell::new(false)));
            let task =
                tasks::spawn(Rc::clone(&self).run(socket, address, Rc::clone(&is_authorized)));
            connections.push(Accepted {
                address,
                is_authorized,
                task,
            });
        }
    }

    /// Serves one connection. Here and below, returning `None` closes it.
    async fn run(
        self: Rc<Self>,
        socket: Socket,
        address: IpAddr,
        is_authorized: Rc<Cell<bool>>,
    ) -> Option<()> {
        drop(socket.set_nodelay()); // A failure only adds latency.
        let mut peer = Peer {
            wire: Wire::clear(self.ring.clone(), socket),
            session: Session::new(),
            caller: Caller::new(Principal::anonymous(), address),
            is_authorized,
        };
        tasks::timeout(AUTHENTICATION_TIMEOUT, Box::pin(self.admit(&mut peer)))
            .await
            .ok()??;
        loop {
            self.handle_request(&mut peer).await?;
        }
    }

    async fn admit(&self, peer: &mut Peer) -> Option<()> {
        if let Some(server) = &self.security.tls {
            let handshake = Box::new(Handshake::server(Arc::clone(&server.config)).ok()?);
            let certificate = peer.wire.secure(handshake).await.ok()?;
            if self.security.sasl.is_none() {
                peer.caller.principal = server.principal_of(certificate.as_deref())?;
            }
        }
        while self.security.sasl.is_some() && !peer.session.is_open() {
            self.handle_request(peer).await?;
        }
        Some(())
    }

    async fn handle_request(&self, peer: &mut Peer) -> Option<()> {
        let frame = peer.wire.incoming.frame(REQUEST_BYTES_MAX).await.ok()?;
        let reply = match self.authenticate(peer, &frame).await? {
            Step::Serve => self.respond(frame, peer).await?,
            Step::Reply(reply) => reply,
            Step::Authenticated(reply, principal) => {
                peer.caller.principal = principal;
                let Some(reply) = reply else {
                    return Some(());
                };
                reply
            }
            Step::VerifyTicket(..) => unreachable!("a frame has one ticket"),
        };
        peer.wire.outgoing.send(vec![reply.into()]).await.ok()
    }

    async fn authenticate(&self, peer: &mut Peer, frame: &Bytes) -> Option<Step> {
        let Some(sasl_config) = &self.security.sasl else {
            return Some(Step::Serve);
        };
        let image = self
            .image()
            .unwrap_or_else(|| Arc::clone(&self.stored_users));
        let known = AuthenticationContext {
            image: &image,
            tokens: self.access.tokens.as_ref(),
            wall_ms: clock::now_ms(),
            now: clock::monotonic(),
        };
        let mut step = peer.session.process_frame(frame, sasl_config, known);
        if let Ok(Step::VerifyTicket(acceptor, token)) = &step {
            let verified = acceptor.accept(token.clone()).await;
            step = peer.session.ticket_verified(verified, known);
        }
        match step {
            Ok(step) => Some(step),
            Err(failure) => {
                if FAILURE_LINES.try_acquire_line(clock::monotonic().as_secs()) {
                    let cause = audit::one_line(&failure);
                    let suppressed_lines = FAILURE_LINES.take_suppressed();
                    tracing::warn!(suppressed_lines, peer = %peer.caller.address, "connection closed: {cause}");
                }
                tasks::sleep(sasl_config.failure_delay).await;
                drop(peer.wire.outgoing.send(vec![failure.reply?.into()]).await);
                None
            }
        }
    }

    /// The metadata, once it is known.
    fn image(&self) -> Option<Arc<ClusterImage>> {
        self.state
            .upgrade()
            .filter(|state| state.is_caught_up())
            .map(|state| state.image())
    }

    /// Whether the caller is authorized for `ClusterAction`. As in Kafka, only super users are until the ACLs
    /// are loaded.
    fn is_authorized(&self, caller: &Caller, key: ApiKey) -> bool {
        let Some(authorizer) = &self.access.authorizer else {
            return true;
        };
        let action = Action {
            operation: Operation::ClusterAction,
            resource: Resource::Cluster,
            name: CLUSTER_NAME,
        };
        let image = self.image();
        let rule = match &image {
            Some(image) => authorizer::authorize(authorizer, &image.acls, caller, action),
            None if authorizer::is_super_user(authorizer, caller) => Rule::SuperUser,
            None => Rule::DefaultDeny,
        };
        audit::log_authorization(caller, key, action, rule);
        rule.allows()
    }

    async fn respond(&self, frame: Bytes, peer: &Peer) -> Option<Bytes> {
        let mut reader = Reader::new(frame);
        let header = RequestHeader::decode(&mut reader).ok()?;
        let key = ApiKey::from_code(header.api_key)?;
        if !key.versions().contains(header.api_version) {
            return (key == ApiKey::ApiVersions).then(|| {
                let oldest = RequestHeader {
                    api_version: 0,
                    ..header
                };
                encode_response::<ApiVersionsRequest>(
                    &oldest,
                    &versions(ErrorCode::UnsupportedVersion, oldest.api_version),
                )
            });
        }
        if key == ApiKey::ApiVersions {
            let request = ApiVersionsRequest::decode(&mut reader, header.api_version).ok()?;
            let identity = &self.state.upgrade()?.identity;
            let error = if expects_other_node(&request, &identity.cluster_id, identity.node_id) {
                ErrorCode::RebootstrapRequired
            } else {
                ErrorCode::None
            };
            let served = versions(error, header.api_version);
            return Some(encode_response::<ApiVersionsRequest>(&header, &served));
        }
        if !self.is_authorized(&peer.caller, key) {
            return None;
        }
        peer.is_authorized.set(true);
        macro_rules! submit_if_served {
            ($($request:ty),*) => {
                $(if key == <$request>::KEY {
                    return self.submit::<$request>(&header, reader, peer).await;
                })*
            };
        }
        submit_if_served!(
            FetchRequest,
            FetchSnapshotRequest,
            VoteRequest,
            BeginQuorumEpochRequest,
            EndQuorumEpochRequest
        );
        None
    }

    async fn submit<R: ControllerApi>(
        &self,
        header: &RequestHeader,
        mut reader: Reader,
        peer: &Peer,
    ) -> Option<Bytes> {
        let request = R::decode(&mut reader, header.api_version).ok()?;
        let request = request.into_control(header.api_version);
        let requester = Requester {
            caller: peer.caller.clone(),
            client_id: header.client_id.clone().map(String::from),
        };
        let response =
            controllers::submit(&self.controller, request, Some(Box::new(requester))).await;
        let response = R::unwrap_response(response)?;
        Some(encode_response::<R>(header, &response))
    }
}

fn versions(error: ErrorCode, api_version: i16) -> ApiVersionsResponse {
    let version = |key: ApiKey| {
        let versions = key.versions();
        ApiVersion {
            api_key: key.code(),
            min_version: versions.min,
            max_version: versions.max,
        }
    };
    let advertised = SERVED.into_iter().chain(ADVERTISED_FOR_ADMIN_CLIENTS);
    ApiVersionsResponse {
        error_code: error.code(),
        api_keys: advertised.map(version).collect(),
        supported_features: supported_features(api_version),
        finalized_features_epoch: -1,
        ..Default::default()
    }
}
