//! A cluster as a client asks it: a connection to each broker, made when it is needed. The other files add the requests of
//! one subject each. Shell.

pub(crate) mod acls;
pub(crate) mod assignment;
pub mod configs;
pub mod groups;
pub mod limits;
pub mod offsets;
pub(crate) mod refused;
mod topics;

use std::collections::BTreeMap;
use std::mem;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::rc::Rc;
use std::str::FromStr;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};
use client::{Connection, ConnectionError, Security};
use protocol::api_key::ApiKey;
use protocol::codec::Request;
use protocol::error_code::ErrorCode;
use protocol::messages::metadata_response::{MetadataResponseBroker, MetadataResponseTopic};
use runtime::ring::{Fallback, Ring, RingOptions};
use runtime::{clock, tasks};

use crate::cluster::limits::MemoryLimit;
use crate::cluster::refused::Refused;
use crate::target::Properties;
use crate::text::number;

/// In the place of a broker's id: whichever answers.
pub(crate) const ANY: i32 = -1;
/// What a broker is given for a change; less than a connection waits for the answer.
pub(crate) const TIMEOUT_MS: i32 = 25_000;
const RETRY_PAUSE: Duration = Duration::from_millis(50);
const TIMED_OUT: &str = "the call timed out; use the command line";

/// A topic and one of its partitions.
pub type Place = (String, i32);

/// The way to a cluster.
#[derive(Debug, Clone)]
pub struct Route {
    pub servers: Vec<(String, u16)>,
    pub security: Security,
    pub client_id: String,
    /// The addresses at which the first server may listen, if known. From within a container its advertised address may lead nowhere.
    pub shortcut: Vec<SocketAddr>,
}

#[derive(Debug)]
pub struct Cluster {
    ring: Ring,
    route: Route,
    pub(crate) patience: Duration,
    pub memory: MemoryLimit,
    /// On the monotonic clock. Every request fails from then on. Commands have none.
    pub deadline: Option<Duration>,
    pub(crate) properties: Properties,
    connections: BTreeMap<i32, Connection>,
    brokers: BTreeMap<i32, MetadataResponseBroker>,
    topics: BTreeMap<String, Rc<MetadataResponseTopic>>,
    coordinators: BTreeMap<String, i32>,
}

impl Cluster {
    /// `patience`: for how long what may pass is tried again.
    pub fn new(route: Route, patience: Duration) -> Result<Self> {
        // an io_uring would take longer to make and to end than most commands
        let ring = Ring::new(&RingOptions {
            fallback: Fallback::EPOLL,
            ..RingOptions::default()
        })?;
        Ok(Self {
            ring,
            route,
            patience,
            memory: MemoryLimit::COMMAND,
            deadline: None,
            properties: Properties::new(),
            connections: BTreeMap::new(),
            brokers: BTreeMap::new(),
            topics: BTreeMap::new(),
            coordinators: BTreeMap::new(),
        })
    }

    pub(crate) fn property(&self, name: &str) -> Option<&str> {
        self.properties.get(name).map(|it| it.trim())
    }

    pub(crate) fn number<T: FromStr>(&self, name: &str, default: T) -> Result<T> {
        self.property(name)
            .map_or(Ok(default), number)
            .context(name.to_owned())
    }

    /// An option of a command stands for a property.
    pub(crate) fn set_property(&mut self, name: &str, value: Option<&str>) {
        self.properties
            .extend(value.map(|it| (name.to_owned(), it.to_owned())));
    }

    pub(crate) fn ask<R: Request>(&mut self, mut node: i32, request: &R) -> Result<R::Response> {
        // with ZooKeeper a broker hands nothing on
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
        self.ask_all(&[(node, request.clone())])?
            .pop()
            .context("no answer")
    }

    /// Sends all before it waits for the first answer.
    pub(crate) fn ask_all<R: Request>(
        &mut self,
        requests: &[(i32, R)],
    ) -> Result<Vec<R::Response>> {
        let (ring, deadline) = (self.ring.clone(), self.deadline);
        for (node, _) in requests {
            run_until(&ring, deadline, self.connection(*node)?.renew_login())??;
        }
        // after a failure none is kept: answers are still under way on them
        let mut connections = mem::take(&mut self.connections);
        let exchanging = exchange(&mut connections, requests, self.memory);
        let answers = run_until(&ring, deadline, exchanging)??;
        self.connections = connections;
        Ok(answers)
    }

    pub(crate) fn speaks<R: Request>(&mut self, node: i32) -> Result<bool> {
        Ok(self.connection(node)?.versions().newest::<R>().is_some())
    }

