//! A blocking client for a cluster, which connects to each broker on demand. Each submodule adds the requests for one
//! subject. Shell.

pub mod acls;
pub mod assignment;
pub mod configs;
mod connecting;
mod controller_endpoints;
mod controllers;
pub mod denial;
mod diagnosis;
pub mod error;
mod failover;
pub mod features;
pub mod groups;
mod identity;
pub mod limits;
mod maintenance;
pub mod offsets;
pub mod probe;
pub mod quotas;
pub mod record_deletion;
mod share_groups;
mod sockets;
mod streams_groups;
pub mod topic_ids;
mod topics;
pub mod transactions;
mod users;
pub mod voters;

use std::collections::BTreeMap;
use std::mem;
use std::net::SocketAddr;
use std::rc::Rc;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use client::{Connection, ConnectionError, Security};
use config::client_properties::Properties;
use host::escape::escaped;
use protocol::api_key::ApiKey;
use protocol::codec::Request;
use protocol::error_code::ErrorCode;
use protocol::messages::{MetadataResponseBroker, MetadataResponseTopic};
use runtime::ring::{Fallback, Ring, RingOptions};
use runtime::{clock, tasks};

use crate::cluster::connecting::deciding_failure;
use crate::cluster::error::BrokerError;
use crate::cluster::identity::OtherCluster;
use crate::cluster::limits::MemoryLimit;
use crate::text::number;

/// Used instead of a broker id when any broker will do.
pub const ANY: i32 = -1;
/// The timeout sent in requests. It is shorter than the connection's own wait for a response.
pub const TIMEOUT_MS: i32 = 25_000;
/// The last version that identifies topics by name.
const PRODUCE_VERSION_MAX: i16 = 12;
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// The error of every request after [`Cluster::deadline`].
#[derive(Debug, thiserror::Error)]
#[error("the call timed out; use the command line")]
struct DeadlineExceeded;

/// A topic name and a partition index.
pub type TopicPartition = (String, i32);

/// How to connect to a cluster.
#[derive(Debug, Clone)]
pub struct ConnectOptions {
    pub servers: Vec<(String, u16)>,
    pub security: Security,
    pub client_id: String,
    /// The addresses on which the first server listens, if known. Inside a container, its advertised address may be
    /// unreachable.
    pub local_addresses: Vec<SocketAddr>,
}

#[derive(Debug)]
pub struct Cluster {
    ring: Ring,
    route: ConnectOptions,
    /// The cluster id, once a response has named it.
    id: Option<Arc<str>>,
    pub retry_timeout: Duration,
    pub memory: MemoryLimit,
    /// On the monotonic clock. Every request fails from then on.
    pub deadline: Option<Duration>,
    pub properties: Properties,
    /// Whether the nodes are controllers: see [`Self::connect_to_controllers`].
    pub uses_controllers: bool,
    connections: BTreeMap<i32, Connection>,
    brokers: BTreeMap<i32, MetadataResponseBroker>,
    topics: BTreeMap<String, Rc<MetadataResponseTopic>>,
    coordinators: BTreeMap<String, i32>,
    /// Unreachable brokers, which [`Self::with_leader`] and [`Self::groups`] leave out. Each has the reason.
    pub skipped_brokers: BTreeMap<i32, String>,
}

impl Cluster {
    /// Creates a client without connecting. `retry_timeout` is how long retriable errors are retried.
    pub fn new(route: ConnectOptions, retry_timeout: Duration) -> Result<Self> {
        // setting up and tearing down an io_uring would take longer than most commands run
        let ring = Ring::new(&RingOptions {
            fallback: Fallback::EPOLL,
            ..RingOptions::default()
        })?;
        Ok(Self {
            ring,
            route,
            id: None,
            retry_timeout,
            memory: MemoryLimit::COMMAND,
            deadline: None,
            properties: Properties::new(),
            uses_controllers: false,
            connections: BTreeMap::new(),
            brokers: BTreeMap::new(),
            topics: BTreeMap::new(),
            coordinators: BTreeMap::new(),
            skipped_brokers: BTreeMap::new(),
        })
    }

