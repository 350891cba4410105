//! Decides which batches go into the copy of a corrupt segment. Pure.
//!
//! Two replicas that have a batch with the same offset and leader epoch have the same batch, unless
//! compaction has changed one. So the copy equals the segment as it was written, and the segment's
//! indexes and the producer state stay valid.

use protocol::records::{BatchHeader, check_crc};

/// What is known of the next batch of the copy.
#[derive(Debug, Clone, Copy)]
pub(in crate::log) struct NextBatch {
    pub(in crate::log) offset: i64,
    /// `None` before the log start offset.
    pub(in crate::log) leader_epoch: Option<i32>,
    pub(in crate::log) segment_end: i64,
    pub(in crate::log) bytes_left: u64,
}

impl NextBatch {
    /// Checks the fields that a batch's checksum does not cover.
    pub(in crate::log) fn matches(&self, batch: &BatchHeader) -> bool {
        let bytes = batch.size_bytes() as u64;
        let is_same_epoch = |epoch| epoch == batch.partition_leader_epoch;
        if batch.base_offset != self.offset || !self.leader_epoch.is_none_or(is_same_epoch) {
            return false;
        }
        if batch.next_offset() == self.segment_end {
            return bytes == self.bytes_left;
        }
        (self.offset + 1..self.segment_end).contains(&batch.next_offset())
            && bytes < self.bytes_left
    }

    /// Whether the batch of another replica is this one, with all its records.
    pub(in crate::log) fn matches_peer(&self, header: &BatchHeader, batch: &[u8]) -> bool {
        let is_compacted =
            header.records_count <= header.last_offset_delta || header.has_delete_horizon();
        !is_compacted && self.matches(header) && check_crc(batch, header).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use protocol::records::{BatchBuilder, BatchIter, BatchOptions};

    use super::*;

    const NEXT: NextBatch = NextBatch {
        offset: 10,
        leader_epoch: Some(3),
        segment_end: 20,
        bytes_left: 1_000,
    };

    fn batch(last_offset_delta: i32) -> Vec<u8> {
        let mut batch = BatchBuilder::new(BatchOptions {
            base_offset: 10,
            partition_leader_epoch: 3,
            last_offset_delta: Some(last_offset_delta),
            ..BatchOptions::default()
        });
        batch.append(0, None, Some(b"value"), &[]);
        batch.build().to_vec()
    }

    fn is_copied(next: NextBatch, records: &[u8]) -> bool {
        BatchIter::new(records).any(|(_, header, batch)| next.matches_peer(&header, batch))
    }

    #[test]
    fn no_flipped_bit_of_a_peer_is_copied() {
        assert!(is_copied(NEXT, &batch(0)));
        for bit in 0..8 * batch(0).len() {
            let mut flipped = batch(0);
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(!is_copied(NEXT, &flipped), "bit {bit}");
        }
    }

    #[test]
    fn a_compacted_batch_is_not_copied() {
        assert!(!is_copied(NEXT, &batch(1)));
    }

    #[test]
    fn the_copy_reaches_the_last_offset_and_the_last_byte_together() {
        let bytes = batch(0).len() as u64;
        let fits = |segment_end, bytes_left| {
            let next = NextBatch {
                segment_end,
                bytes_left,
                ..NEXT
            };
            is_copied(next, &batch(0))
        };
        assert!(fits(11, bytes));
        assert!(!fits(11, bytes + 1));
        assert!(!fits(12, bytes));
    }
}
