//! Topic and partition metrics. Only a partition's leader reports its cluster-wide values. Pure.

use std::sync::Arc;

use config::listeners::HostPort;
use host::process_metrics::ProcessMetric;
use metadata::image::{PartitionImage, TopicImage};
use operations::health::{Condition, effective_min_isr, is_under_replicated};
use protocol::partition_id::PartitionId;

use super::partition_label;
use crate::metrics::exposition::Exposition;
use crate::metrics::gather::LogStats;
use crate::metrics::probes::evidence::min_isr_of;
use crate::metrics::series::Scrape;

/// In the order of `TopicCounter`.
const TOPIC_METRICS: [(&str, &str); 7] = [
    ("messagesin", "Number of records produced"),
    ("bytesin", "Bytes of record batches produced"),
    ("bytesout", "Bytes of record batches sent to consumers"),
    (
        "totalproducerequests",
        "Number of batches that Produce requests have appended",
    ),
    (
        "failedproducerequests",
        "Number of partitions with an error in Produce requests",
    ),
    (
        "totalfetchrequests",
        "Number of partitions returned in Fetch responses",
    ),
    (
        "failedfetchrequests",
        "Number of partitions whose read failed in Fetch requests",
    ),
];

/// A replica on this broker.
struct Replica<'a> {
    topic: &'a TopicImage,
    index: i32,
    partition: &'a PartitionImage,
    is_led: bool,
    min_isr: usize,
    log: Option<LogStats>,
}

