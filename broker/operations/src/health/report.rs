//! The health report that people and programs read. Pure.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use metadata::image::{NO_LEADER, PartitionImage};
use serde::Serialize;

use super::evidence::{
    Broker, BrokerState, Condition, Evidence, Throttle, Topic, is_under_replicated,
};
use super::problem::{Problem, Severity, problems};
use super::quorum::Controller;
use super::resources::{BrokerDetails, Disk};

#[derive(Clone, Debug, Serialize)]
pub struct Report {
    pub cluster_id: String,
    /// Whether there is no problem worse than a notice.
    pub is_healthy: bool,
    /// Whether the brokers and partitions may be out of date.
    pub is_stale: bool,
    /// Worst first.
    pub problems: Vec<Problem>,
    pub counts: Counts,
    /// By id, including those that are down.
    pub brokers: Vec<BrokerReport>,
    /// Voters and observers. Empty if the quorum has no leader.
    pub controllers: Vec<Controller>,
    /// The topics that have an unhealthy partition, worst first.
    pub topics: Vec<TopicReport>,
    pub moves: Vec<Move>,
    pub throttles: Vec<Throttle>,
}

/// Numbers of partitions. One that is offline or under its minimum ISR is usually under-replicated too.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Counts {
    pub partitions: usize,
    pub offline: usize,
    pub under_min_isr: usize,
    pub under_replicated: usize,
    pub moving: usize,
}

#[derive(Clone, Debug, Serialize)]
pub struct BrokerReport {
    pub id: i32,
    #[serde(flatten)]
    pub broker: Broker,
    pub leads: usize,
    pub replicas: usize,
    /// That of its fullest log directory.
    pub disk: Option<Disk>,
    /// Whether it rejects writes to a log directory for lack of space.
    pub has_full_disk: bool,
    /// Only Millrace reports its version and I/O driver.
    pub version: Option<String>,
    pub io_driver: Option<String>,
    /// `None` if that is unknown, as without `DescribeConfigs` on the cluster.
    pub is_in_maintenance: Option<bool>,
}

#[derive(Clone, Debug, Serialize)]
pub struct TopicReport {
    pub name: String,
    pub is_internal: bool,
    pub min_isr: Option<usize>,
    /// That of its worst partition.
    pub condition: Condition,
    pub counts: Counts,
    /// The unhealthy partitions, worst first.
    pub partitions: Vec<PartitionReport>,
}

#[derive(Clone, Debug, Serialize)]
pub struct PartitionReport {
    pub index: i32,
    pub condition: Condition,
    pub leader: Option<i32>,
    pub replicas: Vec<i32>,
    pub isr: Vec<i32>,
}

/// A reassignment in progress.
#[derive(Clone, Debug, Serialize)]
pub struct Move {
    pub topic: String,
    pub index: i32,
    pub adding: Vec<i32>,
    pub removing: Vec<i32>,
    pub bytes_left: Option<u64>,
}

impl Report {
    pub fn new(evidence: &Evidence) -> Self {
        let mut counts = Counts::default();
        let mut topics = Vec::new();
        for topic in &evidence.topics {
            let report = TopicReport::new(topic, evidence);
            counts.add(report.counts);
            if report.condition != Condition::Healthy {
                topics.push(report);
            }
        }
        for (_, found) in evidence.unavailable_partitions() {
            counts.offline = counts.offline.saturating_add(found.count);
        }
        topics.sort_by_key(|topic| {
            (
                topic.condition,
                topic.is_internal,
                Reverse(topic.partitions.len()),
            )
        });
        let quorum = evidence.quorum.as_ref();
        let mut report = Self {
            cluster_id: evidence.cluster_id.clone(),
            is_healthy: false,
            is_stale: !evidence.is_current,
            problems: Vec::new(),
            counts,
            brokers: brokers(evidence),
            controllers: quorum
                .map(|quorum| quorum.controllers.clone())
                .unwrap_or_default(),
            topics,
            moves: moves(evidence),
            throttles: evidence.throttles.clone(),
        };
        report.problems = problems(&report, evidence);
        report.is_healthy =
            (report.problems.iter()).all(|problem| problem.severity == Severity::Notice);
        report
    }
}

