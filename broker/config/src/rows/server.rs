//! Identity, listeners, connections and requests. Pure.

use super::{
    ANY, CONNECTIONS, HONOURED, JVM_PLUGIN, MINUS_ONE, NOT_EMPTY, ONE, RECORD_BYTES, THREADS, ZERO,
    settings,
};
use crate::setting::{Range, Treatment};

const PURGATORY: Treatment = Treatment::Ignored(
    "delayed requests are removed as soon as they complete, so there is nothing to purge",
);
const PREVIEWS: Treatment = Treatment::Later("there are no preview versions to enable");
const TIMING: Treatment = Treatment::Ignored("internal interval of the Java broker");

settings! { SERVER:
Int "node.id" = "1", ZERO, ReadOnly, HONOURED,
    "Id of this node in the cluster.";
Int "broker.id" = "-1", MINUS_ONE, ReadOnly, HONOURED,
    "Older name of node.id; the two must agree when both are given.";
List "process.roles" = "broker,controller", Range::ListOf(&["broker", "controller"]), ReadOnly, HONOURED,
    "Roles of this process: broker,controller can form a cluster alone, broker joins an existing one.";
String "cluster.id" = null, NOT_EMPTY, ReadOnly, HONOURED,
    "Cluster id: 16 bytes in URL-safe base64. Formatting stores it, and generates it for a standalone node if it is not set.";
String "broker.rack" = null, ANY, ReadOnly, HONOURED,
    "Rack or availability zone of this broker, reported to clients.";
List "listeners" = "PLAINTEXT://127.0.0.1:9092", NOT_EMPTY, PerBroker, HONOURED,
    "Addresses to listen on, as NAME://host:port. No host means every interface; port 0 means any free port. A dynamic change is rejected.";
List "advertised.listeners" = null, ANY, ReadOnly, HONOURED,
    "Addresses that the broker advertises to clients. Defaults to listeners.";
String "listener.security.protocol.map" = "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL", NOT_EMPTY, PerBroker, HONOURED,
    "Security protocol of each listener name. A dynamic change for a listener in use is rejected.";
String "inter.broker.listener.name" = null, ANY, ReadOnly, HONOURED,
    "Listener for traffic between brokers; cannot be combined with security.inter.broker.protocol.";
String "security.inter.broker.protocol" = "PLAINTEXT", Range::OneOf(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]), ReadOnly, HONOURED,
    "Security protocol between brokers; cannot be combined with inter.broker.listener.name.";
List "controller.listener.names" = null, ANY, ReadOnly, HONOURED,
    "Listeners that serve the other nodes of the cluster instead of clients.";
List "early.start.listeners" = null, ANY, ReadOnly, Treatment::Ignored("every listener opens when the broker is ready"),
    "Listeners that open before the others.";
Int "socket.send.buffer.bytes" = "-1", MINUS_ONE, ReadOnly, HONOURED,
    "Send buffer of a connection in the kernel; -1, the default here, lets the system size it.";
Int "socket.receive.buffer.bytes" = "-1", MINUS_ONE, ReadOnly, HONOURED,
    "Receive buffer of a connection in the kernel; -1, the default here, lets the system size it while the sockets have memory.";
Int "socket.request.max.bytes" = "104857600", ONE, ReadOnly, HONOURED,
    "Maximum request size; a connection that announces a larger request is closed.";
Int "socket.listen.backlog.size" = "4096", ONE, ReadOnly, HONOURED,
    "Maximum pending connections per listener; net.core.somaxconn caps it.";
Int "max.connections.per.ip" = "2147483647", ZERO, ClusterWide, HONOURED,
    "Maximum number of connections per IP address.";
String "max.connections.per.ip.overrides" = "", ANY, ClusterWide, HONOURED,
    "Exceptions to max.connections.per.ip, as address:count separated by commas.";
Int "max.connections" = "2147483647", ZERO, ClusterWide, HONOURED,
    "Maximum number of open connections.";
Int "max.connection.creation.rate" = "2147483647", ZERO, ClusterWide, HONOURED,
    "Maximum number of new connections per second.";
Long "connections.max.idle.ms" = "600000", ANY, ReadOnly, HONOURED,
    "Time after which an idle connection is closed.";
Int "connection.failed.authentication.delay.ms" = "100", ZERO, ReadOnly, HONOURED,
    "Delay before a connection is closed after failed authentication.";
Int "queued.max.requests" = "500", ONE, ReadOnly, Treatment::Mapped("memory is the limit: see millrace.request.memory.bytes and millrace.connection.requests.max"),
    "Requests that the Java broker queues for its request threads.";
