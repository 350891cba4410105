//! Shares a full producer state among the topics of a store. Pure.
//!
//! The topic that holds the most takes no new producers. The others go on beyond the limit, and so do followers, which
//! cannot refuse. A ceiling bounds both: the closer the total is to it, the less one topic may hold.

use foldhash::HashMap;
use protocol::types::Uuid;

/// The ceiling, as a multiple of the limit.
const CEILING_LIMITS: usize = 4;

#[derive(Debug)]
pub(super) struct ProducerShares {
    by_topic: HashMap<Uuid, usize>,
    total: usize,
    /// What the largest topic holds.
    most: usize,
    ceiling: usize,
}

impl ProducerShares {
    pub(super) fn new(limit: usize, logs: impl Iterator<Item = (Uuid, usize)>) -> Self {
        let mut shares = Self {
            by_topic: HashMap::default(),
            total: 0,
            most: 0,
            ceiling: limit.saturating_mul(CEILING_LIMITS),
        };
        for (topic, producers) in logs {
            shares.add(topic, producers);
        }
        shares
    }

    pub(super) fn add(&mut self, topic: Uuid, producers: usize) {
        let held = self.by_topic.entry(topic).or_default();
        *held += producers;
        self.total += producers;
        self.most = self.most.max(*held);
    }

    /// Whether a leader takes a new producer of this topic. It stops well before [`Self::surplus`] begins.
    pub(super) fn admits(&self, topic: Uuid) -> bool {
        let held = self.held_by(topic);
        held < self.most && self.total + 2 * held < self.ceiling
    }

    /// How many producers the topic holds beyond its share of the ceiling, after others have lost `evicted`. Alone, it may
    /// hold half of the ceiling.
    pub(super) fn surplus(&self, topic: Uuid, evicted: usize) -> usize {
        let claimed = self.total - evicted + self.held_by(topic);
        claimed.saturating_sub(self.ceiling).div_ceil(2)
    }

    /// The topics that have a surplus, the largest first.
    pub(super) fn topics_with_surplus(&self) -> Vec<Uuid> {
        let topics = self.by_topic.keys().copied();
        let mut topics: Vec<_> = topics.filter(|topic| self.surplus(*topic, 0) > 0).collect();
        topics.sort_unstable_by_key(|topic| std::cmp::Reverse((self.held_by(*topic), *topic)));
        topics
    }

    fn held_by(&self, topic: Uuid) -> usize {
        self.by_topic.get(&topic).copied().unwrap_or(0)
    }
}

/// How many producers each of a topic's logs may keep, so that the fullest ones give up `surplus` together.
pub(super) fn kept_by_each(mut counts: Vec<usize>, surplus: usize) -> usize {
    counts.sort_unstable();
    let mut kept = counts.iter().sum::<usize>().saturating_sub(surplus);
    for (position, count) in counts.iter().enumerate() {
        let equal_share = kept / (counts.len() - position);
        if *count >= equal_share {
            return equal_share;
        }
        kept -= count;
    }
    0
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: usize = 1000;

    fn topic(number: u8) -> Uuid {
        Uuid::from_bytes([number; 16])
    }

    #[test]
    fn a_second_topic_is_refused_only_when_it_holds_as_much_as_the_first() {
        let mut shares = ProducerShares::new(LIMIT, [(topic(0), LIMIT)].into_iter());
        while shares.admits(topic(1)) {
            assert!(!shares.admits(topic(0)));
            shares.add(topic(1), 1);
        }
        assert_eq!(shares.held_by(topic(1)), LIMIT);
        assert!(!shares.admits(topic(0)) && shares.admits(topic(2)));
        assert_eq!(shares.topics_with_surplus(), []);
    }

    #[test]
    fn any_number_of_topics_stays_within_the_ceiling() {
        let mut shares = ProducerShares::new(LIMIT, [(topic(0), LIMIT)].into_iter());
        for number in 1..=u8::MAX {
            while shares.admits(topic(number)) {
                shares.add(topic(number), 1);
            }
        }
        assert!(shares.total <= CEILING_LIMITS * LIMIT);
    }

    #[test]
    fn only_the_largest_topic_has_a_surplus_after_its_eviction() {
        let logs = [(topic(0), 10), (topic(1), 5 * LIMIT)];
        let shares = ProducerShares::new(LIMIT, logs.into_iter());
        assert_eq!(shares.topics_with_surplus(), [topic(1), topic(0)]);
        assert_eq!(shares.surplus(topic(1), 0), 3005);
        assert_eq!(shares.surplus(topic(0), 3005), 0);
    }

    #[test]
    fn the_fullest_logs_give_up_the_surplus() {
        assert_eq!(kept_by_each(vec![100, 2, 60], 20), 80);
        assert_eq!(kept_by_each(vec![100, 2, 60], 60), 50);
        assert_eq!(kept_by_each(vec![100, 2, 60], 500), 0);
    }
}
