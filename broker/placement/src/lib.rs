//! Assigns the replicas of partitions to brokers, for the controller and for `kafka-reassign-partitions --generate`. Pure.
//!
//! The unfenced brokers lead in turn. Each follower goes to the rack with the fewest replicas of its partition, and there to
//! the broker with the fewest replicas. Racks come before balance: a broker that is alone in its rack may get a replica of
//! every partition.

use std::collections::BTreeMap;

use fastrand::Rng;

/// A broker that may get replicas.
#[derive(Clone, Copy, Debug)]
pub struct Broker<'a> {
    pub id: i32,
    pub rack: Option<&'a str>,
    /// A fenced broker never leads, and follows only when its rack has no other broker left.
    pub is_fenced: bool,
}

/// The replicas of one partition for each of `replication_factors`, the leader first. `seed` breaks ties. `None` when all
/// brokers are fenced, or a replication factor is 0 or exceeds the number of brokers.
#[must_use]
pub fn assign(
    brokers: &[Broker<'_>],
    replication_factors: &[usize],
    seed: u64,
) -> Option<Vec<Vec<i32>>> {
    let mut random = Rng::with_seed(seed);
    let leaders = leader_order(brokers, &mut random);
    let is_possible = |factor: &usize| (1..=brokers.len()).contains(factor);
    if leaders.is_empty() || !replication_factors.iter().all(is_possible) {
        return None;
    }
    let mut load = Load {
        brokers,
        replica_counts: vec![0; brokers.len()],
        random,
    };
    // All leaders count before any follower is chosen, so that the followers even out the rest.
    let mut partitions = Vec::with_capacity(replication_factors.len());
    for &leader in leaders.iter().cycle().take(replication_factors.len()) {
        load.replica_counts[leader] += 1;
        partitions.push(vec![leader]);
    }
    for (replicas, &factor) in partitions.iter_mut().zip(replication_factors) {
        while replicas.len() < factor {
            let follower = load.best_follower(replicas)?;
            load.replica_counts[follower] += 1;
            replicas.push(follower);
        }
    }
    // The last partitions had little choice. Every replacement lowers a cost, so this ends.
    while load.replace_followers(&mut partitions) {}
    let ids = |replicas: &Vec<usize>| replicas.iter().map(|&index| brokers[index].id).collect();
    Some(partitions.iter().map(ids).collect())
}

/// The indexes of the unfenced brokers, with the racks alternating, from a random start.
fn leader_order(brokers: &[Broker<'_>], random: &mut Rng) -> Vec<usize> {
    let unfenced = (0..brokers.len()).filter(|&index| !brokers[index].is_fenced);
    let mut order: Vec<usize> = unfenced.collect();
    random.shuffle(&mut order);
    let mut seen_in_rack = BTreeMap::new();
    order.sort_by_cached_key(|&index| {
        let rack = brokers[index].rack;
        let seen: &mut usize = seen_in_rack.entry(rack).or_default();
        *seen += 1;
        (*seen, rack)
    });
    let start = random.usize(..order.len().max(1));
    order.rotate_left(start);
    order
}

/// How badly a broker suits as a further replica of a partition. Earlier fields weigh more.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Cost {
    replicas_in_rack: usize,
    is_fenced: bool,
    replica_count: usize,
}

/// What the brokers have been given so far. A broker is named by its index.
struct Load<'a> {
    brokers: &'a [Broker<'a>],
    replica_counts: Vec<usize>,
    random: Rng,
}

