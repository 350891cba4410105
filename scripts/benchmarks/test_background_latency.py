"""Prints the p99 of producers that use 40 % of a disk, alone and beside compaction and the copy of a new replica.
Run it on a release build: `scripts/benchmark background-work`."""

import os
import statistics

from harness import BROKER, GIB, KIB, MIB, Cluster, Disk, Limits, Node, produce_request, record_batch
from harness.connection import PRODUCE_VERSION

RUNS = 5
DISK_BYTES_PER_SECOND, DISK_IOPS = 170_000_000, 34_000
WARM_UP_SECONDS, SECONDS = 20, 10
PRODUCERS = ("--topic", "t", "--record-size", 1024, "--producers", 8, "--consumers", 0, "--rate", "68MB/s")
RECORD_BYTES = 512 * KIB
SETTINGS = {"millrace.journal.bytes": 64 * MIB, "log.cleaner.backoff.ms": 200, "log.initial.task.delay.ms": 0}


def fill_with_distinct_keys(node: Node, topic: str) -> None:
    value = os.urandom(RECORD_BYTES)
    with node.connect() as connection:
        for key in range(GIB // 4 // RECORD_BYTES):
            connection.call(
                "Produce", PRODUCE_VERSION, produce_request(topic, {0: record_batch([value], [b"%d" % key])})
            )


def p99_ms(cluster: Cluster, seconds: int = SECONDS) -> float:
    report = cluster.bench(*PRODUCERS, "--warm-up", "2s", "--duration", f"{seconds}s")
    return report["latency_us"]["response"]["p99"] / 1000


def test_latency_beside_background_work(cluster: Cluster) -> None:
    source, node = cluster.add(), cluster.add(BROKER, limits=Limits(disk=Disk(size=16 * GIB)))
    cluster.start(shards=4, settings=SETTINGS)
    admin = cluster.admin
    admin.create_topic("t", assignment=[[node.id]] * 100)
    admin.create_topic("copied", assignment=[[source.id]])
    cluster.fill("copied", 2 * GIB, RECORD_BYTES)
    for run in range(RUNS):
        admin.create_topic(f"compacted-{run}", assignment=[[node.id]], configs={"segment.bytes": 64 * MIB})
        fill_with_distinct_keys(node, f"compacted-{run}")
    node.throttle_disk(DISK_BYTES_PER_SECOND, DISK_IOPS)
    p99_ms(cluster, WARM_UP_SECONDS)
    figures: dict[str, list[float]] = {"p99 alone, ms": [], "p99 beside, ms": [], "background, MB": []}
    for run in range(RUNS):
        figures["p99 alone, ms"].append(p99_ms(cluster))
        before = node.metric("millrace_log_dir_background_bytes_total")
        admin.alter_topic(f"compacted-{run}", {"cleanup.policy": "compact"})
        admin.reassign("copied", [source.id, node.id])
        figures["p99 beside, ms"].append(p99_ms(cluster))
        figures["background, MB"].append((node.metric("millrace_log_dir_background_bytes_total") - before) / 1e6)
        assert admin.isr("copied") == {source.id}, "the copy has ended before the measurement"
        admin.reassign("copied", [source.id])
        admin.delete_topic(f"compacted-{run}")
    for name, runs in figures.items():
        print(f"{name}: {statistics.median(runs):.1f} ({min(runs):.1f}..{max(runs):.1f})")