Long "queued.max.request.bytes" = "-1", ANY, ReadOnly, Treatment::Mapped("when positive it takes the place of millrace.request.memory.bytes"),
    "Maximum total size of the requests held in memory.";
Int "num.network.threads" = "3", ONE, ClusterWide, THREADS,
    "Network threads of the Java broker.";
Int "num.io.threads" = "8", ONE, ClusterWide, THREADS,
    "Request threads of the Java broker.";
Int "background.threads" = "10", ONE, ClusterWide, THREADS,
    "Background threads of the Java broker.";
Int "num.replica.alter.log.dirs.threads" = null, ANY, ReadOnly, THREADS,
    "Threads that move replicas between directories in the Java broker.";
Int "request.timeout.ms" = "30000", ANY, ReadOnly, CONNECTIONS,
    "Timeout of a request between brokers.";
Long "socket.connection.setup.timeout.ms" = "10000", ANY, ReadOnly, CONNECTIONS,
    "Timeout for establishing a connection to another broker.";
Long "socket.connection.setup.timeout.max.ms" = "30000", ANY, ReadOnly, CONNECTIONS,
    "Upper bound of the connection setup timeout, which grows with each failure.";
List "config.providers" = "", ANY, ClusterWide, HONOURED,
    "Config providers that resolve values such as ${env:NAME} from environment variables, files or directories.";
Bool "controlled.shutdown.enable" = "true", ANY, ReadOnly, Treatment::Mapped("shutdown is always controlled, within millrace.shutdown.timeout.ms"),
    "Move partition leadership to other brokers before this broker shuts down.";
Bool "auto.create.topics.enable" = "true", ANY, ReadOnly, HONOURED,
    "Create a topic automatically when a client first requests it.";
Bool "delete.topic.enable" = "true", ANY, ReadOnly, HONOURED,
    "Whether topics can be deleted.";
Int "num.partitions" = "1", ONE, ReadOnly, HONOURED,
    "Default number of partitions of a new topic.";
Int "default.replication.factor" = "1", ONE, ReadOnly, HONOURED,
    "Default replication factor of a new topic.";
Int "message.max.bytes" = "1048588", ZERO, ClusterWide, HONOURED,
    "Maximum size of a record batch.";
Int "max.decompressed.message.bytes" = "2147483639", RECORD_BYTES, ClusterWide, HONOURED,
    "Maximum decompressed size of one record in a produced compressed batch.";
Int "fetch.max.bytes" = "57671680", Range::AtLeast(1024), ReadOnly, HONOURED,
    "Maximum bytes in a fetch response, even if the client requests more.";
Int "max.incremental.fetch.session.cache.slots" = "1000", ZERO, ReadOnly, HONOURED,
    "Maximum number of incremental fetch sessions, in total over all shards.";
Int "max.request.partition.size.limit" = "2000", ONE, ReadOnly, HONOURED,
    "Maximum number of partitions in a DescribeTopicPartitions response.";
Bool "unstable.api.versions.enable" = "false", ANY, ReadOnly, PREVIEWS,
    "Serve request versions that are not final.";
Bool "unstable.feature.versions.enable" = "false", ANY, ReadOnly, PREVIEWS,
    "Allow feature levels that are not final.";
Int "fetch.purgatory.purge.interval.requests" = "1000", ANY, ReadOnly, PURGATORY,
    "How often the Java broker purges completed fetches.";
Int "producer.purgatory.purge.interval.requests" = "1000", ANY, ReadOnly, PURGATORY,
    "How often the Java broker purges completed produce requests.";
Int "delete.records.purgatory.purge.interval.requests" = "1", ANY, ReadOnly, PURGATORY,
    "How often the Java broker purges completed record deletions.";
Int "share.fetch.purgatory.purge.interval.requests" = "1000", ANY, ReadOnly, PURGATORY,
    "How often the Java broker purges completed share fetches.";
Class "create.topic.policy.class.name" = null, ANY, ReadOnly, JVM_PLUGIN,
    "Java class that validates the creation of topics.";
Class "alter.config.policy.class.name" = null, ANY, ReadOnly, JVM_PLUGIN,
    "Java class that validates configuration changes.";
Long "server.max.startup.time.ms" = "9223372036854775807", ZERO, ReadOnly, TIMING,
    "Startup timeout of the Java broker.";
Long "log.initial.task.delay.ms" = "30000", ZERO, ReadOnly, HONOURED,
    "Delay after startup before the first retention check.";
}