    pub fn property(&self, name: &str) -> Option<&str> {
        self.properties.get(name).map(|value| value.trim())
    }

    pub fn number<T: FromStr>(&self, name: &str, default: T) -> Result<T> {
        self.property(name)
            .map_or(Ok(default), number)
            .context(name.to_owned())
    }

    /// Overrides a property with a command-line option, if that was given.
    pub fn set_property(&mut self, name: &str, value: Option<&str>) {
        self.properties
            .extend(value.map(|value| (name.to_owned(), value.to_owned())));
    }

    pub fn call<R: Request>(&mut self, mut node: i32, request: &R) -> Result<R::Response> {
        // a broker in ZooKeeper mode does not forward requests to the controller
        if node == ANY
            && R::KEY.is_forwarded()
            && !self
                .connection(ANY)?
                .versions()
                .features
                .contains_key("metadata.version")
        {
            node = self.metadata(Some(&[]), false)?.controller_id;
        }
        self.call_node(node, request)
    }

    fn call_node<R: Request>(&mut self, node: i32, request: &R) -> Result<R::Response> {
        self.call_all(&[(node, request.clone())])?
            .pop()
            .context("no response")
    }

    /// Sends all requests before it waits for the first response.
    pub fn call_all<R: Request>(&mut self, requests: &[(i32, R)]) -> Result<Vec<R::Response>> {
        self.call_all_identifying(requests, false)
    }

    /// With `by_topic_id`, a broker that can takes the topic ids of `Fetch` and `OffsetCommit` instead of the names, and responds
    /// with ids.
    pub(crate) fn call_all_identifying<R: Request>(
        &mut self,
        requests: &[(i32, R)],
        by_topic_id: bool,
    ) -> Result<Vec<R::Response>> {
        let ring = self.ring.clone();
        let deadline = self.deadline;
        for (node, _) in requests {
            self.connection(*node)?;
        }
        // After a failure all connections are dropped, because they may still have responses in flight.
        let mut connections = mem::take(&mut self.connections);
        let exchanging = exchange(&mut connections, requests, self.memory, by_topic_id);
        let responses = run_until(&ring, deadline, exchanging)?
            .map_err(|error| self.explain_failed_request(error))?;
        self.connections = connections;
        Ok(responses)
    }

    pub fn supports<R: Request>(&mut self, node: i32) -> Result<bool> {
        Ok(self.connection(node)?.versions().newest::<R>().is_some())
    }

    /// Retries `attempt` while it fails with a retriable error, looking up leaders and coordinators again each time.
    pub fn retrying<T>(&mut self, mut attempt: impl FnMut(&mut Self) -> Result<T>) -> Result<T> {
        let deadline = clock::monotonic() + self.retry_timeout;
        loop {
            match attempt(self) {
                Err(error) if is_retriable(&error) && clock::monotonic() < deadline => {
                    self.forget_leaders_and_coordinators();
                    self.connections
                        .retain(|node, connection| *node == ANY || !connection.needs_new_lookup());
                    self.pause(RETRY_PAUSE);
                }
                done => return done,
            }
        }
    }

    /// Later requests look them up again.
    pub fn forget_leaders_and_coordinators(&mut self) {
        self.topics.clear();
        self.coordinators.clear();
    }

    pub fn pause(&self, time: Duration) {
        tasks::block_on(&self.ring, tasks::sleep_until(clock::monotonic() + time));
    }

    /// Connects and authenticates, unless already connected.
    pub fn connect_and_authenticate(&mut self) -> Result<()> {
        self.connection(ANY).map(drop)
    }

    fn connection(&mut self, node: i32) -> Result<&mut Connection> {
        let connection = match self.connections.remove(&node) {
            Some(connection) => connection,
            None if node == ANY => self.retrying(|cluster| {
                (cluster.connect_to_bootstrap_server()).map_err(deciding_failure)
            })?,
            None => {
                let address = self.address_of(node)?;
                let (host, port) = &address;
                let connection = self.connect(node, &address, None);
                let connection = if self.route.servers.contains(&address) {
                    connection?
                } else {
                    connection.with_context(|| {
                        format!("the advertised address {}:{port}", escaped(host))
                    })?
                };
                self.set_buffer_sizes(&connection)?;
                connection
            }
        };
        Ok(self.connections.entry(node).or_insert(connection))
    }

