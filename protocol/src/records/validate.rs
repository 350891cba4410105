//! Validates produced data: exactly one v2 batch whose records match its header. Pure.
//!
//! This is the only place on the produce path that iterates over records. A compressed batch is
//! validated while it decompresses, one block at a time, and is stored as it was sent.

use std::ops::RangeInclusive;

use super::batch::{
    BATCH_HEADER_BYTES, BatchHeader, NO_SEQUENCE, TimestampType, check_crc, set_max_timestamp,
};
use super::compression::{Compression, DECOMPRESSED_BYTES_MAX};
use super::error::{BatchError, RecordFault, RecordFaultKind};
use super::record_checks::{FAULTS_MAX, RecordChecks};
use crate::produce::RECORD_BATCHES_SINCE;

/// The Produce versions that must not carry zstd. Kafka does not check the older ones.
const VERSIONS_WITHOUT_ZSTD: RangeInclusive<i16> = RECORD_BATCHES_SINCE..=6;
/// The default and highest value of `max.decompressed.message.bytes`, which means no limit.
const NO_RECORD_LIMIT: usize = 2_147_483_639;

/// The validation rules, from the topic's configuration and the request's version.
#[derive(Debug, Clone)]
pub struct ProduceRules {
    /// `max.message.bytes`: of the whole batch, as sent.
    pub max_message_bytes: usize,
    /// `cleanup.policy` has `compact`: every record needs a key.
    pub is_compacted: bool,
    /// `message.timestamp.type`.
    pub timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`.
    pub timestamp_before_max_ms: i64,
    /// `message.timestamp.after.max.ms`.
    pub timestamp_after_max_ms: i64,
    /// The wall clock.
    pub now_ms: i64,
    /// The Produce request's version.
    pub produce_version: i16,
    /// The limit on the decompressed size of a batch.
    pub decompressed_bytes_max: usize,
    /// `max.decompressed.message.bytes`: of one record of a compressed batch. At least 1.
    pub record_bytes_max: usize,
    /// A compressed batch with a valid CRC and a plausible header is not decompressed. It has no
    /// effect on a compacted topic, or with a limit on the size of records.
    pub trusts_compressed_batches: bool,
}

impl Default for ProduceRules {
    /// Kafka's defaults, for the newest request, at the epoch.
    fn default() -> Self {
        Self {
            max_message_bytes: 1_048_588,
            is_compacted: false,
            timestamp_type: TimestampType::CreateTime,
            timestamp_before_max_ms: i64::MAX,
            timestamp_after_max_ms: 3_600_000,
            now_ms: 0,
            produce_version: 13,
            decompressed_bytes_max: DECOMPRESSED_BYTES_MAX,
            record_bytes_max: NO_RECORD_LIMIT,
            trusts_compressed_batches: false,
        }
    }
}

/// A batch that may be appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ValidBatch {
    /// As sent; [`ValidBatch::rewrite`] has not been applied.
    pub header: BatchHeader,
    /// Set if the header must change before the batch is stored, which requires a new CRC. With
    /// `CreateTime` that happens only if the header's max timestamp differs from the records'.
    pub rewrite: Option<TimestampRewrite>,
}

impl ValidBatch {
    /// The latest timestamp that the stored batch will have.
    #[must_use]
    pub fn max_timestamp(&self) -> i64 {
        let rewritten = self.rewrite.map(|rewrite| rewrite.max_timestamp);
        rewritten.unwrap_or(self.header.max_timestamp)
    }
}

/// A change to the header of the stored copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimestampRewrite {
    pub timestamp_type: TimestampType,
    pub max_timestamp: i64,
}

impl TimestampRewrite {
    /// Changes a batch and recomputes its CRC.
    ///
    /// # Panics
    /// `batch` is shorter than a header.
    pub fn apply(self, batch: &mut [u8]) {
        set_max_timestamp(batch, self.timestamp_type, self.max_timestamp);
    }
}

/// Validates the data that a producer sent for one partition, with the checks in Kafka's order.
///
/// # Errors
/// The first check that fails. Checks of single records report all invalid records.
pub fn validate_produced(records: &[u8], rules: &ProduceRules) -> Result<ValidBatch, BatchError> {
    let header = only_batch(records)?;
    let compression = header.compression()?;
    let version = rules.produce_version;
    if compression == Compression::Zstd && VERSIONS_WITHOUT_ZSTD.contains(&version) {
        return Err(BatchError::ZstdNotAllowed { version });
    }
    let base_offset = header.base_offset;
    if base_offset != 0 {
        return Err(BatchError::BaseOffset { base_offset });
    }
    if records.len() > rules.max_message_bytes {
        return Err(BatchError::TooLarge {
            bytes: records.len(),
            bytes_max: rules.max_message_bytes,
        });
    }
    check_crc(records, &header)?;
    check_header(&header)?;
    reject_log_append_time(&header)?;
    let payload = records.get(BATCH_HEADER_BYTES..).unwrap_or_default();
    let max_timestamp = if compression != Compression::None && is_trusted(&header, payload, rules) {
        header.max_timestamp
    } else {
        let checks = RecordChecks::new(&header, rules.is_compacted, allowed_timestamps(rules));
        checks.run(
            compression,
            payload,
            rules.decompressed_bytes_max,
            rules.record_bytes_max,
        )?
    };
    Ok(ValidBatch {
        header,
        rewrite: rewrite_of(&header, max_timestamp, rules),
    })
}

/// The header of the one batch that fills `records`.
#[inline]
fn only_batch(records: &[u8]) -> Result<BatchHeader, BatchError> {
    if records.is_empty() {
        return Err(BatchError::Empty);
    }
    let header = BatchHeader::parse(records)?;
    let needed = header.size_bytes();
    let available = records.len();
    if needed > available {
        return Err(BatchError::Truncated { needed, available });
    }
    if needed < available {
        return Err(BatchError::MoreThanOneBatch {
            trailing_bytes: available - needed,
        });
    }
    Ok(header)
}

#[inline(always)]
fn check_header(header: &BatchHeader) -> Result<(), BatchError> {
    let BatchHeader {
        records_count,
        last_offset_delta,
        producer_id,
        producer_epoch,
        base_sequence,
        ..
    } = *header;
    if records_count <= 0 || records_count - 1 != last_offset_delta {
        return Err(BatchError::Count {
            records_count,
            last_offset_delta,
        });
    }
    if header.is_control() {
        return Err(BatchError::ControlFromClient);
    }
    if !header.has_producer_id() {
        if header.is_transactional() {
            return Err(BatchError::TransactionalWithoutProducerId);
        }
        return Ok(());
    }
    if base_sequence <= NO_SEQUENCE {
        return Err(BatchError::BadSequence {
            producer_id,
            base_sequence,
        });
    }
    if producer_epoch < 0 {
        return Err(BatchError::BadProducerEpoch {
            producer_id,
            producer_epoch,
        });
    }
    Ok(())
}

/// Only the broker may set `LogAppendTime`. Kafka reports an error for each record of such a batch.
#[inline]
fn reject_log_append_time(header: &BatchHeader) -> Result<(), BatchError> {
    if header.timestamp_type() == TimestampType::CreateTime {
        return Ok(());
    }
    Err(log_append_time_faults(header))
}

#[cold]
fn log_append_time_faults(header: &BatchHeader) -> BatchError {
    let kind = RecordFaultKind::LogAppendTimeFromClient;
    let indexes = (0..header.records_count).take(FAULTS_MAX);
    let faults = indexes.map(|index| RecordFault { index, kind }).collect();
    BatchError::InvalidRecords { faults }
}

/// Whether a compressed batch is accepted without reading its records. An implausible header is
/// no reason to reject a batch: its records decide, as in any other topic.
fn is_trusted(header: &BatchHeader, payload: &[u8], rules: &ProduceRules) -> bool {
    let needs_records = rules.is_compacted || rules.record_bytes_max < NO_RECORD_LIMIT;
    if !rules.trusts_compressed_batches || needs_records {
        return false;
    }
    let allowed = allowed_timestamps(rules);
    // Some clients leave the max timestamp unset, and rely on the broker to compute it.
    let has_valid_timestamps = header.base_timestamp >= 0
        && allowed.contains(&header.base_timestamp)
        && allowed.contains(&header.max_timestamp)
        && header.base_timestamp <= header.max_timestamp;
    // Otherwise a batch of a few bytes could take two billion offsets.
    let has_a_byte_per_record = header.records_count.unsigned_abs() as usize <= payload.len();
    has_valid_timestamps && has_a_byte_per_record && !header.has_delete_horizon()
}

/// Which timestamps records may have; `NO_TIMESTAMP` is always allowed. As in Kafka, they may be before 1970.
fn allowed_timestamps(rules: &ProduceRules) -> RangeInclusive<i64> {
    if rules.timestamp_type == TimestampType::LogAppendTime {
        return i64::MIN..=i64::MAX;
    }
    let earliest = rules.now_ms.saturating_sub(rules.timestamp_before_max_ms);
    earliest..=rules.now_ms.saturating_add(rules.timestamp_after_max_ms)
}

/// The timestamp fields that the stored header needs, or `None` if it already has them.
fn rewrite_of(
    header: &BatchHeader,
    max_timestamp: i64,
    rules: &ProduceRules,
) -> Option<TimestampRewrite> {
    let timestamp_type = rules.timestamp_type;
    match timestamp_type {
        TimestampType::CreateTime if header.max_timestamp == max_timestamp => None,
        TimestampType::CreateTime => Some(TimestampRewrite {
            timestamp_type,
            max_timestamp,
        }),
        TimestampType::LogAppendTime => Some(TimestampRewrite {
            timestamp_type,
            max_timestamp: rules.now_ms,
        }),
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::super::batch::{
        CONTROL_BIT, DELETE_HORIZON_BIT, LOG_APPEND_TIME_BIT, NO_TIMESTAMP, TRANSACTIONAL_BIT, seal,
    };
    use super::super::builder::{BatchBuilder, BatchOptions};
    use super::super::record::RecordError;
    use super::*;
    use crate::error_code::ErrorCode;

    const NOW: i64 = 1_700_000_000_000;

    fn rules() -> ProduceRules {
        ProduceRules {
            now_ms: NOW,
            ..ProduceRules::default()
        }
    }

    fn batch(options: BatchOptions, timestamps: &[i64]) -> Vec<u8> {
        let mut builder = BatchBuilder::new(options);
        for timestamp in timestamps {
            builder.append(*timestamp, Some(b"key"), Some(b"value"), &[]);
        }
        builder.build().to_vec()
    }

    fn with(compression: Compression) -> BatchOptions {
        BatchOptions {
            compression,
            ..BatchOptions::default()
        }
    }

    fn plain() -> Vec<u8> {
        batch(BatchOptions::default(), &[NOW, NOW + 5, NOW + 3])
    }

    fn changed(at: usize, bytes: &[u8]) -> Vec<u8> {
        let mut batch = plain();
        batch[at..at + bytes.len()].copy_from_slice(bytes);
        seal(&mut batch);
        batch
    }

    fn rejected(records: &[u8], rules: &ProduceRules) -> (BatchError, ErrorCode) {
        let error = validate_produced(records, rules).unwrap_err();
        let code = error.code();
        (error, code)
    }

    fn code(records: &[u8]) -> ErrorCode {
        rejected(records, &rules()).1
    }

    #[test]
    fn a_proper_batch_is_accepted_as_it_is() {
        for compression in Compression::ALL {
            let bytes = batch(with(compression), &[NOW, NOW + 5, NOW + 3]);
            let valid = validate_produced(&bytes, &rules()).unwrap();
            assert_eq!(valid.header.records_count, 3);
            assert_eq!(valid.rewrite, None);
        }
    }

    #[test]
    fn log_append_time_is_a_rewrite_with_the_clock() {
        let rules = ProduceRules {
            timestamp_type: TimestampType::LogAppendTime,
            ..rules()
        };
        let mut bytes = batch(BatchOptions::default(), &[0, -5, i64::MAX]);
        let valid = validate_produced(&bytes, &rules).unwrap();
        assert_eq!(valid.max_timestamp(), NOW);
        valid.rewrite.unwrap().apply(&mut bytes);
        let header = BatchHeader::parse(&bytes).unwrap();
        assert_eq!(header.max_timestamp, NOW);
        check_crc(&bytes, &header).unwrap();
        // and it is not a producer's to set
        let (error, code) = rejected(&bytes, &rules);
        assert_eq!(
            (error.faults().len(), code),
            (3, ErrorCode::InvalidTimestamp)
        );
    }

    #[test]
    fn a_wrong_max_timestamp_is_corrected() {
        let bytes = changed(35, &(NOW + 500).to_be_bytes());
        let rewrite = validate_produced(&bytes, &rules())
            .unwrap()
            .rewrite
            .unwrap();
        assert_eq!(rewrite.max_timestamp, NOW + 5);
        assert_eq!(rewrite.timestamp_type, TimestampType::CreateTime);
    }

    #[test]
    fn only_one_whole_batch_is_accepted() {
        let one = plain();
        assert_eq!(code(&[]), ErrorCode::InvalidRecord);
        assert_eq!(
            code(&[one.clone(), one.clone()].concat()),
            ErrorCode::InvalidRecord
        );
        assert_eq!(
            code(&[one.as_slice(), &one[..20]].concat()),
            ErrorCode::InvalidRecord
        );
        for length in 1..one.len() {
            assert_eq!(
                code(&one[..length]),
                ErrorCode::InvalidRecord,
                "cut at {length}"
            );
        }
    }

    #[test]
    fn a_wrong_length_or_crc_is_corrupt() {
        for length in [i32::MIN, -1, 0, 48] {
            assert_eq!(
                code(&changed(8, &length.to_be_bytes())),
                ErrorCode::CorruptMessage
            );
        }
        for length in [1_000_000, i32::MAX] {
            assert_eq!(
                code(&changed(8, &length.to_be_bytes())),
                ErrorCode::InvalidRecord
            );
        }
        let mut bytes = plain();
        bytes[70] ^= 1;
        assert_matches!(rejected(&bytes, &rules()).0, BatchError::WrongCrc { .. });
        assert_eq!(code(&bytes), ErrorCode::CorruptMessage);
    }

    #[test]
    fn other_formats_are_rejected() {
        for (magic, expected) in [
            (0, ErrorCode::InvalidRecord),
            (1, ErrorCode::InvalidRecord),
            (3, ErrorCode::CorruptMessage),
            (127, ErrorCode::CorruptMessage),
            (-1, ErrorCode::CorruptMessage),
        ] {
            assert_eq!(
                code(&changed(16, &i8::to_be_bytes(magic))),
                expected,
                "magic {magic}"
            );
        }
    }

    #[test]
    fn counts_must_agree_with_each_other_and_with_the_records() {
        for count in [-1, 0, 2, 4, i32::MAX, i32::MIN] {
            assert_eq!(
                code(&changed(57, &i32::to_be_bytes(count))),
                ErrorCode::InvalidRecord
            );
        }
        for count in [2_i32, 4, i32::MAX] {
            let mut bytes = changed(57, &count.to_be_bytes());
            bytes[23..27].copy_from_slice(&(count - 1).to_be_bytes());
            seal(&mut bytes);
            let (error, code) = rejected(&bytes, &rules());
            assert_eq!(code, ErrorCode::InvalidRecord);
            assert_matches!(
                error,
                BatchError::RecordsMissing { .. } | BatchError::RecordsLeftOver { .. }
            );
        }
    }

    #[test]
    fn malformed_records_are_rejected() {
        let (error, code) = rejected(&changed(61, &[0]), &rules());
        assert_eq!(
            error,
            BatchError::BadRecord {
                index: 0,
                error: RecordError::Truncated
            }
        );
        assert_eq!(code, ErrorCode::InvalidRecord);
        // the first record's offset delta
        let (error, code) = rejected(&changed(64, &[2]), &rules());
        assert_eq!(
            error,
            BatchError::OffsetDelta {
                index: 0,
                offset_delta: 1
            }
        );
        assert_eq!(code, ErrorCode::InvalidRecord);
    }

    #[test]
    fn producer_id_epoch_and_sequence_must_be_consistent() {
        let of = |producer_id, producer_epoch, base_sequence, is_transactional| {
            let options = BatchOptions {
                producer_id,
                producer_epoch,
                base_sequence,
                is_transactional,
                ..BatchOptions::default()
            };
            batch(options, &[NOW])
        };
        assert!(validate_produced(&of(7, 0, 0, true), &rules()).is_ok());
        assert_eq!(code(&of(7, 0, -1, false)), ErrorCode::InvalidRecord);
        assert_eq!(code(&of(7, -1, 0, false)), ErrorCode::InvalidProducerEpoch);
        assert_eq!(code(&of(-1, -1, -1, true)), ErrorCode::InvalidRecord);
    }

    #[test]
    fn control_batches_and_other_base_offsets_are_rejected() {
        let control = BatchOptions {
            is_control: true,
            ..BatchOptions::default()
        };
        assert_eq!(code(&batch(control, &[NOW])), ErrorCode::InvalidRecord);
        assert_eq!(
            code(&changed(0, &1_i64.to_be_bytes())),
            ErrorCode::InvalidRecord
        );
    }

    #[test]
    fn compression_must_exist_and_suit_the_version() {
        for id in 5..=7 {
            assert_eq!(
                code(&changed(21, &i16::to_be_bytes(id))),
                ErrorCode::InvalidRecord
            );
        }
        let old = ProduceRules {
            produce_version: 6,
            ..rules()
        };
        let zstd = batch(with(Compression::Zstd), &[NOW]);
        assert_eq!(
            rejected(&zstd, &old).1,
            ErrorCode::UnsupportedCompressionType
        );
        let lz4 = batch(with(Compression::Lz4), &[NOW]);
        assert!(validate_produced(&lz4, &old).is_ok());
    }

    #[test]
    fn the_size_limit_is_inclusive() {
        let bytes = plain();
        let of = |max_message_bytes| ProduceRules {
            max_message_bytes,
            ..rules()
        };
        assert!(validate_produced(&bytes, &of(bytes.len())).is_ok());
        assert_eq!(
            rejected(&bytes, &of(bytes.len() - 1)).1,
            ErrorCode::MessageTooLarge
        );
    }

    #[test]
    fn timestamps_out_of_range_name_their_records() {
        let hour = 3_600_000;
        for compression in Compression::ALL {
            let times = [NOW, NOW + hour, NOW + hour + 1, -1, -2, 0, i64::MAX];
            let (error, code) = rejected(&batch(with(compression), &times), &rules());
            let indexes: Vec<i32> = error.faults().iter().map(|fault| fault.index).collect();
            assert_eq!(
                (indexes.as_slice(), code),
                ([2, 6].as_slice(), ErrorCode::InvalidTimestamp)
            );
        }
        let strict = ProduceRules {
            timestamp_before_max_ms: 1_000,
            ..rules()
        };
        let (error, _) = rejected(
            &batch(BatchOptions::default(), &[NOW, NOW - 1_001]),
            &strict,
        );
        assert_eq!(error.faults().len(), 1);
    }

    #[test]
    fn a_compacted_topic_needs_keys() {
        let compacted = ProduceRules {
            is_compacted: true,
            ..rules()
        };
        for compression in Compression::ALL {
            let mut builder = BatchBuilder::new(with(compression));
            builder.append(NOW, Some(b""), None, &[]);
            builder.append(NOW, None, Some(b"value"), &[]);
            let bytes = builder.build();
            let (error, code) = rejected(&bytes, &compacted);
            assert_eq!(
                error.faults(),
                [RecordFault {
                    index: 1,
                    kind: RecordFaultKind::NoKey
                }]
            );
            assert_eq!(code, ErrorCode::InvalidRecord);
            assert!(validate_produced(&bytes, &rules()).is_ok());
        }
    }

    fn trusting() -> ProduceRules {
        ProduceRules {
            trusts_compressed_batches: true,
            ..rules()
        }
    }

    /// A batch with a valid CRC whose payload does not decompress.
    fn unreadable(change: impl FnOnce(&mut BatchHeader)) -> Vec<u8> {
        let mut bytes = batch(with(Compression::Zstd), &[NOW, NOW + 5]);
        let mut header = BatchHeader::parse(&bytes).unwrap();
        change(&mut header);
        bytes.fill(0xff);
        bytes[..BATCH_HEADER_BYTES].copy_from_slice(&header.to_bytes());
        seal(&mut bytes);
        bytes
    }

    #[test]
    fn a_trusted_batch_is_not_decompressed() {
        let bytes = unreadable(|_| {});
        assert_eq!(code(&bytes), ErrorCode::InvalidRecord);
        let valid = validate_produced(&bytes, &trusting()).unwrap();
        assert_eq!((valid.max_timestamp(), valid.rewrite), (NOW + 5, None));
        let log_append_time = ProduceRules {
            timestamp_type: TimestampType::LogAppendTime,
            ..trusting()
        };
        let valid = validate_produced(&bytes, &log_append_time).unwrap();
        assert_eq!(valid.max_timestamp(), NOW);
    }

    #[test]
    fn compacted_topics_and_uncompressed_batches_are_never_trusted() {
        let compacted = ProduceRules {
            is_compacted: true,
            ..trusting()
        };
        assert!(validate_produced(&unreadable(|_| {}), &compacted).is_err());
        assert!(validate_produced(&changed(61, &[0]), &trusting()).is_err());
    }

    #[test]
    fn a_wrong_or_implausible_header_gets_the_error_of_full_validation() {
        let changes: [fn(&mut BatchHeader); 11] = [
            |header| header.base_offset = 1,
            |header| header.last_offset_delta = 2,
            |header| (header.records_count, header.last_offset_delta) = (1_000, 999),
            |header| header.max_timestamp = NOW + 3_600_001,
            |header| header.max_timestamp = NOW - 1,
            |header| header.base_timestamp = -2,
            |header| header.attributes |= CONTROL_BIT,
            |header| header.attributes |= TRANSACTIONAL_BIT,
            |header| header.attributes |= LOG_APPEND_TIME_BIT,
            |header| header.attributes |= DELETE_HORIZON_BIT,
            |header| header.producer_id = 7,
        ];
        for change in changes {
            let bytes = unreadable(change);
            assert_eq!(rejected(&bytes, &trusting()), rejected(&bytes, &rules()));
        }
        let mut bytes = unreadable(|_| {});
        let old = ProduceRules {
            produce_version: 6,
            ..trusting()
        };
        assert_eq!(
            rejected(&bytes, &old).1,
            ErrorCode::UnsupportedCompressionType
        );
        bytes[70] ^= 1;
        assert_eq!(rejected(&bytes, &trusting()).1, ErrorCode::CorruptMessage);
    }

    #[test]
    fn an_unset_max_timestamp_is_computed_in_a_trusting_topic() {
        let mut bytes = batch(with(Compression::Lz4), &[NOW, NOW + 5]);
        set_max_timestamp(&mut bytes, TimestampType::CreateTime, NO_TIMESTAMP);
        let valid = validate_produced(&bytes, &trusting()).unwrap();
        assert_eq!(valid.max_timestamp(), NOW + 5);
    }

    #[test]
    fn a_decompression_bomb_is_rejected_early() {
        let mut builder = BatchBuilder::new(with(Compression::Zstd));
        builder.append(NOW, Some(b"key"), Some(&vec![0; 64 << 20]), &[]);
        let bomb = builder.build();
        assert!(bomb.len() < 100_000);
        assert!(validate_produced(&bomb, &rules()).is_ok());
        let careful = ProduceRules {
            decompressed_bytes_max: 1 << 20,
            ..rules()
        };
        assert_eq!(rejected(&bomb, &careful).1, ErrorCode::MessageTooLarge);
    }
}
