//! A connection to one broker. Responses arrive in request order. Shell.
//!
//! Several requests may be in flight; the correlation id of each response must match the oldest of
//! them. The connection splits into two halves, so that one task can send while another receives.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use protocol::api_key::ApiKey;
use protocol::codec::{DecodeError, Message, Reader, Request, Writer};
use protocol::frame::{RequestHeader, ResponseHeader};
use protocol::messages::ApiVersionsRequest;
use runtime::clock;
use runtime::extent::ExtentPool;
use runtime::ring::{Ring, SendPart, Socket};
use runtime::tasks::{self, Elapsed};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tls::Handshake;

use super::authentication::{Credentials, Reauthentication, authenticate};
use super::foreign_protocol::ForeignProtocol;
use super::identity::{IDENTITY_FROM_VERSION, NodeIdentity};
use super::versions::{self, Versions};
use super::wire::{Incoming, NoFrame, Outgoing, Wire};

/// The request timeout, which matches the usual default of clients.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The default limit, which keeps the bytes of another protocol from being taken for a length.
const RESPONSE_BYTES_MAX: usize = 256 << 20;
/// See [`Connection::needs_new_lookup`].
const UNVERIFIED_AGE_MAX: Duration = Duration::from_secs(10);
/// A debug build starts near the limit, so that tests and simulations pass it on every connection.
const FIRST_CORRELATION_ID: i32 = if cfg!(debug_assertions) {
    i32::MAX - 1
} else {
    0
};

#[derive(Debug, thiserror::Error)]
pub enum ConnectionError {
    #[error("cannot connect to {address}: {source}")]
    Connect {
        address: SocketAddr,
        source: io::Error,
    },
    #[error("the connection to {address} failed: {source}")]
    Io {
        address: SocketAddr,
        source: io::Error,
    },
    #[error("{address} closed the connection{}", if *mid_frame { " in the middle of a response" } else { "" })]
    Closed {
        address: SocketAddr,
        mid_frame: bool,
    },
    #[error("timed out waiting for a response")]
    Timeout(#[from] Elapsed),
    #[error("the response to {api} would take more than {bytes_max} bytes of memory")]
    TooLarge { api: ApiKey, bytes_max: usize },
    #[error("a response has the invalid length {0}")]
    Length(i32),
    #[error("{address}: {protocol}")]
    WrongProtocol {
        address: SocketAddr,
        protocol: ForeignProtocol,
    },
    #[error(
        "{address} is not node {node_id} of this cluster; if this persists, check DNS and advertised.listeners"
    )]
    WrongNode { address: SocketAddr, node_id: i32 },
    #[error("response has correlation id {received}, expected {expected}")]
    Correlation { received: i32, expected: i32 },
    #[error("the {api} response cannot be read: {source}")]
    Decode { api: ApiKey, source: DecodeError },
    #[error("the broker has no version of {0} that this client knows")]
    NoVersion(ApiKey),
    #[error("SASL authentication with {address} failed: {reason}")]
    Authentication {
        address: SocketAddr,
        reason: String,
        /// If not, the broker has received no credentials.
        is_mechanism_enabled: bool,
    },
}

impl ConnectionError {
    /// Whether the error is retriable: the broker may become reachable again.
    pub fn is_retriable(&self) -> bool {
        match self {
            Self::Connect { .. }
            | Self::Io { .. }
            | Self::Closed { .. }
            | Self::Timeout(_)
            | Self::WrongNode { .. } => true,
            Self::Length(_)
            | Self::WrongProtocol { .. }
            | Self::TooLarge { .. }
            | Self::Authentication { .. }
            | Self::Correlation { .. }
            | Self::Decode { .. }
            | Self::NoVersion(_) => false,
        }
    }
}

/// The TLS and SASL configuration of a connection. The default is plaintext without authentication.
#[derive(Clone, Debug, Default)]
pub struct Security {
    pub tls: Option<Arc<ClientConfig>>,
    pub credentials: Option<Arc<Credentials>>,
}

