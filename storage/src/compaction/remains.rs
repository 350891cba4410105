//! Tracks which parts of the dirty segments have retained records, so that the copy reads only
//! those again. Pure.
//!
//! The scan that builds the offset map records the position of each batch, merging several into one
//! span if there are very many. Each retained offset is then marked.

use std::collections::BTreeMap;
use std::ops::Range;

use protocol::records::BatchHeader;

use super::plan::Candidate;

/// The limit on spans, of 24 bytes each, regardless of the size of the dirty range.
const SPANS_MAX: u64 = 1 << 19;

/// Batches that lie next to each other in a segment.
#[derive(Debug)]
struct Span {
    base_offset: i64,
    position: u64,
    records_count: u32,
    stays: bool,
}

#[derive(Debug, Default)]
struct SegmentSpans {
    spans: Vec<Span>,
    /// The end of the recorded batches.
    end_position: u64,
}

/// The spans of the dirty segments, and whether each has retained records.
#[derive(Debug)]
pub struct Remains {
    /// The segments by base offset.
    segments: BTreeMap<i64, SegmentSpans>,
    span_bytes: u64,
}

/// What the copy reads of a segment.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Parts {
    pub positions: Vec<Range<u64>>,
    /// The total size of the parts.
    pub bytes: u64,
    /// Records outside of them.
    pub records_gone: u64,
}

impl Remains {
    /// For a dirty part of this size.
    #[must_use]
    pub fn new(dirty_bytes: u64) -> Self {
        Self {
            segments: BTreeMap::new(),
            span_bytes: dirty_bytes / SPANS_MAX,
        }
    }

    /// Records the next batch. With `stays`, it is read again regardless of its keys.
    pub fn note(&mut self, segment_base: i64, position: u64, header: &BatchHeader, stays: bool) {
        let segment = self.segments.entry(segment_base).or_default();
        segment.end_position = position + header.size_bytes() as u64;
        let records_count = header.records_count.unsigned_abs();
        match segment.spans.last_mut() {
            Some(last) if segment.end_position - last.position <= self.span_bytes => {
                last.records_count += records_count;
                last.stays |= stays;
            }
            Some(_) | None => segment.spans.push(Span {
                base_offset: header.base_offset,
                position,
                records_count,
                stays,
            }),
        }
    }

    /// Marks the batch that contains `offset` as retained, if it was recorded.
    pub fn mark(&mut self, offset: i64) {
        let Some((_, segment)) = self.segments.range_mut(..=offset).next_back() else {
            return;
        };
        let behind = |span: &Span| span.base_offset <= offset;
        if let Some(at) = segment.spans.partition_point(behind).checked_sub(1) {
            segment.spans[at].stays = true;
        }
    }

    /// The parts of a segment to read: everything unrecorded, and the spans with retained records.
    #[must_use]
    pub fn parts_of(&self, segment: &Candidate) -> Parts {
        let mut parts = Parts::default();
        let Some(noted) = self.segments.get(&segment.base_offset) else {
            parts.add(0..segment.bytes);
            return parts;
        };
        let ends = noted.spans.iter().skip(1).map(|next| next.position);
        let ends = ends.chain([noted.end_position]);
        for (span, end) in noted.spans.iter().zip(ends) {
            if span.stays {
                parts.add(span.position..end);
            } else {
                parts.records_gone += u64::from(span.records_count);
            }
        }
        if noted.end_position < segment.bytes {
            parts.add(noted.end_position..segment.bytes);
        }
        parts
    }
}

impl Parts {
    /// Appends a range, merging it with the previous one if they are adjacent.
    fn add(&mut self, part: Range<u64>) {
        self.bytes += part.end - part.start;
        match self.positions.last_mut() {
            Some(last) if last.end == part.start => last.end = part.end,
            Some(_) | None => self.positions.push(part),
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::records::{BatchBuilder, BatchOptions};

    use super::*;

    const BATCH_BYTES: u64 = 61 + 2 * 8;

    /// Batches of two records each, the first one at `base_offset`.
    fn note(remains: &mut Remains, base_offset: i64, batches: u64) {
        for (batch, at) in (0..).zip(0..batches) {
            let mut builder = BatchBuilder::new(BatchOptions {
                base_offset: base_offset + 2 * batch,
                ..BatchOptions::default()
            });
            builder.append(0, Some(b"k"), None, &[]);
            builder.append(0, Some(b"k"), None, &[]);
            let header = BatchHeader::parse(&builder.build()).unwrap();
            assert_eq!(header.size_bytes() as u64, BATCH_BYTES);
            remains.note(base_offset, at * BATCH_BYTES, &header, false);
        }
    }

    fn segment(base_offset: i64, batches: u64) -> Candidate {
        Candidate {
            base_offset,
            end_offset: 0,
            bytes: batches * BATCH_BYTES,
            max_timestamp: 0,
            first_timestamp: 0,
        }
    }

    /// From which batch to which, exclusive, the parts go.
    fn batches(parts: &Parts) -> Vec<(u64, u64)> {
        let positions = parts.positions.iter();
        positions
            .map(|part| (part.start / BATCH_BYTES, part.end / BATCH_BYTES))
            .collect()
    }

    #[test]
    fn spans_without_retained_records_are_not_read() {
        let mut remains = Remains::new(0);
        note(&mut remains, 100, 6);
        note(&mut remains, 112, 3);
        for offset in [99, 103, 104, 109, 113] {
            remains.mark(offset);
        }
        let parts = remains.parts_of(&segment(100, 6));
        assert_eq!(batches(&parts), [(1, 3), (4, 5)]);
        assert_eq!((parts.bytes, parts.records_gone), (3 * BATCH_BYTES, 6));
        let parts = remains.parts_of(&segment(112, 3));
        assert_eq!((batches(&parts), parts.records_gone), (vec![(0, 1)], 4));
    }

    #[test]
    fn untracked_ranges_are_read() {
        let mut remains = Remains::new(0);
        note(&mut remains, 100, 2);
        assert_eq!(batches(&remains.parts_of(&segment(100, 5))), [(2, 5)]);
        assert_eq!(batches(&remains.parts_of(&segment(50, 5))), [(0, 5)]);
    }

    #[test]
    fn a_large_dirty_part_is_noted_coarsely() {
        let mut remains = Remains::new(SPANS_MAX * BATCH_BYTES * 2);
        note(&mut remains, 0, 5);
        remains.mark(5);
        let parts = remains.parts_of(&segment(0, 5));
        assert_eq!((batches(&parts), parts.records_gone), (vec![(2, 4)], 6));
    }
}
