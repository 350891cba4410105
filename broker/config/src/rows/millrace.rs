//! Millrace's own settings. Sizes and durations accept units here: `64MiB`, `10s`. Pure.

use super::{ANY, HONOURED, NOT_EMPTY, ONE, ZERO, settings};
use crate::setting::Range;

const IO_FEATURES: &[&str] = &[
    "coop-taskrun",
    "defer-taskrun",
    "make-dir",
    "msg-ring",
    "multishot-accept",
    "multishot-receive",
    "path-ops",
    "timed-wait",
    "truncate",
];

settings! { MILLRACE:
Int "millrace.shards" = "0", Range::Between(0, 1024), ReadOnly, HONOURED,
    "Number of shards, the threads that own partitions and connections; 0 means one per core available to this process.";
Bool "millrace.pin.cores" = "true", ANY, ReadOnly, HONOURED,
    "Pin each shard to its own core, if there are as many cores as shards.";
String "millrace.durability" = "durable", Range::OneOf(&["durable", "relaxed"]), ReadOnly, HONOURED,
    "Default of the topic setting millrace.durability. durable: records are on disk before they are acknowledged. relaxed: they are acknowledged from memory. Internal topics are always durable.";
Long "millrace.journal.bytes" = "67108864", Range::Between(8 << 20, 1 << 40), ReadOnly, HONOURED,
    "Size of each shard's journal at startup; with many busy partitions it grows to at most sixteen times this size.";
Long "millrace.memory.bytes" = null, Range::AtLeast(64 << 20), ReadOnly, HONOURED,
    "Memory limit of the process, from which the defaults of the other memory settings derive; by default three quarters of the memory of the machine or cgroup.";
Long "millrace.tail.bytes" = "268435456", Range::AtLeast(1 << 20), ReadOnly, HONOURED,
    "Memory for the tail, the newest records of all partitions, in total over all shards; by default at least 32 MiB per shard, within a twelfth of millrace.memory.bytes. If it is set, the tail takes free memory only for lagging consumers.";
Long "millrace.tail.bytes.max" = "3221225472", Range::AtLeast(0), ReadOnly, HONOURED,
    "Size to which the tail may grow while memory is free, so that lagging consumers need not read from disk; by default at least 384 MiB per shard, within a quarter of millrace.memory.bytes.";
Long "millrace.request.memory.bytes" = "268435456", Range::AtLeast(1 << 20), ReadOnly, HONOURED,
    "Memory for in-flight requests, in total over all shards; by default at least 32 MiB per shard, within a twelfth of millrace.memory.bytes.";
Int "millrace.connection.requests.max" = "64", Range::Between(1, 65_536), ReadOnly, HONOURED,
    "Maximum in-flight requests per connection; at the limit, the next request is read after a response is sent. Unless it is set, 1,024 consecutive offset commits may be in flight.";
Int "millrace.unauthenticated.request.bytes" = "524288", Range::AtLeast(1024), ReadOnly, HONOURED,
    "Maximum request size before a client has completed SASL authentication; if set, it overrides sasl.server.max.receive.size.";
Long "millrace.tls.files.check.interval.ms" = "10000", Range::AtLeast(100), ReadOnly, HONOURED,
    "Interval between checks for changed key store and trust store files; new connections use the reloaded certificates.";
String "millrace.jaas.file" = null, ANY, ReadOnly, HONOURED,
    "JAAS file for mechanisms without a sasl.jaas.config; -Djava.security.auth.login.config in KAFKA_OPTS sets it too.";
Int "millrace.mailbox.messages" = "1024", Range::Between(16, 1 << 20), ReadOnly, HONOURED,
    "Maximum queued messages between two shards, in each direction.";
Int "millrace.decompressed.bytes.max" = "268435456", Range::AtLeast(1 << 20), ReadOnly, HONOURED,
    "Maximum uncompressed size of a batch that the broker has to decompress.";
Int "millrace.topics.max" = "2147483647", ONE, ReadOnly, HONOURED,
    "Maximum number of topics in the cluster.";
Int "millrace.partitions.max" = "2147483647", ONE, ReadOnly, HONOURED,
    "Maximum number of partitions in the cluster. By default one per 32 KiB of the active controller's millrace.memory.bytes, or per 4 KiB if it is not a broker.";
Int "millrace.partitions.per.topic.max" = "2147483647", ONE, ReadOnly, HONOURED,
    "Maximum number of partitions per topic.";
Int "millrace.groups.per.coordinator.max" = "2147483647", ONE, ReadOnly, HONOURED,
    "Maximum number of groups per partition of the offsets topic; further groups are rejected. By default only memory limits them.";
Int "millrace.transactional.ids.per.coordinator.max" = "2147483647", ONE, ReadOnly, HONOURED,
    "Maximum number of transactional ids per partition of the transaction state topic; further ids are rejected. By default only memory limits them.";
Long "millrace.producers.max" = "2147483647", ONE, ReadOnly, HONOURED,
    "Maximum number of idempotent producers whose state is kept for each partition. Beyond it, those that have been inactive for five minutes are evicted, or else new ones get a retriable error. By default only memory limits them.";
Long "millrace.disk.reserve.bytes" = "268435456", ZERO, ReadOnly, HONOURED,
    "Free disk space below which produce requests are rejected and followers append only to internal topics, so that deletion, offset commits and metadata still work; they are accepted again above 5/4 of this value.";
Int "millrace.disk.writes.per.second" = null, Range::AtLeast(100), ReadOnly, HONOURED,
    "Maximum write operations per second of all shards to each log directory, counted in units of 256 KiB; at the limit, commits wait and grow. Set it only to leave IOPS to other users of a volume: if unset, the broker finds the limit of the disk itself.";
Long "millrace.scrub.bytes.per.second" = "2097152", ZERO, ReadOnly, HONOURED,
    "Rate at which sealed segments are read in the background to verify their checksums; 0 disables scrubbing.";
Long "millrace.scrub.interval.ms" = "604800000", ONE, ReadOnly, HONOURED,
    "Interval between the starts of two scrubs of all sealed segments; if a scrub takes longer, the next starts immediately.";
Bool "millrace.shard.balance.enable" = "true", ANY, ClusterWide, HONOURED,
    "A running broker moves replicas between its shards when their load, or the leaders of a topic, stay uneven.";
Long "millrace.shard.balance.delay.ms" = "60000", ZERO, ClusterWide, HONOURED,
    "How long the shards of a broker must be uneven before it moves a replica between them.";
Int "millrace.shutdown.timeout.ms" = "30000", ONE, ReadOnly, HONOURED,
    "Time that a graceful shutdown has to complete requests and flush the logs; unfinished work is left to recovery at the next startup. The handover of leadership before it may take another 30 % of this.";
Bool "millrace.fast.failure.detection.enable" = "true", ANY, ReadOnly, HONOURED,
    "Fast failover: move leadership off a broker as soon as its address refuses connections, without waiting for broker.session.timeout.ms. If false, a controller probes no broker, and a broker is not probed.";
Bool "millrace.sick.replica.standby.enable" = "true", ANY, ClusterWide, HONOURED,
    "A replica gives up leadership and leaves the ISR while its partitions wait for it alone or its followers cannot reach it, provided that enough replicas remain.";
Bool "millrace.auto.balance.enable" = "false", ANY, ClusterWide, HONOURED,
    "When an empty broker joins, the active controller moves its share of the replicas and preferred leaders to it.";
Long "millrace.auto.balance.delay.ms" = "300000", ZERO, ClusterWide, HONOURED,
    "Automatic balancing starts reassignments only when no broker has started or stopped for this long.";
Long "millrace.auto.balance.throttle.bytes.per.second" = "104857600", ONE, ClusterWide, HONOURED,
    "Rate at which each broker may send, and receive, the new replicas of automatic balancing.";
Int "millrace.auto.balance.disk.limit.percent" = "85", Range::Between(1, 100), ClusterWide, HONOURED,
    "Automatic balancing moves no replica to a broker whose disk would then be fuller than this.";
List "millrace.auto.balance.exclude.topics" = "", ANY, ClusterWide, HONOURED,
    "Topics that automatic balancing leaves as they are; NAME* matches a prefix.";
List "millrace.auto.balance.brokers" = "", ANY, ClusterWide, HONOURED,
    "The brokers that automatic balancing does not regard as new. The active controller maintains this value; a value in a file has no effect.";
List "millrace.maintenance.brokers" = "", ANY, ClusterWide, HONOURED,
    "Ids of the brokers in maintenance, which lead a partition only if no other in-sync replica can. `millrace cluster maintenance` changes this dynamic config; do not set it in a file.";
String "millrace.io" = "auto", Range::OneOf(&["auto", "io_uring", "epoll", "linux-5.19", "linux-5.10"]), ReadOnly, HONOURED,
    "I/O driver. auto uses io_uring and falls back to epoll where io_uring is forbidden; io_uring fails at startup instead. A kernel version restricts io_uring to the features of that version.";
List "millrace.io.without" = "", Range::ListOf(IO_FEATURES), ReadOnly, HONOURED,
    "io_uring features to disable even if the kernel supports them.";
String "millrace.http.listener" = "127.0.0.1:9644", ANY, ReadOnly, HONOURED,
    "Address of metrics, health checks and the console: host:port, :port for every interface, or off.";
Bool "millrace.http.tls" = "false", ANY, ReadOnly, HONOURED,
    "Also serve HTTPS on the HTTP port, with the certificate of the console's listener. Other hosts need it to authenticate.";
String "millrace.console" = "read", Range::OneOf(&["off", "read", "write"]), ReadOnly, HONOURED,
    "Access level of the web console; the ACLs of its user still apply.";
String "millrace.console.listener" = null, ANY, ReadOnly, HONOURED,
    "Listener through which the console sends requests to the cluster; defaults to the first with SASL, else the first with TLS, else the first.";
List "millrace.console.hosts" = "", ANY, ReadOnly, HONOURED,
    "Host names under which browsers may reach the console, in addition to localhost, IP addresses and the advertised names.";
Bool "millrace.console.allow.plaintext" = "false", ANY, ReadOnly, HONOURED,
    "Accept credentials from other hosts over plain HTTP, and serve them the console although its listener uses TLS; for a proxy that terminates TLS.";
List "millrace.console.schema.registry.url" = "", ANY, ReadOnly, HONOURED,
    "URLs of the schema registry with which the console decodes Avro, Protobuf and JSON Schema; they are tried in order.";
Password "millrace.console.schema.registry.basic.auth.user.info" = null, ANY, ReadOnly, HONOURED,
    "Credentials for the console's schema registry, as user:password.";
Password "millrace.console.schema.registry.bearer.auth.token" = null, ANY, ReadOnly, HONOURED,
    "Bearer token for the console's schema registry.";
String "millrace.console.schema.registry.bearer.auth.logical.cluster" = null, ANY, ReadOnly, HONOURED,
    "Id of the console's schema registry in Confluent Cloud, which needs it with a bearer token.";
String "millrace.console.schema.registry.bearer.auth.identity.pool.id" = null, ANY, ReadOnly, HONOURED,
    "Identity pool of the console's bearer token in Confluent Cloud.";
String "millrace.console.schema.registry.ssl.truststore.location" = null, ANY, ReadOnly, HONOURED,
    "File with the certificates to trust for the console's schema registry; defaults to those of the system.";
Password "millrace.console.schema.registry.ssl.truststore.password" = null, ANY, ReadOnly, HONOURED,
    "Password of the trust store for the console's schema registry.";
String "millrace.console.schema.registry.ssl.truststore.type" = "JKS", ANY, ReadOnly, HONOURED,
    "Format of the trust store for the console's schema registry: PEM, PKCS12, JKS or JCEKS.";
Int "millrace.metrics.series.max" = "2000", Range::AtLeast(100), ReadOnly, HONOURED,
    "Maximum number of series per metric; above it, the partitions of each topic are summed, and then the last topics.";
Long "millrace.slow.request.ms" = "1000", ZERO, ReadOnly, HONOURED,
    "A request that takes longer than this, excluding any wait that it requested, is logged with the time of each phase.";
Long "millrace.remote.memory.bytes" = "67108864", ONE, ReadOnly, HONOURED,
    "Memory for chunks of remote segments; in-flight transfers use the same amount again.";
Long "millrace.remote.orphan.ms" = "600000", ZERO, ReadOnly, HONOURED,
    "How long the objects of an abandoned segment copy are kept before deletion, because a former leader may still be writing them.";
String "millrace.log.level" = "info", NOT_EMPTY, ReadOnly, HONOURED,
    "Log filter: a level, or target=level pairs separated by commas.";
String "millrace.log.format" = "text", Range::OneOf(&["text", "json"]), ReadOnly, HONOURED,
    "Format of log lines.";
}
