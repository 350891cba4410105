//! Metrics of the process, its disks, the controller and the quorum. Pure.

use host::process_metrics::ProcessMetric;
use metadata::image::PartitionImage;

use crate::metrics::exposition::Exposition;
use crate::metrics::series::Scrape;

/// In the order of `raft::RoleKind`.
const ROLES: [&str; 6] = [
    "unattached",
    "prospective",
    "candidate",
    "follower",
    "leader",
    "resigned",
];

pub(super) fn write(scrape: &Scrape<'_>, out: &mut Exposition) {
    process(scrape, out);
    disks(scrape, out);
    shards(scrape, out);
    if scrape.settings.cluster.has_controller {
        controller(scrape, out);
        quorum(scrape, out);
    }
}

fn process(scrape: &Scrape<'_>, out: &mut Exposition) {
    let usage = &scrape.process;
    out.many(
        "millrace_info",
        "Version, I/O driver and durability mode, as labels.",
        |family| {
            family.add(
                &[
                    ("version", &env!("CARGO_PKG_VERSION")),
                    ("io", &scrape.io),
                    ("durability", &scrape.settings.durability.name()),
                ],
                1.0,
            )
        },
    );
    out.one(
        "kafka_server_kafkaserver_brokerstate",
        "Broker state: 2 recovery, 3 running, 6 shutting down.",
        f64::from(scrape.state as u8),
    );
    out.one(
        "process_cpu_seconds_total",
        "CPU time of the process, in seconds.",
        usage.cpu_seconds,
    );
    out.one(
        "process_open_fds",
        "Number of open file descriptors.",
        usage.descriptors,
    );
    out.one(
        "process_max_fds",
        "Maximum number of open file descriptors.",
        usage.descriptors_max,
    );
    out.one(
        "process_resident_memory_bytes",
        "Resident memory, in bytes.",
        usage.resident_bytes,
    );
    out.one(
        "redpanda_memory_available_memory",
        "Memory still available to the process, in bytes.",
        usage.memory_bytes - usage.resident_bytes,
    );
    out.one(
        "redpanda_application_uptime_seconds_total",
        "Uptime, in seconds.",
        scrape.window.now.at.as_secs_f64(),
    );
    out.one(
        "kafka_server_kafkaserver_linux_disk_read_bytes",
        "Bytes that the process has read from disk.",
        usage.read_bytes,
    );
    out.one(
        "kafka_server_kafkaserver_linux_disk_write_bytes",
        "Bytes that the process has written to disk.",
        usage.written_bytes,
    );
}

fn disks(scrape: &Scrape<'_>, out: &mut Exposition) {
    let reserve = scrape.settings.limits.disk_reserve_bytes;
    let metrics = [
        (
            "total_bytes",
            "Size of the log directory's file system, in bytes.",
        ),
        (
            "free_bytes",
            "Free space on the log directory's file system, in bytes.",
        ),
        (
            "free_space_alert",
            "Disk space alert: 1 below 5 % free, 2 when produce requests are rejected, otherwise 0.",
        ),
    ];
    for (index, (name, help)) in metrics.into_iter().enumerate() {
        out.many(&format!("redpanda_storage_disk_{name}"), help, |family| {
            for (path, volume) in scrape
                .volumes
                .iter()
                .filter_map(|(path, volume)| Some((*path, volume.as_ref()?)))
                .filter(|(_, volume)| volume.total_bytes > 0)
            {
                let alert = if volume.usable_bytes < reserve {
                    2
                } else {
                    u64::from(volume.usable_bytes < volume.total_bytes / 20)
                };
                family.add(
                    &[("directory", &path.display())],
                    [volume.total_bytes, volume.usable_bytes, alert][index] as f64,
                );
            }
        });
    }
    out.one(
        "kafka_log_logmanager_offlinelogdirectorycount",
        "Number of offline log directories.",
        scrape
            .volumes
            .iter()
            .filter(|(_, volume)| volume.is_none())
            .count() as f64,
    );
    out.one(
        "kafka_server_replicamanager_offlinereplicacount",
        "Replicas that are offline until they are replicated again or the broker restarts.",
        scrape.sum(|shard| shard.failed_logs as f64),
    );
}

fn shards(scrape: &Scrape<'_>, out: &mut Exposition) {
    let window = scrape.window;
    let idle = 1.0 - window.busy().sum::<f64>() / scrape.shards.len() as f64;
    for name in [
        "kafka_network_socketserver_networkprocessoravgidle_percent",
        "kafka_network_socketserver_networkprocessoravgidlepercent",
        "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
        "kafka_server_kafkarequesthandlerpool_requesthandleravgidlepercent_oneminuterate",
    ] {
        out.one(
            name,
            "Average fraction of time that the shards are idle.",
            idle,
        );
    }
    out.one(
        "kafka_network_requestchannel_requestqueuesize",
        "Number of tasks waiting to run on their shard.",
        scrape.sum(|shard| shard.queued_tasks as f64),
    );
    out.one(
        "kafka_network_requestchannel_responsequeuesize",
        "Number of connections waiting for their turn to send.",
        scrape.sum(|shard| shard.queued_senders as f64),
    );
}

