//! The deadlines of a group's members, and when its topic metadata was last checked. Pure.
//!
//! None of this is persisted: after a restart every member gets its full timeout again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The kinds of member timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Timer {
    /// The member must send its next heartbeat.
    Session,
    /// The member must acknowledge a revocation.
    Revocation,
    /// A classic member must rejoin after it was told to.
    Join,
    /// A classic member must fetch its assignment after it has joined.
    Sync,
}

/// A timer update that a step returns with its response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TimerChange {
    Start {
        member: String,
        timer: Timer,
        deadline: Duration,
    },
    /// Starts the timer unless it is already running.
    StartIfIdle {
        member: String,
        timer: Timer,
        deadline: Duration,
    },
    Stop {
        member: String,
        timer: Timer,
    },
    /// The topic metadata was checked against the image at this offset of the metadata log.
    MetadataChecked {
        image_offset: i64,
        group_epoch: i32,
    },
    /// A resolution of the patterns with this image is in progress or complete.
    Resolved {
        image_offset: i64,
        at_ms: i64,
    },
}

/// The timers of one group's members.
#[derive(Debug, Default)]
pub struct MemberTimers {
    deadlines: BTreeMap<(String, Timer), Duration>,
    by_time: BTreeSet<(Duration, String, Timer)>,
    /// When the group's entry in the coordinator's timer queue fires, if it has one.
    queued_at: Option<Duration>,
    /// The image offset of the last metadata check, and the group epoch that resulted.
    last_checked: Option<(i64, i32)>,
    /// The image offset and the time of the last pattern resolution.
    resolved: Option<(i64, i64)>,
}

impl MemberTimers {
    pub(crate) fn apply(&mut self, changes: impl IntoIterator<Item = TimerChange>) {
        for change in changes {
            match change {
                TimerChange::Start {
                    member,
                    timer,
                    deadline,
                } => self.start(member, timer, deadline),
                TimerChange::StartIfIdle {
                    member,
                    timer,
                    deadline,
                } => {
                    let key = (member, timer);
                    if !self.deadlines.contains_key(&key) {
                        self.start(key.0, timer, deadline);
                    }
                }
                TimerChange::Stop { member, timer } => self.stop(&(member, timer)),
                TimerChange::MetadataChecked {
                    image_offset,
                    group_epoch,
                } => self.last_checked = Some((image_offset, group_epoch)),
                TimerChange::Resolved {
                    image_offset,
                    at_ms,
                } => self.resolved = Some((image_offset, at_ms)),
            }
        }
    }

    pub(crate) fn start(&mut self, member: String, timer: Timer, deadline: Duration) {
        let key = (member, timer);
        self.stop(&key);
        self.by_time.insert((deadline, key.0.clone(), timer));
        self.deadlines.insert(key, deadline);
    }

    pub(crate) fn stop(&mut self, key: &(String, Timer)) {
        if let Some(deadline) = self.deadlines.remove(key) {
            let (member, timer) = key;
            self.by_time.remove(&(deadline, member.clone(), *timer));
        }
    }

    /// Cancels all timers of a removed member.
    pub(crate) fn cancel_all(&mut self, member: &str) {
        for timer in [Timer::Session, Timer::Revocation, Timer::Join, Timer::Sync] {
            self.stop(&(member.to_owned(), timer));
        }
    }

    /// Returns the time for a new entry in the coordinator's timer queue, if one is needed.
    /// Heartbeats postpone deadlines, so an entry may fire too early, which is harmless.
    pub(crate) fn next_queue_entry(&mut self) -> Option<Duration> {
        let (deadline, ..) = self.by_time.first()?;
        if self
            .queued_at
            .is_some_and(|queued_at| queued_at <= *deadline)
        {
            return None;
        }
        self.queued_at = Some(*deadline);
        self.queued_at
    }

    /// Removes the expired timers and returns their members.
    pub(crate) fn take_expired(&mut self, now: Duration) -> BTreeSet<String> {
        if self.queued_at.is_some_and(|queued_at| queued_at <= now) {
            self.queued_at = None;
        }
        let mut members = BTreeSet::new();
        while let Some((deadline, member, timer)) = self.by_time.first().cloned() {
            if deadline > now {
                break;
            }
            self.stop(&(member.clone(), timer));
            members.insert(member);
        }
        members
    }

    /// The image offset of the last check of the topic metadata, unless the epoch that resulted
    /// from that check was not written.
    pub(crate) fn metadata_checked_at(&self, group_epoch: i32) -> Option<i64> {
        let (offset, epoch) = self.last_checked?;
        (group_epoch >= epoch).then_some(offset)
    }

    /// Returns the image offset and the time of the last pattern resolution.
    pub(crate) fn resolved(&self) -> Option<(i64, i64)> {
        self.resolved
    }
}
