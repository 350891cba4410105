//! The partition leaders as one thread knows them. Shell.
//!
//! All clients of the thread share one metadata connection and one refresh at a time.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use client::Connection;
use protocol::messages::{MetadataResponse, MetadataResponseBroker};
use runtime::ring::Ring;
use runtime::{clock, tasks};

use super::cluster::{self, ClusterError, TOPICS_PER_REQUEST, Topic};
use super::connector::{Connector, Endpoint};

/// The least time between two refreshes.
const REFRESH_BACKOFF: Duration = Duration::from_millis(50);
/// After this time, the next refresh asks another broker.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(5);
/// How often a client checks whether the refresh that it waits for has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
const UNKNOWN_EPOCH: i32 = -1;

#[derive(Debug, Clone)]
pub(crate) struct Leader {
    pub(crate) endpoint: Endpoint,
    pub(crate) epoch: i32,
}

#[derive(Debug)]
pub(crate) struct Leaders {
    ring: Ring,
    connector: Connector,
    names: Vec<String>,
    /// By topic and partition. A partition without a leader keeps its last one.
    leaders: RefCell<Vec<Vec<Leader>>>,
    /// The known brokers, in the order in which they are asked.
    brokers: RefCell<VecDeque<Endpoint>>,
    connection: RefCell<Option<Connection>>,
    is_refreshing: Cell<bool>,
    /// When the last refresh ended.
    refreshed: Cell<Option<Duration>>,
}

impl Leaders {
    pub(crate) fn new(ring: Ring, connector: Connector, topics: &[Topic]) -> Self {
        let leader = |endpoint: &Endpoint| Leader {
            endpoint: endpoint.clone(),
            epoch: UNKNOWN_EPOCH,
        };
        let of_topic = |topic: &Topic| topic.leaders.iter().map(leader).collect();
        let brokers: BTreeSet<_> = topics.iter().flat_map(|topic| &topic.leaders).collect();
        Self {
            ring,
            connector,
            names: topics.iter().map(|topic| topic.name.clone()).collect(),
            leaders: RefCell::new(topics.iter().map(of_topic).collect()),
            brokers: RefCell::new(brokers.into_iter().cloned().collect()),
            connection: RefCell::new(None),
            is_refreshing: Cell::new(false),
            refreshed: Cell::new(None),
        }
    }

    pub(crate) fn of(&self, topic: usize, partition: i32) -> Leader {
        self.leaders.borrow()[topic][usize::try_from(partition).unwrap_or(0)].clone()
    }

    /// Learns the leader epochs, unless an earlier refresh has.
    pub(crate) async fn refresh_once(&self) {
        if self.refreshed.get().is_none() {
            self.refresh().await;
        }
    }

    /// Refreshes the leaders, or waits for the refresh in progress. If that fails, the leaders stay
    /// as they are, and the caller's own error recurs. The future must not be dropped.
    pub(crate) async fn refresh(&self) {
        let last = self.refreshed.get();
        if self.is_refreshing.replace(true) {
            while self.refreshed.get() == last {
                tasks::sleep(POLL_INTERVAL).await;
            }
            return;
        }
        if let Some(last) = last {
            tasks::sleep_until(last + REFRESH_BACKOFF).await;
        }
        let fetched = tasks::timeout(REFRESH_TIMEOUT, Box::pin(self.fetch())).await;
        self.connection.replace(fetched.ok().and_then(Result::ok));
        self.refreshed.set(Some(clock::monotonic()));
        self.is_refreshing.set(false);
    }

    /// Returns the connection, for the next refresh.
    async fn fetch(&self) -> Result<Connection, ClusterError> {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.connect().await?,
        };
        for (chunk, names) in self.names.chunks(TOPICS_PER_REQUEST).enumerate() {
            let request = cluster::metadata_request(Some(names));
            let response = connection.call(&request).await?;
            self.update(chunk * TOPICS_PER_REQUEST, names, &response);
        }
        Ok(connection)
    }

    /// Connects to the next known broker that is reachable, or else to a bootstrap server.
    async fn connect(&self) -> Result<Connection, ClusterError> {
        let brokers = self.brokers.borrow().clone();
        for broker in brokers {
            self.brokers.borrow_mut().rotate_left(1);
            if let Ok(connection) = self.connector.open(&self.ring, &broker).await {
                return Ok(connection);
            }
        }
        self.connector.open_any(&self.ring).await
    }

    /// Applies the response for the topics `names`, of which the first has the index `first`.
    fn update(&self, first: usize, names: &[String], response: &MetadataResponse) {
        let brokers = response.brokers.iter();
        let endpoints: BTreeMap<i32, Endpoint> = brokers
            .filter_map(|broker| Some((broker.node_id, self.resolve(broker)?)))
            .collect();
        let mut leaders = self.leaders.borrow_mut();
        for topic in &response.topics {
            let is_named = |name: &String| topic.name.as_ref() == Some(name);
            let Some(index) = names.iter().position(is_named) else {
                continue;
            };
            for described in &topic.partitions {
                // A broker that lags behind reports an older epoch.
                if let Ok(partition) = usize::try_from(described.partition_index)
                    && let Some(known) = leaders[first + index].get_mut(partition)
                    && let Some(endpoint) = endpoints.get(&described.leader_id)
                    && described.leader_epoch >= known.epoch
                {
                    known.endpoint.clone_from(endpoint);
                    known.epoch = described.leader_epoch;
                }
            }
        }
    }

    /// Resolves each broker only once, because a name lookup blocks the thread.
    fn resolve(&self, broker: &MetadataResponseBroker) -> Option<Endpoint> {
        let mut brokers = self.brokers.borrow_mut();
        let is_same = |known: &&Endpoint| {
            known.host == broker.host && i32::from(known.address.port()) == broker.port
        };
        if let Some(known) = brokers.iter().find(is_same) {
            return Some(known.clone());
        }
        let endpoint = Endpoint::resolve(&broker.host, broker.port).ok()?;
        brokers.push_back(endpoint.clone());
        Some(endpoint)
    }
}
