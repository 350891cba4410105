//! Explains a failed connection whose port expects another security protocol. A broker only closes such a connection, so a
//! second one, which carries no credentials, finds out what the port speaks. Shell.

use std::net::{SocketAddr, ToSocketAddrs as _};
use std::time::Duration;

use anyhow::{Result, anyhow, bail};
use client::{Connection, ConnectionError, ForeignProtocol};
use host::escape::escaped;
use protocol::api_key::ApiKey;
use protocol::error_code::ErrorCode;
use protocol::messages::SaslHandshakeRequest;
use runtime::clock;

use crate::cluster::error::WrongListener;
use crate::cluster::{Cluster, run_until};

const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

impl Cluster {
    /// Fails if a TLS connection has ended with `error` because the port does not speak TLS.
    pub(super) fn check_port_speaks_tls(
        &self,
        address: SocketAddr,
        error: &ConnectionError,
    ) -> Result<()> {
        if self.route.security.tls.is_none() || !matches!(error, ConnectionError::Io { .. }) {
            return Ok(());
        }
        match self.run_briefly(Connection::open(
            self.ring.clone(),
            address,
            &self.route.client_id,
        )) {
            Some(Ok(_)) => bail!(WrongListener(format!(
                "{address}: this port does not speak TLS, but security.protocol is SSL or SASL_SSL"
            ))),
            Some(Err(error @ ConnectionError::WrongProtocol { protocol, .. }))
                if protocol != ForeignProtocol::Tls =>
            {
                Err(error.into())
            }
            Some(Err(_)) | None => Ok(()),
        }
    }

    /// Replaces the error of a request if the port belongs to a controller, or requires SASL.
    pub(super) fn explain_failed_request(&self, error: anyhow::Error) -> anyhow::Error {
        // After a Metadata response, the port is known to be the right one.
        if !self.brokers.is_empty() {
            return error;
        }
        match error.downcast_ref() {
            Some(ConnectionError::NoVersion(ApiKey::Metadata)) => {
                WrongListener::controller().into()
            }
            Some(ConnectionError::Closed { address, .. } | ConnectionError::Io { address, .. }) => {
                let address = *address;
                self.required_mechanisms(address).map_or(error, |mechanisms| {
                    anyhow!(WrongListener(format!(
                        "{address}: this port requires SASL ({}), but security.protocol is neither SASL_PLAINTEXT nor SASL_SSL",
                        escaped(&mechanisms.join(", "))
                    )))
                })
            }
            Some(_) | None => error,
        }
    }

    /// The SASL mechanisms of a bootstrap server, if it has any and this client has no credentials.
    fn required_mechanisms(&self, address: SocketAddr) -> Option<Vec<String>> {
        let route = &self.route;
        if route.security.credentials.is_some() {
            return None;
        }
        let (host, _) = route.servers.iter().find(|server| {
            let mut addresses = server.to_socket_addrs().unwrap_or_default();
            addresses.any(|resolved| resolved == address)
        })?;
        let handshake = async {
            let opening = Connection::open_secured(
                self.ring.clone(),
                (host, address),
                &route.client_id,
                &route.security,
            );
            opening.await?.call(&SaslHandshakeRequest::default()).await
        };
        let response = self.run_briefly(handshake)?.ok()?;
        (response.error_code == ErrorCode::UnsupportedSaslMechanism.code())
            .then_some(response.mechanisms)
    }

    fn run_briefly<F: Future>(&self, exchange: F) -> Option<F::Output> {
        let timeout = clock::monotonic() + PROBE_TIMEOUT;
        let deadline = self
            .deadline
            .map_or(timeout, |deadline| deadline.min(timeout));
        run_until(&self.ring, Some(deadline), exchange).ok()
    }
}
