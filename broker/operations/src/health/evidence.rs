//! What is known about a cluster at one moment, and the condition of a partition. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use admin::broker_status::UnavailablePartitions;
use admin::cluster::TopicPartition;
use metadata::image::{NO_LEADER, PartitionImage, TopicImage};
use serde::Serialize;

use super::quorum::Quorum;
use super::resources::BrokerDetails;

#[derive(Clone, Debug, Default)]
pub struct Evidence {
    pub cluster_id: String,
    pub brokers: BTreeMap<i32, Broker>,
    /// `None` if no controller leads a majority of the voters.
    pub quorum: Option<Quorum>,
    /// Whether `brokers` and `topics` include every change that was committed when the check began.
    pub is_current: bool,
    /// In the order of their names.
    pub topics: Vec<Topic>,
    /// What each reassignment has yet to copy, where that is known.
    pub bytes_left: BTreeMap<TopicPartition, u64>,
    pub throttles: Vec<Throttle>,
    /// Of the brokers that have reported them. A safety check has only those with an offline replica in an ISR.
    pub details: BTreeMap<i32, BrokerDetails>,
    /// The brokers in maintenance, if they are known.
    pub in_maintenance: Option<Vec<i32>>,
    /// The brokers at whose advertised address another node responds.
    pub misaddressed: BTreeSet<i32>,
    /// A broker that could not reach the active controller, although another one could.
    pub cut_off: Option<i32>,
    /// Whether the cluster was reached at an address that is not a loopback address.
    pub is_bootstrap_remote: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Broker {
    pub address: Option<String>,
    pub rack: Option<String>,
    pub state: BrokerState,
    /// Why it is unreachable.
    pub error: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum BrokerState {
    Serving,
    /// It responds, but has not fetched the latest metadata.
    Stale,
    /// It is in controlled shutdown. Only a node's own metadata shows this.
    Stopping,
    /// It does not respond, and the controller has not fenced it yet.
    Unreachable,
    Fenced,
    /// It has replicas and is not listed: it is unregistered, or fenced in a cluster older than Kafka 4.0.
    Missing,
}

impl BrokerState {
    pub fn name(self) -> &'static str {
        match self {
            Self::Serving => "serving",
            Self::Stale => "stale",
            Self::Stopping => "stopping",
            Self::Unreachable => "unreachable",
            Self::Fenced => "fenced",
            Self::Missing => "missing",
        }
    }

    pub fn is_up(self) -> bool {
        matches!(self, Self::Serving | Self::Stale | Self::Stopping)
    }
}

#[derive(Clone, Debug)]
pub struct Topic {
    pub image: Arc<TopicImage>,
    /// `min.insync.replicas`; `None` if the topic's configs could not be read.
    pub min_isr: Option<usize>,
    /// Whether the reason is that the principal may not describe them.
    pub are_configs_denied: bool,
    /// For each partition, the replicas that `Metadata` lists as offline. One that is corrupt or on standby may still be in the ISR.
    pub offline_replicas: Vec<Vec<i32>>,
    /// The partition index and broker of each offline replica that accepts writes, but has corrupt records.
    pub corrupt_replicas: BTreeSet<(i32, i32)>,
}

impl Topic {
    pub(super) fn offline_replicas_of(&self, index: i32) -> &[i32] {
        let found = usize::try_from(index)
            .ok()
            .and_then(|index| self.offline_replicas.get(index));
        found.map_or(&[], Vec::as_slice)
    }

    pub(super) fn is_corrupt(&self, index: i32, broker: i32) -> bool {
        self.corrupt_replicas.contains(&(index, broker))
    }

    /// A follower on standby does not count, because its disk may be full, and it may leave the ISR at any time.
    pub(super) fn accepts_writes(&self, index: i32, broker: i32) -> bool {
        !self.offline_replicas_of(index).contains(&broker) || self.is_corrupt(index, broker)
    }

