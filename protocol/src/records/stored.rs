//! Reads the records of a stored batch and checks them against its header. Pure.
//!
//! A topic can accept compressed batches without reading their records, so a valid CRC does not
//! prove that the records have the offsets that the header claims. Code that acts on the offset of
//! a record reads it through this module.

use super::batch::BatchHeader;
use super::error::BatchError;
use super::record::{Record, RecordIter};

/// Checks that the offsets of a batch's records increase and lie within the batch, with gaps where
/// compaction removed records, and that there are as many as the header says.
#[derive(Debug, Clone)]
pub(super) struct OffsetChecks {
    records_count: i32,
    last_offset_delta: i32,
    index: i32,
    previous_offset_delta: i32,
}

impl OffsetChecks {
    pub(super) fn new(header: &BatchHeader) -> Self {
        Self {
            records_count: header.records_count,
            last_offset_delta: header.last_offset_delta,
            index: 0,
            previous_offset_delta: -1,
        }
    }

    /// The index of the next record, or `None` at the end of the batch. `has_more` is whether the
    /// payload has bytes left.
    pub(super) fn next_index(&self, has_more: bool) -> Result<Option<i32>, BatchError> {
        let (index, records_count) = (self.index, self.records_count);
        match (has_more, index < records_count) {
            (true, true) => Ok(Some(index)),
            (false, false) => Ok(None),
            (true, false) => Err(BatchError::RecordsLeftOver { records_count }),
            (false, true) => Err(BatchError::RecordsMissing {
                records_count,
                found: index,
            }),
        }
    }

    /// Checks the next record.
    pub(super) fn check(&mut self, offset_delta: i32) -> Result<(), BatchError> {
        if offset_delta <= self.previous_offset_delta || offset_delta > self.last_offset_delta {
            return Err(BatchError::OffsetDelta {
                index: self.index,
                offset_delta,
            });
        }
        self.index += 1;
        self.previous_offset_delta = offset_delta;
        Ok(())
    }
}

/// The records of a batch, whose offsets and number agree with its header. Yields one error at
/// most, then ends.
#[derive(Debug, Clone)]
pub struct StoredRecords<'a> {
    /// `None` after the end.
    records: Option<RecordIter<'a>>,
    offsets: OffsetChecks,
}

impl<'a> StoredRecords<'a> {
    /// `payload` is what follows the batch's header, decompressed.
    #[must_use]
    pub fn new(header: &BatchHeader, payload: &'a [u8]) -> Self {
        Self {
            records: Some(RecordIter::new(payload)),
            offsets: OffsetChecks::new(header),
        }
    }

    fn read(&mut self, records: &mut RecordIter<'a>) -> Result<Option<Record<'a>>, BatchError> {
        let record = records.next();
        let index = self.offsets.next_index(record.is_some())?;
        let Some((index, record)) = index.zip(record) else {
            return Ok(None);
        };
        let record = record.map_err(|error| BatchError::BadRecord { index, error })?;
        self.offsets.check(record.offset_delta)?;
        Ok(Some(record))
    }
}

impl<'a> Iterator for StoredRecords<'a> {
    type Item = Result<Record<'a>, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut records = self.records.take()?;
        let record = self.read(&mut records).transpose()?;
        self.records = record.is_ok().then_some(records);
        Some(record)
    }
}

#[cfg(test)]
mod tests {
    use super::super::builder::{BatchBuilder, BatchOptions};
    use super::super::varint::put_varint;
    use super::*;

    /// Reads records with these offset deltas from a batch that claims two of the offsets 0 to 5.
    fn read(offset_deltas: &[i32]) -> Vec<Result<i32, BatchError>> {
        let mut builder = BatchBuilder::new(BatchOptions::default());
        builder.append(0, None, None, &[]);
        let header = BatchHeader {
            records_count: 2,
            last_offset_delta: 5,
            ..BatchHeader::parse(&builder.build()).unwrap()
        };
        let mut payload = Vec::new();
        for offset_delta in offset_deltas {
            payload.extend([12, 0, 0]);
            put_varint(&mut payload, *offset_delta);
            payload.extend([1, 1, 0]);
        }
        let records = StoredRecords::new(&header, &payload);
        records.map(|record| Ok(record?.offset_delta)).collect()
    }

    #[test]
    fn offsets_increase_within_the_batch_and_may_have_gaps() {
        assert_eq!(read(&[1, 5]), [Ok(1), Ok(5)]);
        let wrong = |index, offset_delta| {
            Err(BatchError::OffsetDelta {
                index,
                offset_delta,
            })
        };
        assert_eq!(read(&[-1, 0]), [wrong(0, -1)]);
        assert_eq!(read(&[1, 1]), [Ok(1), wrong(1, 1)]);
        assert_eq!(read(&[1, 6]), [Ok(1), wrong(1, 6)]);
    }

    #[test]
    fn the_number_of_records_must_be_that_of_the_header() {
        let (records_count, found) = (2, 1);
        let missing = BatchError::RecordsMissing {
            records_count,
            found,
        };
        assert_eq!(read(&[0]), [Ok(0), Err(missing)]);
        let left_over = BatchError::RecordsLeftOver { records_count };
        assert_eq!(read(&[0, 1, 2, 3]), [Ok(0), Ok(1), Err(left_over)]);
    }
}
