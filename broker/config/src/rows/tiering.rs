//! Tiered storage. Pure.

use super::{ANY, HONOURED, MINUS_ONE, ONE, THREADS, ZERO, settings};
use crate::setting::{Range, Treatment};

const BUILT_IN: Treatment = Treatment::Ignored("the store's client and its metadata are built in");
const ROUNDS: Treatment =
    Treatment::Ignored("failed operations are retried after remote.log.manager.task.interval.ms");
const ONE_CACHE: Treatment =
    Treatment::Ignored("indexes are in the cache of chunks: rsm.config.fetch.chunk.cache.size");
const PACED: Treatment = Treatment::Ignored("transfers are throttled without sample windows");
const LOCAL: Range = Range::AtLeast(-2);

settings! { TIERING_SETTINGS:
Bool "remote.log.storage.system.enable" = "false", ANY, ReadOnly, HONOURED,
    "Enable tiered storage, which keeps old segments in remote storage.";
String "remote.log.storage.manager.impl.prefix" = "rsm.config.", ANY, ReadOnly, HONOURED,
    "Prefix of the remote storage plugin's own settings.";
String "remote.log.metadata.manager.impl.prefix" = "rlmm.config.", ANY, ReadOnly, HONOURED,
    "Prefix of the remote metadata plugin's own settings.";
String "remote.log.storage.manager.class.name" = null, ANY, ReadOnly, HONOURED,
    "Java class of the remote storage manager.";
String "remote.log.storage.manager.class.path" = null, ANY, ReadOnly, BUILT_IN,
    "Class path of the remote storage manager.";
String "remote.log.metadata.manager.class.name" = "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager", ANY, ReadOnly, HONOURED,
    "Java class of the remote log metadata manager.";
String "remote.log.metadata.manager.class.path" = null, ANY, ReadOnly, BUILT_IN,
    "Class path of the remote log metadata manager.";
String "remote.log.metadata.manager.listener.name" = null, ANY, ReadOnly, BUILT_IN,
    "Listener that the remote metadata plugin uses.";
Int "remote.log.metadata.custom.metadata.max.bytes" = "128", ZERO, ReadOnly, BUILT_IN,
    "Maximum size of the custom metadata that the storage plugin may attach to a segment.";
Short "remote.log.metadata.topic.replication.factor" = "3", ONE, ReadOnly, HONOURED,
    "Replication factor of the remote metadata topic.";
Int "remote.log.metadata.topic.num.partitions" = "50", ONE, ReadOnly, HONOURED,
    "Number of partitions of the remote metadata topic.";
Long "remote.log.metadata.topic.retention.ms" = "-1", ANY, ReadOnly, Treatment::Ignored("remote metadata is retained indefinitely"),
    "How long remote metadata is kept.";
Long "remote.log.metadata.consume.wait.ms" = "120000", ZERO, ReadOnly, ROUNDS,
    "Timeout for remote log metadata to be consumed after it is written.";
Long "remote.log.metadata.initialization.retry.max.timeout.ms" = "120000", ZERO, ReadOnly, ROUNDS,
    "Timeout of the initialization of remote log metadata.";
Long "remote.log.metadata.initialization.retry.interval.ms" = "100", ZERO, ReadOnly, ROUNDS,
    "Interval between retries of the initialization of remote log metadata.";
Long "remote.log.index.file.cache.total.size.bytes" = "1073741824", ONE, ClusterWide, ONE_CACHE,
    "Size of the cache for indexes of remote segments.";
Long "remote.log.index.file.cache.ttl.ms" = "900000", Range::AtLeast(-1), ReadOnly, ONE_CACHE,
    "How long an unused index of a remote segment stays in the cache.";
Int "remote.log.manager.thread.pool.size" = "2", ONE, ReadOnly, THREADS,
    "Tiering threads of the Java broker.";
Int "remote.log.manager.copier.thread.pool.size" = "10", ONE, ClusterWide, THREADS,
    "Threads of the Java broker that copy to remote storage.";
Int "remote.log.manager.expiration.thread.pool.size" = "10", ONE, ClusterWide, THREADS,
    "Threads of the Java broker that delete from remote storage.";
Int "remote.log.manager.follower.thread.pool.size" = "2", ONE, ClusterWide, THREADS,
    "Threads of the Java broker that follow remote metadata.";
Int "remote.log.reader.threads" = "10", ONE, ClusterWide, THREADS,
    "Threads of the Java broker that read remote storage.";
Int "remote.log.reader.max.pending.tasks" = "100", ONE, ReadOnly, HONOURED,
    "Maximum number of remote reads in flight, divided among the shards but at least 8 for each. Further fetches wait.";
Long "remote.log.manager.task.interval.ms" = "30000", ONE, ReadOnly, HONOURED,
    "Interval between checks for segments to copy to remote storage.";
Long "remote.log.manager.task.retry.backoff.ms" = "500", ONE, ReadOnly, ROUNDS,
    "Initial backoff before a failed copy is retried.";
Long "remote.log.manager.task.retry.backoff.max.ms" = "30000", ONE, ReadOnly, ROUNDS,
    "Maximum backoff before a failed copy is retried.";
Double "remote.log.manager.task.retry.jitter" = "0.2", Range::Ratio(0.0, 0.5), ReadOnly, ROUNDS,
    "Random jitter of the backoff before a failed copy is retried.";
Long "log.local.retention.ms" = "-2", LOCAL, ClusterWide, HONOURED,
    "How long segments are retained locally once they are in remote storage; -2 uses log.retention.ms.";
Long "log.local.retention.bytes" = "-2", LOCAL, ClusterWide, HONOURED,
    "Maximum local size of a tiered partition; -2 uses log.retention.bytes.";
Long "log.remote.copy.lag.ms" = "0", MINUS_ONE, ClusterWide, HONOURED,
    "Age of its newest record at which a sealed segment is copied to remote storage, unless log.remote.copy.lag.bytes is reached first; -1 uses the local retention.";
Long "log.remote.copy.lag.bytes" = "-1", MINUS_ONE, ClusterWide, HONOURED,
    "Bytes of newer log after which a sealed segment is copied to remote storage, unless log.remote.copy.lag.ms is reached first; -1 uses the local retention.";
Long "remote.log.manager.copy.max.bytes.per.second" = "9223372036854775807", ONE, ClusterWide, HONOURED,
    "Maximum bytes per second copied to remote storage.";
Int "remote.log.manager.copy.quota.window.num" = "11", ONE, ReadOnly, PACED,
    "Number of sample windows for the remote copy quota.";
Int "remote.log.manager.copy.quota.window.size.seconds" = "1", ONE, ReadOnly, PACED,
    "Length of a sample window for the remote copy quota.";
Long "remote.log.manager.fetch.max.bytes.per.second" = "9223372036854775807", ONE, ClusterWide, HONOURED,
    "Maximum bytes per second read from remote storage.";
Int "remote.log.manager.fetch.quota.window.num" = "11", ONE, ReadOnly, PACED,
    "Number of sample windows for the remote fetch quota.";
Int "remote.log.manager.fetch.quota.window.size.seconds" = "1", ONE, ReadOnly, PACED,
    "Length of a sample window for the remote fetch quota.";
Int "remote.fetch.max.wait.ms" = "500", ONE, ClusterWide, HONOURED,
    "How long a fetch waits for its reads from remote storage, regardless of its own maximum wait.";
Long "remote.list.offsets.request.timeout.ms" = "30000", ONE, ClusterWide, HONOURED,
    "Timeout of a ListOffsets lookup by timestamp in remote storage.";
}