/// A connection, made of a sending half and a receiving half.
#[derive(Debug)]
pub struct Connection {
    pub outlet: WriteHalf,
    pub inlet: ReadHalf,
    host: Box<str>,
    opened_at: Duration,
    is_verified: bool,
    reauthentication: Option<Reauthentication>,
}

/// The half of a connection that sends requests.
pub struct WriteHalf {
    outgoing: Outgoing,
    address: SocketAddr,
    client_id: Rc<str>,
    versions: Rc<Versions>,
    next_request: i32,
    sent_bytes: u64,
}

/// The half of a connection that receives responses.
pub struct ReadHalf {
    incoming: Incoming,
    address: SocketAddr,
    next_response: i32,
    received_bytes: u64,
    response_bytes_max: usize,
    response_timeout: Duration,
}

impl fmt::Debug for WriteHalf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Outlet")
            .field("address", &self.address)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for ReadHalf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Inlet")
            .field("address", &self.address)
            .finish_non_exhaustive()
    }
}

impl Connection {
    /// Connects and negotiates API versions.
    ///
    /// # Errors
    /// The broker is unreachable, or supports no version of `ApiVersions` that this client does.
    pub async fn open(
        ring: Ring,
        address: SocketAddr,
        client_id: &str,
    ) -> Result<Self, ConnectionError> {
        Self::open_secured(ring, ("", address), client_id, &Security::default()).await
    }

    /// Like [`Self::open`], with a TLS handshake and SASL authentication if `security` configures
    /// them. The broker's certificate must match `host`.
    ///
    /// # Errors
    /// The errors of [`Self::open`], or the TLS handshake or authentication fails.
    pub async fn open_secured(
        ring: Ring,
        target: (&str, SocketAddr),
        client_id: &str,
        security: &Security,
    ) -> Result<Self, ConnectionError> {
        Self::open_to_node(ring, target, None, client_id, security).await
    }

    /// Like [`Self::open_secured`], and verifies that the peer is `expected`, if its version allows that.
    ///
    /// # Errors
    /// The errors of [`Self::open_secured`], or the peer is another node.
    pub async fn open_to_node(
        ring: Ring,
        target: (&str, SocketAddr),
        expected: Option<&NodeIdentity>,
        client_id: &str,
        security: &Security,
    ) -> Result<Self, ConnectionError> {
        let opening = Self::open_unauthenticated(ring, target, expected, client_id, security);
        let connection = Box::pin(opening).await?;
        Box::pin(connection.authenticated(expected, security)).await
    }

    /// The first half of [`Self::open_to_node`], which ends with the response to `ApiVersions`.
    ///
    /// # Errors
    /// The errors of [`Self::open`], the TLS handshake fails, or the peer is another node.
    pub async fn open_unauthenticated(
        ring: Ring,
        (host, address): (&str, SocketAddr),
        expected: Option<&NodeIdentity>,
        client_id: &str,
        security: &Security,
    ) -> Result<Self, ConnectionError> {
        let connected = tasks::timeout(CONNECT_TIMEOUT, ring.connect(address)).await?;
        let socket = connected.map_err(|source| ConnectionError::Connect { address, source })?;
        let failed = |source| ConnectionError::Io { address, source };
        socket.set_nodelay().map_err(failed)?;
        let mut wire = Wire::clear(ring, socket);
        if let Some(config) = &security.tls {
            let securing = Box::pin(secure(&mut wire, config, host));
            tasks::timeout(CONNECT_TIMEOUT, securing)
                .await?
                .map_err(failed)?;
        }
        let inlet = ReadHalf {
            incoming: wire.incoming,
            address,
            next_response: FIRST_CORRELATION_ID,
            received_bytes: 0,
            response_bytes_max: RESPONSE_BYTES_MAX,
            response_timeout: REQUEST_TIMEOUT,
        };
        let outlet = WriteHalf {
            outgoing: wire.outgoing,
            address,
            client_id: client_id.into(),
            versions: Rc::default(),
            next_request: FIRST_CORRELATION_ID,
            sent_bytes: 0,
        };
        let mut connection = Self {
            outlet,
            inlet,
            host: host.into(),
            opened_at: clock::monotonic(),
            is_verified: false,
            reauthentication: None,
        };
        connection.outlet.versions = match versions::negotiate(&mut connection, expected).await {
            Err(ConnectionError::Length(length)) => {
                let protocol = ForeignProtocol::of_length(length);
                return Err(ConnectionError::WrongProtocol { address, protocol });
            }
            negotiated => Rc::new(negotiated?),
        };
        let version = connection.versions().newest::<ApiVersionsRequest>();
        connection.is_verified = expected.is_some() && version >= Some(IDENTITY_FROM_VERSION);
        Ok(connection)
    }

