//! Which shard should serve a follower's connection: the owner of most of the partitions that it fetches. Pure.
//!
//! The first fetch that names a known partition places the connection. Afterwards a sample of its fetches is counted.
//! They name the partitions that have received records, so busy partitions weigh more than idle ones. An Apache Kafka
//! follower fetches the partitions of all shards over one connection, and each move costs it a new fetch session. So
//! a move needs a clear lead over a whole period, and doubles that period.

use std::time::Duration;

const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);
const PERIOD_MIN: Duration = Duration::from_secs(5);
const PERIOD_MAX: Duration = Duration::from_mins(10);
/// A period lasts until it has counted this many partitions.
const COUNT_MIN: u64 = 32;
/// A connection moves only to a shard with more than this many times the count of its current one.
const LEAD_FACTOR: u64 = 2;

#[derive(Debug, Clone)]
pub(super) struct Affinity {
    /// The partitions counted in this period, by owner.
    counts: Vec<u64>,
    sampled_at: Duration,
    period_start: Duration,
    period: Duration,
}

impl Affinity {
    /// Begins with a connection's first fetch of known partitions, whose `owners` are given. Also returns the shard to
    /// move to, if any.
    pub(super) fn place(
        owners: &[usize],
        current: usize,
        now: Duration,
    ) -> (Box<Self>, Option<usize>) {
        let mut affinity = Box::new(Self {
            counts: Vec::new(),
            sampled_at: now,
            period_start: now,
            period: PERIOD_MIN,
        });
        affinity.count(owners);
        let target = affinity.end_period(current, now);
        (affinity, target)
    }

    pub(super) fn is_sample_due(&self, now: Duration) -> bool {
        now >= self.sampled_at + SAMPLE_INTERVAL
    }

    /// Counts the `owners` of the partitions of a fetch. Returns the shard to move to, if any.
    pub(super) fn sample(
        &mut self,
        owners: &[usize],
        current: usize,
        now: Duration,
    ) -> Option<usize> {
        self.sampled_at = now;
        self.count(owners);
        if now < self.period_start + self.period || self.counts.iter().sum::<u64>() < COUNT_MIN {
            return None;
        }
        let target = self.end_period(current, now)?;
        self.period = PERIOD_MAX.min(self.period * 2);
        Some(target)
    }

    fn count(&mut self, owners: &[usize]) {
        for &owner in owners {
            if owner >= self.counts.len() {
                self.counts.resize(owner + 1, 0);
            }
            self.counts[owner] += 1;
        }
    }

    fn end_period(&mut self, current: usize, now: Duration) -> Option<usize> {
        self.period_start = now;
        let here = self.counts.get(current).copied().unwrap_or(0);
        let counts = self.counts.drain(..).enumerate();
        let (best, count) = counts.max_by_key(|(_, count)| *count)?;
        (count > LEAD_FACTOR * here).then_some(best)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// When and where a connection on shard 0 moves in `seconds`. `owners_at` gives the fetch of each second.
    fn moves(seconds: u64, owners_at: impl Fn(u64) -> Vec<usize>) -> Vec<(u64, usize)> {
        let (mut affinity, target) = Affinity::place(&[0], 0, Duration::ZERO);
        assert_eq!(target, None);
        let (mut current, mut moves) = (0, Vec::new());
        for millis in (0..seconds * 1000).step_by(10) {
            let now = Duration::from_millis(millis);
            if affinity.is_sample_due(now)
                && let Some(target) = affinity.sample(&owners_at(now.as_secs()), current, now)
            {
                current = target;
                moves.push((now.as_secs(), target));
            }
        }
        moves
    }

    #[test]
    fn the_first_fetch_places_a_connection_with_a_clear_majority() {
        let target = |owners: &[usize]| Affinity::place(owners, 1, Duration::ZERO).1;
        assert_eq!(target(&[3]), Some(3));
        assert_eq!(target(&[1, 0, 0, 0]), Some(0));
        assert_eq!(target(&[1, 0, 0]), None);
        assert_eq!(target(&[1]), None);
    }

    #[test]
    fn a_lasting_change_moves_it_once() {
        let owners_at = |second| if second < 20 { vec![0] } else { vec![2] };
        assert_eq!(moves(600, owners_at), [(25, 2)]);
    }

    #[test]
    fn partitions_of_all_shards_or_a_short_burst_do_not_move_it() {
        assert_eq!(moves(600, |_| (0..16).collect()), []);
        assert_eq!(moves(600, |second| vec![usize::from(second == 7)]), []);
        assert_eq!(moves(600, |_| Vec::new()), []);
    }

    #[test]
    fn a_wandering_load_moves_it_less_and_less_often() {
        let owners_at = |second| vec![usize::try_from(second / 20 % 4).unwrap()];
        let moves = moves(3600, owners_at);
        assert!((1..=5).contains(&moves.len()), "{moves:?}");
    }
}
