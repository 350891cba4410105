//! Topics and partitions. What holds for the whole cluster is told by one broker alone: the leader. Pure.

use std::sync::Arc;

use super::partition_label;
use crate::config::listeners::HostPort;
use crate::metadata::image::{PartitionImage, TopicImage};
use crate::metrics::exposition::Exposition;
use crate::metrics::series::Scrape;
use crate::metrics::tally::Tally;
use crate::partition::Bounds;

/// In the order of `OfTopic`.
const OF_TOPICS: [&str; 7] = [
    "messagesin",
    "bytesin",
    "bytesout",
    "totalproducerequests",
    "failedproducerequests",
    "totalfetchrequests",
    "failedfetchrequests",
];

/// A partition that this broker has.
struct Replica<'a> {
    topic: &'a TopicImage,
    index: i32,
    placed: &'a PartitionImage,
    is_led: bool,
    in_sync_min: usize,
    log: Option<(Bounds, u64)>,
}

/// A name, its help, and its value.
type Figure = (&'static str, &'static str, fn(&Replica<'_>) -> Option<f64>);

const OF_REPLICAS: [Figure; 3] = [
    ("kafka_log_log_size", "Bytes on this broker.", |it| {
        Some(it.log?.1 as f64)
    }),
    ("kafka_log_log_logstartoffset", "Its first offset.", |it| {
        Some(it.log?.0.log_start_offset as f64)
    }),
    ("kafka_log_log_logendoffset", "Its next offset.", |it| {
        Some(it.log?.0.log_end_offset as f64)
    }),
];
const OF_LEADERS: [Figure; 8] = [
    (
        "kafka_topic_partition_current_offset",
        "Its high watermark.",
        |it| Some(it.log?.0.high_watermark as f64),
    ),
    (
        "kafka_topic_partition_oldest_offset",
        "Its first offset.",
        |it| Some(it.log?.0.log_start_offset as f64),
    ),
    (
        "kafka_topic_partition_replicas kafka_cluster_partition_replicascount",
        "Its replicas.",
        |it| Some(it.placed.replicas.len() as f64),
    ),
    (
        "kafka_topic_partition_in_sync_replica",
        "Those in sync.",
        |it| Some(it.placed.isr.len() as f64),
    ),
    (
        "kafka_topic_partition_under_replicated_partition",
        "1 if a replica is not in sync.",
        |it| Some(it.is_under_replicated().into()),
    ),
    (
        "kafka_topic_partition_leader_is_preferred",
        "1 if its first replica leads.",
        |it| Some((it.placed.replicas.first() == Some(&it.placed.leader)).into()),
    ),
    (
        "kafka_cluster_partition_underminisr",
        "1 if too few are in sync.",
        |it| Some((it.placed.isr.len() < it.in_sync_min).into()),
    ),
    (
        "kafka_cluster_partition_atminisr",
        "1 if just enough are in sync.",
        |it| Some((it.placed.isr.len() == it.in_sync_min).into()),
    ),
];

impl Replica<'_> {
    fn is_under_replicated(&self) -> bool {
        self.placed.isr.len() + self.placed.adding_replicas.len() < self.placed.replicas.len()
    }
}

pub(super) fn write(scrape: &Scrape<'_>, out: &mut Exposition) {
    let topics = scrape.image.topics.sorted();
    let all = replicas(scrape, &topics);
    let led: Vec<_> = all.iter().filter(|it| it.is_led).collect();
    let are_many = all.len() > out.series_max;
    for (figures, replicas) in [
        (&OF_REPLICAS[..], &all.iter().collect::<Vec<_>>()),
        (&OF_LEADERS, &led),
    ] {
        for (names, help, of) in figures {
            out.many(names, help, |family| {
                for run in replicas.chunk_by(|one, next| are_many && one.topic.id == next.topic.id)
                {
                    if let Some(sum) = run
                        .iter()
                        .filter_map(|it| of(it))
                        .reduce(|sum, it| sum + it)
                    {
                        family.add(
                            &[
                                ("topic", &run[0].topic.name),
                                ("partition", partition_label(&run[0].index, are_many)),
                            ],
                            sum,
                        );
                    }
                }
            });
        }
    }
    out.many("kafka_topic_partitions", "Its partitions.", |family| {
        for it in led.iter().filter(|it| it.index == 0) {
            family.add(
                &[("topic", &it.topic.name)],
                it.topic.partitions.len() as f64,
            );
        }
    });
    for (name, count) in [
        ("partitioncount", all.len()),
        ("leadercount", led.len()),
        (
            "underreplicatedpartitions",
            led.iter().filter(|it| it.is_under_replicated()).count(),
        ),
        (
            "underminisrpartitioncount",
            led.iter()
                .filter(|it| it.placed.isr.len() < it.in_sync_min)
                .count(),
        ),
    ] {
        out.one(
            &format!("kafka_server_replicamanager_{name}"),
            "Partitions of this broker.",
            count as f64,
        );
    }
    traffic(scrape, &topics, out);
    replication(scrape, out);
}

fn replicas<'a>(scrape: &Scrape<'_>, topics: &[&'a Arc<TopicImage>]) -> Vec<Replica<'a>> {
    let (own, mut all) = (scrape.settings.node_id, Vec::new());
    for topic in topics {
        let given = scrape
            .image
            .configs
            .value(
                &crate::metadata::image::ConfigResource::topic(&topic.name),
                "min.insync.replicas",
            )
            .and_then(|it| it.trim().parse().ok());
        let in_sync_min =
            given.unwrap_or(scrape.settings.topics.defaults.min_insync_replicas as usize);
        let here = (0..)
            .zip(&topic.partitions)
            .filter(|it| it.1.replicas.contains(&own));
        all.extend(here.map(|(index, placed)| Replica {
            topic,
            index,
            placed,
            is_led: placed.leader == own,
            in_sync_min: in_sync_min.min(placed.replicas.len()),
            log: scrape.logs.get(&(topic.id, index)).copied(),
        }));
    }
    all
}

fn traffic(scrape: &Scrape<'_>, topics: &[&Arc<TopicImage>], out: &mut Exposition) {
    let counter = |name| {
        format!(
            "kafka_server_brokertopicmetrics_{name}_total kafka_server_brokertopicmetrics_{name}persec"
        )
    };
    for (index, name) in OF_TOPICS.into_iter().enumerate() {
        out.many(
            &counter(name),
            "Of a topic; without one, of all.",
            |family| {
                family.add(&[], scrape.window.now.all_topics[index] as f64);
                for topic in topics {
                    for numbers in scrape
                        .shards
                        .iter()
                        .filter_map(|it| it.topics.get(&topic.id))
                    {
                        family.add(&[("topic", &topic.name)], numbers[index] as f64);
                    }
                }
            },
        );
    }
    for name in ["producemessageconversions", "fetchmessageconversions"] {
        out.one(&counter(name), "None: there is one format of records.", 0.0);
    }
}

fn replication(scrape: &Scrape<'_>, out: &mut Exposition) {
    for (name, which) in [
        ("isrshrinks", Tally::IsrShrinks),
        ("isrexpands", Tally::IsrExpands),
    ] {
        for ending in ["_total", "persec"] {
            out.one(
                &format!("kafka_server_replicamanager_{name}{ending}"),
                "Changes of the replicas in sync.",
                scrape.tally(which),
            );
        }
    }
    let lag = scrape
        .shards
        .iter()
        .map(|it| it.replica_lag)
        .max()
        .unwrap_or(0);
    for (name, help, value) in [
        (
            "maxlag",
            "Most records that a follower is behind.",
            lag as f64,
        ),
        (
            "minfetchrate",
            "Fetches a second of all followers.",
            scrape.window.rate(|it| it.replica_fetches as f64),
        ),
    ] {
        out.many(
            &format!("kafka_server_replicafetchermanager_{name}"),
            help,
            |it| it.add(&[("clientid", &"Replica")], value),
        );
    }
    out.one(
        "kafka_brokers",
        "Brokers in service.",
        scrape.image.usable_brokers().count() as f64,
    );
    out.many("kafka_broker_info", "This broker.", |family| {
        for it in scrape.settings.client_listeners().take(1) {
            family.add(
                &[
                    ("id", &scrape.settings.node_id),
                    (
                        "address",
                        &HostPort(&it.advertised_host, it.advertised_port),
                    ),
                ],
                1.0,
            );
        }
    });
}
