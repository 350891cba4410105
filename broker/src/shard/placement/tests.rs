//! Properties of the placement in seeded clusters.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use config::internal_topics::{GROUP_OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC};
use fastrand::Rng;
use metadata::delta::{ImageChange, MetadataDelta};
use metadata::image::{ClusterImage, TopicImage};
use metadata::records::MetadataRecord;
use protocol::messages::metadata::{PartitionRecord, RemoveTopicRecord, TopicRecord};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

use super::{Placement, Placer, StartupLogs};

const SHARD_COUNTS: [usize; 3] = [1, 16, 64];

/// Who assigns the replicas to brokers.
#[derive(Clone, Copy, Debug)]
enum Assigner {
    Controller,
    ControllerWithRacks,
    /// Each round of partitions has the brokers in another order, as with Kafka's controller.
    InTurn,
    ByHand,
}

const ASSIGNERS: [Assigner; 4] = [
    Assigner::Controller,
    Assigner::ControllerWithRacks,
    Assigner::InTurn,
    Assigner::ByHand,
];

struct Cluster {
    shards: usize,
    random: Rng,
    image: Arc<ClusterImage>,
    /// By node id.
    brokers: Vec<(Placer, Placement)>,
}

impl Cluster {
    fn new(brokers: i32, shards: usize, seed: u64) -> Self {
        let broker = |id| {
            let placer = Placer::new(id, shards, StartupLogs::default());
            (placer, Placement::new(shards))
        };
        Self {
            shards,
            random: Rng::with_seed(seed),
            image: Arc::new(ClusterImage::empty("".into())),
            brokers: (0..brokers).map(broker).collect(),
        }
    }

    fn node_ids(&self) -> Vec<i32> {
        (0..).take(self.brokers.len()).collect()
    }

    fn table(&self, node_id: i32) -> &Placement {
        &self.brokers[usize::try_from(node_id).unwrap()].1
    }

    fn apply(&mut self, records: &[MetadataRecord]) {
        let mut delta = MetadataDelta::new(&self.image);
        for record in records {
            delta.apply(record, self.image.applied).unwrap();
        }
        let (image, change) = delta.finish();
        self.image = Arc::new(image);
        for (placer, table) in &mut self.brokers {
            *table = placer.place(&self.image, &change);
        }
    }

    fn restart(&mut self, node_id: i32, logs: &[PartitionId]) {
        let startup_logs = StartupLogs::default();
        let mut placer = Placer::new(node_id, self.shards, Arc::clone(&startup_logs));
        let table = placer.place(&self.image, &ImageChange::initial(&self.image));
        startup_logs.set(logs.iter().copied().collect()).unwrap();
        self.brokers[usize::try_from(node_id).unwrap()] = (placer, table);
    }

    fn assign(&mut self, assigner: Assigner, partitions: usize, factor: usize) -> Vec<Vec<i32>> {
        let mut ids = self.node_ids();
        let has_racks = matches!(assigner, Assigner::ControllerWithRacks);
        let broker = |(id, rack): (&i32, &&'static str)| placement::Broker {
            id: *id,
            rack: has_racks.then_some(*rack),
            is_fenced: false,
        };
        if has_racks || matches!(assigner, Assigner::Controller) {
            let racks = ["a", "b", "c"].iter().cycle();
            let brokers: Vec<_> = ids.iter().zip(racks).map(broker).collect();
            let factors = vec![factor; partitions];
            return placement::assign(&brokers, &factors, self.random.u64(..)).unwrap();
        }
        let replicas = |partition: usize| {
            if matches!(assigner, Assigner::ByHand) || partition.is_multiple_of(ids.len()) {
                self.random.shuffle(&mut ids);
            }
            ids.rotate_left(1);
            ids[..factor].to_vec()
        };
        (0..partitions).map(replicas).collect()
    }

    fn create(&mut self, name: &str, assignment: &[Vec<i32>]) -> Uuid {
        let topic_id = Uuid::from_bytes(self.random.u128(..).to_be_bytes());
        let name = name.to_owned();
        let mut records = vec![MetadataRecord::Topic(TopicRecord { name, topic_id })];
        records.extend(partition_records(topic_id, 0, assignment));
        self.apply(&records);
        topic_id
    }

    fn create_by(&mut self, assigner: Assigner, name: &str, size: (usize, usize)) -> Uuid {
        let assignment = self.assign(assigner, size.0, size.1);
        self.create(name, &assignment)
    }

