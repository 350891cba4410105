//! Background work of a shard that retries without progress: its backoff, its warnings and its metric. Shell; `history`
//! has the rules.

mod history;

use std::cell::RefCell;
use std::fmt::Display;
use std::time::Duration;

use foldhash::HashMap;
use host::logging::line_limit::LineLimit;
use protocol::partition_id::PartitionId;
use runtime::clock;

use crate::shard::stalls::history::History;

/// One unreachable broker stalls thousands of partitions at once. Each activity has its own limit, so that it hides no
/// other.
static STALL_LINES: [LineLimit; Activity::ALL.len()] =
    [const { LineLimit::per_period(5, 10) }; Activity::ALL.len()];

/// A kind of background work on a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Activity {
    /// A follower fetches from its leader.
    Replication,
    /// A leader asks the controller to change the ISR.
    IsrChange,
    /// A coordinator loads or writes its partition of an internal topic.
    Coordinator,
    /// A transaction coordinator writes a marker to the partition.
    Marker,
    /// A replica moves to another log directory.
    Move,
    /// An offline replica waits to be replicated again.
    Recovery,
    /// Compaction keeps tombstones and transaction markers for a replica that is not in the ISR.
    Compaction,
    /// The leader of a share partition writes to the dead-letter topic.
    DeadLetter,
    /// A replica moves to another shard.
    ShardMove,
}

impl Activity {
    pub(crate) const ALL: [Self; 9] = [
        Self::Replication,
        Self::IsrChange,
        Self::Coordinator,
        Self::Marker,
        Self::Move,
        Self::Recovery,
        Self::Compaction,
        Self::DeadLetter,
        Self::ShardMove,
    ];

    /// Its name in the log and in the metric.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Replication => "replication",
            Self::IsrChange => "isr_change",
            Self::Coordinator => "coordinator",
            Self::Marker => "transaction_marker",
            Self::Move => "directory_move",
            Self::Recovery => "replica_recovery",
            Self::Compaction => "compaction",
            Self::DeadLetter => "dead_letter",
            Self::ShardMove => "shard_move",
        }
    }
}

/// What the warning says about a failed attempt.
#[derive(Clone, Copy)]
pub(crate) struct StallDetail<'a> {
    /// As in `orders-3`.
    pub(crate) partition: &'a dyn Display,
    /// The node to which the request was sent, if any.
    pub(crate) peer: Option<i32>,
    pub(crate) cause: &'a dyn Display,
}

#[derive(Debug, Default)]
pub(crate) struct Stalls {
    failing: RefCell<HashMap<(Activity, PartitionId), History>>,
}

impl Stalls {
    /// Records an attempt that made no progress, and returns the backoff before the next one. Work that waits instead of
    /// retrying calls this every few seconds.
    pub(crate) fn report(
        &self,
        activity: Activity,
        id: PartitionId,
        detail: StallDetail<'_>,
    ) -> Duration {
        let now = clock::monotonic();
        let mut failing = self.failing.borrow_mut();
        if failing.len() == failing.capacity() {
            failing.retain(|_, history| !history.is_abandoned(now));
        }
        let history = failing
            .entry((activity, id))
            .or_insert_with(|| History::new(now));
        let backoff = history.failed(now);
        let limit = &STALL_LINES[activity as usize];
        if history.is_warning_due() && limit.try_acquire_line(now.as_secs()) {
            history.warned();
            tracing::warn!(
                activity = %activity.name(),
                partition = %detail.partition,
                peer = detail.peer,
                seconds = history.duration().as_secs(),
                suppressed_lines = limit.take_suppressed(),
                "stalled: {}",
                detail.cause
            );
        }
        backoff
    }

    /// The activity has made progress or has ended. This is cheap enough to call after every success.
    pub(crate) fn clear(&self, activity: Activity, id: PartitionId) {
        let mut failing = self.failing.borrow_mut();
        if !failing.is_empty() {
            failing.remove(&(activity, id));
        }
    }

    /// Whether the last attempt of the activity made no progress.
    pub(crate) fn is_failing(&self, activity: Activity, id: PartitionId) -> bool {
        let failing = self.failing.borrow();
        let history = failing.get(&(activity, id));
        history.is_some_and(|history| !history.is_abandoned(clock::monotonic()))
    }

    /// Whether the activity has made no progress for several seconds.
    pub(crate) fn is_stalled(&self, activity: Activity, id: PartitionId) -> bool {
        self.is_failing(activity, id) && self.failing.borrow()[&(activity, id)].is_stalled()
    }

    /// The number of stalled partitions for each of [`Activity::ALL`].
    pub(crate) fn counts(&self) -> [usize; Activity::ALL.len()] {
        let now = clock::monotonic();
        let mut counts = [0; Activity::ALL.len()];
        for ((activity, _), history) in self.failing.borrow().iter() {
            if history.is_stalled() && !history.is_abandoned(now) {
                counts[*activity as usize] += 1;
            }
        }
        counts
    }
}
