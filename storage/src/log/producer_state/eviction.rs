//! Selects the producers that a full producer state gives up. Pure; times are seconds of the broker's monotonic clock.
//!
//! A producer is *idle* once it can no longer retry a batch, and only idle ones make room for others. A *copy* is a producer
//! whose last batch came from the leader or from a file. Copies cannot be refused, so beyond a ceiling they are evicted at any
//! age. A producer with an open transaction always stays; its coordinator bounds their number.

use crate::log::producer_state::producer::{NEVER_WRITTEN, Producer};
use crate::log::producer_state::producers::Producers;

/// This part of a limit is evicted at once, so that a flood of new ids does not cause a scan for each.
pub(crate) const EVICTED_ONE_IN: usize = 16;
/// How long a client may retry a batch. librdkafka's default `delivery.timeout.ms` is the longest of the common ones.
const RETRY_SECONDS: i64 = 300;
/// Producers become idle in so many steps within the time of their retries. A state that stays full is scanned once a step.
const IDLE_STEPS: i64 = 32;

/// The second of a producer's last write, and its id. The lowest is evicted first.
pub(crate) type LastWrite = (i64, i64);

/// Producers whose last write was before the returned second are idle.
pub(crate) fn idle_before(now_second: i64, expiration_ms: i64) -> i64 {
    let seconds = RETRY_SECONDS.min(expiration_ms.saturating_add(999) / 1000);
    let before = now_second - seconds;
    before - before.rem_euclid((seconds / IDLE_STEPS).max(1))
}

/// The newest of the `count` oldest writes.
pub(crate) fn newest_to_evict(mut writes: Vec<LastWrite>, count: usize) -> Option<LastWrite> {
    let last = count.min(writes.len()).checked_sub(1)?;
    Some(*writes.select_nth_unstable(last).1)
}

impl Producers {
    /// The producers without an open transaction whose last write was before this second.
    pub(crate) fn idle(&mut self, before: i64) -> Vec<LastWrite> {
        if self.searched_before >= Some(before) {
            return Vec::new();
        }
        let idle: Vec<_> = self
            .iter()
            .filter(|(_, producer)| producer.txn_first_offset.is_none())
            .map(|(id, producer)| (producer.written_second, id))
            .filter(|(second, _)| *second < before)
            .collect();
        if idle.is_empty() {
            self.searched_before = Some(before);
        }
        idle
    }

    /// Removes the producers without an open transaction that have not written after `newest`.
    pub(crate) fn evict_through(&mut self, newest: LastWrite) {
        self.remove_if(|id, producer| {
            producer.txn_first_offset.is_none() && (producer.written_second, id) <= newest
        });
    }

    /// The number of copies that can be evicted.
    pub(crate) fn copies_count(&self) -> usize {
        self.iter().filter_map(rank_of_copy).count()
    }

    /// Evicts the copies that can be evicted, except the `kept` with the latest batches in the log.
    pub(crate) fn keep_newest_copies(&mut self, kept: usize) {
        let mut ranks: Vec<_> = self.iter().filter_map(rank_of_copy).collect();
        let Some(last) = ranks.len().checked_sub(kept + 1) else {
            return;
        };
        let newest = *ranks.select_nth_unstable(last).1;
        self.remove_if(|id, producer| {
            rank_of_copy((id, producer)).is_some_and(|rank| rank <= newest)
        });
    }

    /// Bounds the state while batches are replayed. At least `kept` producers stay.
    pub fn limit_replay(&mut self, kept: usize) {
        if self.len() - self.open.len() > kept.saturating_add(kept / EVICTED_ONE_IN) {
            self.keep_newest_copies(kept);
        }
    }

    /// Sets the last writes after the log was loaded. No producer gets older than it is: its last timestamp is never before
    /// its write, and that of a replayed batch is not before the replay.
    pub(crate) fn estimate_ages(&mut self, now_ms: i64, now_second: i64) {
        for producer in self.by_id.values_mut() {
            let idle_ms = now_ms.saturating_sub(producer.last_timestamp).max(0);
            producer.written_second = now_second - idle_ms / 1000;
        }
    }

    /// Takes the last writes from the state before a truncation, whose replay has brought back evicted producers.
    pub(crate) fn keep_ages_of(&mut self, before: &Self) {
        for (id, producer) in &mut self.by_id {
            let known = before.get(*id);
            producer.written_second = known.map_or(NEVER_WRITTEN, |known| known.written_second);
        }
    }
}

/// The offset of a copy's last batch, and its id. One without a batch detects no duplicate, and has the lowest rank.
fn rank_of_copy((id, producer): (i64, &Producer)) -> Option<(Option<i64>, i64)> {
    let is_evictable = !producer.is_admitted && producer.txn_first_offset.is_none();
    is_evictable.then(|| (producer.marks().last().map(|mark| mark.last_offset), id))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::producer_state::producer::BatchMark;

    const DAY_MS: i64 = 86_400_000;

    /// Their batches are in the order of the arguments.
    fn with_last_timestamps(timestamps: impl IntoIterator<Item = i64>) -> Producers {
        let mut producers = Producers::default();
        for (offset, timestamp) in (0..).zip(timestamps) {
            let mut producer = Producer::new(0, timestamp);
            producer.push(BatchMark {
                last_offset: offset,
                ..BatchMark::default()
            });
            producers.restore(1000 - offset, producer);
        }
        producers
    }

    #[test]
    fn a_producer_is_idle_after_five_minutes_or_its_expiration() {
        for now in 0..1000 {
            assert!((300..310).contains(&(now - idle_before(now, DAY_MS))));
            assert_eq!(now - idle_before(now, 1500), 2);
        }
    }

    #[test]
    fn a_loaded_producer_is_as_old_as_its_last_timestamp_and_not_from_the_future() {
        let mut producers = with_last_timestamps([0, DAY_MS - 1000, 2 * DAY_MS]);
        producers.estimate_ages(DAY_MS, 5);
        assert_eq!(producers.idle(idle_before(5, DAY_MS)), [(5 - 86_400, 1000)]);
        assert_eq!(producers.idle(idle_before(320, DAY_MS)).len(), 3);
    }

    #[test]
    fn a_replay_keeps_the_producers_of_the_last_batches() {
        let mut producers = with_last_timestamps([0; 100]);
        producers.limit_replay(32);
        assert_eq!(producers.len(), 32);
        assert!(producers.iter().all(|(id, _)| id <= 932));
    }
}
