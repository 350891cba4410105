//! The log's metadata: its start and end, the first offset of each epoch, and the quorum at each offset.
//!
//! Pure. The records are on the shell's disk. Uncommitted batches are also kept here, until they are handed to the
//! application.

use std::collections::VecDeque;

use crate::batch::{Batch, Position};
use crate::quorum::Quorum;

/// The result of comparing a follower's log end with the leader's log.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Match {
    /// The logs match up to the follower's end.
    Agrees,
    /// They match at most up to this position.
    Diverges(Position),
    /// The next records are no longer in the log, so the follower needs this snapshot.
    NeedsSnapshot(Position),
}

#[derive(Debug)]
pub(crate) struct Log {
    /// The log start.
    start: Position,
    /// The latest snapshot, at or after the start.
    snapshot: Position,
    end: i64,
    /// Each epoch with its first offset. The first entry is the epoch of `start`, regardless of where that epoch began.
    epochs: Vec<(i32, i64)>,
    /// Each quorum with the offset at which it takes effect. The first entry covers everything before the second.
    quorums: Vec<(i64, Quorum)>,
    /// The batches that have not been handed to the application yet.
    tail: VecDeque<Batch>,
    tail_bytes: usize,
}

impl Log {
    /// Creates an empty log.
    pub(crate) fn new(start: Position, snapshot: Position, quorum: Quorum) -> Self {
        Self {
            start,
            snapshot,
            end: start.offset,
            epochs: vec![(start.epoch, start.offset)],
            quorums: vec![(i64::MIN, quorum)],
            tail: VecDeque::new(),
            tail_bytes: 0,
        }
    }

    pub(crate) fn start(&self) -> Position {
        self.start
    }

    pub(crate) fn snapshot(&self) -> Position {
        self.snapshot
    }

    pub(crate) fn end(&self) -> Position {
        Position {
            epoch: self.epochs.last().map_or(0, |(epoch, _)| *epoch),
            offset: self.end,
        }
    }

    pub(crate) fn quorum(&self) -> &Quorum {
        let last = self.quorums.last();
        #[expect(clippy::expect_used, reason = "the first one is never removed")]
        let (_, quorum) = last.expect("there is always a quorum");
        quorum
    }

    /// The offset at which the current quorum was written; `None` if it is not in the log.
    pub(crate) fn quorum_offset(&self) -> Option<i64> {
        let last = self.quorums.last().map(|(offset, _)| *offset);
        last.filter(|offset| *offset >= 0)
    }

    /// The quorum in force at `offset`, and all later ones.
    pub(crate) fn quorums_from(&self, offset: i64) -> impl Iterator<Item = &Quorum> {
        let after = self.quorums.partition_point(|(from, _)| *from < offset);
        let in_force = after.saturating_sub(1);
        self.quorums[in_force..].iter().map(|(_, quorum)| quorum)
    }

    /// The largest epoch that is not above the given one, with its end offset.
    pub(crate) fn end_of_epoch(&self, epoch: i32) -> Position {
        let after = self.epochs.partition_point(|(known, _)| *known <= epoch);
        match after.checked_sub(1) {
            None => self.start,
            Some(at) => Position {
                epoch: self.epochs[at].0,
                offset: self.epochs.get(after).map_or(self.end, |(_, first)| *first),
            },
        }
    }

    /// Compares the end of a follower's log with this one.
    pub(crate) fn compare(&self, follower_end: Position) -> Match {
        if follower_end.offset == 0 && self.snapshot.offset > 0 {
            return Match::NeedsSnapshot(self.snapshot);
        }
        if follower_end.offset == 0 && self.start.offset == 0 {
            return Match::Agrees;
        }
        let is_before = follower_end.offset < self.start.offset
            || follower_end.epoch < self.start.epoch
            || (follower_end.offset == self.start.offset && follower_end.epoch != self.start.epoch);
        if is_before && self.start.offset > 0 {
            return Match::NeedsSnapshot(self.snapshot);
        }
        let end = self.end_of_epoch(follower_end.epoch);
        if end.epoch == follower_end.epoch && follower_end.offset <= end.offset {
            Match::Agrees
        } else {
            Match::Diverges(end)
        }
    }

    /// Adds a batch that begins where the log ends.
    pub(crate) fn push(&mut self, batch: Batch) {
        let end = self.end();
        assert_eq!(batch.base_offset, end.offset, "the log has no gaps");
        assert!(batch.epoch >= end.epoch, "epochs never decrease");
        if batch.epoch > end.epoch {
            self.epochs.push((batch.epoch, batch.base_offset));
        }
        self.track_quorum(&batch);
        self.end = batch.next_offset;
        self.tail_bytes += batch.bytes.len();
        self.tail.push_back(batch);
    }

    fn track_quorum(&mut self, batch: &Batch) {
        if batch.kraft_version.is_none() && batch.voters.is_none() {
            return;
        }
        let mut quorum = self.quorum().clone();
        if let Some(version) = batch.kraft_version {
            quorum.kraft_version = version;
        }
        if let Some(voters) = &batch.voters {
            quorum.voters = voters.clone();
        }
        self.quorums.push((batch.base_offset, quorum));
    }

