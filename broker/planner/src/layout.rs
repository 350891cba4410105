//! The assignment while it is being planned, with its counts and the rules for a single move. Pure.
//!
//! Brokers, racks, topics and partitions are named by their indexes.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::ops::Range;

use crate::{Broker, Disk, Move, Partition, Status};

/// What is counted and moved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Replica,
    /// The first replica of a partition.
    Leader,
}

/// The partitions over which the counts are taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    Topic(usize),
    Cluster,
}

#[derive(Clone, Copy, Debug, Default)]
struct Counts {
    replicas: usize,
    leaders: usize,
}

impl Counts {
    fn of(self, role: Role) -> usize {
        match role {
            Role::Replica => self.replicas,
            Role::Leader => self.leaders,
        }
    }
}

#[derive(Debug)]
pub(crate) struct PlannedBroker {
    pub(crate) id: i32,
    pub(crate) rack: Option<usize>,
    pub(crate) status: Status,
    disk: Option<Disk>,
    /// The bytes that the plan copies to it, and those that the plan frees.
    incoming: u128,
    outgoing: u128,
    counts: Counts,
}

#[derive(Debug)]
pub(crate) struct PlannedTopic {
    /// The caller's name for it.
    pub(crate) key: usize,
    pub(crate) partitions: Range<usize>,
    counts: BTreeMap<usize, Counts>,
}

#[derive(Debug)]
pub(crate) struct PlannedPartition {
    pub(crate) topic: usize,
    pub(crate) bytes: u64,
    pub(crate) is_fixed: bool,
    pub(crate) lagging: Vec<usize>,
    /// The replicas before the plan.
    pub(crate) original: Vec<usize>,
    pub(crate) replicas: Vec<usize>,
}

#[derive(Debug)]
pub(crate) struct Layout {
    /// In the order of their ids.
    pub(crate) brokers: Vec<PlannedBroker>,
    pub(crate) topics: Vec<PlannedTopic>,
    pub(crate) partitions: Vec<PlannedPartition>,
    changed_topics: BTreeSet<usize>,
}

impl Layout {
    /// All topics begin as changed.
    pub(crate) fn new(brokers: &[Broker], partitions: &[Partition]) -> Self {
        let mut layout = Self {
            brokers: planned_brokers(brokers, partitions),
            topics: Vec::new(),
            partitions: Vec::with_capacity(partitions.len()),
            changed_topics: BTreeSet::new(),
        };
        for of_topic in partitions.chunk_by(|one, other| one.topic == other.topic) {
            let topic = layout.topics.len();
            let first = layout.partitions.len();
            layout.topics.push(PlannedTopic {
                key: of_topic[0].topic,
                partitions: first..first + of_topic.len(),
                counts: BTreeMap::new(),
            });
            for partition in of_topic {
                let replicas = layout.indexes_of(&partition.replicas);
                let lagging = layout.indexes_of(&partition.lagging);
                layout.partitions.push(PlannedPartition {
                    topic,
                    bytes: partition.bytes,
                    is_fixed: partition.is_fixed || replicas.is_empty(),
                    lagging,
                    original: replicas.clone(),
                    replicas,
                });
                layout.count_in(layout.partitions.len() - 1);
            }
        }
        layout.mark_all_topics_changed();
        layout
    }

    pub(crate) fn indexes_of(&self, ids: &[i32]) -> Vec<usize> {
        let index_of = |id: &i32| self.brokers.binary_search_by_key(id, |broker| broker.id);
        ids.iter().filter_map(|id| index_of(id).ok()).collect()
    }

    pub(crate) fn moves(&self) -> Vec<Move> {
        let partitions = self.partitions.iter().enumerate();
        let changed = partitions.filter(|(_, planned)| planned.replicas != planned.original);
        let id_of = |broker: &usize| self.brokers[*broker].id;
        changed
            .map(|(partition, planned)| Move {
                partition,
                replicas: planned.replicas.iter().map(id_of).collect(),
            })
            .collect()
    }

    // Counts

