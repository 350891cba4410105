//! When slow commits and pauses of the process are a symptom. Pure.
//!
//! The scheduler keeps the queue of a saturated disk short, so its commits usually stay far below the threshold. Where they
//! do not, those of the peers are as slow, unless this broker alone catches up.

use std::collections::VecDeque;
use std::time::Duration;

/// A shorter delay is no symptom. A throttled disk or CPU alone can delay a write by 100 ms.
const DELAY_MIN: Duration = Duration::from_millis(200);
/// A symptom lasts this long after the last slow commit or pause.
const SYMPTOM_LASTS: Duration = Duration::from_secs(3);
/// A disk is slow if its commits were in so many of the last seconds that had any.
const SLOW_SAMPLES_MIN: usize = 4;
const SAMPLES_MAX: usize = 6;
/// A disk without commits for this long reports no delay, because its samples may be from a fault that has ended.
const IDLE_AFTER: Duration = Duration::from_secs(10);
/// A node keeps pausing if it has had so many pauses within this time, and has lost a tenth of it.
const PAUSES_MIN: usize = 3;
const PAUSES_WINDOW: Duration = Duration::from_secs(20);
/// This makes a tenth of that window count as [`DELAY_MIN`].
const LOST_TIME_PER_DELAY: u32 = 10;

/// What was written to a log directory in about a second.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Writes {
    pub(crate) commits: u64,
    /// The sum of their latencies.
    pub(crate) commit_time: Duration,
    /// For how long the oldest commit that is still in flight has been.
    pub(crate) oldest_commit: Duration,
    /// Of commits and direct writes.
    pub(crate) bytes: u64,
    /// The part that replicas have appended in order to join the ISR.
    pub(crate) catch_up_bytes: u64,
}

impl Writes {
    /// Zero says nothing about the disk. A catch-up takes all that the disk can do, so then only a second in which it
    /// completes nothing counts.
    pub(super) fn delay(self) -> Duration {
        if 2 * self.catch_up_bytes > self.bytes {
            return Duration::ZERO;
        }
        let commits = u32::try_from(self.commits).unwrap_or(u32::MAX);
        let mean = self.commit_time.checked_div(commits);
        mean.unwrap_or_default().max(self.oldest_commit)
    }
}

/// The latencies of the commits to one log directory, with one sample for each second.
#[derive(Debug, Default)]
pub(super) struct CommitDelays {
    samples: VecDeque<Duration>,
    last_sample_at: Duration,
    last_slow_at: Duration,
}

impl CommitDelays {
    /// `delay` is zero for a second without commits.
    pub(super) fn record(&mut self, delay: Duration, now: Duration) {
        if delay.is_zero() {
            return;
        }
        if self.samples.len() == SAMPLES_MAX {
            self.samples.pop_front();
        }
        self.samples.push_back(delay);
        self.last_sample_at = now;
        if delay >= DELAY_MIN {
            self.last_slow_at = now;
        }
    }

    /// The delay that most samples reach.
    fn usual(&self) -> Duration {
        let mut samples = Vec::from_iter(self.samples.iter().copied());
        samples.sort_unstable();
        let mut longest_first = samples.into_iter().rev();
        longest_first.nth(SLOW_SAMPLES_MIN - 1).unwrap_or_default()
    }

    pub(super) fn symptom(&self, now: Duration) -> Option<Duration> {
        let is_recent = now < self.last_slow_at + SYMPTOM_LASTS;
        Some(self.usual()).filter(|delay| is_recent && *delay >= DELAY_MIN)
    }

    /// It includes the last sample, so that a disk which has had fewer slow commits than another does not pass as well.
    pub(super) fn delay(&self, now: Duration) -> Duration {
        let latest = self.samples.back();
        let latest = latest.filter(|_| now < self.last_sample_at + IDLE_AFTER);
        latest.map_or(Duration::ZERO, |latest| self.usual().max(*latest))
    }
}

/// The recent pauses of the process, each with its end and its length.
#[derive(Debug, Default)]
pub(super) struct Pauses(VecDeque<(Duration, Duration)>);

