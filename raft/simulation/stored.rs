//! What one disk holds, and the parts of writes that change it.

use std::sync::Arc;

use raft::{Batch, ControlRecords as _, Persist, Position, Quorum, Snapshot, Vote, VoterSet};

use super::application::Records;

/// One part of a write: what a crash keeps or loses.
#[derive(Clone, Debug)]
pub(crate) enum Record {
    /// Epoch and vote. A Kafka voter also stores the leader.
    Vote(Vote, Option<i32>),
    Snapshot(Snapshot),
    Truncate(i64),
    /// The whole log is discarded, and restarts after the latest snapshot.
    Replace,
    Batch(Batch),
    /// The log before the offset may be deleted. This many of its batches are kept for now.
    Compact(i64, usize),
}

/// The parts of a node's write in their order. `retained_batches` is the number of batches that compaction does not delete yet.
pub(crate) fn records(write: &Persist, retained_batches: usize) -> Vec<Record> {
    let mut records = Vec::new();
    records.extend(write.vote().map(|vote| Record::Vote(vote, None)));
    records.extend(write.snapshot().cloned().map(Record::Snapshot));
    records.extend(write.truncate_to().map(|to| {
        if write.is_log_replaced() {
            Record::Replace
        } else {
            Record::Truncate(to)
        }
    }));
    records.extend(write.batches().iter().cloned().map(Record::Batch));
    let compaction = write.compact_to();
    records.extend(compaction.map(|offset| Record::Compact(offset, retained_batches)));
    records
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Stored {
    pub(crate) vote: Vote,
    pub(crate) leader: Option<i32>,
    /// The newest two, the newest last.
    pub(crate) snapshots: Vec<Snapshot>,
    pub(crate) log_start: Position,
    pub(crate) batches: Vec<Batch>,
}

impl Stored {
    /// Applies a record. An error is a contract violation.
    pub(crate) fn apply(&mut self, record: Record) -> Result<(), String> {
        match record {
            Record::Vote(vote, leader) => {
                let before = self.vote;
                let is_kept = vote.epoch == before.epoch
                    && (before.voted.is_none() || before.voted == vote.voted);
                if vote.epoch <= before.epoch && !is_kept {
                    return Err(format!("{vote:?} is written over {before:?}"));
                }
                (self.vote, self.leader) = (vote, leader);
            }
            Record::Snapshot(snapshot) => {
                if snapshot.end.offset <= self.snapshot().offset {
                    return Err(format!("the snapshot falls back to {:?}", snapshot.end));
                }
                self.snapshots.push(snapshot);
                let old = self.snapshots.len().saturating_sub(2);
                self.snapshots.drain(..old);
            }
            Record::Truncate(to) => {
                self.batches.retain(|batch| batch.next_offset <= to);
                if self.log_end().offset != to {
                    return Err(format!("the log is truncated at {to}, inside a batch"));
                }
            }
            Record::Replace => {
                self.batches.clear();
                self.log_start = self.snapshot();
            }
            Record::Batch(batch) => {
                let end = self.log_end();
                if batch.base_offset != end.offset || batch.epoch < end.epoch {
                    return Err(format!("{batch:?} is written after {end:?}"));
                }
                self.batches.push(batch);
            }
            Record::Compact(to, left) => {
                if to > self.snapshot().offset {
                    return Err(format!("the log before {to} is deleted without a snapshot"));
                }
                let covered = self
                    .batches
                    .partition_point(|batch| batch.next_offset <= to);
                let gone = self.batches.drain(..covered.saturating_sub(left));
                self.log_start = gone.last().map_or(self.log_start, |batch| batch.end());
            }
        }
        Ok(())
    }

    /// The end of the newest snapshot.
    pub(crate) fn snapshot(&self) -> Position {
        let newest = self.snapshots.last();
        newest.map(|snapshot| snapshot.end).unwrap_or_default()
    }

    pub(crate) fn log_end(&self) -> Position {
        self.batches.last().map_or(self.log_start, Batch::end)
    }

    /// The end of the log, or of the snapshot if the log does not extend past it.
    pub(crate) fn end(&self) -> Position {
        let (log, snapshot) = (self.log_end(), self.snapshot());
        if log.offset > snapshot.offset {
            log
        } else {
            snapshot
        }
    }

    /// Whether everything before this position is in the log or the snapshot.
    pub(crate) fn holds(&self, end: Position) -> bool {
        end.offset <= self.snapshot().offset || self.batches.iter().any(|batch| batch.end() == end)
    }

    /// Batches from an offset on that end before another one.
    pub(crate) fn read(&self, from: i64, end: i64, count: usize) -> Vec<Batch> {
        let wanted = |batch: &&Batch| batch.base_offset >= from && batch.next_offset <= end;
        self.batches
            .iter()
            .filter(wanted)
            .take(count)
            .cloned()
            .collect()
    }

    /// The largest epoch that is not above the given one, with its end.
    pub(crate) fn end_of_epoch(&self, epoch: i32) -> Position {
        let before = self.batches.iter().rev().find(|batch| batch.epoch <= epoch);
        before.map_or(self.log_start, Batch::end)
    }

    /// The quorum in effect at offset `from`, and all later ones.
    pub(crate) fn quorums_from(&self, from: i64, formatted: &Quorum) -> Vec<Quorum> {
        let configured = formatted.clone();
        let snapshot = self.snapshots.last();
        let named = snapshot.and_then(|snapshot| Records { configured }.quorum_of(&snapshot.data));
        let mut quorums = vec![named.unwrap_or_else(|| formatted.clone())];
        for batch in &self.batches {
            let mut quorum = quorums[quorums.len() - 1].clone();
            if change(&mut quorum, batch) {
                if batch.base_offset <= from {
                    quorums.clear();
                }
                quorums.push(quorum);
            }
        }
        quorums
    }
}

/// Applies a batch's control records to `quorum`. Returns whether it had any.
pub(crate) fn change(quorum: &mut Quorum, batch: &Batch) -> bool {
    quorum.kraft_version = batch.kraft_version.unwrap_or(quorum.kraft_version);
    let voters: Option<&Arc<VoterSet>> = batch.voters.as_ref();
    quorum.voters = voters.unwrap_or(&quorum.voters).clone();
    batch.kraft_version.is_some() || batch.voters.is_some()
}
