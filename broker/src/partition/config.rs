//! Derives the log configuration and the produce validation rules from a topic's configuration. Pure.

use std::hash::BuildHasher;

use config::Settings;
use config::internal_topics::REMOTE_LOG_METADATA_TOPIC;
use config::tiering::RemoteStorageMode;
use config::topic::{self, CompressedBatchValidation, CompressionType, Durability, TopicConfig};
use foldhash::fast::FixedState;
use metadata::image::TopicImage;
use protocol::partition_id::PartitionId;
use protocol::records::{Compression, DECOMPRESSED_BYTES_MAX, ProduceRules, TimestampType};
use storage::log::LogConfig;
use storage::log::cleanup::retention::Retention;
use storage::log::indexes::index::ENTRY_BYTES;

/// Whether the brokers keep their own state in the topic. Kafka does not mark the remote log metadata as internal.
pub(crate) fn is_internal(topic: &TopicImage) -> bool {
    topic.internal || &*topic.name == REMOTE_LOG_METADATA_TOPIC
}

/// The settings of the log of one partition of a topic.
pub(crate) fn log_config(
    topic: &TopicConfig,
    settings: &Settings,
    id: PartitionId,
    is_internal: bool,
    may_relax: bool,
) -> LogConfig {
    LogConfig {
        segment_bytes: u64::from(topic.segment_bytes),
        segment_ms: signed(segment_ms(topic) - jitter(topic, id)),
        index_interval_bytes: u64::from(topic.index_interval_bytes),
        index_bytes_max: index_bytes_max(topic),
        max_message_bytes: topic.max_message_bytes as usize,
        // Another leader may have accepted more than a broker with little memory does.
        decompressed_bytes_max: DECOMPRESSED_BYTES_MAX
            .max(settings.limits.decompressed_bytes_max as usize),
        timestamp_type: timestamp_type(topic),
        producer_expiration_ms: millis(settings.producer_id_expiration),
        producers_max: usize::try_from(settings.limits.producers_max).unwrap_or(usize::MAX),
        // A segment that is to be tiered is deleted only after its upload, or once the log start offset has passed it.
        retention: if topic.tier == RemoteStorageMode::Copies {
            Retention::default()
        } else {
            retention(topic)
        },
        file_delete_delay_ms: topic.file_delete_delay_ms,
        uses_reserve: is_internal,
        is_relaxed: may_relax && topic.durability == Durability::Relaxed,
        background_passes: background_passes(topic),
    }
}

/// The size at which a segment's index is full. It then has as many entries as a time index of `segment.index.bytes`
/// in Kafka, which reserves the last one.
pub(crate) fn index_bytes_max(topic: &TopicConfig) -> u64 {
    const TIME_INDEX_ENTRY_BYTES: u64 = 12;
    let entries = u64::from(topic.index_bytes_max) / TIME_INDEX_ENTRY_BYTES;
    entries.saturating_sub(1) * ENTRY_BYTES as u64
}

/// At a dirty ratio of a half, compaction reads the dirty part twice, reads as much that is clean, and writes one of them.
fn background_passes(topic: &TopicConfig) -> u8 {
    const COMPACTION_PASSES: u8 = 4;
    if topic.cleanup_policy.compact {
        COMPACTION_PASSES
    } else {
        u8::from(topic.tier == RemoteStorageMode::Copies)
    }
}

/// Only rolled segments are compacted, so `max.compaction.lag.ms` also limits the age of the active segment.
fn segment_ms(topic: &TopicConfig) -> u64 {
    if topic.cleanup_policy.compact && topic.max_compaction_lag_ms > 0 {
        topic.segment_ms.min(topic.max_compaction_lag_ms)
    } else {
        topic.segment_ms
    }
}

/// A log that is only compacted keeps its records whatever their age.
pub(crate) fn retention(topic: &TopicConfig) -> Retention {
    if !topic.cleanup_policy.delete {
        return Retention::default();
    }
    Retention {
        ms: topic.retention_ms.map(signed),
        bytes: topic.retention_bytes,
    }
}

/// The local retention of segments that have been copied to the remote tier.
pub(crate) fn local_retention(topic: &TopicConfig) -> Retention {
    Retention {
        ms: topic.local_retention_ms.map(signed),
        bytes: topic.local_retention_bytes,
    }
}

/// How much earlier than `segment.ms` a partition rolls its segments. The jitter is constant for a partition and
/// differs between partitions.
fn jitter(topic: &TopicConfig, id: PartitionId) -> u64 {
    let bound = topic.segment_jitter_ms.min(segment_ms(topic)).max(1);
    FixedState::default().hash_one((id.topic_id.as_bytes(), id.index)) % bound
}

/// The validation rules for batches produced to a topic. The caller adds the request version and the time.
pub(crate) fn produce_rules(topic: &TopicConfig, settings: &Settings) -> ProduceRules {
    ProduceRules {
        max_message_bytes: topic.max_message_bytes as usize,
        record_bytes_max: topic.max_decompressed_message_bytes as usize,
        is_compacted: topic.cleanup_policy.compact,
        timestamp_type: timestamp_type(topic),
        timestamp_before_max_ms: signed(topic.timestamp_before_max_ms),
        timestamp_after_max_ms: signed(topic.timestamp_after_max_ms),
        decompressed_bytes_max: settings.limits.decompressed_bytes_max as usize,
        ..ProduceRules::default()
    }
}

/// Whether a topic accepts compressed batches without decompressing them. The topics whose records the broker reads
/// itself never do.
pub(crate) fn trusts_compressed_batches(topic: &TopicImage, config: &TopicConfig) -> bool {
    config.compressed_batch_validation == CompressedBatchValidation::Header && !is_internal(topic)
}

/// The codec in which a topic stores its batches; `None` keeps the producer's.
pub(crate) fn stored_codec(topic: &TopicConfig) -> Option<Compression> {
    match topic.compression_type {
        CompressionType::Producer => None,
        CompressionType::Uncompressed => Some(Compression::None),
        CompressionType::Gzip => Some(Compression::Gzip),
        CompressionType::Snappy => Some(Compression::Snappy),
        CompressionType::Lz4 => Some(Compression::Lz4),
        CompressionType::Zstd => Some(Compression::Zstd),
    }
}

fn timestamp_type(topic: &TopicConfig) -> TimestampType {
    match topic.timestamp_type {
        topic::TimestampType::CreateTime => TimestampType::CreateTime,
        topic::TimestampType::LogAppendTime => TimestampType::LogAppendTime,
    }
}

fn signed(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

fn millis(duration: std::time::Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
