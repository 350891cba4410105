//! Group and share coordinators, transactions and producer ids: the broker's side. Pure.

use super::{
    ANY, HONOURED, MINUS_ONE, NO_OFFLOAD, NO_RACK_TAGS, NO_WARMUP, ONE, THREADS, ZERO, settings,
};
use crate::consumer_groups::ASSIGNORS;
use crate::setting::{Range, Treatment};

const REPLICAS: Range = Range::AtLeast(1);
const CACHED_BUFFER: Range = Range::AtLeast(524_288);
const COORDINATOR_BUFFERS: Treatment =
    Treatment::Ignored("a coordinator's writes go to the journal's own memory");

settings! { GROUPS_AND_TRANSACTIONS:
List "group.coordinator.rebalance.protocols" = "classic,consumer,streams", Range::ListOf(&["classic", "consumer", "share", "streams"]), ReadOnly, HONOURED,
    "Enabled rebalance protocols.";
Int "group.coordinator.threads" = "4", ONE, ReadOnly, THREADS,
    "Coordinator threads of the Java broker.";
Int "group.coordinator.background.threads" = "2", ONE, ReadOnly, THREADS,
    "Background threads of the Java group coordinator.";
Int "group.coordinator.cached.buffer.max.bytes" = "1048588", CACHED_BUFFER, ClusterWide, COORDINATOR_BUFFERS,
    "Largest write buffer that the Java coordinator keeps for the next write.";
Int "group.coordinator.append.linger.ms" = "-1", MINUS_ONE, ReadOnly, Treatment::Ignored("the journal batches the writes of all partitions without delaying any"),
    "How long the group coordinator waits to batch writes; -1 is adaptive.";
Int "offsets.commit.timeout.ms" = "5000", ONE, ReadOnly, Treatment::Ignored("a commit either becomes durable or fails with a storage error"),
    "Timeout of an offset commit.";
Int "offsets.load.buffer.size" = "5242880", ONE, ReadOnly, Treatment::Ignored("coordinators load 1 MiB at a time"),
    "Bytes read at a time when a coordinator loads its groups.";
Short "offsets.topic.replication.factor" = "3", REPLICAS, ReadOnly, HONOURED,
    "Replication factor of the offsets topic.";
Int "offsets.topic.num.partitions" = "50", ONE, ReadOnly, HONOURED,
    "Number of partitions of the offsets topic.";
Int "offsets.topic.segment.bytes" = "104857600", ONE, ReadOnly, HONOURED,
    "Segment size of the offsets topic.";
Int "offsets.topic.compression.codec" = "0", Range::Between(0, 4), ReadOnly, Treatment::Ignored("the coordinator's batches are written uncompressed; compaction keeps the topic small"),
    "Numeric id of the compression codec of the offsets topic.";
Int "offset.metadata.max.bytes" = "4096", ANY, ReadOnly, HONOURED,
    "Maximum size of the metadata that a client may attach to a committed offset.";
Int "offsets.retention.minutes" = "10080", ONE, ReadOnly, HONOURED,
    "How long the offsets of an empty group are kept.";
Long "offsets.retention.check.interval.ms" = "600000", ONE, ReadOnly, HONOURED,
    "Interval between checks for expired offsets.";
Int "group.min.session.timeout.ms" = "6000", ANY, ReadOnly, HONOURED,
    "Minimum session timeout of a classic group member.";
Int "group.max.session.timeout.ms" = "1800000", ANY, ReadOnly, HONOURED,
    "Maximum session timeout of a classic group member.";
Int "group.initial.rebalance.delay.ms" = "3000", ANY, ReadOnly, HONOURED,
    "How long the first rebalance of a new classic group waits for more members.";
Int "group.max.size" = "2147483647", ONE, ReadOnly, HONOURED,
    "Maximum number of members in a classic group.";
Int "group.consumer.session.timeout.ms" = "45000", ONE, ReadOnly, HONOURED,
    "Session timeout of consumer group members.";
Int "group.consumer.min.session.timeout.ms" = "45000", ONE, ReadOnly, HONOURED,
    "Lower bound of a consumer group's session timeout.";
Int "group.consumer.max.session.timeout.ms" = "60000", ONE, ReadOnly, HONOURED,
    "Upper bound of a consumer group's session timeout.";
Int "group.consumer.heartbeat.interval.ms" = "5000", ONE, ReadOnly, HONOURED,
    "Heartbeat interval of consumer group members.";
Int "group.consumer.min.heartbeat.interval.ms" = "5000", ONE, ReadOnly, HONOURED,
    "Lower bound of a consumer group's heartbeat interval.";
Int "group.consumer.max.heartbeat.interval.ms" = "15000", ONE, ReadOnly, HONOURED,
    "Upper bound of a consumer group's heartbeat interval.";
Int "group.consumer.max.size" = "2147483647", ONE, ReadOnly, HONOURED,
    "Maximum number of members in a consumer group.";
Int "group.consumer.assignment.interval.ms" = "1000", ZERO, ClusterWide, HONOURED,
    "Minimum interval between two assignments of a consumer group.";
Int "group.consumer.min.assignment.interval.ms" = "0", ZERO, ReadOnly, HONOURED,
    "Lower bound of a consumer group's assignment interval.";
Int "group.consumer.max.assignment.interval.ms" = "15000", ZERO, ReadOnly, HONOURED,
    "Upper bound of a consumer group's assignment interval.";
List "group.consumer.assignors" = "uniform,range", Range::ListOf(ASSIGNORS), ReadOnly, HONOURED,
    "Server-side assignors for consumer groups; the first is the default.";
String "group.consumer.migration.policy" = "bidirectional", Range::OneOf(&["disabled", "downgrade", "upgrade", "bidirectional", "DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"]), ReadOnly, HONOURED,
    "Directions in which a group may migrate between the classic and the consumer protocol.";
Int "group.consumer.regex.refresh.interval.ms" = "600000", Range::AtLeast(10_000), ReadOnly, HONOURED,
    "Interval at which regular expression subscriptions are resolved again.";
Int "group.share.session.timeout.ms" = "45000", ONE, ReadOnly, HONOURED,
    "Session timeout of share group members.";
Int "group.share.min.session.timeout.ms" = "45000", ONE, ReadOnly, HONOURED,
    "Lower bound of a share group's session timeout.";
Int "group.share.max.session.timeout.ms" = "60000", ONE, ReadOnly, HONOURED,
    "Upper bound of a share group's session timeout.";
Int "group.share.heartbeat.interval.ms" = "5000", ONE, ReadOnly, HONOURED,
    "Heartbeat interval of share group members.";
Int "group.share.min.heartbeat.interval.ms" = "5000", ONE, ReadOnly, HONOURED,
    "Lower bound of a share group's heartbeat interval.";
Int "group.share.max.heartbeat.interval.ms" = "15000", ONE, ReadOnly, HONOURED,
    "Upper bound of a share group's heartbeat interval.";
Int "group.share.max.size" = "200", Range::Between(1, 1000), ReadOnly, HONOURED,
    "Maximum number of members in a share group.";
List "group.share.assignors" = "simple", Range::ListOf(&["simple"]), ReadOnly, Treatment::Mapped("simple is the only assignor"),
    "Server-side assignors for share groups.";
Int "group.share.assignment.interval.ms" = "1000", ZERO, ClusterWide, HONOURED,
    "Minimum interval between two assignments of a share group.";
Int "group.share.min.assignment.interval.ms" = "0", ZERO, ReadOnly, HONOURED,
    "Lower bound of a share group's assignment interval.";
Int "group.share.max.assignment.interval.ms" = "15000", ZERO, ReadOnly, HONOURED,
    "Upper bound of a share group's assignment interval.";
Int "group.share.initialize.retry.interval.ms" = "30000", ONE, ReadOnly, HONOURED,
    "Time after which an unfinished initialization of share group state is retried; at least offsets.commit.timeout.ms.";
Bool "group.share.enable" = "false", ANY, ReadOnly, Treatment::Ignored("the feature share.version switches share groups on"),
    "Enable share groups.";
Int "group.share.delivery.count.limit" = "5", Range::Between(2, 10), ReadOnly, HONOURED,
    "Maximum delivery attempts for a record in a share group.";
Int "group.share.min.delivery.count.limit" = "2", Range::Between(2, 5), ReadOnly, HONOURED,
    "Lower bound of a share group's delivery count limit.";
Int "group.share.max.delivery.count.limit" = "10", Range::Between(5, 25), ReadOnly, HONOURED,
    "Upper bound of a share group's delivery count limit.";
Int "group.share.record.lock.duration.ms" = "30000", Range::Between(1000, 3_600_000), ReadOnly, HONOURED,
    "Duration of the acquisition lock on a record in a share group.";
Int "group.share.min.record.lock.duration.ms" = "15000", Range::Between(1000, 30_000), ReadOnly, HONOURED,
    "Lower bound of a share group's record lock duration.";
Int "group.share.max.record.lock.duration.ms" = "60000", Range::Between(30_000, 3_600_000), ReadOnly, HONOURED,
    "Upper bound of a share group's record lock duration.";
Int "group.share.partition.max.record.locks" = "2000", Range::Between(100, 10_000), ReadOnly, HONOURED,
    "Maximum record locks per partition in a share group.";
Int "group.share.min.partition.max.record.locks" = "100", Range::Between(100, 2000), ReadOnly, HONOURED,
    "Lower bound of a share group's record lock limit per partition.";
Int "group.share.max.partition.max.record.locks" = "4000", Range::Between(2000, 10_000), ReadOnly, HONOURED,
    "Upper bound of a share group's record lock limit per partition.";
Int "group.share.max.share.sessions" = "2000", ONE, ReadOnly, HONOURED,
    "Maximum number of share sessions.";
String "group.share.persister.class.name" = "org.apache.kafka.server.share.persister.DefaultStatePersister", ANY, ReadOnly, Treatment::Ignored("the state is always kept in __share_group_state"),
    "Java class that persists share group state.";
String "group.share.dlq.manager.class.name" = "org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager", ANY, ReadOnly, Treatment::Ignored("the broker itself writes to dead-letter topics"),
    "Java class that writes to the dead-letter topics of share groups.";
Bool "errors.deadletterqueue.auto.create.topics.enable" = "false", ANY, ClusterWide, HONOURED,
    "Create the dead-letter topic of a share group when it is first needed.";
String "errors.deadletterqueue.topic.name.prefix" = "dlq.", ANY, ClusterWide, HONOURED,
    "Required prefix of the names of dead-letter topics; empty allows every name.";
Int "group.streams.session.timeout.ms" = "45000", ONE, ReadOnly, HONOURED,
    "Session timeout of streams group members.";
Int "group.streams.min.session.timeout.ms" = "45000", ONE, ReadOnly, HONOURED,
    "Lower bound of a streams group's session timeout.";
Int "group.streams.max.session.timeout.ms" = "60000", ONE, ReadOnly, HONOURED,
    "Upper bound of a streams group's session timeout.";
Int "group.streams.heartbeat.interval.ms" = "5000", ONE, ReadOnly, HONOURED,
    "Heartbeat interval of streams group members.";
Int "group.streams.min.heartbeat.interval.ms" = "5000", ONE, ReadOnly, HONOURED,
    "Lower bound of a streams group's heartbeat interval.";
Int "group.streams.max.heartbeat.interval.ms" = "15000", ONE, ReadOnly, HONOURED,
    "Upper bound of a streams group's heartbeat interval.";
Int "group.streams.max.size" = "2147483647", ONE, ReadOnly, HONOURED,
    "Maximum number of members in a streams group.";
Int "group.streams.num.standby.replicas" = "0", ZERO, ReadOnly, HONOURED,
    "Number of standby replicas of each task in a streams group.";
Int "group.streams.max.standby.replicas" = "2", ZERO, ReadOnly, HONOURED,
    "Upper bound of a streams group's standby replicas.";
Int "group.streams.initial.rebalance.delay.ms" = "3000", ZERO, ReadOnly, HONOURED,
    "How long the first rebalance of a new streams group waits for more members.";
Int "group.streams.assignment.interval.ms" = "1000", ZERO, ClusterWide, HONOURED,
    "Minimum interval between two assignments of a streams group.";
Int "group.streams.min.assignment.interval.ms" = "0", ZERO, ReadOnly, HONOURED,
    "Lower bound of a streams group's assignment interval.";
Int "group.streams.max.assignment.interval.ms" = "15000", ZERO, ReadOnly, HONOURED,
    "Upper bound of a streams group's assignment interval.";
List "group.streams.assignors" = "sticky", Range::ListOf(&["sticky"]), ReadOnly, Treatment::Mapped("sticky is the only assignor"),
    "Task assignors for streams groups.";
List "group.streams.rack.aware.assignment.tags" = "", ANY, ReadOnly, NO_RACK_TAGS,
    "Client tags over which the standby tasks of a streams group are spread.";
Class "group.streams.topology.description.plugin.class" = null, ANY, ReadOnly, Treatment::Ignored("Java classes cannot be loaded, so no topology descriptions are stored"),
    "Java class that stores the topology descriptions of streams groups.";
Int "group.streams.num.warmup.replicas" = "2", ZERO, ReadOnly, NO_WARMUP,
    "Number of warm-up replicas in a streams group.";
Int "group.streams.max.warmup.replicas" = "20", ZERO, ReadOnly, NO_WARMUP,
    "Upper bound of a streams group's warm-up replicas.";
Long "group.streams.acceptable.recovery.lag" = "10000", ZERO, ReadOnly, NO_WARMUP,
    "Lag at which a warm-up replica counts as caught up.";
Int "group.streams.task.offset.interval.ms" = "60000", ONE, ReadOnly, HONOURED,
    "Interval at which streams group members report their task offsets.";
Int "group.streams.min.task.offset.interval.ms" = "15000", ONE, ReadOnly, HONOURED,
    "Lower bound of a streams group's task offset interval.";
Bool "group.consumer.assignor.offload.enable" = "true", ANY, ClusterWide, NO_OFFLOAD,
    "Whether the Java broker computes consumer group assignments on a background thread.";
Bool "group.share.assignor.offload.enable" = "true", ANY, ClusterWide, NO_OFFLOAD,
    "Whether the Java broker computes share group assignments on a background thread.";
Bool "group.streams.assignor.offload.enable" = "true", ANY, ClusterWide, NO_OFFLOAD,
    "Whether the Java broker computes streams group assignments on a background thread.";
Int "share.coordinator.state.topic.num.partitions" = "50", ONE, ReadOnly, HONOURED,
    "Number of partitions of the share group state topic.";
Short "share.coordinator.state.topic.replication.factor" = "3", REPLICAS, ReadOnly, HONOURED,
    "Replication factor of the share group state topic.";
Short "share.coordinator.state.topic.min.isr" = "2", REPLICAS, ReadOnly, HONOURED,
    "Minimum ISR size for a write to the share group state topic.";
Int "share.coordinator.state.topic.segment.bytes" = "104857600", ONE, ReadOnly, HONOURED,
    "Segment size of the share group state topic.";
Int "share.coordinator.state.topic.compression.codec" = "0", Range::Between(0, 4), ReadOnly, Treatment::Ignored("the coordinator's batches are written uncompressed"),
    "Numeric id of the compression codec of the share group state topic.";
Int "share.coordinator.state.topic.prune.interval.ms" = "300000", ONE, ReadOnly, HONOURED,
    "Interval at which obsolete records are pruned from the share group state topic.";
Int "share.coordinator.threads" = "1", ONE, ReadOnly, THREADS,
    "Share coordinator threads of the Java broker.";
Int "share.coordinator.cached.buffer.max.bytes" = "1048588", CACHED_BUFFER, ClusterWide, COORDINATOR_BUFFERS,
    "Largest write buffer that the share coordinator keeps for the next write.";
Int "share.coordinator.snapshot.update.records.per.snapshot" = "500", ZERO, ReadOnly, HONOURED,
    "Updates of share group state between two snapshots.";
Int "share.coordinator.load.buffer.size" = "5242880", ONE, ReadOnly, Treatment::Ignored("coordinators load 1 MiB at a time"),
    "Bytes read at a time when a share coordinator loads its state.";
Int "share.coordinator.append.linger.ms" = "-1", MINUS_ONE, ReadOnly, Treatment::Ignored("the journal batches the writes of all partitions without delaying any"),
    "How long the share coordinator waits to batch writes; -1 is adaptive.";
Int "share.coordinator.write.timeout.ms" = "5000", ONE, ReadOnly, Treatment::Ignored("a state write is retried until it succeeds"),
    "Timeout of a write by the share coordinator.";
Int "share.coordinator.cold.partition.snapshot.interval.ms" = "300000", ONE, ReadOnly, Treatment::Mapped("every state gets a snapshot when the topic is pruned"),
    "Interval between snapshots of an idle share partition's state.";
Short "transaction.state.log.replication.factor" = "3", REPLICAS, ReadOnly, HONOURED,
    "Replication factor of the transaction state topic.";
Int "transaction.state.log.min.isr" = "2", ONE, ReadOnly, HONOURED,
    "Minimum ISR size for a write to the transaction state topic.";
Int "transaction.state.log.num.partitions" = "50", ONE, ReadOnly, HONOURED,
    "Number of partitions of the transaction state topic.";
Int "transaction.state.log.segment.bytes" = "104857600", ONE, ReadOnly, HONOURED,
    "Segment size of the transaction state topic.";
Int "transaction.state.log.load.buffer.size" = "5242880", ONE, ReadOnly, Treatment::Ignored("a coordinator reads a MiB at a time"),
    "Bytes read at a time when a coordinator loads its transactions.";
Bool "transaction.partition.verification.enable" = "true", ANY, ClusterWide, HONOURED,
    "Verify that a partition was added to the transaction before its records are written.";
Bool "transaction.two.phase.commit.enable" = "false", ANY, ReadOnly, Treatment::Later("transactions that another system commits are not in this version"),
    "Let producers take part in a two-phase commit (2PC) that an external system coordinates.";
Int "transactional.id.expiration.ms" = "604800000", ONE, ReadOnly, HONOURED,
    "Time after which an unused transactional id expires.";
Int "transaction.max.timeout.ms" = "900000", ONE, ReadOnly, HONOURED,
    "Maximum transaction timeout that a producer may request.";
Int "transaction.abort.timed.out.transaction.cleanup.interval.ms" = "10000", ONE, ReadOnly, HONOURED,
    "Interval between checks for timed-out transactions to abort.";
Int "transaction.remove.expired.transaction.cleanup.interval.ms" = "3600000", ONE, ReadOnly, HONOURED,
    "Interval between checks for expired transactional ids.";
Int "add.partitions.to.txn.retry.backoff.ms" = "20", ONE, ReadOnly, Treatment::Ignored("the partition is added as soon as the previous transaction completes"),
    "Initial backoff before adding a partition to a transaction is retried.";
Int "add.partitions.to.txn.retry.backoff.max.ms" = "100", ZERO, ReadOnly, HONOURED,
    "How long adding a partition to a transaction waits for the previous transaction to complete.";
Int "producer.id.expiration.ms" = "86400000", ONE, ClusterWide, HONOURED,
    "Time after which the state of an inactive idempotent producer expires.";
Int "producer.id.expiration.check.interval.ms" = "600000", ONE, ReadOnly, HONOURED,
    "Interval between checks for expired producer ids.";
}
