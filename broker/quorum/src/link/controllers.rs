//! Tracks the addresses of the controllers and which one is active, and opens connections to them. Shell.

use std::cell::{Cell, RefCell};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use async_channel::Receiver;
use client::{Connection, ConnectionError, NodeIdentity, Security};
use config::cluster::ControllerAddress;
use futures_lite::future;
use host::process_metrics::ProcessMetric;
use host::resolver::{report_connection, resolve};
use metadata::image::ClusterImage;
use protocol::codec::Request;
use protocol::messages::{BrokerRegistrationRequest, MetadataRequest};
use runtime::event::Event;
use runtime::ring::Ring;
use runtime::tasks;
use security::SharedSecurity;
use security::principal::Requester;

use super::LinkOptions;
use super::discovery::{self, Candidate};
use super::observer::LeaderAddress;
use crate::active::call::Reply;
use crate::active::request::{ControlRequest, ControlResponse, ControllerApi};
use crate::driver::peers::registered_address;
use crate::driver::queue::ControlHandle;

/// The backoff before an unreachable controller is tried again.
pub(super) const RETRY_BACKOFF: Duration = Duration::from_millis(200);
/// The timeout for connecting, and for requests that the controller does not hold for long.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);
/// The timeout for connecting to a controller that is only registered. A registration outlasts its host.
const REGISTERED_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug, thiserror::Error)]
pub(super) enum CallError {
    #[error("cannot resolve {host}: {source}")]
    Resolve { host: String, source: io::Error },
    #[error("the address of controller {0} is not known")]
    UnknownAddress(i32),
    #[error("no response from the registered controller {0}")]
    RegisteredTimeout(i32),
    #[error(
        "{0} is a broker listener; controller.quorum.voters and controller.quorum.bootstrap.servers need the port of a controller listener"
    )]
    BrokerListener(SocketAddr),
    #[error("{0}")]
    Security(String),
    #[error(transparent)]
    Connection(#[from] ConnectionError),
    #[error("no response from {address} within {} s", timeout.as_secs())]
    Timeout {
        address: SocketAddr,
        timeout: Duration,
    },
    #[error("another controller is active now")]
    NotController,
    #[error("the controller of this node cannot write or is shutting down")]
    Unavailable,
}

impl CallError {
    /// Whether this is a TLS or authentication error, which persists until settings or certificates change.
    pub(super) fn is_security_error(&self) -> bool {
        let is_tls_error = matches!(self, Self::Connection(ConnectionError::Io { source, .. }) if source.kind() == io::ErrorKind::Other);
        is_tls_error
            || matches!(
                self,
                Self::Security(_) | Self::Connection(ConnectionError::Authentication { .. })
            )
    }

    /// Whether the connection was refused: the host is up, and the process has exited.
    pub(super) fn is_connection_refused(&self) -> bool {
        let refused = io::ErrorKind::ConnectionRefused;
        matches!(self, Self::Connection(ConnectionError::Connect { source, .. }) if source.kind() == refused)
    }
}

/// Where the active controller is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ControllerLocation {
    /// In this process.
    Local,
    /// The node id, if known, with the host name and the address from which the metadata is fetched.
    Resolved(Option<i32>, String, SocketAddr),
    /// The node id, host name and port.
    Unresolved(i32, String, u16),
}

/// A channel to a controller, either in this process or remote.
#[derive(Debug)]
pub(super) struct ControllerChannel {
    location: ControllerLocation,
    transport: Transport,
}

#[derive(Debug)]
pub(super) enum Transport {
    Local(ControlHandle),
    Remote(Box<Connection>),
}

impl ControllerChannel {
    pub(super) fn location(&self) -> ControllerLocation {
        self.location.clone()
    }

    pub(super) fn transport(&mut self) -> &mut Transport {
        &mut self.transport
    }

    /// Sends a request whose response is expected promptly.
    pub(super) async fn send<R: ControllerApi + Clone>(
        &mut self,
        request: &R,
    ) -> Result<R::Response, CallError> {
        match &mut self.transport {
            Transport::Remote(connection) => call(connection, request).await,
            Transport::Local(controller) => {
                let newest = R::KEY.versions().max;
                let request = request.clone().into_control(newest);
                let response = submit(controller, request, None).await;
                if response == ControlResponse::NotController {
                    return Err(CallError::NotController);
                }
                R::unwrap_response(response).ok_or(CallError::Unavailable)
            }
        }
    }
}

/// Sends a request to the controller in this process.
pub(super) async fn submit(
    controller: &ControlHandle,
    request: ControlRequest,
    requester: Option<Box<Requester>>,
) -> ControlResponse {
    let (reply, receiver) = response_channel();
    controller.submit(request, requester, reply);
    receiver
        .recv()
        .await
        .unwrap_or(ControlResponse::Unavailable)
}

