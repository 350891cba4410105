//! Reads one record of a compressed payload while it decompresses, so that a record that spans
//! blocks takes no memory, however large it is. Pure.
//!
//! The rules are the same as in `record`, but keys and values are skipped.

use std::io::{self, BufRead};

use super::compression::{Compression, CompressionError};
use super::decompressor::Decompressor;
use super::error::BatchError;
use super::record::{RecordError, RecordFacts};
use super::varint::{unzigzag32, unzigzag64};

const VARINT_BYTES_MAX: u32 = 5;
const VARLONG_BYTES_MAX: u32 = 10;
const CONTINUES: u8 = 0x80;
const PAYLOAD: u8 = 0x7f;

/// Why a record could not be read to its end.
enum Stop {
    Record(RecordError),
    Compression(io::Error),
    TooLarge { bytes: usize },
}

impl From<RecordError> for Stop {
    fn from(error: RecordError) -> Self {
        Self::Record(error)
    }
}

/// Reads the next record, which has this index in its batch. `bytes_max` limits its size without the length field.
pub(super) fn read_record(
    input: &mut Decompressor<'_>,
    codec: Compression,
    index: i32,
    bytes_max: usize,
) -> Result<RecordFacts, BatchError> {
    let mut stream = RecordStream {
        input,
        record_left: usize::MAX, // the length lies before the record
    };
    stream.record(bytes_max).map_err(|stop| match stop {
        Stop::Record(error) => BatchError::BadRecord { index, error },
        Stop::Compression(error) => CompressionError::of(codec, error).into(),
        Stop::TooLarge { bytes } => BatchError::RecordTooLarge {
            index,
            bytes,
            bytes_max,
        },
    })
}

struct RecordStream<'a, 'payload> {
    input: &'a mut Decompressor<'payload>,
    /// The unread bytes of the record.
    record_left: usize,
}

impl RecordStream<'_, '_> {
    fn record(&mut self, bytes_max: usize) -> Result<RecordFacts, Stop> {
        let length = self.varint()?;
        self.record_left = usize::try_from(length).map_err(|_| RecordError::Length(length))?;
        if self.record_left > bytes_max {
            return Err(Stop::TooLarge {
                bytes: self.record_left,
            });
        }
        self.skip(1)?; // the attributes have no meaning yet
        let timestamp_delta = self.varlong()?;
        let offset_delta = self.varint()?;
        let has_key = self.skip_nullable()?;
        self.skip_nullable()?;
        self.skip_headers()?;
        if self.record_left > 0 {
            return Err(RecordError::LeftOver(self.record_left).into());
        }
        Ok(RecordFacts {
            offset_delta,
            timestamp_delta,
            has_key,
        })
    }

    fn skip_headers(&mut self) -> Result<(), Stop> {
        let count = self.varint()?;
        if usize::try_from(count).map_or(true, |count| count > self.record_left) {
            return Err(RecordError::HeaderCount(count).into());
        }
        for _ in 0..count {
            let length = self.varint()?;
            let length = usize::try_from(length).map_err(|_| RecordError::HeaderKey(length))?;
            self.skip(length)?;
            self.skip_nullable()?;
        }
        Ok(())
    }

    /// Skips a nullable key or value, and returns whether it was non-null.
    fn skip_nullable(&mut self) -> Result<bool, Stop> {
        match usize::try_from(self.varint()?) {
            Ok(length) => self.skip(length).map(|()| true),
            Err(_) => Ok(false), // any negative length stands for null
        }
    }

    fn skip(&mut self, mut bytes: usize) -> Result<(), Stop> {
        if bytes > self.record_left {
            return Err(RecordError::Truncated.into());
        }
        while bytes > 0 {
            let taken = self.window()?.len().min(bytes);
            self.consume(taken);
            bytes -= taken;
        }
        Ok(())
    }

