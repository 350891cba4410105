//! Settings of a group and of a client metrics subscription, which are separate resource types in
//! `DescribeConfigs` and `IncrementalAlterConfigs`. Pure.

use super::{ANY, HONOURED, NO_OFFLOAD, NO_RACK_TAGS, NO_WARMUP, ONE, ZERO, settings};
use crate::setting::{Range, Treatment};

settings! { GROUP:
Int "consumer.session.timeout.ms" = "45000", ONE, ClusterWide, HONOURED,
    "Session timeout of the members of this consumer group.";
Int "consumer.heartbeat.interval.ms" = "5000", ONE, ClusterWide, HONOURED,
    "Heartbeat interval of the members of this consumer group.";
Int "consumer.assignment.interval.ms" = "1000", ZERO, ClusterWide, HONOURED,
    "Minimum interval between two assignments of this consumer group.";
Int "share.session.timeout.ms" = "45000", ONE, ClusterWide, HONOURED,
    "Session timeout of the members of this share group.";
Int "share.heartbeat.interval.ms" = "5000", ONE, ClusterWide, HONOURED,
    "Heartbeat interval of the members of this share group.";
Int "share.assignment.interval.ms" = "1000", ZERO, ClusterWide, HONOURED,
    "Minimum interval between two assignments of this share group.";
Int "share.delivery.count.limit" = "5", Range::AtLeast(2), ClusterWide, HONOURED,
    "Maximum delivery attempts for a record in this share group.";
Int "share.partition.max.record.locks" = "2000", Range::AtLeast(100), ClusterWide, HONOURED,
    "Maximum record locks per partition in this share group.";
Bool "share.renew.acknowledge.enable" = "true", ANY, ClusterWide, HONOURED,
    "Whether members of this share group may renew the acquisition lock on a record.";
Int "share.record.lock.duration.ms" = "30000", Range::AtLeast(1000), ClusterWide, HONOURED,
    "Duration of the acquisition lock on a record in this share group.";
String "share.auto.offset.reset" = "latest", ANY, ClusterWide, HONOURED,
    "Initial offset of this share group: latest, earliest, or by_duration:PnDTnHnMn.nS.";
String "share.isolation.level" = "read_uncommitted", Range::OneOf(&["read_committed", "read_uncommitted"]), ClusterWide, HONOURED,
    "Whether this share group reads only committed transactional records, or all records.";
String "errors.deadletterqueue.topic.name" = "", ANY, ClusterWide, HONOURED,
    "Dead-letter topic for the records that this share group rejects or fails to process; empty for none.";
Bool "errors.deadletterqueue.copy.record.enable" = "false", ANY, ClusterWide, HONOURED,
    "Copy the key and value of the original record to the dead-letter topic of this share group.";
Int "streams.session.timeout.ms" = "45000", ONE, ClusterWide, HONOURED,
    "Session timeout of the members of this streams group.";
Int "streams.heartbeat.interval.ms" = "5000", ONE, ClusterWide, HONOURED,
    "Heartbeat interval of the members of this streams group.";
Int "streams.num.standby.replicas" = "0", ZERO, ClusterWide, HONOURED,
    "Number of standby replicas of each task in this streams group.";
Int "streams.initial.rebalance.delay.ms" = "3000", ZERO, ClusterWide, HONOURED,
    "How long the first rebalance of this streams group waits for more members.";
Int "streams.assignment.interval.ms" = "1000", ZERO, ClusterWide, HONOURED,
    "Minimum interval between two assignments of this streams group.";
String "streams.assignor.name" = "sticky", Range::OneOf(&["sticky"]), ClusterWide, Treatment::Mapped("sticky is the only assignor"),
    "Task assignor of this streams group.";
List "streams.rack.aware.assignment.tags" = "", ANY, ClusterWide, NO_RACK_TAGS,
    "Client tags over which the standby tasks of this streams group are spread.";
}

settings! {
/// Kafka marks these as internal. They are described only for a group that sets them.
GROUP_INTERNAL:
Bool "consumer.assignor.offload.enable" = "true", ANY, ClusterWide, NO_OFFLOAD,
    "Whether the Java broker computes this consumer group's assignments on a background thread.";
Bool "share.assignor.offload.enable" = "true", ANY, ClusterWide, NO_OFFLOAD,
    "Whether the Java broker computes this share group's assignments on a background thread.";
Bool "streams.assignor.offload.enable" = "true", ANY, ClusterWide, NO_OFFLOAD,
    "Whether the Java broker computes this streams group's assignments on a background thread.";
Int "streams.num.warmup.replicas" = "2", ZERO, ClusterWide, NO_WARMUP,
    "Number of warm-up replicas in this streams group.";
Long "streams.acceptable.recovery.lag" = "10000", ZERO, ClusterWide, NO_WARMUP,
    "Lag at which a warm-up replica of this streams group counts as caught up.";
Int "streams.task.offset.interval.ms" = "60000", ONE, ClusterWide, HONOURED,
    "Interval at which the members of this streams group report their task offsets.";
}

settings! { CLIENT_METRICS:
List "metrics" = "", ANY, ClusterWide, HONOURED,
    "Name prefixes of the client metrics to subscribe to.";
Int "interval.ms" = "300000", Range::Between(100, 3_600_000), ClusterWide, HONOURED,
    "Interval at which clients push their metrics.";
List "match" = "", ANY, ClusterWide, HONOURED,
    "Clients that the subscription applies to, as name=pattern.";
}
