//! Settings of one topic, and the broker settings that each takes its default from. Pure.

use super::{
    ANY, HONOURED, MIB, MINUS_ONE, ONE, RECORD_BYTES, TIMESTAMP_DIFFERENCE, ZERO, settings,
};
use crate::setting::{Range, Treatment};

const FLUSHED_ALREADY: Treatment = Treatment::Mapped(
    "records are on disk before they are acknowledged, unless millrace.durability=relaxed",
);
const LZ4_LEVEL: Treatment = Treatment::Ignored("the lz4 encoder has one level");
const REMOVED: Treatment = Treatment::Ignored("removed in Kafka 4.0");
const LOCAL: Range = Range::AtLeast(-2);

settings! { TOPIC:
List "cleanup.policy" = "delete", Range::ListOf(&["compact", "delete"]), ClusterWide, HONOURED,
    "Cleanup policy for old segments: deletion by retention, log compaction by key, or both.";
String "compression.type" = "producer", Range::OneOf(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]), ClusterWide, HONOURED,
    "Compression codec of batches in the log; producer keeps the codec that the producer used.";
Int "compression.gzip.level" = "-1", Range::BetweenOr(1, 9, -1), ClusterWide, HONOURED,
    "Compression level for gzip.";
Int "compression.lz4.level" = "9", Range::Between(1, 17), ClusterWide, LZ4_LEVEL,
    "Compression level for lz4.";
Int "compression.zstd.level" = "3", Range::Between(-131_072, 22), ClusterWide, HONOURED,
    "Compression level for zstd.";
Long "delete.retention.ms" = "86400000", ZERO, ClusterWide, HONOURED,
    "How long tombstones are retained in a compacted log.";
Bool "errors.deadletterqueue.group.enable" = "false", ANY, ClusterWide, HONOURED,
    "Whether share groups may use this topic as their dead-letter topic.";
Long "file.delete.delay.ms" = "60000", ZERO, ClusterWide, HONOURED,
    "Delay before a file that was removed from the log is deleted from disk.";
Long "flush.messages" = "9223372036854775807", ONE, ClusterWide, FLUSHED_ALREADY,
    "Number of records after which the Java broker flushes (fsync) a partition.";
Long "flush.ms" = "9223372036854775807", ZERO, ClusterWide, FLUSHED_ALREADY,
    "Time after which the Java broker flushes (fsync) a partition.";
List "follower.replication.throttled.replicas" = "", ANY, ClusterWide, HONOURED,
    "Replicas whose fetches are throttled, as partition:broker, or * for all.";
Int "index.interval.bytes" = "4096", ZERO, ClusterWide, HONOURED,
    "Bytes of log between two index entries.";
List "leader.replication.throttled.replicas" = "", ANY, ClusterWide, HONOURED,
    "Replicas whose replication is throttled on the leader, as partition:broker, or * for all.";
Long "local.retention.bytes" = "-2", LOCAL, ClusterWide, HONOURED,
    "Maximum local size of a tiered partition; -2 uses retention.bytes.";
Long "local.retention.ms" = "-2", LOCAL, ClusterWide, HONOURED,
    "How long segments are retained locally once they are in remote storage; -2 uses retention.ms.";
Long "max.compaction.lag.ms" = "9223372036854775807", ONE, ClusterWide, HONOURED,
    "Maximum time that a record stays uncompacted.";
Int "max.decompressed.message.bytes" = "2147483639", RECORD_BYTES, ClusterWide, HONOURED,
    "Maximum decompressed size of one record in a produced compressed batch.";
Int "max.message.bytes" = "1048588", ZERO, ClusterWide, HONOURED,
    "Maximum size of a record batch.";
Long "message.timestamp.after.max.ms" = "3600000", ZERO, ClusterWide, HONOURED,
    "How far a record's timestamp may be in the future; by default unlimited while metadata.version is below 4.0.";
