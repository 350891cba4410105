//! A consumer's position in a partition. Verifies each batch's CRC and that offsets increase, and
//! enters every record of the run in the ledger. Pure.

use std::iter::Peekable;
use std::vec::IntoIter;

use foldhash::HashMap;
use protocol::messages::fetch_response::PartitionData;
use protocol::records::{
    BatchError, BatchHeader, BatchIter, ControlRecord, ControlType, RecordError, RecordIter,
    check_crc, records_of,
};

use super::ledger::ConsumedRecords;
use super::prepared_check::{PlaceInCycle, VerifiedBatches, key_checksum, stamp_from_header};
use super::stamp::{Stamp, StampCheck};

const BATCH_BYTES_MAX: usize = 256 << 20;
/// The bytes processed between two yields, about 50 us of work.
pub(super) const BYTES_PER_YIELD: usize = 64 << 10;

/// Invalid data in a Fetch response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReadError {
    #[error("partition {partition}, batch at offset {offset}: {source}")]
    Corrupt {
        partition: i32,
        offset: i64,
        source: BatchError,
    },
    #[error("partition {partition}, batch at offset {offset}: {source}")]
    Record {
        partition: i32,
        offset: i64,
        source: RecordError,
    },
    #[error("partition {partition}: offset {offset} came where {expected} was due")]
    OutOfOrder {
        partition: i32,
        offset: i64,
        expected: i64,
    },
    #[error("partition {partition}: no whole batch at offset {offset}")]
    NoBatch { partition: i32, offset: i64 },
}

/// The records read in one step from a partition's response data.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Received {
    pub(crate) records: u64,
    /// The total size of the values.
    pub(crate) bytes: u64,
    pub(crate) corrupt: u64,
    /// When the records of this run were due, on the wall clock.
    pub(crate) intended: Vec<u64>,
}

/// A cursor over one partition's data in a Fetch response.
pub(crate) struct PartitionCursor<'a> {
    batches: BatchIter<'a>,
    is_empty: bool,
    /// First offsets and producers of aborted transactions, in order.
    aborted: Peekable<IntoIter<(i64, i64)>>,
}

