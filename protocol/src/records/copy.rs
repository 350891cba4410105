//! Copies the keys and values of chosen records out of a stored batch. Pure. A compressed batch is
//! decompressed one block at a time, and only up to the last of those records.

use std::io::{self, BufRead, Read};

use super::batch::{BATCH_HEADER_BYTES, BatchHeader};
use super::compression::CompressionError;
use super::decompressor::Decompressor;
use super::error::BatchError;
use super::record::{RecordError, RecordIter};
use super::varint::take_varint;

const VARINT_BYTES_MAX: usize = 5;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyAndValue {
    pub key: Option<Vec<u8>>,
    pub value: Option<Vec<u8>>,
}

#[derive(Debug, Clone, Copy)]
pub struct CopyLimits {
    /// Larger records are skipped without being buffered.
    pub record_bytes_max: usize,
    /// Copying stops after the record with which the copies reach this size.
    pub total_bytes: usize,
    pub decompressed_bytes_max: usize,
}

/// Returns an entry for each of the ascending `offsets`, or for the first of them if the copies
/// reach `limits.total_bytes`. An entry is `None` if its record is too large or not in the batch.
///
/// # Errors
/// The batch cannot be read, or more than the limit would have to be decompressed.
pub fn copy_records(
    batch: &[u8],
    offsets: &[i64],
    limits: CopyLimits,
) -> Result<Vec<Option<KeyAndValue>>, BatchError> {
    let header = BatchHeader::parse(batch)?;
    let codec = header.compression()?;
    let payload = batch.get(BATCH_HEADER_BYTES..).unwrap_or_default();
    let mut input = Decompressor::new(codec, payload, limits.decompressed_bytes_max);
    let mut copies = Vec::new();
    let mut copied_bytes = 0;
    let mut encoded = Vec::new();
    for index in 0..header.records_count {
        let is_buffered = read_record(&mut input, &mut encoded, limits.record_bytes_max)
            .map_err(|error| CompressionError::of(codec, error))?;
        if !is_buffered {
            continue;
        }
        let record = RecordIter::new(&encoded)
            .next()
            .unwrap_or(Err(RecordError::Truncated))
            .map_err(|error| BatchError::BadRecord { index, error })?;
        let offset = header
            .base_offset
            .saturating_add(record.offset_delta.into());
        let passed = offsets.partition_point(|wanted| *wanted < offset);
        copies.resize(passed.max(copies.len()), None);
        if offsets.get(copies.len()) == Some(&offset) {
            copied_bytes += encoded.len();
            copies.push(Some(KeyAndValue {
                key: record.key.map(<[u8]>::to_vec),
                value: record.value.map(<[u8]>::to_vec),
            }));
        }
        if copies.len() == offsets.len() || copied_bytes >= limits.total_bytes.max(1) {
            return Ok(copies);
        }
    }
    copies.resize(offsets.len(), None);
    Ok(copies)
}

/// Reads the next record, with its length, into `encoded`. Returns false if it was too large and has
/// been skipped. A malformed record is left for the parser to report.
fn read_record(
    input: &mut impl BufRead,
    encoded: &mut Vec<u8>,
    bytes_max: usize,
) -> io::Result<bool> {
    encoded.clear();
    let mut length = None;
    while length.is_none() && encoded.len() < VARINT_BYTES_MAX {
        let Some(&byte) = input.fill_buf()?.first() else {
            break;
        };
        input.consume(1);
        encoded.push(byte);
        length = take_varint(&mut encoded.as_slice());
    }
    let length = length.and_then(|length| usize::try_from(length).ok());
    let length = length.unwrap_or(0);
    let mut body = input.take(length as u64);
    if length > bytes_max {
        io::copy(&mut body, &mut io::sink())?;
        return Ok(false);
    }
    body.read_to_end(encoded)?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::{BatchBuilder, BatchOptions, Compression};

    const LIMITS: CopyLimits = CopyLimits {
        record_bytes_max: 1000,
        total_bytes: 1000,
        decompressed_bytes_max: 1 << 20,
    };

    /// Offset 11 has no key, 12 is compacted, 13 is large, and 14 is a tombstone.
    fn batch(compression: Compression) -> Vec<u8> {
        let mut builder = BatchBuilder::new(BatchOptions {
            base_offset: 10,
            compression,
            ..BatchOptions::default()
        });
        builder.append_at(0, 1, Some(b"a"), Some(&[1; 600]), &[]);
        builder.append_at(1, 1, None, Some(&[2; 600]), &[]);
        builder.append_at(3, 1, Some(b"c"), Some(&vec![3; 300_000]), &[]);
        builder.append_at(4, 1, Some(b"d"), None, &[]);
        builder.build().to_vec()
    }

    fn copy(key: Option<&[u8]>, value: Option<&[u8]>) -> Option<KeyAndValue> {
        Some(KeyAndValue {
            key: key.map(<[u8]>::to_vec),
            value: value.map(<[u8]>::to_vec),
        })
    }

    #[test]
    fn missing_and_large_records_have_no_copy() {
        for codec in Compression::ALL {
            let copies = copy_records(&batch(codec), &[11, 12, 13, 14, 15], LIMITS).unwrap();
            let keyless = copy(None, Some(&[2; 600]));
            let tombstone = copy(Some(b"d"), None);
            assert_eq!(copies, [keyless, None, None, tombstone, None], "{codec:?}");
        }
    }

    #[test]
    fn copying_stops_at_the_total_size() {
        let copies = copy_records(&batch(Compression::Lz4), &[10, 11, 14], LIMITS).unwrap();
        assert_eq!(copies.len(), 2);
    }

    #[test]
    fn only_what_precedes_the_last_offset_counts_as_decompressed() {
        let limits = CopyLimits {
            decompressed_bytes_max: 100_000,
            ..LIMITS
        };
        let batch = batch(Compression::Zstd);
        assert!(copy_records(&batch, &[11], limits).is_ok());
        let too_large = CompressionError::TooLarge { bytes_max: 100_000 };
        assert_eq!(copy_records(&batch, &[14], limits), Err(too_large.into()));
    }

    #[test]
    fn a_truncated_batch_is_an_error() {
        let batch = batch(Compression::None);
        for length in [BATCH_HEADER_BYTES, BATCH_HEADER_BYTES + 1, 700, 2000] {
            assert!(copy_records(&batch[..length], &[14], LIMITS).is_err());
        }
    }
}