Long "message.timestamp.before.max.ms" = "9223372036854775807", ZERO, ClusterWide, HONOURED,
    "How far a record's timestamp may be in the past.";
String "message.timestamp.type" = "CreateTime", Range::OneOf(&["CreateTime", "LogAppendTime"]), ClusterWide, HONOURED,
    "Whether a record keeps the producer's timestamp or gets the broker's time of append.";
String "millrace.compressed.batch.validation" = "full", Range::OneOf(&["full", "header"]), ClusterWide, HONOURED,
    "How a produced compressed batch is validated: full decompresses it and checks every record; header checks only its CRC and header, so a faulty producer can store records that consumers cannot read.";
String "millrace.durability" = "durable", Range::OneOf(&["durable", "relaxed"]), ClusterWide, HONOURED,
    "durable: records are on disk before they are acknowledged. relaxed: records outside of transactions are acknowledged from memory and written about a second later, so a crash of all replicas loses the most recent ones.";
Double "min.cleanable.dirty.ratio" = "0.5", Range::Ratio(0.0, 1.0), ClusterWide, HONOURED,
    "Minimum dirty (uncompacted) fraction of a log that makes it eligible for compaction.";
Long "min.compaction.lag.ms" = "0", ZERO, ClusterWide, HONOURED,
    "Minimum time that a record stays uncompacted.";
Int "min.insync.replicas" = "1", ONE, ClusterWide, HONOURED,
    "Minimum ISR size (in-sync replicas) for a write with acks=all to succeed.";
Bool "preallocate" = "false", ANY, ClusterWide, Treatment::Ignored("space is always preallocated ahead of the writer"),
    "Preallocate the file of a new segment.";
Long "remote.copy.lag.bytes" = "-1", MINUS_ONE, ClusterWide, HONOURED,
    "Bytes of newer log after which a sealed segment is copied to remote storage, unless remote.copy.lag.ms is reached first; -1 uses the local retention.";
Long "remote.copy.lag.ms" = "0", MINUS_ONE, ClusterWide, HONOURED,
    "Age of its newest record at which a sealed segment is copied to remote storage, unless remote.copy.lag.bytes is reached first; -1 uses the local retention.";
Bool "remote.log.copy.disable" = "false", ANY, ClusterWide, HONOURED,
    "Stop copying segments to remote storage.";
Bool "remote.log.delete.on.disable" = "false", ANY, ClusterWide, HONOURED,
    "Delete the remote segments when tiered storage is disabled for the topic.";
Bool "remote.storage.enable" = "false", ANY, ClusterWide, HONOURED,
    "Enable tiered storage for this topic, which keeps old segments in remote storage.";
Long "retention.bytes" = "-1", ANY, ClusterWide, HONOURED,
    "Size of a partition above which its oldest segments are deleted, -1 for no limit.";
Long "retention.ms" = "604800000", Range::AtLeast(-1), ClusterWide, HONOURED,
    "How long records are retained, -1 for no limit.";
Int "segment.bytes" = "1073741824", MIB, ClusterWide, HONOURED,
    "Size at which a new segment is rolled.";
Int "segment.index.bytes" = "10485760", Range::AtLeast(4), ClusterWide, HONOURED,
    "A new segment is rolled when the index has as many entries as Kafka's time index of this size, at 12 bytes each.";
Long "segment.jitter.ms" = "0", ZERO, ClusterWide, HONOURED,
    "Maximum random jitter subtracted from the segment roll time.";
Long "segment.ms" = "604800000", ONE, ClusterWide, HONOURED,
    "Age at which a new segment is rolled.";
Bool "unclean.leader.election.enable" = "false", ANY, ClusterWide, HONOURED,
    "Whether a replica outside the ISR may be elected leader as a last resort, which can lose records.";
}

