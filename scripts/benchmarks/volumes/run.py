"""One run of a row."""

import contextlib
import subprocess
import time

from benchmarks.loads import options_of
from benchmarks.summary import p50_ms, p99_ms
from benchmarks.volumes import figures, kafka
from benchmarks.volumes.rows import PAUSE_INTERVAL_SECONDS, PAUSE_SECONDS_MAX, ROUND_TRIP_SECONDS, SMALL_P50, Row
from benchmarks.volumes.runner import LOAD_SECONDS_MAX, Run, generating, report_of
from benchmarks.volumes.samples import sample_run
from harness import MIB, Cluster, Fields, KafkaNode, Limits, Node, SlowVolume
from harness.long_link import long_link, replicate_over_link
from harness.random_pauses import random_pauses

TOPIC, PARTITIONS = "load", 100
SMALL_TOPIC, SMALL_PARTITIONS = "small", 12
SMALL_RECORDS_PER_SECOND = 100
# With this many connections, a record rarely waits for an earlier one.
SMALL_LOAD = f"--rate {SMALL_RECORDS_PER_SECOND} --arrivals poisson --record-size 1024 --producers 20 -P linger.ms=0"
# In total over all shards. A smaller journal would grow during the run, which takes seconds of a volume's bandwidth.
JOURNALS_BYTES, TAIL_BYTES = 256 * MIB, 256 * MIB


def measure(run: Run[Row], cluster: Cluster, cleanup: contextlib.ExitStack) -> Fields:
    cleanup.enter_context(long_link(ROUND_TRIP_SECONDS))
    with contextlib.ExitStack() as while_mounted:
        _start(cluster, run, while_mounted)
        return _apply_load(cluster, run.row)


def _start(cluster: Cluster, run: Run[Row], cleanup: contextlib.ExitStack) -> None:
    """The volumes get their limits last, which shortens the setup."""
    row = run.row
    for _ in range(row.replicas):
        disk = row.volume and SlowVolume(size=row.volume.size, file_system=run.file_system)
        node = cluster.add(limits=Limits(disk=disk), node_type=KafkaNode if row.is_kafka else Node)
        node.binary = run.binary
        replicate_over_link(node)
        if row.is_kafka:
            kafka.prepare(node, cluster, cleanup)
    sizes = {"millrace.journal.bytes": JOURNALS_BYTES // row.shards, "millrace.tail.bytes": TAIL_BYTES}
    cluster.start(shards=row.shards, settings={**sizes, **run.settings})
    cluster.admin.create_topic(TOPIC, PARTITIONS)
    if row.has_small_producer:
        cluster.admin.create_topic(SMALL_TOPIC, SMALL_PARTITIONS)
    if row.volume:
        for node in cluster.nodes:
            node.volume.set_limits(row.volume)


def _apply_load(cluster: Cluster, row: Row) -> Fields:
    with contextlib.ExitStack() as stack:

        def start_generator(topic: str, seconds: int, options: list[str]) -> subprocess.Popen[bytes]:
            return stack.enter_context(generating(cluster, topic, row.warm_up_seconds, seconds, options))

        options = options_of(row.load)
        options[options.index("--producers") + 1] = str(row.producers)
        if row.volume:  # it needs little memory for zeros, and nothing compresses them
            options += ["--content", "zeros"]
        load = start_generator(TOPIC, LOAD_SECONDS_MAX, options)
        small = start_generator(SMALL_TOPIC, row.seconds, SMALL_LOAD.split()) if row.has_small_producer else None
        if row.has_pauses:
            for node in cluster.nodes:
                stack.enter_context(random_pauses(node, PAUSE_INTERVAL_SECONDS, PAUSE_SECONDS_MAX))
        time.sleep(row.warm_up_seconds)
        if row.changed_volume:
            for node in cluster.nodes:
                node.volume.set_limits(row.changed_volume)
        result = kafka.measure(cluster, TOPIC, row) if row.is_kafka else _measure_millrace(cluster, row)
        if small:
            report = report_of(small)
            result["figures"] |= {SMALL_P50: p50_ms(report), "small producer's p99, ms": p99_ms(report)}
        assert load.poll() is None, f"the load has ended early: {report_of(load)}"
        return result


def _measure_millrace(cluster: Cluster, row: Row) -> Fields:
    series, core_samples = sample_run(cluster, [TOPIC], periods=row.seconds)
    return {**figures.of_load(row, series), "cores": figures.of_cores(*core_samples)}
