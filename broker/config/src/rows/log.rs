//! The log: where it is, how it rolls, what is kept, how it is compacted, and the broker-wide
//! defaults of topic settings. Pure.

use super::{ANY, HONOURED, MIB, NOT_EMPTY, ONE, THREADS, ZERO, settings};
use crate::setting::{Range, Treatment};

const FLUSHED_ALREADY: Treatment = Treatment::Mapped(
    "records are on disk before they are acknowledged, unless millrace.durability=relaxed",
);
const CHECKPOINTS: Treatment = Treatment::Ignored(
    "there are no checkpoint files to write; the journal holds this information",
);
const BUFFERS: Treatment = Treatment::Ignored("compaction reads and writes pieces of 1 MiB");
const HUNG_WRITES: Treatment = Treatment::Mapped(
    "it limits how long a write may hang, not how long the broker may take to report a failed directory",
);
const LZ4_LEVEL: Treatment = Treatment::Ignored("the lz4 encoder has one level");
const PREWRITTEN: Treatment =
    Treatment::Ignored("space is always preallocated ahead of the writer");

settings! { LOG:
List "log.dir" = "./millrace-data", NOT_EMPTY, ReadOnly, HONOURED,
    "Data directory; log.dirs takes precedence.";
List "log.dirs" = null, ANY, ReadOnly, HONOURED,
    "Data directories, one per disk (JBOD).";
List "cordoned.log.dirs" = "", ANY, PerBroker, HONOURED,
    "Data directories to which no new partitions are assigned.";
Int "log.segment.bytes" = "1073741824", MIB, ClusterWide, HONOURED,
    "Size at which a new segment is rolled.";
Long "log.roll.ms" = null, ONE, ClusterWide, HONOURED,
    "Age at which a new segment is rolled; takes precedence over log.roll.hours.";
Int "log.roll.hours" = "168", ONE, ReadOnly, HONOURED,
    "Age in hours at which a new segment is rolled.";
Long "log.roll.jitter.ms" = null, ZERO, ClusterWide, HONOURED,
    "Maximum random jitter subtracted from the segment roll time; takes precedence over log.roll.jitter.hours.";
Int "log.roll.jitter.hours" = "0", ZERO, ReadOnly, HONOURED,
    "Maximum random jitter in hours subtracted from the segment roll time.";
Long "log.retention.ms" = null, ANY, ClusterWide, HONOURED,
    "How long records are retained, -1 for no limit; takes precedence over log.retention.minutes and log.retention.hours.";
Int "log.retention.minutes" = null, ANY, ReadOnly, HONOURED,
    "How many minutes records are retained; takes precedence over log.retention.hours.";
Int "log.retention.hours" = "168", ANY, ReadOnly, HONOURED,
    "How many hours records are retained.";
Long "log.retention.bytes" = "-1", ANY, ClusterWide, HONOURED,
    "Size of a partition above which its oldest segments are deleted, -1 for no limit.";
Long "log.retention.check.interval.ms" = "300000", ONE, ReadOnly, HONOURED,
    "Interval between checks for segments that retention can delete.";
List "log.cleanup.policy" = "delete", Range::ListOf(&["compact", "delete"]), ClusterWide, HONOURED,
    "Cleanup policy for old segments: deletion by retention, log compaction by key, or both.";
Int "log.index.size.max.bytes" = "10485760", Range::AtLeast(4), ClusterWide, HONOURED,
    "A new segment is rolled when the index has as many entries as Kafka's time index of this size, at 12 bytes each.";
Int "log.index.interval.bytes" = "4096", ZERO, ClusterWide, HONOURED,
    "Bytes of log between two index entries.";
Long "log.segment.delete.delay.ms" = "60000", ZERO, ClusterWide, HONOURED,
    "Delay before a file that was removed from the log is deleted from disk.";
Long "log.flush.interval.messages" = "9223372036854775807", ONE, ClusterWide, FLUSHED_ALREADY,
    "Number of records after which the Java broker flushes (fsync) a partition.";
Long "log.flush.interval.ms" = null, ANY, ClusterWide, FLUSHED_ALREADY,
    "Time after which the Java broker flushes (fsync) a partition.";
Long "log.flush.scheduler.interval.ms" = "9223372036854775807", ANY, ReadOnly, FLUSHED_ALREADY,
    "How often the Java broker checks for partitions to flush.";
Int "log.flush.offset.checkpoint.interval.ms" = "60000", ZERO, ReadOnly, CHECKPOINTS,
    "How often the Java broker writes its recovery points.";
Int "log.flush.start.offset.checkpoint.interval.ms" = "60000", ZERO, ReadOnly, CHECKPOINTS,
    "How often the Java broker writes its log start offsets.";
Bool "log.preallocate" = "false", ANY, ClusterWide, PREWRITTEN,
    "Preallocate the file of a new segment.";
Int "num.recovery.threads.per.data.dir" = "2", ONE, ClusterWide, THREADS,
    "Recovery threads of the Java broker.";
Int "min.insync.replicas" = "1", ONE, ClusterWide, HONOURED,
    "Minimum ISR size (in-sync replicas) for a write with acks=all to succeed.";
String "log.message.timestamp.type" = "CreateTime", Range::OneOf(&["CreateTime", "LogAppendTime"]), ClusterWide, HONOURED,
    "Whether a record keeps the producer's timestamp or gets the broker's time of append.";
Long "log.message.timestamp.before.max.ms" = "9223372036854775807", ZERO, ClusterWide, HONOURED,
    "How far a record's timestamp may be in the past.";
Long "log.message.timestamp.after.max.ms" = "3600000", ZERO, ClusterWide, HONOURED,
    "How far a record's timestamp may be in the future.";
Long "log.dir.failure.timeout.ms" = "30000", ONE, ReadOnly, HUNG_WRITES,
    "A log directory has failed when a write to its journal takes this long.";
String "compression.type" = "producer", Range::OneOf(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]), ClusterWide, HONOURED,
    "Compression codec of batches in the log; producer keeps the codec that the producer used.";
