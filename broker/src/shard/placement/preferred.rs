//! The shard that a replicated partition should have on all its brokers. Pure.
//!
//! A follower's connection is served by one shard of the leader, so replication needs no mailbox calls if a partition has
//! the same shard index on both. The result depends only on the topic's assignment, its id and the number of shards.
//! Brokers therefore agree on it without talking to each other, whenever they started.
//!
//! The preferred leaders of every broker are at most one apart over the shards. So are the replicas if each broker has
//! all partitions; otherwise they are nearly even. Partitions are taken in the order of their indexes, so that adding
//! some changes little for the others.

use std::collections::BTreeMap;

use super::shards_from;

/// The preferred shard of each partition, or `None` if it has a single replica. `assignment` has the replicas of each
/// partition with the preferred leader first. Partition 0 prefers the shard `first`.
pub(super) fn preferred_shards(
    assignment: &[Vec<i32>],
    first: usize,
    shards: usize,
) -> Vec<Option<usize>> {
    let mut numbers = BTreeMap::new();
    let mut number_of = |broker: &i32| {
        let next = numbers.len();
        *numbers.entry(*broker).or_insert(next)
    };
    // The search below relies on a broker having one replica of a partition, whatever the metadata says.
    let distinct_numbers = |brokers: &Vec<i32>| {
        let is_first = |(at, broker): &(usize, &i32)| !brokers[..*at].contains(broker);
        let distinct = brokers.iter().enumerate().filter(is_first);
        distinct.map(|(_, broker)| number_of(broker)).collect()
    };
    let replicas: Vec<Vec<usize>> = assignment.iter().map(distinct_numbers).collect();
    let mut layout = Layout {
        replicas: &replicas,
        shards,
        shard_of: vec![None; replicas.len()],
        counts: vec![vec![0; shards]; numbers.len()],
        led: vec![vec![Vec::new(); shards]; numbers.len()],
    };
    let replicated = (0..replicas.len()).filter(|partition| replicas[*partition].len() > 1);
    for partition in replicated.clone() {
        let shard = layout.emptiest_for(partition, (first + partition) % shards);
        layout.put(partition, shard);
    }
    // Each improvement lowers the sum of the squared counts, so this ends.
    let mut has_improved = true;
    while has_improved {
        has_improved = false;
        for partition in replicated.clone().rev() {
            has_improved |= layout.improve(partition);
        }
    }
    layout.shard_of
}

/// One topic on the shards of all brokers, which are numbered from 0.
struct Layout<'a> {
    /// The brokers of each partition.
    replicas: &'a [Vec<usize>],
    shards: usize,
    shard_of: Vec<Option<usize>>,
    /// The number of replicas, by broker and shard.
    counts: Vec<Vec<i64>>,
    /// The partitions, by preferred leader and shard.
    led: Vec<Vec<Vec<usize>>>,
}

impl Layout<'_> {
    /// Of the shards on which the partition's leader leads the fewest, the one with the fewest replicas on its brokers.
    fn emptiest_for(&self, partition: usize, first: usize) -> usize {
        let brokers = &self.replicas[partition];
        let rank = |shard: &usize| {
            let replicas = brokers.iter().map(|broker| self.counts[*broker][*shard]);
            (self.led[brokers[0]][*shard].len(), replicas.sum::<i64>())
        };
        let emptiest = shards_from(first, self.shards).min_by_key(rank);
        emptiest.unwrap_or(first)
    }

    fn put(&mut self, partition: usize, shard: usize) {
        let brokers = &self.replicas[partition];
        let led = &mut self.led[brokers[0]];
        if let Some(old) = self.shard_of[partition].replace(shard) {
            led[old].retain(|other| *other != partition);
            for broker in brokers {
                self.counts[*broker][old] -= 1;
            }
        }
        led[shard].push(partition);
        for broker in brokers {
            self.counts[*broker][shard] += 1;
        }
    }

    /// Evens out the replicas and keeps the leaders even: moves the partition to a shard on which its leader leads fewer,
    /// or exchanges it with another partition of that leader. Returns whether it did.
    fn improve(&mut self, partition: usize) -> bool {
        let Some(from) = self.shard_of[partition] else {
            return false;
        };
        let brokers = &self.replicas[partition];
        for to in shards_from(from, self.shards).skip(1) {
            if self.gain(brokers, &[], from, to) <= 0 {
                continue;
            }
            let led = &self.led[brokers[0]];
            if led[to].len() < led[from].len() {
                self.put(partition, to);
                return true;
            }
            let Some(&other) = led[to].last() else {
                continue;
            };
            let others = &self.replicas[other];
            if self.gain(brokers, others, from, to) + self.gain(others, brokers, to, from) > 0 {
                self.put(partition, to);
                self.put(other, from);
                return true;
            }
        }
        false
    }

    /// By how much the counts become more even if each of `brokers`, except the `unchanged` ones, moves a replica.
    fn gain(&self, brokers: &[usize], unchanged: &[usize], from: usize, to: usize) -> i64 {
        let changed = brokers.iter().filter(|broker| !unchanged.contains(broker));
        changed
            .map(|broker| self.counts[*broker][from] - 1 - self.counts[*broker][to])
            .sum()
    }
}
