"""Replication on volumes that have a latency, and over a link with a delay."""

import subprocess
import time

import pytest

from harness import MIB, Limits, SlowVolume, wait_until
from harness.long_link import long_link, replicate_over_link

VOLUME = SlowVolume(bytes_per_second=15_000_000, iops=6000, latency_seconds=0.001)
ROUND_TRIP_SECONDS = 0.001
LOAD = ["--closed", "--record-size", 1024, "--producers", 32, "--outstanding", 5, "--threads", 1, "--content", "zeros"]
WARM_UP_SECONDS, LOAD_SECONDS_MAX = 20, 300
MEASURED_BYTES = 200 * MIB
BYTES_PER_BYTE_MAX = 1.3


@pytest.mark.long
@pytest.mark.alone
@pytest.mark.isolated
def test_default_batches_are_written_about_once_if_iops_are_to_spare(cluster):
    """A journaled batch is written twice. That saves operations, and wastes the bandwidth that these volumes lack."""

    def produced_bytes() -> float:
        name = "kafka_server_brokertopicmetrics_bytesin_total"
        return sum(node.metric(name, topic="events") for node in cluster.nodes)

    with long_link(ROUND_TRIP_SECONDS):
        for _ in range(3):
            replicate_over_link(cluster.add(limits=Limits(disk=SlowVolume(file_system="xfs"))))
        nodes = cluster.start(shards=4, settings={"millrace.journal.bytes": 64 * MIB})
        cluster.admin.create_topic("events", 100)
        for node in nodes:
            node.volume.set_limits(VOLUME)
        command = cluster.bench_command(*LOAD, "--topic", "events", "--duration", f"{LOAD_SECONDS_MAX}s")
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as generator:
            try:
                time.sleep(WARM_UP_SECONDS)
                first = produced_bytes()
                before = [node.volume.written().bytes for node in nodes]
                wait_until(lambda: produced_bytes() > first + MEASURED_BYTES, "the load has progressed", backoff=1)
                produced = produced_bytes() - first
                after = [node.volume.written().bytes for node in nodes]
            finally:
                generator.kill()
    bytes_per_byte = [(end - start) / produced for start, end in zip(before, after, strict=True)]
    print("each replica's bytes per byte:", bytes_per_byte)
    assert all(0.95 < each <= BYTES_PER_BYTE_MAX for each in bytes_per_byte), bytes_per_byte
