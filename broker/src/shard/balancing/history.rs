//! What earlier checks and moves mean for the next move: a cause has to last, and a move is not undone. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use protocol::partition_id::PartitionId;

use super::rules::{Cause, Move, Restrictions};

/// For this long after a move, the measured load still shows the replica on its former shard.
const LOAD_LAG: Duration = Duration::from_secs(15);
/// A replica that could not move is left alone for this long, times the number of its attempts.
const REFUSAL_BACKOFF: Duration = Duration::from_secs(5);
const REFUSAL_BACKOFF_MAX: Duration = Duration::from_mins(10);
/// Refusals, and moves of replicas that have been idle since, are forgotten after this time.
const RETENTION: Duration = Duration::from_hours(1);

#[derive(Debug, Default)]
pub(super) struct History {
    /// The first of the consecutive checks that have found each cause.
    since: BTreeMap<Cause, Duration>,
    moved_at: Option<Duration>,
    /// The number of failed attempts, and the time of the last.
    refusals: BTreeMap<PartitionId, (u32, Duration)>,
    /// The former shard, and when the replica was last busy.
    moved_for_load: BTreeMap<PartitionId, (usize, Duration)>,
}

impl History {
    pub(super) fn expire(&mut self, is_busy: impl Fn(PartitionId) -> bool, now: Duration) {
        self.refusals.retain(|_, (_, at)| now < *at + RETENTION);
        self.moved_for_load.retain(|id, (_, busy_at)| {
            if is_busy(*id) {
                *busy_at = now;
            }
            now < *busy_at + RETENTION
        });
    }

    pub(super) fn restrictions(&self, now: Duration) -> Restrictions {
        let refusals = self.refusals.iter().filter(|(_, (attempts, at))| {
            now < *at + REFUSAL_BACKOFF_MAX.min(REFUSAL_BACKOFF * *attempts)
        });
        let moved = self.moved_for_load.iter();
        Restrictions {
            refused: refusals.map(|(id, _)| *id).collect(),
            moved_for_load: moved.map(|(id, (from, _))| (*id, *from)).collect(),
        }
    }

    /// Takes the proposals of a check, and returns the first whose cause has lasted for `delay`.
    pub(super) fn due(
        &mut self,
        mut proposals: BTreeMap<Cause, Move>,
        delay: Duration,
        now: Duration,
    ) -> Option<(Cause, Move)> {
        if self.moved_at.is_some_and(|at| now < at + LOAD_LAG) {
            proposals.retain(|cause, _| matches!(cause, Cause::UnevenTopic(_)));
        }
        self.since.retain(|cause, _| proposals.contains_key(cause));
        for cause in proposals.keys() {
            self.since.entry(*cause).or_insert(now);
        }
        let has_lasted = |cause: &Cause| now >= self.since[cause].saturating_add(delay);
        proposals.into_iter().find(|(cause, _)| has_lasted(cause))
    }

    pub(super) fn moved(&mut self, cause: Cause, done: Move, now: Duration) {
        self.moved_at = Some(now);
        self.refusals.remove(&done.id);
        if let Cause::OverloadedShard(from) = cause {
            self.moved_for_load.insert(done.id, (from, now));
        }
    }

    /// Records that a replica could not move. Returns how often that has happened.
    pub(super) fn refused(&mut self, id: PartitionId, now: Duration) -> u32 {
        let (attempts, at) = self.refusals.entry(id).or_default();
        (*attempts, *at) = (*attempts + 1, now);
        *attempts
    }
}