impl Counts {
    fn add(&mut self, other: Self) {
        self.partitions += other.partitions;
        self.offline += other.offline;
        self.under_min_isr += other.under_min_isr;
        self.under_replicated += other.under_replicated;
        self.moving += other.moving;
    }
}

impl TopicReport {
    fn new(topic: &Topic, evidence: &Evidence) -> Self {
        let is_up = |id| evidence.state_of(id).is_up();
        let mut counts = Counts::default();
        let mut partitions = Vec::new();
        for (index, partition) in topic.partitions() {
            let is_up =
                |id| is_up(id) && (id == partition.leader || topic.accepts_writes(index, id));
            let condition = Condition::of(partition, topic.min_isr.unwrap_or(1), is_up);
            counts.add(Counts {
                partitions: 1,
                offline: usize::from(condition == Condition::Offline),
                under_min_isr: usize::from(condition == Condition::UnderMinIsr),
                under_replicated: usize::from(is_under_replicated(partition, is_up)),
                moving: usize::from(partition.is_reassigning()),
            });
            if condition != Condition::Healthy {
                partitions.push(PartitionReport {
                    index,
                    condition,
                    leader: Some(partition.leader).filter(|leader| *leader != NO_LEADER),
                    replicas: partition.replicas.clone(),
                    isr: partition.isr.clone(),
                });
            }
        }
        partitions.sort_by_key(|partition| partition.condition);
        Self {
            name: topic.image.name.to_string(),
            is_internal: topic.image.internal,
            min_isr: topic.min_isr,
            condition: partitions
                .first()
                .map_or(Condition::Healthy, |worst| worst.condition),
            counts,
            partitions,
        }
    }
}

fn brokers(evidence: &Evidence) -> Vec<BrokerReport> {
    let missing = Broker {
        address: None,
        rack: None,
        state: BrokerState::Missing,
        error: None,
    };
    let without_replicas = |id: i32| {
        let details = evidence.details.get(&id);
        let status = details.and_then(|details| details.status.as_ref());
        BrokerReport {
            id,
            broker: evidence.brokers.get(&id).unwrap_or(&missing).clone(),
            leads: 0,
            replicas: 0,
            disk: details.and_then(|details| details.fullest_disk().cloned()),
            has_full_disk: details.is_some_and(BrokerDetails::has_full_disk),
            version: status.map(|status| status.version.clone()),
            io_driver: status.map(|status| status.io_driver.clone()),
            is_in_maintenance: (evidence.in_maintenance.as_ref()).map(|ids| ids.contains(&id)),
        }
    };
    let ids = evidence.brokers.keys();
    let mut brokers: BTreeMap<_, _> = ids.map(|id| (*id, without_replicas(*id))).collect();
    for partition in evidence
        .topics
        .iter()
        .flat_map(|topic| &topic.image.partitions)
    {
        for &id in &partition.replicas {
            let broker = brokers.entry(id).or_insert_with(|| without_replicas(id));
            broker.replicas += 1;
            broker.leads += usize::from(partition.leader == id);
        }
    }
    brokers.into_values().collect()
}

fn moves(evidence: &Evidence) -> Vec<Move> {
    let to_move = |topic: &Topic, index: i32, partition: &PartitionImage| {
        let name = topic.image.name.to_string();
        Move {
            bytes_left: evidence.bytes_left.get(&(name.clone(), index)).copied(),
            topic: name,
            index,
            adding: partition.adding_replicas.clone(),
            removing: partition.removing_replicas.clone(),
        }
    };
    let mut moves = Vec::new();
    for topic in &evidence.topics {
        let moving = topic
            .partitions()
            .filter(|(_, partition)| partition.is_reassigning());
        moves.extend(moving.map(|(index, partition)| to_move(topic, index, partition)));
    }
    moves
}