impl<'a> PartitionCursor<'a> {
    pub(crate) fn new(data: &'a PartitionData) -> Self {
        let log = data.records.as_deref().unwrap_or_default();
        let aborted = data.aborted_transactions.iter().flatten();
        let mut aborted: Vec<_> = aborted
            .map(|aborted| (aborted.first_offset, aborted.producer_id))
            .collect();
        aborted.sort_unstable();
        Self {
            batches: BatchIter::new(log),
            is_empty: log.is_empty(),
            aborted: aborted.into_iter().peekable(),
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Position {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    /// Where the log ended when the run began.
    pub(crate) end: i64,
    /// The records received from each producer.
    pub(crate) consumed_records: HashMap<u32, ConsumedRecords>,
    /// Producers whose transaction at this offset was aborted.
    aborting: Vec<i64>,
    verified: VerifiedBatches,
}

impl Position {
    pub(crate) fn new(partition: i32, offset: i64, end: i64) -> Self {
        Self {
            partition,
            offset,
            end,
            ..Self::default()
        }
    }

    /// Consumes the next batches of a response, about [`BYTES_PER_YIELD`] of them. Returns `None`
    /// when there are no more. The first batch may start before the fetch offset, if it contains
    /// that offset.
    pub(crate) fn advance(
        &mut self,
        cursor: &mut PartitionCursor<'_>,
        run: u32,
    ) -> Result<Option<Received>, ReadError> {
        let partition = self.partition;
        let begun = cursor.batches.position();
        let mut received = Received::default();
        while cursor.batches.position() - begun < BYTES_PER_YIELD
            && let Some((byte_position, header, batch)) = cursor.batches.next()
        {
            let (offset, expected) = (header.base_offset, self.offset);
            let corrupt = |source| ReadError::Corrupt {
                partition,
                offset,
                source,
            };
            check_crc(batch, &header).map_err(corrupt)?;
            if header.next_offset() <= expected || (byte_position > 0 && offset < expected) {
                return Err(ReadError::OutOfOrder {
                    partition,
                    offset,
                    expected,
                });
            }
            while let Some((_, producer)) = cursor.aborted.next_if(|(first, _)| *first <= offset) {
                self.aborting.push(producer);
            }
            if header.is_control() {
                self.end_of_transaction(&header, batch).map_err(corrupt)?;
            } else if !(header.is_transactional() && self.aborting.contains(&header.producer_id)) {
                self.read(&header, batch, run, &mut received)?;
            }
            self.offset = header.next_offset();
        }
        if cursor.batches.position() > begun {
            return Ok(Some(received));
        }
        if begun == 0 && !cursor.is_empty {
            let offset = self.offset;
            return Err(ReadError::NoBatch { partition, offset });
        }
        Ok(None)
    }

    fn end_of_transaction(&mut self, header: &BatchHeader, batch: &[u8]) -> Result<(), BatchError> {
        let kind = ControlRecord::type_of_batch(batch, header, BATCH_BYTES_MAX)?;
        if kind == Some(ControlType::Abort) {
            self.aborting
                .retain(|producer| *producer != header.producer_id);
        }
        Ok(())
    }

    fn read(
        &mut self,
        header: &BatchHeader,
        batch: &[u8],
        run: u32,
        received: &mut Received,
    ) -> Result<(), ReadError> {
        let known = self.verified.value_bytes(header, batch, self.partition);
        let Some(value_bytes) = known.filter(|_| header.base_offset >= self.offset) else {
            return self.read_records(header, batch, run, received);
        };
        let first = stamp_from_header(header, 0, run);
        let records = header.records_count.unsigned_abs();
        let of_producer = self.consumed_records.entry(first.producer).or_default();
        let new = of_producer.register_all(first.sequence, records);
        received.records += u64::from(records);
        received.bytes += value_bytes;
        received
            .intended
            .extend(std::iter::repeat_n(first.intended, new));
        Ok(())
    }

    fn read_records(
        &mut self,
        header: &BatchHeader,
        batch: &[u8],
        run: u32,
        received: &mut Received,
    ) -> Result<(), ReadError> {
        let (partition, offset) = (self.partition, header.base_offset);
        let bytes_before = received.bytes;
        let (mut first_place, mut prepared_records) = (None, 0);
        let payload = records_of(batch, header, BATCH_BYTES_MAX);
        let payload = payload.map_err(|source| ReadError::Corrupt {
            partition,
            offset,
            source,
        })?;
        // All records of a batch come from one producer.
        let mut producer: Option<(u32, &mut ConsumedRecords)> = None;
        for record in RecordIter::new(&payload) {
            let record = record.map_err(|source| ReadError::Record {
                partition,
                offset,
                source,
            })?;
            if offset + i64::from(record.offset_delta) < self.offset {
                continue;
            }
            let value = record.value.unwrap_or_default();
            received.records += 1;
            received.bytes += value.len() as u64;
            let mut stamp = match Stamp::read(value, run) {
                StampCheck::Valid(stamp) => stamp,
                StampCheck::Corrupt => {
                    received.corrupt += 1;
                    continue;
                }
                StampCheck::Foreign => continue,
            };
            if let Some(place) = PlaceInCycle::of(&stamp) {
                stamp = stamp_from_header(header, record.offset_delta, run);
                let has_its_key = place.key_checksum == key_checksum(record.key, record.headers);
                if !has_its_key || !place.fits(partition, stamp.sequence) {
                    received.corrupt += 1;
                    continue;
                }
                first_place.get_or_insert(place);
                prepared_records += i32::from(record.offset_delta == prepared_records);
            }
            if producer
                .as_ref()
                .is_none_or(|(number, _)| *number != stamp.producer)
            {
                let consumed_records = self.consumed_records.entry(stamp.producer).or_default();
                producer = Some((stamp.producer, consumed_records));
            }
            if let Some((_, consumed_records)) = &mut producer
                && consumed_records.register(stamp.sequence)
            {
                received.intended.push(stamp.intended);
            }
        }
        if let Some(first) = first_place.filter(|_| prepared_records == header.records_count) {
            let value_bytes = received.bytes - bytes_before;
            self.verified.add(header, batch, first, value_bytes);
        }
        Ok(())
    }

    pub(crate) fn is_at_end(&self) -> bool {
        self.offset >= self.end
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use bytes::Bytes;
    use protocol::messages::AbortedTransaction;
    use protocol::records::{BatchBuilder, BatchOptions};

    use super::super::stamp::{STAMP_BYTES, rest_crc};
    use super::*;

    const RUN: u32 = 5;

    fn value(sequence: u64) -> Vec<u8> {
        let mut value = vec![0; STAMP_BYTES + 5];
        let stamp = Stamp {
            run: RUN,
            producer: 1,
            sequence,
            intended: 77,
        };
        stamp.write(&mut value, rest_crc(&[0; 5]));
        value
    }

    fn batch(base_offset: i64, values: &[Vec<u8>], producer_id: i64) -> Vec<u8> {
        let mut batch = BatchBuilder::new(BatchOptions {
            base_offset,
            producer_id,
            is_transactional: producer_id >= 0,
            ..BatchOptions::default()
        });
        for value in values {
            batch.append(0, None, Some(value), &[]);
        }
        batch.build().to_vec()
    }

    fn plain(base_offset: i64, count: u64) -> Vec<u8> {
        let values: Vec<_> = (0..count).map(|_| b"other".to_vec()).collect();
        batch(base_offset, &values, -1)
    }

    fn advance(position: &mut Position, log: Vec<u8>) -> Result<Received, ReadError> {
        let data = PartitionData {
            records: Some(Bytes::from(log)),
            ..PartitionData::default()
        };
        let received = position.advance(&mut PartitionCursor::new(&data), RUN);
        received.map(Option::unwrap_or_default)
    }

    fn start() -> Position {
        Position::new(3, 10, 100)
    }

    /// Reads prepared batches of two records, each given by its sequence, the partition and the index
    /// in its stamps, and its content: 1 changes the values, and 2 the keys.
    /// Returns the new, duplicated, reordered and corrupt records.
    fn read_prepared(batches: &[(i32, u32, u64, u8)]) -> [u64; 4] {
        let mut log = Vec::new();
        for (number, &(base_sequence, partition, first, content)) in (0..).zip(batches) {
            let mut batch = BatchBuilder::new(BatchOptions {
                base_offset: 10 + 2 * number,
                producer_id: 9,
                base_sequence,
                ..BatchOptions::default()
            });
            for index in first..first + 2 {
                let place = PlaceInCycle {
                    partition,
                    index,
                    cycle_records: 4,
                    key_checksum: key_checksum(Some(&[0]), []),
                };
                let mut value = [content & 1; STAMP_BYTES + 1];
                place.to_stamp(RUN).write(&mut value, rest_crc(&[0]));
                batch.append(0, Some(&[content & 2]), Some(&value), &[]);
            }
            log.extend(batch.build());
        }
        let mut position = start();
        let received = advance(&mut position, log).unwrap();
        let ledger = &position.consumed_records[&9];
        [
            received.intended.len() as u64,
            ledger.duplicates,
            ledger.out_of_order,
            received.corrupt,
        ]
    }

    #[test]
    fn every_fault_of_a_prepared_batch_is_found_after_its_cycle_was_verified() {
        for (what, more, expected) in [
            ("intact", [(4, 3, 0, 0), (6, 3, 2, 0)], [8, 0, 0, 0]),
            ("duplicated", [(4, 3, 0, 0), (4, 3, 0, 0)], [6, 2, 0, 0]),
            ("reordered", [(6, 3, 2, 0), (4, 3, 0, 0)], [8, 0, 2, 0]),
            ("changed", [(4, 3, 0, 1), (8, 3, 0, 1)], [4, 0, 0, 4]),
            ("other key", [(4, 3, 0, 2), (8, 3, 0, 2)], [4, 0, 0, 4]),
            ("swapped", [(4, 3, 2, 0), (6, 3, 0, 0)], [4, 0, 0, 4]),
            ("misrouted", [(4, 2, 0, 0), (6, 3, 2, 0)], [6, 0, 0, 2]),
        ] {
            let batches = [[(0, 3, 0, 0), (2, 3, 2, 0)], more].concat();
            assert_eq!(read_prepared(&batches), expected, "{what}");
        }
    }

    #[test]
    fn records_are_counted_and_a_partial_batch_is_left_for_later() {
        let mut position = start();
        let mut log = [plain(8, 4), plain(12, 3)].concat();
        log.extend_from_slice(&plain(15, 9)[..70]);
        let received = advance(&mut position, log).unwrap();
        // Of the first batch two records lie before the position.
        assert_eq!((received.records, received.bytes), (5, 25));
        assert_eq!(position.offset, 15);
    }

    #[test]
    fn the_runs_own_records_are_accounted_for() {
        let mut position = start();
        let mut corrupt = value(2);
        corrupt[STAMP_BYTES] ^= 1;
        let log = batch(
            10,
            &[value(0), value(1), corrupt, b"x".to_vec(), value(1)],
            -1,
        );
        let received = advance(&mut position, log).unwrap();
        assert_eq!((received.records, received.corrupt), (5, 1));
        assert_eq!(received.intended, [77, 77]);
        assert_eq!(position.consumed_records[&1].duplicates, 1);
    }

    /// A response with these batches, of which producer 9 has aborted those from offset 10 on.
    fn with_aborted(log: &[Vec<u8>]) -> PartitionData {
        PartitionData {
            records: Some(log.concat().into()),
            aborted_transactions: Some(vec![AbortedTransaction {
                producer_id: 9,
                first_offset: 10,
            }]),
            ..PartitionData::default()
        }
    }

    #[test]
    fn aborted_records_are_skipped_until_their_marker() {
        let mut position = start();
        let marker = ControlRecord::Abort {
            coordinator_epoch: 0,
        };
        let marker = marker.to_batch(
            0,
            BatchOptions {
                base_offset: 12,
                producer_id: 9,
                is_transactional: true,
                ..BatchOptions::default()
            },
        );
        let log = [
            batch(10, &[value(0)], 9),
            batch(11, &[value(1)], 8),
            marker.to_vec(),
            batch(13, &[value(2)], 9),
        ];
        let data = with_aborted(&log);
        let received = position.advance(&mut PartitionCursor::new(&data), RUN);
        let received = received.unwrap().unwrap();
        assert_eq!((received.records, position.offset), (2, 14));
    }

    #[test]
    fn a_long_response_is_read_in_steps() {
        let value = || [vec![1; BYTES_PER_YIELD / 2]];
        let of = |offset, producer| batch(offset, &value(), producer);
        let log = [of(10, 9), of(11, 8), of(12, 9), of(13, 8)];
        let data = with_aborted(&log);
        let (mut position, mut cursor) = (start(), PartitionCursor::new(&data));
        for end in [12, 14] {
            let received = position.advance(&mut cursor, RUN).unwrap().unwrap();
            assert_eq!((received.records, position.offset), (1, end));
        }
        assert_eq!(position.advance(&mut cursor, RUN).unwrap(), None);
    }

    #[test]
    fn invalid_data_is_an_error() {
        let mut log = plain(10, 2);
        if let Some(last) = log.last_mut() {
            *last ^= 1;
        }
        let error = advance(&mut start(), log).unwrap_err();
        assert_matches!(error, ReadError::Corrupt { offset: 10, .. });
        for log in [plain(5, 5), [plain(10, 5), plain(12, 5)].concat()] {
            let error = advance(&mut start(), log).unwrap_err();
            assert_matches!(error, ReadError::OutOfOrder { .. });
        }
        assert_eq!(
            advance(&mut start(), Vec::new()).unwrap(),
            Received::default()
        );
        let error = advance(&mut start(), plain(10, 2)[..65].to_vec()).unwrap_err();
        assert_matches!(error, ReadError::NoBatch { offset: 10, .. });
    }
}
