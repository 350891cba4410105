//! Recovery after a crash: the state that a node needs from disk, and the inconsistencies that keep it from starting.
//!
//! Pure. The shell owns the files, and must already have truncated a torn tail and rejected any corruption before it.
//! An inconsistent state is rejected here, because a node that guesses may vote twice or lose a committed record.

use thiserror::Error;

use crate::batch::{Batch, Position};
use crate::log::Log;
use crate::output::Vote;
use crate::quorum::Quorum;

/// Everything durable, as the writes of [`Persist`](crate::Persist) left it.
#[derive(Clone, Debug, Default)]
pub struct RecoveredState {
    /// The last vote written; the default one if none ever was.
    pub vote: Vote,
    /// The newest snapshot.
    pub snapshot: Position,
    /// The quorum in the latest snapshot. If there is no snapshot, or it has no quorum, this is the one that the node
    /// was formatted or configured with, which is empty for a node that will join an existing quorum.
    pub quorum: Quorum,
    /// The log start, which is not after the snapshot.
    pub log_start: Position,
    /// The batches, without gaps. Those before the snapshot are kept only for lagging followers.
    pub batches: Vec<Batch>,
}

/// Why a node does not start.
#[derive(Clone, Copy, Debug, Eq, Error, PartialEq)]
pub enum RecoveryError {
    /// A batch is missing, or its epoch is lower than that of the previous batch.
    #[error(
        "the log has a gap: found offset {found} in epoch {epoch}, expected offset {expected} in epoch {before} or later"
    )]
    Gap {
        /// The missing offset.
        expected: i64,
        /// The epoch of the batch before.
        before: i32,
        /// The offset of the batch that was found instead.
        found: i64,
        /// That batch's epoch.
        epoch: i32,
    },
    /// The log has a higher epoch than the vote, so a vote may have been lost.
    #[error(
        "the vote of epoch {epoch} is older than epoch {log_epoch} of the log: a vote may be lost"
    )]
    VoteBehind {
        /// Epoch of the vote.
        epoch: i32,
        /// Epoch of the log's end.
        log_epoch: i32,
    },
}

/// Builds the log from the recovered state. A log that ends before the snapshot, or diverges from it there, is left
/// over from a crash. It is ignored, and the returned flag says that it must be removed.
pub(crate) fn recover_log(state: RecoveredState) -> Result<(Log, bool), RecoveryError> {
    let RecoveredState {
        vote,
        snapshot,
        quorum,
        log_start,
        batches,
    } = state;
    let mut log = Log::new(log_start, snapshot, quorum.clone());
    let mut reaches_snapshot = log_start == snapshot;
    for mut batch in batches {
        let end = log.end();
        if batch.base_offset != end.offset || batch.epoch < end.epoch {
            return Err(RecoveryError::Gap {
                expected: end.offset,
                before: end.epoch,
                found: batch.base_offset,
                epoch: batch.epoch,
            });
        }
        if batch.next_offset <= snapshot.offset {
            // the snapshot already has the quorum as of its end
            (batch.kraft_version, batch.voters) = (None, None);
        }
        reaches_snapshot |= batch.end() == snapshot;
        log.push(batch);
    }
    if !reaches_snapshot {
        log = Log::new(snapshot, snapshot, quorum);
    }
    let log_epoch = log.end().epoch;
    if vote.epoch < log_epoch {
        let epoch = vote.epoch;
        return Err(RecoveryError::VoteBehind { epoch, log_epoch });
    }
    log.drain_committed(snapshot.offset, &mut Vec::new());
    Ok((log, !reaches_snapshot))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    const SNAPSHOT: Position = Position {
        epoch: 3,
        offset: 50,
    };

    /// A log from 0 on: the epoch and the end of each batch.
    fn found(ends: &[(i32, i64)]) -> RecoveredState {
        let mut base_offset = 0;
        let batches = ends.iter().map(|(epoch, next_offset)| Batch {
            base_offset: std::mem::replace(&mut base_offset, *next_offset),
            next_offset: *next_offset,
            epoch: *epoch,
            kraft_version: None,
            voters: None,
            bytes: Bytes::new(),
        });
        RecoveredState {
            vote: Vote {
                epoch: 9,
                voted: None,
            },
            snapshot: SNAPSHOT,
            batches: batches.collect(),
            ..RecoveredState::default()
        }
    }

    fn recovered(ends: &[(i32, i64)]) -> (Position, Position, bool) {
        let (log, has_leftover) = recover_log(found(ends)).unwrap();
        (log.start(), log.end(), has_leftover)
    }

    #[test]
    fn a_log_that_contains_the_snapshot_end_is_kept() {
        let end = Position {
            epoch: 4,
            offset: 60,
        };
        let kept = recovered(&[(1, 20), (3, 50), (4, 60)]);
        assert_eq!(kept, (Position::default(), end, false));
    }

    #[test]
    fn a_log_that_ends_before_the_snapshot_or_differs_there_is_left_over() {
        for ends in [&[(1, 20)][..], &[(2, 50)], &[(2, 45), (2, 55)], &[]] {
            assert_eq!(recovered(ends), (SNAPSHOT, SNAPSHOT, true), "{ends:?}");
        }
    }

    #[test]
    fn gaps_and_stale_votes_are_rejected() {
        let mut late = found(&[(3, 50), (9, 60)]);
        late.vote.epoch = 8;
        let behind = RecoveryError::VoteBehind {
            epoch: 8,
            log_epoch: 9,
        };
        assert_eq!(recover_log(late).unwrap_err(), behind);
        let mut torn = found(&[(3, 50), (4, 60), (4, 70)]);
        torn.batches.remove(1);
        let gap = RecoveryError::Gap {
            expected: 50,
            before: 3,
            found: 60,
            epoch: 4,
        };
        assert_eq!(recover_log(torn).unwrap_err(), gap);
    }
}
