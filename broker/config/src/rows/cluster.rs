//! Metadata quorum, metadata log, broker registration and replication. Pure.

use super::{ANY, CONNECTIONS, HONOURED, ONE, THREADS, ZERO, settings};
use crate::setting::{Range, Treatment};

const DIAGNOSTICS: Treatment = Treatment::Ignored("diagnostics of the Java controller");
const METADATA_ROLL: Treatment =
    Treatment::Ignored("the metadata log is trimmed at its snapshots, not by segments");
const MIB_AT_ONCE: Treatment = Treatment::Ignored("a fetch of the metadata log gets 1 MiB at most");

settings! { CLUSTER:
List "controller.quorum.voters" = "", ANY, ReadOnly, HONOURED,
    "Voters of the metadata quorum, as id@host:port.";
List "controller.quorum.bootstrap.servers" = "", ANY, ReadOnly, HONOURED,
    "Addresses used to discover the metadata quorum.";
Int "controller.quorum.election.timeout.ms" = "1000", ZERO, ReadOnly, HONOURED,
    "How long a voter waits for a leader before it starts an election.";
Int "controller.quorum.fetch.timeout.ms" = "2000", ZERO, ReadOnly, HONOURED,
    "How long the quorum leader may be unreachable before a new one is elected.";
Int "controller.quorum.fetch.max.bytes" = "1048576", ONE, ReadOnly, MIB_AT_ONCE,
    "Maximum bytes of the metadata log in one fetch response to a voter.";
Int "controller.quorum.fetch.snapshot.max.bytes" = "1048576", ONE, ReadOnly, MIB_AT_ONCE,
    "Maximum bytes of a metadata snapshot in one fetch response to a voter.";
Int "controller.quorum.election.backoff.max.ms" = "1000", ZERO, ReadOnly, HONOURED,
    "Maximum backoff between two elections.";
Int "controller.quorum.append.linger.ms" = "25", ZERO, ReadOnly, Treatment::Ignored("metadata writes are batched while the previous disk write is in flight"),
    "How long the leader waits to batch metadata writes.";
Int "controller.quorum.request.timeout.ms" = "2000", ZERO, ReadOnly, HONOURED,
    "Timeout of a request between voters.";
Int "controller.quorum.retry.backoff.ms" = "20", ZERO, ReadOnly, HONOURED,
    "Backoff before a failed request between voters is retried.";
Bool "controller.quorum.auto.join.enable" = "false", ANY, ReadOnly, HONOURED,
    "Whether a new controller adds itself to the voters automatically.";
Int "controller.socket.timeout.ms" = "30000", ANY, ReadOnly, CONNECTIONS,
    "Socket timeout of a connection to the controller.";
Long "controller.performance.sample.period.ms" = "60000", Range::AtLeast(100), ReadOnly, DIAGNOSTICS,
    "How often the Java controller reports slow events.";
Long "controller.performance.always.log.threshold.ms" = "2000", ZERO, ReadOnly, DIAGNOSTICS,
    "Events slower than this are always reported by the Java controller.";
Int "initial.broker.registration.timeout.ms" = "60000", ANY, ReadOnly, HONOURED,
    "How long a starting broker tries to register.";
Int "broker.heartbeat.interval.ms" = "2000", ANY, ReadOnly, HONOURED,
    "Interval between a broker's heartbeats to the controller.";
Int "broker.session.timeout.ms" = "9000", ANY, ReadOnly, HONOURED,
    "How long the controller waits for a heartbeat before it fences a broker.";
String "metadata.log.dir" = null, ANY, ReadOnly, HONOURED,
    "Directory of the metadata log; defaults to the data directory.";
Long "metadata.log.max.record.bytes.between.snapshots" = "20971520", ONE, ReadOnly, HONOURED,
    "Bytes of metadata records after which a snapshot is taken.";
Long "metadata.log.max.snapshot.interval.ms" = "3600000", ZERO, ReadOnly, Treatment::Ignored("snapshots are triggered by size only, which bounds what is read at startup"),
    "Time after which a snapshot is taken if there are new records; 0 disables this.";
Int "metadata.log.segment.bytes" = "1073741824", Range::AtLeast(8_388_608), ReadOnly, METADATA_ROLL,
    "Size at which the Java broker rolls a new metadata segment.";
Long "metadata.log.segment.ms" = "604800000", ANY, ReadOnly, METADATA_ROLL,
    "Age at which the Java broker rolls a new metadata segment.";
Long "metadata.max.retention.bytes" = "104857600", ANY, ReadOnly, METADATA_ROLL,
    "Metadata log and snapshots that the Java broker keeps, in bytes.";
Long "metadata.max.retention.ms" = "604800000", ANY, ReadOnly, METADATA_ROLL,
    "How long the Java broker keeps old metadata snapshots.";
Int "metadata.max.idle.interval.ms" = "500", ZERO, ReadOnly, Treatment::Ignored("an idle quorum writes nothing"),
    "How often the Java controller writes a record when idle.";
Int "internal.metadata.log.segment.bytes" = null, ANY, ReadOnly, METADATA_ROLL,
    "For the Java broker's own tests.";
Int "internal.metadata.max.batch.size.in.bytes" = "8388608", ANY, ReadOnly, METADATA_ROLL,
    "For the Java broker's own tests.";
Int "internal.metadata.max.fetch.size.in.bytes" = "8388608", ANY, ReadOnly, METADATA_ROLL,
    "For the Java broker's own tests.";
Long "internal.metadata.delete.delay.millis" = "60000", ANY, ReadOnly, METADATA_ROLL,
    "For the Java broker's own tests.";
Long "replica.lag.time.max.ms" = "30000", ANY, ReadOnly, HONOURED,
    "How long a follower may lag before the leader removes it from the ISR (in-sync replicas).";
Int "replica.socket.timeout.ms" = "30000", ANY, ReadOnly, CONNECTIONS,
    "Socket timeout of a follower's fetch request.";
Int "replica.socket.receive.buffer.bytes" = "65536", ANY, ReadOnly, Treatment::Ignored("the kernel sizes the buffers of connections between brokers"),
    "Receive buffer of a follower's connection.";
Int "replica.fetch.max.bytes" = "1048576", ZERO, ReadOnly, HONOURED,
    "Maximum bytes per partition in a follower's fetch; unless this or replica.fetch.response.max.bytes is set, a partition with a backlog gets up to 32 MiB.";
Int "replica.fetch.wait.max.ms" = "500", ANY, ReadOnly, HONOURED,
    "How long a follower's fetch may wait at the leader.";
Int "replica.fetch.backoff.ms" = "1000", ZERO, ReadOnly, HONOURED,
    "How long a follower backs off after a failed fetch.";
Int "replica.fetch.min.bytes" = "1", ANY, ReadOnly, HONOURED,
    "Minimum bytes that a follower's fetch waits for.";
Int "replica.fetch.response.max.bytes" = "10485760", ZERO, ReadOnly, HONOURED,
    "Maximum bytes in the response to a follower's fetch; unless this or replica.fetch.max.bytes is set, it adapts to the backlog, from 1 to 32 MiB.";
Bool "follower.fetch.last.tiered.offset.enable" = "false", ANY, ClusterWide, HONOURED,
    "Whether a new follower starts replicating after the last offset in remote storage.";
Int "num.replica.fetchers" = "1", ANY, ClusterWide, THREADS,
    "Fetcher threads of the Java broker.";
Long "replica.high.watermark.checkpoint.interval.ms" = "5000", ANY, ReadOnly, HONOURED,
    "How often the high watermarks of replicated partitions are written to disk.";
Bool "auto.leader.rebalance.enable" = "true", ANY, ReadOnly, HONOURED,
    "Move leadership back to preferred replicas automatically.";
Long "leader.imbalance.check.interval.seconds" = "300", ONE, ReadOnly, HONOURED,
    "Interval between checks for partitions that are not led by their preferred replica.";
Bool "unclean.leader.election.enable" = "false", ANY, ClusterWide, HONOURED,
    "Whether a replica outside the ISR may be elected leader as a last resort, which can lose records.";
Long "unclean.leader.election.interval.ms" = "300000", ONE, ReadOnly, HONOURED,
    "Interval between attempts at an unclean leader election for partitions without a leader.";
String "replica.selector.class" = null, ANY, ReadOnly, HONOURED,
    "Java class that selects the replica a consumer fetches from (follower fetching).";
Long "leader.replication.throttled.rate" = "9223372036854775807", ZERO, ClusterWide, HONOURED,
    "Maximum bytes per second that a leader sends to throttled replicas.";
Long "follower.replication.throttled.rate" = "9223372036854775807", ZERO, ClusterWide, HONOURED,
    "Maximum bytes per second that the throttled replicas of this broker fetch.";
Long "replica.alter.log.dirs.io.max.bytes.per.second" = "9223372036854775807", ZERO, ClusterWide, HONOURED,
    "Maximum bytes per second for replica moves between log directories.";
}
