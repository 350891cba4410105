//! Finds out which brokers respond, without a long wait for those that do not. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Result, anyhow};
use client::{Connection, ConnectionError, NodeIdentity};
use protocol::codec::Request;
use protocol::messages::{ApiVersionsRequest, MetadataResponseBroker};
use runtime::ring::Ring;
use runtime::tasks;

use crate::cluster::{ANY, Cluster, ConnectOptions, DeadlineExceeded};

/// How long a broker has to accept a connection, authenticate it and respond.
pub const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
const CONCURRENT_PROBES_MAX: usize = 64;
/// Brokers report it in their metrics, so it is that of the command line's other requests.
const SOFTWARE_NAME: &str = "millrace-tools";

struct Target {
    expected: Option<NodeIdentity>,
    host: String,
    addresses: io::Result<Vec<SocketAddr>>,
}

impl Cluster {
    /// Opens a new connection to each broker, all at once, and keeps it for later requests. The outcome is the offset up to
    /// which the broker has applied the metadata log, or the reason why it is unreachable.
    ///
    /// # Errors
    /// A broker rejects the credentials.
    pub fn probe(
        &mut self,
        brokers: BTreeMap<i32, (String, u16)>,
    ) -> Result<BTreeMap<i32, Result<i64>>> {
        let mut targets = Vec::new();
        for (node_id, server) in brokers {
            let target = Target {
                expected: self.expected_at(node_id, &server),
                host: server.0.clone(),
                addresses: self.resolve(&server),
            };
            targets.push((node_id, target));
            let broker = MetadataResponseBroker {
                node_id,
                host: server.0,
                port: server.1.into(),
                rack: None,
            };
            self.brokers.insert(node_id, broker);
            self.connections.remove(&node_id);
        }
        let ring = self.ring.clone();
        let route = self.route.clone();
        let probe = move |(id, target): (i32, Target)| {
            let probing = Box::pin(open_and_ask(ring.clone(), route.clone(), target));
            async move { (id, tasks::timeout(PROBE_TIMEOUT, probing).await) }
        };
        let probing = tasks::for_each(targets, CONCURRENT_PROBES_MAX, probe);
        let mut outcomes = BTreeMap::new();
        for (id, outcome) in tasks::block_on(&self.ring, probing) {
            let outcome = match outcome {
                Ok(Ok((connection, metadata_offset))) => {
                    self.connections.insert(id, connection);
                    Ok(metadata_offset)
                }
                Ok(Err(error)) if is_rejection(&error) => return Err(error),
                Ok(Err(error)) => Err(error),
                Err(_) => Err(no_response()),
            };
            outcomes.insert(id, outcome);
        }
        Ok(outcomes)
    }

