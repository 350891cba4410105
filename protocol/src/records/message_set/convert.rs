//! Writes messages as the records of one batch. Pure.
//!
//! A record begins with its length, which is known only when its message has been read to the end. So
//! the messages are read twice, in step: one reader checks a message, and the other then copies its key
//! and value to the compressor. Only the compressed batch takes memory.

use std::io::{self, BufRead, Write};

use super::error::MessageSetError;
use super::message::{LENGTH_BYTES, Message, MessageReader};
use crate::records::batch::{
    BatchHeader, LOG_APPEND_TIME_BIT, MAGIC, NO_PRODUCER_ID, NO_SEQUENCE, NO_TIMESTAMP,
};
use crate::records::compression::{Compression, CompressionError};
use crate::records::compressor::Compressor;
use crate::records::decompressor::Decompressor;
use crate::records::error::BatchError;
use crate::records::recompress::{BoundedBatch, StoredForm};
use crate::records::varint::put_varlong;

/// The messages that become one batch: uncompressed entries, or the content of one wrapper.
pub(super) struct Source<'a> {
    payload: &'a [u8],
    pub(super) codec: Compression,
    pub(super) wrapper: Option<Message>,
    decompressed_bytes_max: usize,
}

impl<'a> Source<'a> {
    /// `first` is the first of `entries`. If it is a wrapper, it is the only one.
    pub(super) fn new(
        entries: &'a [u8],
        first: &Message,
        decompressed_bytes_max: usize,
    ) -> Result<Self, MessageSetError> {
        let codec = first.codec()?;
        let (payload, wrapper) = match codec {
            Compression::None => (entries, None),
            Compression::Zstd => return Err(MessageSetError::Zstd),
            Compression::Gzip | Compression::Snappy | Compression::Lz4 => {
                let value_bytes = first.value_bytes.ok_or(MessageSetError::EmptyWrapper)?;
                let value = &entries[first.value_position()..][..value_bytes];
                (value, Some(*first))
            }
        };
        Ok(Self {
            payload,
            codec,
            wrapper,
            decompressed_bytes_max,
        })
    }

    fn reader(&self) -> MessageReader<Box<dyn BufRead + 'a>> {
        let Some(wrapper) = &self.wrapper else {
            return MessageReader::new(self.codec, Box::new(self.payload));
        };
        let mut input = Decompressor::new(self.codec, self.payload, self.decompressed_bytes_max);
        if wrapper.magic == 0 {
            input.ignore_lz4_header_checksum();
        }
        MessageReader::new(self.codec, Box::new(input))
    }

    /// With `LogAppendTime`, the wrapper's timestamp is that of all its messages.
    fn timestamp_of(&self, message: &Message) -> i64 {
        let stamped = self.wrapper.filter(Message::has_log_append_time);
        stamped.map_or(message.timestamp, |wrapper| wrapper.timestamp)
    }
}

/// What a truncated message at the end of a wrapper means.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TruncatedEnd {
    Rejected,
    /// Kafka may have stored it, and its consumers ignore it.
    Ignored,
}

/// The fields of the batch's header that do not follow from its records.
#[derive(Clone, Copy)]
pub(super) struct Placement {
    pub(super) base_offset: i64,
    pub(super) last_offset_delta: i32,
    pub(super) leader_epoch: i32,
    pub(super) has_log_append_time: bool,
}

/// A batch that lacks only its header.
pub(super) struct Converted {
    batch: BoundedBatch,
    codec: Compression,
    base_timestamp: i64,
    max_timestamp: i64,
    pub(super) records_count: i32,
}

/// Converts the messages. `offset_delta_of` returns the offset delta of a message's record, or `None`
/// to leave it out.
pub(super) fn convert(
    source: &Source<'_>,
    form: StoredForm,
    truncated_end: TruncatedEnd,
    mut offset_delta_of: impl FnMut(&Message) -> Result<Option<i32>, BatchError>,
) -> Result<Converted, BatchError> {
    let mut batch = BoundedBatch::new(source.payload.len(), form.bytes_max);
    let out = Compressor::new(form.codec, form.level, &mut batch);
    let mut writer = RecordWriter {
        out: out.map_err(|error| compression_error(form.codec, error))?,
        codec: form.codec,
        content: source.reader(),
        scratch: Vec::new(),
    };
    let mut messages = source.reader();
    let mut base_timestamp = None;
    let mut max_timestamp = NO_TIMESTAMP;
    let mut records_count = 0;
    while let Some(message) = next_inner(&mut messages, truncated_end)? {
        let Some(offset_delta) = offset_delta_of(&message)? else {
            writer.content.skip(message.entry_bytes)?;
            continue;
        };
        let timestamp = source.timestamp_of(&message);
        let timestamp_delta = timestamp.wrapping_sub(*base_timestamp.get_or_insert(timestamp));
        writer.write(&message, timestamp_delta, offset_delta)?;
        max_timestamp = max_timestamp.max(timestamp);
        records_count += 1;
    }
    writer.finish()?;
    Ok(Converted {
        batch,
        codec: form.codec,
        base_timestamp: base_timestamp.ok_or(MessageSetError::EmptyWrapper)?,
        max_timestamp,
        records_count,
    })
}

