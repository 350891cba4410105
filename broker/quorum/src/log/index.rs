//! A sparse offset index of the metadata log, for serving fetches. Pure; it is rebuilt at each startup.

use protocol::records::BatchIter;

/// The minimum distance between two index entries of a segment.
const INDEX_INTERVAL_BYTES: u64 = 16 << 10;

/// An index entry: a batch's base offset and its position in a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct IndexEntry {
    pub offset: i64,
    /// The first offset of the segment, which names its file.
    pub segment: i64,
    pub position: u64,
}

#[derive(Debug, Default)]
pub(crate) struct LogIndex {
    entries: Vec<IndexEntry>,
}

impl LogIndex {
    /// Indexes batches that were written to a segment at `position`.
    pub(crate) fn add(&mut self, segment: i64, position: u64, batches: &[u8]) {
        for (start, header, _) in BatchIter::new(batches) {
            let (offset, position) = (header.base_offset, position + start as u64);
            let is_near = |last: &IndexEntry| {
                last.segment == segment && position < last.position + INDEX_INTERVAL_BYTES
            };
            if !self.entries.last().is_some_and(is_near) {
                self.entries.push(IndexEntry {
                    offset,
                    segment,
                    position,
                });
            }
        }
    }

    /// The last entry at or before `offset`, from which a reader scans forward.
    pub(crate) fn entry_before(&self, offset: i64) -> Option<IndexEntry> {
        let after = self.entries.partition_point(|entry| entry.offset <= offset);
        after.checked_sub(1).map(|index| self.entries[index])
    }

    /// Removes the entries from `offset` on, and returns the last remaining one.
    pub(crate) fn truncate(&mut self, offset: i64) -> Option<IndexEntry> {
        self.entries.retain(|entry| entry.offset < offset);
        self.entries.last().copied()
    }

    /// Removes the entries of the segments before the one with base offset `first`.
    pub(crate) fn remove_before(&mut self, first: i64) {
        self.entries.retain(|entry| entry.segment >= first);
    }
}

#[cfg(test)]
mod tests {
    use protocol::records::{BatchBuilder, BatchOptions};

    use super::*;

    fn batch(base_offset: i64, bytes: usize) -> Vec<u8> {
        let mut builder = BatchBuilder::new(BatchOptions {
            base_offset,
            ..Default::default()
        });
        builder.append(5, None, Some(&vec![1; bytes]), &[]);
        builder.build().to_vec()
    }

    #[test]
    fn an_offset_is_found_from_a_batch_at_or_before_it() {
        let mut index = LogIndex::default();
        assert_eq!(index.entry_before(0), None);
        let mut position = 0;
        for offset in 0..100 {
            let batch = batch(offset, 1000);
            index.add(0, position, &batch);
            position += batch.len() as u64;
        }
        assert!(index.entries.len() < 10);
        for offset in 0..100 {
            let entry = index.entry_before(offset).unwrap();
            assert!(entry.offset <= offset && offset - entry.offset <= 16);
        }
        index.add(100, 0, &batch(100, 5));
        assert_eq!(index.entry_before(100).unwrap().segment, 100);
        assert_eq!(index.truncate(100).unwrap().segment, 0);
        assert_eq!(index.truncate(0), None);
    }
}
