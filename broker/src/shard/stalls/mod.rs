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

/// One unreachable broker stalls thousands of partitions at once. Each kind has its own limit, so that it hides no
/// other.
static STALL_LINES: [LineLimit; StallKind::ALL.len()] =
    [const { LineLimit::per_period(5, 10) }; StallKind::ALL.len()];

/// The work that makes no progress. The partition need not have a replica on this shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum StallKind {
    /// A follower fetches from its leader.
    Replication,
    /// A leader asks the controller to change the ISR.
    IsrChange,
    /// A coordinator loads or writes its partition of an internal topic.
    Coordinator,
    /// A transaction coordinator writes a marker to the partition.
    Marker,
    /// A replica moves to another log directory.
    DirectoryMove,
    /// An offline replica waits to be replicated again.
    Repair,
    /// Compaction keeps tombstones and transaction markers for a replica that is not in the ISR.
    KeepingTombstones,
    /// The leader of a share partition writes to the dead-letter topic.
    DeadLetter,
    /// A replica moves to another shard.
    ShardMove,
}

impl StallKind {
    pub(crate) const ALL: [Self; 9] = [
        Self::Replication,
        Self::IsrChange,
        Self::Coordinator,
        Self::Marker,
        Self::DirectoryMove,
        Self::Repair,
        Self::KeepingTombstones,
        Self::DeadLetter,
        Self::ShardMove,
    ];

    /// The value of `activity` in the log and in the metric.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Replication => "replication",
            Self::IsrChange => "isr_change",
            Self::Coordinator => "coordinator",
            Self::Marker => "transaction_marker",
            Self::DirectoryMove => "directory_move",
            Self::Repair => "replica_recovery",
            Self::KeepingTombstones => "compaction",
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
    failing: RefCell<HashMap<(StallKind, PartitionId), History>>,
}

impl Stalls {
    /// Records an attempt that made no progress, and returns the backoff before the next one. Work that waits instead of
    /// retrying calls this every few seconds.
    pub(crate) fn report(
        &self,
        kind: StallKind,
        id: PartitionId,
        detail: StallDetail<'_>,
    ) -> Duration {
        let now = clock::monotonic();
        let mut failing = self.failing.borrow_mut();
        if failing.len() == failing.capacity() {
            failing.retain(|_, history| !history.is_abandoned(now));
        }
        let history = failing
            .entry((kind, id))
            .or_insert_with(|| History::new(now));
        let backoff = history.failed(now);
        let limit = &STALL_LINES[kind as usize];
        if history.is_warning_due() && limit.try_acquire_line(now.as_secs()) {
            history.warned();
            tracing::warn!(
                activity = %kind.name(),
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

    /// The work has made progress or has ended. This is cheap enough to call after every success.
    pub(crate) fn clear(&self, kind: StallKind, id: PartitionId) {
        let mut failing = self.failing.borrow_mut();
        if !failing.is_empty() {
            failing.remove(&(kind, id));
        }
    }

    /// Whether the last attempt of the work made no progress.
    pub(crate) fn is_failing(&self, kind: StallKind, id: PartitionId) -> bool {
        let failing = self.failing.borrow();
        let history = failing.get(&(kind, id));
        history.is_some_and(|history| !history.is_abandoned(clock::monotonic()))
    }

    /// Whether the work has made no progress for several seconds.
    pub(crate) fn is_stalled(&self, kind: StallKind, id: PartitionId) -> bool {
        self.is_failing(kind, id) && self.failing.borrow()[&(kind, id)].is_stalled()
    }

    /// The number of stalled partitions for each of [`StallKind::ALL`].
    pub(crate) fn counts(&self) -> [usize; StallKind::ALL.len()] {
        let now = clock::monotonic();
        let mut counts = [0; StallKind::ALL.len()];
        for ((kind, _), history) in self.failing.borrow().iter() {
            if history.is_stalled() && !history.is_abandoned(now) {
                counts[*kind as usize] += 1;
            }
        }
        counts
    }
}
