//! Finding a record in a batch by time, for `ListOffsets`. Pure. A compressed batch is
//! decompressed one block at a time, and only up to that record: a topic that trusts its producers
//! may hold batches of any decompressed size.

use std::io::BufRead;

use super::batch::{BATCH_HEADER_BYTES, BatchHeader, TimestampType};
use super::compression::{Compression, CompressionError};
use super::decompressor::Decompressor;
use super::error::BatchError;
use super::stored::OffsetChecks;
use super::stream::read_record;

/// The offset and timestamp of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordTimestamp {
    pub offset: i64,
    pub timestamp: i64,
}

/// The first record at or after `offset_min` whose timestamp is `timestamp` or later.
///
/// # Errors
/// The batch cannot be read, or more than `bytes_max` would have to be decompressed.
pub fn first_at_or_after(
    batch: &[u8],
    timestamp: i64,
    offset_min: i64,
    bytes_max: usize,
) -> Result<Option<RecordTimestamp>, BatchError> {
    first_where(batch, bytes_max, |record| {
        record.timestamp >= timestamp && record.offset >= offset_min
    })
}

/// The first record with the largest timestamp among those at or after `offset_min`.
///
/// # Errors
/// The batch cannot be read, or more than `bytes_max` would have to be decompressed.
pub fn max_timestamp_record(
    batch: &[u8],
    offset_min: i64,
    bytes_max: usize,
) -> Result<Option<RecordTimestamp>, BatchError> {
    let mut latest: Option<RecordTimestamp> = None;
    first_where(batch, bytes_max, |record| {
        let is_later = latest.is_none_or(|latest| record.timestamp > latest.timestamp);
        if is_later && record.offset >= offset_min {
            latest = Some(record);
        }
        false
    })?;
    Ok(latest)
}

fn first_where(
    batch: &[u8],
    bytes_max: usize,
    mut is_wanted: impl FnMut(RecordTimestamp) -> bool,
) -> Result<Option<RecordTimestamp>, BatchError> {
    let header = BatchHeader::parse(batch)?;
    let codec = header.compression()?;
    let is_compressed = codec != Compression::None;
    let bytes_max = if is_compressed { bytes_max } else { usize::MAX };
    let payload = batch.get(BATCH_HEADER_BYTES..).unwrap_or_default();
    let mut input = Decompressor::new(codec, payload, bytes_max);
    let mut offsets = OffsetChecks::new(&header);
    let max_timestamp = header.max_timestamp;
    let mut reaches_max = header.records_count == 0;
    loop {
        let block = input.fill_buf();
        let block = block.map_err(|error| CompressionError::of(codec, error))?;
        let Some(index) = offsets.next_index(!block.is_empty())? else {
            break;
        };
        let record = read_record(&mut input, codec, index, usize::MAX)?;
        offsets.check(record.offset_delta)?;
        let offset_delta = i64::from(record.offset_delta);
        let found = RecordTimestamp {
            offset: header.base_offset.saturating_add(offset_delta),
            timestamp: match header.timestamp_type() {
                TimestampType::CreateTime => {
                    header.base_timestamp.saturating_add(record.timestamp_delta)
                }
                TimestampType::LogAppendTime => header.max_timestamp,
            },
        };
        if is_wanted(found) {
            return Ok(Some(found));
        }
        reaches_max |= found.timestamp >= max_timestamp;
    }
    // Only a batch that was accepted without decompression can overstate its max timestamp. The error ends the
    // search, which could otherwise decompress any number of such batches.
    if !reaches_max && is_compressed {
        return Err(BatchError::MaxTimestamp { max_timestamp });
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::super::batch::set_max_timestamp;
    use super::super::builder::{BatchBuilder, BatchOptions};
    use super::*;

    const CAP: usize = 1 << 20;

    fn batch(compression: Compression) -> Vec<u8> {
        let mut builder = BatchBuilder::new(BatchOptions {
            base_offset: 100,
            compression,
            ..BatchOptions::default()
        });
        for timestamp in [50, 20, 90, 90, 10] {
            builder.append(timestamp, None, Some(b"value"), &[]);
        }
        builder.build().to_vec()
    }

    fn at(offset: i64, timestamp: i64) -> Option<RecordTimestamp> {
        Some(RecordTimestamp { offset, timestamp })
    }

    #[test]
    fn the_first_record_late_enough_is_found_in_every_codec() {
        for compression in Compression::ALL {
            let batch = batch(compression);
            let find = |time, offset_min| first_at_or_after(&batch, time, offset_min, CAP).unwrap();
            assert_eq!(find(0, 0), at(100, 50));
            assert_eq!(find(51, 0), at(102, 90));
            assert_eq!(find(20, 101), at(101, 20));
            assert_eq!(find(51, 103), at(103, 90));
            assert_eq!(find(91, 0), None);
            assert_eq!(find(0, 105), None);
            let latest = |offset_min| max_timestamp_record(&batch, offset_min, CAP).unwrap();
            assert_eq!(latest(0), at(102, 90));
            assert_eq!(latest(103), at(103, 90));
            assert_eq!(latest(105), None);
        }
    }

    #[test]
    fn with_log_append_time_every_record_has_the_batch_timestamp() {
        let mut batch = batch(Compression::Lz4);
        set_max_timestamp(&mut batch, TimestampType::LogAppendTime, 1_000);
        assert_eq!(
            first_at_or_after(&batch, 1_000, 0, CAP).unwrap(),
            at(100, 1_000)
        );
        assert_eq!(first_at_or_after(&batch, 1_001, 0, CAP).unwrap(), None);
        assert_eq!(
            max_timestamp_record(&batch, 0, CAP).unwrap(),
            at(100, 1_000)
        );
    }

    #[test]
    fn an_overstated_max_timestamp_ends_the_search() {
        let mut batch = batch(Compression::Lz4);
        let max_timestamp = 1_000;
        set_max_timestamp(&mut batch, TimestampType::CreateTime, max_timestamp);
        assert_eq!(first_at_or_after(&batch, 51, 0, CAP), Ok(at(102, 90)));
        let overstated = Err(BatchError::MaxTimestamp { max_timestamp });
        assert_eq!(first_at_or_after(&batch, 91, 0, CAP), overstated);
        assert_eq!(max_timestamp_record(&batch, 0, CAP), overstated);
    }

    #[test]
    fn a_search_reads_only_up_to_its_record_and_within_the_limit() {
        let (batch, bytes_max) = (batch(Compression::Zstd), 15);
        assert_eq!(first_at_or_after(&batch, 0, 0, bytes_max), Ok(at(100, 50)));
        let too_large = Err(CompressionError::TooLarge { bytes_max }.into());
        assert_eq!(first_at_or_after(&batch, 51, 0, bytes_max), too_large);
    }
}
