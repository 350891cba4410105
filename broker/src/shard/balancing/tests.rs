//! Runs the rules and the history against a model of a broker whose load is steady but for noise.

use std::collections::BTreeSet;
use std::time::Duration;

use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

use super::CHECK_INTERVAL;
use super::history::History;
use super::rules::{Move, Planner, Replica, ShardLoad};

const DELAY: Duration = Duration::from_mins(1);
const HOUR: Duration = Duration::from_hours(1);
/// Each measured weight differs from the true one by up to this part.
const NOISE: f64 = 0.1;

/// A weight of 1 keeps a shard busy all the time.
struct Broker {
    shards: usize,
    topics: Vec<Vec<Replica>>,
    unmovable: BTreeSet<PartitionId>,
    history: History,
    now: Duration,
    random: fastrand::Rng,
}

impl Broker {
    /// Each replica is a preferred leader, given as its shard and weight.
    fn new(shards: usize, topics: &[&[(usize, f64)]]) -> Self {
        let topic = |(replicas, number): (&&[(usize, f64)], u128)| {
            let replica = |(&(shard, weight), index): (&(usize, f64), i32)| Replica {
                id: PartitionId::new(Uuid::from_u128(number), index),
                shard,
                is_preferred_leader: true,
                weight,
            };
            replicas.iter().zip(0..).map(replica).collect()
        };
        Self {
            shards,
            topics: topics.iter().zip(1..).map(topic).collect(),
            unmovable: BTreeSet::new(),
            history: History::default(),
            now: Duration::ZERO,
            random: fastrand::Rng::with_seed(1),
        }
    }

    fn random(seed: u64, weight: impl Fn(&mut fastrand::Rng) -> f64) -> Self {
        let mut random = fastrand::Rng::with_seed(seed);
        let shards = random.usize(2..=16);
        let mut topic = |partitions| -> Vec<_> {
            let replica = |_| (random.usize(..shards), weight(&mut random));
            (0..partitions).map(replica).collect()
        };
        let topics = [topic(3 * shards), topic(shards), topic(1)];
        let mut broker = Self::new(shards, &topics.each_ref().map(Vec::as_slice));
        for replica in broker.topics.iter_mut().flatten() {
            replica.is_preferred_leader = replica.id.index % 3 == 0;
        }
        broker
    }

    fn run(&mut self, time: Duration) -> Vec<Move> {
        let end = self.now + time;
        let mut moves = Vec::new();
        while self.now < end {
            self.now += CHECK_INTERVAL;
            moves.extend(self.check());
        }
        moves
    }

    fn check(&mut self) -> Option<Move> {
        let mut measured = self.topics.clone();
        let mut shards = vec![ShardLoad::default(); self.shards];
        for replica in measured.iter_mut().flatten() {
            replica.weight *= 1.0 + NOISE * (2.0 * self.random.f64() - 1.0);
            let shard = &mut shards[replica.shard];
            shard.weight += replica.weight;
            shard.busiest_replica = shard.busiest_replica.max(replica.weight);
            shard.busy = shard.weight.min(1.0);
        }
        self.history.expire(|_| true, self.now);
        let mut planner = Planner::new(shards, self.history.restrictions(self.now));
        for replicas in &measured {
            planner.add_topic(replicas[0].id.topic_id, replicas);
        }
        let (cause, next) = self.history.due(planner.finish(), DELAY, self.now)?;
        if self.unmovable.contains(&next.id) {
            self.history.refused(next.id, self.now);
            return None;
        }
        self.history.moved(cause, next, self.now);
        let mut all = self.topics.iter_mut().flatten();
        all.find(|replica| replica.id == next.id).unwrap().shard = next.to;
        Some(next)
    }

    fn leaders_apart(&self, topic: usize) -> usize {
        let mut counts = vec![0; self.shards];
        for replica in &self.topics[topic] {
            counts[replica.shard] += usize::from(replica.is_preferred_leader);
        }
        counts.iter().max().unwrap() - counts.iter().min().unwrap()
    }
}

#[test]
fn two_hot_partitions_are_separated_and_an_idle_one_keeps_the_topic_even() {
    let mut broker = Broker::new(2, &[&[(0, 0.45), (1, 0.0), (0, 0.45), (1, 0.0)]]);
    assert_eq!(broker.run(DELAY), []);
    assert_eq!(broker.run(HOUR).len(), 2);
    assert_ne!(broker.topics[0][0].shard, broker.topics[0][2].shard);
    assert_eq!(broker.leaders_apart(0), 0);
}

#[test]
fn a_move_that_would_not_help_is_not_made() {
    let even: &[_] = &[(0, 0.4), (1, 0.4), (0, 0.4), (1, 0.4)];
    let indivisible: &[_] = &[(0, 0.4), (1, 0.4), (0, 0.4)];
    let one_hot_key: &[_] = &[(0, 0.95), (1, 0.01), (0, 0.01), (1, 0.01)];
    let idle_enough: &[_] = &[(0, 0.1), (1, 0.0), (0, 0.1), (1, 0.0)];
    for topic in [even, indivisible, one_hot_key, idle_enough] {
        assert_eq!(Broker::new(2, &[topic]).run(HOUR), [], "{topic:?}");
    }
}

#[test]
fn many_small_topics_are_spread_by_their_load() {
    let (on_first, on_second): (&[_], &[_]) = (&[(0, 0.02)], &[(1, 0.02)]);
    let mut broker = Broker::new(2, &[[on_first].repeat(40), [on_second].repeat(10)].concat());
    let moves = broker.run(HOUR).len();
    assert!((10..=12).contains(&moves), "{moves} moves");
}

#[test]
fn a_short_peak_causes_no_move() {
    let mut broker = Broker::new(2, &[&[(0, 0.0), (1, 0.0), (0, 0.0), (1, 0.0)]]);
    for weight in [0.45, 0.0].repeat(10) {
        for replica in broker.topics[0].iter_mut().step_by(2) {
            replica.weight = weight;
        }
        assert_eq!(broker.run(DELAY - CHECK_INTERVAL), []);
    }
}

#[test]
fn another_replica_moves_in_the_place_of_one_that_cannot() {
    let mut broker = Broker::new(2, &[&[(0, 0.0), (0, 0.01)]]);
    broker.unmovable.insert(broker.topics[0][0].id);
    let moves = broker.run(HOUR);
    assert_eq!(moves.iter().map(|it| it.id.index).collect::<Vec<_>>(), [1]);
}

#[test]
fn equal_partitions_end_with_even_leaders() {
    for seed in 0..40 {
        let mut broker = Broker::random(seed, |_| 0.15);
        broker.run(HOUR);
        assert_eq!(broker.run(HOUR), [], "seed {seed}");
        let apart = [0, 1].map(|topic| broker.leaders_apart(topic));
        assert!(apart.iter().all(|it| *it <= 1), "seed {seed}: {apart:?}");
    }
}

/// Noise can carry an imbalance over its threshold at any time, but a pair of moves that undo each other would repeat
/// every few minutes.
#[test]
fn skewed_partitions_stop_moving() {
    for seed in 0..40 {
        let mut broker = Broker::random(seed, |random| 0.6 * random.f64().powi(4));
        let replicas = broker.topics.iter().flatten().count();
        let early = broker.run(HOUR);
        assert!(early.len() <= replicas, "seed {seed}: {early:?}");
        let late = broker.run(5 * HOUR);
        let moved: BTreeSet<_> = late.iter().map(|next| next.id).collect();
        assert!(late.len() <= 4, "seed {seed}: {late:?}");
        assert_eq!(moved.len(), late.len(), "seed {seed}: {late:?}");
    }
}
