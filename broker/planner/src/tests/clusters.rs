//! Random clusters, and the effect of a plan on them.

use std::collections::BTreeSet;

use crate::{Broker, Disk, Goal, Move, Partition, Plan, Status, plan};
use fastrand::Rng;

/// The racks of brokers 1, 2 and so on. The first three differ, and the others make them unequal.
pub(crate) const UNEQUAL_RACKS: &[&str] = &["a", "b", "c", "a", "a", "b", "a", "a", "b"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sizes {
    /// Within a topic, at most a tenth apart.
    Similar,
    /// Up to a thousand times apart.
    Unequal,
}

/// Broker ids begin at 1, and topics at 0.
#[derive(Clone, Debug)]
pub(crate) struct Cluster {
    pub(crate) brokers: Vec<Broker>,
    pub(crate) partitions: Vec<Partition>,
}

pub(crate) fn spread(counts: &[usize]) -> usize {
    counts.iter().max().unwrap_or(&0) - counts.iter().min().unwrap_or(&0)
}

impl Cluster {
    /// One topic with partitions of one byte. An empty rack is none.
    pub(crate) fn example(racks: &[&str], replicas: &[&[i32]]) -> Self {
        let broker = |(id, rack): (i32, &&str)| Broker {
            id,
            rack: (!rack.is_empty()).then(|| (*rack).to_owned()),
            status: Status::Open,
            disk: None,
        };
        let partition = |replicas: &&[i32]| Partition {
            replicas: replicas.to_vec(),
            bytes: 1,
            ..Partition::default()
        };
        Self {
            brokers: (1..).zip(racks).map(broker).collect(),
            partitions: replicas.iter().map(partition).collect(),
        }
    }

    /// Topics with one replication factor, placed round-robin on some brokers, and up to three empty brokers. With racks,
    /// the former are the first three.
    pub(crate) fn grown(random: &mut Rng, racks: &[&str], sizes: Sizes) -> Self {
        let old = if racks.is_empty() {
            random.usize(3..=6)
        } else {
            3
        };
        let all = old + random.usize(1..=3);
        let no_racks = vec![""; all];
        let mut cluster = Self::example(racks.get(..all).unwrap_or(&no_racks), &[]);
        let factor = random.usize(1..=3);
        let mut next = 0;
        for topic in 0..random.usize(2..=6) {
            let base = random.u64(1000..4000);
            for _ in 0..random.usize(4..=24) {
                let replicas = (next..next + factor).map(|turn| cluster.brokers[turn % old].id);
                let bytes = match sizes {
                    Sizes::Similar => base + random.u64(..base / 10),
                    Sizes::Unequal => base << random.u32(..=10),
                };
                let partition = Partition {
                    topic,
                    replicas: replicas.collect(),
                    bytes,
                    ..Partition::default()
                };
                cluster.partitions.push(partition);
                next += 1;
            }
        }
        cluster
    }

    /// Puts each partition on random brokers, whatever their racks.
    pub(crate) fn scramble(&mut self, random: &mut Rng) {
        let mut ids = self.ids(|_| true);
        for partition in &mut self.partitions {
            random.shuffle(&mut ids);
            partition.replicas = ids[..partition.replicas.len()].to_vec();
        }
    }

    /// Mixed racks and replication factors, fixed partitions, tight disks, and brokers that are cordoned, fenced or gone.
    pub(crate) fn awkward(random: &mut Rng) -> Self {
        let mut cluster = Self::grown(random, &[], Sizes::Unequal);
        if random.bool() {
            cluster.scramble(random);
        }
        let racks = [None, Some("a"), Some("b"), Some("a"), Some("c"), Some("d")];
        let first_rack = random.usize(..2);
        let last_rack = random.usize(first_rack..racks.len());
        for broker in &mut cluster.brokers {
            broker.rack = racks[random.usize(first_rack..=last_rack)].map(str::to_owned);
            broker.status = match random.u8(..10) {
                0 => Status::Cordoned,
                1 => Status::Unavailable,
                _ => Status::Open,
            };
        }
        for partition in &mut cluster.partitions {
            partition.is_fixed = random.u8(..8) == 0;
            partition.replicas.truncate(1 + partition.topic % 3);
        }
        if random.u8(..10) == 0 {
            cluster.brokers.remove(0);
        }
        let total: u64 = cluster.partitions.iter().map(|one| one.bytes).sum();
        let limits = cluster.brokers.iter().map(|_| random.u64(..total));
        let limits: Vec<u64> = limits.collect();
        cluster.limit_disks(&limits);
        cluster
    }

    pub(crate) fn limit_disks(&mut self, limits: &[u64]) {
        for (broker, &limit) in self.brokers.iter_mut().zip(limits) {
            let partitions = self.partitions.iter();
            let held = partitions.filter(|partition| partition.replicas.contains(&broker.id));
            broker.disk = Some(Disk {
                limit,
                used: held.map(|partition| partition.bytes).sum(),
                leaving: 0,
            });
        }
    }

    pub(crate) fn plan(&self, goal: &Goal) -> Plan {
        plan(&self.brokers, &self.partitions, goal)
    }

    /// Checks the rules of every plan, with all moves running at once, and completes them. Returns the bytes copied.
    pub(crate) fn apply_checked(&mut self, moves: &[Move], seed: u64) -> u64 {
        let mut copied = 0;
        for planned in moves {
            let partition = &self.partitions[planned.partition];
            let distinct = BTreeSet::from_iter(&planned.replicas);
            assert_eq!(distinct.len(), planned.replicas.len(), "seed {seed}");
            assert!(!partition.is_fixed, "seed {seed}");
            for id in &planned.replicas {
                if partition.replicas.contains(id) {
                    continue;
                }
                let target = self.brokers.iter_mut().find(|broker| broker.id == *id);
                let target = target.unwrap();
                assert_eq!(target.status, Status::Open, "seed {seed}");
                if let Some(disk) = &mut target.disk {
                    disk.used += partition.bytes;
                    assert!(disk.used <= disk.limit, "seed {seed}");
                }
                copied += partition.bytes;
            }
        }
        for planned in moves {
            let partition = &mut self.partitions[planned.partition];
            for broker in &mut self.brokers {
                let is_leaving = partition.replicas.contains(&broker.id)
                    && !planned.replicas.contains(&broker.id);
                if let Some(disk) = broker.disk.as_mut().filter(|_| is_leaving) {
                    disk.used -= partition.bytes;
                }
            }
            partition.replicas.clone_from(&planned.replicas);
        }
        copied
    }

    pub(crate) fn ids(&self, is_wanted: impl Fn(&Broker) -> bool) -> Vec<i32> {
        let wanted = self.brokers.iter().filter(|broker| is_wanted(broker));
        wanted.map(|broker| broker.id).collect()
    }

    /// Each topic, and `None` for all of them.
    pub(crate) fn scopes(&self) -> BTreeSet<Option<usize>> {
        let topics = self
            .partitions
            .iter()
            .map(|partition| Some(partition.topic));
        topics.chain([None]).collect()
    }

    pub(crate) fn of(&self, topic: Option<usize>) -> impl Iterator<Item = &Partition> {
        let partitions = self.partitions.iter();
        partitions.filter(move |partition| topic.is_none_or(|topic| topic == partition.topic))
    }

    pub(crate) fn replicas(&self, topic: Option<usize>, ids: &[i32]) -> Vec<usize> {
        let count = |id: &i32| {
            self.of(topic)
                .filter(|one| one.replicas.contains(id))
                .count()
        };
        ids.iter().map(count).collect()
    }

    pub(crate) fn leaders(&self, topic: Option<usize>, ids: &[i32]) -> Vec<usize> {
        let count = |id: &i32| self.of(topic).filter(|one| one.replicas[0] == *id).count();
        ids.iter().map(count).collect()
    }

    /// The number of racks that a partition is known to span.
    pub(crate) fn racks_of(&self, partition: &Partition) -> usize {
        let brokers = self.brokers.iter();
        let holders = brokers.filter(|broker| partition.replicas.contains(&broker.id));
        let racks: BTreeSet<_> = holders.filter_map(|broker| broker.rack.as_ref()).collect();
        racks.len().max(1)
    }
}
