//! Dumps the batches and records of a log segment or a metadata snapshot. Shell; read-only.

use std::fmt::Write as _;
use std::path::Path;

use admin::text::join;
use anyhow::{Context as _, Result, bail};
use protocol::records::{
    BATCH_HEADER_BYTES, BatchHeader, Compression, LOG_OVERHEAD_BYTES, NO_SEQUENCE, Record,
    RecordIter, TimestampType, check_crc, records_of,
};
use storage::offline::SegmentBytes;

use super::decoders::{Decoder, control_record};
use super::report::{Problem, Report};

const DECOMPRESSED_BYTES_MAX: usize = 1 << 30;
/// What may follow the last batch of an active segment: base offset 0 and the largest length.
const CLOSING_HEADER: [u8; LOG_OVERHEAD_BYTES] = [0, 0, 0, 0, 0, 0, 0, 0, 0x7f, 0xff, 0xff, 0xff];
const SCAN_BYTES: usize = 1 << 20;

/// The offset in the name of a segment's file.
pub(super) fn base_offset(path: &Path) -> Result<i64> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let digits = name.split('.').next().unwrap_or_default();
    digits.parse().context("the file's name is not an offset")
}

/// A sequence of batches. Unlike recovery, it accepts a batch with a wrong checksum or offset.
#[derive(Debug)]
pub(super) struct Segment<'a> {
    content: SegmentBytes<'a>,
    pub(super) bytes: u64,
}

impl<'a> Segment<'a> {
    pub(super) fn new(content: SegmentBytes<'a>) -> Self {
        let bytes = content.bytes();
        Self { content, bytes }
    }

    /// Reads fewer bytes at the end.
    pub(super) fn read(&mut self, position: u64, bytes: usize) -> Result<Vec<u8>> {
        let read = self.content.read(position, bytes)?;
        match self.content.unreadable().first() {
            Some(page) => bail!("cannot read the page at position {page}"),
            None => Ok(read),
        }
    }

    /// `None` if no complete batch starts there.
    pub(super) fn header_at(&mut self, position: u64) -> Result<Option<BatchHeader>> {
        let front = self.read(position, BATCH_HEADER_BYTES)?;
        let length = front.get(8..).and_then(<[u8]>::first_chunk);
        let Some(length) = length.map(|bytes| i64::from(i32::from_be_bytes(*bytes))) else {
            return Ok(None);
        };
        let end = (position + LOG_OVERHEAD_BYTES as u64).saturating_add_signed(length);
        if length == 0 || end > self.bytes {
            return Ok(None);
        }
        let header = BatchHeader::parse(&front);
        let header = header.with_context(|| format!("invalid batch at position {position}"))?;
        Ok(Some(header))
    }

    /// Whether the rest of the file is preallocated space.
    fn is_unused_from(&mut self, mut position: u64) -> Result<bool> {
        if self.read(position, LOG_OVERHEAD_BYTES)? == CLOSING_HEADER {
            position += CLOSING_HEADER.len() as u64;
        }
        while position < self.bytes {
            if self
                .read(position, SCAN_BYTES)?
                .iter()
                .any(|byte| *byte != 0)
            {
                return Ok(false);
            }
            position += SCAN_BYTES as u64;
        }
        Ok(true)
    }
}

/// What to print of a segment.
#[derive(Debug, Clone, Copy)]
pub(super) struct SegmentOptions {
    pub(super) bytes_max: Option<u64>,
    pub(super) prints_records: bool,
    pub(super) skips_record_metadata: bool,
    /// `None` if keys and values are not printed.
    pub(super) decoder: Option<Decoder>,
}