    /// The second half of [`Self::open_to_node`]: authenticates with SASL, if `security` has credentials.
    ///
    /// # Errors
    /// The authentication fails, or the peer is another node.
    pub async fn authenticated(
        mut self,
        expected: Option<&NodeIdentity>,
        security: &Security,
    ) -> Result<Self, ConnectionError> {
        if let Some(credentials) = security.credentials.clone() {
            self.reauthentication = authenticate(&mut self, credentials).await?;
            if self.is_verified {
                // Apache Kafka compares the ids only after authentication.
                versions::negotiate(&mut self, expected).await?;
            }
        }
        Ok(self)
    }

    /// Sends a request and waits for its response. Re-authenticates first if the session is about
    /// to expire.
    ///
    /// # Errors
    /// The connection has failed and cannot be reused, or the broker does not support the API.
    pub async fn call<R: Request>(&mut self, request: &R) -> Result<R::Response, ConnectionError> {
        self.call_up_to(request, i16::MAX).await
    }

    /// Like [`Self::call`], but uses at most version `newest`.
    ///
    /// # Errors
    /// The errors of [`Self::call`].
    pub async fn call_up_to<R: Request>(
        &mut self,
        request: &R,
        newest: i16,
    ) -> Result<R::Response, ConnectionError> {
        self.reauthenticate_if_due().await?;
        self.exchange(request, newest).await
    }

    /// From now on, receives large responses directly into extents of `pool`, which saves a copy.
    ///
    /// # Errors
    /// The connection has failed and cannot be reused.
    pub async fn receive_into(&mut self, pool: ExtentPool) -> Result<(), ConnectionError> {
        let address = self.address();
        let switched = self.inlet.incoming.receive_into(pool).await;
        switched.map_err(|source| ConnectionError::Io { address, source })
    }

    /// From now on, accepts responses of any size that the broker may delay by `wait_max`. A fetch limits its own
    /// response, except for the first batch, which a follower must accept in any case.
    pub fn expect_fetch_responses(&mut self, wait_max: Duration) {
        self.inlet.response_bytes_max = usize::MAX;
        self.inlet.response_timeout = REQUEST_TIMEOUT + wait_max;
    }

    /// When to re-authenticate, on the monotonic clock, if the session expires.
    pub fn reauthentication_due(&self) -> Option<Duration> {
        self.reauthentication.as_ref().map(|pending| pending.due)
    }

    /// Re-authenticates if the session is about to expire. No request may be in flight.
    ///
    /// # Errors
    /// The connection has failed and cannot be reused.
    pub async fn reauthenticate_if_due(&mut self) -> Result<(), ConnectionError> {
        if let Some(reauthentication) = self
            .reauthentication
            .take_if(|pending| pending.due <= clock::monotonic())
        {
            self.reauthentication =
                Box::pin(authenticate(self, reauthentication.credentials)).await?;
        }
        Ok(())
    }

    pub(crate) async fn exchange<R: Request>(
        &mut self,
        request: &R,
        newest: i16,
    ) -> Result<R::Response, ConnectionError> {
        let version = self.outlet.version::<R>()?.min(newest);
        self.outlet.send(request, version).await?;
        let frame = self.inlet.frame().await?;
        self.inlet.decode::<R>(frame, version)
    }

