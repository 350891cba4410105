//! One connection to a broker: requests out, answers in, in the order of the requests. Shell.
//! Several requests may be under way; each answer's correlation id is checked against the oldest.
//! The two directions can be taken apart, so that one task sends while another receives.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use protocol::api_key::ApiKey;
use protocol::codec::{DecodeError, Message, Reader, Request, Writer};
use protocol::frame::{RequestHeader, ResponseHeader};
use runtime::clock;
use runtime::ring::{Ring, SendPart, Socket};
use runtime::tasks::{self, Elapsed};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tls::Handshake;

use super::login::{Credentials, Renewal, log_in};
use super::versions::{self, Versions};
use super::wire::{Incoming, NoFrame, Outgoing, Wire};

/// How long an answer may take; the time in which clients usually give up.
const ANSWER_LIMIT: Duration = Duration::from_secs(30);
const CONNECT_LIMIT: Duration = Duration::from_secs(5);
/// Fetch answers have about 50 MiB at most, unless one batch is larger.
const ANSWER_BYTES_MAX: usize = 256 << 20;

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
    #[error("{address} closed the connection{}", if *cut { " within an answer" } else { "" })]
    Closed { address: SocketAddr, cut: bool },
    #[error("no answer within {} s", ANSWER_LIMIT.as_secs())]
    Timeout(#[from] Elapsed),
    #[error("the response to {api} would take more than {bytes_max} bytes of memory")]
    TooLarge { api: ApiKey, bytes_max: usize },
    #[error("the length of an answer is {0}")]
    Length(i32),
    #[error("answer {answered} came where {expected} was due")]
    Correlation { answered: i32, expected: i32 },
    #[error("{api} is answered with what cannot be read: {source}")]
    Decode { api: ApiKey, source: DecodeError },
    #[error("the broker has no version of {0} that this client knows")]
    NoVersion(ApiKey),
    #[error("the login at {address} failed: {reason}")]
    Login { address: SocketAddr, reason: String },
}

impl ConnectionError {
    /// The broker may be back later.
    pub fn may_pass(&self) -> bool {
        match self {
            Self::Connect { .. } | Self::Io { .. } | Self::Closed { .. } | Self::Timeout(_) => true,
            Self::Length(_)
            | Self::TooLarge { .. }
            | Self::Login { .. }
            | Self::Correlation { .. }
            | Self::Decode { .. }
            | Self::NoVersion(_) => false,
        }
    }
}

/// How a connection is protected; by default not at all.
#[derive(Clone, Debug, Default)]
pub struct Security {
    pub tls: Option<Arc<ClientConfig>>,
    pub credentials: Option<Arc<Credentials>>,
}

/// Both directions.
#[derive(Debug)]
pub struct Connection {
    pub outlet: Outlet,
    pub inlet: Inlet,
    host: Box<str>,
    renewal: Option<Renewal>,
}

/// The direction of the requests.
pub struct Outlet {
    outgoing: Outgoing,
    address: SocketAddr,
    client_id: Rc<str>,
    versions: Rc<Versions>,
    next_request: i32,
    sent_bytes: u64,
}

/// The direction of the answers.
pub struct Inlet {
    incoming: Incoming,
    address: SocketAddr,
    next_answer: i32,
    received_bytes: u64,
}

impl fmt::Debug for Outlet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Outlet")
            .field("address", &self.address)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for Inlet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Inlet")
            .field("address", &self.address)
            .finish_non_exhaustive()
    }
}

impl Connection {
    /// Connects and learns what the broker speaks.
    ///
    /// # Errors
    /// The broker cannot be reached, or speaks no version of `ApiVersions` that this client knows.
    pub async fn open(
        ring: Ring,
        address: SocketAddr,
        client_id: &str,
    ) -> Result<Self, ConnectionError> {
        Self::open_secured(ring, ("", address), client_id, &Security::default()).await
    }

    /// As [`Self::open`], with a handshake and a login where `security` has them. `host` is what the broker's certificate
    /// has to name.
    ///
    /// # Errors
    /// As [`Self::open`], or one side does not trust the other.
    pub async fn open_secured(
        ring: Ring,
        (host, address): (&str, SocketAddr),
        client_id: &str,
        security: &Security,
    ) -> Result<Self, ConnectionError> {
        let connected = tasks::timeout(CONNECT_LIMIT, ring.connect(address)).await?;
        let socket = connected.map_err(|source| ConnectionError::Connect { address, source })?;
        let failed = |source| ConnectionError::Io { address, source };
        socket.set_nodelay().map_err(failed)?;
        let mut wire = Wire::clear(ring, socket);
        if let Some(config) = &security.tls {
            let securing = Box::pin(secure(&mut wire, config, host));
            tasks::timeout(CONNECT_LIMIT, securing)
                .await?
                .map_err(failed)?;
        }
        let inlet = Inlet {
            incoming: wire.incoming,
            address,
            next_answer: 0,
            received_bytes: 0,
        };
        let outlet = Outlet {
            outgoing: wire.outgoing,
            address,
            client_id: client_id.into(),
            versions: Rc::default(),
            next_request: 0,
            sent_bytes: 0,
        };
        let mut connection = Self {
            outlet,
            inlet,
            host: host.into(),
            renewal: None,
        };
        connection.outlet.versions = Rc::new(versions::negotiate(&mut connection).await?);
        if let Some(credentials) = security.credentials.clone() {
            connection.renewal = Box::pin(log_in(&mut connection, credentials)).await?;
        }
        Ok(connection)
    }