    fn varint(&mut self) -> Result<i32, Stop> {
        let raw = self.long_form(VARINT_BYTES_MAX)?;
        let raw = u32::try_from(raw).map_err(|_| RecordError::Truncated)?;
        Ok(unzigzag32(raw))
    }

    fn varlong(&mut self) -> Result<i64, Stop> {
        self.long_form(VARLONG_BYTES_MAX).map(unzigzag64)
    }

    fn long_form(&mut self, bytes_max: u32) -> Result<u64, Stop> {
        let mut value = 0_u64;
        for index in 0..bytes_max {
            let byte = self.byte()?;
            let part = u64::from(byte & PAYLOAD);
            if index == VARLONG_BYTES_MAX - 1 && part > 1 {
                break;
            }
            value |= part << (7 * index);
            if byte & CONTINUES == 0 {
                return Ok(value);
            }
        }
        Err(RecordError::Truncated.into())
    }

    #[inline]
    fn byte(&mut self) -> Result<u8, Stop> {
        if self.record_left == 0 {
            return Err(RecordError::Truncated.into());
        }
        let byte = self.window()?.first().copied();
        let byte = byte.ok_or(RecordError::Truncated)?;
        self.consume(1);
        Ok(byte)
    }

    /// The decompressed bytes that have not been consumed yet. Never empty.
    #[inline]
    fn window(&mut self) -> Result<&[u8], Stop> {
        let window = self.input.fill_buf().map_err(Stop::Compression)?;
        if window.is_empty() {
            return Err(RecordError::Truncated.into());
        }
        Ok(window)
    }

    #[inline]
    fn consume(&mut self, bytes: usize) {
        self.record_left -= bytes;
        self.input.consume(bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::super::batch::BATCH_HEADER_BYTES;
    use super::super::builder::{BatchBuilder, BatchOptions};
    use super::super::record::{Header, RecordIter};
    use super::*;

    fn payload(count: usize) -> Vec<u8> {
        let mut builder = BatchBuilder::new(BatchOptions::default());
        for number in 0..count {
            let value = vec![7; number * 37 % 5_000];
            let key = (number % 3 > 0).then_some(&b"a key"[..]);
            let header = |key, value| Header { key, value };
            let headers = [header(b"name", Some(&b"text"[..])), header(b"", None)];
            let headers = if number % 2 == 0 { &headers[..] } else { &[] };
            builder.append(1_000_i64, key, Some(&value), headers);
        }
        builder.build()[BATCH_HEADER_BYTES..].to_vec()
    }

    fn streamed(payload: &[u8]) -> Option<Vec<RecordFacts>> {
        let mut input = Decompressor::new(Compression::None, payload, usize::MAX);
        let mut records = Vec::new();
        while !input.fill_buf().unwrap().is_empty() {
            records.push(read_record(&mut input, Compression::None, 0, usize::MAX).ok()?);
        }
        Some(records)
    }

    fn iterated(payload: &[u8]) -> Option<Vec<RecordFacts>> {
        let records = RecordIter::new(payload);
        records
            .map(|record| Some(RecordFacts::of(&record.ok()?)))
            .collect()
    }

    #[test]
    fn a_stream_returns_the_fields_of_the_records() {
        let payload = payload(200);
        assert_eq!(iterated(&payload).unwrap().len(), 200);
        assert_eq!(streamed(&payload), iterated(&payload));
    }

    #[test]
    fn a_stream_and_an_iterator_reject_the_same_bytes() {
        let payload = payload(6);
        for position in 0..payload.len() {
            for byte in [0, 1, 0x7f, 0x80, 0xff] {
                let mut changed = payload.clone();
                changed[position] = byte;
                assert_eq!(
                    streamed(&changed),
                    iterated(&changed),
                    "{byte:#x} at {position}"
                );
            }
            let cut = &payload[..position];
            assert_eq!(streamed(cut), iterated(cut), "cut at {position}");
        }
    }
}
