//! Converts a produced batch to the form in which its topic stores it: validated, and recompressed if the topic
//! sets its own codec. The message set of an old producer becomes one batch. Shell.
//!
//! A batch with a large decompressed size is processed on a separate thread, so that it delays no other request.
//! That size is known only during decompression: a batch of a few kilobytes can hold hundreds of megabytes.

use bytes::Bytes;
use config::topic::TopicConfig;
use host::process_metrics::ProcessMetric;
use protocol::error_code::ErrorCode;
use protocol::records::SMALL_PAYLOAD_BYTES_MAX;
use protocol::records::{
    BatchError, BatchHeader, CompressionError, ProduceRules, StoredForm, ValidBatch,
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
    match validate_now(&records, &rules, config) {
        Ok((recompressed, batch)) => Ok((recompressed.map_or(records, Bytes::from), batch)),
        Err(error) if is_final(&error, &records, &rules) => Err(error.into()),
        Err(error) => resume(shard, &error, records, rules, config).await,
    }
}

/// The part of [`validate`] that needs no wait. It also returns the records if they were recompressed.
#[inline(always)]
pub(crate) fn validate_now(
    records: &[u8],
    rules: &ProduceRules,
    config: &TopicConfig,
) -> Result<(Option<Vec<u8>>, ValidBatch), BatchError> {
    as_stored(records, rules, config, INLINE_LIMITS)
}

/// Whether an error of [`validate_now`] rejects the records.
pub(crate) fn is_final(error: &BatchError, records: &[u8], rules: &ProduceRules) -> bool {
    !is_long_work(error, rules) && !is_message_set(records, rules.produce_version)
}

/// The rest of [`validate`], after an error that is not final.
pub(crate) async fn resume(
    shard: &Shard,
    error: &BatchError,
    records: Bytes,
    rules: ProduceRules,
    config: &TopicConfig,
) -> Result<(Bytes, ValidBatch), BatchRejection> {
    // Boxed to keep the futures of the other requests small.
    if is_long_work(error, &rules) {
        Box::pin(validate_on_thread(shard, records, rules, config.clone())).await
    } else {
        Box::pin(convert(shard, records, rules, config)).await
    }
}

/// Validates a batch within `limits`, and recompresses it with the topic's codec. The records are `None` if the
/// batch is stored as it arrived, which is the common case.
#[inline(always)]
fn as_stored(
    records: &[u8],
    rules: &ProduceRules,
    config: &TopicConfig,
    limits: DecompressionLimits,
) -> Result<(Option<Vec<u8>>, ValidBatch), BatchError> {
    let new_codec = stored_codec(config).filter(|codec| {
        BatchHeader::parse(records).and_then(|header| header.compression()) != Ok(*codec)
    });
    let checked = ProduceRules {
        trusts_compressed_batches: rules.trusts_compressed_batches && new_codec.is_none(),
        decompressed_bytes_max: rules.decompressed_bytes_max.min(limits.checked_max),
        ..rules.clone()
    };
    let batch = validate_produced(records, &checked)?;
    let Some(codec) = new_codec else {
        return Ok((None, batch));
    };
    let form = StoredForm {
        codec,
        level: config.compression_level,
        bytes_max: rules.max_message_bytes,
    };
    let bytes_max = rules.decompressed_bytes_max.min(limits.recompressed_max);
    let records = recompress(records, &batch.header, bytes_max, form)?;
    let header = BatchHeader::parse(&records)?;
    let rewrite = batch.rewrite;
    Ok((Some(records), ValidBatch { header, rewrite }))
}

/// Whether the batch failed only because it exceeds the inline limits.
fn is_long_work(error: &BatchError, rules: &ProduceRules) -> bool {
    let BatchError::Compression(CompressionError::TooLarge { bytes_max }) = error else {
        return false;
    };
    *bytes_max < rules.decompressed_bytes_max
}

async fn validate_on_thread(
    shard: &Shard,
    records: Bytes,
    rules: ProduceRules,
    config: TopicConfig,
) -> Result<(Bytes, ValidBatch), BatchRejection> {
    let work = move || {
        let (recompressed, batch) = as_stored(&records, &rules, &config, THREAD_LIMITS)?;
        Ok((recompressed.map_or(records, Bytes::from), batch))
    };
    run_on_thread(shard, work).await
}

/// Returns the batch for a message set. Converting costs as much as recompressing, and has its limits.
async fn convert(
    shard: &Shard,
    set: Bytes,
    rules: ProduceRules,
    config: &TopicConfig,
) -> Result<(Bytes, ValidBatch), BatchRejection> {
    if set.is_empty() {
        return Err(BatchRejection::NoMessages);
    }
    let is_small = set.len() <= INLINE_LIMITS.recompressed_max;
    let inline = is_small.then(|| converted(&set, &rules, config, INLINE_LIMITS));
    let is_final = |result: &Result<_, BatchError>| {
        !result
            .as_ref()
            .is_err_and(|error| is_long_work(error, &rules))
    };
    let (records, batch) = if let Some(result) = inline.filter(is_final) {
        result?
    } else {
        let config = config.clone();
        run_on_thread(shard, move || {
            converted(&set, &rules, &config, THREAD_LIMITS)
        })
        .await?
    };
    ProcessMetric::ProduceConversions.add(batch.header.records_count);
    Ok((records, batch))
}

/// Converts a message set within `limits`, and validates the batch like any other.
fn converted(
    set: &[u8],
    rules: &ProduceRules,
    config: &TopicConfig,
    limits: DecompressionLimits,
) -> Result<(Bytes, ValidBatch), BatchError> {
    let rules = ProduceRules {
        trusts_compressed_batches: false,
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
    Ok((records.into(), batch))
}

async fn run_on_thread(
    shard: &Shard,
    work: impl FnOnce() -> Result<(Bytes, ValidBatch), BatchError> + Send + 'static,
) -> Result<(Bytes, ValidBatch), BatchRejection> {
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
    use protocol::records::{BATCH_HEADER_BYTES, BatchBuilder, BatchOptions, Compression};

    use super::*;

    fn config(compression: &str) -> TopicConfig {
        let own = BTreeMap::from([("compression.type".to_owned(), compression.to_owned())]);
        TopicConfig::from_layers(&own, &Layers::default())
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
            let is_offloaded = inline.is_err_and(|error| is_long_work(&error, &rules));
            assert_eq!(is_offloaded, is_long, "{value_bytes} bytes, {compression}");
            let (recompressed, _) = as_stored(&batch, &rules, &config, THREAD_LIMITS).unwrap();
            assert_eq!(recompressed.is_some(), compression == "gzip");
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
        assert!(result.is_err_and(|error| !is_long_work(&error, &rules)));
    }
}