fn response_channel() -> (Reply, Receiver<ControlResponse>) {
    let (sender, receiver) = async_channel::bounded(1);
    let reply = move |response| drop(sender.try_send(response));
    (Box::new(reply), receiver)
}

#[derive(Debug)]
pub(super) struct Controllers {
    ring: Ring,
    client_id: String,
    /// `None` while the broker is finding it out.
    cluster_id: Option<Arc<str>>,
    /// The controller listener.
    listener: String,
    security: SharedSecurity,
    configured: Vec<ControllerAddress>,
    next: Cell<usize>,
    /// The controller of this process.
    local: Option<ControlHandle>,
    active: RefCell<Option<ControllerLocation>>,
    /// The active controller's epoch, as known to the local Raft node.
    pub(super) epoch: Cell<i32>,
    changed: Event,
}

impl Controllers {
    /// `options` must name at least one controller unless `local` is given.
    pub(super) fn new(
        ring: Ring,
        options: &LinkOptions,
        cluster_id: Option<&str>,
        local: Option<ControlHandle>,
    ) -> Self {
        Self {
            ring,
            client_id: format!("millrace-{}", options.node_id),
            cluster_id: cluster_id.map(Arc::from),
            listener: options.cluster.controller_listener.clone(),
            security: Arc::clone(&options.security),
            configured: options.cluster.controllers.clone(),
            next: Cell::new(0),
            local,
            active: RefCell::default(),
            epoch: Cell::default(),
            changed: Event::default(),
        }
    }

    /// Whether a controller in another process is known to be the active one.
    pub(super) fn has_remote_active(&self) -> bool {
        let active = self.active.borrow();
        active
            .as_ref()
            .is_some_and(|location| *location != ControllerLocation::Local)
    }

    /// The ids and addresses of the registered controllers.
    pub(super) fn registered(&self, image: &ClusterImage) -> Vec<(i32, (String, u16))> {
        let with_address = |id: &i32| Some((*id, registered_address(image, *id, &self.listener)?));
        image.controllers.keys().filter_map(with_address).collect()
    }

    /// Connects to the next configured or registered controller.
    pub(super) async fn any(&self, image: &ClusterImage) -> Result<Connection, CallError> {
        let turn = self.next.replace(self.next.get().wrapping_add(1));
        match discovery::candidate(turn, &self.configured, self.registered(image)) {
            Candidate::Configured((host, port)) => self.connect(None, &host, port).await,
            Candidate::Registered(id, address) => self.connect_registered(id, address).await,
        }
    }

    /// The registered address of a controller that was reached at a bootstrap address, which may be a load balancer's.
    pub(super) fn direct_address(
        &self,
        image: &ClusterImage,
        id: i32,
        reached: &Connection,
    ) -> Option<(String, u16)> {
        let is_reached =
            |host: &str, port| host == reached.host() && port == reached.address().port();
        let is_bootstrap =
            |known: &ControllerAddress| known.id.is_none() && is_reached(&known.host, known.port);
        if !self.configured.iter().any(is_bootstrap) {
            return None;
        }
        registered_address(image, id, &self.listener)
            .filter(|(host, port)| !is_reached(host, *port))
    }

    pub(super) async fn connect_registered(
        &self,
        id: i32,
        (host, port): (String, u16),
    ) -> Result<Connection, CallError> {
        let connected =
            tasks::timeout(REGISTERED_TIMEOUT, self.connect(Some(id), &host, port)).await;
        connected.map_err(|_| CallError::RegisteredTimeout(id))?
    }

    /// Connects to the leader that a response named.
    pub(super) async fn leader(&self, leader: &LeaderAddress) -> Result<Connection, CallError> {
        if let Some((host, port)) = &leader.address {
            return self.connect(Some(leader.id), host, *port).await;
        }
        let mut voters = self.configured.iter();
        let voter = voters.find(|voter| voter.id == Some(leader.id));
        let voter = voter.ok_or(CallError::UnknownAddress(leader.id))?;
        self.connect(voter.id, &voter.host, voter.port).await
    }

    /// Connects to a controller, and verifies that it is node `id` of this cluster, if that is given.
    pub(super) async fn connect(
        &self,
        id: Option<i32>,
        host: &str,
        port: u16,
    ) -> Result<Connection, CallError> {
        let security = self.controller_security()?;
        let connection = self.connect_with(id, host, port, &security).await?;
        // A controller that is starting has neither API.
        let versions = connection.versions();
        if versions.newest::<MetadataRequest>().is_some()
            && versions.newest::<BrokerRegistrationRequest>().is_none()
        {
            return Err(CallError::BrokerListener(connection.address()));
        }
        Ok(connection)
    }

    fn controller_security(&self) -> Result<Security, CallError> {
        let security = self.security.load().to_controllers.clone();
        security.map_err(CallError::Security)
    }