/// A metric's names, its help text, and the function that computes its value.
type ReplicaMetric = (&'static str, &'static str, fn(&Replica<'_>) -> Option<f64>);

const REPLICA_METRICS: [ReplicaMetric; 3] = [
    (
        "kafka_log_log_size",
        "Size of the partition's log on this broker, in bytes.",
        |replica| Some(replica.log?.size_bytes as f64),
    ),
    (
        "kafka_log_log_logstartoffset",
        "Log start offset of the partition.",
        |replica| Some(replica.log?.bounds.log_start_offset as f64),
    ),
    (
        "kafka_log_log_logendoffset",
        "Log end offset of the partition.",
        |replica| Some(replica.log?.bounds.log_end_offset as f64),
    ),
];
const LEADER_METRICS: [ReplicaMetric; 8] = [
    (
        "kafka_topic_partition_current_offset",
        "High watermark of the partition.",
        |replica| Some(replica.log?.bounds.high_watermark as f64),
    ),
    (
        "kafka_topic_partition_oldest_offset",
        "Log start offset of the partition.",
        |replica| Some(replica.log?.bounds.log_start_offset as f64),
    ),
    (
        "kafka_topic_partition_replicas kafka_cluster_partition_replicascount",
        "Number of replicas of the partition.",
        |replica| Some(replica.partition.replicas.len() as f64),
    ),
    (
        "kafka_topic_partition_in_sync_replica",
        "Number of in-sync replicas (ISR size) of the partition.",
        |replica| Some(replica.partition.isr.len() as f64),
    ),
    (
        "kafka_topic_partition_under_replicated_partition",
        "1 if the partition is under-replicated, otherwise 0.",
        |replica| Some(replica.is_under_replicated().into()),
    ),
    (
        "kafka_topic_partition_leader_is_preferred",
        "1 if the leader is the preferred replica, otherwise 0.",
        |replica| {
            Some((replica.partition.replicas.first() == Some(&replica.partition.leader)).into())
        },
    ),
    (
        "kafka_cluster_partition_underminisr",
        "1 if the ISR is smaller than min.insync.replicas, otherwise 0.",
        |replica| Some(replica.is_under_min_isr().into()),
    ),
    (
        "kafka_cluster_partition_atminisr",
        "1 if the ISR size equals min.insync.replicas, otherwise 0.",
        |replica| Some(replica.is_at_min_isr().into()),
    ),
];

impl Replica<'_> {
    fn is_under_replicated(&self) -> bool {
        is_under_replicated(self.partition, |_| true)
    }

    fn is_at_min_isr(&self) -> bool {
        self.partition.isr.len() == effective_min_isr(self.partition, self.min_isr)
    }

    fn is_under_min_isr(&self) -> bool {
        Condition::of(self.partition, self.min_isr, |_| true) == Condition::UnderMinIsr
    }
}

pub(super) fn write(scrape: &Scrape<'_>, out: &mut Exposition) {
    let topics = scrape.image.topics.sorted();
    let all = replicas(scrape, &topics);
    let led: Vec<_> = all.iter().filter(|replica| replica.is_led).collect();
    let is_summed = all.len() > out.series_max;
    for (metrics, replicas) in [
        (&REPLICA_METRICS[..], &all.iter().collect::<Vec<_>>()),
        (&LEADER_METRICS, &led),
    ] {
        for (names, help, value_of) in metrics {
            out.many(names, help, |family| {
                for run in replicas.chunk_by(|one, next| is_summed && one.topic.id == next.topic.id)
                {
                    if let Some(sum) = run
                        .iter()
                        .filter_map(|replica| value_of(replica))
                        .reduce(|sum, value| sum + value)
                    {
                        family.add(
                            &[
                                ("topic", &run[0].topic.name),
                                ("partition", partition_label(&run[0].index, is_summed)),
                            ],
                            sum,
                        );
                    }
                }
            });
        }
    }
    out.many(
        "kafka_topic_partitions",
        "Number of partitions of the topic.",
        |family| {
            for replica in led.iter().filter(|replica| replica.index == 0) {
                family.add(
                    &[("topic", &replica.topic.name)],
                    replica.topic.partitions.len() as f64,
                );
            }
        },
    );
    partition_counts(all.len(), &led, out);
    traffic(scrape, &topics, out);
    replicated_bytes(scrape, out);
    replication(scrape, out);
}

fn partition_counts(replica_count: usize, led: &[&Replica<'_>], out: &mut Exposition) {
    let under_replicated = led.iter().filter(|replica| replica.is_under_replicated());
    let under_min_isr = led.iter().filter(|replica| replica.is_under_min_isr());
    let reassigning = led
        .iter()
        .filter(|replica| replica.partition.is_reassigning());
    for (name, help, count) in [
        (
            "partitioncount",
            "Number of replicas on this broker.",
            replica_count,
        ),
        (
            "leadercount",
            "Number of partitions that this broker leads.",
            led.len(),
        ),
        (
            "underreplicatedpartitions",
            "Number of under-replicated partitions that this broker leads.",
            under_replicated.count(),
        ),
        (
            "underminisrpartitioncount",
            "Number of partitions that this broker leads whose ISR is smaller than min.insync.replicas.",
            under_min_isr.count(),
        ),
        (
            "reassigningpartitions",
            "Number of partitions that this broker leads and that are being reassigned.",
            reassigning.count(),
        ),
    ] {
        out.one(
            &format!("kafka_server_replicamanager_{name}"),
            help,
            count as f64,
        );
    }
}

fn replicas<'a>(scrape: &Scrape<'_>, topics: &[&'a Arc<TopicImage>]) -> Vec<Replica<'a>> {
    let (own, mut all) = (scrape.settings.node_id, Vec::new());
    for topic in topics {
        let min_isr = min_isr_of(scrape.image, scrape.settings, topic);
        let here = (0..)
            .zip(&topic.partitions)
            .filter(|(_, partition)| partition.replicas.contains(&own));
        all.extend(here.map(|(index, partition)| Replica {
            topic,
            index,
            partition,
            is_led: partition.leader == own,
            min_isr: min_isr.min(partition.replicas.len()),
            log: scrape.logs.get(&PartitionId::new(topic.id, index)).copied(),
        }));
    }
    all
}

/// Returns both names of one of Kafka's `BrokerTopicMetrics`.
fn counter(name: &str) -> String {
    format!(
        "kafka_server_brokertopicmetrics_{name}_total kafka_server_brokertopicmetrics_{name}persec"
    )
}

fn traffic(scrape: &Scrape<'_>, topics: &[&Arc<TopicImage>], out: &mut Exposition) {
    for (index, (name, help)) in TOPIC_METRICS.into_iter().enumerate() {
        out.many(
            &counter(name),
            &format!("{help}, per topic; the series without a topic label is the total."),
            |family| {
                family.add(&[], scrape.window.now.all_topics[index] as f64);
                for topic in topics {
                    for numbers in scrape
                        .shards
                        .iter()
                        .filter_map(|shard| shard.topics.get(&topic.id))
                    {
                        family.add(&[("topic", &topic.name)], numbers[index] as f64);
                    }
                }
            },
        );
    }
    out.one(
        &counter("producemessageconversions"),
        "Number of produced records that were converted from message format v0 or v1.",
        scrape.tally(ProcessMetric::ProduceConversions),
    );
    out.one(
        &counter("fetchmessageconversions"),
        "Always 0: records are not converted for consumers.",
        0.0,
    );
    out.one(
        "millrace_replica_message_conversions_total",
        "Number of replicated records that were converted from message format v0 or v1.",
        scrape.tally(ProcessMetric::ReplicaConversions),
    );
}

fn replicated_bytes(scrape: &Scrape<'_>, out: &mut Exposition) {
    let received = scrape.window.now.received_from_leaders;
    let sent = scrape.window.now.sent_to_followers;
    for (name, help, bytes) in [
        (
            "replicationbytesin",
            "Bytes of record batches received from leaders, including those of reassignments.",
            received.total,
        ),
        (
            "replicationbytesout",
            "Bytes of record batches sent to followers, including those of reassignments.",
            sent.total,
        ),
        (
            "reassignmentbytesin",
            "Bytes of record batches received for replicas that a reassignment is adding to this broker.",
            received.reassignment,
        ),
        (
            "reassignmentbytesout",
            "Bytes of record batches sent to replicas that a reassignment is adding.",
            sent.reassignment,
        ),
    ] {
        out.one(&counter(name), help, bytes as f64);
    }
}

fn replication(scrape: &Scrape<'_>, out: &mut Exposition) {
    for (name, help, which) in [
        (
            "isrshrinks",
            "Number of ISR shrinks of partitions that this broker leads.",
            ProcessMetric::IsrShrinks,
        ),
        (
            "isrexpands",
            "Number of ISR expansions of partitions that this broker leads.",
            ProcessMetric::IsrExpands,
        ),
    ] {
        for ending in ["_total", "persec"] {
            out.one(
                &format!("kafka_server_replicamanager_{name}{ending}"),
                help,
                scrape.tally(which),
            );
        }
    }
    let lag = scrape
        .shards
        .iter()
        .map(|shard| shard.replica_lag)
        .max()
        .unwrap_or(0);
    for (name, help, value) in [
        (
            "maxlag",
            "Maximum lag of a follower replica on this broker, in records.",
            lag as f64,
        ),
        (
            "minfetchrate",
            "Fetch requests per second that this broker sends as a follower.",
            scrape.window.rate(|totals| totals.replica_fetches as f64),
        ),
    ] {
        out.many(
            &format!("kafka_server_replicafetchermanager_{name}"),
            help,
            |family| family.add(&[("clientid", &"Replica")], value),
        );
    }
    out.one(
        "kafka_brokers",
        "Number of brokers that are neither fenced nor in controlled shutdown.",
        scrape.image.usable_brokers().count() as f64,
    );
    out.many(
        "kafka_broker_info",
        "Id and advertised address of this broker, as labels.",
        |family| {
            for listener in scrape.settings.client_listeners().take(1) {
                family.add(
                    &[
                        ("id", &scrape.settings.node_id),
                        (
                            "address",
                            &HostPort(&listener.advertised_host, listener.advertised_port),
                        ),
                    ],
                    1.0,
                );
            }
        },
    );
}