    fn create_internal_topics(&mut self, assigner: Assigner, factor: usize) {
        for name in [
            GROUP_OFFSETS_TOPIC,
            TRANSACTION_STATE_TOPIC,
            SHARE_STATE_TOPIC,
        ] {
            self.create_by(assigner, name, (50, factor));
        }
    }

    /// Replaces or adds partitions, from the index `first` on.
    fn set(&mut self, topic_id: Uuid, first: usize, assignment: &[Vec<i32>]) {
        self.apply(&partition_records(topic_id, first, assignment));
    }

    fn delete(&mut self, topic_id: Uuid) {
        self.apply(&[MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id })]);
    }

    /// The differences between the busiest and the idlest shard of a broker, in preferred leaders and in replicas.
    fn spreads(&self, node_id: i32, topics: &[Uuid]) -> (usize, usize) {
        let (mut leaders, mut replicas) = (vec![0; self.shards], vec![0; self.shards]);
        let topics = topics.iter().map(|id| self.image.topic_by_id(*id).unwrap());
        for (id, brokers) in topics.flat_map(|topic| partitions(topic)) {
            let shard = self.table(node_id).owner_of(id);
            leaders[shard] += usize::from(brokers[0] == node_id);
            replicas[shard] += usize::from(brokers.contains(&node_id));
        }
        let spread = |counts: &[usize]| counts.iter().max().unwrap() - counts.iter().min().unwrap();
        (spread(&leaders), spread(&replicas))
    }

    #[track_caller]
    fn assert_even(&self, topic: Uuid, context: &str) {
        for node_id in self.node_ids() {
            let spreads = self.spreads(node_id, &[topic]);
            assert!(
                spreads.0 <= 1 && spreads.1 <= 1,
                "{context}: {spreads:?} on broker {node_id} of {} with {} shards",
                self.brokers.len(),
                self.shards
            );
        }
    }

    /// The percentage of followers that have the shard of their preferred leader, rounded down.
    fn aligned_percent(&self) -> usize {
        let (mut aligned, mut all) = (0, 0);
        for (id, brokers) in self.image.topics.iter().flat_map(|topic| partitions(topic)) {
            let shard_on = |broker: &i32| self.table(*broker).owner_of(id);
            for follower in &brokers[1..] {
                aligned += usize::from(shard_on(follower) == shard_on(&brokers[0]));
                all += 1;
            }
        }
        aligned * 100 / all
    }
}

fn partition_records(topic_id: Uuid, first: usize, assignment: &[Vec<i32>]) -> Vec<MetadataRecord> {
    let record = |(partition_id, replicas): (i32, &Vec<i32>)| {
        MetadataRecord::Partition(PartitionRecord {
            topic_id,
            partition_id,
            replicas: replicas.clone(),
            ..Default::default()
        })
    };
    (0..).skip(first).zip(assignment).map(record).collect()
}

fn partitions(topic: &TopicImage) -> impl Iterator<Item = (PartitionId, &[i32])> {
    let all = (0..).zip(&topic.partitions);
    all.map(|(index, partition)| (PartitionId::new(topic.id, index), &partition.replicas[..]))
}

#[test]
fn each_topic_is_even_for_any_assignment() {
    for brokers in 3..=12 {
        for shards in [1, 2, 3, 7, 16, 64] {
            let seed = u64::try_from(brokers).unwrap() * 100 + shards as u64;
            let mut cluster = Cluster::new(brokers, shards, seed);
            let mut topics = Vec::new();
            for assigner in ASSIGNERS {
                let size = (cluster.random.usize(1..120), cluster.random.usize(1..=3));
                let name = format!("{assigner:?}");
                topics.push((cluster.create_by(assigner, &name, size), name));
            }
            cluster.restart(0, &[]);
            for (topic, name) in topics {
                cluster.assert_even(topic, &name);
            }
        }
    }
}

#[test]
fn a_topic_with_mixed_replication_factors_is_even() {
    for seed in 0..30 {
        let mut cluster = Cluster::new(4, 16, seed);
        let mut assignment = cluster.assign(Assigner::ByHand, 70, 3);
        for replicas in &mut assignment {
            replicas.truncate(cluster.random.usize(1..=3));
        }
        let topic = cluster.create("mixed", &assignment);
        cluster.assert_even(topic, &format!("seed {seed}"));
    }
}

