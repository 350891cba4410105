//! Authorization, delegation tokens, quotas, and settings that Kafka has removed. Pure.

use super::{ANY, HONOURED, JVM_PLUGIN, ONE, TIMESTAMP_DIFFERENCE, settings};
use crate::setting::Treatment;

const PACED: Treatment =
    Treatment::Ignored("moves between log directories are throttled at an even rate");
const REMOVED: Treatment = Treatment::Ignored("removed in Kafka 4.0");
const ONLY_LISTENERS: Treatment =
    Treatment::Ignored("removed in Kafka 3.0: write listeners and advertised.listeners");

settings! { ACCESS:
String "authorizer.class.name" = "", ANY, ReadOnly, HONOURED,
    "Authorizer class; Kafka's StandardAuthorizer enables authorization with ACLs.";
String "super.users" = null, ANY, ReadOnly, HONOURED,
    "Principals that bypass all ACL checks, as User:name separated by semicolons.";
Bool "allow.everyone.if.no.acl.found" = "false", ANY, ReadOnly, HONOURED,
    "Whether every principal may access a resource that has no ACLs.";
Class "principal.builder.class" = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder", ANY, PerBroker, JVM_PLUGIN,
    "Java class that builds the principal of a connection.";
Password "delegation.token.secret.key" = null, ANY, ReadOnly, HONOURED,
    "Secret that signs delegation tokens.";
Long "delegation.token.max.lifetime.ms" = "604800000", ONE, ReadOnly, HONOURED,
    "Maximum lifetime of a delegation token.";
Long "delegation.token.expiry.time.ms" = "86400000", ONE, ReadOnly, HONOURED,
    "How long a delegation token is valid before it must be renewed.";
Long "delegation.token.expiry.check.interval.ms" = "3600000", ONE, ReadOnly, HONOURED,
    "Interval between checks for expired delegation tokens.";
Int "quota.window.num" = "11", ONE, ReadOnly, HONOURED,
    "Number of sample windows for client quotas.";
Int "quota.window.size.seconds" = "1", ONE, ReadOnly, HONOURED,
    "Length of a sample window for client quotas.";
Int "replication.quota.window.num" = "11", ONE, ReadOnly, HONOURED,
    "Number of sample windows for replication quotas.";
Int "replication.quota.window.size.seconds" = "1", ONE, ReadOnly, HONOURED,
    "Length of a sample window for replication quotas.";
Int "alter.log.dirs.replication.quota.window.num" = "11", ONE, ReadOnly, PACED,
    "Number of sample windows for the quota on replica moves between log directories.";
Int "alter.log.dirs.replication.quota.window.size.seconds" = "1", ONE, ReadOnly, HONOURED,
    "Length of a sample window for the quota on replica moves between log directories.";
Int "controller.quota.window.num" = "11", ONE, ReadOnly, HONOURED,
    "Number of sample windows for controller mutation quotas.";
Int "controller.quota.window.size.seconds" = "1", ONE, ReadOnly, HONOURED,
    "Length of a sample window for controller mutation quotas.";
Class "client.quota.callback.class" = null, ANY, ReadOnly, JVM_PLUGIN,
    "Java class that computes client quotas.";
}

settings! {
/// Accepted because existing files still contain them; not returned by `DescribeConfigs`.
REMOVED_NAMES:
String "zookeeper.connect" = null, ANY, ReadOnly, REMOVED,
    "ZooKeeper connection string.";
String "zookeeper.connection.timeout.ms" = null, ANY, ReadOnly, REMOVED,
    "ZooKeeper connection timeout.";
String "zookeeper.session.timeout.ms" = null, ANY, ReadOnly, REMOVED,
    "ZooKeeper session timeout.";
String "inter.broker.protocol.version" = null, ANY, ReadOnly, REMOVED,
    "Version of the inter-broker protocol.";
String "log.message.format.version" = null, ANY, ReadOnly, REMOVED,
    "Version of the record format.";
String "log.message.downconversion.enable" = null, ANY, ReadOnly, REMOVED,
    "Down-convert records to older formats for old clients.";
String "log.message.timestamp.difference.max.ms" = null, ANY, ClusterWide, TIMESTAMP_DIFFERENCE,
    "How far a record's timestamp may differ from the clock.";
String "advertised.host.name" = null, ANY, ReadOnly, ONLY_LISTENERS,
    "Host name advertised to clients.";
String "advertised.port" = null, ANY, ReadOnly, ONLY_LISTENERS,
    "Port advertised to clients.";
String "host.name" = null, ANY, ReadOnly, ONLY_LISTENERS,
    "Host to listen on.";
String "port" = null, ANY, ReadOnly, ONLY_LISTENERS,
    "Port to listen on.";
String "control.plane.listener.name" = null, ANY, ReadOnly, REMOVED,
    "Listener for the controller's requests.";
String "broker.id.generation.enable" = null, ANY, ReadOnly, REMOVED,
    "Generate broker ids automatically.";
String "reserved.broker.max.id" = null, ANY, ReadOnly, REMOVED,
    "Largest broker id that can be configured; generated ids are above it.";
String "leader.imbalance.per.broker.percentage" = null, ANY, ReadOnly, REMOVED,
    "Leader imbalance per broker that triggers a leader rebalance.";
String "controlled.shutdown.max.retries" = null, ANY, ReadOnly, REMOVED,
    "Number of retries of a controlled shutdown.";
String "controlled.shutdown.retry.backoff.ms" = null, ANY, ReadOnly, REMOVED,
    "Backoff between retries of a controlled shutdown.";
Password "password.encoder.secret" = null, ANY, ReadOnly, REMOVED,
    "Secret for passwords in ZooKeeper.";
String "password.encoder.keyfactory.algorithm" = null, ANY, ReadOnly, REMOVED,
    "Key derivation for passwords in ZooKeeper.";
String "password.encoder.key.length" = null, ANY, ReadOnly, REMOVED,
    "Key length for passwords in ZooKeeper.";
String "password.encoder.iterations" = null, ANY, ReadOnly, REMOVED,
    "Iteration count for passwords in ZooKeeper.";
String "offsets.commit.required.acks" = null, ANY, ReadOnly, REMOVED,
    "Acknowledgements that an offset commit waits for.";
String "auto.include.jmx.reporter" = null, ANY, ReadOnly, REMOVED,
    "Report metrics through JMX.";
Password "password.encoder.old.secret" = null, ANY, ReadOnly, REMOVED,
    "Older secret for passwords in ZooKeeper.";
String "password.encoder.cipher.algorithm" = null, ANY, ReadOnly, REMOVED,
    "Algorithm for passwords in ZooKeeper.";
String "quota.producer.default" = null, ANY, ReadOnly, REMOVED,
    "Default producer quota in bytes per second.";
String "quota.consumer.default" = null, ANY, ReadOnly, REMOVED,
    "Default consumer quota in bytes per second.";
Password "delegation.token.master.key" = null, ANY, ReadOnly, Treatment::Mapped("used if delegation.token.secret.key is not set"),
    "Older name of delegation.token.secret.key.";
}
