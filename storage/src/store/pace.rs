//! Decides how long the next commit waits for more appends. Pure.
//!
//! A commit costs the disk and the core nearly the same regardless of its size. Clients that wait
//! for a response before sending again return shortly after the commit that acknowledged them, but
//! not all in one turn. Committing as soon as the first arrives would split them into ever smaller
//! groups, each with its own commit. Only a busy core waits; an idle one has time for small
//! commits.

use std::time::Duration;

use crate::scheduler::MEDIUM_BYTES_MIN;

/// A commit of this size does not wait, because its fixed cost is small in comparison.
const COMMIT_NOW_BYTES: u64 = 512 * 1024;
/// With fewer appends the next commit does not wait: the added latency would exceed the saving.
const APPENDS_MIN: usize = 16;
/// The longest wait after the last commit. Clients that have not returned by then are busy
/// elsewhere.
const WAIT_MAX: Duration = Duration::from_millis(2);

/// Decides when the next commit begins.
#[derive(Debug, Default)]
pub(super) struct Pace {
    /// Appends that no commit has taken.
    pending: usize,
    /// One of them is so small that it does not wait for a busy disk. Others would only queue their writes behind the rest.
    pub(super) has_small: bool,
    /// Commit as soon as this many appends are pending.
    expected: usize,
    /// After this time commit whatever is pending.
    pub(super) waits_until: Duration,
}

impl Pace {
    pub(super) fn appended(&mut self, bytes: u64) {
        self.pending += 1;
        self.has_small |= bytes < MEDIUM_BYTES_MIN;
    }

    /// Gives up on the appends that were expected.
    pub(super) fn expect_no_more(&mut self) {
        self.expected = 0;
    }

    /// Takes all pending appends for a commit, and returns their number for [`Pace::committed`].
    pub(super) fn take(&mut self) -> usize {
        self.has_small = false;
        std::mem::take(&mut self.pending)
    }

    /// Records the end of a commit. The next one expects the clients that it acknowledged, plus
    /// those that arrived meanwhile.
    pub(super) fn committed(&mut self, taken: usize, now: Duration) {
        self.expected = if taken < APPENDS_MIN {
            0
        } else {
            taken + self.pending
        };
        self.waits_until = now + WAIT_MAX;
    }

    /// Whether the next commit may begin before [`Pace::waits_until`].
    pub(super) fn is_enough(&self, pending_bytes: u64) -> bool {
        self.pending >= self.expected || is_large_enough(pending_bytes)
    }
}

/// Whether the commit begins now, without the appends that the rest of the turn would bring.
pub(super) fn is_large_enough(pending_bytes: u64) -> bool {
    pending_bytes >= COMMIT_NOW_BYTES
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(taken: usize, came: usize) -> Pace {
        let mut pace = Pace::default();
        (0..taken).for_each(|_| pace.appended(1));
        assert_eq!(pace.take(), taken);
        (0..came).for_each(|_| pace.appended(1));
        pace.committed(taken, Duration::from_secs(1));
        pace
    }

    #[test]
    fn a_commit_waits_for_as_many_appends_as_the_last_one_acknowledged() {
        let mut pace = after(20, 5);
        assert_eq!(pace.waits_until, Duration::from_millis(1_002));
        for _ in 0..20 {
            assert!(!pace.is_enough(4_096));
            pace.appended(1);
        }
        assert!(pace.is_enough(4_096));
    }

    #[test]
    fn few_are_not_waited_for() {
        assert!(after(APPENDS_MIN - 1, 100).is_enough(0));
        assert!(Pace::default().is_enough(0));
    }

    #[test]
    fn many_bytes_do_not_wait() {
        assert!(after(20, 0).is_enough(COMMIT_NOW_BYTES));
    }
}