#[test]
fn three_brokers_with_three_replicas_are_aligned_whenever_they_started() {
    for (seed, shards) in (0..6).zip(SHARD_COUNTS.iter().cycle()) {
        for assigner in ASSIGNERS {
            let mut cluster = Cluster::new(3, *shards, seed);
            cluster.create_by(assigner, "z", (48, 3));
            cluster.create_internal_topics(assigner, 3);
            cluster.restart(1, &[]);
            cluster.create_by(assigner, "unreplicated", (20, 1));
            for name in ["y", "x", "w"] {
                let size = (cluster.random.usize(2..100), 3);
                cluster.create_by(assigner, name, size);
            }
            cluster.restart(2, &[]);
            assert_eq!(cluster.aligned_percent(), 100, "{assigner:?}, seed {seed}");
        }
    }
}

#[test]
fn larger_clusters_are_mostly_aligned() {
    for (brokers, shards, partitions) in [
        (4, 16, 64),
        (6, 16, 96),
        (6, 16, 288),
        (12, 16, 192),
        (6, 64, 384),
        (12, 64, 768),
    ] {
        let aligned = ASSIGNERS.map(|assigner| {
            let mut cluster = Cluster::new(brokers, shards, 1);
            cluster.create_by(assigner, "topic", (partitions, 3));
            cluster.aligned_percent()
        });
        println!("{brokers} brokers, {shards} shards, {partitions} partitions: {aligned:?} %");
        assert!(aligned.iter().all(|percent| *percent >= 85), "{aligned:?}");
    }
}

#[test]
fn topics_of_one_partition_are_even_together() {
    for seed in 0..5 {
        for (brokers, factor) in [(1, 1), (3, 3)] {
            let mut cluster = Cluster::new(brokers, 16, seed);
            cluster.create_internal_topics(Assigner::Controller, factor);
            let create =
                |name: i32| cluster.create_by(Assigner::Controller, &name.to_string(), (1, factor));
            let topics: Vec<_> = (0..32).map(create).collect();
            assert_eq!(cluster.spreads(0, &topics).1, 0, "seed {seed}");
            assert!(factor == 1 || cluster.aligned_percent() == 100);
            cluster.restart(0, &[]);
            assert_eq!(cluster.spreads(0, &topics).1, 0, "seed {seed}");
        }
    }
}

#[test]
fn the_places_of_deleted_and_reassigned_replicas_are_used_again() {
    let mut cluster = Cluster::new(2, 16, 0);
    let create = |name: i32| cluster.create(&name.to_string(), &[vec![0]]);
    let mut topics: Vec<_> = (0..16).map(create).collect();
    cluster.delete(topics[3]);
    cluster.set(topics[9], 0, &[vec![1]]);
    topics[3] = cluster.create("a", &[vec![0]]);
    topics[9] = cluster.create("b", &[vec![0]]);
    assert_eq!(cluster.spreads(0, &topics), (0, 0));
}

#[test]
fn added_partitions_keep_the_leaders_even_and_most_replicas_aligned() {
    let mut aligned = Vec::new();
    for (seed, assigner) in (0..24).zip(ASSIGNERS.iter().cycle()) {
        let mut cluster = Cluster::new(3, 16, seed);
        let (old, added) = (cluster.random.usize(1..80), cluster.random.usize(1..80));
        let topic = cluster.create_by(*assigner, "topic", (old, 3));
        let assignment = cluster.assign(*assigner, added, 3);
        cluster.set(topic, old, &assignment);
        for node_id in cluster.node_ids() {
            let (leaders, replicas) = cluster.spreads(node_id, &[topic]);
            assert!(leaders <= 1 && replicas <= 2, "seed {seed}");
        }
        cluster.restart(0, &[]);
        aligned.push(cluster.aligned_percent());
    }
    println!("aligned after partitions were added and one broker restarted: {aligned:?} %");
    assert!(aligned.iter().sum::<usize>() >= 90 * aligned.len());
}

#[test]
fn a_new_broker_is_even_when_it_gets_one_replica_at_a_time() {
    for (seed, shards) in (0..9).zip(SHARD_COUNTS.iter().cycle()) {
        let mut cluster = Cluster::new(4, *shards, seed);
        let topic = cluster.create("topic", &vec![vec![0, 1, 2]; 80]);
        for partition in 0..80 {
            let mut replicas = vec![3, 1, 2];
            cluster.random.shuffle(&mut replicas);
            cluster.set(topic, partition, &[replicas]);
            let (leaders, replicas) = cluster.spreads(3, &[topic]);
            assert!(leaders <= 1 && replicas <= 2, "seed {seed}");
        }
    }
}

