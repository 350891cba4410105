"""Flink's exactly-once sink with its default naming, which takes a new transactional id for each checkpoint."""

import contextlib
import itertools
import subprocess

import pytest
from confluent_kafka import Producer

import paths
from harness import TIMEOUT, Background, KafkaNode, run, wait_until
from harness.admin import TRANSACTION
from harness.coordinator_load import create_transactional_ids

# What 20 subtasks with a checkpoint every 10 s leave in one of 50 partitions within a week.
EARLIER_IDS = 24_000


@contextlib.contextmanager
def flink(cluster, parallelism, *checkpoint):
    """It is killed at the end of the block."""
    directory, home = cluster.directory, paths.CACHE / "flink"
    java = [*KafkaNode.java, "-Xmx1g", f"-Djava.io.tmpdir={directory}", "-cp", f"{home}/classes:{home}/jars/*"]
    command = [*java, "FlinkCopy", cluster.bootstrap, str(parallelism), directory / "checkpoints", *checkpoint]
    with (directory / "flink.log").open("a") as log, subprocess.Popen(command, stdout=log, stderr=log) as process:
        try:
            yield
        finally:
            process.kill()


@pytest.mark.long
@pytest.mark.isolated
@pytest.mark.needs("flink")
def test_each_record_arrives_once_through_kills_of_a_broker_and_of_flink(cluster):
    cluster.start(3, settings={"transaction.state.log.num.partitions": 1})
    for topic in ("in", "out"):
        cluster.admin.create_topic(topic, 3)
    coordinator = cluster.admin.coordinator("any", TRANSACTION)
    create_transactional_ids(coordinator, range(EARLIER_IDS))
    producer, numbers = Producer(cluster.client_config() | {"enable.idempotence": True}), itertools.count()

    def copied():
        command = ["kcat", "-Ce", "-b", cluster.bootstrap, "-t", "out", "-X", "isolation.level=read_committed"]
        return sorted(map(int, run(*command).stdout.split()))

    def wait_for_copies(count):
        wait_until(lambda: len(copied()) >= count, f"{count} records are copied", 2 * TIMEOUT, backoff=1)

    with Background(lambda: producer.produce("in", str(next(numbers))), interval=0.02):
        with flink(cluster, 3):
            wait_for_copies(100)
            coordinator.restart(clean=False)
            wait_for_copies(sum(cluster.admin.end_offsets("in").values()) + 100)
        checkpoints = cluster.directory.glob("checkpoints/*/chk-*/_metadata")
        latest = max(checkpoints, key=lambda file: int(file.parent.name.removeprefix("chk-")))
    assert producer.flush(TIMEOUT) == 0
    count = next(numbers)
    with flink(cluster, 2, latest):
        producer.produce("in", str(count))
        wait_for_copies(count + 1)
    assert copied() == list(range(count + 1))
