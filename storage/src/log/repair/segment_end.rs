//! Compares a sealed segment with the last entry of its index, which has the segment's size and the
//! base offset of the next one. Pure.
//!
//! Compaction leaves gaps, so nothing else shows that a compacted log has lost batches.

use std::ops::Range;

use crate::log::indexes::index::Index;
use crate::log::partition_offsets::PartitionOffsets;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Loss {
    /// The segment had this many bytes.
    Size(u64),
    /// The segment with this base offset is missing.
    Segment(i64),
}

/// `index_end` is the end of the index file, and `offsets` reach to the next segment that exists. An
/// index that is corrupt or cut short proves nothing.
pub(crate) fn loss(
    index_end: &[u8],
    offsets: Range<i64>,
    bytes: u64,
    partition: PartitionOffsets,
) -> Option<Loss> {
    let last = Index::last_entry(index_end, offsets.start)?;
    let position = u64::from(last.position);
    let end = offsets.start + i64::from(last.offset_delta);
    if position != bytes {
        return (position > bytes || end == offsets.end).then_some(Loss::Size(position));
    }
    let is_missing = last.offset_delta < u32::MAX && is_missing(end..offsets.end, partition);
    is_missing.then_some(Loss::Segment(end))
}

/// Whether a segment must have existed for these offsets. Compaction leaves none between segments. A
/// repair may, but not in the part of the log that has been compacted since.
pub(crate) fn is_missing(offsets: Range<i64>, partition: PartitionOffsets) -> bool {
    let is_repaired = partition.first_dirty <= offsets.start && offsets.end <= partition.gaps_below;
    offsets.start.max(partition.log_start) < offsets.end && !is_repaired
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::indexes::index::BatchLocation;

    #[test]
    fn the_index_shows_what_a_compacted_log_has_lost() {
        let mut index = Index::default();
        index.note(
            BatchLocation {
                offset_delta: 0,
                position: 0,
                bytes: 500,
                max_timestamp: 0,
            },
            1,
        );
        let end = index.encode_end(20, 10);
        let compacted = PartitionOffsets {
            first_dirty: 90,
            gaps_below: 90,
            ..PartitionOffsets::default()
        };
        assert_eq!(loss(&end, 10..20, 500, compacted), None);
        assert_eq!(loss(&end, 10..20, 400, compacted), Some(Loss::Size(500)));
        assert_eq!(loss(&end, 10..30, 500, compacted), Some(Loss::Segment(20)));
        assert_eq!(
            loss(&end, 10..30, 900, compacted),
            None,
            "a truncated index"
        );
        let repaired = PartitionOffsets {
            first_dirty: 20,
            ..compacted
        };
        assert_eq!(loss(&end, 10..30, 500, repaired), None);
    }
}
