//! The producers whose first batch for a partition this shard has recently refused, and who will retry it. Pure; time is
//! a parameter.
//!
//! A producer has several batches in flight. If the first is refused and the cause ends before the second arrives, the
//! second must not be appended: the retry of the first would then be out of order, and its records lost.

use std::hash::BuildHasher as _;
use std::time::Duration;

use foldhash::HashMap;
use foldhash::quality::FixedState;
use protocol::addressing::TopicRef;
use protocol::records::BatchHeader;

/// A refusal is kept for one to two periods. The batches that were in flight behind it arrive much sooner.
const PERIOD: Duration = Duration::from_mins(1);
/// A period ends early with this many refusals.
const REFUSALS_MAX: usize = 1 << 14;

/// A hash of a producer and a partition. The name of an unknown topic may be long.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct ProducerPartition(u64);

impl ProducerPartition {
    pub(crate) fn new(batch: &BatchHeader, topic: &TopicRef, partition: i32) -> Self {
        let key = (batch.producer_id, batch.producer_epoch, topic, partition);
        Self(FixedState::default().hash_one(key))
    }
}

/// The values are the times of the refusals.
#[derive(Debug, Default)]
pub(crate) struct RefusedFirstBatches {
    current: HashMap<ProducerPartition, Duration>,
    previous: HashMap<ProducerPartition, Duration>,
    period_end: Duration,
}

impl RefusedFirstBatches {
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.current.is_empty() && self.previous.is_empty()
    }

    pub(crate) fn insert(&mut self, key: ProducerPartition, now: Duration) {
        self.expire(now);
        self.current.insert(key, now);
    }

    /// When the first batch was refused, if a batch that begins at `sequence` follows one. The retry ends the refusal.
    pub(crate) fn refusal_before(
        &mut self,
        key: ProducerPartition,
        sequence: i32,
        now: Duration,
    ) -> Option<Duration> {
        self.expire(now);
        if sequence == 0 {
            self.current.remove(&key);
            self.previous.remove(&key);
        }
        let refused_at = self.current.get(&key).or_else(|| self.previous.get(&key));
        refused_at.copied()
    }

    fn expire(&mut self, now: Duration) {
        if now >= self.period_end + PERIOD {
            self.current.clear();
        }
        if now >= self.period_end || self.current.len() >= REFUSALS_MAX {
            self.previous = std::mem::take(&mut self.current);
            self.period_end = now + PERIOD;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: ProducerPartition = ProducerPartition(0);
    const NOW: Duration = Duration::from_secs(1000);

    #[test]
    fn a_refusal_lasts_until_its_retry() {
        let mut refused = RefusedFirstBatches::default();
        refused.insert(KEY, NOW);
        assert_eq!(refused.refusal_before(KEY, 5, NOW + PERIOD), Some(NOW));
        assert_eq!(refused.refusal_before(ProducerPartition(1), 5, NOW), None);
        assert_eq!(refused.refusal_before(KEY, 0, NOW), None);
        assert_eq!(refused.refusal_before(KEY, 5, NOW), None);
        assert!(refused.is_empty());
    }

    #[test]
    fn a_refusal_expires() {
        for (checks, is_kept) in [(&[1][..], true), (&[1, 2], false), (&[2], false)] {
            let mut refused = RefusedFirstBatches::default();
            refused.insert(KEY, NOW);
            for periods in checks {
                refused.refusal_before(KEY, 5, NOW + PERIOD * *periods);
            }
            assert_eq!(refused.is_empty(), !is_kept, "{checks:?}");
        }
    }

    #[test]
    fn a_flood_of_refusals_takes_bounded_memory() {
        let mut refused = RefusedFirstBatches::default();
        for number in 0..5 * REFUSALS_MAX as u64 {
            refused.insert(ProducerPartition(number), NOW);
            assert!(refused.current.len() + refused.previous.len() <= 2 * REFUSALS_MAX);
            assert!(
                refused
                    .refusal_before(ProducerPartition(number), 1, NOW)
                    .is_some()
            );
        }
    }
}
