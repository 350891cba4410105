//! The fast path of record validation. Pure.
//!
//! Every produced record is validated, and nearly all are plain: valid, without headers, and with
//! no varint longer than two bytes. This module skips over those quickly. The first record of any
//! other kind, and all after it in the same block, are left to the general path.

use std::ops::RangeInclusive;

use super::batch::{BatchHeader, NO_TIMESTAMP};
use super::varint::{short_varint, unzigzag32};

/// The count and max timestamp of the records that have been validated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Validated {
    pub(super) records: i32,
    pub(super) max_timestamp: i64,
}

impl Default for Validated {
    /// No records.
    fn default() -> Self {
        Self {
            records: 0,
            max_timestamp: NO_TIMESTAMP,
        }
    }
}

/// Validates records from the start of the payload, up to the first that is not plain or not valid.
/// `validated` are the records before the payload. Returns the rest of the payload too.
pub(super) fn validate_plain<'a>(
    payload: &'a [u8],
    mut validated: Validated,
    header: &BatchHeader,
    needs_keys: bool,
    allowed: &RangeInclusive<i64>,
) -> (Validated, &'a [u8]) {
    let mut rest = payload;
    while let Some(form) = Form::of(rest)
        && (form.has_key || !needs_keys)
    {
        let before = validated.records;
        while validated.records < header.records_count
            && let Some((timestamp_delta, after)) = form.take(rest, validated.records)
            && let Some(timestamp) = header.base_timestamp.checked_add(timestamp_delta)
            && allowed.contains(&timestamp)
        {
            validated.max_timestamp = validated.max_timestamp.max(timestamp);
            validated.records += 1;
            rest = after;
        }
        if validated.records == before {
            break;
        }
    }
    (validated, rest)
}

/// The layout that consecutive records share: every length, and the width of every varint. A record
/// nearly always has the layout of the one before, so it is compared with that instead of being
/// parsed.
struct Form {
    record_bytes: usize,
    has_key: bool,
    /// The first bytes, up to the key, with the timestamp and offset deltas masked out.
    front: u64,
    front_mask: u64,
    timestamp: Number,
    offset: Number,
    value_at: usize,
    value_length: u16,
    value_length_mask: u16,
}

/// The position of a varint within the first bytes of a record.
struct Number {
    shift: u32,
    /// The mask of the second byte's bits in the decoded value; 0 for a one-byte varint.
    second_mask: u32,
}

impl Form {
    /// The layout of the first record, which is not necessarily valid.
    fn of(bytes: &[u8]) -> Option<Self> {
        let (length, length_bytes) = short_varint(bytes, 0)?;
        let timestamp_at = length_bytes + 1; // behind the attributes
        let (_, timestamp_bytes) = short_varint(bytes, timestamp_at)?;
        let offset_at = timestamp_at + timestamp_bytes;
        let (_, offset_bytes) = short_varint(bytes, offset_at)?;
        let key_at = offset_at + offset_bytes;
        let (key, key_bytes) = short_varint(bytes, key_at)?;
        let value_at = key_at + key_bytes + length_of(key)?;
        let (value, value_bytes) = short_varint(bytes, value_at)?;
        let value_end = value_at + value_bytes + length_of(value)?;
        let record_bytes = length_bytes + length_of(length)?;
        let front_bytes = key_at + key_bytes;
        // the number of headers, 0, is the last byte
        if value_end + 1 != record_bytes || front_bytes > size_of::<u64>() {
            return None;
        }
        let timestamp = Number::new(timestamp_at, timestamp_bytes);
        let offset = Number::new(offset_at, offset_bytes);
        let all = u64::MAX >> (64 - 8 * front_bytes);
        let front_mask = all & !timestamp.mask() & !offset.mask();
        let value_length_mask = if value_bytes == 1 { 0xff } else { 0xffff };
        Some(Self {
            record_bytes,
            has_key: key != NULL,
            front: u64::from_le_bytes(*bytes.first_chunk()?) & front_mask,
            front_mask,
            timestamp,
            offset,
            value_at,
            value_length: u16::from_le_bytes(*bytes.get(value_at..)?.first_chunk()?)
                & value_length_mask,
            value_length_mask,
        })
    }

    /// If the next record has this layout and offset delta, returns its timestamp delta and the
    /// bytes after it.
    #[inline]
    fn take<'a>(&self, bytes: &'a [u8], offset_delta: i32) -> Option<(i64, &'a [u8])> {
        let (record, rest) = bytes.split_at_checked(self.record_bytes)?;
        let front = u64::from_le_bytes(*record.first_chunk()?);
        let value_length = u16::from_le_bytes(*record.get(self.value_at..)?.first_chunk()?);
        let is_alike = front & self.front_mask == self.front
            && self.offset.of(front) == offset_delta.cast_unsigned() << 1
            && value_length & self.value_length_mask == self.value_length
            && record.last() == Some(&0);
        let timestamp_delta = unzigzag32(self.timestamp.of(front));
        is_alike.then_some((timestamp_delta.into(), rest))
    }
}

impl Number {
    fn new(at: usize, bytes: usize) -> Self {
        Self {
            shift: 8 * u32::try_from(at).unwrap_or_default(),
            second_mask: if bytes == 1 { 0 } else { 0x7f << 7 },
        }
    }

