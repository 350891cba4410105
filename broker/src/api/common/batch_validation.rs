//! Converts a produced batch to the form in which its topic stores it: validated, and recompressed if the topic
//! sets its own codec. The message set of an old producer becomes one batch. Shell.
//!
//! A batch with a large decompressed size is processed on a separate thread, so that it delays no other request.
//! That size is known only during decompression: a batch of a few kilobytes can hold hundreds of megabytes.
//! A converted batch is charged to the shard's `ConversionMemory`.

use bytes::Bytes;
use config::topic::TopicConfig;
use host::process_metrics::ProcessMetric;
use protocol::error_code::ErrorCode;
use protocol::records::SMALL_PAYLOAD_BYTES_MAX;
use protocol::records::{
    BatchError, BatchHeader, Compression, CompressionError, ProduceRules, StoredForm, ValidBatch,
    convert_produced, is_message_set, recompress, validate_produced,
};

use crate::api::produce::BatchRejection;
use crate::partition::config::stored_codec;
use crate::shard::Shard;

/// The maximum decompressed size of a batch for validation and for recompression.
#[derive(Clone, Copy)]
struct DecompressionLimits {
    checked_max: usize,
    recompressed_max: usize,
}

/// Work of either size takes a few milliseconds on the shard.
const INLINE_LIMITS: DecompressionLimits = DecompressionLimits {
    checked_max: SMALL_PAYLOAD_BYTES_MAX,
    recompressed_max: 128 << 10,
};
const THREAD_LIMITS: DecompressionLimits = DecompressionLimits {
    checked_max: usize::MAX,
    recompressed_max: usize::MAX,
};

/// Why [`validate_now`] has no batch.
pub(crate) enum NotValidated {
    Rejected(BatchRejection),
    /// The caller goes on with [`resume`].
    Postponed(Delay),
}

/// What a batch waits for before it is validated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Delay {
    /// The memory for converted batches is full.
    Memory,
    /// It exceeds the inline limits.
    Thread,
}

/// Returns the batch to append for the records that a producer sent to one partition.
///
/// # Errors
/// The batch is invalid, or no thread can be spawned to process it.
pub(crate) async fn validate(
    shard: &Shard,
    records: Bytes,
    rules: ProduceRules,
    config: &TopicConfig,
) -> Result<(Bytes, ValidBatch), BatchRejection> {
    match validate_now(shard, &records, &rules, config) {
        Ok((converted, batch)) => Ok((converted.unwrap_or(records), batch)),
        Err(NotValidated::Rejected(rejection)) => Err(rejection),
        Err(NotValidated::Postponed(delay)) => resume(shard, delay, records, rules, config).await,
    }
}

/// The part of [`validate`] that needs no wait. It also returns the records if they were converted.
#[inline(always)]
pub(crate) fn validate_now(
    shard: &Shard,
    records: &[u8],
    rules: &ProduceRules,
    config: &TopicConfig,
) -> Result<(Option<Bytes>, ValidBatch), NotValidated> {
    if is_converted(records, rules, config) {
        let (converted, batch) = convert_now(shard, records, rules, config)?;
        return Ok((Some(converted), batch));
    }
    match check(records, rules, INLINE_LIMITS) {
        Ok(batch) => Ok((None, batch)),
        Err(error) => Err(after_inline_error(error, rules)),
    }
}

/// The rest of [`validate`] for a batch that was postponed. The caller must hold no other converted batch.
pub(crate) async fn resume(
    shard: &Shard,
    delay: Delay,
    records: Bytes,
    rules: ProduceRules,
    config: &TopicConfig,
) -> Result<(Bytes, ValidBatch), BatchRejection> {
    // Boxed to keep the futures of the other requests small.
    if is_converted(&records, &rules, config) {
        Box::pin(convert_in_turn(shard, delay, records, rules, config)).await
    } else {
        let work = move || check(&records, &rules, THREAD_LIMITS).map(|batch| (records, batch));
        Box::pin(run_on_thread(shard, work)).await
    }
}

/// Whether the topic stores other bytes than the producer sent, which is not the common case.
#[inline(always)]
fn is_converted(records: &[u8], rules: &ProduceRules, config: &TopicConfig) -> bool {
    is_message_set(records, rules.produce_version) || new_codec(records, config).is_some()
}

/// The topic's codec, unless the batch already has it.
#[inline(always)]
fn new_codec(records: &[u8], config: &TopicConfig) -> Option<Compression> {
    stored_codec(config).filter(|codec| {
        BatchHeader::parse(records).and_then(|header| header.compression()) != Ok(*codec)
    })
}