pub(super) fn dump(
    path: &Path,
    mut segment: Segment<'_>,
    options: SegmentOptions,
    report: &mut Report,
) -> Result<()> {
    segment.bytes = segment.bytes.min(options.bytes_max.unwrap_or(u64::MAX));
    let mut position = 0;
    let mut previous_offset: Option<i64> = None;
    while let Some(header) = segment.header_at(position)? {
        let batch = segment.read(position, header.size_bytes())?;
        report.line(&batch_line(position, &header, &batch))?;
        if options.prints_records {
            let unreadable = || format!("cannot read the batch at position {position}");
            let payload =
                records_of(&batch, &header, DECOMPRESSED_BYTES_MAX).with_context(unreadable)?;
            for record in RecordIter::new(&payload) {
                let record = record.with_context(unreadable)?;
                let offset = header.base_offset.wrapping_add(record.offset_delta.into());
                if let Some(previous) = previous_offset.replace(offset)
                    && previous.wrapping_add(1) != offset
                {
                    let detail = format!("  {previous} is followed by {offset}");
                    report.problem(Problem::OffsetGap, path, detail);
                }
                report.line(&record_line(offset, &header, &record, options)?)?;
            }
        }
        position += batch.len() as u64;
    }
    if options.bytes_max.is_none() && !segment.is_unused_from(position)? {
        let invalid = segment.bytes - position;
        let name = path.file_name().unwrap_or_default().display();
        report.line(&format!(
            "Found {invalid} invalid bytes at the end of {name}"
        ))?;
    }
    Ok(())
}

/// Java's rendering of an `OptionalLong`.
pub(super) fn optional_long(value: Option<i64>) -> String {
    value.map_or_else(
        || "OptionalLong.empty".to_owned(),
        |value| format!("OptionalLong[{value}]"),
    )
}

/// Does not overflow on a corrupt header.
pub(super) fn last_offset(header: &BatchHeader) -> i64 {
    (header.base_offset).wrapping_add(header.last_offset_delta.into())
}

fn batch_line(position: u64, header: &BatchHeader, batch: &[u8]) -> String {
    let codec = match header.compression() {
        Ok(Compression::None) => "none",
        Ok(codec) => codec.name(),
        Err(_) => "unknown",
    };
    format!(
        "baseOffset: {} lastOffset: {} count: {} baseSequence: {} lastSequence: {} producerId: {} \
         producerEpoch: {} partitionLeaderEpoch: {} isTransactional: {} isControl: {} deleteHorizonMs: {} \
         position: {position} {:?}: {} size: {} magic: {} compresscodec: {} crc: {} isvalid: {}",
        header.base_offset,
        last_offset(header),
        header.records_count,
        header.base_sequence,
        header.last_sequence(),
        header.producer_id,
        header.producer_epoch,
        header.partition_leader_epoch,
        header.is_transactional(),
        header.is_control(),
        optional_long(header.delete_horizon()),
        header.timestamp_type(),
        header.max_timestamp,
        batch.len(),
        header.magic,
        codec,
        header.crc,
        check_crc(batch, header).is_ok(),
    )
}

fn record_line(
    offset: i64,
    header: &BatchHeader,
    record: &Record<'_>,
    options: SegmentOptions,
) -> Result<String> {
    let mut line = String::new();
    if !options.skips_record_metadata {
        line = record_metadata(offset, header, record);
        if header.is_control() {
            write!(line, " {}", control_record(record)?)?;
        }
    }
    if let Some(decoder) = options.decoder.filter(|_| !header.is_control()) {
        let contents = decoder.decode(offset, record)?;
        for (label, text) in [("key", contents.key), ("payload", contents.payload)] {
            if let Some(text) = text {
                let prefix = if line.is_empty() { "| " } else { " " };
                write!(line, "{prefix}{label}: {text}")?;
            }
        }
    }
    Ok(line)
}

fn record_metadata(offset: i64, header: &BatchHeader, record: &Record<'_>) -> String {
    let size = |bytes: Option<&[u8]>| {
        bytes.map_or_else(|| "-1".to_owned(), |bytes| bytes.len().to_string())
    };
    let timestamp = match header.timestamp_type() {
        TimestampType::CreateTime => header.base_timestamp.wrapping_add(record.timestamp_delta),
        TimestampType::LogAppendTime => header.max_timestamp,
    };
    let sequence = match header.base_sequence {
        NO_SEQUENCE => NO_SEQUENCE,
        base => base.wrapping_add(record.offset_delta) & i32::MAX,
    };
    let header_keys = record.headers.into_iter();
    let header_keys = header_keys.map(|header| String::from_utf8_lossy(header.key));
    format!(
        "| offset: {offset} {:?}: {timestamp} keySize: {} valueSize: {} sequence: {sequence} headerKeys: [{}]",
        header.timestamp_type(),
        size(record.key),
        size(record.value),
        join(header_keys, ","),
    )
}