    /// Removes everything from `offset` on, which must be a batch boundary.
    pub(crate) fn truncate(&mut self, offset: i64) {
        self.end = offset;
        let first = self.epochs[0];
        self.epochs.retain(|(_, begin)| *begin < offset);
        if self.epochs.is_empty() {
            self.epochs.push(first);
        }
        self.quorums.retain(|(from, _)| *from < offset);
        while let Some(batch) = self.tail.pop_back_if(|batch| batch.base_offset >= offset) {
            self.tail_bytes -= batch.bytes.len();
        }
    }

    /// The size of the batches that have not been handed to the application.
    pub(crate) fn tail_bytes(&self) -> usize {
        self.tail_bytes
    }

    /// Moves the whole batches before `offset` to `out`, for the application to apply.
    pub(crate) fn drain_committed(&mut self, offset: i64, out: &mut Vec<Batch>) {
        while let Some(batch) = self.tail.pop_front_if(|batch| batch.next_offset <= offset) {
            self.tail_bytes -= batch.bytes.len();
            out.push(batch);
        }
        if self.tail.is_empty() {
            self.tail.shrink_to_fit(); // at startup it holds the whole log
        }
    }

    /// Records a new snapshot. The log that the previous snapshot covers may now be deleted. Returns the new log start.
    pub(crate) fn add_snapshot(&mut self, end: Position) -> Position {
        let before = std::mem::replace(&mut self.snapshot, end);
        if before.offset > self.start.offset {
            self.start = before;
            let kept = self
                .epochs
                .partition_point(|(_, first)| *first < before.offset);
            self.epochs.drain(..kept);
            self.epochs.insert(0, (before.epoch, before.offset));
            let in_force = self
                .quorums
                .partition_point(|(from, _)| *from < before.offset);
            self.quorums.drain(..in_force.saturating_sub(1));
        }
        self.start
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::Bytes;

    use super::*;
    use crate::quorum::{DirectoryId, ReplicaKey, Voter, VoterSet};

    fn at(epoch: i32, offset: i64) -> Position {
        Position { epoch, offset }
    }

    fn batch(log: &Log, epoch: i32, records: i64) -> Batch {
        Batch {
            base_offset: log.end,
            next_offset: log.end + records,
            epoch,
            kraft_version: None,
            voters: None,
            bytes: Bytes::new(),
        }
    }

    /// A log after `start` with a batch for each epoch and number of records.
    fn log(start: Position, batches: &[(i32, i64)]) -> Log {
        let mut log = Log::new(start, start, Quorum::default());
        for (epoch, records) in batches {
            let batch = batch(&log, *epoch, *records);
            log.push(batch);
        }
        log
    }

    #[test]
    fn logs_agree_up_to_the_end_of_a_common_epoch() {
        let log = log(at(0, 0), &[(1, 3), (1, 2), (4, 5)]);
        assert_eq!(log.end(), at(4, 10));
        assert_eq!(log.compare(at(1, 5)), Match::Agrees);
        assert_eq!(log.compare(at(1, 7)), Match::Diverges(at(1, 5)));
        assert_eq!(log.compare(at(3, 9)), Match::Diverges(at(1, 5)));
        assert_eq!(log.compare(at(4, 11)), Match::Diverges(at(4, 10)));
        assert_eq!(log.compare(at(0, 0)), Match::Agrees);
    }

    #[test]
    fn a_follower_before_the_log_start_needs_the_snapshot() {
        let mut log = log(at(0, 0), &[(1, 3), (1, 2), (4, 5), (5, 1)]);
        assert_eq!(log.add_snapshot(at(1, 5)), at(0, 0));
        assert_eq!(log.compare(at(0, 0)), Match::NeedsSnapshot(at(1, 5)));
        assert_eq!(log.compare(at(1, 3)), Match::Agrees);
        assert_eq!(log.add_snapshot(at(4, 10)), at(1, 5));
        assert_eq!(log.compare(at(1, 3)), Match::NeedsSnapshot(at(4, 10)));
        assert_eq!(log.compare(at(1, 5)), Match::Agrees);
        assert_eq!(log.compare(at(4, 10)), Match::Agrees);
        assert_eq!(log.compare(at(2, 5)), Match::NeedsSnapshot(at(4, 10)));
        assert_eq!(log.end(), at(5, 11));
    }

    #[test]
    fn truncation_restores_the_previous_voters_and_epoch() {
        let directory = DirectoryId::NONE;
        let voter = Voter {
            key: ReplicaKey { id: 1, directory },
            endpoints: Vec::new(),
            kraft_versions: (0, 1),
        };
        let mut log = log(at(0, 0), &[(1, 3)]);
        let changed = Batch {
            voters: Some(Arc::new(VoterSet::new([voter]))),
            ..batch(&log, 2, 1)
        };
        log.push(changed);
        assert_eq!(
            (log.quorum().voters.len(), log.quorum_offset()),
            (1, Some(3))
        );
        log.truncate(3);
        assert_eq!((log.quorum().voters.len(), log.quorum_offset()), (0, None));
        assert_eq!(log.end(), at(1, 3));
        log.truncate(0);
        assert_eq!(log.end(), at(0, 0));
    }

    #[test]
    fn a_batch_is_drained_once_and_whole() {
        let mut log = log(at(0, 0), &[(1, 3), (1, 2)]);
        let mut out = Vec::new();
        log.drain_committed(4, &mut out);
        log.drain_committed(5, &mut out);
        let ends: Vec<i64> = out.iter().map(|batch| batch.next_offset).collect();
        assert_eq!(ends, [3, 5]);
    }
}
