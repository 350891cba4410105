//! Decides when a run moves to its next phase. Pure: messages and times in, decisions out.

use std::collections::BTreeMap;

/// How long groups must not have changed before the run begins.
const SETTLED_NANOS: u64 = 400_000_000;
/// How long to wait for further records after the last expected one, if there may be more.
const QUIET_NANOS: u64 = 1_000_000_000;

/// The partition assignments of the consumer groups.
#[derive(Debug, Default)]
pub(crate) struct Groups {
    /// Group, and how many partitions it is to have.
    wanted: BTreeMap<String, usize>,
    assigned: BTreeMap<(String, usize), usize>,
    changed: u64,
}

impl Groups {
    pub(crate) fn expect(&mut self, group: String, partitions: usize) {
        self.wanted.insert(group, partitions);
    }

    pub(crate) fn assigned(&mut self, group: String, member: usize, partitions: usize, now: u64) {
        self.assigned.insert((group, member), partitions);
        self.changed = now;
    }

    /// Every group has all its partitions, and has had them for a while.
    pub(crate) fn are_settled(&self, members: usize, now: u64) -> bool {
        if self.wanted.is_empty() {
            return true;
        }
        let mut sums: BTreeMap<&str, usize> = BTreeMap::new();
        for ((group, _), partitions) in &self.assigned {
            *sums.entry(group).or_default() += partitions;
        }
        let mut wanted = self.wanted.iter();
        let complete = wanted.all(|(group, count)| sums.get(group.as_str()) == Some(count));
        let all_joined = self.assigned.len() >= members;
        complete && all_joined && now.saturating_sub(self.changed) >= SETTLED_NANOS
    }
}

/// Tracks whether the consumers have caught up.
#[derive(Debug, Default)]
pub(crate) struct Drain {
    received: u64,
    progressed: u64,
}

/// How many of the received records may be other than the expected ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Surplus {
    None,
    /// Retries, rebalances and aborted transactions may have added some.
    Few,
    /// Brokers may have stored any of the records that producers gave up on, so no count shows that
    /// all acknowledged records have arrived.
    Unknown,
}

/// What draining has come to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Drained {
    InProgress,
    Complete,
    /// Nothing came for too long.
    Stalled,
}

impl Drain {
    pub(crate) fn begin(now: u64) -> Self {
        Self {
            received: 0,
            progressed: now,
        }
    }

    /// `expected` records are to be read in all. `timeout` is how long to wait for the next one.
    pub(crate) fn poll(
        &mut self,
        received: u64,
        expected: u64,
        surplus: Surplus,
        now: u64,
        timeout: u64,
    ) -> Drained {
        if received != self.received {
            self.received = received;
            self.progressed = now;
        }
        let idle_time = now.saturating_sub(self.progressed);
        let quiet_time = match surplus {
            Surplus::None => 0,
            Surplus::Few => QUIET_NANOS,
            Surplus::Unknown => timeout,
        };
        if received >= expected && idle_time >= quiet_time {
            return Drained::Complete;
        }
        if received < expected && idle_time >= timeout {
            return Drained::Stalled;
        }
        Drained::InProgress
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000_000;

    #[test]
    fn a_group_is_settled_when_all_members_have_all_partitions_for_a_while() {
        let mut groups = Groups::default();
        assert!(groups.are_settled(0, 0));
        groups.expect("g".to_owned(), 10);
        groups.assigned("g".to_owned(), 0, 10, 0);
        assert!(!groups.are_settled(2, SECOND), "a member is missing");
        groups.assigned("g".to_owned(), 1, 5, SECOND);
        assert!(!groups.are_settled(2, 3 * SECOND), "15 of 10 partitions");
        groups.assigned("g".to_owned(), 0, 5, 3 * SECOND);
        assert!(!groups.are_settled(2, 3 * SECOND));
        assert!(groups.are_settled(2, 4 * SECOND));
    }

    #[test]
    fn after_failed_records_the_count_alone_does_not_end_draining() {
        let mut drain = Drain::begin(0);
        let mut poll = |received, second| {
            drain.poll(received, 10, Surplus::Unknown, second * SECOND, 5 * SECOND)
        };
        assert_eq!(
            [poll(12, 0), poll(12, 4), poll(30, 6)],
            [Drained::InProgress; 3]
        );
        assert_eq!(poll(30, 11), Drained::Complete);
    }

    #[test]
    fn draining_ends_with_everything_or_without_progress() {
        let mut drain = Drain::begin(0);
        assert_eq!(
            drain.poll(5, 10, Surplus::None, 1, 10 * SECOND),
            Drained::InProgress
        );
        assert_eq!(
            drain.poll(10, 10, Surplus::None, 2, 10 * SECOND),
            Drained::Complete
        );
        assert_eq!(
            drain.poll(11, 10, Surplus::Few, SECOND, 10 * SECOND),
            Drained::InProgress
        );
        assert_eq!(
            drain.poll(11, 10, Surplus::Few, 3 * SECOND, 10 * SECOND),
            Drained::Complete
        );
        let mut drain = Drain::begin(0);
        assert_eq!(
            drain.poll(5, 10, Surplus::None, SECOND, SECOND),
            Drained::InProgress
        );
        assert_eq!(
            drain.poll(5, 10, Surplus::None, 2 * SECOND, SECOND),
            Drained::Stalled
        );
    }
}
