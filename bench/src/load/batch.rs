//! A producer batch: open while records are appended, then closed until it is acknowledged. Pure.

use bytes::Bytes;
use protocol::records::{BATCH_HEADER_BYTES, BatchBuilder, Header};

use super::prepared::Template;
use crate::workload::units::to_whole;

/// The approximate size of a record without its key and value.
const RECORD_OVERHEAD_BYTES: usize = 24;
const HEADER_KEYS: [&str; 4] = ["trace-id", "content-type", "source", "version"];
const HEADER_VALUE: &[u8] = b"00-4bf92f3577b34da6";

/// A record to send.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NewRecord<'a> {
    pub(crate) key: Option<&'a [u8]>,
    pub(crate) value: Option<&'a [u8]>,
    pub(crate) headers: &'a [Header<'a>],
    /// When it was due, in nanoseconds of the monotonic clock.
    pub(crate) intended: u64,
    pub(crate) timestamp_ms: i64,
    /// Whether it carries a sequence number, by which consumers identify it.
    pub(crate) numbered: bool,
}

impl NewRecord<'_> {
    pub(crate) fn size_bytes(&self) -> usize {
        let length = |bytes: Option<&[u8]>| bytes.map_or(0, <[u8]>::len);
        let headers = self.headers.iter();
        let headers: usize = headers
            .map(|header| header.key.len() + length(header.value) + 2)
            .sum();
        length(self.key) + length(self.value) + headers + RECORD_OVERHEAD_BYTES
    }
}

#[derive(Debug)]
pub(crate) struct OpenBatch {
    builder: BatchBuilder,
    pub(crate) opened: u64,
    /// The expected compression ratio, if the batch is compressed.
    ratio: Option<f64>,
    first_number: u64,
    numbered: u64,
    intended: Vec<u64>,
    value_bytes: u64,
}

/// A closed batch. A retry sends the same bytes.
#[derive(Debug, Clone)]
pub(crate) struct Batch {
    pub(crate) bytes: Bytes,
    /// When each of its records was due.
    pub(crate) intended: Vec<u64>,
    /// The number of its first record, by producer and partition, and how many have one.
    first_number: u64,
    numbered: u64,
    /// The total size of the values.
    pub(crate) value_bytes: u64,
    /// Its place among the producer's batches, which retries keep.
    pub(crate) order: u64,
    /// When its first attempt failed.
    pub(crate) failing_since: Option<u64>,
}

impl OpenBatch {
    pub(crate) fn new(
        builder: BatchBuilder,
        opened: u64,
        first_number: u64,
        ratio: Option<f64>,
    ) -> Self {
        Self {
            builder,
            opened,
            ratio,
            first_number,
            numbered: 0,
            intended: Vec::new(),
            value_bytes: 0,
        }
    }

    pub(crate) fn append(&mut self, record: &NewRecord<'_>) {
        let NewRecord { key, value, .. } = *record;
        self.builder
            .append(record.timestamp_ms, key, value, record.headers);
        self.intended.push(record.intended);
        self.numbered += u64::from(record.numbered);
        self.value_bytes += value.map_or(0, <[u8]>::len) as u64;
    }

    /// The uncompressed size.
    pub(crate) fn size_bytes(&self) -> usize {
        self.builder.size_bytes()
    }

    /// The size that the batch is expected to have when it is closed.
    pub(crate) fn estimated_bytes(&self) -> usize {
        let Some(ratio) = self.ratio else {
            return self.size_bytes();
        };
        let records = to_whole((self.size_bytes() - BATCH_HEADER_BYTES) as f64 * ratio);
        BATCH_HEADER_BYTES.saturating_add(usize::try_from(records).unwrap_or(usize::MAX))
    }

    pub(crate) fn close(self, order: u64) -> Batch {
        Batch {
            order,
            failing_since: None,
            bytes: self.builder.build(),
            intended: self.intended,
            first_number: self.first_number,
            numbered: self.numbered,
            value_bytes: self.value_bytes,
        }
    }
}

impl Batch {
    /// `bytes` is a copy of the template, and all its records were due at `intended`.
    pub(super) fn prepared(
        template: &Template,
        bytes: Bytes,
        first_number: u64,
        intended: u64,
        order: u64,
    ) -> Self {
        Self {
            bytes,
            intended: vec![intended; template.records],
            first_number,
            numbered: template.records as u64,
            value_bytes: template.value_bytes,
            order,
            failing_since: None,
        }
    }

    pub(crate) fn records(&self) -> u64 {
        self.intended.len() as u64
    }

    /// The half-open range of its records' numbers.
    pub(crate) fn numbers(&self) -> (u64, u64) {
        (self.first_number, self.first_number + self.numbered)
    }
}

pub(super) fn headers(count: u32) -> Vec<Header<'static>> {
    let keys = HEADER_KEYS.iter().cycle().take(count as usize);
    keys.map(|key| Header {
        key: key.as_bytes(),
        value: Some(HEADER_VALUE),
    })
    .collect()
}
