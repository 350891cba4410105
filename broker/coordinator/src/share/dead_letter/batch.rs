//! Builds a record batch of dead letters within the size limit of their topic. Pure.

use bytes::Bytes;
use protocol::records::{BatchBuilder, BatchOptions, Header, KeyAndValue};

use super::DeadLetter;

/// Only a batch of one record is larger than this, whatever the topic allows.
pub const BATCH_BYTES: usize = 1 << 20;
/// An upper bound on the lengths, deltas and attributes of a record with six headers.
const RECORD_OVERHEAD_BYTES: usize = 64;

/// The share partition that dead letters come from.
#[derive(Clone, Copy, Debug)]
pub struct Source<'a> {
    pub group: &'a str,
    pub topic: &'a str,
    pub partition: i32,
}

#[derive(Debug)]
pub struct DeadLetterBatch<'a> {
    source: Source<'a>,
    timestamp: i64,
    bytes_max: usize,
    builder: BatchBuilder,
    contents: Contents,
}

/// What a batch holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Contents {
    pub records: usize,
    /// The number of records with the key and value of their original.
    pub copies: usize,
}

impl<'a> DeadLetterBatch<'a> {
    /// `bytes_max` is the size of the largest batch that the topic accepts.
    pub fn new(source: Source<'a>, timestamp: i64, bytes_max: usize) -> Self {
        Self {
            source,
            timestamp,
            bytes_max,
            builder: BatchBuilder::new(BatchOptions::default()),
            contents: Contents::default(),
        }
    }

    pub fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    /// Adds a dead letter, or returns false if it has to wait for the next batch. The first one is
    /// always added, without its original if the topic would not accept it otherwise.
    pub fn push(&mut self, letter: &DeadLetter, original: Option<&KeyAndValue>) -> bool {
        let partition = self.source.partition.to_string();
        let offset = letter.offset.to_string();
        let delivery_count = letter.delivery_count.to_string();
        let texts = [
            ("__dlq.errors.topic", self.source.topic),
            ("__dlq.errors.partition", &partition),
            ("__dlq.errors.offset", &offset),
            ("__dlq.errors.group", self.source.group),
            ("__dlq.errors.delivery.count", &delivery_count),
            ("__dlq.errors.message", letter.cause.message()),
        ];
        let key = original.and_then(|original| original.key.as_deref());
        let value = original.and_then(|original| original.value.as_deref());
        let header_bytes: usize = texts
            .iter()
            .map(|(name, text)| name.len() + text.len())
            .sum();
        let copied_bytes: usize = key.into_iter().chain(value).map(<[u8]>::len).sum();
        let record_bytes = RECORD_OVERHEAD_BYTES + header_bytes + copied_bytes;
        let is_first = self.contents.records == 0;
        if !is_first && self.builder.size_bytes() + record_bytes > self.bytes_max.min(BATCH_BYTES) {
            return false;
        }
        let headers = texts.map(|(name, text)| Header {
            key: name.as_bytes(),
            value: Some(text.as_bytes()),
        });
        self.builder.append(self.timestamp, key, value, &headers);
        if is_first && original.is_some() && self.builder.size_bytes() > self.bytes_max {
            self.builder = BatchBuilder::new(BatchOptions::default());
            return self.push(letter, None);
        }
        self.contents.records += 1;
        self.contents.copies += usize::from(original.is_some());
        true
    }

    pub fn build(self) -> (Bytes, Contents) {
        (self.builder.build(), self.contents)
    }
}