fn next_inner(
    messages: &mut MessageReader<impl BufRead>,
    truncated_end: TruncatedEnd,
) -> Result<Option<Message>, BatchError> {
    match messages.next_message() {
        Ok(Some(message)) if message.codec()? != Compression::None => {
            Err(MessageSetError::NestedWrapper.into())
        }
        Err(BatchError::MessageSet(MessageSetError::Truncated))
            if truncated_end == TruncatedEnd::Ignored =>
        {
            Ok(None)
        }
        other => other,
    }
}

impl Converted {
    /// Returns the whole batch.
    pub(super) fn finish(self, placement: Placement) -> Result<Vec<u8>, BatchError> {
        let timestamp_type = if placement.has_log_append_time {
            LOG_APPEND_TIME_BIT
        } else {
            0
        };
        self.batch.finish(&BatchHeader {
            base_offset: placement.base_offset,
            batch_length: 0,
            partition_leader_epoch: placement.leader_epoch,
            magic: MAGIC,
            crc: 0,
            attributes: self.codec.id() | timestamp_type,
            last_offset_delta: placement.last_offset_delta,
            base_timestamp: self.base_timestamp,
            max_timestamp: self.max_timestamp,
            producer_id: NO_PRODUCER_ID,
            producer_epoch: -1,
            base_sequence: NO_SEQUENCE,
            records_count: self.records_count,
        })
    }
}

struct RecordWriter<'a, R> {
    out: Compressor<&'a mut BoundedBatch>,
    codec: Compression,
    /// At the start of the next message to be written.
    content: MessageReader<R>,
    /// The encoded fields of the current record.
    scratch: Vec<u8>,
}

impl<R: BufRead> RecordWriter<'_, R> {
    fn write(
        &mut self,
        message: &Message,
        timestamp_delta: i64,
        offset_delta: i32,
    ) -> Result<(), BatchError> {
        const NO_ATTRIBUTES: u8 = 0;
        const NO_HEADERS: [u8; 1] = [0];
        let key_bytes = message.key_bytes.unwrap_or(0);
        let value_bytes = message.value_bytes.unwrap_or(0);
        let fields = &mut self.scratch;
        fields.clear();
        fields.push(NO_ATTRIBUTES);
        put_varlong(fields, timestamp_delta);
        put_varlong(fields, offset_delta.into());
        put_length(fields, message.key_bytes);
        let before_key = fields.len();
        put_length(fields, message.value_bytes);
        let before_value = fields.len();
        let record_bytes = before_value + key_bytes + value_bytes + NO_HEADERS.len();
        put_length(fields, Some(record_bytes));
        let mut emit = |bytes: &[u8]| {
            let written = self.out.write_all(bytes);
            written.map_err(|error| compression_error(self.codec, error))
        };
        emit(&fields[before_value..])?;
        emit(&fields[..before_key])?;
        self.content.skip(message.key_position())?;
        self.content.pass(key_bytes, &mut emit)?;
        emit(&fields[before_key..before_value])?;
        self.content.skip(LENGTH_BYTES)?;
        self.content.pass(value_bytes, &mut emit)?;
        emit(&NO_HEADERS)?;
        let unused_bytes = message.entry_bytes - message.value_position() - value_bytes;
        self.content.skip(unused_bytes)
    }

    fn finish(self) -> Result<(), BatchError> {
        let finished = self.out.finish();
        finished.map_err(|error| compression_error(self.codec, error))
    }
}

/// A varint and a varlong of the same value have the same bytes.
fn put_length(out: &mut Vec<u8>, bytes: Option<usize>) {
    let length = bytes.map_or(-1, |bytes| (bytes as u64).cast_signed());
    put_varlong(out, length);
}

fn compression_error(codec: Compression, error: io::Error) -> BatchError {
    CompressionError::of(codec, error).into()
}