    /// Each partition with its index.
    pub(super) fn partitions(&self) -> impl Iterator<Item = (i32, &PartitionImage)> {
        (0..).zip(&self.image.partitions)
    }
}

/// A dynamic config that throttles replication.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Throttle {
    /// `broker` or `topic`.
    pub resource_type: &'static str,
    pub resource: String,
    pub config: String,
    pub value: String,
}

/// The condition of a partition, worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Condition {
    /// It has no leader, or its leader is down.
    Offline,
    /// Writes with `acks=all` fail.
    UnderMinIsr,
    UnderReplicated,
    Healthy,
}

impl Condition {
    /// A replica whose broker is down does not count as in sync, even while the ISR lists it.
    pub fn of(partition: &PartitionImage, min_isr: usize, is_up: impl Fn(i32) -> bool) -> Self {
        let in_sync = partition.isr.iter().filter(|id| is_up(**id)).count();
        if partition.leader == NO_LEADER || !is_up(partition.leader) {
            Self::Offline
        } else if in_sync < effective_min_isr(partition, min_isr) {
            Self::UnderMinIsr
        } else if is_under_replicated(partition, is_up) {
            Self::UnderReplicated
        } else {
            Self::Healthy
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Offline => "offline",
            Self::UnderMinIsr => "under_min_isr",
            Self::UnderReplicated => "under_replicated",
            Self::Healthy => "healthy",
        }
    }
}

/// As in Kafka, a partition never needs more in-sync replicas than it has replicas.
pub fn effective_min_isr(partition: &PartitionImage, min_isr: usize) -> usize {
    min_isr.min(partition.replicas.len()).max(1)
}

/// Whether a replica is out of sync, other than those that a reassignment is adding.
pub fn is_under_replicated(partition: &PartitionImage, is_up: impl Fn(i32) -> bool) -> bool {
    let replicas = partition.replicas.iter();
    replicas
        .filter(|id| !partition.adding_replicas.contains(id))
        .any(|id| !partition.isr.contains(id) || !is_up(*id))
}

impl Evidence {
    pub(super) fn state_of(&self, id: i32) -> BrokerState {
        let broker = self.brokers.get(&id);
        broker.map_or(BrokerState::Missing, |broker| broker.state)
    }

    /// The partitions that their leaders cannot serve, each with the leader. Those that wait for a follower which is down
    /// or saturated are left out, because that follower has a problem of its own.
    pub(super) fn unavailable_partitions(
        &self,
    ) -> impl Iterator<Item = (i32, &UnavailablePartitions)> {
        let is_explained = |follower: i32| {
            let details = self.details.get(&follower);
            !self.state_of(follower).is_up() || details.is_some_and(BrokerDetails::is_saturated)
        };
        let all = self.details.iter().flat_map(|(leader, details)| {
            let statuses = details.status.iter();
            let reported = statuses.flat_map(|status| &status.health.unavailable_partitions);
            reported.map(|found| (*leader, found))
        });
        all.filter(move |(_, found)| !found.follower.is_some_and(is_explained))
    }

    /// The ids of all brokers, including missing ones, and of all controllers.
    pub fn node_ids(&self) -> BTreeSet<i32> {
        let partitions = self.topics.iter().flat_map(|topic| &topic.image.partitions);
        let replicas = partitions.flat_map(|partition| &partition.replicas);
        let controllers = self.quorum.iter().flat_map(|quorum| &quorum.controllers);
        let brokers = self.brokers.keys().chain(replicas).copied();
        brokers
            .chain(controllers.map(|controller| controller.id))
            .collect()
    }

    /// Marks the serving brokers that did not fetch the metadata during the quorum check.
    pub fn mark_stale_brokers(&mut self) {
        let Some(quorum) = &self.quorum else { return };
        for (id, broker) in &mut self.brokers {
            if broker.state == BrokerState::Serving && !quorum.is_caught_up(*id) {
                broker.state = BrokerState::Stale;
            }
        }
    }
}
