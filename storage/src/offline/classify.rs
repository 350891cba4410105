//! Determines the effect of a corrupt range of a log, and whether the indexes agree with the log.
//! Pure.

use std::ops::Range;

use foldhash::HashSet;
use protocol::records::BatchHeader;

use super::finding::Effect;
use crate::log::Hole;
use crate::log::indexes::aborted::AbortedIndex;
use crate::log::indexes::index::IndexEntry;
use crate::log::producer_state::transactions::TransactionEnd;

/// What the rest of the log says about a segment.
#[derive(Debug, Clone, Copy)]
pub(super) struct SegmentContext {
    /// The base offset of the next segment.
    pub(super) next_base: Option<i64>,
    /// Everything before this offset was durable.
    pub(super) durable: i64,
    /// Whether recovery leaves its files unchanged.
    pub(super) is_sealed: bool,
    /// Whether a journal has entries for it, so that it was being written at the crash.
    pub(super) in_journal: bool,
}

impl SegmentContext {
    /// Whether the batches from `offset` on were in a direct write that a crash interrupted after
    /// the log had rolled. Recovery ends the log there, and removes the later segments.
    pub(super) fn is_torn_at(self, offset: i64) -> bool {
        let unconfirmed = self.next_base.map(|next_base| self.durable..next_base);
        self.in_journal && unconfirmed.is_some_and(|offsets| offsets.contains(&offset))
    }
}

/// Classifies a hole. A crash may leave anything after the durable end of the log, or at the end of
/// a segment that was being sealed, and recovery truncates it. Any other hole is a lost batch.
pub(super) fn cost_of(hole: &Hole, context: SegmentContext) -> Effect {
    let behind = hole.next_offset.or(context.next_base);
    let end = behind.unwrap_or(context.durable);
    let is_truncated = match context.next_base {
        None => hole.first_offset >= context.durable,
        Some(_) => !context.is_sealed && hole.next_offset.is_none() && hole.first_offset >= end,
    };
    if is_truncated || context.is_torn_at(hole.first_offset) {
        return Effect::Harmless;
    }
    Effect::Lost(hole.first_offset..end.max(hole.first_offset))
}

/// Offsets that no segment has between two of them.
pub(super) fn missing_between(end: i64, next_base: i64, gaps_below: i64) -> Option<Range<i64>> {
    (end < next_base && next_base > gaps_below).then_some(end..next_base)
}

/// Compares a stored index with the batches of its segment.
#[derive(Debug)]
pub(super) struct IndexCheck {
    base_offset: i64,
    /// The entries that have not been compared yet, in reverse order.
    entries: Vec<IndexEntry>,
    max_timestamp: i64,
    /// A batch was not seen: timestamps cannot be compared any more.
    has_gap: bool,
    wrong: Option<u64>,
}

impl IndexCheck {
    pub(super) fn new(base_offset: i64, entries: &[IndexEntry]) -> Self {
        Self {
            base_offset,
            entries: entries.iter().rev().copied().collect(),
            max_timestamp: IndexEntry::START.max_timestamp,
            has_gap: false,
            wrong: None,
        }
    }

    pub(super) fn note_batch(&mut self, position: u64, header: &BatchHeader) {
        let is_reached = |entry: &mut IndexEntry| u64::from(entry.position) <= position;
        if let Some(entry) = self.entries.pop_if(is_reached) {
            let delta = (header.base_offset - self.base_offset).unsigned_abs();
            let agrees = u64::from(entry.position) == position
                && u64::from(entry.offset_delta) == delta
                && (self.has_gap || entry.max_timestamp == self.max_timestamp);
            if !agrees && self.wrong.is_none() {
                self.wrong = Some(u64::from(entry.position));
            }
        }
        self.max_timestamp = self.max_timestamp.max(header.max_timestamp);
    }

    pub(super) fn note_hole(&mut self, range: Range<u64>) {
        self.has_gap = true;
        let is_passed = |entry: &mut IndexEntry| u64::from(entry.position) < range.end;
        while self.entries.pop_if(is_passed).is_some() {}
    }