    pub fn address_of(&mut self, node: i32) -> Result<(String, u16)> {
        if !self.brokers.contains_key(&node) {
            self.brokers()?;
        }
        let broker = self
            .brokers
            .get(&node)
            .with_context(|| format!("broker {node} is not available"))?;
        Ok((broker.host.clone(), broker.port.try_into()?))
    }
}

fn run_until<F: Future>(ring: &Ring, deadline: Option<Duration>, future: F) -> Result<F::Output> {
    let Some(deadline) = deadline else {
        return Ok(tasks::block_on(ring, future));
    };
    ensure!(clock::monotonic() < deadline, DeadlineExceeded);
    tasks::block_on(ring, tasks::until(deadline, Box::pin(future)))
        .map_err(|_| DeadlineExceeded.into())
}

async fn exchange<R: Request>(
    connections: &mut BTreeMap<i32, Connection>,
    requests: &[(i32, R)],
    memory: MemoryLimit,
    by_topic_id: bool,
) -> Result<Vec<R::Response>> {
    // the last versions that identify topics by name and carry a single group or transaction
    const NEWEST: [(ApiKey, i16); 7] = [
        (ApiKey::Produce, PRODUCE_VERSION_MAX),
        (ApiKey::AddPartitionsToTxn, 3),
        (ApiKey::Fetch, 12),
        (ApiKey::OffsetFetch, 7),
        (ApiKey::OffsetCommit, 9),
        (ApiKey::FindCoordinator, 3),
        (ApiKey::DeleteTopics, 5),
    ];
    const NEWEST_BY_TOPIC_ID: [(ApiKey, i16); 2] =
        [(ApiKey::Fetch, 13), (ApiKey::OffsetCommit, 10)];
    let newest = NEWEST_BY_TOPIC_ID
        .iter()
        .filter(|_| by_topic_id)
        .chain(&NEWEST)
        .find(|(key, _)| *key == R::KEY)
        .map_or(i16::MAX, |(_, version)| *version);
    let mut requests_by_node: BTreeMap<i32, Vec<&R>> = BTreeMap::new();
    for (node, request) in requests {
        requests_by_node.entry(*node).or_default().push(request);
    }
    // A node's requests directly follow its re-authentication, or its session could expire during the wait for another node.
    for (node, requests) in requests_by_node {
        let connection = connections.get_mut(&node).context("not connected")?;
        connection.reauthenticate_if_due().await?;
        let version = connection.outlet.version::<R>()?.min(newest);
        for request in requests {
            connection.outlet.send(request, version).await?;
        }
    }
    let mut responses = Vec::new();
    let mut frame_bytes_left = memory.bytes;
    for (node, _) in requests {
        let Connection { outlet, inlet, .. } =
            connections.get_mut(node).context("not connected")?;
        let version = outlet.version::<R>()?.min(newest);
        let decoded_bytes_max = memory.bytes / requests.len();
        let response = inlet.receive_within::<R>(version, &mut frame_bytes_left, decoded_bytes_max);
        responses.push(response.await?);
    }
    Ok(responses)
}

fn is_retriable(error: &anyhow::Error) -> bool {
    error
        .downcast_ref()
        .is_some_and(ConnectionError::is_retriable)
        || error.is::<OtherCluster>()
        || BrokerError::code_of(error).is_some_and(ErrorCode::is_retriable)
}

/// Groups per-partition entries by topic, as requests need them.
pub fn by_topic<'a, P, T>(
    entries: impl IntoIterator<Item = (&'a String, P)>,
    topic: impl Fn(String, Vec<P>) -> T,
) -> Vec<T> {
    let mut topics: BTreeMap<&String, Vec<P>> = BTreeMap::new();
    for (name, entry) in entries {
        topics.entry(name).or_default().push(entry);
    }
    topics
        .into_iter()
        .map(|(name, entries)| topic(name.clone(), entries))
        .collect()
}
