//! The timer queue of the group coordinator. Pure.
//!
//! A heartbeat only moves its member's deadline. The queue entry stays, and is rescheduled if it
//! fires too early. Heartbeats therefore do not touch the queue, and each member has one valid
//! entry.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::rc::Rc;
use std::time::Duration;

use crate::group::GroupId;

/// The kind of deadline.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TimerKind {
    /// A member's session timeout, or the time that a pending member has to join.
    Session { member_id: Rc<str> },
    /// The timeout of a rebalance phase.
    Rebalance,
    /// A deadline of a consumer group, which tracks the individual deadlines itself.
    Consumer,
    /// A deadline of a share or streams group, tracked in the same way.
    ShareOrStreams,
}

/// A scheduled deadline of a group.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Entry {
    /// By the monotonic clock.
    pub(crate) at: Duration,
    pub(crate) group_id: GroupId,
    pub(crate) kind: TimerKind,
}

/// The deadlines of all groups of one partition, earliest first.
#[derive(Debug, Default)]
pub(crate) struct TimerQueue {
    entries: BinaryHeap<Reverse<Entry>>,
}

impl TimerQueue {
    pub(crate) fn add(&mut self, at: Duration, group_id: &GroupId, kind: TimerKind) {
        self.entries.push(Reverse(Entry {
            at,
            group_id: Rc::clone(group_id),
            kind,
        }));
    }

    pub(crate) fn next(&self) -> Option<Duration> {
        self.entries.peek().map(|Reverse(entry)| entry.at)
    }

    /// Removes the next expired entry. Its group decides whether the entry is still valid.
    pub(crate) fn pop(&mut self, now: Duration) -> Option<Entry> {
        if self.next()? > now {
            return None;
        }
        self.entries.pop().map(|Reverse(entry)| entry)
    }
}