    /// Returns the first segment position at which the index disagrees with the log.
    pub(super) fn finish(self) -> Option<u64> {
        let beyond = self.entries.last();
        self.wrong
            .or_else(|| beyond.map(|entry| u64::from(entry.position)))
    }
}

/// Which aborted transactions the batches of a log show.
#[derive(Debug, Default)]
pub(super) struct AbortedCheck {
    /// The producers with an open transaction.
    open: HashSet<i64>,
    /// The producer id and offset of each abort marker in the current segment.
    seen: Vec<(i64, i64)>,
}

impl AbortedCheck {
    pub(super) fn note_data(&mut self, header: &BatchHeader) {
        if header.is_transactional() && !header.is_control() {
            self.open.insert(header.producer_id);
        }
    }

    pub(super) fn note_marker(&mut self, header: &BatchHeader, end: TransactionEnd) {
        let had_data = self.open.remove(&header.producer_id);
        if had_data && !end.committed {
            self.seen.push((header.producer_id, header.base_offset));
        }
    }

    /// Counts the abort markers that the segment's transaction index lacks, and resets for the next
    /// segment.
    pub(super) fn missing_in(&mut self, listed: Option<&AbortedIndex>) -> usize {
        let seen = std::mem::take(&mut self.seen);
        let is_listed = |(producer_id, marker): &(i64, i64)| {
            let mut entries = listed.into_iter().flat_map(AbortedIndex::entries);
            entries.any(|entry| entry.producer_id == *producer_id && entry.last_offset == *marker)
        };
        seen.iter().filter(|marker| !is_listed(marker)).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::opening::tail_scan::EndReason;

    fn hole(first_offset: i64, next_offset: Option<i64>) -> Hole {
        Hole {
            position: 700,
            bytes: 80,
            first_offset,
            next_offset,
            reason: EndReason::Zeros,
        }
    }

    #[test]
    fn only_holes_after_the_durable_end_are_harmless() {
        let last = |durable| SegmentContext {
            next_base: None,
            durable,
            is_sealed: false,
            in_journal: false,
        };
        assert_eq!(cost_of(&hole(10, None), last(10)), Effect::Harmless);
        assert_eq!(cost_of(&hole(10, Some(12)), last(10)), Effect::Harmless);
        assert_eq!(cost_of(&hole(10, None), last(15)), Effect::Lost(10..15));
        assert_eq!(cost_of(&hole(10, Some(12)), last(15)), Effect::Lost(10..12));
        let middle = SegmentContext {
            next_base: Some(20),
            durable: 0,
            is_sealed: true,
            in_journal: false,
        };
        assert_eq!(cost_of(&hole(10, None), middle), Effect::Lost(10..20));
        assert_eq!(cost_of(&hole(20, None), middle), Effect::Lost(20..20));
        let being_completed = SegmentContext {
            is_sealed: false,
            ..middle
        };
        let lost = Effect::Lost(10..20);
        assert_eq!(cost_of(&hole(10, None), being_completed), lost);
        assert_eq!(cost_of(&hole(20, None), being_completed), Effect::Harmless);
    }

    #[test]
    fn a_torn_direct_write_before_a_roll_is_harmless() {
        let rolled = SegmentContext {
            next_base: Some(20),
            durable: 10,
            is_sealed: false,
            in_journal: true,
        };
        assert_eq!(cost_of(&hole(10, None), rolled), Effect::Harmless);
        assert_eq!(cost_of(&hole(10, Some(12)), rolled), Effect::Harmless);
        assert_eq!(cost_of(&hole(9, Some(12)), rolled), Effect::Lost(9..12));
        assert!(!rolled.is_torn_at(20), "the segment is complete");
    }

    #[test]
    fn compaction_may_leave_out_what_lies_between_segments() {
        assert_eq!(missing_between(5, 5, 0), None);
        assert_eq!(missing_between(5, 9, 0), Some(5..9));
        assert_eq!(missing_between(5, 9, 9), None);
    }
}
