//! Decides whether a thread yields its core before it sleeps. Pure.
//!
//! When clients share its cores, a shard that sleeps after every few requests spends much of its
//! time going to sleep and waking up. Yielding once (`sched_yield`) lets the clients keep sending,
//! so the next turn finds many requests. That pays off only if many arrive. With few requests in
//! flight, or next to a CPU-bound thread, the core is gone for milliseconds while a client waits;
//! on a dedicated core there is no thread to yield to. The result of each yield therefore decides
//! on the next.

use std::time::Duration;

/// The delay that one more task in a turn is worth: about ten times the cost of waking up for it.
/// At a third of this, heartbeats (26 us per task) are borderline and do not keep the thread
/// yielding.
const TIME_PER_TASK: Duration = Duration::from_micros(100);
/// Turns without a yield, after one in which no thread wanted the core and no work arrived.
const PAUSE_WHEN_ALONE: u32 = 8;
/// Turns without a yield, after one that did not pay off. Doubles each time, up to `LONGEST_PAUSE`.
const SHORTEST_PAUSE: u32 = 16;
const LONGEST_PAUSE: u32 = 4096;

/// The yield policy of one thread, based on the result of the last yield.
#[derive(Debug)]
pub(super) struct YieldPolicy {
    /// The number of turns that sleep immediately before the next yield.
    pause: u32,
    next_pause: u32,
    /// The duration of the last yield, until its result is known.
    away: Option<Duration>,
}

impl Default for YieldPolicy {
    fn default() -> Self {
        Self {
            pause: 0,
            next_pause: SHORTEST_PAUSE,
            away: None,
        }
    }
}

impl YieldPolicy {
    /// Called after a turn that ran `tasks` tasks and left nothing runnable. Returns true to yield
    /// and poll again, or false to sleep.
    pub(super) fn after_turn(&mut self, tasks: usize) -> bool {
        if let Some(away) = self.away.take() {
            self.evaluate(away, tasks);
        }
        if tasks == 0 {
            return false;
        }
        let tries = self.pause == 0;
        self.pause = self.pause.saturating_sub(1);
        tries
    }

    /// Records the duration of a yield.
    pub(super) fn record_yield(&mut self, away: Duration) {
        self.away = Some(away);
    }

    fn evaluate(&mut self, away: Duration, tasks: usize) {
        let worth = TIME_PER_TASK.saturating_mul(u32::try_from(tasks).unwrap_or(u32::MAX));
        if away < TIME_PER_TASK {
            if tasks == 0 {
                self.pause = PAUSE_WHEN_ALONE;
            }
        } else if away <= worth {
            self.next_pause = SHORTEST_PAUSE;
        } else {
            self.pause = self.next_pause;
            self.next_pause = (self.next_pause * 2).min(LONGEST_PAUSE);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const AWAY: Duration = Duration::from_millis(3);
    const MANY: usize = 30;

    /// Gives the core away for so long, finds so many tasks, and says after how many turns of one
    /// task it is tried again.
    fn turns_until_next(yield_policy: &mut YieldPolicy, away: Duration, found: usize) -> usize {
        yield_policy.record_yield(away);
        if yield_policy.after_turn(found) {
            return 0;
        }
        1 + (0..).take_while(|_| !yield_policy.after_turn(1)).count()
    }

    #[test]
    fn a_thread_yields_every_turn_while_yields_gather_many_requests() {
        let mut yield_policy = YieldPolicy::default();
        assert!(yield_policy.after_turn(1));
        for _ in 0..100 {
            assert_eq!(turns_until_next(&mut yield_policy, AWAY, MANY), 0);
        }
    }

    #[test]
    fn a_thread_backs_off_while_yields_gather_few_requests() {
        let mut yield_policy = YieldPolicy::default();
        let pauses: Vec<_> = (0..11)
            .map(|_| turns_until_next(&mut yield_policy, AWAY, MANY - 1))
            .collect();
        assert_eq!(
            pauses,
            [16, 32, 64, 128, 256, 512, 1024, 2048, 4096, 4096, 4096]
        );
        assert_eq!(turns_until_next(&mut yield_policy, AWAY, MANY), 0);
        assert_eq!(turns_until_next(&mut yield_policy, AWAY, 1), 16);
    }

    #[test]
    fn a_thread_alone_on_its_core_yields_rarely() {
        let mut yield_policy = YieldPolicy::default();
        let brief = Duration::from_micros(1);
        yield_policy.record_yield(brief);
        assert!(!yield_policy.after_turn(0), "nothing came: it sleeps");
        let turns = (0..).take_while(|_| !yield_policy.after_turn(1)).count();
        assert_eq!(turns, 8);
        assert_eq!(turns_until_next(&mut yield_policy, brief, 1), 0);
    }

    #[test]
    fn a_turn_without_a_task_sleeps() {
        assert!(!YieldPolicy::default().after_turn(0));
    }
}