Int "compression.gzip.level" = "-1", Range::BetweenOr(1, 9, -1), ClusterWide, HONOURED,
    "Compression level for gzip.";
Int "compression.lz4.level" = "9", Range::Between(1, 17), ClusterWide, LZ4_LEVEL,
    "Compression level for lz4.";
Int "compression.zstd.level" = "3", Range::Between(-131_072, 22), ClusterWide, HONOURED,
    "Compression level for zstd.";
Bool "log.cleaner.enable" = "true", ANY, ReadOnly, HONOURED,
    "Enable log compaction.";
Int "log.cleaner.threads" = "1", ZERO, ClusterWide, HONOURED,
    "Maximum number of compaction threads; unless it is set, one for each 8 shards. At least one is used, and at most one for each shard and for each MiB of log.cleaner.dedupe.buffer.size.";
Double "log.cleaner.io.max.bytes.per.second" = "1.7976931348623157E308", ANY, ClusterWide, HONOURED,
    "Maximum bytes per second that all compaction threads together read and write; a negative value is no limit.";
Long "log.cleaner.dedupe.buffer.size" = "134217728", MIB, ClusterWide, HONOURED,
    "Memory for the buffer in which compaction deduplicates keys, divided among its threads.";
Int "log.cleaner.io.buffer.size" = "524288", ZERO, ClusterWide, BUFFERS,
    "Memory for compaction's reads and writes.";
Double "log.cleaner.io.buffer.load.factor" = "0.9", Range::Ratio(0.0, 1.0), ClusterWide, HONOURED,
    "Maximum load factor of the deduplication buffer.";
Long "log.cleaner.backoff.ms" = "15000", ZERO, ClusterWide, HONOURED,
    "How long the log cleaner sleeps when there is nothing to compact.";
Double "log.cleaner.min.cleanable.ratio" = "0.5", Range::Ratio(0.0, 1.0), ClusterWide, HONOURED,
    "Minimum dirty (uncompacted) fraction of a log that makes it eligible for compaction.";
Long "log.cleaner.delete.retention.ms" = "86400000", ZERO, ClusterWide, HONOURED,
    "How long tombstones are retained in a compacted log.";
Long "log.cleaner.min.compaction.lag.ms" = "0", ZERO, ClusterWide, HONOURED,
    "Minimum time that a record stays uncompacted.";
Long "log.cleaner.max.compaction.lag.ms" = "9223372036854775807", ONE, ClusterWide, HONOURED,
    "Maximum time that a record stays uncompacted.";
}