settings! {
/// Accepted because tools still send them; they are described only if a topic sets them.
TOPIC_REMOVED_NAMES:
String "message.format.version" = null, ANY, ClusterWide, REMOVED,
    "Version of the record format.";
String "message.downconversion.enable" = null, ANY, ClusterWide, REMOVED,
    "Down-convert records to older formats for old clients.";
String "message.timestamp.difference.max.ms" = null, ANY, ClusterWide, TIMESTAMP_DIFFERENCE,
    "How far a record's timestamp may differ from the clock.";
Int "internal.segment.bytes" = null, ANY, ClusterWide, Treatment::Ignored("for the Java broker's own tests"),
    "For the Java broker's own tests.";
}

/// How a broker value becomes a topic value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unit {
    Same,
    MinutesToMs,
    HoursToMs,
}

/// Broker settings that give a topic setting its default, in order of precedence.
pub(crate) fn broker_synonyms(topic_setting: &str) -> &'static [(&'static str, Unit)] {
    use Unit::{HoursToMs, MinutesToMs, Same};
    match topic_setting {
        "cleanup.policy" => &[("log.cleanup.policy", Same)],
        "compression.type" => &[("compression.type", Same)],
        "compression.gzip.level" => &[("compression.gzip.level", Same)],
        "compression.lz4.level" => &[("compression.lz4.level", Same)],
        "compression.zstd.level" => &[("compression.zstd.level", Same)],
        "delete.retention.ms" => &[("log.cleaner.delete.retention.ms", Same)],
        "file.delete.delay.ms" => &[("log.segment.delete.delay.ms", Same)],
        "flush.messages" => &[("log.flush.interval.messages", Same)],
        "flush.ms" => &[
            ("log.flush.interval.ms", Same),
            ("log.flush.scheduler.interval.ms", Same),
        ],
        "index.interval.bytes" => &[("log.index.interval.bytes", Same)],
        "local.retention.bytes" => &[("log.local.retention.bytes", Same)],
        "local.retention.ms" => &[("log.local.retention.ms", Same)],
        "max.compaction.lag.ms" => &[("log.cleaner.max.compaction.lag.ms", Same)],
        "max.decompressed.message.bytes" => &[("max.decompressed.message.bytes", Same)],
        "max.message.bytes" => &[("message.max.bytes", Same)],
        "message.timestamp.after.max.ms" => &[("log.message.timestamp.after.max.ms", Same)],
        "message.timestamp.before.max.ms" => &[("log.message.timestamp.before.max.ms", Same)],
        "message.timestamp.type" => &[("log.message.timestamp.type", Same)],
        "min.cleanable.dirty.ratio" => &[("log.cleaner.min.cleanable.ratio", Same)],
        "min.compaction.lag.ms" => &[("log.cleaner.min.compaction.lag.ms", Same)],
        "min.insync.replicas" => &[("min.insync.replicas", Same)],
        "preallocate" => &[("log.preallocate", Same)],
        "remote.copy.lag.bytes" => &[("log.remote.copy.lag.bytes", Same)],
        "remote.copy.lag.ms" => &[("log.remote.copy.lag.ms", Same)],
        "retention.bytes" => &[("log.retention.bytes", Same)],
        "retention.ms" => &[
            ("log.retention.ms", Same),
            ("log.retention.minutes", MinutesToMs),
            ("log.retention.hours", HoursToMs),
        ],
        "millrace.durability" => &[("millrace.durability", Same)],
        "segment.bytes" => &[("log.segment.bytes", Same)],
        "segment.index.bytes" => &[("log.index.size.max.bytes", Same)],
        "segment.jitter.ms" => &[
            ("log.roll.jitter.ms", Same),
            ("log.roll.jitter.hours", HoursToMs),
        ],
        "segment.ms" => &[("log.roll.ms", Same), ("log.roll.hours", HoursToMs)],
        "unclean.leader.election.enable" => &[("unclean.leader.election.enable", Same)],
        _ => &[],
    }
}