    /// Sends a request and waits for its answer; logs in again first if the session is about to end.
    ///
    /// # Errors
    /// The connection is of no more use, or the broker has no such API.
    pub async fn call<R: Request>(&mut self, request: &R) -> Result<R::Response, ConnectionError> {
        self.call_up_to(request, i16::MAX).await
    }

    /// As [`Self::call`], in a version that is not newer than `newest`.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub async fn call_up_to<R: Request>(
        &mut self,
        request: &R,
        newest: i16,
    ) -> Result<R::Response, ConnectionError> {
        self.renew_login().await?;
        self.exchange(request, newest).await
    }

    /// Logs in again if the session is about to end. No request may be under way.
    ///
    /// # Errors
    /// The connection is of no more use.
    pub async fn renew_login(&mut self) -> Result<(), ConnectionError> {
        if let Some(renewal) = self.renewal.take_if(|it| it.due <= clock::monotonic()) {
            self.renewal = Box::pin(log_in(self, renewal.credentials)).await?;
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

    pub fn versions(&self) -> &Rc<Versions> {
        &self.outlet.versions
    }

    /// The bytes of its requests so far, and those of their answers.
    pub fn traffic(&self) -> (u64, u64) {
        (self.outlet.sent_bytes, self.inlet.received_bytes)
    }

    /// The name that [`Self::open_secured`] was given.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// For setting options.
    pub fn socket(&self) -> &Socket {
        &self.outlet.outgoing.socket
    }

    pub fn address(&self) -> SocketAddr {
        self.outlet.address
    }
}

async fn secure(wire: &mut Wire, config: &Arc<ClientConfig>, host: &str) -> io::Result<()> {
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    let handshake = Handshake::client(Arc::clone(config), name).map_err(io::Error::other)?;
    wire.secure(Box::new(handshake)).await.map(drop)
}

impl Outlet {
    /// The newest version of an API that both sides know.
    ///
    /// # Errors
    /// There is none.
    pub fn version<R: Request>(&self) -> Result<i16, ConnectionError> {
        let version = self.versions.newest::<R>();
        version.ok_or(ConnectionError::NoVersion(R::KEY))
    }

    /// Sends a request; its answer comes behind those of the requests before it.
    ///
    /// # Errors
    /// The connection is of no more use.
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

    /// The header of the next request.
    pub fn header<R: Request>(&mut self, version: i16) -> RequestHeader {
        let correlation_id = self.next_request;
        self.next_request = correlation_id.wrapping_add(1);
        RequestHeader {
            api_key: R::KEY.code(),
            api_version: version,
            correlation_id,
            client_id: Some(self.client_id.to_string()),
        }
    }

    /// Sends a request's frame, whose header came from [`Self::header`].
    ///
    /// # Errors
    /// The connection is of no more use.
    pub async fn send_parts(&mut self, parts: Vec<SendPart>) -> Result<(), ConnectionError> {
        let address = self.address;
        self.sent_bytes += parts.iter().map(|part| part.len() as u64).sum::<u64>();
        let sent = self.outgoing.send(parts).await;
        sent.map_err(|source| ConnectionError::Io { address, source })
    }

    /// Ends both directions.
    pub fn close(&self) {
        self.outgoing.close();
    }
}

impl Inlet {
    /// Reads an answer's frame.
    ///
    /// # Errors
    /// It is no answer to the oldest request under way.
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
        let bytes_max = ANSWER_BYTES_MAX.min(*frame_bytes_left);
        let frame = match tasks::timeout(ANSWER_LIMIT, self.frame_up_to(bytes_max)).await? {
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
        if header.correlation_id != self.next_answer {
            return Err(ConnectionError::Correlation {
                answered: header.correlation_id,
                expected: self.next_answer,
            });
        }
        self.next_answer = self.next_answer.wrapping_add(1);
        R::Response::decode(&mut reader, version).map_err(unreadable)
    }

    /// The next answer, without its length.
    ///
    /// # Errors
    /// The connection is of no more use.
    pub async fn frame(&mut self) -> Result<Bytes, ConnectionError> {
        tasks::timeout(ANSWER_LIMIT, self.frame_without_limit()).await?
    }

    /// As [`Self::frame`], for one who sets the limit himself.
    ///
    /// # Errors
    /// The connection is of no more use.
    pub async fn frame_without_limit(&mut self) -> Result<Bytes, ConnectionError> {
        self.frame_up_to(ANSWER_BYTES_MAX).await
    }

    async fn frame_up_to(&mut self, bytes_max: usize) -> Result<Bytes, ConnectionError> {
        let address = self.address;
        self.incoming
            .frame(bytes_max)
            .await
            .map_err(|missing| match missing {
                NoFrame::Closed { cut } => ConnectionError::Closed { address, cut },
                NoFrame::Length(length) => ConnectionError::Length(length),
                NoFrame::Io(source) => ConnectionError::Io { address, source },
            })
    }
}

/// Writes a frame's length into its place, which the writer begins with; `behind` bytes follow
/// that the writer does not hold.
///
/// # Panics
/// The frame has 2 GiB or more.
pub fn set_length(writer: &mut Writer, behind: usize) {
    let length = i32::try_from(writer.len() - size_of::<i32>() + behind);
    assert!(length.is_ok(), "the workload bounds what a request carries");
    writer.patch_i32(0, length.unwrap_or(i32::MAX));
}