/// Validates a batch within `limits`.
#[inline(always)]
fn check(
    records: &[u8],
    rules: &ProduceRules,
    limits: DecompressionLimits,
) -> Result<ValidBatch, BatchError> {
    let rules = ProduceRules {
        decompressed_bytes_max: rules.decompressed_bytes_max.min(limits.checked_max),
        ..rules.clone()
    };
    validate_produced(records, &rules)
}

/// Postpones a batch that failed only because it exceeds the inline limits.
#[cold]
fn after_inline_error(error: BatchError, rules: &ProduceRules) -> NotValidated {
    if let BatchError::Compression(CompressionError::TooLarge { bytes_max }) = error
        && bytes_max < rules.decompressed_bytes_max
    {
        return NotValidated::Postponed(Delay::Thread);
    }
    NotValidated::Rejected(error.into())
}

#[inline(never)]
fn convert_now(
    shard: &Shard,
    records: &[u8],
    rules: &ProduceRules,
    config: &TopicConfig,
) -> Result<(Bytes, ValidBatch), NotValidated> {
    if is_message_set(records, rules.produce_version) {
        if records.is_empty() {
            return Err(NotValidated::Rejected(BatchRejection::NoMessages));
        }
        if records.len() > INLINE_LIMITS.recompressed_max {
            return Err(NotValidated::Postponed(Delay::Thread));
        }
    }
    let memory = &shard.clients.conversions;
    if memory.is_full() {
        return Err(NotValidated::Postponed(Delay::Memory));
    }
    match convert(records, rules, config, INLINE_LIMITS) {
        Ok((converted, batch)) => Ok((memory.charge(converted), batch)),
        Err(error) => Err(after_inline_error(error, rules)),
    }
}

async fn convert_in_turn(
    shard: &Shard,
    delay: Delay,
    records: Bytes,
    rules: ProduceRules,
    config: &TopicConfig,
) -> Result<(Bytes, ValidBatch), BatchRejection> {
    let memory = &shard.clients.conversions;
    let _turn = memory.wait_for_turn().await;
    if delay == Delay::Memory {
        match convert_now(shard, &records, &rules, config) {
            Ok(converted) => return Ok(converted),
            Err(NotValidated::Rejected(rejection)) => return Err(rejection),
            Err(NotValidated::Postponed(_)) => {}
        }
    }
    let config = config.clone();
    let work = move || convert(&records, &rules, &config, THREAD_LIMITS);
    let (converted, batch) = run_on_thread(shard, work).await?;
    Ok((memory.charge(converted), batch))
}

/// Validates records for which [`is_converted`] holds within `limits`, and returns them as the topic stores them.
fn convert(
    records: &[u8],
    rules: &ProduceRules,
    config: &TopicConfig,
    limits: DecompressionLimits,
) -> Result<(Vec<u8>, ValidBatch), BatchError> {
    let rules = ProduceRules {
        trusts_compressed_batches: false,
        ..rules.clone()
    };
    match stored_codec(config) {
        Some(codec) if !is_message_set(records, rules.produce_version) => {
            let form = StoredForm {
                codec,
                level: config.compression_level,
                bytes_max: rules.max_message_bytes,
            };
            recompress_batch(records, &rules, form, limits)
        }
        Some(_) | None => convert_message_set(records, &rules, config, limits),
    }
}

fn recompress_batch(
    records: &[u8],
    rules: &ProduceRules,
    form: StoredForm,
    limits: DecompressionLimits,
) -> Result<(Vec<u8>, ValidBatch), BatchError> {
    let batch = check(records, rules, limits)?;
    let bytes_max = rules.decompressed_bytes_max.min(limits.recompressed_max);
    let records = recompress(records, &batch.header, bytes_max, form)?;
    let header = BatchHeader::parse(&records)?;
    let rewrite = batch.rewrite;
    Ok((records, ValidBatch { header, rewrite }))
}

