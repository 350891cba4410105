//! The state of a cluster as its brokers describe it: nodes, quorum and replica assignments. Pure.

use std::collections::{BTreeMap, BTreeSet};

use admin::cluster::TopicPartition;
use config::listeners::HostPort;
use protocol::messages::describe_quorum_response::PartitionData;
use protocol::messages::{
    DescribeClusterResponse, ListPartitionReassignmentsResponse, MetadataResponse,
};
use protocol::types::Uuid;

/// A replica that has not fetched for this long is not following. A voter fetches at least twice
/// per second.
const FETCH_AGE_MAX_MS: i64 = 10_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broker {
    pub address: String,
    pub rack: Option<String>,
    pub is_fenced: bool,
}

/// A voter or observer of the metadata log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Controller {
    pub id: i32,
    pub directory_id: Uuid,
    pub is_voter: bool,
    pub last_fetch_age_ms: Option<i64>,
}

impl Controller {
    pub fn is_fetching(&self) -> bool {
        self.last_fetch_age_ms
            .is_some_and(|silent| silent <= FETCH_AGE_MAX_MS)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quorum {
    pub leader: i32,
    pub controllers: Vec<Controller>,
}

impl Quorum {
    pub(crate) fn new(described: &PartitionData) -> Self {
        let voters = described
            .current_voters
            .iter()
            .map(|replica| (true, replica));
        let observers = described.observers.iter().map(|replica| (false, replica));
        let leader = voters
            .clone()
            .find(|(_, replica)| replica.replica_id == described.leader_id);
        let now = leader.map_or(0, |(_, replica)| replica.last_fetch_timestamp);
        let controllers = voters.chain(observers);
        let controllers = controllers.map(|(is_voter, replica)| Controller {
            id: replica.replica_id,
            directory_id: replica.replica_directory_id,
            is_voter,
            last_fetch_age_ms: (replica.last_fetch_timestamp >= 0)
                .then(|| now - replica.last_fetch_timestamp),
        });
        // An observer that stopped fetching is either gone or the old identity of a node that lost
        // its disk.
        let controllers =
            controllers.filter(|controller| controller.is_voter || controller.is_fetching());
        Self {
            leader: described.leader_id,
            controllers: controllers.collect(),
        }
    }

    pub fn voter(&self, id: i32) -> Option<&Controller> {
        let mut voters = self
            .controllers
            .iter()
            .filter(|controller| controller.is_voter);
        voters.find(|voter| voter.id == id)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Partition {
    pub topic: String,
    pub index: i32,
    pub leader: Option<i32>,
    pub replicas: Vec<i32>,
    pub isr: Vec<i32>,
    /// The replicas that cannot lead. One on a full disk is among them, although it may be in the ISR.
    pub offline: Vec<i32>,
    /// The replicas that a reassignment is adding; `removing` has those that it is removing.
    pub adding: Vec<i32>,
    pub removing: Vec<i32>,
}

impl Partition {
    pub fn name(&self) -> String {
        format!("{}-{}", self.topic, self.index)
    }

    pub fn id(&self) -> TopicPartition {
        (self.topic.clone(), self.index)
    }

    /// The replicas that the partition has once its reassignment, if any, is complete.
    pub fn target_replicas(&self) -> impl Iterator<Item = i32> {
        let replicas = self.replicas.iter().copied();
        replicas.filter(|id| !self.removing.contains(id))
    }

    /// Whether the controller would move leadership to this replica, if its broker is not in maintenance.
    pub fn can_take_over(&self, broker: i32) -> bool {
        self.isr.contains(&broker) && !self.offline.contains(&broker)
    }

    pub fn is_reassigning(&self) -> bool {
        !self.adding.is_empty() || !self.removing.is_empty()
    }

    /// Whether a replica is outside the ISR, ignoring those that a reassignment is adding.
    pub fn is_under_replicated(&self) -> bool {
        let mut settled = self.replicas.iter().filter(|id| !self.adding.contains(id));
        settled.any(|id| !self.isr.contains(id))
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterState {
    pub cluster_id: String,
    pub brokers: BTreeMap<i32, Broker>,
    /// `None` if the quorum has no leader.
    pub quorum: Option<Quorum>,
    pub partitions: Vec<Partition>,
}

impl ClusterState {
    pub(crate) fn new(
        cluster: &DescribeClusterResponse,
        metadata: &MetadataResponse,
        moving: &ListPartitionReassignmentsResponse,
    ) -> Self {
        let brokers = cluster.brokers.iter().map(|broker| {
            let port = u16::try_from(broker.port).unwrap_or(0);
            let described = Broker {
                address: HostPort(&broker.host, port).to_string(),
                rack: broker.rack.clone(),
                is_fenced: broker.is_fenced,
            };
            (broker.broker_id, described)
        });
        let mut reassigned = BTreeMap::new();
        for topic in &moving.topics {
            for partition in &topic.partitions {
                reassigned.insert((topic.name.as_str(), partition.partition_index), partition);
            }
        }
        let mut partitions = Vec::new();
        for topic in &metadata.topics {
            let name = topic.name.as_deref().unwrap_or_default();
            for partition in &topic.partitions {
                let index = partition.partition_index;
                let moving = reassigned.get(&(name, index));
                partitions.push(Partition {
                    topic: name.to_owned(),
                    index,
                    leader: Some(partition.leader_id).filter(|leader| *leader >= 0),
                    // The controller lists the reassignments, and a broker's metadata may be older.
                    replicas: moving
                        .map_or(&partition.replica_nodes, |reassignment| {
                            &reassignment.replicas
                        })
                        .clone(),
                    isr: partition.isr_nodes.clone(),
                    offline: partition.offline_replicas.clone(),
                    adding: moving
                        .map(|reassignment| reassignment.adding_replicas.clone())
                        .unwrap_or_default(),
                    removing: moving
                        .map(|reassignment| reassignment.removing_replicas.clone())
                        .unwrap_or_default(),
                });
            }
        }
        partitions.sort_by(|one, other| (&one.topic, one.index).cmp(&(&other.topic, other.index)));
        Self {
            cluster_id: cluster.cluster_id.clone(),
            brokers: brokers.collect(),
            quorum: None,
            partitions,
        }
    }

    /// Whether a broker is registered and unfenced. Before Kafka 4.0, fenced brokers are not listed.
    pub fn is_available(&self, id: i32) -> bool {
        self.brokers
            .get(&id)
            .is_some_and(|broker| !broker.is_fenced)
    }

    pub fn available_brokers(&self) -> impl Iterator<Item = i32> {
        self.brokers
            .keys()
            .copied()
            .filter(|id| self.is_available(*id))
    }

    /// The brokers that have replicas and are not available.
    pub fn unavailable_brokers(&self) -> BTreeSet<i32> {
        let replicas = self
            .partitions
            .iter()
            .flat_map(|partition| &partition.replicas);
        replicas
            .copied()
            .filter(|id| !self.is_available(*id))
            .collect()
    }

    pub fn rack_of(&self, id: i32) -> Option<&str> {
        self.brokers.get(&id)?.rack.as_deref()
    }

    /// The topic names, in order.
    pub fn topics(&self) -> impl Iterator<Item = &str> {
        let topics = self
            .partitions
            .chunk_by(|one, other| one.topic == other.topic);
        topics.map(|partitions| partitions[0].topic.as_str())
    }
}

/// For tests, also those of the command line.
impl ClusterState {
    /// Brokers with ids from 1 in these racks, and a topic `t` whose partitions have these replicas.
    pub fn example(racks: &[Option<&str>], replicas: &[&[i32]]) -> Self {
        let broker = |rack: &Option<&str>| Broker {
            address: String::new(),
            rack: rack.map(str::to_owned),
            is_fenced: false,
        };
        let partition = |(index, replicas): (i32, &&[i32])| Partition {
            topic: String::from("t"),
            index,
            leader: replicas.first().copied(),
            replicas: replicas.to_vec(),
            isr: replicas.to_vec(),
            ..Partition::default()
        };
        Self {
            brokers: (1..).zip(racks.iter().map(broker)).collect(),
            partitions: (0..).zip(replicas).map(partition).collect(),
            ..Self::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::messages::describe_quorum_response::ReplicaState;

    use super::*;

    fn replica(replica_id: i32, log_end_offset: i64, last_fetch_timestamp: i64) -> ReplicaState {
        ReplicaState {
            replica_id,
            log_end_offset,
            last_fetch_timestamp,
            ..Default::default()
        }
    }

    #[test]
    fn a_silent_voter_is_listed_and_a_silent_observer_is_not() {
        let described = PartitionData {
            leader_id: 1,
            current_voters: vec![
                replica(1, 100, 50_000),
                replica(2, 90, 49_900),
                replica(3, 10, 9_000),
            ],
            observers: vec![replica(4, 100, 50_000), replica(5, 90, 20_000)],
            ..Default::default()
        };
        let quorum = Quorum::new(&described);
        let seen = |controller: &Controller| {
            (controller.id, controller.is_voter, controller.is_fetching())
        };
        let seen: Vec<_> = quorum.controllers.iter().map(seen).collect();
        let expected = [
            (1, true, true),
            (2, true, true),
            (3, true, false),
            (4, false, true),
        ];
        assert_eq!(seen, expected);
        assert!(quorum.voter(4).is_none());
    }

    #[test]
    fn an_adding_replica_is_not_under_replication() {
        let mut partition = Partition {
            replicas: vec![1, 2, 3],
            isr: vec![2, 3],
            ..Partition::default()
        };
        assert!(partition.is_under_replicated() && !partition.is_reassigning());
        partition.adding = vec![1];
        assert!(!partition.is_under_replicated() && partition.is_reassigning());
    }
}
