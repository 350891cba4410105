//! Validates the records of a produced batch against its header and the topic's rules. Pure.
//!
//! Records that lie whole in a slice are checked in place, compressed or not. Only a record that
//! spans two decompressed blocks, or is malformed, is read from the stream.

use std::io::BufRead;
use std::ops::RangeInclusive;

use super::batch::{BatchHeader, NO_TIMESTAMP};
use super::compression::{Compression, CompressionError};
use super::decompressor::Decompressor;
use super::error::{BatchError, RecordFault, RecordFaultKind};
use super::plain::{Validated, validate_plain};
use super::record::{RecordError, RecordFacts, RecordIter};
use super::stream;

/// At most this many invalid records are reported to the client. The whole batch is rejected
/// anyway.
pub(super) const FAULTS_MAX: usize = 1024;

/// The state of the validation of one batch.
pub(super) struct RecordChecks<'a> {
    header: &'a BatchHeader,
    needs_keys: bool,
    allowed: RangeInclusive<i64>,
    validated: Validated,
    faults: Vec<RecordFault>,
}

/// Where the whole, well-formed records at the start of a slice end.
struct Checked {
    bytes: usize,
    /// Why the bytes after them are no record. `None` if there are none.
    stopped_by: Option<RecordError>,
}

impl<'a> RecordChecks<'a> {
    /// `allowed` are the timestamps that records may have.
    pub(super) fn new(
        header: &'a BatchHeader,
        needs_keys: bool,
        allowed: RangeInclusive<i64>,
    ) -> Self {
        Self {
            header,
            needs_keys,
            allowed,
            validated: Validated::default(),
            faults: Vec::new(),
        }
    }

    /// Validates all records of the payload, and returns their max timestamp.
    #[inline]
    pub(super) fn run(
        mut self,
        codec: Compression,
        payload: &[u8],
        decompressed_bytes_max: usize,
        record_bytes_max: usize,
    ) -> Result<i64, BatchError> {
        if codec != Compression::None {
            self.check_compressed(codec, payload, decompressed_bytes_max, record_bytes_max)?;
        } else if let Some(error) = self.check_slice(payload)?.stopped_by {
            let index = self.validated.records;
            return Err(BatchError::BadRecord { index, error });
        }
        let (records_count, found) = (self.header.records_count, self.validated.records);
        if found < records_count {
            return Err(BatchError::RecordsMissing {
                records_count,
                found,
            });
        }
        if !self.faults.is_empty() {
            let faults = self.faults;
            return Err(BatchError::InvalidRecords { faults });
        }
        Ok(self.validated.max_timestamp)
    }

    #[inline(never)]
    fn check_compressed(
        &mut self,
        codec: Compression,
        payload: &[u8],
        bytes_max: usize,
        record_bytes_max: usize,
    ) -> Result<(), BatchError> {
        let mut input = Decompressor::new(codec, payload, bytes_max).strict();
        loop {
            let block = input.fill_buf();
            let block = block.map_err(|error| CompressionError::of(codec, error))?;
            if block.is_empty() {
                return Ok(());
            }
            // A record that exceeds the limit is never whole in the slice, so only the stream checks sizes.
            let slice = &block[..block.len().min(record_bytes_max)];
            let checked = self.check_slice(slice)?;
            input.consume(checked.bytes);
            if checked.stopped_by.is_some() {
                let index = self.validated.records;
                let record = stream::read_record(&mut input, codec, index, record_bytes_max)?;
                self.check_record(record)?;
            }
        }
    }

    fn check_slice(&mut self, slice: &[u8]) -> Result<Checked, BatchError> {
        let (header, needs_keys) = (self.header, self.needs_keys);
        // Finding a layout pays only if further records share it.
        let (validated, rest) = if header.records_count > 1 {
            validate_plain(slice, self.validated, header, needs_keys, &self.allowed)
        } else {
            (self.validated, slice)
        };
        self.validated = validated;
        let mut bytes = slice.len() - rest.len();
        let mut stopped_by = None;
        for record in RecordIter::new(rest) {
            match record {
                Ok(record) => {
                    self.check_record(RecordFacts::of(&record))?;
                    bytes += record.bytes.len();
                }
                Err(error) => stopped_by = Some(error),
            }
        }
        Ok(Checked { bytes, stopped_by })
    }

    #[inline]
    fn check_record(&mut self, record: RecordFacts) -> Result<(), BatchError> {
        let (records_count, index) = (self.header.records_count, self.validated.records);
        if index == records_count {
            return Err(BatchError::RecordsLeftOver { records_count });
        }
        if record.offset_delta != index {
            return Err(BatchError::OffsetDelta {
                index,
                offset_delta: record.offset_delta,
            });
        }
        let base_timestamp = self.header.base_timestamp;
        let timestamp = base_timestamp.saturating_add(record.timestamp_delta);
        if self.needs_keys && !record.has_key {
            self.note(RecordFaultKind::NoKey);
        } else if !self.allowed.contains(&timestamp) && timestamp != NO_TIMESTAMP {
            self.note(RecordFaultKind::TimestampOutOfRange {
                timestamp,
                offset: index,
                earliest: *self.allowed.start(),
                latest: *self.allowed.end(),
            });
        }
        self.validated.max_timestamp = self.validated.max_timestamp.max(timestamp);
        self.validated.records += 1;
        Ok(())
    }

    #[cold]
    fn note(&mut self, kind: RecordFaultKind) {
        if self.faults.len() < FAULTS_MAX {
            let index = self.validated.records;
            self.faults.push(RecordFault { index, kind });
        }
    }
}
