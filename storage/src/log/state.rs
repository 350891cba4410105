//! The mutable state of a log: its segments, offsets, producers, epochs and commits in flight. Pure
//! but for the pool memory of the tail.

use std::collections::VecDeque;

use protocol::records::BatchHeader;

use crate::log::indexes::derived::{AbortedFile, DerivedFiles};
use crate::log::indexes::leader_epochs::LeaderEpochs;
use crate::log::producer_state::producers::{Arrival, Producers};
use crate::log::producer_state::snapshot::{self, RecoveryPoint};
use crate::log::producer_state::transactions::{TransactionEnd, Unsettled};
use crate::log::reading::segment_files::SegmentFiles;
use crate::log::segment::{Segment, Stage};

/// `tier_start <= start_offset <= end_offset`, and `committed_offset <= gathered_offset <= end_offset`.
#[derive(Debug, Default)]
pub(crate) struct State {
    /// Oldest first; the last one is written to. Never empty.
    pub(crate) segments: VecDeque<Segment>,
    /// The first offset on this broker's disk.
    pub(crate) start_offset: i64,
    /// The records from this offset to `start_offset` are only in the remote tier.
    pub(crate) tier_start: Option<i64>,
    /// Up to here the log has been compacted.
    pub(crate) first_dirty: i64,
    /// Below this offset compaction may have removed records.
    pub(crate) gaps_below: i64,
    pub(crate) end_offset: i64,
    /// The end of the records that commits have gathered.
    pub(crate) gathered_offset: i64,
    /// The end of the durable records.
    pub(crate) committed_offset: i64,
    /// The end of the last append that may not be acknowledged from memory.
    pub(crate) required_offset: i64,
    /// The end of the last append that may.
    pub(crate) relaxed_offset: i64,
    /// `relaxed_offset` when the current leader epoch began.
    pub(crate) earlier_epochs_offset: i64,
    pub(crate) producers: Producers,
    pub(crate) unsettled: Unsettled,
    pub(crate) epochs: LeaderEpochs,
    /// Whether the checkpoint file matches `epochs`.
    pub(crate) epochs_saved: bool,
    /// The newest recovery point among the files.
    pub(crate) saved: RecoveryPoint,
    /// End offsets of the recovery points that have a file, the newest last.
    pub(crate) snapshots: Vec<i64>,
    /// A write has bypassed the journal, and no confirmation has said that it is durable.
    pub(crate) has_unconfirmed_write: bool,
    pub(crate) note: Note,
    /// How many times the note was repeated while the log did not grow.
    pub(crate) note_repeats: u8,
    pub(crate) commits: Commits,
    /// Which of the store's lists hold this log.
    pub(crate) listed: QueuedFor,
    /// Blocks that could not be fully freed. They are retried after the next write.
    pub(crate) blocks_waiting: usize,
    /// The end offset at which the files were last left in their clean shutdown state.
    pub(crate) closed_at: Option<i64>,
    /// A write or sync failed: nothing is appended any more.
    pub(crate) failed: bool,
}

/// The state of the journal note for a log whose last checkpoint wrote no recovery point.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Note {
    #[default]
    Nothing,
    /// The segments are synced up to this point, and the checkpoint will queue the note.
    Synced(RecoveryPoint),
    /// The note is queued for the next commit.
    Waiting(RecoveryPoint),
    /// The note is in a commit.
    Written(RecoveryPoint),
}

#[derive(Debug, Default, Clone, Copy)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "one per list, independent of each other"
)]
pub(crate) struct QueuedFor {
    pub(crate) pending: bool,
    pub(crate) dirty: bool,
    pub(crate) flush: bool,
    pub(crate) sealing: bool,
    pub(crate) deferred: bool,
    /// The pending bytes, all of one segment, while the log is not listed for a commit.
    pub(crate) deferred_bytes: u64,
}

impl State {
    pub(crate) fn new(segment: Segment) -> Self {
        let base_offset = segment.base_offset;
        Self {
            segments: VecDeque::from([segment]),
            start_offset: base_offset,
            end_offset: base_offset,
            gathered_offset: base_offset,
            committed_offset: base_offset,
            epochs_saved: true,
            saved: RecoveryPoint::at_roll(base_offset),
            closed_at: Some(base_offset),
            ..Self::default()
        }
    }

    pub(crate) fn earliest_offset(&self) -> i64 {
        self.tier_start.unwrap_or(self.start_offset)
    }

    /// The end of the records that may be acknowledged.
    pub(crate) fn acknowledged_offset(&self) -> i64 {
        if self.committed_offset < self.required_offset {
            self.committed_offset
        } else {
            self.end_offset
        }
    }

    /// Drops all file descriptors. Operations in flight hold their own.
    pub(crate) fn close_files(&mut self) {
        for segment in &mut self.segments {
            match &mut segment.stage {
                Stage::Open(writer) | Stage::Closing { writer, .. } => *writer = None,
                Stage::Sealed { .. } => {}
            }
            segment.files = SegmentFiles::default();
        }
    }

    /// Updates the producer state for a batch that was appended to the active segment. `end` is set
    /// if the batch is a marker.
    pub(crate) fn note_producer(
        &mut self,
        header: &BatchHeader,
        end: Option<TransactionEnd>,
        now_ms: i64,
        arrival: Arrival,
    ) {
        let Some(end) = end else {
            self.producers.record(header, now_ms, arrival);
            return;
        };
        let ended = self.producers.record_marker(header, end, now_ms, arrival);
        let Some(ended) = ended else { return };
        self.unsettled.note(ended);
        let open = self.producers.first_open_offset();
        let stable = open.unwrap_or(self.end_offset).min(self.end_offset);
        self.active().aborted.note(&ended, stable);
    }

