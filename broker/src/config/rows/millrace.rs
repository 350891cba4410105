//! Our own settings. Sizes and times take units here: `64MiB`, `10s`. Pure.

use super::{ANY, HONOURED, NOT_EMPTY, ONE, ZERO, settings};
use crate::config::setting::Range;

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
    "Shards, each a thread that owns partitions and connections; 0 is one for each core this process may use.";
Bool "millrace.pin.cores" = "true", ANY, ReadOnly, HONOURED,
    "Tie each shard to a core of its own, where there are as many cores as shards.";
String "millrace.durability" = "durable", Range::OneOf(&["durable", "relaxed"]), ReadOnly, HONOURED,
    "durable: records are on disk before they are acknowledged. relaxed: they are in memory, and a crash of the machine loses the last ones.";
Long "millrace.journal.bytes" = "67108864", Range::Between(8 << 20, 1 << 40), ReadOnly, HONOURED,
    "Size of each shard's journal after a start; with many busy partitions it grows, up to sixteen times.";
Long "millrace.tail.bytes" = "268435456", Range::AtLeast(1 << 20), ReadOnly, HONOURED,
    "Memory for the newest records of all partitions, over all shards.";
Long "millrace.tail.bytes.max" = "3221225472", Range::AtLeast(0), ReadOnly, HONOURED,
    "The same while consumers would fall behind it otherwise and have to read from the disk.";
Long "millrace.request.memory.bytes" = "268435456", Range::AtLeast(1 << 20), ReadOnly, HONOURED,
    "Memory for requests that were received and not yet answered, over all shards.";
Int "millrace.connection.requests.max" = "64", Range::Between(1, 65_536), ReadOnly, HONOURED,
    "Requests of one connection that may be in work at a time; the next is read when one is answered.";
Int "millrace.unauthenticated.request.bytes" = "524288", Range::AtLeast(1024), ReadOnly, HONOURED,
    "Largest request of a client that has to log in and has not done so; when given it takes the place of sasl.server.max.receive.size.";
Long "millrace.tls.files.check.interval.ms" = "10000", Range::AtLeast(100), ReadOnly, HONOURED,
    "How often the files of key stores and trust stores are looked at: new connections get what has changed.";
String "millrace.jaas.file" = null, ANY, ReadOnly, HONOURED,
    "JAAS file for mechanisms without a sasl.jaas.config; -Djava.security.auth.login.config in KAFKA_OPTS sets it too.";
Int "millrace.mailbox.messages" = "1024", Range::Between(16, 1 << 20), ReadOnly, HONOURED,
    "Messages that may wait between one shard and another, in each direction.";
Int "millrace.decompressed.bytes.max" = "268435456", Range::AtLeast(1 << 20), ReadOnly, HONOURED,
    "Most bytes that one compressed batch may unfold to when it has to be opened.";
Int "millrace.topics.max" = "100000", ONE, ReadOnly, HONOURED,
    "Most topics in the cluster.";
Int "millrace.partitions.max" = "1000000", ONE, ReadOnly, HONOURED,
    "Most partitions in the cluster.";
Int "millrace.partitions.per.topic.max" = "100000", ONE, ReadOnly, HONOURED,
    "Most partitions of one topic.";
Int "millrace.groups.per.coordinator.max" = "20000", ONE, ReadOnly, HONOURED,
    "Most groups of one partition of the offsets topic; one more is turned away.";
Int "millrace.transactional.ids.per.coordinator.max" = "20000", ONE, ReadOnly, HONOURED,
    "Most transactional ids of one partition of the transaction state topic; one more is turned away.";
Long "millrace.producers.max" = "1000000", ONE, ReadOnly, HONOURED,
    "Most idempotent producers that are remembered, over all shards; the longest silent are forgotten first.";
Long "millrace.disk.reserve.bytes" = "268435456", ZERO, ReadOnly, HONOURED,
    "Free space below which produce requests are refused, so that deletion, group commits and metadata still work; they are accepted again above 5/4 of it.";
Long "millrace.scrub.bytes.per.second" = "2097152", ZERO, ReadOnly, HONOURED,
    "How fast sealed segments are read in the background to check their checksums; 0 switches that off.";
Long "millrace.scrub.interval.ms" = "604800000", ONE, ReadOnly, HONOURED,
    "From the beginning of one check of all sealed segments to that of the next; a check that takes longer is followed at once.";
Int "millrace.shutdown.timeout.ms" = "30000", ONE, ReadOnly, HONOURED,
    "How long a stop may take before what is unfinished is left to recovery.";
Bool "millrace.fast.failure.detection.enable" = "true", ANY, ReadOnly, HONOURED,
    "Move leadership off a broker as soon as its address refuses connections, before broker.session.timeout.ms. False on a controller: it probes no broker; on a broker: it is not probed.";
String "millrace.io" = "auto", Range::OneOf(&["auto", "io_uring", "epoll", "linux-5.19", "linux-5.10"]), ReadOnly, HONOURED,
    "The driver: auto takes io_uring, and epoll where that is forbidden; io_uring does not start then. A kernel's name takes no more features than it has.";
List "millrace.io.without" = "", Range::ListOf(IO_FEATURES), ReadOnly, HONOURED,
    "io_uring features to do without although the kernel has them.";
String "millrace.http.listener" = "127.0.0.1:9644", ANY, ReadOnly, HONOURED,
    "Address of metrics, health checks and the console: host:port, :port for every interface, or off.";
Bool "millrace.http.tls" = "false", ANY, ReadOnly, HONOURED,
    "Serve them by HTTPS, with the certificate of the console's listener.";
String "millrace.console" = "read", Range::OneOf(&["off", "read", "write"]), ReadOnly, HONOURED,
    "What the console may do, within the rights of its user.";
String "millrace.console.listener" = null, ANY, ReadOnly, HONOURED,
    "The listener by which the console asks the cluster; by default the first with logins, else with TLS, else the first.";
List "millrace.console.hosts" = "", ANY, ReadOnly, HONOURED,
    "Host names by which browsers reach the console, beside localhost, addresses and the advertised names.";
Bool "millrace.console.allow.plaintext" = "false", ANY, ReadOnly, HONOURED,
    "Serve the console to other hosts over plain HTTP although its listener uses TLS; for a proxy that terminates TLS.";
Int "millrace.metrics.series.max" = "2000", Range::AtLeast(100), ReadOnly, HONOURED,
    "Most series of one metric; with more, the partitions of a topic are added up, and then the last topics.";
Long "millrace.slow.request.ms" = "1000", ZERO, ReadOnly, HONOURED,
    "A request that takes longer, beside a wait that it asks for, is logged with its phases.";
Long "millrace.remote.memory.bytes" = "67108864", ONE, ReadOnly, HONOURED,
    "Memory for chunks of remote segments; transfers under way take as much again.";
Long "millrace.remote.orphan.ms" = "600000", ZERO, ReadOnly, HONOURED,
    "How long the objects of an unfinished copy stay after it was given up: a former leader may still write them.";
String "millrace.log.level" = "info", NOT_EMPTY, ReadOnly, HONOURED,
    "Log filter: a level, or target=level pairs separated by commas.";
String "millrace.log.format" = "text", Range::OneOf(&["text", "json"]), ReadOnly, HONOURED,
    "Form of the log lines.";
}