    /// The time since the connection was opened.
    pub fn age(&self) -> Duration {
        clock::monotonic().saturating_sub(self.opened_at)
    }

    /// Whether the peer could not confirm its identity, and its name may have another address by now.
    pub fn needs_new_lookup(&self) -> bool {
        !self.is_verified && self.age() >= UNVERIFIED_AGE_MAX
    }

    pub fn versions(&self) -> &Rc<Versions> {
        &self.outlet.versions
    }

    /// The request bytes sent and the response bytes received so far.
    pub fn traffic(&self) -> (u64, u64) {
        (self.outlet.sent_bytes, self.inlet.received_bytes)
    }

    /// The host name that was passed to [`Self::open_secured`].
    pub fn host(&self) -> &str {
        &self.host
    }

    /// The underlying socket, for setting socket options.
    pub fn socket(&self) -> &Socket {
        &self.outlet.outgoing.socket
    }

    pub fn address(&self) -> SocketAddr {
        self.outlet.address
    }
}

/// Wraps to zero. Negative ids are left to requests that get no response.
fn next_correlation_id(id: i32) -> i32 {
    id.checked_add(1).unwrap_or(0)
}

async fn secure(wire: &mut Wire, config: &Arc<ClientConfig>, host: &str) -> io::Result<()> {
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    let handshake = Handshake::client(Arc::clone(config), name).map_err(io::Error::other)?;
    wire.secure(Box::new(handshake)).await.map(drop)
}

impl WriteHalf {
    /// The highest version of an API that both sides support.
    ///
    /// # Errors
    /// They have no version in common.
    pub fn version<R: Request>(&self) -> Result<i16, ConnectionError> {
        let version = self.versions.newest::<R>();
        version.ok_or(ConnectionError::NoVersion(R::KEY))
    }

    /// Sends a request. Its response arrives after those of all earlier requests.
    ///
    /// # Errors
    /// The connection has failed and cannot be reused.
    pub async fn send<R: Request>(
        &mut self,
        request: &R,
        version: i16,
    ) -> Result<(), ConnectionError> {
        const OWN_BYTES: usize = 256;
        let mut writer = Writer::with_capacity(OWN_BYTES);
        writer.i32(0);
        self.header::<R>(version).encode(&mut writer);
        request.encode(&mut writer, version);
        set_length(&mut writer, 0);
        self.send_parts(vec![writer.freeze().into()]).await
    }

    /// Builds the header of the next request, which consumes a correlation id.
    pub fn header<R: Request>(&mut self, version: i16) -> RequestHeader {
        let correlation_id = self.next_request;
        self.next_request = next_correlation_id(correlation_id);
        RequestHeader {
            api_key: R::KEY.code(),
            api_version: version,
            correlation_id,
            client_id: Some((*self.client_id).into()),
        }
    }

    /// Sends an encoded request whose header came from [`Self::header`].
    ///
    /// # Errors
    /// The connection has failed and cannot be reused.
    pub async fn send_parts(&mut self, parts: Vec<SendPart>) -> Result<(), ConnectionError> {
        let address = self.address;
        self.sent_bytes += parts.iter().map(|part| part.len() as u64).sum::<u64>();
        let sent = self.outgoing.send(parts).await;
        sent.map_err(|source| ConnectionError::Io { address, source })
    }

    /// Shuts the socket down in both directions.
    pub fn close(&self) {
        self.outgoing.close();
    }
}

impl ReadHalf {
    /// Decodes a response frame.
    ///
    /// # Errors
    /// The frame is not a valid response to the oldest in-flight request.
    pub fn decode<R: Request>(
        &mut self,
        frame: Bytes,
        version: i16,
    ) -> Result<R::Response, ConnectionError> {
        self.decode_within::<R>(frame, version, usize::MAX)
    }