    async fn connect_with(
        &self,
        id: Option<i32>,
        host: &str,
        port: u16,
        security: &Security,
    ) -> Result<Connection, CallError> {
        let addresses = resolve(host, port).await;
        let addresses = addresses.map_err(|source| {
            let host = host.to_owned();
            CallError::Resolve { host, source }
        })?;
        let mut last_error = CallError::Resolve {
            host: host.to_owned(),
            source: io::ErrorKind::NotFound.into(),
        };
        for address in addresses {
            let opened = self.open(id, host, address, security).await;
            report_connection(host, address, opened.is_ok());
            match opened {
                Ok(connection) => return Ok(connection),
                Err(error) => last_error = error,
            }
        }
        Err(last_error)
    }

    async fn open(
        &self,
        id: Option<i32>,
        host: &str,
        address: SocketAddr,
        security: &Security,
    ) -> Result<Connection, CallError> {
        let expected = id.zip(self.cluster_id.clone());
        let expected = expected.map(|(node_id, cluster_id)| NodeIdentity {
            cluster_id,
            node_id,
        });
        let opening = Connection::open_to_node(
            self.ring.clone(),
            (host, address),
            expected.as_ref(),
            &self.client_id,
            security,
        );
        let opened = tasks::timeout(REQUEST_TIMEOUT, Box::pin(opening)).await;
        let connection = opened.map_err(|_| CallError::Timeout {
            address,
            timeout: REQUEST_TIMEOUT,
        })??;
        if let Some(stream) = connection.socket().stream() {
            let set = host::keepalive::for_connecting_node(stream);
            set.map_err(|source| ConnectionError::Io { address, source })?;
        }
        Ok(connection)
    }

    pub(super) fn has_active(&self) -> bool {
        self.active.borrow().is_some()
    }

    pub(super) fn set_active(&self, location: Option<ControllerLocation>) {
        if *self.active.borrow() != location {
            self.active.replace(location);
            self.changed.notify();
        }
    }

    /// Waits until there is an active controller and returns a link to it, reusing `channel` if it still leads
    /// there.
    pub(super) async fn active<'a>(
        &self,
        channel: &'a mut Option<ControllerChannel>,
    ) -> Result<&'a mut ControllerChannel, CallError> {
        self.changed.until(|| self.active.borrow().is_some()).await;
        let active = self.active.borrow().clone();
        let kept = channel.take();
        let kept = kept.filter(|channel| Some(&channel.location) == active.as_ref());
        let found = match (kept, active) {
            (Some(kept), _) => kept,
            (None, Some(location)) => {
                let moved = async {
                    self.changed_from(&location).await;
                    Err(CallError::NotController)
                };
                let transport = future::or(self.open_transport(&location), moved).await?;
                ControllerChannel {
                    location,
                    transport,
                }
            }
            (None, None) => return Err(CallError::UnknownAddress(-1)),
        };
        Ok(channel.insert(found))
    }

    async fn open_transport(&self, location: &ControllerLocation) -> Result<Transport, CallError> {
        Ok(match location {
            ControllerLocation::Local => {
                Transport::Local(self.local.clone().ok_or(CallError::NotController)?)
            }
            ControllerLocation::Resolved(id, host, address) => {
                let security = self.controller_security()?;
                Transport::Remote(Box::new(self.open(*id, host, *address, &security).await?))
            }
            ControllerLocation::Unresolved(id, host, port) => {
                Transport::Remote(Box::new(self.connect(Some(*id), host, *port).await?))
            }
        })
    }

    /// Resolves when a controller other than the one at `location` is active.
    pub(super) async fn changed_from(&self, location: &ControllerLocation) {
        let has_moved = || {
            let active = self.active.borrow();
            active.as_ref().is_some_and(|active| active != location)
        };
        self.changed.until(has_moved).await;
    }
}

/// Sends a request to another node with the usual timeout.
pub(super) async fn call<R: Request>(
    connection: &mut Connection,
    request: &R,
) -> Result<R::Response, CallError> {
    call_within(connection, request, REQUEST_TIMEOUT).await
}

/// Sends a request to another node, and updates the quorum metrics.
pub(super) async fn call_within<R: Request>(
    connection: &mut Connection,
    request: &R,
    timeout: Duration,
) -> Result<R::Response, CallError> {
    let address = connection.address();
    let before = connection.traffic();
    let result = tasks::timeout(timeout, Box::pin(connection.call(request))).await;
    ProcessMetric::QuorumRequests.add(1);
    ProcessMetric::QuorumResponses.add(matches!(result, Ok(Ok(_))));
    ProcessMetric::QuorumBytesOut.add(connection.traffic().0 - before.0);
    ProcessMetric::QuorumBytesIn.add(connection.traffic().1 - before.1);
    Ok(result.map_err(|_| CallError::Timeout { address, timeout })??)
}