    /// The value bits of the varint, without the continuation bits.
    fn mask(&self) -> u64 {
        let second = u64::from(self.second_mask) << 1;
        (0x7f | second) << self.shift
    }

    #[inline]
    fn of(&self, front: u64) -> u32 {
        let [a, b, ..] = (front >> self.shift).to_le_bytes();
        u32::from(a & 0x7f) | (u32::from(b) << 7 & self.second_mask)
    }
}

/// -1 as a varint.
const NULL: u32 = 1;

/// Decodes a zigzag length. Null counts as 0, and other negative lengths give `None`.
fn length_of(raw: u32) -> Option<usize> {
    (raw.is_multiple_of(2) || raw == NULL).then_some(raw as usize / 2)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::records::record::RecordIter;
    use crate::records::varint::{put_varint, put_varlong};
    use crate::records::{BatchBuilder, BatchOptions, Header};

    const ALLOWED: RangeInclusive<i64> = 1_000..=3_000;
    const BASE_TIMESTAMP: i64 = 1_500;

    fn header(records_count: i32) -> BatchHeader {
        let mut batch = BatchBuilder::new(BatchOptions::default());
        batch.append(BASE_TIMESTAMP, None, None, &[]);
        let header = BatchHeader::parse(&batch.build()).unwrap();
        BatchHeader {
            records_count,
            ..header
        }
    }

    /// A record whose numbers are near the bounds of their forms, and may be wrong.
    fn record(offset_delta: i32) -> impl Strategy<Value = Vec<u8>> {
        let timestamp =
            prop::sample::select(vec![0, 63, 64, 1_500, 1_501, -500, -501, 8_192, i64::MAX]);
        let offset = prop_oneof![9 => Just(offset_delta), 1 => any::<i32>()];
        let field = prop::option::of(prop::sample::select(vec![0_usize, 1, 63, 64, 8_191, 8_192]));
        let headers = prop::sample::select(vec![0, 0, 0, 0, 0, 0, 1]);
        let longer = prop::sample::select(vec![0, 0, 0, 0, 0, 0, 1, -1]);
        let parts = (timestamp, offset, field.clone(), field, headers, longer);
        parts.prop_map(|(timestamp, offset, key, value, headers, longer)| {
            let mut body = vec![0];
            put_varlong(&mut body, timestamp);
            put_varint(&mut body, offset);
            for field in [key, value] {
                let length = field.map_or(-1, |bytes| i32::try_from(bytes).unwrap());
                put_varint(&mut body, length);
                body.resize(body.len() + field.unwrap_or(0), 7);
            }
            put_varint(&mut body, headers);
            body.extend([2, b'h', 1].iter().take(3 * usize::from(headers == 1)));
            let mut record = Vec::new();
            put_varint(&mut record, i32::try_from(body.len()).unwrap() + longer);
            record.extend(body);
            record
        })
    }

    /// The fast path must accept only what the general path accepts, and leave it exactly the rest.
    fn check(payload: &[u8], records_count: i32, needs_keys: bool) -> Validated {
        let (validated, rest) = validate_plain(
            payload,
            Validated::default(),
            &header(records_count),
            needs_keys,
            &ALLOWED,
        );
        let mut careful = RecordIter::new(payload);
        let mut max_timestamp = NO_TIMESTAMP;
        for index in 0..validated.records {
            let record = careful.next().unwrap().unwrap();
            let timestamp = BASE_TIMESTAMP + record.timestamp_delta;
            assert_eq!(record.offset_delta, index);
            assert!(ALLOWED.contains(&timestamp));
            assert!(record.key.is_some() || !needs_keys);
            assert!(record.headers.is_empty());
            max_timestamp = max_timestamp.max(timestamp);
        }
        assert!(validated.records <= records_count);
        assert_eq!(validated.max_timestamp, max_timestamp);
        assert!(RecordIter::new(rest).eq(careful));
        validated
    }

    proptest! {
        #[test]
        fn the_fast_path_accepts_only_valid_records(
            records in (0..6).prop_flat_map(|count| (0..count).map(record).collect::<Vec<_>>()),
            shortened_by in 0..40_usize,
            count in 0..7,
            needs_keys: bool,
        ) {
            let mut payload = records.concat();
            payload.truncate(payload.len().saturating_sub(shortened_by.saturating_sub(30)));
            check(&payload, count, needs_keys);
        }

        #[test]
        fn the_fast_path_handles_arbitrary_bytes(payload in prop::collection::vec(prop::sample::select(vec![0, 1, 2, 4, 8, 12, 14, 30, 32, 0x80, 0x81, 0xff]), 0..60)) {
            check(&payload, 3, false);
        }
    }

    #[test]
    fn the_fast_path_stops_at_a_record_with_a_header() {
        let mut batch = BatchBuilder::new(BatchOptions::default());
        for number in 0..200 {
            let key = (number % 2 == 0).then_some(b"key".as_slice());
            batch.append(BASE_TIMESTAMP + number, key, Some(&[7; 100]), &[]);
        }
        let header = Header {
            key: b"h",
            value: None,
        };
        batch.append(BASE_TIMESTAMP, None, Some(b"x"), &[header]);
        let batch = batch.build();
        let validated = check(&batch[crate::records::BATCH_HEADER_BYTES..], 201, false);
        assert_eq!((validated.records, validated.max_timestamp), (200, 1_699));
    }
}