fn controller(scrape: &Scrape<'_>, out: &mut Exposition) {
    let image = scrape.image;
    let is_active =
        f64::from(scrape.tally(ProcessMetric::QuorumLeader) == f64::from(scrape.settings.node_id));
    // dashboards add these up over all controllers
    let partitions = |counts: fn(&PartitionImage) -> bool| {
        is_active
            * image
                .topics
                .iter()
                .flat_map(|topic| &topic.partitions)
                .filter(|partition| counts(partition))
                .count() as f64
    };
    let brokers = |fenced| {
        image
            .brokers
            .values()
            .filter(|broker| broker.fenced == fenced)
            .count() as f64
    };
    let mut one = |name, help, value| {
        out.one(
            &format!("kafka_controller_kafkacontroller_{name}"),
            help,
            value,
        )
    };
    one(
        "activecontrollercount",
        "1 if this node is the active controller, otherwise 0.",
        is_active,
    );
    one(
        "offlinepartitionscount",
        "Number of offline partitions, which have no leader.",
        partitions(|partition| partition.leader < 0),
    );
    one(
        "preferredreplicaimbalancecount",
        "Number of partitions whose leader is not the preferred replica.",
        partitions(|partition| partition.replicas.first() != Some(&partition.leader)),
    );
    one(
        "globaltopiccount",
        "Number of topics in the cluster.",
        image.topics.len() as f64,
    );
    one(
        "globalpartitioncount",
        "Number of partitions in the cluster.",
        image.topics.partition_count() as f64,
    );
    let (active, fenced) = (brokers(false), brokers(true));
    one("activebrokercount", "Number of unfenced brokers.", active);
    one("fencedbrokercount", "Number of fenced brokers.", fenced);
    one(
        "metadataerrorcount",
        "1 if the metadata log has failed, otherwise 0.",
        scrape.tally(ProcessMetric::MetadataErrors),
    );
    one(
        "lastappliedrecordlagms",
        "How long a metadata record has been waiting to be applied, in milliseconds.",
        scrape.tally(ProcessMetric::QuorumBehindMicros) / 1e3,
    );
    controller_work(scrape, out);
}

fn controller_work(scrape: &Scrape<'_>, out: &mut Exposition) {
    for ending in ["_total", "persec"] {
        out.one(
            &format!("kafka_controller_controllerstats_uncleanleaderelections{ending}"),
            "Number of unclean leader elections, which choose a leader outside the ISR.",
            scrape.tally(ProcessMetric::UncleanElections),
        );
    }
    out.one(
        "kafka_controller_controllereventmanager_eventqueuetimems",
        "Mean time that a request waits in the controller's queue, in milliseconds.",
        mean_ms(
            scrape,
            ProcessMetric::ControlQueueMicros,
            ProcessMetric::ControlEvents,
        ),
    );
    out.one(
        "kafka_controller_controllereventmanager_eventqueueprocessingtimems",
        "Mean time that the controller takes to process a round of requests, in milliseconds.",
        mean_ms(
            scrape,
            ProcessMetric::ControlRoundMicros,
            ProcessMetric::ControlRounds,
        ),
    );
}

fn quorum(scrape: &Scrape<'_>, out: &mut Exposition) {
    let tally = |which| scrape.tally(which);
    let rate = |which| scrape.window.rate(|totals| totals.tally(which));
    let names =
        |name: &str| format!("kafka_server_raftmetrics_{name} kafka_server_raft_metrics_{name}");
    out.many(
        &names("current_state"),
        "Raft role of this node, as a label.",
        |family| {
            for (_, role) in (0..)
                .zip(ROLES)
                .filter(|(index, _)| f64::from(*index) == tally(ProcessMetric::QuorumRole))
            {
                family.add(&[("current_state", &role)], 1.0);
            }
        },
    );
    let mut one = |name, help, value| out.one(&names(name), help, value);
    one(
        "current_leader",
        "Id of the quorum leader, or -1 if unknown.",
        tally(ProcessMetric::QuorumLeader),
    );
    one(
        "current_vote",
        "Id of the candidate that this node voted for, or -1.",
        tally(ProcessMetric::QuorumVote),
    );
    one(
        "current_epoch",
        "Current quorum epoch.",
        tally(ProcessMetric::QuorumEpoch),
    );
    one(
        "high_watermark",
        "High watermark of the metadata log.",
        tally(ProcessMetric::QuorumCommitted),
    );
    one(
        "log_end_offset",
        "Log end offset of the metadata log.",
        tally(ProcessMetric::QuorumLogEnd),
    );
    one(
        "append_records_rate",
        "Metadata records appended per second as leader.",
        rate(ProcessMetric::QuorumAppended),
    );
    one(
        "fetch_records_rate",
        "Metadata records fetched per second as follower.",
        rate(ProcessMetric::QuorumFetched),
    );
    one(
        "commit_latency_avg",
        "Mean time to commit a metadata record, in milliseconds.",
        mean_ms(
            scrape,
            ProcessMetric::QuorumCommitMicros,
            ProcessMetric::QuorumCommits,
        ),
    );
    one(
        "election_latency_max",
        "Longest time without a quorum leader, in milliseconds.",
        tally(ProcessMetric::QuorumElectionMicrosMax) / 1e3,
    );
    quorum_channel(scrape, out);
}

fn quorum_channel(scrape: &Scrape<'_>, out: &mut Exposition) {
    for (name, help, which) in [
        (
            "request",
            "Number of requests sent to other controllers.",
            ProcessMetric::QuorumRequests,
        ),
        (
            "response",
            "Number of responses received from other controllers.",
            ProcessMetric::QuorumResponses,
        ),
        (
            "outgoing_byte",
            "Bytes sent on the connections to other controllers.",
            ProcessMetric::QuorumBytesOut,
        ),
        (
            "incoming_byte",
            "Bytes received on the connections to other controllers.",
            ProcessMetric::QuorumBytesIn,
        ),
    ] {
        out.one(
            &format!("kafka_server_raftchannelmetrics_{name}_total"),
            help,
            scrape.tally(which),
        );
    }
}

fn mean_ms(scrape: &Scrape<'_>, micros: ProcessMetric, count: ProcessMetric) -> f64 {
    scrape
        .window
        .ratio(|totals| totals.tally(micros), |totals| totals.tally(count))
        / 1e3
}