/// Converting costs as much as recompressing, and has its limits. The result is validated like any other batch.
fn convert_message_set(
    set: &[u8],
    rules: &ProduceRules,
    config: &TopicConfig,
    limits: DecompressionLimits,
) -> Result<(Vec<u8>, ValidBatch), BatchError> {
    let rules = ProduceRules {
        decompressed_bytes_max: rules.decompressed_bytes_max.min(limits.recompressed_max),
        ..rules.clone()
    };
    let codec = stored_codec(config);
    let level = codec.and(config.compression_level);
    let records = convert_produced(set, &rules, codec, level)?;
    // The limit on records applies to what the client compressed, and the conversion has checked it.
    let rules = ProduceRules {
        record_bytes_max: ProduceRules::default().record_bytes_max,
        ..rules
    };
    let batch = validate_produced(&records, &rules)?;
    ProcessMetric::ProduceConversions.add(batch.header.records_count);
    Ok((records, batch))
}

async fn run_on_thread<T: Send + 'static>(
    shard: &Shard,
    work: impl FnOnce() -> Result<T, BatchError> + Send + 'static,
) -> Result<T, BatchRejection> {
    match shard.computing.run(work).await {
        Ok(stored) => stored.map_err(BatchRejection::Batch),
        Err(error) => {
            tracing::error!("cannot spawn a thread to decompress a large batch: {error}");
            Err(ErrorCode::KafkaStorageError.into()) // retriable
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use config::layers::Layers;
    use protocol::records::{BATCH_HEADER_BYTES, BatchBuilder, BatchOptions};

    use super::*;

    fn config(compression: &str) -> TopicConfig {
        let own = BTreeMap::from([("compression.type".to_owned(), compression.to_owned())]);
        TopicConfig::from_layers(&own, &Layers::default())
    }

    /// Returns whether the batch was converted.
    fn as_stored(
        records: &[u8],
        rules: &ProduceRules,
        config: &TopicConfig,
        limits: DecompressionLimits,
    ) -> Result<bool, BatchError> {
        if is_converted(records, rules, config) {
            convert(records, rules, config, limits).map(|_| true)
        } else {
            check(records, rules, limits).map(|_| false)
        }
    }

    fn is_long_work(error: BatchError, rules: &ProduceRules) -> bool {
        matches!(after_inline_error(error, rules), NotValidated::Postponed(_))
    }

    fn batch(value_bytes: usize) -> Bytes {
        let mut builder = BatchBuilder::new(BatchOptions {
            compression: Compression::Zstd,
            ..BatchOptions::default()
        });
        builder.append(1, Some(b"key"), Some(&vec![0; value_bytes]), &[]);
        builder.build()
    }

    #[test]
    fn a_batch_with_a_large_decompressed_size_is_validated_on_the_thread() {
        let rules = ProduceRules::default();
        for (value_bytes, compression, is_long) in [
            (1_000, "producer", false),
            (1_000, "gzip", false),
            (1 << 20, "producer", false),
            (1 << 20, "gzip", true),
            (8 << 20, "producer", true),
        ] {
            let (batch, config) = (batch(value_bytes), config(compression));
            let inline = as_stored(&batch, &rules, &config, INLINE_LIMITS);
            let is_offloaded = inline.is_err_and(|error| is_long_work(error, &rules));
            assert_eq!(is_offloaded, is_long, "{value_bytes} bytes, {compression}");
            let is_recompressed = as_stored(&batch, &rules, &config, THREAD_LIMITS).unwrap();
            assert_eq!(is_recompressed, compression == "gzip");
        }
    }

    #[test]
    fn a_batch_that_is_recompressed_is_not_trusted() {
        let rules = ProduceRules {
            trusts_compressed_batches: true,
            ..ProduceRules::default()
        };
        let batch = batch(100);
        let mut header = BatchHeader::parse(&batch).unwrap();
        (header.records_count, header.last_offset_delta) = (2, 1);
        let payload = &batch[BATCH_HEADER_BYTES..];
        header.set_max_timestamp(header.timestamp_type(), header.max_timestamp, payload);
        let miscounted = [&header.to_bytes(), payload].concat();
        for (compression, is_accepted) in [
            ("producer", true),
            ("zstd", true),
            ("gzip", false),
            ("uncompressed", false),
        ] {
            let stored = as_stored(&miscounted, &rules, &config(compression), INLINE_LIMITS);
            assert_eq!(stored.is_ok(), is_accepted, "{compression}");
        }
    }

    #[test]
    fn a_batch_beyond_the_decompression_limit_is_rejected_inline() {
        let rules = ProduceRules {
            decompressed_bytes_max: 1 << 20,
            ..ProduceRules::default()
        };
        let result = as_stored(&batch(8 << 20), &rules, &config("gzip"), INLINE_LIMITS);
        assert!(result.is_err_and(|error| !is_long_work(error, &rules)));
    }
}