impl Pauses {
    /// Records by how much a sleep of a thread that does no other work was too long.
    pub(super) fn record(&mut self, late_by: Duration, now: Duration) {
        self.0.retain(|(end, _)| now < *end + PAUSES_WINDOW);
        if late_by >= DELAY_MIN {
            self.0.push_back((now, late_by));
        }
    }

    pub(super) fn symptom(&self, now: Duration) -> Option<Duration> {
        let (last_end, _) = self.0.back()?;
        let keeps_pausing = self.0.len() >= PAUSES_MIN && now < *last_end + SYMPTOM_LASTS;
        Some(self.delay()).filter(|delay| keeps_pausing && *delay >= DELAY_MIN)
    }

    pub(super) fn delay(&self) -> Duration {
        let lost: Duration = self.0.iter().map(|(_, length)| *length).sum();
        lost / LOST_TIME_PER_DELAY
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commit_symptom(delays_ms: &[u64]) -> Option<u128> {
        let mut delays = CommitDelays::default();
        let mut now = Duration::ZERO;
        for delay in delays_ms {
            now += Duration::from_secs(1);
            delays.record(Duration::from_millis(*delay), now);
        }
        delays.symptom(now).map(|delay| delay.as_millis())
    }

    #[test]
    fn a_disk_is_slow_if_most_of_its_recent_commits_are() {
        assert_eq!(commit_symptom(&[1, 1, 300, 310, 320, 330]), Some(300));
        assert_eq!(commit_symptom(&[1, 1000, 2000, 3000, 4000]), Some(1000));
        assert_eq!(commit_symptom(&[300, 0, 0, 300, 0, 300, 0, 300]), Some(300));
        assert_eq!(commit_symptom(&[1, 1, 1000, 2000, 3000, 1]), None);
        assert_eq!(commit_symptom(&[150; 60]), None);
    }

    #[test]
    fn only_a_hang_counts_while_most_bytes_are_those_of_a_catch_up() {
        let delay_ms = |bytes, catch_up_bytes, oldest_ms| {
            let writes = Writes {
                commits: 2,
                commit_time: Duration::from_millis(600),
                oldest_commit: Duration::from_millis(oldest_ms),
                bytes,
                catch_up_bytes,
            };
            writes.delay().as_millis()
        };
        assert_eq!(delay_ms(1000, 400, 0), 300);
        assert_eq!(delay_ms(1000, 600, 2000), 0);
        assert_eq!(delay_ms(0, 0, 2000), 2000);
    }

    #[test]
    fn the_symptom_ends_with_fast_commits_or_without_any() {
        assert_eq!(commit_symptom(&[300, 300, 300, 300, 1, 1, 1]), None);
        assert_eq!(commit_symptom(&[300, 300, 300, 300, 0, 0, 0]), None);
    }

    #[test]
    fn the_delay_outlasts_a_second_without_commits_but_not_an_idle_disk() {
        let slow = Duration::from_millis(300);
        for slow_seconds in [1, 6] {
            let mut delays = CommitDelays::default();
            let mut now = Duration::ZERO;
            for _ in 0..slow_seconds {
                now += Duration::from_secs(1);
                delays.record(slow, now);
            }
            let next = now + Duration::from_secs(1);
            delays.record(Duration::ZERO, next);
            assert_eq!(delays.delay(next), slow);
            assert_eq!(delays.delay(now + IDLE_AFTER), Duration::ZERO);
        }
    }

    #[test]
    fn a_node_keeps_pausing_if_several_pauses_take_a_tenth_of_its_time() {
        for (count, length_ms, every_ms, has_symptom) in [
            (3, 2_000, 3_000, true),
            (8, 300, 1_000, true),
            (1, 8_000, 9_000, false),
            (5, 250, 1_000, false),
            (5, 2_000, 15_000, false),
            (50, 100, 200, false),
        ] {
            let mut pauses = Pauses::default();
            let mut now = Duration::ZERO;
            for _ in 0..count {
                now += Duration::from_millis(every_ms);
                pauses.record(Duration::from_millis(length_ms), now);
            }
            let case = format!("{count} of {length_ms} ms");
            assert_eq!(pauses.symptom(now).is_some(), has_symptom, "{case}");
            assert_eq!(pauses.symptom(now + SYMPTOM_LASTS), None, "{case}");
        }
    }
}