#[test]
fn a_reassignment_in_progress_is_placed_by_its_target() {
    let mut cluster = Cluster::new(5, 16, 0);
    let target = cluster.assign(Assigner::ByHand, 100, 3);
    let topic = cluster.create("topic", &target);
    let mut records = partition_records(topic, 0, &target);
    for record in &mut records {
        if let MetadataRecord::Partition(record) = record {
            let other = (0..).find(|broker| !record.replicas.contains(broker));
            record.removing_replicas.extend(other);
            record.replicas.splice(..0, other);
        }
    }
    cluster.apply(&records);
    for node_id in cluster.node_ids() {
        cluster.restart(node_id, &[]);
        assert!(cluster.spreads(node_id, &[topic]).1 <= 1);
    }
    cluster.set(topic, 0, &target);
    cluster.assert_even(topic, "completed");
}

#[test]
fn a_replica_never_changes_its_shard_and_is_listed_on_that_shard_only() {
    for (seed, shards) in (0..6).zip(SHARD_COUNTS.iter().cycle()) {
        let mut cluster = Cluster::new(5, *shards, seed);
        let mut topics = vec![cluster.create_by(Assigner::Controller, "first", (30, 2))];
        let mut owners = BTreeMap::new();
        for step in 0..60 {
            let topic = topics[cluster.random.usize(..topics.len())];
            let count = cluster.image.topic_by_id(topic).unwrap().partitions.len();
            let factor = cluster.random.usize(1..=3);
            let assignment = cluster.assign(Assigner::ByHand, 4, factor);
            match cluster.random.usize(..8) {
                _ if step == 0 => {} // the first table is checked too
                0 => topics.push(cluster.create(&step.to_string(), &assignment)),
                1 if topics.len() > 1 => {
                    cluster.delete(topic);
                    topics.retain(|other| *other != topic);
                    owners.retain(|id: &PartitionId, _| id.topic_id != topic);
                }
                _ => {
                    let first = cluster.random.usize(..=count);
                    cluster.set(topic, first, &assignment);
                }
            }
            let table = cluster.table(0);
            for (id, brokers) in cluster.image.topics.iter().flat_map(|t| partitions(t)) {
                if brokers.contains(&0) {
                    owners.entry(id).or_insert_with(|| table.owner_of(id));
                }
                let expected = owners.get(&id).copied();
                assert_eq!(table.placed_on(id), expected, "seed {seed}");
            }
            let listed: BTreeSet<_> = (0..*shards)
                .flat_map(|shard| topics.iter().map(move |topic| (shard, *topic)))
                .flat_map(|(shard, topic)| {
                    let ids = table.partitions_on(shard, topic).into_iter();
                    ids.map(move |id| (id, shard))
                })
                .collect();
            assert_eq!(listed, owners.clone().into_iter().collect());
        }
    }
}

#[test]
fn a_replica_that_returns_to_its_old_log_stays_on_the_shard_that_sets_the_log_aside() {
    let mut cluster = Cluster::new(2, 16, 0);
    let topic = cluster.create("topic", &vec![vec![1]; 33]);
    // These three have one home shard, and would be spread otherwise.
    let logs = [0, 16, 32].map(|index| PartitionId::new(topic, index));
    cluster.restart(0, &logs);
    let before = logs.map(|id| cluster.table(0).owner_of(id));
    for partition in [0, 16, 32] {
        cluster.set(topic, partition, &[vec![0]]);
    }
    let after = logs.map(|id| cluster.table(0).placed_on(id));
    assert_eq!(after, before.map(Some));
}

#[test]
fn a_change_that_brings_no_replica_copies_nothing() {
    let mut cluster = Cluster::new(3, 16, 0);
    let topic = cluster.create("topic", &[vec![0, 1], vec![1, 2]]);
    let entry = |cluster: &Cluster| Arc::clone(cluster.table(0).topics.get(&topic).unwrap());
    let before = entry(&cluster);
    cluster.set(topic, 0, &[vec![1, 0], vec![2, 1], vec![2]]);
    let elsewhere = cluster.create("elsewhere", &[vec![1]]);
    assert!(Arc::ptr_eq(&before, &entry(&cluster)));
    assert!(cluster.table(0).topics.get(&elsewhere).is_none());
}

#[test]
fn any_id_has_an_owner() {
    let mut cluster = Cluster::new(1, 3, 0);
    let topic = cluster.create("topic", &[vec![0], vec![], vec![0, 0]]);
    for topic_id in [topic, Uuid::ZERO, Uuid::from_bytes([0xff; 16])] {
        for index in [i32::MIN, -1, 0, 1, 2, 3, i32::MAX] {
            assert!(cluster.table(0).owner_of(PartitionId::new(topic_id, index)) < 3);
        }
    }
}