    /// The last stable offset for a given high watermark.
    pub(crate) fn last_stable_offset(&self, high_watermark: i64) -> i64 {
        let open = self.producers.first_open_offset();
        let stable = self.unsettled.last_stable_offset(open, high_watermark);
        // Records of an open transaction may have been deleted.
        stable.max(self.start_offset.min(high_watermark))
    }

    /// Memory that the tails hold.
    pub(crate) fn memory_bytes(&self) -> usize {
        let segments = self.segments.iter();
        segments.map(|segment| segment.tail.memory_bytes()).sum()
    }

    /// The segment that is written to.
    #[inline]
    pub(crate) fn active(&mut self) -> &mut Segment {
        let last = self.segments.len() - 1;
        &mut self.segments[last]
    }

    pub(crate) fn active_base(&self) -> i64 {
        self.segments
            .back()
            .map_or(0, |segment| segment.base_offset)
    }

    /// The index of the segment that contains, or would contain, `offset`.
    pub(crate) fn segment_of(&self, offset: i64) -> usize {
        if offset >= self.active_base() {
            return self.segments.len().saturating_sub(1);
        }
        self.segments
            .partition_point(|segment| segment.base_offset <= offset)
            .saturating_sub(1)
    }

    pub(crate) fn by_base(&self, base_offset: i64) -> Option<&Segment> {
        let at = self.segment_of(base_offset);
        self.segments
            .get(at)
            .filter(|segment| segment.base_offset == base_offset)
    }

    pub(crate) fn by_base_mut(&mut self, base_offset: i64) -> Option<&mut Segment> {
        let at = self.segment_of(base_offset);
        self.segments
            .get_mut(at)
            .filter(|segment| segment.base_offset == base_offset)
    }

    /// The offset after the last one of a segment.
    pub(crate) fn end_of(&self, at: usize) -> i64 {
        self.segments
            .get(at + 1)
            .map_or(self.end_offset, |next| next.base_offset)
    }

    /// Whether any segment has bytes that no commit has gathered.
    pub(crate) fn has_pending(&self) -> bool {
        self.unsealed().any(|segment| segment.pending() > 0)
    }

    /// Where the log ends, as a recovery point.
    pub(crate) fn end_point(&self) -> RecoveryPoint {
        let active = self.segments.back();
        RecoveryPoint {
            end_offset: self.end_offset,
            segment_base: self.active_base(),
            position: active.map_or(0, |segment| segment.appended),
        }
    }

    /// The snapshot file for a point at the end of the log.
    pub(crate) fn encode_snapshot(&self, point: &RecoveryPoint) -> Vec<u8> {
        let files = self.segments.iter().map(|segment| AbortedFile {
            base_offset: segment.base_offset,
            segment_bytes: segment.appended,
            digest: segment.aborted.digest(),
        });
        let derived = DerivedFiles::new(&self.epochs, files);
        snapshot::encode(point, &self.producers, Some(&derived))
    }

    /// Bytes of the active segment that recovery would have to scan.
    pub(crate) fn unsaved_bytes(&self) -> u64 {
        let end = self.end_point();
        if self.saved.segment_base == end.segment_base {
            end.position - self.saved.position
        } else {
            end.position
        }
    }

    /// The unsealed segments, newest first.
    pub(crate) fn unsealed(&self) -> impl Iterator<Item = &Segment> {
        self.segments
            .iter()
            .rev()
            .take_while(|segment| !segment.is_sealed())
    }
}

/// The commits of one log that are in flight, in offset order. A commit is complete when all its
/// parts and all earlier commits are durable.
#[derive(Debug, Default)]
pub(crate) struct Commits {
    in_flight: VecDeque<Commit>,
    first_id: u64,
}

#[derive(Debug)]
struct Commit {
    end_offset: i64,
    parts_left: u8,
}

impl Commits {
    /// Begins a commit of `parts` writes that ends at `end_offset`, and returns its id.
    pub(crate) fn begin(&mut self, end_offset: i64, parts: u8) -> u64 {
        self.in_flight.push_back(Commit {
            end_offset,
            parts_left: parts,
        });
        self.first_id + self.in_flight.len() as u64 - 1
    }

    /// Records that one part is durable. Returns the new durable offset if it has advanced.
    pub(crate) fn part_done(&mut self, id: u64) -> Option<i64> {
        let at = crate::units::to_usize(id - self.first_id);
        if let Some(commit) = self.in_flight.get_mut(at) {
            commit.parts_left -= 1;
        }
        let mut durable = None;
        while let Some(first) = self.in_flight.pop_front_if(|first| first.parts_left == 0) {
            self.first_id += 1;
            durable = Some(first.end_offset);
        }
        durable
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_waits_for_those_before_it() {
        let mut commits = Commits::default();
        let first = commits.begin(10, 2);
        let second = commits.begin(20, 1);
        assert_eq!(commits.part_done(second), None);
        assert_eq!(commits.part_done(first), None);
        assert_eq!(commits.part_done(first), Some(20));
        let third = commits.begin(30, 1);
        assert_eq!(commits.part_done(third), Some(30));
    }
}
