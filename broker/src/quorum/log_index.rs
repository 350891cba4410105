//! A sparse offset index of the metadata log, for serving fetches. Pure; it is rebuilt at each startup.

use protocol::records::BatchIter;

/// The minimum distance between two index entries of a segment.
const PLACE_BYTES: u64 = 16 << 10;

/// An index entry: a batch's base offset and its position in a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) offset: i64,
    /// The first offset of the segment, which names its file.
    pub(super) segment: i64,
    pub(super) position: u64,
}

#[derive(Debug, Default)]
pub(super) struct LogIndex {
    places: Vec<Place>,
}

impl LogIndex {
    /// Indexes batches that were written to a segment at `position`.
    pub(super) fn add(&mut self, segment: i64, position: u64, batches: &[u8]) {
        for (start, header, _) in BatchIter::new(batches) {
            let (offset, position) = (header.base_offset, position + start as u64);
            let is_near =
                |last: &Place| last.segment == segment && position < last.position + PLACE_BYTES;
            if !self.places.last().is_some_and(is_near) {
                self.places.push(Place {
                    offset,
                    segment,
                    position,
                });
            }
        }
    }

    /// The last entry at or before `offset`, from which a reader scans forward.
    pub(super) fn place_before(&self, offset: i64) -> Option<Place> {
        let behind = self.places.partition_point(|place| place.offset <= offset);
        behind.checked_sub(1).map(|index| self.places[index])
    }

    /// Removes the entries from `offset` on, and returns the last remaining one.
    pub(super) fn cut(&mut self, offset: i64) -> Option<Place> {
        self.places.retain(|place| place.offset < offset);
        self.places.last().copied()
    }

    /// Removes the entries of the segments before the one with base offset `first`.
    pub(super) fn forget_before(&mut self, first: i64) {
        self.places.retain(|place| place.segment >= first);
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
        assert_eq!(index.place_before(0), None);
        let mut position = 0;
        for offset in 0..100 {
            let batch = batch(offset, 1000);
            index.add(0, position, &batch);
            position += batch.len() as u64;
        }
        assert!(index.places.len() < 10);
        for offset in 0..100 {
            let place = index.place_before(offset).unwrap();
            assert!(place.offset <= offset && offset - place.offset <= 16);
        }
        index.add(100, 0, &batch(100, 5));
        assert_eq!(index.place_before(100).unwrap().segment, 100);
        assert_eq!(index.cut(100).unwrap().segment, 0);
        assert_eq!(index.cut(0), None);
    }
}