    /// Does it again, with leaders and coordinators looked up anew, while it fails for what may pass.
    pub(crate) fn retrying<T>(
        &mut self,
        mut attempt: impl FnMut(&mut Self) -> Result<T>,
    ) -> Result<T> {
        let deadline = clock::monotonic() + self.patience;
        loop {
            match attempt(self) {
                Err(error) if may_pass(&error) && clock::monotonic() < deadline => {
                    self.topics.clear();
                    self.coordinators.clear();
                    self.pause(RETRY_PAUSE);
                }
                done => return done,
            }
        }
    }

    pub(crate) fn pause(&self, time: Duration) {
        tasks::block_on(&self.ring, tasks::sleep_until(clock::monotonic() + time));
    }

    /// Connects and logs in, unless that is done.
    pub fn log_in(&mut self) -> Result<()> {
        self.connection(ANY).map(drop)
    }

    fn connection(&mut self, node: i32) -> Result<&mut Connection> {
        let connection = match self.connections.remove(&node) {
            Some(connection) => connection,
            None if node == ANY => self.retrying(|it| it.connect(&it.route.servers))?,
            None => {
                let address = self.address_of(node)?;
                self.connect(&[address])?
            }
        };
        Ok(self.connections.entry(node).or_insert(connection))
    }

    pub(crate) fn address_of(&mut self, node: i32) -> Result<(String, u16)> {
        if !self.brokers.contains_key(&node) {
            self.brokers()?;
        }
        let broker = self
            .brokers
            .get(&node)
            .with_context(|| format!("broker {node} is not in service"))?;
        Ok((broker.host.clone(), broker.port.try_into()?))
    }

    fn connect(&self, servers: &[(String, u16)]) -> Result<Connection> {
        let (route, mut failure) = (&self.route, anyhow!("no broker is named"));
        for server in servers {
            let addresses = if !route.shortcut.is_empty() && route.servers.first() == Some(server) {
                Ok(route.shortcut.clone().into_iter())
            } else {
                server.to_socket_addrs()
            };
            let addresses =
                addresses.inspect_err(|error| failure = anyhow!("{}: {error}", server.0));
            for address in addresses.unwrap_or_default() {
                let opening = Connection::open_secured(
                    self.ring.clone(),
                    (&server.0, address),
                    &route.client_id,
                    &route.security,
                );
                match run_until(&self.ring, self.deadline, opening)? {
                    Err(error) if error.may_pass() => failure = error.into(),
                    opened => return Ok(opened?),
                }
            }
        }
        Err(failure)
    }
}

fn run_until<F: Future>(ring: &Ring, deadline: Option<Duration>, future: F) -> Result<F::Output> {
    let Some(deadline) = deadline else {
        return Ok(tasks::block_on(ring, future));
    };
    ensure!(clock::monotonic() < deadline, TIMED_OUT);
    tasks::block_on(ring, tasks::until(deadline, Box::pin(future))).map_err(|_| anyhow!(TIMED_OUT))
}

async fn exchange<R: Request>(
    connections: &mut BTreeMap<i32, Connection>,
    requests: &[(i32, R)],
    memory: MemoryLimit,
) -> Result<Vec<R::Response>> {
    // the last versions that name topics, and one group
    const NEWEST: [(ApiKey, i16); 6] = [
        (ApiKey::Produce, 12),
        (ApiKey::Fetch, 12),
        (ApiKey::OffsetFetch, 7),
        (ApiKey::OffsetCommit, 9),
        (ApiKey::FindCoordinator, 3),
        (ApiKey::DeleteTopics, 5),
    ];
    let newest = NEWEST
        .iter()
        .find(|it| it.0 == R::KEY)
        .map_or(i16::MAX, |it| it.1);
    for (node, request) in requests {
        let outlet = &mut connections.get_mut(node).context("not connected")?.outlet;
        outlet
            .send(request, outlet.version::<R>()?.min(newest))
            .await?;
    }
    let mut answers = Vec::new();
    let mut frame_bytes_left = memory.bytes;
    for (node, _) in requests {
        let Connection { outlet, inlet, .. } =
            connections.get_mut(node).context("not connected")?;
        let version = outlet.version::<R>()?.min(newest);
        let decoded_bytes_max = memory.bytes / requests.len();
        let response = inlet.receive_within::<R>(version, &mut frame_bytes_left, decoded_bytes_max);
        answers.push(response.await?);
    }
    Ok(answers)
}

fn may_pass(error: &anyhow::Error) -> bool {
    error.downcast_ref().is_some_and(ConnectionError::may_pass)
        || Refused::code_of(error).is_some_and(ErrorCode::is_retriable)
}

/// Entries of partitions, put together as a request has them.
pub(crate) fn by_topic<'a, P, T>(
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
