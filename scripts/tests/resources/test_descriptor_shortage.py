"""Compaction waits while the broker has no file descriptor left."""

import time

import pytest

from harness import Background, error_codes, produce_request, record_batch, wait_until
from harness.connection import PRODUCE_VERSION
from tests.resources.descriptors import without_descriptors

PARTITIONS, SHORTAGES, SHORTAGE_SECONDS = 8, 20, 0.05
EAGER_CLEANER = {"log.initial.task.delay.ms": 0, "log.cleaner.threads": 4, "log.cleaner.backoff.ms": 10}
COMPACTED = {"cleanup.policy": "compact", "segment.ms": 1, "min.cleanable.dirty.ratio": 0.01}


@pytest.mark.long
def test_a_shortage_during_compaction_takes_no_partition_offline(cluster):
    [node] = cluster.start(shards=4, settings=EAGER_CLEANER)
    cluster.admin.create_topic("t", PARTITIONS, configs=COMPACTED)
    cluster.admin.end_offsets("t")  # waits until every partition is served

    def produce():
        request = produce_request("t", dict.fromkeys(range(PARTITIONS), record_batch([b"value"], [b"key"])))
        assert not error_codes(connection.call("Produce", PRODUCE_VERSION, request))

    def wait_for_a_round():
        before = len(node.log_lines("compacted partition"))
        wait_until(lambda: len(node.log_lines("compacted partition")) > before, "a round completes", backoff=0.02)

    with node.connect() as connection, Background(produce, 0.1):
        for _ in range(SHORTAGES):
            wait_for_a_round()
            with without_descriptors(node):
                time.sleep(SHORTAGE_SECONDS)
        wait_for_a_round()