    pub(crate) fn partitions_in(&self, scope: Scope) -> Range<usize> {
        match scope {
            Scope::Topic(topic) => self.topics[topic].partitions.clone(),
            Scope::Cluster => 0..self.partitions.len(),
        }
    }

    pub(crate) fn count(&self, role: Role, scope: Scope, broker: usize) -> usize {
        match scope {
            Scope::Topic(topic) => {
                let counts = self.topics[topic].counts.get(&broker);
                counts.map_or(0, |counts| counts.of(role))
            }
            Scope::Cluster => self.brokers[broker].counts.of(role),
        }
    }

    /// The count of every broker, or `None` if no broker has two more than one that could take over from it.
    pub(crate) fn uneven_counts(&self, role: Role, scope: Scope) -> Option<Vec<usize>> {
        if let Scope::Topic(topic) = scope {
            // Spares small topics the visit of every broker.
            let mut of_topic = self.topics[topic].counts.values();
            if of_topic.all(|counts| counts.of(role) < 2) {
                return None;
            }
        }
        let brokers = 0..self.brokers.len();
        let counts: Vec<usize> = brokers
            .map(|broker| self.count(role, scope, broker))
            .collect();
        let most = self.sources().map(|broker| counts[broker]).max()?;
        let fewest = self.targets(role).map(|broker| counts[broker]).min()?;
        (most >= fewest + 2).then_some(counts)
    }

    pub(crate) fn take_changed_topics(&mut self) -> BTreeSet<usize> {
        mem::take(&mut self.changed_topics)
    }

    pub(crate) fn has_changed_topics(&self) -> bool {
        !self.changed_topics.is_empty()
    }

    pub(crate) fn mark_all_topics_changed(&mut self) {
        self.changed_topics = (0..self.topics.len()).collect();
    }

    // Rules

    /// The brokers from which balancing may take something.
    pub(crate) fn sources(&self) -> impl Iterator<Item = usize> {
        (0..self.brokers.len()).filter(|broker| self.is_available(*broker))
    }

    /// The brokers that may get more of a role.
    pub(crate) fn targets(&self, role: Role) -> impl Iterator<Item = usize> {
        self.sources().filter(move |broker| {
            role == Role::Leader || self.brokers[*broker].status == Status::Open
        })
    }

    pub(crate) fn is_available(&self, broker: usize) -> bool {
        self.brokers[broker].status != Status::Unavailable
    }

    /// How many of `replicas`, apart from `ignored`, may share a rack with `broker`.
    pub(crate) fn rack_mates(
        &self,
        broker: usize,
        replicas: &[usize],
        ignored: Option<usize>,
    ) -> usize {
        let rack = self.brokers[broker].rack;
        let may_share = |other: usize| {
            let other_rack = self.brokers[other].rack;
            rack.is_none() || other_rack.is_none() || rack == other_rack
        };
        let others = replicas.iter().copied();
        others
            .filter(|other| Some(*other) != ignored && may_share(*other))
            .count()
    }

    /// Whether a partition is spread over racks at least as well if `to` replaces `from`.
    pub(crate) fn keeps_racks(&self, partition: usize, from: usize, to: usize) -> bool {
        let replicas = &self.partitions[partition].replicas;
        self.rack_mates(to, replicas, Some(from)) <= self.rack_mates(from, replicas, Some(from))
    }

    /// Whether the broker's disk stays within its limit with a replica of the partition.
    pub(crate) fn has_room(&self, broker: usize, partition: usize) -> bool {
        let PlannedPartition {
            bytes, original, ..
        } = &self.partitions[partition];
        let planned = &self.brokers[broker];
        planned.disk.is_none_or(|disk| {
            let used = if original.contains(&broker) {
                planned.used_afterwards(disk)
            } else {
                u128::from(disk.used) + planned.incoming
            };
            used + u128::from(*bytes) <= u128::from(disk.limit)
        })
    }

    /// The bytes by which the broker's disk is above its limit once all moves are complete.
    pub(crate) fn excess(&self, broker: usize) -> u128 {
        let planned = &self.brokers[broker];
        planned.disk.map_or(0, |disk| {
            let used = planned.used_afterwards(disk);
            used.saturating_sub(u128::from(disk.limit))
        })
    }

