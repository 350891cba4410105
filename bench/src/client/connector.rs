//! Opens connections to a cluster, with the TLS and SASL settings of the run. Shell.

use std::fmt::Display;
use std::io;
use std::net::{SocketAddr, TcpStream, ToSocketAddrs};
use std::time::Duration;

use client::{Connection, ConnectionError, Security};
use runtime::ring::Ring;
use serde::{Deserialize, Serialize};

use super::CLIENT_ID;
use super::cluster::ClusterError;

/// How long to try each address of a host that has several.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
pub(super) const PROTOCOL_HINT: &str =
    "check that security.protocol in --command-config matches the listener";
/// How the `client` crate reports a disconnect in the handshake. Its other errors without an OS
/// error code come from TLS itself.
const CLOSED_IN_HANDSHAKE: &str = "connection closed during the TLS handshake";
/// How it reports TLS's alert `certificate_required`.
const CERTIFICATE_REQUIRED: &str = "the peer sent alert 116";

/// A broker's address, and the host name that its certificate must match.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Endpoint {
    pub(crate) host: String,
    pub(crate) address: SocketAddr,
}

impl Endpoint {
    /// Resolves a host. Of several addresses, it takes the first that accepts a connection.
    pub(crate) fn resolve(host: &str, port: i32) -> Result<Self, ClusterError> {
        let failed = |error| ClusterError::Address(format!("{host}:{port}"), error);
        let port = u16::try_from(port).map_err(|_| failed(io::Error::other("invalid port")))?;
        let found: Vec<SocketAddr> = (host, port).to_socket_addrs().map_err(failed)?.collect();
        let (last, others) = found
            .split_last()
            .ok_or_else(|| failed(io::ErrorKind::NotFound.into()))?;
        let accepts =
            |other: &&SocketAddr| TcpStream::connect_timeout(other, PROBE_TIMEOUT).is_ok();
        Ok(Self {
            host: host.to_owned(),
            address: *others.iter().find(accepts).unwrap_or(last),
        })
    }

    /// Resolves `host:port`, `[IPv6]:port` or `LISTENER://host:port`.
    fn of_server(server: &str) -> Result<Self, ClusterError> {
        let without_scheme = server.split_once("://").map_or(server, |(_, after)| after);
        let parts = without_scheme.rsplit_once(':');
        let parts = parts.and_then(|(host, port)| Some((host, port.parse().ok()?)));
        let (host, port) = parts.ok_or_else(|| {
            ClusterError::Address(server.to_owned(), io::Error::other("expected HOST:PORT"))
        })?;
        Self::resolve(host.trim_matches(['[', ']']), port)
    }
}

/// Whether another attempt may succeed. TLS and authentication failures are final.
pub(crate) fn is_retriable(error: &ConnectionError) -> bool {
    let is_invalid = |source: &io::Error| source.kind() == io::ErrorKind::InvalidData;
    error.is_retriable()
        && !matches!(error, ConnectionError::Io { source, .. } if is_invalid(source))
}

/// Adds the likely cause to an error of a new connection, and marks the final ones as
/// `InvalidData`.
fn explain(error: ConnectionError, address: SocketAddr) -> ConnectionError {
    let hinted = |what: &dyn Display| format!("{what}; {PROTOCOL_HINT}");
    let source = if let ConnectionError::Io { source, .. } = &error {
        if source.to_string() == CERTIFICATE_REQUIRED {
            let what = "TLS: the broker requires a client certificate; set ssl.keystore.location";
            io::Error::new(io::ErrorKind::InvalidData, what)
        } else if source.get_ref().is_some() && source.to_string() != CLOSED_IN_HANDSHAKE {
            io::Error::new(io::ErrorKind::InvalidData, format!("TLS: {source}"))
        } else {
            io::Error::other(hinted(source))
        }
    } else if let ConnectionError::WrongProtocol { protocol, .. } = &error {
        io::Error::new(io::ErrorKind::InvalidData, hinted(protocol))
    } else if matches!(error, ConnectionError::Timeout(_)) {
        let source = io::ErrorKind::TimedOut.into();
        return ConnectionError::Connect { address, source };
    } else {
        return error;
    };
    ConnectionError::Io { address, source }
}

/// The bootstrap servers of a cluster, and how to authenticate to it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Connector {
    /// `host:port,...`
    pub(crate) bootstrap: String,
    pub(crate) security: Security,
}

impl Connector {
    pub(crate) fn plaintext(bootstrap: String) -> Self {
        Self {
            bootstrap,
            security: Security::default(),
        }
    }

    pub(crate) async fn open(
        &self,
        ring: &Ring,
        endpoint: &Endpoint,
    ) -> Result<Connection, ConnectionError> {
        let target = (endpoint.host.as_str(), endpoint.address);
        let opened = Connection::open_secured(ring.clone(), target, CLIENT_ID, &self.security);
        let opened = opened.await;
        opened.map_err(|error| explain(error, endpoint.address))
    }

    /// Connects to the first reachable bootstrap server. A TLS or authentication failure ends the
    /// search. Otherwise the error of a server that accepted the connection takes precedence.
    pub(crate) async fn open_any(&self, ring: &Ring) -> Result<Connection, ClusterError> {
        let (mut unreachable, mut disconnected) = (None, None);
        let servers = self.bootstrap.split(',').map(str::trim);
        for server in servers.filter(|server| !server.is_empty()) {
            match Endpoint::of_server(server) {
                Ok(endpoint) => match self.open(ring, &endpoint).await {
                    Ok(connection) => return Ok(connection),
                    Err(error) if !is_retriable(&error) => return Err(error.into()),
                    Err(error @ ConnectionError::Connect { .. }) => {
                        unreachable = Some(error.into())
                    }
                    Err(error) => disconnected = Some(error.into()),
                },
                Err(error) => unreachable = Some(error),
            }
        }
        Err(disconnected.or(unreachable).unwrap_or_else(|| {
            let no_server = io::Error::other("expected HOST:PORT");
            ClusterError::Address(self.bootstrap.clone(), no_server)
        }))
    }

    /// The security protocol and how the client authenticates, such as `SASL_SSL (SCRAM-SHA-512)`.
    pub(crate) fn security_name(&self) -> String {
        let Security { tls, credentials } = &self.security;
        let has_certificate = tls
            .as_ref()
            .is_some_and(|config| config.client_auth_cert_resolver.has_certs());
        let mechanism = credentials.as_ref().map(|found| found.mechanism().name());
        let protocol = security_protocol(&self.security);
        match mechanism.or_else(|| has_certificate.then_some("mTLS")) {
            Some(authentication) => format!("{protocol} ({authentication})"),
            None => protocol.to_owned(),
        }
    }
}

/// The value of `security.protocol`.
pub(crate) fn security_protocol(security: &Security) -> &'static str {
    match (&security.tls, &security.credentials) {
        (None, None) => "PLAINTEXT",
        (None, Some(_)) => "SASL_PLAINTEXT",
        (Some(_), None) => "SSL",
        (Some(_), Some(_)) => "SASL_SSL",
    }
}
