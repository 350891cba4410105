//! Opens a connection to one broker, or to the first bootstrap server that responds. Shell.

use std::collections::VecDeque;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::time::Duration;

use anyhow::{Error, Result, anyhow};
use client::{Connection, ConnectionError};
use runtime::tasks;

use crate::cluster::probe::PROBE_TIMEOUT;
use crate::cluster::{ANY, Cluster, DeadlineExceeded, is_retriable, run_until};

/// A server that is starting or hangs accepts a connection, and then does not respond.
#[derive(Debug, thiserror::Error)]
#[error("the server has not responded yet")]
struct NoResponseYet;

/// Why each bootstrap server has failed.
#[derive(Debug, thiserror::Error)]
#[error("no broker is reachable: {}", joined(.0))]
struct Unreachable(Vec<Error>);

impl Cluster {
    /// Tries the bootstrap servers in turn. One that does not respond at once is tried again after the others.
    ///
    /// # Errors
    /// All have failed, or one rejects the credentials. The others are then not tried, because failed authentications may
    /// lock an account.
    pub(super) fn connect_to_bootstrap_server(&mut self) -> Result<Connection> {
        let count = self.route.servers.len();
        let first_timeout = (count > 1).then_some(PROBE_TIMEOUT);
        let mut attempts: VecDeque<_> = (0..count).map(|index| (index, first_timeout)).collect();
        let mut failures = Vec::new();
        while let Some((index, timeout)) = attempts.pop_front() {
            match self.connect(ANY, &self.route.servers[index], timeout) {
                Ok(connection) => {
                    // Later connections begin with this server too, unless the first has addresses of its own.
                    if self.route.local_addresses.is_empty() {
                        self.route.servers.rotate_left(index);
                    }
                    return Ok(connection);
                }
                Err(error) if error.is::<NoResponseYet>() => attempts.push_back((index, None)),
                Err(error) if error.is::<DeadlineExceeded>() || rejects_credentials(&error) => {
                    return Err(error);
                }
                Err(error) => failures.push(error),
            }
        }
        Err(Unreachable(failures).into())
    }

    /// `response_timeout` ends with the first response. It does not cover authentication, whose failures a broker may delay.
    pub(super) fn connect(
        &self,
        node: i32,
        server: &(String, u16),
        response_timeout: Option<Duration>,
    ) -> Result<Connection> {
        let (route, (host, _)) = (&self.route, server);
        let addresses = self.resolve(server);
        let expected = self.expected_at(node, server);
        let mut failure = anyhow!("{host} has no address");
        for address in addresses.map_err(|error| anyhow!("{host}: {error}"))? {
            let opening = Box::pin(Connection::open_unauthenticated(
                self.ring.clone(),
                (host, address),
                expected.as_ref(),
                &route.client_id,
                &route.security,
            ));
            let opening = async {
                let opened = match response_timeout {
                    Some(timeout) => tasks::timeout(timeout, opening).await.ok()?,
                    None => opening.await,
                };
                Some(match opened {
                    Ok(opened) => {
                        opened
                            .authenticated(expected.as_ref(), &route.security)
                            .await
                    }
                    Err(error) => Err(error),
                })
            };
            match run_until(&self.ring, self.deadline, opening)?.ok_or(NoResponseYet)? {
                Err(error @ ConnectionError::Timeout(_)) => {
                    failure = Error::new(error).context(format!("{address} does not respond"));
                }
                Err(error) if error.is_retriable() => {
                    self.check_port_speaks_tls(address, &error)?;
                    failure = error.into();
                }
                Ok(mut connection) if node == ANY => match self.verify_cluster(&mut connection) {
                    Err(error) if is_retriable(&error) => failure = error,
                    verified => return verified.map(|()| connection),
                },
                opened => return Ok(opened?),
            }
        }
        Err(failure)
    }

    pub(super) fn resolve(&self, server: &(String, u16)) -> io::Result<Vec<SocketAddr>> {
        let route = &self.route;
        if !route.local_addresses.is_empty() && route.servers.first() == Some(server) {
            return Ok(route.local_addresses.clone());
        }
        Ok(server.to_socket_addrs()?.collect())
    }
}

/// Replaces the failures of all bootstrap servers by the one that decides whether to retry: a retriable one, if there is any.
/// Its message names the others.
pub(super) fn deciding_failure(error: Error) -> Error {
    let mut failures = match error.downcast() {
        Ok(Unreachable(failures)) => failures,
        Err(error) => return error,
    };
    failures.sort_by_key(is_retriable);
    match failures.pop() {
        None => anyhow!("no bootstrap server is configured"),
        Some(deciding) if failures.is_empty() => deciding,
        Some(deciding) => {
            deciding.context(format!("no broker is reachable ({})", joined(&failures)))
        }
    }
}

fn rejects_credentials(error: &Error) -> bool {
    matches!(
        error.downcast_ref(),
        Some(ConnectionError::Authentication {
            is_mechanism_enabled: true,
            ..
        })
    )
}

fn joined(failures: &[Error]) -> String {
    let messages: Vec<_> = failures.iter().map(Error::to_string).collect();
    messages.join("; ")
}
