//! Transaction markers and the last stable offset of a log. Pure.
//!
//! The last stable offset is the first offset of the oldest transaction that is open, or whose
//! marker is not committed yet; without any it is the high watermark.

use std::collections::VecDeque;

use protocol::records::{BatchHeader, BatchOptions, ControlRecord, RecordIter, records_of};

use crate::log::producer_state::producers::Ended;

/// A marker batch is a few bytes and never compressed.
const MARKER_BYTES_MAX: usize = 4096;

/// How a transaction ended, as its marker says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransactionEnd {
    pub committed: bool,
    pub coordinator_epoch: i32,
}

impl TransactionEnd {
    /// Parses a control batch. Returns `None` if it is not a transaction marker.
    #[must_use]
    pub fn of_batch(batch: &[u8], header: &BatchHeader) -> Option<Self> {
        let payload = records_of(batch, header, MARKER_BYTES_MAX).ok()?;
        let record = RecordIter::new(&payload).next()?.ok()?;
        match ControlRecord::from_record(&record).ok()?? {
            ControlRecord::Abort { coordinator_epoch } => Some(Self {
                committed: false,
                coordinator_epoch,
            }),
            ControlRecord::Commit { coordinator_epoch } => Some(Self {
                committed: true,
                coordinator_epoch,
            }),
            ControlRecord::LeaderChange { .. }
            | ControlRecord::SnapshotHeader { .. }
            | ControlRecord::SnapshotFooter
            | ControlRecord::KraftVersion { .. }
            | ControlRecord::KraftVoters { .. } => None,
        }
    }
}

/// A marker to append: it ends the transaction that a producer has open here, if any.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Marker {
    pub producer_id: i64,
    pub producer_epoch: i16,
    pub end: TransactionEnd,
    /// Transactions of version 2 bump the epoch with each marker (KIP-890), so one with the epoch
    /// of the records would end a transaction that it does not belong to.
    pub bumps_epoch: bool,
}

impl Marker {
    /// Encodes the marker as a control batch.
    #[must_use]
    pub fn to_batch(&self, timestamp: i64) -> bytes::Bytes {
        let coordinator_epoch = self.end.coordinator_epoch;
        let record = if self.end.committed {
            ControlRecord::Commit { coordinator_epoch }
        } else {
            ControlRecord::Abort { coordinator_epoch }
        };
        let options = BatchOptions {
            producer_id: self.producer_id,
            producer_epoch: self.producer_epoch,
            is_transactional: true,
            ..BatchOptions::default()
        };
        record.to_batch(timestamp, options)
    }
}

/// Completed transactions whose markers are not committed yet and may still be lost.
#[derive(Debug, Default)]
pub struct Unsettled {
    /// In the order of their markers.
    ended: VecDeque<Ended>,
}

impl Unsettled {
    pub fn note(&mut self, ended: Ended) {
        self.ended.push_back(ended);
    }

    /// Forgets those whose marker is before the high watermark.
    pub fn settle(&mut self, high_watermark: i64) {
        let settled = |first: &mut Ended| first.marker_offset < high_watermark;
        while self.ended.pop_front_if(settled).is_some() {}
    }

    /// Drops the markers at or after `end_offset`, which reopens their transactions.
    pub fn truncate(&mut self, end_offset: i64) {
        self.ended.retain(|ended| ended.marker_offset < end_offset);
    }

    /// The last stable offset, with the high watermark and the first offset of the oldest transaction
    /// that is open.
    #[must_use]
    pub fn last_stable_offset(&self, first_open: Option<i64>, high_watermark: i64) -> i64 {
        let ended = self.ended.iter();
        let unsettled = ended
            .skip_while(|ended| ended.marker_offset < high_watermark)
            .map(|ended| ended.first_offset);
        let undecided = first_open.into_iter().chain(unsettled).min();
        undecided.map_or(high_watermark, |first| first.min(high_watermark))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ended(first_offset: i64, marker_offset: i64) -> Ended {
        Ended {
            producer_id: 1,
            first_offset,
            marker_offset,
            committed: true,
        }
    }

    #[test]
    fn everything_committed_is_stable_without_transactions() {
        assert_eq!(Unsettled::default().last_stable_offset(None, 7), 7);
    }

    #[test]
    fn an_open_transaction_holds_the_stable_offset() {
        let unsettled = Unsettled::default();
        assert_eq!(unsettled.last_stable_offset(Some(3), 7), 3);
        assert_eq!(unsettled.last_stable_offset(Some(9), 7), 7);
    }

    #[test]
    fn a_transaction_is_stable_when_its_marker_is_committed() {
        let mut unsettled = Unsettled::default();
        unsettled.note(ended(3, 8));
        assert_eq!(unsettled.last_stable_offset(None, 8), 3);
        assert_eq!(unsettled.last_stable_offset(Some(5), 8), 3);
        assert_eq!(unsettled.last_stable_offset(Some(5), 9), 5);
        assert_eq!(unsettled.last_stable_offset(None, 9), 9);
        unsettled.note(ended(4, 10));
        unsettled.settle(9);
        assert_eq!(unsettled.last_stable_offset(None, 9), 4);
        unsettled.truncate(10);
        assert_eq!(unsettled.last_stable_offset(None, 9), 9);
    }

    #[test]
    fn a_marker_round_trips() {
        for committed in [true, false] {
            let end = TransactionEnd {
                committed,
                coordinator_epoch: 4,
            };
            let marker = Marker {
                producer_id: 9,
                producer_epoch: 3,
                end,
                bumps_epoch: false,
            };
            let batch = marker.to_batch(77);
            let header = BatchHeader::parse(&batch).unwrap();
            assert!(header.is_control() && header.is_transactional());
            assert_eq!((header.producer_id, header.producer_epoch), (9, 3));
            assert_eq!(TransactionEnd::of_batch(&batch, &header), Some(end));
        }
    }
}
