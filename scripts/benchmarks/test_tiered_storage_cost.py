"""Prints the p99 of producers alone, while a history is copied to the object store, and while it is read back.
Run it on a release build: `scripts/benchmark tiered-storage`.

The store and the reader stand for other machines: they run when a core is idle. The variant `memory` takes the store
off the broker's disk, and needs as much free memory as the history has bytes. `-k disk` leaves it out."""

import os
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator

import pytest

import paths
from benchmarks.rivals import SETTINGS, Rival, in_turn
from benchmarks.summary import p99_ms, spread, table
from harness import Cluster, Fields, run, wait_until
from harness.object_store import Store
from harness.tiering import EARLIEST_LOCAL, TIERED, offset

RUNS = 5
HISTORY_MEGABYTES, MEGABYTES_PER_SECOND = 5000, 100
SEGMENT_BYTES, RECORD_BYTES = 50_000_000, 500_000
SECONDS = 5
PRODUCERS = ("--partitions", 16, "--producers", 2, "--consumers", 0, "--rate", "10k", "--warm-up", "1s")
WHEN_IDLE = ("chrt", "--idle", "0")
TOPIC = "history"
P99, THROUGHPUT = "p99, ms", "MB/s"
DELETION_TIMEOUT = 300


@pytest.fixture(params=["disk", "memory"])
def store(request: pytest.FixtureRequest, cluster: Cluster) -> Iterator[Store]:
    root = cluster.directory / "store"
    if request.param == "memory":
        run("mount", "--mkdir", "-t", "tmpfs", "store", root)
        request.addfinalizer(lambda: run("umount", "--lazy", root))
    with Store(cluster, WHEN_IDLE) as started:
        yield started


def producers_p99(cluster: Cluster) -> float:
    return p99_ms(cluster.bench(*PRODUCERS, "--duration", f"{SECONDS}s"))


def measure_until(cluster: Cluster, is_complete: Callable[[], bool]) -> Fields:
    began = time.monotonic()
    latencies = [producers_p99(cluster)]
    while not is_complete():
        latencies.append(producers_p99(cluster))
    return {P99: statistics.median(latencies), THROUGHPUT: HISTORY_MEGABYTES / (time.monotonic() - began)}


def alone(cluster: Cluster, _store: Store) -> Fields:
    cluster.admin.create_topic(TOPIC, configs={"segment.bytes": SEGMENT_BYTES})
    cluster.fill(TOPIC, HISTORY_MEGABYTES * 10**6, RECORD_BYTES)
    os.sync()
    return {P99: statistics.median(producers_p99(cluster) for _ in range(3))}


def copying(cluster: Cluster, _store: Store) -> Fields:
    local_records_max = 2.2 * SEGMENT_BYTES / RECORD_BYTES
    end = cluster.admin.end_offsets(TOPIC)[0]
    cluster.admin.alter_topic(TOPIC, TIERED)
    return measure_until(cluster, lambda: offset(cluster.admin, TOPIC, EARLIEST_LOCAL) >= end - local_records_max)


def reading(cluster: Cluster, store: Store) -> Fields:
    arguments = [str(cluster.node(1).port), TOPIC, "1", str(MEGABYTES_PER_SECOND)]
    command = [*WHEN_IDLE, sys.executable, f"{paths.SCRIPTS}/lib/steady_reader.py", *arguments]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as reader:
        try:
            figures = measure_until(cluster, lambda: reader.poll() is not None)
        finally:
            reader.kill()
    assert reader.returncode == 0, "the reader has failed"
    cluster.admin.delete_topic(TOPIC)
    wait_until(lambda: not store.objects(), "the store is empty", DELETION_TIMEOUT)
    run("find", store.bucket.parent / ".minio.sys/tmp/.trash", "-ignore_readdir_race", "-type", "f", "-delete")
    return figures


@pytest.mark.needs("minio")
@pytest.mark.timeout(0)
def test_latency_beside_tiered_storage(cluster: Cluster, store: Store) -> None:
    copy_rate = {"remote.log.manager.copy.max.bytes.per.second": MEGABYTES_PER_SECOND * 10**6}
    cluster.start(shards=1, settings=SETTINGS | store.settings | copy_rate)
    # Each phase continues with the topic of the one before.
    phases = {phase.__name__: phase for phase in (alone, copying, reading)}
    runs = in_turn([Rival(name) for name in phases], RUNS, lambda rival: phases[rival.name](cluster, store))
    rows = [
        [
            name,
            *(spread(each[figure] for each in results) if figure in results[0] else "" for figure in (P99, THROUGHPUT)),
        ]
        for name, results in runs.items()
    ]
    print("", table(["phase", P99, THROUGHPUT], rows), sep="\n")