    /// Sends the request to those of the brokers that have a connection, all at once. One that fails or does not respond
    /// within [`PROBE_TIMEOUT`] loses its connection.
    pub fn call_connected<R: Request + 'static>(
        &mut self,
        brokers: &BTreeSet<i32>,
        request: &R,
    ) -> BTreeMap<i32, Result<R::Response>> {
        let connected = (brokers.iter()).filter_map(|id| self.connections.remove_entry(id));
        let request = request.clone();
        let call = move |(id, mut connection): (i32, Connection)| {
            let request = request.clone();
            async move {
                let calling = Box::pin(connection.call(&request));
                let response = match tasks::timeout(PROBE_TIMEOUT, calling).await {
                    Ok(response) => response.map_err(anyhow::Error::from),
                    Err(_) => Err(no_response()),
                };
                (id, connection, response)
            }
        };
        let calling = tasks::for_each(connected, CONCURRENT_PROBES_MAX, call);
        let mut responses = BTreeMap::new();
        for (id, connection, response) in tasks::block_on(&self.ring, calling) {
            if response.is_ok() {
                self.connections.insert(id, connection);
            }
            responses.insert(id, response);
        }
        responses
    }

    /// Like [`Self::call_connected`], but first probes the brokers that have no connection.
    ///
    /// # Errors
    /// As [`Self::probe`].
    pub fn call_each<R: Request + 'static>(
        &mut self,
        mut brokers: BTreeMap<i32, (String, u16)>,
        request: &R,
    ) -> Result<BTreeMap<i32, Result<R::Response>>> {
        let ids = brokers.keys().copied().collect();
        brokers.retain(|id, _| !self.connections.contains_key(id));
        let probed = self.probe(brokers)?.into_iter();
        let mut responses = self.call_connected(&ids, request);
        responses.extend(probed.filter_map(|(id, outcome)| Some((id, Err(outcome.err()?)))));
        Ok(responses)
    }

    /// Whether the open bootstrap connection uses an address that clients on other machines could use too.
    pub fn is_bootstrap_remote(&self) -> bool {
        let is_remote = |connection: &Connection| {
            let ip = connection.address().ip().to_canonical();
            !ip.is_loopback() && !ip.is_unspecified()
        };
        self.route.local_addresses.is_empty() && self.connections.get(&ANY).is_some_and(is_remote)
    }

    /// Sends the request to a broker or to [`ANY`]. Returns `None` if there is no response within `timeout`.
    pub fn call_within<R: Request>(
        &mut self,
        node: i32,
        request: &R,
        timeout: Duration,
    ) -> Result<Option<R::Response>> {
        if node == ANY {
            return self.call_with_timeout(request, timeout);
        }
        match self.within(timeout, |cluster| cluster.call_node(node, request)) {
            Err(error) if error.is::<DeadlineExceeded>() => Ok(None),
            response => response.map(Some),
        }
    }

    /// Closes all connections. Later requests open new ones.
    pub fn disconnect(&mut self) {
        self.connections.clear();
    }
}

fn no_response() -> anyhow::Error {
    anyhow!("no response within {} s", PROBE_TIMEOUT.as_secs())
}

fn is_rejection(error: &anyhow::Error) -> bool {
    matches!(
        error.downcast_ref(),
        Some(ConnectionError::Authentication { .. })
    )
}

async fn open_and_ask(
    ring: Ring,
    route: ConnectOptions,
    target: Target,
) -> Result<(Connection, i64)> {
    let Target {
        expected,
        host,
        addresses,
    } = target;
    let request = ApiVersionsRequest {
        client_software_name: SOFTWARE_NAME.to_owned(),
        client_software_version: env!("CARGO_PKG_VERSION").to_owned(),
        ..Default::default()
    };
    let mut failure = anyhow!("{host} has no address");
    for address in addresses.map_err(|error| anyhow!("{host}: {error}"))? {
        let server = (host.as_str(), address);
        let opening = Connection::open_to_node(
            ring.clone(),
            server,
            expected.as_ref(),
            &route.client_id,
            &route.security,
        );
        match opening.await {
            Ok(mut connection) => {
                // In KRaft, the epoch of the features is the offset of the broker's metadata.
                let metadata_offset = connection.call(&request).await?.finalized_features_epoch;
                return Ok((connection, metadata_offset));
            }
            Err(error) if error.is_retriable() => failure = error.into(),
            Err(error) => return Err(error.into()),
        }
    }
    Err(failure)
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use runtime::clock;

    use super::*;

    #[test]
    fn brokers_that_hang_share_one_timeout() {
        let hung = [1, 2, 3].map(|id| (id, TcpListener::bind("127.0.0.1:0").unwrap()));
        let addresses = hung.iter().map(|(id, listener)| {
            let address = listener.local_addr().unwrap();
            (*id, (address.ip().to_string(), address.port()))
        });
        let route = ConnectOptions {
            servers: Vec::new(),
            security: client::Security::default(),
            client_id: String::new(),
            local_addresses: Vec::new(),
        };
        let mut cluster = Cluster::new(route, Duration::ZERO).unwrap();
        let began = clock::monotonic();
        let responses = cluster.call_each(addresses.collect(), &ApiVersionsRequest::default());
        assert!(clock::monotonic() < began + 3 * PROBE_TIMEOUT);
        let responses = responses.unwrap().into_values();
        let errors = Vec::from_iter(responses.map(|response| response.unwrap_err().to_string()));
        assert_eq!(errors, ["no response within 5 s"; 3]);
    }
}