    /// Orders the brokers that could get a replica of the partition, the least loaded first.
    pub(crate) fn load(&self, broker: usize, partition: usize) -> [usize; 4] {
        let topic = Scope::Topic(self.partitions[partition].topic);
        [
            self.count(Role::Replica, topic, broker),
            self.count(Role::Replica, Scope::Cluster, broker),
            self.count(Role::Leader, topic, broker),
            self.count(Role::Leader, Scope::Cluster, broker),
        ]
    }

    // Changes

    /// Hands a replica, or the preferred leadership, to another broker.
    pub(crate) fn transfer(&mut self, role: Role, partition: usize, from: usize, to: usize) {
        let exchange = |broker: &usize| {
            if *broker == from {
                to
            } else if *broker == to && role == Role::Leader {
                from
            } else {
                *broker
            }
        };
        let replicas = self.partitions[partition].replicas.iter();
        let replicas = replicas.map(exchange).collect();
        self.assign(partition, replicas);
    }

    pub(crate) fn assign(&mut self, partition: usize, replicas: Vec<usize>) {
        assert!(
            !self.partitions[partition].is_fixed,
            "a fixed partition keeps its replicas"
        );
        self.count_out(partition);
        self.partitions[partition].replicas = replicas;
        self.count_in(partition);
        self.changed_topics.insert(self.partitions[partition].topic);
    }

    fn count_in(&mut self, partition: usize) {
        self.update_counts(partition, |count| *count += 1, |sum, bytes| *sum += bytes);
    }

    fn count_out(&mut self, partition: usize) {
        self.update_counts(partition, |count| *count -= 1, |sum, bytes| *sum -= bytes);
    }

    fn update_counts(
        &mut self,
        partition: usize,
        change_count: fn(&mut usize),
        change_bytes: fn(&mut u128, u128),
    ) {
        let planned = &self.partitions[partition];
        let bytes = u128::from(planned.bytes);
        for (position, &index) in planned.replicas.iter().enumerate() {
            let broker = &mut self.brokers[index];
            let of_topic = self.topics[planned.topic].counts.entry(index).or_default();
            for counts in [&mut broker.counts, of_topic] {
                change_count(&mut counts.replicas);
                if position == 0 {
                    change_count(&mut counts.leaders);
                }
            }
            if !planned.original.contains(&index) {
                change_bytes(&mut broker.incoming, bytes);
            }
        }
        for &index in &planned.original {
            if !planned.replicas.contains(&index) {
                change_bytes(&mut self.brokers[index].outgoing, bytes);
            }
        }
    }
}

impl PlannedBroker {
    fn used_afterwards(&self, disk: Disk) -> u128 {
        let freed = u128::from(disk.leaving) + self.outgoing;
        (u128::from(disk.used) + self.incoming).saturating_sub(freed)
    }
}

/// The given brokers, and those that only a replica names.
fn planned_brokers(brokers: &[Broker], partitions: &[Partition]) -> Vec<PlannedBroker> {
    let mut by_id: BTreeMap<i32, Option<&Broker>> = BTreeMap::new();
    by_id.extend(brokers.iter().map(|broker| (broker.id, Some(broker))));
    for id in partitions.iter().flat_map(|partition| &partition.replicas) {
        by_id.entry(*id).or_default();
    }
    let planned = |(id, broker): (i32, Option<&Broker>)| {
        let rack = broker.and_then(|broker| broker.rack.as_ref());
        let first_in_rack = |rack: &String| {
            let mut all = brokers.iter();
            all.position(|other| other.rack.as_ref() == Some(rack))
        };
        PlannedBroker {
            id,
            rack: rack.and_then(first_in_rack),
            status: broker.map_or(Status::Unavailable, |broker| broker.status),
            disk: broker.and_then(|broker| broker.disk),
            incoming: 0,
            outgoing: 0,
            counts: Counts::default(),
        }
    };
    by_id.into_iter().map(planned).collect()
}
