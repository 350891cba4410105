//! Counts traffic, and finds its busiest sources in bounded memory. Pure.

use std::collections::BTreeMap;
use std::ops::AddAssign;

use serde::{Deserialize, Serialize};

/// A batch or a request takes a shard about as long as this many bytes.
const OPERATION_BYTES: f64 = 2048.0;
/// A ranking that has grown to twice this many entries keeps the busiest ones.
const RANKED: usize = 256;

/// Amounts, or amounts per second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Traffic {
    /// Of any API. Partitions have none.
    pub requests: f64,
    /// Produced or replicated, as are `records` and `bytes_in`.
    pub batches: f64,
    pub records: f64,
    pub bytes_in: f64,
    /// Records that consumers have fetched.
    pub bytes_out: f64,
}

impl Traffic {
    #[inline]
    pub fn of_batch(records: i32, bytes: usize) -> Self {
        Self {
            batches: 1.0,
            records: records.into(),
            bytes_in: bytes as f64,
            ..Self::default()
        }
    }

    #[inline]
    pub fn of_request() -> Self {
        Self {
            requests: 1.0,
            ..Self::default()
        }
    }

    #[inline]
    pub fn of_fetched(bytes: usize) -> Self {
        Self {
            bytes_out: bytes as f64,
            ..Self::default()
        }
    }

    /// An estimate of the work that it causes, in bytes.
    pub fn weight(&self) -> f64 {
        self.bytes_in + self.bytes_out + OPERATION_BYTES * (self.batches + self.requests)
    }

    /// The mean size of a batch.
    pub fn batch_bytes(&self) -> Option<f64> {
        (self.batches > 0.0).then(|| self.bytes_in / self.batches)
    }

    pub fn per_second(self, seconds: f64) -> Self {
        Self {
            requests: self.requests / seconds,
            batches: self.batches / seconds,
            records: self.records / seconds,
            bytes_in: self.bytes_in / seconds,
            bytes_out: self.bytes_out / seconds,
        }
    }
}

impl AddAssign for Traffic {
    #[inline]
    fn add_assign(&mut self, other: Self) {
        self.requests += other.requests;
        self.batches += other.batches;
        self.records += other.records;
        self.bytes_in += other.bytes_in;
        self.bytes_out += other.bytes_out;
    }
}

/// Traffic by its source. With very many sources, the quiet ones lose what they had so far.
#[derive(Debug)]
pub struct Ranking<K>(BTreeMap<K, Traffic>);

impl<K> Default for Ranking<K> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord> Ranking<K> {
    pub fn add(&mut self, source: K, traffic: Traffic) {
        *self.0.entry(source).or_default() += traffic;
        if self.0.len() >= 2 * RANKED {
            self.0 = std::mem::take(self).busiest(RANKED).into_iter().collect();
        }
    }

    /// At most `count` sources, the busiest first.
    pub fn busiest(self, count: usize) -> Vec<(K, Traffic)> {
        let mut all = Vec::from_iter(self.0);
        all.sort_by(|(_, one), (_, other)| other.weight().total_cmp(&one.weight()));
        all.truncate(count);
        all.shrink_to_fit();
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_source_is_found_among_any_number_of_others() {
        let mut ranking = Ranking::default();
        for source in 1..100_000 {
            ranking.add(source, Traffic::of_batch(1, 100));
            if source % 20_000 == 0 {
                ranking.add(0, Traffic::of_batch(10, 5000));
            }
            assert!(ranking.0.len() < 2 * RANKED);
        }
        let busiest = ranking.busiest(3);
        assert_eq!(busiest.len(), 3);
        assert_eq!((busiest[0].0, busiest[0].1.records), (0, 40.0));
    }

    #[test]
    fn many_tiny_batches_outweigh_a_larger_one() {
        let mut ranking = Ranking::default();
        ranking.add("large", Traffic::of_batch(100, 100_000));
        for _ in 0..100 {
            ranking.add("tiny", Traffic::of_batch(1, 100));
        }
        let (name, traffic) = ranking.busiest(1)[0];
        assert_eq!((name, traffic.batch_bytes()), ("tiny", Some(100.0)));
    }
}