impl Load<'_> {
    fn cost(&self, candidate: usize, replicas: &[usize]) -> Cost {
        let broker = &self.brokers[candidate];
        let is_in_rack = |replica: &&usize| self.brokers[**replica].rack == broker.rack;
        Cost {
            replicas_in_rack: replicas.iter().filter(is_in_rack).count(),
            is_fenced: broker.is_fenced,
            replica_count: self.replica_counts[candidate],
        }
    }

    /// Ties are broken at random, so that the partitions of a failed leader move to many brokers.
    fn best_follower(&mut self, replicas: &[usize]) -> Option<usize> {
        let start = self.random.usize(..self.brokers.len());
        let candidates = (start..self.brokers.len()).chain(0..start);
        candidates
            .filter(|candidate| !replicas.contains(candidate))
            .min_by_key(|&candidate| self.cost(candidate, replicas))
    }

    /// Replaces each follower for which there is a better broker. Returns whether there was one.
    fn replace_followers(&mut self, partitions: &mut [Vec<usize>]) -> bool {
        let mut has_replaced = false;
        for replicas in partitions {
            for position in 1..replicas.len() {
                let current = replicas.remove(position);
                self.replica_counts[current] -= 1;
                let best = self.best_follower(replicas);
                let better =
                    best.filter(|&best| self.cost(best, replicas) < self.cost(current, replicas));
                has_replaced |= better.is_some();
                let follower = better.unwrap_or(current);
                self.replica_counts[follower] += 1;
                replicas.insert(position, follower);
            }
        }
        has_replaced
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    const RACKS: [&str; 4] = ["a", "b", "c", "d"];

    fn brokers(rack_sizes: &[usize]) -> Vec<Broker<'static>> {
        let racks = RACKS.iter().zip(rack_sizes);
        let racks = racks.flat_map(|(rack, size)| std::iter::repeat_n(*rack, *size));
        let broker = |(id, rack)| Broker {
            id,
            rack: Some(rack),
            is_fenced: false,
        };
        (0..).zip(racks).map(broker).collect()
    }

    /// The difference between the most and the least frequent broker.
    fn spread(brokers: &[Broker<'_>], ids: &[i32]) -> usize {
        let count = |broker: &Broker<'_>| ids.iter().filter(|id| **id == broker.id).count();
        brokers.iter().map(count).max().unwrap() - brokers.iter().map(count).min().unwrap()
    }

    fn check(rack_sizes: &[usize], factor: usize, partitions: usize, seed: u64) {
        let brokers = brokers(rack_sizes);
        let assignment = assign(&brokers, &vec![factor; partitions], seed).unwrap();
        let context = format!("racks {rack_sizes:?}: {assignment:?}");
        for replicas in &assignment {
            let holders = brokers
                .iter()
                .filter(|broker| replicas.contains(&broker.id));
            assert_eq!(holders.clone().count(), factor, "{context}");
            let racks: BTreeSet<_> = holders.map(|broker| broker.rack).collect();
            assert_eq!(racks.len(), factor.min(rack_sizes.len()), "{context}");
        }
        let leaders: Vec<i32> = assignment.iter().map(|replicas| replicas[0]).collect();
        assert!(spread(&brokers, &leaders) <= 1, "{context}");
        let replicas = assignment.concat();
        for rack in brokers.chunk_by(|one, other| one.rack == other.rack) {
            let allowed = if factor <= rack_sizes.len() { 1 } else { 2 };
            assert!(spread(rack, &replicas) <= allowed, "{context}");
        }
        if rack_sizes.iter().all(|size| *size == rack_sizes[0]) {
            assert!(spread(&brokers, &replicas) <= 2, "{context}");
        }
    }

    #[test]
    fn leaders_and_replicas_are_even_for_any_brokers_and_racks() {
        let mut random = Rng::with_seed(1);
        for seed in 0..3000 {
            let common_size = random.usize(1..=4);
            let are_equal = random.bool();
            let racks = 0..random.usize(1..=RACKS.len());
            let rack_sizes = racks.map(|_| {
                if are_equal {
                    common_size
                } else {
                    random.usize(1..=4)
                }
            });
            let rack_sizes: Vec<usize> = rack_sizes.collect();
            let factor = random.usize(1..=rack_sizes.iter().sum::<usize>().min(4));
            check(&rack_sizes, factor, random.usize(1..50), seed);
        }
    }

    #[test]
    fn nine_partitions_use_nine_brokers_in_three_racks() {
        let brokers = brokers(&[3, 3, 3]);
        for seed in 0..100 {
            for factor in [1, 3] {
                let assignment = assign(&brokers, &[factor; 9], seed).unwrap();
                assert_eq!(spread(&brokers, &assignment.concat()), 0);
            }
        }
    }

    #[test]
    fn impossible_assignments_are_refused() {
        let mut brokers = brokers(&[1]);
        assert_eq!(assign(&brokers, &[1, 2], 0), None);
        assert_eq!(assign(&brokers, &[0], 0), None);
        brokers[0].is_fenced = true;
        assert_eq!(assign(&brokers, &[1], 0), None);
    }
}