    /// Receives and decodes the next response within limits. Its frame is deducted from `frame_bytes_left`; its strings and
    /// arrays may take `decoded_bytes_max`.
    ///
    /// # Errors
    /// A limit is exceeded, or as [`Self::frame`] and [`Self::decode`]. The connection cannot be used again.
    pub async fn receive_within<R: Request>(
        &mut self,
        version: i16,
        frame_bytes_left: &mut usize,
        decoded_bytes_max: usize,
    ) -> Result<R::Response, ConnectionError> {
        let bytes_max = self.response_bytes_max.min(*frame_bytes_left);
        let frame = match tasks::timeout(REQUEST_TIMEOUT, self.frame_up_to(bytes_max)).await? {
            Err(ConnectionError::Length(length)) if length > 0 => {
                let api = R::KEY;
                return Err(ConnectionError::TooLarge { api, bytes_max });
            }
            frame => frame?,
        };
        *frame_bytes_left -= frame.len();
        self.decode_within::<R>(frame, version, decoded_bytes_max)
    }

    fn decode_within<R: Request>(
        &mut self,
        frame: Bytes,
        version: i16,
        bytes_max: usize,
    ) -> Result<R::Response, ConnectionError> {
        let unreadable = |source: DecodeError| {
            let api = R::KEY;
            if source == DecodeError::TooMuchMemory {
                ConnectionError::TooLarge { api, bytes_max }
            } else {
                ConnectionError::Decode { api, source }
            }
        };
        self.received_bytes += (size_of::<i32>() + frame.len()) as u64;
        let mut reader = Reader::with_memory(frame, bytes_max);
        let header = ResponseHeader::decode(&mut reader, R::KEY, version).map_err(unreadable)?;
        if header.correlation_id != self.next_response {
            return Err(ConnectionError::Correlation {
                received: header.correlation_id,
                expected: self.next_response,
            });
        }
        self.next_response = next_correlation_id(self.next_response);
        R::Response::decode(&mut reader, version).map_err(unreadable)
    }

    /// Receives the next response frame, without its length prefix.
    ///
    /// # Errors
    /// The connection has failed or timed out, and cannot be reused.
    pub async fn frame(&mut self) -> Result<Bytes, ConnectionError> {
        let timeout = self.response_timeout;
        let has_progressed = Rc::clone(&self.incoming.has_progressed);
        let mut frame = pin!(self.frame_without_limit());
        loop {
            has_progressed.set(false);
            match tasks::timeout(timeout, frame.as_mut()).await {
                // A large response on a slow network would otherwise be requested again for ever.
                Err(Elapsed) if has_progressed.get() => {}
                received => return received?,
            }
        }
    }

    /// Like [`Self::frame`], for callers that apply their own timeout.
    ///
    /// # Errors
    /// The connection has failed and cannot be reused.
    pub async fn frame_without_limit(&mut self) -> Result<Bytes, ConnectionError> {
        self.frame_up_to(self.response_bytes_max).await
    }

    async fn frame_up_to(&mut self, bytes_max: usize) -> Result<Bytes, ConnectionError> {
        let address = self.address;
        self.incoming
            .frame(bytes_max)
            .await
            .map_err(|missing| match missing {
                NoFrame::Closed { mid_frame } => ConnectionError::Closed { address, mid_frame },
                NoFrame::Length(length) => ConnectionError::Length(length),
                NoFrame::Io(source) => ConnectionError::Io { address, source },
            })
    }
}

/// Fills in the length prefix at the start of `writer`. `behind` is the number of bytes of the
/// frame that are sent after the writer's own.
///
/// # Panics
/// The frame is 2 GiB or larger.
pub fn set_length(writer: &mut Writer, behind: usize) {
    let length = i32::try_from(writer.len() - size_of::<i32>() + behind);
    assert!(length.is_ok(), "the workload bounds what a request carries");
    writer.patch_i32(0, length.unwrap_or(i32::MAX));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn correlation_ids_wrap_to_zero() {
        let next = [0, i32::MAX - 1, i32::MAX].map(next_correlation_id);
        assert_eq!(next, [1, i32::MAX, 0]);
    }
}
