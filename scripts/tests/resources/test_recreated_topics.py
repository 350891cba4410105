"""A deleted topic leaves the directories of its successor alone, however long its own work has to wait."""

import contextlib
import time

import pytest

from harness import KIB, Disk, Limits, error_codes, produce_request, record_batch
from harness.admin import TIMEOUT_MS
from harness.connection import PRODUCE_VERSION
from tests.resources.descriptors import without_descriptors

PARTITIONS, BATCH_BYTES = 64, 128 * KIB


def recreate(connection):
    topic = {"name": "t", "num_partitions": PARTITIONS, "replication_factor": 1}
    assert not error_codes(connection.call("DeleteTopics", 5, {"topic_names": ["t"], "timeout_ms": TIMEOUT_MS}))
    assert not error_codes(connection.call("CreateTopics", 5, {"topics": [topic], "timeout_ms": TIMEOUT_MS}))


def produce_to_all(cluster):
    cluster.admin.end_offsets("t")  # waits until every partition is served
    cluster.fill("t", BATCH_BYTES, BATCH_BYTES)


def assert_intact_after_restart(cluster, node):
    end_offsets = cluster.admin.end_offsets("t")
    node.restart()
    assert min(end_offsets.values()) > 0
    assert cluster.admin.end_offsets("t") == end_offsets
    assert not node.log_lines("stray")


@pytest.mark.long
def test_without_file_descriptors(cluster):
    [node] = cluster.start(shards=4, settings={"log.segment.delete.delay.ms": 0})
    cluster.admin.create_topic("t", PARTITIONS)
    with node.connect() as connection:
        connection.call("Metadata", 12, {"topics": []})
        for _ in range(15):
            with without_descriptors(node):
                recreate(connection)
                time.sleep(0.15)
            produce_to_all(cluster)
    assert cluster.admin.end_offsets("t") == dict.fromkeys(range(PARTITIONS), 1)
    assert_intact_after_restart(cluster, node)


@pytest.mark.long
def test_on_a_slow_disk(cluster):
    [node] = cluster.start(shards=4, limits=Limits(disk=Disk()))
    cluster.admin.create_topic("t", PARTITIONS)
    node.throttle_disk(iops=400)
    request = produce_request("t", dict.fromkeys(range(PARTITIONS), record_batch([bytes(BATCH_BYTES)])))
    with node.connect() as connection:
        for _ in range(3):
            with contextlib.ExitStack() as cleanup:
                producers = [cleanup.enter_context(node.connect()) for _ in range(4)]
                for producer in producers:
                    recreate(connection)
                    producer.send("Produce", PRODUCE_VERSION, request)
                    time.sleep(0.05)
                for producer in producers:
                    producer.receive()
    produce_to_all(cluster)
    node.throttle_disk()
    assert_intact_after_restart(cluster, node)
