//! A minimal admin client that sends each request to any reachable bootstrap broker. Shell.

use anyhow::{anyhow, bail};
use client::{Connection, Security};
use host::resolver::resolve;
use protocol::codec::Request;
use runtime::ring::{Ring, RingOptions};

/// Options for a small ring, enough for one request at a time.
pub(super) const RING: RingOptions = RingOptions {
    entries: 64,
    small_buffers: 4,
    fallback: runtime::ring::Fallback::NONE,
};

#[derive(Debug)]
pub(super) struct Admin {
    ring: Ring,
    servers: Vec<(String, u16)>,
    security: Security,
    connection: Option<Connection>,
}

impl Admin {
    /// `servers` has the format of `--bootstrap-server`: `host:port,...`.
    ///
    /// # Errors
    /// Fails if `servers` cannot be parsed.
    pub(super) fn new(ring: Ring, servers: &str, security: Security) -> anyhow::Result<Self> {
        let server = |text: &str| {
            let (host, port) = text.rsplit_once(':')?;
            let host = host.trim_matches(['[', ']']);
            (!host.is_empty()).then_some((host.to_owned(), port.parse().ok()?))
        };
        let given = servers
            .split(',')
            .map(str::trim)
            .filter(|address| !address.is_empty());
        let servers: Option<Vec<_>> = given.map(server).collect();
        let servers = servers.filter(|servers| !servers.is_empty());
        Ok(Self {
            ring,
            servers: servers
                .ok_or_else(|| anyhow!("--bootstrap-server: expected host:port,..."))?,
            security,
            connection: None,
        })
    }

    /// Sends the request on the current connection, or else to the first reachable broker.
    ///
    /// # Errors
    /// Fails if no broker is reachable or the broker does not support the request.
    pub(super) async fn call<R: Request>(&mut self, request: &R) -> anyhow::Result<R::Response> {
        if let Some(mut connection) = self.connection.take()
            && let Ok(response) = connection.call(request).await
        {
            self.connection = Some(connection);
            return Ok(response);
        }
        let mut reasons = Vec::new();
        for (host, port) in &self.servers {
            match self.connect(host, *port).await {
                Ok(mut connection) => {
                    let response = connection.call(request).await?;
                    self.connection = Some(connection);
                    return Ok(response);
                }
                Err(error) => reasons.push(error.to_string()),
            }
        }
        bail!("no broker is reachable: {}", reasons.join("; "))
    }

    async fn connect(&self, host: &str, port: u16) -> anyhow::Result<Connection> {
        let addresses = resolve(host, port).await;
        let addresses = addresses.map_err(|error| anyhow!("{host}: {error}"))?;
        let mut refused = anyhow!("{host} has no address");
        for address in addresses {
            match Connection::open_secured(
                self.ring.clone(),
                (host, address),
                "millrace-cluster",
                &self.security,
            )
            .await
            {
                Ok(connection) => return Ok(connection),
                Err(error) => refused = error.into(),
            }
        }
        Err(refused)
    }
}
